//! `zkpnet wtns`: computes and checks witnesses.

use super::console::{Console, say};
use super::{CalculateArgs, CheckArgs, LIMITS};
use crate::host::{self, Coded};
use crate::output_file::{Readers, check_places, write_files};
use crate::typed_file::{is_witness, read_bytes, read_inputs};
use crate::{Verdict, print_warning};
use anyhow::{anyhow, ensure};
use std::io::Cursor;
use std::path::Path;
use zeroize::Zeroizing;
use zkpnet_circom::{Curve, Witness};
use zkpnet_groth16::circom::check_witness;
use zkpnet_prover::binding::{self, Code};
use zkpnet_prover::environment::{STRICT_INPUTS, is_set};
use zkpnet_prover::{calculator::KeylessCalculator, files::read_r1cs};

/// The bytes of a `.wtns` file.
pub(super) fn read_witness(file: &Path) -> anyhow::Result<Zeroizing<Vec<u8>>> {
    let bytes = read_bytes(file, u64::MAX)?;
    ensure!(
        is_witness(&bytes),
        Coded(
            Code::INVALID_FILE,
            format!(
                "{} is not a witness (.wtns); `{}` makes one from inputs",
                file.display(),
                crate::line("wtns calculate")
            )
        )
    );
    Ok(bytes)
}

pub(super) fn read_values(file: &Path) -> anyhow::Result<Witness> {
    Witness::read(Cursor::new(&*read_witness(file)?))
        .map_err(|error| Coded(Code::INVALID_FILE, format!("{} {error}", file.display())).into())
}

/// Gives inputs at or above the modulus the meaning that they have in snarkjs.
pub(super) fn reduce(inputs: &mut Vec<u8>, field: Option<Curve>) {
    for name in binding::reduce(inputs, field.filter(|_| !is_set(STRICT_INPUTS))) {
        print_warning(&format!(
            "the input `{name}` is not below the field's modulus, and was reduced as in snarkjs; \
             {STRICT_INPUTS}=1 refuses such inputs"
        ));
    }
}

pub(super) fn calculate(args: &CalculateArgs, console: &Console) -> anyhow::Result<Verdict> {
    check_places(&[&args.witness], "wtns", &[&args.wasm, &args.input])?;
    let mut inputs = read_inputs(&args.input, u64::MAX)?;
    let witness = console.step("computing the witness", |log| {
        let calculator = KeylessCalculator::load(&(&args.wasm).into(), LIMITS, true)?;
        reduce(&mut inputs, calculator.input_field());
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
    let r1cs = console.step("reading the constraints", |_| read_r1cs(host::input(&args.r1cs)));
    let r1cs = r1cs.map_err(|refused| {
        Coded(Code::INVALID_FILE, format!("{}: {}", args.r1cs.display(), refused.reason))
    })?;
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
