//! Traces of tasks across processes, from the submission to the proof.
//!
//! A request has a trace from its client (W3C Trace Context, `traceparent`) or gets a new one. The
//! trace is passed on to every process that works on the task, so that all their logs have the same
//! trace id. The gateway sends it to the coordinator in a header. The coordinator sends it to the
//! worker with the order, and the worker returns it with its report over gRPC. Between submission
//! and lease, the leader keeps it in memory ([`remember_task`]). It is not replicated. If the trace
//! of a task is not known, its id is derived from the task's id (`docs/monitoring.md`).
//!
//! This module owns the ids, the spans, and the bounded queue to the exporter ([`export_to`]).
//! Nothing here makes decisions, blocks, or holds any part of an input.

mod queue;
mod tasks;

pub use queue::{ExportQueue, export_to, is_exporting};
pub use tasks::{forget_task, of_task, remember_task};

use queue::{export, is_new_trace_sampled};
use std::fmt;
use std::time::{Duration, Instant, SystemTime};
use uuid::Uuid;

/// The id of a trace. Never zero.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub struct TraceId(u128);

impl TraceId {
    #[must_use]
    pub const fn to_bytes(self) -> [u8; 16] {
        self.0.to_be_bytes()
    }
}

impl fmt::Display for TraceId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:032x}", self.0)
    }
}

impl fmt::Debug for TraceId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// A span and its trace. It is passed on to the parts that work for the span.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TraceContext {
    trace: TraceId,
    /// The span's id. Zero if the trace has no span yet.
    span: u64,
    is_sampled: bool,
}

/// Length of a `traceparent` of version 0, in bytes.
const TRACEPARENT_LENGTH: usize = 55;

impl TraceContext {
    /// Starts a new trace, which has no span yet.
    #[must_use]
    pub fn new_trace() -> Self {
        // A UUID has six fixed bits. None of them is among the last 56 bits, which must be random
        // according to the recommendation.
        let trace = TraceId(Uuid::new_v4().as_u128());
        Self { trace, span: 0, is_sampled: is_new_trace_sampled(trace.0) }
    }

    /// Returns the trace whose id is the task's id. Used when the trace of the submission is not
    /// known.
    #[must_use]
    pub fn named_by(id: u128) -> Self {
        Self { trace: TraceId(id.max(1)), span: 0, is_sampled: is_new_trace_sampled(id) }
    }

    /// Parses a `traceparent` header. Returns `None` if it does not follow the recommendation.
    #[must_use]
    pub fn parse(header: &[u8]) -> Option<Self> {
        let (own, rest) = header.split_at_checked(TRACEPARENT_LENGTH)?;
        let mut fields = own.split(|byte| *byte == b'-');
        let version = hex(fields.next()?, 2)?;
        let trace = hex(fields.next()?, 32)?;
        let span = hex(fields.next()?, 16)?;
        let flags = hex(fields.next()?, 2)?;
        // A later version begins with the same fields and may add others. Version 255 is forbidden.
        let is_known = version == 0 && rest.is_empty();
        let is_later = (1..255).contains(&version) && rest.first().is_none_or(|byte| *byte == b'-');
        let is_whole = fields.next().is_none() && trace != 0 && span != 0;
        let context = Self {
            trace: TraceId(trace),
            span: u64::try_from(span).ok()?,
            is_sampled: flags & 1 == 1,
        };
        ((is_known || is_later) && is_whole).then_some(context)
    }

    /// Returns the `traceparent` header for this span, or `None` if there is no span.
    #[must_use]
    pub fn traceparent(&self) -> Option<String> {
        let flags = u8::from(self.is_sampled);
        (self.span != 0).then(|| format!("00-{}-{:016x}-{flags:02x}", self.trace, self.span))
    }

    #[must_use]
    pub const fn trace(&self) -> TraceId {
        self.trace
    }

    /// The span's id, or zero if there is none.
    #[must_use]
    pub const fn span(&self) -> u64 {
        self.span
    }

    /// Whether the spans of this trace are to be recorded. The start of the trace decides that.
    #[must_use]
    pub const fn is_sampled(&self) -> bool {
        self.is_sampled
    }

    /// Returns the same context with recording switched off.
    #[must_use]
    pub const fn unsampled(self) -> Self {
        Self { is_sampled: false, ..self }
    }

    /// Returns the context of a new span in the same trace.
    fn child(&self) -> Self {
        Self { span: Uuid::new_v4().as_u64_pair().1, ..*self }
    }
}

/// Parses exactly `digits` hexadecimal digits. They must be in lower case, as the recommendation
/// requires.
fn hex(text: &[u8], digits: usize) -> Option<u128> {
    let is_lower = text.iter().all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f'));
    (text.len() == digits && is_lower)
        .then(|| u128::from_str_radix(std::str::from_utf8(text).ok()?, 16).ok())?
}

/// The relation between a span and the work around it, as in OpenTelemetry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SpanKind {
    /// Work within one process.
    Internal,
    /// Serving a request.
    Server,
    /// Sending a request to another process.
    Client,
    /// Assigning work that another process does later.
    Producer,
    /// Doing work that another process has assigned.
    Consumer,
}

