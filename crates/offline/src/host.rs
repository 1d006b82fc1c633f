//! The program in whose process a command runs as a function, such as Node.js.
//!
//! Such a command prints nothing, changes no setting of the process, and can have files in memory.
//! A command reads, writes and prints on one thread, so the host belongs to that thread.

use std::cell::RefCell;
use std::path::{Path, PathBuf};
use zkpnet_prover::{Source, Stop};

/// The path that stands for [`Host::output`].
const OUTPUT: &str = "the output in memory";

thread_local!(static HOST: RefCell<Option<Host>> = const { RefCell::new(None) });

/// What a command gets from its host, and what it leaves there.
#[derive(Default)]
#[non_exhaustive]
pub struct Host {
    /// The inputs in memory, each with the path that stands for it.
    pub files: Vec<(PathBuf, Source)>,
    /// This replaces the variable of the environment.
    pub allows_test_keys: bool,
    pub stop: Stop,
    /// The level and the text of each line.
    pub lines: Vec<(String, String)>,
    /// The hashes in these lines.
    pub hashes: Vec<[u8; 64]>,
    pub output: Vec<u8>,
}

impl Host {
    pub(crate) fn during<T>(&mut self, command: impl FnOnce() -> T) -> T {
        HOST.set(Some(std::mem::take(self)));
        let result = command();
        *self = HOST.take().unwrap_or_default();
        result
    }
}

/// `None` if the command has its own process.
pub(crate) fn with<T>(work: impl FnOnce(&mut Host) -> T) -> Option<T> {
    HOST.with_borrow_mut(|host| host.as_mut().map(work))
}

pub(crate) fn exists() -> bool {
    with(|_| ()).is_some()
}

/// Whether a host has taken the line.
pub(crate) fn takes_line(level: &str, text: &str) -> bool {
    with(|host| host.lines.push((level.into(), text.into()))).is_some()
}

pub(crate) fn input(path: &Path) -> Source {
    let file = with(|host| host.files.iter().find(|(name, _)| name == path).cloned());
    file.flatten().map_or_else(|| path.into(), |(_, content)| content)
}

pub(crate) fn is_output(path: &Path) -> bool {
    path == Path::new(OUTPUT) && exists()
}

pub(crate) fn write<T>(
    fill: impl FnOnce(&mut std::io::Cursor<Vec<u8>>) -> anyhow::Result<T>,
) -> anyhow::Result<T> {
    let mut file = std::io::Cursor::default();
    let made = fill(&mut file)?;
    with(|host| host.output = file.into_inner());
    Ok(made)
}

/// An error for which a host's programs have a code.
#[derive(Debug, thiserror::Error)]
#[error("{1}")]
pub(crate) struct Coded(pub(crate) zkpnet_prover::binding::Code, pub(crate) String);
