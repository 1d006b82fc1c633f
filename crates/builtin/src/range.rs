//! `range`: proves that a hidden number lies between two public ones, without telling the number.
//!
//! The commitment is a hash of the number and of a random blinding. It binds the proof to a number
//! that was agreed on before. Without the blinding, anyone could find the number by trying all.
//!
//! The message ties the proof to one use. Without it, a copied proof would be accepted again.
//! It is in no constraint, as in [`membership`](super::membership).
//!
//! Both differences, `value − min` and `max − value`, must have 64 bits. So the statement holds for
//! all limits below 2^64. An application that checks a proof must compare the limits, too.

use bellman::{Circuit, ConstraintSystem, SynthesisError};

use super::merkle_poseidon::{alloc, number, public};
use zkpnet_groth16::wiped::Wiped;
use zkpnet_poseidon::gadget::{self, Num};
use zkpnet_poseidon::{ProofField, hash_pair};

const BITS: usize = 64;
const TAG_VALUE: u64 = 5;

/// The circuit, with or without a witness.
#[derive(Clone)]
pub struct Range<F: ProofField> {
    /// The limits, and the number between them.
    numbers: Option<Wiped<u64>>,
    /// The commitment, the blinding and the message.
    values: Option<Wiped<F>>,
}

impl<F: ProofField> Range<F> {
    pub fn blank() -> Self {
        Self { numbers: None, values: None }
    }

    pub fn with_witness([min, max, value]: [u64; 3], blinding: F, message: F) -> Self {
        let mut numbers = Wiped::with_capacity(0, 3);
        [min, max, value].into_iter().for_each(|number| numbers.push(number));
        let mut values = Wiped::with_capacity(F::ZERO, 3);
        let commitment = hash_pair(TAG_VALUE, F::from(value), blinding);
        [commitment, blinding, message].into_iter().for_each(|value| values.push(value));
        Self { numbers: Some(numbers), values: Some(values) }
    }
}

impl<F: ProofField> Circuit<F> for Range<F> {
    fn synthesize<CS: ConstraintSystem<F>>(self, cs: &mut CS) -> Result<(), SynthesisError> {
        let numbers = self.numbers.as_deref();
        let small = |index: usize| numbers.map(|numbers| F::from(numbers[index]));
        let secret = |index: usize| self.values.as_ref().map(|values| values[index]);
        let commitment = public(cs, "commitment", secret(0))?;
        let min = public(cs, "min", small(0))?;
        let max = public(cs, "max", small(1))?;
        public(cs, "message", secret(2))?;
        let (variable, value) = alloc(cs, "value", small(2))?;
        let value = Num::variable(variable, value);
        let (variable, blinding) = alloc(cs, "blinding", secret(1))?;
        let blinding = Num::variable(variable, blinding);
        let one = Num::constant(F::ONE);

        let hash = gadget::hash_pair(&mut cs.namespace(|| "hash"), TAG_VALUE, &value, &blinding)?;
        Num::enforce_product(cs, "the commitment is the hash", &hash, &one, &commitment);
        let between = |from: usize, to: usize| {
            numbers.map(|numbers| u128::from(numbers[to].wrapping_sub(numbers[from])))
        };
        for (name, from, to, difference) in
            [("above min", &min, &value, between(0, 2)), ("below max", &value, &max, between(2, 1))]
        {
            let difference = number(&mut cs.namespace(|| name), difference, BITS)?;
            Num::enforce_product(cs, name, &from.plus(F::ONE, &difference), &one, to);
        }
        Ok(())
    }
}
