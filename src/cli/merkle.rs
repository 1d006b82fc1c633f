//! `zkpnet merkle`: makes leaves and computes roots on this machine, so that no secret leaves it.

use super::leaves::read_leaves;
use super::{ExitStatus, Failure, Format, Printer};
use blstrs::Scalar;
use ff::Field as _;
use getrandom::SysRng;
use rand_core::UnwrapErr;
use serde_json::json;
use std::path::PathBuf;
use zkpnet_builtin::membership::commitment;
use zkpnet_proof::{Bytes32, MerkleTree, MerkleWitness};

/// Arguments of `zkpnet merkle`.
#[derive(Debug, clap::Args)]
pub struct MerkleArgs {
    #[command(subcommand)]
    command: MerkleCommand,
}

#[derive(Debug, clap::Subcommand)]
enum MerkleCommand {
    /// Compute the root of a tree, without the service
    Root(RootArgs),
    /// Make a secret for the circuit `membership`, and the leaf that the list has for it
    Member(MemberArgs),
}

#[derive(Debug, clap::Args)]
struct MemberArgs {
    /// Output format
    #[arg(long, short, value_enum, default_value_t = Format::Text)]
    output: Format,
}

#[derive(Debug, clap::Args)]
struct RootArgs {
    /// A file with all leaves: a JSON array, or one leaf per line; `-` is standard input
    #[arg(default_value = "-")]
    file: PathBuf,
    /// Also print the path of the leaf with this index, from 0. As JSON, the output is a file for
    /// `task submit merkle --path-file`
    #[arg(long, value_name = "N")]
    index: Option<u64>,
    /// Output format
    #[arg(long, short, value_enum, default_value_t = Format::Text)]
    output: Format,
}

pub(super) fn run(args: &MerkleArgs) -> Result<ExitStatus, Failure> {
    match &args.command {
        MerkleCommand::Root(args) => root(args),
        MerkleCommand::Member(args) => member(args),
    }
}

fn member(args: &MemberArgs) -> Result<ExitStatus, Failure> {
    let secret = Scalar::random(&mut UnwrapErr(SysRng));
    let [secret, leaf] = [secret, commitment(secret)].map(|value| Bytes32::from_scalar(&value));
    Printer::new(args.output).print(&json!({"secret": secret, "leaf": leaf}), |_| {
        format!("secret  {secret}\nleaf    {leaf}")
    })?;
    Ok(ExitStatus::Done)
}

fn root(RootArgs { file, index, output }: &RootArgs) -> Result<ExitStatus, Failure> {
    let leaves = read_leaves(file).map_err(Failure::Usage)?;
    let usage = |error| Failure::Usage(anyhow::Error::new(error));
    let printer = Printer::new(*output);
    let Some(index) = *index else {
        let tree = MerkleTree::new(&leaves).map_err(usage)?;
        let response = json!({"root": tree.root(), "depth": tree.depth()});
        printer.print(&response, |_| tree.root().to_string())?;
        return Ok(ExitStatus::Done);
    };
    let (witness, root) = MerkleWitness::open_with_root(&leaves, index).map_err(usage)?;
    let MerkleWitness { leaf, index, path } = &witness;
    // The API refuses other fields, so there is no depth. It is the length of the path.
    let response = json!({"leaf": leaf, "leaf_index": index, "path": path, "root": root});
    printer.print(&response, |_| {
        let siblings: String = path.iter().map(|sibling| format!("\n  {sibling}")).collect();
        format!("root {root}\ndepth {}\nleaf {leaf}\npath{siblings}", path.len())
    })?;
    Ok(ExitStatus::Done)
}
