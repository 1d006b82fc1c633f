//! `zkpnet cluster status` shows how the members are, and `zkpnet cluster wait` repeats its check.

use super::examination::{Examination, HEALTH_LIMIT, examine};
use super::leader::CoordinatorArgs;
use super::output::{cell, table_of};
use super::{ExitStatus, Failure, print_error, print_note, printable, size_text};
use serde_json::json;
use std::collections::VecDeque;
use std::num::NonZeroUsize;
use std::time::{Duration, Instant};
use zkpnet_api::{ClusterResponse, MemberDocument};
use zkpnet_offline::waiting::Waiting;

#[derive(Debug, clap::Args)]
pub(super) struct StatusArgs {
    /// Also exit with 1 while submissions are refused, tasks are not proved, voters are missing, or
    /// a node could not start again with its files
    #[arg(long)]
    strict: bool,
    #[command(flatten)]
    service: CoordinatorArgs,
}

pub(super) fn status(args: &StatusArgs) -> Result<ExitStatus, Failure> {
    let service = &args.service;
    let examination = examine(&service.endpoint()?, &service.client()?, HEALTH_LIMIT)?;
    let of_members = examination.faults_of_members();
    let faults = [of_members.clone(), examination.others(true)].concat();
    show(service, &examination, &examination.others(false), &faults)?;
    // Scripts restart the next member when this succeeds. A full queue must not stop them.
    let decisive = if args.strict { faults } else { of_members };
    Ok(if decisive.is_empty() { ExitStatus::Done } else { ExitStatus::No })
}

fn show(
    service: &CoordinatorArgs,
    Examination { json, page, findings }: &Examination,
    warnings: &[String],
    faults: &[String],
) -> Result<(), Failure> {
    let mut response = json.clone();
    if let Some(response) = response.as_object_mut() {
        response.insert("findings".to_owned(), json!(findings));
    }
    let mut lines: Vec<String> =
        warnings.iter().map(|warning| format!("\nwarning: {warning}")).collect();
    lines.extend((!faults.is_empty()).then(|| format!("\nNOT HEALTHY: {}", faults.join("; "))));
    service.printer().print(&response, |_| describe(page) + &lines.concat())?;
    Ok(())
}

fn describe(cluster: &ClusterResponse) -> String {
    let header = [
        "ID",
        "NAME",
        "KIND",
        "STATE",
        "TERM",
        "COMMIT",
        "APPLIED",
        "LAG",
        "STORE",
        "VERSION",
        "STATE HASH",
        "RAFT",
    ];
    let compared = cell(&cluster.compared_at_index);
    let states = match cluster.state_hashes.as_str() {
        "agree" => format!("state hashes agree after entry {compared}"),
        "differ" => format!("STATE HASHES DIFFER after entry {compared}: a replica is wrong"),
        _ => "state hashes could not be compared".to_owned(),
    };
    let or_none = |text: &Option<String>| printable(text.as_deref().unwrap_or("none"));
    // Timestamps of this form sort correctly as text.
    let ends = cluster
        .members
        .iter()
        .filter_map(|member| Some((member.certificate_ends_at.as_ref()?, &member.name)));
    let certificate = ends.min().map_or_else(String::new, |(end, of)| {
        let [of, day] = [of.as_str(), end.split('T').next().unwrap_or_default()].map(printable);
        format!("\nthe first certificate to end is that of {of}, on {day}")
    });
    format!(
        "{}\n\ncluster {}, leader {}, term {}, ledger's rules {}\n{states}{certificate}",
        table_of(header, &cluster.members, row),
        or_none(&cluster.cluster_id),
        or_none(&cluster.leader),
        cluster.term,
        cell(&cluster.ledger_rules),
    )
}

fn row(member: &MemberDocument) -> [String; 12] {
    let cells = [
        member.id.to_string(),
        member.name.clone(),
        member.kind.clone(),
        if member.reachable { cell(&member.state) } else { "unreachable".to_owned() },
        cell(&member.term),
        cell(&member.commit_index),
        cell(&member.applied_index),
        cell(&member.lag),
        cell(&member.store_bytes.map(size_text)),
        cell(&member.version),
        cell(&member.state_hash).chars().take(12).collect(),
        member.raft_address.clone(),
    ];
    cells.map(|cell| if cell.is_empty() { "-".to_owned() } else { cell })
}

/// The pause between two requests.
const ASK_EVERY: Duration = Duration::from_millis(250);

#[derive(Debug, clap::Args)]
#[command(group(clap::ArgGroup::new("condition").required(true).multiple(true)))]
pub(super) struct WaitArgs {
    /// Wait until all members answer, follow the same leader, have caught up with it, and have all
    /// required files
    #[arg(long, group = "condition")]
    healthy: bool,
    /// Wait until the members are healthy, and at least this many of them vote
    #[arg(long, group = "condition", value_name = "N")]
    voters: Option<NonZeroUsize>,
    /// Give up after this time, and exit with 3
    #[arg(long, value_name = "TIME", default_value = "5m", value_parser = super::duration)]
    timeout: Duration,
    /// How long the cluster must stay healthy without a break; this detects a process that exits
    /// soon after its start
    #[arg(long, value_name = "TIME", default_value = "5s", value_parser = super::duration)]
    stable_for: Duration,
    #[command(flatten)]
    service: CoordinatorArgs,
}

