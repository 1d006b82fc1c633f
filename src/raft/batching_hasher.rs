//! BLAKE3 for many short pieces. Its vector code needs many kilobytes at once.

const BATCH_BYTES: usize = 64 << 10;

#[derive(Debug, Default)]
pub(super) struct BatchingHasher {
    hasher: blake3::Hasher,
    /// Less than a batch.
    waiting: Vec<u8>,
}

impl BatchingHasher {
    pub(super) fn update(&mut self, mut bytes: &[u8]) {
        while let Some((end, rest)) = bytes.split_at_checked(BATCH_BYTES - self.waiting.len()) {
            self.waiting.extend_from_slice(end);
            self.hasher.update(&self.waiting);
            self.waiting.clear();
            bytes = rest;
        }
        self.waiting.extend_from_slice(bytes);
    }

    /// The hash of all bytes so far.
    pub(super) fn finalize(&self) -> blake3::Hash {
        self.hasher.clone().update(&self.waiting).finalize()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_lengths_of_the_pieces_make_no_difference() {
        let bytes: Vec<u8> =
            (0..3 * BATCH_BYTES + 5).map(|position| (position % 251) as u8).collect();
        for length in [999, BATCH_BYTES / 2, BATCH_BYTES, 2 * BATCH_BYTES + 1, bytes.len()] {
            let mut hasher = BatchingHasher::default();
            bytes.chunks(length).for_each(|chunk| hasher.update(chunk));
            assert_eq!(hasher.finalize(), blake3::hash(&bytes), "{length}");
        }
    }
}
