//! The secrets of a contribution.
//!
//! They and all that follows from them stay on the stack, where `custody` protects them.

use blake2::{Blake2b512, Digest};
use getrandom::SysRng;
use rand_core::{Rng, UnwrapErr};
use zkpnet_algebra::field::{BaseField, Powers};
use zkpnet_algebra::ntt::Scalar;
use zkpnet_circom::Beacon;
use zkpnet_groth16_core::hash_rng::HashRng;
use zkpnet_groth16_core::points::Element;
use zkpnet_groth16_core::progress::Watch;

use crate::{Secret, StepError};

/// What a secret is applied to: the phase, and a hash of its points. A restored snapshot can repeat
/// the system's random bytes, but another input still gets another secret.
#[derive(Clone, Copy)]
pub(crate) enum Input {
    Powers([u8; 64]),
    Key([u8; 64]),
}

impl<'a> Secret<'a> {
    pub(crate) const fn beacon(self) -> Option<&'a Beacon> {
        match self {
            Self::Beacon(beacon) => Some(beacon),
            Self::Random(_) => None,
        }
    }

    /// What [`Self::derived`] counts as progress.
    pub(crate) fn points(self) -> usize {
        self.beacon().map_or(0, HashRng::points_of)
    }

    /// The stream from which the secrets and the random points of the record are drawn.
    pub(crate) fn derived(self, input: Input, watch: Watch<'_>) -> Result<HashRng, StepError> {
        match self {
            Self::Beacon(beacon) if is_usual(beacon) => Ok(HashRng::from_beacon(beacon, watch)?),
            Self::Beacon(_) => Err(StepError::Beacon),
            Self::Random(entropy) => {
                let mut random = [0; 64];
                UnwrapErr(SysRng).fill_bytes(&mut random);
                #[cfg(test)]
                let random = crate::tests::reused_secrets::REPLAYED.get().unwrap_or(random);
                let (phase, input) = match input {
                    Input::Powers(hash) => (b"zkpnet phase 1", hash),
                    Input::Key(hash) => (b"zkpnet phase 2", hash),
                };
                let public = Blake2b512::new_with_prefix(phase).chain_update(input);
                let seed = public.chain_update(random).chain_update(entropy).finalize();
                Ok(HashRng::from_hash::<64>(&seed.into()))
            }
        }
    }
}

/// Whether snarkjs would make a contribution from this beacon.
fn is_usual(Beacon { value, iterations_log }: &Beacon) -> bool {
    (1..=255).contains(&value.len()) && (10..=63).contains(iterations_log)
}

/// The next secret of the stream. Zero would destroy the file.
pub(crate) fn draw<F: Scalar<Prime: Element>>(derived: &mut HashRng) -> Powers {
    loop {
        let secret: F::Prime = derived.scalar();
        if !BaseField::is_zero(&secret) {
            return Powers::constant(&secret);
        }
    }
}
