//! Blobs that are gone from every coordinator. Only an operator declares that, because a copy may
//! be on a disk that comes back.

use super::blob_records::{BlobKey, BlobRecord, LostBlob};
use super::digest::Digest;
use super::ids::{CircuitId, TaskId};
use super::outcome::{Effects, Rejection};
use super::record::{Circuit, Gone, KeptVersion, Policy, UserCircuit};
use super::state::Ledger;
use super::task::{FailureCause, FailureKind, FailureReason, Task};
use std::collections::BTreeSet;

/// How many lost inputs stay in the list. The oldest are dropped.
const LOST_INPUTS_MAX: usize = 10_000;

impl Ledger {
    /// Fails the open tasks that need one of the blobs, up to [`Policy::SWEEP_MAX`] of them. A blob
    /// is listed as lost when its last task has failed. The proposer repeats the command until
    /// then.
    pub(super) fn accept_loss(&mut self, blobs: &[Digest], effects: &mut Effects) {
        let blobs: BTreeSet<Digest> = blobs.iter().copied().collect();
        let is_incomplete = |kept: &KeptVersion| kept.digests().any(|file| blobs.contains(&file));
        self.give_up_kept(&is_incomplete, Gone::Lost, effects);
        let users = self.users_of_blobs(|digest| blobs.contains(&digest));
        let affected: Vec<_> = self.tasks_needing(&blobs).take(Policy::SWEEP_MAX).collect();
        for (id, digest) in affected {
            let is_input = self.input_blob(id) == Some(digest);
            let what = if is_input { "the task's input" } else { "a file of the task's circuit" };
            let message = format!("{what} is lost on all coordinators (digest {digest})");
            let cause = FailureCause::new(FailureKind::FileUnavailable, &message);
            self.revoke_lease(id, effects);
            self.fail_task(id, FailureReason::Permanent(cause), effects);
        }
        let needed: BTreeSet<Digest> = self.tasks_needing(&blobs).map(|(_, task)| task).collect();
        for (id, (circuit, task)) in users {
            if !needed.contains(&id.digest) && !self.blobs.is_lost(id.digest) {
                let lost = LostBlob { id, at: self.meta.now, circuit, task };
                self.put_blob(BlobRecord::Lost(lost), effects);
            }
        }
        let inputs = self.blobs.lost().filter(|lost| lost.task.is_some());
        let mut inputs: Vec<_> = inputs.map(|lost| (lost.at, lost.id.digest)).collect();
        inputs.sort();
        for (_, digest) in inputs.iter().rev().skip(LOST_INPUTS_MAX) {
            self.drop_blob(BlobKey::Lost(*digest), effects);
        }
    }

    /// The open tasks that cannot be proved without one of these blobs, each with the first such
    /// blob.
    pub fn tasks_needing(
        &self,
        blobs: &BTreeSet<Digest>,
    ) -> impl Iterator<Item = (TaskId, Digest)> {
        let needs = move |task: &Task| {
            let of_circuit = digests(self.circuit_of(task), self.key_of(task));
            let mut all = self.input_blob(task.id).into_iter().chain(of_circuit);
            Some((task.id, all.find(|digest| blobs.contains(digest))?))
        };
        self.tasks.values().filter(|task| task.is_open()).filter_map(move |task| needs(task))
    }

    /// The blobs whose loss was accepted.
    pub fn lost_blobs(&self) -> impl Iterator<Item = &LostBlob> {
        self.blobs.lost()
    }

    /// Rejects new tasks for a circuit that has lost a file or its key.
    ///
    /// # Errors
    /// Names the blob.
    pub fn check_not_lost(&self, id: &CircuitId) -> Result<(), Rejection> {
        if self.blobs.lost().next().is_none() {
            return Ok(());
        }
        let mut all = digests(self.user_circuits.get(id), self.circuits.get(id));
        all.find(|digest| self.blobs.is_lost(*digest))
            .map_or(Ok(()), |digest| Err(Rejection::BlobLost(digest)))
    }
}

fn digests(circuit: Option<&UserCircuit>, key: Option<&Circuit>) -> impl Iterator<Item = Digest> {
    let files = circuit.into_iter().flat_map(UserCircuit::files).map(|file| file.digest);
    files.chain(key.map(|key| key.proving_key))
}
