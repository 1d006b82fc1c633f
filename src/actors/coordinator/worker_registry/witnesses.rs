//! The witnesses that the leader's checks have computed, until the workers of their tasks get them.
//!
//! They only save time, so any of them may be dropped: a worker that gets none computes it. They
//! exist only in this memory, and are wiped when they are dropped.

use super::{FetchWitness, LeadersWitness};
use crate::coordinator::circuits::replaces_generator;
use crate::runtime::{QuotaOwner, Share, Shares};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};
use zkpnet_base::telemetry::memory;
use zkpnet_circom::Witness;
use zkpnet_ledger::{Ledger, Task, TaskId, TenantId};

/// The most that a lone tenant's witnesses take. As much again is there for the others.
const TENANT_BYTES_MAX: u64 = 256 << 20;
/// On a small machine, that is at most one part in so many of its memory.
const MEMORY_PARTS: u64 = 16;
/// The least that a witness counts for, which bounds their number.
const COUNTED_BYTES_MIN: usize = 32 << 10;
/// How long a witness waits for its worker.
const AGE_MAX: Duration = Duration::from_secs(600);
/// A longer witness would delay the orders behind it, so its worker fetches it.
const ATTACHED_BYTES_MAX: usize = 256 << 10;

/// A witness, which counts against its tenant's memory until this is dropped.
pub struct HeldWitness {
    pub witness: Arc<Witness>,
    _memory: Share,
    since: Instant,
    /// Before this is set, the ledger may not know the task yet.
    is_accepted: bool,
}

/// Clones share their state.
#[derive(Clone)]
pub(crate) struct Witnesses {
    held: Arc<Mutex<BTreeMap<TaskId, HeldWitness>>>,
    memory: Shares,
}

/// The witness of a task that is being submitted. Dropping this wipes the witness, unless the task
/// was accepted.
pub(crate) struct PendingWitness {
    witnesses: Witnesses,
    task: TaskId,
}

impl PendingWitness {
    pub(crate) fn keep_if_among(self, accepted: &[TaskId]) {
        if let Some(held) = self.witnesses.held.lock().get_mut(&self.task) {
            held.is_accepted = accepted.contains(&self.task);
        }
    }
}

impl Drop for PendingWitness {
    fn drop(&mut self) {
        self.witnesses.take_if(self.task, |held| !held.is_accepted);
    }
}

impl Witnesses {
    pub(super) fn new() -> Self {
        let size = memory().map_or(u64::MAX, |memory| memory.size_bytes);
        Self::with_tenant_bytes(TENANT_BYTES_MAX.min(size / MEMORY_PARTS) as usize)
    }

    fn with_tenant_bytes(bytes: usize) -> Self {
        Self { held: Arc::default(), memory: Shares::with_reserve(bytes) }
    }

    /// `None` if the tenant has no room. Its earlier witnesses stay, because they are needed first.
    pub(crate) fn hold(
        &self,
        tenant: TenantId,
        task: TaskId,
        witness: Witness,
    ) -> Option<PendingWitness> {
        let mut memory = self.memory.empty(QuotaOwner::Tenant(tenant));
        memory.grow_to(size_of_val(witness.values()).max(COUNTED_BYTES_MIN)).ok()?;
        let held = HeldWitness {
            witness: Arc::new(witness),
            _memory: memory,
            since: Instant::now(),
            is_accepted: false,
        };
        self.held.lock().insert(task, held);
        Some(PendingWitness { witnesses: self.clone(), task })
    }

    /// What the order of a leased task says about its witness.
    pub(super) fn offer(&self, ledger: &Ledger, task: &Task) -> Option<LeadersWitness> {
        let is_held = self.held.lock().contains_key(&task.id);
        // The operator has chosen the program, and the blame for a failure assumes that it has run.
        if !is_held || replaces_generator(ledger, task, &task.lease()?.worker) {
            return None;
        }
        let is_short =
            |held: &HeldWitness| size_of_val(held.witness.values()) <= ATTACHED_BYTES_MAX;
        let short = self.take_if(task.id, is_short);
        Some(short.map_or(LeadersWitness::OnRequest, |held| LeadersWitness::Attached(held.witness)))
    }

