//! `zkpnet groth16`: makes and checks proofs.

use super::console::{Console, say};
use super::wtns::{read_witness, reduce, remedy};
use super::zkey::verifier_of;
use super::{FullProveArgs, LIMITS, ProofFiles, ProveArgs, VerifyArgs};
use crate::code::Coded;
use crate::draft::Readers;
use crate::file_kind::FileKind;
use crate::output_file::{check_outputs, write_files};
use crate::test_keys::{self, TestKeyOption};
use crate::typed_file::{read_inputs, read_json};
use crate::{ExitStatus, in_words};
use anyhow::{Context as _, anyhow};
use std::mem::ManuallyDrop;
use std::path::Path;
use std::time::Instant;
use zkpnet_prover::{Circuit, Loader, Proof, ProveError, Stop, TestKeys};

impl ProofFiles {
    fn check(&self, inputs: &[&Path], console: &Console) -> anyhow::Result<()> {
        let outputs = [(&*self.proof, FileKind::Proof), (&*self.public, FileKind::PublicSignals)];
        check_outputs(&outputs, inputs, console)
    }

    pub(super) fn write(&self, proof: &str, public: &str) -> anyhow::Result<()> {
        let files = [(&*self.proof, proof.as_bytes()), (&*self.public, public.as_bytes())];
        write_files(&files, Readers::Anyone)
    }

    fn write_for_snarkjs(&self, proof: &Proof) -> anyhow::Result<ExitStatus> {
        self.write(&proof.to_json(), &proof.public_json())?;
        Ok(ExitStatus::Done)
    }
}

pub(super) fn full_prove(args: &FullProveArgs, console: &Console) -> anyhow::Result<ExitStatus> {
    args.out.check(&[&args.input, &args.wasm, &args.zkey], console)?;
    let mut inputs = read_inputs(&args.input, u64::MAX)?;
    let prover = load(Some(&args.wasm), &args.zkey, args.test_keys, console)?;
    reduce(&mut inputs, prover.calculator().input_field());
    let proved = run(&prover, &inputs, console);
    args.out.write_for_snarkjs(&proved.with_context(|| no_proof_for(&args.input))?)
}

pub(super) fn prove(args: &ProveArgs, console: &Console) -> anyhow::Result<ExitStatus> {
    args.out.write_for_snarkjs(&prove_witness(args, console)?)
}

pub(super) fn prove_witness(args: &ProveArgs, console: &Console) -> anyhow::Result<Proof> {
    args.out.check(&[&args.zkey, &args.witness], console)?;
    let witness = read_witness(&(&args.witness).into())?;
    let prover = load(None, &args.zkey, args.test_keys, console)?;
    run(&prover, &witness, console).with_context(|| no_proof_for(&args.witness))
}

fn no_proof_for(file: &Path) -> String {
    format!("no proof for {}", file.display())
}

/// The command ends with its proof, so wiping the key's public points would be wasted time.
fn load(
    wasm: Option<&Path>,
    zkey: &Path,
    option: TestKeyOption,
    console: &Console,
) -> anyhow::Result<ManuallyDrop<Circuit>> {
    super::instructions::choose(console)?;
    let choice = option.choice();
    if matches!(choice, TestKeys::Allow) {
        // This warns about a test key. It reads only a small part of the file.
        verifier_of(&zkey.into(), choice, console)?;
    }
    let mut loader = Loader::new(zkey).test_keys(choice).limits(LIMITS).generator_cache(true);
    if let Some(wasm) = wasm {
        loader = loader.wasm(wasm);
    }
    #[cfg(test)]
    let loader = tests::with_card(loader);
    console.step("loading the circuit", |_| loader.load().map(ManuallyDrop::new)).map_err(
        |refused| {
            let file = wasm.filter(|_| refused.file == "wasm").unwrap_or(zkey);
            let reason = format!("{}: {}", file.display(), refused.reason);
            match refused.is_forgeable() {
                true => test_keys::refusal(&reason, console),
                false => Coded::of_file(&refused, reason).into(),
            }
        },
    )
}

