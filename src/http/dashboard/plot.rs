//! Bar charts over time, as SVG with labelled axes.
//!
//! Positions are percentages, and there is no `viewBox`. So a chart takes any width, and its text
//! keeps its size.

use super::time_range::TimeRange;
use super::words::{DAY, HOUR, MINUTE, SECOND, count, duration, number};
use crate::request::days::day_text;
use maud::{Html, html};
use std::ops::RangeInclusive;
use zkpnet_ledger::{Day, UnixMillis};

/// The height and the width of a chart, in the unit of all positions.
const WHOLE: u64 = 10_000;
/// A lower bar would not be seen.
const HEIGHT_MIN: u64 = 150;
/// The most steps of the value axis.
const STEPS_MAX: u64 = 3;
/// The units of a value axis with durations, and the steps that each has.
const DURATION_STEPS: [(u64, &str, &[u64]); 4] = [
    (1, "ms", &[1, 2, 5, 10, 20, 50, 100, 200]),
    (SECOND, "s", &[1, 2, 5, 10, 20, 30]),
    (MINUTE, "min", &[1, 2, 5, 10, 20, 30]),
    (HOUR, "h", &[1, 2, 4, 8]),
];
/// 1 January 1970 was a Thursday.
const WEEKDAYS: [&str; 7] = ["Thu", "Fri", "Sat", "Sun", "Mon", "Tue", "Wed"];

/// The time axis that all charts of a page share. Columns begin at round times, so a task stays in
/// its column when the page is refreshed.
#[derive(Clone, Copy, Debug)]
pub(super) struct TimeAxis {
    pub(super) now: UnixMillis,
    pub(super) range: TimeRange,
    /// Tasks that ended before this time may be missing. That part of a chart is shaded.
    pub(super) complete_since: Option<UnixMillis>,
}

impl TimeAxis {
    /// How many tasks were proved and how many failed, given the times at which they ended.
    pub(super) fn counts(
        &self,
        proved: impl Iterator<Item = UnixMillis>,
        failed: impl Iterator<Item = UnixMillis>,
    ) -> Html {
        let count_of = |column: &Vec<()>| column.len() as u64;
        let proved = self.columns(proved.map(|at| (at, ())));
        let failed = self.columns(failed.map(|at| (at, ())));
        let counts = || proved.iter().map(count_of).zip(failed.iter().map(count_of));
        let scale = Scale::from_counts(counts().map(|(a, b)| a + b).max().unwrap_or(0));
        let bar = |(position, (proved, failed)): (u64, (u64, u64))| {
            let text = format!("{}, {} failed", count(proved, "proof"), number(failed));
            let [lower, upper] = scale.stack(proved, failed);
            (proved + failed > 0).then(|| self.bar(position, &text, lower, "bad", upper))
        };
        let bars = (0..).zip(counts()).filter_map(bar).collect();
        self.chart("Proved and failed tasks over time", &scale, bars)
    }

    /// Durations in milliseconds, by the time at which their tasks ended. A bar reaches the median,
    /// and its lighter part the 95th percentile.
    pub(super) fn durations(
        &self,
        label: &str,
        durations: impl Iterator<Item = (UnixMillis, u64)>,
    ) -> Html {
        let spreads: Vec<_> =
            self.columns(durations).into_iter().map(Percentiles::from_values).collect();
        let longest = spreads.iter().flatten().map(|spread| spread.high).max();
        let scale = Scale::from_durations(longest.unwrap_or(0));
        let bar = |(position, spread): (u64, Option<Percentiles>)| {
            let Percentiles { median, high } = spread?;
            let text = format!("median {}, 95th percentile {}", duration(median), duration(high));
            let lower = scale.height(median);
            Some(self.bar(position, &text, lower, "high", scale.height(high) - lower))
        };
        self.chart(label, &scale, (0..).zip(spreads).filter_map(bar).collect())
    }

    /// The range begins within the first column, and ends within the last.
    const fn column_count(&self) -> u64 {
        self.range.length_ms / self.range.column_ms + 1
    }

    /// When the first column begins.
    const fn start_ms(&self) -> u64 {
        let begin = self.now.0.saturating_sub(self.range.length_ms);
        begin - begin % self.range.column_ms
    }

    /// The distance of a time from the left edge.
    fn position(&self, at_ms: u64) -> u64 {
        share(at_ms.saturating_sub(self.start_ms()), self.column_count() * self.range.column_ms)
    }

