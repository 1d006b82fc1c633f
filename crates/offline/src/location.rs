//! Where a command reads and writes: on a disk, or in the memory of a program that calls it.

use std::fmt;
use std::io::Cursor;
use std::path::{Path, PathBuf};
use zkpnet_prover::Source;

/// A file to read. It is displayed as its path, or as words that say which file it is.
#[derive(Clone)]
pub enum Input {
    Path(PathBuf),
    /// The usual extension, and the content.
    Memory(&'static str, Source),
}

impl Input {
    pub(crate) fn source(&self) -> Source {
        match self {
            Self::Path(path) => path.into(),
            Self::Memory(_, content) => content.clone(),
        }
    }

    pub(crate) fn path(&self) -> Option<&Path> {
        match self {
            Self::Path(path) => Some(path),
            Self::Memory(..) => None,
        }
    }
}

impl<P: AsRef<Path>> From<P> for Input {
    fn from(path: P) -> Self {
        Self::Path(path.as_ref().to_owned())
    }
}

impl fmt::Display for Input {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Path(path) => path.display().fmt(f),
            Self::Memory(kind, _) => write!(f, "the {kind} in memory"),
        }
    }
}

/// A file to write.
pub(crate) enum Target<'a> {
    Path(&'a Path),
    Memory(&'a mut Vec<u8>),
}

impl Target<'_> {
    pub(crate) const fn path(&self) -> Option<&Path> {
        match self {
            Self::Path(path) => Some(path),
            Self::Memory(_) => None,
        }
    }
}

impl fmt::Display for Target<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Path(path) => path.display().fmt(f),
            Self::Memory(_) => f.write_str("the output in memory"),
        }
    }
}

/// Replaces the content only if `fill` succeeds.
pub(crate) fn write_to_memory<T>(
    content: &mut Vec<u8>,
    fill: impl FnOnce(&mut Cursor<Vec<u8>>) -> anyhow::Result<T>,
) -> anyhow::Result<T> {
    let mut file = Cursor::default();
    let made = fill(&mut file)?;
    *content = file.into_inner();
    Ok(made)
}
