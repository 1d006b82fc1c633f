//! The time that tasks take on CPUs and on GPUs, and the metrics by which workers are scaled.
//!
//! Workers measure their proofs, and the leader keeps an average for each key and kind of device.
//! The other members copy the averages from its reports. So all export the same work, and a new
//! leader knows them.
//!
//! The metrics are public. So where API keys are required, an average takes proofs only in groups.

use crate::coordinator::raft_node::RaftNodeHandle;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use zkpnet_base::telemetry::{Metric, Page, Source, table};
use zkpnet_circom::Curve;
use zkpnet_ledger::{Circuit, CircuitId, Ledger, TaskId, TaskStatus, UnixMillis, Work};
use zkpnet_proof::{VerifyingKey, catalog};

/// How many proofs a public sum of times covers at least, where API keys are required.
pub const PROOFS_PER_SUM: u32 = 10;
/// The values of the label `memory_gib`. All are exported together, so that an autoscaler can tell
/// no work from no data.
const MEMORY_CLASSES_GIB: [u64; 7] = [1, 2, 4, 8, 16, 32, 64];
/// A finished task counts for this long, so that a scrape sees it. Its time is spread over these
/// seconds, because finished work should keep a worker and not start further ones.
const FINISHED_SECONDS: u64 = 60;
/// The most keys with an average. The leader's report is sent ten times a second.
const KEYS_MAX: usize = 64;
/// A new proof makes up one part in so many of the average.
const AVERAGE_PARTS: u64 = 4;
/// A worker's timing counts as at most a day.
const CPU_MS_MAX: u64 = 24 * 3_600_000;
/// The parts of an estimate without a measurement. They follow from `docs/performance.md`.
const PROOF_MS_MIN: u64 = 50;
const BN254_KEY_BYTES_PER_MS: u64 = 100_000;
const BLS12_381_KEY_BYTES_PER_MS: u64 = 62_500;
const MERKLE_LEVEL_MS: u64 = 7;

/// The average milliseconds by [`fingerprint`], with the latest proof's key first.
#[derive(Default)]
struct CpuTimes(Vec<(u64, u64)>);

impl CpuTimes {
    fn get(&self, key: u64) -> Option<u64> {
        self.0.iter().find(|(known, _)| *known == key).map(|(_, ms)| *ms)
    }

    fn record(&mut self, key: u64, cpu_ms: u64) {
        // Tasks that count as no work would start no worker.
        let cpu_ms = cpu_ms.clamp(1, CPU_MS_MAX);
        let earlier = self.get(key).unwrap_or(cpu_ms) * (AVERAGE_PARTS - 1);
        self.0.retain(|(known, _)| *known != key);
        self.0.insert(0, (key, (earlier + cpu_ms + AVERAGE_PARTS / 2) / AVERAGE_PARTS));
        self.0.truncate(KEYS_MAX);
    }
}

/// The times that no average has taken yet, by [`fingerprint`].
#[derive(Default)]
struct Groups(BTreeMap<u64, Vec<u64>>);

impl Groups {
    /// Returns the mean of the key's group, if this proof completes it.
    fn add(&mut self, key: u64, cpu_ms: u64) -> Option<u64> {
        if self.0.len() >= KEYS_MAX && !self.0.contains_key(&key) {
            self.0.pop_first();
        }
        let group = self.0.entry(key).or_default();
        group.push(cpu_ms.min(CPU_MS_MAX));
        if group.len() < PROOFS_PER_SUM as usize {
            return None;
        }
        Some(self.0.remove(&key)?.iter().sum::<u64>() / u64::from(PROOFS_PER_SUM))
    }
}

/// Stands for a key of one tenant. Another tenant may use it with other generators or programs.
fn fingerprint(key: &Circuit) -> u64 {
    u64::from_le_bytes(std::array::from_fn(|at| key.proving_key.0[at])) ^ key.id.tenant().0
}

/// Stands for the key's proofs on GPUs.
fn gpu_fingerprint(key: &Circuit) -> u64 {
    !fingerprint(key)
}

