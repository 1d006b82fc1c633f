//! The zkpnet binary: one subcommand for each role, and the client's commands. The library
//! implements them.

use std::fmt::Display;
use std::process::ExitCode;
use zkpnet::node;
use zkpnet_allocator::Wiping;
use zkpnet_cli as cli;
use zkpnet_cli::{Command, DemoArgs};
use zkpnet_config::Loaded;

/// A submission makes some hundred small allocations on one thread, and another thread frees them.
/// mimalloc is fast in this case.
#[global_allocator]
static ALLOCATOR: Wiping<mimalloc::MiMalloc> = Wiping(mimalloc::MiMalloc);

fn main() -> ExitCode {
    zkpnet_system::run_main(run)
}

fn run() -> ExitCode {
    if let Some(code) = node::run_as_supervisor().or_else(zkpnet_offline::run_as_link) {
        return code;
    }
    match cli::parse() {
        Command::Dev(args) => serve(|| args.load(), node::run_dev),
        Command::Demo(args) => demo(&args),
        Command::Coordinator(args) => serve(|| args.load(), node::run_coordinator),
        Command::Gateway(args) => serve(|| args.load(), node::run_gateway),
        Command::Worker(args) => {
            args.answer().unwrap_or_else(|| serve(|| args.load(), node::run_worker))
        }
        Command::Client(command) => cli::run(command),
    }
}

/// Loads the configuration of a role, and runs it.
fn serve<E: Display>(
    load: impl FnOnce() -> Result<Loaded, E>,
    run: fn(Loaded) -> anyhow::Result<ExitCode>,
) -> ExitCode {
    node::ignore_reload_signals();
    match load() {
        Ok(loaded) => ended(run(loaded)),
        Err(errors) => cli::refuse(&errors),
    }
}

fn demo(args: &DemoArgs) -> ExitCode {
    match args.load() {
        // The temporary folder must exist until the node has ended.
        Ok(cli::DemoLoaded { loaded, folder: _folder }) => ended(node::run_demo(loaded)),
        Err(error) => cli::refuse(&error),
    }
}

fn ended(result: anyhow::Result<ExitCode>) -> ExitCode {
    result.unwrap_or_else(|error| node::fail(&error))
}
