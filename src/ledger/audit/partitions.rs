//! Keeps the audit record bounded, and finds its entries.
//!
//! A new entry displaces only the oldest one of its own partition. So no tenant displaces an entry
//! of another or of an operator, and deleted tasks do not displace the change of a key.

use crate::audit_record::{AuditEntry, AuditRecord, ObjectKind, Partition, Partitions};
use crate::ids::{TenantId, TenantName, UnixMillis};
use crate::outcome::Effects;
use crate::record::RecordKey;
use crate::state::Ledger;

impl AuditEntry {
    /// The most entries of one tenant about one kind of object.
    pub const KEPT_MAX: usize = 1_000;
    /// With this many entries in all, a partition grows only up to [`Self::KEPT_MIN`].
    pub const CROWDED: usize = 50_000;
    pub const KEPT_MIN: usize = 50;
}

impl Partition {
    fn all_of(tenant: TenantId) -> impl Iterator<Item = Self> {
        let both =
            move |kind| [true, false].map(|is_own| Self { tenant: Some(tenant), kind, is_own });
        ObjectKind::ALL.into_iter().flat_map(both)
    }
}

impl AuditRecord {
    /// The newest entry is never displaced, so no number is used twice.
    pub(super) fn next_number(&self) -> u64 {
        self.entries.last_key_value().map_or(0, |(number, _)| *number).saturating_add(1)
    }

    fn trim(&mut self, partition: Partition, kept: usize, effects: &mut Effects) {
        let Some(numbers) = self.partitions.get_mut(&partition) else { return };
        while numbers.len() > kept
            && let Some(oldest) = numbers.pop_first()
        {
            self.entries.remove(&oldest);
            effects.touched.insert(RecordKey::Audit(oldest));
        }
    }
}

/// Which entries a list has. `None` permits any value.
#[derive(Clone, Debug, Default)]
pub struct AuditFilter {
    pub tenant: Option<TenantId>,
    /// This also finds deleted tenants.
    pub tenant_name: Option<TenantName>,
    pub kind: Option<ObjectKind>,
    /// An object's id or name. A circuit's name without a tag stands for all of its tags.
    pub object: Option<String>,
    pub since: Option<UnixMillis>,
    pub until: Option<UnixMillis>,
}

impl AuditFilter {
    fn admits(&self, AuditEntry { object, at, .. }: &AuditEntry) -> bool {
        let is_called = |name: &str| {
            let untagged = object.id.split(':').next();
            [Some(&*object.id), untagged, object.name.as_deref()].contains(&Some(name))
        };
        self.tenant_name.as_ref().is_none_or(|name| *name == object.tenant_name)
            && self.kind.is_none_or(|kind| kind == object.kind)
            && self.object.as_deref().is_none_or(is_called)
            && self.since.is_none_or(|since| *at >= since)
            && self.until.is_none_or(|until| *at < until)
    }
}

impl Ledger {
    /// The entries with smaller numbers than `before`, newest first.
    #[must_use]
    pub fn audit_entries(
        &self,
        filter: &AuditFilter,
        before: u64,
        limit: usize,
    ) -> Vec<&AuditEntry> {
        let AuditRecord { entries, partitions } = &self.audit;
        let is_wanted = |entry: &&AuditEntry| filter.admits(entry);
        let Some(tenant) = filter.tenant else {
            let all = entries.range(..before).rev().map(|(_, entry)| &**entry);
            return all.filter(is_wanted).take(limit).collect();
        };
        let mut found: Vec<&AuditEntry> = Vec::new();
        for numbers in Partition::all_of(tenant).filter_map(|partition| partitions.get(&partition))
        {
            let own = numbers.range(..before).rev().filter_map(|number| entries.get(number));
            found.extend(own.map(|entry| &**entry).filter(is_wanted).take(limit));
        }
        found.sort_by_key(|entry| std::cmp::Reverse(entry.number));
        found.truncate(limit);
        found
    }

    fn partition_of(&self, entry: &AuditEntry) -> Partition {
        let tenant = Some(entry.object.tenant).filter(|tenant| !self.is_deleted(*tenant));
        let is_own = entry.author.is_some() && !entry.is_from_outside();
        Partition { tenant, kind: entry.object.kind, is_own }
    }

    pub(super) fn add_audit_entry(&mut self, entry: AuditEntry, effects: &mut Effects) {
        let partition = self.partition_of(&entry);
        let numbers = self.audit.partitions.entry(partition).or_default();
        let kept = match self.audit.entries.len() < AuditEntry::CROWDED {
            true => AuditEntry::KEPT_MAX,
            false => numbers.len().max(AuditEntry::KEPT_MIN),
        };
        numbers.insert(entry.number);
        effects.touched.insert(RecordKey::Audit(entry.number));
        self.audit.entries.insert(entry.number, Box::new(entry));
        self.audit.trim(partition, kept, effects);
    }

    /// Operators can still read the entries of a deleted tenant, until those of later deleted
    /// tenants displace them.
    pub(crate) fn repartition_deleted_tenant(&mut self, tenant: TenantId, effects: &mut Effects) {
        for own in Partition::all_of(tenant) {
            let Some(numbers) = self.audit.partitions.remove(&own) else { continue };
            let shared = Partition { tenant: None, ..own };
            self.audit.partitions.entry(shared).or_default().extend(numbers);
            self.audit.trim(shared, AuditEntry::KEPT_MAX, effects);
        }
    }

    fn partitions_of_records(&self) -> Partitions {
        let mut partitions = Partitions::new();
        for entry in self.audit.entries.values() {
            partitions.entry(self.partition_of(entry)).or_default().insert(entry.number);
        }
        partitions
    }

    pub(crate) fn rebuild_partitions(&mut self) {
        self.audit.partitions = self.partitions_of_records();
    }

    pub(crate) fn partitions_are_consistent(&self) -> bool {
        self.audit.partitions == self.partitions_of_records()
            && self.audit.partitions.values().all(|numbers| numbers.len() <= AuditEntry::KEPT_MAX)
    }
}
