//! Webhooks: `/api/v1/webhooks`.

use super::call::{ApiResult, Call};
use super::tasks::document::meta;
use super::tasks::submission::decode_labels;
use super::tasks::{REPLAYED, idempotency_key};
use super::webhook_bodies::kind;
use crate::access::{Caller, parse_id};
use crate::problem::{FieldError, Problem};
use crate::request::{FromFields as _, Query, RequestId, read_empty_body, rfc3339};
use crate::state::AppState;
use crate::timing::Precision;
use actix_web::HttpResponse;
use actix_web::web::{Path, Payload};
use zkpnet_actors::coordinator::accounts::TenantWebhooks;
use zkpnet_actors::coordinator::raft_node::Consistency;
use zkpnet_actors::coordinator::tasks::read_error;
use zkpnet_api::{
    DeliveryDocument, DeliveryListResponse, DeliveryStatus, MessageResponse, NewWebhookRequest,
    NewWebhookResponse, WebhookDocument, WebhookListResponse,
};
use zkpnet_ledger::{
    Delivery, KeyId, Ledger, MessageId, Rejection, SendResult, TaskFilter, TaskStatus, Webhook,
    WebhookId,
};

/// The ends of tasks that can cause a message.
const EVENTS: [TaskStatus; 3] = [TaskStatus::Completed, TaskStatus::Failed, TaskStatus::Cancelled];
/// The most messages in one answer.
const DELIVERIES_SHOWN_MAX: usize = 100;
/// How many messages are examined for one answer. The ledger waits meanwhile.
const DELIVERIES_SCANNED_MAX: usize = 10_000;

fn webhook_document(webhook: &Webhook, filter: Option<&TaskFilter>) -> WebhookDocument {
    WebhookDocument {
        id: id_text(webhook.id),
        url: webhook.url.to_string(),
        events: webhook.events.iter().map(|event| event.as_str().to_owned()).collect(),
        circuit: filter.and_then(|filter| Some(filter.circuit.as_ref()?.name().to_owned())),
        meta: filter.map(|filter| meta(&filter.labels)).unwrap_or_default(),
        status: if webhook.is_disabled { "disabled" } else { "enabled" }.to_owned(),
        dropped: webhook.dropped,
        created_at: rfc3339(webhook.created_at),
    }
}

fn id_text(id: WebhookId) -> String {
    crate::access::id_text(KeyId(id.0))
}

fn webhook_id(text: &str) -> Result<WebhookId, Problem> {
    let id = parse_id(text).map(|KeyId(number)| WebhookId(number));
    id.ok_or_else(|| {
        Problem::field("id", "must have 16 hex digits, as `zkpnet webhook list` shows them")
    })
}

fn webhooks_of(caller: Caller, state: &AppState) -> TenantWebhooks<'_> {
    TenantWebhooks { raft: &state.raft, webhooks: &state.webhooks, tenant: caller.tenant }
}

fn with_secret(
    webhook: &Webhook,
    filter: &TaskFilter,
    secret: &str,
    RequestId(request_id): RequestId,
) -> NewWebhookResponse {
    let secret = secret.to_owned();
    let document = webhook_document(webhook, Some(filter));
    NewWebhookResponse { success: true, secret, document, request_id }
}

/// List the webhooks
#[utoipa::path(
    get, path = "/api/v1/webhooks", tag = "webhooks", operation_id = "listWebhooks",
    responses(
        (status = 200, description = "The webhooks, without their secrets",
            body = WebhookListResponse)
    )
)]
pub(crate) async fn list(call: Call) -> ApiResult {
    let read = |ledger: &Ledger| -> Vec<WebhookDocument> {
        let document = |webhook| webhook_document(webhook, ledger.webhook_filter(webhook));
        ledger.webhooks_of(call.caller.tenant).map(document).collect()
    };
    let response =
        webhooks_of(call.caller, &call.state).raft.query(read, Consistency::Linearizable).await;
    let webhooks = response.map_err(read_error)?.value;
    Ok(HttpResponse::Ok().json(WebhookListResponse {
        success: true,
        webhooks,
        request_id: call.id.0,
    }))
}

fn decode_events(names: Option<Vec<String>>) -> Result<Vec<TaskStatus>, FieldError> {
    let Some(names) = names else { return Ok(EVENTS.to_vec()) };
    let wrong = || FieldError::new("events", "must have some of completed, failed and cancelled");
    let mut events = Vec::new();
    for name in &names {
        // Messages name their type in this form.
        let name = name.trim_prefix("task.");
        let event = EVENTS.into_iter().find(|event| event.as_str() == name).ok_or_else(wrong)?;
        if !events.contains(&event) {
            events.push(event);
        }
    }
    if events.is_empty() { Err(wrong()) } else { Ok(events) }
}

