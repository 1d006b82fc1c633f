//! The codes by which JavaScript tells the errors of commands apart.

use zkpnet_groth16::circom::SetupError;
use zkpnet_groth16::circom::steps::StepError;
use zkpnet_prover::LoadError;
use zkpnet_prover::binding::Code;

/// An error that has a code.
#[derive(Debug, thiserror::Error)]
#[error("{1}")]
pub(crate) struct Coded(pub(crate) Code, pub(crate) String);

impl Coded {
    /// The error for a refused file, in the caller's words.
    pub(crate) fn of_file(error: &LoadError, text: String) -> Self {
        match error.is_of_system() {
            true => Self(Code::FAILED, text),
            false => Self(Code::of_file(error.is_unsupported()), text),
        }
    }
}

pub(crate) fn code_of(error: &anyhow::Error) -> Code {
    match error.downcast_ref() {
        Some(Coded(code, _)) => *code,
        None if is_of_ceremony(error) => Code::INVALID_FILE,
        None => Code::FAILED,
    }
}

pub(crate) fn is_of_ceremony(error: &anyhow::Error) -> bool {
    error.is::<StepError>() || error.is::<SetupError>()
}
