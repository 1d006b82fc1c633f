//! Tests whether the list H of a key is that of circom's reduction, without a witness.
//!
//! Take a wire's column of A and a wire's column of B that have no row in common. The product of
//! their polynomials u and v is 0 on the domain, so it is a multiple h·Z of the vanishing one. The
//! key has u and v as points, and its list H gives h·Z/δ from the same scalars as in a proof. So
//! one pairing equation shows whether the list has the basis and the roots of unity that we use.

use ark_ec::{AffineRepr, CurveGroup};
use zkpnet_algebra::Instructions;
use zkpnet_algebra::ntt::Scalar;
use zkpnet_algebra::wiped::Wiped;
use zkpnet_circom::Part;

use super::check::KeyFile;
use super::coefficients::entries;
use crate::curves::{ArkBridge, Engine, VerifyingKey, same_ratio};
use crate::domain::Domain;
use crate::lists::{msm, read_list};
use crate::points::Element;
use crate::progress::Watch;
use crate::{LoadError, PointChecks};

/// The lists of the key have been checked. A tiny circuit may lack two such columns, and passes.
pub(crate) fn has_circom_reduction<E: Engine>(
    file: &mut KeyFile<'_>,
    vk: &VerifyingKey<E>,
    watch: Watch<'_>,
) -> Result<bool, LoadError> {
    let Some(wires) = disjoint_wires::<E::ScalarField>(file, watch)? else { return Ok(true) };
    let size = file.header().domain as usize;
    let domain = Domain::<E::Fr>::new(size, Instructions::Best).ok_or(LoadError::TooLarge)?;
    let mut columns = [(); 2].map(|()| Wiped::blanks(<E::Fr as Scalar>::ZERO, size));
    entries::<E::ScalarField>(file, watch, |entry| {
        if entry.wire == wires[entry.matrix] {
            columns[entry.matrix][domain.index_of_row(entry.row)] += E::Fr::from_prime(entry.value);
        }
    })?;
    let scalars = domain.quotient_numerator_on_coset(columns);
    let mut quotient = E::G1Affine::zero().into_group();
    read_list::<E::Group1>(file, Part::H, PointChecks::AlreadyDone, |first, points| {
        let roots = first..first + points.len();
        quotient += msm::<E::Group1>(points, roots.map(|root| scalars[domain.index_of(root)]));
        watch.advance(points.len())
    })?;
    let u = point_of::<E::Group1>(file, Part::A, wires[0])?;
    let v = point_of::<E::Group2>(file, Part::B2, wires[1])?;
    Ok(same_ratio::<E>([u, quotient.into_affine()], [vk.delta2, v]))
}

/// A wire of A and a wire of B that occur in no row together.
fn disjoint_wires<F: Element>(
    file: &mut KeyFile<'_>,
    watch: Watch<'_>,
) -> Result<Option<[usize; 2]>, LoadError> {
    let wires = file.header().wires as usize;
    let mut counts = vec![[0u32; 2]; wires];
    entries::<F>(file, watch, |entry| counts[entry.wire][entry.matrix] += 1)?;
    // The rarest wire of B leaves the most rows for that of A.
    let in_b = (0..wires).filter(|wire| counts[*wire][1] > 0).min_by_key(|wire| counts[*wire][1]);
    let Some(in_b) = in_b else { return Ok(None) };
    let mut is_taken = vec![false; file.header().domain as usize];
    entries::<F>(file, watch, |entry| {
        is_taken[entry.row] |= entry.matrix == 1 && entry.wire == in_b;
    })?;
    entries::<F>(file, watch, |entry| {
        if entry.matrix == 0 && is_taken[entry.row] {
            counts[entry.wire][0] = 0;
        }
    })?;
    Ok(counts.iter().position(|[in_a, _]| *in_a > 0).map(|in_a| [in_a, in_b]))
}

fn point_of<C: ArkBridge>(
    file: &mut KeyFile<'_>,
    part: Part,
    wire: usize,
) -> Result<C::Point, LoadError> {
    let mut found = C::Point::zero();
    read_list::<C>(file, part, PointChecks::AlreadyDone, |first, points| {
        found = *wire.checked_sub(first).and_then(|index| points.get(index)).unwrap_or(&found);
        Ok(())
    })?;
    Ok(found)
}
