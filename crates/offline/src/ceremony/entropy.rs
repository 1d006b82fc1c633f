//! Reads a participant's entropy from standard input, which other users cannot see.

use crate::console::Console;
use anyhow::Context as _;
use std::io::{self, IsTerminal as _, Read as _};
use std::sync::mpsc;
use std::time::{Duration, Instant};
use zeroize::Zeroizing;

/// A script may leave a pipe open that it never writes to.
const PIPE_WAIT_LIMIT: Duration = Duration::from_secs(2);
/// A device of random bytes never ends.
const BYTES_MAX: usize = 1 << 20;
/// A read of this size bypasses the standard library's buffer, which nothing would wipe.
const CHUNK_BYTES: usize = 1 << 16;

pub(super) type Entropy = Zeroizing<Vec<u8>>;

/// A line from a terminal, or what a pipe or a file gives in time.
pub(super) fn read(console: &Console) -> anyhow::Result<Entropy> {
    let entropy = if io::stdin().is_terminal() { prompt()? } else { from_pipe() };
    if entropy.trim_ascii().is_empty() {
        console.say("INFO", "No entropy was given, so only the system's randomness is used.");
    }
    Ok(entropy)
}

/// Empty at the end of the input.
fn chunk() -> Entropy {
    let mut chunk = Zeroizing::new(vec![0; CHUNK_BYTES]);
    let len = io::stdin().read(&mut chunk).unwrap_or(0);
    chunk.truncate(len);
    chunk
}

fn prompt() -> anyhow::Result<Entropy> {
    // The question goes to standard error, so that must be a terminal too.
    if !io::stderr().is_terminal() {
        return Ok(Entropy::default());
    }
    crate::print::tell("Enter a random text (entropy), or only press Enter. It is not shown.");
    match rpassword::read_password() {
        Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => Ok(Entropy::default()),
        typed => Ok(typed.context("cannot read the terminal; pipe the text")?.into_bytes().into()),
    }
}

fn from_pipe() -> Entropy {
    let (sender, chunks) = mpsc::sync_channel(1);
    let reader = move || {
        while let Some(chunk) = Some(chunk()).filter(|chunk| !chunk.is_empty())
            && sender.send(chunk).is_ok()
        {}
    };
    // The thread may stay blocked until the process ends.
    drop(std::thread::Builder::new().spawn(reader));
    let deadline = Instant::now() + PIPE_WAIT_LIMIT;
    let mut entropy = Zeroizing::new(Vec::with_capacity(BYTES_MAX + CHUNK_BYTES));
    while entropy.len() < BYTES_MAX
        && let Some(left) = deadline.checked_duration_since(Instant::now())
        && let Ok(chunk) = chunks.recv_timeout(left)
    {
        entropy.extend_from_slice(&chunk);
    }
    entropy
}
