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
    let parts = find(sources, key, &|| stop.is_stopped())?;
    let Some(reason) = parts.refusal().filter(|_| !is_allowed) else { return Ok(parts) };
    let file = if sources.r1cs.is_some() { "r1cs" } else { "zkey" };
    let anyway = "To add it anyway, give `--allow-bn254-parts` (`allow_bn254_parts`)";
    Err(LoadError::new(file, format!("{reason}. {anyway}")))
}

/// A key lacks the linear constraints, so a generator has to supplement it.
fn find(
    sources: &Sources,
    key: Option<&Path>,
    is_stopped: &dyn Fn() -> bool,
) -> Result<Bn254Parts, LoadError> {
    let unreadable = |file| move |error| LoadError::from_format(file, &error);
    if let Some(r1cs) = &sources.r1cs {
        let mut r1cs = open_r1cs(r1cs)?;
        if r1cs.header().curve == Curve::Bn254 {
            return Ok(Bn254Parts::default());
        }
        let found = Bn254Parts::of_constraints(r1cs.as_any_file(), is_stopped);
        return found.map_err(unreadable("r1cs"));
    }
    let mut key = open_key(key.ok_or_else(|| LoadError::new("zkey", "is missing"))?)?;
    if key.header().curve == Curve::Bn254 {
        return Ok(Bn254Parts::default());
    }
    let mut parts =
        Bn254Parts::of_key(key.as_any_file(), is_stopped).map_err(unreadable("zkey"))?;
    if let Some(generator) = &sources.wasm {
        let found = Bn254Parts::of_generator(&mut open("wasm", generator)?, is_stopped);
        parts.extend(found.map_err(unreadable("wasm"))?.iter());
    }
    Ok(parts)
}
