//! What `groth16 setup` and `r1cs info` say about the parts of circomlib that are tied to BN254.

use crate::ExitStatus;
use crate::code::Coded;
use crate::console::Console;
use crate::files::{open_constraints, unusable};
use crate::location::Input;
use zkpnet_circom::{Bn254Parts, Curve, R1csFile};
use zkpnet_prover::binding::Code;
use zkpnet_prover::environment::{self, ALLOW_BN254_PARTS};
use zkpnet_prover::files::{LoadError, Reader};

/// On BLS12-381, refuses the wrong parts unless they are allowed, and warns about all that stay.
pub(super) fn admit(
    file: &Input,
    r1cs: &mut R1csFile<Reader>,
    is_allowed: bool,
    console: &Console,
) -> anyhow::Result<()> {
    if r1cs.header().curve == Curve::Bn254 {
        return Ok(());
    }
    let parts = find(file, r1cs, console)?;
    let is_allowed = is_allowed || environment::is_set(ALLOW_BN254_PARTS);
    if let Some(reason) = parts.refusal().filter(|_| !is_allowed) {
        let mut text = format!("{file} {reason}. To use it anyway, set {ALLOW_BN254_PARTS}=1");
        if !console.is_of_function() {
            text += ", or give `--allow-bn254-parts`";
        }
        return Err(Coded(Code::INVALID_FILE, text).into());
    }
    parts.iter().for_each(|part| console.warn(&part.to_string()));
    Ok(())
}

/// Lists the parts on either curve. Any part fails the command, so that a build can stop.
pub(super) fn list(file: &Input, console: &Console) -> anyhow::Result<ExitStatus> {
    let parts = find(file, &mut open_constraints(file)?, console)?;
    let names = parts.names().unwrap_or_else(|| "none found".to_owned());
    console.say("INFO", &format!("Parts tied to BN254: {names}"));
    parts.iter().for_each(|part| console.say("INFO", &part.to_string()));
    Ok(if parts.iter().next().is_some() { ExitStatus::No } else { ExitStatus::Done })
}

fn find(
    file: &Input,
    r1cs: &mut R1csFile<Reader>,
    console: &Console,
) -> anyhow::Result<Bn254Parts> {
    let found = console.long_step("looking for parts tied to BN254", |_, stop| {
        Bn254Parts::of_constraints(r1cs.as_any_file(), &|| stop.is_stopped())
    });
    found.map_err(|error| unusable(file, &LoadError::from_format("r1cs", &error)))
}
