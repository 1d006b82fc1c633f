//! The zkpnet binary: one subcommand for each role, and the client's commands. The library
//! implements them.

mod allocator;

use std::process::ExitCode;
use zkpnet::cli::{self, Command, CoordinatorArgs, DemoArgs, DevArgs, GatewayArgs, WorkerArgs};
use zkpnet::node;

/// A submission makes some hundred small allocations on one thread, and another thread frees them.
/// mimalloc is fast in this case.
#[global_allocator]
static ALLOCATOR: allocator::WipingAllocator = allocator::WipingAllocator;

fn main() -> ExitCode {
    if let Some(code) = cli::run_as_link() {
        return code;
    }
    match cli::parse().command {
        Command::Dev(args) => dev(&args),
        Command::Demo(args) => demo(&args),
        Command::Coordinator(args) => coordinator(&args),
        Command::Gateway(args) => gateway(&args),
        Command::Worker(args) => args.answer().unwrap_or_else(|| worker(&args)),
        Command::Client(command) => cli::run(command),
    }
}

fn dev(args: &DevArgs) -> ExitCode {
    match args.load() {
        Ok(loaded) => ended(node::run_dev(loaded)),
        Err(errors) => cli::refuse(&errors),
    }
}

fn coordinator(args: &CoordinatorArgs) -> ExitCode {
    match args.load() {
        Ok(loaded) => ended(node::run_coordinator(loaded)),
        Err(errors) => cli::refuse(&errors),
    }
}

fn gateway(args: &GatewayArgs) -> ExitCode {
    match args.load() {
        Ok(loaded) => ended(node::run_gateway(loaded)),
        Err(errors) => cli::refuse(&errors),
    }
}

fn worker(args: &WorkerArgs) -> ExitCode {
    match args.load() {
        Ok(loaded) => ended(node::run_worker(loaded)),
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
    result.unwrap_or_else(|error| cli::fail(&error, node::wants_a_person(&error)))
}
