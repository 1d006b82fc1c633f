//! Why a request about a circuit fails, and whose fault that is.

use crate::coordinator::files::{BlobError, SpreadError};
use crate::runtime::{AskError, JobError};
use zkpnet_ledger::CircuitId;
use zkpnet_proof::circom::LoadError;
use zkpnet_raft::ProposeError;
use zkpnet_store::FileError;

#[derive(Debug, thiserror::Error)]
pub enum CircuitError {
    /// *Refused*: a field of the request is wrong.
    #[error("{field}: {reason}")]
    Invalid { field: &'static str, reason: String },
    /// *Refused*: the inputs of a task are wrong.
    #[error("{reason}")]
    Inputs {
        /// The input that is wrong, if it is a single one of the circuit.
        input: Option<String>,
        reason: String,
    },
    #[error("circuit {} is not known", .0.name())]
    Unknown(CircuitId),
    #[error("circuit {} has no file of the kind {kind}", circuit.name())]
    NoFile { circuit: CircuitId, kind: &'static str },
    /// *Refused*: the ledger does not allow it now.
    #[error("{0}")]
    Conflict(String),
    #[error(transparent)]
    File(#[from] FileError),
    /// *Unavailable*: only the leader stores files and adds circuits.
    #[error("this coordinator does not lead, or reaches no leader")]
    NoLeader { leader_address: Option<String> },
    /// *Unavailable*: the work continues. The client should repeat the request.
    #[error("{0}; repeat the request")]
    TryAgain(String),
    /// *Unavailable*: the tenant's quota is used up.
    #[error("{0}")]
    Quota(String),
    /// *Unavailable*: these coordinators have too little free disk space.
    #[error("too little free disk space: {0}")]
    StorageLow(String),
    #[error("the outcome is not known: {0}")]
    OutcomeUnknown(String),
    /// This coordinator's machine has failed. The request may be right.
    #[error("a coordinator cannot work with the circuit, which is not the fault of its files: {0}")]
    System(String),
    /// *Refused*: the file does not fit on the disks.
    #[error("{0}")]
    NoSpace(String),
    /// *Unavailable*: the tenant has its share of a queue, or the node is overloaded. Another
    /// coordinator would not help.
    #[error("{0}; repeat the request")]
    Overloaded(String),
    /// *Refused*: the origin of the new key does not suffice.
    #[error("the new key is not of the origin that this service demands (keys.require): {0}")]
    KeyNotAccepted(String),
}

impl From<BlobError> for CircuitError {
    fn from(error: BlobError) -> Self {
        match error {
            BlobError::Rejected(rejection) => Self::Quota(rejection.to_string()),
            BlobError::Propose(ProposeError::NotLeader { leader }) => {
                Self::NoLeader { leader_address: leader.map(|leader| leader.address) }
            }
            BlobError::File(error) => error.into(),
            BlobError::Job(error) => error.into(),
            BlobError::Spread(error) => error.into(),
            BlobError::Propose(error @ ProposeError::Overloaded) => {
                Self::Overloaded(error.to_string())
            }
            error => Self::TryAgain(error.to_string()),
        }
    }
}

impl From<LoadError> for CircuitError {
    fn from(refusal: LoadError) -> Self {
        match refusal.is_of_system() {
            true => Self::System(refusal.reason),
            false => Self::Invalid { field: refusal.file, reason: refusal.reason },
        }
    }
}

impl From<JobError> for CircuitError {
    fn from(error: JobError) -> Self {
        match error {
            JobError::QueueFull(_) => Self::Overloaded(error.to_string()),
            JobError::Ended(_) | JobError::Panicked(_) => Self::TryAgain(error.to_string()),
        }
    }
}

impl From<SpreadError> for CircuitError {
    fn from(error: SpreadError) -> Self {
        match error {
            SpreadError::Job(error) => error.into(),
            error => Self::TryAgain(error.to_string()),
        }
    }
}

impl From<AskError> for CircuitError {
    fn from(error: AskError) -> Self {
        match error {
            AskError::Full(_) => Self::Overloaded(error.to_string()),
            AskError::Stopped(_) | AskError::NoReply(_) => Self::TryAgain(error.to_string()),
        }
    }
}

impl CircuitError {
    /// The same error for another request that waits for the same work.
    pub(super) fn shared(&self) -> Self {
        match self {
            Self::Invalid { field, reason } => Self::Invalid { field, reason: reason.clone() },
            Self::Inputs { input, reason } => {
                Self::Inputs { input: input.clone(), reason: reason.clone() }
            }
            Self::Unknown(id) => Self::Unknown(id.clone()),
            Self::NoFile { circuit, kind } => Self::NoFile { circuit: circuit.clone(), kind },
            Self::Conflict(text) => Self::Conflict(text.clone()),
            Self::File(FileError::Io { operation, path, source }) => {
                let source = std::io::Error::new(source.kind(), source.to_string());
                Self::File(FileError::Io { operation, path: path.clone(), source })
            }
            // Shared work reads stored files and receives none, so the request is not at fault.
            Self::File(error) => Self::TryAgain(error.to_string()),
            Self::NoLeader { leader_address } => {
                Self::NoLeader { leader_address: leader_address.clone() }
            }
            Self::TryAgain(text) => Self::TryAgain(text.clone()),
            Self::Quota(text) => Self::Quota(text.clone()),
            Self::StorageLow(text) => Self::StorageLow(text.clone()),
            Self::OutcomeUnknown(text) => Self::OutcomeUnknown(text.clone()),
            Self::System(text) => Self::System(text.clone()),
            Self::KeyNotAccepted(text) => Self::KeyNotAccepted(text.clone()),
            Self::NoSpace(text) => Self::NoSpace(text.clone()),
            Self::Overloaded(text) => Self::Overloaded(text.clone()),
        }
    }
}
