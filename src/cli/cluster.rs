//! `zkpnet cluster`: shows the members of a cluster and changes them.

use super::examination::{Examination, HEALTH_LIMIT, examine};
use super::leader::{ANSWER_LIMIT, MemberService, PAGE, change, transfer, with_name};
use super::terminal::Consent;
use super::{
    Client, Failure, Printer, Verdict, backup, cluster_files, mebibytes, member, print_error,
    print_note, printable, table,
};
use serde_json::{Value, json};
use std::time::{Duration, Instant};
use zkpnet_offline::waiting::Waiting;

/// Arguments of `zkpnet cluster`.
#[derive(Debug, clap::Args)]
pub struct ClusterArgs {
    #[command(subcommand)]
    command: ClusterCommand,
}

#[derive(Debug, clap::Subcommand)]
enum ClusterCommand {
    /// Plan a cluster or change its plan, and write a bundle for each host's `zkpnet install`
    Init(super::setup::InitArgs),
    /// Show all members and what is wrong; exits with 1 and the reasons if a member is not well
    Status(StatusArgs),
    /// Wait until all members are well; for scripts that restart the coordinators one after the
    /// other
    #[command(after_help = "Example:\n  zkpnet cluster wait --healthy --timeout 10m")]
    Wait(WaitArgs),
    /// Show which members lack keys, circuit files or large inputs; exits with 1 if one does, or
    /// does not answer
    Files(cluster_files::FilesArgs),
    /// Show the workers, how many tasks they hold, and which are paused after failures
    Workers(WorkersArgs),
    /// Transfer leadership to another voter, by default to the most up-to-date one
    TransferLeader(TransferArgs),
    /// Add a waiting coordinator: one that was started without raft.bootstrap, raft.peers and
    /// raft.join
    Add(AddArgs),
    /// Record the new address of a member that was started there with its data
    Move(super::cluster_move::MoveArgs),
    /// Make a learner a voter
    Promote(MemberArgs),
    /// Make a voter a learner
    Demote(MemberArgs),
    /// Remove a member for good; its number is never used again
    Remove(RemoveArgs),
    /// Stop keeping finished tasks for the archive, once no coordinator has a database.host
    ArchiveOff(ArchiveOffArgs),
    /// Write everything that a new cluster needs to one file, except the data key
    Backup(backup::BackupArgs),
    /// Create the first coordinator of a new cluster from a backup; needs no running service
    Restore(backup::RestoreArgs),
}

#[derive(Debug, clap::Args)]
struct StatusArgs {
    /// Also exit with 1 while submissions are refused or tasks are not proved
    #[arg(long)]
    strict: bool,
    #[command(flatten)]
    service: MemberService,
}

#[derive(Debug, clap::Args)]
struct ArchiveOffArgs {
    #[command(flatten)]
    consent: Consent,
    #[command(flatten)]
    service: MemberService,
}

#[derive(Debug, clap::Args)]
struct TransferArgs {
    #[command(flatten)]
    service: MemberService,
    /// The new leader, by name or number
    #[arg(value_name = "MEMBER")]
    to: Option<String>,
}

#[derive(Debug, clap::Args)]
struct AddArgs {
    #[command(flatten)]
    service: MemberService,
    /// The new member's name (its coordinator.id)
    #[arg(value_name = "NAME")]
    member: String,
    /// The address of its Raft port, host:port, as in its raft.advertise_address
    #[arg(value_name = "ADDRESS")]
    address: String,
    /// Make it a voter as soon as it has caught up
    #[arg(long)]
    promote: bool,
}

#[derive(Debug, clap::Args)]
struct MemberArgs {
    #[command(flatten)]
    service: MemberService,
    /// The member, by name or number
    #[arg(value_name = "MEMBER")]
    member: String,
}

#[derive(Debug, clap::Args)]
struct RemoveArgs {
    #[command(flatten)]
    of: MemberArgs,
    /// Remove it even if it may hold the last copy of a file; the tasks that need such a file fail
    #[arg(long)]
    accept_loss: bool,
    #[command(flatten)]
    consent: Consent,
}

