//! The queue between the threads that log and the one thread that writes to standard error.
//!
//! A write to a pipe, a terminal or a file may block for any time. So no other thread writes, and
//! no thread waits for room in the queue. A line that does not fit, or cannot be written, is
//! dropped and counted. The log gets a mark where the lines are missing.

use parking_lot::{Condvar, Mutex};
use std::io::{ErrorKind, Write};
use std::mem::take;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

/// The queue of this process. It holds more than ten thousand lines of requests.
pub static LOG: LogQueue = LogQueue::new(4 << 20);

/// A pipe keeps a write of this size in one piece. So the lines of processes that share a pipe do
/// not mix.
const CHUNK_BYTES: usize = 4096;
/// The writer pauses after each batch. Under load it would otherwise be woken for every line, which
/// costs more than the write.
const PAUSE: Duration = Duration::from_millis(2);
/// How long a flush waits for all lines.
const FLUSH_LIMIT: Duration = Duration::from_secs(2);
/// How long it then waits for the audit log and the notices alone.
const HURRIED_LIMIT: Duration = Duration::from_secs(1);

/// Each kind may fill more of the queue than the one before it. So a flood of requests displaces
/// neither the audit log nor the reason why the process ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LineKind {
    Ordinary,
    Audit,
    /// A greeting, a panic, or a fatal error.
    Notice,
}

/// The numbers of missing lines.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Gap {
    /// Lines that do not belong to the audit log.
    pub service: u64,
    pub audit: u64,
}

impl Gap {
    fn add(&mut self, kind: LineKind) {
        match kind {
            LineKind::Audit => self.audit += 1,
            LineKind::Ordinary | LineKind::Notice => self.service += 1,
        }
    }
}

enum Entry {
    Line(LineKind, Vec<u8>),
    Gap(Gap),
}

pub struct LogQueue {
    /// The room for ordinary lines. Each further kind has an eighth of it more.
    bytes_max: usize,
    state: Mutex<State>,
    filled: Condvar,
    dropped_service: AtomicU64,
    dropped_audit: AtomicU64,
    /// Whether the writer drops ordinary lines, because the process is about to end.
    is_hurried: AtomicBool,
}

struct State {
    entries: Vec<Entry>,
    /// The size of `entries` and of the batch that is being written.
    bytes: usize,
    is_writing: bool,
    is_writer_asleep: bool,
}

impl LogQueue {
    const fn new(bytes_max: usize) -> Self {
        let state =
            State { entries: Vec::new(), bytes: 0, is_writing: false, is_writer_asleep: false };
        Self {
            bytes_max,
            state: Mutex::new(state),
            filled: Condvar::new(),
            dropped_service: AtomicU64::new(0),
            dropped_audit: AtomicU64::new(0),
            is_hurried: AtomicBool::new(false),
        }
    }

    /// Queues a text that ends with a line break, or drops it.
    pub fn push(&self, kind: LineKind, text: &[u8]) {
        let eighths = match kind {
            LineKind::Ordinary => 8,
            LineKind::Audit => 9,
            LineKind::Notice => 10,
        };
        let line = Entry::Line(kind, text.to_vec());
        let bytes = size_of::<Entry>() + text.len();
        let mut state = self.state.lock();
        if state.bytes + bytes <= self.bytes_max / 8 * eighths {
            state.bytes += bytes;
            state.entries.push(line);
        } else {
            self.count_dropped(kind);
            if !matches!(state.entries.last(), Some(Entry::Gap(_))) {
                state.entries.push(Entry::Gap(Gap::default()));
            }
            if let Some(Entry::Gap(gap)) = state.entries.last_mut() {
                gap.add(kind);
            }
        }
        let is_asleep = take(&mut state.is_writer_asleep);
        drop(state);
        if is_asleep {
            self.filled.notify_one();
        }
    }

    /// All lines that were dropped since the start.
    pub(crate) fn dropped(&self) -> Gap {
        Gap {
            service: self.dropped_service.load(Ordering::Relaxed),
            audit: self.dropped_audit.load(Ordering::Relaxed),
        }
    }

    fn count_dropped(&self, kind: LineKind) {
        let count =
            if kind == LineKind::Audit { &self.dropped_audit } else { &self.dropped_service };
        count.fetch_add(1, Ordering::Relaxed);
    }

