//! Random elements of arkworks' fields and groups.
//!
//! arkworks has an older version of rand_core than all other libraries. Only this file sees it.

use ark_ff::UniformRand;
use ark_std::rand as old;
use rand_core::{CryptoRng, Rng};

/// A value that arkworks can draw.
pub trait Sample: UniformRand {
    /// Draws a uniform value.
    fn sample(rng: &mut (impl Rng + ?Sized)) -> Self {
        Self::rand(&mut ArkRng(rng))
    }
}

impl<T: UniformRand> Sample for T {}

/// Gives arkworks the numbers of a generator, unchanged.
pub struct ArkRng<R>(pub R);

impl<R: Rng> old::RngCore for ArkRng<R> {
    fn next_u32(&mut self) -> u32 {
        self.0.next_u32()
    }

    fn next_u64(&mut self) -> u64 {
        self.0.next_u64()
    }

    fn fill_bytes(&mut self, bytes: &mut [u8]) {
        self.0.fill_bytes(bytes);
    }

    fn try_fill_bytes(&mut self, bytes: &mut [u8]) -> Result<(), old::Error> {
        self.0.fill_bytes(bytes);
        Ok(())
    }
}

impl<R: CryptoRng> old::CryptoRng for ArkRng<R> {}
