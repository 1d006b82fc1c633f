//! Decides whether a key may get a participant's secret. Some planted points leave no trace in the
//! final key, so only the participant can find them.

use super::known_keys::Content;
use super::shared_powers::{SharedPowers, needs_test_keys};
use crate::console::Console;
use crate::files::{open_constraints, open_powers, open_unambiguous_constraints};
use crate::location::Input;
use crate::test_keys::{TestKeyOption, admit};
use anyhow::{Context as _, anyhow};
use std::path::{Path, PathBuf};
use zkpnet_circom::{Ptau, Zkey, ZkeyHeader};
use zkpnet_groth16::circom::{KeyCheck, SetupError, TestKeys, check_beacon_work};
use zkpnet_prover::environment::{ALLOW_UNCHECKED_KEY, is_set};
use zkpnet_prover::files::Reader;

const RISK: &str = "If its sender has planted a point in it, your contribution lets \
                    them forge proofs, and the final key need not show that.";

#[derive(Debug, clap::Args)]
pub(crate) struct CheckArgs {
    /// The constraints, as you compiled them; the key is verified before your secret is used
    #[arg(long, value_name = "FILE", requires = "ptau")]
    pub(super) r1cs: Option<PathBuf>,
    /// The prepared powers of tau that the key was made from
    #[arg(long, value_name = "FILE", requires = "r1cs")]
    ptau: Option<PathBuf>,
    /// Contribute to a key that is not verified [env: ZKPNET_ALLOW_UNCHECKED_KEY=1]
    #[arg(long, conflicts_with = "r1cs")]
    unchecked: bool,
    #[command(flatten)]
    test_keys: TestKeyOption,
}

impl CheckArgs {
    pub(super) fn input_check(&self) -> InputCheck {
        let files = self.r1cs.as_ref().zip(self.ptau.as_ref());
        InputCheck {
            files: files.map(|(r1cs, ptau)| (r1cs.into(), SharedPowers::new(ptau.into()))),
            test_keys: self.test_keys.choice(),
            allows_unchecked: self.unchecked,
        }
    }
}

/// What the user has said about the check.
#[derive(Clone)]
pub(crate) struct InputCheck {
    /// The constraints and the powers of tau.
    pub(crate) files: Option<(Input, SharedPowers)>,
    pub(crate) test_keys: TestKeys,
    /// The environment can allow this too.
    pub(crate) allows_unchecked: bool,
}

impl InputCheck {
    pub(crate) const fn usual(test_keys: TestKeys) -> Self {
        Self { files: None, test_keys, allows_unchecked: false }
    }

    pub(super) fn is_optional(&self) -> bool {
        self.files.is_none() && (self.allows_unchecked || is_set(ALLOW_UNCHECKED_KEY))
    }

    /// Returns whether the key is known to follow from its circuit. It fails instead of returning
    /// false, unless the user accepts that.
    pub(super) fn run(
        &self,
        old: &Input,
        key: &mut Zkey<Reader>,
        content: Content,
        console: &Console,
    ) -> anyhow::Result<bool> {
        if let Some((r1cs, ptau)) = &self.files {
            return self.compare(old, key, r1cs, ptau, console).map(|()| true);
        }
        if let Some(is_known) = self.excuse(old, content, console) {
            return Ok(is_known);
        }
        let mut failure = None;
        for [r1cs, ptau] in old.path().map(|path| beside(path, key.header())).unwrap_or_default() {
            match self.compare(old, key, &r1cs, &SharedPowers::new(ptau), console) {
                Ok(()) => return Ok(true),
                Err(error) => failure = Some(error.context(format!("compared with {r1cs}"))),
            }
        }
        failure.map_or(Ok(()), Err)?;
        Err(unverified(old, console))
    }

    /// As [`Self::run`], if the key needs no check.
    pub(super) fn excuse(&self, old: &Input, content: Content, console: &Console) -> Option<bool> {
        if content.is_known() {
            console.say("INFO", &format!("{old} follows from your own setup or check."));
            return Some(true);
        }
        self.is_optional().then(|| {
            console.say("WARN", &format!("{old} is not verified. {RISK}"));
            false
        })
    }

    fn compare(
        &self,
        old: &Input,
        key: &mut Zkey<Reader>,
        constraints: &Input,
        ptau: &SharedPowers,
        console: &Console,
    ) -> anyhow::Result<()> {
        let mut r1cs = open_unambiguous_constraints(constraints)?;
        ptau.with(|powers, checked| {
            let check = |choice| {
                console.long_step("verifying the key", |progress, stop| {
                    KeyCheck::new(Some(&mut r1cs), key, progress, stop)?
                        .sharing(checked)
                        .before_contribution(powers, choice)
                })
            };
            let setup = admit("this key", check, needs_test_keys, self.test_keys, console);
            setup.with_context(|| format!("{old} was not verified, and gets no contribution"))?;
            warn_of_slow_beacons(powers, console);
            Ok(())
        })?;
        console.say("INFO", &format!("{old} follows from {constraints} and {}.", ptau.input));
        Ok(())
    }
}

pub(super) fn unverified(old: &Input, console: &Console) -> anyhow::Error {
    let remedy = match console.is_of_function() {
        true => format!("Call `zKey.verifyFromR1cs` first, or set {ALLOW_UNCHECKED_KEY}=1."),
        false => "Give --r1cs and --ptau, or accept that with --unchecked.".to_owned(),
    };
    anyhow!("{old} is not verified, and gets no contribution. {RISK} {remedy}")
}

pub(super) fn warn_of_slow_beacons(powers: &mut Ptau<Reader>, console: &Console) {
    if let Err(error @ SetupError::SlowBeacons) = check_beacon_work(powers) {
        console.say("WARN", &format!("A service gives this key the origin `imported`: {error}."));
    }
}

/// Each `.r1cs` beside the key that has its sizes, with a prepared `.ptau` that has its alpha.
fn beside(key: &Path, header: &ZkeyHeader) -> Vec<[Input; 2]> {
    let entries = std::fs::read_dir(key.with_file_name(".")).into_iter().flatten().flatten();
    let mut paths = Vec::from_iter(entries.map(|entry| key.with_file_name(entry.file_name())));
    paths.sort();
    let with = |extension: &'static str| {
        let is_present = move |path: &&std::path::PathBuf| {
            path.extension().is_some_and(|own| own == extension) && path.is_file()
        };
        paths.iter().filter(is_present).map(Input::from)
    };
    let has_alpha = |file: &Input| {
        open_powers(file).is_ok_and(|mut powers| {
            let last = powers.contributions().ok().and_then(|mut all| all.pop());
            powers.is_prepared()
                && powers.power() >= header.domain.ilog2()
                && last.is_some_and(|last| last.secrets1[1] == header.alpha1)
        })
    };
    let has_sizes = |file: &Input| {
        open_constraints(file).is_ok_and(|r1cs| {
            let own = r1cs.header();
            (own.curve, own.wires, own.domain())
                == (header.curve, header.wires, header.domain as usize)
        })
    };
    let Some(ptau) = with("ptau").find(has_alpha) else { return Vec::new() };
    with("r1cs").filter(has_sizes).map(|r1cs| [r1cs, ptau.clone()]).collect()
}
