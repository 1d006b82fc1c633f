//! What the contributions to both phases have in common.

use super::{BeaconArgs, ContributeArgs, entropy};
use crate::console::Console;
use crate::location::Input;
use crate::printable;
use anyhow::{anyhow, ensure};
use zkpnet_circom::Beacon;
use zkpnet_groth16::circom::Contribution;
use zkpnet_groth16::circom::steps::{Contributor, Secret, Tip, UnlockedMemory};
use zkpnet_prover::environment::{ALLOW_UNLOCKED_MEMORY, is_set};

/// Who contributes, and on which terms.
#[derive(Clone, Copy)]
pub(crate) struct Participant<'a> {
    pub(crate) by: Contributor<'a>,
    pub(crate) unlocked: UnlockedMemory,
}

/// The part of a contribution that needs the secret.
pub(crate) type Work<'a, T> = Box<dyn FnOnce(Participant<'_>) -> anyhow::Result<T> + 'a>;

impl<'a> Participant<'a> {
    pub(crate) const fn beacon(name: Option<&'a str>, beacon: &'a Beacon) -> Self {
        let by = Contributor { name, secret: Secret::Beacon(beacon) };
        Self { by, unlocked: UnlockedMemory::Refuse }
    }
}

/// Fails if memory cannot be locked, unless the option or the environment accepts that. A
/// contribution would fail too, but only after the prompt and the check of its file.
pub(crate) fn check_memory_lock(is_optional: bool) -> anyhow::Result<UnlockedMemory> {
    let is_optional = is_optional || is_set(ALLOW_UNLOCKED_MEMORY);
    let unlocked = if is_optional { UnlockedMemory::Allow } else { UnlockedMemory::Refuse };
    unlocked.check().map(|()| unlocked).map_err(|error| {
        anyhow!("{error}; run `ulimit -l 1024`, or turn off swap and set {ALLOW_UNLOCKED_MEMORY}=1")
    })
}

#[derive(Debug, clap::Args)]
pub(crate) struct SecretArgs {
    /// Text to mix with the operating system's randomness, which is always used. Other users may
    /// see it, so better leave this out, and type or pipe the text
    #[arg(long, short, value_name = "TEXT")]
    entropy: Option<std::ffi::OsString>,
    /// Go on if the secret cannot be kept out of swap [env: ZKPNET_ALLOW_UNLOCKED_MEMORY=1]
    #[arg(long)]
    allow_unlocked_memory: bool,
}

impl ContributeArgs {
    pub(super) fn with<T>(
        &self,
        console: &Console,
        work: impl FnOnce(Participant<'_>) -> anyhow::Result<T>,
    ) -> anyhow::Result<T> {
        self.secret.with(self.name.as_deref(), console, work)
    }
}

impl SecretArgs {
    pub(super) fn with<T>(
        &self,
        name: Option<&str>,
        console: &Console,
        work: impl FnOnce(Participant<'_>) -> anyhow::Result<T>,
    ) -> anyhow::Result<T> {
        // Only commands do this. It cannot be undone, and also keeps debuggers and profilers away.
        crate::system::keep_secrets_out_of_dumps()?;
        let unlocked = check_memory_lock(self.allow_unlocked_memory)?;
        let given = self.entropy.as_ref().map(|text| text.as_encoded_bytes().to_vec().into());
        let entropy = given.map_or_else(|| entropy::read(console), Ok)?;
        let by = Contributor { name, secret: Secret::Random(&entropy) };
        work(Participant { by, unlocked })
    }
}

/// Shows the contribution that the next one builds on. A stale file would drop a participant.
pub(super) fn build_on(
    old: &Input,
    tip: Option<Tip>,
    expected: Option<&[u8]>,
    console: &Console,
) -> anyhow::Result<()> {
    match &tip {
        Some(Tip { number, name, hash, .. }) => {
            let name = printable(name.as_deref().unwrap_or_default());
            console.say_hash(format!("Builds on #{number} {name}").trim_end(), hash);
        }
        None => console.say("INFO", &format!("{old} has no contribution yet.")),
    }
    require_expected(old, tip.as_ref(), expected)
}

pub(super) fn require_expected(
    old: &Input,
    tip: Option<&Tip>,
    expected: Option<&[u8]>,
) -> anyhow::Result<()> {
    let is_expected = |start| tip.is_some_and(|tip| tip.hash.starts_with(start));
    ensure!(
        expected.is_none_or(is_expected),
        "the last contribution to {old} is not the one that --expect names; get the latest file"
    );
    Ok(())
}

impl BeaconArgs {
    pub(super) fn with<T>(&self, work: impl FnOnce(Participant<'_>) -> T) -> T {
        let beacon = Beacon { value: self.hash.to_vec(), iterations_log: self.exponent };
        work(Participant::beacon(self.name.as_deref(), &beacon))
    }
}

pub(super) fn say_beacon(contribution: &Contribution, console: &Console) {
    if let Some(Beacon { value, iterations_log }) = &contribution.beacon {
        console.say("INFO", &format!("Beacon generator: {}", hex::encode(value)));
        console.say("INFO", &format!("Beacon iterations Exp: {iterations_log}"));
    }
}
