//! `powersoftau export challenge`, `challenge contribute` and `import response`.

use super::CurveParser;
use super::contributor::{SecretArgs, Work};
use super::exchange::{check_destination, write_with_scratch};
use crate::console::Console;
use crate::files::{open, open_powers, write_step};
use crate::location::{Input, Target};
use crate::output_file::check_destination_for_powers;
use std::path::PathBuf;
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

impl ChallengeCommand {
    pub(super) fn run(&self, console: &Console) -> anyhow::Result<()> {
        let Self::Contribute { curve, challenge, response, secret } = self;
        let response = response.clone().unwrap_or_else(|| challenge.with_extension("response"));
        let to = Target::Path(&response);
        respond(*curve, &challenge.into(), to, |work| secret.with(None, console, work), console)
    }
}

impl ImportCommand {
    pub(super) fn run(&self, console: &Console) -> anyhow::Result<()> {
        let Self::Response { old, response, new, name, nopoints } = self;
        let files = [&old.into(), &response.into()];
        import(files, Target::Path(new), name.as_deref(), !nopoints, console).map(drop)
    }
}

/// Returns the challenge's hash.
pub(crate) fn export(
    ptau: &Input,
    mut to: Target<'_>,
    console: &Console,
) -> anyhow::Result<[u8; 64]> {
    let mut powers = open_powers(ptau)?;
    check_destination(&to, Exchange::Challenge, Some(ptau))?;
    let challenge = write_step("exporting", &mut to, console, |step, file| {
        step.export_challenge(powers.as_any_file(), file)
    })?;
    console.say_hash("Last Response Hash", &challenge.last_response);
    console.say_hash("New Challenge Hash", &challenge.hash);
    Ok(challenge.hash)
}

/// `with_secret` is called after the quick checks, because it may prompt.
pub(crate) fn respond(
    curve: Curve,
    challenge: &Input,
    mut to: Target<'_>,
    with_secret: impl FnOnce(Work<'_, ()>) -> anyhow::Result<()>,
    console: &Console,
) -> anyhow::Result<()> {
    let mut old = open("challenge", challenge, Ok)?;
    check_destination(&to, Exchange::Response, Some(challenge))?;
    with_secret(Box::new(|participant| {
        let (challenge, hash) =
            write_with_scratch("contributing", &mut to, console, |step, file, scratch| {
                let step = step.with_unlocked_memory(participant.unlocked);
                step.respond(curve, &mut old, file, scratch, participant.by.secret)
            })?;
        console.say_hash("Claimed Previous Response Hash", &challenge.last_response);
        console.say_hash("Current Challenge Hash", &challenge.hash);
        console.say_hash("Contribution Response Hash", &hash);
        Ok(())
    }))
}

/// Returns the hash of the next challenge.
pub(crate) fn import(
    [old, response]: [&Input; 2],
    mut new: Target<'_>,
    name: Option<&str>,
    has_points: bool,
    console: &Console,
) -> anyhow::Result<[u8; 64]> {
    let mut powers = open_powers(old)?;
    let mut response = open("response", response, Ok)?;
    check_destination_for_powers(&new)?;
    let made = write_with_scratch("importing", &mut new, console, move |step, file, scratch| {
        if has_points {
            return step.import_response(powers.as_any_file(), &mut response, file, name);
        }
        let made = step.import_response(powers.as_any_file(), &mut response, scratch, name)?;
        let mut whole = Ptau::open(scratch).map_err(SetupError::PowersFile)?;
        step.drop_points(whole.as_any_file(), file).map(|()| made)
    })?;
    console.say_hash("Contribution Response Hash imported", &made.contribution.hash);
    console.say_hash("Next Challenge Hash", &made.next_challenge);
    Ok(made.next_challenge)
}
