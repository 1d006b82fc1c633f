//! `zkpnet task`: submit, prove, get, cancel, retry. `list` has list, and `follow` has watch and
//! explain. `jobs` has the commands that select tasks by label.

use super::client::{EXCHANGE_TIMEOUT, Page, circuit_path, decode};
use super::export::{Destination, Program, create_folder};
use super::follow::{self, ExplainArgs, WatchArgs};
use super::jobs::{self, ChangeArgs, CountArgs, ResultsArgs};
use super::leaves::{parse_leaf, read_leaves};
use super::list::{self, ListArgs, label};
use super::output::printable_lines;
use super::submission::{note_if_interrupted, submit_json, task_path, wait_for, whole_id};
use super::witness::WitnessFile;
use super::{
    ExitStatus, Failure, Format, ServiceArgs, duration, print_line, print_note, printable, signals,
};
use anyhow::bail;
use serde_json::{Map, Value, json};
use std::path::PathBuf;
use std::time::Duration;
use zkpnet_api::json::RawJson;
use zkpnet_api::{
    CommonOptions, PriorityName, ProveRequest, StepsDocument, TaskDocument, TimingsDocument,
};
use zkpnet_offline::draft::Overwrite;
use zkpnet_offline::typed_file::{is_witness, read_inputs, read_json};

/// Maximum size of inputs that are read into memory.
const FILE_BYTES_MAX: u64 = 768 << 20;
/// How long `--to` waits without `--wait`.
const WAIT_FOR_FILES: Duration = Duration::from_mins(10);

/// Arguments of `zkpnet task`.
#[derive(Debug, clap::Args)]
pub struct TaskArgs {
    #[command(subcommand)]
    command: TaskCommand,
}

#[derive(Debug, clap::Subcommand)]
enum TaskCommand {
    /// Submit a task for a built-in circuit
    Submit(SubmitArgs),
    /// Prove with a circuit, by its name
    #[command(after_help = "Example:\n  zkpnet task prove age-check input.json --to proof")]
    Prove(ProveArgs),
    /// Show a task
    Get(GetArgs),
    /// List tasks, newest first
    #[command(after_help = "Example:\n  zkpnet task list --status failed --meta order=4711")]
    List(ListArgs),
    /// Count the tasks with a label by status, or wait until they have ended
    #[command(after_help = "Example:\n  zkpnet task count --meta job=payroll-7 --wait 1h")]
    Count(CountArgs),
    /// Print the tasks with a label and their proofs, or write the proofs to files
    #[command(after_help = "Example:\n  zkpnet task results --meta job=payroll-7 --format evm")]
    Results(ResultsArgs),
    /// Cancel a task, or all open tasks with a label
    Cancel(ChangeArgs),
    /// Delete a finished task or all with a label: their proofs, kept inputs and archived rows
    Delete(ChangeArgs),
    /// Submit a failed task again, as a new task
    Retry(RetryArgs),
    /// Show what happens to a task until it has ended, or what happens to all tasks
    Watch(WatchArgs),
    /// Show what happened to a task, what it waits for, and when it will probably be proved
    Explain(ExplainArgs),
}

#[derive(Debug, clap::Args)]
struct SubmitArgs {
    #[command(subcommand)]
    kind: SubmitKind,
}

#[derive(Debug, clap::Subcommand)]
enum SubmitKind {
    /// Prove knowledge of a leaf of a Merkle tree with a public root
    Merkle(Box<MerkleArgs>),
}