/// Add a webhook
///
/// From now on, the URL gets a message whenever a task of the tenant ends that has the `circuit`
/// and the labels. The messages follow Standard Webhooks 1.0.0. Their body is a `WebhookMessage`.
#[utoipa::path(
    post, path = "/api/v1/webhooks", tag = "webhooks", operation_id = "addWebhook",
    request_body = NewWebhookRequest,
    params(
        ("Idempotency-Key" = Option<String>, Header,
            description = "The same key adds no second webhook. For 24 hours, the response is \
                           repeated")
    ),
    responses(
        (status = 201, description = "The webhook. Its secret is shown only once",
            body = NewWebhookResponse),
        (status = 409, description = "The tenant has too many webhooks, or the cluster does not \
                                      know webhooks yet"),
        (status = 422, description = "The idempotency key was used for another request")
    )
)]
pub(crate) async fn add(call: Call, payload: Payload) -> ApiResult {
    let NewWebhookRequest { url, events, circuit, meta } =
        call.read_json(payload, NewWebhookRequest::from_body).await?;
    let events = decode_events(events)?;
    let circuit = circuit.map(|name| call.caller.circuit(&name)).transpose();
    let circuit = circuit.map_err(|error| Problem::field("circuit", error.to_string()))?;
    let filter = TaskFilter { circuit, labels: decode_labels(meta)?, ..TaskFilter::default() };
    let key = idempotency_key(call.request.headers())?;
    let added =
        webhooks_of(call.caller, &call.state).add(url, events, &filter, key.as_ref()).await?;
    let mut response = HttpResponse::Created();
    if added.is_replay {
        response.insert_header(REPLAYED);
    }
    Ok(response.json(with_secret(&added.webhook, &filter, &added.secret, call.id)))
}

/// Remove a webhook
///
/// Messages that still wait for it are deleted.
#[utoipa::path(
    delete, path = "/api/v1/webhooks/{id}", tag = "webhooks", operation_id = "removeWebhook",
    params(("id" = String, Path, description = "The webhook's number, with 16 hex digits")),
    responses(
        (status = 204, description = "The webhook is removed"),
        (status = 400, description = "The number is wrong"),
        (status = 404, description = "There is no such webhook")
    )
)]
pub(crate) async fn remove(call: Call, path: Path<String>) -> ApiResult {
    let webhook = webhook_id(&path)?;
    webhooks_of(call.caller, &call.state).remove(webhook).await?;
    Ok(HttpResponse::NoContent().finish())
}

/// Replace a webhook's secret
///
/// For 24 hours, each message is signed with the old secret, too.
#[utoipa::path(
    post, path = "/api/v1/webhooks/{id}/rotate", tag = "webhooks", operation_id = "rotateWebhook",
    params(("id" = String, Path, description = "The webhook's number, with 16 hex digits")),
    responses(
        (status = 201, description = "The webhook. Its new secret is shown only once",
            body = NewWebhookResponse),
        (status = 400, description = "The number or the body is wrong"),
        (status = 404, description = "There is no such webhook")
    )
)]
pub(crate) async fn rotate(call: Call, payload: Payload, path: Path<String>) -> ApiResult {
    read_empty_body(&call.request, payload, &call.limits).await?;
    let webhook = webhook_id(&path)?;
    let webhooks = webhooks_of(call.caller, &call.state);
    let (webhook, secret) = webhooks.rotate(webhook).await?;
    let filter = webhooks.filter_of(&webhook);
    Ok(HttpResponse::Created().json(with_secret(&webhook, &filter, &secret, call.id)))
}

/// A message is created and sent when its task ends.
fn delivery_document(delivery: &Delivery, precision: Precision) -> DeliveryDocument {
    let (last_status, last_error) = match &delivery.last_attempt {
        Some((_, SendResult::Answered(status))) => (Some(*status), None),
        Some((_, SendResult::NoAnswer(reason))) => (None, Some(reason.to_string())),
        None => (None, None),
    };
    DeliveryDocument {
        message_id: delivery.id.message.to_string(),
        kind: kind(delivery),
        task_id: delivery.about.as_ref().map(|end| end.task.to_string()),
        status: delivery.status().to_owned(),
        attempts: delivery.attempts,
        created_at: precision.text(delivery.created_at),
        last_attempt_at: delivery.last_attempt.as_ref().map(|(at, _)| precision.text(*at)),
        last_status,
        last_error,
        next_attempt_at: delivery.next_at.map(|at| precision.text(at)),
    }
}