fn unmeasured_ms(circuit: &str, curve: Option<Curve>, (file, memory): (u64, Option<u64>)) -> u64 {
    // A file that exceeds the memory consists mostly of terms, which cost far less than points.
    let key_bytes = memory.map_or(file, |memory| memory.min(file));
    let by_size = match curve {
        Some(Curve::Bls12_381) => key_bytes / BLS12_381_KEY_BYTES_PER_MS,
        _ => key_bytes / BN254_KEY_BYTES_PER_MS,
    };
    // A Merkle circuit's key is registered without its size.
    let levels = catalog::find(circuit).map_or(0, |merkle| u64::from(merkle.depth));
    PROOF_MS_MIN + by_size.max(levels * MERKLE_LEVEL_MS)
}

/// Clones share the averages.
#[derive(Clone)]
pub(super) struct Workload {
    raft: RaftNodeHandle,
    times: Arc<Mutex<CpuTimes>>,
    groups: Arc<Mutex<Groups>>,
    pub(super) requires_keys: bool,
}

impl Workload {
    pub(super) fn new(raft: RaftNodeHandle, requires_keys: bool) -> Self {
        let times = Arc::<Mutex<CpuTimes>>::default();
        let told = Arc::clone(&times);
        let status = raft.service().watch_status();
        raft.service().add_facts(move |facts| {
            let is_leading = status.borrow().is_leading();
            facts.cpu_times = is_leading.then(|| told.lock().0.clone());
        });
        Self { raft, times, groups: Arc::default(), requires_keys }
    }

    /// Records the time of a proof, if it has completed its task. The little CPU time of a proof on
    /// a GPU says nothing about the workers without one.
    pub(super) fn record(&self, task: TaskId, cpu_ms: u64, gpu_us: u64) {
        let sample = self.raft.with_ledger(|ledger| {
            let task =
                ledger.task(task).filter(|record| record.status() == TaskStatus::Completed)?;
            let key = ledger.key_of(task)?;
            Some(match gpu_us {
                0 => (fingerprint(key), cpu_ms),
                _ => (gpu_fingerprint(key), gpu_us.div_ceil(1_000)),
            })
        });
        let Some((key, ms)) = sample else { return };
        let mean = if self.requires_keys { self.groups.lock().add(key, ms) } else { Some(ms) };
        if let Some(ms) = mean {
            self.times.lock().record(key, ms);
        }
    }

    /// Copies the averages of the leader, if that is another member.
    pub(super) fn follow_leader(&self) {
        let leader = self.raft.status().leader;
        let report = leader.and_then(|node| self.raft.service().peer_reports().remove(&node.id));
        if let Some(times) = report.and_then(|(report, _)| report.facts.cpu_times) {
            self.times.lock().0 = times;
        }
    }

    /// The estimated CPU time of one task. Without a measurement, it follows from the key.
    pub(super) fn cpu_ms(&self, ledger: &Ledger, circuit: &CircuitId) -> u64 {
        let key = ledger.circuit(circuit);
        key.and_then(|key| self.times.lock().get(fingerprint(key))).unwrap_or_else(|| {
            let curve = key.map(|key| VerifyingKey::curve_of(&key.verifying_key_bytes));
            let memory = ledger.user_circuit(circuit).map(|circuit| circuit.memory_bytes);
            unmeasured_ms(circuit.as_str(), curve, (ledger.proving_key_bytes(circuit), memory))
        })
    }

    /// The estimated GPU time of one task. Without a measurement, it only has to start a worker.
    fn gpu_ms(&self, ledger: &Ledger, circuit: &CircuitId) -> u64 {
        let key = ledger.circuit(circuit).map(gpu_fingerprint);
        key.and_then(|key| self.times.lock().get(key)).unwrap_or(PROOF_MS_MIN)
    }

