//! Numbers and points that snarkjs derives from a hash.

use rand_chacha::ChaCha20Rng;
use rand_core::{Rng, SeedableRng};
use sha2::{Digest, Sha256};
use zkpnet_circom::Beacon;

use crate::LoadError;
use crate::points::{Element, Point};
use crate::progress::Watch;

/// Hashes of a beacon that count as one point of progress.
const HASHES_PER_POINT: u64 = 1 << 6;

/// A stream of such values.
pub struct HashRng(ChaCha20Rng);

impl Drop for HashRng {
    /// A contributor's secrets follow from the state.
    fn drop(&mut self) {
        self.0 = ChaCha20Rng::from_seed([0; 32]);
        std::hint::black_box(&mut self.0);
    }
}

impl HashRng {
    /// What [`Self::from_beacon`] counts as progress.
    pub fn points_of(beacon: &Beacon) -> usize {
        ((1 << beacon.iterations_log.min(63)) / HASHES_PER_POINT) as usize
    }

    /// The hashes that these beacons take together.
    pub fn hashes_of<'a>(beacons: impl Iterator<Item = &'a Beacon>) -> u64 {
        beacons.map(|beacon| 1 << beacon.iterations_log.min(63)).fold(0, u64::saturating_add)
    }

    /// Hashes the beacon's value, at most 2^63 times.
    pub fn from_beacon(beacon: &Beacon, watch: Watch<'_>) -> Result<Self, LoadError> {
        let mut hash: [u8; 32] = Sha256::digest(&beacon.value).into();
        for number in 2..=1u64 << beacon.iterations_log.min(63) {
            hash = Sha256::digest(hash).into();
            if number % HASHES_PER_POINT == 0 {
                watch.advance(1)?;
            }
        }
        Ok(Self::from_hash(&hash))
    }

    pub fn scalar<F: Element>(&mut self) -> F {
        F::derive(&mut || self.word())
    }

    /// Takes the first 32 bytes.
    pub fn from_hash<const N: usize>(hash: &[u8; N]) -> Self {
        let mut seed = [0; 32];
        for (to, from) in seed.chunks_mut(4).zip(hash.chunks(4)) {
            to.iter_mut().zip(from.iter().rev()).for_each(|(to, from)| *to = *from);
        }
        Self(ChaCha20Rng::from_seed(seed))
    }

    fn word(&mut self) -> u64 {
        u64::from(self.0.next_u32()) << 32 | u64::from(self.0.next_u32())
    }

    pub fn point<A: Point>(&mut self) -> A {
        loop {
            let x = self.scalar();
            let greater = self.0.next_u32() & 1 == 1;
            if let Some(point) = A::with_x(x, greater) {
                return point.times_cofactor();
            }
        }
    }
}
