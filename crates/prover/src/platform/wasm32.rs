//! WebAssembly, where reading a clock would panic, and where no built-in circuit exists.

use std::time::Duration;

use zeroize::Zeroizing;
use zkpnet_circom::{R1cs, Witness};

/// The blinding then depends only on the random bytes, the key and the witness.
pub(crate) const fn unix_time() -> Duration {
    Duration::ZERO
}

pub(crate) fn stopwatch() -> impl Fn() -> Duration + Sync {
    || Duration::ZERO
}

/// WebAssembly cannot return memory to its host.
pub(crate) const fn make_way_for(_bytes: u64) {}

pub(crate) const fn user_cache() -> Option<zkpnet_witness::CodeCache> {
    None
}

pub(crate) enum BuiltIn {}

impl BuiltIn {
    pub(crate) const fn from_generator(_: &[u8]) -> Option<Self> {
        None
    }

    pub(crate) fn r1cs(&self) -> Option<R1cs> {
        match *self {}
    }

    pub(crate) fn witness(&self, _: &str) -> Result<Witness, BuiltInError> {
        match *self {}
    }

    pub(crate) fn reduced(&self, _: &str) -> Result<Option<Zeroizing<String>>, BuiltInError> {
        match *self {}
    }
}

#[derive(Debug, thiserror::Error)]
pub enum BuiltInError {}

impl BuiltInError {
    pub(crate) fn input(&self) -> Option<&str> {
        match *self {}
    }
}
