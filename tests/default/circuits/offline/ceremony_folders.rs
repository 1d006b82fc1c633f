//! One ceremony for a folder of circuits.

use super::*;
use crate::circuits::as_shipped::fixture;
use std::fs::{self, File};
use zkpnet_circom::{Part, R1cs, Zkey};
use zkpnet_test_support::succeeded;

const CHECKED: &str = "--r1cs circuits --ptau pot.ptau";

/// The circuits `a` and `b` differ, and `c` is a copy of `a`. The folder `0` has their first keys.
fn with_first_keys(curve: &str) -> (Folder, String) {
    let folder = Folder::new();
    fs::create_dir(folder.path("circuits")).unwrap();
    folder.copy(&fixture(&format!("ceremony/{curve}.ptau")), "pot.ptau");
    let file = File::open(fixture(&format!("ceremony/{curve}.r1cs"))).unwrap();
    let mut r1cs = R1cs::read(file).unwrap();
    for name in ["a", "c", "b"] {
        if name == "b" {
            r1cs.matrices.swap(0, 1);
        }
        r1cs.write(File::create(folder.path(&format!("circuits/{name}.r1cs"))).unwrap()).unwrap();
    }
    folder.write("circuits/._a.r1cs", "what macOS adds to an archive");
    let hash = hash_of(&json_of(&folder, "groth16 setup circuits pot.ptau 0"));
    (folder, hash)
}

#[track_caller]
fn json_of(folder: &Folder, line: &str) -> Value {
    let output = folder.run(&format!("{line} --json"));
    said_with(0, &output);
    serde_json::from_slice(&output.stdout).unwrap()
}

fn hash_of(round: &Value) -> String {
    round["hash"].as_str().unwrap().to_owned()
}

fn key(folder: &Folder, name: &str) -> Vec<u8> {
    fs::read(folder.path(&format!("{name}.zkey"))).unwrap()
}

#[test]
fn each_participant_publishes_one_hash_and_each_key_has_its_own_secret() {
    for curve in ["bls12381", "bn128"] {
        let (folder, first) = with_first_keys(curve);
        assert!(key(&folder, "0/a") == key(&folder, "0/c"));
        let ann = json_of(&folder, &format!("zkc 0 1 {CHECKED} -n=Ann -e=same --expect {first}"));
        assert_ne!(ann["keys"]["a"], ann["keys"]["c"]);
        let expect = format!("--expect {}", hash_of(&ann));
        let said = folder.ends(0, &format!("zkey beacon 1 2 decade 10 {expect}"));
        assert!(said.contains("3 of 3: c") && said.matches("Hash").count() == 1, "{said}");

        folder.says(0, &format!("zkey verify circuits pot.ptau 2 {expect}"), "round #1 of 2");
        let verified = json_of(&folder, &format!("zkey verify circuits pot.ptau 2 {expect}"));
        let rounds = verified["rounds"].as_array().unwrap();
        assert_eq!(Vec::from_iter(rounds[..2].iter().map(hash_of)), [first, hash_of(&ann)]);
        assert_eq!([&rounds[1]["name"], &rounds[2]["beacon"]["value"]], ["Ann", "decade"]);
        assert_eq!(verified["hash"], rounds[2]["hash"]);

        // Each key is an ordinary one.
        let alone = "zkey verify circuits/b.r1cs pot.ptau 2/b.zkey --expect";
        let [of_a, of_b] = ["a", "b"].map(|name| ann["keys"][name].as_str().unwrap());
        folder.says(0, &format!("{alone} {of_b}"), "ZKey Ok!");
        folder.says(1, &format!("{alone} {of_a}"), "lacks the contribution");
    }
}

