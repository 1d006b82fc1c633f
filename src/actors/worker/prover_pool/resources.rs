//! What proofs share: the cache of circuits, threads, and memory. The prover pool's actor owns this
//! state. The threads that prove send it requests, and wait for the replies. A proof of a loaded
//! circuit needs one such exchange before its witness, and one after it.
//!
//! The state and its mailbox outlive the actor, so a rebuilt actor knows the loaded circuits and
//! the running proofs. While there is no actor, the sender of a request handles it. That also
//! serves programs that use a prover without a pool.

use super::admission::{Admission, Limits, TicketId};
use super::cache::{Cache, Evicted, Held, Resident};
use super::progress::{self, Phase};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tokio::sync::watch;
use zkpnet_ledger::CircuitId;
use zkpnet_proof::circuit::CircuitDef;
use zkpnet_proof::{MemoryBound, Stop};

/// How often a waiting proof checks whether it is still wanted.
const STOP_CHECK: Duration = Duration::from_millis(50);

enum Request {
    Open(Box<Open>),
    /// Reserves memory for the circuit that the ticket loads. `free_bytes` are free now.
    Reserve {
        bytes: u64,
        free_bytes: u64,
        reply: Sender<Reservation>,
    },
    /// Evicts an idle circuit whose files take room on the disk.
    Unpin(Sender<Option<Evicted>>),
    /// Asks for memory and one thread.
    Admit(MemoryBound, Sender<()>),
    /// Asks for the ticket's share of the free threads. The reply has all its threads.
    Widen(Sender<usize>),
    /// Asks for one thread that no proof wants.
    AdmitInBackground(Sender<()>),
    /// Returns threads and memory.
    GiveBack,
    /// The ticket has tried to make tables.
    TablesMade,
    /// Returns everything that the ticket has or waits for.
    Leave,
}

/// Asks for a circuit, and then for the memory and the first thread of a proof.
struct Open {
    name: CircuitId,
    def: CircuitDef,
    /// The circuit, if the ticket was told to load it.
    loaded: Option<Resident>,
    /// The memory for the input and for programs. `None` if no proof follows.
    input_bytes: Option<u64>,
    /// `None` tells the ticket to load the circuit.
    reply: Sender<Option<Opened>>,
}

pub(super) struct Opened {
    pub(super) resident: Arc<Resident>,
    /// The memory for which the proof is admitted, without its input.
    pub(super) bound: MemoryBound,
    /// Is told when the witness may begin, on one thread.
    pub(super) admitted: Receiver<()>,
    /// If set, the ticket should make tables of at most so many bytes after its proof.
    pub(super) tables_bytes_max: Option<u64>,
    pub(super) evicted: Evicted,
}

/// The answer to a reservation of memory.
pub(super) enum Reservation {
    Reserved,
    /// Another load has ended, or something was evicted. Measure the free memory, and ask again.
    Changed(Evicted),
    Lacking,
}

/// A circuit that one ticket fetches and loads.
struct Load {
    def: CircuitDef,
    reserved_bytes: u64,
}

pub(super) struct State {
    /// Each ticket waits for its replies, so the mailbox has a few requests for each thread.
    mailbox: UnboundedReceiver<(TicketId, Request)>,
    pub(super) cache: Cache,
    pub(super) admission: Admission,
    /// The memory that the machine or container has for keys and proofs.
    pub(super) machine_bytes: u64,
    loads: BTreeMap<TicketId, Load>,
    /// Requests that wait for the end of a load.
    deferred: Vec<(TicketId, Request)>,
}

// Sending a reply fails if the ticket has given up. Its `Leave` then follows.
impl State {
    fn handle(&mut self, ticket: TicketId, request: Request) {
        match request {
            Request::Open(open) => self.open(ticket, open),
            Request::Reserve { bytes, free_bytes, reply } => {
                self.reserve(ticket, bytes, free_bytes, reply);
            }
            Request::Unpin(reply) => {
                let _ = reply.send(self.cache.evict_idle(|resident| !resident.files.is_empty()));
            }
            Request::Admit(bound, reply) => self.admission.ask(ticket, bound, reply),
            Request::Widen(reply) => {
                let _ = reply.send(self.admission.widen(ticket));
            }
            Request::AdmitInBackground(reply) => self.admission.ask_in_background(ticket, reply),
            Request::GiveBack => self.admission.release(ticket),
            Request::TablesMade => self.cache.end_tables(ticket, true),
            Request::Leave => {
                self.admission.release(ticket);
                self.cache.end_tables(ticket, false);
                self.deferred.retain(|(waiting, _)| *waiting != ticket);
                self.end_load(ticket);
            }
        }
    }

