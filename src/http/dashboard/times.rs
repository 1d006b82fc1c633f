//! How many tasks ended in a time range, and how long the proofs of each circuit took.
//!
//! No duration is computed over several circuits, because one may take milliseconds and the next
//! one minutes.

use super::circuit_names::is_own;
use super::history::{Gap, History};
use super::plot::Percentiles;
use super::tenants::tasks_link;
use super::timeline::{Part, Times};
use super::words::{count, duration, number};
use maud::{Html, html};
use std::cmp::Reverse;
use std::collections::BTreeMap;
use zkpnet_ledger::{CircuitId, TenantId, UnixMillis};

/// How many circuits the overview has in its table, and how many of them get charts.
const ROWS_MAX: usize = 12;
const CHARTED_MAX: usize = 3;

/// The tasks of one circuit that ended in the range.
#[derive(Default)]
struct Ended {
    proved: u64,
    /// The proofs whose times the viewer may see.
    proofs: Vec<(UnixMillis, Times)>,
    failed: u64,
}

impl Ended {
    fn count(&self) -> u64 {
        self.proved + self.failed
    }

    fn spread(&self, part: Part) -> Option<Percentiles> {
        Percentiles::from_values(self.proofs.iter().map(|(_, times)| times.get(part)).collect())
    }
}

const PARTS: [Part; 2] = [Part::Waiting, Part::Proving];

fn by_circuit(history: &History) -> BTreeMap<&CircuitId, Ended> {
    let mut circuits: BTreeMap<&CircuitId, Ended> = BTreeMap::new();
    for (ending, times) in history.proofs() {
        let ended = circuits.entry(&ending.circuit).or_default();
        ended.proved += 1;
        ended.proofs.extend(times.map(|times| (ending.at, times)));
    }
    for (ending, _) in history.failures() {
        circuits.entry(&ending.circuit).or_default().failed += 1;
    }
    circuits
}

/// The choice of the range, and how many tasks ended in it.
pub(super) fn throughput(history: &History) -> Html {
    let proved = history.proofs().count() as u64;
    let failed = history.failures().count() as u64;
    let proved_at = history.proofs().map(|(ending, _)| ending.at);
    let failed_at = history.failures().map(|(ending, _)| ending.at);
    let recent = history.proofs_of_last_minute();
    html! {
        section #plots {
            .head { h2 { "The last " (history.range.words) } (history.range.links()) }
            (coverage_note(history))
            @if proved + failed == 0 {
                p.empty { "No proof and no failure in this time." }
            } @else {
                .figures {
                    span { b { (number(proved)) } "proved" }
                    span { b { (number(failed)) } "failed" }
                    span { b { (number(recent)) } "proved in the last minute" }
                }
                figure.plot {
                    figcaption {
                        span { "Tasks per " (duration(history.range.column_ms)) }
                        span.key.low { "proved" }
                        span.key.bad { "failed" }
                    }
                    (history.axis().counts(proved_at, failed_at))
                }
            }
        }
    }
}

/// How far back the data reaches.
fn coverage_note(history: &History) -> Html {
    let cut = |since: UnixMillis, why: &str| {
        let length = duration(history.activity.now.0.saturating_sub(since.0));
        format!("The data is complete only for the last {length}. {why}.")
    };
    let text = match history.gap {
        None => "The data covers the whole range.".to_owned(),
        Some(Gap::Deleted(since)) => cut(since, "Older tasks have been deleted from the ledger"),
        Some(Gap::TooMany(since)) => cut(since, "The range has more tasks than one page reads"),
    };
    html! { p.coverage_note.cut[history.gap.is_some()] { (text) " Times of day are in UTC." } }
}

