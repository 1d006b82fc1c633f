//! Divides threads and memory among proofs.
//!
//! Proofs are served in the order of their tickets, so one that had to load its circuit keeps its
//! place. Each begins with one thread, which computes its witness. Then it adds its share of the
//! free threads. It never waits for those, so proofs that hold memory cannot block each other.
//!
//! A proof that is alone gets all threads and is done soonest. If others compute their witnesses,
//! the threads are divided among them, down to one each. Proofs on a single thread lose no time on
//! coordination.
//!
//! A proof that had to wait also leaves a share for the next one, even if that has not arrived yet.
//! A busy worker gets its next order only when a proof has ended. Without this rule it would always
//! make one proof after the other, each on all threads.
//!
//! A proof begins only when the memory that it may need is free. Ten large proofs thus wait for
//! each other, and the system does not kill the process. Each thread needs some of the memory, so
//! with little memory a proof gets few threads. A thread is never assigned twice.
//!
//! Later proofs may pass one that waits for memory, if they leave it enough. Otherwise a witness
//! program that hangs, with its next task behind it, would stop all other circuits.

use std::collections::{BTreeMap, VecDeque};
use std::sync::mpsc::Sender;
use zkpnet_proof::MemoryBound;

/// Names one piece of work, such as a proof. Later work has greater numbers.
pub(super) type TicketId = u64;

/// The limits for all proofs together.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// The number of threads. 0 counts as 1.
    pub threads: usize,
    /// Bytes of memory, not counting the keys. A proof that needs more than this runs alone.
    pub memory_bytes_max: u64,
}

pub(super) struct Admission {
    limits: Limits,
    /// The memory that the machine has for proofs, whatever the limits say.
    free_bytes: u64,
    granted: BTreeMap<TicketId, Grant>,
    /// The first one is next.
    waiting: VecDeque<Waiting>,
    /// Work that gets one thread, and only when no proof waits.
    background: VecDeque<(TicketId, Sender<()>)>,
}

struct Waiting {
    ticket: TicketId,
    demand: Demand,
    reply: Sender<()>,
}

#[derive(Clone, Copy)]
struct Demand {
    bound: MemoryBound,
    had_to_wait: bool,
}

struct Grant {
    threads: usize,
    bytes: u64,
    /// Set until the proof has asked for its other threads.
    later: Option<Demand>,
}

impl Admission {
    pub(super) fn new(limits: Limits) -> Self {
        let limits = Limits { threads: limits.threads.max(1), ..limits };
        let (granted, waiting, background) = Default::default();
        Self { limits, free_bytes: u64::MAX, granted, waiting, background }
    }

    /// Tells how much memory is left beside the process and its keys. With none, proofs run alone.
    pub(super) fn set_capacity(&mut self, bytes: u64) {
        self.free_bytes = bytes.max(1);
    }

    /// The memory for the proofs that run or wait and one more, as far as the limits admit them.
    pub(super) fn wanted_with(&self, next: &MemoryBound) -> u64 {
        let Limits { threads, memory_bytes_max } = self.limits;
        let running = self.granted.values().map(|grant| grant.bytes);
        let waiting = self.waiting.iter().take(threads).map(|waiting| waiting.demand.bound.on(1));
        let others = running.chain(waiting).fold(0, u64::saturating_add);
        others.saturating_add(next.on(threads)).min(memory_bytes_max).max(next.on(1))
    }

    /// Queues a proof. `reply` is told when it has its memory and one thread.
    pub(super) fn ask(&mut self, ticket: TicketId, bound: MemoryBound, reply: Sender<()>) {
        let position = self.waiting.partition_point(|waiting| waiting.ticket < ticket);
        let demand = Demand { bound, had_to_wait: false };
        self.waiting.insert(position, Waiting { ticket, demand, reply });
        self.admit();
        if let Some(this) = self.waiting.iter_mut().rfind(|waiting| waiting.ticket == ticket) {
            this.demand.had_to_wait = true;
        }
    }

    /// Gives an admitted proof its share of the free threads. Returns how many it has now.
    pub(super) fn widen(&mut self, ticket: TicketId) -> usize {
        let narrow = self.granted.values().filter(|grant| grant.later.is_some()).count();
        let bytes_max = self.bytes_max();
        let free_bytes = self.free_bytes();
        let free_threads = self.free_threads();
        let Some(grant) = self.granted.get_mut(&ticket) else { return 1 };
        let Some(Demand { bound, had_to_wait }) = grant.later.take() else { return grant.threads };
        // Proofs for which there is no memory beside this one leave their threads to it.
        let expects_next = had_to_wait && grant.bytes <= free_bytes;
        let mut threads = ((narrow + free_threads) / (narrow + usize::from(expects_next))).max(1);
        // A proof that exceeds the limit in any case runs alone. Fewer threads would only make it
        // slower.
        if bound.on(1) <= bytes_max {
            let capacity = free_bytes.saturating_add(grant.bytes);
            threads = (1..=threads).rev().find(|count| bound.on(*count) <= capacity).unwrap_or(1);
        }
        (grant.threads, grant.bytes) = (threads, bound.on(threads).min(bytes_max));
        threads
    }

