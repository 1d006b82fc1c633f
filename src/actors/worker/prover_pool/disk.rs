//! The prover's blobs. Each is checked against its digest before it is loaded. One that is missing
//! or damaged is fetched from a [`KeySource`].
//!
//! On a worker the store is a cache. With `zkpnet dev` it is the coordinator's store, and the
//! prover deletes nothing.

use super::cache::Pinned;
use super::resources::Ticket;
use super::steps::{self, Step};
use std::io::ErrorKind;
use std::sync::Arc;
use zeroize::Zeroizing;
use zkpnet_ledger::{BlobId, BlobKind, Digest, FailureCause, FailureKind};
use zkpnet_proof::{CircuitSpec, ProvingKey};
use zkpnet_sealing::InputFile;
use zkpnet_store::{FileError, Holding, Pin, Store};

/// Supplies keys and files that the store does not have.
pub trait KeySource: Send + Sync + 'static {
    /// Fetches a blob into the store, or the rest of it. Blocks.
    fn fetch(&self, id: BlobId, store: &Store) -> Result<(), FetchError>;

    /// Fetches a key in bellman's format into memory. Nothing in it is trusted. Blocks.
    fn fetch_without_disk(&self, key: Digest) -> Result<Vec<u8>, FetchError>;
}

/// Why a blob was not fetched.
#[derive(Debug, thiserror::Error)]
pub enum FetchError {
    /// It cannot be had, or its content is wrong.
    #[error("{0}")]
    Source(String),
    /// A coordinator that may have it is down or busy.
    #[error("{0}")]
    Unreachable(String),
    /// This node's disk is full.
    #[error("{0}")]
    NoSpace(String),
    /// This node's disk fails for another reason.
    #[error("{0}")]
    Disk(String),
}

impl From<FileError> for FetchError {
    fn from(error: FileError) -> Self {
        let kind = match &error {
            FileError::NoSpace { .. } => Self::NoSpace,
            FileError::Io { source, .. } => match source.kind() {
                ErrorKind::StorageFull | ErrorKind::QuotaExceeded => Self::NoSpace,
                _ => Self::Disk,
            },
            _ => Self::Source,
        };
        kind(error.to_string())
    }
}

/// A task's input in a file. A worker deletes the file when this is dropped.
pub(super) struct LargeInput {
    file: InputFile,
    pub(super) bytes: u64,
    /// `None` until the file is here, and during the drop.
    pin: Option<Pin>,
    store: Store,
}

impl LargeInput {
    pub(super) fn read(self) -> Result<Zeroizing<Vec<u8>>, FailureCause> {
        let file = self.store.file(self.file.digest()).map_err(no_input)?;
        self.file.read(file, self.bytes).map_err(no_input)
    }
}

impl Drop for LargeInput {
    fn drop(&mut self) {
        drop(self.pin.take());
        // If this fails, the file is evicted when its room is needed.
        let _ = self.store.evict(*self.file.digest());
    }
}

/// This counts as a failed attempt. Otherwise a task whose input is lost would never end.
fn no_input(reason: impl std::fmt::Display) -> FailureCause {
    let reason = format!("the task's input cannot be fetched: {reason}");
    FailureCause::new(FailureKind::FileUnavailable, &reason)
}

/// The lease is returned, and the task waits for a worker that can load the circuit.
pub(super) fn unavailable(reason: impl std::fmt::Display) -> FailureCause {
    FailureCause::new(FailureKind::KeyUnavailable, &reason.to_string())
}

/// A file that was damaged during a load says nothing about its circuit.
pub(super) fn confirm(pins: &[Pin]) -> Result<(), FailureCause> {
    pins.iter().try_for_each(Pin::confirm).map_err(unavailable)
}

pub(super) struct Disk {
    pub(super) store: Store,
    pub(super) source: Option<Arc<dyn KeySource>>,
}

