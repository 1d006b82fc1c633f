//! Records what clients requested and what they were answered, and checks that this is
//! linearizable: one machine that does one thing at a time could have given the same answers.
//!
//! Each task is an object of its own. A history is linearizable when that of each object is
//! (Herlihy and Wing, 1990), so the search handles only dozens of operations at a time.

mod model;
mod search;
#[cfg(test)]
mod tests;

pub(crate) use model::{Call, Phase, Reply};

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

/// One request of a client.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Operation {
    /// The object of the request: the idempotency key of the submission that created the task.
    pub(crate) object: String,
    pub(crate) client: String,
    pub(crate) call: Call,
    pub(crate) reply: Reply,
    /// When the request was sent, measured from the beginning of the recording.
    pub(crate) invoked: Duration,
    /// When the answer arrived. `None` if no answer says what happened: the request may then take
    /// effect at any later time.
    pub(crate) returned: Option<Duration>,
}

/// A history that several clients write together.
#[derive(Clone)]
pub(crate) struct Recorder {
    began: Instant,
    operations: Arc<Mutex<Vec<Operation>>>,
}

impl Recorder {
    pub(crate) fn new() -> Self {
        Self { began: Instant::now(), operations: Arc::default() }
    }

    /// Records a request that was sent at `invoked`, and whose reply, if there is one, has just
    /// arrived. Ignores a look without an answer, and a request that was certainly refused.
    pub(crate) fn note(
        &self,
        client: &str,
        object: &str,
        call: Call,
        reply: Reply,
        invoked: Instant,
    ) {
        if reply == Reply::Refused || (call == Call::Look && reply == Reply::Unknown) {
            return;
        }
        let returned = (reply != Reply::Unknown).then(|| self.began.elapsed());
        self.operations.lock().unwrap().push(Operation {
            object: object.to_owned(),
            client: client.to_owned(),
            call,
            reply,
            invoked: invoked - self.began,
            returned,
        });
    }

    /// Forgets all but the first operations, as a restored backup does.
    pub(crate) fn truncate(&self, count: usize) {
        self.operations.lock().unwrap().truncate(count);
    }

    pub(crate) fn operations(&self) -> Vec<Operation> {
        self.operations.lock().unwrap().clone()
    }
}

/// Searches for a valid order of the operations on each object. Returns the number of objects.
///
/// # Errors
///
/// The objects without a valid order, with their operations in the order in which they were sent.
pub(crate) fn check(operations: &[Operation]) -> Result<usize, String> {
    let mut objects: BTreeMap<&str, Vec<&Operation>> = BTreeMap::new();
    for operation in operations {
        objects.entry(&operation.object).or_default().push(operation);
    }
    let mut wrong = String::new();
    for (object, operations) in &mut objects {
        operations.sort_by_key(|operation| operation.invoked);
        // A client may repeat a submission in vain for seconds. The first one without an answer can
        // take effect whenever a later one could, and only one of them creates the task.
        let mut is_in_doubt = false;
        operations.retain(|operation| {
            let is_unanswered = operation.call == Call::Submit && operation.returned.is_none();
            !(is_unanswered && std::mem::replace(&mut is_in_doubt, true))
        });
        if !search::is_linearizable(operations) {
            let _ = writeln!(wrong, "no order explains what was seen of {object}:");
            for operation in operations {
                let _ = writeln!(wrong, "  {}", line(operation));
            }
        }
    }
    if wrong.is_empty() { Ok(objects.len()) } else { Err(wrong) }
}

fn line(operation: &Operation) -> String {
    let returned = operation
        .returned
        .map_or("          …".to_owned(), |at| format!("{:>10.4}s", at.as_secs_f64()));
    let invoked = operation.invoked.as_secs_f64();
    format!(
        "{invoked:>10.4}s {returned} {:<12} {:?} -> {:?}",
        operation.client, operation.call, operation.reply
    )
}
