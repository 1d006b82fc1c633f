//! The commands of `zkpnet task` that work on a job: the tasks that share a label.

use super::client::decode;
use super::export::Program;
use super::list::label;
use super::paging::with_query;
use super::submission::{CancelOnDrop, poll};
use super::terminal::Consent;
use super::{
    ExitStatus, Failure, ServiceArgs, duration, print_line, print_note, print_warning, printable,
};
use anyhow::Context as _;
use serde_json::json;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::time::Duration;
use zkpnet_api::{JobChangeResponse, JobCountsResponse, ResultPageResponse, TaskDocument};
use zkpnet_offline::waiting::Waiting;

/// How often a terminal gets new counts. The service reads the whole job for each.
const SHOWN_STEP_MAX: Duration = Duration::from_secs(5);

#[derive(Debug, clap::Args)]
struct Job {
    /// The tasks with this label, such as job=payroll-7; repeat it for further ones
    #[arg(long, value_parser = label, value_name = "NAME=VALUE", required = true)]
    meta: Vec<(String, String)>,
    /// Only those of this circuit
    #[arg(long)]
    circuit: Option<String>,
}

impl Job {
    fn path(&self, action: &str, further: &[(&'static str, Option<&str>)]) -> String {
        let circuit = self.circuit.clone().map(|name| ("circuit", name));
        let further =
            further.iter().filter_map(|(name, value)| Some((*name, (*value)?.to_owned())));
        with_query(&format!("/api/v1/tasks/{action}"), circuit, &self.meta, further)
    }
}

/// Arguments of `zkpnet task count`.
#[derive(Debug, clap::Args)]
pub(super) struct CountArgs {
    #[command(flatten)]
    job: Job,
    /// Wait at most this long for all of them to end, such as 1h; exits with 0 only if all are
    /// completed
    #[arg(long, value_parser = duration, value_name = "TIME")]
    wait: Option<Duration>,
    #[command(flatten)]
    service: ServiceArgs,
}

/// Arguments of `zkpnet task results`.
#[derive(Debug, clap::Args)]
pub(super) struct ResultsArgs {
    #[command(flatten)]
    job: Job,
    /// Only those with this status, such as completed
    #[arg(long)]
    status: Option<String>,
    /// The program that will check the proofs; `proof export` writes their key or contract
    #[arg(long, value_enum)]
    format: Option<Program>,
    /// Write each proof to FOLDER/TASK_ID, instead of printing a line of JSON for each task
    #[arg(long, value_name = "FOLDER")]
    to: Option<PathBuf>,
    #[command(flatten)]
    service: ServiceArgs,
}

/// Arguments of `zkpnet task cancel` and `zkpnet task delete`.
#[derive(Debug, clap::Args)]
#[command(
    group = clap::ArgGroup::new("tasks").required(true).args(["id", "meta"]),
    mut_arg("meta", |meta| meta.required(false))
)]
pub(super) struct ChangeArgs {
    /// The task's id or short id
    #[arg(conflicts_with_all = ["circuit", "status"])]
    pub(super) id: Option<String>,
    #[command(flatten)]
    job: Job,
    /// Only those with this status
    #[arg(long)]
    status: Option<String>,
    #[command(flatten)]
    consent: Consent,
    #[command(flatten)]
    pub(super) service: ServiceArgs,
}

pub(super) fn count(args: &CountArgs) -> Result<ExitStatus, Failure> {
    let awaited = CancelOnDrop {
        activity: "waiting for the tasks",
        path: args.job.path("count", &[]),
        shown_step_max: SHOWN_STEP_MAX,
        progress: |page| {
            let counts: JobCountsResponse = decode(page)?;
            let ended = counts.completed + counts.failed + counts.cancelled;
            Ok((ended < counts.total).then(|| format!("{ended} of {} have ended", counts.total)))
        },
    };
    let response = poll(&args.service, &awaited, args.wait.unwrap_or_default(), false)?.json;
    args.service.printer().show(&response, describe)?;
    let counts: JobCountsResponse = decode(&response)?;
    if let Some(time) = &counts.incomplete_before {
        print_note(&printable(&format!("tasks that ended before {time} may have been deleted")));
    }
    if !counts.success && counts.total > 0 && counts.failed + counts.cancelled == 0 {
        print_note(
            "a failed or cancelled task that has been deleted may have belonged to this job",
        );
    }
    Ok(match args.wait {
        None => ExitStatus::Done,
        Some(_) if counts.status != "finished" => ExitStatus::NoAnswer,
        Some(_) if counts.success && counts.completed == counts.total => ExitStatus::Done,
        Some(_) => ExitStatus::No,
    })
}

