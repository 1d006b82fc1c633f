//! Checks the key that a circuit has again, and gives it the origin that it earns.

use super::additions::{Job, NewKey, Request, Step};
use super::inspected::{report_of, require_memory_to_check};
use super::views::key_bytes;
use super::{CircuitError, CircuitService, UserCircuitView, paths};
use std::time::Duration;
use zkpnet_ledger::{
    CheckedKey, Circuit, CircuitId, Command, Digest, FileRef, KeyChange, UserCircuit,
};
use zkpnet_proof::{KeyOrigin, circom};
use zkpnet_store::Pin;

impl CircuitService {
    /// Returns the progress if the check takes longer than `wait`. Tasks continue meanwhile.
    pub(crate) async fn check_again(
        &self,
        id: CircuitId,
        ptau: Option<Digest>,
        wait: Duration,
    ) -> Result<Step<UserCircuitView>, CircuitError> {
        self.require_leader().await?;
        let zkey = self.with_zkey(&id)?.1.proving_key;
        self.follow(Request::Check(NewKey { id, replaces: None, zkey, ptau }), wait).await
    }

    fn with_zkey(&self, id: &CircuitId) -> Result<(UserCircuit, Circuit), CircuitError> {
        let no_key = || CircuitError::Conflict(format!("circuit {} has no .zkey", id.name()));
        match self.find(id) {
            Some(view) => Ok((view.circuit, view.key.ok_or_else(no_key)?)),
            None if id.conventions().has_files => Err(CircuitError::Unknown(id.clone())),
            None => Err(no_key()),
        }
    }

    pub(super) async fn prepare_check(
        &self,
        NewKey { id, ptau, .. }: &NewKey,
        job: &Job,
    ) -> Result<(Command, Vec<Pin>), CircuitError> {
        let (circuit, key) = self.with_zkey(id)?;
        let has_origin = |origin: KeyOrigin| &*key.key_origin == origin.as_str();
        if ptau.is_none() && has_origin(KeyOrigin::Ceremony) {
            let reason = "is missing: the origin `ceremony` rests on it".to_owned();
            return Err(CircuitError::Invalid { field: "ptau", reason });
        }
        let zkey = FileRef { digest: key.proving_key, bytes: key_bytes(&circuit) };
        let uploaded = [("ptau", *ptau)];
        let stored = [circuit.constraints, zkey];
        let ptau = ptau.map(|ptau| self.files.path(&ptau));
        let checked = self.checked(id, &uploaded, &stored, job, move |files, progress, stop| {
            let sources = paths(files, &circuit, Some(zkey.digest)).0;
            let path = files.path(&zkey.digest);
            require_memory_to_check(&path)?;
            Ok(circom::recheck(&sources, &path, ptau.as_deref(), progress, stop)?)
        });
        let (trust, pins) = checked.await?;
        let mut origin = trust.origin;
        let mut report = report_of(&trust);
        let earlier = self.raft.with_ledger(|ledger| ledger.key_report(&key).cloned());
        // The key has passed this check with another file, so the fault is in this one.
        if !trust.has_repeated_secret
            && let (Some(reason), Some(_)) = (trust.remark, &earlier)
            && has_origin(KeyOrigin::Ceremony)
        {
            return Err(CircuitError::Invalid { field: "ptau", reason });
        }
        // Only a verified ceremony refutes what is known against a key.
        if origin == KeyOrigin::Imported {
            report.remark = report.remark.or_else(|| earlier?.remark);
            origin = if has_origin(KeyOrigin::Dev) { KeyOrigin::Dev } else { origin };
        }
        let change =
            KeyChange::Relabel(Box::new(Circuit { key_origin: origin.as_str().into(), ..key }));
        Ok((Command::CheckedKey(Box::new(CheckedKey { change, report })), pins))
    }
}