/// The value of a span's attribute. It must not contain any part of an input. The only text from
/// clients that is allowed is the request's id, because it is validated.
#[derive(Clone, Debug, PartialEq)]
pub enum Attribute {
    Text(String),
    Count(u64),
    /// A time in seconds, or a ratio.
    Number(f64),
}

/// A span that has ended, ready for export.
#[derive(Clone, Debug)]
pub struct FinishedSpan {
    /// The name of the work.
    pub name: &'static str,
    pub kind: SpanKind,
    /// The ids of the span and its trace.
    pub context: TraceContext,
    /// The id of the parent span. Zero if there is none.
    pub parent: u64,
    pub began: SystemTime,
    pub took: Duration,
    pub attributes: Vec<(&'static str, Attribute)>,
    pub has_failed: bool,
}

/// A span in progress. Its [`Span::context`] is passed on with the work. The span ends when it is
/// dropped.
///
/// Without an exporter, or if the trace is not sampled, it holds only its ids and records nothing.
#[derive(Debug)]
pub struct Span {
    context: TraceContext,
    recording: Option<Box<Recording>>,
}

#[derive(Debug)]
struct Recording {
    span: FinishedSpan,
    since: Instant,
}

impl Span {
    /// Starts a child span of `parent`.
    #[must_use]
    pub fn begin(name: &'static str, kind: SpanKind, parent: &TraceContext) -> Self {
        let context = parent.child();
        let is_recorded = context.is_sampled() && is_exporting();
        let recording = is_recorded.then(|| {
            let began = SystemTime::now();
            let took = Duration::ZERO;
            let parent = parent.span();
            let attributes = Vec::new();
            let span = FinishedSpan {
                name,
                kind,
                context,
                parent,
                began,
                took,
                attributes,
                has_failed: false,
            };
            Box::new(Recording { span, since: Instant::now() })
        });
        Self { context, recording }
    }

    /// The ids to pass on with the work.
    #[must_use]
    pub const fn context(&self) -> TraceContext {
        self.context
    }

    /// Adds an attribute. `value` is called only if the span is recorded.
    pub fn tell(&mut self, name: &'static str, value: impl FnOnce() -> Attribute) {
        if let Some(recording) = &mut self.recording {
            recording.span.attributes.push((name, value()));
        }
    }

    /// Adds a text attribute.
    pub fn tell_text(&mut self, name: &'static str, value: impl ToString) {
        self.tell(name, || Attribute::Text(value.to_string()));
    }

    /// Marks the span as failed.
    pub fn fail(&mut self) {
        if let Some(recording) = &mut self.recording {
            recording.span.has_failed = true;
        }
    }
}

impl Drop for Span {
    fn drop(&mut self) {
        if let Some(recording) = self.recording.take() {
            let Recording { span, since } = *recording;
            export(FinishedSpan { took: since.elapsed(), ..span });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const GOOD: &str = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01";

    #[test]
    fn a_traceparent_is_read_and_written_alike() {
        let context = TraceContext::parse(GOOD.as_bytes()).unwrap();
        assert_eq!(context.trace().to_string(), "4bf92f3577b34da6a3ce929d0e0e4736");
        assert_eq!((context.span(), context.is_sampled()), (0x00f0_67aa_0ba9_02b7, true));
        assert_eq!(context.traceparent().unwrap(), GOOD);
        let unsampled = GOOD.replace("-01", "-00");
        assert!(!TraceContext::parse(unsampled.as_bytes()).unwrap().is_sampled());
    }

    #[test]
    fn a_later_version_is_read_as_far_as_it_is_known() {
        let later = format!("cc{}-what-comes", &GOOD[2..]);
        assert_eq!(TraceContext::parse(later.as_bytes()), TraceContext::parse(GOOD.as_bytes()));
    }

    #[test]
    fn what_is_no_traceparent_is_none() {
        let zeros = "0".repeat(32);
        let wrong = [
            String::new(),
            "00".to_owned(),
            GOOD.to_uppercase(),
            GOOD.replace("00-4b", "ff-4b"),
            format!("{GOOD}-more"),
            GOOD.replace("4bf92f3577b34da6a3ce929d0e0e4736", &zeros),
            GOOD.replace("00f067aa0ba902b7", &zeros[..16]),
            GOOD.replace('-', "_"),
            GOOD.replace("4bf9", "4bg9"),
            GOOD.replace("4bf92f", "-bf92f"),
            format!("cc{}what-comes", &GOOD[2..]),
        ];
        for wrong in wrong {
            assert_eq!(TraceContext::parse(wrong.as_bytes()), None, "{wrong:?}");
        }
    }

    #[test]
    fn new_traces_differ_and_have_no_span_to_pass_on() {
        let one = TraceContext::new_trace();
        let other = TraceContext::new_trace();
        assert_ne!(one.trace(), other.trace());
        assert_eq!(one.traceparent(), None);
        let child = one.child();
        assert_eq!((child.trace(), child.is_sampled()), (one.trace(), one.is_sampled()));
        assert_ne!(child.span(), one.child().span());
    }
}