#[derive(Debug, clap::Args)]
#[command(
    group = clap::ArgGroup::new("tree").required(true).args(["leaves_file", "leaf", "path_file"])
)]
struct MerkleArgs {
    /// A file with all leaves: a JSON array, or one leaf per line; `-` is standard input
    #[arg(long, value_name = "FILE", requires = "leaf_index")]
    leaves_file: Option<PathBuf>,
    /// A leaf; repeat it for each one (other users of this machine may see it: put secrets into a
    /// file)
    #[arg(long, value_name = "0x…", num_args = 1.., requires = "leaf_index")]
    leaf: Vec<String>,
    /// Index of the leaf to prove, from 0
    #[arg(long, value_name = "N")]
    leaf_index: Option<u64>,
    /// A file with one leaf and its path: {"leaf": …, "leaf_index": …, "path": […], "root": …}; `-`
    /// is standard input
    #[arg(long, value_name = "FILE", conflicts_with = "leaf_index")]
    path_file: Option<PathBuf>,
    #[command(flatten)]
    options: OptionArgs,
    /// Makes repetitions safe: the same request gets the same task, and another one is refused
    #[arg(long, value_name = "KEY")]
    idempotency_key: Option<String>,
    /// Wait for the proof for at most this long, such as 30s, and show the task
    #[arg(long, value_parser = duration, value_name = "TIME")]
    wait: Option<Duration>,
    #[command(flatten)]
    service: ServiceArgs,
}

#[derive(Debug, clap::Args)]
struct OptionArgs {
    /// low, normal or high
    #[arg(long)]
    priority: Option<String>,
    /// Fail the task if it is not proved within this time, such as 10m
    #[arg(long, value_parser = duration, value_name = "TIME")]
    deadline: Option<Duration>,
    /// Number of attempts before the task fails for good
    #[arg(long, value_name = "N")]
    max_attempts: Option<u32>,
    /// A description for people
    #[arg(long, value_name = "TEXT")]
    summary: Option<String>,
    /// A label to find the task by, such as order=4711; repeat it for each one
    #[arg(long, value_parser = label, value_name = "NAME=VALUE")]
    meta: Vec<(String, String)>,
    /// Accept a proof only for this verifying key, as `circuit show` prints it
    #[arg(long, value_name = "DIGEST")]
    verifying_key: Option<String>,
}

impl OptionArgs {
    fn options(&self) -> CommonOptions {
        CommonOptions {
            priority: self.priority.clone().map(PriorityName),
            deadline_seconds: self
                .deadline
                .map(|deadline| deadline.as_secs() + u64::from(deadline.subsec_nanos() > 0)),
            max_attempts: self.max_attempts.map(u64::from),
            summary: self.summary.clone(),
            verifying_key: self.verifying_key.clone(),
            meta: (!self.meta.is_empty()).then(|| self.meta.iter().cloned().collect()),
            ..CommonOptions::default()
        }
    }

    /// The same as the parameters of a query.
    fn parameters(&self) -> Vec<(String, String)> {
        let CommonOptions { deadline_seconds, max_attempts, summary, .. } = self.options();
        let all = [
            ("priority", self.priority.clone()),
            ("deadline_seconds", deadline_seconds.map(|seconds| seconds.to_string())),
            ("max_attempts", max_attempts.map(|count| count.to_string())),
            ("summary", summary),
            ("verifying_key", self.verifying_key.clone()),
        ];
        let given = all.into_iter().filter_map(|(name, value)| Some((name.to_owned(), value?)));
        let labels = self.meta.iter().map(|(name, value)| (format!("meta.{name}"), value.clone()));
        given.chain(labels).collect()
    }
}

/// Arguments of `zkpnet task prove`.
#[derive(Debug, clap::Args)]
#[command(mut_arg("force", |force| force.requires("to")))]
struct ProveArgs {
    /// The circuit's name
    circuit: String,
    /// A JSON file with a value for each input, or a witness (`.wtns`); `-` is standard input
    inputs: PathBuf,
    /// With `false`, no disk gets the inputs in a form that can be read later; the task fails with
    /// `inputs_lost` if the leader crashes first
    #[arg(long, value_name = "BOOL")]
    keep_inputs: Option<bool>,
    #[command(flatten)]
    options: OptionArgs,
    /// Makes repetitions safe: the same request gets the same task, and another one is refused
    #[arg(long, value_name = "KEY")]
    idempotency_key: Option<String>,
    /// Wait for the proof for at most this long, such as 30s, and show the task
    #[arg(long, value_parser = duration, value_name = "TIME")]
    wait: Option<Duration>,
    /// Write proof.json, public.json and verification_key.json there; waits for at most 10m unless
    /// --wait is given
    #[arg(long, value_name = "FOLDER")]
    to: Option<PathBuf>,
    #[command(flatten)]
    overwrite: Overwrite,
    #[command(flatten)]
    service: ServiceArgs,
}

