//! The random numbers that blind a proof.
//!
//! A restored snapshot can repeat the system's random bytes. Two proofs with the same blinding can
//! be linked, and let anyone test guesses about their witnesses. So the bytes are hashed with the
//! key, the witness and the time. If all of these repeat, so does the whole proof.

use std::time::Duration;

use blake3::{Hasher, OutputReader};
use getrandom::SysRng;
use rand_core::{Infallible, Rng, TryCryptoRng, TryRng, UnwrapErr, utils};
use rayon::prelude::*;
use zeroize::Zeroizing;

/// The values that one thread hashes. With many cores, a single hash would delay a large proof.
const PARALLEL_CHUNK_LEN: usize = 1 << 15;

/// The random numbers of one proof.
pub struct Blinding(OutputReader);

impl Blinding {
    /// `key` identifies the key. `secrets` are the witness, or the inputs that determine it.
    #[must_use]
    pub fn new(key: &[u8], secrets: &[[u8; 32]]) -> Self {
        let mut random = Zeroizing::new([0; 32]);
        UnwrapErr(SysRng).fill_bytes(&mut *random);
        Self::from_parts(&random, crate::platform::unix_time(), key, secrets)
    }

    fn from_parts(random: &[u8; 32], time: Duration, key: &[u8], secrets: &[[u8; 32]]) -> Self {
        let digest = |bytes: &[u8]| *blake3::keyed_hash(random, bytes).as_bytes();
        let parts = secrets.par_chunks(PARALLEL_CHUNK_LEN).map(|part| digest(part.as_flattened()));
        let parts = Zeroizing::new(parts.collect::<Vec<_>>());
        let mut seed = Hasher::new_derive_key("zkpnet: the blinding of a Groth16 proof");
        seed.update(&time.as_nanos().to_le_bytes()).update(&digest(key));
        Self(seed.update(parts.as_flattened()).finalize_xof())
    }
}

impl Drop for Blinding {
    fn drop(&mut self) {
        self.0 = Hasher::new().finalize_xof();
        std::hint::black_box(&mut self.0);
    }
}

impl TryRng for Blinding {
    type Error = Infallible;

    fn try_next_u32(&mut self) -> Result<u32, Infallible> {
        utils::next_word_via_fill(self)
    }

    fn try_next_u64(&mut self) -> Result<u64, Infallible> {
        utils::next_word_via_fill(self)
    }

    fn try_fill_bytes(&mut self, bytes: &mut [u8]) -> Result<(), Infallible> {
        self.0.fill(bytes);
        Ok(())
    }
}

impl TryCryptoRng for Blinding {}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_blinding_repeats_only_if_bytes_time_key_and_witness_all_do() {
        let drawn = |random: u8, nanos: u64, key: u8, index: usize| {
            let mut witness = vec![[0; 32]; PARALLEL_CHUNK_LEN + 2];
            witness[index][31] = 1;
            let mut rng =
                Blinding::from_parts(&[random; 32], Duration::from_nanos(nanos), &[key], &witness);
            [rng.next_u64(), rng.next_u64()]
        };
        assert_eq!(drawn(0, 0, 0, 0), drawn(0, 0, 0, 0));
        let witnesses =
            [0, 1, PARALLEL_CHUNK_LEN, PARALLEL_CHUNK_LEN + 1].map(|index| drawn(0, 0, 0, index));
        let others = [drawn(1, 0, 0, 0), drawn(0, 1, 0, 0), drawn(0, 0, 1, 0)];
        let all: std::collections::HashSet<_> = witnesses.iter().chain(&others).flatten().collect();
        assert_eq!(all.len(), 14);
    }
}
