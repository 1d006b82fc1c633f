//! Why a call has failed.

use zkpnet_prover::environment::ALLOW_TEST_KEY;
use zkpnet_prover::{LoadError, ProveError, VerifyError, WitnessError};

/// No message contains an input or another value of the witness.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("the witness has {given} values, and the key needs {expected}")]
    WitnessLength { given: usize, expected: usize },
    #[error(
        "a buffer is too short: give {proof} bytes for the proof and {public} for the public \
         signals, and set both sizes before each call"
    )]
    ShortBuffer { proof: u64, public: u64 },
    #[error(transparent)]
    Prove(ProveError),
    /// The remedy comes first, because callers in C cut long messages.
    #[error("this key is only for tests, which need {ALLOW_TEST_KEY}=1: {0}")]
    TestKey(String),
    #[error(
        "zkpnet cannot run in this process, whose parent used it before fork(): make the first \
         call after fork(), or start the child with exec()"
    )]
    Forked,
    #[error("{0}")]
    Other(String),
}

impl Error {
    pub fn other(reason: impl ToString) -> Self {
        Self::Other(reason.to_string())
    }
}

impl From<LoadError> for Error {
    fn from(error: LoadError) -> Self {
        if error.is_forgeable() { Self::TestKey(error.reason) } else { Self::other(error) }
    }
}

impl From<VerifyError> for Error {
    fn from(error: VerifyError) -> Self {
        if error.is_forgeable() { Self::TestKey(error.to_string()) } else { Self::other(error) }
    }
}

impl From<ProveError> for Error {
    fn from(error: ProveError) -> Self {
        match error {
            // The prover's own message asks for an `.r1cs`, which no binding takes.
            ProveError::FalseProof => Self::other(
                "no valid proof: either the witness does not satisfy the circuit, or the key is \
                 stale or damaged",
            ),
            other => Self::Prove(other),
        }
    }
}

impl From<WitnessError> for Error {
    fn from(error: WitnessError) -> Self {
        Self::Prove(error.into())
    }
}
