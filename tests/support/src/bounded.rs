//! Runs commands with a time limit. `clippy.toml` forbids the ways that have none.

use crate::process::kill;
use crate::{LIMIT, poll_maybe, said, usual_or_long};
use std::io::{self, Read};
use std::process::{Child, Command, Output, Stdio};
use std::sync::{Arc, Mutex};
use std::thread::JoinHandle;
use std::time::Duration;

/// How long a pipe is read after the command has ended. A process that outlives the command can
/// keep it open.
const DRAIN: Duration = Duration::from_secs(10);

/// [`Command::output`] with a time limit, after which the command is killed.
pub trait Bounded {
    /// The command gets no input.
    fn bounded_output(&mut self) -> io::Result<Output> {
        self.output_within(usual_limit())
    }

    fn output_within(&mut self, limit: Duration) -> io::Result<Output>;

    /// The command reads this input.
    fn output_from(&mut self, input: impl Into<Stdio>) -> io::Result<Output>;
}

impl Bounded for Command {
    fn output_within(&mut self, limit: Duration) -> io::Result<Output> {
        finish_within(limit, piped(self).stdin(Stdio::null()).spawn()?)
    }

    fn output_from(&mut self, input: impl Into<Stdio>) -> io::Result<Output> {
        finish(piped(self).stdin(input).spawn()?)
    }
}

fn piped(command: &mut Command) -> &mut Command {
    command.stdout(Stdio::piped()).stderr(Stdio::piped())
}

fn usual_limit() -> Duration {
    usual_or_long(2, 20) * LIMIT
}

/// [`Child::wait_with_output`] with a time limit.
pub fn finish(child: Child) -> io::Result<Output> {
    finish_within(usual_limit(), child)
}

fn finish_within(limit: Duration, mut child: Child) -> io::Result<Output> {
    drop(child.stdin.take());
    let readers = [child.stdout.take().map(Reader::start), child.stderr.take().map(Reader::start)];
    let is_late = poll_maybe(limit, || child.try_wait().unwrap()).is_none();
    if is_late {
        show_processes();
        // This reaches its children too, if it leads a group.
        let mut group = kill("KILL", &format!("-{}", child.id()));
        let _ = group.stderr(Stdio::null()).spawn().and_then(|mut shell| shell.wait());
        let _ = child.kill();
    }
    let status = child.wait()?;
    let [stdout, stderr] = readers.map(|reader| reader.map(Reader::finish).unwrap_or_default());
    let output = Output { status, stdout, stderr };
    if is_late {
        let message = format!("the command was not done within {limit:?}: {}", said(&output));
        return Err(io::Error::new(io::ErrorKind::TimedOut, message));
    }
    Ok(output)
}

fn show_processes() {
    let mut ps = Command::new("ps");
    if let Ok(mut ps) = ps.args(["axfo", "pid,stat,etime,args"]).stdout(Stdio::piped()).spawn() {
        eprintln!("{}", io::read_to_string(ps.stdout.take().unwrap()).unwrap_or_default());
        let _ = ps.wait();
    }
}

/// Empties a pipe on a thread of its own, so that the command never waits for room in it.
struct Reader {
    bytes: Arc<Mutex<Vec<u8>>>,
    thread: JoinHandle<()>,
}

impl Reader {
    fn start(mut pipe: impl Read + Send + 'static) -> Self {
        let bytes = Arc::new(Mutex::new(Vec::new()));
        let shared = Arc::clone(&bytes);
        let thread = std::thread::spawn(move || {
            let mut chunk = [0; 16 << 10];
            loop {
                match pipe.read(&mut chunk) {
                    Ok(count @ 1..) => shared.lock().unwrap().extend_from_slice(&chunk[..count]),
                    Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                    _ => return,
                }
            }
        });
        Self { bytes, thread }
    }

    fn finish(self) -> Vec<u8> {
        poll_maybe(DRAIN, || self.thread.is_finished().then_some(()));
        std::mem::take(&mut self.bytes.lock().unwrap())
    }
}
