//! A damaged key gives no proof. The store has the tests of keys' files.

use super::*;
use crate::loaded::AttemptError;
use crate::{Bytes32, CircuitInput, MerkleWitness, catalog};
use group::Curve;
use group::CurveAffine;
use rand_chacha::ChaCha20Rng;
use rand_core::SeedableRng;
use std::sync::{Arc, OnceLock};

/// One key for all tests, because generating it takes longer than most of them.
pub(crate) fn shared_key() -> &'static ProvingKey {
    static KEY: OnceLock<ProvingKey> = OnceLock::new();
    let circuit = catalog::find("merkle-poseidon-4").unwrap();
    KEY.get_or_init(|| ProvingKey::generate(circuit, &mut ChaCha20Rng::seed_from_u64(0)).unwrap())
}

/// The shared key with changed parameters.
fn altered(change: impl FnOnce(&mut Parameters<Bls12>)) -> ProvingKey {
    let mut parameters = shared_key().parameters.clone();
    change(&mut parameters);
    ProvingKey::new(shared_key().circuit(), KeyOrigin::Dev, parameters).unwrap()
}

#[test]
fn a_proof_that_came_out_false_is_never_given_out() {
    fn alter<P: CurveAffine<Curve: Curve<Affine = P>>>(points: &mut Arc<Vec<P>>, position: usize) {
        let point = &mut Arc::make_mut(points)[position];
        *point = (point.to_curve() + P::generator()).to_affine();
    }
    fn alter_last<P: CurveAffine<Curve: Curve<Affine = P>>>(points: &mut Arc<Vec<P>>) {
        let last = points.len() - 1;
        alter(points, last);
    }
    type Change = fn(&mut Parameters<Bls12>);
    let changes: [(&str, Change); 4] = [
        ("the constant's in A", |key| alter(&mut key.a, 0)),
        ("B in G2", |key| alter_last(&mut key.b_g2)),
        ("H", |key| alter(&mut key.h, 0)),
        ("L", |key| alter_last(&mut key.l)),
    ];
    let leaves: Vec<Bytes32> = (1..=16).map(|i| Bytes32::new([i; 32])).collect();
    let input = CircuitInput::MerklePoseidon(MerkleWitness::open(&leaves, 9).unwrap());
    assert!(altered(|_| {}).prove(&input).is_ok());
    for (name, change) in changes {
        let key = altered(change);
        assert_eq!(key.verifying_key().digest(), shared_key().verifying_key().digest());
        assert!(matches!(key.prove(&input), Err(AttemptError::WrongProof)), "{name}");
    }
}
