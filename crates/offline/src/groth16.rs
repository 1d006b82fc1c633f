//! `zkpnet groth16`: makes and checks proofs.

use super::console::{Console, say};
use super::wtns::read_witness;
use super::zkey::verifier_of;
use super::{FullProveArgs, LIMITS, ProofFiles, ProveArgs, VerifyArgs};
use crate::output_file::{Readers, check_place, write_files};
use crate::test_keys::{self, TestKeyOption};
use crate::typed_file::{read_bytes, read_json};
use crate::{Verdict, in_words, snarkjs_files};
use anyhow::{Context as _, anyhow, ensure};
use std::path::Path;
use std::time::Instant;
use zkpnet_circom::ProofPoints;
use zkpnet_export::snarkjs;
use zkpnet_groth16::Stop;
use zkpnet_groth16::circom::{PointChecks, Proof, TestKeys};
use zkpnet_prover::{circuit::CircomProver, files::Sources};

/// A verified proof with its public signals, which are little-endian.
pub(super) struct Proved {
    pub(super) proof: ProofPoints,
    pub(super) signals: Vec<[u8; 32]>,
}

impl ProofFiles {
    pub(super) fn check(&self) -> anyhow::Result<()> {
        let is_one_file = self.proof == self.public && !self.proof.starts_with("/dev");
        ensure!(!is_one_file, "the proof and the public signals need a file each");
        check_place(&self.proof).and_then(|()| check_place(&self.public))
    }

    pub(super) fn write(&self, proof: &str, public: &str) -> anyhow::Result<()> {
        let files = [(&*self.proof, proof.as_bytes()), (&*self.public, public.as_bytes())];
        write_files(&files, Readers::Anyone)
    }

    fn write_for_snarkjs(&self, Proved { proof, signals }: &Proved) -> anyhow::Result<Verdict> {
        self.write(&snarkjs::proof_json(proof), &snarkjs::public_json(signals))?;
        Ok(Verdict::Done)
    }
}

pub(super) fn full_prove(args: &FullProveArgs, console: &Console) -> anyhow::Result<Verdict> {
    args.out.check()?;
    let inputs = read_bytes(&args.input, u64::MAX)?;
    let prover = load(Some(&args.wasm), &args.zkey, args.test_keys, console)?;
    let proved = run(&prover, &inputs, console);
    args.out.write_for_snarkjs(&proved.with_context(|| no_proof_for(&args.input))?)
}

pub(super) fn prove(args: &ProveArgs, console: &Console) -> anyhow::Result<Verdict> {
    args.out.write_for_snarkjs(&prove_witness(args, console)?)
}

pub(super) fn prove_witness(args: &ProveArgs, console: &Console) -> anyhow::Result<Proved> {
    args.out.check()?;
    let witness = read_witness(&args.witness)?;
    let prover = load(None, &args.zkey, args.test_keys, console)?;
    run(&prover, &witness, console).with_context(|| no_proof_for(&args.witness))
}

fn no_proof_for(file: &Path) -> String {
    format!("no proof for {}", file.display())
}

fn load(
    wasm: Option<&Path>,
    zkey: &Path,
    option: TestKeyOption,
    console: &Console,
) -> anyhow::Result<CircomProver> {
    super::instructions::choose()?;
    let choice = option.choice();
    if matches!(choice, TestKeys::Allow) {
        // This warns about a test key. It reads only a small part of the file.
        verifier_of(zkey, option)?;
    }
    let sources = Sources { wasm: wasm.map(Path::to_owned), ..Sources::default() };
    // Every proof is verified, so a damaged point of the key cannot cause a wrong one.
    let open = || CircomProver::open(sources, zkey, PointChecks::AlreadyDone, choice, LIMITS);
    console.step("loading the circuit", |_| open()).map_err(|refused| {
        let file = wasm.filter(|_| refused.file == "wasm").unwrap_or(zkey);
        let reason = format!("{}: {}", file.display(), refused.reason);
        if refused.is_forgeable() { test_keys::refusal(&reason) } else { anyhow!(reason) }
    })
}

fn run(prover: &CircomProver, inputs: &[u8], console: &Console) -> anyhow::Result<Proved> {
    let began = Instant::now();
    let made = console.step("proving", |log| {
        prover.prove_logged(inputs, log, &Stop::new(), &|| began.elapsed())
    })?;
    let times = &made.times;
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
    let proof = Proof::from_bytes(prover.verifier().curve(), &made.proof)?.points();
    Ok(Proved { proof, signals: made.signals })
}

pub(super) fn verify(args: &VerifyArgs, console: &Console) -> anyhow::Result<Verdict> {
    let began = Instant::now();
    let refusal = refusal(args)?;
    console.took("verifying", began.elapsed());
    Ok(match refusal {
        None => {
            say("INFO", "OK!");
            Verdict::Done
        }
        Some(reason) => {
            say("ERROR", &format!("Invalid proof: {reason}"));
            Verdict::No
        }
    })
}

/// Why the proof is not valid. Fails if a file cannot be read, or if the key cannot be used.
pub(super) fn refusal(args: &VerifyArgs) -> anyhow::Result<Option<String>> {
    let key = snarkjs_files::key(&read_json(&args.key)?, args.test_keys)
        .with_context(|| args.key.display().to_string())?;
    let checked = snarkjs_files::check(&key, &read_json(&args.public)?, &read_json(&args.proof)?);
    Ok(checked.err().map(|error| in_words(&error)))
}
