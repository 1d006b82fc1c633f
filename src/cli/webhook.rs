//! `zkpnet webhook`: messages to your server when tasks end.

use super::client::percent_encode;
use super::list::label;
use super::output::{cell, table_of};
use super::terminal::Consent;
use super::{ExitStatus, Failure, ServiceArgs};
use anyhow::anyhow;
use serde_json::json;
use std::collections::BTreeMap;
use std::time::Duration;
use zkpnet_api::{
    DeliveryListResponse, MessageResponse, NewWebhookRequest, NewWebhookResponse,
    WebhookListResponse,
};

/// Arguments of `zkpnet webhook`.
#[derive(Debug, clap::Args)]
pub struct WebhookArgs {
    #[command(subcommand)]
    command: WebhookCommand,
}

#[derive(Debug, clap::Subcommand)]
enum WebhookCommand {
    /// Add a webhook, and print its id and its secret; the secret is shown only once
    Add(AddArgs),
    /// List the webhooks, without their secrets
    List(ListArgs),
    /// Remove a webhook, and the messages that wait for it
    Remove(RemoveArgs),
    /// Print a new secret; messages are also signed with the old one for 24 hours
    Rotate(IdArgs),
    /// Send a test message
    Test(IdArgs),
    /// List the latest messages to a webhook, and what became of them
    Deliveries(DeliveriesArgs),
    /// Send a message again
    Redeliver(RedeliverArgs),
}

#[derive(Debug, clap::Args)]
struct AddArgs {
    /// Where to send the messages, such as https://example.com/hook
    url: String,
    /// Which ends of tasks cause a message: completed, failed, cancelled; all by default
    #[arg(long, value_name = "STATUS", value_delimiter = ',')]
    on: Option<Vec<String>>,
    /// Only the tasks of this circuit
    #[arg(long)]
    circuit: Option<String>,
    /// Only the tasks with this label, such as job=payroll-7; repeat it for further ones
    #[arg(long, value_parser = label, value_name = "NAME=VALUE")]
    meta: Vec<(String, String)>,
    #[command(flatten)]
    service: ServiceArgs,
}

#[derive(Debug, clap::Args)]
struct ListArgs {
    #[command(flatten)]
    service: ServiceArgs,
}

#[derive(Debug, clap::Args)]
struct IdArgs {
    /// The webhook's id, as `zkpnet webhook list` shows it
    id: String,
    #[command(flatten)]
    service: ServiceArgs,
}

#[derive(Debug, clap::Args)]
struct RemoveArgs {
    #[command(flatten)]
    of: IdArgs,
    #[command(flatten)]
    consent: Consent,
}

#[derive(Debug, clap::Args)]
struct DeliveriesArgs {
    /// The webhook's id, as `zkpnet webhook list` shows it
    id: String,
    /// Only messages with this status: pending, delivered or failed
    #[arg(long)]
    status: Option<String>,
    #[command(flatten)]
    service: ServiceArgs,
}

#[derive(Debug, clap::Args)]
struct RedeliverArgs {
    /// The webhook's id, as `zkpnet webhook list` shows it
    id: String,
    /// The message's id, as `zkpnet webhook deliveries` shows it
    message: String,
    #[command(flatten)]
    service: ServiceArgs,
}

const WEBHOOKS: &str = "/api/v1/webhooks";

fn path(id: &str, rest: &str) -> String {
    format!("{WEBHOOKS}/{}{rest}", percent_encode(id))
}

pub(super) fn run(args: &WebhookArgs) -> Result<ExitStatus, Failure> {
    match &args.command {
        WebhookCommand::Add(AddArgs { url, on, circuit, meta, service }) => {
            let labels: BTreeMap<_, _> = meta.iter().cloned().collect();
            if labels.len() < meta.len() {
                let reason = "--meta names a label twice; add a webhook for each value";
                return Err(Failure::Usage(anyhow!(reason)));
            }
            let body = NewWebhookRequest {
                url: url.clone(),
                events: on.clone(),
                circuit: circuit.clone(),
                meta: (!labels.is_empty()).then_some(labels),
            };
            service.printer().show(&service.post(WEBHOOKS, &body)?, secret)?;
        }
        WebhookCommand::List(ListArgs { service }) => {
            let response = service.client()?.get(WEBHOOKS, Duration::ZERO)?;
            service.printer().show(&response, webhooks)?;
        }
        WebhookCommand::Remove(RemoveArgs { of: IdArgs { id, service }, consent }) => {
            let question =
                || format!("Remove the webhook {id}? The messages that wait for it are lost.");
            if !consent.is_given(question)? {
                return Ok(ExitStatus::No);
            }
            let response = service.at_leader(|client| Ok(client.delete(&path(id, ""))?))?;
            service.printer().print(&response, |_| format!("{id} removed"))?;
        }
        WebhookCommand::Rotate(IdArgs { id, service }) => {
            let response = service.post(&path(id, "/rotate"), &json!({}))?;
            service.printer().show(&response, secret)?;
        }
        WebhookCommand::Test(IdArgs { id, service }) => {
            let response = service.post(&path(id, "/test"), &json!({}))?;
            service.printer().show(&response, |reply: MessageResponse| reply.message_id)?;
        }
        WebhookCommand::Deliveries(DeliveriesArgs { id, status, service }) => {
            let query = status.as_ref().map(|status| format!("?status={}", percent_encode(status)));
            let path = path(id, &format!("/deliveries{}", query.unwrap_or_default()));
            let response = service.client()?.get(&path, Duration::ZERO)?;
            service.printer().show_with_ages(&response, deliveries)?;
        }
        WebhookCommand::Redeliver(RedeliverArgs { id, message, service }) => {
            let path = path(id, &format!("/deliveries/{}/redeliver", percent_encode(message)));
            let response = service.post(&path, &json!({}))?;
            service.printer().show(&response, |reply: MessageResponse| reply.message_id)?;
        }
    }
    Ok(ExitStatus::Done)
}

fn secret(new: NewWebhookResponse) -> String {
    format!("id      {}\nsecret  {}", new.document.id, new.secret)
}

fn webhooks(list: WebhookListResponse) -> String {
    table_of(["ID", "URL", "EVENTS", "STATUS", "DROPPED", "ONLY"], list.webhooks, |webhook| {
        let labels = webhook.meta.iter().map(|(name, value)| format!("{name}={value}"));
        let only: Vec<String> = webhook.circuit.into_iter().chain(labels).collect();
        let events = webhook.events.join(",");
        let dropped = webhook.dropped.to_string();
        [webhook.id, webhook.url, events, webhook.status, dropped, only.join(" ")]
    })
}

fn deliveries(list: DeliveryListResponse) -> String {
    let header = ["MESSAGE", "TYPE", "TASK", "STATUS", "SENT", "ANSWER", "ERROR", "NEXT"];
    table_of(header, list.deliveries, |delivery| {
        let [task, error, next] =
            [&delivery.task_id, &delivery.last_error, &delivery.next_attempt_at].map(cell);
        let sent = delivery.attempts.to_string();
        let status = cell(&delivery.last_status);
        [delivery.message_id, delivery.kind, task, delivery.status, sent, status, error, next]
    })
}
