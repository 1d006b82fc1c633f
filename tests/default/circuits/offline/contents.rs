//! `export json`, `r1cs print` and `wtns debug`.

use super::ceremony::fixture;
use super::{Folder, json_in};
use crate::circuits::{CURVES, age_check, fixtures};
use serde_json::json;
use zkpnet_circom::Curve;
use zkpnet_test_support::programs::digest;
use zkpnet_test_support::system::assert_private;

#[test]
#[ignore = "is slow"]
fn the_contents_of_files_are_shown_as_by_snarkjs() {
    let expected = json_in(&fixture("contents.json"));
    for (curve, _) in CURVES {
        let folder = Folder::with_circuit(curve);
        folder.copy(&age_check(curve, "circuit.sym"), "circuit.sym");
        folder.copy(&fixture(&format!("{curve}.ptau")), "pot.ptau");
        folder.copy(&fixture(&format!("{curve}-beacon.ptau")), "beacon.ptau");
        folder.ends(0, "wtns debug circuit.wasm input.json witness.wtns circuit.sym");
        for (line, file) in [
            ("wtns export json", "witness.json"),
            ("r1cs export json", "circuit.json"),
            ("zkey export json", "circuit_final.zkey.json"),
            ("powersoftau export json pot.ptau pot.json", "pot.json"),
            ("ptej beacon.ptau beacon.json", "beacon.json"),
        ] {
            folder.ends(0, line);
            assert_eq!(expected[curve][file], digest(&folder.path(file)), "{line}");
        }
        folder.write("printed", folder.ends(0, "r1cs print"));
        assert_eq!(expected[curve]["printed"], digest(&folder.path("printed")));
        assert_private(&folder.path("witness.json"));
        if cfg!(unix) {
            assert_eq!(folder.ends(0, "wej good.wtns /dev/stdout"), folder.text("witness.json"));
        }
    }
}

#[test]
fn powers_that_are_not_prepared_have_fewer_lists() {
    let folder = Folder::new();
    folder.ends(0, "ptn bn128 2 new.ptau");
    folder.ends(0, "ptej new.ptau new.json");
    let powers = folder.json("new.json");
    assert_eq!((powers["tauG1"].as_array().unwrap().len(), powers.get("lTauG1")), (7, None));
    assert_eq!(powers["tauG1"][0], json!(["1", "2", "1"]));
}

#[test]
fn powers_are_shown_with_points_hexadecimal_hashes_and_every_level() {
    let folder = Folder::new();
    folder.copy(&fixture("bls12381-cut.ptau"), "pot.ptau");
    folder.ends(0, "ptej pot.ptau pot.json");
    let powers = folder.json("pot.json");
    let last = powers["contributions"].as_array().unwrap().last().unwrap();
    assert_eq!(last["tauG2"], powers["tauG2"][1]);
    assert_eq!(last["tauG2"][2], json!(["1", "0"]));
    assert_eq!(last["responseHash"].as_str().unwrap().len(), 128);
    let levels = ["lTauG1", "lTauG2"].map(|name| powers[name].as_array().unwrap().len());
    assert_eq!(levels, [4, 3]);
}

#[test]
fn a_constant_is_printed_as_its_value() {
    let folder = Folder::new();
    let words = |words: &[u32]| Vec::from_iter(words.iter().flat_map(|word| word.to_le_bytes()));
    let term = |wire, coefficient| words(&[wire, coefficient, 0, 0, 0, 0, 0, 0, 0]);
    // Two wires, and the constraint (7 + b) · 1 = 2b.
    let header = [
        words(&[1, 3, 1, 64, 0, 32]),
        Curve::Bls12_381.scalar_modulus().to_vec(),
        words(&[2, 0, 0, 1, 2, 0, 1]),
    ];
    let sums = [(2, [term(0, 7), term(1, 1)].concat()), (1, term(0, 1)), (1, term(1, 2))];
    let sums = sums.map(|(count, terms)| [words(&[count]), terms].concat()).concat();
    let file = [b"r1cs".to_vec(), header.concat(), words(&[2, sums.len() as u32, 0]), sums];
    let labels = words(&[3, 16, 0, 0, 0, 1, 0]);
    folder.write("circuit.r1cs", [file.concat(), labels].concat());
    folder.write("circuit.sym", "1,1,0,main.b\n");
    folder.says(0, "r1cs print", "[ 7 +main.b ] * [ 1 ] - [ 2main.b ] = 0");
}

