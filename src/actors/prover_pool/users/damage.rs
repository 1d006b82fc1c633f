//! Checks a circuit's files against their digests before the circuit or an input is blamed. A file
//! was checked when it arrived, but the disk may have damaged it since.

use super::{Files, UserCircuits, files_of};
use crate::common::lock;
use crate::ledger::{Digest, FailureCause, FailureKind};
use crate::proof::files::sha256;
use crate::proof::{Digest32, UserInput};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, Weak};

#[derive(Default)]
pub(super) struct Checks {
    /// The loaded circuits whose files were found intact. Hashing a large key takes seconds, which
    /// not every wrong input should cost.
    intact: Mutex<Vec<Weak<Files>>>,
    /// Counts the times that damage was found.
    repairs: AtomicU64,
}

impl UserCircuits {
    /// Runs `prove`. If that blames the input or the circuit while a file is damaged, the file is
    /// deleted, and `prove` runs once more to fetch it again. Blocks.
    pub(in super::super) fn with_intact_files<T>(
        &self,
        circuit: &UserInput,
        key: Digest,
        prove: impl Fn() -> Result<T, FailureCause>,
    ) -> Result<T, FailureCause> {
        for _ in 0..2 {
            let repairs = self.checks.repairs.load(Ordering::SeqCst);
            let verdict = match prove() {
                Err(cause) if cause.kind.is_verdict() => cause,
                other => return other,
            };
            let damaged = self.damaged_files(circuit, key);
            if !damaged.is_empty() {
                self.repair(&damaged)?;
            }
            // Another proof may have replaced a file that this one used.
            if self.checks.repairs.load(Ordering::SeqCst) == repairs {
                return Err(verdict);
            }
        }
        let reason = "the files of circuits are damaged on this worker again and again";
        Err(FailureCause::new(FailureKind::KeyUnavailable, reason))
    }

    fn damaged_files(&self, circuit: &UserInput, key: Digest) -> Vec<Digest32> {
        let loaded = self.get(circuit, key).map(|loaded| Arc::downgrade(&loaded.files));
        let is_it = |known: &Weak<Files>| loaded.as_ref().is_some_and(|files| files.ptr_eq(known));
        if lock(&self.checks.intact).iter().any(is_it) {
            return Vec::new();
        }
        let is_damaged = |digest: &Digest32| {
            let found = self.files.file(digest).ok().and_then(|file| sha256(file).ok());
            found != Some(*digest)
        };
        let files = files_of(circuit, key).into_iter().flatten();
        let damaged: Vec<Digest32> = files.filter(is_damaged).collect();
        if damaged.is_empty() {
            let mut intact = lock(&self.checks.intact);
            intact.retain(|files| files.strong_count() > 0);
            intact.extend(loaded);
        }
        damaged
    }

    /// Unloads the circuits that were read from these files, and deletes the files.
    fn repair(&self, damaged: &[Digest32]) -> Result<(), FailureCause> {
        let _none_is_being_loaded = lock(&self.loading);
        let is_affected = |files: &Files| files.iter().flatten().any(|it| damaged.contains(it));
        lock(&self.loaded).retain(|circuit| !is_affected(&circuit.files));
        for file in damaged {
            tracing::error!(%file, "a stored file of a circuit is damaged");
        }
        if self.files_bytes_max.is_none() {
            // The folder is a coordinator's, so there is nowhere to fetch a better copy from.
            let reason = "a file of the circuit is damaged on the coordinator's disk";
            return Err(FailureCause::new(FailureKind::FileUnavailable, reason));
        }
        self.checks.repairs.fetch_add(1, Ordering::SeqCst);
        for file in damaged {
            // If this fails, the next check finds the same damage.
            let _ = std::fs::remove_file(self.files.path(file));
        }
        Ok(())
    }
}
