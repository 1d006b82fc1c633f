//! Recognises the proving keys of arkworks by their first bytes. They have no magic number.
//!
//! Everything in them is a multiple of eight bytes long. Counts are small numbers, and the words of
//! coordinates look random.

use crate::Curve;

/// How the points of a key are written.
#[derive(Clone, Copy)]
pub(crate) struct Encoding {
    pub(crate) curve: Curve,
    pub(crate) is_compressed: bool,
}

impl Encoding {
    /// The encoding in which `head` has a point of G1, three points of G2, and a count.
    pub(crate) fn of(head: &[u8]) -> Option<Self> {
        let both = |curve| [true, false].map(|is_compressed| Self { curve, is_compressed });
        Curve::ALL.into_iter().flat_map(both).find(|encoding| {
            // Alpha is left out, because it is the point (1, 2) in some test keys.
            let mut words = words(head).skip(encoding.g1_bytes() / 8);
            let in_g2 = 3 * encoding.g2_bytes() / 8;
            !words.by_ref().take(in_g2).any(is_count) && words.next().is_some_and(is_count)
        })
    }

    pub(crate) const fn g1_bytes(self) -> usize {
        self.curve.base_modulus().len() * if self.is_compressed { 1 } else { 2 }
    }

    pub(crate) const fn g2_bytes(self) -> usize {
        2 * self.g1_bytes()
    }
}

/// Whether `head` begins with the points of a key, or with its matrices.
pub(crate) fn is_arkworks_key(head: &[u8]) -> bool {
    Encoding::of(head).is_some() || begins_with_matrix(head)
}

/// Fewer bytes look like a matrix too easily, and are too few for a key.
const KEY_BYTES_MIN: usize = 256;

fn begins_with_matrix(head: &[u8]) -> bool {
    let mut words = words(head);
    let rows = words.next().unwrap_or_default();
    if head.len() < KEY_BYTES_MIN || rows == 0 || !is_count(rows) {
        return false;
    }
    for _ in 0..rows {
        let Some(terms) = words.next() else { return true };
        // A term has four words for its coefficient, and one for its wire.
        let mut wires = (0..terms).map_while(|_| words.nth(4));
        if !is_count(terms) || !wires.all(is_count) {
            return false;
        }
    }
    words.next().is_none_or(|rows_of_b| rows_of_b == rows)
}

fn words(bytes: &[u8]) -> impl Iterator<Item = u64> {
    bytes.as_chunks().0.iter().copied().map(u64::from_le_bytes)
}

const fn is_count(word: u64) -> bool {
    word >> 32 == 0
}
