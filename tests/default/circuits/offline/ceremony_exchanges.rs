//! The commands that cut powers of tau, and that exchange a ceremony's files with other programs.

use super::ceremony::fixture;
use super::ceremony_mistakes::files_in;
use super::{Folder, json_in};
use sha2::{Digest as _, Sha256};

/// Each curve, with the bytes of a point of G1.
const CURVES: [(&str, usize); 2] = [("bn128", 64), ("bls12381", 96)];

fn with_files(curve: &str) -> Folder {
    let folder = Folder::new();
    for (from, to) in [
        (".r1cs", "circuit.r1cs"),
        (".ptau", "cut.ptau"),
        ("-beacon.ptau", "old.ptau"),
        (".zkey", "old.zkey"),
        (".response", "their.response"),
        (".mpcparams", "their.mpcparams"),
    ] {
        folder.copy(&fixture(&format!("{curve}{from}")), to);
    }
    folder
}

fn bytes(folder: &Folder, name: &str) -> Vec<u8> {
    std::fs::read(folder.path(name)).unwrap()
}

/// Writes `swapped`, in which two neighbours have changed places. All points stay in their group.
fn swap(folder: &Folder, name: &str, start: usize, point_bytes: usize) {
    let mut content = bytes(folder, name);
    content[start..][..2 * point_bytes].rotate_left(point_bytes);
    assert_ne!(content, bytes(folder, name));
    folder.write("swapped", content);
}

#[test]
fn deterministic_exchanges_write_the_files_of_snarkjs() {
    let digests = json_in(&fixture("exchanges.json"));
    for (curve, _) in CURVES {
        let folder = with_files(curve);
        for line in [
            "ptt cut.ptau",
            "ptec old.ptau",
            "ptir old.ptau their.response new.ptau -n=Ann -nocheck",
            "powersoftau import response -nopoints old.ptau their.response bare.ptau --name Ann",
            "zkeb old.zkey",
            "zkib old.zkey their.mpcparams new.zkey -n=Ann",
        ] {
            folder.ends(0, line);
        }
        for (name, expected) in digests[curve].as_object().unwrap() {
            let found = hex::encode(Sha256::digest(bytes(&folder, name)));
            assert_eq!(found, expected.as_str().unwrap(), "{curve}: {name}");
        }
    }
}

#[test]
fn convert_adds_the_largest_domain_that_early_files_lack() {
    for (curve, g1) in CURVES {
        let folder = with_files(curve);
        let whole = bytes(&folder, "old.ptau");
        let head =
            |points: usize| [&[12, 0, 0, 0], &((points * g1) as u64).to_le_bytes()[..]].concat();
        let start = whole.windows(12).position(|found| found == head(63)).unwrap();
        let rest = &whole[start + 12..];
        let early = [&whole[..start], &head(31), &rest[..31 * g1], &rest[63 * g1..]];
        folder.write("early.ptau", early.concat());
        folder.ends(0, "ptcv early.ptau new.ptau");
        assert!(bytes(&folder, "new.ptau") == whole);
    }
}

#[test]
fn responses_make_valid_powers_even_if_only_the_last_one_has_its_points_imported() {
    for (curve, _) in CURVES {
        let folder = with_files(curve);
        folder.ends(0, "ptir old.ptau their.response 1.ptau");
        folder.ends(0, "ptir old.ptau their.response bare.ptau -nopoints");
        folder.ends(0, "ptec 1.ptau next.challenge");
        let said = folder.ends(0, &format!("ptcc {curve} next.challenge -e=text"));
        let (_, hash) = said.split_once("Contribution Response Hash").unwrap();
        let first_line = hash.lines().nth(1).unwrap();
        folder.says(0, "ptir 1.ptau next.response 2.ptau", first_line);
        folder.ends(0, "ptir bare.ptau next.response bare.ptau");
        assert!(bytes(&folder, "bare.ptau") == bytes(&folder, "2.ptau"));
        folder.says(0, "ptv 2.ptau", first_line);
    }
}

