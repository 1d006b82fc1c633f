//! `zkpnet circuit check`: makes the service check stored keys again.

use super::{circuit_path, describe, is_from_ceremony};
use crate::client::{CallError, Client, decode};
use crate::transfer::{Progress, WITH_PROGRESS, retry_while_leading, upload};
use crate::{ExitStatus, Failure, ServiceArgs, print_error, print_note, printable};
use anyhow::Context as _;
use serde_json::{Value, json};
use std::path::PathBuf;
use std::time::Duration;
use zkpnet_api::{CheckKeyRequest, CircuitDocument, CircuitListResponse};

#[derive(Debug, clap::Args)]
pub(super) struct CheckArgs {
    /// The circuits' names; by default all of the tenant's that `circuit list` marks for a check
    #[arg(value_name = "CIRCUIT")]
    circuits: Vec<String>,
    /// The powers of tau that the keys were made from; the origin `ceremony` needs them
    #[arg(long, value_name = "FILE")]
    ptau: Option<PathBuf>,
    #[command(flatten)]
    service: ServiceArgs,
}

pub(super) fn run(args: &CheckArgs) -> Result<ExitStatus, Failure> {
    if let Some(ptau) = &args.ptau {
        let unreadable = || format!("cannot read {}", ptau.display());
        std::fs::File::open(ptau).with_context(unreadable).map_err(Failure::Usage)?;
    }
    let mut names = args.circuits.clone();
    if names.is_empty() {
        let list: CircuitListResponse = decode(&args.service.client()?.list("circuits")?)?;
        let is_unchecked =
            |document: &CircuitDocument| document.key_problem.as_deref() == Some("unchecked");
        names.extend(
            list.circuits.into_iter().filter(is_unchecked).map(|document| document.circuit),
        );
    }
    if names.is_empty() {
        print_note(
            "no key is marked in this tenant; `zkpnet doctor` names those of all tenants, once all \
             coordinators are upgraded",
        );
    }
    let mut checked = Vec::new();
    for name in &names {
        match args.service.at_leader(|client| check(args, name, client)) {
            Ok(circuit) => checked.push(circuit),
            // The next key may be one that was made from this file.
            Err(Failure::Call(error @ CallError::Problem { status: 400 | 403 | 404, .. })) => {
                print_error(&format!("{} is unchanged: {error}", printable(name)));
            }
            Err(failure) => {
                report(args, &checked, names.len())?;
                return Err(failure);
            }
        }
    }
    report(args, &checked, names.len())
}

fn report(args: &CheckArgs, checked: &[Value], wanted: usize) -> Result<ExitStatus, Failure> {
    let json = json!({"circuits": checked});
    let CircuitListResponse { circuits, .. } = decode(&json)?;
    let weaker = circuits.iter().filter(|circuit| !is_from_ceremony(circuit)).count();
    let sound = checked.len() - weaker;
    let left = wanted - checked.len();
    args.service.printer().print(&json, |_| {
        let sum = format!("origin ceremony: {sound}, weaker origin: {weaker}, not checked: {left}");
        circuits.into_iter().map(describe).chain([sum]).collect::<Vec<_>>().join("\n")
    })?;
    let has_passed = left == 0 && (weaker == 0 || args.ptau.is_none());
    Ok(if has_passed { ExitStatus::Done } else { ExitStatus::No })
}

fn check(args: &CheckArgs, name: &str, client: &Client) -> Result<Value, Failure> {
    let path = circuit_path(name);
    // A mistyped name must not cost an upload.
    client.get(&path, Duration::ZERO)?;
    let body =
        CheckKeyRequest { ptau: args.ptau.as_ref().map(|path| upload(client, path)).transpose()? };
    let mut progress = Progress::new("the service checks the key", Duration::ZERO);
    let check = || client.post(&format!("{path}/check{WITH_PROGRESS}"), &[], &body);
    Ok(retry_while_leading(client, &mut progress, check)?)
}
