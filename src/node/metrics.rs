//! Metrics of a node's Raft, its ledger's queues and its disk. They are read when `/metrics` is
//! requested.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use zkpnet_base::telemetry::{Page, Source, disk_space, table};
use zkpnet_ledger::{CircuitId, Ledger, Needs, WorkerState};
use zkpnet_raft::{MemberRole, RaftService, Role};

/// Reads the metrics of a node that holds the ledger.
pub(super) struct NodeMetrics {
    pub(super) raft: RaftService,
    /// The folder with Raft's files. Its disk must not become full.
    pub(super) data_dir: PathBuf,
}

impl Source for NodeMetrics {
    fn write(&self, page: &mut Page) {
        self.raft(page);
        self.peers(page);
        // A single read of the ledger, so that all values are from the same moment.
        let now = self.raft.now();
        let memory_max = self.raft.fleet().worker_memory_max;
        let queues = self.raft.with_ledger(|ledger| Queues::from_ledger(ledger, now.0, memory_max));
        queues.write(page);
        page.value(&table::CLOCK_OFFSET, (self.raft.wall_clock().0 as f64 - now.0 as f64) / 1e3);
        write_disk(page, &self.data_dir);
    }
}

impl NodeMetrics {
    fn raft(&self, page: &mut Page) {
        let status = self.raft.status();
        let index = |index: Option<zkpnet_ledger::LogIndex>| index.map_or(0, |index| index.0);
        page.value(&table::RAFT_LAST_LOG_INDEX, index(status.last_log));
        page.value(&table::RAFT_SNAPSHOT_INDEX, index(status.snapshot));
        page.value(&table::RAFT_STORE_BYTES, self.raft.report().store_bytes);
        let last_contact = match status.role {
            Role::Leader => status.millis_since_quorum_ack.map(|millis| millis as f64 / 1e3),
            _ => self.raft.leader_heard_ago().map(|ago| ago.as_secs_f64()),
        };
        if let Some(seconds) = last_contact {
            page.value(&table::RAFT_LEADER_LAST_CONTACT, seconds);
        }
    }

    fn peers(&self, page: &mut Page) {
        let own = self.raft.node();
        let reports = self.raft.peer_reports();
        let members = self.raft.members();
        let count = |role| members.iter().filter(|member| member.role == role).count();
        let by_role =
            [("voter", count(MemberRole::Voter)), ("learner", count(MemberRole::Learner))];
        page.by_label(&table::RAFT_MEMBERS, by_role);
        let hanging = self.raft.hanging_members();
        let hangs =
            members.iter().map(|member| (&member.name, u64::from(hanging.contains(&member.name))));
        page.by_label(&table::RAFT_MEMBER_HANGS, hangs);
        let peers = || members.iter().filter(|member| member.id != own);
        let age = |id| reports.get(&id).map(|(_, age)| *age);
        let up = peers().map(|peer| {
            let is_up = age(peer.id).is_some_and(|age| age <= RaftService::REPORT_AGE_MAX);
            (&peer.name, u64::from(is_up))
        });
        page.by_label(&table::RAFT_PEER_UP, up);
        let ages = peers().filter_map(|peer| Some((&peer.name, age(peer.id)?.as_secs_f64())));
        page.by_label(&table::RAFT_PEER_LAST_CONTACT, ages);
    }
}

/// The values that are read from the ledger.
struct Queues {
    waiting: Vec<(CircuitId, u64)>,
    /// Only for queues that are not empty.
    head_ages_seconds: Vec<(CircuitId, f64)>,
    delayed: u64,
    dedicated: u64,
    webhook_messages: u64,
    limit_tasks: u64,
    limit_bytes: u64,
    workers: BTreeMap<CircuitId, u64>,
}

impl Queues {
    fn from_ledger(ledger: &Ledger, now_ms: u64, memory_max: Option<u64>) -> Self {
        let mut queues = Self {
            waiting: Vec::new(),
            head_ages_seconds: Vec::new(),
            delayed: ledger.delayed_tasks(),
            dedicated: ledger.dedicated_tenants().map(|id| ledger.usage(id).open_tasks).sum(),
            webhook_messages: ledger.pending_deliveries(),
            limit_tasks: ledger.policy().open_tasks_max,
            limit_bytes: ledger.policy().open_input_bytes_max,
            workers: BTreeMap::new(),
        };
        // Thousands of circuits need the same of a worker, so each need is counted once.
        let mut counted = BTreeMap::new();
        let mut able = |circuit: &CircuitId, needs: Needs| {
            let own = ledger.restricted_workers().filter(|(worker, record)| {
                record.memory_bytes >= needs.memory_bytes && needs.suit(worker, circuit)
            });
            let own = own.count() as u64;
            if !needs.allow_shared_workers()
                || memory_max.is_some_and(|most| most < needs.memory_bytes)
            {
                return own;
            }
            let shared = ledger.workers().filter(|worker| {
                worker.state == WorkerState::Active && ledger.restriction_of(&worker.id).is_none()
            });
            let count = || shared.filter(|worker| needs.suit(worker, circuit)).count() as u64;
            if needs.program.is_some() {
                return own + count();
            }
            let need = circuit.conventions().capability.to_owned();
            own + *counted.entry(need).or_insert_with(count)
        };
        for (circuit, waiting, first) in ledger.queues() {
            queues.waiting.push((circuit.clone(), waiting));
            queues.workers.insert(circuit.clone(), able(circuit, ledger.needs_of(circuit)));
            if let Some(first) = first {
                let age = now_ms.saturating_sub(first.0) as f64 / 1e3;
                queues.head_ages_seconds.push((circuit.clone(), age));
            }
        }
        for (task, _) in ledger.waiting_groups() {
            if let Some(count) = queues.workers.get_mut(&task.circuit) {
                *count = able(&task.circuit, ledger.needs_of_task(task)).min(*count);
            }
        }
        queues
    }

    fn write(self, page: &mut Page) {
        page.by_label(&table::QUEUE_TASKS, by_public_name(self.waiting, u64::saturating_add));
        page.by_label(&table::QUEUE_HEAD_AGE, by_public_name(self.head_ages_seconds, f64::max));
        page.value(&table::QUEUE_DELAYED, self.delayed);
        page.value(&table::DEDICATED_TASKS, self.dedicated);
        page.value(&table::WEBHOOK_PENDING, self.webhook_messages);
        page.value(&table::QUEUE_LIMIT, self.limit_tasks);
        page.value(&table::OPEN_INPUT_LIMIT, self.limit_bytes);
        page.by_label(&table::CIRCUIT_WORKERS, by_public_name(self.workers, u64::min));
    }
}

/// Merges the values of circuits that have the same name on public pages.
fn by_public_name<V: Copy>(
    values: impl IntoIterator<Item = (CircuitId, V)>,
    merge: impl Fn(V, V) -> V,
) -> BTreeMap<String, V> {
    let mut merged = BTreeMap::new();
    for (circuit, value) in values {
        let entry = merged.entry(circuit.public_name().into_owned());
        entry.and_modify(|known| *known = merge(*known, value)).or_insert(value);
    }
    merged
}

/// Writes the free space and the size of a folder's disk. Blocks.
pub(super) fn write_disk(page: &mut Page, folder: &Path) {
    if let Some(space) = disk_space(folder) {
        page.value(&table::STORAGE_FREE, space.free_bytes);
        page.value(&table::STORAGE_SIZE, space.size_bytes);
    }
}
