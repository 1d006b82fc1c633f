//! Silent faults, one at a time, while a probe task is always under way. Health must not stay green
//! while the probe stalls, and must not stay red after the repair.

use super::Choice;
use super::faults::{Fault, Lane};
use crate::scenarios::support::client::Client;
use crate::scenarios::support::load::Book;
use crate::scenarios::support::{Cluster, Kind, Load, Plan, checks, rounds};
use rand_chacha::ChaCha8Rng;
use rand_core::{RngCore as _, SeedableRng as _};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

/// The bound in docs/monitoring.md, for the waits of [`Plan::impatient`].
const GREEN_MAX: Duration = Duration::from_secs(4 * 3 / 2 + 2 * 2 + 15);
const HEALING_LIMIT: Duration = Duration::from_secs(60);
const RECOVERY_LIMIT: Duration = Duration::from_secs(60);
/// One fault in so many is long: it goes on after its first finding, which may not last.
const LONG_ONE_IN: u64 = 3;

/// Proves one task after the other through the gateway.
struct Probe {
    /// When the latest proved task was first submitted.
    proved: Arc<Mutex<Instant>>,
    is_stopped: Arc<AtomicBool>,
    thread: JoinHandle<()>,
}

impl Probe {
    fn start(book: Book, client: Client) -> Self {
        let proved = Arc::new(Mutex::new(Instant::now()));
        let is_stopped = Arc::<AtomicBool>::default();
        let told = Arc::clone(&proved);
        let ends = Arc::clone(&is_stopped);
        let goes_on = move || {
            std::thread::sleep(Duration::from_millis(100));
            !ends.load(Ordering::Relaxed)
        };
        let thread = std::thread::spawn(move || {
            while goes_on() {
                let began = Instant::now();
                let number = book.new_number_of(Kind::Large);
                let key = format!("probe-{number}");
                let mut task = None;
                while task.is_none() && goes_on() {
                    task = book.try_submit("probe", &client, &key, number);
                }
                let Some(task) = task else { return };
                while client.look(&task, "?wait=1s").1["status"] != "completed" && goes_on() {}
                *told.lock().unwrap() = began;
            }
        });
        Self { proved, is_stopped, thread }
    }

    fn proved(&self) -> Instant {
        assert!(!self.thread.is_finished(), "the probe has failed");
        *self.proved.lock().unwrap()
    }
}

/// Compares health with the probe.
struct Observer {
    probe: Probe,
    proved: Instant,
    looked: Instant,
    /// For how long health was green, in all, since the probe was last proved.
    green: Duration,
    longest_green: Duration,
}

impl Observer {
    fn look(&mut self, cluster: &Cluster) -> BTreeSet<String> {
        std::thread::sleep(Duration::from_millis(200));
        let findings = cluster.all_findings();
        let step = std::mem::replace(&mut self.looked, Instant::now()).elapsed();
        if std::mem::replace(&mut self.proved, self.probe.proved()) != self.proved {
            self.green = Duration::ZERO;
        } else if findings.is_empty() {
            self.green += step;
        }
        self.longest_green = self.longest_green.max(self.green);
        assert!(self.green <= GREEN_MAX, "the probe stalls, and health stays green");
        findings
    }

    /// Lets a fault last. Returns its first finding, and the time until then.
    fn endure(
        &mut self,
        cluster: &Cluster,
        fault: &Fault,
        is_long: bool,
    ) -> Option<(Duration, BTreeSet<String>)> {
        let struck = Instant::now();
        let mut first = None;
        loop {
            let findings = self.look(cluster);
            if first.is_none() && !findings.is_empty() {
                first = Some((struck.elapsed(), findings.clone()));
            }
            // One proof may have come from a worker that the fault has spared.
            let is_harmless = self.proved > struck + fault.lasts;
            // Faults that follow each other lengthen the pause between transfers of leadership.
            let may_stay = !fault.can_be_healed() || findings.contains("leader_isolated");
            let is_enough = match is_long {
                true => may_stay && struck.elapsed() > GREEN_MAX + fault.lasts,
                false => !findings.is_empty() && struck.elapsed() > fault.lasts,
            };
            if is_harmless || is_enough {
                return first;
            }
            assert!(struck.elapsed() < HEALING_LIMIT, "the fault is not healed: {findings:?}");
        }
    }

    /// Returns the time until a new task is proved, and health is green.
    fn recover(&mut self, cluster: &Cluster) -> Duration {
        let mended = Instant::now();
        loop {
            let findings = self.look(cluster);
            if findings.is_empty() && self.proved > mended {
                return mended.elapsed();
            }
            assert!(mended.elapsed() < RECOVERY_LIMIT, "after the repair: {findings:?}");
        }
    }
}

/// The longest times of one kind of fault.
#[derive(Default)]
struct Times {
    count: u32,
    to_finding: Option<Duration>,
    to_recovery: Duration,
}

#[test]
#[ignore = "needs root, for network namespaces"]
fn no_stall_stays_green_and_no_repair_stays_red() {
    let Choice { seed, count, first } = Choice::from_environment(rounds(3, 150));
    let plan = Plan { has_machines: true, has_worker_machines: true, ..Plan::impatient() };
    // A program's progress is not measured, so the bound does not hold with one.
    let mut cluster = Cluster::start(&Plan { workers: 2, has_extras: false, ..plan });
    let load = Load::start(&cluster.book, &[cluster.api("gateway")], 1, Duration::from_secs(1), 4);
    let probe =
        Probe::start(cluster.book.clone(), cluster.client("gateway", Duration::from_secs(10)));
    let mut observer = Observer {
        proved: probe.proved(),
        probe,
        looked: Instant::now(),
        green: Duration::ZERO,
        longest_green: Duration::ZERO,
    };
    observer.recover(&cluster);
    let mut all: BTreeMap<&str, Times> = BTreeMap::new();
    for number in first..first + count {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        rng.set_stream(number);
        let is_long = rng.next_u64().is_multiple_of(LONG_ONE_IN);
        let mut fault = Fault::draw(Lane::Silent, rng, &cluster);
        println!("{number:>5} {} {:?}, long: {is_long}", fault.name(), fault.hosts);
        fault.strike(&mut cluster);
        let struck = Instant::now();
        let found = observer.endure(&cluster, &fault, is_long);
        let lasted = struck.elapsed();
        fault.mend(&mut cluster);
        let recovery = observer.recover(&cluster);
        println!("      finding {found:.1?}, lasted {lasted:.1?}, recovery {recovery:.1?}");
        let times = all.entry(fault.name()).or_default();
        times.count += 1;
        times.to_finding = times.to_finding.max(found.map(|(time, _)| time));
        times.to_recovery = times.to_recovery.max(recovery);
    }
    println!("{:<36} count   the longest time to a finding, and to recovery", "fault");
    for (name, Times { count, to_finding, to_recovery }) in all {
        let to_finding = to_finding.map_or("none".to_owned(), |time| format!("{time:.1?}"));
        println!("{name:<36} {count:>5} {to_finding:>9} {to_recovery:>9.1?}");
    }
    println!("the longest green stall: {:.1?}", observer.longest_green);
    observer.probe.is_stopped.store(true, Ordering::Relaxed);
    observer.probe.thread.join().unwrap();
    load.stop();
    checks::conclude(&mut cluster);
}
