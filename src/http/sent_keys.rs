//! The verifying keys that requests have brought, checked and prepared.
//!
//! Each tenant has its own keys and its own room. So the time of a request does not show which keys
//! another tenant has sent, and no tenant can displace another's keys by sending many.

use parking_lot::Mutex;
use std::collections::VecDeque;
use std::sync::Arc;
use zkpnet_circom::KeyPoints;
use zkpnet_groth16::circom::{LoadError, Verifier};
use zkpnet_ledger::{PUBLIC_SIGNALS_CEILING, TenantId};

const TENANTS_MAX: usize = 32;
/// The rest of a prepared key takes at most the memory of so many public signals.
const KEY_WEIGHT: usize = 1024;
/// Room for the largest key, or for eight small ones: about 3 MB.
const WEIGHT_MAX: usize = PUBLIC_SIGNALS_CEILING + KEY_WEIGHT;

/// The least recently used tenant comes first, and so does its least recently used key.
#[derive(Debug, Default)]
pub(crate) struct SentKeys(Mutex<VecDeque<OfTenant>>);

#[derive(Debug)]
struct OfTenant {
    tenant: TenantId,
    keys: VecDeque<Arc<Verifier>>,
}

impl SentKeys {
    /// Checks and prepares a key, unless the tenant has recently sent exactly these points. A
    /// refused key is not kept.
    pub(crate) fn verifier(
        &self,
        tenant: TenantId,
        key: &KeyPoints,
    ) -> Result<Arc<Verifier>, LoadError> {
        let verifier = match self.find(tenant, key) {
            Some(known) => known,
            None => Arc::new(Verifier::from_points(key)?),
        };
        self.keep(tenant, &verifier);
        Ok(verifier)
    }

    fn find(&self, tenant: TenantId, key: &KeyPoints) -> Option<Arc<Verifier>> {
        let tenants = self.0.lock();
        let own = tenants.iter().find(|own| own.tenant == tenant)?;
        own.keys.iter().find(|known| known.points() == key).cloned()
    }

    fn keep(&self, tenant: TenantId, verifier: &Arc<Verifier>) {
        let mut tenants = self.0.lock();
        let position = tenants.iter().position(|own| own.tenant == tenant);
        let own = position.and_then(|position| tenants.remove(position));
        let mut keys = own.map(|own| own.keys).unwrap_or_default();
        keys.retain(|known| known.points() != verifier.points());
        keys.push_back(Arc::clone(verifier));
        while keys.iter().map(|key| KEY_WEIGHT + key.public_signals()).sum::<usize>() > WEIGHT_MAX {
            keys.pop_front();
        }
        if tenants.len() == TENANTS_MAX {
            tenants.pop_front();
        }
        tenants.push_back(OfTenant { tenant, keys });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const KEY: &[u8] =
        include_bytes!("../../tests/fixtures/circom/bn128/age_check/verification_key.json");

    /// Sound keys that differ in the order of their points.
    fn key(number: usize) -> KeyPoints {
        let mut key = zkpnet_export::snarkjs::read_verification_key(KEY).unwrap();
        key.ic.push(key.alpha.clone());
        let count = key.ic.len();
        key.ic.swap(1, 1 + number / count);
        key.ic.rotate_left(number % count);
        key
    }

    #[test]
    fn a_key_is_prepared_once_for_each_tenant() {
        let keys = SentKeys::default();
        let [first, again, other] =
            [1, 1, 2].map(|tenant| keys.verifier(TenantId(tenant), &key(0)).unwrap());
        assert!(Arc::ptr_eq(&first, &again) && !Arc::ptr_eq(&first, &other));
    }

    #[test]
    fn a_weak_key_is_refused_each_time_although_a_similar_one_is_known() {
        let keys = SentKeys::default();
        keys.verifier(TenantId(1), &key(0)).unwrap();
        let weak = KeyPoints { delta: key(0).gamma, ..key(0) };
        for _ in 0..2 {
            assert!(keys.verifier(TenantId(1), &weak).unwrap_err().is_forgeable());
        }
    }

    #[test]
    fn keys_displace_only_the_least_recently_used_of_their_own_tenant() {
        let keys = SentKeys::default();
        keys.verifier(TenantId(2), &key(1)).unwrap();
        for number in (0..8).chain([0, 8]) {
            keys.verifier(TenantId(1), &key(number)).unwrap();
        }
        let is_known = |tenant, number| keys.find(TenantId(tenant), &key(number)).is_some();
        assert_eq!(Vec::from_iter((0..=8).filter(|number| !is_known(1, *number))), [1]);
        assert!(is_known(2, 1));
        let verifier = keys.verifier(TenantId(1), &key(0)).unwrap();
        (3..=TENANTS_MAX as u64 + 1).for_each(|tenant| keys.keep(TenantId(tenant), &verifier));
        assert!(is_known(1, 0) && !is_known(2, 1));
    }
}
