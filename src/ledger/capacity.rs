//! The limits on the open tasks of a tenant and of the cluster.

use super::blob_records::Purpose;
use super::command::NewTask;
use super::ids::{TaskId, TenantId, UnixMillis};
use super::outcome::{LimitedResource, Rejection};
use super::record::Policy;
use super::state::Ledger;

/// Results make room once labels take this much. The rest of their limit is for new tasks.
const LABEL_BYTES_KEPT: u64 = Policy::LABEL_BYTES_MAX / 8 * 7;

/// The size of inputs that are about to be stored, and of those that the ledger does not count
/// because earlier rules stored them in files.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct InputBytes {
    pub of_tenant: u64,
    pub of_all: u64,
}

impl From<u64> for InputBytes {
    /// The size of a tenant's inputs, without any files.
    fn from(bytes: u64) -> Self {
        Self { of_tenant: bytes, of_all: bytes }
    }
}

impl Ledger {
    pub(super) fn check_capacity_for(&self, all: &[&NewTask]) -> Result<(), Rejection> {
        let Some(tenant) = all.first().map(|new| new.tenant) else { return Ok(()) };
        let inputs: u64 = all.iter().map(|new| new.sealed_input.len() as u64).sum();
        self.check_capacity(tenant, all.len() as u64, inputs.into())?;
        let more: u64 = all.iter().map(|new| new.options.labels.bytes()).sum();
        if more == 0 {
            return Ok(());
        }
        let used = |bytes: u64| bytes.saturating_add(more);
        let total = used(self.index.label_bytes.values().sum());
        let of_tenant = used(self.index.label_bytes.get(&tenant).copied().unwrap_or(0));
        let limit = Policy::LABEL_BYTES_MAX;
        if total > limit && !self.is_within_share(of_tenant, limit) {
            return Err(Rejection::LimitReached { what: LimitedResource::LabelBytes, limit });
        }
        Ok(())
    }

    /// The result that must make room for the labels of new tasks. It belongs to the tenant whose
    /// labels take the most memory.
    pub(super) fn surplus_of_labels(&self) -> Option<(UnixMillis, TaskId)> {
        let bytes = &self.index.label_bytes;
        if !self.rules.makes_space_for_labels() || bytes.values().sum::<u64>() <= LABEL_BYTES_KEPT {
            return None;
        }
        let (tenant, _) = bytes.iter().max_by_key(|(_, bytes)| **bytes)?;
        self.index.results.by_tenant.get(tenant)?.first().copied()
    }

    /// Checks the limits for more tasks of a tenant with inputs of this size in total.
    ///
    /// A tenant that uses less than its share is accepted even if the other tenants have reached
    /// the limits of the cluster. So these limits can be exceeded, but never by more than double.
    ///
    /// # Errors
    /// Names the limit that is reached.
    pub fn check_capacity(
        &self,
        tenant: TenantId,
        tasks: u64,
        inputs: InputBytes,
    ) -> Result<(), Rejection> {
        self.check_quota(tenant, tasks, inputs.of_tenant)?;
        let policy = &self.meta.policy;
        let usage = self.usage(tenant);
        // All tasks but the last. A share is for a tenant that has not reached it yet.
        let before_last = |open: u64| open.saturating_add(tasks.saturating_sub(1));
        if before_last(self.index.open_tasks) >= policy.open_tasks_max
            && !self.is_within_share(before_last(usage.open_tasks), policy.open_tasks_max)
        {
            return Err(Rejection::LimitReached {
                what: LimitedResource::OpenTasks,
                limit: policy.open_tasks_max,
            });
        }
        self.check_backlog()?;
        self.check_unread(tenant)?;
        self.check_results(tenant)?;
        let in_blobs = self.blobs.total(Purpose::Input, tenant).whole_bytes;
        let bytes_of_tenant =
            usage.input_bytes.saturating_add(in_blobs).saturating_add(inputs.of_tenant);
        if self.queued_input_bytes().saturating_add(inputs.of_all) > policy.open_input_bytes_max
            && !self.is_within_share(bytes_of_tenant, policy.open_input_bytes_max)
        {
            return Err(Rejection::LimitReached {
                what: LimitedResource::OpenInputBytes,
                limit: policy.open_input_bytes_max,
            });
        }
        Ok(())
    }

    /// The size of the inputs that [`Policy::open_input_bytes_max`] limits, in the log and in
    /// blobs.
    #[must_use]
    pub fn queued_input_bytes(&self) -> u64 {
        let in_blobs = self.blobs.totals(Purpose::Input).map(|(_, total)| total.whole_bytes);
        in_blobs.fold(self.index.open_input_bytes, u64::saturating_add)
    }
}
