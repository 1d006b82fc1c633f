//! The kinds of faults, their targets, and how each is repaired.

use super::probe::{Demand, Probe};
use super::repair::{Repair, Step};
use super::snapshots;
use crate::scenarios::support::calls::WAIT_MAX;
use crate::scenarios::support::shim::{HungDisk, Setting};
use crate::scenarios::support::threads::FrozenThread;
use crate::scenarios::support::{Cluster, blobs, bucket, poll_until};
use rand_chacha::ChaCha8Rng;
use rand_core::Rng as _;
use std::ops::Range;
use std::time::{Duration, Instant};

/// Which processes a fault affects.
#[derive(Clone, Copy, Debug)]
enum Target {
    Leader,
    Follower,
    /// All coordinators except one.
    Majority,
    Coordinators,
    Worker,
    Workers,
    Gateway,
    Bucket,
}

/// What a fault does to its targets.
#[derive(Clone, Copy, Debug)]
enum Harm {
    /// SIGKILL. The repair starts the process again.
    Kill,
    /// The same, and the disk loses what was not fsynced.
    LosePower,
    /// SIGTERM.
    Stop,
    /// SIGSTOP and SIGCONT.
    Freeze,
    /// No packet passes between the host and the coordinators.
    CutOff,
    /// Nothing that the host sends reaches one of the other coordinators.
    Mute,
    /// The host's link carries 2 Mbit/s at most.
    Narrow,
    /// A quarter of the packets to the host are lost.
    LosePackets,
    /// Each fsync takes 200 ms longer.
    SlowDisk,
    /// Nothing can be written.
    FullDisk,
    /// One fsync fails.
    FailFsync,
    /// The process dies at one of its next writes, and loses what was not fsynced.
    DieWriting,
    /// A copy of the host's data is started beside it.
    Clone,
    /// The process is killed, and started with a clock that is days off. The repair corrects the
    /// clock.
    MoveClock,
    /// The host loses its disk. Its member is removed, and it joins again.
    ReplaceDisk,
    /// About half of the host's blobs are deleted or damaged.
    Blobs(blobs::Harm),
    /// The process is killed, and stays down until a circuit has been added.
    MissUpload,
    /// A worker's disk is filled to the last byte.
    FillDisk,
    /// SIGKILL, as the kernel sends it when the memory runs out. The process is started at once,
    /// and killed again by the repair.
    KillTwice,
    /// SIGKILL for the S3 server.
    KillBucket,
    /// No packet passes between the host and the S3 server.
    CutOffBucket,
    /// Packets of more than 1,400 bytes do not pass the host's link.
    LoseLarge,
    /// Nothing reaches this port of the host.
    ClosePort(u16),
    /// Nothing that the host sends reaches the leader.
    MuteToLeader,
    /// No write returns.
    HangDisk,
    /// These threads stop, and the rest of the process goes on.
    FreezeThreads(Threads),
    /// The fsync of a snapshot that the host has built does not return.
    SlowBuilding,
    /// The same for a snapshot that it needs to catch up.
    SlowInstalling,
    /// Blocking calls ask for several times the proofs that the workers can make.
    Overload,
}

#[derive(Clone, Copy, Debug)]
enum Threads {
    Prover,
    Verifier,
    Raft,
}

impl Threads {
    const fn names(self) -> fn(&str) -> bool {
        match self {
            Self::Prover => |name| name.starts_with("prover-") || name.starts_with("proof-"),
            Self::Verifier => |name| name.starts_with("verifier-"),
            Self::Raft => |name| name.starts_with("raft-") && name.ends_with("-rt"),
        }
    }
}

const PROVER: Harm = Harm::FreezeThreads(Threads::Prover);
const VERIFIER: Harm = Harm::FreezeThreads(Threads::Verifier);
const RAFT: Harm = Harm::FreezeThreads(Threads::Raft);

/// Two workers can serve at most six slow calls within `http.wait_max`.
const OVERLOADING_CALLERS: usize = 12;

const DELETE: Harm = Harm::Blobs(blobs::Harm::Delete);
const DAMAGE: Harm = Harm::Blobs(blobs::Harm::Damage);

