//! `zkpnet keys` and `zkpnet tenant`: API keys, and the tenants they belong to.

use super::client::percent_encode;
use super::leader::MemberService;
use super::terminal::Consent;
use super::{Failure, Verdict, duration, member, printable, table};
use bytes::Bytes;
use hyper::Method;
use serde_json::{Value, json};
use std::time::Duration;

/// Arguments of `zkpnet keys`.
#[derive(Debug, clap::Args)]
pub struct KeysArgs {
    #[command(subcommand)]
    command: KeysCommand,
}

#[derive(Debug, clap::Subcommand)]
enum KeysCommand {
    /// Create an API key and print it; it is shown only once
    #[command(after_help = "Example:\n  zkpnet keys create shop-backend --role prove")]
    Create(CreateArgs),
    /// List API keys, without the keys themselves
    List(ListArgs),
    /// Replace a key by a new one; the old one stays valid for a while
    Rotate(RotateArgs),
    /// Refuse a key from now on
    Revoke(RevokeArgs),
}

#[derive(Debug, clap::Args)]
struct CreateArgs {
    /// What the key is for, such as the name of an application
    name: String,
    /// read, prove or admin; each includes the ones before it
    #[arg(long, default_value = "prove")]
    role: String,
    /// The tenant that the key belongs to; by default that of the own API key, or `default`
    #[arg(long, value_name = "NAME")]
    tenant: Option<String>,
    /// After this time the key expires, such as 24h; by default never
    #[arg(long, value_name = "TIME", value_parser = duration)]
    expires_in: Option<Duration>,
    #[command(flatten)]
    service: MemberService,
}

#[derive(Debug, clap::Args)]
struct ListArgs {
    /// The tenant; by default that of the own API key, or `default`
    #[arg(long, value_name = "NAME")]
    tenant: Option<String>,
    #[command(flatten)]
    service: MemberService,
}

#[derive(Debug, clap::Args)]
struct RotateArgs {
    /// The key's id, as `zkpnet keys list` shows it
    id: String,
    /// How long the old key stays valid
    #[arg(long, value_name = "TIME", default_value = "24h", value_parser = duration)]
    overlap: Duration,
    #[command(flatten)]
    service: MemberService,
}

#[derive(Debug, clap::Args)]
struct RevokeArgs {
    /// The key's id, as `zkpnet keys list` shows it
    id: String,
    #[command(flatten)]
    consent: Consent,
    #[command(flatten)]
    service: MemberService,
}

/// Arguments of `zkpnet tenant`.
#[derive(Debug, clap::Args)]
pub struct TenantArgs {
    #[command(subcommand)]
    command: TenantCommand,
}

#[derive(Debug, clap::Subcommand)]
enum TenantCommand {
    /// Create a tenant
    Add(QuotaArgs),
    /// Replace a tenant's quota; what is left out is no longer limited
    SetQuota(QuotaArgs),
    /// List the tenants with their quotas, what they use, and their numbers
    List(TenantListArgs),
    /// Delete a tenant with its API keys, webhooks, circuits, tasks and proofs
    Delete(DeleteArgs),
}

#[derive(Debug, clap::Args)]
struct DeleteArgs {
    /// The tenant's name
    name: String,
    /// Cancel its open tasks; without this, they prevent the deletion
    #[arg(long)]
    cancel_tasks: bool,
    #[command(flatten)]
    consent: Consent,
    #[command(flatten)]
    service: MemberService,
}

#[derive(Debug, clap::Args)]
struct TenantListArgs {
    /// List the deleted tenants instead
    #[arg(long)]
    deleted: bool,
    #[command(flatten)]
    service: MemberService,
}

#[derive(Debug, clap::Args)]
struct QuotaArgs {
    /// The tenant's name: lower-case letters, digits and `-`
    name: String,
    /// Tasks that wait or are being proved
    #[arg(long, value_name = "N")]
    open_tasks_max: Option<u64>,
    /// Tasks that are being proved
    #[arg(long, value_name = "N")]
    running_tasks_max: Option<u64>,
    /// Submissions in a minute
    #[arg(long, value_name = "N")]
    submissions_per_minute_max: Option<u64>,
    /// Bytes of circuits and of the inputs of open tasks
    #[arg(long, value_name = "BYTES")]
    stored_bytes_max: Option<u64>,
    #[command(flatten)]
    service: MemberService,
}

const KEYS: &str = "/api/v1/keys";
const TENANTS: &str = "/api/v1/tenants";

