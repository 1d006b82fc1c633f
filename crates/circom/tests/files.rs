//! Files that circom and snarkjs made, and hostile ones.

#![allow(clippy::unwrap_used)]

use std::fs::File;
use std::io::{BufReader, Cursor};
use std::path::{Path, PathBuf};

use zkpnet_circom::{Curve, R1cs, Schema, Symbols, Witness, Zkey};

fn fixture(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../tests/fixtures/circom").join(name)
}

#[test]
fn circoms_files_are_read_and_written_alike() {
    for (folder, curve) in [("bn128", Curve::Bn254), ("bls12381", Curve::Bls12_381)] {
        let file = |name: &str| fixture(&format!("{folder}/age_check/{name}"));
        let r1cs = R1cs::read(File::open(file("circuit.r1cs")).unwrap()).unwrap();
        assert_eq!((r1cs.curve, r1cs.constraints(), r1cs.public_signals()), (curve, 408, 3));
        let mut written = Cursor::new(Vec::new());
        r1cs.write(&mut written).unwrap();
        assert_eq!(R1cs::read(written).unwrap(), r1cs);

        let bytes = std::fs::read(file("circuit.wtns")).unwrap();
        let witness = Witness::read(Cursor::new(&bytes)).unwrap();
        assert_eq!((witness.curve(), witness.values().len()), (curve, r1cs.wires as usize));
        let mut written = Cursor::new(Vec::new());
        witness.write(&mut written).unwrap();
        assert!(written.into_inner() == bytes);

        let zkey = Zkey::open(File::open(file("circuit.zkey")).unwrap()).unwrap();
        let header = zkey.header();
        assert_eq!((header.curve, header.wires, header.domain), (curve, r1cs.wires, 512));
    }
}

#[test]
fn symbols_give_the_inputs_and_explain_a_constraint() {
    for folder in ["bn128", "bls12381"] {
        let open = |name: &str| File::open(fixture(&format!("{folder}/age_check/{name}"))).unwrap();
        let r1cs = R1cs::read(open("circuit.r1cs")).unwrap();
        let symbols = Symbols::read(BufReader::new(open("circuit.sym")), &r1cs).unwrap();
        let Schema { outputs, inputs } = &symbols.schema;
        let names: Vec<_> = inputs
            .iter()
            .map(|signal| (signal.name.as_str(), signal.dimensions.as_slice(), signal.public))
            .collect();
        let expected = [
            ("today", &[][..], true),
            ("years", &[], true),
            ("birth", &[3], false),
            ("salt", &[], false),
        ];
        assert_eq!(names, expected);
        assert_eq!(outputs[0].name, "commitment");
        let public: Vec<String> = symbols.schema.public_names().collect();
        assert_eq!(public, ["commitment", "today", "years"]);

        let text = r1cs.explain(406, BufReader::new(open("circuit.sym"))).unwrap();
        let names = "main.old_enough.number, main.old_enough.bit[0], main.old_enough.bit[1], \
                     main.old_enough.bit[2], main.old_enough.bit[3]";
        assert_eq!(text, format!("constraint 406 about {names} and 22 more"));
        assert!(r1cs.explain(408, std::io::empty()).is_err());
    }
}

#[test]
fn constraints_can_have_fewer_wires_than_private_inputs() {
    let file = File::open(fixture("bn128/age_check/circuit.r1cs")).unwrap();
    let r1cs = R1cs::read(file).unwrap();
    // circom counts inputs that no constraint uses, but gives them no wire.
    let unused = R1cs { private_inputs: r1cs.wires - 3, ..r1cs };
    let mut file = Cursor::new(Vec::new());
    unused.write(&mut file).unwrap();
    assert_eq!(R1cs::read(file).unwrap(), unused);
}

/// Points are not checked here: the prover does that when it loads a key.
#[test]
fn hostile_files_are_refused_with_the_reason() {
    let open = |name: &str| File::open(fixture(&format!("bad/{name}"))).unwrap();
    for (name, reason) in [
        ("section_past_end.r1cs", "section 2 goes past the end of the file"),
        ("two_billion_constraints.r1cs", "section 2 ends too early"),
        ("wire_out_of_range.r1cs", "constraint 0 uses wire 408, and there are only 408"),
    ] {
        assert_eq!(R1cs::read(open(name)).unwrap_err().to_string(), reason, "{name}");
    }
    for (name, reason) in [
        ("other_prime.wtns", "is for another curve than bn254 or bls12-381"),
        ("not_reduced.wtns", "has a value above the field's modulus, on wire 3"),
    ] {
        assert_eq!(Witness::read(open(name)).unwrap_err().to_string(), reason, "{name}");
    }
    let truncated = Zkey::open(open("truncated.zkey")).err().unwrap().to_string();
    assert_eq!(truncated, "section 7 goes past the end of the file");
}
