//! Clients that submit, look at and cancel tasks while something breaks, and record the answers.

use super::calls::Calls;
use super::client::Client;
use super::statements::Kind;
use super::{Plan, poll_until};
use crate::scenarios::history::{Call, Phase, Recorder, Reply};
use rand_core::{Rng as _, SeedableRng as _};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

/// How long a client waits for an answer. A request without one may still take effect.
const WAIT_LIMIT: Duration = Duration::from_secs(3);

/// Pause between two attempts at one submission.
const AGAIN: Duration = Duration::from_millis(20);

/// Clients look only at this many of the latest tasks, so that each is looked at often while it
/// changes.
const RECENT: usize = 12;

/// The most tasks that one client leaves to be proved at the same time, so that the rest of the
/// queue is proved in reasonable time.
const LEFT_MAX: usize = 20;

/// A submission that a client has begun.
#[derive(Clone, Debug)]
pub(crate) struct Submission {
    /// Decides its circuit and its public signal.
    pub(crate) number: u64,
    /// The task's id, once it is known.
    pub(crate) task: Option<String>,
}

/// Everything that the clients of one cluster did.
#[derive(Clone)]
pub(crate) struct Book {
    pub(crate) recorder: Recorder,
    pub(crate) calls: Calls,
    submissions: Arc<Mutex<BTreeMap<String, Submission>>>,
    recent: Arc<Mutex<Vec<(String, u64, String)>>>,
    acknowledged: Arc<Mutex<Vec<(Instant, Instant)>>>,
    numbers: Arc<AtomicU64>,
    /// Whether the ledger keeps only a few cancelled tasks, and forgets their keys with them.
    forgets_cancelled: bool,
    has_merkle: bool,
}

impl Book {
    pub(crate) fn new(plan: &Plan) -> Self {
        Self {
            forgets_cancelled: plan.is_archived,
            has_merkle: plan.has_merkle,
            recorder: Recorder::new(),
            calls: Calls::default(),
            submissions: Arc::default(),
            recent: Arc::default(),
            acknowledged: Arc::default(),
            numbers: Arc::new(AtomicU64::new(1)),
        }
    }

    /// Whether the clients submit tasks of this kind.
    pub(super) fn has(&self, kind: Kind) -> bool {
        self.has_merkle || kind != Kind::Merkle
    }

    pub(crate) fn new_number(&self) -> u64 {
        self.new_number_where(|kind| self.has(kind))
    }

    /// The next number of a task of this kind.
    pub(crate) fn new_number_of(&self, kind: Kind) -> u64 {
        kind.offset() + self.new_number_where(|next| next == kind || kind.offset() > 0)
    }

    fn new_number_where(&self, fits: impl Fn(Kind) -> bool) -> u64 {
        let mut numbers = std::iter::repeat_with(|| self.numbers.fetch_add(1, Ordering::SeqCst));
        numbers.find(|number| fits(Kind::of(*number))).unwrap()
    }

    /// All submissions by key, acknowledged or not.
    pub(crate) fn submissions(&self) -> BTreeMap<String, Submission> {
        self.submissions.lock().unwrap().clone()
    }

    /// The submissions whose cancellation was acknowledged.
    pub(crate) fn withdrawn(&self) -> BTreeSet<String> {
        let operations = self.recorder.operations();
        let withdrawn =
            operations.into_iter().filter(|operation| operation.reply == Reply::Withdrawn);
        withdrawn.map(|operation| operation.object).collect()
    }

    /// Time from `moment` until a submission that was sent after it was acknowledged.
    pub(crate) fn acknowledged_after(&self, moment: Instant) -> Option<Duration> {
        let acknowledged = self.acknowledged.lock().unwrap();
        let later = acknowledged.iter().filter(|(sent, _)| *sent > moment);
        later.map(|(_, answered)| *answered - moment).min()
    }

    /// The longest time from `begin` to `end` without an acknowledged submission.
    pub(crate) fn longest_silence(&self, begin: Instant, end: Instant) -> Duration {
        let mut moments = vec![begin, end];
        moments.extend(self.acknowledged.lock().unwrap().iter().map(|(_, answered)| *answered));
        moments.retain(|moment| (begin..=end).contains(moment));
        moments.sort_unstable();
        moments.windows(2).map(|pair| pair[1] - pair[0]).max().unwrap()
    }

    /// The number of acknowledged submissions so far.
    pub(crate) fn acknowledgements(&self) -> usize {
        self.acknowledged.lock().unwrap().len()
    }