pub(super) fn run(args: ClusterArgs) -> Result<Verdict, Failure> {
    match args.command {
        ClusterCommand::Init(args) => super::setup::init(&args),
        ClusterCommand::Status(args) => status(&args),
        ClusterCommand::Wait(args) => wait(&args),
        ClusterCommand::Files(args) => cluster_files::run(&args),
        ClusterCommand::Workers(args) => {
            show_workers(&args.service.client()?, &args.service.printer())
        }
        ClusterCommand::TransferLeader(args) => transfer(&args.service, args.to.as_deref()),
        ClusterCommand::Add(args) => {
            let body =
                json!({"member": args.member, "address": args.address, "promote": args.promote});
            change(&args.service, "add", &body)
        }
        ClusterCommand::Move(args) => super::cluster_move::run(&args),
        ClusterCommand::Promote(args) => change_member("promote", &args),
        ClusterCommand::Demote(args) => change_member("demote", &args),
        ClusterCommand::Remove(args) => remove(&args),
        ClusterCommand::ArchiveOff(args) => {
            let question = || {
                "Stop keeping finished tasks for the archive? Those that wait for it will not be \
                 archived."
                    .to_owned()
            };
            if !args.consent.is_given(question)? {
                return Ok(Verdict::No);
            }
            change(&args.service, "archive-off", &json!({}))
        }
        ClusterCommand::Backup(args) => backup::backup(&args),
        ClusterCommand::Restore(args) => backup::restore(&args),
    }
}

fn change_member(action: &str, args: &MemberArgs) -> Result<Verdict, Failure> {
    change(&args.service, action, &json!({"member": args.member}))
}

fn remove(RemoveArgs { of, accept_loss, consent }: &RemoveArgs) -> Result<Verdict, Failure> {
    let client = of.service.client()?;
    let question = || {
        let cluster = client.get_within(PAGE, ANSWER_LIMIT).unwrap_or_default();
        removal_question(&cluster, &of.member)
    };
    if !consent.is_given(question)? {
        return Ok(Verdict::No);
    }
    if !accept_loss {
        return change_member("remove", of);
    }
    let body = json!({"member": of.member, "accept_loss": true});
    let answer = of.service.change_cluster("remove", &body)?;
    of.service.printer().print(&answer, |answer| {
        let loss = answer.get("loss").map(|it| format!("\n{}", cluster_files::describe_loss(it)));
        with_name(&member(answer, "message"), &of.member) + &loss.unwrap_or_default()
    })?;
    Ok(Verdict::Done)
}

/// Asks whether to remove a member, and says how many of the others the cluster then needs.
fn removal_question(cluster: &Value, name: &str) -> String {
    let members = cluster.get("members").and_then(Value::as_array).into_iter().flatten();
    let is_other = |one: &&Value| member(one, "name") != name && member(one, "id") != name;
    let voters = members.filter(is_other).filter(|one| member(one, "kind") == "voter").count();
    let rest = match voters {
        0 => String::new(),
        _ => format!(" {} of its {voters} voters must then run.", voters / 2 + 1),
    };
    format!("Remove {} from the cluster for good?{rest}", printable(name))
}

fn status(args: &StatusArgs) -> Result<Verdict, Failure> {
    let service = &args.service;
    let examination = examine(&service.place()?, &service.client()?, HEALTH_LIMIT)?;
    let of_members = examination.faults_of_members();
    let faults = [of_members.clone(), examination.others(true)].concat();
    show(service, &examination, &examination.others(false), &faults)?;
    // Scripts restart the next member when this succeeds. A full queue must not stop them.
    let decisive = if args.strict { faults } else { of_members };
    Ok(if decisive.is_empty() { Verdict::Done } else { Verdict::No })
}

fn show(
    service: &MemberService,
    Examination { page, findings }: &Examination,
    warnings: &[String],
    faults: &[String],
) -> Result<(), Failure> {
    let mut answer = page.clone();
    if let Some(answer) = answer.as_object_mut() {
        answer.insert("findings".to_owned(), json!(findings));
    }
    let mut lines: Vec<String> = warnings.iter().map(|it| format!("\nwarning: {it}")).collect();
    lines.extend((!faults.is_empty()).then(|| format!("\nNOT HEALTHY: {}", faults.join("; "))));
    service.printer().print(&answer, |answer| describe(answer) + &lines.concat())?;
    Ok(())
}

