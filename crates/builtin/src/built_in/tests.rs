//! Tests of the built-in circuits: their witnesses, constraints and inputs.

use std::io::Cursor;

use bellman::Circuit;
use rand_chacha::ChaCha20Rng;
use rand_core::SeedableRng as _;
use serde_json::{Value, json};
use zkpnet_circom::Witness;

use super::*;
use crate::merkle;
use crate::tests::recording::Recording;
use zkpnet_groth16::circom::check_witness;

fn secret() -> Value {
    json!("0x1234567890abcdef1234567890abcdef12")
}

fn own_commitment() -> Bytes32 {
    let secret = "0x1234567890abcdef1234567890abcdef12".parse::<Bytes32>().unwrap();
    Bytes32::from_scalar(&membership::commitment(secret.to_scalar::<Scalar>().unwrap()))
}

fn membership_inputs(members: usize, index: usize) -> Value {
    let mut list: Vec<Bytes32> = (0..members).map(|n| Bytes32::new([n as u8 + 1; 32])).collect();
    list.iter_mut()
        .for_each(|member| *member = Bytes32::from_scalar(&Scalar::from(member.halves().0 as u64)));
    // Such a leaf is no number of the circuit's field. It must not hinder the other members.
    list.last_mut().into_iter().for_each(|last| *last = Bytes32::new([0xff; 32]));
    list[index] = own_commitment();
    json!({"scope": 7, "message": "0xff", "secret": secret(), "members": list})
}

fn reduced(inputs: &Value) -> String {
    BuiltIn::Membership.reduced(&inputs.to_string()).unwrap().unwrap().to_string()
}

/// Checks the witness against the constraints that the circuit's file has.
fn assert_satisfied(circuit: BuiltIn, witness: &Witness) {
    let r1cs = R1cs::read(Cursor::new(circuit.files().r1cs)).unwrap();
    check_witness(&r1cs, witness).unwrap();
}

fn signal(circuit: BuiltIn, witness: &Witness, name: &str) -> Bytes32 {
    let files = circuit.files();
    let r1cs = R1cs::read(Cursor::new(&files.r1cs)).unwrap();
    let symbols = zkpnet_circom::Symbols::read(&*files.sym, &r1cs).unwrap();
    let index = symbols.schema.public_names().position(|known| known == name).unwrap();
    big_endian(&witness.values()[index + 1])
}

#[test]
#[ignore = "is slow"]
fn a_member_of_a_list_gets_a_witness_with_the_lists_root() {
    for (members, index) in [(1, 0), (5, 4), (8, 3)] {
        let inputs = membership_inputs(members, index);
        let witness = BuiltIn::Membership.witness(&reduced(&inputs)).unwrap();
        assert_satisfied(BuiltIn::Membership, &witness);
        let list: Vec<Bytes32> = serde_json::from_value(inputs["members"].clone()).unwrap();
        let root = MerkleTree::new(&list).unwrap().root();
        assert_eq!(signal(BuiltIn::Membership, &witness, "root"), root);
    }
}

#[test]
fn a_path_gives_the_same_witness_as_the_whole_list() {
    let mut inputs = membership_inputs(5, 2);
    let of_list = reduced(&inputs);
    let list = inputs.as_object_mut().unwrap().remove("members").unwrap();
    let list: Vec<Bytes32> = serde_json::from_value(list).unwrap();
    inputs["index"] = json!(2);
    inputs["path"] = json!(MerkleTree::new(&list).unwrap().path(2).unwrap());
    let refused = |inputs: &Value| BuiltIn::Membership.reduced(&inputs.to_string()).unwrap_err();
    assert_eq!(refused(&inputs), BuiltInError::NoRoot);
    assert_eq!(refused(&serde_json::from_str(&of_list).unwrap()), BuiltInError::NoRoot);
    inputs["root"] = json!(MerkleTree::new(&list).unwrap().root());
    let witness = |inputs: &str| BuiltIn::Membership.witness(inputs).unwrap().values().to_vec();
    assert_eq!(witness(&reduced(&inputs)), witness(&of_list));
    inputs["index"] = json!(3);
    assert_eq!(refused(&inputs), BuiltInError::OtherRoot);
}

#[test]
fn a_secret_or_blinding_below_two_to_the_128_is_refused() {
    let small = format!("0x{}", "f".repeat(32));
    let least = format!("0x1{}", "0".repeat(32));
    let range = |blinding: &str| {
        let inputs = json!({"min": 1, "max": 3, "message": 4, "value": 2, "blinding": blinding});
        BuiltIn::Range.reduced(&inputs.to_string())
    };
    assert_eq!(
        (range(&small), range(&least)),
        (Err(BuiltInError::Guessable("blinding")), Ok(None))
    );
    assert_eq!(range("-1"), Err(BuiltInError::Guessable("blinding")));
    let members = [Bytes32::from_scalar(&membership::commitment(Scalar::from(5)))];
    let inputs = json!({"scope": 7, "message": 1, "secret": 5, "members": members}).to_string();
    assert_eq!(BuiltIn::Membership.reduced(&inputs), Err(BuiltInError::Guessable("secret")));
}

