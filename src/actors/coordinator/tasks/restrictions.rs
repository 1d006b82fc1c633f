//! What an operator sees of a worker's restriction.

use std::collections::BTreeSet;
use zkpnet_ledger::{Ledger, Restriction, TenantName, Worker};

#[derive(Clone, Debug)]
pub struct RestrictionView {
    pub restriction: Restriction,
    /// The names that no tenant has had since the worker's start, or whose tenant was deleted.
    pub missing_tenants: BTreeSet<TenantName>,
}

pub(super) fn restriction_view(ledger: &Ledger, worker: &Worker) -> Option<RestrictionView> {
    let record = ledger.restriction_of(&worker.id)?;
    let mut missing_tenants: BTreeSet<_> = record.restriction.named_tenants().cloned().collect();
    for (_, name) in record.tenants.iter().filter(|(id, _)| !ledger.is_deleted(**id)) {
        missing_tenants.remove(name);
    }
    Some(RestrictionView { restriction: record.restriction.clone(), missing_tenants })
}
