//! The program `zkpnet-offline`: those commands of `zkpnet` that need no service.

use clap::Parser as _;
use mimalloc::MiMalloc;
use std::process::ExitCode;
use zkpnet_allocator::Wiping;
use zkpnet_offline::print::exit_with;
use zkpnet_offline::{self as offline, Groth16Args, PowersArgs, R1csArgs, WtnsArgs, ZkeyArgs};

#[global_allocator]
static ALLOCATOR: Wiping<MiMalloc> = Wiping(MiMalloc);

/// Makes and checks Groth16 keys and proofs of circom circuits, with the arguments of snarkjs
#[derive(clap::Parser)]
#[command(version, propagate_version = true, after_help = offline::EXIT_CODES)]
enum Command {
    Groth16(Groth16Args),
    Wtns(WtnsArgs),
    Zkey(ZkeyArgs),
    Powersoftau(PowersArgs),
    R1cs(R1csArgs),
}

fn main() -> ExitCode {
    zkpnet_system::run_main(run)
}

fn run() -> ExitCode {
    if let Some(code) = offline::run_as_link() {
        return code;
    }
    let words: Vec<_> = std::env::args_os().collect();
    let command = Command::try_parse_from(offline::canonical(&words).unwrap_or(words));
    let command = command.unwrap_or_else(|error| exit_with(&error, offline::USAGE_EXIT_CODE));
    ExitCode::from(match command {
        Command::Groth16(args) => offline::run_groth16(&args),
        Command::Wtns(args) => offline::run_wtns(&args),
        Command::Zkey(args) => offline::run_zkey(&args),
        Command::Powersoftau(args) => offline::run_powers(&args),
        Command::R1cs(args) => offline::run_r1cs(&args),
    } as u8)
}
