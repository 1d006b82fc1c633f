//! Lists, creates, revokes and rotates API keys.

use super::{Accounts, propose};
use crate::coordinator::circuits::CircuitError;
use crate::coordinator::raft_node::Consistency;
use crate::coordinator::request_error::RequestError;
use crate::coordinator::tasks::{propose_error, read_error};
use zkpnet_ledger::{
    ApiKey, CircuitId, Command, Digest, KeyId, KeyRole, Ledger, Rejection, Tenant,
};

/// How long the old key stays valid during a rotation, if the request does not say it.
const OVERLAP_SECONDS: u64 = 86_400;

pub struct ApiKeySpec {
    pub name: Box<str>,
    pub role: KeyRole,
    pub tenant: Option<String>,
    pub expires_in_ms: Option<u64>,
    /// The name of the only circuit that the key can prove.
    pub circuit: Option<String>,
}

/// What the ledger learns of a new key. Its text stays with the code that authenticates.
#[derive(Clone, Copy)]
pub struct KeyIdentity {
    pub id: KeyId,
    pub digest: Digest,
}

impl Accounts<'_> {
    /// A tenant's keys, the newest last.
    pub async fn keys(&self, tenant: Option<&str>) -> Result<(Vec<ApiKey>, Tenant), RequestError> {
        // This also makes sure that a key which was just created is in the list.
        self.raft.query(|_| (), Consistency::Linearizable).await.map_err(read_error)?;
        let tenant = self.raft.with_ledger(|ledger| self.tenant_in(ledger, tenant))?;
        let mut keys: Vec<ApiKey> =
            self.raft.with_ledger(|ledger| ledger.api_keys_of(tenant.id).cloned().collect());
        keys.sort_by_key(|key| (key.created_at, key.id));
        Ok((keys, tenant))
    }

    pub async fn add_key(
        &self,
        wanted: ApiKeySpec,
        new: KeyIdentity,
    ) -> Result<(ApiKey, Tenant), RequestError> {
        let tenant = self.tenant_named(wanted.tenant.as_deref()).await?;
        let now = self.raft.now();
        let key = ApiKey {
            id: new.id,
            tenant: tenant.id,
            name: wanted.name,
            role: wanted.role,
            digest: new.digest,
            created_at: now,
            expires_at: wanted.expires_in_ms.map(|ms| now.plus(ms)),
            is_revoked: false,
            last_used_at: None,
        };
        let circuit = wanted.circuit.map(|name| CircuitId::of_tenant(tenant.id, &name)).transpose();
        let circuit =
            circuit.map_err(|error| RequestError::invalid("circuit", error.to_string()))?;
        self.store(&key, circuit).await?;
        Ok((key, tenant))
    }

    async fn store(&self, key: &ApiKey, circuit: Option<CircuitId>) -> Result<(), RequestError> {
        let key = Box::new(key.clone());
        let Some(circuit) = circuit else {
            return propose(self.raft, Command::AddKey(key)).await.map(drop);
        };
        let decided = self.raft.propose(Command::AddCircuitKey(key, circuit.clone()));
        match decided.await.map_err(|error| propose_error(error, None))?.reply {
            Err(Rejection::CircuitUnknown) => Err(CircuitError::Unknown(circuit).into()),
            reply => Ok(reply.map(drop)?),
        }
    }

    /// The only circuit that a key can prove.
    #[must_use]
    pub fn circuit_of(&self, key: KeyId) -> Option<CircuitId> {
        self.raft.with_ledger(|ledger| ledger.circuit_of_api_key(key).cloned())
    }

    pub async fn revoke_key(&self, key: KeyId) -> Result<(), RequestError> {
        let tenant = self.key(key).await?.tenant;
        propose(self.raft, Command::EndKey { tenant, key, at: None }).await.map(drop)
    }

    /// Returns the new key.
    pub async fn rotate_key(
        &self,
        old: KeyId,
        overlap_seconds: Option<u64>,
        KeyIdentity { id, digest }: KeyIdentity,
    ) -> Result<(ApiKey, Tenant), RequestError> {
        let raft = self.raft;
        let old = self.key(old).await?;
        let now = raft.now();
        let overlap = overlap_seconds.unwrap_or(OVERLAP_SECONDS);
        if !old.is_valid(now) {
            return Err(RequestError::Conflict("the key has expired or was revoked"));
        }
        // The new key expires with the old one. That would be too early if the old one is replaced.
        let soon = now.plus(overlap.max(OVERLAP_SECONDS) * 1000);
        let is_replaced =
            |ledger: &Ledger| ledger.api_keys_of(old.tenant).any(|newer| has_replaced(newer, &old));
        if old.expires_at.is_some_and(|at| at <= soon) || raft.with_ledger(is_replaced) {
            let reason = "the key expires soon or was replaced: create a new one";
            return Err(RequestError::Conflict(reason));
        }
        let tenant =
            raft.with_ledger(|ledger| ledger.tenant(old.tenant)).ok_or(Rejection::UnknownTenant)?;
        let circuit = self.circuit_of(old.id);
        let key = ApiKey { id, digest, created_at: now, last_used_at: None, ..old };
        // The new key comes first: if the second command fails, both are valid.
        self.store(&key, circuit).await?;
        let at = Some(now.plus(overlap * 1000));
        propose(raft, Command::EndKey { tenant: old.tenant, key: old.id, at }).await?;
        Ok((key, tenant))
    }

    /// The key with this number, if the caller may change it.
    async fn key(&self, id: KeyId) -> Result<ApiKey, RequestError> {
        let is_allowed = |key: &&ApiKey| self.is_operator || key.tenant == self.tenant;
        self.find(|ledger| {
            ledger.api_key(id).filter(is_allowed).cloned().ok_or(Rejection::UnknownKey)
        })
        .await
    }
}

/// Whether `newer` looks like the key that replaced the old one. The ledger does not store this,
/// but a rotation keeps the name and the role, and lets the old key expire first.
fn has_replaced(newer: &ApiKey, old: &ApiKey) -> bool {
    let is_valid_longer = |end| newer.expires_at.is_none_or(|at| at > end);
    (&newer.name, newer.role) == (&old.name, old.role)
        && newer.created_at >= old.created_at
        && old.expires_at.is_some_and(is_valid_longer)
}
