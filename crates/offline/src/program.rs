//! All commands together: as the program `zkpnet-offline`, as the command `snarkjs` of the package
//! for Node.js, and as the functions of that package.

use crate::host::Coded;
pub use crate::host::Host;
use crate::print::{as_text, exit_with, in_words, print_warning};
use crate::spelling::{canonical, translate};
use crate::{
    EXIT_CODES, Groth16Args, Groth16Command, IS_SNARKJS, PowersArgs, R1csArgs, USAGE_EXIT_CODE,
    Verdict, WtnsArgs, ZkeyArgs, ZkeyCommand, ceremony::PowersCommand, verdict,
};
use clap::Parser as _;
use std::ffi::OsString;
use std::sync::atomic::Ordering::Relaxed;
use zkpnet_groth16::circom::SetupError;
use zkpnet_groth16::circom::steps::StepError;
use zkpnet_prover::binding::{Code, is_only_for_snarkjs};

/// Makes and checks Groth16 keys and proofs of circom circuits, with the arguments of snarkjs
#[derive(clap::Parser)]
#[command(version, propagate_version = true, after_help = EXIT_CODES)]
enum Command {
    Groth16(Groth16Args),
    Wtns(WtnsArgs),
    Zkey(ZkeyArgs),
    Powersoftau(PowersArgs),
    R1cs(R1csArgs),
}

impl Command {
    fn read_or_exit(words: Vec<OsString>) -> Self {
        Self::try_parse_from(words).unwrap_or_else(|error| exit_with(&error, USAGE_EXIT_CODE))
    }

    fn run(&self) -> anyhow::Result<Verdict> {
        match self {
            Self::Groth16(args) => args.run(),
            Self::Wtns(args) => args.run(),
            Self::Zkey(args) => args.run(),
            Self::Powersoftau(args) => args.run(),
            Self::R1cs(args) => args.run(),
        }
    }

    /// No setup and no verification gets a second opinion. snarkjs would, for example, make and
    /// accept a key that ignores custom gates.
    fn is_left_to_snarkjs(&self, error: &anyhow::Error) -> bool {
        // The message also has the names of files, which can say anything.
        if let Some(Coded(code, _)) = error.downcast_ref()
            && code.0 == Code::TEST_KEY.0
        {
            return false;
        }
        matches!(
            self,
            Self::Wtns(_)
                | Self::R1cs(_)
                | Self::Zkey(ZkeyArgs { command: ZkeyCommand::Export(_), .. })
                | Self::Groth16(Groth16Args { command: Groth16Command::Fullprove(_), .. })
        ) && is_only_for_snarkjs(&in_words(error))
    }

    /// Whether snarkjs' function reports this by its result, and throws nothing.
    fn is_verdict(&self, error: &anyhow::Error) -> bool {
        use SetupError::{Curve, NotPrepared};
        match self {
            Self::Zkey(ZkeyArgs { command: ZkeyCommand::Verify(_), .. })
            | Self::Powersoftau(PowersArgs { command: PowersCommand::Verify(_), .. }) => {
                is_of_ceremony(error)
            }
            _ => matches!(
                error.downcast_ref(),
                Some(StepError::TooSmall { .. } | StepError::Input(Curve { .. } | NotPrepared))
            ),
        }
    }

    fn code_of(&self, error: &anyhow::Error) -> Code {
        match error.downcast_ref() {
            _ if self.is_left_to_snarkjs(error) => Code::UNSUPPORTED,
            Some(Coded(code, _)) => *code,
            None if is_of_ceremony(error) => Code::INVALID_FILE,
            None => Code::FAILED,
        }
    }
}

fn is_of_ceremony(error: &anyhow::Error) -> bool {
    error.is::<StepError>() || error.is::<SetupError>()
}

/// The first word names the program. Ends the process after wrong usage or the help.
pub fn run(words: Vec<OsString>) -> Verdict {
    verdict(Command::read_or_exit(canonical(&words).unwrap_or(words)).run())
}

/// As [`run`]. The error says why only a real snarkjs can do this. No file has been written then.
pub fn run_as_snarkjs(words: Vec<OsString>) -> Result<Verdict, String> {
    IS_SNARKJS.store(true, Relaxed);
    let words = translate(&words, &mut print_warning).unwrap_or(Ok(words));
    let command =
        Command::read_or_exit(words.map_err(|it| format!("zkpnet does not have `{it}`"))?);
    match command.run() {
        Err(error) if command.is_left_to_snarkjs(&error) => Err(as_text(&in_words(&error))),
        result => Ok(verdict(result)),
    }
}

/// Runs a command in its canonical spelling. After [`Verdict::No`], the last line has the reason.
pub fn call(words: Vec<String>, host: &mut Host) -> Result<Verdict, (Code, String)> {
    // The defaults of some options depend on the host.
    let command = host.during(|| Command::try_parse_from(words)).map_err(|error| {
        let text = error.to_string();
        let first = text.trim_start_matches("error: ").lines().next();
        (Code::INVALID_ARGUMENT, first.unwrap_or_default().to_owned())
    })?;
    match host.during(|| command.run()) {
        Err(error) if command.is_verdict(&error) => {
            host.lines.push(("ERROR".into(), in_words(&error)));
            Ok(Verdict::No)
        }
        result => result.map_err(|error| (command.code_of(&error), in_words(&error))),
    }
}
