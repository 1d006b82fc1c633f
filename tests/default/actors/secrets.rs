//! Inputs are secret: no file contains them in the clear, and no debug output or failure cause
//! shows them.

use crate::actors::support::{
    LONG_LEASE, Options, Rig, Scripted, Worker, leaf, poll_until, real_prover, submission,
};
use crate::actors::workers::Hand;
use std::path::Path;
use zkpnet_actors::coordinator::resealer;
use zkpnet_actors::coordinator::tasks::Statement;
use zkpnet_actors::coordinator::worker_registry::{Assignment, Order};
use zkpnet_ledger::{AttemptEnd, BodyKey, TaskStatus};
use zkpnet_proof::{Bytes32, CircuitInput, Stop};
use zkpnet_sealing::DataKey;
use zkpnet_test_support::occurs_in;
use zkpnet_test_support::system::read_locked;
use zkpnet_worker::prover_pool::Prove;

/// The last 16 bytes of the secret: as they are, reversed, and in hexadecimal.
fn forms(number: u64) -> Vec<Vec<u8>> {
    let secret = leaf(number);
    let plain = secret[16..].to_vec();
    let reversed = plain.iter().rev().copied().collect();
    let hex: String = plain.iter().map(|byte| format!("{byte:02x}")).collect();
    vec![plain, reversed, hex.to_uppercase().into_bytes(), hex.into_bytes()]
}

fn holds(bytes: &[u8], number: u64) -> bool {
    forms(number).iter().any(|form| occurs_in(form, bytes))
}

/// Every file below the folder, with its content.
fn files(folder: &Path) -> Vec<(String, Vec<u8>)> {
    let mut found = Vec::new();
    for entry in std::fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            found.extend(files(&path));
        } else {
            found.push((path.display().to_string(), read_locked(&path).unwrap()));
        }
    }
    found
}

/// A number whose bytes do not occur by chance.
const SECRET: u64 = 0x5ec2_e7a1_b0c3_d9f4;

#[actix_rt::test]
async fn no_file_holds_an_input_in_the_clear() {
    let folder = tempfile::tempdir().unwrap();
    let rig = Rig::single(folder.path(), Worker::None, LONG_LEASE).await;
    let task = rig.submit(SECRET).await;
    let body = rig.node.body(BodyKey::Input(task)).await.unwrap().expect("a sealed input");
    assert!(!holds(&body, SECRET), "the body holds the leaf");
    rig.raft.trigger_snapshot().await.unwrap();
    poll_until("there is a snapshot", async || rig.raft.status().snapshot).await;
    rig.stop().await;
    let files = files(folder.path());
    for name in ["raft.journal", "raft.redb", "ledger.redb"] {
        assert!(files.iter().any(|(path, _)| path.ends_with(name)), "{name} was not looked at");
    }
    let known = task.0.as_bytes();
    assert!(files.iter().any(|(_, bytes)| occurs_in(known, bytes)), "the wrong files");
    for (path, bytes) in files {
        assert!(!holds(&bytes, SECRET), "{path} holds the leaf");
    }
}

#[actix_rt::test]
async fn inputs_of_open_tasks_are_sealed_anew_when_the_data_key_is_replaced() {
    let folder = tempfile::tempdir().unwrap();
    let options = || Options { data_key: [1; 32], ..Options::default() };
    let rig = Rig::single_with(folder.path(), Worker::None, options()).await;
    let tasks = [rig.submit(1).await, rig.submit(2).await];
    let file = folder.path().join("data.key");
    std::fs::write(&file, format!("{}\n{}\n", hex::encode([2; 32]), hex::encode([1; 32]))).unwrap();
    let both = DataKey::load(&file).unwrap().unwrap();
    let resealing =
        actix_rt::spawn(resealer::run(rig.node.clone(), rig.raft.clone(), both.clone()));
    let new = DataKey::from_bytes(&[2; 32]);
    for task in tasks {
        poll_until("the input is sealed with the new key", async || {
            let sealed = rig.node.body(BodyKey::Input(task)).await.unwrap().unwrap();
            new.open(task, &sealed).ok()
        })
        .await;
    }
    resealing.abort();
    // An input that arrives after the pass keeps its key, until it is sealed anew, too.
    let tasks = [tasks[0], rig.submit(3).await];
    let dropping =
        || zkpnet_actors::coordinator::resealer::check_change(&rig.node, &rig.raft, &both, &new);
    assert!(dropping().await.unwrap_err().contains("open tasks"));
    dropping().await.unwrap();
    rig.stop().await;
    // A node that has only the new key proves the tasks.
    let options = Options { data_key: [2; 32], ..options() };
    let rig = Rig::single_with(folder.path(), Worker::Session(real_prover()), options).await;
    for task in tasks {
        assert_eq!(rig.ended(task).await.task.status(), TaskStatus::Completed);
    }
    rig.stop().await;
}

#[actix_rt::test]
async fn a_print_of_what_carries_an_input_does_not_show_it() {
    let folder = tempfile::tempdir().unwrap();
    let rig = Rig::single(folder.path(), Worker::None, LONG_LEASE).await;
    let mut hand = Hand::join(&rig, "hand", 1).await;
    let secret = Bytes32::new(leaf(SECRET));
    let path =
        Statement::MerklePath { leaf: secret, leaf_index: 0, path: vec![secret], root: secret };
    let mut prints = vec![format!("{:?}", submission(SECRET).statement), format!("{path:?}")];
    let task = rig.submit(SECRET).await;
    let order = Order::Assign(Box::new(hand.assignment().await));
    prints.push(format!("{order:?}"));
    let Order::Assign(assignment) = order else { unreachable!() };
    let CircuitInput::MerklePoseidon(witness) = &assignment.input else { panic!("another input") };
    assert_eq!(witness.leaf, secret, "the worker gets the secret, or this test looks for nothing");
    prints.push(format!("{assignment:?} {witness:?}"));
    let Assignment { circuit, proving_key, constraints, input, .. } = *assignment;
    prints.push(format!(
        "{:?}",
        Prove {
            circuit,
            proving_key,
            constraints,
            input,
            witness: None,
            hints: Default::default(),
            stop: Stop::new()
        }
    ));
    prints.push(format!("{:?}", rig.view(task).await));
    for print in prints {
        assert!(!holds(print.as_bytes(), SECRET), "{print}");
        assert!(!print.contains("[254, 254"), "{print}");
    }
    rig.stop().await;
}

#[actix_rt::test]
async fn the_cause_kept_of_a_panicking_prover_does_not_hold_what_it_said() {
    let folder = tempfile::tempdir().unwrap();
    let prover = Scripted::prover(|call, request, real| {
        let CircuitInput::MerklePoseidon(witness) = &request.input else { panic!("another") };
        assert!(call > 0, "as planned: a careless prover's message with {}", witness.leaf);
        real.make(request, &|| {})
    });
    let rig = Rig::single(folder.path(), Worker::Session(prover), LONG_LEASE).await;
    let task = rig.submit(SECRET).await;
    let view = rig.ended(task).await;
    assert_eq!(view.task.status(), TaskStatus::Completed);
    match &view.task.attempts[0].end {
        Some((_, AttemptEnd::Failed(cause))) => {
            assert!(!holds(cause.message().as_bytes(), SECRET), "{cause:?}")
        }
        other => panic!("{other:?}"),
    }
    rig.stop().await;
    for (path, bytes) in files(folder.path()) {
        assert!(!holds(&bytes, SECRET), "{path} holds the leaf");
    }
}
