//! `zkpnet circuit check`: makes the service check stored keys again.

use super::{at_leader, circuit_path, describe};
use crate::client::{CallError, Client};
use crate::transfer::{Progress, WITH_PROGRESS, repeated_while_leading, upload};
use crate::{Failure, ServiceArgs, Verdict, member, print_error, print_note, printable};
use serde_json::{Value, json};
use std::path::PathBuf;
use std::time::Duration;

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

pub(super) fn run(args: &CheckArgs) -> Result<Verdict, Failure> {
    let mut names = args.circuits.clone();
    if names.is_empty() {
        let answer = args.service.client()?.get("/api/v1/circuits", Duration::ZERO)?;
        let all = answer["circuits"].as_array().into_iter().flatten();
        let unchecked = all.filter(|circuit| circuit["key_problem"] == "unchecked");
        names.extend(unchecked.map(|circuit| member(circuit, "circuit")));
    }
    if names.is_empty() {
        print_note("no key is marked for another check; name a circuit to check its key anyway");
    }
    let mut has_passed = true;
    for name in &names {
        match at_leader(&args.service, |client| check(args, name, client)) {
            Ok(circuit) => {
                args.service.printer().print(&circuit, describe)?;
                has_passed &= args.ptau.is_none() || circuit["key_origin"] == "ceremony";
            }
            // The next key may be one that was made from this file.
            Err(Failure::Call(error @ CallError::Problem { status: 400 | 403, .. })) => {
                print_error(&format!("{} is unchanged: {error}", printable(name)));
                has_passed = false;
            }
            Err(failure) => return Err(failure),
        }
    }
    Ok(if has_passed { Verdict::Done } else { Verdict::No })
}

fn check(args: &CheckArgs, name: &str, client: &Client) -> Result<Value, Failure> {
    let path = circuit_path(name);
    // A mistyped name must not cost an upload.
    client.get(&path, Duration::ZERO)?;
    let mut body = json!({});
    if let Some(ptau) = &args.ptau {
        body["ptau"] = upload(client, ptau)?.into();
    }
    let mut progress = Progress::new("the service checks the key", Duration::ZERO);
    let check = || client.post(&format!("{path}/check{WITH_PROGRESS}"), &[], &body);
    Ok(repeated_while_leading(client, &mut progress, check)?)
}
