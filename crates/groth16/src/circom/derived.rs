//! Numbers and points that snarkjs derives from a hash.

use rand_chacha::ChaCha20Rng;
use rand_core::{RngCore, SeedableRng};

use super::points::{Element, Point};

/// A stream of such values.
pub(super) struct Derived(ChaCha20Rng);

impl Derived {
    /// Takes the first 32 bytes.
    pub(super) fn of<const N: usize>(hash: &[u8; N]) -> Self {
        let mut seed = [0; 32];
        for (to, from) in seed.chunks_mut(4).zip(hash.chunks(4)) {
            to.iter_mut().zip(from.iter().rev()).for_each(|(to, from)| *to = *from);
        }
        Self(ChaCha20Rng::from_seed(seed))
    }

    pub(super) fn word(&mut self) -> u64 {
        u64::from(self.0.next_u32()) << 32 | u64::from(self.0.next_u32())
    }

    pub(super) fn point<A: Point>(&mut self) -> A {
        loop {
            let x = A::BaseField::derive(&mut || self.word());
            let greater = self.0.next_u32() & 1 == 1;
            if let Some(point) = A::with_x(x, greater) {
                return point.times_cofactor();
            }
        }
    }
}
