//! Whether more work arrives than the workers prove.

use std::time::{Duration, Instant};

/// Work that is turned away or expires for this long is no burst any more.
const BRIEF: Duration = Duration::from_secs(30);
/// Fewer events may be bad luck.
const EVENTS_MIN: u32 = 3;

/// Events that follow each other closely.
#[derive(Clone, Copy, Debug, Default)]
pub(in crate::coordinator::tasks) struct Episode {
    /// The first and the latest.
    span: Option<(Instant, Instant)>,
    events: u32,
}

impl Episode {
    /// The period for the events of all circuits together.
    pub(in crate::coordinator::tasks) fn brief(wait: Duration) -> Duration {
        wait.min(BRIEF)
    }

    /// Adds an event. A gap of more than `period` begins another spell.
    pub(in crate::coordinator::tasks) fn note(&mut self, period: Duration, now: Instant) {
        *self = match self.span.filter(|(_, latest)| now - *latest <= period) {
            Some((first, _)) => {
                Self { span: Some((first, now)), events: self.events.saturating_add(1) }
            }
            None => Self { span: Some((now, now)), events: 1 },
        };
    }

    /// Whether the events have gone on for `period`, and have not ceased for as long.
    pub(in crate::coordinator::tasks) fn lasts(self, period: Duration, now: Instant) -> bool {
        let lasts = |(first, latest)| latest - first >= period && now - latest <= period;
        self.events >= EVENTS_MIN && self.span.is_some_and(lasts)
    }
}

/// The number of tasks that wait for busy workers. A large batch makes it rise only once.
#[derive(Debug, Default)]
pub(super) struct Backlog {
    /// The number at the latest comparison, and the time since.
    earlier: u64,
    since: Duration,
    /// How often it has clearly risen since it last fell.
    rises: u32,
}

impl Backlog {
    /// Adds a look, and returns whether the backlog has grown in both halves of the wait.
    pub(super) fn grows(&mut self, tasks: u64, step: Duration, wait: Duration) -> bool {
        self.since += step;
        if tasks == 0 {
            *self = Self::default();
        } else if self.since >= wait / 2 {
            let has_risen = tasks > self.earlier + self.earlier / 10 + u64::from(EVENTS_MIN);
            let rises = if tasks < self.earlier { 0 } else { self.rises + u32::from(has_risen) };
            *self = Self { earlier: tasks, since: Duration::ZERO, rises };
        }
        self.rises >= 2
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    #[test]
    fn a_spell_lasts_from_its_first_period_until_one_without_events() {
        let lasting = |events: &[u32]| {
            let mut episode = Episode::default();
            let start = Instant::now();
            let lasts = |second: &u32| {
                let now = start + SECOND * *second;
                if events.contains(second) {
                    episode.note(SECOND * 10, now);
                }
                episode.lasts(SECOND * 10, now)
            };
            (0..60).filter(lasts).collect::<Vec<_>>()
        };
        assert_eq!(lasting(&[0, 5, 10, 15]), Vec::from_iter(10..=25));
        assert_eq!(lasting(&[0, 1, 2, 3, 20, 21, 22, 40, 50]), [0; 0], "these are bursts");
    }

    #[test]
    fn a_backlog_grows_under_overload_but_not_with_a_batch_or_at_a_steady_length() {
        let growing = |tasks: fn(u64) -> u64| {
            let mut backlog = Backlog::default();
            let grows = |second: &u64| backlog.grows(tasks(*second), SECOND, SECOND * 10);
            (1..=200).filter(grows).collect::<Vec<_>>()
        };
        assert_eq!(growing(|second| second * 5), Vec::from_iter(10..=200));
        assert_eq!(growing(|second| 1_000 - second), [0; 0]);
        assert_eq!(growing(|second| 40 + second % 3), [0; 0]);
    }
}
