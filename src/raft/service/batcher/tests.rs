//! Tests of `raft::service::batcher`.

use super::*;
use zkpnet_ledger::{Attempt, TaskId, TenantId, UnixMillis, WorkerId};

fn proposal(command: Command) -> Proposal {
    let permit = Arc::new(Semaphore::new(1)).try_acquire_owned().unwrap();
    Proposal {
        command: LogCommand::Current(command),
        bytes: 1,
        answer: Responder::new(permit, Box::new(drop)),
    }
}

fn start() -> Proposal {
    let worker = WorkerId::new("worker-1").unwrap();
    let task = TaskId(uuid::Uuid::from_u128(1));
    let attempt = Attempt(1);
    let at = UnixMillis(1);
    proposal(Command::StartAttempt { task, attempt, worker, at })
}

fn cancel() -> Proposal {
    let task = TaskId(uuid::Uuid::from_u128(1));
    let at = UnixMillis(1);
    proposal(Command::CancelTask { tenant: TenantId::DEFAULT, task, at })
}

fn kinds(ahead: &VecDeque<Proposal>) -> Vec<bool> {
    ahead.iter().map(Proposal::is_patient).collect()
}

#[tokio::test]
async fn what_somebody_waits_for_goes_at_once_and_takes_along_what_was_patient() {
    let (sender, mut queue) = mpsc::channel(8);
    let mut ahead = VecDeque::new();
    for proposal in [start(), start(), cancel(), start()] {
        sender.try_send(vec![proposal]).unwrap();
    }
    assert!(gather(&mut queue, &mut ahead, 8).await);
    assert_eq!(kinds(&ahead), [true, true, false]);
    assert!(gather(&mut queue, &mut ahead, 8).await);
    assert_eq!(kinds(&ahead), [true, true, false], "an entry that may go waits for nothing");
}

#[tokio::test]
async fn what_is_patient_goes_alone_when_nobody_comes() {
    let (sender, mut queue) = mpsc::channel(8);
    let mut ahead = VecDeque::new();
    let queued = start();
    let due = queued.answer.queued_at + WAIT_LIMIT;
    sender.try_send(vec![queued]).unwrap();
    assert!(gather(&mut queue, &mut ahead, 8).await);
    assert_eq!(kinds(&ahead), [true]);
    assert!(Instant::now() >= due, "it did not wait for company");
}

#[tokio::test]
async fn no_more_are_gathered_than_an_entry_takes_and_none_once_the_queue_is_closed() {
    let (sender, mut queue) = mpsc::channel(8);
    let mut ahead = VecDeque::new();
    (0..3).for_each(|_| sender.try_send(vec![start()]).unwrap());
    assert!(gather(&mut queue, &mut ahead, 2).await);
    assert_eq!(ahead.len(), 2);
    drop(sender);
    ahead.clear();
    assert!(gather(&mut queue, &mut ahead, 2).await);
    ahead.clear();
    assert!(!gather(&mut queue, &mut ahead, 2).await);
}

#[tokio::test]
async fn what_is_proposed_together_is_gathered_together() {
    let (sender, mut queue) = mpsc::channel(8);
    let mut ahead = VecDeque::new();
    sender.try_send(vec![cancel(), cancel()]).unwrap();
    assert!(gather(&mut queue, &mut ahead, 8).await);
    assert_eq!(kinds(&ahead), [false, false]);
}