    /// Gives a witness away, if the request comes from the process that holds the task's lease.
    pub(super) fn give(&self, ledger: &Ledger, request: &FetchWitness) -> Option<HeldWitness> {
        let lease = ledger.task(request.task)?.lease()?;
        let worker = ledger.worker(&request.worker)?;
        let is_holder = lease.attempt == request.attempt
            && lease.worker == worker.id
            && lease.incarnation == worker.incarnation
            && worker.session == request.session;
        self.take_if(request.task, |_| is_holder)
    }

    /// Removes the witnesses that are too old, or that no worker will get. The caller drops them.
    pub(super) fn remove_unneeded(
        &self,
        is_leading: bool,
        is_open: impl Fn(TaskId) -> bool,
        now: Instant,
    ) -> Vec<HeldWitness> {
        let is_needed = |task: &TaskId, held: &HeldWitness| {
            is_leading && now - held.since < AGE_MAX && (!held.is_accepted || is_open(*task))
        };
        let mut all = self.held.lock();
        all.extract_if(.., |task, held| !is_needed(task, held)).map(|(_, held)| held).collect()
    }

    /// The result is dropped outside the lock, because wiping takes time.
    fn take_if(&self, task: TaskId, may: impl FnOnce(&HeldWitness) -> bool) -> Option<HeldWitness> {
        let mut all = self.held.lock();
        all.get(&task).is_some_and(may).then(|| all.remove(&task))?
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use zkpnet_circom::Curve;

    fn task(number: u128) -> TaskId {
        TaskId(uuid::Uuid::from_u128(number))
    }

    fn hold(witnesses: &Witnesses, tenant: u64, number: u128) -> Option<PendingWitness> {
        let one = std::array::from_fn(|position| u8::from(position == 0));
        let witness = Witness::new(Curve::Bn254, vec![one]).unwrap();
        witnesses.hold(TenantId(tenant), task(number), witness)
    }

    fn held(witnesses: &Witnesses) -> Vec<u128> {
        witnesses.held.lock().keys().map(|task| task.0.as_u128()).collect()
    }

    #[test]
    fn a_tenant_has_limited_room_which_tasks_that_are_not_accepted_give_back() {
        let witnesses = Witnesses::with_tenant_bytes(3 * COUNTED_BYTES_MIN);
        let [accepted, repeated, refused] =
            [1, 2, 3].map(|task| hold(&witnesses, 1, task).unwrap());
        assert!(hold(&witnesses, 1, 4).is_none());
        assert!(hold(&witnesses, 2, 5).is_some(), "another tenant has room");
        accepted.keep_if_among(&[task(1)]);
        repeated.keep_if_among(&[task(1)]);
        drop(refused);
        assert_eq!(held(&witnesses), [1]);
        assert!(hold(&witnesses, 1, 4).is_some());
    }

    #[test]
    fn a_witness_goes_with_its_task_its_age_or_the_leadership() {
        let witnesses = Witnesses::with_tenant_bytes(1 << 20);
        for number in [1, 2] {
            hold(&witnesses, 1, number).unwrap().keep_if_among(&[task(number)]);
        }
        let _being_submitted = hold(&witnesses, 1, 3);
        witnesses.remove_unneeded(true, |open| open == task(1), Instant::now());
        assert_eq!(held(&witnesses), [1, 3]);
        assert_eq!(witnesses.remove_unneeded(true, |_| true, Instant::now() + AGE_MAX).len(), 2);
        let _being_submitted = hold(&witnesses, 1, 4);
        assert_eq!(witnesses.remove_unneeded(false, |_| true, Instant::now()).len(), 1);
    }
}
