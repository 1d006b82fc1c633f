//! `zkpnet cluster move`: records the new address of a member.

use super::leader::{CoordinatorArgs, change, change_of};
use super::{ExitStatus, Failure};
use zkpnet_api::ChangeRequest;

#[derive(Debug, clap::Args)]
#[command(after_help = "\
Stop the member, move its data directory, set its raft.advertise_address, and start it. Then:
  zkpnet cluster move coordinator-3 10.0.0.13:7000 --server coordinator-1:8090")]
pub(super) struct MoveArgs {
    #[command(flatten)]
    service: CoordinatorArgs,
    /// The member, by name or number
    #[arg(value_name = "MEMBER")]
    member: String,
    /// The new address of its Raft port, host:port, as in its raft.advertise_address
    #[arg(value_name = "ADDRESS")]
    address: String,
    /// Move it even if too few voters answer to shut its old process out; tasks can be lost if that
    /// process still runs
    #[arg(long)]
    force: bool,
}

pub(super) fn run(args: &MoveArgs) -> Result<ExitStatus, Failure> {
    let address = Some(args.address.clone());
    let force = Some(args.force);
    change(&args.service, "move", &ChangeRequest { address, force, ..change_of(&args.member) })
}