fn run(prover: &Circuit, inputs: &[u8], console: &Console) -> anyhow::Result<Proof> {
    let proof = console.step("proving", |log| prover.prove_with(inputs, &Stop::new(), log));
    let proof = proof.map_err(|error| match &error {
        ProveError::Witness(cause) => anyhow!("{error}{}", remedy(cause)),
        _ => error.into(),
    })?;
    let times = proof.times();
    for (name, time) in [
        ("  witness", times.synthesis),
        ("  constraints", times.products),
        ("  NTT", times.fft),
        ("  MSM A", times.msm_a),
        ("  MSM B", times.msm_b),
        ("  MSM C", times.msm_c),
    ] {
        console.took(name, time);
    }
    Ok(proof)
}

pub(super) fn verify(args: &VerifyArgs, console: &Console) -> anyhow::Result<ExitStatus> {
    let began = Instant::now();
    let refusal = refusal(args)?;
    console.took("verifying", began.elapsed());
    Ok(match refusal {
        None => {
            say("INFO", "OK!");
            ExitStatus::Done
        }
        Some(reason) => {
            say("ERROR", &format!("Invalid proof: {reason}"));
            ExitStatus::No
        }
    })
}

/// Why the proof is not valid. Fails if a file cannot be read, or if the key cannot be used.
pub(super) fn refusal(args: &VerifyArgs) -> anyhow::Result<Option<String>> {
    let key = args
        .test_keys
        .verifying_key(&read_json(&args.key)?)
        .with_context(|| args.key.display().to_string())?;
    let checked =
        key.verify(&read_json(&args.public)?.to_string(), &read_json(&args.proof)?.to_string());
    Ok(checked.err().map(|error| in_words(&error.into())))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::cell::RefCell;
    use std::ffi::OsString;
    use zkpnet_test_gpu::Interpreter;

    thread_local! {
        static CARD: RefCell<Interpreter> = RefCell::default();
    }

    pub(super) fn with_card(loader: Loader) -> Loader {
        loader.generator_cache(false).cards(CARD.with_borrow(Interpreter::cards))
    }

    #[test]
    #[ignore = "is slow"]
    fn a_second_back_end_proves_for_the_commands_and_a_wrong_witness_gets_no_proof() {
        let fixtures = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../tests/fixtures/circom");
        let cases: [(&str, &str, &[&str], ExitStatus); 3] = [
            ("bn128", "prove", &["circuit.zkey", "bad.wtns"], ExitStatus::No),
            ("bls12381", "prove", &["circuit.zkey", "circuit.wtns"], ExitStatus::Done),
            ("bn128", "fullprove", &["input.json", "own.wasm", "circuit.zkey"], ExitStatus::Done),
        ];
        for (curve, command, inputs, expected) in cases {
            let folder = tempfile::tempdir().unwrap();
            let [proof, public] =
                ["proof.json", "public.json"].map(|name| folder.path().join(name));
            let run = |command: &str, inputs: &[&str], last: [&Path; 2]| {
                let mut words = Vec::from(["zkpnet", "groth16", command].map(OsString::from));
                let circuit = fixtures.join(curve).join("age_check");
                words.extend(inputs.iter().map(|name| circuit.join(name).into()));
                words.extend(last.map(OsString::from));
                crate::program::run(words)
            };
            CARD.set(Interpreter::default());
            assert_eq!(run(command, inputs, [&proof, &public]), expected);
            // The self-test has the first upload.
            assert_eq!(CARD.with_borrow(Interpreter::uploads), 2);
            assert_eq!(proof.exists(), expected == ExitStatus::Done);
            if proof.exists() {
                assert_eq!(run("verify", &["verification_key.json"], [&public, &proof]), expected);
            }
        }
    }
}
