//! Full mailboxes and queues: the caller gets an answer at once, and nothing is left half done.

use crate::actors::stall::{poll_once, stall};
use crate::actors::support::{Gate, LONG_LEASE, Options, Rig, Worker, poll_until, submission};
use crate::actors::workers::Hand;
use std::task::Poll;
use zkpnet_actors::coordinator::raft_node::Consistency;
use zkpnet_actors::coordinator::tasks::{Cancel, GetTask, TaskError};
use zkpnet_actors::runtime::QuotaOwner;
use zkpnet_ledger::TenantId;
use zkpnet_proof::Bytes32;

/// More requests than any mailbox or service takes.
const MANY: usize = 40_000;

fn is_overloaded<T>(poll: &Poll<Result<T, TaskError>>) -> bool {
    matches!(poll, Poll::Ready(Err(TaskError::Overloaded(_))))
}

#[actix_rt::test]
#[ignore = "is slow"]
async fn too_many_requests_are_answered_overloaded_at_once_and_nothing_is_stored() {
    let folder = tempfile::tempdir().unwrap();
    let rig = Rig::single(folder.path(), Worker::None, LONG_LEASE).await;
    let task = rig.submit(1).await;
    let cancel = Cancel { tenant: TenantId::DEFAULT, task };
    let get = GetTask { tenant: TenantId::DEFAULT, task, consistency: Consistency::Linearizable };
    let mut waiting = Vec::new();
    for tried in 0.. {
        assert!(tried < MANY, "requests have no limit");
        let mut request = Box::pin(rig.tasks.get(get));
        match poll_once(&mut request) {
            Poll::Pending => waiting.push(request),
            // The leader was confirmed at once.
            Poll::Ready(Ok(_)) => {}
            response => {
                assert!(is_overloaded(&response), "{response:?}");
                break;
            }
        }
    }
    assert!(is_overloaded(&poll_once(&mut Box::pin(rig.tasks.cancel(cancel)))));
    for request in waiting {
        request.await.expect("what was taken is answered");
    }
    assert_eq!(rig.counters().tasks_cancelled, 0);
    rig.tasks.cancel(cancel).await.unwrap();
    rig.stop().await;
}

#[actix_rt::test]
async fn a_full_reducer_queue_answers_overloaded_and_nothing_is_stored() {
    let folder = tempfile::tempdir().unwrap();
    let options = Options { reducer_queue: 2, ..Options::default() };
    let rig = Rig::single_with(folder.path(), Worker::None, options).await;
    let gate = Gate::closed();
    gate.fill(&rig.reducer).await;
    let refused = rig.tasks.submit(submission(1)).await;
    assert!(matches!(refused, Err(TaskError::Overloaded(_))), "{refused:?}");
    let refused = rig
        .tasks
        .merkle_root(QuotaOwner::Tenant(TenantId::DEFAULT), vec![Bytes32::ZERO], None)
        .await;
    assert!(matches!(refused, Err(TaskError::Overloaded(_))), "{refused:?}");
    assert_eq!(rig.counters().tasks_submitted, 0);
    gate.open();
    poll_until("there is room again", async || rig.tasks.submit(submission(1)).await.ok()).await;
    assert_eq!(rig.counters().tasks_submitted, 1);
    rig.stop().await;
}

#[actix_rt::test]
async fn too_many_submissions_are_answered_overloaded_and_nothing_is_stored() {
    let folder = tempfile::tempdir().unwrap();
    let options = Options { reducer_queue: 2_000, ..Options::default() };
    let rig = Rig::single_with(folder.path(), Worker::None, options).await;
    let gate = Gate::closed();
    gate.hold(&rig.reducer).await;
    let mut waiting = Vec::new();
    loop {
        assert!(waiting.len() < MANY, "open submissions have no limit");
        let mut submission = Box::pin(rig.tasks.submit(submission(1)));
        let response = poll_once(&mut submission);
        if response.is_ready() {
            assert!(is_overloaded(&response), "{response:?}");
            break;
        }
        waiting.push(submission);
    }
    assert_eq!(rig.counters().tasks_submitted, 0);
    gate.open();
    let taken = waiting.len() as u64;
    for submission in waiting {
        submission.await.expect("what was taken is stored");
    }
    assert_eq!(rig.counters().tasks_submitted, taken);
    rig.submit(2).await;
    rig.stop().await;
}

#[actix_rt::test]
async fn a_registry_that_missed_an_election_notices_silent_workers_all_the_same() {
    let folder = tempfile::tempdir().unwrap();
    let options = Options { lease: crate::actors::support::SHORT_LEASE, ..Options::default() };
    let rig = Rig::lone(folder.path(), Worker::None, options).await;
    let stalled = stall(|| rig.registry.fleet()).await;
    let mut waiting = Vec::new();
    loop {
        let mut request = Box::pin(rig.registry.fleet());
        let is_refused = poll_once(&mut request).is_ready();
        waiting.push(request);
        assert!(waiting.len() < MANY, "the mailbox has no limit");
        if is_refused {
            break;
        }
    }
    rig.found().await;
    drop(stalled);
    drop(waiting);
    let hand = poll_until("the mailbox is empty", async || rig.registry.fleet().await.ok()).await;
    assert_eq!(hand, []);
    let hand = Hand::join(&rig, "hand", 1).await;
    rig.ledger_says("the silent worker is lost", |ledger| {
        (ledger.worker(&hand.name)?.state == zkpnet_ledger::WorkerState::Lost).then_some(())
    })
    .await;
    rig.stop().await;
}
