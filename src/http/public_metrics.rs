//! `/metrics` for a caller that is no operator, where API keys are required.
//!
//! A proof's duration depends on private inputs, so this page must not time one, even on an idle
//! service. Figures about the node are current. All others come from a sample. In a sample, a sum
//! of times moves only once it covers several new events. A new metric is sampled by default.

use super::sampled::Sampled;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use zkpnet_actors::coordinator::worker_registry::PROOFS_PER_SUM;
use zkpnet_base::telemetry::{Kind, Metric, table};

/// No proof changes these.
const CURRENT: [&Metric; 21] = [
    &table::UP,
    &table::BUILD_INFO,
    &table::FINDING_SEVERITY,
    &table::CERTIFICATE_LEFT,
    &table::RAFT_IS_LEADER,
    &table::RAFT_HAS_LEADER,
    &table::RAFT_TERM,
    &table::RAFT_LEADER_CHANGES,
    &table::RAFT_PEER_UP,
    &table::RAFT_MEMBER_HANGS,
    &table::RAFT_MEMBERS,
    &table::SCHEDULER_ENABLED,
    &table::WORKERS,
    &table::CAPACITY_LEASES,
    &table::WORKER_REGISTERED,
    &table::WORKER_CAPACITY,
    &table::GATEWAY_HAS_LEADER,
    &table::GATEWAY_COORDINATOR_REACHABLE,
    &table::ARCHIVE_UP,
    &table::BUCKET_UP,
    &table::BACKUP_TAKEN,
];
/// These are sampled too, but may rise between two samples. See [`rises_early`].
const RISING: [&Metric; 4] =
    [&table::WORK, &table::DEDICATED_WORK, &table::RAFT_COMMIT_INDEX, &table::RAFT_APPLIED_INDEX];
/// An alert compares the log indexes of several nodes, whose samples differ in age.
const INDEX_STEP: f64 = 1_000.0;
/// How often a client has asked for its task tells how long that took, so such counts are rounded.
const POLLS_STEP: f64 = 100.0;

/// The public page of one process. Clones share it.
#[derive(Clone, Default)]
pub struct PublicMetrics(Sampled<Arc<Mutex<Sample>>>);

impl PublicMetrics {
    /// `exact` renders the page that operators get, or nothing if the process is ending.
    pub async fn page(&self, exact: impl AsyncFn() -> Option<String> + 'static) -> Option<String> {
        let now = exact().await?;
        let mut sums = Sums::default();
        let take =
            async move || Arc::new(Mutex::new(sums.sample(&exact().await.unwrap_or_default())));
        let sample = self.0.latest(take).await;
        Some(sample.lock().page(&now))
    }
}

/// A line of Prometheus' text format.
struct Line<'a> {
    text: &'a str,
    /// The metric's name, without the suffix of a histogram's part.
    metric: &'a str,
    /// The name with its labels, and the value. A comment has neither.
    series: Option<(&'a str, f64)>,
}

impl<'a> Line<'a> {
    fn all(page: &'a str) -> impl Iterator<Item = Self> {
        page.lines().filter_map(Self::parse)
    }

    fn parse(text: &'a str) -> Option<Self> {
        if text.starts_with('#') {
            return Some(Self { text, metric: text.split(' ').nth(2)?, series: None });
        }
        let (series, value) = text.rsplit_once(' ')?;
        let name = series.split('{').next()?;
        let mut stems = ["_bucket", "_sum", "_count"].into_iter();
        let metric = stems.find_map(|suffix| name.strip_suffix(suffix).filter(is_histogram));
        Some(Self {
            text,
            metric: metric.unwrap_or(name),
            series: Some((series, value.parse().ok()?)),
        })
    }

    fn is_of(&self, metrics: &[&Metric]) -> bool {
        metrics.iter().any(|metric| metric.name == self.metric)
    }
}

fn is_histogram(name: &&str) -> bool {
    table::all().any(|metric| metric.name == *name && matches!(metric.kind, Kind::Histogram(_)))
}

