//! Lets a write say that it only waits from here on. It then ends if its client leaves.
//!
//! A read always ends with its client. A write never does: it may be between two of its steps.

use std::rc::Rc;

/// The connection of a request.
pub(super) trait Disconnect {
    /// Ends the request in progress as soon as its client is known to have left.
    fn end_with_client(&self);
}

tokio::task_local! {
    /// The connection of the request whose handler runs.
    pub(super) static CONNECTION: Rc<dyn Disconnect>;
}

/// The handler that calls this may be dropped at any later `await`.
pub fn end_with_client() {
    // Requests in some tests have no connection.
    let _ = CONNECTION.try_with(|connection| connection.end_with_client());
}