#[test]
fn false_challenges_and_responses_are_refused_and_change_no_file() {
    for (curve, g1) in CURVES {
        let folder = with_files(curve);
        folder.ends(0, "ptir old.ptau their.response 1.ptau");
        folder.ends(0, "ptec 1.ptau");
        let contribute = format!("ptcc {curve} swapped -e=text");
        let import = "ptir old.ptau swapped out.ptau";
        let proofs = bytes(&folder, "their.response").len() - 12 * g1;
        for (name, start, point_bytes, line, expected) in [
            ("challenge", 64 + 5 * g1, g1, &*contribute, "not powers of one tau"),
            ("their.response", 64 + 5 * g1, g1 / 2, import, "not powers of one tau"),
            ("their.response", proofs, g1, import, "has no proof"),
            ("challenge", 64 + 5 * g1, g1 / 2, &*contribute, "off its curve"),
        ] {
            swap(&folder, name, start, point_bytes);
            let before = files_in(&folder);
            folder.says(1, line, expected);
            assert!(files_in(&folder) == before);
        }
        let before = files_in(&folder);
        for (line, expected) in [
            ("ptir 1.ptau their.response out.ptau", "answers another challenge"),
            ("ptir old.ptau challenge out.ptau", "fits no power"),
            ("ptec cut.ptau out", "was truncated"),
            ("ptec old.ptau their.response", "it exists, and is no challenge"),
            ("ptec old.ptau 1.ptau", "it exists, and is a .ptau file"),
            ("ptcc bn128 challenge their.mpcparams -e=text", "it exists, and is no response"),
            ("zkeb old.zkey challenge", "it exists, and is no key in bellman's format"),
        ] {
            folder.says(1, line, expected);
        }
        assert!(files_in(&folder) == before);
    }
}

#[test]
fn only_a_checked_key_in_bellmans_format_gets_a_secret() {
    for (curve, _) in CURVES {
        let folder = with_files(curve);
        let contribute = |files: &str| format!("zkbc {curve} {files} -e=text");
        folder.says(1, &contribute("their.mpcparams 1"), "gets no contribution");
        folder.says(0, &contribute("their.mpcparams 1 --unchecked"), "is not verified");
        let checked = contribute("their.mpcparams 1 --r1cs circuit.r1cs --ptau cut.ptau");
        folder.says(0, &checked, "follows from circuit.r1cs");
        folder.says(0, &contribute("1 2"), "follows from your own");
        folder.says(0, "zkib old.zkey 2 new.zkey -n=Ann", "New contributions: 3");
        // This is the last check, so the contributions and all other points have passed.
        folder.says(1, "zkv circuit.r1cs cut.ptau new.zkey", "the spare point");
        folder.says(0, "zkv circuit.r1cs cut.ptau new.zkey --allow-test-key", "for tests only");
    }
}

#[test]
fn a_key_in_bellmans_format_that_does_not_continue_the_old_one_is_refused() {
    for (curve, g1) in CURVES {
        let folder = with_files(curve);
        let content = bytes(&folder, "their.mpcparams");
        let after = |start: usize| {
            let count = u32::from_be_bytes(*content[start - 4..].first_chunk().unwrap());
            start + count as usize * g1 + 4
        };
        let h = after(9 * g1 + 4);
        let contribute =
            format!("zkbc {curve} swapped out -e=x --r1cs circuit.r1cs --ptau cut.ptau");
        for (start, expected) in [
            (h, "has a list H that does not follow"),
            (after(h), "has a list L that does not follow"),
            (content.len() - 64 - 4 * g1, "does not follow from the record before it"),
        ] {
            swap(&folder, "their.mpcparams", start, g1);
            let before = files_in(&folder);
            folder.says(1, "zkib old.zkey swapped out.zkey", expected);
            folder.says(1, &contribute, expected);
            assert!(files_in(&folder) == before);
        }
        folder.copy(&fixture(&format!("{curve}-beacon.zkey")), "other.zkey");
        folder.says(1, "zkib other.zkey their.mpcparams out.zkey", "lacks a contribution");
        folder.says(1, "zkib old.zkey their.response out.zkey", "no such key");
    }
}