/// The `_count` of the histogram that this series is a part of.
fn count_of(metric: &str, series: &str) -> String {
    let labels = series.split_once('{').map_or("", |(_, rest)| rest.trim_end_matches('}'));
    let labels = labels.split(',').filter(|label| !label.is_empty() && !label.starts_with("le="));
    match labels.collect::<Vec<_>>().join(",").as_str() {
        "" => format!("{metric}_count"),
        labels => format!("{metric}_count{{{labels}}}"),
    }
}

/// Whether requests of this series can wait for a task, compute a witness, or poll.
fn is_about_a_task(series: &str) -> bool {
    let routes = ["route=\"/api/v1/tasks/", "route=\"/api/v1/proof/", "/prove\"", "/input\""];
    routes.iter().any(|route| series.contains(route))
}

fn is_poll(series: &str) -> bool {
    let is_read = series.contains("method=\"GET\"") || series.contains("/results\"");
    is_read && is_about_a_task(series) && series.contains("status=\"200\"")
}

/// An autoscaler must see a new queue at once. That tells when a task began, but not when it ended.
fn rises_early(line: &Line<'_>, series: &str, rise: f64) -> bool {
    match line.is_of(&[&table::WORK, &table::DEDICATED_WORK]) {
        true => series.contains("state=\"waiting\"") && rise > 0.0,
        false => rise >= INDEX_STEP,
    }
}

/// The sums of times, as they were last published.
#[derive(Default)]
struct Sums {
    published: BTreeMap<String, f64>,
    /// The proofs that the published CPU time covers.
    proofs: f64,
}

impl Sums {
    fn sample(&mut self, exact: &str) -> Sample {
        let lines: Vec<_> = Line::all(exact).filter(|line| !line.is_of(&CURRENT)).collect();
        let values: BTreeMap<_, _> = lines.iter().filter_map(|line| line.series).collect();
        let earlier = self.published.clone();
        let published = |series: &str| earlier.get(series).copied().unwrap_or(0.0);
        let is_cpu_due = self.is_cpu_due(&values);
        let mut sample = Sample::default();
        for line in &lines {
            if line.is_of(&RISING) {
                sample.rising.extend(line.series.map(|(series, value)| (series.into(), value)));
                continue;
            }
            let Some((series, mut value)) = line.series else {
                sample.text.extend([line.text, "\n"]);
                continue;
            };
            let is_held = if line.is_of(&[&table::HTTP_DURATION]) {
                // Anyone can add requests to this sum, so waiting for more of them hides nothing.
                if is_about_a_task(series) {
                    continue;
                }
                false
            } else if is_histogram(&line.metric) && !line.metric.starts_with("zkpnet_raft_") {
                let count = count_of(line.metric, series);
                let new = values.get(count.as_str()).unwrap_or(&0.0) - published(&count);
                new < f64::from(PROOFS_PER_SUM)
            } else {
                line.is_of(&[&table::PROCESS_CPU]) && !is_cpu_due
            };
            if is_held {
                value = published(series);
            } else if is_poll(series) {
                value -= value % POLLS_STEP;
            }
            self.published.insert(series.to_owned(), value);
            sample.text.extend([series, " ", &value.to_string(), "\n"]);
        }
        sample
    }

    /// Whether the CPU time since the last publication covers no proof, or enough of them.
    fn is_cpu_due(&mut self, values: &BTreeMap<&str, f64>) -> bool {
        let total = |name: &str| -> f64 {
            values.iter().filter(|(series, _)| series.starts_with(name)).map(|(_, n)| n).sum()
        };
        let verified = total(&format!("{}_count", table::TASK_DURATION.name));
        let proofs = total(table::PROVER_PROOFS.name).max(verified);
        let new = proofs - self.proofs;
        let is_idle = new < 1.0 && total(table::PROVER_RUNNING.name) < 1.0;
        let is_due = is_idle || new >= f64::from(PROOFS_PER_SUM);
        if is_due {
            self.proofs = proofs;
        }
        is_due
    }
}

#[derive(Default)]
struct Sample {
    /// The lines that stay as they are until the next sample.
    text: String,
    rising: BTreeMap<String, f64>,
}

