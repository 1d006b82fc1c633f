//! A file that several threads read at the same time.

use std::io::{self, Read, Seek, SeekFrom};
use std::sync::{Arc, Mutex, PoisonError};

use crate::AnyFile;

/// Each clone has its own position.
#[derive(Clone)]
pub struct SharedFile<'a> {
    file: Arc<Mutex<&'a mut (dyn AnyFile + Send)>>,
    position: u64,
}

impl<'a> SharedFile<'a> {
    pub(crate) fn new(file: &'a mut (dyn AnyFile + Send)) -> Self {
        Self { file: Arc::new(Mutex::new(file)), position: 0 }
    }
}

impl Read for SharedFile<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let mut file = self.file.lock().unwrap_or_else(PoisonError::into_inner);
        file.seek(SeekFrom::Start(self.position))?;
        let count = file.read(buffer)?;
        self.position += count as u64;
        Ok(count)
    }
}

impl Seek for SharedFile<'_> {
    fn seek(&mut self, to: SeekFrom) -> io::Result<u64> {
        let mut file = self.file.lock().unwrap_or_else(PoisonError::into_inner);
        if let SeekFrom::Current(_) = to {
            file.seek(SeekFrom::Start(self.position))?;
        }
        self.position = file.seek(to)?;
        Ok(self.position)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clones_do_not_move_each_other() {
        let mut file = io::Cursor::new(b"abcdefgh");
        let mut first = SharedFile::new(&mut file);
        let mut second = first.clone();
        let next = |file: &mut SharedFile<'_>| {
            let mut bytes = [0; 2];
            file.read_exact(&mut bytes).map(|()| bytes).unwrap()
        };
        assert_eq!(second.seek(SeekFrom::End(-4)).unwrap(), 4);
        assert_eq!([next(&mut first), next(&mut second)], [*b"ab", *b"ef"]);
        assert_eq!(first.seek(SeekFrom::Current(1)).unwrap(), 3);
        assert_eq!([next(&mut second), next(&mut first)], [*b"gh", *b"de"]);
    }
}
