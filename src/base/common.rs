//! Small helpers that all modules share.

use getrandom::SysRng;
use rand_core::{Rng as _, UnwrapErr};
use std::time::Duration;

/// Longest address in bytes: a host name of 253 characters, a colon and a port.
const ADDRESS_BYTES_MAX: usize = 260;

/// The pause between two attempts. It doubles with each attempt, up to a maximum.
#[derive(Clone, Debug)]
pub struct Pause {
    length: Duration,
    max: Duration,
}

impl Pause {
    pub const fn new(min: Duration, max: Duration) -> Self {
        Self { length: min, max }
    }

    /// Returns a random time between half of the current length and all of it, and then doubles the
    /// length. Without the randomness, all workers would register in step after a failover.
    pub fn next_length(&mut self) -> Duration {
        let half = self.length / 2;
        self.length = (self.length * 2).min(self.max);
        half + half * (UnwrapErr(SysRng).next_u32() % 1024) / 1023
    }
}

/// Formats milliseconds since 1970 like `2026-01-02T03:04:05.678Z`. RFC 3339 cannot express times
/// after the year 9999, so these become its last millisecond.
#[must_use]
pub fn rfc3339(unix_ms: u64) -> String {
    let nanoseconds = i128::from(unix_ms) * 1_000_000;
    let Ok(time) = time::OffsetDateTime::from_unix_timestamp_nanos(nanoseconds) else {
        return "9999-12-31T23:59:59.999Z".to_owned();
    };
    let (year, month, day) = time.to_calendar_date();
    let (hour, minute, second, millisecond) = time.to_hms_milli();
    format!(
        "{year:04}-{:02}-{day:02}T{hour:02}:{minute:02}:{second:02}.{millisecond:03}Z",
        u8::from(month)
    )
}

/// Whether an address from another process has the form `host:port`.
pub fn is_usable_address(address: &str) -> bool {
    address.len() <= ADDRESS_BYTES_MAX
        && address.rsplit_once(':').is_some_and(|(host, port)| {
            !host.is_empty()
                // `parse` also accepts a plus sign.
                && port.bytes().all(|byte| byte.is_ascii_digit())
                && port.parse::<u16>().is_ok_and(|port| port != 0)
                && host
                    .bytes()
                    .all(|byte| byte.is_ascii_alphanumeric() || b".-_:[]".contains(&byte))
        })
}

/// Whole milliseconds, rounded down.
#[must_use]
pub fn millis(duration: std::time::Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

/// Rounded to the nearest millisecond, for durations that are shown to people.
#[must_use]
pub fn nearest_millis(duration: std::time::Duration) -> u64 {
    millis(duration.saturating_add(std::time::Duration::from_micros(500)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn a_pause_doubles_up_to_its_maximum_and_varies_by_half() {
        let new = || Pause::new(Duration::from_millis(50), Duration::from_millis(300));
        let mut pause = new();
        for full in [50, 100, 200, 300, 300].map(Duration::from_millis) {
            let length = pause.next_length();
            assert!((full / 2..=full).contains(&length), "{length:?} of {full:?}");
        }
        let lengths: BTreeSet<Duration> = (0..20).map(|_| new().next_length()).collect();
        assert!(lengths.len() > 1, "all pauses have the same length");
    }

    #[test]
    fn only_host_and_port_is_an_address() {
        for address in ["b:1", "c-1.d:65535", "[::1]:80"] {
            assert!(is_usable_address(address), "{address:?}");
        }
        let long = format!("{}:1", "h".repeat(300));
        for wrong in [
            "", "b", ":1", "b:", "b:0", "b:+7000", "b:65536", "b:1/x", "u@b:1", "b\":1", "b b:1",
            &long,
        ] {
            assert!(!is_usable_address(wrong), "{wrong:?}");
        }
    }
}
