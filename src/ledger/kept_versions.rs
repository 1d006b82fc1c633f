//! The replaced versions whose files and keys stay, so that their circuit can go back to them.
//!
//! They count against their tenant's quota, but yield to whatever else it stores. So they never
//! cause a refusal, and need no manual deletion.

use super::blob_records::{KeyReport, PreparationState};
use super::command::{BlobCommand, Command, PreparationCommand};
use super::digest::Digest;
use super::ids::{CircuitId, TenantId, owned_by};
use super::outcome::Effects;
use super::record::{Circuit, Gone, KeptVersion, RecordKey, Revision, RevisionState};
use super::state::Ledger;
use std::collections::{BTreeMap, BTreeSet};

/// The most memory for the descriptions and verifying keys of all kept versions, in bytes.
const KEPT_BYTES_MAX: u64 = 64 << 20;

impl KeptVersion {
    /// The most that one circuit keeps.
    pub const PER_CIRCUIT_MAX: usize = 3;

    /// The digests of its files and its key.
    pub fn digests(&self) -> impl Iterator<Item = Digest> {
        self.circuit.files().map(|file| file.digest).chain([self.key.proving_key])
    }
}

impl Revision {
    #[must_use]
    pub fn kept(&self) -> Option<&KeptVersion> {
        match &self.state {
            RevisionState::Kept(kept) => Some(kept),
            RevisionState::Current | RevisionState::Gone(..) => None,
        }
    }

    /// Lets a kept version release its files and its key.
    fn give_up(&mut self, why: Gone, effects: &mut Effects) {
        if let Some(kept) = self.kept() {
            self.state = RevisionState::Gone(kept.key.label(), why);
            effects.touched.insert(RecordKey::Revision(self.circuit.clone(), self.number));
        }
    }
}

impl Ledger {
    pub fn kept_versions(&self) -> impl Iterator<Item = &KeptVersion> {
        self.kept_versions_of(None)
    }

    /// Those of one tenant, or of all.
    pub(super) fn kept_versions_of(
        &self,
        tenant: Option<TenantId>,
    ) -> impl Iterator<Item = &KeptVersion> {
        let revisions = owned_by(&self.revisions, tenant).flat_map(|(_, all)| all.values());
        revisions.filter_map(Revision::kept)
    }

    /// What stays of the current version when it is replaced. `None` if it has no key.
    pub(super) fn state_after_replacement(&self, id: &CircuitId) -> Option<RevisionState> {
        let key = self.circuits.get(id)?;
        if self.is_withdrawn(key) {
            return Some(RevisionState::Gone(key.label(), Gone::Withdrawn));
        }
        if self.check_not_lost(id).is_err() {
            return Some(RevisionState::Gone(key.label(), Gone::Lost));
        }
        let preparation = self.preparation(id);
        let preparation = preparation.filter(|known| known.state != PreparationState::Failed);
        Some(RevisionState::Kept(Box::new(KeptVersion {
            circuit: self.user_circuits.get(id)?.clone(),
            key: key.clone(),
            report: self.key_report(key).cloned(),
            needs_known_inputs: self.needs_known_inputs(id),
            preparation: preparation.cloned(),
        })))
    }

    pub(super) fn give_up_kept(
        &mut self,
        is_meant: &dyn Fn(&KeptVersion) -> bool,
        why: Gone,
        effects: &mut Effects,
    ) {
        let all = self.revisions.values_mut().flat_map(BTreeMap::values_mut);
        for revision in all.filter(|revision| revision.kept().is_some_and(is_meant)) {
            revision.give_up(why, effects);
        }
    }

    fn displace(&mut self, (id, number): (CircuitId, u64), effects: &mut Effects) {
        if let Some(revision) = self.revisions.get_mut(&id).and_then(|all| all.get_mut(&number)) {
            revision.give_up(Gone::Displaced, effects);
        }
    }