    /// Waits a limited time until the queue is written. If the reader is too slow for all lines, it
    /// gets only the audit log and the notices.
    pub fn flush(&self) {
        if self.is_hurried.load(Ordering::Relaxed) || !self.is_written_within(FLUSH_LIMIT) {
            self.is_hurried.store(true, Ordering::Relaxed);
            self.is_hurried.store(!self.is_written_within(HURRIED_LIMIT), Ordering::Relaxed);
        }
    }

    /// Waits until the queue is empty, for `limit` at most.
    pub fn is_written_within(&self, limit: Duration) -> bool {
        let began = Instant::now();
        let is_written = || {
            let state = self.state.lock();
            state.entries.is_empty() && !state.is_writing
        };
        while !is_written() {
            if began.elapsed() >= limit {
                return false;
            }
            std::thread::sleep(PAUSE);
        }
        true
    }

    /// Writes the lines until the process ends. `describe` makes the lines that mark a gap.
    pub fn write_to(&self, out: impl Write, describe: fn(Gap) -> Vec<u8>) {
        let mut output = Output::new(self, out, describe);
        loop {
            output.write_batch();
            std::thread::sleep(PAUSE);
        }
    }

    /// Waits for entries, and returns all of them with their size.
    fn take_batch(&self) -> (Vec<Entry>, usize) {
        let mut state = self.state.lock();
        while state.entries.is_empty() {
            state.is_writer_asleep = true;
            self.filled.wait(&mut state);
        }
        state.is_writing = true;
        (take(&mut state.entries), state.bytes)
    }
}

/// The writer's end of the queue.
struct Output<'a, W> {
    queue: &'a LogQueue,
    out: W,
    describe: fn(Gap) -> Vec<u8>,
    /// The lines for the next write. It is empty while a gap is not marked.
    chunk: Vec<u8>,
    /// The kind of each line in `piece`, and where the line ends.
    ends: Vec<(LineKind, usize)>,
    /// The lines that are missing after the last written one.
    gap: Gap,
    /// Whether a write of this batch has failed. The next batch tries again.
    has_failed: bool,
    /// Whether the output ends in the middle of a line.
    is_cut: bool,
}

impl<'a, W: Write> Output<'a, W> {
    fn new(queue: &'a LogQueue, out: W, describe: fn(Gap) -> Vec<u8>) -> Self {
        let (chunk, ends, gap) = Default::default();
        Self { queue, out, describe, chunk, ends, gap, has_failed: false, is_cut: false }
    }

    /// Waits for lines, and writes them. Their room is freed all at once, so that a slow reader
    /// gets a few long gaps instead of many short ones.
    fn write_batch(&mut self) {
        let (entries, bytes) = self.queue.take_batch();
        self.has_failed = false;
        for entry in entries {
            match entry {
                Entry::Line(kind, text) => self.add(kind, &text),
                Entry::Gap(gap) => {
                    self.write_chunk();
                    self.gap.service += gap.service;
                    self.gap.audit += gap.audit;
                }
            }
        }
        self.write_chunk();
        self.mark_gap();
        let mut state = self.queue.state.lock();
        state.bytes -= bytes;
        state.is_writing = false;
    }

    fn add(&mut self, kind: LineKind, text: &[u8]) {
        if kind == LineKind::Ordinary && self.queue.is_hurried.load(Ordering::Relaxed) {
            self.write_chunk();
            return self.drop_line(kind);
        }
        if self.chunk.len() + text.len() > CHUNK_BYTES {
            self.write_chunk();
        }
        self.mark_gap();
        if self.has_failed {
            return self.drop_line(kind);
        }
        self.chunk.extend_from_slice(text);
        self.ends.push((kind, self.chunk.len()));
    }

    fn drop_line(&mut self, kind: LineKind) {
        self.gap.add(kind);
        self.queue.count_dropped(kind);
    }

    fn write_chunk(&mut self) {
        let chunk = take(&mut self.chunk);
        let written = self.write(&chunk);
        for (kind, _) in take(&mut self.ends).into_iter().filter(|(_, end)| *end > written) {
            self.drop_line(kind);
        }
    }

    fn mark_gap(&mut self) {
        if self.gap == Gap::default() || self.has_failed {
            return;
        }
        let mut mark = if self.is_cut { vec![b'\n'] } else { Vec::new() };
        mark.extend((self.describe)(self.gap));
        if self.write(&mark) == mark.len() {
            self.gap = Gap::default();
        }
    }

