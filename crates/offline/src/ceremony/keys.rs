//! The second phase of a ceremony, from the constraints to a verified key.

use super::bn254_parts;
use super::contributor::{Participant, build_on, require_expected, say_beacon};
use super::input_check::{InputCheck, warn_of_slow_beacons};
use super::known_keys::{self, Content};
use super::shared_powers::{SharedPowers, needs_test_keys};
use crate::console::Console;
use crate::files::{
    open, open_constraints, open_key, open_powers, open_unambiguous_constraints, say_unchecked,
    write_step,
};
use crate::location::{Input, Target};
use crate::output_file::check_destination_for_key;
use crate::test_keys::admit;
use crate::{instructions, printable};
use anyhow::{Context as _, ensure};
use num_bigint::BigUint;
use zkpnet_circom::{Curve, R1csCounts, R1csFile, Zkey};
use zkpnet_groth16::circom::steps::{Secret, StepError, Tip};
use zkpnet_groth16::circom::{KeyCheck, Setup, SetupError, TestKeys, check_secret};
use zkpnet_prover::files::Reader;

/// What a key must follow from, besides the powers of tau.
#[derive(Clone)]
pub enum Basis {
    Constraints(Input),
    /// The key before the first contribution, which is trusted.
    FirstKey(Input),
}

/// What a key is compared with.
pub(crate) struct Origin {
    pub(crate) basis: Basis,
    pub(crate) ptau: SharedPowers,
    pub(crate) test_keys: TestKeys,
}

/// What the user lets a setup accept.
#[derive(Clone, Copy)]
pub(crate) struct Allowed {
    pub(crate) test_keys: TestKeys,
    /// The environment can allow these too.
    pub(crate) bn254_parts: bool,
}

/// Prints the counts of any `.r1cs`, also of one that Groth16 cannot prove.
pub(crate) fn info(file: &Input, console: &Console) -> anyhow::Result<R1csCounts> {
    let counts = open("r1cs", file, R1csCounts::read)?;
    let is_provable = counts.curve().is_some() && !counts.has_custom_gates;
    let provable = is_provable.then(|| open_constraints(file)).transpose()?;
    let field = match counts.curve() {
        Some(Curve::Bn254) => "Curve: bn-128".to_owned(),
        Some(Curve::Bls12_381) => "Curve: bls12-381".to_owned(),
        None => format!("Unknown Curve. Prime: {}", BigUint::from_bytes_le(&counts.prime)),
    };
    console.say("INFO", &field);
    for (name, count) in [
        ("Wires", counts.wires.into()),
        ("Constraints", counts.constraints.into()),
        ("Private Inputs", counts.private_inputs.into()),
        ("Public Inputs", counts.public_inputs.into()),
        ("Labels", counts.labels),
        ("Outputs", counts.public_outputs.into()),
    ] {
        console.say("INFO", &format!("# of {name}: {count}"));
    }
    let verdict = match provable {
        Some(r1cs) => {
            format!("Power of the .ptau file: {} or more", r1cs.header().domain().ilog2())
        }
        None if counts.has_custom_gates => "Groth16 cannot prove its custom gates.".to_owned(),
        None => "To prove it, compile it with --prime bn128 or bls12381.".to_owned(),
    };
    console.say("INFO", &verdict);
    Ok(counts)
}

/// Returns the circuit hash.
pub(crate) fn setup(
    constraints: &Input,
    ptau: &Input,
    mut new: Target<'_>,
    allowed: Allowed,
    console: &Console,
) -> anyhow::Result<[u8; 64]> {
    instructions::choose(console)?;
    let mut r1cs = open_unambiguous_constraints(constraints)?;
    let mut powers = open_powers(ptau)?;
    check_destination_for_key(&new)?;
    bn254_parts::admit(constraints, &mut r1cs, allowed.bn254_parts, console)?;
    let curve = r1cs.header().curve;
    let write = |choice| {
        write_step("making the key", &mut new, console, |step, file| {
            let hash = step.new_key(r1cs.as_any_file(), powers.as_any_file(), choice, file)?;
            Ok((hash, Content::of(file)?))
        })
    };
    let is_forgeable =
        |error: &anyhow::Error| error.downcast_ref().is_some_and(StepError::is_forgeable);
    let (hash, content) = admit("this key", write, is_forgeable, allowed.test_keys, console)?;
    content.remember(new.path().is_some());
    if let Some(warning) = curve.warning() {
        console.warn(warning);
    }
    console.say_hash("Circuit hash", &hash);
    let next = crate::line("zkey contribute OLD NEW");
    console.say("INFO", &format!("Anyone can forge proofs for this key until you run `{next}`."));
    Ok(hash)
}

