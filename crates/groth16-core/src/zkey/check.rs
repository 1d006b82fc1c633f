//! Checks a key against its constraints without loading either.
//!
//! The files are read in chunks. The memory is one byte for each wire, and a few chunks.
//! Matrices and lists are compared by sums with random factors. Different ones have the same sum
//! with a probability of 2^-126 at most.
//!
//! Whether the points belong to the circuit can only be checked with the powers of tau from which
//! the key was made (`ceremony`). If they do not, proofs are false, and are withheld.

use ark_ec::{AffineRepr, CurveGroup};
use ark_ff::AdditiveGroup;
use getrandom::SysRng;
use rand_core::UnwrapErr;
use zkpnet_algebra::msm::BASES_MAX;
use zkpnet_algebra::ntt::Scalar;
use zkpnet_algebra::random::Sample;
use zkpnet_circom::{AnyFile, Part, R1csHeader, Zkey, ZkeyHeader};

use super::coefficients;
use super::verifying_key::check_ratios;
use super::weak_keys::has_no_powers;
use crate::curves::{ArkBridge, Engine, VerifyingKey, same_ratio};
use crate::lists::{Required, ShortFactors, checked_msm, read_list, refusal};
use crate::points::{Element, OUTSIDE_SUBGROUP};
use crate::progress::{KeygenPhase, Watch};
use crate::r1cs::terms::{Entry, Source, Weights};
use crate::{LoadError, PointChecks};

/// A key's file, whatever its type.
pub type KeyFile<'a> = Zkey<&'a mut dyn AnyFile>;

/// Checks that a key has the curve of the constraints.
pub fn check_curve(key: &ZkeyHeader, r1cs: &R1csHeader) -> Result<(), LoadError> {
    if key.curve == r1cs.curve {
        return Ok(());
    }
    Err(LoadError::Curve { key: key.curve, constraints: r1cs.curve })
}

/// Checks that the sizes of a key are those of the constraints.
pub fn compare_sizes(key: &ZkeyHeader, r1cs: &R1csHeader) -> Result<(), LoadError> {
    // A single row fits a domain of one element, and snarkjs gives it two.
    let domain = key.domain as usize;
    let usual = r1cs.domain();
    let fits = (r1cs.rows()..=usual).contains(&domain);
    let counts = [
        ("wires", key.wires as usize, r1cs.wires as usize),
        ("public signals", key.public_signals as usize, r1cs.public_signals() as usize),
        ("elements in its domain", domain, if fits { domain } else { usual }),
    ];
    match counts.into_iter().find(|(_, key, circuit)| key != circuit) {
        Some((what, key, circuit)) => Err(LoadError::OtherCircuit { what, key, circuit }),
        None => Ok(()),
    }
}

/// Checks that the prover can take a key of this size.
pub fn check_size<E: Engine>(key: &ZkeyHeader) -> Result<(), LoadError> {
    let fits = u64::from(key.wires) + u64::from(key.domain) <= BASES_MAX as u64
        && key.domain.ilog2() <= <E::Fr as Scalar>::LOG_SIZE_MAX;
    if fits { Ok(()) } else { Err(LoadError::TooLarge) }
}

/// The points that [`check_lists`] counts as progress.
pub const fn points_to_check(key: &ZkeyHeader) -> usize {
    4 * key.wires as usize - key.public_signals as usize - 1 + key.domain as usize
}

/// The marks of a wire. Bit m is set if the wire has a coefficient other than 0 in matrix m.
const IN_A: u8 = 1;
const IN_B: u8 = 2;
const IN_ANY: u8 = 7;
/// The other bits are set if the wire has a finite point in a list.
const HAS_A: u8 = 8;
const HAS_B1: u8 = 16;
const HAS_B2: u8 = 32;
const HAS_L: u8 = 64;

/// Three matrices as polynomials in their rows and wires, at a random point. The order and the
/// number of the entries do not matter.
struct Fingerprint<F> {
    rows: Weights<F>,
    wires: Weights<F>,
    sums: [F; 3],
}

impl<F: Element> Fingerprint<F> {
    fn new(key: &ZkeyHeader) -> Self {
        let weights = |len: u32| Weights::new(F::sample(&mut UnwrapErr(SysRng)), len as usize);
        Self { rows: weights(key.domain), wires: weights(key.wires), sums: [F::ZERO; 3] }
    }

    fn add(&mut self, Entry { matrix, row, wire, value }: Entry<F>) {
        self.sums[matrix] += value * self.rows.get(row) * self.wires.get(wire);
    }
}

/// Gives the entries of the constraints, or those of the key if there are no constraints.
pub fn entries<F: Element>(
    source: Option<&mut Source<'_>>,
    file: &mut KeyFile<'_>,
    watch: Watch<'_>,
    mut take: impl FnMut(Entry<F>),
) -> Result<(), LoadError> {
    let Some(source) = source else { return coefficients::entries(file, watch, take) };
    let each = |entry| {
        take(entry);
        Ok(())
    };
    source.entries(|_| true, watch, each)
}

