//! Proving keys: workers fetch them by digest, accept them only if they match it, and keep them in
//! memory up to a limit.

use crate::actors::provers::{shared_key, shared_keys};
use crate::actors::support::{LONG_LEASE, Rig, Worker, poll_until};
use crate::workers::remote::{Guards, Remote, open_one, reach};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use zkpnet_builtin::catalog;
use zkpnet_ledger::{CircuitId, TaskStatus};
use zkpnet_proof::{Bytes32, CircuitInput, MerkleWitness, ProvingKey, Stop};
use zkpnet_store::Store;
use zkpnet_worker::prover_pool::ProofMaker;
use zkpnet_worker::prover_pool::{Groth16Prover, Prove};

#[actix_rt::test]
async fn a_worker_without_the_key_fetches_it_and_keeps_it() {
    let folder = tempfile::tempdir().unwrap();
    let own_keys = tempfile::tempdir().unwrap();
    let rig = Rig::single(folder.path(), Worker::None, LONG_LEASE).await;
    let port = open_one(&rig, shared_keys(), Guards::default()).await;
    let coordinator = reach(&port.addr(), Guards::default());
    let store = Store::in_keys_dir(own_keys.path()).unwrap();
    let prover = Groth16Prover::new(store.clone()).with_source(Arc::new(coordinator.clone()));
    let remote = Remote::start("worker-1", coordinator, Arc::new(prover)).await;
    let task = rig.submit(1).await;
    assert_eq!(rig.ended(task).await.task.status(), TaskStatus::Completed);
    assert_eq!(store.find_key(&catalog::all()[0]).unwrap(), Some(shared_key().digest()));
    assert_eq!(
        remote.pool.held_keys(),
        BTreeSet::from([CircuitId::new("merkle-poseidon-4").unwrap()])
    );
    remote.end().await;
    port.stop(Duration::ZERO).await;
    rig.stop().await;
}

#[actix_rt::test]
#[ignore = "is slow"]
async fn a_worker_that_cannot_store_the_key_proves_with_it_all_the_same() {
    let folder = tempfile::tempdir().unwrap();
    let own_keys = tempfile::tempdir().unwrap();
    let rig = Rig::single(folder.path(), Worker::None, LONG_LEASE).await;
    let port = open_one(&rig, shared_keys(), Guards::default()).await;
    let coordinator = reach(&port.addr(), Guards::default());
    let store = Store::in_keys_dir(own_keys.path().join("keys")).unwrap();
    // Nothing can be written to a folder that has become a file.
    std::fs::remove_dir_all(own_keys.path().join("keys")).unwrap();
    std::fs::write(own_keys.path().join("keys"), []).unwrap();
    let prover = Groth16Prover::new(store).with_source(Arc::new(coordinator.clone()));
    let remote = Remote::start("worker-1", coordinator, Arc::new(prover)).await;
    for number in 1..=2 {
        let view = rig.ended(rig.submit(number).await).await;
        assert_eq!((view.task.status(), view.task.attempts.len()), (TaskStatus::Completed, 1));
    }
    remote.end().await;
    port.stop(Duration::ZERO).await;
    rig.stop().await;
}

#[actix_rt::test]
async fn a_damaged_key_is_not_used_and_costs_the_task_no_attempt() {
    let folder = tempfile::tempdir().unwrap();
    let own_keys = tempfile::tempdir().unwrap();
    let bad_keys = tempfile::tempdir().unwrap();
    let bad = Store::in_keys_dir(bad_keys.path()).unwrap();
    let damaged = bad.put_key(&shared_key()).unwrap().path();
    let mut bytes = std::fs::read(&damaged).unwrap();
    let middle = bytes.len() / 2;
    bytes[middle] ^= 1;
    std::fs::write(&damaged, bytes).unwrap();

    let rig = Rig::single(folder.path(), Worker::None, LONG_LEASE).await;
    let port = open_one(&rig, bad_keys.path(), Guards::default()).await;
    let coordinator = reach(&port.addr(), Guards::default());
    let store = Store::in_keys_dir(own_keys.path()).unwrap();
    let prover = Groth16Prover::new(store.clone()).with_source(Arc::new(coordinator.clone()));
    let remote = Remote::start("worker-1", coordinator, Arc::new(prover)).await;
    let task = rig.submit(1).await;
    poll_until("it is returned", async || (rig.counters().leases_returned > 0).then_some(())).await;
    let view = rig.view(task).await;
    assert!(view.task.is_open());
    assert_eq!(view.task.attempts_used, 0);
    assert_eq!(store.find_key(&catalog::all()[0]).unwrap(), None, "a damaged key was stored");
    assert_eq!(remote.pool.held_keys(), BTreeSet::new());
    port.stop(Duration::ZERO).await;
    rig.stop().await;
}

#[test]
#[ignore = "is slow"]
fn the_least_recently_used_keys_leave_the_memory_when_it_is_full() {
    let folder = tempfile::tempdir().unwrap();
    let store = Store::in_keys_dir(folder.path()).unwrap();
    let small = shared_key();
    let large =
        ProvingKey::generate(&catalog::all()[1], &mut rand_core::UnwrapErr(getrandom::SysRng))
            .unwrap();
    for key in [&small, &large] {
        store.put_key(key).unwrap();
    }
    let leaves = [Bytes32::new([1; 32]), Bytes32::new([2; 32])];
    let input = CircuitInput::MerklePoseidon(MerkleWitness::open(&leaves, 0).unwrap());
    let request = |key: &ProvingKey| Prove {
        circuit: CircuitId::new(key.circuit().name).unwrap(),
        proving_key: key.digest(),
        constraints: None,
        input: input.clone(),
        witness: None,
        hints: Default::default(),
        stop: Stop::new(),
    };
    let held = |names: &[&str]| {
        names.iter().map(|name| CircuitId::new(name).unwrap()).collect::<BTreeSet<_>>()
    };
    // A key that is ready for proofs takes more memory than its bytes. How much it takes depends
    // only on the circuit.
    let memory = |key: &ProvingKey| {
        zkpnet_proof::loaded::LoadedCircuit::from_catalog(key).unwrap().memory_bytes()
    };
    let both = memory(&small) + memory(&large);

    let roomy = Groth16Prover::new(store.clone()).with_memory_limit(both);
    let tight = Groth16Prover::new(store).with_memory_limit(both - 1);
    for prover in [&roomy, &tight] {
        prover.make(&request(&small), &|| {}).unwrap();
        prover.make(&request(&large), &|| {}).unwrap();
    }
    assert_eq!(roomy.held_keys(), held(&[small.circuit().name, large.circuit().name]));
    assert_eq!(tight.held_keys(), held(&[large.circuit().name]));
    tight.make(&request(&small), &|| {}).unwrap();
    assert_eq!(tight.held_keys(), held(&[small.circuit().name]));
}