    /// Tries a submission once. Its number is recorded, so that it can be repeated.
    pub(crate) fn try_submit(
        &self,
        client: &str,
        server: &Client,
        key: &str,
        number: u64,
    ) -> Option<String> {
        self.begin(key, number);
        let invoked = Instant::now();
        self.note_reply(client, (key, number), server.submit(key, number), invoked)
    }

    /// The same for a batch. Each of its submissions can be repeated alone.
    pub(crate) fn try_submit_batch(
        &self,
        client: &str,
        server: &Client,
        batch: &[(String, u64)],
    ) -> Option<Vec<String>> {
        batch.iter().for_each(|(key, number)| self.begin(key, *number));
        let invoked = Instant::now();
        let replies = batch.iter().zip(server.submit_batch(batch));
        let tasks: Vec<_> = replies
            .map(|((key, number), reply)| self.note_reply(client, (key, *number), reply, invoked))
            .collect();
        tasks.into_iter().collect()
    }

    fn begin(&self, key: &str, number: u64) {
        let begun = Submission { number, task: None };
        self.submissions.lock().unwrap().entry(key.to_owned()).or_insert(begun);
    }

    fn note_reply(
        &self,
        client: &str,
        (key, number): (&str, u64),
        reply: Reply,
        invoked: Instant,
    ) -> Option<String> {
        self.recorder.note(client, key, Call::Submit, reply.clone(), invoked);
        let Reply::Taken(task) = reply else { return None };
        let taken = Submission { number, task: Some(task.clone()) };
        self.submissions.lock().unwrap().insert(key.to_owned(), taken);
        self.acknowledged.lock().unwrap().push((invoked, Instant::now()));
        self.recent.lock().unwrap().push((key.to_owned(), number, task.clone()));
        Some(task)
    }

    /// Repeats every unacknowledged submission until it is acknowledged, as its client would.
    pub(crate) fn settle(&self, servers: &[Client]) {
        for (key, submission) in
            self.submissions().into_iter().filter(|(_, submission)| submission.task.is_none())
        {
            let mut turn = servers.iter().cycle();
            poll_until(&format!("{key} to be acknowledged"), || {
                self.try_submit("settling", turn.next().unwrap(), &key, submission.number)
            });
        }
    }

    fn some_recent(&self, draw: u64) -> Option<(String, u64, String)> {
        let recent = self.recent.lock().unwrap();
        let latest = &recent[recent.len().saturating_sub(RECENT)..];
        (!latest.is_empty()).then(|| latest[draw as usize % latest.len()].clone())
    }
}

/// Running clients.
pub(crate) struct Load {
    stop: Arc<AtomicBool>,
    clients: Vec<JoinHandle<()>>,
}

impl Load {
    /// Starts this many clients. Each of them uses all servers in turn, and pauses after each task.
    /// One task in `proved` is left to be proved. The others are cancelled, because two cores
    /// accept more tasks in a second than they prove.
    pub(crate) fn start(
        book: &Book,
        addresses: &[String],
        clients: usize,
        pause: Duration,
        proved: u64,
    ) -> Self {
        Self::start_mixed(book, addresses, (clients, clients), pause, proved, WAIT_LIMIT)
    }

    /// One client that waits for the errors that come only after a gateway's last retry.
    pub(crate) fn start_patient(
        book: &Book,
        addresses: &[String],
        pause: Duration,
        proved: u64,
    ) -> Self {
        Self::start_mixed(book, addresses, (1, 1), pause, proved, Duration::from_secs(60))
    }

    /// The same, for scenarios that need a busy log. Only the first client has large inputs, which
    /// add little to the log and take far longer.
    pub(crate) fn start_for_the_log(
        book: &Book,
        addresses: &[String],
        clients: usize,
        pause: Duration,
        proved: u64,
    ) -> Self {
        Self::start_mixed(book, addresses, (clients, 1), pause, proved, WAIT_LIMIT)
    }

    fn start_mixed(
        book: &Book,
        addresses: &[String],
        (clients, with_large_inputs): (usize, usize),
        pause: Duration,
        proved: u64,
        wait_limit: Duration,
    ) -> Self {
        let stop = Arc::new(AtomicBool::new(false));
        let clients = (1..=clients).map(|number| {
            let mut worker = Worker {
                name: format!("client-{number}"),
                book: book.clone(),
                servers: addresses.iter().map(|address| Client::new(address, wait_limit)).collect(),
                server: number,
                has_large_inputs: number <= with_large_inputs,
                stop: Arc::clone(&stop),
                rng: rand_chacha::ChaCha8Rng::seed_from_u64(number as u64),
                left: VecDeque::new(),
            };
            std::thread::spawn(move || worker.work(pause, proved))
        });
        Self { clients: clients.collect(), stop }
    }

