//! Name lookups that cannot block anything else.
//!
//! The system's resolver blocks its thread, and cannot be cancelled. On tokio's blocking pool, each
//! retry would take another thread from file access, and a runtime waits for these threads when it
//! ends. So lookups have a limited number of threads of their own, which nothing joins. All callers
//! that ask for one name share one lookup.

use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::io;
use std::net::{SocketAddr, ToSocketAddrs as _};
use std::time::{Duration, Instant};
use tokio::sync::{Semaphore, SemaphorePermit, watch};

/// The longest wait for a lookup. The system gives each name server five seconds, so a third one
/// can still answer.
const LOOKUP_LIMIT: Duration = Duration::from_secs(12);
/// A lookup that takes longer than this may have outlasted its callers: some wait only a second.
const SLOW: Duration = Duration::from_millis(500);
/// How long the addresses from a slow lookup are kept for the callers' retries. Those from a fast
/// lookup are not kept, so a name that moves is followed at once.
const KEPT_FOR: Duration = Duration::from_secs(10);
/// The most addresses of a name that are used. A name can have thousands.
const ADDRESSES_MAX: usize = 16;

/// For the names that operators have chosen.
pub static OWN_NAMES: Resolver = Resolver::new(32, ask_system);
/// For the names that tenants have chosen. Their name servers may be slow on purpose, and must not
/// take the threads that the cluster needs.
pub(crate) static TENANTS_NAMES: Resolver = Resolver::new(64, ask_system);

/// The addresses with port 0, or the reason why there are none. `None` while the lookup runs.
type Outcome = Option<Result<Vec<SocketAddr>, String>>;

pub struct Resolver {
    threads: Semaphore,
    lookups: Mutex<BTreeMap<String, Lookup>>,
    ask: fn(&str) -> io::Result<Vec<SocketAddr>>,
}

struct Lookup {
    outcome: watch::Receiver<Outcome>,
    /// `None` while it runs.
    kept_until: Option<Instant>,
}

fn ask_system(name: &str) -> io::Result<Vec<SocketAddr>> {
    Ok((name, 0).to_socket_addrs()?.collect())
}

impl Resolver {
    const fn new(threads_max: usize, ask: fn(&str) -> io::Result<Vec<SocketAddr>>) -> Self {
        Self {
            threads: Semaphore::const_new(threads_max),
            lookups: Mutex::new(BTreeMap::new()),
            ask,
        }
    }

    /// The addresses of a name or an IP address, in the order in which to try them.
    pub async fn resolve(&'static self, host: &str, port: u16) -> io::Result<Vec<SocketAddr>> {
        if let Ok(ip) = host.parse() {
            return Ok(vec![SocketAddr::new(ip, port)]);
        }
        let Ok(found) = tokio::time::timeout(LOOKUP_LIMIT, self.look_up(host)).await else {
            let reason = format!("the lookup of {host} took longer than {LOOKUP_LIMIT:?}");
            return Err(io::Error::new(io::ErrorKind::TimedOut, reason));
        };
        let mut addresses = found?;
        addresses.iter_mut().for_each(|address| address.set_port(port));
        Ok(addresses)
    }

    async fn look_up(&'static self, name: &str) -> io::Result<Vec<SocketAddr>> {
        let mut outcome = match self.known(name) {
            Some(outcome) => outcome,
            None => self.start(name, self.threads.acquire().await.map_err(io::Error::other)?)?,
        };
        let found = outcome.wait_for(Option::is_some).await.ok().and_then(|found| found.clone());
        found.unwrap_or_else(|| Err("the lookup has failed".to_owned())).map_err(io::Error::other)
    }

    /// The lookup of this name that runs or is kept.
    fn known(&self, name: &str) -> Option<watch::Receiver<Outcome>> {
        let mut lookups = self.lookups.lock();
        let now = Instant::now();
        lookups.retain(|_, lookup| lookup.kept_until.is_none_or(|until| now < until));
        lookups.get(name).map(|lookup| lookup.outcome.clone())
    }

