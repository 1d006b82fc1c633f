//! Proves the knowledge of a number x with x³ + x + 5 = 35.

use bellman::{Circuit, ConstraintSystem, SynthesisError};
use blstrs::Scalar;
use getrandom::SysRng;
use rand_core::UnwrapErr;
use zkpnet_groth16::bls12_381::{ProofBytes, Prover, Verifier, generate_parameters};
use zkpnet_groth16::{KeygenProgress, Stop};

/// States that x³ + x + 5 is the public result.
#[derive(Clone)]
struct Cubic {
    /// Unknown while the key is made.
    x: Option<Scalar>,
}

impl Circuit<Scalar> for Cubic {
    fn synthesize<CS: ConstraintSystem<Scalar>>(self, cs: &mut CS) -> Result<(), SynthesisError> {
        let value =
            |of: fn(Scalar) -> Scalar| self.x.map(of).ok_or(SynthesisError::AssignmentMissing);
        let five = (Scalar::from(5), CS::one());
        let x = cs.alloc(|| "x", || value(|x| x))?;
        let square = cs.alloc(|| "x²", || value(|x| x * x))?;
        let cube = cs.alloc(|| "x³", || value(|x| x * x * x))?;
        let result = cs.alloc_input(|| "result", || value(|x| x * x * x + x + Scalar::from(5)))?;
        cs.enforce(|| "square", |lc| lc + x, |lc| lc + x, |lc| lc + square);
        cs.enforce(|| "cube", |lc| lc + square, |lc| lc + x, |lc| lc + cube);
        cs.enforce(|| "sum", |lc| lc + cube + x + five, |lc| lc + CS::one(), |lc| lc + result);
        Ok(())
    }
}

fn main() -> Result<(), Box<dyn std::error::Error>> {
    // Once for each circuit.
    let blank = Cubic { x: None };
    let key =
        generate_parameters(blank.clone(), &mut UnwrapErr(SysRng), &KeygenProgress::default())?;
    let prover = Prover::new(blank, &key)?;

    // For each proof.
    let circuit = Cubic { x: Some(Scalar::from(3)) };
    let proof = ProofBytes::from(&prover.prove(circuit, &mut UnwrapErr(SysRng), &Stop::new())?);
    println!("{proof}");

    // Checking a proof needs only `key.vk`, the proof and its public inputs.
    let verifier = Verifier::new(&key.vk)?;
    assert!(verifier.verify(&proof, &[Scalar::from(35)])?);
    assert!(!verifier.verify(&proof, &[Scalar::from(36)])?);
    Ok(())
}