    fn open(&mut self, ticket: TicketId, mut open: Box<Open>) {
        let def = open.def;
        let mut evicted = Evicted::default();
        if let Some(resident) = open.loaded.take() {
            self.cache.put(def, resident, &mut evicted);
        }
        let Some(resident) = self.cache.get(&open.name, &def) else {
            // No file is fetched twice at once. Loads of other files do not wait.
            if self.loads.values().any(|load| load.def.shares_a_file_with(&def)) {
                return self.deferred.push((ticket, Request::Open(open)));
            }
            self.loads.insert(ticket, Load { def, reserved_bytes: 0 });
            let _ = open.reply.send(None);
            return;
        };
        let bound = resident.circuit.proof_bound();
        let (admit, admitted) = channel();
        let mut tables_bytes_max = None;
        if let Some(input_bytes) = open.input_bytes {
            let with_input =
                MemoryBound { whole: bound.whole.saturating_add(input_bytes), ..bound };
            let of_proofs = self.admission.wanted_with(&with_input);
            self.cache.set_capacity(self.machine_bytes.saturating_sub(of_proofs), &mut evicted);
            tables_bytes_max = self.cache.count_proof(ticket, &def, &mut evicted);
            self.admission.set_capacity(self.machine_bytes.saturating_sub(self.cache.bytes()));
            self.admission.ask(ticket, with_input, admit);
        }
        let _ =
            open.reply.send(Some(Opened { resident, bound, admitted, tables_bytes_max, evicted }));
        self.end_load(ticket);
    }

    /// No two loads count on the same free memory.
    fn reserve(
        &mut self,
        ticket: TicketId,
        bytes: u64,
        free_bytes: u64,
        reply: Sender<Reservation>,
    ) {
        let of_others: u64 = self.loads.values().map(|load| load.reserved_bytes).sum();
        let capacity = if bytes.saturating_add(of_others) <= free_bytes {
            self.loads.entry(ticket).and_modify(|load| load.reserved_bytes = bytes);
            Reservation::Reserved
        } else if of_others > 0 {
            return self.deferred.push((ticket, Request::Reserve { bytes, free_bytes, reply }));
        } else {
            let evicted = self.cache.evict_tables().or_else(|| self.cache.evict_idle(|_| true));
            evicted.map_or(Reservation::Lacking, Reservation::Changed)
        };
        let _ = reply.send(capacity);
    }

    fn end_load(&mut self, ticket: TicketId) {
        if self.loads.remove(&ticket).is_none() {
            return;
        }
        for (ticket, request) in std::mem::take(&mut self.deferred) {
            match request {
                Request::Reserve { reply, .. } => {
                    let _ = reply.send(Reservation::Changed(Evicted::default()));
                }
                request => self.handle(ticket, request),
            }
        }
    }

    fn handle_all(&mut self) {
        while let Ok((ticket, request)) = self.mailbox.try_recv() {
            self.handle(ticket, request);
        }
    }
}

/// The address of what a prover's proofs share. Clones have the same one.
#[derive(Clone)]
pub struct Resources(Arc<Shared>);

struct Shared {
    mailbox: UnboundedSender<(TicketId, Request)>,
    /// The state, while no actor owns it.
    unowned: Mutex<Option<State>>,
    held: watch::Receiver<Held>,
    tickets: AtomicU64,
}

impl Resources {
    pub(super) fn new(limits: Limits) -> Self {
        let (sender, mailbox) = unbounded_channel();
        let (published, held) = watch::channel(Held::default());
        let cache = Cache::new(published);
        let admission = Admission::new(limits);
        let state = State {
            mailbox,
            cache,
            admission,
            machine_bytes: u64::MAX,
            loads: BTreeMap::new(),
            deferred: Vec::new(),
        };
        let unowned = Mutex::new(Some(state));
        Self(Arc::new(Shared { mailbox: sender, unowned, held, tickets: AtomicU64::new(0) }))
    }

