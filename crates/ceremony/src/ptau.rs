//! Reads and checks the powers of tau that a circuit needs: the first phase of its setup.
//!
//! Lists are compared by sums whose factors are the powers of a random number x. Such a sum is a
//! polynomial in x, so a false list passes with a probability below 2^-220. The factors for the
//! Lagrange polynomials then have a closed form, and no list needs to be in memory.

use std::iter::repeat_with;
use std::ops::Range;

use ark_ec::pairing::PairingOutput;
use ark_ec::{AffineRepr, CurveGroup};
use ark_ff::{AdditiveGroup, Field, PrimeField, batch_inversion};
use zkpnet_algebra::field::Integer;
use zkpnet_circom::{AnyFile, PowersList as List, Ptau};
use zkpnet_groth16_core::curves::{ArkBridge, Engine, integer, pairing, same_ratio};
use zkpnet_groth16_core::domain::psi;
use zkpnet_groth16_core::lists::{PointError, Required, chunk_len, geometric, msm, read_chunk};
use zkpnet_groth16_core::progress::Watch;
use zkpnet_groth16_core::{PointChecks, TestKeys};

use crate::SetupError;
use crate::weak_powers::{check_powers, has_known_power};

/// A file with powers of tau, whatever its type.
pub(crate) type PowersFile<'a> = Ptau<&'a mut dyn AnyFile>;

/// The lists of powers, each with the list of its Lagrange polynomials.
const PAIRS: [(List, List); 3] = [
    (List::Tau1, List::Lagrange),
    (List::Alpha1, List::LagrangeAlpha),
    (List::Beta1, List::LagrangeBeta),
];

/// Divisions that share one inversion.
const QUOTIENTS: usize = 256;

/// The points of one MSM with factors of full length. It takes about 30 MiB, and a fifth fewer
/// additions for each point than one with a quarter of the points.
const WEIGHTED_LEN: usize = 1 << 16;

/// The secrets of the first phase, times the generators.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct Powers<E: Engine> {
    pub(crate) alpha1: E::G1Affine,
    pub(crate) beta1: E::G1Affine,
    pub(crate) beta2: E::G2Affine,
    /// A domain of one element has no power of tau.
    pub(crate) tau1: Option<E::G1Affine>,
    pub(crate) tau2: E::G2Affine,
    /// The size n of the circuit's domain.
    domain: usize,
    test_keys: TestKeys,
}

/// The point that list H encodes and no proof uses (`docs/decisions/0040-sound-keys.md`).
#[derive(Clone, Copy)]
pub(crate) enum Spare {
    /// Its first value, divided by delta. Restoring it needs delta.
    Intact,
    /// The result of bellman's format, or of removing a planted point.
    Zero,
}

pub(crate) fn contradicts<T>(section: List) -> Result<T, SetupError> {
    Err(SetupError::Powers { section: section as u32 })
}

impl<E: Engine> Powers<E> {
    /// Checks that the file suits a domain of this size, and reads the first points of its lists.
    pub(crate) fn read(
        file: &mut PowersFile<'_>,
        domain: usize,
        test_keys: TestKeys,
    ) -> Result<Self, SetupError> {
        let needed = domain.ilog2();
        if file.power() < needed {
            return Err(SetupError::TooFewPowers { power: file.power(), needed });
        }
        if !file.is_prepared() {
            return Err(SetupError::NotPrepared);
        }
        Self::first_points(file, domain, test_keys)
    }

    /// Reads the first points of the lists, and compares them.
    pub(crate) fn first_points(
        file: &mut PowersFile<'_>,
        domain: usize,
        test_keys: TestKeys,
    ) -> Result<Self, SetupError> {
        let tau2 = points::<E::Group2>(file, List::Tau2, 0..2, PointChecks::Full)?;
        let beta2 = points::<E::Group2>(file, List::Beta2, 0..1, PointChecks::Full)?[0];
        let one1 = E::G1Affine::generator();
        let one2 = E::G2Affine::generator();
        let mut in_g1 = |list, count| points::<E::Group1>(file, list, 0..count, PointChecks::Full);
        let tau = in_g1(List::Tau1, domain.min(2))?;
        let [alpha1, beta1] = [in_g1(List::Alpha1, 1)?[0], in_g1(List::Beta1, 1)?[0]];
        // These come first, because such damage can look like a public secret.
        if tau[0] != one1 {
            return contradicts(List::Tau1);
        }
        if tau2[0] != one2 {
            return contradicts(List::Tau2);
        }
        if test_keys == TestKeys::Refuse && tau2[1] == one2 {
            return Err(SetupError::NoPowers);
        }
        if test_keys == TestKeys::Refuse {
            check_powers::<E::Group1>(&tau, alpha1, beta1)?;
        }
        if !same_ratio::<E>([one1, beta1], [one2, beta2]) {
            return contradicts(List::Beta2);
        }
        Ok(Self {
            alpha1,
            beta1,
            beta2,
            tau1: tau.get(1).copied(),
            tau2: tau2[1],
            domain,
            test_keys,
        })
    }

