//! A loaded circuit, from inputs or a witness to a verified proof.

use std::sync::Arc;

use zkpnet_groth16::wiped::wipe_stack;
use zkpnet_prover::calculator::KeylessCalculator;
use zkpnet_prover::{Curve, Description, Log, Proof, TestKeys, Witness, binding};

use crate::Error;
use crate::content::Content;
use crate::library::{Key, Library};
use crate::semaphore::Permit;

/// It keeps its files loaded, even after the caches have dropped them.
#[derive(Clone)]
pub struct Circuit {
    library: &'static Library,
    key: Arc<Key>,
    generator: Option<Arc<KeylessCalculator>>,
}

/// A witness of the right size, with the permit to prove it.
pub struct Job<'a> {
    key: &'a zkpnet_prover::Circuit,
    witness: Witness,
    _permit: Permit<'a>,
}

impl Circuit {
    pub fn load(
        library: &'static Library,
        wasm: Option<Content<'_>>,
        zkey: Content<'_>,
        test_keys: TestKeys,
    ) -> Result<Self, Error> {
        let key = library.key(zkey, test_keys)?;
        let generator = wasm.map(|wasm| library.generator(wasm)).transpose()?;
        generator.iter().try_for_each(|generator| generator.check_fit(&key.circuit))?;
        Ok(Self { library, key, generator })
    }

    pub fn input_field(&self) -> Option<Curve> {
        self.generator.as_ref()?.input_field()
    }

    pub fn with_inputs(&self, json: &[u8], log: Log<'_>) -> Result<Job<'_>, Error> {
        let missing =
            || Error::other("inputs in JSON need a circuit that was loaded with its .wasm");
        let generator = self.generator.as_ref().ok_or_else(missing)?;
        self.job(|| self.library.witness(generator, json, log))
    }

    pub fn with_witness(&self, wtns: Content<'_>) -> Result<Job<'_>, Error> {
        self.job(|| self.library.read_witness(wtns))
    }

    fn job(&self, witness: impl FnOnce() -> Result<Witness, Error>) -> Result<Job<'_>, Error> {
        let _permit = self.library.semaphore.acquire();
        let key = &self.key.circuit;
        let witness = witness()?;
        binding::check_witness(&witness, key.description().curve, key.calculator().wires())?;
        self.library.make_space(key.proof_bound().on(rayon::current_num_threads()))?;
        Ok(Job { key, witness, _permit })
    }
}

impl Job<'_> {
    pub const fn description(&self) -> &Description {
        self.key.description()
    }

    pub fn public_signals(&self) -> &[[u8; 32]] {
        &self.witness.values()[1..=self.key.verifier().public_signals()]
    }

    pub fn prove(self) -> Result<Proof, Error> {
        let proof = self.key.prove_witness(&self.witness);
        rayon::spawn_broadcast(|_| wipe_stack());
        Ok(proof?)
    }
}
