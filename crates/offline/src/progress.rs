//! Tells on standard error how far a long step is, and how long it will still take.

use crate::print::tell;
use crate::waiting::Waiting;
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::time::{Duration, Instant};
use zkpnet_groth16::{KeygenProgress, KeygenStatus};

const EVERY: Duration = Duration::from_millis(400);
/// Without a terminal, the first line comes after this time. The pauses then grow with the time
/// so far, so that a step of days writes a few dozen lines.
const FIRST_LINE: Duration = Duration::from_secs(5);

pub(super) fn with_progress<T>(name: &str, work: impl FnOnce(&KeygenProgress) -> T) -> T {
    let progress = &KeygenProgress::default();
    let waiting = &Waiting::new(name);
    let (end, ended) = channel::<()>();
    let watch = move || {
        let began = Instant::now();
        let mut next_line = FIRST_LINE;
        // Checks that come before the counted work must not distort the estimate.
        let mut counting_since = began;
        while ended.recv_timeout(EVERY) == Err(RecvTimeoutError::Timeout) {
            let KeygenStatus { done, total, .. } = progress.status();
            if done == 0 {
                counting_since = Instant::now();
            }
            let text = describe(name, done, total, counting_since.elapsed());
            if waiting.is_shown() {
                waiting.say(text);
            } else if began.elapsed() >= next_line {
                next_line = began.elapsed() + FIRST_LINE.max(began.elapsed() / 4);
                tell(&text);
            }
        }
    };
    std::thread::scope(|scope| {
        // Without a thread, the step works as well.
        let _watcher = std::thread::Builder::new().spawn_scoped(scope, watch);
        let _end = end;
        work(progress)
    })
}

fn describe(name: &str, done: u64, total: u64, so_far: Duration) -> String {
    if done == 0 {
        return format!("{name}: 0 %");
    }
    let (done, total) = (u128::from(done), u128::from(total.max(done)));
    let seconds = match (so_far.as_millis() * (total - done) / done).div_ceil(1000).max(1) {
        seconds @ ..100 => seconds,
        seconds => (seconds + 30) / 60 * 60,
    };
    let left =
        humantime::format_duration(Duration::from_secs(seconds.try_into().unwrap_or(u64::MAX)));
    format!("{name}: {} % (about {left} left)", 100 * done / total)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_time_left_follows_from_the_pace_so_far() {
        let after =
            |seconds, done, total| describe("step", done, total, Duration::from_secs(seconds));
        assert_eq!(after(9, 0, 0), "step: 0 %");
        assert_eq!(after(10, 25, 100), "step: 25 % (about 30s left)");
        assert_eq!(after(60, 10, 100), "step: 10 % (about 9m left)");
        assert_eq!(after(100, 1, 100), "step: 1 % (about 2h 45m left)");
        assert_eq!(after(100, 101, 100), "step: 100 % (about 1s left)");
        assert!(after(1 << 40, 1, u64::MAX).starts_with("step: 0 % (about "));
    }
}
