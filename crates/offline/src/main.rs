//! The program `zkpnet-offline`: those commands of `zkpnet` that need no service.

use mimalloc::MiMalloc;
use std::process::ExitCode;
use zkpnet_allocator::Wiping;
use zkpnet_offline::{program, run_as_link};

#[global_allocator]
static ALLOCATOR: Wiping<MiMalloc> = Wiping(MiMalloc);

fn main() -> ExitCode {
    zkpnet_system::run_main(run)
}

fn run() -> ExitCode {
    run_as_link().unwrap_or_else(|| (program::run(std::env::args_os().collect()) as u8).into())
}