/// The charts of a circuit's own page. The history has only that circuit's tasks.
pub(super) fn circuit_charts(history: &History) -> Html {
    let proved = by_circuit(history).into_iter().find(|(_, ended)| !ended.proofs.is_empty());
    let charts = proved.map(|(id, ended)| charts(history, id, &ended));
    html! { #history { (throughput(history)) (charts.unwrap_or_default()) } }
}

/// A table with the times of each circuit, and charts of the first ones. `own` are the circuits
/// that the tenant has added, which are listed even without tasks.
pub(super) fn circuit_table(history: &History, own: &[CircuitId]) -> Html {
    let mut circuits = by_circuit(history);
    for id in own {
        circuits.entry(id).or_default();
    }
    let mut circuits: Vec<(&CircuitId, Ended)> = circuits.into_iter().collect();
    let hidden = circuits.len().saturating_sub(ROWS_MAX) as u64;
    // Idle circuits are left out before those with tasks.
    circuits.sort_by_cached_key(|(id, times)| {
        (times.count() == 0, !is_own(id), Reverse(times.count()))
    });
    circuits.truncate(ROWS_MAX);
    circuits.sort_by_key(|(id, _)| !is_own(id));
    let charted = circuits.iter().filter(|(_, ended)| !ended.proofs.is_empty()).take(CHARTED_MAX);
    html! {
        @if !circuits.is_empty() {
            table.times {
                thead { tr {
                    th { "Circuit" } th.number { "Proved" } th.number.wide { "Failed" }
                    @for part in PARTS {
                        th.number { (part.name()) small { "median" } }
                        th.number.wide { (part.name()) small { "95th percentile" } }
                    }
                } }
                tbody { @for (id, ended) in &circuits { tr { (row(history, id, ended)) } } }
            }
        }
        @if hidden > 0 {
            @let more = count(hidden, "more circuit");
            p.empty { a href="/circuits" { (more) } ", each with its own page." }
        }
        @for (id, ended) in charted {
            .charted { h3 { (link(history, id)) } (charts(history, id, ended)) }
        }
    }
}

fn link(history: &History, id: &CircuitId) -> Html {
    // An operator has no page for the circuit of another tenant.
    if id.tenant() != TenantId::DEFAULT && !history.activity.tenants.is_empty() {
        return tasks_link(history, id.tenant(), "", id);
    }
    html! { a.name href={ "/circuits/" (id.name()) (history.range.query()) } { (id.name()) } }
}

fn row(history: &History, id: &CircuitId, ended: &Ended) -> Html {
    html! {
        td { (link(history, id)) @if !is_own(id) { " " span.tag { "built in" } } }
        td.number { (number(ended.proved)) }
        td.number.wide.(if ended.failed > 0 { "bad" } else { "quiet" }) { (number(ended.failed)) }
        @for part in PARTS {
            @let [median, high] = texts(ended.spread(part));
            td.number { (median) } td.number.wide.quiet { (high) }
        }
    }
}

fn texts(spread: Option<Percentiles>) -> [String; 2] {
    let both = spread.map(|Percentiles { median, high }| [median, high].map(duration));
    both.unwrap_or_else(|| ["–", "–"].map(str::to_owned))
}

/// The waiting and the proving of one circuit, each with a value axis of its own.
fn charts(history: &History, id: &CircuitId, ended: &Ended) -> Html {
    let chart = |part: Part| {
        let [median, high] = texts(ended.spread(part));
        let label = format!("{} times of {} over time", part.name(), id.name());
        let durations = ended.proofs.iter().map(|(at, times)| (*at, times.get(part)));
        html! {
            figcaption {
                span { (part.name()) }
                span.key.low { "median " b { (median) } }
                span.key.high { "95th percentile " b { (high) } }
            }
            (history.axis().durations(&label, durations))
        }
    };
    html! { .pair { @for part in PARTS { figure.plot.(part.class()) { (chart(part)) } } } }
}

#[cfg(test)]
mod tests {
    use super::super::history::tests::{NOW, hour_with, proof};
    use super::*;

    /// The cells of each row of the table, without tags.
    fn rows(page: &str) -> Vec<String> {
        let body = page.split("<tbody>").nth(1).unwrap().split("</tbody>").next().unwrap();
        let texts = |row: &str| {
            let texts = row.split('<').filter_map(|part| Some(part.split_once('>')?.1.trim()));
            texts.filter(|text| !text.is_empty()).collect::<Vec<_>>().join("|")
        };
        body.split_terminator("</tr>").map(texts).collect()
    }

    #[test]
    fn each_circuit_has_times_of_its_own_and_users_circuits_come_first() {
        let mut ended = vec![proof("merkle-poseidon-4", 5, 10); 9];
        ended.extend(vec![proof("7/fast:latest", 5, 50); 3]);
        ended.extend([proof("7/slow:v2", 5, 300_000), proof("range:latest", 5, 20)]);
        let idle = CircuitId::stored("7/idle:latest").unwrap();
        let page = circuit_table(&hour_with(ended), &[idle]).into_string();
        let expected = [
            "fast:latest|3|0|7 ms|7 ms|50 ms|50 ms",
            "slow:v2|1|0|7 ms|7 ms|5 min|5 min",
            "idle:latest|0|0|–|–|–|–",
            "merkle-poseidon-4|built in|9|0|7 ms|7 ms|10 ms|10 ms",
            "range:latest|built in|1|0|7 ms|7 ms|20 ms|20 ms",
        ];
        assert_eq!(rows(&page), expected);
        assert!(page.contains(">60 ms</text>") && page.contains(">6 min</text>"), "{page}");
    }

    #[test]
    fn the_page_stays_small_with_many_tasks_and_circuits() {
        let name = |number: u64| format!("circuit-{}:latest", number % 1_000);
        let ended = (0..50_000).map(|number| proof(&name(number), number * 70, number)).collect();
        let history = hour_with(ended);
        let page = html! { (throughput(&history)) (circuit_table(&history, &[])) }.into_string();
        assert_eq!(rows(&page).len(), ROWS_MAX);
        assert!(page.contains("<b>50,000</b>proved") && page.contains("988 more circuits"));
        assert!(page.len() < 150_000, "{} bytes", page.len());
    }

    #[test]
    fn the_page_says_how_far_back_its_data_reaches() {
        let mut history = hour_with(vec![proof("a:b", 5, 10)]);
        assert!(throughput(&history).into_string().contains("The data covers the whole range."));
        history.gap = Some(Gap::TooMany(UnixMillis(NOW.0 - 720_000)));
        let page = throughput(&history).into_string();
        assert!(page.contains("the last 12 min. The range has more tasks than"), "{page}");
        assert!(page.contains(r#"class="missing""#), "{page}");
    }
}