#[test]
fn a_failure_names_its_cause_and_keeps_the_old_output() {
    let folder = Folder::with_circuit("bn128");
    folder.copy(&fixtures().join("bad/wire_out_of_range.r1cs"), "bad.r1cs");
    // Every command may replace a blank file.
    folder.write("old", " \n");
    for (line, cause) in [
        ("rej bad.r1cs old", "uses wire"),
        ("wej input.json old", "input.json is not a witness"),
        ("zkej circuit.r1cs old", "is not a .zkey file"),
        ("wd circuit.wasm bad_input.json old -g -s --trigger", "an assertion failed"),
        ("rp", "cannot read circuit.sym"),
        ("rp circuit.r1cs input.json", "input.json does not name all wires"),
    ] {
        folder.says(1, line, cause);
        assert_eq!(folder.text("old"), " \n");
    }
}

#[test]
fn constraints_that_groth16_cannot_prove_are_still_shown() {
    let folder = Folder::with_circuit("bn128");
    let plain = std::fs::read(folder.path("circuit.r1cs")).unwrap();
    let words =
        |words: &[u32]| words.iter().flat_map(|word| word.to_le_bytes()).collect::<Vec<_>>();
    // One gate `Cube(3)`, which is used on the wires 1 and 2.
    let gate = [words(&[4, 45, 0, 1]), b"Cube\0".to_vec(), words(&[1, 3, 0, 0, 0, 0, 0, 0, 0])];
    let mut gates =
        [plain.clone(), gate.concat(), words(&[5, 28, 0, 1, 0, 2, 1, 0, 2, 0])].concat();
    gates[8] += 2;
    folder.write("gates.r1cs", gates);
    folder.says(0, "r1cs info gates.r1cs", "# of Constraints: 408");
    folder.says(0, "r1cs info gates.r1cs", "Groth16 cannot prove its custom gates");
    folder.ends(0, "r1cs export json gates.r1cs gates.json");
    let shown = folder.json("gates.json");
    assert_eq!(shown["useCustomGates"], true);
    assert_eq!(shown["customGates"], json!([{"templateName": "Cube", "parameters": ["3"]}]));
    assert_eq!(shown["customGatesUses"], json!([{"id": 0, "signals": [1, 2]}]));
    folder.copy(&fixture("bn128.ptau"), "pot.ptau");
    folder.says(1, "groth16 setup gates.r1cs pot.ptau gates.zkey", "has custom gates");

    let goldilocks = [words(&[1, 1, 1, 40, 0, 8, 1, u32::MAX]), words(&[4, 1, 0, 2, 4, 0, 7])];
    folder.write("other.r1cs", [b"r1cs".to_vec(), goldilocks.concat()].concat());
    folder.says(0, "r1cs info other.r1cs", "Unknown Curve. Prime: 18446744069414584321");
    folder.says(0, "r1cs info other.r1cs", "# of Constraints: 7");
}

#[test]
fn an_object_for_a_number_is_named_also_without_circoms_table_of_inputs() {
    let folder = Folder::with_circuit("bn128");
    for (name, object) in [
        ("salt", json!({"_hex": "0x5"})),
        ("birth", json!([{"_hex": "0x7d4"}, {"_hex": "0x2"}, {"_hex": "0x1d"}])),
    ] {
        let mut inputs = folder.json("input.json");
        inputs[name] = object;
        folder.write("objects.json", inputs.to_string());
        let line = "wtns calculate circuit.wasm objects.json";
        folder.says(1, line, &format!("`{name}` is not an integer"));
    }
}

#[test]
#[ignore = "needs circom"]
fn a_bus_within_a_bus_can_be_a_list_with_circom() {
    let folder = Folder::new();
    folder.write(
        "segment.circom",
        "pragma circom 2.2.0;
        bus Point() { signal x; signal y; }
        bus Line() { Point() from; Point() to; }
        template Segment() {
            input Line() line;
            signal output cross <== line.from.x * line.to.y + 7 * line.from.y + line.to.x;
        }
        component main = Segment();",
    );
    let mut circom = std::process::Command::new("circom");
    circom.args(["segment.circom", "--wasm", "--prime", "bn128"]).current_dir(folder.path(""));
    zkpnet_test_support::succeeded(&mut circom);
    folder.write("input.json", r#"{"line": {"to": [3, 4], "from": [1, 2]}}"#);
    folder.ends(0, "wtns calculate segment_js/segment.wasm input.json");
    folder.ends(0, "wtns export json");
    assert_eq!(folder.json("witness.json")[1], "21");
}
