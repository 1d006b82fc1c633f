//! `powersoftau export challenge`, `challenge contribute` and `import response`.

use super::CurveParser;
use super::contributor::SecretArgs;
use super::exchange::{check_place, write_with_scratch};
use crate::console::Console;
use crate::files::{open, open_powers, write_step};
use crate::output_file::check_place_for_powers;
use crate::place::Target;
use std::path::{Path, PathBuf};
use zkpnet_circom::{Curve, Ptau};
use zkpnet_groth16::circom::SetupError;
use zkpnet_groth16::circom::steps::Exchange;

#[derive(Debug, clap::Subcommand)]
pub(crate) enum ChallengeCommand {
    /// Check the points of a challenge, add a secret contribution, and print the response's hash
    Contribute {
        /// The curve; bn128 is also called bn254
        #[arg(value_parser = CurveParser)]
        curve: Curve,
        /// What `powersoftau export challenge` wrote
        challenge: PathBuf,
        /// Where to write the response [default: CHALLENGE with the extension .response]
        response: Option<PathBuf>,
        #[command(flatten)]
        secret: SecretArgs,
    },
}

#[derive(Debug, clap::Subcommand)]
pub(crate) enum ImportCommand {
    /// Check the response to a challenge, and add it as a contribution
    Response {
        /// The file from which the challenge was exported
        old: PathBuf,
        /// What the contributor returned
        response: PathBuf,
        /// Where to write the new file
        new: PathBuf,
        /// The contributor's name, for the record
        #[arg(long, short)]
        name: Option<String>,
        /// Write only the record, which serves only to import the next response
        #[arg(long)]
        nopoints: bool,
    },
}

pub(super) fn export(ptau: &Path, to: &Path, console: &Console) -> anyhow::Result<()> {
    let mut powers = open_powers(&ptau.into())?;
    check_place(to, Exchange::Challenge, &[ptau])?;
    let challenge = write_step("exporting", &mut Target::Path(to), console, |step, file| {
        step.export_challenge(powers.as_any_file(), file)
    })?;
    console.say_hash("Last Response Hash", &challenge.last_response);
    console.say_hash("New Challenge Hash", &challenge.hash);
    Ok(())
}

impl ChallengeCommand {
    pub(super) fn run(&self, console: &Console) -> anyhow::Result<()> {
        let Self::Contribute { curve, challenge, response, secret } = self;
        let response = response.clone().unwrap_or_else(|| challenge.with_extension("response"));
        let mut old = open("challenge", &challenge.into(), Ok)?;
        check_place(&response, Exchange::Response, &[challenge])?;
        let (challenge, hash) = secret.with(None, console, |participant| {
            write_with_scratch("contributing", &response, console, |step, file, scratch| {
                let step = step.with_unlocked_memory(participant.unlocked);
                step.respond(*curve, &mut old, file, scratch, participant.by.secret)
            })
        })?;
        console.say_hash("Claimed Previous Response Hash", &challenge.last_response);
        console.say_hash("Current Challenge Hash", &challenge.hash);
        console.say_hash("Contribution Response Hash", &hash);
        Ok(())
    }
}

impl ImportCommand {
    pub(super) fn run(&self, console: &Console) -> anyhow::Result<()> {
        let Self::Response { old, response, new, name, nopoints } = self;
        let mut powers = open_powers(&old.into())?;
        let mut response = open("response", &response.into(), Ok)?;
        check_place_for_powers(&Target::Path(new))?;
        let made = write_with_scratch("importing", new, console, move |step, file, scratch| {
            let name = name.as_deref();
            if !nopoints {
                return step.import_response(powers.as_any_file(), &mut response, file, name);
            }
            let made = step.import_response(powers.as_any_file(), &mut response, scratch, name)?;
            let mut whole = Ptau::open(scratch).map_err(SetupError::PowersFile)?;
            step.drop_points(whole.as_any_file(), file).map(|()| made)
        })?;
        console.say_hash("Contribution Response Hash imported", &made.contribution.hash);
        console.say_hash("Next Challenge Hash", &made.next_challenge);
        Ok(())
    }
}