    /// Changes the state before an actor owns it.
    pub(super) fn configure(&self, change: impl FnOnce(&mut State)) {
        if let Some(state) = self.0.unowned.lock().as_mut() {
            change(state);
        }
    }

    /// Takes the state for an actor. `None` if another actor has it.
    pub(super) fn own(&self) -> Option<Owned> {
        let state = self.0.unowned.lock().take()?;
        Some(Owned { state: Some(state), resources: self.clone() })
    }

    pub(super) fn held(&self) -> &watch::Receiver<Held> {
        &self.0.held
    }

    pub(super) fn ticket(&self) -> Ticket {
        Ticket { id: self.0.tickets.fetch_add(1, Ordering::Relaxed), resources: self.clone() }
    }
}

/// The state while an actor owns it. Dropping the actor leaves the state to the next one.
pub(super) struct Owned {
    /// `None` only during the drop.
    state: Option<State>,
    resources: Resources,
}

impl Owned {
    /// Handles the requests that have come, and wakes the actor for the next one.
    pub(super) fn serve(&mut self, context: &mut Context<'_>) {
        let Some(state) = &mut self.state else { return };
        while let Poll::Ready(Some((ticket, request))) = state.mailbox.poll_recv(context) {
            state.handle(ticket, request);
        }
    }
}

impl Drop for Owned {
    fn drop(&mut self) {
        let mut unowned = self.resources.0.unowned.lock();
        *unowned = self.state.take();
        // After a panic, the rebuilt actor handles them. A second panic here would end the process.
        if let Some(state) = unowned.as_mut().filter(|_| !std::thread::panicking()) {
            state.handle_all();
        }
    }
}

/// The work is not wanted any more.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Stopped;

/// Stands for one piece of work. Dropping it returns everything that the work was given. Its
/// functions block.
pub(super) struct Ticket {
    id: TicketId,
    resources: Resources,
}

impl Ticket {
    fn tell(&self, request: Request) {
        let Shared { mailbox, unowned, .. } = &*self.resources.0;
        // The mailbox lives as long as the resources.
        let _ = mailbox.send((self.id, request));
        if let Some(state) = unowned.lock().as_mut() {
            state.handle_all();
        }
    }

    fn ask<T>(
        &self,
        request: impl FnOnce(Sender<T>) -> Request,
        stop: &Stop,
    ) -> Result<T, Stopped> {
        let (reply, response) = channel();
        self.tell(request(reply));
        wait(&response, stop)
    }

    /// Asks for a circuit, and with `input_bytes` also for the admission of a proof. `None` means
    /// that this ticket must load the circuit, and ask again with it.
    pub(super) fn open(
        &self,
        name: &CircuitId,
        def: CircuitDef,
        loaded: Option<Resident>,
        input_bytes: Option<u64>,
        stop: &Stop,
    ) -> Result<Option<Opened>, Stopped> {
        let name = name.clone();
        self.ask(
            |reply| Request::Open(Box::new(Open { name, def, loaded, input_bytes, reply })),
            stop,
        )
    }

    pub(super) fn reserve(
        &self,
        bytes: u64,
        free_bytes: u64,
        stop: &Stop,
    ) -> Result<Reservation, Stopped> {
        self.ask(|reply| Request::Reserve { bytes, free_bytes, reply }, stop)
    }

    /// Unloads an idle circuit, so that its files can be evicted. Returns whether there was one.
    pub(super) fn unpin(&self) -> bool {
        self.ask(Request::Unpin, &Stop::new()).is_ok_and(|evicted| evicted.is_some())
    }

    /// Waits for threads and memory. Returns the number of threads.
    pub(super) fn admit(&self, bound: MemoryBound, stop: &Stop) -> Result<usize, Stopped> {
        self.ask(|reply| Request::Admit(bound, reply), stop)?;
        self.widen(stop)
    }

