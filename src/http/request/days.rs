//! Days and months in the API. They are those of UTC.

use super::times::{parse_rfc3339, rfc3339};
use std::ops::RangeInclusive;
use zkpnet_ledger::Day;

/// Formats a day like `2026-01-02`.
pub(crate) fn day_text(day: Day) -> String {
    rfc3339(day.start()).split('T').next().unwrap_or_default().to_owned()
}

/// Formats the month of a day like `2026-01`.
pub(crate) fn month_text(day: Day) -> String {
    day_text(day).rsplit_once('-').map(|(month, _)| month.to_owned()).unwrap_or_default()
}

pub(crate) fn parse_day(text: &str) -> Result<Day, &'static str> {
    let midnight = parse_rfc3339(&format!("{text}T00:00:00Z"));
    midnight.map(Day::of).map_err(|_| "must be a day such as 2026-01-02")
}

pub(crate) fn parse_month(text: &str) -> Result<RangeInclusive<Day>, &'static str> {
    let first = parse_day(&format!("{text}-01"));
    first.map(month_of).map_err(|_| "must be a month such as 2026-01")
}

/// The days of the month that has this day.
pub(crate) fn month_of(day: Day) -> RangeInclusive<Day> {
    let month = month_text(day);
    let is_within = |other: &Day| month_text(*other) == month;
    let mut near = (day.0.saturating_sub(30)..=day.0.saturating_add(30)).map(Day).filter(is_within);
    let first = near.next().unwrap_or(day);
    first..=near.next_back().unwrap_or(day)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_month_has_its_own_days() {
        let ends = |text| parse_month(text).map(|days| [*days.start(), *days.end()].map(day_text));
        assert_eq!(ends("2028-02").unwrap(), ["2028-02-01", "2028-02-29"]);
        assert_eq!(ends("1970-01").unwrap(), ["1970-01-01", "1970-01-31"]);
        assert_eq!(month_of(parse_day("2026-12-31").unwrap()), parse_month("2026-12").unwrap());
        for wrong in ["", "2026", "2026-13", "2026-1", "2026-01-02", "1969-12"] {
            assert!(parse_month(wrong).is_err(), "{wrong}");
        }
        assert!(parse_day("2026-02-30").is_err() && parse_day("2026-01-02T03:04:05Z").is_err());
    }
}