    /// Queues background work. If the work has a thread, waiting proofs get it first.
    pub(super) fn ask_in_background(&mut self, ticket: TicketId, reply: Sender<()>) {
        self.granted.remove(&ticket);
        self.background.push_back((ticket, reply));
        self.admit();
    }

    /// Takes back a ticket's threads and memory, or its place in the queue.
    pub(super) fn release(&mut self, ticket: TicketId) {
        self.granted.remove(&ticket);
        self.waiting.retain(|waiting| waiting.ticket != ticket);
        self.background.retain(|(waiting, _)| *waiting != ticket);
        self.admit();
    }

    fn admit(&mut self) {
        while let Some((position, grant)) = self.next_grant() {
            let Some(next) = self.waiting.remove(position) else { break };
            self.give(next.ticket, grant, &next.reply);
        }
        while self.waiting.is_empty() && self.free_threads() > 0 {
            let Some((ticket, reply)) = self.background.pop_front() else { break };
            self.give(ticket, Grant { threads: 1, bytes: 0, later: None }, &reply);
        }
    }

    fn give(&mut self, ticket: TicketId, grant: Grant, reply: &Sender<()>) {
        if reply.send(()).is_ok() {
            self.granted.insert(ticket, grant);
        }
    }

    fn free_threads(&self) -> usize {
        self.limits.threads - self.granted.values().map(|grant| grant.threads).sum::<usize>()
    }

    fn bytes_max(&self) -> u64 {
        self.limits.memory_bytes_max.min(self.free_bytes)
    }

    fn free_bytes(&self) -> u64 {
        self.granted.values().map(|grant| grant.bytes).fold(self.bytes_max(), u64::saturating_sub)
    }

