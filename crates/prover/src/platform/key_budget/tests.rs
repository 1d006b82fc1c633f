//! When a key gets its tables, and when it loses them.

use super::*;
use getrandom::SysRng;
use rand_core::UnwrapErr;
use std::fs::File;
use std::path::Path;
use zkpnet_circom::{Witness, Zkey};
use zkpnet_groth16_core::{PointChecks, Stop, TestKeys};

/// A key that has made one proof, and so knows which of its MSMs gain.
fn used_key(tables: &KeyBudget) -> Arc<Prover> {
    let fixtures = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../tests/fixtures/circom");
    let file = |name: &str| fixtures.join("bn128/age_check").join(name);
    let open = |name: &str| File::open(file(name)).unwrap();
    let key = Zkey::open(open("circuit.zkey")).unwrap();
    let prover = Prover::open(None, key, PointChecks::AlreadyDone, TestKeys::Refuse).unwrap();
    prover
        .prove(&Witness::read(open("circuit.wtns")).unwrap(), &mut UnwrapErr(SysRng), &Stop::new())
        .unwrap();
    let prover = Arc::new(prover);
    tables.add(&prover);
    prover
}

fn with_budget(budget: u64) -> &'static KeyBudget {
    Box::leak(Box::new(KeyBudget::new(budget)))
}

fn count_proofs(tables: &'static KeyBudget, key: &Arc<Prover>, count: u64) {
    (0..count).for_each(|_| drop(tables.begin_proof(key)));
}

/// The thread that makes tables holds the key until it ends.
fn tables_bytes_in_the_end(key: &Arc<Prover>) -> u64 {
    while Arc::strong_count(key) > 1 {
        std::thread::sleep(std::time::Duration::from_millis(1));
    }
    key.tables_bytes()
}

#[test]
fn a_key_gets_tables_after_enough_proofs_and_only_while_none_runs() {
    let tables = with_budget(1 << 30);
    let key = used_key(tables);
    count_proofs(tables, &key, PROOFS_TO_EARN - 1);
    assert_eq!(tables_bytes_in_the_end(&key), 0);
    let running = tables.begin_proof(&key);
    count_proofs(tables, &key, 1);
    assert!(tables.state().is_making && key.tables_bytes() == 0);
    drop(running);
    assert!(tables_bytes_in_the_end(&key) > 0);
}

#[test]
fn tables_give_way_to_a_load_in_the_order_of_use_and_must_be_earned_again() {
    let tables = with_budget(1 << 30);
    let keys = [used_key(tables), used_key(tables)];
    for key in &keys {
        count_proofs(tables, key, PROOFS_TO_EARN);
        assert!(tables_bytes_in_the_end(key) > 0);
    }
    count_proofs(tables, &keys[0], 1);
    let have_tables = || keys.each_ref().map(|key| tables_bytes_in_the_end(key) > 0);
    let free = tables.budget - keys.iter().map(|key| key.key_bytes()).sum::<u64>();
    tables.make_way_for(|| free);
    assert_eq!(have_tables(), [true, true]);
    tables.make_way_for(|| free + 1);
    assert_eq!(have_tables(), [true, false]);
    count_proofs(tables, &keys[1], PROOFS_TO_EARN - 1);
    assert!(tables.evict() && !tables.evict());
    assert_eq!(have_tables(), [false, false]);
}

#[test]
fn a_full_budget_gives_no_tables_and_those_of_a_worker_stay() {
    let tables = with_budget(0);
    let [ours, workers] = [used_key(tables), used_key(tables)];
    workers.tables().make(Coverage::Gaining, u64::MAX, &|| ());
    count_proofs(tables, &ours, PROOFS_TO_EARN);
    assert_eq!(tables_bytes_in_the_end(&ours), 0);
    assert!(!tables.evict() && workers.tables_bytes() > 0);
}
