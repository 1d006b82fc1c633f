//! Sums parts of the lists of a `.ptau` file with random factors, in chunks.
//!
//! Every chunk has the same short factors. A chunk with a false point has the right sum with a
//! probability of 2^-126 at most. The chunks' sums are the coefficients of a polynomial, which is
//! evaluated at a random scalar. So the errors of two chunks do not cancel each other.

use std::ops::Range;

use ark_ec::{AffineRepr, CurveConfig, CurveGroup, PrimeGroup};
use ark_ff::AdditiveGroup;
use getrandom::SysRng;
use rand_core::UnwrapErr;
use zkpnet_algebra::field::Integer;
use zkpnet_algebra::msm::Factors;
use zkpnet_algebra::random::Sample;
use zkpnet_circom::PowersList as List;
use zkpnet_groth16_core::PointChecks;
use zkpnet_groth16_core::batched::weight;
use zkpnet_groth16_core::curves::{ArkBridge, Engine, integer};
use zkpnet_groth16_core::lists::{
    Required, ShortFactors, are_checked_by_windows, chunk_len, is_each_in_subgroup,
};
use zkpnet_groth16_core::progress::Watch;

use crate::SetupError;
use crate::ptau::{PowersFile, contradicts, for_chunks_of, points};

/// The points of one MSM. Twice as many would save a tenth of the additions, for 12 MiB.
const SUMMED_LEN: usize = 1 << 15;
/// The points that are read at once. They are few, because the MSM keeps its own copy.
const READ_LEN: usize = 1 << 11;

pub(crate) struct ListSums {
    factors: Factors,
    step: Integer,
}

impl ListSums {
    /// Draws the factors for a file of this power.
    pub(crate) fn random<E: Engine>(power: u32) -> Self {
        let factors = ShortFactors::random().iter().take(Self::chunk_len(power));
        let step = integer(E::ScalarField::sample(&mut UnwrapErr(SysRng)));
        Self { factors: Factors::new(factors.collect()), step }
    }

    /// The points of a chunk in a file of this power. They divide 2^`power`.
    pub(crate) fn chunk_len(power: u32) -> usize {
        // One chunk is summed twice. In a small file, that costs what a longer chunk would save.
        let wanted = SUMMED_LEN.min((1 << power) / 4);
        // In tests, small files have several chunks, and each chunk takes several reads.
        let len = if cfg!(test) { 8 } else { chunk_len().max(wanted) };
        1 << len.ilog2().min(power)
    }

    /// Joins the sums of chunks. Parts of the same length then have the same factors.
    pub(crate) fn join<A: AffineRepr>(&self, sums: &[A]) -> A {
        let append = |total: A::Group, sum: &A| total.mul_bigint(self.step) + sum;
        sums.iter().fold(A::Group::ZERO, append).into_affine()
    }

    /// The sum of each chunk in a part of a list.
    pub(crate) fn sum_chunks<C: ArkBridge>(
        &self,
        file: &mut PowersFile<'_>,
        list: List,
        indices: Range<usize>,
        checks: PointChecks,
        watch: Watch<'_>,
    ) -> Result<Vec<C::Point>, SetupError> {
        let by_windows = checks == PointChecks::Full && are_checked_by_windows::<C>();
        let required = if by_windows { Required::OnCurve } else { checks.into() };
        let len = self.factors.len();
        // A check of the subgroup has a fixed cost, which more points share.
        let has_cofactor = !<C::Point as AffineRepr>::Config::cofactor_is_one();
        let is_costly = required == Required::InSubgroup && has_cofactor;
        let read_len = if is_costly { len.max(chunk_len()) } else { READ_LEN };
        let mut totals = Vec::new();
        let mut chunks = C::best_backend().chunked_msm(len);
        for first in indices.clone().step_by(len) {
            let chunk = first..indices.end.min(first + len);
            for_chunks_of::<C, SetupError>(
                read_len,
                file,
                list,
                chunk.clone(),
                required,
                |_, points| {
                    points.iter().for_each(|point| chunks.push(&C::coordinates_from_ark(point)));
                    Ok(())
                },
            )?;
            let sums = chunks.msm(&self.factors);
            if by_windows && !is_each_in_subgroup::<C>(&sums.windows) {
                // This names the point, unless the file has changed meanwhile.
                points::<C>(file, list, chunk, PointChecks::Full)?;
                return contradicts(list);
            }
            totals.push(C::coordinates_to_ark(&sums.total));
            watch.advance(weight::<C>() * chunk.len())?;
        }
        Ok(totals)
    }
}