const LOST_SHARE: f32 = 0.25;

/// A kind of fault, its weight in the random choice, and its possible duration in milliseconds.
#[derive(Debug)]
struct Kind {
    name: &'static str,
    weight: u64,
    target: Target,
    harm: Harm,
    millis: Range<u64>,
}

const fn kind(
    name: &'static str,
    weight: u64,
    target: Target,
    harm: Harm,
    millis: Range<u64>,
) -> Kind {
    Kind { name, weight, target, harm, millis }
}

/// Faults of coordinators. Only one of them is active at a time.
const OF_COORDINATORS: &[Kind] = &[
    kind("leader killed and started at once", 12, Target::Leader, Harm::Kill, 0..400),
    kind("leader killed", 8, Target::Leader, Harm::Kill, 400..2000),
    kind("follower killed", 6, Target::Follower, Harm::Kill, 0..2000),
    kind("majority killed", 2, Target::Majority, Harm::Kill, 0..500),
    kind("all coordinators killed", 2, Target::Coordinators, Harm::Kill, 0..300),
    kind("leader asked to stop", 4, Target::Leader, Harm::Stop, 0..300),
    kind("leader without power", 8, Target::Leader, Harm::LosePower, 0..1500),
    kind("follower without power", 4, Target::Follower, Harm::LosePower, 0..1500),
    kind("all coordinators without power", 4, Target::Coordinators, Harm::LosePower, 0..300),
    kind("leader frozen", 8, Target::Leader, Harm::Freeze, 200..3000),
    kind("follower frozen", 4, Target::Follower, Harm::Freeze, 200..2000),
    kind("leader cut off", 6, Target::Leader, Harm::CutOff, 200..2500),
    kind("follower cut off", 3, Target::Follower, Harm::CutOff, 200..2500),
    kind("leader not heard by one", 4, Target::Leader, Harm::Mute, 200..2000),
    kind("follower not heard by one", 3, Target::Follower, Harm::Mute, 200..2000),
    kind("leader behind a narrow link", 3, Target::Leader, Harm::Narrow, 500..2000),
    kind("packets to the leader lost", 3, Target::Leader, Harm::LosePackets, 500..2000),
    kind("leader's disk slow", 3, Target::Leader, Harm::SlowDisk, 500..2000),
    kind("leader's disk full", 3, Target::Leader, Harm::FullDisk, 200..1000),
    kind("follower's disk full", 2, Target::Follower, Harm::FullDisk, 200..1000),
    kind("fsync of the leader failed", 4, Target::Leader, Harm::FailFsync, 200..1000),
    kind("fsync of a follower failed", 3, Target::Follower, Harm::FailFsync, 200..1000),
    kind("leader died writing", 6, Target::Leader, Harm::DieWriting, 300..800),
    kind("follower died writing", 4, Target::Follower, Harm::DieWriting, 300..800),
    kind("copy of the leader's data started", 3, Target::Leader, Harm::Clone, 500..2500),
    kind("copy of a follower's data started", 2, Target::Follower, Harm::Clone, 500..2500),
    kind("leader's clock days off", 4, Target::Leader, Harm::MoveClock, 200..1500),
    kind("leader's disk replaced", 2, Target::Leader, Harm::ReplaceDisk, 0..500),
    kind("follower's disk replaced", 2, Target::Follower, Harm::ReplaceDisk, 0..500),
    kind("leader's blobs deleted", 3, Target::Leader, DELETE, 0..100),
    kind("follower's blobs deleted", 2, Target::Follower, DELETE, 0..100),
    kind("leader's blobs damaged", 3, Target::Leader, DAMAGE, 0..100),
    kind("follower's blobs damaged", 2, Target::Follower, DAMAGE, 0..100),
    kind("follower down during an upload", 3, Target::Follower, Harm::MissUpload, 0..100),
];