#[derive(Debug, clap::Args)]
struct GetArgs {
    /// The task's id or short id
    id: String,
    /// Wait at most this long for the task to end, such as 30s
    #[arg(long, value_parser = duration, value_name = "TIME")]
    wait: Option<Duration>,
    #[command(flatten)]
    service: ServiceArgs,
}

#[derive(Debug, clap::Args)]
struct RetryArgs {
    /// The failed task's id or short id
    id: String,
    /// Makes repetitions safe: the same key always gives the same new task
    #[arg(long, value_name = "KEY")]
    idempotency_key: Option<String>,
    /// Wait for the proof for at most this long, such as 30s, and show the new task
    #[arg(long, value_parser = duration, value_name = "TIME")]
    wait: Option<Duration>,
    #[command(flatten)]
    service: ServiceArgs,
}

pub(super) fn run(args: TaskArgs) -> Result<ExitStatus, Failure> {
    match args.command {
        TaskCommand::Submit(SubmitArgs { kind: SubmitKind::Merkle(args) }) => submit(&args),
        TaskCommand::Prove(args) => prove(&args),
        TaskCommand::Get(args) => get(&args),
        TaskCommand::List(args) => list::run(&args),
        TaskCommand::Count(args) => jobs::count(&args),
        TaskCommand::Results(args) => jobs::results(&args),
        TaskCommand::Cancel(args) => cancel(&args),
        TaskCommand::Delete(args) => delete(&args),
        TaskCommand::Retry(args) => retry(&args),
        TaskCommand::Watch(args) => follow::watch(&args),
        TaskCommand::Explain(args) => follow::explain(&args),
    }
}

fn submit(args: &MerkleArgs) -> Result<ExitStatus, Failure> {
    let body = merkle_body(args).map_err(Failure::Usage)?;
    let key = args.idempotency_key.as_deref();
    let response = submit_json(&args.service, key, "/api/v1/tasks/merkle", &body)?;
    show_new(&response, args.wait, &args.service)
}

fn retry(args: &RetryArgs) -> Result<ExitStatus, Failure> {
    let id = whole_id(&args.service, &args.id)?;
    let path = task_path(&id) + "/retry";
    let key = args.idempotency_key.as_deref();
    show_new(&submit_json(&args.service, key, &path, &json!({}))?, args.wait, &args.service)
}

/// Shows the answer to a submission, or waits and shows the task.
fn show_new(
    response: &Value,
    wait: Option<Duration>,
    service: &ServiceArgs,
) -> Result<ExitStatus, Failure> {
    let Some(wait) = wait else { return show_briefly(response, service) };
    let id = decode::<TaskDocument>(response)?.task_id;
    let note = format!("task {} is stored", printable(&id));
    note_if_interrupted(note.clone());
    match wait_for(service, &id, wait, true) {
        Ok(task) => show(&task, true, service),
        Err(error) => {
            print_note(&note);
            // A closed output must not hide the error.
            let _ = show_briefly(response, service);
            Err(error)
        }
    }
}

/// The responses to a submission and to a cancellation have the id and the status of a task.
fn show_briefly(response: &Value, service: &ServiceArgs) -> Result<ExitStatus, Failure> {
    service
        .printer()
        .show(response, |task: TaskDocument| format!("{} {}", task.task_id, task.status.0))?;
    Ok(ExitStatus::Done)
}

fn prove(args: &ProveArgs) -> Result<ExitStatus, Failure> {
    let Some(folder) = &args.to else {
        return show_new(&submit_inputs(args)?, args.wait, &args.service);
    };
    // A wrong folder must not cost a proof.
    create_folder(folder).map_err(Failure::Usage)?;
    let response = submit_inputs(args)?;
    let id = decode::<TaskDocument>(&response)?.task_id;
    let name_remedy = || {
        let id = printable(&id);
        print_note(&format!(
            "no files are written: `zkpnet proof export {id} --to FOLDER` does it"
        ));
    };
    let verdict = match show_new(&response, args.wait.or(Some(WAIT_FOR_FILES)), &args.service) {
        // A closed output must not cost the files. The export fails if there is no proof.
        Err(Failure::Output(_)) => ExitStatus::Done,
        shown => shown?,
    };
    match verdict {
        ExitStatus::Done => {
            let destination = Destination { folder, overwrite: args.overwrite, dev_key: false };
            let paths = destination.export(&args.service, &id, Program::Snarkjs);
            let paths = paths.inspect_err(|_| name_remedy())?;
            if args.service.output == Format::Text {
                print_line(&paths)?;
            }
        }
        ExitStatus::NoAnswer => name_remedy(),
        ExitStatus::No => {}
    }
    Ok(verdict)
}

