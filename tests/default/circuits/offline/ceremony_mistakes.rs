//! The commands of a ceremony with wrong files, wrong arguments and interruptions.

use super::Folder;
use super::ceremony::fixture;
use crate::circuits::age_check;
use std::collections::BTreeMap;
use std::io::{Seek as _, SeekFrom, Write as _};
use zkpnet_test_support::Bounded as _;
use zkpnet_test_support::programs::digest;
use zkpnet_test_support::{DevNode, Process, poll_until, said_with, succeeded};

/// With a small circuit and its powers of tau, under snarkjs' default names.
pub(super) fn with_powers() -> Folder {
    let folder = Folder::new();
    folder.copy(&fixture("bn128.r1cs"), "circuit.r1cs");
    folder.copy(&fixture("bn128.ptau"), "powersoftau.ptau");
    folder
}

pub(super) fn files_in(folder: &Folder) -> BTreeMap<std::ffi::OsString, Vec<u8>> {
    let entries = std::fs::read_dir(folder.path("")).unwrap().map(Result::unwrap);
    entries.map(|entry| (entry.file_name(), std::fs::read(entry.path()).unwrap())).collect()
}

#[test]
fn files_on_two_curves_are_refused_with_both_curves_and_the_remedy() {
    let folder = Folder::with_circuit("bn128");
    for name in ["bn128.r1cs", "bn128.ptau", "bn128.zkey", "bls12381.ptau", "bls12381.zkey"] {
        folder.copy(&fixture(name), name);
    }
    for name in ["own.wasm", "circuit.r1cs", "circuit.wtns"] {
        folder.copy(&age_check("bls12381", name), &format!("new-{name}"));
    }
    let recompile = "compile with `--prime bn128`";
    for (line, remedy) in [
        ("groth16 prove circuit_final.zkey new-circuit.wtns", recompile),
        ("groth16 fullprove input.json new-own.wasm circuit_final.zkey", recompile),
        ("groth16 setup new-circuit.r1cs bn128.ptau", recompile),
        ("wtns check circuit.r1cs new-circuit.wtns", "compile both with the same `--prime`"),
        ("zkey verify new-circuit.r1cs bn128.ptau bn128.zkey", recompile),
        ("zkey verify bn128.r1cs bls12381.ptau bn128.zkey", "use a .ptau file for bn254"),
        ("zkey verify init bls12381.zkey bn128.ptau bn128.zkey", "use a first key for bn254"),
    ] {
        let said = folder.ends(1, line);
        let parts = [" for bn254", " for bls12-381", remedy];
        assert!(parts.iter().all(|part| said.contains(part)), "{line}: {said}");
    }
}

#[test]
fn powers_that_do_not_suit_are_refused_with_the_remedy_and_change_no_file() {
    let folder = with_powers();
    for name in ["bls12381.ptau", "bn128-beacon.ptau"] {
        folder.copy(&fixture(name), name);
    }
    folder.copy(&fixture("bn128.zkey"), "key.zkey");
    folder.ends(0, "powersoftau new bn128 3");
    folder.ends(0, "powersoftau new BN-254 4 new.ptau");
    let whole = std::fs::read(folder.path("powersoftau.ptau")).unwrap();
    folder.write("cut.ptau", &whole[..whole.len() - 1]);
    let before = files_in(&folder);
    for (ptau, remedy) in [
        ("powersOfTau3_0000.ptau", "use a file with the power 4 or more"),
        ("new.ptau", "run `zkpnet powersoftau prepare phase2`"),
        ("cut.ptau", "download or copy it again"),
        ("bls12381.ptau", "`--prime bls12381`, or use a .ptau file for bn254"),
        ("bn128-beacon.ptau", "--allow-test-key"),
        ("circuit.r1cs", "circuit.r1cs is"),
        ("missing.ptau", "cannot read missing.ptau"),
    ] {
        folder.says(1, &format!("groth16 setup circuit.r1cs {ptau}"), remedy);
    }
    for (line, expected) in [
        ("g16s circuit.r1cs powersoftau.ptau new.ptau", "it exists, and is no proving key"),
        ("ptn bn128 4 circuit.r1cs", "it exists, and is no .ptau file"),
        ("zkev key.zkey key.zkey", "it exists, and is a .zkey file"),
        ("zkesv key.zkey new.ptau", "it exists, and is a .ptau file"),
        ("zkc key.zkey -", "it is no regular file"),
        ("ptc new.ptau none/out.ptau", "no such folder"),
        ("ptc powersoftau.ptau out.ptau", "was truncated"),
        ("pt2 cut.ptau out.ptau", "download or copy it again"),
        ("ptv new.ptau", "nobody has contributed"),
        ("ptv bn128-beacon.ptau", "the only contributions to the .ptau file are beacons"),
    ] {
        folder.says(1, line, expected);
    }
    for line in
        ["ptn bn128 29", "ptn goldilocks 4", "ptb new.ptau a 123 10", "zkb a b 12 9", "zkc a"]
    {
        folder.ends(99, line);
    }
    assert!(files_in(&folder) == before);
}

