//! `zkpnet cluster files`: shows which members lack which files, and accepts their loss.

use super::client::decode;
use super::leader::{CoordinatorArgs, with_coordinator_hint};
use super::output::{cell, table_of};
use super::terminal::Consent;
use super::{ExitStatus, Failure, printable};
use serde_json::json;
use std::time::Duration;
use zkpnet_api::{
    BucketDocument, FileDocument, FileList, FilesResponse, LossDocument, LossResponse,
};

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
    service: CoordinatorArgs,
}

pub(super) fn run(args: &FilesArgs) -> Result<ExitStatus, Failure> {
    let service = &args.service;
    if args.accept_loss {
        let question = || "Fail every open task that needs a file which no member has?".to_owned();
        if !args.consent.is_given(question)? {
            return Ok(ExitStatus::No);
        }
        let response = service.change(|client| {
            let sent = client.post(&format!("{FILES}/accept-loss"), &[], &json!({}));
            sent.map_err(|error| with_coordinator_hint(error, client))
        })?;
        service.printer().show(&response, |reply: LossResponse| describe_loss(&reply.loss))?;
        return Ok(ExitStatus::Done);
    }
    let client = service.client()?;
    let response =
        client.get(FILES, Duration::ZERO).map_err(|error| with_coordinator_hint(error, &client))?;
    service.printer().show(&response, describe)?;
    let FilesResponse { members, bucket, .. } = decode(&response)?;
    let is_whole = members
        .iter()
        .all(|member| member.reachable && member.missing.count + member.damaged.count == 0)
        && bucket.is_none_or(|bucket| bucket.error.is_none() && bucket.missing.count == 0);
    Ok(if is_whole { ExitStatus::Done } else { ExitStatus::No })
}

pub(super) fn name(FileDocument { digest, circuit, task_id }: &FileDocument) -> String {
    printable(&match task_id {
        None => format!("the file {digest} of {circuit}"),
        Some(task) => format!("the input {digest} of task {task} ({circuit})"),
    })
}

/// Names the first files of a list, and counts the rest.
pub(super) fn names(list: &FileList) -> Vec<String> {
    let mut names: Vec<String> = list.files.iter().take(SHOWN_MAX).map(name).collect();
    let more = list.count.saturating_sub(names.len());
    names.extend((more > 0).then(|| format!("{more} more files")));
    names
}

/// A paragraph that follows another one. Empty for an empty list.
pub(super) fn section(title: &str, list: &FileList) -> String {
    match list.count {
        0 => String::new(),
        _ => format!("\n\n{}:\n  {}", printable(title), names(list).join("\n  ")),
    }
}

fn describe(files: FilesResponse) -> String {
    let mut text =
        table_of(["ID", "NAME", "MISSING", "DAMAGED", "PROBLEM"], &files.members, |member| {
            let count = |list: &FileList| {
                if member.reachable { list.count.to_string() } else { "-".into() }
            };
            [
                member.id.to_string(),
                member.name.clone(),
                count(&member.missing),
                count(&member.damaged),
                cell(&member.error),
            ]
        });
    text += &format!("\n\nrequired files: {}", files.required);
    if let Some(bucket) = &files.bucket {
        text += &format!("\nbucket: {}", describe_bucket(bucket));
        text += &section("missing or damaged in the bucket", &bucket.missing);
    }
    for member in &files.members {
        text += &section(&format!("missing on {}", member.name), &member.missing);
        text += &section(&format!("damaged on {}", member.name), &member.damaged);
    }
    text += &section("on NO reachable member", &files.nowhere);
    text + &section("accepted as lost", &files.lost)
}

pub(super) fn describe_bucket(bucket: &BucketDocument) -> String {
    let state = match (&bucket.unused, &bucket.error) {
        (Some(reason), _) => format!("is not in use: {reason}"),
        (None, Some(error)) => format!("is unavailable: {error}"),
        (None, None) => "is in use".to_owned(),
    };
    printable(&format!("{} {state}", bucket.url))
}

/// Lists the files whose loss was accepted, and the tasks that have failed for it.
pub(super) fn describe_loss(loss: &LossDocument) -> String {
    if loss.lost.count == 0 {
        return "no file was given up".to_owned();
    }
    let tasks = loss.failed_tasks.iter().take(SHOWN_MAX);
    let tasks: String = tasks.map(|task| format!("\n  {}", printable(task))).collect();
    let lost = section("lost", &loss.lost);
    format!("the loss was accepted{lost}\n\nfailed tasks: {}{tasks}", loss.failed_count)
}
