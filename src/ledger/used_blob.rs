//! Names a blob by one of its users, for lists and messages about blobs that are lacking.

use crate::{BlobId, CircuitId, Digest, Ledger, TaskId};
use std::fmt;

/// How many blobs one message names.
const NAMED_MAX: usize = 5;

/// A blob with one of its users.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UsedBlob {
    pub id: BlobId,
    pub circuit: CircuitId,
    /// The task whose input it is. `None` for a file or key of the circuit.
    pub task: Option<TaskId>,
}

impl UsedBlob {
    /// Those of the blobs that the ledger's circuits and open tasks name.
    pub fn among(ledger: &Ledger, is_asked: impl Fn(Digest) -> bool) -> Vec<Self> {
        let users = ledger.users_of_blobs(is_asked).into_iter();
        users.map(|(id, (circuit, task))| Self { id, circuit, task }).collect()
    }

    /// The blobs whose loss was accepted. Those of circuits come first, since they still matter.
    pub fn lost(ledger: &Ledger) -> Vec<Self> {
        let mut lost: Vec<Self> = ledger
            .lost_blobs()
            .map(|lost| Self { id: lost.id, circuit: lost.circuit.clone(), task: lost.task })
            .collect();
        lost.sort_by_key(|blob| blob.task);
        lost
    }

    /// Names the first few, and counts the rest.
    pub fn in_words(blobs: &[Self]) -> String {
        let named: Vec<String> = blobs.iter().take(NAMED_MAX).map(Self::to_string).collect();
        match blobs.len() - named.len() {
            0 => named.join(", "),
            more => format!("{}, and {more} more", named.join(", ")),
        }
    }
}

impl fmt::Display for UsedBlob {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let digest = self.id.digest;
        let circuit = &self.circuit;
        match self.task {
            Some(task) => write!(f, "the input {digest} of task {task} ({circuit})"),
            None => write!(f, "the file {digest} of {circuit}"),
        }
    }
}
