//! Reads and checks the powers of tau that a circuit needs: the first phase of its setup.

use std::io::{Read, Seek};

use ark_ec::{AffineRepr, CurveGroup};
use ark_ff::{AdditiveGroup, PrimeField};
use ark_poly::{EvaluationDomain, Radix2EvaluationDomain};
use rand_core::OsRng;
use zkpnet_circom::{Powers as List, Ptau};

use super::engine::{Engine, Sums, integer, psi, random_factor, same_ratio};
use super::key::{PointError, read_points};
use super::points::Point;
use super::secret::check_powers;
use super::{PointChecks, SetupError};
use crate::msm::Instructions;

/// Points of which a sum takes copies at once.
const PIECE: usize = 1 << 16;

/// The points from which the key of a circuit is made.
pub(super) struct Powers<E: Engine> {
    pub(super) alpha1: E::G1Affine,
    pub(super) beta1: E::G1Affine,
    pub(super) beta2: E::G2Affine,
    /// The powers of tau from 1 on: 2n − 1 for a domain of n elements.
    pub(super) tau: Vec<E::G1Affine>,
    /// The Lagrange polynomials on the domain, at tau.
    pub(super) lagrange: Vec<E::G1Affine>,
    /// The same times alpha.
    pub(super) lagrange_alpha: Vec<E::G1Affine>,
    /// The same times beta.
    pub(super) lagrange_beta: Vec<E::G1Affine>,
}

impl<E: Engine> Powers<E> {
    /// Reads the points for a domain of this size. They are all multiples by powers of one tau,
    /// and not at infinity.
    pub(super) fn read(
        file: &mut Ptau<impl Read + Seek>,
        domain: usize,
    ) -> Result<Self, SetupError> {
        let needed = domain.ilog2();
        if file.power() < needed {
            return Err(SetupError::TooFewPowers { power: file.power(), needed });
        }
        if !file.is_prepared() {
            return Err(SetupError::NotPrepared);
        }
        let tau2 = points::<_, E::Sums2>(file, List::Tau2, 0, 2)?;
        let beta2 = points::<_, E::Sums2>(file, List::Beta2, 0, 1)?[0];
        let (one1, one2) = (E::G1Affine::generator(), E::G2Affine::generator());
        if tau2[1] == one2 {
            return Err(SetupError::NoPowers);
        }
        let mut in_g1 = |list, first, count| points::<_, E::Sums1>(file, list, first, count);
        let tau = in_g1(List::Tau1, 0, 2 * domain - 1)?;
        let alpha = in_g1(List::Alpha1, 0, domain)?;
        let beta = in_g1(List::Beta1, 0, domain)?;
        let [alpha1, beta1] = [alpha[0], beta[0]];
        check_powers(&tau, alpha1, beta1)?;
        // The Lagrange polynomials on smaller domains come before.
        let lagrange = in_g1(List::Lagrange, domain - 1, domain)?;
        let lagrange_alpha = in_g1(List::LagrangeAlpha, domain - 1, domain)?;
        let lagrange_beta = in_g1(List::LagrangeBeta, domain - 1, domain)?;
        let contradicts = |section: List| Err(SetupError::Powers { section: section as u32 });
        if tau[0] != one1 {
            return contradicts(List::Tau1);
        }
        if tau2[0] != one2 {
            return contradicts(List::Tau2);
        }
        if !same_ratio::<E>([one1, beta1], [one2, beta2]) {
            return contradicts(List::Beta2);
        }
        let pairs = [
            (List::Tau1, &tau, List::Lagrange, &lagrange),
            (List::Alpha1, &alpha, List::LagrangeAlpha, &lagrange_alpha),
            (List::Beta1, &beta, List::LagrangeBeta, &lagrange_beta),
        ];
        for (list, powers, prepared, polynomials) in pairs {
            if !are_powers::<E>(powers, tau2[1]) {
                return contradicts(list);
            }
            if !are_polynomials::<E>(polynomials, powers) {
                return contradicts(prepared);
            }
        }
        Ok(Self { alpha1, beta1, beta2, tau, lagrange, lagrange_alpha, lagrange_beta })
    }
}

/// Reads points of a list from `first` on.
fn points<A: Point, S: Sums<A>>(
    file: &mut Ptau<impl Read + Seek>,
    list: List,
    first: usize,
    count: usize,
) -> Result<Vec<A>, SetupError> {
    let mut section = file.points_from(list, first as u64).map_err(SetupError::PowersFile)?;
    let mut points = Vec::new();
    let mut infinite = None;
    read_points::<A, S>(&mut section, count, PointChecks::Full, |place, point| {
        if point.is_zero() {
            infinite = infinite.or(Some(place));
        }
        points.push(point);
    })
    .map_err(|error| match error {
        PointError::File(error) => SetupError::PowersFile(error),
        PointError::Point { place, defect } => {
            SetupError::PowersPoint { section: list as u32, place: first + place, defect }
        }
    })?;
    match infinite {
        None => Ok(points),
        Some(place) => Err(SetupError::PowersPoint {
            section: list as u32,
            place: first + place,
            defect: "is the point at infinity",
        }),
    }
}

/// Whether each point is tau times the one before. False lists pass with a probability of about
/// 2^-128, here and in the other checks with random factors.
fn are_powers<E: Engine>(points: &[E::G1Affine], tau2: E::G2Affine) -> bool {
    let factors = random::<E::ScalarField>(points.len() - 1);
    let before = sum::<E>(&points[..factors.len()], &factors).into_affine();
    let after = sum::<E>(&points[1..], &factors).into_affine();
    same_ratio::<E>([before, after], [E::G2Affine::generator(), tau2])
}

/// Whether these are the Lagrange polynomials at the tau of these powers.
fn are_polynomials<E: Engine>(polynomials: &[E::G1Affine], powers: &[E::G1Affine]) -> bool {
    // A sum of Lagrange polynomials has the factors as its values on the domain.
    let factors = random::<E::ScalarField>(polynomials.len());
    let Some(roots) = roots::<E::ScalarField>(polynomials.len()) else { return false };
    sum::<E>(polynomials, &factors) == sum::<E>(&powers[..factors.len()], &roots.ifft(&factors))
}

/// The domain of snarkjs. For BLS12-381, that of arkworks has other roots of unity.
pub(super) fn roots<F: PrimeField>(size: usize) -> Option<Radix2EvaluationDomain<F>> {
    let mut roots = Radix2EvaluationDomain::<F>::new(size)?;
    roots.group_gen = psi::<F>(size.ilog2()).square();
    roots.group_gen_inv = roots.group_gen.inverse()?;
    Some(roots)
}

/// Random factors for a sum.
pub(super) fn random<F: PrimeField>(count: usize) -> Vec<F> {
    (0..count).map(|_| random_factor(&mut OsRng)).collect()
}

/// The sum of the points times their scalars.
pub(super) fn sum<E: Engine>(points: &[E::G1Affine], scalars: &[E::ScalarField]) -> E::G1 {
    let pieces = points.chunks(PIECE).zip(scalars.chunks(PIECE));
    pieces.fold(E::G1::ZERO, |total, (points, scalars)| {
        let scalars: Vec<_> = scalars.iter().copied().map(integer).collect();
        total + E::Sums1::prepare(points.to_vec(), Instructions::Best).sum(&scalars)
    })
}
