//! `zkey export bellman`, `zkey bellman contribute` and `zkey import bellman`.

use super::CurveParser;
use super::contributor::{SecretArgs, Work};
use super::exchange::{Scratch, check_destination, write_with_scratch};
use super::input_check::{CheckArgs, InputCheck, unverified};
use super::known_keys::{self, Content};
use crate::console::Console;
use crate::files::{open, open_powers, open_unambiguous_constraints, write_step};
use crate::instructions;
use crate::location::{Input, Target};
use crate::output_file::check_destination_for_key;
use crate::test_keys::admit;
use anyhow::Context as _;
use std::path::PathBuf;
use zkpnet_circom::{Curve, Zkey};
use zkpnet_groth16::circom::steps::{Exchange, Step, StepError};
use zkpnet_groth16::circom::{KeyCheck, LoadError, TestKeys};
use zkpnet_prover::files::Reader;

#[derive(Debug, clap::Args)]
pub(crate) struct ExportArgs {
    /// The proving key
    zkey: PathBuf,
    /// Where to write it
    #[arg(default_value = "circuit.mpcparams")]
    parameters: PathBuf,
}

#[derive(Debug, clap::Subcommand)]
pub(crate) enum BellmanCommand {
    /// Verify a key against --r1cs and --ptau, add a secret contribution, and print its hash
    Contribute(BellmanArgs),
}

#[derive(Debug, clap::Args)]
pub(crate) struct BellmanArgs {
    /// The curve; bn128 is also called bn254
    #[arg(value_parser = CurveParser)]
    curve: Curve,
    /// What `zkey export bellman` or the last contributor wrote
    old: PathBuf,
    /// Where to write the new file
    new: PathBuf,
    #[command(flatten)]
    secret: SecretArgs,
    #[command(flatten)]
    check: CheckArgs,
}

#[derive(Debug, clap::Subcommand)]
pub(crate) enum ImportCommand {
    /// Check the contributions that were made in bellman's format, and add them to the key
    Bellman {
        /// The key that was exported
        old: PathBuf,
        /// What the last contributor wrote
        parameters: PathBuf,
        /// Where to write the new key
        new: PathBuf,
        /// A name for all new contributions
        #[arg(long, short)]
        name: Option<String>,
    },
}

impl ExportArgs {
    pub(crate) fn run(&self, console: &Console) -> anyhow::Result<()> {
        export(&Input::from(&self.zkey), Target::Path(&self.parameters), console)
    }
}

impl BellmanCommand {
    pub(crate) fn run(&self, console: &Console) -> anyhow::Result<()> {
        let Self::Contribute(BellmanArgs { curve, old, new, secret, check }) = self;
        let to = Target::Path(new);
        let check = check.input_check();
        contribute(
            *curve,
            &old.into(),
            to,
            |work| secret.with(None, console, work),
            &check,
            console,
        )
        .map(drop)
    }
}

impl ImportCommand {
    pub(crate) fn run(&self, console: &Console) -> anyhow::Result<()> {
        let Self::Bellman { old, parameters, new, name } = self;
        import([&old.into(), &parameters.into()], Target::Path(new), name.as_deref(), console)
    }
}

pub(crate) fn export(zkey: &Input, mut to: Target<'_>, console: &Console) -> anyhow::Result<()> {
    instructions::choose(console)?;
    let (mut key, old) = known_keys::open_key(zkey)?;
    check_destination(&to, Exchange::Parameters, Some(zkey))?;
    let new = write_with_scratch("exporting", &mut to, console, |step, file, scratch| {
        step.export_parameters(key.as_any_file(), file, scratch)?;
        Ok(Content::of(file)?)
    })?;
    if old.is_known() {
        new.remember(to.path().is_some());
    }
    Ok(())
}

/// Returns the contribution's hash. `with_secret` is called after the quick checks, because it may
/// prompt.
pub(crate) fn contribute(
    curve: Curve,
    input: &Input,
    mut to: Target<'_>,
    with_secret: impl FnOnce(Work<'_, [u8; 64]>) -> anyhow::Result<[u8; 64]>,
    check: &InputCheck,
    console: &Console,
) -> anyhow::Result<[u8; 64]> {
    instructions::choose(console)?;
    let (mut old, content) = open("mpcparams", input, |mut reader| {
        let content = Content::of(&mut reader)?;
        Ok((reader, content))
    })?;
    check_destination(&to, Exchange::Parameters, None)?;
    with_secret(Box::new(|participant| {
        let is_known = match &check.files {
            Some((r1cs, ptau)) => {
                compare(&mut old, r1cs, &ptau.input, &to, check.test_keys, console).with_context(
                    || format!("{input} was not verified, and gets no contribution"),
                )?;
                console.say("INFO", &format!("{input} follows from {r1cs} and {}.", ptau.input));
                true
            }
            None => {
                check.excuse(input, content, console).ok_or_else(|| unverified(input, console))?
            }
        };
        let (made, content) = write_step("contributing", &mut to, console, move |step, file| {
            let step = step.with_unlocked_memory(participant.unlocked);
            let made =
                step.contribute_to_parameters(curve, &mut old, file, participant.by.secret)?;
            Ok((made, Content::of(file)?))
        })?;
        if is_known {
            content.remember(to.path().is_some());
        }
        console.say_hash("Contribution Hash", &made.hash);
        Ok(made.hash)
    }))
}

/// Makes the first key again, and checks the powers of tau with it. All points that get the secret
/// must follow from that key.
fn compare(
    old: &mut Reader,
    r1cs: &Input,
    ptau: &Input,
    to: &Target<'_>,
    test_keys: TestKeys,
    console: &Console,
) -> anyhow::Result<()> {
    let mut r1cs = open_unambiguous_constraints(r1cs)?;
    let mut powers = open_powers(ptau)?;
    let check = |choice| -> anyhow::Result<()> {
        let mut first = Scratch::beside(to)?;
        let mut imported = Scratch::beside(to)?;
        let checked = console.long_step("verifying the key", |progress, stop| {
            let step = Step::new(progress, stop);
            step.new_key(r1cs.as_any_file(), powers.as_any_file(), choice, first.file())?;
            let mut key = Zkey::open(first.file()).map_err(LoadError::File)?;
            KeyCheck::new(Some(&mut r1cs), &mut key, progress, stop)?
                .before_contribution(&mut powers, choice)?;
            step.import_parameters(key.as_any_file(), old, imported.file(), None)
        });
        Ok(checked.map(drop)?)
    };
    let is_forgeable =
        |error: &anyhow::Error| error.downcast_ref().is_some_and(StepError::is_forgeable);
    admit("this key", check, is_forgeable, test_keys, console)
}

pub(crate) fn import(
    [old, parameters]: [&Input; 2],
    mut to: Target<'_>,
    name: Option<&str>,
    console: &Console,
) -> anyhow::Result<()> {
    instructions::choose(console)?;
    let (mut key, old) = known_keys::open_key(old)?;
    let mut parameters = open("mpcparams", parameters, Ok)?;
    check_destination_for_key(&to)?;
    let (count, content) = write_step("importing", &mut to, console, move |step, file| {
        let count = step.import_parameters(key.as_any_file(), &mut parameters, file, name)?;
        Ok((count, Content::of(file)?))
    })?;
    if old.is_known() {
        content.remember(to.path().is_some());
    }
    console.say("INFO", &format!("New contributions: {count}"));
    let verify = crate::line("zkey verify");
    let effect = format!("`{verify}` takes it only as a test key, and its origin is `imported`");
    console.warn(&format!("the new key proves, but its spare point is zero: {effect}"));
    Ok(())
}
