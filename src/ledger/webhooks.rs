//! Webhooks: the servers that a tenant wants to be told by when its tasks end, and the messages to
//! them. This file has the data. The decisions are in `deliveries.rs`.

use super::filter::TaskFilter;
use super::ids::{CircuitId, LogIndex, TaskId, TenantId, UnixMillis, WebhookId};
use super::task::{FailureCause, TaskStatus};
use serde::{Deserialize, Serialize};
use std::fmt;
use std::ops::RangeInclusive;
use uuid::Uuid;

/// A server of a tenant that receives messages.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Webhook {
    pub id: WebhookId,
    pub tenant: TenantId,
    pub url: Box<str>,
    /// The statuses of ended tasks that cause a message.
    pub events: Vec<TaskStatus>,
    /// The newest first. Each valid one signs every message.
    pub secrets: Vec<SigningSecret>,
    pub created_at: UnixMillis,
    /// The receiver answered that it wants no more messages.
    pub is_disabled: bool,
    /// Messages that were never delivered, because too many waited or the webhook was disabled.
    pub dropped: u64,
}

impl Webhook {
    pub const PER_TENANT_MAX: usize = 10;
    pub const URL_BYTES_MAX: usize = 2000;
    /// How many secrets can sign at once.
    pub const SECRETS_MAX: usize = 3;
    /// How long a secret stays valid after it was replaced.
    pub const OVERLAP_MS: u64 = 24 * 3_600_000;
}

/// A secret that signs messages.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SigningSecret {
    /// The secret, encrypted with the data key.
    #[serde(with = "serde_bytes")]
    pub sealed: Vec<u8>,
    /// `None` until the secret is replaced.
    pub valid_until: Option<UnixMillis>,
}

impl SigningSecret {
    #[must_use]
    pub fn is_valid(&self, now: UnixMillis) -> bool {
        self.valid_until.is_none_or(|end| end > now)
    }
}

/// The id of a message. It stays the same when the message is sent again, so that the receiver can
/// ignore repetitions.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct MessageId {
    /// The log entry that created the message.
    pub entry: LogIndex,
    /// The task's id, or a random one. After a restore from a backup, the numbers of log entries
    /// repeat.
    pub subject: Uuid,
}

impl MessageId {
    pub(super) const MIN: Self = Self { entry: LogIndex(0), subject: Uuid::nil() };
    pub(super) const MAX: Self = Self { entry: LogIndex(u64::MAX), subject: Uuid::max() };

    /// Reads the text form.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let (entry, subject) = text.strip_prefix("msg_")?.split_at_checked(16)?;
        let entry = LogIndex(u64::from_str_radix(entry, 16).ok()?);
        let id = Self { entry, subject: Uuid::try_parse(subject).ok()? };
        // Each id has only one text.
        (id.to_string() == text).then_some(id)
    }
}

impl fmt::Display for MessageId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "msg_{:016x}{}", self.entry.0, self.subject.simple())
    }
}

/// A message to one webhook.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct DeliveryId {
    pub tenant: TenantId,
    pub webhook: WebhookId,
    pub message: MessageId,
}

impl DeliveryId {
    /// The ids that the messages to one webhook can have.
    #[must_use]
    pub fn all_of(tenant: TenantId, webhook: WebhookId) -> RangeInclusive<Self> {
        let id = |message| Self { tenant, webhook, message };
        id(MessageId::MIN)..=id(MessageId::MAX)
    }
}

/// A message to a webhook, with what became of it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Delivery {
    pub id: DeliveryId,
    /// `None` for a test message.
    pub about: Option<TaskEnd>,
    pub created_at: UnixMillis,
    /// How often it was sent since it was created. A request to send it again starts from 0.
    pub attempts: u32,
    /// When it was last sent, and with what result.
    pub last_attempt: Option<(UnixMillis, SendResult)>,
    /// When it will be sent next. `None` if it was delivered or given up.
    pub next_at: Option<UnixMillis>,
}

impl Delivery {
    /// The maximum number of waiting messages of all webhooks. Each tenant always has its share.
    pub const PENDING_MAX: u64 = 100_000;
    /// How many delivered and given up messages of a tenant are kept.
    pub const ENDED_PER_TENANT_MAX: usize = 500;

    /// The name in the API.
    #[must_use]
    pub fn status(&self) -> &'static str {
        match (self.next_at, &self.last_attempt) {
            (Some(_), _) => "pending",
            (None, Some((_, result))) if result.is_success() => "delivered",
            (None, _) => "failed",
        }
    }

    /// When it was last sent, or else created.
    pub(super) fn latest(&self) -> UnixMillis {
        self.last_attempt.as_ref().map_or(self.created_at, |(at, _)| *at)
    }
}

/// How a task ended. The ledger may delete the task before the message is delivered.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TaskEnd {
    pub task: TaskId,
    pub status: TaskStatus,
    pub circuit: CircuitId,
}

/// What the receiver did with a message.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SendResult {
    /// It answered with this HTTP status.
    Answered(u16),
    /// There was no answer, for this reason.
    NoAnswer(Box<str>),
}

impl SendResult {
    /// The status with which a receiver says that it wants no more messages.
    pub const GONE: Self = Self::Answered(410);

    /// Cuts the reason to [`FailureCause::MESSAGE_BYTES_MAX`] bytes.
    #[must_use]
    pub fn no_answer(reason: &str) -> Self {
        let end = reason.floor_char_boundary(FailureCause::MESSAGE_BYTES_MAX);
        Self::NoAnswer(reason.get(..end).unwrap_or_default().into())
    }

    #[must_use]
    pub const fn is_success(&self) -> bool {
        matches!(self, Self::Answered(200..=299))
    }
}

/// The result of one attempt to deliver a message.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SendReport {
    pub delivery: DeliveryId,
    /// The number of the attempt, from 1. A report that comes twice counts once.
    pub attempt: u32,
    pub result: SendResult,
    /// How long the receiver asked the sender to wait.
    pub retry_after_ms: Option<u64>,
}

/// A change of webhooks or of their messages.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum WebhookCommand {
    Add(Webhook),
    Remove {
        tenant: TenantId,
        webhook: WebhookId,
    },
    /// Adds a secret. The others stay valid for [`Webhook::OVERLAP_MS`].
    Rotate {
        tenant: TenantId,
        webhook: WebhookId,
        #[serde(with = "serde_bytes")]
        sealed: Vec<u8>,
        at: UnixMillis,
    },
    /// Creates a message that is about no task. The reply has its id.
    Test {
        tenant: TenantId,
        webhook: WebhookId,
        /// A random id.
        subject: Uuid,
        at: UnixMillis,
    },
    /// Sends a message again.
    Redeliver {
        delivery: DeliveryId,
        at: UnixMillis,
    },
    NoteSent {
        reports: Vec<SendReport>,
        at: UnixMillis,
    },
    /// Replaces a sealed secret by the same secret, sealed with another data key.
    Reseal {
        tenant: TenantId,
        webhook: WebhookId,
        #[serde(with = "serde_bytes")]
        former: Vec<u8>,
        #[serde(with = "serde_bytes")]
        sealed: Vec<u8>,
    },
    /// Adds a webhook that is told only of some tasks.
    AddFiltered(Webhook, TaskFilter),
}
