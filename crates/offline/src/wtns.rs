//! `zkpnet wtns`: computes and checks witnesses.

use super::console::Console;
use super::{CalculateArgs, LIMITS};
use crate::code::Coded;
use crate::draft::Readers;
use crate::file_kind::FileKind;
use crate::location::Input;
use crate::output_file::{check_outputs, write_files};
use crate::typed_file::{is_witness, read_input, read_inputs};
use crate::{ExitStatus, print_warning};
use anyhow::ensure;
use std::io::Cursor;
use zeroize::Zeroizing;
use zkpnet_circom::{Artifact, Curve, CurveMismatch, InputError, Witness};
use zkpnet_groth16::circom::check_witness;
use zkpnet_prover::WitnessError;
use zkpnet_prover::binding::{self, Code};
use zkpnet_prover::environment::{STRICT_INPUTS, is_set};
use zkpnet_prover::{calculator::KeylessCalculator, files::read_r1cs};
use zkpnet_witness::GeneratorError;

/// The bytes of a `.wtns` file.
pub(super) fn read_witness(file: &Input) -> anyhow::Result<Zeroizing<Vec<u8>>> {
    let bytes = read_input(file, u64::MAX)?;
    ensure!(
        is_witness(&bytes),
        Coded(
            Code::INVALID_FILE,
            format!(
                "{file} is not a witness (.wtns); `{}` makes one from inputs",
                crate::line("wtns calculate")
            )
        )
    );
    Ok(bytes)
}

pub(super) fn read_values(file: &Input) -> anyhow::Result<Witness> {
    Witness::read(Cursor::new(&*read_witness(file)?)).map_err(|error| {
        Coded(Code::of_file(error.is_unsupported()), format!("{file} {error}")).into()
    })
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

/// What to add to an error. Only a number without quotes is still too large after [`reduce`].
pub(super) fn remedy(error: &WitnessError) -> &'static str {
    use WitnessError::{Generator, Inputs};
    let is_too_large = matches!(
        error,
        Inputs(InputError::TooLarge { .. })
            | Generator(GeneratorError::Inputs(InputError::TooLarge { .. }))
    );
    if is_too_large && !is_set(STRICT_INPUTS) { ", or put the number in quotes" } else { "" }
}

pub(super) fn calculate(args: &CalculateArgs, console: &Console) -> anyhow::Result<ExitStatus> {
    check_outputs(&[(&args.witness, FileKind::Witness)], &[&args.wasm, &args.input], console)?;
    let mut inputs = read_inputs(&args.input, u64::MAX)?;
    let failed = format!("no witness for {} from {}", args.input.display(), args.wasm.display());
    let witness = console.step("computing the witness", |log| {
        let calculator = KeylessCalculator::load(&(&args.wasm).into(), LIMITS, true)
            .map_err(|error| Coded::of_file(&error, format!("{failed}: {error}")))?;
        reduce(&mut inputs, calculator.input_field());
        let witness = calculator.witness(&inputs, log);
        witness.map_err(|error| Coded(Code::FAILED, format!("{failed}: {error}{}", remedy(&error))))
    })?;
    let mut bytes = Zeroizing::new(Vec::new());
    witness.write(Cursor::new(&mut *bytes))?;
    write_files(&[(&args.witness, &bytes)], Readers::Owner)?;
    Ok(ExitStatus::Done)
}

pub(super) fn check(
    file: &Input,
    witness: &Input,
    console: &Console,
) -> anyhow::Result<ExitStatus> {
    let r1cs = console.step("reading the constraints", |_| read_r1cs(file.source()));
    let r1cs = r1cs.map_err(|refused| {
        Coded(Code::of_file(refused.is_unsupported()), format!("{file}: {}", refused.reason))
    })?;
    r1cs.require_distinct_wires()
        .map_err(|error| Coded(Code::of_file(false), format!("{file}: {error}")))?;
    let witness = read_values(witness)?;
    let constraints = (Artifact::Constraints, r1cs.curve);
    let checked = console.step("checking the witness", |_| {
        CurveMismatch::check((Artifact::Witness, witness.curve()), constraints)?;
        anyhow::Ok(check_witness(&r1cs, &witness)?)
    });
    Ok(match checked {
        Ok(()) => {
            console.say("INFO", "WITNESS IS CORRECT");
            ExitStatus::Done
        }
        Err(reason) => {
            console.say("WARN", &format!("WITNESS IS NOT CORRECT: {reason}"));
            ExitStatus::No
        }
    })
}
