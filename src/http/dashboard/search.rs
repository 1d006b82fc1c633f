//! Finds tasks by the texts that the pages show about them.

use super::words::{attempt_end, failure_text, status_word};
use crate::api::tasks::document::failure;
use crate::api::tasks::scan::{scan, short_id};
use crate::problem::Problem;
use crate::state::AppState;
use serde_json::json;
use std::time::Duration;
use zkpnet_actors::coordinator::tasks::{JobCounts, ListTasks, TaskList};
use zkpnet_circom::Curve;
use zkpnet_export::snarkjs;
use zkpnet_ledger::{Digest, Labels, Task, TaskFilter, TaskState};

/// A page of the list with the tasks that show this text.
pub(super) async fn search(
    state: &AppState,
    list: ListTasks,
    text: &str,
) -> Result<TaskList, Problem> {
    if text.is_empty() {
        return Ok(state.tasks.list(list).await?);
    }
    if let Some(labelled) = with_label(&list, text.split_once('=')) {
        let found = state.tasks.list(labelled).await?;
        if !found.tasks.is_empty() {
            return Ok(found);
        }
    }
    let term = Term::new(text);
    let found = scan(state, list.clone(), |task| term.matches(task)).await?;
    // The index of labels reaches further back than a scan.
    if found.tasks.is_empty()
        && let Some(labelled) = with_label(&list, text.split_once(char::is_whitespace))
        && let Ok(older) = state.tasks.list(labelled).await
        && !older.tasks.is_empty()
    {
        return Ok(older);
    }
    Ok(found)
}

/// The list of the tasks with this name and value. `None` if these cannot be a label.
fn with_label(list: &ListTasks, label: Option<(&str, &str)>) -> Option<ListTasks> {
    let labels = labels_of(label?)?;
    Some(ListTasks { filter: TaskFilter { labels, ..list.filter.clone() }, ..list.clone() })
}

fn labels_of((name, value): (&str, &str)) -> Option<Labels> {
    let mut labels = Labels::default();
    labels.insert(name.trim(), value.trim()).ok()?;
    Some(labels)
}

/// The counts of the job that the text names, as `job=7` or as the pages show it: `job 7`.
pub(super) async fn job_counts(
    state: &AppState,
    list: &ListTasks,
    text: &str,
) -> Option<JobCounts> {
    let labels = labels_of(text.split_once('=').or_else(|| text.split_once(char::is_whitespace))?)?;
    let circuit = list.filter.circuit.clone();
    let filter = TaskFilter { labels, circuit, ..TaskFilter::default() };
    let counts = state.tasks.count_job(list.tenant, &filter, Duration::ZERO).await.ok()?;
    (counts.total() > 0).then_some(counts)
}

struct Term {
    words: String,
    /// The term as a public signal, if it is a number.
    signal: Option<Digest>,
}

impl Term {
    fn new(text: &str) -> Self {
        // The signals of both curves fit into this curve's field.
        let signals = snarkjs::read_public_in_any_base(
            json!([text]).to_string().as_bytes(),
            Curve::Bls12_381,
        );
        let signal = signals.unwrap_or_default().pop().map(|mut bytes| {
            bytes.reverse();
            Digest(bytes)
        });
        Self { words: normalised(text), signal }
    }

    fn matches(&self, task: &Task) -> bool {
        let has = |text: &str| self.is_in(text);
        has(&short_id(task.id))
            || has(task.circuit.name())
            || has(status_word(task.status()))
            || task.summary.as_deref().is_some_and(has)
            || task.labels.iter().any(|(name, value)| has(&format!("{name} {value}")))
            || failure(task).is_some_and(|(why, code)| has(&why) || has(failure_text(code)))
            || task
                .attempts
                .iter()
                .any(|attempt| has(&format!("{}: {}", attempt.worker, attempt_end(attempt).0)))
            || self.signal.is_some_and(|signal| task.public_inputs.contains(&signal))
            || matches!(&task.state, TaskState::Completed { verifying_key, .. }
                if hex::encode(verifying_key.0) == self.words)
    }

    /// Only whole words count, so that `order 47` does not find `order 4711`.
    fn is_in(&self, text: &str) -> bool {
        let text = normalised(text);
        let words = self.words.as_str();
        // Scripts without case, such as Chinese, may have no spaces between their words.
        let is_word = |character: char| character.is_lowercase() || character.is_numeric();
        let splits_word = |at: usize| {
            let (before, after) = text.split_at(at);
            before.ends_with(is_word) && after.starts_with(is_word)
        };
        // `match_indices` would skip a match that overlaps the previous one.
        let starts = text.char_indices().map(|(at, _)| at);
        let mut starts = starts.filter(|at| text.split_at(*at).1.starts_with(words));
        let is_whole = |at: usize| !splits_word(at) && !splits_word(at + words.len());
        !words.is_empty() && text.contains(words) && starts.any(is_whole)
    }
}

/// Removes what a page changes in a text: capitals, white space and a sentence's full stop.
fn normalised(text: &str) -> String {
    let words: Vec<&str> = text.split_whitespace().collect();
    words.join(" ").trim_end_matches('.').to_lowercase()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api::tasks::document::tests::{ended, task};
    use zkpnet_ledger::{AttemptEnd, FailureReason, UnixMillis};

    #[test]
    fn a_term_may_begin_with_punctuation_overlap_itself_or_be_chinese() {
        for (term, text) in [("#47", "order#47"), ("1 1", "11 1 1"), ("订单", "新订单47")] {
            assert!(Term::new(term).is_in(text), "{term}");
        }
    }

    #[test]
    fn a_task_is_found_by_whole_words_as_they_are_shown_or_copied() {
        let reason = FailureReason::DeadlinePassed;
        let mut task = task(TaskState::Failed { at: UnixMillis(4_000), reason });
        task.summary = Some("Rent  for <Émile>, a=b".into());
        task.attempts.push(ended(1, AttemptEnd::WorkerLost));
        task.labels.insert("order", "4701").unwrap();
        for text in [
            "000000000007",
            "order 4701",
            "order\t4701",
            "4701",
            "Rent for <Émile>, a=b",
            "émile",
            "merkle-poseidon-4",
            "Failed",
            "The deadline passed.",
            "worker-1",
            "worker-1: The worker was lost",
        ] {
            assert!(Term::new(text).matches(&task), "{text}");
        }
        for text in ["order 470", "701", "0000", "worker-10", "completed", "%", ".", "mile"] {
            assert!(!Term::new(text).matches(&task), "{text}");
        }
    }
}
