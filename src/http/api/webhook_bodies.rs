//! The bodies of the messages to webhooks.

use super::tasks::document::ended_task;
use crate::request::rfc3339;
use serde_json::{Value, json};
use std::sync::Arc;
use zkpnet_actors::coordinator::circuits::CircuitService;
use zkpnet_actors::coordinator::webhooks::{EndedTask, MessageBody, WriteBody};
use zkpnet_api::MessageType;
use zkpnet_ledger::Delivery;

/// Bodies are smaller than this, as Standard Webhooks 1.0.0 recommends.
const BODY_BYTES_MAX: usize = 20_000;

/// The body of a message to a webhook.
#[derive(serde::Serialize, utoipa::ToSchema)]
pub(crate) struct WebhookMessage<'a> {
    /// The fields of a `Task`. A large or deleted task has only `task_id`, `status` and `circuit`,
    /// and a test message has none.
    #[schema(value_type = Object)]
    data: &'a Value,
    /// When the task ended.
    #[schema(format = DateTime)]
    timestamp: String,
    #[serde(rename = "type")]
    #[schema(value_type = MessageType)]
    kind: String,
}

pub(super) fn kind(delivery: &Delivery) -> String {
    let end = delivery.about.as_ref();
    end.map_or("webhook.test".to_owned(), |end| format!("task.{}", end.status.as_str()))
}

/// Writes the bodies of messages. `data` is the task, as a request for it shows it. If that is too
/// large, `snarkjs` is left out. If it is still too large, or the ledger has deleted the task,
/// `data` has only its id, status and circuit.
#[must_use]
pub fn message_writer(circuits: CircuitService) -> Arc<WriteBody> {
    Arc::new(move |delivery: &Delivery, ended: Option<&EndedTask>| {
        let fitting =
            |data: &Value| Some(message(delivery, data)).filter(|body| body.len() < BODY_BYTES_MAX);
        let whole = ended.and_then(|ended| {
            let mut task = ended_task(&circuits, ended);
            fitting(&task).or_else(|| {
                task.as_object_mut()?.remove("snarkjs")?;
                fitting(&task)
            })
        });
        let has_task = whole.is_some();
        MessageBody {
            text: whole.unwrap_or_else(|| message(delivery, &essence(delivery))),
            has_task,
        }
    })
}

fn message(delivery: &Delivery, data: &Value) -> String {
    let timestamp = rfc3339(delivery.created_at);
    json!(WebhookMessage { data, timestamp, kind: kind(delivery) }).to_string()
}

/// What the delivery itself has.
fn essence(delivery: &Delivery) -> Value {
    let Some(end) = &delivery.about else { return json!({}) };
    let status = end.status.as_str();
    let circuit = end.circuit.name();
    json!({"task_id": end.task.to_string(), "status": status, "circuit": circuit})
}