    /// Adds free threads to the first one, and waits for none. Returns the number of threads.
    pub(super) fn widen(&self, stop: &Stop) -> Result<usize, Stopped> {
        self.ask(Request::Widen, stop)
    }

    /// Waits for a thread that no proof wants. If the ticket has one, waiting proofs get it first.
    pub(super) fn admit_in_background(&self) {
        let _ = self.ask(Request::AdmitInBackground, &Stop::new());
    }

    pub(super) fn give_back(&self) {
        self.tell(Request::GiveBack);
    }

    pub(super) fn tables_made(&self) {
        self.tell(Request::TablesMade);
    }
}

impl Drop for Ticket {
    fn drop(&mut self) {
        self.tell(Request::Leave);
    }
}

pub(super) fn wait<T>(response: &Receiver<T>, stop: &Stop) -> Result<T, Stopped> {
    let _waiting = progress::during(Phase::Waiting);
    loop {
        match response.recv_timeout(STOP_CHECK) {
            Ok(response) if !stop.is_stopped() => return Ok(response),
            Err(RecvTimeoutError::Timeout) if !stop.is_stopped() => {}
            _ => return Err(Stopped),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use zkpnet_ledger::Digest;

    fn resources() -> Resources {
        Resources::new(Limits { threads: 2, memory_bytes_max: 100 })
    }

    fn stopped() -> Stop {
        let stop = Stop::new();
        stop.stop();
        stop
    }

    /// Whether the ticket is told to load the circuit with this key.
    fn must_load(ticket: &Ticket, key: u8, stop: &Stop) -> bool {
        let name = CircuitId::new("merkle-poseidon-4").unwrap();
        let def = CircuitDef::new(name.as_str(), Digest([key; 32]), None).unwrap();
        matches!(ticket.open(&name, def, None, None, stop), Ok(None))
    }

    fn deferred(resources: &Resources) -> usize {
        resources.0.unowned.lock().as_ref().unwrap().deferred.len()
    }

    #[test]
    fn a_load_delays_only_the_proofs_that_need_its_files() {
        let resources = resources();
        let first = resources.ticket();
        assert!(must_load(&first, 1, &Stop::new()));
        assert!(must_load(&resources.ticket(), 2, &Stop::new()));
        let unwanted = resources.ticket();
        assert!(!must_load(&unwanted, 1, &stopped()));
        assert_eq!(deferred(&resources), 1);
        drop(unwanted);
        assert_eq!(deferred(&resources), 0);
        std::thread::scope(|scope| {
            let waiting = scope.spawn(|| must_load(&resources.ticket(), 1, &Stop::new()));
            drop(first);
            assert!(waiting.join().unwrap(), "the first load has failed");
        });
    }

    #[test]
    fn two_loads_do_not_count_on_the_same_memory() {
        let resources = resources();
        let wanted = Stop::new();
        let first = resources.ticket();
        let second = resources.ticket();
        assert!(must_load(&first, 1, &wanted) && must_load(&second, 2, &wanted));
        assert!(matches!(first.reserve(60, 100, &wanted), Ok(Reservation::Reserved)));
        assert!(second.reserve(60, 100, &stopped()).is_err());
        assert_eq!(deferred(&resources), 1);
        drop(first);
        assert!(matches!(second.reserve(60, 40, &wanted), Ok(Reservation::Lacking)));
        assert!(matches!(second.reserve(60, 100, &wanted), Ok(Reservation::Reserved)));
    }

    #[test]
    fn the_next_owner_knows_the_running_proofs_and_gets_the_requests_that_were_left() {
        let resources = resources();
        let running = resources.ticket();
        let waiting = resources.ticket();
        assert_eq!(running.admit(MemoryBound::default(), &Stop::new()), Ok(2));
        let owner = resources.own().unwrap();
        let (reply, admitted) = channel();
        assert!(resources.own().is_none());
        waiting.tell(Request::Admit(MemoryBound::default(), reply));
        drop(owner);
        let mut next = resources.own().unwrap();
        drop(running);
        assert!(admitted.try_recv().is_err(), "only the owner decides");
        next.serve(&mut Context::from_waker(std::task::Waker::noop()));
        assert_eq!(admitted.try_recv(), Ok(()));
    }
}
