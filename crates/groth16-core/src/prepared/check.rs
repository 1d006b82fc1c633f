//! Compares every point of a prepared key with the key's ordinary points.
//!
//! Each prepared point is a known linear combination of the L and H points. The check multiplies
//! the prepared points by fresh random scalars, and computes the scalars with which the ordinary
//! points must give the same sum. It takes NTTs over scalars, and none over points.
//!
//! The scalars of a list are the powers of a random number. If a point is wrong, the two sums
//! differ by a polynomial that is not zero, because all points are in the group of prime order. Its
//! degree is below 2^32, so a wrong key passes with a probability below 2^-220.
//!
//! Wires that linear constraints define get the values that follow from the others. The points need
//! only be right for such values, because every valid witness has them.

use ark_ec::AffineRepr;
use ark_ff::{AdditiveGroup, Field};
use getrandom::SysRng;
use rand_core::UnwrapErr;
use zkpnet_algebra::Instructions;
use zkpnet_algebra::field::Integer;
use zkpnet_algebra::ntt::Scalar;
use zkpnet_algebra::random::Sample;
use zkpnet_circom::{FormatError, Part, Preparation, PreparedPart, Section, ZkeyHeader};

use crate::curves::{Engine, integer};
use crate::domain::Domain;
use crate::lists::{msm, read_section};
use crate::progress::Watch;
use crate::r1cs::linear::{Defined, Definitions};
use crate::r1cs::terms::{Entry, Source, Weights};
use crate::zkey::check::{KeyFile, entries};
use crate::{LoadError, PointChecks};

/// The memory that [`check`] takes for each element of the domain, in bytes: five lists of scalars,
/// the tables, a list in vectors, and flags. The linear constraints take no more, and go before.
pub(crate) const BYTES_PER_ROW: u64 = 5 * 32 + 32 + 40 + 4;
/// The same for each wire, to find the defined ones.
pub(crate) const BYTES_PER_WIRE: u64 = 12;

/// The points that [`check`] counts as progress.
pub const fn points_to_check(key: &ZkeyHeader, preparation: Preparation) -> usize {
    let lists = if preparation.has_c { 2 } else { 3 };
    2 * key.wires as usize - key.public_signals as usize - 1 + lists * key.domain as usize
}

/// Checks the prepared parts of a key, if it has any. Its other parts must have been checked.
pub fn check<E: Engine>(
    mut source: Option<&mut Source<'_>>,
    file: &mut KeyFile<'_>,
    watch: Watch<'_>,
) -> Result<(), LoadError> {
    if !file.is_prepared() {
        return Ok(());
    }
    // If this passed, a later version would prove with unchecked points.
    let unknown =
        || FormatError::malformed("was prepared by a later version: use the original key");
    let preparation = file.preparation()?.ok_or_else(unknown)?;
    if preparation.has_c && source.is_none() {
        return Err(LoadError::PreparedWithConstraints);
    }
    let ZkeyHeader { wires, public_signals, domain: size, .. } = *file.header();
    let random =
        |len: u32| Weights::new(E::ScalarField::sample(&mut UnwrapErr(SysRng)), len as usize + 1);
    let mut values = Wires { free: random(wires), defined: Defined::default() };
    if let Some(source) = source.as_deref_mut().filter(|_| preparation.has_c) {
        let definitions = Definitions::find(source, watch)?;
        values.defined = definitions.values(wires as usize, |wire| values.generic(wire));
    }
    let domain = Domain::new(size as usize, Instructions::Best).ok_or(LoadError::TooLarge)?;
    let mut check = Check::<E> { source, domain, wires: values, watch, total: E::G1::ZERO };
    let of_wires = |wire| integer(check.wires.get(wire));
    check.total += summed::<E>(file.prepared_part(PreparedPart::Wires)?, watch, &of_wires)?;
    let private = |index| of_wires(index + public_signals as usize + 1);
    let of_l = summed::<E>(file.part(Part::L)?, watch, &private)?;
    let h = check.quotient(file, preparation, [random(size), random(size)])?;
    let scalars = check.domain.numerator_from_quotient(h);
    let of_h = |odd_root| scalars[check.domain.index_of(odd_root)].integer();
    if check.total == of_l + summed::<E>(file.part(Part::H)?, watch, &of_h)? {
        return Ok(());
    }
    Err(LoadError::Inconsistent { what: "its prepared points do not follow from the others" })
}

/// A random value for each wire.
struct Wires<F> {
    free: Weights<F>,
    defined: Defined<F>,
}

impl<F: Field> Wires<F> {
    /// These values satisfy the linear constraints that define wires.
    fn get(&self, wire: usize) -> F {
        self.defined.get(wire).unwrap_or_else(|| self.generic(wire))
    }

    /// These values satisfy no constraint. The constant 1 has the first power, because the other
    /// lists have no constant term either.
    fn generic(&self, wire: usize) -> F {
        self.free.get(wire + 1)
    }
}

/// The sum of a list times the scalars. Checks that each point is in its group.
fn summed<E: Engine>(
    section: Section<'_, impl std::io::Read>,
    watch: Watch<'_>,
    scalar: &dyn Fn(usize) -> Integer,
) -> Result<E::G1, LoadError> {
    let mut total = E::G1::ZERO;
    read_section::<E::Group1>(section, PointChecks::Full, |first, points| {
        total += msm::<E::Group1>(points, (first..).map(scalar));
        watch.advance(points.len())
    })?;
    Ok(total)
}

