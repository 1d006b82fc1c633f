//! Returns a circuit to a kept version. The request names that version, so repeating it changes
//! nothing.

use super::history::{HistoryEntry, Obstacle};
use super::{CircuitError, CircuitService};
use crate::coordinator::files::BucketLink;
use crate::coordinator::raft_node::Consistency;
use zkpnet_ledger::{
    BlobId, Circuit, CircuitId, Command, Digest, KeptVersion, Ledger, Rollback, VersionName,
};
use zkpnet_store::Pin;

pub struct GoBack {
    pub circuit: CircuitId,
    pub to: VersionName,
    /// The version that the caller takes for the current one.
    pub from: Option<VersionName>,
    /// Whether the caller accepts a development key.
    pub dev_key: bool,
}

impl CircuitService {
    /// # Errors
    /// Says why the circuit cannot go back to that version.
    pub async fn roll_back(&self, request: &GoBack) -> Result<(), CircuitError> {
        self.require_leader().await?;
        let judged =
            self.raft.query(|ledger| self.judge(ledger, request), Consistency::Linearizable);
        let judged = judged.await.map_err(|error| CircuitError::TryAgain(error.to_string()))?;
        let Some((rollback, kept)) = judged.value? else { return Ok(()) };
        self.require_worker_for(&kept.circuit)?;
        let _pins = self.require_files(kept.digests().collect()).await?;
        let circuit = &request.circuit;
        let command = Command::RollBack(Box::new(Rollback { at: self.raft.now(), ..rollback }));
        let changed = || {
            let name = circuit.name();
            format!("{name} or one of the two keys has changed meanwhile; read its history again")
        };
        self.propose_or(command, circuit, changed).await?;
        tracing::info!(%circuit, version = %request.to, "a circuit went back to a kept version");
        Ok(())
    }

    /// A file that is gone must not stop a circuit that works. A bucket has them all, and a
    /// download from it could outlast the request.
    pub(super) async fn require_files(&self, files: Vec<Digest>) -> Result<Vec<Pin>, CircuitError> {
        let peers = self.blobs.peers();
        let mut pins = Vec::new();
        if !peers.bucket().is_some_and(BucketLink::is_relied_on) {
            for file in files {
                pins.push(peers.obtain(BlobId::file(file)).await?);
            }
        }
        Ok(pins)
    }

    /// The command and its version. `None` if the circuit has that version already.
    fn judge(
        &self,
        ledger: &Ledger,
        GoBack { circuit, to, from, dev_key }: &GoBack,
    ) -> Result<Option<(Rollback, KeptVersion)>, CircuitError> {
        let unknown = || CircuitError::Unknown(circuit.clone());
        let current = ledger.current_revision(circuit).ok_or_else(unknown)?.version;
        if current == *to {
            return Ok(None);
        }
        let name = circuit.name();
        let refused = |reason: &dyn std::fmt::Display| {
            CircuitError::Conflict(format!("{name} cannot go back to version {to}: {reason}"))
        };
        if from.is_some_and(|from| from != current) {
            return Err(refused(&format_args!("it has got version {current} meanwhile")));
        }
        let target = ledger.earlier_revision(circuit, *to);
        let target = target.ok_or_else(|| refused(&"its history has no such version"))?;
        let HistoryEntry { obstacle, needs_dev_key, .. } = self.history_entry(ledger, target);
        let kept = match (obstacle, target.kept()) {
            (None, Some(kept)) => kept,
            (Some(Obstacle::Refused), Some(kept)) => {
                let reason = format!("version {to} has the origin `{}`", kept.key.key_origin);
                return Err(CircuitError::KeyNotAccepted(reason));
            }
            _ => return Err(refused(&obstacle.unwrap_or(Obstacle::Deleted))),
        };
        if needs_dev_key && !dev_key {
            return Err(refused(
                &"it has a development key, with which proofs can be forged; `--dev-key` \
                  (`dev_key`) accepts that",
            ));
        }
        let rollback = Rollback {
            circuit: circuit.clone(),
            from: current,
            from_key: ledger.circuit(circuit).map(Circuit::label),
            to: *to,
            to_key: kept.key.label(),
            at: ledger.now(),
        };
        Ok(Some((rollback, kept.clone())))
    }
}
