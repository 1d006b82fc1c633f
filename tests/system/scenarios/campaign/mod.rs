//! Random faults of all kinds, two at a time, while clients submit through the gateway. Then the
//! checks of every scenario follow. `silent` checks health itself.
//!
//! `scripts/campaign.sh 1000` runs a long campaign. `ZKPNET_TEST_SEED` replays the choices, but not
//! their timing. `ZKPNET_CAMPAIGN_FIRST` starts with a later fault of that sequence.
//! `ZKPNET_CAMPAIGN_ONLY` selects the silent faults whose names contain its text.

mod faults;
mod probe;
mod repair;
mod silent;
mod snapshots;

use crate::scenarios::support::disk::SmallDisk;
use crate::scenarios::support::{Cluster, Load, Plan, checks, hold_for, poll_until, rounds};
use faults::{Fault, Lane};
use rand_core::{Rng as _, SeedableRng as _};
use repair::Repair;
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

/// Number of faults in a usual run, and in a long one.
const FAULTS: (usize, usize) = (24, 300);

/// Once everything is repaired, a submission is acknowledged within this time, even on a busy
/// machine.
const RECOVERY_LIMIT: Duration = Duration::from_secs(40);

/// A process whose disk has failed ends by itself within this time.
const END_LIMIT: Duration = Duration::from_secs(20);

/// One sequence of faults. The next fault begins when the last one is repaired and the cluster has
/// recovered.
struct Sequence {
    lane: Lane,
    drawn: u64,
    now: State,
}

enum State {
    Whole,
    Broken { fault: Box<Fault>, since: Instant },
    Recovering { name: &'static str, since: Instant, mended: Instant, repair: Repair },
}

struct Campaign {
    cluster: Cluster,
    seed: u64,
    /// Time from each fault to the next acknowledged submission, by kind of fault.
    recoveries: BTreeMap<&'static str, Vec<Duration>>,
    /// Hosts with an active fault.
    broken: BTreeSet<String>,
    /// Coordinators whose disks have failed. Until this time they may end by themselves.
    failing: BTreeMap<String, Instant>,
    faults: u64,
}

impl Campaign {
    /// Advances a sequence if it is time. Another fault begins only if `has_more` is true.
    fn step(&mut self, sequence: &mut Sequence, has_more: bool) {
        match &mut sequence.now {
            State::Whole if has_more => {
                let mut rng = rand_chacha::ChaCha8Rng::seed_from_u64(self.seed);
                rng.set_stream(sequence.drawn * 2 + u64::from(sequence.lane == Lane::Others));
                sequence.drawn += 1;
                let mut fault = Box::new(Fault::draw(sequence.lane, rng, &self.cluster));
                self.faults += 1;
                println!(
                    "{:>5} {} {:?} for {:?}",
                    self.faults,
                    fault.name(),
                    fault.hosts,
                    fault.lasts
                );
                self.broken.extend(fault.hosts.iter().cloned());
                if fault.may_end_it_later() {
                    let until = Instant::now() + fault.lasts + END_LIMIT;
                    fault
                        .hosts
                        .iter()
                        .for_each(|host| self.failing.extend([(host.clone(), until)]));
                }
                let since = Instant::now();
                fault.strike(&mut self.cluster);
                sequence.now = State::Broken { fault, since };
            }
            State::Broken { fault, since } if since.elapsed() >= fault.lasts => {
                let repair = fault.mend(&mut self.cluster);
                self.broken.retain(|host| !fault.hosts.contains(host));
                let name = fault.name();
                let mended = Instant::now();
                sequence.now = State::Recovering { name, since: *since, mended, repair };
            }
            State::Recovering { name, since, mended, repair } => {
                let is_repaired = repair.advance(&mut self.cluster);
                let after_it = self.cluster.book.acknowledged_after(*since);
                let after_all = self.cluster.book.acknowledged_after(*mended);
                if let (Some(gap), Some(_), true) = (after_it, after_all, is_repaired) {
                    self.recoveries.entry(name).or_default().push(gap);
                    sequence.now = State::Whole;
                    return;
                }
                let took = mended.elapsed();
                let waits_for =
                    if is_repaired { "a submission".into() } else { format!("{repair:?}") };
                assert!(took < RECOVERY_LIMIT, "{took:?} after {name}, it waits for {waits_for}");
            }
            State::Whole | State::Broken { .. } => {}
        }
    }

    /// Restarts coordinators that ended because their disk failed, as an init system does. No other
    /// coordinator may end.
    fn supervise(&mut self) {
        let mut running = self.cluster.running_coordinators();
        running.retain(|host| !self.broken.contains(host));
        for host in running {
            let Some(status) = self.cluster.process(&host).ended() else { continue };
            let is_failing = self.failing.get(&host).is_some_and(|until| Instant::now() < *until);
            assert!(is_failing, "{host} ended by itself with {status}");
            self.cluster.kill(&host);
            self.cluster.start_host(&host);
        }
    }