    /// Stops the clients. The book contains what they had begun.
    pub(crate) fn stop(mut self) {
        self.stop.store(true, Ordering::SeqCst);
        // A client panics if an answer makes no sense.
        self.clients.drain(..).for_each(|client| client.join().unwrap());
    }
}

/// A scenario that fails must also stop its clients: the hosts of the next scenario have the same
/// addresses.
impl Drop for Load {
    fn drop(&mut self) {
        self.stop.store(true, Ordering::SeqCst);
        self.clients.drain(..).for_each(|client| drop(client.join()));
    }
}

struct Worker {
    name: String,
    book: Book,
    servers: Vec<Client>,
    server: usize,
    has_large_inputs: bool,
    stop: Arc<AtomicBool>,
    rng: rand_chacha::ChaCha8Rng,
    /// Tasks that the client has neither cancelled nor seen ended, the oldest first.
    left: VecDeque<(String, String)>,
}

impl Worker {
    fn work(&mut self, pause: Duration, proved: u64) {
        while !self.stop.load(Ordering::SeqCst) {
            let fits = |kind| self.book.has(kind) && (self.has_large_inputs || kind.is_in_log());
            let number = self.book.new_number_where(fits);
            let key = format!("request-{number}");
            let Some(task) = self.submit(&key, number) else { return };
            self.look();
            if number.is_multiple_of(proved) && self.left.len() < LEFT_MAX {
                self.left.push_back((key, task));
            } else {
                self.cancel(&key, &task);
            }
            self.look_at_the_oldest();
            self.look();
            if number.is_multiple_of(3) {
                self.repeat();
            }
            std::thread::sleep(pause);
        }
    }

    /// Repeats the submission until it is acknowledged or the load ends.
    fn submit(&mut self, key: &str, number: u64) -> Option<String> {
        while !self.stop.load(Ordering::SeqCst) {
            let server = self.servers[self.server % self.servers.len()].clone();
            if let Some(task) = self.book.try_submit(&self.name, &server, key, number) {
                return Some(task);
            }
            self.server += 1;
            std::thread::sleep(AGAIN);
        }
        None
    }

    fn look(&mut self) {
        let Some((key, _, task)) = self.book.some_recent(self.rng.next_u64()) else { return };
        let server = &self.servers[self.rng.next_u64() as usize % self.servers.len()];
        let invoked = Instant::now();
        let (reply, _) = server.look(&task, "");
        self.book.recorder.note(&self.name, &key, Call::Look, reply, invoked);
    }

    /// Records only a look that shows the task's end, because the linearizability check accepts a
    /// limited number of operations on one task.
    fn look_at_the_oldest(&mut self) {
        let Some((key, task)) = self.left.front() else { return };
        let server = &self.servers[self.server % self.servers.len()];
        let invoked = Instant::now();
        let (reply, _) = server.look(task, "");
        if !matches!(reply, Reply::Seen(_, Phase::Open) | Reply::Refused | Reply::Unknown) {
            self.book.recorder.note(&self.name, key, Call::Look, reply, invoked);
            self.left.pop_front();
        }
    }

    /// Repeats a recently acknowledged submission, perhaps that of another client. The answer must
    /// be the same task.
    fn repeat(&mut self) {
        let key = match self.book.forgets_cancelled {
            true => self.left.back().map(|(key, _)| key.clone()),
            false => self.book.some_recent(self.rng.next_u64()).map(|(key, ..)| key),
        };
        let Some(key) = key else { return };
        let number = self.book.submissions.lock().unwrap()[&key].number;
        let server = &self.servers[self.rng.next_u64() as usize % self.servers.len()];
        let invoked = Instant::now();
        let reply = server.submit(&key, number);
        self.book.recorder.note(&self.name, &key, Call::Submit, reply, invoked);
    }

    fn cancel(&mut self, key: &str, task: &str) {
        let invoked = Instant::now();
        let reply = self.servers[self.server % self.servers.len()].cancel(task);
        self.book.recorder.note(&self.name, key, Call::Cancel, reply, invoked);
    }
}