/// Faults of workers and the gateway, which occur beside those of coordinators.
const OF_OTHERS: &[Kind] = &[
    kind("worker killed", 10, Target::Worker, Harm::Kill, 0..1500),
    kind("worker frozen", 10, Target::Worker, Harm::Freeze, 100..2500),
    kind("worker asked to stop", 4, Target::Worker, Harm::Stop, 0..300),
    kind("worker cut off", 8, Target::Worker, Harm::CutOff, 200..2500),
    kind("packets to a worker lost", 3, Target::Worker, Harm::LosePackets, 500..2000),
    kind("worker killed again after its start", 3, Target::Worker, Harm::KillTwice, 300..1500),
    kind("worker's disk full", 4, Target::Worker, Harm::FillDisk, 300..2000),
    kind("worker's files deleted", 2, Target::Worker, DELETE, 300..1000),
    kind("worker's files damaged", 2, Target::Worker, DAMAGE, 300..1000),
    kind("gateway killed", 4, Target::Gateway, Harm::Kill, 0..200),
    kind("gateway frozen", 4, Target::Gateway, Harm::Freeze, 100..700),
    kind("gateway asked to stop", 2, Target::Gateway, Harm::Stop, 0..100),
];

/// Further faults in that lane, for a cluster with a bucket.
const OF_BUCKET: &[Kind] = &[
    kind("S3 server killed", 10, Target::Bucket, Harm::KillBucket, 0..1500),
    kind("S3 server cut off from coordinators", 8, Target::Bucket, Harm::CutOff, 200..2500),
    kind("packets to the S3 server lost", 4, Target::Bucket, Harm::LosePackets, 500..2000),
    kind("worker cut off from the S3 server", 6, Target::Worker, Harm::CutOffBucket, 200..4000),
];

/// How long a silent fault lasts at least. It goes on until it is reported or harmless.
const BRIEF: Range<u64> = 1000..3000;

/// Faults that no error and no broken connection reveals. They come one at a time.
const SILENT: &[Kind] = &[
    kind("leader loses large packets", 3, Target::Leader, Harm::LoseLarge, BRIEF),
    kind("follower loses large packets", 2, Target::Follower, Harm::LoseLarge, BRIEF),
    kind("worker loses large packets", 2, Target::Worker, Harm::LoseLarge, BRIEF),
    kind("all workers lose large packets", 2, Target::Workers, Harm::LoseLarge, BRIEF),
    kind("gateway loses large packets", 2, Target::Gateway, Harm::LoseLarge, BRIEF),
    kind("leader's port for workers closed", 2, Target::Leader, Harm::ClosePort(9090), BRIEF),
    kind("leader's HTTP port closed", 2, Target::Leader, Harm::ClosePort(8090), BRIEF),
    kind("leader's Raft port closed", 2, Target::Leader, Harm::ClosePort(7000), BRIEF),
    kind("follower's Raft port closed", 2, Target::Follower, Harm::ClosePort(7000), BRIEF),
    kind("leader not heard by one", 2, Target::Leader, Harm::Mute, BRIEF),
    kind("follower not heard by the leader", 2, Target::Follower, Harm::MuteToLeader, BRIEF),
    kind("workers not heard by the leader", 2, Target::Workers, Harm::MuteToLeader, BRIEF),
    kind("gateway not heard by the leader", 2, Target::Gateway, Harm::MuteToLeader, BRIEF),
    kind("leader's disk hangs", 2, Target::Leader, Harm::HangDisk, BRIEF),
    kind("follower's disk hangs", 2, Target::Follower, Harm::HangDisk, BRIEF),
    kind("worker's disk hangs", 2, Target::Worker, Harm::HangDisk, BRIEF),
    kind("all workers' disks hang", 2, Target::Workers, Harm::HangDisk, BRIEF),
    kind("leader frozen", 2, Target::Leader, Harm::Freeze, BRIEF),
    kind("follower frozen", 2, Target::Follower, Harm::Freeze, BRIEF),
    kind("worker frozen", 2, Target::Worker, Harm::Freeze, BRIEF),
    kind("all workers frozen", 2, Target::Workers, Harm::Freeze, BRIEF),
    kind("gateway frozen", 1, Target::Gateway, Harm::Freeze, BRIEF),
    kind("worker's prover threads frozen", 3, Target::Worker, PROVER, BRIEF),
    kind("all workers' prover threads frozen", 2, Target::Workers, PROVER, BRIEF),
    kind("leader's verifier threads frozen", 2, Target::Leader, VERIFIER, BRIEF),
    kind("leader's Raft threads frozen", 2, Target::Leader, RAFT, BRIEF),
    kind("follower's Raft threads frozen", 2, Target::Follower, RAFT, BRIEF),
    kind("leader's snapshot slow", 1, Target::Leader, Harm::SlowBuilding, BRIEF),
    kind("follower's snapshot slow", 2, Target::Follower, Harm::SlowInstalling, BRIEF),
    kind("workers overloaded", 2, Target::Workers, Harm::Overload, BRIEF),
];