#[test]
#[ignore = "is slow"]
fn powers_that_do_not_suit_the_key_are_refused_before_any_upload() {
    let folder = with_powers();
    let data = tempfile::tempdir().unwrap();
    folder.copy(&fixture("bls12381.ptau"), "other.ptau");
    folder.copy(&fixture("bn128.zkey"), "key.zkey");
    folder.ends(0, "powersoftau new bn128 3 small.ptau");
    folder.ends(0, "powersoftau new bn128 4 new.ptau");
    let whole = std::fs::read(folder.path("powersoftau.ptau")).unwrap();
    folder.write("cut.ptau", &whole[..whole.len() - 1]);
    folder.write("empty.ptau", "");
    let node = DevNode::start(data.path(), &[]);
    let server = format!("--server http://{}", node.client.address());
    let add = "circuit add circuit.r1cs key.zkey";
    for command in [add, "circuit replace-key range --zkey key.zkey --ptau"] {
        for (code, ptau, remedy) in [
            (1, "small.ptau", "needs 2^4: use the file with which the key was made"),
            (1, "new.ptau", "run `zkpnet powersoftau prepare phase2`"),
            (1, "cut.ptau", "download or copy it again"),
            (1, "other.ptau", "use a .ptau file for bn254"),
            (2, "missing.ptau", "cannot read missing.ptau"),
            (2, "empty.ptau", "empty.ptau"),
        ] {
            folder.says(code, &format!("{command} {ptau} {server}"), remedy);
        }
    }
    let upload = format!("/api/v1/uploads/{}", digest(&folder.path("key.zkey")));
    let is_uploaded = || node.client.get(&upload).unwrap().body["complete"].as_bool().unwrap();
    assert!(!is_uploaded());
    folder.says(0, &format!("{add} powersoftau.ptau {server}"), "key origin ceremony");
    assert!(is_uploaded());
}

#[test]
#[cfg_attr(windows, ignore = "needs Unix: a sparse file")]
fn a_file_of_100_gb_is_refused_for_its_headers() {
    let folder = with_powers();
    folder.copy(&fixture("bls12381.r1cs"), "other.r1cs");
    // The points are holes, which take no space and would take minutes to read.
    let mut head = std::fs::read(fixture("bn128.ptau")).unwrap()[..60].to_vec();
    head[8] = 7;
    head.extend([28_u32; 2].map(u32::to_le_bytes).concat());
    let mut file = std::fs::File::create(folder.path("large.ptau")).unwrap();
    file.write_all(&head).unwrap();
    let n = 1_i64 << 28;
    for (id, size) in (2_u32..).zip([(2 * n - 1) * 64, n * 128, n * 64, n * 64, 128, 4]) {
        file.write_all(&[&id.to_le_bytes()[..], &size.to_le_bytes()].concat()).unwrap();
        let end = file.seek(SeekFrom::Current(size)).unwrap();
        file.set_len(end).unwrap();
    }
    folder.says(1, "g16s circuit.r1cs large.ptau", "run `zkpnet powersoftau prepare phase2`");
    folder.says(1, "g16s other.r1cs large.ptau", "use a .ptau file for bls12");
    file.set_len(n.unsigned_abs() * 300).unwrap();
    folder.says(1, "g16s circuit.r1cs large.ptau", "download or copy it again");
}

#[test]
fn a_file_cut_from_a_large_ceremony_is_checked_at_once_and_its_name_proves_nothing() {
    let folder = Folder::new();
    let name = "pot28_bls12381_0008_prepared_08.ptau";
    folder.copy(&fixture("bls12381-cut.ptau"), name);
    let said = folder.ends(0, &format!("powersoftau verify {name}"));
    assert!(said.contains("but not its hash") && said.contains("Powers of Tau Ok!"), "{said}");
    // With this power, it has the header of a public file, and so is hashed.
    let mut content = std::fs::read(folder.path(name)).unwrap();
    content[76] = 8;
    folder.write("pot.ptau", content);
    folder.says(1, "powersoftau verify pot.ptau", "pot.ptau is none of snarkjs' public files");
}

