//! What the contributions to both phases have in common.

use super::{BeaconArgs, ContributeArgs, Files};
use crate::console::say;
use anyhow::Context as _;
use rustix::process::{Resource, Rlimit, setrlimit};
use zkpnet_circom::Beacon;
use zkpnet_groth16::circom::Contribution;
use zkpnet_groth16::circom::steps::{Contributor, Secret};

impl ContributeArgs {
    pub(super) fn with<T>(
        &self,
        work: impl FnOnce(&Files, Contributor<'_>) -> anyhow::Result<T>,
    ) -> anyhow::Result<T> {
        forbid_core_dumps().context("cannot keep the secret out of core dumps")?;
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

fn forbid_core_dumps() -> rustix::io::Result<()> {
    // A system that pipes core dumps to a program ignores the limit. This also keeps the user's
    // other processes from reading the memory.
    #[cfg(target_os = "linux")]
    rustix::process::set_dumpable_behavior(rustix::process::DumpableBehavior::NotDumpable)?;
    setrlimit(Resource::Core, Rlimit { current: Some(0), maximum: Some(0) })
}

pub(super) fn say_beacon(contribution: &Contribution) {
    if let Some(Beacon { value, iterations_log }) = &contribution.beacon {
        say("INFO", &format!("Beacon generator: {}", hex::encode(value)));
        say("INFO", &format!("Beacon iterations Exp: {iterations_log}"));
    }
}
