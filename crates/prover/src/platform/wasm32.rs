//! WebAssembly, where reading a clock would panic.

use std::time::Duration;

use zkpnet_circom::{Witness, ZkeyHeader};
use zkpnet_groth16_core::{Job, PhaseTimes, Proof, Prover};

use crate::files::LoadError;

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

/// There is no thread that could make tables.
pub(crate) struct KeyBudget;

impl KeyBudget {
    pub(crate) const fn new(_budget: u64) -> Self {
        Self
    }

    pub(crate) const fn add(&self, _: &Prover) {}

    pub(crate) fn make_way_for(&self, _: impl FnOnce() -> u64) {}

    pub(crate) const fn evict(&self) -> bool {
        false
    }

    pub(crate) const fn begin_proof(&self, _: &Prover) -> &Self {
        self
    }
}

/// There is no driver, so the CPU makes every proof.
#[derive(Clone, Debug, Default)]
pub(crate) struct Devices {}
pub(crate) struct Offload;
#[non_exhaustive]
pub struct Fallback;

impl Devices {
    pub(crate) fn load<T>(
        &self,
        _: &ZkeyHeader,
        load: impl FnOnce() -> Result<T, LoadError>,
    ) -> Result<(T, Offload), LoadError> {
        Ok((load()?, Offload))
    }
}

impl Offload {
    pub(crate) const fn may_use_gpu(&self) -> bool {
        false
    }

    pub(crate) fn prove<R>(
        &self,
        _: &Prover,
        _: &Witness,
        _: Job<'_>,
        _: impl FnOnce() -> R,
    ) -> Result<(Proof, PhaseTimes), Fallback> {
        Err(Fallback)
    }

    pub(crate) fn take_over<T, E>(
        &self,
        _: Fallback,
        job: Job<'_>,
        prove: impl FnOnce(Job<'_>) -> Result<T, E>,
    ) -> Result<T, E> {
        prove(job)
    }
}
