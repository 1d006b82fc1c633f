//! The details of a circuit are stored in the ledger, so their encoding is a format.

use super::built_ins::built_in_views;
use super::views::details;
use zkpnet_base::codec;
use zkpnet_ledger::UserCircuit;
use zkpnet_proof::circom::{Sources, WitnessCalculator};

/// The details of `age_check` from its `.wasm`, `.sym` and `.r1cs`, under version 5 of the rules.
const STORED: &str = "tests/fixtures/circuit-details-5.txt";

#[test]
fn stored_details_of_every_version_are_read() {
    let folder = zkpnet_test_support::repository().join("tests/fixtures/circom/bn128/age_check");
    let [r1cs, wasm, sym] =
        ["circuit.r1cs", "own.wasm", "circuit.sym"].map(|name| Some(folder.join(name).into()));
    let opened = WitnessCalculator::open(
        Sources { r1cs, wasm, sym, compiled: None },
        None,
        Default::default(),
    );
    let made = opened.unwrap().0.details().unwrap();
    assert!(made.layout.is_some() && made.keeps_spelling);
    let made = zkpnet_proof::circom::Details { keeps_spelling: false, ..made };
    let encoded = hex::encode(codec::encode(&made).unwrap()) + "\n";
    let file = zkpnet_test_support::repository().join(STORED);
    let stored = std::fs::read_to_string(file).unwrap();
    assert_eq!(encoded, stored);
    let read = |encoded: Vec<u8>| {
        details(&UserCircuit { details: encoded, ..built_in_views()[0].circuit.clone() }).unwrap()
    };
    assert_eq!(read(hex::decode(stored.trim()).unwrap()), made);
    assert_eq!(read(codec::encode(&made.description).unwrap()), made.description.into());
}
