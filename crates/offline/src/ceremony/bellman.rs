//! `zkey export bellman`, `zkey bellman contribute` and `zkey import bellman`.

use super::CurveParser;
use super::contributor::SecretArgs;
use super::exchange::{check_place, scratch_beside, write_with_scratch};
use super::input_check::{InputCheck, RISK};
use super::known_keys::{self, Content};
use crate::console::Console;
use crate::files::{open, open_powers, open_unambiguous_constraints, write_step};
use crate::instructions;
use crate::output_file::check_place_for_key;
use crate::place::{Input, Target};
use crate::test_keys::{TestKeyOption, admit};
use anyhow::{Context as _, bail};
use std::path::{Path, PathBuf};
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
    /// The constraints, as you compiled them; the key is verified before your secret is used
    #[arg(long, value_name = "FILE", requires = "ptau")]
    r1cs: Option<PathBuf>,
    /// The prepared powers of tau that the key was made from
    #[arg(long, value_name = "FILE", requires = "r1cs")]
    ptau: Option<PathBuf>,
    /// Contribute to a key that is not verified [env: ZKPNET_ALLOW_UNCHECKED_KEY=1]
    #[arg(long, conflicts_with = "r1cs")]
    unchecked: bool,
    #[command(flatten)]
    test_keys: TestKeyOption,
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
        instructions::choose(console)?;
        let (mut key, old) = known_keys::open_key(&Input::from(&self.zkey))?;
        check_place(&self.parameters, Exchange::Parameters, &[&self.zkey])?;
        let new =
            write_with_scratch("exporting", &self.parameters, console, |step, file, scratch| {
                step.export_parameters(key.as_any_file(), file, scratch)?;
                Ok(Content::of(file)?)
            })?;
        if old.is_known() {
            new.remember(true);
        }
        Ok(())
    }
}

impl BellmanCommand {
    pub(crate) fn run(&self, console: &Console) -> anyhow::Result<()> {
        let Self::Contribute(args) = self;
        instructions::choose(console)?;
        let (mut old, content) = open("mpcparams", &Input::from(&args.old), |mut reader| {
            let content = Content::of(&mut reader)?;
            Ok((reader, content))
        })?;
        check_place(&args.new, Exchange::Parameters, &[])?;
        let made = args.secret.with(None, console, |participant| {
            let is_known = args.check(&mut old, content, console)?;
            let to = &mut Target::Path(&args.new);
            let (made, content) = write_step("contributing", to, console, move |step, file| {
                let step = step.with_unlocked_memory(participant.unlocked);
                let secret = participant.by.secret;
                let made = step.contribute_to_parameters(args.curve, &mut old, file, secret)?;
                Ok((made, Content::of(file)?))
            })?;
            if is_known {
                content.remember(true);
            }
            Ok(made)
        })?;
        console.say_hash("Contribution Hash", &made.hash);
        Ok(())
    }
}

impl BellmanArgs {
    /// As [`InputCheck::run`].
    fn check(&self, old: &mut Reader, content: Content, console: &Console) -> anyhow::Result<bool> {
        let name = self.old.display();
        if let Some((r1cs, ptau)) = self.r1cs.as_ref().zip(self.ptau.as_ref()) {
            let compared = self.compare(old, r1cs, ptau, console);
            compared
                .with_context(|| format!("{name} was not verified, and gets no contribution"))?;
            let [r1cs, ptau] = [r1cs, ptau].map(|path| path.display());
            console.say("INFO", &format!("{name} follows from {r1cs} and {ptau}."));
            return Ok(true);
        }
        if content.is_known() {
            console.say("INFO", &format!("{name} follows from your own setup or check."));
            return Ok(true);
        }
        let usual = InputCheck::usual(TestKeys::Refuse);
        if !(InputCheck { allows_unchecked: self.unchecked, ..usual }).is_optional() {
            let remedy = "Give --r1cs and --ptau, or accept that with --unchecked.";
            bail!("{name} is not verified, and gets no contribution. {RISK} {remedy}");
        }
        console.say("WARN", &format!("{name} is not verified. {RISK}"));
        Ok(false)
    }

    /// Makes the first key again, and checks the powers of tau with it. All points that get the
    /// secret must follow from that key.
    fn compare(
        &self,
        old: &mut Reader,
        r1cs: &Path,
        ptau: &Path,
        console: &Console,
    ) -> anyhow::Result<()> {
        let mut r1cs = open_unambiguous_constraints(&r1cs.into())?;
        let mut powers = open_powers(&ptau.into())?;
        let check = |choice| -> anyhow::Result<()> {
            let mut first = scratch_beside(&self.new)?;
            let mut imported = scratch_beside(&self.new)?;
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
        admit("this key", check, is_forgeable, self.test_keys.choice(), console)
    }
}

impl ImportCommand {
    pub(crate) fn run(&self, console: &Console) -> anyhow::Result<()> {
        let Self::Bellman { old, parameters, new, name } = self;
        instructions::choose(console)?;
        let (mut key, old) = known_keys::open_key(&old.into())?;
        let mut parameters = open("mpcparams", &parameters.into(), Ok)?;
        let to = &mut Target::Path(new);
        check_place_for_key(to)?;
        let (count, content) = write_step("importing", to, console, move |step, file| {
            let name = name.as_deref();
            let count = step.import_parameters(key.as_any_file(), &mut parameters, file, name)?;
            Ok((count, Content::of(file)?))
        })?;
        if old.is_known() {
            content.remember(true);
        }
        console.say("INFO", &format!("New contributions: {count}"));
        let verify = crate::line("zkey verify");
        let effect = format!("`{verify}` refuses it, and a service gives it the origin `imported`");
        console.warn(&format!("the new key proves, but its spare point is zero: {effect}"));
        Ok(())
    }
}
