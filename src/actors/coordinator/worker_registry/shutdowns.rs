//! The end of a worker: it gives notice, finishes what it can and leaves, or it falls silent.

use super::fleet::Life;
use super::{
    Drain, Notice, Parts, WorkerError, WorkerRegistry, check_speaker, log_refusal, propose,
    return_leases,
};
use crate::coordinator::raft_node::RaftNodeHandle;
use crate::runtime::Ask;
use actix::Handler;
use zkpnet_base::common::millis;
use zkpnet_ledger::{Command, Term, WorkerState};

impl Handler<Ask<Drain>> for WorkerRegistry {
    type Result = ();

    fn handle(&mut self, Ask { message, reply }: Ask<Drain>, _: &mut Self::Context) {
        let Drain { worker, session, .. } = message.clone();
        let sender = self.fleet.drain(&worker, session);
        let slots = self.fleet.slots_of(&worker);
        let parts = self.parts.clone();
        actix_rt::spawn(async move {
            reply.send(match check_speaker(&parts.raft, sender, &worker, session).await {
                Ok(()) => depart(&parts, message, slots).await,
                Err(error) => Err(error),
            });
        });
    }
}

async fn depart(parts: &Parts, message: Drain, slots: u32) -> Result<(), WorkerError> {
    let Parts { raft, workload, .. } = parts;
    let Drain { worker, session, incarnation, notice } = message;
    if matches!(notice, Notice::Gone) {
        return propose(raft, Command::RetireWorker { worker, session, at: raft.now() }).await;
    }
    propose(raft, Command::DrainWorker { worker: worker.clone(), incarnation }).await?;
    if let Notice::Within(left) = notice {
        // The worker is not told, and the first proof wins. So a wrong estimate wastes none.
        let now = raft.now();
        let late = raft.with_ledger(|ledger| {
            ledger
                .leases_beyond(&worker, slots, now, millis(left), &|id| workload.cpu_ms(ledger, id))
        });
        return_leases(raft, &worker, late, "its worker stops, and may not finish the proof").await;
    }
    Ok(())
}

/// Records that a worker has fallen silent. One that had given notice and holds no task has stopped
/// cleanly: its last message found no leader.
pub(super) async fn lose(raft: &RaftNodeHandle, term: Term, (worker, incarnation): Life) {
    let stopped = raft.with_ledger(|ledger| {
        let known = ledger.worker(&worker).filter(|record| record.incarnation == incarnation)?;
        let is_done = known.state == WorkerState::Draining && ledger.leases_of(&worker) == 0;
        is_done.then_some(known.session)
    });
    let command = match stopped {
        Some(session) => Command::RetireWorker { worker, session, at: raft.now() },
        None => {
            tracing::warn!(%worker, "worker kept silent past its lease");
            Command::LoseWorker { term, worker, incarnation, at: raft.now() }
        }
    };
    log_refusal("lose a worker", raft.propose(command).await);
}
