//! Durations (`500ms`, `3s`, `5m`, `24h`, `7d`) and sizes (`512KiB`, `10MiB`).
//!
//! A value is one whole number and one unit. A duration without a unit is refused, since both
//! seconds and milliseconds are plausible. A size without a unit is a number of bytes, as the names
//! of the keys say. `MB` is refused because it is ambiguous: it can mean 1000² or 1024² bytes.

use super::{Reason, Value, expected};
use crate::quoting::quote;
use std::fmt;
use std::time::Duration;

/// Milliseconds in each unit. Printing tries the largest unit first.
const DURATION_UNITS: [(&str, u64); 5] =
    [("d", 86_400_000), ("h", 3_600_000), ("m", 60_000), ("s", 1_000), ("ms", 1)];
const SIZE_UNITS: [(&str, u64); 5] =
    [("TiB", 1 << 40), ("GiB", 1 << 30), ("MiB", 1 << 20), ("KiB", 1 << 10), ("B", 1)];

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct ByteSize(u64);

impl ByteSize {
    #[must_use]
    pub fn from_bytes(bytes: u64) -> Self {
        ByteSize(bytes)
    }

    #[must_use]
    pub fn bytes(self) -> u64 {
        self.0
    }
}

impl fmt::Display for ByteSize {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&render(self.0, &SIZE_UNITS))
    }
}

/// Formats the value with the largest unit that divides it, so that no precision is lost.
fn render(value: u64, units: &[(&str, u64)]) -> String {
    let unit =
        units.iter().find(|(_, size)| value != 0 && value.is_multiple_of(*size)).or(units.last());
    unit.map_or_else(|| value.to_string(), |(name, size)| format!("{}{name}", value / size))
}

/// Splits a text such as `10MiB` into number and unit.
fn split(text: &str) -> Option<(&str, &str)> {
    let end = text.bytes().position(|byte| !byte.is_ascii_digit()).unwrap_or(text.len());
    let (digits, unit) = text.split_at(end);
    (!digits.is_empty()).then_some((digits, unit))
}

/// The value in the smallest unit. `None` on overflow.
fn scale(digits: &str, size: u64) -> Option<u64> {
    digits.parse::<u64>().ok()?.checked_mul(size)
}

/// Why a text is no duration. The messages follow the name of a parameter, and quote nothing.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum DurationError {
    #[error("must be a whole number and ms, s, m, h or d, such as 30s")]
    Malformed,
    #[error("must be a whole number and ms, s, m, h or d, such as 30s")]
    NoUnit,
    #[error("is too long")]
    TooLong,
}

/// Parses a duration of the configuration, the HTTP API or the command line.
pub fn parse_duration(text: &str) -> Result<Duration, DurationError> {
    let (digits, unit) = split(text).ok_or(DurationError::Malformed)?;
    if unit.is_empty() {
        return Err(DurationError::NoUnit);
    }
    let (_, size) =
        DURATION_UNITS.iter().find(|(name, _)| *name == unit).ok_or(DurationError::Malformed)?;
    scale(digits, *size).map(Duration::from_millis).ok_or(DurationError::TooLong)
}

/// The inverse of [`parse_duration`].
#[must_use]
pub fn render_duration(time: Duration) -> String {
    // Durations are parsed from whole milliseconds, so nothing is lost here.
    render(u64::try_from(time.as_millis()).unwrap_or(u64::MAX), &DURATION_UNITS)
}

/// Parses a size of the command line, as the configuration does.
#[must_use]
pub fn parse_size(text: &str) -> Option<ByteSize> {
    ByteSize::from_text(text).ok()
}

impl Value for Duration {
    const EXPECTED: &'static str = "a duration such as 500ms, 3s, 5m, 24h or 7d";

    fn from_text(text: &str) -> Result<Self, Reason> {
        parse_duration(text).map_err(|error| match error {
            DurationError::Malformed => expected::<Self>(text),
            DurationError::NoUnit => {
                format!("the duration {} has no unit: write {text}s or {text}ms", quote(text))
            }
            DurationError::TooLong => format!("the duration {} is too long", quote(text)),
        })
    }

    fn magnitude(&self) -> Option<u128> {
        Some(self.as_nanos())
    }

    fn render(&self) -> Option<String> {
        Some(render_duration(*self))
    }
}

impl Value for ByteSize {
    const EXPECTED: &'static str = "a size such as 512KiB, 10MiB or 1GiB";

    fn from_text(text: &str) -> Result<Self, Reason> {
        let (digits, unit) = split(text)
            .filter(|(digits, _)| *digits == "0" || !digits.starts_with('0'))
            .ok_or_else(|| expected::<Self>(text))?;
        if matches!(
            unit,
            "KB" | "kB" | "MB" | "GB" | "TB" | "K" | "M" | "G" | "T" | "k" | "m" | "g"
        ) {
            let initial = unit[..1].to_ascii_uppercase();
            return Err(format!(
                "the unit of {} is ambiguous: write {digits}{initial}iB",
                quote(text)
            ));
        }
        let unit = if unit.is_empty() { "B" } else { unit };
        let (_, size) = SIZE_UNITS
            .iter()
            .find(|(name, _)| *name == unit)
            .ok_or_else(|| expected::<Self>(text))?;
        scale(digits, *size)
            .map(ByteSize)
            .ok_or_else(|| format!("the size {} is too large", quote(text)))
    }

    fn magnitude(&self) -> Option<u128> {
        Some(u128::from(self.0))
    }

    fn render(&self) -> Option<String> {
        Some(self.to_string())
    }
}