#[test]
fn default_names_and_aliases_lead_to_a_verified_key_and_entropy_is_kept_nowhere() {
    let folder = with_powers();
    folder.says(0, "ri", "# of Constraints: 6\n");
    folder.says(0, "r1cs info", "Power of the .ptau file: 4 or more");
    folder.says(0, "ptv powersoftau.ptau", "was truncated");
    folder.says(0, "zkey new", "Anyone can forge proofs for this key");
    let first = "zkey verify r1cs circuit.r1cs powersoftau.ptau circuit_0000.zkey";
    folder.says(1, first, "the key has no phase-2 contribution");
    folder.says(0, &format!("{first} --allow-test-key"), "ZKey Ok!");
    folder.says(0, "zkb circuit_0000.zkey circuit_final.zkey 0x01 10", "will be refused");
    folder.says(1, "zkv", "the only phase-2 contributions to the key are beacons");

    // A key can take its own place.
    let mut contribute = folder.command("zkc circuit_final.zkey circuit_final.zkey -v -e mumble");
    let said = succeeded(contribute.arg("-n=Ann\u{1b}[2J Lee"));
    let has_entropy = |bytes: &[u8]| bytes.windows(6).any(|window| window == b"mumble");
    assert!(
        !has_entropy(said.as_bytes())
            && !files_in(&folder).values().any(|content| has_entropy(content))
    );
    folder.says(0, "zkv", "contribution #2 Ann[2J Lee:");
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: files without a name")]
#[cfg_attr(target_os = "linux", ignore = "is slow")]
fn a_killed_step_has_shown_its_progress_and_leaves_all_files_as_they_were() {
    let folder = Folder::new();
    folder.ends(0, "powersoftau new bn128 4 old.ptau");
    folder.ends(0, "powersoftau new bn128 3 new.ptau");
    let before = files_in(&folder);
    // This beacon takes years.
    let mut step = folder.command("powersoftau beacon old.ptau new.ptau 01 55");
    let logs = Folder::new();
    let step = Process::start(&mut step, &logs.path("log"));
    let said =
        poll_until("the time left", || Some(step.said()).filter(|output| output.contains("left)")));
    step.kill();
    assert!(said.contains("contributing: 0 % (about "), "{said}");
    assert!(files_in(&folder) == before);
}

#[test]
#[cfg_attr(windows, ignore = "needs Unix: ulimit")]
fn a_step_that_cannot_write_its_file_leaves_none() {
    let folder = Folder::new();
    folder.ends(0, "powersoftau new bn128 6 old.ptau");
    let before = files_in(&folder);
    let mut limited = std::process::Command::new("sh");
    limited.args(["-c", "trap '' XFSZ; ulimit -f 16; exec \"$0\" ptc old.ptau new.ptau"]);
    limited.arg(folder.command("").get_program()).current_dir(folder.path(""));
    let said = said_with(1, &limited.bounded_output().unwrap());
    assert!(said.contains("cannot write new.ptau: File too large"), "{said}");
    assert!(files_in(&folder) == before);
}

#[test]
fn constraints_with_a_wire_twice_in_one_sum_get_no_key() {
    let folder = with_powers();
    let file = std::fs::File::open(folder.path("circuit.r1cs")).unwrap();
    let mut r1cs = zkpnet_circom::R1cs::read(file).unwrap();
    for matrix in &mut r1cs.matrices {
        matrix.push([zkpnet_circom::Term { wire: 1, coefficient: 0 }; 2]);
    }
    r1cs.write(std::fs::File::create(folder.path("twice.r1cs")).unwrap()).unwrap();
    folder.says(1, "g16s twice.r1cs powersoftau.ptau 0.zkey", "has wire 1 twice in one sum");
    assert!(!folder.path("0.zkey").exists());
    folder.says(1, "wtns check twice.r1cs absent.wtns", "has wire 1 twice in one sum");
    let node = zkpnet_test_support::DevNode::start(&folder.path("data"), &[]);
    let mut add = folder.command("circuit add --name twice twice.r1cs");
    add.env("ZKPNET_SERVER", node.client.address());
    let refused = zkpnet_test_support::Bounded::bounded_output(&mut add).unwrap();
    assert!(zkpnet_test_support::said_with(1, &refused).contains("has wire 1 twice in one sum"));
}
