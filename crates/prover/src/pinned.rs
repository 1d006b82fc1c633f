//! A file that gives the same bytes each time that it is read, or fails.
//!
//! A ceremony's commands check a file, and then read it again to use it. In a shared folder, others
//! can change it in between. A private copy could take hundreds of gigabytes, so this remembers the
//! digest of each block instead.

use std::collections::BTreeMap;
use std::io::{self, ErrorKind, Read, Seek, SeekFrom};

const BLOCK_BYTES: u64 = 1 << 18;

pub(crate) struct Pinned<R> {
    file: R,
    length: u64,
    position: u64,
    /// By the start of each block that has been read.
    digests: BTreeMap<u64, blake3::Hash>,
    block: Vec<u8>,
    /// The start of `block`, if it has passed its check.
    start: Option<u64>,
}

impl<R: Read + Seek> Pinned<R> {
    pub(crate) const fn new(file: R, length: u64) -> Self {
        Self { file, length, position: 0, digests: BTreeMap::new(), block: Vec::new(), start: None }
    }

    fn load(&mut self, start: u64) -> io::Result<()> {
        let changed = || io::Error::other("it was changed while the command ran");
        self.start = None;
        let len = BLOCK_BYTES.min(self.length - start) as usize;
        if self.block.len() != len {
            self.block = vec![0; len];
        }
        self.file.seek(SeekFrom::Start(start))?;
        self.file.read_exact(&mut self.block).map_err(|error| match error.kind() {
            ErrorKind::UnexpectedEof => changed(),
            _ => error,
        })?;
        let digest = blake3::hash(&self.block);
        if *self.digests.entry(start).or_insert(digest) != digest {
            return Err(changed());
        }
        self.start = Some(start);
        Ok(())
    }
}

impl<R: Read + Seek> Read for Pinned<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.position >= self.length {
            return Ok(0);
        }
        let start = self.position - self.position % BLOCK_BYTES;
        if self.start != Some(start) {
            self.load(start)?;
        }
        let count = (&self.block[(self.position - start) as usize..]).read(buffer)?;
        self.position += count as u64;
        Ok(count)
    }
}

impl<R> Seek for Pinned<R> {
    fn seek(&mut self, to: SeekFrom) -> io::Result<u64> {
        let position = match to {
            SeekFrom::Start(position) => Some(position),
            SeekFrom::End(distance) => self.length.checked_add_signed(distance),
            SeekFrom::Current(distance) => self.position.checked_add_signed(distance),
        };
        self.position = position.ok_or(ErrorKind::InvalidInput)?;
        Ok(self.position)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::Cursor;

    fn rest(file: &mut (impl Read + Seek), from: SeekFrom) -> io::Result<Vec<u8>> {
        let mut bytes = Vec::new();
        file.seek(from)?;
        file.read_to_end(&mut bytes).map(|_| bytes)
    }

    #[test]
    fn a_pinned_file_gives_its_first_content_or_an_error() {
        let length = 2 * BLOCK_BYTES + 9;
        let start = SeekFrom::Start(0);
        let content: Vec<u8> = (0..length).map(|index| (index % 251) as u8).collect();
        let mut plain = Cursor::new(content.clone());
        let mut pinned = Pinned::new(plain.clone(), length);
        pinned.file.get_mut().push(1);
        for from in [SeekFrom::End(-11), SeekFrom::Current(-3), SeekFrom::End(5), start] {
            assert!(rest(&mut pinned, from).unwrap() == rest(&mut plain, from).unwrap());
        }
        let flipped = [0, BLOCK_BYTES, length - 1].map(|index| {
            let mut changed = content.clone();
            changed[index as usize] ^= 1;
            changed
        });
        for changed in flipped.into_iter().chain([content[..content.len() - 1].to_vec()]) {
            pinned.file = Cursor::new(changed);
            assert!(rest(&mut pinned, start).unwrap_err().to_string().contains("was changed"));
            assert!(pinned.read(&mut [0]).is_err(), "a second attempt gets the changed block");
        }
    }
}
