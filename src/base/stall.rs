//! Measures for how long waiting work has not advanced, whatever the cause.

use std::time::{Duration, Instant};

/// The longest step between two looks that counts. After a longer one this process did not run, so
/// it could not have seen progress either.
const STEP_MAX: Duration = Duration::from_secs(1);

/// The time between regular looks.
#[derive(Clone, Copy, Debug, Default)]
pub struct Steps(Option<Instant>);

impl Steps {
    pub fn take(&mut self) -> Duration {
        let last = self.0.replace(Instant::now());
        last.map_or(Duration::ZERO, |last| last.elapsed().min(STEP_MAX))
    }
}

/// `P` is a position that grows when the work advances.
#[derive(Clone, Debug, Default)]
pub struct Stall<P> {
    furthest: Option<P>,
    time: Duration,
}

impl<P: PartialOrd> Stall<P> {
    /// Adds a look. `position` is `None` if no work waits. A position that was reached before is no
    /// progress, so work that begins again and again counts as stalled.
    pub fn note(&mut self, position: Option<P>, step: Duration) {
        if position.is_none() || position > self.furthest {
            *self = Self { furthest: position, time: Duration::ZERO };
        } else {
            self.time += step;
        }
    }

    #[must_use]
    pub const fn time(&self) -> Duration {
        self.time
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_new_position_or_the_end_of_the_work_ends_a_stall() {
        let mut stall = Stall::default();
        let positions = [None, Some(5), Some(5), Some(2), Some(5), Some(6), Some(6), None, Some(1)];
        let seconds = positions.map(|position| {
            stall.note(position, Duration::from_secs(1));
            stall.time().as_secs()
        });
        assert_eq!(seconds, [0, 0, 1, 2, 3, 0, 1, 0, 0]);
    }
}