fn describe(answer: &Value) -> String {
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
    let members = answer.get("members").and_then(Value::as_array);
    let rows: Vec<Vec<String>> = members.into_iter().flatten().map(row).collect();
    let compared = member(answer, "compared_at_index");
    let states = match member(answer, "state_hashes").as_str() {
        "agree" => format!("state hashes agree after entry {compared}"),
        "differ" => format!("STATE HASHES DIFFER after entry {compared}: a replica is wrong"),
        _ => "state hashes could not be compared".to_owned(),
    };
    let or_none = |text: String| if text.is_empty() { "none".to_owned() } else { text };
    let first_to_end = members.into_iter().flatten().filter_map(|one| {
        // Timestamps of this form sort correctly as text.
        Some((one.get("certificate_ends_at")?.as_str()?, member(one, "name")))
    });
    let certificate = first_to_end.min().map_or_else(String::new, |(end, of)| {
        let day = end.split('T').next().unwrap_or_default();
        format!(
            "\nthe first certificate to end is that of {}, on {}",
            printable(&of),
            printable(day)
        )
    });
    format!(
        "{}\n\ncluster {}, leader {}, term {}, ledger's rules {}\n{states}{certificate}",
        table(&header, &rows),
        printable(&or_none(member(answer, "cluster_id"))),
        printable(&or_none(member(answer, "leader"))),
        member(answer, "term"),
        member(answer, "ledger_rules"),
    )
}

fn row(one: &Value) -> Vec<String> {
    let text = |name: &str| {
        let text = member(one, name);
        if text.is_empty() { "-".to_owned() } else { text }
    };
    let is_reachable = one.get("reachable") == Some(&Value::Bool(true));
    let state = if is_reachable { printable(&text("state")) } else { "unreachable".to_owned() };
    let store =
        one.get("store_bytes").and_then(Value::as_u64).map_or_else(|| "-".to_owned(), mebibytes);
    let hash: String = text("state_hash").chars().take(12).collect();
    vec![
        text("id"),
        printable(&text("name")),
        text("kind"),
        state,
        text("term"),
        text("commit_index"),
        text("applied_index"),
        text("lag"),
        store,
        printable(&text("version")),
        printable(&hash),
        printable(&text("raft_address")),
    ]
}

// `zkpnet cluster wait`.

/// The pause between two requests.
const ASK_EVERY: Duration = Duration::from_millis(250);

#[derive(Debug, clap::Args)]
#[command(group(clap::ArgGroup::new("condition").required(true)))]
struct WaitArgs {
    /// Wait until all members answer, follow the same leader, and have nearly all entries and all
    /// required files
    #[arg(long, group = "condition")]
    healthy: bool,
    /// Give up after this time, and exit with 3
    #[arg(long, value_name = "TIME", default_value = "5m", value_parser = super::duration)]
    timeout: Duration,
    /// How long the cluster must stay healthy without a break; this detects a process that exits
    /// soon after its start
    #[arg(long, value_name = "TIME", default_value = "5s", value_parser = super::duration)]
    stable_for: Duration,
    #[command(flatten)]
    service: MemberService,
}