    /// Returns the number of bytes that were written.
    fn write(&mut self, bytes: &[u8]) -> usize {
        let mut written = 0;
        while written < bytes.len() && !self.has_failed {
            match self.out.write(&bytes[written..]) {
                Ok(count @ 1..) => {
                    written += count;
                    self.is_cut = bytes[written - 1] != b'\n';
                }
                // Another process that shares the pipe may have made it non-blocking.
                Err(error)
                    if matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::Interrupted) =>
                {
                    std::thread::sleep(PAUSE);
                }
                Ok(0) | Err(_) => self.has_failed = true,
            }
        }
        written
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use LineKind::{Audit, Notice, Ordinary};

    /// A disk with limited room. It keeps each write apart.
    struct Disk {
        writes: Vec<String>,
        free_bytes: usize,
    }

    impl Write for Disk {
        fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
            let count = bytes.len().min(self.free_bytes);
            if count == 0 {
                return Err(ErrorKind::StorageFull.into());
            }
            self.free_bytes -= count;
            self.writes.push(String::from_utf8(bytes[..count].to_vec()).unwrap());
            Ok(count)
        }

        fn flush(&mut self) -> std::io::Result<()> {
            Ok(())
        }
    }

    fn output(queue: &LogQueue, free_bytes: usize) -> Output<'_, Disk> {
        let describe = |gap: Gap| format!("gap {} {}\n", gap.service, gap.audit).into_bytes();
        Output::new(queue, Disk { writes: Vec::new(), free_bytes }, describe)
    }

    #[test]
    fn a_full_queue_keeps_room_for_the_audit_log_and_notices_and_marks_each_gap() {
        let queue = LogQueue::new(8 * (size_of::<Entry>() + 2));
        (0..11).for_each(|_| queue.push(Ordinary, b"o\n"));
        (0..3).for_each(|_| queue.push(Audit, b"a\n"));
        queue.push(Notice, b"n\n");
        assert!(!queue.is_written_within(Duration::ZERO));
        let mut output = output(&queue, usize::MAX);
        output.write_batch();
        queue.push(Ordinary, b"z\n");
        output.write_batch();
        assert!(queue.is_written_within(Duration::ZERO));
        assert_eq!(output.out.writes.concat(), "o\n".repeat(8) + "gap 3 0\na\ngap 0 2\nn\nz\n");
        assert_eq!(queue.dropped(), Gap { service: 3, audit: 2 });
    }

    #[test]
    fn lines_that_a_full_disk_refuses_are_marked_when_it_has_room_again() {
        let queue = LogQueue::new(1 << 20);
        let mut output = output(&queue, 6);
        queue.push(Ordinary, b"one\n");
        queue.push(Ordinary, b"two\n");
        output.write_batch();
        queue.push(Audit, b"three\n");
        output.write_batch();
        output.out.free_bytes = usize::MAX;
        queue.push(Ordinary, b"four\n");
        output.write_batch();
        assert_eq!(output.out.writes.concat(), "one\ntw\ngap 1 1\nfour\n");
        assert_eq!(queue.dropped(), Gap { service: 1, audit: 1 });
    }

    #[test]
    fn a_hurried_writer_drops_only_ordinary_lines() {
        let queue = LogQueue::new(1 << 20);
        for (kind, text) in [(Audit, b"a\n"), (Ordinary, b"o\n"), (Notice, b"n\n")] {
            queue.push(kind, text);
        }
        queue.is_hurried.store(true, Ordering::Relaxed);
        let mut output = output(&queue, usize::MAX);
        output.write_batch();
        assert_eq!(output.out.writes.concat(), "a\ngap 1 0\nn\n");
    }

    #[test]
    fn each_write_has_whole_lines_and_fits_into_a_pipe() {
        let queue = LogQueue::new(1 << 20);
        let line = "x".repeat(299) + "\n";
        (0..100).for_each(|_| queue.push(Ordinary, line.as_bytes()));
        let mut output = output(&queue, usize::MAX);
        output.write_batch();
        let writes = output.out.writes;
        assert!(writes.iter().all(|chunk| chunk.len() <= CHUNK_BYTES && chunk.ends_with('\n')));
        assert_eq!(writes.concat(), line.repeat(100));
    }
}
