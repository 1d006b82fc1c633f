//! Loads the keys of snarkjs into the prover.

use std::io::{Read, Seek};

use ark_ec::AffineRepr;
use ark_ff::UniformRand;
use rand_core::CryptoRngCore;
use zeroize::Zeroizing;
use zkpnet_circom::{Part, Preparation, R1cs, Witness, Zkey, ZkeyHeader};

use super::check::check_size;
use super::coefficients;
use super::constraints::{Constraints, values};
use super::engine::{Bridge, Domain, Engine, FixedPoints, Proof};
use super::lists::read_list;
use super::prepared::Prepared;
use super::{LoadError, PointChecks, ProveError};
use crate::domain::{Products, Scalar};
use crate::memory::MemoryBound;
use crate::msm::{BASES_MAX, Bases, Instructions, Integer};
use crate::prover::{self, Clock, Failure, PhaseTimes, Points, Query, Reduction, Stop};
use crate::wiped::Wiped;

/// The key of one circuit, ready for proofs.
pub(super) type Key<E> = prover::Key<E, Snarkjs<E>>;

/// The reduction of snarkjs. Its H query has the Lagrange polynomials on the odd 2n-th roots of
/// unity, so the scalars are the values of a·b − c there. A prepared key has other points.
pub(super) struct Snarkjs<E: Engine> {
    pub(super) constraints: Constraints<E::ScalarField>,
    domain: Domain<E::Value>,
    pub(super) prepared: Option<Prepared>,
}

impl<E: Engine> Reduction for Snarkjs<E> {
    type Value = E::Value;
    type Witness<'a> = &'a Witness;

    fn sizes(&self) -> (usize, usize) {
        (self.constraints.wires(), self.domain.size())
    }

    fn products(&self, witness: &Self::Witness<'_>) -> Result<Products<E::Value>, usize> {
        let folded = self.prepared.as_ref().map_or([false; 2], |prepared| prepared.constants);
        let [a, b, c] = self.constraints.rows(&self.domain, &values(witness), folded)?;
        Ok(Products { a, b, c })
    }

    fn integers(witness: Self::Witness<'_>) -> Zeroizing<Vec<Integer>> {
        let mut integers = Zeroizing::new(vec![[0; 4]; witness.values().len()]);
        for (integer, bytes) in integers.iter_mut().zip(witness.values()) {
            let words = bytes.as_chunks::<8>().0;
            *integer = std::array::from_fn(|i| u64::from_le_bytes(words[i]));
        }
        integers
    }

    fn scalars_for_h(&self, products: Products<E::Value>) -> Zeroizing<Vec<Integer>> {
        match &self.prepared {
            Some(prepared) => prepared.scalars(&self.domain, products),
            None => self.domain.on_odd_roots(products),
        }
    }

    fn bytes(&self) -> u64 {
        let tables = Domain::<E::Value>::TABLE_BYTES * self.domain.size() as u64;
        self.constraints.bytes() + tables + self.prepared.as_ref().map_or(0, Prepared::bytes)
    }

    fn proof_bytes(&self) -> u64 {
        let size = self.domain.size();
        let ordinary = Domain::<E::Value>::TRANSFORM_BYTES * size as u64;
        self.prepared.as_ref().map_or(ordinary, |prepared| prepared.proof_bytes(size))
    }
}

/// Reads one point for each wire from `first` on, without those at infinity. The list of points has
/// room for `room` others.
fn read_wires<C: Bridge>(
    file: &mut Zkey<impl Read + Seek>,
    part: Part,
    first: usize,
    room: usize,
) -> Result<(Vec<u32>, Vec<C::Point>), LoadError> {
    let wires_max = (file.header().wires as usize).saturating_sub(first);
    let (mut wires, mut points) = (Vec::new(), Vec::with_capacity(wires_max + room));
    read_list::<C>(file, part, PointChecks::AlreadyDone, |place, piece| {
        for (wire, point) in (first + place..).zip(piece).filter(|(_, point)| !point.is_zero()) {
            wires.push(wire as u32);
            points.push(*point);
        }
        Ok(())
    })?;
    wires.shrink_to_fit();
    Ok((wires, points))
}

fn query<C: Bridge>(
    (listed, points): (Vec<u32>, Vec<C::Point>),
    instructions: Instructions,
) -> Query<C> {
    Query { run: 0..0, listed, bases: C::bases(&points, instructions) }
}