    /// The place of the first waiting proof that may begin.
    fn next_grant(&self) -> Option<(usize, Grant)> {
        let first = self.waiting.front().filter(|_| self.free_threads() > 0)?.ticket;
        let of_later = self.granted.range(first..).map(|(_, grant)| grant.bytes);
        let spare = of_later.fold(self.bytes_max(), u64::saturating_sub);
        let mut capacity = self.free_bytes();
        for (position, Waiting { demand, .. }) in self.waiting.iter().enumerate() {
            let bytes = demand.bound.on(1).min(self.bytes_max());
            if bytes <= capacity {
                return Some((position, Grant { threads: 1, bytes, later: Some(*demand) }));
            }
            capacity = capacity.min(spare.saturating_sub(bytes));
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::mpsc::{Receiver, channel};

    type Asked = (TicketId, Receiver<()>);

    fn admission(threads: usize, memory_bytes_max: u64) -> Admission {
        Admission::new(Limits { threads, memory_bytes_max })
    }

    /// A proof that needs this much memory on any number of threads.
    fn ask(admission: &mut Admission, ticket: TicketId, bytes: u64) -> Asked {
        ask_for(admission, ticket, MemoryBound { whole: bytes, each_thread: 0 })
    }

    fn ask_for(admission: &mut Admission, ticket: TicketId, bound: MemoryBound) -> Asked {
        let (reply, admitted) = channel();
        admission.ask(ticket, bound, reply);
        (ticket, admitted)
    }

    /// Gives ticket 0 one thread and so many bytes.
    fn occupy(admission: &mut Admission, bytes: u64) {
        admission.granted.insert(0, Grant { threads: 1, bytes, later: None });
    }

    /// The threads after the witness, if the work has just been admitted.
    fn got(admission: &mut Admission, (ticket, admitted): &Asked) -> Option<usize> {
        admitted.try_recv().ok().map(|()| admission.widen(*ticket))
    }

    fn each<const N: usize>(admission: &mut Admission, all: [&Asked; N]) -> [Option<usize>; N] {
        all.map(|asked| got(admission, asked))
    }

    /// Asks for a proof, and returns its threads.
    fn begin(admission: &mut Admission, ticket: TicketId, bytes: u64) -> Option<usize> {
        let asked = ask(admission, ticket, bytes);
        got(admission, &asked)
    }

    #[test]
    fn a_lone_proof_gets_every_thread_and_proofs_that_wait_divide_them() {
        let all = &mut admission(4, 100);
        assert_eq!(begin(all, 1, 1), Some(4));
        let waiting = [2, 3, 4].map(|ticket| ask(all, ticket, 1));
        assert_eq!(each(all, waiting.each_ref()), [None; 3]);
        all.release(1);
        // The fourth thread is left for a proof that may still arrive.
        assert_eq!(each(all, waiting.each_ref()), [Some(1); 3]);
        assert_eq!(begin(all, 5, 1), Some(1));
        (2..=5).for_each(|ticket| all.release(ticket));
        assert_eq!(begin(all, 6, 1), Some(4), "alone again");
    }

    #[test]
    fn a_witness_holds_one_thread_and_its_proof_finds_its_share() {
        let all = &mut admission(8, 100);
        let slow = ask(all, 1, 1);
        assert_eq!(all.free_threads(), 7);
        assert_eq!(begin(all, 2, 1), Some(4));
        all.release(2);
        assert_eq!(begin(all, 3, 1), Some(4));
        assert_eq!(got(all, &slow), Some(4));
    }

    #[test]
    fn witnesses_that_hold_all_threads_or_all_memory_go_on_with_what_they_have() {
        for (threads, bytes_max) in [(3, 100), (8, 30)] {
            let all = &mut admission(threads, bytes_max);
            let bound = MemoryBound { whole: 5, each_thread: 5 };
            let proofs = [1, 2, 3, 4].map(|ticket| ask_for(all, ticket, bound));
            assert_eq!(each(all, proofs.each_ref()), [Some(1), Some(1), Some(1), None]);
        }
    }

    #[test]
    fn a_proof_waits_until_its_memory_is_free_and_so_do_those_that_would_delay_it() {
        let all = &mut admission(8, 100);
        occupy(all, 60);
        let large = ask(all, 1, 70);
        let small = ask(all, 2, 40);
        assert_eq!(each(all, [&large, &small]), [None, None]);
        all.release(0);
        assert_eq!(each(all, [&large, &small]), [Some(8), None]);
        all.release(1);
        assert!(got(all, &small).is_some());
    }

    #[test]
    fn small_proofs_pass_one_that_waits_for_memory_but_leave_it_enough() {
        let all = &mut admission(8, 100);
        occupy(all, 60);
        let proofs = [(1, 70), (2, 20), (3, 20), (4, 10)].map(|(id, bytes)| ask(all, id, bytes));
        let has_begun = || proofs.each_ref().map(|(_, admitted)| admitted.try_recv().is_ok());
        assert_eq!(has_begun(), [false, true, false, true]);
        all.release(0);
        assert_eq!(has_begun(), [true, false, false, false]);
    }

    #[test]
    fn a_proof_gets_no_more_threads_than_there_is_memory_for() {
        let all = &mut admission(8, 100);
        let bound = MemoryBound { whole: 20, each_thread: 15 };
        let first = ask_for(all, 1, bound);
        assert_eq!(got(all, &first), Some(5));
        all.release(1);
        occupy(all, 60);
        let second = ask_for(all, 2, bound);
        assert_eq!(got(all, &second), Some(1));
    }

    #[test]
    fn a_proof_larger_than_all_memory_is_made_alone_on_every_thread() {
        let all = &mut admission(4, 100);
        let proofs = [1, 2, 3].map(|ticket| ask(all, ticket, 1_000));
        assert_eq!(each(all, proofs.each_ref()), [Some(4), None, None]);
        all.release(1);
        assert_eq!(each(all, proofs.each_ref()), [None, Some(4), None]);
    }

    #[test]
    fn proofs_that_fit_the_limit_but_not_the_machine_run_one_after_the_other() {
        for capacity in [0, 30] {
            let all = &mut admission(4, 100);
            all.set_capacity(capacity);
            let proofs = [1, 2, 3].map(|ticket| ask(all, ticket, 20));
            assert_eq!(each(all, proofs.each_ref()), [Some(4), None, None], "{capacity}");
            all.release(1);
            assert_eq!(each(all, proofs.each_ref()), [None, Some(4), None], "{capacity}");
        }
    }

    #[test]
    fn a_proof_that_had_to_load_its_circuit_keeps_its_place() {
        let all = &mut admission(1, 100);
        occupy(all, 1);
        let later = ask(all, 2, 1);
        let loaded = ask(all, 1, 1);
        all.release(0);
        assert_eq!(each(all, [&loaded, &later]), [Some(1), None]);
    }

    #[test]
    fn a_proof_that_leaves_the_queue_delays_no_other() {
        let all = &mut admission(2, 100);
        occupy(all, 60);
        let proofs = [(1, 70), (2, 70), (3, 40)].map(|(id, bytes)| ask(all, id, bytes));
        all.release(2);
        assert_eq!(each(all, proofs.each_ref()), [None; 3]);
        all.release(1);
        assert_eq!(each(all, proofs.each_ref()), [None, None, Some(1)]);
    }

    #[test]
    fn background_work_lends_its_thread_to_a_waiting_proof_and_continues_after_it() {
        let all = &mut admission(1, 100);
        let (reply, admitted) = channel();
        all.ask_in_background(1, reply.clone());
        let tables = (1, admitted);
        let proof = ask(all, 2, 1);
        assert_eq!(each(all, [&tables, &proof]), [Some(1), None]);
        all.ask_in_background(1, reply);
        let next = ask(all, 3, 1);
        assert_eq!(each(all, [&tables, &proof]), [None, Some(1)]);
        all.release(2);
        assert_eq!(each(all, [&tables, &next]), [None, Some(1)]);
        all.release(3);
        assert_eq!(got(all, &tables), Some(1));
    }
}
