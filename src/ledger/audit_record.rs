//! The data of the audit record. An entry holds no secret, and outlasts what it names. The
//! decisions are in `audit`.

use super::caller::CallerId;
use super::ids::{TenantId, TenantName, UnixMillis};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AuditEntry {
    /// Counts the entries of all tenants, from 1.
    pub number: u64,
    /// The leader's clock when it proposed the change.
    pub at: UnixMillis,
    /// `None` if the cluster has made the change by itself.
    pub author: Option<Author>,
    /// The name of the author's API key.
    pub key_name: Option<Box<str>>,
    pub object: AuditedObject,
    pub action: AuditAction,
    pub changes: Vec<FieldChange>,
}

impl AuditEntry {
    /// Whether an operator has changed something of another tenant.
    #[must_use]
    pub fn is_from_outside(&self) -> bool {
        self.author.as_ref().is_some_and(|author| author.tenant != self.object.tenant)
    }

    /// The author's credential, or `cluster`.
    #[must_use]
    pub fn by(&self) -> String {
        self.author.as_ref().map_or("cluster".to_owned(), |author| author.caller.to_string())
    }
}

/// The request that has asked for a change.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Author {
    pub caller: CallerId,
    /// The tenant of the caller's credential.
    pub tenant: TenantId,
    pub request_id: Box<str>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AuditedObject {
    /// Members and built-in circuits belong to the operators' tenant.
    pub tenant: TenantId,
    pub tenant_name: TenantName,
    pub kind: ObjectKind,
    /// The name or the id by which the API knows it.
    pub id: Box<str>,
    /// What people call it, if its id is only a number.
    pub name: Option<Box<str>>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum ObjectKind {
    Circuit,
    ApiKey,
    Tenant,
    Webhook,
    Member,
    Task,
}

impl ObjectKind {
    pub const ALL: [Self; 6] =
        [Self::Circuit, Self::ApiKey, Self::Tenant, Self::Webhook, Self::Member, Self::Task];

    /// The name in the API.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Circuit => "circuit",
            Self::ApiKey => "key",
            Self::Tenant => "tenant",
            Self::Webhook => "webhook",
            Self::Member => "member",
            Self::Task => "task",
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AuditAction {
    Added,
    Changed,
    Removed,
}

impl AuditAction {
    /// The name in the API.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Added => "added",
            Self::Changed => "changed",
            Self::Removed => "removed",
        }
    }
}

/// `None` means that the field had or has no value.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FieldChange {
    pub field: Box<str>,
    pub from: Option<AuditValue>,
    pub to: Option<AuditValue>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AuditValue {
    Text(Box<str>),
    Time(UnixMillis),
}

/// A member of the cluster. Raft keeps the membership outside of the ledger, so the ledger has this
/// copy to compare with. It decides nothing.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KnownMember {
    pub name: Box<str>,
    pub address: Box<str>,
    pub is_voter: bool,
}

/// The entries that share one limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Partition {
    /// All deleted tenants share the partitions of `None`.
    pub(super) tenant: Option<TenantId>,
    pub(super) kind: ObjectKind,
    /// Whether the tenant itself has made the changes, and not an operator or the cluster.
    pub(super) is_own: bool,
}

pub(super) type Partitions = BTreeMap<Partition, BTreeSet<u64>>;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct AuditRecord {
    /// By their numbers.
    pub(super) entries: BTreeMap<u64, Box<AuditEntry>>,
    /// Derived from the entries. No partition is empty.
    pub(super) partitions: Partitions,
}
