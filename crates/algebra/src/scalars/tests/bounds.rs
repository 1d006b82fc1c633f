//! No limb overflows in the vectorised Poseidon hash, whatever its inputs and constants are.
//!
//! The test is here because other crates cannot reach the model.

use blstrs::Scalar;

use crate::scalars::Operations;
use crate::simd::bounds::{Fma254, Ifma254, WorstCase};

// What the hash imports from its crate. The values do not matter, because each round reduces.
const WIDTH: usize = 3;
const FULL_ROUNDS: usize = 8;
const PARTIAL_ROUNDS: usize = 24;

#[derive(Default)]
struct Parameters {
    round_constants: [[Scalar; WIDTH]; FULL_ROUNDS + PARTIAL_ROUNDS],
    matrix: [[Scalar; WIDTH]; WIDTH],
}

trait ProofField {
    fn poseidon() -> Parameters {
        Parameters::default()
    }
}

impl ProofField for Scalar {}

#[allow(dead_code)]
mod poseidon {
    use crate as zkpnet_algebra;

    zkpnet_test_recompile::recompile!("../poseidon/src/vector.rs");

    pub(crate) fn assert_has_capacity<S: ScalarSimd<Lanes: PartialEq>>(simd: S) {
        let any = everywhere(simd, Scalar::ZERO);
        let constants = Constants::derive(|_| any);
        assert!(hash(simd, &constants, [any; WIDTH]) == any, "the hash is not reduced");
    }
}

#[test]
fn avx2_and_ifma_have_room_for_poseidon() {
    WorstCase::<Fma254<_>>::check(|simd| poseidon::assert_has_capacity(Operations(simd)));
    WorstCase::<Ifma254<_>>::check(|simd| poseidon::assert_has_capacity(Operations(simd)));
}
