//! `zkpnet circuit`: the circuits of a service, and how users add their own.

mod check;
mod history;
mod prepare;
mod replacement;

use self::replacement::{Replaced, warn_if_key_changed, warn_if_unchecked};
use super::circuit_files::{CircuitFiles, check_powers};
use super::client::{CallError, Client, EXCHANGE_TIMEOUT, circuit_path, decode, percent_encode};
use super::export::{ExportFilesArgs, export_files};
use super::leader::{CoordinatorArgs, at_leader_or_gateway, with_coordinator_hint};
use super::output::{cell, printable_lines};
use super::terminal::Consent;
use super::transfer::{
    PAUSE, Progress, RETRY_LIMIT, WITH_PROGRESS, check_size, is_still_checking, retry,
    retry_while_leading, upload,
};
use super::{
    ExitStatus, Failure, Format, ServiceArgs, print_line, print_note, print_warning, printable,
    table,
};
use anyhow::anyhow;
use serde::Serialize;
use serde_json::Value;
use std::cell::OnceCell;
use std::path::PathBuf;
use std::thread::sleep;
use std::time::{Duration, Instant};
use zkpnet_api::{
    AddCircuitRequest, CircuitDocument, CircuitListResponse, ReplaceKeyRequest, ReplaceKeyResponse,
    ReplaceZkeyRequest,
};
use zkpnet_circom::Curve;

/// Arguments of `zkpnet circuit`.
#[derive(Debug, clap::Args)]
pub struct CircuitArgs {
    #[command(subcommand)]
    command: CircuitCommand,
}