fn describe(counts: JobCountsResponse) -> String {
    let rows = [
        ("pending", counts.pending),
        ("assigned", counts.assigned),
        ("in_progress", counts.in_progress),
        ("completed", counts.completed),
        ("failed", counts.failed),
        ("cancelled", counts.cancelled),
        ("total", counts.total),
    ];
    rows.map(|(name, count)| format!("{name:12} {count}")).join("\n")
}

pub(super) fn results(args: &ResultsArgs) -> Result<ExitStatus, Failure> {
    let program = args.format.unwrap_or(Program::Snarkjs);
    let is_exported = args.format.is_some() || args.to.is_some();
    let format = is_exported.then(|| program.format_and_files().0);
    let client = args.service.client()?;
    let mut cursor = None::<String>;
    let mut warnings = BTreeSet::new();
    let mut tasks = 0;
    let mut proofs = 0;
    let mut has_failure = false;
    loop {
        let query =
            [("status", args.status.as_deref()), ("format", format), ("cursor", cursor.as_deref())];
        let response = client.get(&args.job.path("results", &query), Duration::ZERO)?;
        let page: ResultPageResponse = decode(&response)?;
        // A later page may fail, or a pipe may close, after these proofs have left.
        for warning in page.warnings.iter().filter(|text| warnings.insert((*text).clone())) {
            print_warning(&printable(warning));
        }
        has_failure |= !page.success;
        tasks += page.tasks.len();
        proofs += page.tasks.iter().filter(|task| task.proof.is_some()).count();
        if let Some(folder) = &args.to {
            let write = |task| write_proof(program, folder, task);
            page.tasks.into_iter().try_for_each(write).map_err(Failure::Usage)?;
        } else {
            for task in response["tasks"].as_array().into_iter().flatten() {
                print_line(&task.to_string())?;
            }
        }
        cursor = page.next_cursor;
        if cursor.is_none() {
            break;
        }
    }
    if args.to.is_some() {
        let text = format!("{proofs} of {tasks} tasks have a proof");
        args.service.printer().print(&json!({"tasks": tasks, "proofs": proofs}), |_| text)?;
    } else if tasks == 0 {
        print_note("there is no such task");
    }
    if has_failure {
        print_note("a task of this job has failed or was cancelled");
    }
    Ok(if has_failure { ExitStatus::No } else { ExitStatus::Done })
}

fn write_proof(program: Program, folder: &Path, task: TaskDocument) -> anyhow::Result<()> {
    let Some(exported) = task.export else { return Ok(()) };
    // The service's text must not choose a path.
    let id: uuid::Uuid = task.task_id.parse().context("the service has sent a wrong task id")?;
    program.write(&folder.join(id.to_string()), exported)
}

/// The words for one kind of change.
struct Change {
    action: &'static str,
    question: &'static str,
    done: &'static str,
    skipped: &'static str,
}

pub(super) fn cancel(args: &ChangeArgs) -> Result<ExitStatus, Failure> {
    let question = "Cancel the open tasks";
    change(args, &Change { action: "cancel", question, done: "cancelled", skipped: "had ended" })
}

pub(super) fn delete(args: &ChangeArgs) -> Result<ExitStatus, Failure> {
    let question = "Delete the finished tasks";
    change(args, &Change { action: "delete", question, done: "deleted", skipped: "still open" })
}

fn change(args: &ChangeArgs, change: &Change) -> Result<ExitStatus, Failure> {
    let labels = args.job.meta.iter().map(|(name, value)| format!("{name}={value}"));
    let labels = labels.collect::<Vec<_>>().join(" and ");
    if !args.consent.is_given(|| format!("{} with {labels}?", change.question))? {
        return Ok(ExitStatus::No);
    }
    let waiting = Waiting::new("changing the tasks");
    let mut all = JobChangeResponse { success: true, ..JobChangeResponse::default() };
    loop {
        let query = [("status", args.status.as_deref()), ("cursor", all.next_cursor.as_deref())];
        let response = args.service.post(&args.job.path(change.action, &query), &json!({}));
        let part: JobChangeResponse = decode(&response.inspect_err(|_| {
            if all.affected > 0 {
                print_note(&format!("{} {} so far; repeat the command", all.affected, change.done));
            }
        })?)?;
        let affected = all.affected + part.affected;
        let skipped = all.skipped + part.skipped;
        all = JobChangeResponse { affected, skipped, ..part };
        if all.next_cursor.is_none() {
            break;
        }
        waiting.say(format!("{affected} {}", change.done));
    }
    drop(waiting);
    let skipped = (all.skipped > 0).then(|| format!(", {} {}", all.skipped, change.skipped));
    let text = format!("{} {}{}", all.affected, change.done, skipped.unwrap_or_default());
    args.service.printer().print(&json!(all), |_| text)?;
    Ok(ExitStatus::Done)
}
