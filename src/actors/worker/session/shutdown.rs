//! How a worker stops: it announces its end, finishes or returns its leases, and leaves.

use super::leases::ProofJob;
use super::{CallError, RETRY_PAUSE, Session, SessionHandle};
use actix::{Handler, Message};
use parking_lot::Mutex;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinHandle;
use tokio::time::{Instant, timeout};
use zkpnet_actors::coordinator::worker_registry::{Drain, Notice};
use zkpnet_actors::runtime::Ask;

/// How long a drain waits for the coordinator's confirmation. Without a coordinator, a stop takes
/// this much longer.
const ANNOUNCE_LIMIT: Duration = Duration::from_secs(3);
/// How long it may take to return all leases. Each takes one proposal.
const GIVE_BACK_LIMIT: Duration = Duration::from_secs(3);

/// The worker's notice, and when it was given. The handle sets it, so that an actor that is just
/// being rebuilt sees it, too.
#[derive(Clone, Default)]
pub(super) struct Shutdown(Arc<Mutex<Option<(Notice, Instant)>>>);

impl Shutdown {
    fn set(&self, notice: Notice) {
        *self.0.lock() = Some((notice, Instant::now()));
    }

    /// What is left of the notice.
    fn notice(&self) -> Option<Notice> {
        self.0.lock().map(|(notice, given)| match notice {
            Notice::Within(time) => Notice::Within(time.saturating_sub(given.elapsed())),
            other => other,
        })
    }

    pub(super) fn has_begun(&self) -> bool {
        self.notice().is_some()
    }

    pub(super) fn is_over(&self) -> bool {
        self.notice() == Some(Notice::Gone)
    }
}

impl SessionHandle {
    /// Accepts no more orders. Waits for at most `grace` until the coordinator knows that, and the
    /// current ones are proved and acknowledged. What is left then is returned.
    pub async fn drain(&self, grace: Duration) {
        let began = Instant::now();
        self.shutdown.set(Notice::Within(grace));
        // The answer means that all earlier orders are in the list of held leases. Without one, the
        // rebuilt session makes the announcement.
        if let Ok(Some(announcement)) = self.address.ask(Announce, GIVE_BACK_LIMIT).await
            && timeout(grace.min(ANNOUNCE_LIMIT), announcement).await.is_err()
        {
            tracing::warn!("no coordinator has confirmed that this worker drains");
        }
        // This comes after the announcement, because a worker that returns its tasks without a
        // reason is treated as faulty.
        self.slots.close();
        if timeout(grace.saturating_sub(began.elapsed()), self.held.emptied()).await.is_err() {
            tracing::warn!(left = self.held.count(), "returns what could not be finished in time");
            let _ = self.address.ask(GiveBackAll, GIVE_BACK_LIMIT).await;
        }
    }

    /// Takes the worker off the cluster's list for good. Waits for at most `limit`.
    pub async fn leave(&self, limit: Duration) {
        self.shutdown.set(Notice::Gone);
        let leave = async {
            // A registration that is under way would put the worker on the list again.
            self.registered().await;
            self.address.ask(Announce, limit).await.ok()??.await.ok()
        };
        if !matches!(timeout(limit, leave).await, Ok(Some(()))) {
            tracing::info!("no coordinator has confirmed that this worker has left");
        }
    }

    /// Leaves without waiting for any proof, which returns all leases. Waits for at most `limit`.
    pub async fn quit(&self, limit: Duration) {
        let began = Instant::now();
        self.leave(limit).await;
        // If the ledger has not recorded the departure, the worker still has its leases.
        let _ = self.address.ask(GiveBackAll, limit.saturating_sub(began.elapsed())).await;
    }
}

impl Session {
    /// If this worker stops, announces that until the coordinator accepts or refuses it. A later
    /// registration repeats the announcement. Returns the task that announces, if any.
    pub(super) fn announce_shutdown(&self) -> Option<JoinHandle<()>> {
        let incarnation = self.state.borrow().filter(|_| self.shutdown.has_begun())?;
        let worker = self.profile.worker.clone();
        let session = self.number;
        let drain = Drain { worker, session, incarnation, notice: Notice::Unknown };
        let coordinator = Arc::clone(&self.coordinator);
        let shutdown = self.shutdown.clone();
        Some(actix_rt::spawn(async move {
            let mut pause = RETRY_PAUSE;
            while let Some(notice) = shutdown.notice() {
                match coordinator.drain(Drain { notice, ..drain.clone() }).await {
                    Ok(()) | Err(CallError::Refused(_) | CallError::UnknownWorker) => return,
                    Err(error) => tracing::debug!(%error, "announces the drain again"),
                }
                tokio::time::sleep(pause.next_length()).await;
            }
        }))
    }
}

#[derive(Message)]
#[rtype(result = "Option<JoinHandle<()>>")]
struct Announce;

impl Handler<Ask<Announce>> for Session {
    type Result = ();

    fn handle(&mut self, ask: Ask<Announce>, _: &mut Self::Context) {
        ask.reply.send(self.announce_shutdown());
    }
}

#[derive(Message)]
#[rtype(result = "()")]
struct GiveBackAll;

impl Handler<Ask<GiveBackAll>> for Session {
    type Result = ();

    fn handle(&mut self, ask: Ask<GiveBackAll>, _: &mut Self::Context) {
        // A finished proof is not returned, because it is still being reported.
        let unfinished: Vec<ProofJob> =
            self.held.unfinished().into_iter().map(|lease| self.proof_job(lease)).collect();
        actix_rt::spawn(async move {
            futures_util::future::join_all(unfinished.iter().map(ProofJob::offer_back)).await;
            ask.reply.send(());
        });
    }
}
