//! `zkpnet circuit prepare`: makes the service prepare a circuit's key, or go back to the original.

use super::{circuit_path, describe};
use crate::client::decode;
use crate::output::cell;
use crate::transfer::{PAUSE, Progress, retry};
use crate::{ExitStatus, Failure, ServiceArgs, print_note};
use bytes::Bytes;
use hyper::Method;
use std::time::Duration;
use zkpnet_api::CircuitDocument;

#[derive(Debug, clap::Args)]
pub(super) struct PrepareArgs {
    /// The circuit's name
    circuit: String,
    /// Wait until the key is prepared; exits with 1 if that fails
    #[arg(long)]
    wait: bool,
    /// Delete the prepared points, and prove with the original key again
    #[arg(long, conflicts_with = "wait")]
    off: bool,
    #[command(flatten)]
    service: ServiceArgs,
}

pub(super) fn run(args: &PrepareArgs) -> Result<ExitStatus, Failure> {
    let path = circuit_path(&args.circuit);
    let method = if args.off { Method::DELETE } else { Method::PUT };
    let mut response = args.service.at_leader(|client| {
        Ok(client.send(method.clone(), &format!("{path}/preparation"), &[], Bytes::new())?)
    })?;
    let mut circuit = decode(&response)?;
    let state = |circuit: &CircuitDocument| cell(&circuit.preparation);
    if args.wait {
        let mut progress = Progress::new("the service prepares the key", Duration::from_secs(10));
        // A follower may not know of the request yet.
        let mut unknown = 0;
        while unknown < 5 && !matches!(&*state(&circuit), "ready" | "included" | "failed") {
            progress.say(summary(&circuit).unwrap_or_default());
            std::thread::sleep(PAUSE);
            let client = args.service.client()?;
            response = retry(&mut progress, || client.get(&path, Duration::ZERO))?;
            circuit = decode(&response)?;
            unknown = if state(&circuit).is_empty() { unknown + 1 } else { 0 };
        }
    }
    args.service.printer().show(&response, describe)?;
    let note = match &*state(&circuit) {
        "included" if args.off => "add the circuit again with its original key (`--replace`)",
        "" if args.wait => "the preparation was turned off, or the key was replaced",
        "failed" => return Ok(ExitStatus::No),
        _ => return Ok(ExitStatus::Done),
    };
    print_note(note);
    Ok(ExitStatus::No)
}

/// The state of a circuit's preparation, if it has one.
pub(super) fn summary(circuit: &CircuitDocument) -> Option<String> {
    let state = cell(&circuit.preparation);
    let percent = cell(&circuit.preparation_progress);
    let cause = cell(&circuit.preparation_error);
    let text = match &*state {
        "" => return None,
        "waiting" => "waiting for an idle worker with enough memory".to_owned(),
        "preparing" if !percent.is_empty() => format!("preparing, {percent} %"),
        "included" => "included in the .zkey".to_owned(),
        "failed" => return Some(format!("prepared key: failed: {cause}")),
        _ => state,
    };
    Some(match cause.is_empty() {
        true => format!("prepared key: {text}"),
        false => format!("prepared key: {text} (an attempt failed: {cause})"),
    })
}
