//! Makes the proofs of a worker's self-test, with the back ends that prove its tasks.

use getrandom::SysRng;
use rand_core::UnwrapErr;
use std::error::Error;
use std::io::Cursor;
use std::sync::{Arc, OnceLock};
use zkpnet_actors::self_test::{CURVES, SelfTestProof, element};
use zkpnet_circom::{Curve, Matrix, R1cs, Term, Witness};
use zkpnet_gpu::cards::Cards;
use zkpnet_groth16::{KeygenProgress, circom};
use zkpnet_proof::{Stop, VerifyingKey};
use zkpnet_prover::{Circuit, Loader, Source};

/// With the constant and the public signal, they fill a domain of 32.
const CONSTRAINTS: u32 = 30;

type TestResult<T> = Result<T, Box<dyn Error + Send + Sync>>;

/// The circuits for [`CURVES`]. Their keys are made for the first test.
#[derive(Default)]
pub(super) struct SelfTester([OnceLock<Circuit>; 2]);

impl SelfTester {
    /// Blocks.
    pub(super) fn prove(
        &self,
        challenge: u64,
        cards: &Arc<Cards>,
    ) -> TestResult<Vec<SelfTestProof>> {
        let prove = |(curve, kept): (Curve, &OnceLock<Circuit>)| -> TestResult<SelfTestProof> {
            let circuit = match kept.get() {
                Some(circuit) => circuit,
                None => {
                    let loaded = load(curve, cards)?;
                    kept.get_or_init(|| loaded)
                }
            };
            let witness = witness(curve, challenge)?;
            let stop = Stop::new();
            let job = circom::Job::new(&stop, &|| std::time::Duration::ZERO);
            let proof = circuit.prove_anywhere(&witness, job)?;
            let key = VerifyingKey::bytes_of(circuit.verifier());
            Ok(SelfTestProof { key, proof: proof.as_bytes().to_vec() })
        };
        CURVES.into_iter().zip(&self.0).map(prove).collect()
    }
}

/// Wire 1 is the challenge x. Constraint n, from 1, says that wire n + 1 is x · (x + n).
fn constraints(curve: Curve) -> R1cs {
    let [mut a, mut b, mut c] = <[Matrix; 3]>::default();
    let once = |wire| Term { wire, coefficient: 0 };
    for n in 1..=CONSTRAINTS {
        a.push([once(1)]);
        b.push([Term { wire: 0, coefficient: n - 1 }, once(1)]);
        c.push([once(n + 1)]);
    }
    R1cs {
        curve,
        wires: CONSTRAINTS + 2,
        public_outputs: 0,
        public_inputs: 1,
        private_inputs: 0,
        matrices: [a, b, c],
        coefficients: (1..=CONSTRAINTS).map(|n| element(n.into())).collect(),
    }
}

fn witness(curve: Curve, challenge: u64) -> TestResult<Witness> {
    let x = u128::from(challenge);
    let products = (1..=CONSTRAINTS).map(|n| x.wrapping_mul(x + u128::from(n)));
    Ok(Witness::new(curve, [1, x].into_iter().chain(products).map(element).collect())?)
}

fn load(curve: Curve, cards: &Arc<Cards>) -> TestResult<Circuit> {
    let mut key = Cursor::new(Vec::new());
    let progress = KeygenProgress::default();
    circom::generate(
        &constraints(curve),
        &mut key,
        &mut UnwrapErr(SysRng),
        &progress,
        &Stop::new(),
    )?;
    Ok(Loader::new(Source::bytes(key.into_inner())).cards(Arc::clone(cards)).load()?)
}
