//! Which tasks the archive deletes. Each tenant's tasks are judged separately, so that one tenant's
//! traffic costs no other its history.

use std::collections::{BTreeMap, BinaryHeap};
use std::time::Duration;
use zkpnet_ledger::{TenantId, UnixMillis};

/// How long and how many tasks of one status are kept. `None` means no limit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RetentionRule {
    /// Maximum time since the end of the task.
    pub age: Option<Duration>,
    /// Maximum number of tasks of all tenants. The tenant with the most loses its oldest.
    pub count: Option<u64>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RetentionRules {
    pub completed: RetentionRule,
    pub failed: RetentionRule,
    pub cancelled: RetentionRule,
}

/// The age that replaces those of the rules for one tenant.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TenantRetention {
    pub tenant: TenantId,
    /// Older tasks with the tenant's number belonged to someone else.
    pub since: UnixMillis,
    pub age: Duration,
}

/// The number of tasks of one status, by the tenant's number in the archive.
pub(super) type Counts = BTreeMap<i64, i64>;

/// The oldest tasks of a tenant that ended within a time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Span {
    pub(super) tenant: i64,
    pub(super) since_ms: i64,
    pub(super) before_ms: i64,
    pub(super) rows: i64,
}

impl Span {
    const fn all_of(tenant: i64, rows: i64) -> Self {
        Self { tenant, since_ms: i64::MIN, before_ms: i64::MAX, rows }
    }
}

/// The tasks that have reached their age.
pub(super) fn aged(
    counts: &Counts,
    age: Option<Duration>,
    exceptions: &[TenantRetention],
    now_ms: i64,
) -> Vec<Span> {
    let ended_before =
        |age: Duration| now_ms.saturating_sub(i64::try_from(age.as_millis()).unwrap_or(i64::MAX));
    let mut spans = Vec::new();
    for (&tenant, &rows) in counts {
        let all = Span::all_of(tenant, rows);
        let own = exceptions.iter().find(|own| own.tenant.0.cast_signed() == tenant);
        let since_ms = own.map_or(i64::MAX, |own| i64::try_from(own.since.0).unwrap_or(i64::MAX));
        spans.extend(age.map(|age| Span { before_ms: ended_before(age).min(since_ms), ..all }));
        spans.extend(own.map(|own| Span { since_ms, before_ms: ended_before(own.age), ..all }));
    }
    spans
}

/// Up to `rows_max` of the tasks above the limit. Each is taken from the tenant that then has the
/// most, so a tenant within an equal share of the limit loses none.
pub(super) fn surplus(counts: &Counts, limit: u64, rows_max: i64) -> Vec<Span> {
    let limit = i64::try_from(limit).unwrap_or(i64::MAX);
    let surplus = counts.values().sum::<i64>().saturating_sub(limit).min(rows_max);
    let mut largest: BinaryHeap<_> = counts.iter().map(|(tenant, rows)| (*rows, *tenant)).collect();
    let mut taken = Counts::new();
    for _ in 0..surplus {
        let Some(mut first) = largest.peek_mut() else { break };
        first.0 -= 1;
        *taken.entry(first.1).or_default() += 1;
    }
    taken.into_iter().map(|(tenant, rows)| Span::all_of(tenant, rows)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_surplus_comes_from_the_largest_tenants_until_they_are_level() {
        let counts = Counts::from([(0, 133), (1, 900), (2, 300)]);
        let taken = |limit, rows_max| {
            let spans = surplus(&counts, limit, rows_max).into_iter();
            Vec::from_iter(spans.map(|span| (span.tenant, span.rows)))
        };
        assert_eq!(taken(1_333, 1_000), []);
        assert_eq!(taken(1_000, 1_000), [(1, 333)]);
        assert_eq!(taken(533, 1_000), [(1, 700), (2, 100)]);
        assert_eq!(taken(0, 10), [(1, 10)]);
    }
}
