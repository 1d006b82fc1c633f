//! `zkpnet cluster files`: shows which members lack which files, and accepts their loss.

use super::leader::{MemberService, naming_coordinator};
use super::terminal::Consent;
use super::{Failure, Verdict, member, printable, table};
use serde_json::{Value, json};
use std::time::Duration;

/// Path of the census.
pub(super) const FILES: &str = "/api/v1/cluster/files";
/// How many files of a list the text names.
const SHOWN_MAX: usize = 20;

#[derive(Debug, clap::Args)]
pub(super) struct FilesArgs {
    /// Give up the required files that no member has; the tasks that need them fail
    #[arg(long)]
    accept_loss: bool,
    #[command(flatten)]
    consent: Consent,
    #[command(flatten)]
    service: MemberService,
}

pub(super) fn run(args: &FilesArgs) -> Result<Verdict, Failure> {
    let service = &args.service;
    if args.accept_loss {
        let question = || "Fail every open task that needs a file which no member has?".to_owned();
        if !args.consent.is_given(question)? {
            return Ok(Verdict::No);
        }
        let answer = service.change(|client| {
            let sent = client.post(&format!("{FILES}/accept-loss"), &[], &json!({}));
            sent.map_err(|error| naming_coordinator(error, client))
        })?;
        service.printer().print(&answer, |answer| describe_loss(&answer["loss"]))?;
        return Ok(Verdict::Done);
    }
    let client = service.client()?;
    let answer = client.get(FILES, Duration::ZERO).map_err(|it| naming_coordinator(it, &client))?;
    service.printer().print(&answer, describe)?;
    let has_all = |one: &Value| {
        one["reachable"] == true && count(&one["missing"]) + count(&one["damaged"]) == 0
    };
    let bucket = &answer["bucket"];
    let is_whole = items(&answer["members"]).iter().all(has_all)
        && bucket["error"].is_null()
        && count(&bucket["missing"]) == 0;
    Ok(if is_whole { Verdict::Done } else { Verdict::No })
}

pub(super) fn items(array: &Value) -> &[Value] {
    array.as_array().map_or(&[][..], Vec::as_slice)
}

/// The length of a whole list of files.
fn count(list: &Value) -> u64 {
    list["count"].as_u64().unwrap_or(0)
}

pub(super) fn name(file: &Value) -> String {
    let [digest, circuit, task] = ["digest", "circuit", "task_id"].map(|it| member(file, it));
    printable(&match task.is_empty() {
        true => format!("the file {digest} of {circuit}"),
        false => format!("the input {digest} of task {task} ({circuit})"),
    })
}

/// Names the first files of a list, and counts the rest.
pub(super) fn names(list: &Value) -> Vec<String> {
    let mut names: Vec<String> = items(&list["files"]).iter().take(SHOWN_MAX).map(name).collect();
    let more = count(list).saturating_sub(names.len() as u64);
    names.extend((more > 0).then(|| format!("{more} more files")));
    names
}

/// A paragraph that follows another one. Empty for an empty list.
pub(super) fn section(title: &str, list: &Value) -> String {
    match count(list) {
        0 => String::new(),
        _ => format!("\n\n{}:\n  {}", printable(title), names(list).join("\n  ")),
    }
}

fn describe(answer: &Value) -> String {
    let members = items(&answer["members"]);
    let row = |one: &Value| {
        let counted = |state: &str| match one["reachable"] == true {
            true => count(&one[state]).to_string(),
            false => "-".to_owned(),
        };
        let [id, name, error] = ["id", "name", "error"].map(|it| printable(&member(one, it)));
        vec![id, name, counted("missing"), counted("damaged"), error]
    };
    let rows: Vec<Vec<String>> = members.iter().map(row).collect();
    let mut text = table(&["ID", "NAME", "MISSING", "DAMAGED", "PROBLEM"], &rows);
    text += &format!("\n\nrequired files: {}", member(answer, "required"));
    if let Some(bucket) = answer.get("bucket") {
        text += &format!("\nbucket: {}", describe_bucket(bucket));
        text += &section("missing or damaged in the bucket", &bucket["missing"]);
    }
    for one in members {
        for state in ["missing", "damaged"] {
            text += &section(&format!("{state} on {}", member(one, "name")), &one[state]);
        }
    }
    text += &section("on NO reachable member", &answer["nowhere"]);
    text + &section("accepted as lost", &answer["lost"])
}

pub(super) fn describe_bucket(bucket: &Value) -> String {
    let state = match (bucket["unused"].as_str(), bucket["error"].as_str()) {
        (Some(reason), _) => format!("is not in use: {reason}"),
        (None, Some(error)) => format!("is unavailable: {error}"),
        (None, None) => "is in use".to_owned(),
    };
    printable(&format!("{} {state}", member(bucket, "url")))
}

/// Lists the files whose loss was accepted, and the tasks that have failed for it.
pub(super) fn describe_loss(loss: &Value) -> String {
    if count(&loss["lost"]) == 0 {
        return "no file was given up".to_owned();
    }
    let tasks = items(&loss["failed_tasks"]).iter().take(SHOWN_MAX).filter_map(Value::as_str);
    let tasks: Vec<String> = tasks.map(|task| format!("\n  {}", printable(task))).collect();
    format!(
        "the loss was accepted{}\n\nfailed tasks: {}{}",
        section("lost", &loss["lost"]),
        member(loss, "failed_count"),
        tasks.concat()
    )
}
