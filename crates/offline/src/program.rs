//! All commands together: as the program `zkpnet-offline`, and as the command `snarkjs` of the
//! package for Node.js.

use crate::code::code_of;
use crate::completion::{CompleteArgs, CompletionArgs};
use crate::print::{as_text, exit_with, in_words, print_warning};
use crate::spelling::{canonical, translate};
use crate::{
    EXIT_CODES, ExitStatus, Groth16Args, IS_SNARKJS, PowersArgs, R1csArgs, USAGE_EXIT_CODE,
    WtnsArgs, ZkeyArgs, verdict,
};
use clap::{CommandFactory as _, Parser as _};
use std::ffi::OsString;
use std::sync::atomic::Ordering::Relaxed;
use zkpnet_prover::binding::Code;

/// Makes and checks Groth16 keys and proofs of circom circuits, with the arguments of snarkjs
#[derive(clap::Parser)]
#[command(version, propagate_version = true, after_help = EXIT_CODES)]
enum Command {
    Groth16(Groth16Args),
    Wtns(WtnsArgs),
    Zkey(ZkeyArgs),
    Powersoftau(PowersArgs),
    R1cs(R1csArgs),
    /// Print the script that completes commands in a shell
    Completion(CompletionArgs),
    /// Print the words that can come next; the scripts of `completion` ask for them
    #[command(hide = true)]
    Complete(CompleteArgs),
}

impl Command {
    fn read_or_exit(words: Vec<OsString>) -> Self {
        let alone = match words.get(1).and_then(|word| word.to_str()) {
            Some("groth16") => read_alone(&words).map(Self::Groth16),
            Some("wtns") => read_alone(&words).map(Self::Wtns),
            _ => None,
        };
        let read = alone.map_or_else(|| Self::try_parse_from(words), Ok);
        read.unwrap_or_else(|error| exit_with(&error, USAGE_EXIT_CODE))
    }

    fn run(&self) -> anyhow::Result<ExitStatus> {
        match self {
            Self::Groth16(args) => args.run(),
            Self::Wtns(args) => args.run(),
            Self::Zkey(args) => args.run(),
            Self::Powersoftau(args) => args.run(),
            Self::R1cs(args) => args.run(),
            Self::Completion(args) => Ok(args.print().map(|()| ExitStatus::Done)?),
            Self::Complete(args) => {
                Ok(args.print(Self::command(), |_| None).map(|()| ExitStatus::Done)?)
            }
        }
    }
}

/// Reads the arguments of the command that the second word names. Building all commands would take
/// as long as a verification. `None` for help and for wrong usage, whose texts need all commands.
pub fn read_alone<A: clap::Args>(words: &[OsString]) -> Option<A> {
    let matches = A::augment_args(clap::Command::new("")).try_get_matches_from(words.get(1..)?);
    A::from_arg_matches_mut(&mut matches.ok()?).ok()
}

/// The first word names the program. Ends the process after wrong usage or the help.
pub fn run(words: Vec<OsString>) -> ExitStatus {
    verdict(Command::read_or_exit(canonical(&words).unwrap_or(words)).run())
}

/// As [`run`]. The error says which command or kind of file we lack. It has not been printed,
/// and no file has been written.
pub fn run_as_snarkjs(words: Vec<OsString>) -> Result<ExitStatus, String> {
    IS_SNARKJS.store(true, Relaxed);
    let words = translate(&words, &mut print_warning).unwrap_or(Ok(words));
    let command =
        Command::read_or_exit(words.map_err(|error| format!("zkpnet does not have `{error}`"))?);
    match command.run() {
        Err(error) if code_of(&error) == Code::UNSUPPORTED => Err(as_text(&in_words(&error))),
        result => Ok(verdict(result)),
    }
}
