//! The records of checked keys, and origins that a check changes.

use super::circuits::{id, user_circuit, user_key, world};
use super::*;

fn report() -> KeyReport {
    KeyReport { is_prepared: true, remark: Some("why".into()) }
}

fn checked(change: KeyChange) -> Command {
    Command::CheckedKey(Box::new(CheckedKey { change, report: report() }))
}

fn labelled(origin: &str) -> Box<Circuit> {
    Box::new(Circuit { key_origin: origin.into(), ..user_key() })
}

fn another() -> Box<Circuit> {
    let proving_key = Digest([22; 32]);
    let verifying_key = Digest([23; 32]);
    Box::new(Circuit { proving_key, verifying_key, ..*labelled("ceremony") })
}

#[test]
fn a_check_relabels_the_key_of_its_own_circuit_only() {
    let mut world = world();
    let other = CircuitId::users("other").unwrap();
    world.done(add_circuit(
        Box::new(UserCircuit { id: other.clone(), ..user_circuit() }),
        Some(Box::new(Circuit { id: other.clone(), ..user_key() })),
    ));
    for origin in ["ceremony", "imported"] {
        assert_eq!(world.ledger.key_report(&labelled(origin)), None);
        world.done(checked(KeyChange::Relabel(labelled(origin))));
        assert_eq!(world.ledger.circuit(&id()), Some(&*labelled(origin)));
        assert_eq!(world.ledger.key_report(&labelled(origin)), Some(&report()));
    }
    let other = world.ledger.circuit(&other).unwrap();
    assert_eq!((&other.key_origin, world.ledger.key_report(other)), (&user_key().key_origin, None));
}

#[test]
fn the_record_of_a_check_ends_with_its_key_or_its_origin() {
    let verifying_key = user_key().verifying_key;
    for end in [
        Command::RemoveCircuit(id()),
        Command::DemoteKey { verifying_key },
        Command::ReplaceKey { replaced: verifying_key, circuit: another() },
    ] {
        let mut world = world();
        world.done(checked(KeyChange::Relabel(labelled("ceremony"))));
        world.done(end);
        assert_eq!(world.ledger.key_report(&labelled("ceremony")), None);
    }
}

#[test]
fn a_rejected_change_records_no_check() {
    let mut world = world();
    for change in [
        KeyChange::Relabel(another()),
        KeyChange::Register(another()),
        KeyChange::Replace { replaced: Digest::ZERO, circuit: another() },
    ] {
        assert_eq!(world.apply(checked(change)).reply, Err(Rejection::CircuitConflict));
        assert_eq!(world.ledger.key_report(&another()), None);
    }
    world.done(checked(KeyChange::Replace {
        replaced: user_key().verifying_key,
        circuit: another(),
    }));
    assert_eq!(world.ledger.key_report(&another()), Some(&report()));
}

#[test]
fn a_fault_also_lowers_the_former_keys_of_the_same_tenant() {
    let mut world = world();
    let others = [0, 1].map(|tenant| CircuitId::of_tenant(TenantId(tenant), "other").unwrap());
    for id in &others {
        let of_it = |key: Box<Circuit>| Box::new(Circuit { id: id.clone(), ..*key });
        let circuit = Box::new(UserCircuit { id: id.clone(), ..user_circuit() });
        world.done(add_circuit(circuit, Some(of_it(labelled("ceremony")))));
        world.done(Command::ReplaceKey {
            replaced: user_key().verifying_key,
            circuit: of_it(another()),
        });
    }
    world.done(checked(KeyChange::Relabel(labelled("imported"))));
    let former = |id| &*world.ledger.former_keys().find(|key| key.id == id).unwrap().key_origin;
    assert_eq!(others.map(former), ["imported", "ceremony"]);
}
