//! How far back the ledger has all finished tasks of a tenant.

use super::ids::{TenantId, UnixMillis};
use super::state::Ledger;
use super::task::Task;

impl Ledger {
    /// A time after which no deleted task of the tenant ended. `None` if none was deleted.
    ///
    /// The ledger remembers only the place of the last deleted task in the order of changes. The
    /// time of the tenant's next change is an upper bound for its end.
    #[must_use]
    pub fn deleted_until(&self, tenant: TenantId) -> Option<UnixMillis> {
        let next = self.history.since(tenant, self.history.forgotten(tenant)?).next();
        Some(next.and_then(|(_, id)| self.task(id)).map_or(self.meta.now, Task::changed_at))
    }
}