impl Sample {
    /// Completes the sample with what may be shown of the exact page.
    fn page(&mut self, exact: &str) -> String {
        let mut page = self.text.clone();
        for line in Line::all(exact).filter(|line| line.is_of(&CURRENT) || line.is_of(&RISING)) {
            let Some((series, value)) = line.series.filter(|_| line.is_of(&RISING)) else {
                page.extend([line.text, "\n"]);
                continue;
            };
            let shown = self.rising.entry(series.to_owned()).or_insert(value);
            if rises_early(&line, series, value - *shown) {
                *shown = value;
            }
            page.extend([series, " ", &shown.to_string(), "\n"]);
        }
        page
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The exact page of a worker whose proofs have taken two seconds each.
    fn after_proofs(count: u32) -> String {
        let name = table::PROVER_DURATION.name;
        let seconds = 2 * count;
        format!(
            "# TYPE {name} histogram\n\
             {name}_bucket{{circuit=\"a\",le=\"2.5\"}} {count}\n\
             {name}_sum{{circuit=\"a\"}} {seconds}\n\
             {name}_count{{circuit=\"a\"}} {count}\n\
             zkpnet_prover_proofs_total{{circuit=\"a\",outcome=\"proved\"}} {count}\n\
             process_cpu_seconds_total {seconds}\n"
        )
    }

    fn values(page: &str) -> Vec<String> {
        Line::all(page).filter_map(|line| Some(line.series?.1.to_string())).collect()
    }

    #[test]
    fn times_are_published_only_for_ten_proofs_together() {
        let mut sums = Sums::default();
        let mut after = |count| values(&sums.sample(&after_proofs(count)).page("")).join(" ");
        assert_eq!(after(1), "0 0 0 1 0");
        assert_eq!(after(9), "0 0 0 9 0");
        assert_eq!(after(12), "12 24 12 12 24");
        assert_eq!(after(21), "12 24 12 21 24");
        assert_eq!(after(22), "22 44 22 22 44");
    }

    #[test]
    fn proofs_of_another_circuit_do_not_reveal_a_single_one() {
        let both = after_proofs(1) + &after_proofs(50).replace("\"a\"", "\"b\"");
        let page = Sums::default().sample(&both).page("");
        assert!(page.contains("seconds_sum{circuit=\"a\"} 0\n"), "{page}");
        assert!(page.contains("seconds_sum{circuit=\"b\"} 100\n"), "{page}");
    }

    #[test]
    fn between_samples_only_the_node_and_a_growing_queue_change() {
        let exact = |up: u8, running: u8, waiting: u8, index: u32| {
            format!(
                "zkpnet_prover_proofs_running {running}\nzkpnet_up {up}\n\
                 zkpnet_work_cpu_seconds{{state=\"running\"}} {running}\n\
                 zkpnet_work_cpu_seconds{{state=\"waiting\"}} {waiting}\n\
                 zkpnet_raft_commit_index {index}\n"
            )
        };
        let mut sample = Sums::default().sample(&exact(1, 0, 0, 7));
        let mut shown = |exact: String| values(&sample.page(&exact)).join(" ");
        assert_eq!(shown(exact(0, 1, 0, 9)), "0 0 0 0 7");
        assert_eq!(shown(exact(1, 1, 5, 10)), "0 1 0 5 7");
        assert_eq!(shown(exact(1, 0, 0, 2_000)), "0 1 0 5 2000");
    }

    #[test]
    fn requests_that_wait_or_poll_do_not_time_a_task() {
        let labels = |route: &str| format!("method=\"GET\",route=\"/api/v1/{route}\"");
        let exact = ["tasks/{id}", "circuits"].map(|route| {
            format!(
                "zkpnet_http_request_duration_seconds_sum{{{0}}} 3.5\n\
                 zkpnet_http_requests_total{{{0},status=\"200\"}} 142\n",
                labels(route)
            )
        });
        let page = Sums::default().sample(&exact.concat()).page("");
        assert_eq!(values(&page), ["100", "3.5", "142"]);
    }
}
