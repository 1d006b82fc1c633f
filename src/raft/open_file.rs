//! An open file that knows whether the next start would find it.
//!
//! A deleted or moved file still takes writes and fsyncs, so its path is compared with its inode.
//! `cp` keeps the inode, so the file must also contain what was last written to it.

use parking_lot::Mutex;
use redb::backends::FileBackend;
use redb::{BackendError, StorageBackend};
use std::fs::File;
use std::io::{self, ErrorKind};
use std::ops::{Bound, Range};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use zkpnet_system::FileId;

/// This covers redb's header and the head of a journal record. Both differ with every commit.
const SAMPLE_BYTES: usize = 320;

/// Clones share the file.
#[derive(Clone, Debug)]
pub(super) struct OpenFile(Arc<Inner>);

#[derive(Debug)]
struct Inner {
    file: FileBackend,
    path: PathBuf,
    inode: FileId,
    /// The file's beginning, and those of the two latest writes elsewhere. Locked during each
    /// write. The earlier write shows a copy that came between the check and the latest write.
    samples: Mutex<[Sample; 3]>,
}

#[derive(Debug, Default)]
struct Sample {
    offset: u64,
    bytes: Vec<u8>,
}

impl OpenFile {
    pub(super) fn new(file: File, path: &Path) -> io::Result<Self> {
        let inode = FileId::of(&file)?;
        let path = path.to_owned();
        let file = FileBackend::new(file);
        Ok(Self(Arc::new(Inner { file, path, inode, samples: Mutex::default() })))
    }

    /// Remembers the beginning of a file that may not be written for long.
    pub(super) fn sample_beginning(&self) -> io::Result<()> {
        self.change(|[first, ..]| {
            *first = Sample { offset: 0, bytes: vec![0; SAMPLE_BYTES] };
            Ok(self.0.file.read(0, &mut first.bytes)?)
        })
    }

    /// Whether the file was deleted, moved or replaced. An error of the disk does not count, since
    /// the next write reports it. Blocks.
    pub(super) fn is_lost(&self) -> bool {
        match FileId::at(&self.0.path) {
            Ok(found) => found != self.0.inode || self.lacks(&*self.0.samples.lock()),
            Err(error) => matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory),
        }
    }

    /// Whether this file has that name. Blocks.
    pub(super) fn is_at(&self, path: &Path) -> bool {
        FileId::at(path).is_ok_and(|found| found == self.0.inode)
    }

    fn lacks(&self, samples: &[Sample]) -> bool {
        samples.iter().any(|Sample { offset, bytes }| {
            let found = &mut [0; SAMPLE_BYTES][..bytes.len()];
            match self.0.file.read(*offset, found) {
                Ok(()) => found != bytes.as_slice(),
                Err(error) => io::Error::from(error).kind() == ErrorKind::UnexpectedEof,
            }
        })
    }

    fn write_sampled(&self, samples: &mut [Sample; 3], offset: u64, data: &[u8]) -> io::Result<()> {
        forget(samples, offset..offset + data.len() as u64);
        let [first, earlier, latest] = samples;
        let sample = Sample { offset, bytes: data[..data.len().min(SAMPLE_BYTES)].to_vec() };
        if offset < SAMPLE_BYTES as u64 {
            *first = sample;
        } else if latest.bytes.is_empty() {
            *latest = sample;
        } else {
            *earlier = std::mem::replace(latest, sample);
        }
        Ok(self.0.file.write(offset, data)?)
    }

    /// A write into foreign content would damage it, and hide that it is foreign.
    fn change(&self, change: impl FnOnce(&mut [Sample; 3]) -> io::Result<()>) -> io::Result<()> {
        let mut samples = self.0.samples.lock();
        if self.lacks(&*samples) {
            return Err(io::Error::other("another program has overwritten the file"));
        }
        // After a failed write the content is unknown.
        change(&mut samples).inspect_err(|_| *samples = Default::default())
    }
}

fn forget(samples: &mut [Sample], changed: Range<u64>) {
    for sample in samples {
        if sample.offset < changed.end && changed.start < sample.offset + sample.bytes.len() as u64
        {
            *sample = Sample::default();
        }
    }
}

impl StorageBackend for OpenFile {
    fn write(&self, offset: u64, data: &[u8]) -> Result<(), BackendError> {
        Ok(self.change(|samples| self.write_sampled(samples, offset, data))?)
    }

    fn set_len(&self, length: u64) -> Result<(), BackendError> {
        Ok(self.change(|samples| {
            forget(samples, length..u64::MAX);
            Ok(self.0.file.set_len(length)?)
        })?)
    }

    fn len(&self) -> Result<u64, BackendError> {
        self.0.file.len()
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
        self.0.file.read(offset, out)
    }

    fn sync_data(&self) -> Result<(), BackendError> {
        self.0.file.sync_data()
    }

    fn close(&self) -> Result<(), BackendError> {
        self.0.file.close()
    }

    fn try_lock_range(&self, from: Bound<u64>, to: Bound<u64>) -> Result<bool, BackendError> {
        self.0.file.try_lock_range(from, to)
    }

    fn try_lock_shared_range(
        &self,
        from: Bound<u64>,
        to: Bound<u64>,
    ) -> Result<bool, BackendError> {
        self.0.file.try_lock_shared_range(from, to)
    }

    fn lock_range(&self, from: Bound<u64>, to: Bound<u64>) -> Result<(), BackendError> {
        self.0.file.lock_range(from, to)
    }

    fn lock_shared_range(&self, from: Bound<u64>, to: Bound<u64>) -> Result<(), BackendError> {
        self.0.file.lock_shared_range(from, to)
    }

    fn unlock_range(&self, from: Bound<u64>, to: Bound<u64>) -> Result<(), BackendError> {
        self.0.file.unlock_range(from, to)
    }

    fn query_lock_range(&self, from: Bound<u64>, to: Bound<u64>) -> Result<bool, BackendError> {
        self.0.file.query_lock_range(from, to)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_older_copy_is_noticed_also_if_it_comes_between_the_check_and_a_write() {
        // The write begins a round, replaces the journal's last note, or follows it.
        for offset in [0, 2048, 3072] {
            let temporary = tempfile::NamedTempFile::new().unwrap();
            let file = OpenFile::new(temporary.reopen().unwrap(), temporary.path()).unwrap();
            let older = [0; 4096];
            for (offset, data) in [(0, &older[..]), (1024, b"task"), (2048, b"one"), (2048, b"two")]
            {
                file.write(offset, data).unwrap();
                assert!(!file.is_lost());
            }
            let raced = file.change(|samples| {
                std::fs::write(temporary.path(), older)?;
                file.write_sampled(samples, offset, b"next")
            });
            assert!(raced.is_ok() && file.is_lost(), "{offset}");
        }
    }
}
