//! Compares Poseidon's constraints with the normal function.

pub(crate) mod recording;

use self::recording::Recording;
use bellman::ConstraintSystem;
use blstrs::Scalar;
use ff::Field;
use rand_chacha::ChaCha20Rng;
use rand_core::SeedableRng;
use zkpnet_poseidon::gadget::{self, Num};
use zkpnet_poseidon::hash_pair;

#[test]
fn the_gadget_computes_what_the_clear_form_does_in_240_constraints() {
    let mut rng = ChaCha20Rng::seed_from_u64(1);
    for tag in [0, 1, 2, u64::MAX] {
        let left = Scalar::random(&mut rng);
        let right = Scalar::random(&mut rng);
        let mut cs = Recording::<Scalar>::default();
        let inputs = [left, right].map(|value| {
            let variable = cs.alloc(|| "input", || Ok(value)).unwrap();
            Num::variable(variable, Some(value))
        });
        let output = gadget::hash_pair(&mut cs, tag, &inputs[0], &inputs[1]).unwrap();
        assert_eq!(output.value(), Some(hash_pair(tag, left, right)));
        assert_eq!(cs.constraints(), gadget::CONSTRAINTS);
        assert_eq!(gadget::CONSTRAINTS, 240);
        assert!(cs.is_satisfied());
        // The linear combination itself must evaluate to the output, and not only the value that is
        // stored beside it.
        let lc = output.add_to(Recording::<Scalar>::one(), bellman::LinearCombination::zero());
        assert_eq!(Some(cs.evaluate(&lc)), output.value());
    }
}

#[test]
fn no_assigned_variable_of_the_gadget_can_be_changed() {
    let mut rng = ChaCha20Rng::seed_from_u64(2);
    let mut cs = Recording::<Scalar>::default();
    let inputs = [(); 2].map(|()| {
        let value = Scalar::random(&mut rng);
        Num::variable(cs.alloc(|| "input", || Ok(value)).unwrap(), Some(value))
    });
    gadget::hash_pair(&mut cs, 2, &inputs[0], &inputs[1]).unwrap();
    assert_eq!(cs.unbound_by_changes(&mut rng), Vec::<usize>::new());
}
