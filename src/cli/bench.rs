//! `zkpnet bench`: runs the program `zkpnet-bench` with the same arguments.

use super::{ExitStatus, Failure};
use anyhow::anyhow;
use std::env::consts::EXE_SUFFIX;
use std::ffi::OsString;
use std::io;
use std::path::PathBuf;
use std::process::Command;

/// The arguments of a command that another program runs. They are passed on unchanged.
#[derive(Debug, clap::Args)]
#[command(disable_help_flag = true, disable_version_flag = true)]
pub struct MovedArgs {
    /// The arguments of zkpnet-bench; `zkpnet bench --help` lists them
    #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
    arguments: Vec<OsString>,
}

/// Returns only if the program cannot be started.
pub(super) fn run(args: &MovedArgs) -> Result<ExitStatus, Failure> {
    let program = program();
    let error = zkpnet_system::become_program(Command::new(&program).args(&args.arguments));
    Err(Failure::Usage(if error.kind() == io::ErrorKind::NotFound {
        anyhow!(
            "`zkpnet bench` needs the program zkpnet-bench, beside zkpnet or on the PATH. The \
             packages have it. In zkpnet's source, run: cargo install --locked --path benches/service"
        )
    } else {
        anyhow!("cannot run {}: {error}", program.display())
    }))
}

/// The program beside this one comes first, because it is of the same release.
fn program() -> PathBuf {
    let name = format!("zkpnet-bench{EXE_SUFFIX}");
    let beside = std::env::current_exe().ok().map(|own| own.with_file_name(&name));
    beside.filter(|path| path.is_file()).unwrap_or_else(|| name.into())
}
