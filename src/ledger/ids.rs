//! Identifiers. Each has its own type, so that a task's number cannot be mistaken for a term.

use serde::{Deserialize, Serialize};
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt;
use std::ops::Bound;

/// The id of a task: a UUID of version 7. Its first 48 bits are the minute of the submission, in
/// milliseconds.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct TaskId(pub uuid::Uuid);

impl fmt::Display for TaskId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl fmt::Debug for TaskId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

macro_rules! number {
    ($(#[$doc:meta])* $name:ident($inner:ty)) => {
        $(#[$doc])*
        #[derive(
            Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize,
            Deserialize,
        )]
        pub struct $name(pub $inner);

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                self.0.fmt(f)
            }
        }
    };
}

number!(
    /// The owner of tasks, circuits and API keys.
    TenantId(u64)
);
number!(
    /// The number of an API key. It is a part of the key, and no secret.
    KeyId(u64)
);
number!(
    /// The number of a webhook. It is random.
    WebhookId(u64)
);
number!(
    /// A Raft term.
    Term(u64)
);
number!(
    /// The index of an entry in the Raft log.
    LogIndex(u64)
);
number!(
    /// The number of a lease of one task, from 1. `(task, attempt)` identifies one lease forever.
    Attempt(u32)
);
number!(
    /// Counts the processes of a worker. It grows by one with every registration of a new process
    /// under the same name.
    Incarnation(u64)
);
number!(
    /// Milliseconds since 1970-01-01 UTC, from the clock of a leader.
    UnixMillis(u64)
);

impl TenantId {
    /// The tenant of the operators, and of every request without an API key.
    pub const DEFAULT: Self = Self(0);
    pub const DEFAULT_NAME: &str = "default";
}

impl UnixMillis {
    /// Adds `milliseconds`. The result saturates and does not wrap.
    #[must_use]
    pub const fn plus(self, milliseconds: u64) -> Self {
        Self(self.0.saturating_add(milliseconds))
    }
}

/// The position of a command in the Raft log.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct LogPosition {
    /// The term of the leader that appended the entry.
    pub term: Term,
    pub index: LogIndex,
}

/// Why a text is not a valid id.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum IdError {
    #[error("must not be empty")]
    Empty,
    #[error("must be at most {max} characters, got {length}")]
    TooLong { max: usize, length: usize },
    #[error("must consist of {allowed}")]
    Character {
        /// A description of the allowed characters.
        allowed: &'static str,
    },
}

macro_rules! name {
    ($(#[$doc:meta])* $name:ident, $max:expr, $allowed:expr, $is_allowed:expr) => {
        $(#[$doc])*
        #[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
        pub struct $name(Box<str>);

        impl $name {
            /// The maximum number of characters. Every task that uses the id keeps it in memory.
            pub const LENGTH_MAX: usize = $max;

            /// Fails if `text` is empty, too long, or contains a character that is not allowed.
            pub fn new(text: &str) -> Result<Self, IdError> {
                let is_allowed: fn(char) -> bool = $is_allowed;
                let length = text.chars().count();
                if text.is_empty() {
                    return Err(IdError::Empty);
                }
                if length > Self::LENGTH_MAX {
                    return Err(IdError::TooLong { max: Self::LENGTH_MAX, length });
                }
                if !text.chars().all(is_allowed) {
                    return Err(IdError::Character { allowed: $allowed });
                }
                Ok(Self(text.into()))
            }

            #[must_use]
            pub fn as_str(&self) -> &str {
                &self.0
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(&self.0)
            }
        }

        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                write!(f, "{:?}", &*self.0)
            }
        }
    };
}

name!(
    /// A worker's configured name.
    WorkerId,
    64,
    "letters, digits, '.', '_' and '-'",
    |c| c.is_ascii_alphanumeric() || matches!(c, '.' | '_' | '-')
);
name!(
    /// A circuit's name. That of a Merkle circuit is a word such as `merkle-poseidon-4`. That of a
    /// circuit with files has a tag, such as `age-check:latest`.
    CircuitId,
    64,
    "letters, digits, '.', '_' and '-', and a tag after ':'",
    |c| c.is_ascii_alphanumeric() || matches!(c, '.' | '_' | '-' | ':')
);

name!(
    /// A tenant's name.
    TenantName,
    40,
    "lower-case letters, digits and '-'",
    |c| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-'
);

impl CircuitId {
    /// The name with which a worker says that it proves all circuits that users add.
    pub const USERS: &str = "circom";
    /// The name of a user's circuit. Without a tag, the tag is `latest`.
    ///
    /// # Errors
    /// Fails if the name or the tag is empty, too long, or contains a character that is not
    /// allowed.
    pub fn users(text: &str) -> Result<Self, IdError> {
        let (name, tag) = text.split_once(':').unwrap_or((text, "latest"));
        if name.is_empty() || tag.is_empty() {
            return Err(IdError::Empty);
        }
        if tag.contains(':') {
            return Err(IdError::Character { allowed: "a name, and at most one tag after ':'" });
        }
        Self::new(&format!("{name}:{tag}"))
    }

