//! `zkpnet keys` and `zkpnet tenant`: API keys, and the tenants they belong to.

use super::client::{CallError, Client, EXCHANGE_TIMEOUT, encode, percent_encode};
use super::leader::CoordinatorArgs;
use super::output::{cell, table_of};
use super::tenant_settings::{SettingsArgs, describe_settings};
use super::terminal::Consent;
use super::{ExitStatus, Failure, duration, printable};
use hyper::Method;
use serde_json::{Map, Value, json};
use std::str::FromStr;
use std::time::Duration;
use zkpnet_api::{
    DeletedTenantDocument, KeyListResponse, NewKeyRequest, NewKeyResponse, QuotaDocument,
    RotateRequest, TenantDocument, TenantListResponse,
};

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
    /// The key can only prove this circuit, at /api/v1/circuits/NAME/input?key=KEY
    #[arg(long, value_name = "NAME", conflicts_with = "role")]
    circuit: Option<String>,
    #[command(flatten)]
    service: CoordinatorArgs,
}

#[derive(Debug, clap::Args)]
struct ListArgs {
    /// The tenant; by default that of the own API key, or `default`
    #[arg(long, value_name = "NAME")]
    tenant: Option<String>,
    #[command(flatten)]
    service: CoordinatorArgs,
}

#[derive(Debug, clap::Args)]
struct RotateArgs {
    /// The key's id, as `zkpnet keys list` shows it
    id: String,
    /// How long the old key stays valid
    #[arg(long, value_name = "TIME", default_value = "24h", value_parser = duration)]
    overlap: Duration,
    #[command(flatten)]
    service: CoordinatorArgs,
}

#[derive(Debug, clap::Args)]
struct RevokeArgs {
    /// The key's id, as `zkpnet keys list` shows it
    id: String,
    #[command(flatten)]
    consent: Consent,
    #[command(flatten)]
    service: CoordinatorArgs,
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
    /// Change a tenant's quotas and settings; those that are left out stay, and `none` lifts one
    #[command(visible_alias = "set")]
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
    service: CoordinatorArgs,
}

#[derive(Debug, clap::Args)]
struct TenantListArgs {
    /// List the deleted tenants instead
    #[arg(long)]
    deleted: bool,
    #[command(flatten)]
    service: CoordinatorArgs,
}

#[derive(Debug, clap::Args)]
struct QuotaArgs {
    /// The tenant's name: lower-case letters, digits and `-`
    name: String,
    /// Tasks that wait or are being proved
    #[arg(long, value_name = "N")]
    open_tasks_max: Option<Limit>,
    /// Tasks that are being proved
    #[arg(long, value_name = "N")]
    running_tasks_max: Option<Limit>,
    /// Submissions in a minute
    #[arg(long, value_name = "N")]
    submissions_per_minute_max: Option<Limit>,
    /// Bytes of circuits and of the inputs of open tasks, such as 10GiB
    #[arg(long, value_name = "SIZE", value_parser = size_limit)]
    stored_bytes_max: Option<Limit>,
    #[command(flatten)]
    settings: SettingsArgs,
    #[command(flatten)]
    service: CoordinatorArgs,
}

/// One quota. `None` is no limit.
#[derive(Clone, Copy, Debug)]
struct Limit(Option<u64>);

impl FromStr for Limit {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let number = (text != "none").then(|| text.parse()).transpose();
        number.map(Self).map_err(|_| "expected a whole number, or `none`")
    }
}

fn size_limit(text: &str) -> Result<Limit, &'static str> {
    let size = zkpnet_config::parse_size(text).map(|size| Limit(Some(size.bytes())));
    size.or_else(|| text.parse().ok()).ok_or("expected a size such as 512MiB or 10GiB, or `none`")
}

const KEYS: &str = "/api/v1/keys";
const TENANTS: &str = "/api/v1/tenants";

pub(super) fn run(args: &KeysArgs) -> Result<ExitStatus, Failure> {
    match &args.command {
        KeysCommand::Create(args) => {
            let body = NewKeyRequest {
                name: args.name.clone(),
                role: args.role.clone(),
                tenant: args.tenant.clone(),
                expires_in_seconds: args.expires_in.map(|time| time.as_secs()),
                circuit: args.circuit.clone(),
            };
            let response = args.service.change(|client| client.post(KEYS, &[], &body))?;
            args.service.printer().show(&response, |new: NewKeyResponse| new.key)?;
        }
        KeysCommand::List(args) => {
            let query =
                args.tenant.as_deref().map(|name| format!("?tenant={}", percent_encode(name)));
            let path = format!("{KEYS}{}", query.unwrap_or_default());
            let response = args.service.client()?.get(&path, Duration::ZERO)?;
            args.service.printer().show_with_ages(&response, |list: KeyListResponse| {
                let header = ["ID", "NAME", "TENANT", "ROLE", "STATUS", "EXPIRES", "LAST USED"];
                table_of(header, list.keys, |key| {
                    let expires = cell(&key.expires_at);
                    let used = cell(&key.last_used_at);
                    let role = key.circuit.map_or(key.role, |circuit| format!("only:{circuit}"));
                    [key.id, key.name, key.tenant, role, key.status, expires, used]
                })
            })?;
        }
        KeysCommand::Rotate(args) => {
            let path = format!("{KEYS}/{}/rotate", percent_encode(&args.id));
            let body = RotateRequest { overlap_seconds: Some(args.overlap.as_secs()) };
            let response = args.service.change(|client| client.post(&path, &[], &body))?;
            args.service.printer().show(&response, |new: NewKeyResponse| new.key)?;
        }
        KeysCommand::Revoke(args) => {
            let question = || format!("Revoke the key {}? Its users are refused at once.", args.id);
            if !args.consent.is_given(question)? {
                return Ok(ExitStatus::No);
            }
            let path = format!("{KEYS}/{}", percent_encode(&args.id));
            let response = args.service.change(|client| client.delete(&path))?;
            args.service.printer().print(&response, |_| format!("{} revoked", args.id))?;
        }
    }
    Ok(ExitStatus::Done)
}

