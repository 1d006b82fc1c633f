//! `zkpnet powersoftau`: the first phase of a ceremony.

use super::contributor::{Participant, build_on, say_beacon};
use super::public_powers::open_and_identify;
use super::{
    Files, NewArgs, PowersCommand, PowersExport, PrepareCommand, VerifyPowersArgs, challenges,
};
use crate::console::Console;
use crate::contents::{self, Kind};
use crate::files::{open_powers, say_unchecked, write_step};
use crate::location::{Input, Target};
use crate::output_file::check_destination_for_powers;
use crate::test_keys::admit;
use crate::{instructions, printable};
use anyhow::Context as _;
use std::ffi::OsStr;
use std::path::PathBuf;
use zkpnet_circom::Curve;
use zkpnet_groth16::circom::steps::{Step, StepError, Tip};
use zkpnet_groth16::circom::{SetupError, TestKeys};

pub(crate) fn run(command: &PowersCommand, console: &Console) -> anyhow::Result<()> {
    instructions::choose(console)?;
    let add = |Files { old, new }: &Files, by: Participant<'_>, expected| {
        contribute(&old.into(), Target::Path(new), by, expected, console).map(drop)
    };
    match command {
        PowersCommand::New(NewArgs { curve, power, ptau }) => {
            let usual = || format!("powersOfTau{power}_0000.ptau").into();
            let path = ptau.clone().unwrap_or_else(usual);
            new(*curve, *power, Target::Path(&path), console).map(drop)
        }
        PowersCommand::Contribute(args) => {
            args.with(console, |by| add(&args.files, by, args.expect.as_deref()))
        }
        PowersCommand::Beacon(args) => args.with(|by| add(&args.files, by, args.expect.as_deref())),
        PowersCommand::Prepare(PrepareCommand::Phase2(Files { old, new }))
        | PowersCommand::Convert(Files { old, new }) => {
            prepare(&old.into(), Target::Path(new), console)
        }
        PowersCommand::Verify(VerifyPowersArgs { ptau, test_keys }) => {
            verify(&ptau.into(), test_keys.choice(), console)
        }
        PowersCommand::Export(PowersExport::Json { ptau, json }) => {
            contents::export(Kind::Powers, &ptau.into(), Target::Path(json), console)
        }
        PowersCommand::Export(PowersExport::Challenge { ptau, challenge }) => {
            challenges::export(&ptau.into(), Target::Path(challenge), console).map(drop)
        }
        PowersCommand::Challenge(command) => command.run(console),
        PowersCommand::Import(command) => command.run(console),
        PowersCommand::Truncate { ptau } => {
            let mut prefix = ptau.file_stem().unwrap_or_default().to_owned();
            prefix.push("_");
            truncate(&ptau.into(), ptau.with_file_name(prefix).as_os_str(), console)
        }
    }
}

/// Returns the first challenge.
pub(crate) fn new(
    curve: Curve,
    power: u32,
    mut to: Target<'_>,
    console: &Console,
) -> anyhow::Result<[u8; 64]> {
    check_destination_for_powers(&to)?;
    let challenge = write_step("writing the powers", &mut to, console, |step, file| {
        step.new_powers(curve, power, file)
    })?;
    if let Some(warning) = curve.warning() {
        console.warn(warning);
    }
    console.say_hash("First Contribution Hash", &challenge);
    Ok(challenge)
}

/// Returns the contribution's hash.
pub(crate) fn contribute(
    old: &Input,
    mut new: Target<'_>,
    Participant { by, unlocked }: Participant<'_>,
    expected: Option<&[u8]>,
    console: &Console,
) -> anyhow::Result<[u8; 64]> {
    let mut powers = open_powers(old)?;
    check_destination_for_powers(&new)?;
    build_on(old, Tip::of_powers(powers.as_any_file())?, expected, console)?;
    let was_prepared = powers.is_prepared();
    let response = write_step("contributing", &mut new, console, move |step, file| {
        step.with_unlocked_memory(unlocked).contribute_to_powers(powers.as_any_file(), file, by)
    })?;
    // snarkjs' words, which scripts look for.
    console.say_hash("Contribution Response Hash imported", &response.contribution.hash);
    console.say_hash("Next Challenge Hash", &response.next_challenge);
    if was_prepared {
        let next = crate::line("powersoftau prepare phase2");
        console.say("WARN", &format!("The new file is not prepared: run `{next}` again."));
    }
    Ok(response.contribution.hash)
}

pub(crate) fn prepare(old: &Input, mut new: Target<'_>, console: &Console) -> anyhow::Result<()> {
    let mut powers = open_powers(old)?;
    check_destination_for_powers(&new)?;
    write_step("preparing the second phase", &mut new, console, move |step, file| {
        step.prepare_powers(powers.as_any_file(), file)
    })
}

/// The path of each copy begins with `prefix`.
pub(crate) fn truncate(ptau: &Input, prefix: &OsStr, console: &Console) -> anyhow::Result<()> {
    let mut powers = open_powers(ptau)?;
    // This bounds the power, which only the header claims so far.
    powers.check_lengths(&[]).map_err(SetupError::PowersFile)?;
    let path_for = |power: u32| {
        let mut path = prefix.to_owned();
        path.push(format!("{power:02}.ptau"));
        (power, PathBuf::from(path))
    };
    let outputs: Vec<_> = (1..powers.power()).map(path_for).collect();
    outputs.iter().try_for_each(|(_, path)| check_destination_for_powers(&Target::Path(path)))?;
    outputs.iter().try_for_each(|(power, path)| {
        write_step("truncating", &mut Target::Path(path), console, |step, file| {
            step.truncate_powers(powers.as_any_file(), *power, file)
        })
    })
}

pub(crate) fn verify(ptau: &Input, test_keys: TestKeys, console: &Console) -> anyhow::Result<()> {
    let mut powers = open_and_identify(ptau, console)?;
    let check = |choice| {
        console.long_step("verifying the powers", |progress, stop| {
            Step::new(progress, stop).verify_powers(powers.as_any_file(), choice)
        })
    };
    let responses = admit("this .ptau file", check, StepError::is_forgeable, test_keys, console);
    let responses = responses.with_context(|| format!("{ptau} was not verified"))?;
    for (location, response) in responses.iter().enumerate().rev() {
        let name = printable(response.contribution.name.as_deref().unwrap_or_default());
        console.say("INFO", &format!("Contribution #{}: {name}", location + 1));
        console.say_hash("Next Challenge", &response.next_challenge);
        console.say_hash("Response Hash", &response.contribution.hash);
        say_beacon(&response.contribution, console);
    }
    if powers.power() < powers.ceremony_power() {
        console.say(
            "INFO",
            "The file was truncated, so the last contribution's hashes cannot be compared with it.",
        );
    }
    if !powers.is_prepared() {
        let next = crate::line("powersoftau prepare phase2");
        console.say("WARN", &format!("A setup needs a prepared file: run `{next}`."));
    }
    say_unchecked(ptau, &powers.unknown_sections(), console);
    console.say("INFO", "Powers of Tau Ok!");
    Ok(())
}
