//! A caller's file, on a disk or in memory.

use std::fs::File;
use std::io::{self, Cursor, Read, Seek};
use std::path::Path;

use zkpnet_circom::Zkey;
use zkpnet_prover::{LoadError, TestKeys, binding};

use crate::Error;
use crate::system;

#[derive(Clone, Copy)]
pub enum Content<'a> {
    Path(&'a Path),
    Bytes(&'a [u8]),
}

impl<'a> Content<'a> {
    /// A path from a caller in C. On Windows, it must be UTF-8.
    pub fn from_path_bytes(bytes: &'a [u8]) -> Option<Self> {
        system::path(bytes).map(Self::Path)
    }

    /// `kind` names the file in errors.
    pub(crate) fn open(self, kind: &'static str) -> Result<Opened<'a>, Error> {
        let (location, length) = match self {
            Self::Bytes(bytes) => (Location::Memory(Cursor::new(bytes)), bytes.len() as u64),
            Self::Path(path) => open(path)
                .map_err(|error| Error::Other(format!("{kind}: {error}: {}", path.display())))?,
        };
        Ok(Opened { kind, length, location })
    }

    /// The number of public signals of a `.zkey`. This does not start the library, so a server can
    /// size its buffers before it forks.
    pub fn public_signals(self) -> Result<u32, Error> {
        crate::threads::caught(|| Ok(self.open("zkey")?.as_key()?.header().public_signals))
    }

    /// The `verification_key.json` of a `.zkey`.
    pub fn verification_key_json(self, test_keys: TestKeys) -> Result<String, Error> {
        binding::verification_key_json(self.open("zkey")?.as_key()?, test_keys)
    }
}

fn open(path: &Path) -> io::Result<(Location<'static>, u64)> {
    let file = system::open_if_regular(path)?;
    let file = file.ok_or_else(|| io::Error::other("not a regular file"))?;
    let length = file.metadata()?.len();
    Ok((Location::Disk(file), length))
}

/// It stays the same file when another one is renamed to its path.
pub(crate) struct Opened<'a> {
    pub(crate) kind: &'static str,
    pub(crate) length: u64,
    location: Location<'a>,
}

enum Location<'a> {
    Disk(File),
    Memory(Cursor<&'a [u8]>),
}

pub(crate) trait Reader: Read + Seek + Send {}

impl<T: Read + Seek + Send> Reader for T {}

impl Opened<'_> {
    /// Begins at the first byte.
    pub(crate) fn reader(&mut self) -> Result<&mut dyn Reader, LoadError> {
        let reader: &mut dyn Reader = match &mut self.location {
            Location::Disk(file) => file,
            Location::Memory(bytes) => bytes,
        };
        reader.rewind().map_err(|error| LoadError::from_system(self.kind, error))?;
        Ok(reader)
    }

    pub(crate) fn as_key(&mut self) -> Result<Zkey<&mut dyn Reader>, LoadError> {
        Zkey::open(self.reader()?).map_err(|error| LoadError::from_format("zkey", &error))
    }

    pub(crate) fn hash(&mut self) -> Result<blake3::Hash, LoadError> {
        if let Location::Memory(bytes) = &self.location {
            return Ok(blake3::hash(bytes.get_ref()));
        }
        // A mapping would save a copy, but ends the process if the file shrinks.
        let hash =
            blake3::Hasher::new().update_reader(self.reader()?).map(|hasher| hasher.finalize());
        hash.map_err(|error| LoadError::from_system(self.kind, error))
    }
}
