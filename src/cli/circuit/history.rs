//! `zkpnet circuit history` and `zkpnet circuit rollback`.

use super::replacement::{warn_if_curve_changed, warn_if_key_changed};
use super::{circuit_path, describe};
use crate::client::{EXCHANGE_TIMEOUT, decode};
use crate::output::{cell, table_of};
use crate::terminal::Consent;
use crate::{ExitStatus, Failure, ServiceArgs, print_error, print_note, printable};
use std::time::Duration;
use zkpnet_api::{CircuitDocument, CircuitHistoryResponse, RollbackRequest, VersionDocument};

#[derive(Debug, clap::Args)]
pub(super) struct HistoryArgs {
    /// The circuit's name
    circuit: String,
    #[command(flatten)]
    service: ServiceArgs,
}

#[derive(Debug, clap::Args)]
pub(super) struct RollbackArgs {
    /// The circuit's name
    circuit: String,
    /// A version from `circuit history`; by default the one that the current version replaced
    #[arg(long, value_name = "VERSION")]
    to: Option<String>,
    /// Accept a key of the origin `dev`; `zkpnet dev` needs this only to replace a better key
    #[arg(long, alias = "allow-test-key")]
    dev_key: bool,
    #[command(flatten)]
    consent: Consent,
    #[command(flatten)]
    service: ServiceArgs,
}

pub(super) fn list(args: &HistoryArgs) -> Result<ExitStatus, Failure> {
    let path = format!("{}/history", circuit_path(&args.circuit));
    let response = args.service.client()?.get(&path, Duration::ZERO)?;
    args.service.printer().show(&response, |history: CircuitHistoryResponse| {
        let header = ["VERSION", "SINCE", "KEY ORIGIN", "VERIFYING KEY", "CURVE", "ROLLBACK"];
        table_of(header, history.versions, |entry| {
            let rollback = match &entry.reason {
                Some(reason) => format!("no: {reason}"),
                None if entry.state == "current" => "current".to_owned(),
                None => {
                    let previous = if entry.previous { " (previous)" } else { "" };
                    let consent = if entry.needs_dev_key { ", with --dev-key" } else { "" };
                    format!("yes{previous}{consent}")
                }
            };
            let origin = entry.key_origin.unwrap_or_else(|| "no key yet".to_owned());
            let key = cell(&entry.verifying_key);
            [entry.version, cell(&entry.since), origin, key, cell(&entry.curve), rollback]
        })
    })?;
    Ok(ExitStatus::Done)
}

pub(super) fn roll_back(args: &RollbackArgs) -> Result<ExitStatus, Failure> {
    let path = circuit_path(&args.circuit);
    let CircuitHistoryResponse { circuit: name, versions, .. } =
        args.service.client()?.read(&format!("{path}/history"), EXCHANGE_TIMEOUT)?;
    let Some(to) = args.to.clone().or_else(|| previous(&name, &versions)) else {
        return Ok(ExitStatus::No);
    };
    let current = versions.into_iter().next().unwrap_or_default();
    let question = || format!("Return {name} from version {} to {to}?", current.version);
    if current.version == to {
        print_note(&printable(&format!("{name} has this version already")));
    } else if !args.consent.is_given(question)? {
        return Ok(ExitStatus::No);
    }
    let dev_key = args.dev_key.then_some(true);
    let body = RollbackRequest { to, from: Some(current.version), dev_key };
    let response =
        args.service.post(&format!("{path}/rollback"), &body).inspect_err(|failure| {
            if matches!(failure, Failure::Call(error) if !error.is_refusal()) {
                let note =
                    format!("it may have gone back: repeat the command with `--to {}`", body.to);
                print_note(&printable(&note));
            }
        })?;
    let circuit: CircuitDocument = decode(&response)?;
    warn_if_key_changed(current.verifying_key.as_deref(), circuit.verifying_key.as_deref());
    warn_if_curve_changed(current.curve.as_deref(), &circuit.curve);
    args.service.printer().show(&response, |circuit: CircuitDocument| {
        let version = cell(&circuit.version);
        format!("{}\n  version {version}", describe(circuit))
    })?;
    Ok(ExitStatus::Done)
}

/// The previous version. If the circuit cannot go back to it, this says why, and picks no other.
fn previous(name: &str, versions: &[VersionDocument]) -> Option<String> {
    let problem = match versions.iter().find(|entry| entry.previous) {
        // The service refuses that with its own code.
        Some(entry) if ["kept", "refused"].contains(&entry.state.as_str()) => {
            return Some(entry.version.clone());
        }
        Some(entry) => format!("cannot go back to its previous version: {}", cell(&entry.reason)),
        None => "has no previous version in its history".to_owned(),
    };
    let has_others = versions.iter().any(|entry| entry.state == "kept");
    let advice = match has_others {
        true => "`--to` takes another version from `zkpnet circuit history`",
        false => "`zkpnet circuit add --replace` takes the files of any version",
    };
    print_error(&printable(&format!("{name} {problem}; {advice}")));
    None
}
