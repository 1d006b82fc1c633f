//! A restricted worker's own check of its work. It does not rely on the leader's.

use super::session::WorkerProfile;
use zkpnet_actors::coordinator::worker_registry::is_built_in;
use zkpnet_ledger::{CircuitId, TenantId, TenantName};
use zkpnet_proof::catalog;

impl WorkerProfile {
    /// Whether the worker does this tenant's work on the circuit. A leader that names no tenant
    /// does not know restrictions.
    pub(super) fn accepts(&self, tenant: Option<&TenantName>, circuit: &CircuitId) -> bool {
        let allows = |own: &zkpnet_ledger::Restriction| {
            tenant.is_some_and(|tenant| own.allows(tenant, circuit))
        };
        self.restriction.as_ref().is_none_or(allows)
    }

    /// Whether the worker can get tasks of a circuit that `prover.preload` names.
    #[must_use]
    pub fn may_preload(&self, text: &str) -> bool {
        let Some(own) = &self.restriction else { return true };
        let (tenant, name) = text.split_once('/').unwrap_or((TenantId::DEFAULT_NAME, text));
        let id = match catalog::find(name) {
            Some(_) => CircuitId::new(name),
            None => CircuitId::users(name),
        };
        let (Ok(tenant), Ok(id)) = (TenantName::new(tenant), id) else { return false };
        if tenant.as_str() != TenantId::DEFAULT_NAME {
            return own.allows_by_name(&tenant, &id);
        }
        own.allows(&tenant, &id)
            || is_built_in(&id) && own.named_tenants().any(|named| own.allows(named, &id))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use zkpnet_ledger::{Restriction, WorkerId};

    fn profile(tenants: &[&str], circuits: &[&str]) -> WorkerProfile {
        let restriction = Restriction::parse(tenants.iter().copied(), circuits.iter().copied());
        WorkerProfile {
            worker: WorkerId::new("w").unwrap(),
            capacity: 1,
            memory_bytes: u64::MAX,
            circuits: Vec::new(),
            restriction: restriction.unwrap(),
        }
    }

    #[test]
    fn a_restricted_worker_preloads_only_what_it_can_get_tasks_of() {
        let names = ["merkle-poseidon-4", "pay", "shop/pay:v2", "shop/other", "bank/pay", "2/pay"];
        let loaded = |profile: WorkerProfile| {
            Vec::from_iter(names.into_iter().filter(|name| profile.may_preload(name)))
        };
        assert_eq!(loaded(profile(&[], &[])), names);
        assert_eq!(loaded(profile(&["shop"], &[])), [names[0], "shop/pay:v2", "shop/other"]);
        assert_eq!(loaded(profile(&["shop"], &["pay"])), ["shop/pay:v2"]);
        assert_eq!(loaded(profile(&[], &["pay"])), ["pay"]);
    }

    #[test]
    fn a_restricted_worker_refuses_work_of_another_or_an_unnamed_tenant() {
        let circuit = CircuitId::new("merkle-poseidon-4").unwrap();
        let tenants = [TenantName::new("shop").ok(), TenantName::new("bank").ok(), None];
        let accepted = |profile: WorkerProfile| {
            tenants.each_ref().map(|tenant| profile.accepts(tenant.as_ref(), &circuit))
        };
        assert_eq!(accepted(profile(&["shop"], &[])), [true, false, false]);
        assert_eq!(accepted(profile(&[], &[])), [true; 3]);
    }
}