/// Polls until the cluster has been healthy for long enough, or the time limit is reached.
fn wait(args: &WaitArgs) -> Result<Verdict, Failure> {
    if args.timeout <= args.stable_for {
        return Err(Failure::Usage(anyhow::anyhow!("--timeout must be longer than --stable-for")));
    }
    let service = &args.service;
    let (place, client) = (service.place()?, service.client()?);
    let (began, waiting) = (Instant::now(), Waiting::new("asking the cluster"));
    let mut healthy_since = None;
    let mut told = String::new();
    loop {
        let asked = Instant::now();
        let left = args.timeout.saturating_sub(began.elapsed());
        let answer = examine(&place, &client, left.clamp(ASK_EVERY, HEALTH_LIMIT));
        let reason = match &answer {
            // A full queue or a paused worker must not hold up the restart that may cure it.
            Ok(answer) => answer.faults_of_members().join("; "),
            Err(error) if error.is_no() => String::new(),
            // The end of the wait has cut this request short, which is not the reason to report.
            Err(_) if began.elapsed() >= args.timeout && !told.is_empty() => told.clone(),
            // The coordinator may be restarting and answer later.
            Err(error) => error.to_string(),
        };
        if reason.is_empty() {
            let answer = answer?;
            told.clear();
            waiting.say("healthy so far".to_owned());
            if healthy_since.get_or_insert(asked).elapsed() >= args.stable_for {
                drop(waiting);
                show(service, &answer, &[answer.others(true), answer.others(false)].concat(), &[])?;
                return Ok(Verdict::Done);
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
            return Ok(Verdict::NoAnswer);
        }
        std::thread::sleep(ASK_EVERY);
    }
}

/// Arguments of `zkpnet cluster workers`.
#[derive(Debug, clap::Args)]
pub(super) struct WorkersArgs {
    #[command(flatten)]
    service: MemberService,
}

pub(super) fn show_workers(client: &Client, printer: &Printer) -> Result<Verdict, Failure> {
    printer.print_table(&client.get("/api/v1/workers", Duration::ZERO)?, describe_workers)?;
    Ok(Verdict::Done)
}

fn describe_workers(answer: &Value) -> String {
    let workers = answer.get("workers").and_then(Value::as_array);
    let rows: Vec<Vec<String>> = workers.into_iter().flatten().map(worker_row).collect();
    table(&["NAME", "STATE", "HELD", "CAPACITY", "VERSION", "PAUSED"], &rows)
}

fn worker_row(worker: &Value) -> Vec<String> {
    let paused = worker.get("paused").map_or_else(
        || "-".to_owned(),
        |paused| {
            let [until, failures, reason] =
                ["until", "failures", "reason"].map(|name| member(paused, name));
            format!("{failures} failures, {reason}; resumes {until}")
        },
    );
    let cells =
        ["worker_id", "state", "held", "capacity", "version"].map(|name| member(worker, name));
    cells.into_iter().chain([paused]).map(|cell| printable(&cell)).collect()
}

#[cfg(test)]
#[allow(clippy::panic)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn the_certificate_that_ends_first_is_shown_with_its_day() {
        let member = |name: &str, end: Option<&str>| json!({"name": name, "reachable": true, "certificate_ends_at": end});
        let members = |ends: [Option<&str>; 2]| json!({"members": [member("a", ends[0]), member("b", ends[1])]});
        let told = describe(&members([Some("2031-01-02T03:04:05Z"), Some("2029-11-30T00:00:00Z")]));
        assert!(
            told.contains("the first certificate to end is that of b, on 2029-11-30"),
            "{told}"
        );
        assert!(!describe(&members([None, None])).contains("certificate"));
    }

    #[test]
    fn the_question_before_a_removal_says_how_many_members_must_run() {
        let one = |id: u64, kind: &str| json!({"id": id, "name": format!("c-{id}"), "kind": kind});
        let members = [one(1, "voter"), one(2, "voter"), one(3, "voter"), one(4, "learner")];
        let cluster = json!({"members": members});
        let expected = "Remove c-1 from the cluster for good? 2 of its 2 voters must then run.";
        assert_eq!(removal_question(&cluster, "c-1"), expected);
        assert!(removal_question(&cluster, "4").contains("2 of its 3 voters"));
        assert_eq!(removal_question(&Value::Null, "c-1"), "Remove c-1 from the cluster for good?");
    }

    #[test]
    fn a_paused_worker_is_shown_with_the_reason() {
        let paused =
            json!({"until": "2026-12-17T08:00:00Z", "failures": 3, "reason": "invalid_proof"});
        let worker =
            json!({"worker_id": "w", "state": "active", "held": 0, "capacity": 2, "version": "1"});
        let mut broken = worker.clone();
        broken["paused"] = paused;
        let text = describe_workers(&json!({"workers": [worker, broken]}));
        let lines: Vec<&str> = text.lines().skip(1).collect();
        assert_eq!(
            lines,
            [
                "w     active  0     2         1        -",
                "w     active  0     2         1        3 failures, invalid_proof; resumes \
                 2026-12-17T08:00:00Z"
            ]
        );
    }
}
