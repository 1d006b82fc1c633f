//! `zkpnet cluster`: shows the members of a cluster and changes them.

use super::cluster_status::{StatusArgs, WaitArgs, status, wait};
use super::leader::{
    CLUSTER_PATH, CoordinatorArgs, REQUEST_TIMEOUT, change, change_of, transfer, with_name,
};
use super::terminal::Consent;
use super::workers::show_workers;
use super::{ExitStatus, Failure, backup, cluster_files, printable};
use zkpnet_api::{ChangeRequest, ChangeResponse, ClusterResponse};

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
    /// Replace the certificates, the CA, the token or the data key while the cluster runs
    Rotate(super::setup::RotateArgs),
    /// Start and stop a cluster on this machine, for development
    Local(super::local_cluster::LocalArgs),
    /// Show all members and what is wrong; exits with 1 and the reasons if a member is not well
    Status(StatusArgs),
    /// Wait until all members are well; for scripts that restart the coordinators one after the
    /// other
    #[command(after_help = "Examples:
  zkpnet cluster wait --healthy --timeout 10m
  zkpnet cluster wait --voters 3      after adding or replacing a member")]
    Wait(WaitArgs),
    /// Show which members lack keys, circuit files or large inputs; exits with 1 if one does, or
    /// does not answer
    Files(cluster_files::FilesArgs),
    /// The same as `zkpnet worker list`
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
struct ArchiveOffArgs {
    #[command(flatten)]
    consent: Consent,
    #[command(flatten)]
    service: CoordinatorArgs,
}

#[derive(Debug, clap::Args)]
struct TransferArgs {
    #[command(flatten)]
    service: CoordinatorArgs,
    /// The new leader, by name or number
    #[arg(value_name = "MEMBER")]
    to: Option<String>,
}

#[derive(Debug, clap::Args)]
struct AddArgs {
    #[command(flatten)]
    service: CoordinatorArgs,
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
    service: CoordinatorArgs,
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

/// Arguments of `zkpnet cluster workers`.
#[derive(Debug, clap::Args)]
pub(super) struct WorkersArgs {
    #[command(flatten)]
    service: CoordinatorArgs,
}

pub(super) fn run(args: ClusterArgs) -> Result<ExitStatus, Failure> {
    match args.command {
        ClusterCommand::Init(args) => super::setup::init(&args),
        ClusterCommand::Rotate(args) => super::setup::rotate(&args),
        ClusterCommand::Local(args) => super::local_cluster::run(args),
        ClusterCommand::Status(args) => status(&args),
        ClusterCommand::Wait(args) => wait(&args),
        ClusterCommand::Files(args) => cluster_files::run(&args),
        ClusterCommand::Workers(args) => {
            show_workers(&args.service.client()?, &args.service.printer())
        }
        ClusterCommand::TransferLeader(args) => transfer(&args.service, args.to.as_deref()),
        ClusterCommand::Add(args) => {
            let address = Some(args.address);
            let promote = Some(args.promote);
            let body = ChangeRequest { address, promote, ..change_of(&args.member) };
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
                return Ok(ExitStatus::No);
            }
            change(&args.service, "archive-off", &ChangeRequest::default())
        }
        ClusterCommand::Backup(args) => backup::backup(&args),
        ClusterCommand::Restore(args) => backup::restore(&args),
    }
}

fn change_member(action: &str, args: &MemberArgs) -> Result<ExitStatus, Failure> {
    change(&args.service, action, &change_of(&args.member))
}

fn remove(RemoveArgs { of, accept_loss, consent }: &RemoveArgs) -> Result<ExitStatus, Failure> {
    let client = of.service.client()?;
    let question = || {
        let cluster = client.read(CLUSTER_PATH, REQUEST_TIMEOUT).unwrap_or_default();
        removal_question(&cluster, &of.member)
    };
    if !consent.is_given(question)? {
        return Ok(ExitStatus::No);
    }
    let body = ChangeRequest { accept_loss: accept_loss.then_some(true), ..change_of(&of.member) };
    let response = of.service.change_cluster("remove", &body)?;
    of.service.printer().show(&response, |ChangeResponse { message, loss, .. }| {
        let loss = loss.map(|loss| format!("\n{}", cluster_files::describe_loss(&loss)));
        with_name(&message, &of.member) + &loss.unwrap_or_default()
    })?;
    Ok(ExitStatus::Done)
}

/// Asks whether to remove a member, and says how many of the others the cluster then needs.
fn removal_question(cluster: &ClusterResponse, name: &str) -> String {
    let others = cluster
        .members
        .iter()
        .filter(|member| member.name != name && member.id.to_string() != name);
    let voters = others.filter(|member| member.kind == "voter").count();
    let rest = match voters {
        0 => String::new(),
        _ => format!(" {} of its {voters} voters must then run.", voters / 2 + 1),
    };
    format!("Remove {} from the cluster for good?{rest}", printable(name))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::client::decode;
    use serde_json::json;

    #[test]
    fn the_question_before_a_removal_says_how_many_members_must_run() {
        let one = |id: u64, kind: &str| json!({"id": id, "name": format!("c-{id}"), "kind": kind});
        let members = [one(1, "voter"), one(2, "voter"), one(3, "voter"), one(4, "learner")];
        let cluster = decode(&json!({"members": members})).unwrap();
        let expected = "Remove c-1 from the cluster for good? 2 of its 2 voters must then run.";
        assert_eq!(removal_question(&cluster, "c-1"), expected);
        assert!(removal_question(&cluster, "4").contains("2 of its 3 voters"));
        assert_eq!(
            removal_question(&ClusterResponse::default(), "c-1"),
            "Remove c-1 from the cluster for good?"
        );
    }
}