struct Check<'a, 'b, E: Engine> {
    source: Option<&'a mut Source<'b>>,
    domain: Domain<E::Fr>,
    wires: Wires<E::ScalarField>,
    watch: Watch<'a>,
    /// The sum over the prepared lists so far.
    total: E::G1,
}

/// Which terms of a matrix count.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Terms {
    All,
    Variables,
    /// The constants themselves, without the random value of wire 0.
    Constants,
}

impl<E: Engine> Check<'_, '_, E> {
    /// Adds the points of the rows and of the products to the sum. Returns the values of n² h for
    /// which the whole sum stands.
    fn quotient(
        &mut self,
        file: &mut KeyFile<'_>,
        Preparation { constants, has_c }: Preparation,
        [of_rows, of_products]: [Weights<E::ScalarField>; 2],
    ) -> Result<Vec<E::Fr>, LoadError> {
        let left = constants.map(|is_folded| if is_folded { Terms::Variables } else { Terms::All });
        let [a, b] = [self.used(file, 0, left[0])?, self.used(file, 1, left[1])?];
        let mut h = self.list(file, PreparedPart::Rows, &of_rows, |wire| a[wire] || b[wire])?;
        let [a, b] = [self.used(file, 0, Terms::All)?, self.used(file, 1, Terms::All)?];
        let c = if has_c {
            let mut c = self.rows(file, 2, Terms::All, Wires::get)?;
            let linear = c.iter_mut().enumerate().filter(|(index, _)| !(a[*index] && b[*index]));
            linear.for_each(|(_, c)| *c = Scalar::ZERO);
            c
        } else {
            self.list(file, PreparedPart::Products, &of_products, |wire| a[wire] && b[wire])?
        };
        self.with_derivative(&mut h, &c, |_| <E::Fr as Scalar>::ZERO - Scalar::ONE)?;
        drop(c);
        for (matrix, other) in [(0, Terms::All), (1, left[0])] {
            if constants[matrix] {
                let x = self.rows(file, matrix, Terms::Constants, Wires::get)?;
                let y = self.rows(file, 1 - matrix, other, Wires::get)?;
                self.with_derivative(&mut h, &x, |index| y[index])?;
                self.with_derivative(&mut h, &y, |index| x[index])?;
            }
        }
        Ok(h)
    }

    /// Adds Dx times the factors to `h`.
    fn with_derivative(
        &self,
        h: &mut [E::Fr],
        x: &[E::Fr],
        factor: impl Fn(usize) -> E::Fr,
    ) -> Result<(), LoadError> {
        let derivative = self.domain.derivative(x);
        for (index, h) in h.iter_mut().enumerate() {
            *h += derivative[self.domain.leaf_of(index)] * factor(index);
        }
        self.watch.check()
    }

    /// Adds a list to the sum, and returns its scalars by their places. A point at infinity has the
    /// scalar 0, unless a proof needs it.
    fn list(
        &mut self,
        file: &mut KeyFile<'_>,
        part: PreparedPart,
        weights: &Weights<E::ScalarField>,
        is_needed: impl Fn(usize) -> bool,
    ) -> Result<Vec<E::Fr>, LoadError> {
        let mut scalars = vec![<E::Fr as Scalar>::ZERO; self.domain.size()];
        read_section::<E::Group1>(
            file.prepared_part(part)?,
            PointChecks::Full,
            |first, points| {
                for (row, point) in (first..).zip(points) {
                    let index = self.domain.index_of_row(row);
                    if !point.is_zero() || is_needed(index) {
                        scalars[index] = Scalar::from_prime(weights.get(row + 1));
                    }
                }
                let scalar = |row| scalars[self.domain.index_of_row(row)].integer();
                self.total += msm::<E::Group1>(points, (first..).map(scalar));
                self.watch.advance(points.len())
            },
        )?;
        Ok(scalars)
    }

    /// For each place, whether these terms can be other than zero.
    fn used(
        &mut self,
        file: &mut KeyFile<'_>,
        matrix: usize,
        terms: Terms,
    ) -> Result<Vec<bool>, LoadError> {
        let rows = self.rows(file, matrix, terms, Wires::generic)?;
        Ok(rows.iter().map(|row| row.words() != [0; 4]).collect())
    }

    /// A matrix times the random values of the wires.
    fn rows(
        &mut self,
        file: &mut KeyFile<'_>,
        wanted: usize,
        terms: Terms,
        value_of: fn(&Wires<E::ScalarField>, usize) -> E::ScalarField,
    ) -> Result<Vec<E::Fr>, LoadError> {
        let mut values = vec![<E::Fr as Scalar>::ZERO; self.domain.size()];
        let domain = &self.domain;
        let wires = &self.wires;
        entries::<E::ScalarField>(self.source.as_deref_mut(), file, self.watch, |entry| {
            let Entry { matrix, row, wire, value } = entry;
            let factor = match (terms, wire) {
                _ if matrix != wanted => return,
                (Terms::Variables, 0) | (Terms::Constants, 1..) => return,
                (Terms::Constants, 0) => E::ScalarField::ONE,
                _ => value_of(wires, wire),
            };
            values[domain.index_of_row(row)] += Scalar::from_prime(value * factor);
        })?;
        Ok(values)
    }
}
