//! What keeps the cluster from accepting tasks or from proving them. `/health` and the explanation
//! of a task both read it here.

use super::{HealthView, Members, Stalls, TaskError, TasksHandle};
use zkpnet_base::finding::Finding;
use zkpnet_ledger::{
    CircuitId, Forecast, Ledger, Task, TaskId, TaskStatus, TenantId, UnixMillis, WaitingFor,
    Worker, WorkerState,
};
use zkpnet_raft::{FleetFacts, PausedWorker};

/// The queue counts as full for large inputs when less than one part in this many is free. With the
/// default settings, that is the size of the largest request.
const INPUT_CAPACITY_SHARE: u64 = 100;

/// A node's health, with the facts that say how clients fare.
#[derive(Clone, Debug)]
pub struct Condition {
    pub view: HealthView,
    /// The size of the inputs that `tasks.queued_input_bytes_max` limits.
    pub queued_input_bytes: u64,
    pub refusals: Vec<Refusal>,
    pub pauses: Pauses,
    /// The workers' cards that have made no valid proof since a fault.
    pub faulty_gpus: usize,
    /// Whether all tasks of some circuit fail, although it has workers.
    pub are_tasks_failing: bool,
    pub stalls: Stalls,
    /// The findings about keys, without the names of their circuits.
    pub keys: Vec<Finding>,
    pub members: Members,
    /// The members that hang.
    pub hanging: Vec<String>,
    /// The leader's name.
    pub leader: Option<String>,
    /// What the operator has to do, if the cluster knows this node by an earlier address.
    pub advice_to_move: Option<String>,
    /// Whether this node's requests to the cluster's bucket fail.
    pub is_bucket_down: bool,
}

/// A reason for which the leader refuses submissions. The quotas of tenants are not among them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Refusal {
    OpenTasks,
    InputBytes,
    RecentResults,
    UnreadProofs,
    ArchiveBacklog,
    /// Without these voters there is no majority with room on its disks.
    LowDisks(Vec<String>),
}

/// The active workers that get no tasks.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Pauses {
    pub workers: u64,
    /// The other active workers that get no tasks of some circuits.
    pub partly: u64,
    /// Whether one of them has returned its tasks.
    pub has_returned: bool,
    /// Whether the attempts of one of them have failed.
    pub has_failed: bool,
    /// Whether one of them has made no progress, or has not received its tasks.
    pub has_stalled: bool,
    /// Whether one of them has proved too slowly.
    pub is_slow: bool,
    /// Whether tasks wait that only paused workers can prove.
    pub stalls_tasks: bool,
    /// The leases that the other active workers without a restriction can still take.
    pub usable_leases: u64,
}

/// Why a task that waits for its turn does not get it. The ledger knows neither reason.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Obstacle {
    /// All workers that can prove it are paused.
    PausedWorkers {
        /// When the first of them is tried again, if that is known.
        until: Option<UnixMillis>,
    },
    HangingLeader,
}

/// What the members report about the workers and about themselves.
pub(super) struct Reported {
    pub(super) fleet: FleetFacts,
    hanging: Vec<String>,
    leader: Option<String>,
}

impl TasksHandle {
    /// This node's record of a task. With it comes the reason of a pause, if all workers for the
    /// task are paused.
    #[must_use]
    pub fn with_pause(&self, tenant: TenantId, id: TaskId) -> Option<(Task, Option<String>)> {
        let reported = self.reported();
        self.parts.raft.with_ledger(|ledger| {
            let task = ledger.task_of(tenant, id)?;
            let pause = active(ledger).find_map(|worker| reported.pause_for(worker, &task.circuit));
            let pause = pause.filter(|_| reported.stalls(ledger, task));
            Some((task.clone(), pause.map(|pause| pause.reason.clone())))
        })
    }

