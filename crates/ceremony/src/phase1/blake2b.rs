//! BLAKE2b (RFC 7693) with a state that can be stored. The record of a `.ptau` file has such a
//! state for each contribution, and no crate of this hash gives access to it.

const BLOCK: usize = 128;

const INITIAL: [u64; 8] = [
    0x6a09_e667_f3bc_c908,
    0xbb67_ae85_84ca_a73b,
    0x3c6e_f372_fe94_f82b,
    0xa54f_f53a_5f1d_36f1,
    0x510e_527f_ade6_82d1,
    0x9b05_688c_2b3e_6c1f,
    0x1f83_d9ab_fb41_bd6b,
    0x5be0_cd19_137e_2179,
];

/// The order of the words in each round, one hexadecimal digit for each.
const SCHEDULES: [u64; 10] = [
    0x0123_4567_89ab_cdef,
    0xea48_9fd6_1c02_b753,
    0xb8c0_52fd_ae36_7194,
    0x7931_dcbe_265a_40f8,
    0x9057_24af_e1bc_683d,
    0x2c6a_0b83_4d75_fe19,
    0xc51f_ed4a_0763_928b,
    0xdb7e_c139_50f4_862a,
    0x6fe9_b308_c2d7_14a5,
    0xa284_7615_fb9e_3cd0,
];

/// The hash of 64 bytes, without a key.
pub(crate) struct Resumable {
    /// Earlier bytes remain behind the filled part, and are stored too.
    block: [u8; BLOCK],
    filled: usize,
    state: [u64; 8],
    /// The bytes before the block.
    compressed: u64,
}

impl Resumable {
    pub(crate) const fn new() -> Self {
        let mut state = INITIAL;
        state[0] ^= 0x0101_0040;
        Self { block: [0; BLOCK], filled: 0, state, compressed: 0 }
    }

    /// The reverse of [`Self::stored`]. Returns `None` if the bytes are no state.
    pub(crate) fn resume(stored: &[u8; 216]) -> Option<Self> {
        let (block, words) = stored.split_first_chunk()?;
        let word = |index: usize| u64::from_le_bytes(words.as_chunks().0[index]);
        let filled = usize::try_from(word(9)).ok().filter(|filled| *filled <= BLOCK)?;
        Some(Self { block: *block, filled, state: std::array::from_fn(word), compressed: word(8) })
    }

    /// The block, the state, the bytes before the block, and those in it.
    pub(crate) fn stored(&self) -> [u8; 216] {
        let words = self.state.into_iter().chain([self.compressed, self.filled as u64]);
        let mut bytes = self.block.into_iter().chain(words.flat_map(u64::to_le_bytes));
        std::array::from_fn(|_| bytes.next().unwrap_or(0))
    }

    pub(crate) fn update(&mut self, mut bytes: &[u8]) {
        while !bytes.is_empty() {
            if self.filled == BLOCK {
                self.compress(self.block, BLOCK, false);
                self.filled = 0;
            }
            // As in snarkjs, whole blocks bypass the buffer unless they are the last.
            if let (0, Some((block, rest @ [_, ..]))) = (self.filled, bytes.split_first_chunk()) {
                self.compress(*block, BLOCK, false);
                bytes = rest;
                continue;
            }
            let (taken, rest) = bytes.split_at(bytes.len().min(BLOCK - self.filled));
            self.block[self.filled..][..taken.len()].copy_from_slice(taken);
            (self.filled, bytes) = (self.filled + taken.len(), rest);
        }
    }

    pub(crate) fn finish(mut self) -> [u8; 64] {
        self.block[self.filled..].fill(0);
        self.compress(self.block, self.filled, true);
        std::array::from_fn(|i| self.state[i / 8].to_le_bytes()[i % 8])
    }

    fn compress(&mut self, block: [u8; BLOCK], length: usize, is_last: bool) {
        self.compressed = self.compressed.wrapping_add(length as u64);
        let words: [u64; 16] = std::array::from_fn(|i| u64::from_le_bytes(block.as_chunks().0[i]));
        let mut v: [u64; 16] =
            std::array::from_fn(|i| if i < 8 { self.state[i] } else { INITIAL[i - 8] });
        v[12] ^= self.compressed;
        v[14] ^= if is_last { u64::MAX } else { 0 };
        for schedule in SCHEDULES.iter().cycle().take(12) {
            let word = |index: usize| words[(schedule >> (60 - 4 * index)) as usize % 16];
            // Four columns, and then four diagonals.
            for mix in 0..8 {
                let [a, b, c, d] = [0, 1, 2, 3].map(|row| 4 * row + (mix + mix / 4 * row) % 4);
                for (half, [first, second]) in [[32, 24], [16, 63]].into_iter().enumerate() {
                    v[a] = v[a].wrapping_add(v[b]).wrapping_add(word(2 * mix + half));
                    v[d] = (v[d] ^ v[a]).rotate_right(first);
                    v[c] = v[c].wrapping_add(v[d]);
                    v[b] = (v[b] ^ v[c]).rotate_right(second);
                }
            }
        }
        (0..8).for_each(|i| self.state[i] ^= v[i] ^ v[i + 8]);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use blake2::{Blake2b512, Digest};

    #[test]
    fn the_hash_is_the_same_wherever_it_is_stored_and_resumed() {
        let bytes: Vec<u8> = (0..400u32).map(|i| (i * i / 7) as u8).collect();
        for end in [0, 1, 127, 128, 129, 256, 384, 400] {
            for middle in 0..=end {
                let mut first = Resumable::new();
                first.update(&bytes[..middle]);
                let mut second = Resumable::resume(&first.stored()).unwrap();
                second.update(&bytes[middle..end]);
                assert_eq!(second.finish()[..], Blake2b512::digest(&bytes[..end])[..]);
            }
        }
        assert!(Resumable::resume(&[0xff; 216]).is_none());
    }
}
