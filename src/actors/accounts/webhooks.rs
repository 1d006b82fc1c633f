//! Changes a tenant's webhooks. The actor `Webhooks` sends their messages.

use super::propose;
use crate::raft_node::RaftNodeHandle;
use crate::request_error::RequestError;
use crate::tasks::TaskError;
use crate::webhooks::{NewSecret, WebhooksHandle};
use rand_core::{OsRng, RngCore as _};
use zeroize::Zeroizing;
use zkpnet_ledger::{
    Command, DeliveryId, MessageId, Rejection, Reply, SigningSecret, TaskStatus, TenantId, Webhook,
    WebhookCommand, WebhookId,
};

pub struct TenantWebhooks<'a> {
    pub raft: &'a RaftNodeHandle,
    pub webhooks: &'a WebhooksHandle,
    pub tenant: TenantId,
}

impl TenantWebhooks<'_> {
    /// Returns the webhook and its secret.
    pub async fn add(
        &self,
        url: String,
        events: Vec<TaskStatus>,
    ) -> Result<(Webhook, Zeroizing<String>), RequestError> {
        self.webhooks.check_url(&url).map_err(|reason| RequestError::invalid("url", reason))?;
        let id = WebhookId(OsRng.next_u64());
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
        self.change(WebhookCommand::Add(webhook.clone())).await?;
        Ok((webhook, text))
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
        let (tenant, at) = (self.tenant, self.raft.now());
        self.change(WebhookCommand::Rotate { tenant, webhook, sealed, at }).await?;
        let rotated = self.raft.with_ledger(|ledger| ledger.webhook(tenant, webhook).cloned());
        Ok((rotated.ok_or(Rejection::UnknownWebhook)?, text))
    }

    pub async fn test(&self, webhook: WebhookId) -> Result<MessageId, RequestError> {
        let (tenant, subject, at) = (self.tenant, uuid::Uuid::new_v4(), self.raft.now());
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
