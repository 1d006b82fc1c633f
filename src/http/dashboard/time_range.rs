//! The time ranges that a page can show. The chosen one is a part of the page's address.

use super::words::{DAY, HOUR, MINUTE, SECOND};
use maud::{Html, html};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct TimeRange {
    /// The value of `range` in an address.
    pub(super) name: &'static str,
    /// The text of its link.
    label: &'static str,
    /// It follows "the last".
    pub(super) words: &'static str,
    pub(super) length_ms: u64,
    /// The length of a plot's column.
    pub(super) column_ms: u64,
    /// The distance between two labels of the time axis.
    pub(super) tick_ms: u64,
}

impl TimeRange {
    pub(super) const DEFAULT: Self = Self::new(["1h", "1 h", "hour"], [HOUR, MINUTE, 15 * MINUTE]);

    pub(super) const ALL: [Self; 5] = [
        Self::new(["15m", "15 min", "15 minutes"], [15 * MINUTE, 15 * SECOND, 5 * MINUTE]),
        Self::DEFAULT,
        Self::new(["6h", "6 h", "6 hours"], [6 * HOUR, 5 * MINUTE, 2 * HOUR]),
        Self::new(["24h", "24 h", "24 hours"], [DAY, 30 * MINUTE, 6 * HOUR]),
        Self::new(["7d", "7 days", "7 days"], [7 * DAY, 3 * HOUR, DAY]),
    ];

    const fn new(
        [name, label, words]: [&'static str; 3],
        [length_ms, column_ms, tick_ms]: [u64; 3],
    ) -> Self {
        Self { name, label, words, length_ms, column_ms, tick_ms }
    }

    pub(super) fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|range| range.name == name)
    }

    /// What a link to another page needs to keep this range.
    pub(super) fn query(self) -> String {
        if self == Self::DEFAULT { String::new() } else { format!("?range={}", self.name) }
    }

    /// Links to the same page with each range.
    pub(super) fn links(self) -> Html {
        html! {
            nav.ranges aria-label="Time range" {
                @for range in Self::ALL {
                    a href={ "?range=" (range.name) "#plots" }
                        aria-current=[(range == self).then_some("true")] { (range.label) }
                }
            }
        }
    }
}
