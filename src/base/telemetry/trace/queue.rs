//! The queue between the code that ends spans and the exporter. There is one per process, like the
//! recorder of metrics. Its size is limited and no sender waits. Spans that do not fit are dropped
//! and counted, because a slow collector must not slow down a proof.

use super::super::table;
use super::FinishedSpan;
use metrics::Counter;
use std::sync::OnceLock;
use std::sync::mpsc::{self, Receiver, SyncSender};

/// The most spans in the queue. Each takes some hundred bytes.
const QUEUE_MAX: usize = 4096;

static EXPORTER: OnceLock<Exporter> = OnceLock::new();

struct Exporter {
    queue: SyncSender<FinishedSpan>,
    dropped: Counter,
    /// One in this many of the traces that start here is sampled.
    sample_one_in: u32,
}

/// The receiving end of the queue.
pub struct ExportQueue(pub Receiver<FinishedSpan>);

/// Starts recording and queueing spans. One in `sample_one_in` of the traces that start here is
/// sampled. Returns `None` if the process already has an exporter.
#[must_use]
pub fn export_to(sample_one_in: u32) -> Option<ExportQueue> {
    let (queue, spans) = mpsc::sync_channel(QUEUE_MAX);
    let dropped = table::TRACE_SPANS.counter(&["dropped"]);
    let exporter = Exporter { queue, dropped, sample_one_in: sample_one_in.max(1) };
    EXPORTER.set(exporter).ok().map(|()| ExportQueue(spans))
}

#[must_use]
pub fn is_exporting() -> bool {
    EXPORTER.get().is_some()
}

/// Whether a trace that starts here is sampled. Always true in a process without an exporter, so
/// that the other processes decide.
pub(super) fn is_new_trace_sampled(id: u128) -> bool {
    // The lowest bits of an id are random, even if it is a task's id.
    EXPORTER
        .get()
        .is_none_or(|exporter| (id as u64).is_multiple_of(u64::from(exporter.sample_one_in)))
}

pub(super) fn export(span: FinishedSpan) {
    if let Some(exporter) = EXPORTER.get()
        && exporter.queue.try_send(span).is_err()
    {
        exporter.dropped.increment(1);
    }
}