#[test]
fn the_nullifier_depends_on_the_scope_and_the_member_alone() {
    let nullifier = |change: fn(&mut Value)| {
        let mut inputs = membership_inputs(5, 2);
        change(&mut inputs);
        let witness = BuiltIn::Membership.witness(&reduced(&inputs)).unwrap();
        signal(BuiltIn::Membership, &witness, "nullifier")
    };
    let first = nullifier(|_| {});
    assert_eq!(nullifier(|inputs| inputs["message"] = json!(1)), first);
    assert_eq!(nullifier(|inputs| inputs["members"][4] = json!("0x1")), first);
    assert_ne!(nullifier(|inputs| inputs["scope"] = json!(8)), first);
}

#[test]
fn inputs_of_a_stranger_or_with_mistakes_are_refused() {
    let mut inputs = membership_inputs(5, 2);
    inputs["secret"] = json!(1);
    let refused = |inputs: &Value| BuiltIn::Membership.reduced(&inputs.to_string()).unwrap_err();
    assert_eq!(refused(&inputs), BuiltInError::NoMember);
    inputs["members"] = json!([]);
    assert_eq!(refused(&inputs), BuiltInError::NoMember);
    for wrong in [json!("x"), json!([1, 2]), json!(["0x1", "12"])] {
        inputs["members"] = wrong;
        assert_eq!(refused(&inputs), BuiltInError::Members);
    }
    inputs.as_object_mut().unwrap().remove("members");
    assert!(refused(&inputs).to_string().contains("`members` is missing"), "{}", refused(&inputs));
    inputs["index"] = json!(0);
    inputs["path"] = json!(vec![0; membership::DEPTH + 1]);
    assert_eq!(refused(&inputs), BuiltInError::TooManyMembers);

    let range = |min: u64, max: u64, value: &str| {
        let inputs = json!({"min": min, "max": max, "message": 4, "value": value, "blinding": 1});
        BuiltIn::Range.witness(&inputs.to_string()).map(drop)
    };
    assert_eq!(range(18, 30, "18"), Ok(()));
    assert_eq!(range(18, 30, "17"), Err(BuiltInError::OutOfRange));
    assert_eq!(range(18, 30, "31"), Err(BuiltInError::OutOfRange));
    assert_eq!(range(0, 1, "18446744073709551616"), Err(BuiltInError::TooLarge("value")));
}

#[test]
fn numbers_at_the_limits_satisfy_the_range_and_others_do_not() {
    for [min, max, value] in [[0, u64::MAX, 0], [0, u64::MAX, u64::MAX], [5, 5, 5]] {
        let inputs = json!({"min": min, "max": max, "message": 4, "value": value, "blinding": 3})
            .to_string();
        assert_satisfied(BuiltIn::Range, &BuiltIn::Range.witness(&inputs).unwrap());
    }
    // The check of the inputs is left out here, so the constraints must refuse the number.
    for numbers in [[10, 20, 9], [10, 20, 21], [20, 10, 15], [u64::MAX, 0, 0]] {
        let mut system = Recording::default();
        Range::with_witness(numbers, Scalar::from(3), Scalar::from(4))
            .synthesize(&mut system)
            .unwrap();
        assert!(!system.is_satisfied(), "{numbers:?}");
    }
}

#[test]
fn no_private_value_can_be_changed_without_breaking_a_constraint() {
    let mut rng = ChaCha20Rng::seed_from_u64(1);
    let mut system = Recording::default();
    let range = Range::with_witness([10, 20, 15], Scalar::from(3), Scalar::from(4));
    range.synthesize(&mut system).unwrap();
    assert!(system.unbound_by_changes(&mut rng).is_empty());

    let inputs = [1, 2, 3].map(Scalar::from);
    let path = vec![Bytes32::ZERO; membership::DEPTH];
    let mut system = Recording::default();
    Membership::with_witness(inputs, 5, path).unwrap().synthesize(&mut system).unwrap();
    assert!(system.unbound_by_changes(&mut rng).is_empty());
}

#[test]
fn a_leaf_of_any_bytes_can_be_proved_with_an_exported_merkle_circuit() {
    let circuit = BuiltIn::find("merkle-poseidon-4").unwrap();
    let leaf = Bytes32::new(std::array::from_fn(|index| 0xf0 | index as u8));
    let (high, low) = leaf.halves();
    let path = [Bytes32::ZERO; 4];
    let inputs = json!({
        "leaf_halves": [format!("{high:#x}"), format!("{low:#x}")],
        "index": 1, "depth": 2, "path": path,
    });
    let witness = circuit.witness(&inputs.to_string()).unwrap();
    assert_satisfied(circuit, &witness);
    assert_eq!(signal(circuit, &witness, "root"), merkle::root_of(&leaf, 1, &path[..2]).unwrap());
    let wrong = json!({"leaf_halves": [-1, 0], "index": 1, "depth": 2, "path": path});
    assert_eq!(circuit.witness(&wrong.to_string()).unwrap_err(), BuiltInError::LeafHalves);
    let wrong = json!({"leaf_halves": [1, 0], "index": 1, "depth": 5, "path": path});
    assert_eq!(circuit.witness(&wrong.to_string()).unwrap_err(), BuiltInError::Depth);
}
