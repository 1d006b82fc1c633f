//! Return codes and output buffers, by the conventions of rapidsnark 0.1.0.

use std::ffi::c_int;

use zkpnet_embedded::{Error, Job, Library};
use zkpnet_prover::rapidsnark::{proof_json, public_json};

use crate::pointers::Out;

/// No proof is shorter, because its eight coordinates are random.
const PROOF_SIZE_MIN: u64 = 600;

/// rapidsnark reports this size for a Groth16 proof on either curve.
pub(crate) const PROOF_SIZE_MAX: u64 = 1120;

/// This is rapidsnark's formula.
pub(crate) fn public_size_max(signals: u32) -> u64 {
    82 * u64::from(signals) + 4
}

/// Runs a function of the prover, and returns its code.
pub(crate) fn call(
    error: &Out<u8>,
    error_size: u64,
    work: impl FnOnce(&'static Library) -> Result<(), Error> + Send,
) -> c_int {
    code(error, error_size, Library::run(work))
}

pub(crate) fn code(error: &Out<u8>, error_size: u64, result: Result<(), Error>) -> c_int {
    let Err(reason) = result else { return 0 };
    error.write_text(error_size, &reason.to_string());
    match reason {
        Error::ShortBuffer { .. } => 2,
        Error::WitnessLength { .. } => 3,
        _ => 1,
    }
}

pub(crate) struct Outputs {
    proof: Buffer,
    public: Buffer,
}

struct Buffer {
    text: Out<u8>,
    size: Out<u64>,
    capacity: u64,
}

impl Outputs {
    pub(crate) fn new(
        proof: Out<u8>,
        proof_size: Out<u64>,
        public: Out<u8>,
        public_size: Out<u64>,
    ) -> Result<Self, Error> {
        proof.checked("proof")?;
        public.checked("public_signals")?;
        Ok(Self {
            proof: Buffer {
                capacity: proof_size.get("proof_size")?,
                text: proof,
                size: proof_size,
            },
            public: Buffer {
                capacity: public_size.get("public_size")?,
                text: public,
                size: public_size,
            },
        })
    }

    /// Fills both buffers or neither: go-rapidsnark retries only while one is empty.
    pub(crate) fn prove(self, job: Job<'_>) -> Result<(), Error> {
        let signals = public_json(job.public_signals());
        // The next proof can be longer than this one, so a retry needs the upper bounds.
        let proof = PROOF_SIZE_MAX;
        let public = public_size_max(job.description().public_signals);
        if self.public.fits(&signals) && self.proof.capacity >= PROOF_SIZE_MIN {
            let points = proof_json(&job.prove()?);
            if self.proof.fits(&points) {
                self.proof.fill(&points)?;
                return self.public.fill(&signals);
            }
        }
        self.proof.size.set("proof_size", proof)?;
        self.public.size.set("public_size", public)?;
        Err(Error::ShortBuffer { proof, public })
    }
}

impl Buffer {
    const fn fits(&self, text: &str) -> bool {
        (text.len() as u64) < self.capacity
    }

    fn fill(&self, text: &str) -> Result<(), Error> {
        self.text.write_text(self.capacity, text);
        self.size.set("size", text.len() as u64)
    }
}
