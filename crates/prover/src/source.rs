//! Where a file of a circuit is: on a disk, or in memory.

use std::fmt;
use std::fs::File;
use std::io::{self, Cursor, Read, Seek, SeekFrom};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::pinned::Pinned;

/// A file of a circuit. Any path converts into this, and [`Source::bytes`] takes a file's content.
#[derive(Clone, Debug)]
pub struct Source(Location);

#[derive(Clone, Debug)]
enum Location {
    Disk(PathBuf),
    Memory(Bytes),
}

#[derive(Clone)]
struct Bytes(Arc<dyn AsRef<[u8]> + Send + Sync>);

impl Source {
    /// A file in memory, such as a `Vec<u8>` or the result of `include_bytes!`. It is not copied.
    pub fn bytes(content: impl AsRef<[u8]> + Send + Sync + 'static) -> Self {
        Self(Location::Memory(Bytes(Arc::new(content))))
    }

    #[doc(hidden)]
    pub fn open(self) -> io::Result<Reader> {
        Ok(match self.0 {
            Location::Disk(path) => {
                let file = File::open(path)?;
                Reader { length: file.metadata()?.len(), content: Box::new(file) }
            }
            Location::Memory(bytes) => Reader {
                length: bytes.as_ref().len() as u64,
                content: Box::new(Cursor::new(bytes)),
            },
        })
    }
}

impl<P: AsRef<Path>> From<P> for Source {
    fn from(path: P) -> Self {
        Self(Location::Disk(path.as_ref().to_owned()))
    }
}

impl From<&Self> for Source {
    fn from(source: &Self) -> Self {
        source.clone()
    }
}

// Bytes that are only read stay valid after a panic.
impl std::panic::UnwindSafe for Bytes {}
impl std::panic::RefUnwindSafe for Bytes {}

impl AsRef<[u8]> for Bytes {
    fn as_ref(&self) -> &[u8] {
        (*self.0).as_ref()
    }
}

impl fmt::Debug for Bytes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} bytes", self.as_ref().len())
    }
}

trait Content: Read + Seek + Send {}

impl<T: Read + Seek + Send> Content for T {}

/// An open [`Source`].
pub struct Reader {
    content: Box<dyn Content>,
    /// In bytes. A pipe has 0.
    pub length: u64,
}

impl Reader {
    /// From now on, reading fails instead of giving other bytes than the first time.
    ///
    /// # Errors
    /// Fails if this is a pipe.
    pub fn pinned(mut self) -> io::Result<Self> {
        let length = self.content.seek(SeekFrom::End(0))?;
        Ok(Self { content: Box::new(Pinned::new(self.content, length)), length })
    }
}

impl Read for Reader {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.content.read(buffer)
    }
}

impl Seek for Reader {
    fn seek(&mut self, to: SeekFrom) -> io::Result<u64> {
        self.content.seek(to)
    }
}
