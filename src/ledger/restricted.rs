//! Which workers may get a tenant's work. A *restricted* worker gets only what it names, and a
//! tenant with *dedicated* workers gets only those that name it. All other workers are *shared*.

use super::blob_records::BlobRecord;
use super::command::RestrictedWorker;
use super::digest::Digest;
use super::ids::{CircuitId, TenantId, TenantName, WorkerId};
use super::outcome::{Decision, Effects, Rejection};
use super::record::{RecordKey, Worker, WorkerRestriction, WorkerState};
use super::restriction::Restriction;
use super::shares::Side;
use super::state::Ledger;
use super::task::Task;
use std::collections::{BTreeMap, BTreeSet};

impl WorkerRestriction {
    fn admits(&self, tenant: TenantId, is_dedicated: bool, circuit: &CircuitId) -> bool {
        let name = self.tenants.get(&tenant);
        name.is_some_and(|name| self.restriction.allows_by_name(name, circuit))
            || !is_dedicated && self.restriction.allows_for_all(circuit)
    }

    /// Ties a name to its tenant, unless it stands for another one already.
    fn bind(&mut self, tenant: TenantId, name: &TenantName) -> bool {
        let is_new = self.restriction.named_tenants().any(|named| named == name)
            && !self.tenants.values().any(|bound| bound == name);
        self.tenants.extend(is_new.then(|| (tenant, name.clone())));
        is_new
    }
}

/// Which workers one tenant may use.
#[derive(Clone, Copy, Debug)]
pub(super) struct Access<'a> {
    restrictions: &'a BTreeMap<WorkerId, WorkerRestriction>,
    tenant: TenantId,
    pub(super) is_dedicated: bool,
}

impl Access<'_> {
    pub(super) fn admits(self, worker: &WorkerId, circuit: &CircuitId) -> bool {
        match self.restrictions.get(worker) {
            Some(own) => own.admits(self.tenant, self.is_dedicated, circuit),
            None => !self.is_dedicated,
        }
    }
}

impl Ledger {
    /// Registers a worker's process, and replaces the restriction of its predecessor.
    pub(super) fn register_process(
        &mut self,
        worker: Worker,
        restricted: Option<&RestrictedWorker>,
        effects: &mut Effects,
    ) -> Decision {
        let id = worker.id.clone();
        let wanted = restricted.map(|restricted| &restricted.restriction);
        let is_same = self.workers.get(&id).is_some_and(|known| known.session == worker.session);
        let is_malformed = |restriction: &Restriction| {
            restriction.is_empty()
                || restriction.tenants.len().max(restriction.circuits.len())
                    > Restriction::NAMES_MAX
        };
        if wanted.is_some_and(is_malformed) {
            return Err(Rejection::Malformed("a restriction has 1 to 64 names of a kind".into()));
        }
        if is_same && self.restrictions.get(&id).map(|known| &known.restriction) != wanted {
            return Err(Rejection::Malformed("a process cannot change its restriction".into()));
        }
        let reply = self.register_worker(worker, effects)?;
        if is_same {
            return Ok(reply);
        }
        self.forget_restriction(&id, effects);
        if let Some(RestrictedWorker { restriction, memory_bytes, .. }) = restricted {
            let mut record = WorkerRestriction {
                worker: id.clone(),
                restriction: restriction.clone(),
                tenants: BTreeMap::new(),
                memory_bytes: *memory_bytes,
            };
            let named = restriction.named_tenants();
            for tenant in named.filter_map(|name| self.tenant_named(name.as_str())) {
                record.bind(tenant.id, &tenant.name);
            }
            self.restrictions.insert(id.clone(), record);
            effects.touched.insert(RecordKey::WorkerRestriction(id));
        }
        Ok(reply)
    }

    pub(super) fn forget_restriction(&mut self, id: &WorkerId, effects: &mut Effects) {
        if self.restrictions.remove(id).is_some() {
            effects.touched.insert(RecordKey::WorkerRestriction(id.clone()));
        }
    }

    /// Gives a new tenant the workers that have waited for its name.
    pub(super) fn bind_workers(&mut self, id: TenantId, name: &TenantName, effects: &mut Effects) {
        for record in self.restrictions.values_mut() {
            if record.bind(id, name) {
                effects.touched.insert(RecordKey::WorkerRestriction(record.worker.clone()));
            }
        }
    }

    /// Takes the tenant's tasks and preparations from the workers that may no longer have them.
    pub(super) fn recall_from_others(&mut self, tenant: TenantId, effects: &mut Effects) {
        let leased = self.leases().filter_map(|(id, _)| self.task(id));
        let tasks = leased.filter(|task| task.tenant == tenant && self.is_misplaced(task));
        for id in tasks.map(|task| task.id).collect::<Vec<_>>() {
            self.take_back(id, effects);
        }
        let holders = self.preparations().filter_map(|preparation| {
            let (worker, session) = preparation.holder()?;
            let may_stay = self.may_prepare(worker, &preparation.job.circuit);
            (!may_stay).then(|| (worker.clone(), session))
        });
        for (worker, session) in holders.collect::<Vec<_>>() {
            self.return_preparation((&worker, session), effects);
        }
    }