/// A full queue or a paused worker is no reason: it must not hold up the restart that may cure it.
fn reasons_to_wait(response: &Examination, wanted: Option<NonZeroUsize>) -> Vec<String> {
    let voters = response.page.members.iter().filter(|one| one.kind == "voter").count();
    let mut reasons = response.faults_of_members();
    if let Some(wanted) = wanted.filter(|wanted| voters < wanted.get()) {
        reasons.push(format!("the cluster has {voters} of {wanted} voters"));
    }
    reasons
}

/// A member has caught up if it has applied what was committed this long ago. Under load it never
/// has the very last entry.
const CATCH_UP_TIME: Duration = Duration::from_secs(2);

/// The commit indexes that the polls have shown, from the newest that is old enough.
#[derive(Default)]
struct Commits(VecDeque<(Instant, u64)>);

impl Commits {
    /// Adds a poll, and says which members have not caught up.
    fn behind(&mut self, page: &ClusterResponse, now: Instant) -> Vec<String> {
        let committed = page.members.iter().filter_map(|member| member.commit_index).max();
        self.0.extend(committed.map(|committed| (now, committed)));
        while self.0.get(1).is_some_and(|(at, _)| now.duration_since(*at) >= CATCH_UP_TIME) {
            self.0.pop_front();
        }
        let due = self.0.front().map_or(0, |(_, committed)| *committed);
        let is_behind =
            |member: &&MemberDocument| member.applied_index.is_some_and(|own| own < due);
        let behind = page.members.iter().filter(is_behind);
        behind.map(|member| format!("{} has not caught up", printable(&member.name))).collect()
    }
}

/// Polls until the cluster has been healthy for long enough, or the time limit is reached.
pub(super) fn wait(args: &WaitArgs) -> Result<ExitStatus, Failure> {
    if args.timeout <= args.stable_for {
        return Err(Failure::Usage(anyhow::anyhow!("--timeout must be longer than --stable-for")));
    }
    let service = &args.service;
    let endpoint = service.endpoint()?;
    let client = service.client()?;
    let began = Instant::now();
    let waiting = Waiting::new("asking the cluster");
    let mut healthy_since = None;
    let mut told = String::new();
    let mut commits = Commits::default();
    loop {
        let asked = Instant::now();
        let left = args.timeout.saturating_sub(began.elapsed());
        let response = examine(&endpoint, &client, left.clamp(ASK_EVERY, HEALTH_LIMIT));
        let reason = match &response {
            Ok(response) => {
                let behind = commits.behind(&response.page, asked);
                let reasons = reasons_to_wait(response, args.voters);
                if reasons.is_empty() { behind } else { reasons }.join("; ")
            }
            Err(error) if error.is_refusal() => String::new(),
            // The end of the wait has cut this request short, which is not the reason to report.
            Err(_) if began.elapsed() >= args.timeout && !told.is_empty() => told.clone(),
            // The coordinator may be restarting and answer later.
            Err(error) => error.to_string(),
        };
        if reason.is_empty() {
            let response = response?;
            told.clear();
            waiting.say("healthy so far".to_owned());
            if healthy_since.get_or_insert(asked).elapsed() >= args.stable_for {
                drop(waiting);
                show(
                    service,
                    &response,
                    &[response.others(true), response.others(false)].concat(),
                    &[],
                )?;
                return Ok(ExitStatus::Done);
            }
        } else {
            healthy_since = None;
            if reason != told && !waiting.is_shown() {
                print_note(&format!("waiting: {reason}"));
            }
            waiting.say(reason.clone());
            told = reason;
        }
        if began.elapsed() >= args.timeout {
            drop(waiting);
            let reason = if told.is_empty() { told } else { format!(": {told}") };
            print_error(&format!("the cluster was not healthy in time{reason}"));
            return Ok(ExitStatus::NoAnswer);
        }
        std::thread::sleep(ASK_EVERY);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::client::decode;

    #[test]
    fn a_member_has_caught_up_when_it_has_what_was_committed_a_moment_ago() {
        let start = Instant::now();
        let mut commits = Commits::default();
        let polls = [
            (0, 100, 90),
            (1, 200, 110),
            (2, 300, 150),
            (3, 400, 190),
            (4, 400, 300),
            (6, 400, 399),
        ];
        let behind = polls.map(|(second, committed, applied)| {
            let member = json!({"name": "b", "commit_index": committed, "applied_index": applied});
            let page = decode(&json!({"members": [member]})).unwrap();
            commits.behind(&page, start + Duration::from_secs(second)) == ["b has not caught up"]
        });
        assert_eq!(behind, [true, false, false, true, false, true]);
    }

    #[test]
    fn the_certificate_that_ends_first_is_shown_with_its_day() {
        let member = |name: &str, end: Option<&str>| json!({"name": name, "reachable": true, "certificate_ends_at": end});
        let members = |ends: [Option<&str>; 2]| {
            decode(&json!({"members": [member("a", ends[0]), member("b", ends[1])]})).unwrap()
        };
        let told = describe(&members([Some("2031-01-02T03:04:05Z"), Some("2029-11-30T00:00:00Z")]));
        assert!(
            told.contains("the first certificate to end is that of b, on 2029-11-30"),
            "{told}"
        );
        assert!(!describe(&members([None, None])).contains("certificate"));
    }
}
