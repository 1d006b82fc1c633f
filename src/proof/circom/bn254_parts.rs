//! Looks for the parts of circomlib that are tied to BN254, when a circuit is added.

use std::path::Path;

use zkpnet_circom::{Bn254Parts, Curve};
use zkpnet_groth16::Stop;
use zkpnet_prover::files::{LoadError, Sources, open, open_key, open_r1cs};

/// The parts in a circuit on BLS12-381. Of a circuit on BN254, this reads only a header.
///
/// # Errors
/// Refuses parts that are wrong or unsafe there, unless they are allowed.
pub fn admit_bn254_parts(
    sources: &Sources,
    key: Option<&Path>,
    is_allowed: bool,
    stop: &Stop,
) -> Result<Bn254Parts, LoadError> {
    let is_stopped = &|| stop.is_stopped();
    let Some((file, mut parts)) = of_constraints(sources, key, is_stopped)? else {
        return Ok(Bn254Parts::default());
    };
    let admit = |file, parts: &Bn254Parts| {
        let Some(reason) = parts.refusal().filter(|_| !is_allowed) else { return Ok(()) };
        let anyway = "To add it anyway, give `--allow-bn254-parts` (`allow_bn254_parts`)";
        Err(LoadError::new(file, format!("{reason}. {anyway}")))
    };
    admit(file, &parts)?;
    // A key lacks the linear constraints, and a generator can be left over from an older build.
    if let Some(generator) = &sources.wasm {
        let found = Bn254Parts::of_generator(&mut open("wasm", generator)?, is_stopped);
        let found = found.map_err(|error| LoadError::from_format("wasm", &error))?;
        admit("wasm", &found)?;
        parts.extend(found.iter());
    }
    Ok(parts)
}

/// The file that has the constraints, and its parts. `None` on BN254.
fn of_constraints(
    sources: &Sources,
    key: Option<&Path>,
    is_stopped: &dyn Fn() -> bool,
) -> Result<Option<(&'static str, Bn254Parts)>, LoadError> {
    let (file, found) = if let Some(r1cs) = &sources.r1cs {
        let mut r1cs = open_r1cs(r1cs)?;
        let is_moved = r1cs.header().curve != Curve::Bn254;
        ("r1cs", is_moved.then(|| Bn254Parts::of_constraints(r1cs.as_any_file(), is_stopped)))
    } else {
        let mut key = open_key(key.ok_or_else(|| LoadError::new("zkey", "is missing"))?)?;
        let is_moved = key.header().curve != Curve::Bn254;
        ("zkey", is_moved.then(|| Bn254Parts::of_key(key.as_any_file(), is_stopped)))
    };
    let found = found.transpose().map_err(|error| LoadError::from_format(file, &error))?;
    Ok(found.map(|parts| (file, parts)))
}
