//! A file of which only some ranges are kept: a key without its long lists.
//!
//! With it, the usual reader checks a key that no worker has ever had in one piece.

use std::io::{self, Read, Seek, SeekFrom};

pub(crate) struct Sparse {
    /// Each kept range with its offset.
    ranges: Vec<(u64, Vec<u8>)>,
    len: u64,
    position: u64,
}

impl Sparse {
    /// Each range is its offset and its length, as 64-bit numbers, and then its bytes. The file
    /// ends with the last range.
    pub(crate) fn decode(mut bytes: &[u8]) -> Self {
        let next = || {
            let (offset, rest) = bytes.split_first_chunk()?;
            let (len, rest) = rest.split_first_chunk()?;
            let (range, rest) = rest.split_at_checked(u64::from_le_bytes(*len) as usize)?;
            bytes = rest;
            Some((u64::from_le_bytes(*offset), range.to_vec()))
        };
        let ranges: Vec<_> = std::iter::from_fn(next).collect();
        let len = ranges.last().map_or(0, |(offset, range)| offset + range.len() as u64);
        Self { ranges, len, position: 0 }
    }
}

impl Read for Sparse {
    /// A gap looks like the end of the file, so no reader can take it for content.
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let rest = self.ranges.iter().find_map(|(offset, range)| {
            let start = usize::try_from(self.position.checked_sub(*offset)?).ok()?;
            range.get(start..).filter(|rest| !rest.is_empty())
        });
        let count = rest.unwrap_or_default().read(buffer)?;
        self.position += count as u64;
        Ok(count)
    }
}

impl Seek for Sparse {
    fn seek(&mut self, to: SeekFrom) -> io::Result<u64> {
        let position = match to {
            SeekFrom::Start(position) => Some(position),
            SeekFrom::End(distance) => self.len.checked_add_signed(distance),
            SeekFrom::Current(distance) => self.position.checked_add_signed(distance),
        };
        self.position = position.ok_or(io::ErrorKind::InvalidInput)?;
        Ok(self.position)
    }
}