fn submit_inputs(args: &ProveArgs) -> Result<Value, Failure> {
    if let Some(witness) = WitnessFile::open(&args.inputs) {
        return prove_witness(args, witness);
    }
    let inputs = read_inputs(&args.inputs, FILE_BYTES_MAX).map_err(Failure::Usage)?;
    if is_witness(&inputs) {
        return prove_witness(args, WitnessFile::in_memory(inputs));
    }
    // The inputs are sent as they are, because they may have numbers of any size.
    prove_json(args, Some(RawJson(inputs)))
}

fn prove_witness(args: &ProveArgs, mut witness: WitnessFile) -> Result<Value, Failure> {
    let path = format!("{}/prove", circuit_path(&args.circuit));
    let mut parameters = args.options.parameters();
    parameters.extend(args.keep_inputs.map(|keeps| ("keep_inputs".to_owned(), keeps.to_string())));
    witness.submit(&args.service, &path, &parameters, args.idempotency_key.as_deref())
}

fn prove_json(args: &ProveArgs, inputs: Option<RawJson>) -> Result<Value, Failure> {
    let CommonOptions { deadline_seconds, max_attempts, summary, meta, verifying_key, .. } =
        args.options.options();
    let priority = args.options.priority.clone();
    let keep_inputs = args.keep_inputs;
    let mut body = ProveRequest {
        keep_inputs,
        priority,
        deadline_seconds,
        max_attempts,
        summary,
        meta,
        verifying_key,
        inputs,
        ..ProveRequest::default()
    };
    let path = format!("{}/prove", circuit_path(&args.circuit));
    let response = submit_json(&args.service, args.idempotency_key.as_deref(), &path, &body)?;
    if let Some(RawJson(inputs)) = &mut body.inputs {
        // `zeroize` wipes spare capacity at once, but elements one by one.
        inputs.clear();
    }
    Ok(response)
}

/// The tree is passed on untyped, so that the service names what is wrong with the user's file.
fn merkle_body(args: &MerkleArgs) -> anyhow::Result<Value> {
    let mut body = match &args.path_file {
        Some(file) => {
            let Value::Object(mut fields) = read_json(file)? else {
                bail!(
                    "{} must hold a JSON object with leaf, leaf_index, path and root",
                    file.display()
                );
            };
            let is_hash = |name: &str| ["leaf", "path", "root"].contains(&name);
            let hashes = fields.iter_mut().filter(|(name, _)| is_hash(name));
            hashes.for_each(|(_, value)| *value = in_hexadecimal(value.take()));
            fields
        }
        None => {
            let leaves = match &args.leaves_file {
                Some(file) => json!(read_leaves(file)?),
                None => in_hexadecimal(json!(args.leaf)),
            };
            Map::from_iter([
                ("leaves".into(), leaves),
                ("leaf_index".into(), json!(args.leaf_index)),
            ])
        }
    };
    if let Value::Object(options) = json!(args.options.options()) {
        body.extend(options);
    }
    Ok(Value::Object(body))
}

/// Spells hashes as the API takes them. Anything else is left for the service to refuse.
fn in_hexadecimal(value: Value) -> Value {
    match value {
        Value::Array(items) => items.into_iter().map(in_hexadecimal).collect(),
        Value::String(text) => parse_leaf(&text).map_or(Value::String(text), |leaf| json!(leaf)),
        other => other,
    }
}

fn get(args: &GetArgs) -> Result<ExitStatus, Failure> {
    let id = whole_id(&args.service, &args.id)?;
    let task = match args.wait {
        Some(wait) => wait_for(&args.service, &id, wait, false)?,
        None => args.service.client()?.get_page(&task_path(&id), EXCHANGE_TIMEOUT)?,
    };
    show(&task, args.wait.is_some(), &args.service)
}