pub(super) fn run(args: &KeysArgs) -> Result<Verdict, Failure> {
    match &args.command {
        KeysCommand::Create(args) => {
            let mut body = json!({"name": args.name, "role": args.role, "tenant": args.tenant});
            if let Some(time) = args.expires_in {
                body["expires_in_seconds"] = json!(time.as_secs());
            }
            let answer = args.service.change(|client| client.post(KEYS, &[], &body))?;
            args.service.printer().print(&answer, |answer| member(answer, "key"))?;
        }
        KeysCommand::List(args) => {
            let query =
                args.tenant.as_deref().map(|name| format!("?tenant={}", percent_encode(name)));
            let path = format!("{KEYS}{}", query.unwrap_or_default());
            let answer = args.service.client()?.get(&path, Duration::ZERO)?;
            args.service.printer().print_table(&answer, |answer| {
                let columns =
                    ["id", "name", "tenant", "role", "status", "expires_at", "last_used_at"];
                let header = ["ID", "NAME", "TENANT", "ROLE", "STATUS", "EXPIRES", "LAST USED"];
                table(&header, &rows(answer, "keys", &columns))
            })?;
        }
        KeysCommand::Rotate(args) => {
            let path = format!("{KEYS}/{}/rotate", percent_encode(&args.id));
            let body = json!({"overlap_seconds": args.overlap.as_secs()});
            let answer = args.service.change(|client| client.post(&path, &[], &body))?;
            args.service.printer().print(&answer, |answer| member(answer, "key"))?;
        }
        KeysCommand::Revoke(args) => {
            let question = || format!("Revoke the key {}? Its users are refused at once.", args.id);
            if !args.consent.is_given(question)? {
                return Ok(Verdict::No);
            }
            let path = format!("{KEYS}/{}", percent_encode(&args.id));
            let revoke =
                |client: &super::Client| client.send(Method::DELETE, &path, &[], Bytes::new());
            let answer = args.service.change(revoke)?;
            args.service.printer().print(&answer, |_| format!("{} revoked", args.id))?;
        }
    }
    Ok(Verdict::Done)
}

/// The members of each object in a list, as cells of a table.
pub(super) fn rows(answer: &Value, list: &str, columns: &[&str]) -> Vec<Vec<String>> {
    let items = answer.get(list).and_then(Value::as_array).into_iter().flatten();
    let row = |item: &Value| columns.iter().map(|name| printable(&member(item, name))).collect();
    items.map(row).collect()
}

pub(super) fn run_tenant(args: &TenantArgs) -> Result<Verdict, Failure> {
    match &args.command {
        TenantCommand::Add(args) => {
            let mut body = quota(args);
            body["name"] = json!(args.name);
            let answer = args.service.change(|client| client.post(TENANTS, &[], &body))?;
            args.service.printer().print(&answer, describe)?;
        }
        TenantCommand::SetQuota(args) => {
            let path = format!("{TENANTS}/{}", percent_encode(&args.name));
            let body = Bytes::from(quota(args).to_string());
            let answer =
                args.service.change(|client| client.send(Method::PUT, &path, &[], body.clone()))?;
            args.service.printer().print(&answer, describe)?;
        }
        TenantCommand::List(TenantListArgs { deleted: false, service }) => {
            let answer = service.client()?.get(TENANTS, Duration::ZERO)?;
            service.printer().print(&answer, |answer| {
                let tenants = answer.get("tenants").and_then(Value::as_array);
                let lines: Vec<String> = tenants.into_iter().flatten().map(with_number).collect();
                lines.join("\n")
            })?;
        }
        TenantCommand::List(TenantListArgs { deleted: true, service }) => {
            let answer = service.client()?.get(TENANTS, Duration::ZERO)?;
            service.printer().print_table(&answer, |answer| {
                let rows = rows(answer, "deleted", &["tenant", "number", "deleted_at", "cleared"]);
                table(&["TENANT", "NUMBER", "DELETED", "CLEARED"], &rows)
            })?;
        }
        TenantCommand::Delete(args) => return delete_tenant(args),
    }
    Ok(Verdict::Done)
}

fn delete_tenant(args: &DeleteArgs) -> Result<Verdict, Failure> {
    let DeleteArgs { name, cancel_tasks, consent, service } = args;
    let question =
        || format!("Delete the tenant {name} for good, with its API keys, circuits and proofs?");
    if !consent.is_given(question)? {
        return Ok(Verdict::No);
    }
    let path = format!("{TENANTS}/{}?cancel_tasks={cancel_tasks}", percent_encode(name));
    let answer = service.change(|client| client.send(Method::DELETE, &path, &[], Bytes::new()))?;
    service.printer().print(&answer, |answer| {
        let [name, number] = ["tenant", "number"].map(|field| printable(&member(answer, field)));
        format!("{name} deleted; its number {number} is not used again")
    })?;
    Ok(Verdict::Done)
}

/// The number comes last, so that scripts find the other columns in their places.
fn with_number(tenant: &Value) -> String {
    // A service of an earlier release sends no number.
    let number = tenant.get("number").and_then(Value::as_u64);
    describe(tenant) + &number.map(|number| format!("  number {number}")).unwrap_or_default()
}

fn quota(args: &QuotaArgs) -> Value {
    json!({
        "open_tasks_max": args.open_tasks_max,
        "running_tasks_max": args.running_tasks_max,
        "submissions_per_minute_max": args.submissions_per_minute_max,
        "stored_bytes_max": args.stored_bytes_max,
    })
}

/// One line for a tenant: what it uses, and its quota.
fn describe(tenant: &Value) -> String {
    let quota = tenant.get("quota").cloned().unwrap_or_default();
    let of = |used: &str, limit: &str| {
        let limit = member(&quota, limit);
        let limit = if limit.is_empty() { String::new() } else { format!(" of {limit}") };
        format!("{}{limit}", member(tenant, used))
    };
    let per_minute = member(&quota, "submissions_per_minute_max");
    let rate =
        if per_minute.is_empty() { String::new() } else { format!("  {per_minute} a minute") };
    format!(
        "{}  {} open tasks  {} running  {} bytes{rate}",
        printable(&member(tenant, "tenant")),
        of("open_tasks", "open_tasks_max"),
        of("running_tasks", "running_tasks_max"),
        of("stored_bytes", "stored_bytes_max"),
    )
}