    pub(crate) const fn domain(&self) -> usize {
        self.domain
    }

    /// The points that [`Self::check`] counts as progress.
    pub(crate) const fn points_to_check(domain: usize) -> usize {
        7 * domain - 1
    }

    /// Checks that all points for the domain are multiples by powers of one tau.
    ///
    /// Returns what list H may sum to with the factors of [`on_odd_roots`], paired with delta. That
    /// is h·(X^n − 1) at tau, for the polynomial h whose n coefficients are the powers of `x`.
    ///
    /// No honest proof needs the last coefficient, whose point is the [`Spare`]. Any value that is
    /// not listed here would be a back door, because the contributors divide it by delta.
    pub(crate) fn check(
        &self,
        file: &mut PowersFile<'_>,
        x: E::ScalarField,
        watch: Watch<'_>,
    ) -> Result<[(PairingOutput<E>, Spare); 3], SetupError> {
        let n = self.domain;
        let one = E::ScalarField::ONE;
        let power = |exponent: usize| x.pow([exponent as u64]);
        let mut low = [E::G1::ZERO; 3];
        for (low, (list, _)) in low.iter_mut().zip(PAIRS) {
            *low = self.weighted(file, list, 0..n, geometric(one, x), watch)?;
        }
        let high = self.weighted(file, List::Tau1, n..2 * n - 1, geometric(one, x), watch)?;
        let wholes = [(low[0] + high * power(n), 2 * n - 1), (low[1], n), (low[2], n)];
        for (((list, prepared), (whole, len)), low) in PAIRS.into_iter().zip(wholes).zip(low) {
            // The polynomials on smaller domains come before.
            let values = on_domain(x, n);
            let polynomials = self.weighted(file, prepared, n - 1..2 * n - 1, values, watch)?;
            // Each point must be tau times the one before.
            let before = (whole - point::<E::Group1>(file, list, len - 1)? * power(len - 1)) * x;
            let after = whole - point::<E::Group1>(file, list, 0)?;
            let in_g2 = [E::G2Affine::generator(), self.tau2];
            if !same_ratio::<E>([before.into_affine(), after.into_affine()], in_g2) {
                return contradicts(list);
            }
            if polynomials != low {
                return contradicts(prepared);
            }
        }
        let mut last =
            |index| point::<E::Group1>(file, List::Tau1, index).map(|point| point * power(n - 1));
        let one2 = E::G2Affine::generator();
        let without_top = pairing::<E>(high - low[0], one2);
        Ok([
            // τ^(2n − 1) − τ^(n − 1), if the ceremony had further powers.
            (without_top + pairing::<E>(last(2 * n - 2)?, self.tau2), Spare::Intact),
            // −τ^(n − 1), if it had not.
            (without_top, Spare::Intact),
            (without_top + pairing::<E>(last(n - 1)?, one2), Spare::Zero),
        ])
    }

    /// Checks that none of these powers of tau, from number `first` on, gives tau away.
    pub(crate) fn check_unknown(
        &self,
        first: usize,
        powers: &[E::G1Affine],
    ) -> Result<(), SetupError> {
        let powers = &powers[usize::from(first == 0)..];
        if self.test_keys == TestKeys::Refuse && has_known_power(powers, self.alpha1, self.beta1) {
            return Err(SetupError::PublicPowers);
        }
        Ok(())
    }

    /// Checks each point in a part of a list. Returns the sum of the points times the factors.
    fn weighted(
        &self,
        file: &mut PowersFile<'_>,
        list: List,
        indices: Range<usize>,
        factors: impl Iterator<Item = E::ScalarField>,
        watch: Watch<'_>,
    ) -> Result<E::G1, SetupError> {
        let factors = &mut factors.map(integer);
        weighted::<E::Group1>(file, list, indices, PointChecks::Full, factors, |first, points| {
            if list == List::Tau1 {
                self.check_unknown(first, points)?;
            }
            Ok(watch.advance(points.len())?)
        })
    }
}

/// The sum of a part of a list times the factors. `further` gets each chunk, and the place of its
/// first point.
pub(crate) fn weighted<C: ArkBridge>(
    file: &mut PowersFile<'_>,
    list: List,
    indices: Range<usize>,
    checks: PointChecks,
    mut factors: &mut dyn Iterator<Item = Integer>,
    mut further: impl FnMut(usize, &[C::Point]) -> Result<(), SetupError>,
) -> Result<SumOf<C>, SetupError> {
    let mut total = SumOf::<C>::ZERO;
    for_chunks_of::<C, SetupError>(WEIGHTED_LEN, file, list, indices, checks, |first, points| {
        total += msm::<C>(points, &mut factors);
        further(first, points)
    })?;
    Ok(total)
}

/// The scalars of a group.
pub(crate) type ScalarOf<C> = <<C as ArkBridge>::Point as AffineRepr>::ScalarField;
/// The sums of a group's points.
pub(crate) type SumOf<C> = <<C as ArkBridge>::Point as AffineRepr>::Group;

