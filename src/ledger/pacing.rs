//! Keeps each circuit's [`Pace`] up to date while the log is applied, and picks the one that
//! applies to a worker.

use super::candidates::FleetMember;
use super::command::{AttemptReport, Reported};
use super::ids::{CircuitId, TaskId, WorkerId};
use super::pace::{CircuitPaces, Pace};
use super::record::{Policy, WorkerState};
use super::state::Ledger;
use super::task::Task;

/// How many finished tasks a restart examines.
const EXAMINED_MAX: usize = 2_000;

impl Ledger {
    pub(super) fn paces_of(&self, circuit: &CircuitId) -> Option<&CircuitPaces> {
        let key = self.circuits.get(circuit)?.verifying_key;
        self.paces.0.get(circuit).filter(|paces| paces.key == key)
    }

    /// What is known about the proofs of the circuit's current version, on all workers.
    #[must_use]
    pub fn pace(&self, circuit: &CircuitId) -> Option<&Pace> {
        Some(&self.paces_of(circuit)?.all)
    }

    /// The pace that a task can expect on this worker, or else on the faster kind of worker.
    pub(super) fn expected_pace(
        &self,
        circuit: &CircuitId,
        worker: Option<&FleetMember>,
    ) -> Option<&Pace> {
        let CircuitPaces { all, on_cpu, on_gpu, gpu_workers, .. } = self.paces_of(circuit)?;
        let is_active = |id: &WorkerId| {
            self.workers.get(id).is_some_and(|worker| worker.state == WorkerState::Active)
        };
        let has_gpu = worker.map_or_else(|| gpu_workers.iter().any(is_active), |own| own.has_gpu);
        Some(match (on_cpu.usual(), on_gpu.usual().filter(|_| has_gpu)) {
            (Some(cpu_ms), Some(gpu_ms)) if cpu_ms <= gpu_ms => on_cpu,
            (_, Some(_)) => on_gpu,
            (Some(_), None) => on_cpu,
            // Attempts that were cut short tell more than the proofs of another kind of worker.
            (None, None) if on_cpu.cut_ms > 0 => on_cpu,
            (None, None) => all,
        })
    }

    /// How long a proof of the circuit usually takes. `None` before the first one.
    #[must_use]
    pub fn usual_proof_ms(&self, circuit: &CircuitId) -> Option<u64> {
        self.pace(circuit)?.usual()
    }

    /// The same on workers that prove it as this one did last time: on a GPU, or else on the CPU.
    #[must_use]
    pub fn usual_proof_ms_on(&self, circuit: &CircuitId, worker: &WorkerId) -> Option<u64> {
        let paces = self.paces_of(circuit)?;
        if paces.gpu_workers.contains(worker) { paces.on_gpu.usual() } else { paces.on_cpu.usual() }
    }

    /// Takes in a task that was just leased, or has just ended.
    pub(super) fn note_pace(&mut self, id: TaskId) {
        let Some(circuit) = self.prepare_paces(id) else { return };
        if let Some((paces, task)) = self.paces.0.get_mut(&circuit).zip(self.tasks.get(&id)) {
            paces.note(task);
        }
    }

    /// Takes in where an attempt ran. This must precede the end of its task.
    pub(super) fn note_device(&mut self, report: &AttemptReport) {
        let is_on_gpu = report.resource_usage.gpu_us > 0;
        if is_on_gpu || matches!(report.end, Reported::Proof(_)) {
            self.note_worker(report.task, &report.worker, is_on_gpu);
        }
    }

    fn note_worker(&mut self, id: TaskId, worker: &WorkerId, is_on_gpu: bool) {
        let Some(circuit) = self.prepare_paces(id) else { return };
        let Some(CircuitPaces { gpu_workers, .. }) = self.paces.0.get_mut(&circuit) else { return };
        if !is_on_gpu {
            gpu_workers.remove(worker);
        } else if !gpu_workers.contains(worker) {
            // Workers come and go, so their names have no bound.
            gpu_workers.retain(|known| self.workers.contains_key(known));
            gpu_workers.insert(worker.clone());
        }
    }

    /// Makes sure that the task's circuit has paces, and names it. `None` if the task is not of its
    /// current version.
    fn prepare_paces(&mut self, id: TaskId) -> Option<CircuitId> {
        let task = self.tasks.get(&id)?;
        let key = self.circuits.get(&task.circuit)?.verifying_key;
        self.key_of(task).filter(|own| own.verifying_key == key)?;
        let all = &mut self.paces.0;
        if all.get(&task.circuit).is_none_or(|paces| paces.key != key) {
            // Circuits can be removed, so their names have no bound.
            if all.len() > 2 * Policy::CIRCUITS_MAX {
                all.retain(|circuit, _| self.circuits.contains_key(circuit));
            }
            all.insert(task.circuit.clone(), CircuitPaces::new(key));
        }
        Some(task.circuit.clone())
    }

    pub(super) fn restore_paces(&mut self) {
        let recent = self.index.finished.iter().rev().take(EXAMINED_MAX);
        let recent: Vec<TaskId> = recent.map(|(_, id)| *id).collect();
        for id in recent.into_iter().rev() {
            let task = self.task(id).filter(|task| task.steps.is_some());
            if let Some((task, attempt)) = task.zip(task.and_then(Task::deciding_attempt)) {
                self.note_worker(id, &attempt.worker.clone(), task.gpu_us > 0);
            }
            self.note_pace(id);
        }
    }
}
