//! Reads and checks the proving keys of snarkjs.

pub mod check;
pub mod coefficients;
pub(crate) mod from_arkworks;
mod reduction;
mod small_multiples;
pub mod verifying_key;
pub mod weak_keys;

/// Which checks of a key's points are still to be done.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[expect(clippy::exhaustive_enums)]
pub enum PointChecks {
    /// All. For keys that others made.
    Full,
    /// Only those of the verifying key. For keys that were checked before, and have not changed
    /// since. With other keys, proofs may be false, and are then withheld.
    AlreadyDone,
}

/// What happens to keys with which anyone can forge proofs, because their secrets are public.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[expect(clippy::exhaustive_enums)]
pub enum TestKeys {
    /// They are refused.
    Refuse,
    /// They are admitted. Keys with other faults are still refused.
    Allow,
}