/// The values of Σ (xX)^i, for i below n, on the domain of n elements. With these factors, the
/// Lagrange polynomials have the same sum as n powers of tau with the powers of x.
pub(crate) fn on_domain<F: PrimeField>(x: F, n: usize) -> impl Iterator<Item = F> {
    // At ω^j, the sum is (x^n − 1) / (xω^j − 1).
    let above = x.pow([n as u64]) - F::ONE;
    quotients(geometric(x, root_of_unity(n.ilog2())).map(move |term| (above, term - F::ONE)))
}

/// The root of unity of order 2^log that snarkjs uses.
pub(crate) fn root_of_unity<F: PrimeField>(log: u32) -> F {
    log.checked_sub(1).map_or(F::ONE, psi)
}

/// The values of h·(X^n − 1) at the odd 2n-th roots of unity, for the h of [`Powers::check`].
pub(crate) fn on_odd_roots<F: PrimeField>(x: F, n: usize) -> impl Iterator<Item = F> {
    // At such a root z, z^n is −1. So h is −(x^n + 1) / (xz − 1), and X^n − 1 is −2.
    let psi = psi::<F>(n.ilog2());
    let above = (x.pow([n as u64]) + F::ONE).double();
    quotients(geometric(x * psi, psi.square()).map(move |term| (above, term - F::ONE)))
}

/// As [`on_odd_roots`], for an h without its last coefficient. List H then has the same sum with
/// any spare point.
pub(crate) fn on_odd_roots_without_spare<F: PrimeField>(x: F, n: usize) -> impl Iterator<Item = F> {
    // At such a root z, z^(n − 1) is −1/z. So h is −(x^(n − 1) + z) / (z·(xz − 1)).
    let psi = psi::<F>(n.ilog2());
    let top = x.pow([n as u64 - 1]);
    let roots = geometric(psi, psi.square());
    quotients(roots.map(move |z| ((top + z).double(), z * (x * z - F::ONE))))
}

/// Divides the first of each pair by the second. There is no last pair.
fn quotients<F: Field>(mut pairs: impl Iterator<Item = (F, F)>) -> impl Iterator<Item = F> {
    let chunk = move || {
        let (above, mut below): (Vec<F>, Vec<F>) = pairs.by_ref().take(QUOTIENTS).unzip();
        batch_inversion(&mut below);
        above.into_iter().zip(below).map(|(above, inverse)| above * inverse)
    };
    repeat_with(chunk).flatten()
}

/// Reads a point that has been checked.
pub(crate) fn point<C: ArkBridge>(
    file: &mut PowersFile<'_>,
    list: List,
    index: usize,
) -> Result<C::Point, SetupError> {
    Ok(points::<C>(file, list, index..index + 1, PointChecks::AlreadyDone)?[0])
}

/// Reads a part of a list with [`points`]. `take` gets each chunk, and its first place.
pub(crate) fn for_chunks<C: ArkBridge, X: From<SetupError>>(
    file: &mut PowersFile<'_>,
    list: List,
    indices: Range<usize>,
    checks: impl Into<Required> + Copy,
    take: impl FnMut(usize, &mut [C::Point]) -> Result<(), X>,
) -> Result<(), X> {
    for_chunks_of::<C, X>(chunk_len(), file, list, indices, checks, take)
}

/// As [`for_chunks`], with chunks of `len` points in G1, and half as many in G2.
pub(crate) fn for_chunks_of<C: ArkBridge, X: From<SetupError>>(
    len: usize,
    file: &mut PowersFile<'_>,
    list: List,
    indices: Range<usize>,
    checks: impl Into<Required> + Copy,
    mut take: impl FnMut(usize, &mut [C::Point]) -> Result<(), X>,
) -> Result<(), X> {
    // In tests, small files have several chunks.
    let chunk = if cfg!(test) { 7 } else { len >> u32::from(list.is_in_g2()) };
    indices.clone().step_by(chunk).try_for_each(|first| {
        take(first, &mut points::<C>(file, list, first..indices.end.min(first + chunk), checks)?)
    })
}

/// Reads a chunk of a list. Only Lagrange polynomials can be at infinity, as most are if tau is 1.
pub(crate) fn points<C: ArkBridge>(
    file: &mut PowersFile<'_>,
    list: List,
    indices: Range<usize>,
    required: impl Into<Required>,
) -> Result<Vec<C::Point>, SetupError> {
    let refused = |index: usize, defect| SetupError::PowersPoint {
        section: list as u32,
        index: indices.start + index,
        defect,
    };
    let mut section = file.list_from(list, indices.start as u64).map_err(SetupError::PowersFile)?;
    let points = read_chunk::<C>(&mut section, indices.len(), required.into());
    let points = points.map_err(|error| match error {
        PointError::File(error) => SetupError::PowersFile(error),
        PointError::Point { index, defect } => refused(index, defect),
    })?;
    match points.iter().position(AffineRepr::is_zero) {
        Some(index) if List::CONTRIBUTED.contains(&list) => {
            Err(refused(index, "is the point at infinity"))
        }
        _ => Ok(points),
    }
}
