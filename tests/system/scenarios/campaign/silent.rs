//! Silent faults, one at a time, while a probe always asks for proofs. Health must not stay green
//! while the probe stalls, and must not stay red after the repair. Before the first fault, the
//! cluster is only busy, and health must stay green.

use super::faults::{Fault, Lane};
use super::probe::{Demand, Probe};
use super::{Choice, number, snapshots};
use crate::scenarios::support::circuits::BULKY;
use crate::scenarios::support::{Cluster, LIMIT, Load, Plan, checks, hold_for, poll_until, rounds};
use rand_chacha::ChaCha8Rng;
use rand_core::{Rng as _, SeedableRng as _};
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

/// The bound in docs/monitoring.md, for the waits of [`Plan::impatient`].
const GREEN_MAX: Duration = Duration::from_secs(4 * 3 / 2 + 2 * 2 + 15);
/// The same for a member that stays behind, with the time that its finding takes to the gateway.
const BEHIND_MAX: Duration = Duration::from_secs(60 + 15);
const HEALING_LIMIT: Duration = Duration::from_secs(60);
const RECOVERY_LIMIT: Duration = Duration::from_secs(60);
/// One fault in so many is long: it goes on after its first finding, which may not last.
const LONG_ONE_IN: u64 = 3;
/// The faults take turns with these. Together, one would reveal a stall that another hides.
const DEMANDS: [Demand; 3] = [Demand::Tasks, Demand::Batches, Demand::Calls];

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
    fn new(probe: Probe) -> Self {
        let green = Duration::ZERO;
        let longest_green = Duration::ZERO;
        Self { proved: probe.proved(), probe, looked: Instant::now(), green, longest_green }
    }

    fn look(&mut self, cluster: &Cluster) -> BTreeSet<String> {
        std::thread::sleep(Duration::from_millis(100));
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
        self.looked = struck;
        if let Some(code) = fault.finding(is_long) {
            let findings = self.until_reported(cluster, code);
            first = Some((struck.elapsed(), findings));
        }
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

    fn until_reported(&mut self, cluster: &Cluster, code: &str) -> BTreeSet<String> {
        let bound = if code == "member_stalled" { BEHIND_MAX } else { GREEN_MAX };
        let began = Instant::now();
        loop {
            let findings = self.look(cluster);
            if findings.contains(code) {
                return findings;
            }
            assert!(began.elapsed() <= bound, "there is no {code} in {findings:?}");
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

fn start_cluster() -> Cluster {
    let plan = Plan { has_machines: true, has_worker_machines: true, ..Plan::impatient() };
    // A program's progress is not measured, so the bound does not hold with one.
    let mut plan = Plan { workers: 2, has_extras: false, ..plan };
    plan.coordinator_variables.push((snapshots::SHORT_LOG.0, snapshots::SHORT_LOG.1.to_owned()));
    let prepare = |cluster: &mut Cluster| cluster.prepare_for_calls(&["worker-1", "worker-2"]);
    let cluster = Cluster::start_prepared(&plan, prepare);
    cluster.add_called_circuits();
    poll_until("the circuit", || BULKY.try_add(&cluster.client("gateway", LIMIT)));
    cluster.until_healthy();
    cluster
}

fn start_load(cluster: &Cluster) -> Load {
    Load::start(&cluster.book, &[cluster.api("gateway")], 1, Duration::from_secs(1), 4)
}

/// Keeps the cluster busy with every kind of demand. The slow calls take half of its capacity.
/// Beside other tests it may lack the CPU for that, and is then rightly called overloaded.
fn stays_green_while_busy(cluster: &Cluster) {
    let alone_seconds = number("ZKPNET_CAMPAIGN_BUSY_SECONDS");
    let span = Duration::from_secs(alone_seconds.unwrap_or(rounds(5, 600)));
    let demands = DEMANDS.into_iter().chain([Demand::SlowCalls]);
    let probes: Vec<Probe> = demands.map(|demand| Probe::start(cluster, demand)).collect();
    let load = start_load(cluster);
    let began = Instant::now();
    hold_for(span, || {
        let mut findings = cluster.all_findings();
        findings.retain(|code| code != "overloaded" || alone_seconds.is_some());
        assert_eq!(findings, BTreeSet::new(), "after {:.1?}", began.elapsed());
        assert!(probes.iter().all(|probe| probe.proved().elapsed() < GREEN_MAX), "a probe stalls");
    });
    let is_served = |probe: &Probe| probe.proved() > began;
    poll_until("a proof for each probe", || probes.iter().all(is_served).then_some(()));
    Probe::stop(probes);
    load.stop();
    println!("no finding in {span:?} of work");
}

#[test]
#[ignore = "needs root, for network namespaces"]
fn no_stall_stays_green_and_no_repair_stays_red() {
    let Choice { seed, count, first } = Choice::from_environment(rounds(3, 150));
    let mut cluster = start_cluster();
    stays_green_while_busy(&cluster);
    let mut all: BTreeMap<&str, Times> = BTreeMap::new();
    let began = Instant::now();
    let mut longest_green = Duration::ZERO;
    for number in first..first + count {
        let demand = DEMANDS[number as usize % DEMANDS.len()];
        // Its tasks wait in the queue, and would reveal a stall for the blocking calls.
        let load = (demand == Demand::Tasks).then(|| start_load(&cluster));
        let mut observer = Observer::new(Probe::start(&cluster, demand));
        observer.recover(&cluster);
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        rng.set_stream(number);
        let is_long = rng.next_u64().is_multiple_of(LONG_ONE_IN);
        let mut fault = Fault::draw(Lane::Silent, rng, &cluster);
        println!("{number:>5} {} {:?}, {demand:?}, long: {is_long}", fault.name(), fault.hosts);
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
        longest_green = longest_green.max(observer.longest_green);
        Probe::stop([observer.probe]);
        load.into_iter().for_each(Load::stop);
    }
    println!("{:<36} count   the longest time to a finding, and to recovery", "fault");
    for (name, Times { count, to_finding, to_recovery }) in all {
        let to_finding = to_finding.map_or("none".to_owned(), |time| format!("{time:.1?}"));
        println!("{name:<36} {count:>5} {to_finding:>9} {to_recovery:>9.1?}");
    }
    println!(
        "{count} faults in {:.0?}; the longest green stall: {longest_green:.1?}",
        began.elapsed()
    );
    checks::conclude(&mut cluster);
}
