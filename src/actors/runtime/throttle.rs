//! A quiet tenant's request goes ahead of a busy tenant's requests.
//!
//! Queues share the thread pools, but not the serving threads, the network, the disk or the Raft
//! log. So a busy party pauses while a request of a quiet one is in progress: it starts no request
//! and reads no more of a body. After a pause it runs freely for half as long. It therefore keeps
//! a third of the time, and all of it while it is alone.
//!
//! A large body that has arrived is stored and copied to other members without a pause. So a party
//! that is not alone gets one such body processed at a time. A gateway does the same
//! with a busy party's computations, because only the leader sees who else is active.

use super::cores::Activity;
use super::shares::QuotaOwner;
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Notify, oneshot};
use tokio::time::Instant;

/// How long a request keeps its precedence, and the longest pause. A request that takes longer
/// waits for something else, such as a proof.
const PRECEDENCE_FOR: Duration = Duration::from_millis(50);
/// A party is busy if it starts a request while so many of its own have precedence.
const AHEAD_MAX: usize = 3;
/// A party is also busy if it sends or gets a larger body.
const QUIET_BYTES_MAX: u64 = 1 << 20;
const BUSY_FOR: Duration = Duration::from_secs(1);
/// How long a turn keeps the next one waiting. A request that takes longer mostly waits, too.
const TURN_FOR: Duration = Duration::from_millis(200);
/// After this time, a request goes on without a turn. A gateway repeats a read after 3 seconds.
const TURN_WAIT: Duration = Duration::from_secs(2);
/// A gateway forgets the accepted credentials when it knows so many.
const ACCEPTED_MAX: usize = 16_384;

/// Clones share their state.
#[derive(Clone, Debug, Default)]
pub struct Throttle(Arc<Shared>);

#[derive(Debug, Default)]
struct Shared {
    state: Mutex<State>,
    /// A request with precedence has ended.
    ended: Notify,
}

/// The end of a request's precedence, and a number that makes it unique.
type Key = (Instant, u64);

#[derive(Debug, Default)]
struct State {
    ahead: BTreeMap<Key, QuotaOwner>,
    numbers: u64,
    busy: BTreeMap<QuotaOwner, Busy>,
    activity: Activity,
    /// The credentials that a coordinator has accepted. Other credentials get no precedence.
    accepted: BTreeSet<u64>,
}

/// The requests of a party wait in order for this lock. It guards the latest turn: the signal
/// of its end, and when it lapses.
type Line = Arc<tokio::sync::Mutex<Option<(oneshot::Receiver<()>, Instant)>>>;

/// A turn ends on drop.
pub type Turn = oneshot::Sender<()>;

#[derive(Debug)]
struct Busy {
    until: Instant,
    paused_since: Option<Instant>,
    free_until: Instant,
    line: Line,
}

/// A request that has precedence. That ends on drop.
#[derive(Debug)]
pub struct Ahead {
    of: Throttle,
    key: Key,
}

impl Throttle {
    /// Starts a request whose body has so many bytes. A busy party's request may wait here.
    pub async fn start(&self, quota_owner: QuotaOwner, bytes: u64) -> Option<Ahead> {
        self.note(quota_owner, bytes);
        let key = self.0.state.lock().start(quota_owner, Instant::now());
        if key.is_none() {
            self.give_way(quota_owner).await;
        }
        key.map(|key| Ahead { of: self.clone(), key })
    }

    /// Notes that a coordinator has accepted the party's credential.
    pub fn accept(&self, quota_owner: QuotaOwner) {
        let QuotaOwner::Client(credential) = quota_owner else { return };
        let accepted = &mut self.0.state.lock().accepted;
        if accepted.len() >= ACCEPTED_MAX {
            accepted.clear();
        }
        accepted.insert(credential);
    }

    /// Notes that the party sends or gets a body of at least so many bytes.
    pub fn note(&self, quota_owner: QuotaOwner, bytes: u64) {
        if bytes > QUIET_BYTES_MAX {
            self.0.state.lock().mark_busy(quota_owner, Instant::now());
        }
    }

    /// Waits until more of a body of at least so many bytes may be read.
    pub async fn pace(&self, quota_owner: QuotaOwner, bytes: u64) {
        if bytes > QUIET_BYTES_MAX {
            self.note(quota_owner, bytes);
            self.give_way(quota_owner).await;
        }
    }

    /// Waits until a body of so many bytes may be processed.
    pub async fn turn(&self, quota_owner: QuotaOwner, bytes: u64) -> Option<Turn> {
        if bytes > QUIET_BYTES_MAX { self.queue_up(quota_owner).await } else { None }
    }