    fn start(
        &'static self,
        name: &str,
        thread: SemaphorePermit<'static>,
    ) -> io::Result<watch::Receiver<Outcome>> {
        let mut lookups = self.lookups.lock();
        // Another caller may have started it while this one waited for a thread.
        if let Some(lookup) = lookups.get(name) {
            return Ok(lookup.outcome.clone());
        }
        let (sender, outcome) = watch::channel(None);
        let asked = name.to_owned();
        std::thread::Builder::new().name("lookup".to_owned()).spawn(move || {
            sender.send_replace(Some(self.run(&asked)));
            drop(thread);
        })?;
        lookups.insert(name.to_owned(), Lookup { outcome: outcome.clone(), kept_until: None });
        Ok(outcome)
    }

    /// Blocks for as long as the system's resolver takes.
    fn run(&self, name: &str) -> Result<Vec<SocketAddr>, String> {
        let began = Instant::now();
        let found = (self.ask)(name).map(alternating).map_err(|error| error.to_string());
        let mut lookups = self.lookups.lock();
        match lookups.get_mut(name) {
            Some(lookup) if found.is_ok() && began.elapsed() > SLOW => {
                lookup.kept_until = Some(Instant::now() + KEPT_FOR);
            }
            _ => drop(lookups.remove(name)),
        }
        found
    }
}

/// Lets IPv6 and IPv4 alternate, because a network often drops all packets of one of them. The
/// resolver's first address stays first.
fn alternating(addresses: Vec<SocketAddr>) -> Vec<SocketAddr> {
    let first_is_ipv6 = addresses.first().is_some_and(SocketAddr::is_ipv6);
    let (preferred, others): (Vec<_>, Vec<_>) =
        addresses.into_iter().partition(|address| address.is_ipv6() == first_is_ipv6);
    let pairs = (0..ADDRESSES_MAX).flat_map(|slot| [preferred.get(slot), others.get(slot)]);
    pairs.flatten().copied().take(ADDRESSES_MAX).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::FutureExt as _;
    use parking_lot::RwLock;
    use std::sync::atomic::{AtomicUsize, Ordering};

    fn loopback(port: u16) -> Vec<SocketAddr> {
        vec![SocketAddr::from(([127, 0, 0, 1], port))]
    }

    #[tokio::test]
    async fn lookups_that_hang_take_one_thread_for_each_name_up_to_the_limit() {
        static NAME_SERVER: RwLock<()> = RwLock::new(());
        static NAMES: Resolver = Resolver::new(2, |_| {
            drop(NAME_SERVER.read());
            Ok(loopback(0))
        });
        {
            let _silent = NAME_SERVER.write();
            let give_up = |name| assert!(NAMES.resolve(name, 1).now_or_never().is_none());
            ["a"; 20].into_iter().for_each(give_up);
            assert_eq!(NAMES.threads.available_permits(), 1);
            ["b", "c", "d"].into_iter().for_each(give_up);
            assert_eq!(NAMES.lookups.lock().keys().collect::<Vec<_>>(), ["a", "b"]);
            let literal = NAMES.resolve("127.0.0.1", 1).now_or_never();
            assert_eq!(literal.unwrap().unwrap(), loopback(1));
        }
        assert_eq!(NAMES.resolve("c", 7).await.unwrap(), loopback(7));
    }

    #[tokio::test]
    async fn a_slow_answer_is_kept_for_the_retry_and_a_failure_is_not() {
        static ASKED: AtomicUsize = AtomicUsize::new(0);
        static NAMES: Resolver = Resolver::new(2, |_| {
            if ASKED.fetch_add(1, Ordering::SeqCst) == 0 {
                return Err(io::Error::other("no such name"));
            }
            std::thread::sleep(SLOW + Duration::from_millis(10));
            Ok(loopback(0))
        });
        assert_eq!(NAMES.resolve("a", 1).await.unwrap_err().to_string(), "no such name");
        for port in [1, 2] {
            assert_eq!(NAMES.resolve("a", port).await.unwrap(), loopback(port));
        }
        assert_eq!(ASKED.load(Ordering::SeqCst), 2);
    }

    #[test]
    fn the_families_alternate_and_the_list_is_bounded() {
        let list = |text: &str| -> Vec<SocketAddr> {
            text.split(' ').map(|ip| SocketAddr::new(ip.parse().unwrap(), 0)).collect()
        };
        let ordered = alternating(list("::1 ::2 ::3 127.0.0.1 127.0.0.2"));
        assert_eq!(ordered, list("::1 127.0.0.1 ::2 127.0.0.2 ::3"));
        assert_eq!(alternating(loopback(0).repeat(1000)).len(), ADDRESSES_MAX);
    }
}