    fn columns<T: Clone>(&self, values: impl Iterator<Item = (UnixMillis, T)>) -> Vec<Vec<T>> {
        let mut columns = vec![Vec::new(); self.column_count() as usize];
        for (at, value) in values {
            let position = at.0.saturating_sub(self.start_ms()) / self.range.column_ms;
            if let Some(column) = columns.get_mut(position.min(self.column_count() - 1) as usize) {
                column.push(value);
            }
        }
        columns
    }

    /// A bar of two parts, given by their heights. `text` appears under the pointer.
    fn bar(&self, position: u64, text: &str, lower: u64, upper_class: &str, upper: u64) -> Html {
        let begin = self.start_ms() + position * self.range.column_ms;
        let left = self.position(begin);
        let width = WHOLE / self.column_count() * 3 / 4;
        let when = match self.range.column_ms {
            ..MINUTE => format!("{}:{:02}", time_of_day(begin), begin % MINUTE / SECOND),
            _ if self.range.length_ms < DAY => time_of_day(begin),
            _ => format!("{} {}", weekday(begin), time_of_day(begin)),
        };
        let parts = bar_parts([left, width], [lower, upper], upper_class);
        html! { g { title { (when) " UTC: " (text) } (parts) } }
    }

    fn chart(&self, label: &str, scale: &Scale, bars: Vec<Html>) -> Html {
        html! {
            .chart { svg role="img" aria-label=(label) {
                @if let Some(width) = self.complete_since.map(|since| self.position(since.0)) {
                    (rectangle("missing", [0, 0, width, WHOLE]))
                    @if width > WHOLE / 3 {
                        text.middle x=(percent(width / 2)) y="22%" { "incomplete" }
                    }
                }
                @for step in 0..=scale.steps { (scale.grid_line(step)) }
                @let every = self.range.tick_ms;
                @for n in self.start_ms().div_ceil(every)..=self.now.0 / every {
                    (self.tick(n * every))
                }
                @for bar in bars { (bar) }
            } }
        }
    }

    fn tick(&self, at: u64) -> Html {
        let text = if self.range.tick_ms < DAY { time_of_day(at) } else { weekday(at).to_owned() };
        let left = percent(self.position(at));
        // The label must not leave the page on the right.
        let anchor = if self.position(at) > WHOLE / 100 * 94 { "end" } else { "middle" };
        html! {
            line.tick x1=(left) x2=(left) y1="100%" y2="104%" {}
            text.time.(anchor) x=(left) y="100%" dy="19" { (text) }
        }
    }
}

/// An axis with a column for each day of a month.
pub(super) struct DayAxis(pub(super) RangeInclusive<Day>);

impl DayAxis {
    /// A sum of milliseconds for each day.
    pub(super) fn sums(&self, days: Vec<(Day, u64)>) -> Html {
        let scale = Scale::from_durations(days.iter().map(|(_, ms)| *ms).max().unwrap_or(0));
        let bar = |(day, ms)| self.bar(day, &duration(ms), scale.stack(ms, 0));
        self.chart("CPU time per day", &scale, days.into_iter().map(bar).collect())
    }

    /// How many tasks were completed on each day, and how many failed.
    pub(super) fn counts(&self, days: Vec<(Day, [u64; 2])>) -> Html {
        let highest = days.iter().map(|(_, [completed, failed])| completed + failed).max();
        let scale = Scale::from_counts(highest.unwrap_or(0));
        let bar = |(day, [completed, failed]): (Day, [u64; 2])| {
            let text = format!("{} completed, {} failed", number(completed), number(failed));
            self.bar(day, &text, scale.stack(completed, failed))
        };
        self.chart("Tasks per day", &scale, days.into_iter().map(bar).collect())
    }

    const fn column_count(&self) -> u64 {
        self.0.end().0 - self.0.start().0 + 1
    }

    const fn bar_width(&self) -> u64 {
        WHOLE / self.column_count() * 3 / 4
    }

    fn bar(&self, day: Day, text: &str, heights: [u64; 2]) -> Html {
        let left = share(day.0.saturating_sub(self.0.start().0), self.column_count());
        let parts = bar_parts([left, self.bar_width()], heights, "bad");
        html! { g { title { (day_text(day)) ": " (text) } (parts) } }
    }

    fn chart(&self, label: &str, scale: &Scale, bars: Vec<Html>) -> Html {
        html! {
            .chart { svg role="img" aria-label=(label) {
                @for step in 0..=scale.steps { (scale.grid_line(step)) }
                @for position in (0..self.column_count()).step_by(7) {
                    @let middle = percent(share(position, self.column_count()) + self.bar_width() / 2);
                    line.tick x1=(middle) x2=(middle) y1="100%" y2="104%" {}
                    text.time.middle x=(middle) y="100%" dy="19" { (position + 1) }
                }
                @for bar in bars { (bar) }
            } }
        }
    }
}

