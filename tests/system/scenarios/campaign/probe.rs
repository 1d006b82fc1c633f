//! A client that asks the gateway for one proof after the other, and notes when it last got one.

use crate::scenarios::support::client::Client;
use crate::scenarios::support::load::Book;
use crate::scenarios::support::{Cluster, Kind};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

const PAUSE: Duration = Duration::from_millis(200);
const WAIT_LIMIT: Duration = Duration::from_secs(10);

/// How a probe asks for proofs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Demand {
    Tasks,
    Batches,
    Calls,
    /// Blocking calls whose proofs take a second.
    SlowCalls,
}

#[derive(Debug)]
pub(super) struct Probe {
    /// When the latest request that got its proofs was first sent.
    proved: Arc<Mutex<Instant>>,
    is_stopped: Arc<AtomicBool>,
    thread: Option<JoinHandle<()>>,
}

impl Probe {
    pub(super) fn start(cluster: &Cluster, demand: Demand) -> Self {
        let proved = Arc::new(Mutex::new(Instant::now()));
        let is_stopped = Arc::<AtomicBool>::default();
        let requester = Requester {
            book: cluster.book.clone(),
            client: cluster.client("gateway", WAIT_LIMIT),
            is_stopped: Arc::clone(&is_stopped),
        };
        let told = Arc::clone(&proved);
        let thread = std::thread::spawn(move || {
            loop {
                let began = Instant::now();
                if requester.ask(demand).is_some() {
                    *told.lock().unwrap() = began;
                }
                if requester.pause().is_none() {
                    return;
                }
            }
        });
        Self { proved, is_stopped, thread: Some(thread) }
    }

    pub(super) fn proved(&self) -> Instant {
        assert!(!self.thread.as_ref().unwrap().is_finished(), "the probe has failed");
        *self.proved.lock().unwrap()
    }

    /// Waits for the answers to the requests that are under way. Returns when the latest request
    /// that got its proofs was sent.
    pub(super) fn stop(probes: impl IntoIterator<Item = Self>) -> Option<Instant> {
        let probes = Vec::from_iter(probes);
        probes.iter().for_each(Self::tell_to_stop);
        let proved = |mut probe: Self| {
            probe.thread.take().unwrap().join().unwrap();
            *probe.proved.lock().unwrap()
        };
        probes.into_iter().map(proved).max()
    }

    fn tell_to_stop(&self) {
        self.is_stopped.store(true, Ordering::Relaxed);
        self.thread.iter().for_each(|thread| thread.thread().unpark());
    }
}

/// A campaign that fails must also stop its probes: the hosts of the next scenario have the same
/// addresses.
impl Drop for Probe {
    fn drop(&mut self) {
        self.tell_to_stop();
        drop(self.thread.take().map(JoinHandle::join));
    }
}

struct Requester {
    book: Book,
    client: Client,
    is_stopped: Arc<AtomicBool>,
}

impl Requester {
    /// `None` if the probe is stopped.
    fn pause(&self) -> Option<()> {
        let goes_on = || !self.is_stopped.load(Ordering::Relaxed);
        goes_on().then(|| std::thread::park_timeout(PAUSE)).filter(|()| goes_on())
    }

    fn repeat<T>(&self, mut attempt: impl FnMut() -> Option<T>) -> Option<T> {
        loop {
            if let Some(done) = attempt() {
                return Some(done);
            }
            self.pause()?;
        }
    }

    /// Succeeds if the request has got all its proofs.
    fn ask(&self, demand: Demand) -> Option<()> {
        let Self { book, client, .. } = self;
        let call = |kind| book.calls.make(client, book.new_number_of(kind)).then_some(());
        let new = |kind| {
            let number = book.new_number_of(kind);
            (format!("probe-{number}"), number)
        };
        let tasks = match demand {
            Demand::Calls => return call(Kind::Called),
            Demand::SlowCalls => return call(Kind::Slow),
            Demand::Tasks => {
                let (key, number) = new(Kind::Large);
                vec![self.repeat(|| book.try_submit("probe", client, &key, number))?]
            }
            Demand::Batches => {
                let batch = [Kind::Small, Kind::Large].map(new);
                self.repeat(|| book.try_submit_batch("probe", client, &batch))?
            }
        };
        let is_proved = |task| client.look(task, "?wait=1s").1["status"] == "completed";
        tasks.iter().try_for_each(|task| self.repeat(|| is_proved(task).then_some(())))
    }
}
