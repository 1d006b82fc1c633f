//! The second phase of a ceremony, from the constraints to a verified key.

use super::contributor::say_beacon;
use super::{BeaconArgs, Circuit, ContributeKeyArgs, Files, InfoArgs, SetupArgs, VerifyKeyArgs};
use crate::console::{Console, say, say_hash};
use crate::files::{
    check_place_for_key, open_constraints, open_key, open_powers, say_unchecked, write_step,
};
use crate::instructions;
use crate::{Verdict, printable};
use anyhow::Context as _;
use zkpnet_circom::{Curve, Ptau, Zkey};
use zkpnet_groth16::circom::steps::{Contributor, StepError};
use zkpnet_groth16::circom::{KeyCheck, SetupError, check_beacon_work, check_secret};
use zkpnet_prover::files::Reader;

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
    let next = crate::line("zkey contribute OLD NEW --r1cs FILE --ptau FILE");
    say("INFO", &format!("Anyone can forge proofs for this key until you run `{next}`."));
    Ok(Verdict::Done)
}

pub(crate) fn contribute(args: &ContributeKeyArgs, console: &Console) -> anyhow::Result<Verdict> {
    args.contribution
        .with(|files, by| add(files, by, console, |key| check_input(args, key, console)))
}

/// Some planted points leave no trace in the final key, so only the participant can find them.
fn check_input(
    args: &ContributeKeyArgs,
    key: &mut Zkey<Reader>,
    console: &Console,
) -> anyhow::Result<()> {
    let old = args.contribution.files.old.display();
    let Some((r1cs, ptau)) = args.r1cs.as_ref().zip(args.ptau.as_ref()) else {
        let risk = "If its sender has planted a point in it, your contribution lets them forge \
                    proofs, and the final key need not show that. Give --r1cs and --ptau.";
        say("WARN", &format!("{old} is not verified. {risk}"));
        return Ok(());
    };
    let (mut r1cs, mut powers) = (open_constraints(r1cs)?, open_powers(ptau)?);
    let check = |choice| {
        console.long_step("verifying the key", |progress, stop| {
            KeyCheck::new(Some(&mut r1cs), key, progress, stop)?
                .before_contribution(&mut powers, choice)
        })
    };
    let setup = args.test_keys.admit("this key", check, SetupError::is_forgeable);
    setup.with_context(|| format!("{old} was not verified, and gets no contribution"))?;
    warn_of_slow_beacons(&mut powers);
    say("INFO", &format!("{old} follows from the constraints and the .ptau file."));
    Ok(())
}

pub(crate) fn beacon(args: &BeaconArgs, console: &Console) -> anyhow::Result<Verdict> {
    // Anyone can apply a beacon's secret to any point.
    args.with(|files, by| add(files, by, console, |_| Ok(())))
}

fn add(
    Files { old, new }: &Files,
    by: Contributor<'_>,
    console: &Console,
    check: impl FnOnce(&mut Zkey<Reader>) -> anyhow::Result<()>,
) -> anyhow::Result<Verdict> {
    instructions::choose()?;
    let mut key = open_key(old)?;
    check_place_for_key(new)?;
    check(&mut key)?;
    let was_prepared = key.is_prepared();
    let made = write_step("contributing", new, console, move |step, file| {
        step.contribute_to_key(key.as_any_file(), file, by)
    })?;
    say_hash("Circuit Hash", &made.circuit_hash);
    say_hash("Contribution Hash", &made.hash);
    if was_prepared {
        let next = crate::line("zkey prepare");
        say("WARN", &format!("The new key is not prepared: run `{next}` again."));
    }
    if !crate::host::is_output(new)
        && let Err(error) = check_secret(&mut open_key(new)?)
    {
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
    say_unchecked(zkey, &key.unknown_sections());
    warn_of_slow_beacons(&mut powers);
    let (ptau, next) = (ptau.display(), crate::line("powersoftau verify"));
    say(
        "INFO",
        &format!("The points of {ptau} that this check does not need are left to `{next}`."),
    );
    say("INFO", "ZKey Ok!");
    Ok(Verdict::Done)
}

fn warn_of_slow_beacons(powers: &mut Ptau<Reader>) {
    if let Err(error @ SetupError::SlowBeacons) = check_beacon_work(powers) {
        say("WARN", &format!("A service gives this key the origin `imported`: {error}."));
    }
}