/// Reads the rest of the key whose fixed points these are. The constraints have the key's sizes.
/// This checks no point.
pub(super) fn load<E: Engine>(
    r1cs: Option<&R1cs>,
    file: &mut Zkey<impl Read + Seek>,
    fixed: &FixedPoints<E>,
    instructions: Instructions,
) -> Result<Key<E>, LoadError> {
    check_size::<E>(file.header())?;
    let constraints = match r1cs {
        Some(r1cs) => Constraints::of(r1cs)?,
        None => coefficients::read(file)?,
    };
    let size = file.header().domain as usize;
    let domain = Domain::<E::Value>::new(size, instructions).ok_or(LoadError::TooLarge)?;
    let a = query::<E::First>(read_wires::<E::First>(file, Part::A, 0, 0)?, instructions);
    let b = query::<E::Second>(read_wires::<E::Second>(file, Part::B2, 0, 0)?, instructions);
    let (prepared, for_c) = match file.preparation()? {
        Some(preparation) => {
            let (prepared, points) = Prepared::read::<E>(file, preparation, &domain)?;
            (Some(prepared), points)
        }
        None => (None, read_l_and_h::<E>(file, fixed.ic.len(), &domain)?),
    };
    Ok(prover::Key {
        reduction: Snarkjs { constraints, domain, prepared },
        a,
        b,
        c: query::<E::First>(for_c, instructions),
        alpha1: E::First::own(&fixed.alpha1),
        beta2: E::Second::own(&fixed.beta2),
        delta2: E::Second::own(&fixed.delta2),
        instructions,
    })
}

/// The private wires that have a point in L, and their points followed by those of H.
fn read_l_and_h<E: Engine>(
    file: &mut Zkey<impl Read + Seek>,
    first_private: usize,
    domain: &Domain<E::Value>,
) -> Result<(Vec<u32>, Vec<E::G1Affine>), LoadError> {
    let (wires, mut points) = read_wires::<E::First>(file, Part::L, first_private, domain.size())?;
    points.resize(wires.len() + domain.size(), E::G1Affine::zero());
    let h = &mut points[wires.len()..];
    read_list::<E::First>(file, Part::H, PointChecks::AlreadyDone, |first, piece| {
        (first..).zip(piece).for_each(|(odd_root, point)| h[domain.place_of(odd_root)] = *point);
        Ok(())
    })?;
    Ok((wires, points))
}

/// Makes a proof, and measures its phases.
pub(super) fn prove<E: Engine>(
    key: &Key<E>,
    witness: &Witness,
    rng: &mut dyn CryptoRngCore,
    within: &MemoryBound,
    stop: &Stop,
    clock: Clock<'_>,
) -> Result<(Proof<E>, PhaseTimes), ProveError> {
    if witness.curve() != E::CURVE || witness.values().len() != key.reduction.sizes().0 {
        return Err(ProveError::OtherCircuit);
    }
    let mut blinding = Wiped::blanks(<E::Value as Scalar>::ZERO, 2);
    blinding.fill_with(|| E::Value::of_prime(E::ScalarField::rand(&mut *rng)));
    match key.prove(witness, [&blinding[0], &blinding[1]], within, stop, clock) {
        Ok((Points { a, b, c }, times)) => {
            let (a, c) = (E::First::to_ark(&a), E::First::to_ark(&c));
            Ok((Proof { a, b: E::Second::to_ark(&b), c }, times))
        }
        Err(Failure::Unsatisfied(constraint)) => Err(ProveError::Unsatisfied { constraint }),
        Err(Failure::Stopped) => Err(ProveError::Stopped),
    }
}

/// Terms for each constraint, in all matrices together. A guess that is high for most circuits.
const TERMS: u64 = 16;

/// The memory that a key and one proof with it will take at most, if all wires occur in A and in B.
pub(super) fn memory_to_prove<E: Engine>(
    header: &ZkeyHeader,
    preparation: Option<Preparation>,
    threads: usize,
) -> u64 {
    let (wires, domain) = (header.wires as usize, header.domain as usize);
    let for_h = if preparation.is_some_and(|it| !it.has_c) { 2 * domain } else { domain };
    if wires + for_h > BASES_MAX {
        return u64::MAX;
    }
    let (of_a, a) = Bases::<E::First>::sizes(wires, Instructions::Best);
    let (of_b2, b2) = Bases::<E::Second>::sizes(wires, Instructions::Best);
    let (of_c, c) = Bases::<E::First>::sizes(wires + for_h, Instructions::Best);
    let constraints = (12 + 8 * TERMS + Domain::<E::Value>::TABLE_BYTES) * domain as u64;
    let key = of_a + of_b2 + of_c + constraints + 3 * 4 * wires as u64;
    // While a list is prepared, it is in memory as it was read. `of_a` is a margin.
    let read = (wires * size_of::<E::G2Affine>()).max((wires + for_h) * size_of::<E::G1Affine>());
    let transforms = match preparation {
        Some(_) => Prepared::proof_bytes_for(domain, for_h) + 4 * for_h as u64,
        None => Domain::<E::Value>::TRANSFORM_BYTES * domain as u64,
    };
    let proof = prover::bound((wires, domain), transforms, [a, b2, c]);
    key + proof.on(threads).max(read as u64 + of_a)
}