/// Which processes a sequence of faults affects.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Lane {
    Coordinators,
    Others,
    Silent,
}

#[derive(Debug)]
pub(super) struct Fault {
    kind: &'static Kind,
    pub(super) hosts: Vec<String>,
    pub(super) lasts: Duration,
    rng: ChaCha8Rng,
    /// The host of the copy that this fault started.
    twin: Option<String>,
    /// The leader when the fault struck, if that matters.
    leader: String,
    hung: Vec<HungDisk>,
    frozen: Vec<FrozenThread>,
    /// The callers of an overload, and when they began.
    callers: Option<(Vec<Probe>, Instant)>,
}

impl Fault {
    /// Draws a fault. Its targets depend on the current leader.
    pub(super) fn draw(lane: Lane, mut rng: ChaCha8Rng, cluster: &Cluster) -> Self {
        let kinds: Vec<&Kind> = match lane {
            Lane::Coordinators => OF_COORDINATORS.iter().collect(),
            Lane::Others if cluster.bucket.is_some() => OF_OTHERS.iter().chain(OF_BUCKET).collect(),
            Lane::Others => OF_OTHERS.iter().collect(),
            Lane::Silent => {
                let only = std::env::var("ZKPNET_CAMPAIGN_ONLY").unwrap_or_default();
                SILENT.iter().filter(|kind| kind.name.contains(&only)).collect()
            }
        };
        let mut host = rng.next_u64() % kinds.iter().map(|kind| kind.weight).sum::<u64>();
        let kind = kinds.into_iter().find(|kind| {
            let is_wanted = host < kind.weight;
            host = host.saturating_sub(kind.weight);
            is_wanted
        });
        let kind = kind.unwrap();
        let lasts = kind.millis.start + rng.next_u64() % (kind.millis.end - kind.millis.start);
        let choice = rng.next_u64() as usize;
        let hosts = match kind.target {
            Target::Worker => vec![format!("worker-{}", 1 + choice % 2)],
            Target::Workers => cluster.running_workers(),
            Target::Bucket => vec![bucket::HOST.to_owned()],
            Target::Gateway => vec!["gateway".to_owned()],
            Target::Coordinators => cluster.coordinators.clone(),
            Target::Leader => vec![leader(cluster, choice)],
            Target::Follower => {
                vec![cluster.others(&leader(cluster, choice)).swap_remove(choice % 2)]
            }
            Target::Majority => {
                let mut all = cluster.coordinators.clone();
                all.swap_remove(choice % all.len());
                all
            }
        };
        Self {
            kind,
            hosts,
            lasts: Duration::from_millis(lasts),
            rng,
            twin: None,
            leader: String::new(),
            hung: Vec::new(),
            frozen: Vec::new(),
            callers: None,
        }
    }