/// Returns the contribution's hash.
pub(crate) fn contribute(
    old: &Input,
    mut new: Target<'_>,
    Participant { by, unlocked }: Participant<'_>,
    expected: Option<&[u8]>,
    check: &InputCheck,
    console: &Console,
) -> anyhow::Result<[u8; 64]> {
    instructions::choose(console)?;
    let (mut key, content) = known_keys::open_key(old)?;
    check_destination_for_key(&new)?;
    let tip = Tip::of_key(key.as_any_file())?;
    // The check can take minutes.
    require_expected(old, tip.as_ref(), expected)?;
    let is_known = match by.secret {
        // Anyone can apply a beacon's secret to any point.
        Secret::Beacon(_) => content.is_known(),
        Secret::Random(_) => check.run(old, &mut key, content, console)?,
    };
    build_on(old, tip, None, console)?;
    let was_prepared = key.is_prepared();
    let (made, content) = write_step("contributing", &mut new, console, move |step, file| {
        let step = step.with_unlocked_memory(unlocked);
        Ok((step.contribute_to_key(key.as_any_file(), file, by)?, Content::of(file)?))
    })?;
    if is_known {
        content.remember(new.path().is_some());
    }
    console.say_hash("Circuit Hash", &made.circuit_hash);
    console.say_hash("Contribution Hash", &made.hash);
    if was_prepared {
        let next = crate::line("zkey prepare");
        console.say("WARN", &format!("The new key is not prepared: run `{next}` again."));
    }
    if let Some(path) = new.path()
        && let Err(error) = check_secret(&mut open_key(&path.into())?)
    {
        console.say("WARN", &format!("{new} will be refused: {error}"));
    }
    Ok(made.hash)
}

/// One of the contributions must have a hash that begins with `expected`.
pub(crate) fn verify(
    zkey: &Input,
    origin: &Origin,
    expected: Option<&[u8]>,
    console: &Console,
) -> anyhow::Result<Setup> {
    let Origin { basis, ptau, test_keys } = origin;
    instructions::choose(console)?;
    let (mut r1cs, first): (Option<R1csFile<Reader>>, _) = match basis {
        Basis::Constraints(r1cs) => (Some(open_unambiguous_constraints(r1cs)?), None),
        Basis::FirstKey(first) => (None, Some(known_keys::open_key(first)?)),
    };
    let is_basis_sound = first.as_ref().is_none_or(|(_, content)| content.is_known());
    let mut first = first.map(|(key, _)| key);
    let (mut key, content) = known_keys::open_key(zkey)?;
    if let Basis::FirstKey(first) = basis {
        let risk = "whoever made it can forge proofs unless it follows from your constraints";
        let next = crate::line("zkey verify");
        console.say("WARN", &format!("This check trusts {first}: {risk}. `{next}` checks that."));
    }
    let is_first = |key: &Zkey<Reader>| key.header().delta2 == key.header().gamma2;
    if is_first(&key) && first.as_ref().is_some_and(|first| !is_first(first)) {
        let order = "the keys are swapped: the one without contributions comes first";
        return Err(SetupError::OtherFirstKey { part: "delta" }).context(order);
    }
    let setup = ptau.with(|powers, checked| {
        let check = |choice| {
            console.long_step("verifying the key", |progress, stop| {
                let mut check =
                    KeyCheck::new(r1cs.as_mut(), &mut key, progress, stop)?.sharing(checked);
                match &mut first {
                    Some(first) => check.setup_from_first(first, powers, choice),
                    None => check.setup_with(powers, choice),
                }
            })
        };
        let setup = admit("this key", check, needs_test_keys, *test_keys, console);
        let setup = setup.with_context(|| format!("{zkey} was not verified"))?;
        warn_of_slow_beacons(powers, console);
        Ok(setup)
    })?;
    if is_basis_sound {
        content.remember(zkey.path().is_some());
    }
    console.say_hash("Circuit Hash", &setup.circuit_hash);
    for (location, contribution) in setup.contributions.iter().enumerate().rev() {
        let name = printable(contribution.name.as_deref().unwrap_or_default());
        console.say_hash(&format!("contribution #{} {name}", location + 1), &contribution.hash);
        say_beacon(contribution, console);
    }
    say_unchecked(zkey, &key.unknown_sections(), console);
    let has = |start| setup.contributions.iter().any(|own| own.hash.starts_with(start));
    ensure!(expected.is_none_or(has), "{zkey} lacks the contribution that --expect names");
    say_verified(&ptau.input, console);
    Ok(setup)
}

pub(super) fn say_verified(ptau: &Input, console: &Console) {
    let next = crate::line("powersoftau verify");
    let rest = format!("The points of {ptau} that this check does not need are left to `{next}`.");
    console.say("INFO", &rest);
    console.say("INFO", "ZKey Ok!");
}