fn parse_status(text: &str) -> Result<String, &'static str> {
    let is_status = ["pending", "delivered", "failed"].contains(&text);
    is_status.then(|| text.to_owned()).ok_or("must be pending, delivered or failed")
}

/// List the messages to a webhook
#[utoipa::path(
    get, path = "/api/v1/webhooks/{id}/deliveries", tag = "webhooks",
    operation_id = "listDeliveries",
    params(
        ("id" = String, Path, description = "The webhook's number, with 16 hex digits"),
        ("status" = inline(Option<DeliveryStatus>), Query,
            description = "`pending`, `delivered` or `failed`; all when absent")
    ),
    responses(
        (status = 200, description = "The latest messages", body = DeliveryListResponse),
        (status = 400, description = "A parameter is wrong"),
        (status = 404, description = "There is no such webhook")
    )
)]
pub(crate) async fn deliveries(call: Call, path: Path<String>) -> ApiResult {
    let status = Query::of(&call.request, &["status"])?.take_as("status", parse_status)?;
    let tenant = call.caller.tenant;
    let webhook = webhook_id(&path)?;
    let is_wanted =
        |delivery: &&Delivery| status.as_ref().is_none_or(|status| delivery.status() == status);
    let precision = call.timing_visibility().overall;
    let read = |ledger: &Ledger| {
        let dropped = ledger.webhook(tenant, webhook)?.dropped;
        let latest = ledger.deliveries_of(tenant, webhook).take(DELIVERIES_SCANNED_MAX);
        let shown = latest.filter(is_wanted).take(DELIVERIES_SHOWN_MAX);
        Some((
            shown.map(|delivery| delivery_document(delivery, precision)).collect::<Vec<_>>(),
            dropped,
        ))
    };
    let response =
        webhooks_of(call.caller, &call.state).raft.query(read, Consistency::Linearizable).await;
    let (deliveries, dropped) =
        response.map_err(read_error)?.value.ok_or(Rejection::UnknownWebhook)?;
    let response =
        DeliveryListResponse { success: true, deliveries, dropped, request_id: call.id.0 };
    Ok(HttpResponse::Ok().json(response))
}

fn accepted(message: MessageId, RequestId(request_id): RequestId) -> HttpResponse {
    let message_id = message.to_string();
    HttpResponse::Accepted().json(MessageResponse { success: true, message_id, request_id })
}

/// Send a test message
///
/// This also enables a disabled webhook. The list of its messages shows the result.
#[utoipa::path(
    post, path = "/api/v1/webhooks/{id}/test", tag = "webhooks", operation_id = "testWebhook",
    params(("id" = String, Path, description = "The webhook's number, with 16 hex digits")),
    responses(
        (status = 202, description = "The message will be sent", body = MessageResponse),
        (status = 400, description = "The number or the body is wrong"),
        (status = 404, description = "There is no such webhook"),
        (status = 429, description = "Too many messages wait")
    )
)]
pub(crate) async fn test(call: Call, payload: Payload, path: Path<String>) -> ApiResult {
    read_empty_body(&call.request, payload, &call.limits).await?;
    let webhook = webhook_id(&path)?;
    Ok(accepted(webhooks_of(call.caller, &call.state).test(webhook).await?, call.id))
}

/// Send a message again
///
/// The message keeps its id. This also enables a disabled webhook.
#[utoipa::path(
    post, path = "/api/v1/webhooks/{id}/deliveries/{message}/redeliver", tag = "webhooks",
    operation_id = "redeliver",
    params(
        ("id" = String, Path, description = "The webhook's number, with 16 hex digits"),
        ("message" = String, Path, description = "The message's id")
    ),
    responses(
        (status = 202, description = "The message will be sent", body = MessageResponse),
        (status = 400, description = "An id or the body is wrong"),
        (status = 404, description = "There is no such webhook or message")
    )
)]
pub(crate) async fn redeliver(
    call: Call,
    payload: Payload,
    path: Path<(String, String)>,
) -> ApiResult {
    read_empty_body(&call.request, payload, &call.limits).await?;
    let (webhook, message) = path.into_inner();
    let webhook = webhook_id(&webhook)?;
    let wrong = || Problem::field("message", "must be the id of a message, msg_…");
    let message = MessageId::parse(&message).ok_or_else(wrong)?;
    webhooks_of(call.caller, &call.state).redeliver(webhook, message).await?;
    Ok(accepted(message, call.id))
}