    /// Whether the task is leased to a worker that may not have it.
    fn is_misplaced(&self, task: &Task) -> bool {
        let access = self.access(task.tenant);
        task.lease().is_some_and(|lease| !access.admits(&lease.worker, &task.circuit))
    }

    pub(super) fn access(&self, tenant: TenantId) -> Access<'_> {
        Access { restrictions: &self.restrictions, tenant, is_dedicated: self.is_dedicated(tenant) }
    }

    pub(super) fn side_of(&self, worker: &WorkerId) -> Side {
        if self.restrictions.contains_key(worker) { Side::Restricted } else { Side::Shared }
    }

    /// `None` for a shared worker.
    #[must_use]
    pub fn restriction_of(&self, worker: &WorkerId) -> Option<&WorkerRestriction> {
        self.restrictions.get(worker)
    }

    /// The tenant's name, if the worker needs it to check its own restriction.
    #[must_use]
    pub fn name_for(&self, worker: &WorkerId, tenant: TenantId) -> Option<TenantName> {
        self.restrictions.get(worker)?;
        self.tenant(tenant).map(|tenant| tenant.name)
    }

    /// The active workers that are restricted.
    pub fn restricted_workers(&self) -> impl Iterator<Item = (&Worker, &WorkerRestriction)> {
        let all = self.restrictions.values();
        let all = all.filter_map(|record| Some((self.workers.get(&record.worker)?, record)));
        all.filter(|(worker, _)| worker.state == WorkerState::Active)
    }

    /// Whether the worker may prepare the circuit's key.
    #[must_use]
    pub fn may_prepare(&self, worker: &WorkerId, circuit: &CircuitId) -> bool {
        self.access(circuit.tenant()).admits(worker, circuit)
    }

    /// Whether a worker may have the tenant's work on the circuit. A shared one has no `record`.
    #[must_use]
    pub fn may_have(
        &self,
        record: Option<&WorkerRestriction>,
        tenant: TenantId,
        circuit: &CircuitId,
    ) -> bool {
        let is_dedicated = self.is_dedicated(tenant);
        record.map_or(!is_dedicated, |record| record.admits(tenant, is_dedicated, circuit))
    }

    /// Whether a worker may fetch a blob. A shared one has no `record`. Every worker may have the
    /// files of built-in circuits.
    #[must_use]
    pub fn may_fetch(
        &self,
        record: Option<&WorkerRestriction>,
        digest: Digest,
        is_built_in: &dyn Fn(&CircuitId) -> bool,
    ) -> bool {
        if record.is_none() && self.dedicated_tenants().next().is_none() {
            return true;
        }
        let may_load = |id: &CircuitId| is_built_in(id) || self.may_have(record, id.tenant(), id);
        let of_circuits = self.circuit_blobs(None).filter(|blob| blob.id.digest == digest);
        let others = self.blobs.records().filter_map(|blob| match blob {
            BlobRecord::Input(input) if input.blob.key.digest == digest => {
                Some(self.may_have(record, input.blob.key.tenant, &input.circuit))
            }
            BlobRecord::Staged(staged) if staged.blob.key.digest == digest => {
                Some(record.is_none() && !self.is_dedicated(staged.blob.key.tenant))
            }
            BlobRecord::Preparation(preparation) if preparation.points() == Some(digest) => {
                Some(may_load(&preparation.job.circuit))
            }
            _ => None,
        });
        let mut uses = of_circuits.map(|blob| may_load(blob.circuit)).chain(others).peekable();
        // A replaced key has no owner any more.
        if uses.peek().is_none() { record.is_none() } else { uses.any(|is_allowed| is_allowed) }
    }

    /// The tenants whose tasks may have other workers than everybody's.
    pub(super) fn tenants_apart(&self) -> BTreeSet<TenantId> {
        let named = self.restrictions.values().flat_map(|record| record.tenants.keys().copied());
        named.chain(self.dedicated_tenants()).collect()
    }

    /// The tenants that the worker names, and those that wait for a circuit that it proves for all.
    pub(super) fn clients_of(&self, worker: &WorkerId) -> impl Iterator<Item = TenantId> {
        self.restrictions.get(worker).into_iter().flat_map(|record| {
            let queues = record.restriction.names_for_all().flat_map(|name| {
                let from = self.index.ready.range(name..);
                from.take_while(|(id, _)| id.as_str().starts_with(name.as_str()))
            });
            let waiting = queues.flat_map(|(_, sets)| sets.keys().map(|(tenant, _)| *tenant));
            record.tenants.keys().copied().chain(waiting)
        })
    }

    /// Describes a contradiction between the restrictions and the rest, if there is one.
    pub(super) fn restriction_problem(&self) -> Option<&'static str> {
        let has_owner = |id| self.tenant(id).is_some() || self.deleted_tenants.contains_key(&id);
        if !self.restrictions.keys().all(|id| self.workers.contains_key(id))
            || !self.tenant_settings.keys().copied().all(has_owner)
        {
            return Some("a restriction or a tenant's settings have no owner");
        }
        let mut leased = self.leases().filter_map(|(id, _)| self.task(id));
        leased
            .any(|task| self.is_misplaced(task))
            .then_some("a task is leased against a restriction")
    }
}