    pub(super) fn name(&self) -> &'static str {
        self.kind.name
    }

    /// Whether the process may still end because of this fault after the repair.
    pub(super) fn may_end_it_later(&self) -> bool {
        matches!(self.kind.harm, Harm::FullDisk | Harm::FailFsync)
    }

    /// Whether tasks can be proved in spite of it, once the cluster has reacted.
    pub(super) fn can_be_healed(&self) -> bool {
        match (self.kind.target, self.kind.harm) {
            (_, Harm::MuteToLeader) => true,
            (_, Harm::FreezeThreads(Threads::Verifier) | Harm::SlowInstalling) => false,
            // The followers fetch large inputs from that port.
            (Target::Leader, Harm::ClosePort(7000)) | (Target::Workers | Target::Gateway, _) => {
                false
            }
            _ => true,
        }
    }

    /// The finding that must report this fault, even if the probe gets its proofs. A member may be
    /// behind for a minute, and only a long fault waits for that.
    pub(super) fn finding(&self, is_long: bool) -> Option<&'static str> {
        match self.kind.harm {
            Harm::SlowInstalling if is_long => Some("member_stalled"),
            Harm::Overload => Some("overloaded"),
            _ => None,
        }
    }

    fn freeze_threads(&mut self, cluster: &mut Cluster, threads: Threads) {
        // A new leader starts its verifier with the first proof.
        self.frozen = poll_until("threads to freeze", || {
            let of_host = |host: &String| cluster.process(host).freeze_threads(threads.names());
            let frozen: Vec<_> = self.hosts.iter().flat_map(of_host).collect();
            (!frozen.is_empty()).then_some(frozen)
        });
    }

    fn end_overload(&mut self) {
        let (callers, began) = self.callers.take().unwrap();
        // The first calls found idle workers.
        let is_served = Probe::stop(callers) > Some(began + WAIT_MAX / 2);
        assert!(is_served, "the overloaded workers have delivered no proof");
    }

    /// Begins or ends a silent fault.
    fn set_silent(&mut self, cluster: &mut Cluster, is_on: bool) {
        self.hung.clear();
        if is_on && matches!(self.kind.harm, Harm::MuteToLeader) {
            self.leader = cluster.leader();
        }
        for host in &self.hosts {
            match self.kind.harm {
                Harm::Freeze => cluster.process(host).signal(if is_on { "STOP" } else { "CONT" }),
                Harm::LoseLarge => cluster.lab.lose_large(host, is_on),
                Harm::ClosePort(port) => cluster.lab.close_port(host, port, is_on),
                Harm::MuteToLeader if is_on => cluster.lab.cut_from(host, &self.leader),
                Harm::MuteToLeader => cluster.lab.heal_from(host, &self.leader),
                Harm::HangDisk => self.hung.extend(is_on.then(|| cluster.machine(host).hang())),
                harm => unreachable!("{harm:?} is not silent"),
            }
        }
    }

    pub(super) fn strike(&mut self, cluster: &mut Cluster) {
        let one = self.hosts[0].clone();
        match self.kind.harm {
            Harm::Kill => self.hosts.iter().for_each(|host| cluster.kill(host)),
            Harm::LosePower => drop(cluster.lose_power(&self.hosts, &mut self.rng)),
            Harm::Stop => cluster.process(&one).signal("TERM"),
            Harm::Freeze
            | Harm::LoseLarge
            | Harm::ClosePort(_)
            | Harm::MuteToLeader
            | Harm::HangDisk => self.set_silent(cluster, true),
            Harm::FreezeThreads(threads) => self.freeze_threads(cluster, threads),
            Harm::SlowBuilding => self.hung.push(snapshots::delay_building(cluster, &one)),
            Harm::SlowInstalling => self.hung.push(snapshots::delay_installing(cluster, &one)),
            Harm::Overload => {
                let callers =
                    (0..OVERLOADING_CALLERS).map(|_| Probe::start(cluster, Demand::SlowCalls));
                self.callers = Some((callers.collect(), Instant::now()));
            }
            Harm::CutOff => cluster.cut(&one, &cluster.coordinators),
            Harm::Mute => cluster.lab.cut_from(&one, &cluster.others(&one)[0]),
            Harm::Narrow => cluster.lab.narrow(&one, 2_000),
            Harm::LosePackets => cluster.lab.lose(&one, LOST_SHARE),
            Harm::SlowDisk => cluster.machine(&one).set(Setting::FsyncMillis, 200),
            Harm::FullDisk => cluster.machine(&one).set(Setting::IsFull, 1),
            Harm::FailFsync => cluster.machine(&one).set(Setting::FsyncErrors, 1),
            Harm::DieWriting => {
                let calls = 1 + self.rng.next_u64() % 60;
                cluster.machine(&one).set(Setting::CallsLeft, i64::try_from(calls).unwrap());
            }
            Harm::Clone => self.twin = Some(cluster.start_copy(&one)),
            Harm::MoveClock => {
                let days = i64::try_from(self.rng.next_u64() % 60).unwrap() - 30;
                cluster.kill(&one);
                cluster.machine(&one).set(Setting::ClockSeconds, days * 86_400);
                cluster.start_host(&one);
            }
            Harm::ReplaceDisk => cluster.lose_disk(&one),
            Harm::Blobs(harm) => {
                let mut names = blobs::of(cluster, &one);
                names.retain(|_| self.rng.next_u64().is_multiple_of(2));
                blobs::harm(cluster, &one, &names, harm);
            }
            Harm::MissUpload => cluster.kill(&one),
            Harm::FillDisk => cluster.disks[&one].fill(),
            Harm::KillBucket => cluster.bucket().kill(),
            Harm::CutOffBucket => cluster.lab.cut(&one, bucket::HOST),
            Harm::KillTwice => {
                cluster.kill(&one);
                cluster.start_host(&one);
            }
        }
    }

    /// Repairs the fault, and returns the steps that have to wait for the cluster. If a process
    /// ended because its disk failed, the campaign restarts it.
    pub(super) fn mend(&mut self, cluster: &mut Cluster) -> Repair {
        let one = self.hosts[0].clone();
        let mut steps = Vec::new();
        match self.kind.harm {
            Harm::Kill | Harm::LosePower => {
                self.hosts.iter().for_each(|host| cluster.start_host(host))
            }
            Harm::Stop => {
                cluster.process(&one).wait(Duration::from_secs(30));
                cluster.start_host(&one);
            }
            Harm::Freeze
            | Harm::LoseLarge
            | Harm::ClosePort(_)
            | Harm::MuteToLeader
            | Harm::HangDisk => self.set_silent(cluster, false),
            Harm::FreezeThreads(_) => self.frozen.clear(),
            Harm::SlowBuilding | Harm::SlowInstalling => self.hung.clear(),
            Harm::Overload => self.end_overload(),
            Harm::CutOff => cluster.heal(&one, &cluster.coordinators),
            Harm::Mute => cluster.lab.heal_from(&one, &cluster.others(&one)[0]),
            Harm::Narrow => cluster.lab.widen(&one),
            Harm::LosePackets => cluster.lab.lose_no_more(&one, LOST_SHARE),
            Harm::SlowDisk => cluster.machine(&one).set(Setting::FsyncMillis, 0),
            Harm::FullDisk => cluster.machine(&one).set(Setting::IsFull, 0),
            Harm::FailFsync => cluster.machine(&one).set(Setting::FsyncErrors, 0),
            Harm::Clone => self.twin.iter().for_each(|twin| cluster.kill(twin)),
            Harm::MoveClock => cluster.machine(&one).set(Setting::ClockSeconds, 0),
            Harm::DieWriting => {
                // A process that wrote too little is still running, and is killed now.
                cluster.kill(&one);
                cluster.machine(&one).set(Setting::CallsLeft, 0);
                cluster.machine(&one).lose_power(&mut self.rng);
                cluster.start_host(&one);
            }
            Harm::ReplaceDisk => steps = vec![Step::Remove, Step::Rejoin, Step::Vote, Step::Copy],
            Harm::Blobs(_) if cluster.coordinators.contains(&one) => steps = vec![Step::Copy],
            Harm::Blobs(_) => {}
            Harm::MissUpload => {
                // The number of wires makes its files new.
                let wires = 10 + self.rng.next_u32() % 1_000;
                steps = vec![Step::AddCircuit { wires }, Step::Start, Step::Copy];
            }
            Harm::FillDisk => cluster.disks[&one].empty(),
            Harm::KillBucket => cluster.bucket().start_again(),
            Harm::CutOffBucket => cluster.lab.heal(&one, bucket::HOST),
            Harm::KillTwice => {
                cluster.kill(&one);
                cluster.start_host(&one);
            }
        }
        Repair::new(one, steps)
    }
}

/// The current leader, or any coordinator if there is none.
fn leader(cluster: &Cluster, choice: usize) -> String {
    let leader = cluster.leader_now(&cluster.coordinators);
    leader.unwrap_or_else(|| cluster.coordinators[choice % cluster.coordinators.len()].clone())
}