/// Checks the coefficients and all lists of the key whose verifying key this is. The constraints
/// have the key's sizes. Returns their number.
pub fn check_lists<E: Engine>(
    mut source: Option<&mut Source<'_>>,
    file: &mut KeyFile<'_>,
    vk: &VerifyingKey<E>,
    watch: Watch<'_>,
) -> Result<usize, LoadError> {
    check_size::<E>(file.header())?;
    watch.progress.enter(KeygenPhase::Constraints);
    let mut marks = vec![0; file.header().wires as usize];
    let constraints =
        check_matrices::<E::ScalarField>(source.as_deref_mut(), file, &mut marks, watch)?;
    watch.progress.enter(KeygenPhase::Points);
    let factors = Some(ShortFactors::random());
    check_list::<E::Group1>(file, Part::A, &mut marks, HAS_A, None, watch)?;
    let b1 = check_list::<E::Group1>(file, Part::B1, &mut marks, HAS_B1, factors, watch)?;
    let b2 = check_list::<E::Group2>(file, Part::B2, &mut marks, HAS_B2, factors, watch)?;
    check_list::<E::Group1>(file, Part::L, &mut marks[vk.ic.len()..], HAS_L, None, watch)?;
    let mut has_gap = false;
    read_list::<E::Group1>(file, Part::H, PointChecks::Full, |_, points| {
        has_gap |= points.iter().any(AffineRepr::is_zero);
        watch.advance(points.len())
    })?;
    if !has_no_powers(vk) {
        if has_gap {
            return Err(LoadError::Inconsistent { what: "a point of section 9 is at infinity" });
        }
        check_wires::<E::ScalarField>(source, file, &marks, watch)?;
    }
    check_ratios(vk)?;
    if !same_ratio::<E>([vk.delta1, b1], [vk.delta2, b2]) {
        return Err(LoadError::Inconsistent { what: "sections 6 and 7 differ" });
    }
    Ok(constraints)
}

/// Marks the wires that occur, and checks that the key's matrices A and B are those of the
/// constraints. Returns the number of constraints.
fn check_matrices<F: Element>(
    source: Option<&mut Source<'_>>,
    file: &mut KeyFile<'_>,
    marks: &mut [u8],
    watch: Watch<'_>,
) -> Result<usize, LoadError> {
    let mut mark =
        |entry: Entry<F>| marks[entry.wire] |= u8::from(entry.value != F::ZERO) << entry.matrix;
    let Some(source) = source else {
        coefficients::entries(file, watch, mark)?;
        return coefficients::count::<F>(file, watch);
    };
    let mut difference = Fingerprint::<F>::new(file.header());
    entries(Some(&mut *source), file, watch, |entry| {
        mark(entry);
        if entry.matrix < 2 {
            difference.add(entry);
        }
    })?;
    coefficients::entries::<F>(file, watch, |entry| {
        difference.add(Entry { value: -entry.value, ..entry })
    })?;
    if difference.sums != [F::ZERO; 3] {
        return Err(LoadError::OtherCoefficients);
    }
    Ok(source.header().constraints as usize)
}

/// Checks each point of a list, and marks the wires of the finite ones. Returns the sum of the
/// points times the factors, if there are any.
fn check_list<C: ArkBridge>(
    file: &mut KeyFile<'_>,
    part: Part,
    marks: &mut [u8],
    mark: u8,
    factors: Option<ShortFactors>,
    watch: Watch<'_>,
) -> Result<C::Point, LoadError> {
    let mut total = <C::Point as AffineRepr>::Group::ZERO;
    let mut factors = factors.map(ShortFactors::iter);
    let required = if factors.is_some() { Required::OnCurve } else { Required::InSubgroup };
    read_list::<C>(file, part, required, |first, points| {
        let finite = marks[first..].iter_mut().zip(points).filter(|(_, point)| !point.is_zero());
        finite.for_each(|(marks, _)| *marks |= mark);
        if let Some(factors) = &mut factors {
            let outside = |index| refusal(part as u32, first + index, OUTSIDE_SUBGROUP);
            total += checked_msm::<C>(points, factors).map_err(outside)?;
        }
        watch.advance(points.len())
    })?;
    Ok(total.into_affine())
}

/// Checks that exactly the wires that occur in a matrix have a point for it.
fn check_wires<F: Element>(
    mut source: Option<&mut Source<'_>>,
    file: &mut KeyFile<'_>,
    marks: &[u8],
    watch: Watch<'_>,
) -> Result<(), LoadError> {
    let private = file.header().public_signals as usize + 1;
    let lists = [
        ("A", HAS_A, IN_A, 0),
        ("B1", HAS_B1, IN_B, 0),
        ("B2", HAS_B2, IN_B, 0),
        ("L", HAS_L, IN_ANY, private),
    ];
    for (list, has, occurs, first) in lists {
        // Wires that occur only in C have a point in L, too. A key does not have C.
        let is_known = has != HAS_L || source.is_some();
        if is_known && marks.iter().any(|marks| marks & has != 0 && marks & occurs == 0) {
            return Err(LoadError::OtherWires { list });
        }
        let lacks =
            |wire: usize| wire >= first && marks[wire] & has == 0 && marks[wire] & occurs != 0;
        if !(0..marks.len()).any(lacks) {
            continue;
        }
        // A wire needs no point if its terms cancel each other in every row.
        let mut lacking = Fingerprint::<F>::new(file.header());
        entries::<F>(source.as_deref_mut(), file, watch, |entry| {
            if occurs & (1 << entry.matrix) != 0 && lacks(entry.wire) {
                lacking.add(entry);
            }
        })?;
        if lacking.sums != [F::ZERO; 3] {
            return Err(LoadError::OtherWires { list });
        }
    }
    Ok(())
}