    fn write_work(
        &self,
        page: &mut Page,
        [of_shared, of_dedicated]: [&Metric; 2],
        task_ms: fn(&Self, &Ledger, &CircuitId) -> u64,
    ) {
        let since = UnixMillis(self.raft.now().0.saturating_sub(FINISHED_SECONDS * 1_000));
        let work = |ledger: &Ledger| ledger.work(since, &|circuit| task_ms(self, ledger, circuit));
        let all = self.raft.with_ledger(work);
        let mut classes = [[0.0; 3]; MEMORY_CLASSES_GIB.len()];
        for (bytes, work) in all.shared {
            let class = MEMORY_CLASSES_GIB.partition_point(|gib| gib << 30 < bytes);
            let sums = &mut classes[class.min(MEMORY_CLASSES_GIB.len() - 1)];
            sums.iter_mut().zip(by_state_ms(work)).for_each(|(sum, ms)| *sum += ms);
        }
        let shared = MEMORY_CLASSES_GIB.into_iter().zip(classes);
        page.by_labels(of_shared, shared.flat_map(|(gib, ms)| series(gib, ms)));
        let dedicated = all.dedicated.into_iter();
        let dedicated = dedicated.flat_map(|(tenant, work)| series(tenant.0, by_state_ms(work)));
        page.by_labels(of_dedicated, dedicated);
    }
}

impl Source for Workload {
    fn write(&self, page: &mut Page) {
        // An outdated queue would keep workers, and zeros would stop them during an election.
        if self.raft.has_leader() {
            self.write_work(page, [&table::WORK, &table::DEDICATED_WORK], Self::cpu_ms);
            self.write_work(page, [&table::GPU_WORK, &table::DEDICATED_GPU_WORK], Self::gpu_ms);
        }
    }
}

fn by_state_ms(work: Work) -> [f64; 3] {
    // Kubernetes counts in thousandths.
    let finished_ms = work.finished_ms.div_ceil(FINISHED_SECONDS);
    [work.waiting_ms, work.running_ms, finished_ms].map(|ms| ms as f64)
}

fn series(label: u64, by_state_ms: [f64; 3]) -> impl Iterator<Item = ([String; 2], f64)> {
    let by_state = ["waiting", "running", "finished"].into_iter().zip(by_state_ms);
    by_state.map(move |(state, ms)| ([state.to_owned(), label.to_string()], ms / 1e3))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_estimate_without_a_measurement_follows_the_curve_or_the_depth() {
        let of_key = |curve| unmeasured_ms("a:latest", Some(curve), (100_000_000, Some(1 << 28)));
        assert_eq!([Curve::Bn254, Curve::Bls12_381].map(of_key), [1_050, 1_650]);
        assert_eq!(unmeasured_ms("merkle-poseidon-20", None, (0, None)), 190);
        // A proof with this key of 60 terms in a constraint takes 16 s.
        let dense = (4_870_000_000, Some(2_300_000_000));
        assert_eq!(unmeasured_ms("a:latest", Some(Curve::Bn254), dense), 23_050);
    }

    #[test]
    fn a_group_gives_only_the_mean_of_ten_proofs_of_one_key() {
        let mut groups = Groups::default();
        for _ in 1..PROOFS_PER_SUM {
            assert_eq!([groups.add(1, 100), groups.add(2, 7)], [None, None]);
        }
        assert_eq!([groups.add(1, 1_100), groups.add(1, 5)], [Some(200), None]);
    }

    #[test]
    fn averages_are_bounded_and_the_least_recently_proved_key_is_forgotten() {
        let mut times = CpuTimes::default();
        for (key, cpu_ms) in [(0, 100), (1, u64::MAX), (2, 0), (0, 500)] {
            times.record(key, cpu_ms);
        }
        assert_eq!(times.0, [(0, 200), (2, 1), (1, CPU_MS_MAX)]);
        (3..=KEYS_MAX as u64).for_each(|key| times.record(key, 7));
        assert_eq!([0, 1, 2].map(|key| times.get(key)), [Some(200), None, Some(1)]);
    }
}
