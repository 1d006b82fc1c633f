//! Changes a tenant's webhooks. The actor `Webhooks` sends their messages.

use super::propose;
use crate::coordinator::raft_node::RaftNodeHandle;
use crate::coordinator::request_error::RequestError;
use crate::coordinator::tasks::TaskError;
use crate::coordinator::webhooks::{NewSecret, WebhooksHandle};
use getrandom::SysRng;
use rand_core::{Rng as _, UnwrapErr};
use sha2::{Digest as _, Sha256};
use zeroize::Zeroizing;
use zkpnet_ledger::{
    Command, DeliveryId, IdempotencyKey, MessageId, Rejection, Reply, SigningSecret, TaskFilter,
    TaskStatus, TenantId, Webhook, WebhookCommand, WebhookId,
};

/// How long a repeated request gets the secret again.
const REPLAY_MS: u64 = 24 * 3_600_000;

pub struct TenantWebhooks<'a> {
    pub raft: &'a RaftNodeHandle,
    pub webhooks: &'a WebhooksHandle,
    pub tenant: TenantId,
}

pub struct AddedWebhook {
    pub webhook: Webhook,
    pub secret: Zeroizing<String>,
    /// An earlier request with the same key has added it.
    pub is_replay: bool,
}

impl TenantWebhooks<'_> {
    /// The id follows from `key`, so the ledger refuses a second webhook with the same key.
    pub async fn add(
        &self,
        url: String,
        events: Vec<TaskStatus>,
        filter: &TaskFilter,
        key: Option<&IdempotencyKey>,
    ) -> Result<AddedWebhook, RequestError> {
        self.webhooks.check_url(&url).map_err(|reason| RequestError::invalid("url", reason))?;
        let id =
            WebhookId(key.map_or_else(|| UnwrapErr(SysRng).next_u64(), |key| self.number_of(key)));
        let NewSecret { text, sealed } = self.new_secret(id)?;
        let webhook = Webhook {
            id,
            tenant: self.tenant,
            url: url.into(),
            events,
            secrets: vec![SigningSecret { sealed, valid_until: None }],
            created_at: self.raft.now(),
            is_disabled: false,
            dropped: 0,
        };
        let addition = match *filter == TaskFilter::default() {
            true => WebhookCommand::Add(webhook.clone()),
            false => WebhookCommand::AddFiltered(webhook.clone(), filter.clone()),
        };
        match self.change(addition).await {
            Ok(_) => Ok(AddedWebhook { webhook, secret: text, is_replay: false }),
            Err(error @ RequestError::Rejected(_)) => {
                let first =
                    self.raft.with_ledger(|ledger| ledger.webhook(self.tenant, id).cloned());
                self.replay(first.ok_or(error)?, &webhook, filter)
            }
            Err(error) => Err(error),
        }
    }

    /// The default filter admits all tasks.
    #[must_use]
    pub fn filter_of(&self, webhook: &Webhook) -> TaskFilter {
        self.raft.with_ledger(|ledger| ledger.webhook_filter(webhook).cloned()).unwrap_or_default()
    }

    fn number_of(&self, key: &IdempotencyKey) -> u64 {
        let digest = Sha256::digest(format!("webhook {} {}", self.tenant.0, key.as_str()));
        digest.iter().take(8).fold(0, |number, byte| number << 8 | u64::from(*byte))
    }

    fn replay(
        &self,
        first: Webhook,
        again: &Webhook,
        filter: &TaskFilter,
    ) -> Result<AddedWebhook, RequestError> {
        if (&first.url, &first.events) != (&again.url, &again.events)
            || self.filter_of(&first) != *filter
        {
            return Err(TaskError::IdempotencyConflict.into());
        }
        // A key must not become a way to read the secret for good.
        let is_recent = again.created_at.0.saturating_sub(first.created_at.0) < REPLAY_MS;
        let ([secret], true) = (first.secrets.as_slice(), is_recent) else {
            return Err(RequestError::Conflict(
                "a request with this Idempotency-Key has added the webhook, and its secret is no \
                 longer shown; rotate it to get a new one",
            ));
        };
        let secret = self.webhooks.secret_text(first.id, &secret.sealed);
        let secret = secret.map_err(|error| TaskError::Internal(error.to_string()))?;
        Ok(AddedWebhook { webhook: first, secret, is_replay: true })
    }

    pub async fn remove(&self, webhook: WebhookId) -> Result<(), RequestError> {
        self.change(WebhookCommand::Remove { tenant: self.tenant, webhook }).await.map(drop)
    }

    /// Returns the webhook and its new secret.
    pub async fn rotate(
        &self,
        webhook: WebhookId,
    ) -> Result<(Webhook, Zeroizing<String>), RequestError> {
        let NewSecret { text, sealed } = self.new_secret(webhook)?;
        let tenant = self.tenant;
        let at = self.raft.now();
        self.change(WebhookCommand::Rotate { tenant, webhook, sealed, at }).await?;
        let rotated = self.raft.with_ledger(|ledger| ledger.webhook(tenant, webhook).cloned());
        Ok((rotated.ok_or(Rejection::UnknownWebhook)?, text))
    }

    pub async fn test(&self, webhook: WebhookId) -> Result<MessageId, RequestError> {
        let tenant = self.tenant;
        let subject = uuid::Uuid::new_v4();
        let at = self.raft.now();
        match self.change(WebhookCommand::Test { tenant, webhook, subject, at }).await? {
            Reply::MessageCreated(message) => Ok(message),
            _ => Err(TaskError::Internal("the ledger returned no message".into()).into()),
        }
    }

    pub async fn redeliver(
        &self,
        webhook: WebhookId,
        message: MessageId,
    ) -> Result<(), RequestError> {
        let delivery = DeliveryId { tenant: self.tenant, webhook, message };
        self.change(WebhookCommand::Redeliver { delivery, at: self.raft.now() }).await.map(drop)
    }

    async fn change(&self, change: WebhookCommand) -> Result<Reply, RequestError> {
        propose(self.raft, Command::Webhook(Box::new(change))).await
    }

    fn new_secret(&self, id: WebhookId) -> Result<NewSecret, TaskError> {
        self.webhooks.new_secret(id).map_err(|error| TaskError::Internal(error.to_string()))
    }
}
