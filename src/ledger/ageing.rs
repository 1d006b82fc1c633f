//! The finished task that reaches its age next. Tenants with the same retention share one order, so
//! finding it takes no longer with many tenants.

use super::ids::{TaskId, TenantId, UnixMillis};
use super::record::Retention;
use std::collections::{BTreeMap, BTreeSet};

type Ended = (UnixMillis, TaskId);

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Ageing {
    /// Only those that differ from the cluster's.
    retentions: BTreeMap<TenantId, Retention>,
    oldest: BTreeMap<TenantId, Ended>,
    /// The values of `oldest`.
    by_retention: BTreeMap<Retention, BTreeSet<Ended>>,
}

impl Ageing {
    pub(super) fn set_retention(&mut self, tenant: TenantId, retention: Retention) {
        let oldest = self.oldest.get(&tenant).copied();
        self.set_oldest(tenant, None);
        if retention == Retention::default() {
            self.retentions.remove(&tenant);
        } else {
            self.retentions.insert(tenant, retention);
        }
        self.set_oldest(tenant, oldest);
    }

    pub(super) fn set_oldest(&mut self, tenant: TenantId, oldest: Option<Ended>) {
        if self.oldest.get(&tenant).copied() == oldest {
            return;
        }
        let retention = self.retentions.get(&tenant).copied().unwrap_or_default();
        let order = self.by_retention.entry(retention).or_default();
        if let Some(former) = self.oldest.remove(&tenant) {
            order.remove(&former);
        }
        order.extend(oldest);
        self.oldest.extend(oldest.map(|oldest| (tenant, oldest)));
        if order.is_empty() {
            self.by_retention.remove(&retention);
        }
    }

    /// The oldest task under each retention.
    pub(super) fn firsts(&self) -> impl Iterator<Item = (Retention, Ended)> {
        self.by_retention.iter().filter_map(|(own, order)| Some((*own, *order.first()?)))
    }

    /// Whether some tenant has a retention of its own.
    pub(super) fn has_exceptions(&self) -> bool {
        !self.retentions.is_empty()
    }
}
