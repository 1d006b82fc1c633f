//! Failpoints: deliberate defects that the tests must detect. They prove that the tests can fail.
//!
//! This crate is internal to the zkpnet service. To make proofs, use the crate `zkpnet-prover` or
//! the service's HTTP API.
//!
//! Failpoints exist only with debug assertions, so tests need no build of their own. Such a
//! build behaves normally until the variable `PLANTED_BUG` names a defect. In a release build,
//! `is_failpoint_enabled` is a constant `false`, so the compiler removes the branch.
//! `scripts/planted.sh` lists the test that must fail for each defect.

/// A defect that a service like this one could have.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Failpoint {
    /// Entries are acknowledged before they are on disk.
    AcknowledgeBeforeDisk,
    /// A worker's report is accepted although its lease has passed to another attempt.
    NoAttemptFence,
    /// A leased task is also assigned to a second worker.
    DoubleLease,
    /// A read is answered from the local copy, even if this node is not the leader.
    StaleRead,
    /// A proof is discarded if it cannot be delivered at once.
    LostResult,
    /// A new leader does not know the idempotency keys that earlier leaders have answered.
    ForgottenKey,
    /// A worker delivers a proof without verifying it.
    UncheckedProof,
    /// A task is acknowledged before a majority has its large input.
    AcknowledgeBeforeReplication,
}

/// Whether this process must behave with the defect.
#[cfg(debug_assertions)]
#[must_use]
pub fn is_failpoint_enabled(failpoint: Failpoint) -> bool {
    static CHOSEN: std::sync::OnceLock<Option<Failpoint>> = std::sync::OnceLock::new();
    let chosen = CHOSEN.get_or_init(|| {
        Some(match std::env::var("PLANTED_BUG").ok()?.as_str() {
            "acknowledge-before-disk" => Failpoint::AcknowledgeBeforeDisk,
            "no-attempt-fence" => Failpoint::NoAttemptFence,
            "double-lease" => Failpoint::DoubleLease,
            "stale-read" => Failpoint::StaleRead,
            "lost-result" => Failpoint::LostResult,
            "forgotten-key" => Failpoint::ForgottenKey,
            "unchecked-proof" => Failpoint::UncheckedProof,
            "acknowledge-before-replication" => Failpoint::AcknowledgeBeforeReplication,
            _ => return None,
        })
    });
    *chosen == Some(failpoint)
}

/// Always `false`, because this build has no failpoints.
#[cfg(not(debug_assertions))]
#[must_use]
pub const fn is_failpoint_enabled(_: Failpoint) -> bool {
    false
}

/// Whether the term has changed since the last call. For [`Failpoint::ForgottenKey`].
#[must_use]
pub fn is_another_term(term: u64) -> bool {
    static LATEST: std::sync::atomic::AtomicU64 = std::sync::atomic::AtomicU64::new(0);
    LATEST.swap(term, std::sync::atomic::Ordering::SeqCst) != term
}