/// A value axis from 0 to a round number.
struct Scale {
    step: u64,
    steps: u64,
    /// The size and the name of the labels' unit.
    unit: (u64, &'static str),
}

impl Scale {
    fn from_counts(highest: u64) -> Self {
        Self::reaching(highest, round_steps().map(|step| (step, (1, ""))))
    }

    fn from_durations(longest_ms: u64) -> Self {
        let short = DURATION_STEPS.into_iter().flat_map(|(size, name, steps)| {
            steps.iter().map(move |step| (step * size, (size, name)))
        });
        let days = round_steps().map(|step| (step.saturating_mul(DAY), (DAY, "d")));
        Self::reaching(longest_ms, short.chain(days))
    }

    /// The scale with the first of these steps that is large enough.
    fn reaching(highest: u64, mut steps: impl Iterator<Item = (u64, (u64, &'static str))>) -> Self {
        let found = steps.find(|(step, _)| highest.div_ceil(*step) <= STEPS_MAX);
        let (step, unit) = found.unwrap_or((u64::MAX, (1, "")));
        Self { step, steps: highest.div_ceil(step).max(1), unit }
    }

    fn height(&self, value: u64) -> u64 {
        share(value, self.step.saturating_mul(self.steps)).max(HEIGHT_MIN)
    }

    /// The heights of two stacked values. A single failure must show among thousands of proofs.
    fn stack(&self, lower: u64, upper: u64) -> [u64; 2] {
        let upper = if upper > 0 { self.height(upper) } else { 0 };
        [if lower > 0 { self.height(lower).min(WHOLE - upper) } else { 0 }, upper]
    }

    fn grid_line(&self, step: u64) -> Html {
        let (size, name) = self.unit;
        let value = number(step.saturating_mul(self.step / size));
        let text = if step == 0 { value } else { format!("{value} {name}") };
        let top = percent(WHOLE - share(step, self.steps));
        html! {
            line x2="100%" y1=(top) y2=(top) {}
            text.amount.end x="-8" y=(top) dy="4" { (text.trim_end()) }
        }
    }
}

/// 1, 2, 5, 10, 20 and so on.
fn round_steps() -> impl Iterator<Item = u64> {
    (0..19).flat_map(|power| [1, 2, 5].map(|digit| digit * 10_u64.pow(power)))
}

/// The median and the 95th percentile. Both are values that occurred.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Percentiles {
    pub(super) median: u64,
    pub(super) high: u64,
}

impl Percentiles {
    /// `None` without values.
    pub(super) fn from_values(mut values: Vec<u64>) -> Option<Self> {
        let mut percentile = |percent: usize| {
            let position = (values.len() * percent).div_ceil(100).checked_sub(1)?;
            Some(*values.select_nth_unstable(position).1)
        };
        Some(Self { median: percentile(50)?, high: percentile(95)? })
    }
}

/// `part` of `whole`, as a part of [`WHOLE`].
fn share(part: u64, whole: u64) -> u64 {
    (u128::from(part.min(whole)) * u128::from(WHOLE) / u128::from(whole.max(1))) as u64
}

fn percent(position: u64) -> String {
    format!("{}.{:02}%", position / 100, position % 100)
}

fn bar_parts([left, width]: [u64; 2], [lower, upper]: [u64; 2], upper_class: &str) -> Html {
    let part = |class: &str, from: u64, height: u64| {
        let top = WHOLE.saturating_sub(from + height);
        html! { @if height > 0 { (rectangle(class, [left, top, width, height])) } }
    };
    html! { (part("low", 0, lower)) (part(upper_class, lower, upper)) }
}

fn rectangle(class: &str, position: [u64; 4]) -> Html {
    let [x, y, width, height] = position.map(percent);
    html! { rect.(class) x=(x) y=(y) width=(width) height=(height) {} }
}

fn time_of_day(at_ms: u64) -> String {
    format!("{:02}:{:02}", at_ms % DAY / HOUR, at_ms % HOUR / MINUTE)
}

fn weekday(at_ms: u64) -> &'static str {
    WEEKDAYS.get((at_ms / DAY % 7) as usize).copied().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Monday, 5 January 1970, 14:07:30.
    const NOW: u64 = 4 * DAY + 14 * HOUR + 7 * MINUTE + 30 * SECOND;

