//! The tenants that wait for a worker, in the order in which they get one. A round of placement
//! reads only the first few, so its cost does not depend on how many there are.
//!
//! Like the account that it follows (`shares.rs`), this is not replicated state.

use super::ids::TenantId;
use super::index::QueueKey;
use std::collections::{BTreeMap, BTreeSet};

/// A tenant's used time, and its first task. The smallest turn is next.
pub(super) type Turn = (u64, QueueKey, TenantId);

/// The tenants that have ready tasks, and whose quota allows another lease.
#[derive(Clone, Debug, Default)]
pub(super) struct Turns {
    /// As of each tenant's latest change. Its running proofs have used more time since then, so its
    /// real turn may be later, but never earlier.
    order: BTreeSet<Turn>,
    by_tenant: BTreeMap<TenantId, Turn>,
    /// Those that are idle for the first task of one of their queues.
    idle: BTreeSet<TenantId>,
}

impl Turns {
    pub(super) fn in_order(&self) -> std::collections::btree_set::Iter<'_, Turn> {
        self.order.iter()
    }

    pub(super) fn has_idle_tenant(&self) -> bool {
        !self.idle.is_empty()
    }

    /// The tenant's turn, and whether it is idle.
    pub(super) fn get(&self, tenant: TenantId) -> Option<(Turn, bool)> {
        Some((*self.by_tenant.get(&tenant)?, self.idle.contains(&tenant)))
    }

    pub(super) fn set(&mut self, tenant: TenantId, turn: Option<(Turn, bool)>) {
        if let Some(former) = self.by_tenant.remove(&tenant) {
            self.order.remove(&former);
            self.idle.remove(&tenant);
        }
        if let Some((turn, is_idle)) = turn {
            self.order.insert(turn);
            self.by_tenant.insert(tenant, turn);
            self.idle.extend(is_idle.then_some(tenant));
        }
    }
}
