//! Webhooks and their messages.

use crate::open_enums::EndName;
use std::collections::BTreeMap;
use zkpnet_macros::{api_object, api_request, api_response};

/// A server that is told when tasks end.
#[api_object(as = Webhook)]
pub struct WebhookDocument {
    /// The webhook's number.
    #[schema(example = "3fa1c05b6d7e8f90")]
    pub id: String,
    /// Where the messages are sent.
    pub url: String,
    /// The ends of tasks that cause a message: `completed`, `failed` and `cancelled`.
    pub events: Vec<String>,
    /// Only the tasks of this circuit cause a message.
    pub circuit: Option<String>,
    /// Only the tasks with all these labels cause a message.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub meta: BTreeMap<String, String>,
    /// `enabled`, or `disabled` after the receiver answered with 410.
    pub status: String,
    /// How many messages were never delivered, because too many waited or the webhook was disabled.
    pub dropped: u64,
    #[schema(format = DateTime)]
    pub created_at: String,
}

/// The webhooks of a tenant.
#[api_response(as = WebhookListAnswer)]
pub struct WebhookListResponse {
    pub webhooks: Vec<WebhookDocument>,
}

/// A webhook with a new secret.
#[api_response(as = NewWebhookAnswer)]
pub struct NewWebhookResponse {
    /// The secret that signs the messages. It is shown only once.
    #[schema(example = "whsec_…")]
    pub secret: String,
    #[serde(flatten)]
    pub document: WebhookDocument,
}

/// The wanted webhook.
#[api_request]
#[serde(deny_unknown_fields)]
pub struct NewWebhookRequest {
    /// Where to send the messages. It must begin with `https://` and have a public address, unless
    /// `webhooks.allow_private` is set.
    #[schema(max_length = 2000, example = "https://example.com/hook")]
    pub url: String,
    /// The ends of tasks that cause a message; all when absent.
    #[schema(value_type = Option<Vec<EndName>>)]
    pub events: Option<Vec<String>>,
    /// Only the tasks of this circuit cause a message.
    pub circuit: Option<String>,
    /// Only the tasks with all these labels cause a message.
    #[schema(example = json!({"job": "payroll-7"}))]
    pub meta: Option<BTreeMap<String, String>>,
}

/// A message to a webhook.
#[api_object(as = Delivery)]
pub struct DeliveryDocument {
    /// The message's id, which the receiver gets as `webhook-id`.
    pub message_id: String,
    /// `task.completed`, `task.failed`, `task.cancelled` or `webhook.test`.
    #[serde(rename = "type")]
    pub kind: String,
    /// The task that ended. Absent for a test message.
    #[schema(format = Uuid)]
    pub task_id: Option<String>,
    /// `pending`, `delivered` or `failed`. A failed message is not sent again by itself.
    pub status: String,
    /// How often the message was sent.
    pub attempts: u32,
    #[schema(format = DateTime)]
    pub created_at: String,
    #[schema(format = DateTime)]
    pub last_attempt_at: Option<String>,
    /// The HTTP status of the receiver's last answer.
    pub last_status: Option<u16>,
    /// Why there was no answer to the last attempt.
    pub last_error: Option<String>,
    /// When a pending message is sent next.
    #[schema(format = DateTime)]
    pub next_attempt_at: Option<String>,
}

/// The latest messages to a webhook.
#[api_response(as = DeliveryListAnswer)]
pub struct DeliveryListResponse {
    /// At most 100 messages, the newest first. Old ones are deleted.
    pub deliveries: Vec<DeliveryDocument>,
    /// How many messages were never delivered, because too many waited or the webhook was disabled.
    pub dropped: u64,
}

/// A message that will be sent at once.
#[api_response(as = MessageAnswer)]
pub struct MessageResponse {
    /// The message's id, which the receiver gets as `webhook-id`.
    pub message_id: String,
}
