//! The consequences of a failed attempt for its task, and how long the task then waits. The
//! back-off is exponential, with a jitter that is the same on every replica.

use super::ids::TaskId;
use super::outcome::Effects;
use super::record::Policy;
use super::state::Ledger;
use super::task::{AttemptEnd, FailureCause, FailureKind, Task};
use super::workers::RESTARTS_FREE;

pub(super) enum Consequence {
    /// The task fails.
    Final,
    /// The attempt is used up. The task is tried again if it has attempts left.
    UsesUpAttempt,
    /// The attempt does not count, and the task is tried again.
    Free,
}

impl Ledger {
    /// What the failure of a task's current attempt means.
    ///
    /// A worker's verdict on the input or the circuit may be wrong. The first one therefore costs
    /// no attempt. Only the same verdict of a second worker is final.
    pub(super) fn consequence(&self, id: TaskId, cause: &FailureCause) -> Consequence {
        let Some(task) = self.task(id) else { return Consequence::UsesUpAttempt };
        let kind = cause.kind;
        if !kind.blames_input_or_circuit() || !self.rules.confirms_verdicts() {
            // The file may come back. If it does not, the task names it as the cause.
            let is_lost =
                kind == FailureKind::FileUnavailable && task.attempts_used + 1 >= task.max_attempts;
            return if kind.is_permanent() || is_lost {
                Consequence::Final
            } else {
                Consequence::UsesUpAttempt
            };
        }
        let reporter = task.attempts.last().map(|record| &record.worker);
        match task.attempts.iter().find(|record| record.failure() == Some(kind)) {
            None => Consequence::Free,
            // All earlier reports come from one worker. Otherwise the task would have failed
            // already.
            Some(record) if reporter == Some(&record.worker) => Consequence::UsesUpAttempt,
            Some(_) => Consequence::Final,
        }
    }

    /// Ends a lease that expired, or whose worker was lost. The task is not to blame if the worker
    /// had not started to prove, or had announced its own end. This then uses up no attempt, unless
    /// it happens repeatedly.
    pub(super) fn lose_lease(
        &mut self,
        id: TaskId,
        end: AttemptEnd,
        is_announced: bool,
        effects: &mut Effects,
    ) {
        let lease = self.task(id).and_then(Task::lease);
        let is_begun = lease.is_some_and(|lease| lease.started_at.is_some());
        let is_excused = self.rules.excuses_unstarted_leases() && !is_begun
            || self.rules.has_shutdowns() && is_announced;
        if is_excused && self.put_back_in_a_row(id) < RESTARTS_FREE {
            self.put_back(id, AttemptEnd::Returned, effects);
        } else {
            self.use_up_attempt(id, end, effects);
        }
    }
}

/// The wait in milliseconds after `attempts_used` attempts (from 1) have been used up.
///
/// It is between half and all of `base · 2^(attempts_used − 1)`, capped. The jitter spreads tasks
/// that failed together. It is derived from the task's id, because the ledger has no randomness of
/// its own.
pub(super) fn backoff_ms(policy: &Policy, task: TaskId, attempts_used: u32) -> u64 {
    let doublings = attempts_used.saturating_sub(1).min(63);
    let full = policy
        .retry_backoff_base_ms
        .saturating_mul(1_u64 << doublings.min(62))
        .min(policy.retry_backoff_max_ms.max(policy.retry_backoff_base_ms));
    let half = full / 2;
    half + mix(task, attempts_used) % (full - half).saturating_add(1)
}

/// The finaliser of SplitMix64 (Steele, Lea, Flood 2014), applied to the id and the attempt.
pub(super) fn mix(task: TaskId, attempts_used: u32) -> u64 {
    let (high, low) = task.0.as_u64_pair();
    let mut z =
        high ^ low.rotate_left(32) ^ u64::from(attempts_used).wrapping_mul(0x9E37_79B9_7F4A_7C15);
    z = (z ^ (z >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
    z = (z ^ (z >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
    z ^ (z >> 31)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn the_wait_lies_between_half_and_all_of_the_capped_doubling(id: u128, used in 1_u32..100) {
            let policy = Policy::default();
            let wait = backoff_ms(&policy, TaskId(uuid::Uuid::from_u128(id)), used);
            let full = (u128::from(policy.retry_backoff_base_ms) << (used - 1).min(64))
                .min(u128::from(policy.retry_backoff_max_ms));
            prop_assert!(u128::from(wait) <= full && u128::from(wait) >= full / 2);
        }
    }

    #[test]
    fn tasks_that_failed_together_do_not_come_back_together() {
        let policy = Policy { retry_backoff_base_ms: 10_000, ..Policy::default() };
        let waits: std::collections::BTreeSet<u64> =
            (0..100).map(|n| backoff_ms(&policy, TaskId(uuid::Uuid::from_u128(n)), 1)).collect();
        assert!(waits.len() > 90, "{} different waits of 100", waits.len());
    }

    #[test]
    fn extreme_policies_do_not_overflow() {
        let policy = Policy {
            retry_backoff_base_ms: u64::MAX,
            retry_backoff_max_ms: u64::MAX - 1,
            ..Policy::default()
        };
        assert!(backoff_ms(&policy, TaskId(uuid::Uuid::nil()), u32::MAX) >= u64::MAX / 2);
    }
}
