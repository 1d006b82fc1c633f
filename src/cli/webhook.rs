//! `zkpnet webhook`: messages to your server when tasks end.

use super::client::percent_encode;
use super::keys::rows;
use super::terminal::Consent;
use super::{Failure, ServiceArgs, Verdict, member, table};
use bytes::Bytes;
use hyper::Method;
use serde_json::{Value, json};
use std::time::Duration;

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

pub(super) fn run(args: &WebhookArgs) -> Result<Verdict, Failure> {
    match &args.command {
        WebhookCommand::Add(AddArgs { url, on, service }) => {
            let answer = service.post(WEBHOOKS, &json!({"url": url, "events": on}))?;
            service.printer().print(&answer, secret)?;
        }
        WebhookCommand::List(ListArgs { service }) => {
            let answer = service.client()?.get(WEBHOOKS, Duration::ZERO)?;
            service.printer().print(&answer, |answer| {
                let columns = ["id", "url", "events", "status", "dropped"];
                let mut cells = rows(answer, "webhooks", &columns);
                for events in cells.iter_mut().filter_map(|row| row.get_mut(2)) {
                    events.retain(|c| !"[]\"".contains(c));
                }
                table(&["ID", "URL", "EVENTS", "STATUS", "DROPPED"], &cells)
            })?;
        }
        WebhookCommand::Remove(RemoveArgs { of: IdArgs { id, service }, consent }) => {
            let question =
                || format!("Remove the webhook {id}? The messages that wait for it are lost.");
            if !consent.is_given(question)? {
                return Ok(Verdict::No);
            }
            let answer = service.at_leader(|client| {
                Ok(client.send(Method::DELETE, &path(id, ""), &[], Bytes::new())?)
            })?;
            service.printer().print(&answer, |_| format!("{id} removed"))?;
        }
        WebhookCommand::Rotate(IdArgs { id, service }) => {
            let answer = service.post(&path(id, "/rotate"), &json!({}))?;
            service.printer().print(&answer, secret)?;
        }
        WebhookCommand::Test(IdArgs { id, service }) => {
            let answer = service.post(&path(id, "/test"), &json!({}))?;
            service.printer().print(&answer, |answer| member(answer, "message_id"))?;
        }
        WebhookCommand::Deliveries(DeliveriesArgs { id, status, service }) => {
            let query = status.as_ref().map(|status| format!("?status={}", percent_encode(status)));
            let path = path(id, &format!("/deliveries{}", query.unwrap_or_default()));
            let answer = service.client()?.get(&path, Duration::ZERO)?;
            service.printer().print_table(&answer, deliveries)?;
        }
        WebhookCommand::Redeliver(RedeliverArgs { id, message, service }) => {
            let path = path(id, &format!("/deliveries/{}/redeliver", percent_encode(message)));
            let answer = service.post(&path, &json!({}))?;
            service.printer().print(&answer, |answer| member(answer, "message_id"))?;
        }
    }
    Ok(Verdict::Done)
}

fn secret(answer: &Value) -> String {
    format!("id      {}\nsecret  {}", member(answer, "id"), member(answer, "secret"))
}

fn deliveries(answer: &Value) -> String {
    let columns = [
        "message_id",
        "type",
        "task_id",
        "status",
        "attempts",
        "last_status",
        "last_error",
        "next_attempt_at",
    ];
    let header = ["MESSAGE", "TYPE", "TASK", "STATUS", "SENT", "ANSWER", "ERROR", "NEXT"];
    table(&header, &rows(answer, "deliveries", &columns))
}