impl Disk {
    /// Checks a blob or fetches it, and pins it. If the disk is full, idle circuits are unloaded so
    /// that their files can be evicted.
    fn provide(&self, id: BlobId, ticket: &Ticket) -> Result<Pin, FetchError> {
        let mut pin = self.store.pin(id.digest);
        let missing = match self.store.open_unless_recent(id) {
            Ok(checked) => return Ok(checked),
            Err(error) => error,
        };
        if let Holding::Here(_) = self.store.holding(id) {
            // It can neither be read nor be set aside.
            return Err(FetchError::Disk(missing.to_string()));
        }
        let source = self.source.as_ref().ok_or_else(|| FetchError::Source(missing.to_string()))?;
        loop {
            match steps::time(Step::Fetching, || source.fetch(id, &self.store)) {
                Ok(()) => {
                    pin.note_sound();
                    tracing::info!(file = %id.digest, "fetched a file");
                    return Ok(pin);
                }
                // Each turn unloads a circuit, so the loop ends.
                Err(FetchError::NoSpace(_)) if id.kind == BlobKind::File && ticket.unpin() => {}
                Err(error) => {
                    // A failure's cause is cut short, and the system's error comes last.
                    tracing::warn!(file = %id.digest, %error, "a file cannot be fetched");
                    return Err(error);
                }
            }
        }
    }

    /// Provides the files of a circuit.
    pub(super) fn files(&self, all: &[Digest], ticket: &Ticket) -> Result<Vec<Pin>, FailureCause> {
        // Fetching one of them must not evict another.
        let _all: Vec<Pin> = all.iter().map(|file| self.store.pin(*file)).collect();
        let provide = |id: BlobId| {
            self.provide(id, ticket).map_err(|error| {
                if self.source.is_some() || self.store.holding(id) != Holding::Damaged {
                    return unavailable(error);
                }
                // There is no better copy to fetch, so the task must end at some time.
                let reason = format!("the file {} is damaged on the coordinator's disk", id.digest);
                FailureCause::new(FailureKind::FileUnavailable, &reason)
            })
        };
        all.iter().map(|file| provide(BlobId::file(*file))).collect()
    }

    /// Keeps files while their circuit is loaded. In a coordinator's store the ledger decides, so
    /// the files of a removed circuit do not stay there.
    pub(super) fn keep(&self, pins: Vec<Pin>) -> Vec<Pinned> {
        let pins = pins.into_iter().filter(|_| self.store.is_cache());
        pins.map(|pin| Pinned { pin, store: self.store.clone() }).collect()
    }

    /// Reads a key in bellman's format. It has no pin if it could not be stored.
    pub(super) fn bellman_key(
        &self,
        circuit: &'static CircuitSpec,
        digest: &Digest,
        ticket: &Ticket,
    ) -> Result<(ProvingKey, Option<Pin>), FailureCause> {
        let id = BlobId::bellman_key(*digest);
        match (self.provide(id, ticket), &self.source) {
            (Ok(pin), _) => {
                Ok((self.store.load_key(circuit, digest).map_err(unavailable)?, Some(pin)))
            }
            // Such a key is small, so the worker can prove without a disk.
            (Err(FetchError::NoSpace(_) | FetchError::Disk(_)), Some(source)) => {
                let sent = steps::time(Step::Fetching, || source.fetch_without_disk(id.digest));
                let sent = sent.map_err(unavailable)?;
                let key = self.store.open_sent_key(digest, &sent).map_err(unavailable)?;
                if key.circuit() != circuit {
                    return Err(unavailable("the key is for another circuit"));
                }
                Ok((key, None))
            }
            (Err(error), _) => Err(unavailable(error)),
        }
    }

    /// Provides the file that an input refers to. `None` if this is the input itself.
    pub(super) fn large_input(
        &self,
        input: &[u8],
        ticket: &Ticket,
    ) -> Result<Option<LargeInput>, FailureCause> {
        let Some(file) = InputFile::referred_to(input) else { return Ok(None) };
        let id = BlobId::file(*file.digest());
        // Dropping it also deletes what a failed transfer has left.
        let mut input = LargeInput { file, bytes: 0, pin: None, store: self.store.clone() };
        let pin = self.provide(id, ticket).map_err(|error| match error {
            // Neither an outage nor this worker's disk may use up the attempts of a task.
            FetchError::Unreachable(_) | FetchError::NoSpace(_) | FetchError::Disk(_)
                if self.source.is_some() =>
            {
                unavailable(error)
            }
            _ => no_input(error),
        })?;
        input.bytes = pin.path().metadata().map_err(no_input)?.len();
        input.pin = Some(pin);
        Ok(Some(input))
    }
}