pub(super) fn run_tenant(args: &TenantArgs) -> Result<ExitStatus, Failure> {
    match &args.command {
        TenantCommand::Add(args) => {
            let mut body = tenant_body(args, None);
            body.insert("name".to_owned(), args.name.clone().into());
            let response = args.service.change(|client| client.post(TENANTS, &[], &body))?;
            args.service.printer().show(&response, describe)?;
        }
        TenantCommand::SetQuota(args) => {
            let response = args.service.change(|client| set_quota(args, client))?;
            args.service.printer().show(&response, describe)?;
        }
        TenantCommand::List(TenantListArgs { deleted: false, service }) => {
            let response = service.client()?.get(TENANTS, Duration::ZERO)?;
            service.printer().show(&response, |list: TenantListResponse| {
                list.tenants.into_iter().map(with_number).collect::<Vec<_>>().join("\n")
            })?;
        }
        TenantCommand::List(TenantListArgs { deleted: true, service }) => {
            let response = service.client()?.get(TENANTS, Duration::ZERO)?;
            service.printer().show_with_ages(&response, |list: TenantListResponse| {
                table_of(["TENANT", "NUMBER", "DELETED", "CLEARED"], list.deleted, |tenant| {
                    [
                        tenant.tenant,
                        tenant.number.to_string(),
                        tenant.deleted_at,
                        tenant.cleared.to_string(),
                    ]
                })
            })?;
        }
        TenantCommand::Delete(args) => return delete_tenant(args),
    }
    Ok(ExitStatus::Done)
}

fn delete_tenant(args: &DeleteArgs) -> Result<ExitStatus, Failure> {
    let DeleteArgs { name, cancel_tasks, consent, service } = args;
    let question =
        || format!("Delete the tenant {name} for good, with its API keys, circuits and proofs?");
    if !consent.is_given(question)? {
        return Ok(ExitStatus::No);
    }
    let path = format!("{TENANTS}/{}?cancel_tasks={cancel_tasks}", percent_encode(name));
    let response = service.change(|client| client.delete(&path))?;
    service.printer().show(&response, |DeletedTenantDocument { tenant, number, .. }| {
        format!("{} deleted; its number {number} is not used again", printable(&tenant))
    })?;
    Ok(ExitStatus::Done)
}

/// The number comes last, so that scripts find the other columns in their places.
fn with_number(tenant: TenantDocument) -> String {
    let number = tenant.number;
    describe(tenant) + &number.map(|number| format!("  number {number}")).unwrap_or_default()
}

/// The API replaces all four quotas, so the request repeats those that stay.
fn set_quota(args: &QuotaArgs, client: &Client) -> Result<Value, CallError> {
    let TenantListResponse { tenants, .. } = client.read(TENANTS, EXCHANGE_TIMEOUT)?;
    let old = tenants.iter().find(|tenant| tenant.tenant == args.name).map(|tenant| &tenant.quota);
    let path = format!("{TENANTS}/{}", percent_encode(&args.name));
    client.send(Method::PUT, &path, &[], encode(&tenant_body(args, old)))
}

fn tenant_body(args: &QuotaArgs, old: Option<&QuotaDocument>) -> Map<String, Value> {
    let mut body = args.settings.fields();
    if let Value::Object(quota) = json!(quota(args, old)) {
        body.extend(quota);
    }
    // A body that names no quota keeps them all, so lifting the last one needs a null.
    body.entry("open_tasks_max").or_insert(Value::Null);
    body
}

fn quota(args: &QuotaArgs, old: Option<&QuotaDocument>) -> QuotaDocument {
    let limit = |given: Option<Limit>, kept: fn(&QuotaDocument) -> Option<u64>| {
        given.map_or_else(|| old.and_then(kept), |Limit(given)| given)
    };
    QuotaDocument {
        open_tasks_max: limit(args.open_tasks_max, |old| old.open_tasks_max),
        running_tasks_max: limit(args.running_tasks_max, |old| old.running_tasks_max),
        submissions_per_minute_max: limit(args.submissions_per_minute_max, |old| {
            old.submissions_per_minute_max
        }),
        stored_bytes_max: limit(args.stored_bytes_max, |old| old.stored_bytes_max),
    }
}

/// One line for a tenant: what it uses, and its quota.
fn describe(tenant: TenantDocument) -> String {
    let of = |used: u64, max: Option<u64>| {
        max.map_or(used.to_string(), |max| format!("{used} of {max}"))
    };
    let rate =
        cell(&tenant.quota.submissions_per_minute_max.map(|max| format!("  {max} a minute")));
    format!(
        "{}  {} open tasks  {} running  {} bytes{rate}{}",
        printable(&tenant.tenant),
        of(tenant.open_tasks, tenant.quota.open_tasks_max),
        of(tenant.running_tasks, tenant.quota.running_tasks_max),
        of(tenant.stored_bytes, tenant.quota.stored_bytes_max),
        describe_settings(&tenant.settings),
    )
}
