//! Prepared keys, from `zkpnet zkey prepare` to proofs with and without a service.

use super::Folder;
use super::ceremony_mistakes::{files_in, with_powers};
use crate::circuits::as_shipped::{add_files, proves};
use crate::circuits::{CURVES, DevNode, age_check, command, prove, succeeded};
use std::fs::File;
use zkpnet_circom::{Matrix, R1cs};
use zkpnet_test_support::Bounded as _;
use zkpnet_test_support::{said, said_with};

#[test]
#[ignore = "is slow"]
fn a_prepared_key_proves_for_the_same_verification_key() {
    for (curve, _) in CURVES {
        for option in ["", "--r1cs circuit.r1cs "] {
            let folder = Folder::with_circuit(curve);
            let line = format!("zkey prepare {option}circuit_final.zkey new.zkey");
            folder.says(0, &line, "Wrote new.zkey");
            folder.ends(0, "groth16 fullprove input.json circuit.wasm new.zkey");
            folder.says(0, "groth16 verify", "OK!");
            folder.says(1, "groth16 prove new.zkey bad.wtns", "the proof is invalid");
        }
    }
}

#[test]
fn mistakes_are_named_and_change_no_file() {
    let folder = Folder::with_circuit("bn128");
    folder.copy(&age_check("bls12381", "circuit.r1cs"), "other.r1cs");
    let before = std::fs::read_dir(folder.path("")).unwrap().count();
    for (rest, expected) in [
        ("circuit.r1cs", "cannot write circuit.r1cs: it exists, and is no proving key"),
        ("none/new.zkey", "no such folder"),
        (if cfg!(windows) { "NUL" } else { "/dev/stdout" }, "it is no regular file"),
        ("new.zkey --r1cs other.r1cs", "the key is for bn254, and the constraints are for bls"),
        ("new.zkey --r1cs circuit.wasm", "circuit.wasm: "),
    ] {
        folder.says(1, &format!("zkey prepare circuit_final.zkey {rest}"), expected);
    }
    folder.says(1, "zkey prepare missing.zkey new.zkey", "cannot read missing.zkey");
    folder.ends(99, "zkey prepare circuit_final.zkey");
    assert_eq!(std::fs::read_dir(folder.path("")).unwrap().count(), before);
    folder.ends(0, "wtns check circuit.r1cs good.wtns");

    // A key can take its own place.
    folder.ends(0, "zkey prepare circuit_final.zkey circuit_final.zkey");
    folder.ends(0, "groth16 fullprove");
}

#[test]
#[ignore = "is slow"]
fn a_prepared_key_replaces_another_key_only_with_force() {
    let folder = with_powers();
    let build = |circuit: &str, ptau: &str| {
        folder.ends(0, &format!("g16s {circuit}.r1cs {ptau} {circuit}.zkey"));
        folder.ends(0, &format!("zkc {circuit}.zkey {circuit}.zkey"));
        folder.ends(0, &format!("zkey prepare {circuit}.zkey {circuit}-prepared.zkey --force"));
    };
    for line in ["ptn bn128 4 own.ptau", "ptc own.ptau own.ptau", "pt2 own.ptau own.ptau"] {
        folder.ends(0, line);
    }
    for ptau in ["powersoftau.ptau", "own.ptau", "own.ptau"] {
        build("circuit", ptau);
    }
    // These circuits have the same sizes, and differ in one matrix.
    for (name, matrix, ptau) in [("a", 0, "powersoftau.ptau"), ("c", 2, "own.ptau")] {
        let mut r1cs = R1cs::read(File::open(folder.path("circuit.r1cs")).unwrap()).unwrap();
        let mut reversed = Matrix::default();
        for row in (0..r1cs.constraints()).rev() {
            reversed.push(r1cs.matrices[matrix].row(row).to_vec());
        }
        r1cs.matrices[matrix] = reversed;
        r1cs.write(File::create(folder.path(&format!("{name}.r1cs"))).unwrap()).unwrap();
        build(name, ptau);
    }
    folder.copy(&age_check("bn128", "circuit.zkey"), "age.zkey");
    folder.ends(0, "zkc circuit.zkey later.zkey");
    let before = files_in(&folder);
    for other in ["age.zkey", "a-prepared.zkey", "c-prepared.zkey"] {
        folder.says(1, &format!("zkey prepare circuit.zkey {other}"), "key of another circuit");
    }
    folder.says(1, "zkey prepare circuit.zkey later.zkey", "another key of this circuit");
    folder.says(1, "zkey prepare later.zkey circuit-prepared.zkey", "--force overwrites it");
    folder.ends(0, "zkey prepare circuit.zkey circuit-prepared.zkey");
    assert!(files_in(&folder) == before);
}

#[test]
#[ignore = "is slow"]
fn a_service_checks_a_prepared_key_and_proves_with_it() {
    let folder = Folder::with_circuit("bn128");
    let data = tempfile::tempdir().unwrap();
    folder.ends(0, "zkey prepare circuit_final.zkey alone.zkey");
    folder.ends(0, "zkey prepare circuit_final.zkey with.zkey --r1cs circuit.r1cs");
    let mut damaged = std::fs::read(folder.path("with.zkey")).unwrap();
    // The last list is empty, and has a head of 12 bytes. Rows move by one before it.
    let end = damaged.len() - 12;
    damaged[end - 512 * 64..end].rotate_left(64);
    folder.write("damaged.zkey", damaged);

    let node = DevNode::start(data.path(), &[]);
    let client = &node.client;
    let expected = age_check("bn128", "");
    let add = |name, files: &[&str]| {
        let files = files.iter().chain(&["circuit.wasm"]).map(|file| folder.path(file));
        add_files(client, name, &files.collect::<Vec<_>>())
    };
    for (files, reason) in [
        (&["with.zkey"][..], "prepared with its .r1cs"),
        (&["damaged.zkey", "circuit.r1cs"], "its prepared points do not follow from the others"),
    ] {
        let said = said_with(1, &add("refused", files).bounded_output().unwrap());
        assert!(said.contains(reason), "{said}");
    }
    for (name, files) in [("alone", &["alone.zkey"][..]), ("with", &["with.zkey", "circuit.r1cs"])]
    {
        succeeded(&mut add(name, files));
        proves(client, name, &folder.path("input.json"), &expected);
    }
    // A circuit moves to its prepared key as a new version.
    succeeded(&mut add("moved", &["circuit_final.zkey", "circuit.r1cs"]));
    let mut replace_key = command(client, &["circuit", "replace-key", "moved", "--zkey"]);
    let refusal =
        said_with(1, &replace_key.arg(folder.path("with.zkey")).bounded_output().unwrap());
    assert!(refusal.contains("a prepared key needs a new version"), "{refusal}");
    succeeded(add("moved", &["with.zkey", "circuit.r1cs"]).arg("--replace"));
    proves(client, "moved", &folder.path("input.json"), &expected);
    assert!(said(&prove(client, "with", &folder.path("bad.wtns"))).contains("constraint 406"));
}
