//! The second phase of a ceremony, from the constraints to a verified key.

use super::contributor::say_beacon;
use super::{BeaconArgs, Circuit, ContributeArgs, Files, InfoArgs, SetupArgs, VerifyKeyArgs};
use crate::console::{Console, say, say_hash};
use crate::files::{check_place_for_key, open_constraints, open_key, open_powers, write_step};
use crate::instructions;
use crate::{Verdict, printable};
use anyhow::Context as _;
use zkpnet_circom::Curve;
use zkpnet_groth16::circom::steps::{Contributor, StepError};
use zkpnet_groth16::circom::{KeyCheck, SetupError, check_secret};

pub(crate) fn info(args: &InfoArgs) -> anyhow::Result<Verdict> {
    let r1cs = open_constraints(&args.r1cs)?;
    let header = r1cs.header();
    say("INFO", if header.curve == Curve::Bn254 { "Curve: bn-128" } else { "Curve: bls12-381" });
    for (name, count) in [
        ("Wires", header.wires.into()),
        ("Constraints", header.constraints.into()),
        ("Private Inputs", header.private_inputs.into()),
        ("Public Inputs", header.public_inputs.into()),
        ("Labels", r1cs.labels()),
        ("Outputs", header.public_outputs.into()),
    ] {
        say("INFO", &format!("# of {name}: {count}"));
    }
    say("INFO", &format!("Power of the .ptau file: {} or more", header.domain().ilog2()));
    Ok(Verdict::Done)
}

pub(crate) fn setup(args: &SetupArgs, console: &Console) -> anyhow::Result<Verdict> {
    let SetupArgs { circuit: Circuit { r1cs, ptau, test_keys }, zkey } = args;
    instructions::choose()?;
    let (mut r1cs, mut powers) = (open_constraints(r1cs)?, open_powers(ptau)?);
    check_place_for_key(zkey)?;
    let write = |choice| {
        write_step("making the key", zkey, console, |step, file| {
            step.new_key(r1cs.as_any_file(), powers.as_any_file(), choice, file)
        })
    };
    let is_forgeable =
        |error: &anyhow::Error| error.downcast_ref().is_some_and(StepError::is_forgeable);
    say_hash("Circuit hash", &test_keys.admit("this key", write, is_forgeable)?);
    let next = crate::line("zkey contribute");
    say("INFO", &format!("Anyone can forge proofs for this key until you run `{next}`."));
    Ok(Verdict::Done)
}

pub(crate) fn contribute(args: &ContributeArgs, console: &Console) -> anyhow::Result<Verdict> {
    args.with(|files, by| add(files, by, console))
}

pub(crate) fn beacon(args: &BeaconArgs, console: &Console) -> anyhow::Result<Verdict> {
    args.with(|files, by| add(files, by, console))
}

fn add(
    Files { old, new }: &Files,
    by: Contributor<'_>,
    console: &Console,
) -> anyhow::Result<Verdict> {
    instructions::choose()?;
    let mut key = open_key(old)?;
    check_place_for_key(new)?;
    let made = write_step("contributing", new, console, |step, file| {
        step.contribute_to_key(key.as_any_file(), file, by)
    })?;
    say_hash("Circuit Hash", &made.circuit_hash);
    say_hash("Contribution Hash", &made.hash);
    let next = crate::line("zkey verify");
    say("INFO", &format!("Check the new key with `{next}` before you pass it on."));
    if key.is_prepared() {
        let next = crate::line("zkey prepare");
        say("WARN", &format!("The new key is not prepared: run `{next}` again."));
    }
    if let Err(error) = check_secret(&mut open_key(new)?) {
        say("WARN", &format!("{} will be refused: {error}", new.display()));
    }
    Ok(Verdict::Done)
}

pub(crate) fn verify(args: &VerifyKeyArgs, console: &Console) -> anyhow::Result<Verdict> {
    let VerifyKeyArgs { circuit: Circuit { r1cs, ptau, test_keys }, zkey } = args;
    instructions::choose()?;
    let (mut r1cs, mut powers, mut key) =
        (open_constraints(r1cs)?, open_powers(ptau)?, open_key(zkey)?);
    let check = |choice| {
        console.long_step("verifying the key", |progress, stop| {
            KeyCheck::new(Some(&mut r1cs), &mut key, progress, stop)?
                .setup_with(&mut powers, choice)
        })
    };
    let setup = test_keys.admit("this key", check, SetupError::is_forgeable);
    let setup = setup.with_context(|| format!("{} was not verified", zkey.display()))?;
    say_hash("Circuit Hash", &setup.circuit_hash);
    for (place, contribution) in setup.contributions.iter().enumerate().rev() {
        let name = printable(contribution.name.as_deref().unwrap_or_default());
        say_hash(&format!("contribution #{} {name}", place + 1), &contribution.hash);
        say_beacon(contribution);
    }
    say("INFO", "ZKey Ok!");
    Ok(Verdict::Done)
}
