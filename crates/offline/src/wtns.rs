//! `zkpnet wtns`: computes and checks witnesses.

use super::console::{Console, say};
use super::{CalculateArgs, CheckArgs, LIMITS};
use crate::Verdict;
use crate::output_file::{Readers, check_places, write_files};
use crate::typed_file::{is_witness, read_bytes, read_inputs};
use anyhow::{anyhow, ensure};
use std::io::Cursor;
use std::path::Path;
use zeroize::Zeroizing;
use zkpnet_circom::Witness;
use zkpnet_groth16::circom::check_witness;
use zkpnet_prover::{calculator::KeylessCalculator, files::read_constraints};

/// The bytes of a `.wtns` file.
pub(super) fn read_witness(file: &Path) -> anyhow::Result<Zeroizing<Vec<u8>>> {
    let bytes = read_bytes(file, u64::MAX)?;
    ensure!(
        is_witness(&bytes),
        "{} is not a witness (.wtns); `{}` makes one from inputs",
        file.display(),
        crate::line("wtns calculate")
    );
    Ok(bytes)
}

pub(super) fn read_values(file: &Path) -> anyhow::Result<Witness> {
    Witness::read(Cursor::new(&*read_witness(file)?))
        .map_err(|error| anyhow!("{} {error}", file.display()))
}

pub(super) fn calculate(args: &CalculateArgs, console: &Console) -> anyhow::Result<Verdict> {
    check_places(&[&args.witness], "wtns", &[&args.wasm, &args.input])?;
    let inputs = read_inputs(&args.input, u64::MAX)?;
    let witness = console.step("computing the witness", |log| {
        let calculator = KeylessCalculator::load(&(&args.wasm).into(), LIMITS, true)?;
        anyhow::Ok(calculator.witness(&inputs, log)?)
    });
    let witness = witness.map_err(|error| {
        anyhow!("no witness for {} from {}: {error}", args.input.display(), args.wasm.display())
    })?;
    let mut bytes = Zeroizing::new(Vec::new());
    witness.write(Cursor::new(&mut *bytes))?;
    write_files(&[(&args.witness, &bytes)], Readers::Owner)?;
    Ok(Verdict::Done)
}

pub(super) fn check(args: &CheckArgs, console: &Console) -> anyhow::Result<Verdict> {
    let r1cs = console.step("reading the constraints", |_| read_constraints(&args.r1cs));
    let r1cs = r1cs.map_err(|refused| anyhow!("{}: {}", args.r1cs.display(), refused.reason))?;
    let witness = read_values(&args.witness)?;
    Ok(match console.step("checking the witness", |_| check_witness(&r1cs, &witness)) {
        Ok(()) => {
            say("INFO", "WITNESS IS CORRECT");
            Verdict::Done
        }
        Err(reason) => {
            say("WARN", &format!("WITNESS IS NOT CORRECT: {reason}"));
            Verdict::No
        }
    })
}
