//! `zkpnet powersoftau`: the first phase of a ceremony.

use super::contributor::say_beacon;
use super::{Files, NewArgs, PowersCommand, PrepareCommand, VerifyPowersArgs};
use crate::console::{Console, say, say_hash};
use crate::files::{check_place_for_powers, open_powers, say_unchecked, write_step};
use crate::instructions;
use crate::{Verdict, printable};
use anyhow::Context as _;
use zkpnet_groth16::circom::steps::{Contributor, Step, StepError};

pub(crate) fn run(command: &PowersCommand, console: &Console) -> anyhow::Result<Verdict> {
    instructions::choose()?;
    match command {
        PowersCommand::New(args) => new(args, console),
        PowersCommand::Contribute(args) => args.with(|files, by| contribute(files, by, console)),
        PowersCommand::Beacon(args) => args.with(|files, by| contribute(files, by, console)),
        PowersCommand::Prepare(PrepareCommand::Phase2(files)) => prepare(files, console),
        PowersCommand::Verify(args) => verify(args, console),
        PowersCommand::Export(export) => return export.run(console),
    }?;
    Ok(Verdict::Done)
}

fn new(NewArgs { curve, power, ptau }: &NewArgs, console: &Console) -> anyhow::Result<()> {
    let path = ptau.clone().unwrap_or_else(|| format!("powersOfTau{power}_0000.ptau").into());
    check_place_for_powers(&path)?;
    let challenge = write_step("writing the powers", &path, console, |step, file| {
        step.new_powers(*curve, *power, file)
    })?;
    say_hash("First Contribution Hash", &challenge);
    Ok(())
}

fn contribute(
    Files { old, new }: &Files,
    by: Contributor<'_>,
    console: &Console,
) -> anyhow::Result<()> {
    let mut powers = open_powers(old)?;
    check_place_for_powers(new)?;
    let was_prepared = powers.is_prepared();
    let response = write_step("contributing", new, console, move |step, file| {
        step.contribute_to_powers(powers.as_any_file(), file, by)
    })?;
    // snarkjs' words, which scripts look for.
    say_hash("Contribution Response Hash imported", &response.contribution.hash);
    say_hash("Next Challenge Hash", &response.next_challenge);
    if was_prepared {
        let next = crate::line("powersoftau prepare phase2");
        say("WARN", &format!("The new file is not prepared: run `{next}` again."));
    }
    Ok(())
}

fn prepare(Files { old, new }: &Files, console: &Console) -> anyhow::Result<()> {
    let mut powers = open_powers(old)?;
    check_place_for_powers(new)?;
    write_step("preparing the second phase", new, console, move |step, file| {
        step.prepare_powers(powers.as_any_file(), file)
    })
}

fn verify(
    VerifyPowersArgs { ptau, test_keys }: &VerifyPowersArgs,
    console: &Console,
) -> anyhow::Result<()> {
    let mut powers = open_powers(ptau)?;
    let check = |choice| {
        console.long_step("verifying the powers", |progress, stop| {
            Step::new(progress, stop).verify_powers(powers.as_any_file(), choice)
        })
    };
    let responses = test_keys.admit("this .ptau file", check, StepError::is_forgeable);
    let responses = responses.with_context(|| format!("{} was not verified", ptau.display()))?;
    for (place, response) in responses.iter().enumerate().rev() {
        let name = printable(response.contribution.name.as_deref().unwrap_or_default());
        say("INFO", &format!("Contribution #{}: {name}", place + 1));
        say_hash("Next Challenge", &response.next_challenge);
        say_hash("Response Hash", &response.contribution.hash);
        say_beacon(&response.contribution);
    }
    if powers.power() < powers.ceremony_power() {
        say(
            "INFO",
            "The file was truncated, so the last contribution's hashes cannot be compared with it.",
        );
    }
    if !powers.is_prepared() {
        let next = crate::line("powersoftau prepare phase2");
        say("WARN", &format!("A setup needs a prepared file: run `{next}`."));
    }
    say_unchecked(ptau, &powers.unknown_sections());
    say("INFO", "Powers of Tau Ok!");
    Ok(())
}