    /// The node's condition. This is answered without a leader, too.
    pub async fn condition(&self) -> Result<Condition, TaskError> {
        let view = self.health().await?;
        let raft = &self.parts.raft;
        // The Raft node must not be asked while the ledger is locked.
        let reported = self.reported();
        let members = Members::from_raft(raft.service());
        let now = raft.now();
        let without_capacity = raft.voters_with_low_disks();
        let read = |ledger: &Ledger| {
            let fails =
                self.demand.lock().is_failing(ledger, reported.fleet.worker_memory_max, now);
            (ledger.queued_input_bytes(), reached_limits(ledger), reported.pauses(ledger), fails)
        };
        let (queued_input_bytes, mut refusals, pauses, are_tasks_failing) = self.read(read).await?;
        refusals
            .extend((!without_capacity.is_empty()).then_some(Refusal::LowDisks(without_capacity)));
        let Reported { hanging, leader, fleet } = reported;
        let advice_to_move = raft.service().advice_to_move();
        Ok(Condition {
            view,
            queued_input_bytes,
            refusals,
            pauses,
            faulty_gpus: fleet.gpus.iter().filter(|(_, gpu)| gpu.fault.is_some()).count(),
            are_tasks_failing,
            stalls: self.watch.found(),
            keys: self.key_findings(false),
            members,
            hanging,
            leader,
            advice_to_move,
            is_bucket_down: self.parts.input_files.peers().is_bucket_down(),
        })
    }

    pub(super) fn reported(&self) -> Reported {
        let raft = &self.parts.raft;
        let leader = raft.status().leader.map(|leader| leader.name);
        Reported { fleet: raft.fleet(), hanging: raft.service().hanging_members(), leader }
    }

    /// The workers whose pause lasts. The leader also reports those whose pause has just ended.
    pub(super) fn paused_workers(&self) -> Vec<PausedWorker> {
        let mut paused = self.parts.raft.fleet().paused_workers;
        let now = self.parts.raft.now();
        paused.retain(|paused| paused.until > now);
        paused
    }
}

/// The reached limits of [`Ledger::check_capacity`]. Tenants below their share still get in.
fn reached_limits(ledger: &Ledger) -> Vec<Refusal> {
    let policy = ledger.policy();
    let archive = ledger.archive();
    let open = TaskStatus::ALL.into_iter().filter(|status| status.is_open());
    let open_tasks: u64 = open.map(|status| ledger.count(status)).sum();
    let bytes = ledger.queued_input_bytes();
    let bytes_max = policy.open_input_bytes_max;
    let is_behind = archive.policy.is_some_and(|policy| archive.lag >= policy.backlog_max);
    let limits = [
        (open_tasks >= policy.open_tasks_max, Refusal::OpenTasks),
        (lacks_capacity_for_input(bytes, open_tasks, bytes_max), Refusal::InputBytes),
        (ledger.is_full_of_recent_results(), Refusal::RecentResults),
        (ledger.is_full_of_unread_proofs(), Refusal::UnreadProofs),
        (is_behind, Refusal::ArchiveBacklog),
    ];
    limits.into_iter().filter_map(|(is_reached, limit)| is_reached.then_some(limit)).collect()
}

/// The inputs never reach their limit, because the one that would exceed it is refused. So this
/// asks whether another input of their mean size fits, and a large one.
fn lacks_capacity_for_input(bytes: u64, tasks: u64, bytes_max: u64) -> bool {
    let mean = bytes.checked_div(tasks).unwrap_or(0);
    bytes.saturating_add(mean.max(bytes_max / INPUT_CAPACITY_SHARE)) > bytes_max
}

fn active(ledger: &Ledger) -> impl Iterator<Item = &Worker> {
    ledger.workers().filter(|worker| worker.state == WorkerState::Active)
}

impl Reported {
    pub(super) fn leader_hangs(&self) -> bool {
        self.leader.as_ref().is_some_and(|leader| self.hanging.contains(leader))
    }

    fn pause_of(&self, worker: &Worker) -> Option<&PausedWorker> {
        self.fleet.paused_workers.iter().find(|paused| paused.worker == worker.id)
    }

    /// The leader names only some of many paused workers. If no slot is left, all are paused.
    fn is_paused(&self, worker: &Worker) -> bool {
        let are_all_paused = self.fleet.slots == 0 && !self.fleet.paused_workers.is_empty();
        are_all_paused || self.pause_of(worker).is_some()
    }

