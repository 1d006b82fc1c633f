//! Why a submission stored nothing.

use super::TaskError;

/// The circuit was replaced or removed after the inputs were checked. Nothing was stored.
pub(crate) struct CircuitReplaced;

/// Keeps the one refusal that another check can overcome apart from the errors.
pub(crate) type Stored<T> = Result<T, CircuitReplaced>;

impl From<CircuitReplaced> for TaskError {
    fn from(_: CircuitReplaced) -> Self {
        Self::Unavailable("the circuit has changed; nothing was stored".into())
    }
}

/// Why a batch was not accepted.
#[derive(Debug, thiserror::Error)]
#[error("{error}")]
pub(crate) struct BatchError {
    /// The submission that is wrong, from 0. `None` if the reason is the batch as a whole.
    pub(crate) position: Option<usize>,
    pub(crate) error: TaskError,
}

impl From<TaskError> for BatchError {
    fn from(error: TaskError) -> Self {
        Self { position: None, error }
    }
}

impl BatchError {
    pub(super) fn at(position: usize) -> impl Fn(TaskError) -> Self {
        move |error| Self { position: Some(position), error }
    }
}

impl From<BatchError> for TaskError {
    fn from(refusal: BatchError) -> Self {
        refusal.error
    }
}

pub(super) fn internal(error: impl ToString) -> TaskError {
    TaskError::Internal(error.to_string())
}