    fn print(&self, took: Duration, silence: Duration) {
        println!("{:<36} {:>5} {:>16}", "fault", "count", "until the next acknowledged submission");
        for (name, gaps) in &self.recoveries {
            let mut gaps = gaps.clone();
            gaps.sort_unstable();
            let median = gaps[gaps.len() / 2];
            let longest = gaps[gaps.len() - 1];
            println!(
                "{name:<36} {:>5}   median {:>5} ms   longest {:>5} ms",
                gaps.len(),
                median.as_millis(),
                longest.as_millis()
            );
        }
        println!(
            "{} faults in {:.0} s; the longest time without an acknowledged submission: {} ms",
            self.faults,
            took.as_secs_f64(),
            silence.as_millis()
        );
    }
}

fn start_cluster(has_extras: bool) -> Cluster {
    let mut plan = Plan { workers: 2, lease: "3s", has_machines: true, ..Plan::for_many_tasks() };
    plan.has_extras |= has_extras;
    plan.coordinator_variables.push(("ZKPNET_STORAGE__SCRUB_INTERVAL", "2s".to_owned()));
    Cluster::start_prepared(&plan, |cluster| {
        for host in ["worker-1", "worker-2"] {
            let disk = SmallDisk::mount(&cluster.data(host), 32);
            cluster.disks.insert(host.to_owned(), disk);
        }
    })
}

#[test]
#[ignore = "needs root, for network namespaces"]
fn whatever_breaks_nothing_is_lost_or_doubled_and_no_proof_is_wrong() {
    run(false);
}

#[test]
#[ignore = "needs root, for network namespaces"]
fn the_same_holds_with_programs_and_a_bucket() {
    run(true);
}

/// Which faults a run injects.
struct Choice {
    seed: u64,
    count: u64,
    first: u64,
}

impl Choice {
    fn from_environment(usual_count: usize) -> Self {
        let seed = number("ZKPNET_TEST_SEED")
            .unwrap_or_else(|| rand_core::UnwrapErr(getrandom::SysRng).next_u64());
        println!("replay the faults with ZKPNET_TEST_SEED={seed}");
        Self {
            seed,
            count: number("ZKPNET_CAMPAIGN_FAULTS").unwrap_or(usual_count as u64),
            first: number("ZKPNET_CAMPAIGN_FIRST").unwrap_or(0),
        }
    }
}

/// The value of an environment variable.
fn number(name: &str) -> Option<u64> {
    std::env::var(name).ok().map(|text| text.parse().unwrap())
}

fn run(has_extras: bool) {
    let Choice { seed, count, first } = Choice::from_environment(rounds(FAULTS.0, FAULTS.1));
    let mut campaign = Campaign {
        cluster: start_cluster(has_extras),
        seed,
        recoveries: BTreeMap::new(),
        broken: BTreeSet::new(),
        failing: BTreeMap::new(),
        faults: 0,
    };
    let book = campaign.cluster.book.clone();
    let gateway = [campaign.cluster.api("gateway")];
    let pause = Duration::from_millis(100);
    let by_gateway = Load::start(&book, &gateway, 2, pause, 4);
    let patient = Load::start_patient(&book, &gateway, pause, 4);
    // The coordinators' own answers must be as correct as those of the gateway.
    let direct = Load::start(&book, &campaign.cluster.apis(), 1, Duration::from_millis(300), 10);
    let began = Instant::now();
    let mut sequences = [Lane::Coordinators, Lane::Others].map(|lane| Sequence {
        lane,
        drawn: first / 2,
        now: State::Whole,
    });
    loop {
        let has_more = campaign.faults < count;
        for sequence in &mut sequences {
            let has_more = campaign.faults < count;
            campaign.step(sequence, has_more);
        }
        campaign.supervise();
        if !has_more && sequences.iter().all(|sequence| matches!(sequence.now, State::Whole)) {
            break;
        }
        std::thread::sleep(Duration::from_millis(20));
    }
    let ended = Instant::now();
    // A process whose disk failed at the very end may not have ended yet.
    hold_for(Duration::from_secs(3), || campaign.supervise());
    poll_until("every coordinator to follow one leader", || {
        campaign.supervise();
        let leader = campaign.cluster.leader_now(&campaign.cluster.coordinators)?;
        let follows = |host: &String| {
            campaign.cluster.view(host).is_some_and(|view| view.leader.as_ref() == Some(&leader))
        };
        campaign.cluster.coordinators.iter().all(follows).then_some(())
    });
    by_gateway.stop();
    patient.stop();
    direct.stop();
    campaign.print(ended - began, book.longest_silence(began, ended));
    checks::conclude(&mut campaign.cluster);
}