#[test]
fn a_missing_swapped_or_old_key_is_found() {
    let (folder, first) = with_first_keys("bls12381");
    let ann = hash_of(&json_of(&folder, &format!("zkey contribute 0 1 {CHECKED}")));
    let verify = format!("zkey verify circuits pot.ptau 1 --expect {ann}");
    let contribute = format!("zkey contribute 1 2 {CHECKED} --expect {ann}");
    let both_say = |texts: [&str; 2]| {
        folder.says(1, &verify, texts[0]);
        folder.says(1, &contribute, texts[1]);
        assert!(!folder.path("2").exists());
    };
    let [a, b, c] = ["1/a", "1/b", "1/c"].map(|name| key(&folder, name));
    let put = |keys: [&[u8]; 3]| {
        for (name, key) in ["a", "b", "c"].iter().zip(keys) {
            folder.write(&format!("1/{name}.zkey"), key);
        }
    };
    put([&c, &b, &a]);
    both_say(["--expect", "--expect"]);
    put([&b, &a, &c]);
    both_say(["circuit a", "--expect"]);
    put([&a, &b, &key(&folder, "0/c")]);
    both_say(["circuit c", "different rounds"]);
    put([&a, &b, &c]);
    folder.says(1, &contribute.replace(&ann, &first), "--expect");
    folder.says(1, &contribute.replace(" 2 ", " 1 "), "another folder");
    folder.says(0, &verify, "ZKey Ok!");

    fs::remove_file(folder.path("1/c.zkey")).unwrap();
    both_say(["has no c.zkey"; 2]);
    fs::remove_file(folder.path("circuits/c.r1cs")).unwrap();
    both_say(["--expect", "--expect"]);
}

#[test]
fn a_repeated_run_keeps_only_the_keys_that_its_user_has_made() {
    let (folder, first) = with_first_keys("bls12381");
    let again = folder.ends(0, "groth16 setup circuits pot.ptau 0");
    assert_eq!(again.matches("earlier run").count(), 3, "{again}");
    assert!(again.contains(&first[..8]), "{again}");

    let line = format!("zkey contribute 0 1 {CHECKED} --name=Ann");
    let whole = json_of(&folder, &line);
    assert_eq!(json_of(&folder, &line), whole);
    // The run has ended after `a`, and its folder has a `c` from another participant.
    fs::remove_file(folder.path("1/b.zkey")).unwrap();
    let other = tempfile::tempdir().unwrap();
    let mut plant = folder.command("zkey contribute 0/c.zkey 1/c.zkey --name=Ann --unchecked");
    succeeded(plant.env("XDG_CONFIG_HOME", other.path()));
    let planted = key(&folder, "1/c");
    let resumed = json_of(&folder, &line);
    assert_eq!(resumed["keys"]["a"], whole["keys"]["a"]);
    assert!(key(&folder, "1/c") != planted);
    folder.ends(0, &format!("zkey verify circuits pot.ptau 1 --expect {}", hash_of(&resumed)));
}

#[test]
fn a_folder_on_bn254_gets_one_warning_and_wrong_places_are_refused() {
    let (folder, _) = with_first_keys("bn128");
    let said = folder.ends(0, "groth16 setup circuits pot.ptau fresh");
    assert_eq!(said.matches("BN254").count(), 1, "{said}");
    folder.says(1, "groth16 setup circuits pot.ptau", "need a folder");
    folder.says(1, "groth16 setup 0 pot.ptau 1", "has no .r1cs file");
    folder.says(1, "groth16 setup circuits/a.r1cs pot.ptau a.zkey --json", "needs a folder");
    folder.copy(&folder.path("0/a.zkey"), "fresh/stray.zkey");
    folder.says(1, "groth16 setup circuits pot.ptau fresh", "stray.zkey");
}

#[test]
fn a_key_that_shares_the_check_of_the_powers_is_still_compared_with_them() {
    let (folder, _) = with_first_keys("bls12381");
    folder.ends(0, "zkey contribute 0 1");
    // The circuits `a` and `c` are equal, so the lists H of their keys differ only by the secret.
    let list_h = |name: &str| {
        let mut key = Zkey::open(File::open(folder.path(name)).unwrap()).unwrap();
        let mut section = key.part(Part::H).unwrap();
        let mut list = vec![0; section.left() as usize];
        section.fill(&mut list).unwrap();
        list
    };
    let own = list_h("1/c.zkey");
    let mut changed = key(&folder, "1/c");
    let start = changed.windows(own.len()).position(|bytes| bytes == own).unwrap();
    changed[start..][..own.len()].copy_from_slice(&list_h("1/a.zkey"));
    folder.write("1/c.zkey", changed);
    let said = folder.ends(1, "zkey verify circuits pot.ptau 1");
    assert!(said.contains("circuit c") && said.contains("list H does not follow"), "{said}");
}
