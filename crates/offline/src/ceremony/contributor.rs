//! What the contributions to both phases have in common.

use super::{BeaconArgs, ContributeArgs, Files};
use crate::console::say;
use anyhow::Context as _;
use zkpnet_circom::Beacon;
use zkpnet_groth16::circom::Contribution;
use zkpnet_groth16::circom::steps::{Contributor, Secret};
use zkpnet_system::forbid_core_dumps;

impl ContributeArgs {
    pub(super) fn with<T>(
        &self,
        work: impl FnOnce(&Files, Contributor<'_>) -> anyhow::Result<T>,
    ) -> anyhow::Result<T> {
        // This cannot be undone, and would also keep debuggers and profilers from a host.
        if !crate::host::exists() {
            forbid_core_dumps().context("cannot keep the secret out of core dumps")?;
        }
        let entropy = self.entropy.as_deref().unwrap_or_default().as_encoded_bytes();
        work(
            &self.files,
            Contributor { name: self.name.as_deref(), secret: Secret::Random(entropy) },
        )
    }
}

impl BeaconArgs {
    pub(super) fn with<T>(&self, work: impl FnOnce(&Files, Contributor<'_>) -> T) -> T {
        let beacon = Beacon { value: self.hash.to_vec(), iterations_log: self.exponent };
        work(
            &self.files,
            Contributor { name: self.name.as_deref(), secret: Secret::Beacon(&beacon) },
        )
    }
}

pub(super) fn say_beacon(contribution: &Contribution) {
    if let Some(Beacon { value, iterations_log }) = &contribution.beacon {
        say("INFO", &format!("Beacon generator: {}", hex::encode(value)));
        say("INFO", &format!("Beacon iterations Exp: {iterations_log}"));
    }
}
