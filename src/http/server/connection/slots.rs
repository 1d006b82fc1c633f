//! The connection slots of a serving thread: which connection gets one, and which is closed.

use super::Connection;
use metrics::Counter;
use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::{Rc, Weak};
use std::time::{Duration, Instant};
use zkpnet_base::telemetry::table;

/// One slot in this many is reserved for health checks.
const PROBES_SHARE: usize = 16;
/// A connection is closed when its client has accepted no bytes of an answer for this long. The
/// time starts when the client's operating system last accepted a byte. That system buffers
/// megabytes: a client that read 50 kB a second was seen to accept nothing for 47 seconds.
const UNREAD_LIMIT: Duration = Duration::from_secs(90);
/// The longest time for a TLS handshake, and for the rest of a request that has begun to arrive and
/// is not served yet.
const REST_LIMIT: Duration = Duration::from_secs(15);
/// A connection that never carries a request is closed after this time. actix-http closes other
/// idle connections a little earlier.
const UNUSED_LIMIT: Duration = Duration::from_secs(80);
/// How often overdue connections are closed.
const SWEEP_INTERVAL: Duration = Duration::from_secs(1);

/// The slots of one thread. A slot for health checks never serves other requests.
pub(crate) struct ConnectionSlots {
    ordinary: Capacity,
    for_probes: Capacity,
    last_number: Cell<u64>,
    closed: [Counter; Reason::ALL.len()],
}

/// Slots of one kind, and their connections that wait for their clients.
struct Capacity {
    /// How many connections may be open before a new one replaces an old one.
    slots: usize,
    open: Cell<usize>,
    /// Ordered by the start of the wait: the first connection has waited longest.
    waiting: RefCell<BTreeMap<(Instant, u64), Rc<Connection>>>,
}

impl Capacity {
    fn new(slots: usize) -> Self {
        Self { slots, open: Cell::new(0), waiting: RefCell::default() }
    }
}

/// Why the server closes a connection.
#[derive(Clone, Copy)]
enum Reason {
    Crowded,
    Unread,
    Unfinished,
}

impl Reason {
    const ALL: [Self; 3] = [Self::Crowded, Self::Unread, Self::Unfinished];

    const fn as_str(self) -> &'static str {
        match self {
            Self::Crowded => "crowded",
            Self::Unread => "unread",
            Self::Unfinished => "unfinished",
        }
    }
}

impl ConnectionSlots {
    /// Creates the slots, and the loop that closes their overdue connections.
    pub(crate) fn open(connections_max: usize) -> (Rc<Self>, impl Future<Output = ()>) {
        let slots = Rc::new(Self::new(connections_max));
        let sweep = sweep(Rc::downgrade(&slots));
        (slots, sweep)
    }

    fn new(connections_max: usize) -> Self {
        let for_probes = connections_max.div_ceil(PROBES_SHARE).min(connections_max / 2);
        Self {
            ordinary: Capacity::new(connections_max - for_probes),
            for_probes: Capacity::new(for_probes),
            last_number: Cell::new(0),
            closed: Reason::ALL
                .map(|reason| table::HTTP_CONNECTIONS_CLOSED.counter(&[reason.as_str()])),
        }
    }

    /// Assigns a slot to a new connection. If all ordinary slots are taken, the connection that has
    /// waited longest for its client is closed. If none waits, the new connection may only make
    /// health checks. It then replaces another connection of that kind if necessary.
    pub(super) fn admit(self: &Rc<Self>) -> Rc<Connection> {
        let is_for_probes = !self.make_space(&self.ordinary);
        if is_for_probes {
            self.make_space(&self.for_probes);
        }
        let capacity = self.capacity(is_for_probes);
        capacity.open.set(capacity.open.get() + 1);
        self.last_number.set(self.last_number.get() + 1);
        let connection =
            Rc::new(Connection::new(self.last_number.get(), Rc::clone(self), is_for_probes));
        self.wait(&connection);
        connection
    }

    const fn capacity(&self, is_for_probes: bool) -> &Capacity {
        if is_for_probes { &self.for_probes } else { &self.ordinary }
    }

    /// Records that the connection waits for its client from now on.
    pub(super) fn wait(&self, connection: &Rc<Connection>) {
        self.wait_no_more(connection);
        if !connection.is_closed.get() {
            let since = Instant::now();
            connection.waits_since.set(Some(since));
            let capacity = self.capacity(connection.is_for_probes);
            capacity.waiting.borrow_mut().insert((since, connection.number), Rc::clone(connection));
        }
    }

    /// Records that the connection no longer waits for its client.
    pub(super) fn wait_no_more(&self, connection: &Connection) {
        if let Some(since) = connection.waits_since.take() {
            let capacity = self.capacity(connection.is_for_probes);
            capacity.waiting.borrow_mut().remove(&(since, connection.number));
        }
    }

    /// Releases the connection's slot. The connection must not be used afterwards.
    pub(super) fn leave(&self, connection: &Connection) {
        self.wait_no_more(connection);
        if !connection.is_closed.replace(true) {
            let capacity = self.capacity(connection.is_for_probes);
            capacity.open.set(capacity.open.get() - 1);
        }
    }

    fn close(&self, connection: &Connection, reason: Reason) {
        self.leave(connection);
        self.closed[reason as usize].increment(1);
        connection.wake();
    }

    /// Whether a slot is free. If necessary, closes the connection that has waited longest.
    fn make_space(&self, capacity: &Capacity) -> bool {
        if capacity.open.get() < capacity.slots {
            return true;
        }
        let longest = capacity.waiting.borrow().values().next().cloned();
        longest.inspect(|connection| self.close(connection, Reason::Crowded)).is_some()
    }

    /// Closes the connections that have waited too long for their clients.
    fn close_overdue(&self, now: Instant) {
        let waited = |(since, _): &(Instant, u64)| now.saturating_duration_since(*since);
        for capacity in [&self.ordinary, &self.for_probes] {
            let overdue: Vec<_> = capacity
                .waiting
                .borrow()
                .iter()
                .take_while(|(key, _)| waited(key) >= REST_LIMIT.min(UNREAD_LIMIT))
                .filter_map(|(key, connection)| {
                    Some((Rc::clone(connection), connection.overdue(waited(key))?))
                })
                .collect();
            for (connection, reason) in overdue {
                self.close(&connection, reason);
            }
        }
    }
}

impl Connection {
    /// Returns the reason to close the connection after it has waited this long, if there is one.
    /// A request whose body is being read has its own time limit.
    fn overdue(&self, waited: Duration) -> Option<Reason> {
        if self.is_unread.get() {
            return (waited >= UNREAD_LIMIT).then_some(Reason::Unread);
        }
        let is_idle = !self.is_in_handshake.get() && self.framing.borrow().is_between_requests();
        let limit = if is_idle { UNUSED_LIMIT } else { REST_LIMIT };
        (!self.is_serving.get() && waited >= limit).then_some(Reason::Unfinished)
    }
}

async fn sweep(slots: Weak<ConnectionSlots>) {
    let mut ticks = tokio::time::interval(SWEEP_INTERVAL);
    loop {
        ticks.tick().await;
        let Some(slots) = slots.upgrade() else { return };
        slots.close_overdue(Instant::now());
    }
}

#[cfg(test)]
mod tests;
