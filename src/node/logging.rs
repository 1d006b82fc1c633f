//! Everything that a running node writes to standard error: the log, its greeting, panics and its
//! fatal error. All of it passes one queue ([`LOG`]), in order, so a stalled reader blocks nothing.

use super::signals;
use std::backtrace::{Backtrace, BacktraceStatus};
use std::cell::RefCell;
use std::io::{self, Write};
use std::panic::PanicHookInfo;
use std::sync::LazyLock;
use std::time::Duration;
use tracing::Metadata;
use tracing_subscriber::filter::{LevelFilter, Targets};
use tracing_subscriber::fmt::MakeWriter;
use tracing_subscriber::layer::SubscriberExt as _;
use tracing_subscriber::util::SubscriberInitExt as _;
use zkpnet_base::telemetry::log_queue::{Gap, LOG, LineKind};
use zkpnet_config::{Loaded, LogFormat, LogLevel};

/// The target of the audit log.
const AUDIT: &str = "zkpnet::audit";
/// The name of the events that mark a gap.
const GAP: &str = "gap";
/// How long a panic waits for its message to be written. A second panic may abort the process.
const PANIC_WAIT: Duration = Duration::from_millis(100);

/// Whether the thread that writes the queue runs. The first line starts it.
static HAS_WRITER: LazyLock<bool> = LazyLock::new(|| {
    let write = || LOG.write_to(io::stderr(), describe);
    std::thread::Builder::new().name("log".to_owned()).spawn(write).is_ok()
});

thread_local! {
    /// The formatted marks of a gap, on the writer's thread.
    static MARKS: RefCell<Vec<u8>> = const { RefCell::new(Vec::new()) };
}

/// Starts logging to standard error. Standard output is reserved for the results of commands.
pub(super) fn start_logging(loaded: &Loaded) {
    let log = &loaded.config.log;
    let lines = tracing_subscriber::fmt::layer()
        .with_ansi(zkpnet_offline::print::is_screen(&io::stderr()))
        // This would write to standard error directly.
        .log_internal_errors(false)
        .with_writer(Destinations);
    let subscriber = tracing_subscriber::registry().with(log_filter(log.level));
    // This fails only for a second start in one process. The first subscriber stays active.
    let started = match log.format {
        LogFormat::Json => subscriber.with(lines.json()).try_init(),
        LogFormat::Console => subscriber.with(lines).try_init(),
    };
    if started.is_ok() {
        LazyLock::force(&HAS_WRITER);
        std::panic::set_hook(Box::new(report_panic));
    }
}

/// Starts the log of a service. It begins with the notices about the configuration and its
/// unencrypted links, and names the signals that the service ignores.
pub(super) fn start_logging_with_notices(loaded: &Loaded) {
    start_logging(loaded);
    for notice in &loaded.notices {
        tracing::warn!("{notice}");
    }
    for link in loaded.unencrypted_links() {
        tracing::warn!("{link}");
    }
    signals::log_ignored();
}

/// Prints a text for the person who started the process, after the lines that were logged before.
pub(super) fn greet(text: &str) {
    write(LineKind::Notice, text.as_bytes());
}

/// Flushes the log for a limited time when it is dropped, also by a panic.
pub(super) struct FlushAtEnd;

impl Drop for FlushAtEnd {
    fn drop(&mut self) {
        LOG.flush();
    }
}

fn write(kind: LineKind, text: &[u8]) {
    if *HAS_WRITER {
        LOG.push(kind, text);
    } else {
        // A process that cannot start threads is about to end, and must still say why.
        let _ = io::stderr().write_all(text);
    }
}

/// Replaces the standard hook, which would wait for standard error without a limit.
fn report_panic(panic: &PanicHookInfo<'_>) {
    let thread = std::thread::current();
    let backtrace = Backtrace::capture();
    let mut text = format!("thread '{}' {panic}\n", thread.name().unwrap_or("<unnamed>"));
    if backtrace.status() == BacktraceStatus::Captured {
        text += &format!("stack backtrace:\n{backtrace}\n");
    }
    write(LineKind::Notice, text.as_bytes());
    LOG.is_written_within(PANIC_WAIT);
}

/// Formats the marks of a gap like all other lines. They are errors, so that every level shows
/// them. The audit log gets a mark with its own target, because readers select it by that.
fn describe(gap: Gap) -> Vec<u8> {
    tracing::error!(
        name: GAP,
        target: "zkpnet::log",
        lines = gap.service + gap.audit,
        "log lines were dropped here: standard error did not accept them"
    );
    if gap.audit > 0 {
        tracing::error!(name: GAP, target: AUDIT, lines = gap.audit, "the audit log has a gap here");
    }
    MARKS.take()
}

/// Chooses the destination of each event.
struct Destinations;

enum Destination {
    Queue(LineKind),
    /// A mark must not pass the queue, because it belongs before the lines that wait there.
    Marks,
}

impl MakeWriter<'_> for Destinations {
    type Writer = Destination;

    fn make_writer(&self) -> Destination {
        Destination::Queue(LineKind::Ordinary)
    }

    fn make_writer_for(&self, event: &Metadata<'_>) -> Destination {
        match (event.name(), event.target()) {
            (GAP, _) => Destination::Marks,
            (_, AUDIT) => Destination::Queue(LineKind::Audit),
            _ => Destination::Queue(LineKind::Ordinary),
        }
    }
}

impl Write for Destination {
    /// The subscriber writes each event with one call.
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        match self {
            Self::Queue(kind) => write(*kind, line),
            Self::Marks => MARKS.with_borrow_mut(|marks| marks.extend_from_slice(line)),
        }
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// The log filter. Libraries log at the chosen level only for `debug` and `trace`.
fn log_filter(level: LogLevel) -> Targets {
    let own = match level {
        LogLevel::Error => LevelFilter::ERROR,
        LogLevel::Warn => LevelFilter::WARN,
        LogLevel::Info => LevelFilter::INFO,
        LogLevel::Debug => return Targets::new().with_default(LevelFilter::DEBUG),
        LogLevel::Trace => return Targets::new().with_default(LevelFilter::TRACE),
    };
    Targets::new()
        .with_default(LevelFilter::WARN)
        // A prefix, which covers all our crates.
        .with_target("zkpnet", own)
        // openraft logs every failed attempt to reach a peer, ten times a second. zkpnet logs the
        // important ones itself.
        .with_target("openraft", LevelFilter::OFF)
        // actix-http logs every malformed request from outside as an error.
        .with_target("actix_http::h1::dispatcher", LevelFilter::OFF)
}

#[cfg(test)]
mod tests {
    use super::*;
    use tracing::Level;

    #[test]
    fn libraries_log_at_the_chosen_level_only_for_developers() {
        let is_logged = |level, target, event| log_filter(level).would_enable(target, &event);
        assert!(is_logged(LogLevel::Info, "zkpnet_raft", Level::INFO));
        assert!(!is_logged(LogLevel::Info, "zkpnet_raft", Level::DEBUG));
        assert!(!is_logged(LogLevel::Error, "zkpnet_raft", Level::WARN));
        assert!(is_logged(LogLevel::Info, "hyper", Level::WARN));
        assert!(!is_logged(LogLevel::Info, "hyper", Level::INFO));
        assert!(!is_logged(LogLevel::Info, "openraft::core", Level::ERROR));
        assert!(is_logged(LogLevel::Trace, "openraft::core", Level::TRACE));
    }
}