    /// The worker's pauses for single circuits.
    fn circuit_pauses<'a>(
        &'a self,
        worker: &'a Worker,
    ) -> impl Iterator<Item = &'a (CircuitId, PausedWorker)> {
        self.fleet.paused_circuits.iter().filter(|(_, paused)| paused.worker == worker.id)
    }

    /// The pause that keeps the worker from the circuit.
    fn pause_for<'a>(&'a self, worker: &'a Worker, id: &CircuitId) -> Option<&'a PausedWorker> {
        let of_circuit = self.circuit_pauses(worker).find(|(circuit, _)| circuit == id);
        self.pause_of(worker).or(of_circuit.map(|(_, paused)| paused))
    }

    /// Whether there are workers for the task, and all of them are paused.
    fn stalls(&self, ledger: &Ledger, task: &Task) -> bool {
        let circuit = &task.circuit;
        let needs = ledger.needs_of_task(task);
        let mut suited = active(ledger).filter(|worker| needs.suit(worker, circuit)).peekable();
        let is_paused =
            |worker: &Worker| self.is_paused(worker) || self.pause_for(worker, circuit).is_some();
        suited.peek().is_some()
            && (self.fleet.stopped_circuits.contains(circuit) || suited.all(is_paused))
    }

    fn pauses(&self, ledger: &Ledger) -> Pauses {
        let mut pauses = Pauses::default();
        for worker in active(ledger) {
            let of_circuit = self.circuit_pauses(worker).next().map(|(_, paused)| paused);
            if self.is_paused(worker) {
                pauses.workers += 1;
            } else {
                let held = ledger.leases_of(&worker.id);
                if ledger.restriction_of(&worker.id).is_none() {
                    pauses.usable_leases += u64::from(worker.capacity).saturating_sub(held);
                }
                pauses.partly += u64::from(of_circuit.is_some());
            }
            match self.pause_of(worker).or(of_circuit) {
                Some(paused) if paused.reason == "given_back" => pauses.has_returned = true,
                Some(paused) if matches!(&*paused.reason, "no_progress" | "order_lost") => {
                    pauses.has_stalled = true;
                }
                Some(paused) if paused.reason == "too_slow" => pauses.is_slow = true,
                Some(_) => pauses.has_failed = true,
                None => {}
            }
        }
        pauses.stalls_tasks = pauses.workers + pauses.partly > 0
            && ledger.waiting_groups().any(|(task, _)| self.stalls(ledger, task));
        pauses
    }

    /// Finds what holds a task up, and removes the estimates that do not hold because of it.
    pub(super) fn correct(
        &self,
        ledger: &Ledger,
        task: &Task,
        forecast: &mut Forecast,
    ) -> Option<Obstacle> {
        if forecast.waiting_for != Some(WaitingFor::FreeWorker) {
            return None;
        }
        let needs = ledger.needs_of_task(task);
        let suited = active(ledger).filter(|worker| needs.suit(worker, &task.circuit));
        let until =
            suited.filter_map(|worker| Some(self.pause_for(worker, &task.circuit)?.until)).min();
        let obstacle = if self.leader_hangs() {
            Some(Obstacle::HangingLeader)
        } else {
            self.stalls(ledger, task).then_some(Obstacle::PausedWorkers { until })
        };
        // A task that waits beside a free slot may need the memory of a paused worker.
        let is_doubtful = until.is_some() && forecast.starts_in_ms == Some(0);
        if obstacle.is_some() || is_doubtful {
            (forecast.starts_in_ms, forecast.ends_in_ms) = (None, None);
        }
        obstacle
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_queue_is_full_when_a_usual_or_a_large_input_does_not_fit() {
        assert!(!lacks_capacity_for_input(0, 0, 1_000));
        assert!(
            !lacks_capacity_for_input(600, 2, 1_000) && lacks_capacity_for_input(900, 3, 1_000)
        );
        assert!(
            !lacks_capacity_for_input(990, 990, 1_000) && lacks_capacity_for_input(991, 991, 1_000)
        );
    }
}