    /// Waits until a request that keeps a core busy may be passed on.
    pub async fn turn_to_compute(&self, quota_owner: QuotaOwner) -> Option<Turn> {
        let is_busy = self.0.state.lock().is_busy(quota_owner, Instant::now());
        if is_busy { self.queue_up(quota_owner).await } else { None }
    }

    async fn queue_up(&self, quota_owner: QuotaOwner) -> Option<Turn> {
        let line = self.0.state.lock().line(quota_owner, Instant::now())?;
        let in_order = async {
            let mut latest = line.lock().await;
            if let Some((ended, lapses)) = &mut *latest {
                let _ = tokio::time::timeout_at(*lapses, ended).await;
                *latest = None;
            }
            self.0.state.lock().mark_busy(quota_owner, Instant::now());
            self.give_way(quota_owner).await;
            let (turn, ended) = oneshot::channel();
            *latest = Some((ended, Instant::now() + TURN_FOR));
            turn
        };
        tokio::time::timeout(TURN_WAIT, in_order).await.ok()
    }

    async fn give_way(&self, quota_owner: QuotaOwner) {
        loop {
            // This exists before the state is read, so that no end is missed.
            let ended = self.0.ended.notified();
            let Some(until) = self.0.state.lock().pause(quota_owner, Instant::now()) else {
                return;
            };
            let _ = tokio::time::timeout_at(until, ended).await;
        }
    }
}

impl Drop for Ahead {
    fn drop(&mut self) {
        self.of.0.state.lock().ahead.remove(&self.key);
        self.of.0.ended.notify_waiters();
    }
}

impl State {
    /// The requests that have precedence, from the oldest to the latest.
    fn ahead(&self, now: Instant) -> impl DoubleEndedIterator<Item = (Instant, QuotaOwner)> {
        self.ahead.range((now, u64::MAX)..).map(|(&(until, _), &quota_owner)| (until, quota_owner))
    }

    /// Gives a new request precedence, unless its party is busy or unauthenticated.
    fn start(&mut self, quota_owner: QuotaOwner, now: Instant) -> Option<Key> {
        if matches!(quota_owner, QuotaOwner::Client(credential) if !self.accepted.contains(&credential))
        {
            return None;
        }
        self.activity.note(quota_owner, now.into_std());
        if self.is_busy(quota_owner, now) {
            return None;
        }
        if self.ahead(now).filter(|(_, of)| *of == quota_owner).count() >= AHEAD_MAX {
            self.mark_busy(quota_owner, now);
            return None;
        }
        self.numbers += 1;
        let key = (now + PRECEDENCE_FOR, self.numbers);
        self.ahead.insert(key, quota_owner);
        Some(key)
    }

    fn is_busy(&self, quota_owner: QuotaOwner, now: Instant) -> bool {
        self.busy.get(&quota_owner).is_some_and(|busy| busy.until > now)
    }

    fn mark_busy(&mut self, quota_owner: QuotaOwner, now: Instant) {
        let until = now + BUSY_FOR;
        if let Some(busy) = self.busy.get_mut(&quota_owner) {
            busy.until = until;
        } else {
            self.busy.retain(|_, busy| busy.until > now);
            self.busy.insert(
                quota_owner,
                Busy { until, paused_since: None, free_until: now, line: Line::default() },
            );
        }
    }

    /// `None` if the party is alone.
    fn line(&mut self, quota_owner: QuotaOwner, now: Instant) -> Option<Line> {
        if self.activity.is_alone(quota_owner, now.into_std()) {
            return None;
        }
        self.mark_busy(quota_owner, now);
        self.busy.get(&quota_owner).map(|busy| Arc::clone(&busy.line))
    }

    /// Returns how long the party pauses at most. `None` lets it go on.
    fn pause(&mut self, quota_owner: QuotaOwner, now: Instant) -> Option<Instant> {
        let latest = self.ahead(now).rfind(|(_, of)| *of != quota_owner);
        let busy = self
            .busy
            .get_mut(&quota_owner)
            .filter(|busy| busy.free_until <= now && busy.until > now)?;
        let since = busy.paused_since.take().unwrap_or(now);
        match latest.map(|(until, _)| until.min(since + PRECEDENCE_FOR)) {
            Some(until) if until > now => {
                busy.paused_since = Some(since);
                Some(until)
            }
            _ => {
                busy.free_until = now + (now - since).min(PRECEDENCE_FOR) / 2;
                None
            }
        }
    }
}

#[cfg(test)]
mod tests;
