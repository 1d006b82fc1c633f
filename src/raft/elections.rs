//! Decides when this node starts an election and when it stops leading, and transfers leadership.
//!
//! openraft 0.9 does none of this. openraft 0.10 does, so this module can then be deleted:
//!
//! - **Pre-vote**: a node starts an election only if a majority would vote for it, and no election
//!   of a removed member disturbs the others. Replaced by `Config::enable_pre_vote`.
//! - **Check-quorum**: a leader that has lost its majority stops leading and sends no heartbeats.
//!   Replaced by the lease of openraft's leader, and by `Config::quorum_loss_probe_interval`.
//! - **Transfer**: another voter takes over the leadership. Replaced by `Trigger::transfer_leader`.
//!
//! Everything works from outside, by probes and by messages that openraft understands. The other
//! modules use only [`Elections`] and the types that it returns. `docs/decisions/0001` explains
//! the choices.

mod pre_vote;
mod quorum;
mod secrets;
mod transfer;

pub(super) use pre_vote::may_be_elected;
pub(super) use quorum::{Mute, QuorumClock};
pub use secrets::SecretHolder;
pub(super) use transfer::SUCCESSOR_LAG_MAX;

use super::engine::Engine;
use super::hangs::Hangs;
use parking_lot::Mutex;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

/// What this node knows about the leader, besides openraft's own state.
pub(super) struct Elections {
    engine: Arc<Engine>,
    /// When this node last accepted a leader's message.
    heard: Mutex<Option<Instant>>,
    quorum: QuorumClock,
    mute: Mute,
    /// Whether this node is transferring its leadership.
    is_transferring: AtomicBool,
    secret_holder: Mutex<Option<Arc<dyn SecretHolder>>>,
    pub(super) hangs: Hangs,
}

impl Elections {
    pub(super) fn new(engine: Arc<Engine>, mute: Mute) -> Self {
        let quorum = QuorumClock::new(engine.timing.lease());
        Self {
            engine,
            heard: Mutex::default(),
            quorum,
            mute,
            is_transferring: AtomicBool::new(false),
            secret_holder: Mutex::default(),
            hangs: Hangs::default(),
        }
    }

    /// Called when this node has accepted a leader's message.
    pub(super) fn note_leader(&self) {
        *self.heard.lock() = Some(Instant::now());
    }

    /// How long ago this node last accepted a leader's message.
    pub(super) fn leader_heard_ago(&self) -> Option<Duration> {
        self.heard.lock().map(|heard| heard.elapsed())
    }

    /// When a majority last confirmed this node as the leader.
    pub(super) const fn quorum(&self) -> &QuorumClock {
        &self.quorum
    }

    /// Whether openraft considers this node the leader although it has lost its majority.
    pub(super) fn has_lost_majority(&self) -> bool {
        let metrics = self.engine.metrics.borrow();
        metrics.state.is_leader() && self.quorum.is_lost(&metrics)
    }

    /// Whether this node accepts no proposals, because another one is about to lead.
    pub(super) fn is_transferring(&self) -> bool {
        self.is_transferring.load(Ordering::Acquire)
    }
}