    /// Applies the limits on kept versions, after a circuit has got one more.
    pub(super) fn bound_kept(&mut self, id: &CircuitId, effects: &mut Effects) {
        let kept = self.revisions_of(id).filter(|revision| revision.kept().is_some());
        let excess = kept.skip(KeptVersion::PER_CIRCUIT_MAX).map(|revision| revision.number);
        for number in excess.collect::<Vec<_>>() {
            self.displace((id.clone(), number), effects);
        }
        while let Some(next) =
            self.tenant_with_excess().and_then(|tenant| self.least_useful(tenant, &|_| true))
        {
            self.displace(next, effects);
        }
    }

    /// The tenant whose kept versions take the most memory, if all together take too much.
    fn tenant_with_excess(&self) -> Option<TenantId> {
        let mut bytes = BTreeMap::<TenantId, u64>::new();
        for KeptVersion { circuit, key, .. } in self.kept_versions() {
            let own = circuit.details.len() + key.verifying_key_bytes.len();
            *bytes.entry(circuit.id.tenant()).or_default() += own as u64;
        }
        let is_full = bytes.values().sum::<u64>() > KEPT_BYTES_MAX;
        let (tenant, _) = bytes.into_iter().max_by_key(|(_, bytes)| *bytes)?;
        is_full.then_some(tenant)
    }

    /// Of the tenant's kept versions, the one that is the most steps back, and then the oldest.
    fn least_useful(
        &self,
        tenant: TenantId,
        helps: &dyn Fn(&KeptVersion) -> bool,
    ) -> Option<(CircuitId, u64)> {
        let own = owned_by(&self.revisions, Some(tenant));
        let all = own.flat_map(|(id, _)| self.revisions_of(id).enumerate());
        let kept = all.filter(|(_, revision)| revision.kept().is_some_and(helps));
        let (_, last) = kept.max_by_key(|(steps, old)| (*steps, std::cmp::Reverse(old.at)))?;
        Some((last.circuit.clone(), last.number))
    }

    /// Releases kept versions while a command's tenant stores more than its quota.
    pub(super) fn yield_to(&mut self, command: &Command, effects: &mut Effects) {
        let Some(tenant) = storing_tenant(command) else { return };
        let quota = self.tenants.get(&tenant).and_then(|tenant| tenant.quota.stored_bytes_max);
        let Some(quota) = quota else { return };
        if self.kept_versions_of(Some(tenant)).next().is_none()
            || self.stored_bytes(tenant) <= quota
        {
            return;
        }
        let used: BTreeSet<Digest> =
            self.blobs_in_use(Some(tenant)).map(|blob| blob.id.digest).collect();
        let takes_space = |kept: &KeptVersion| kept.digests().any(|file| !used.contains(&file));
        while self.stored_bytes(tenant) > quota
            && let Some(next) = self.least_useful(tenant, &takes_space)
        {
            self.displace(next, effects);
        }
        self.forget_unused_blobs(effects);
    }

    /// Gives kept keys the weaker origin that a check has found. No check reaches them any more,
    /// and going back must not undo one.
    pub(super) fn lower_kept(
        &mut self,
        is_meant: &dyn Fn(&Circuit) -> bool,
        origin: &str,
        remark: Option<&str>,
        effects: &mut Effects,
    ) {
        for revision in self.revisions.values_mut().flat_map(BTreeMap::values_mut) {
            if let RevisionState::Kept(kept) = &mut revision.state
                && is_meant(&kept.key)
                && ![Circuit::DEV, origin].contains(&&*kept.key.key_origin)
            {
                kept.key.key_origin = origin.into();
                let remark = remark.map(Box::from);
                kept.report = kept.report.take().map(|report| KeyReport { remark, ..report });
                effects
                    .touched
                    .insert(RecordKey::Revision(revision.circuit.clone(), revision.number));
            }
        }
    }
}

/// The tenant that may store more after the command.
fn storing_tenant(command: &Command) -> Option<TenantId> {
    match command {
        Command::Submit(groups) => Some(groups.first()?.first()?.tenant),
        Command::Blob(command) => match &**command {
            BlobCommand::Stage { blob, .. } => Some(blob.key.tenant),
            BlobCommand::Prepare(PreparationCommand::Request { job, .. }) => {
                Some(job.circuit.tenant())
            }
            _ => None,
        },
        _ => command.changed_circuit().map(CircuitId::tenant),
    }
}