    /// The circuit that a tenant calls by this name. Two tenants can use the same name for
    /// different circuits, so the tenant's number comes first. The operators' circuits have no
    /// number.
    ///
    /// # Errors
    /// As [`Self::users`].
    pub fn of_tenant(tenant: TenantId, text: &str) -> Result<Self, IdError> {
        let circuit = Self::users(text)?;
        if tenant == TenantId::DEFAULT {
            return Ok(circuit);
        }
        Ok(Self(format!("{tenant}/{circuit}").into()))
    }

    /// The circuits of a tenant that was added follow this id directly. It names no circuit.
    fn before_all_of(tenant: TenantId) -> Self {
        Self(format!("{tenant}/").into())
    }

    /// Reads what [`Self::as_str`] returned.
    ///
    /// # Errors
    /// As [`Self::new`].
    pub fn stored(text: &str) -> Result<Self, IdError> {
        match text.split_once('/') {
            Some((tenant, name)) => {
                let tenant = tenant.parse().map(TenantId);
                let tenant =
                    tenant.map_err(|_| IdError::Character { allowed: "a tenant's number" })?;
                Self::of_tenant(tenant, name)
            }
            None => Self::new(text),
        }
    }

    /// The owner of a circuit that a user added.
    #[must_use]
    pub fn tenant(&self) -> TenantId {
        let number = self.as_str().split_once('/').and_then(|(tenant, _)| tenant.parse().ok());
        number.map_or(TenantId::DEFAULT, TenantId)
    }

    /// The name on pages that every client can read. All circuits of a tenant have the same one
    /// there, because no other tenant must learn of them.
    #[must_use]
    pub fn public_name(&self) -> Cow<'_, str> {
        match self.tenant() {
            TenantId::DEFAULT => Cow::Borrowed(self.as_str()),
            tenant => Cow::Owned(format!("tenant-{tenant}")),
        }
    }

    /// Whether both are tags of one name.
    #[must_use]
    pub fn has_name_of(&self, other: &Self) -> bool {
        self.as_str().split(':').next() == other.as_str().split(':').next()
    }

    /// The name that the circuit's tenant uses.
    #[must_use]
    pub fn name(&self) -> &str {
        self.as_str().split_once('/').map_or(self.as_str(), |(_, name)| name)
    }
}
name!(
    /// The value of a client's `Idempotency-Key` header.
    IdempotencyKey,
    128,
    "printable ASCII characters",
    |c| c.is_ascii_graphic() || c == ' '
);

/// The prefix of keys that a gateway or a client generates for submissions without one. Such a key
/// identifies only the repetitions of one submission.
pub const RETRY_KEY_PREFIX: &str = "zkpnet-retry:";

impl IdempotencyKey {
    /// Whether the key was generated for the repetitions of one submission. A key that a user chose
    /// may be used again later.
    #[must_use]
    pub fn is_for_repetition(&self) -> bool {
        self.as_str().starts_with(RETRY_KEY_PREFIX)
    }

    /// The form in which the key is stored. The key itself goes into the tag of its task's inputs,
    /// so a random one keeps a reader of the disk from testing guesses. Hashing twice changes
    /// nothing, so both forms find the same task.
    #[must_use]
    pub fn hashed(&self) -> Self {
        // No release has accepted this character from a client, so no key is the hash of another.
        const PREFIX: &str = "§";
        if self.as_str().starts_with(PREFIX) {
            return self.clone();
        }
        let hash = blake3::hash(self.as_str().as_bytes()).to_hex();
        Self([PREFIX, &hash[..32]].concat().into())
    }
}

/// The entries of one tenant's circuits, or of all. Only those of the operators' tenant need a
/// scan, because they have no common prefix.
pub(super) fn owned_by<T>(
    all: &BTreeMap<CircuitId, T>,
    tenant: Option<TenantId>,
) -> impl Iterator<Item = (&CircuitId, &T)> {
    let added = tenant.filter(|tenant| *tenant != TenantId::DEFAULT);
    let first = added.map(CircuitId::before_all_of).map_or(Bound::Unbounded, Bound::Included);
    all.range((first, Bound::Unbounded))
        .take_while(move |(id, _)| added.is_none_or(|tenant| id.tenant() == tenant))
        .filter(move |(id, _)| {
            tenant != Some(TenantId::DEFAULT) || id.tenant() == TenantId::DEFAULT
        })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_tenant_owns_only_its_circuits_whatever_the_numbers_and_names() {
        let ids = ["1/a", "1/b", "10/a", "1a", "2/a", "a"].map(|id| CircuitId(id.into()));
        let all = BTreeMap::from(ids.map(|id| (id, ())));
        let of = |tenant| Vec::from_iter(owned_by(&all, tenant).map(|(id, ())| id.as_str()));
        assert_eq!(of(Some(TenantId(1))), ["1/a", "1/b"]);
        assert_eq!(of(Some(TenantId::DEFAULT)), ["1a", "a"]);
        assert!(of(Some(TenantId(3))).is_empty());
        assert_eq!(of(None).len(), all.len());
    }
}