#[derive(Debug, clap::Subcommand)]
enum CircuitCommand {
    /// Add a circuit that circom compiled
    #[command(
        after_help = "Examples:\n  zkpnet circuit add --name login --wasm circuit.wasm --zkey \
                      circuit.zkey\n  circom age.circom --r1cs --wasm --sym --prime bls12381 \
                      -o build\n  zkpnet circuit add build --zkey age.zkey --replace\n  zkpnet circuit add \
                      --name age --from age:v2 --replace"
    )]
    Add(AddArgs),
    /// List the circuits
    List(ServiceArgs),
    /// Show a circuit: its curve, inputs and key
    Show(KeyArgs),
    /// Write a circuit's files, to make a key for it in a ceremony
    #[command(after_help = "Example:
  zkpnet circuit export membership
  zkpnet groth16 setup membership.r1cs final.ptau membership_0.zkey
  zkpnet zkey contribute membership_0.zkey membership_1.zkey --r1cs membership.r1cs --ptau final.ptau
  zkpnet circuit replace-key membership --zkey membership_1.zkey --ptau final.ptau")]
    Export(ExportFilesArgs),
    /// Have an idle worker prepare a circuit's key, so that proofs take less time
    #[command(after_help = "This takes minutes to hours. Tasks continue meanwhile, and `zkpnet \
                            circuit show` tells the progress.")]
    Prepare(prepare::PrepareArgs),
    /// Check stored keys again, and give each the origin that it earns
    #[command(after_help = "Tasks continue meanwhile. Exits with 1 if a check fails, or if a key \
                            does not get the origin `ceremony` with --ptau.")]
    Check(check::CheckArgs),
    /// Remove a circuit that a user added and no open task needs
    Remove(RemoveArgs),
    /// Print a circuit's verifying key, for `proof verify`
    VerifyingKey(KeyArgs),
    /// Replace a circuit's key; open tasks use the new one, finished tasks keep theirs
    ReplaceKey(ReplaceKeyArgs),
    /// List a circuit's recent versions, and whether it can go back to each
    History(history::HistoryArgs),
    /// Go back to a circuit's previous version, without its files
    #[command(after_help = "Each run without --to goes one version further back. A script that \
                            may run again should name the version.")]
    Rollback(history::RollbackArgs),
}

#[derive(Debug, clap::Args)]
struct AddArgs {
    /// circom's output folder, or files: .r1cs, .wasm, .sym, .zkey and .ptau
    #[arg(value_name = "PATH")]
    paths: Vec<PathBuf>,
    /// The constraints; with them, a wrong witness is told from a wrong key
    #[arg(long, value_name = "FILE")]
    r1cs: Option<PathBuf>,
    /// The circuit's name, with an optional tag: `age-check` or `age-check:v2`; by default the name
    /// of the file
    #[arg(long)]
    name: Option<String>,
    /// The witness generator or a witness graph; without it, tasks need finished witnesses or a
    /// witness program
    #[arg(long, value_name = "FILE")]
    wasm: Option<PathBuf>,
    /// The names of the signals (`circom --sym`); without them, public signals are numbered
    #[arg(long, value_name = "FILE")]
    sym: Option<PathBuf>,
    /// The key of snarkjs
    #[arg(long, value_name = "FILE")]
    zkey: Option<PathBuf>,
    /// Have the service make a key that only suits development; `zkpnet dev` needs this only to
    /// replace a better key
    #[arg(long, conflicts_with = "zkey")]
    dev_key: bool,
    /// The powers of tau that the key was made from; the service then checks the key's ceremony
    #[arg(long, value_name = "FILE")]
    ptau: Option<PathBuf>,
    /// All inputs for a witness program, with commas between them; without a .sym, also the sizes
    /// and all public signals in their order: `output:hash,public:root,path[20]`
    #[arg(long, value_name = "NAMES", value_delimiter = ',')]
    inputs: Vec<String>,
    /// In place of files: another tag of this name, whose files and key need no second check
    #[arg(long, value_name = "NAME:TAG", requires = "name")]
    #[arg(conflicts_with_all = ["paths", "r1cs", "wasm", "sym", "zkey", "ptau", "inputs"])]
    from: Option<String>,
    /// Move the name to these files, and keep no others; open tasks finish with their own version
    #[arg(long)]
    replace: bool,
    /// Accept a key with which anyone can forge proofs; its origin is then `dev`
    #[arg(long)]
    allow_test_key: bool,
    /// Accept parts for BN254 that are wrong or unsafe on BLS12-381
    #[arg(long)]
    allow_bn254_parts: bool,
    /// Who computes each witness before its task is accepted; for all tags; with --name and no
    /// files, only this changes
    #[arg(long, value_name = "WHO", value_parser = ["auto", "coordinator", "worker"])]
    check_inputs: Option<String>,
    /// With `false`, no disk gets the inputs of the circuit's tasks in a form that can be read
    /// later; for all tags; with --name and no files, only this changes
    #[arg(long, value_name = "BOOL")]
    keep_inputs: Option<bool>,
    /// With `true`, proofs are faster if many wires have equal values, and their duration reveals
    /// how many; for all tags; with --name and no files, only this changes
    #[arg(long, value_name = "BOOL")]
    merge_equal_values: Option<bool>,
    /// Has no effect. The manual tells scripts to pass it wherever they replace something
    #[arg(long = "yes", short = 'y', hide = true)]
    _yes: bool,
    #[command(flatten)]
    service: ServiceArgs,
}

#[derive(Debug, clap::Args)]
struct RemoveArgs {
    /// The circuit's name
    circuit: String,
    #[command(flatten)]
    consent: Consent,
    #[command(flatten)]
    service: ServiceArgs,
}

#[derive(Debug, clap::Args)]
struct KeyArgs {
    /// The circuit's name, or the digest of its verifying key
    circuit: String,
    #[command(flatten)]
    service: ServiceArgs,
}

#[derive(Debug, clap::Args)]
struct ReplaceKeyArgs {
    /// The circuit's name
    circuit: String,
    /// The digest of a proving key in the leader's storage.keys_dir; by default the leader makes a
    /// new key
    #[arg(long, value_name = "DIGEST")]
    key: Option<String>,
    /// The new key, as snarkjs wrote it; for a circuit that a user added or a built-in one
    #[arg(long, value_name = "FILE", conflicts_with = "key")]
    zkey: Option<PathBuf>,
    /// The new key, as bellman wrote it; for a built-in Merkle circuit
    #[arg(long, value_name = "FILE", conflicts_with_all = ["key", "zkey"])]
    bellman: Option<PathBuf>,
    /// The powers of tau that the key was made from; the service then checks the key's ceremony
    #[arg(long, value_name = "FILE", requires = "zkey")]
    ptau: Option<PathBuf>,
    #[command(flatten)]
    consent: Consent,
    #[command(flatten)]
    service: CoordinatorArgs,
}

pub(super) fn run(args: CircuitArgs) -> Result<ExitStatus, Failure> {
    match args.command {
        CircuitCommand::Add(args) => add(&args),
        CircuitCommand::List(service) => list_circuits(&service),
        CircuitCommand::Show(args) => show_circuit(&args),
        CircuitCommand::Export(args) => export_files(&args),
        CircuitCommand::Prepare(args) => prepare::run(&args),
        CircuitCommand::Check(args) => check::run(&args),
        CircuitCommand::Remove(args) => remove(&args),
        CircuitCommand::VerifyingKey(args) => verifying_key(&args),
        CircuitCommand::ReplaceKey(args) => replace_key(&args),
        CircuitCommand::History(args) => history::list(&args),
        CircuitCommand::Rollback(args) => history::roll_back(&args),
    }
}

fn add(args: &AddArgs) -> Result<ExitStatus, Failure> {
    let named = [&args.r1cs, &args.wasm, &args.sym, &args.zkey, &args.ptau].map(Clone::clone);
    let has_files = !args.paths.is_empty() || named.iter().any(Option::is_some);
    let has_choice = args.check_inputs.is_some()
        || args.keep_inputs.is_some()
        || args.merge_equal_values.is_some();
    let needs_none = args.from.is_some() || args.name.is_some() && has_choice;
    let files = match CircuitFiles(named) {
        none if needs_none && !has_files => none,
        files => files.with(&args.paths).map_err(Failure::Usage)?,
    };
    if let Some(generator) = files.forgotten_generator() {
        print_note(&format!(
            "without a .wasm, tasks need finished witnesses or a worker's witness program; \
             otherwise add --wasm {} --replace",
            generator.display()
        ));
    }
    if let ([.., Some(key), _], true) = (&files.0, args.dev_key) {
        let key = printable(&key.to_string_lossy());
        return Err(Failure::Usage(anyhow!("--dev-key cannot be used with the key {key}")));
    }
    if let [.., Some(key), Some(ptau)] = &files.0 {
        check_powers(ptau, key)?;
    }
    let name = args.name.clone().unwrap_or_else(|| files.name());
    // After a change of the leader, the name may have moved already. So this is read only once.
    let replaced = OnceCell::new();
    args.service.at_leader(|client| {
        let read = || args.replace.then(|| Replaced::read(client, &name));
        add_files(args, &name, &files, replaced.get_or_init(read).as_ref(), client)
    })
}

fn add_files(
    args: &AddArgs,
    name: &str,
    files: &CircuitFiles,
    replaced: Option<&Replaced>,
    client: &Client,
) -> Result<ExitStatus, Failure> {
    files.named().try_for_each(|(kind, path)| check_size(client, kind, path))?;
    let [r1cs, wasm, sym, zkey, ptau] = &files.0;
    let send = |path: &Option<PathBuf>| path.as_ref().map(|path| upload(client, path)).transpose();
    let inputs = args.inputs.iter().map(|name| name.trim().to_owned());
    // Options that are not set are left out, because a server that is not upgraded refuses them.
    let body = AddCircuitRequest {
        name: name.to_owned(),
        r1cs: send(r1cs)?,
        wasm: send(wasm)?,
        sym: send(sym)?,
        zkey: send(zkey)?,
        ptau: send(ptau)?,
        from: args.from.clone(),
        replace: args.replace.then_some(true),
        allow_test_key: args.allow_test_key.then_some(true),
        allow_bn254_parts: args.allow_bn254_parts.then_some(true),
        dev_key: args.dev_key.then_some(true),
        inputs: (!args.inputs.is_empty()).then(|| inputs.collect()),
        check_inputs: args.check_inputs.clone(),
        keep_inputs: args.keep_inputs,
        merge_equal_values: args.merge_equal_values,
    };
    if let Some(replaced) = replaced {
        replaced.warn_before(body.zkey.as_deref());
    }
    let mut progress = Progress::new("the service checks the files", Duration::ZERO);
    let path = format!("/api/v1/circuits{WITH_PROGRESS}");
    let add = || client.post(&path, &[], &body);
    let mut circuit = retry_while_leading(client, &mut progress, add)?;
    drop(progress);
    let added: CircuitDocument = decode(&circuit)?;
    if let Some(replaced) = replaced {
        replaced.warn_after(client, &added);
    }
    if !added.has_key {
        print_note(
            "one machine makes a key for development; anyone who controls that machine can forge proofs",
        );
        circuit = wait_for_key(client, &circuit_path(name))?;
        if let Some(previous) = &added.previous_verifying_key {
            circuit["previous_verifying_key"] = previous.as_str().into();
        }
        // Only the response to the addition warns about the curve.
        let about_curve = added.curve.parse().ok().and_then(Curve::warning);
        if let Some(warnings) = circuit["warnings"].as_array_mut() {
            warnings.extend(about_curve.map(Value::from));
        }
    }
    if let Some(replaced) = replaced {
        warn_if_key_changed(replaced.verifying_key(), circuit["verifying_key"].as_str());
    }
    args.service.printer().show(&circuit, |circuit: CircuitDocument| {
        let choice = input_check_summary(&circuit).filter(|_| args.check_inputs.is_some());
        let line = choice.map(|choice| format!("\n  {}", printable(&choice)));
        describe(circuit) + &line.unwrap_or_default()
    })?;
    Ok(ExitStatus::Done)
}

fn input_check_summary(circuit: &CircuitDocument) -> Option<String> {
    let outputs = match circuit.outputs_checked {
        Some(true) => "the outputs are checked",
        _ => "the outputs rest on trust in the worker",
    };
    circuit.check_inputs.as_ref().map(|choice| format!("check-inputs {choice}: {outputs}"))
}

fn wait_for_key(client: &Client, path: &str) -> Result<Value, CallError> {
    let began = Instant::now();
    let mut waiting = Progress::new("the service makes a key", Duration::from_secs(10));
    loop {
        sleep(pause_for_key(began.elapsed()));
        // The leader may have been lost. Another coordinator then makes the key.
        let response = retry(&mut waiting, || client.get(path, Duration::ZERO))?;
        let CircuitDocument { has_key, key_progress, .. } = decode(&response)?;
        if has_key || began.elapsed() >= RETRY_LIMIT {
            return Ok(response);
        }
        if let Some(percent) = key_progress {
            waiting.say(format!("the service makes a key: {percent} %"));
        }
    }
}

/// A small key is ready in milliseconds, so the pauses begin short and grow with the wait.
fn pause_for_key(waited: Duration) -> Duration {
    (waited / 8).clamp(PAUSE / 100, PAUSE)
}

fn is_from_ceremony(circuit: &CircuitDocument) -> bool {
    circuit.key_origin.as_deref() == Some("ceremony")
}

/// How many names of public signals a summary has. `--output json` has all.
const SIGNALS_SHOWN: usize = 16;

fn describe(circuit: CircuitDocument) -> String {
    let preparation = prepare::summary(&circuit);
    let CircuitDocument { circuit: name, curve, public_inputs: mut signals, .. } = circuit;
    let count = signals.len();
    let constraints = match circuit.constraints {
        Some(1) => "1 constraint".to_owned(),
        other => format!("{} constraints", cell(&other)),
    };
    if count > SIGNALS_SHOWN {
        signals.splice(SIGNALS_SHOWN.., ["…".to_owned()]);
    }
    let names = if count == 0 { String::new() } else { format!(" ({})", signals.join(", ")) };
    let signals = format!("{count} public signal{}{names}", if count == 1 { "" } else { "s" });
    let key =
        circuit.key_origin.map_or("no key yet".to_owned(), |origin| format!("key origin {origin}"));
    let mut lines = vec![format!("{name}  {curve}  {constraints}  {signals}  {key}")];
    for input in circuit.inputs.unwrap_or_default() {
        let length: String = input.dimensions.iter().map(|length| format!("[{length}]")).collect();
        let public = if input.public { "public" } else { "private" };
        lines.push(format!("  input {}{length}  {public}", input.name));
    }
    if circuit.keep_inputs == Some(false) {
        lines.push("  the inputs of its tasks are not kept".to_owned());
    }
    if circuit.merge_equal_values {
        lines.push("  its proofs merge equal values".to_owned());
    }
    lines.extend(preparation.map(|text| format!("  {text}")));
    lines.extend(circuit.warnings.iter().map(|warning| format!("  warning: {warning}")));
    printable_lines(&lines)
}

fn show_circuit(args: &KeyArgs) -> Result<ExitStatus, Failure> {
    let circuit = args.service.client()?.get(&circuit_path(&args.circuit), Duration::ZERO)?;
    args.service.printer().show(&circuit, |circuit: CircuitDocument| {
        let facts = [
            input_check_summary(&circuit),
            circuit.version.as_ref().map(|version| format!("version {version}")),
            circuit.verifying_key.as_ref().map(|digest| format!("verifying key {digest}")),
            circuit.constraint_digest.as_ref().map(|digest| format!("digest {digest}")),
        ];
        let facts = facts.into_iter().flatten().map(|fact| format!("\n  {}", printable(&fact)));
        describe(circuit) + &facts.collect::<String>()
    })?;
    Ok(ExitStatus::Done)
}

fn remove(args: &RemoveArgs) -> Result<ExitStatus, Failure> {
    let question = || format!("Remove the circuit {} and its files?", args.circuit);
    if !args.consent.is_given(question)? {
        return Ok(ExitStatus::No);
    }
    let path = circuit_path(&args.circuit);
    args.service.at_leader(|client| Ok(client.delete(&path)?))?;
    print_line(&format!("{} removed", args.circuit))?;
    Ok(ExitStatus::Done)
}

fn replace_key(args: &ReplaceKeyArgs) -> Result<ExitStatus, Failure> {
    let path = circuit_path(&args.circuit);
    let present: CircuitDocument = args.service.client()?.read(&path, EXCHANGE_TIMEOUT)?;
    if args.zkey.is_some() && present.circuit_type == "merkle_proof" {
        return Err(Failure::Usage(anyhow!(
            "{0} takes keys of bellman only (--bellman); to use a .zkey, write its files with \
             `zkpnet circuit export {0}`, and add them under another name",
            args.circuit
        )));
    }
    if let (Some(key), Some(ptau)) = (&args.zkey, &args.ptau) {
        check_powers(ptau, key)?;
    }
    warn_if_unchecked(&present);
    if is_from_ceremony(&present) && args.ptau.is_none() {
        print_warning("without --ptau, the new key does not get the origin `ceremony`");
    }
    let replaces = present.verifying_key.clone();
    if replaces.is_none() && args.zkey.is_none() && args.bellman.is_none() && args.key.is_none() {
        return Err(Failure::Usage(anyhow!(
            "circuit {} has no key yet; a Merkle circuit takes one from --bellman or --key, and \
             any other from --zkey",
            args.circuit
        )));
    }
    let question = || {
        format!(
            "Replace the key of {}? Programs that check proofs will need the new verifying key.",
            args.circuit
        )
    };
    if replaces.is_some() && !args.consent.is_given(question)? {
        return Ok(ExitStatus::No);
    }
    let service = &args.service;
    let send =
        |file: &PathBuf| at_leader_or_gateway(&service.endpoint()?, |client| upload(client, file));
    let key = args.zkey.as_ref().or(args.bellman.as_ref()).map(send).transpose()?;
    let key = key.or(args.key.clone());
    let ptau = args.ptau.as_ref().map(send).transpose()?;
    let response = if present.circuit_type == "merkle_proof" {
        let body = ReplaceKeyRequest { circuit: args.circuit.clone(), key, replaces, ptau };
        service.change_cluster("replace-key", &body)?
    } else {
        let body = ReplaceZkeyRequest { key, replaces, ptau };
        wait_for_replacement(service, &format!("{path}/replace-key"), &body)?
    };
    warn_if_key_changed(present.verifying_key.as_deref(), response["verifying_key"].as_str());
    service.printer().show(&response, |reply: ReplaceKeyResponse| printable(&reply.message))?;
    Ok(ExitStatus::Done)
}

/// Repeats the request while the leader checks the key.
fn wait_for_replacement(
    service: &CoordinatorArgs,
    path: &str,
    body: &impl Serialize,
) -> Result<Value, Failure> {
    let mut progress = Progress::new("the service checks the key", Duration::ZERO);
    let path = format!("{path}{WITH_PROGRESS}");
    let send = |client: Client| {
        client.post(&path, &[], body).map_err(|error| with_coordinator_hint(error, &client))
    };
    loop {
        match service.at_leader(send) {
            Err(Failure::Call(error)) if is_still_checking(&error) => progress.pause_after(&error),
            response => return response,
        }
    }
}

fn list_circuits(service: &ServiceArgs) -> Result<ExitStatus, Failure> {
    let response = service.client()?.list("circuits")?;
    service.printer().show(&response, |CircuitListResponse { mut circuits, .. }| {
        circuits.sort_by_key(|circuit| circuit.circuit_type != "circom");
        let row = |document: &CircuitDocument| {
            let origin = document.key_origin.as_deref().unwrap_or("no key yet");
            let cells: [&str; 5] = [
                &document.circuit,
                &document.circuit_type,
                &document.curve,
                origin,
                &cell(&document.verifying_key),
            ];
            let mut row = cells.map(printable).to_vec();
            match &*cell(&document.key_problem) {
                "refused" => row.push("refused by keys.require".to_owned()),
                "unchecked" => row.push("needs `circuit check`".to_owned()),
                _ => {}
            }
            row
        };
        let rows: Vec<Vec<String>> = circuits.iter().map(row).collect();
        let header = ["CIRCUIT", "TYPE", "CURVE", "KEY ORIGIN", "VERIFYING KEY", "PROBLEM"];
        table(&header[..rows.iter().map(Vec::len).fold(5, usize::max)], &rows)
    })?;
    Ok(ExitStatus::Done)
}

fn verifying_key(args: &KeyArgs) -> Result<ExitStatus, Failure> {
    let path = format!("/api/v1/circuits/{}/verifying-key", percent_encode(&args.circuit));
    let response = args.service.client()?.get(&path, Duration::ZERO)?;
    match args.service.output {
        // Text output is JSON too: `proof verify` also needs the circuit's name, not only the
        // hexadecimal key.
        Format::Text => print_line(&response.to_string())?,
        Format::Json => print_line(&format!("{response:#}"))?,
    }
    Ok(ExitStatus::Done)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_pauses_for_a_key_grow_to_a_second() {
        let pause = |waited| pause_for_key(Duration::from_millis(waited)).as_millis();
        assert_eq!([0, 800, 60_000].map(pause), [10, 100, 1000]);
    }
}