fn show(page: &Page, has_waited: bool, service: &ServiceArgs) -> Result<ExitStatus, Failure> {
    let text = |task| describe(task, signals::from_task(&page.body));
    service.printer().show_with_ages(&page.json, text)?;
    Ok(match decode::<TaskDocument>(&page.json)?.status.0.as_str() {
        "failed" | "cancelled" => ExitStatus::No,
        "completed" => ExitStatus::Done,
        _ if has_waited => ExitStatus::NoAnswer,
        _ => ExitStatus::Done,
    })
}

fn describe_steps(steps: StepsDocument) -> String {
    let StepsDocument { queued, waiting, fetching, loading, witness, proof } = steps;
    format!(
        "queued {queued}, waiting {waiting}, fetching {fetching}, loading {loading}, \
         witness {witness}, proof {proof}"
    )
}

fn describe(task: TaskDocument, mut signals: Vec<(String, String)>) -> String {
    let timings = task.timings_ms.map(|TimingsDocument { queued, proving, verifying }| {
        format!("queued {queued}, proving {proving}, verifying {verifying}")
    });
    let outputs = task.outputs_checked.filter(|_| task.merkle_root.is_none());
    let outputs = outputs
        .map(|is_checked| if is_checked { "checked" } else { "rest on trust in the worker" });
    let facts = [
        ("task_id", Some(task.task_id)),
        ("status", Some(task.status.0)),
        ("tenant", task.tenant),
        ("circuit", Some(task.circuit)),
        ("circuit_version", task.circuit_version),
        ("outputs", outputs.map(str::to_owned)),
        ("merkle_root", task.merkle_root),
        ("proof", task.proof),
        ("verifying_key", task.verifying_key),
        ("pinned_key", task.pinned_verifying_key),
        ("worker_id", task.worker_id),
        ("attempts", Some(task.attempts.to_string())),
        ("waiting_for", task.waiting_for),
        ("queue_position", task.queue_position.map(|endpoint| endpoint.to_string())),
        ("error", task.error),
        ("summary", task.summary),
        ("meta", (!task.meta.is_empty()).then(|| json!(task.meta).to_string())),
        ("submitted_by", task.submitted_by),
        ("created_at", Some(task.created_at)),
        ("started_at", task.started_at),
        ("completed_at", task.completed_at),
        ("timings_ms", timings),
        ("steps_ms", task.steps_ms.map(describe_steps)),
        ("cpu_ms", task.cpu_ms.map(|ms| ms.to_string())),
        ("gpu_ms", task.gpu_ms.map(|ms| ms.to_string())),
    ];
    let line = |(name, value): (&str, Option<String>)| {
        value.filter(|value| !value.is_empty()).map(|value| format!("{name:15} {value}"))
    };
    let mut lines: Vec<String> = facts.into_iter().filter_map(line).collect();
    for attempt in &task.attempt_history {
        lines.push(format!(
            "  attempt {} on {}: {}",
            attempt.attempt,
            attempt.worker_id,
            follow::outcome(attempt)
        ));
    }
    // The root has its line above, in the form in which trees are published.
    signals.retain(|(name, _)| name != "merkle_root");
    if !signals.is_empty() {
        lines.push("public signals".to_owned());
        lines.extend(signals::lines(&signals));
    }
    printable_lines(&lines)
}

fn cancel(args: &ChangeArgs) -> Result<ExitStatus, Failure> {
    let Some(id) = &args.id else { return jobs::cancel(args) };
    let id = whole_id(&args.service, id)?;
    show_briefly(&args.service.post(&(task_path(&id) + "/cancel"), &json!({}))?, &args.service)
}

fn delete(args: &ChangeArgs) -> Result<ExitStatus, Failure> {
    let Some(id) = &args.id else { return jobs::delete(args) };
    let id = whole_id(&args.service, id)?;
    args.service.at_leader(|client| Ok(client.delete(&task_path(&id))?))?;
    show_briefly(&json!({"task_id": id, "status": "deleted"}), &args.service)
}