    fn axis(range: &str) -> TimeAxis {
        let range = TimeRange::named(range).unwrap_or(TimeRange::DEFAULT);
        TimeAxis { now: UnixMillis(NOW), range, complete_since: None }
    }

    /// The texts of the elements whose start tag contains `mark`.
    fn texts(chart: &Html, mark: &str) -> Vec<String> {
        let chart = chart.clone().into_string();
        let elements = chart.split('<').filter_map(|element| element.split_once('>'));
        let marked = elements.filter(|(tag, _)| tag.contains(mark) && !tag.starts_with('/'));
        marked.map(|(_, text)| text.to_owned()).collect()
    }

    fn one(axis: &TimeAxis, ms: u64) -> Html {
        axis.durations("Times", [(axis.now, ms)].into_iter())
    }

    #[test]
    fn each_task_is_in_the_column_of_its_end() {
        // The last one ended by a clock that is ahead of this node's.
        let proved = [NOW - HOUR, NOW - 30 * SECOND, NOW, NOW + HOUR].map(UnixMillis);
        let failed = [NOW - HOUR + 29_999, NOW - 30_001].map(UnixMillis);
        let chart = axis("1h").counts(proved.into_iter(), failed.into_iter());
        let bars = [
            "13:07 UTC: 1 proof, 1 failed",
            "14:06 UTC: 0 proofs, 1 failed",
            "14:07 UTC: 3 proofs, 0 failed",
        ];
        assert_eq!(texts(&chart, "title"), bars);
        assert_eq!(texts(&chart, "amount"), ["0", "1", "2", "3"]);
    }

    #[test]
    fn the_time_axis_has_round_times_in_every_range() {
        let ticks = |range| texts(&one(&axis(range), 1), "\"time");
        assert_eq!(ticks("15m"), ["13:55", "14:00", "14:05"]);
        assert_eq!(ticks("1h"), ["13:15", "13:30", "13:45", "14:00"]);
        assert_eq!(ticks("6h"), ["10:00", "12:00", "14:00"]);
        assert_eq!(ticks("24h"), ["18:00", "00:00", "06:00", "12:00"]);
        let later = TimeAxis { now: UnixMillis(NOW + 7 * DAY), ..axis("7d") };
        let week = one(&later, 40);
        assert_eq!(texts(&week, "\"time"), ["Tue", "Wed", "Thu", "Fri", "Sat", "Sun", "Mon"]);
        assert_eq!(texts(&week, "title"), ["Mon 12:00 UTC: median 40 ms, 95th percentile 40 ms"]);
    }

    #[test]
    fn the_value_axis_has_the_unit_that_suits_its_durations() {
        let values = |ms| texts(&one(&axis("1h"), ms), "amount");
        assert_eq!(values(0), ["0", "1 ms"]);
        assert_eq!(values(50), ["0", "20 ms", "40 ms", "60 ms"]);
        assert_eq!(values(2_174), ["0", "1 s", "2 s", "3 s"]);
        assert_eq!(values(5 * MINUTE), ["0", "2 min", "4 min", "6 min"]);
        assert_eq!(values(3 * DAY), ["0", "1 d", "2 d", "3 d"]);
        // Workers report the durations, so any number can occur.
        assert!(values(u64::MAX).len() <= 4);
    }

    #[test]
    fn one_failure_among_thousands_of_proofs_is_visible_and_inside_the_chart() {
        let now = UnixMillis(NOW);
        let chart = axis("1h").counts(std::iter::repeat_n(now, 5_999), [now].into_iter());
        let chart = chart.into_string();
        let bar = r#"<rect class="bad" x="98.36%" y="0.00%" width="1.22%" height="1.50%"></rect>"#;
        assert!(chart.contains(bar), "{chart}");
    }

    #[test]
    fn the_time_without_complete_data_is_shaded() {
        assert_eq!(texts(&one(&axis("1h"), 1), "missing").len(), 0);
        let cut = TimeAxis { complete_since: Some(UnixMillis(NOW - 30 * MINUTE)), ..axis("1h") };
        let chart = one(&cut, 1).into_string();
        assert!(chart.contains(r#"class="missing" x="0.00%" y="0.00%" width="50.00%""#), "{chart}");
    }

    #[test]
    fn percentiles_are_values_that_occurred() {
        assert_eq!(
            Percentiles::from_values((1..=100).rev().collect()),
            Some(Percentiles { median: 50, high: 95 })
        );
        assert_eq!(Percentiles::from_values(vec![7]), Some(Percentiles { median: 7, high: 7 }));
        assert_eq!(Percentiles::from_values(Vec::new()), None);
    }
}
