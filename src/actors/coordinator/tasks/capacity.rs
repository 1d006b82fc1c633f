//! What the tasks of one request need from the ledger's limits.

use super::{TaskError, rejection_error};
use zkpnet_ledger::{LimitedResource, NewTask, Rejection};

/// Each idempotency key begins a group of tasks, which is repeated as a whole.
pub(super) fn groups(all: &[NewTask]) -> impl Iterator<Item = &[NewTask]> {
    all.chunk_by(|_, next| next.idempotency_key.is_none())
}

/// The room that the new tasks of a request need.
#[derive(Clone, Copy)]
pub(super) struct Capacity {
    pub(super) tasks: u64,
    pub(super) input_bytes: u64,
}

impl Capacity {
    /// No wait helps a request that alone exceeds a limit. A limit of zero only pauses a tenant.
    pub(super) fn error(self, rejection: Rejection) -> TaskError {
        use LimitedResource::{
            OpenInputBytes, OpenTasks, TenantBytes, TenantInputBytes, TenantTasks,
        };
        let (field, needed, limit, what) = match rejection {
            Rejection::LimitReached { what: what @ (OpenTasks | TenantTasks), limit } => {
                ("tasks", self.tasks, limit, what)
            }
            Rejection::LimitReached {
                what: what @ (OpenInputBytes | TenantBytes | TenantInputBytes),
                limit,
            } => ("inputs", self.input_bytes, limit, what),
            _ => return rejection_error(rejection),
        };
        if !(1..needed).contains(&limit) {
            return rejection_error(rejection);
        }
        let reason =
            format!("this request alone needs {needed}, and {what} may be at most {limit}");
        TaskError::Invalid { field: field.to_owned(), reason }
    }
}
