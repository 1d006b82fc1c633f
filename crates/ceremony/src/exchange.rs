//! The files that a ceremony exchanges with other programs. They have no header, and their points
//! are big-endian, without Montgomery's form.

use std::fmt;
use std::io::{self, SeekFrom};

use ark_ec::AffineRepr;
use rayon::prelude::*;
use zkpnet_circom::{AnyFile, Curve, POWER_MAX, PowersList as List};
use zkpnet_groth16_core::curves::ArkBridge;
use zkpnet_groth16_core::lists::{Required, are_in_subgroup, chunk_len};
use zkpnet_groth16_core::points::{Element, OUTSIDE_SUBGROUP, Point};

use crate::StepError;

/// A kind of file that a contributor gets or returns.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Exchange {
    /// The hash of the last response, and the powers of tau.
    Challenge,
    /// The hash of a challenge, the new powers with compressed points, and the proofs.
    Response,
    /// A key and its record in bellman's format.
    Parameters,
}

impl fmt::Display for Exchange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Challenge => "challenge",
            Self::Response => "response",
            Self::Parameters => "key in bellman's format",
        })
    }
}

impl Exchange {
    /// The power of a challenge or a response with this length.
    pub(crate) fn power(self, curve: Curve, bytes: u64) -> Option<u32> {
        let [g1, g2] = [curve.g1_bytes() as u64, curve.g2_bytes() as u64];
        (1..=POWER_MAX).find(|power| {
            let of_list =
                |list: List| list.points(*power) as u64 * if list.is_in_g2() { g2 } else { g1 };
            let lists: u64 = List::CONTRIBUTED.into_iter().map(of_list).sum();
            bytes == 64 + if self == Self::Response { lists / 2 + 6 * g1 + 3 * g2 } else { lists }
        })
    }

    pub(crate) fn refused(self, defect: impl Into<String>) -> StepError {
        StepError::Exchange { kind: self, defect: defect.into() }
    }

    pub(crate) fn unreadable(self, error: &io::Error) -> StepError {
        self.refused(format!("cannot be read: {error}"))
    }
}

/// How points are written.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Form {
    Whole,
    Compressed,
}

/// Reads such a file. No point that it gives is off its curve.
pub(crate) struct Reader<'a> {
    pub(crate) file: &'a mut dyn AnyFile,
    pub(crate) kind: Exchange,
}

impl Reader<'_> {
    pub(crate) fn seek(&mut self, to: SeekFrom) -> Result<u64, StepError> {
        self.file.seek(to).map_err(|error| self.kind.unreadable(&error))
    }

    pub(crate) fn fill(&mut self, bytes: &mut [u8]) -> Result<(), StepError> {
        self.file.read_exact(bytes).map_err(|error| self.kind.unreadable(&error))
    }

    pub(crate) fn hash(&mut self) -> Result<[u8; 64], StepError> {
        let mut hash = [0; 64];
        self.fill(&mut hash).map(|()| hash)
    }

    /// Gives the next `len` bytes in pieces.
    pub(crate) fn copy(
        &mut self,
        mut len: u64,
        mut take: impl FnMut(&[u8]) -> Result<(), StepError>,
    ) -> Result<(), StepError> {
        let mut buffer = vec![0; len.min(1 << 18) as usize];
        while len > 0 {
            let chunk = &mut buffer[..len.min(1 << 18) as usize];
            self.fill(chunk)?;
            take(chunk)?;
            len -= chunk.len() as u64;
        }
        Ok(())
    }

    /// The next point, which must be finite and in its group.
    pub(crate) fn point<C: ArkBridge>(&mut self) -> Result<C::Point, StepError> {
        let point = self.points::<C>(1, Form::Whole, Required::InSubgroup)?[0];
        if point.is_zero() { Err(self.kind.refused("has a point at infinity")) } else { Ok(point) }
    }

    /// Gives the next `len` points in chunks, each with the place of its first point.
    pub(crate) fn list<C: ArkBridge>(
        &mut self,
        len: usize,
        form: Form,
        required: Required,
        mut take: impl FnMut(usize, &mut [C::Point]) -> Result<(), StepError>,
    ) -> Result<(), StepError> {
        (0..len).step_by(chunk_len()).try_for_each(|first| {
            take(first, &mut self.points::<C>(chunk_len().min(len - first), form, required)?)
        })
    }

    fn points<C: ArkBridge>(
        &mut self,
        count: usize,
        form: Form,
        required: Required,
    ) -> Result<Vec<C::Point>, StepError> {
        let size = C::Point::BYTES >> usize::from(form == Form::Compressed);
        let mut bytes = vec![0; count * size];
        self.fill(&mut bytes)?;
        let points: Option<Vec<_>> = bytes.par_chunks_mut(size).map(decode::<C::Point>).collect();
        let points =
            points.ok_or_else(|| self.kind.refused("has a point that is off its curve"))?;
        if required == Required::InSubgroup && !are_in_subgroup::<C>(&points) {
            return Err(self.kind.refused(format!("has a point that {OUTSIDE_SUBGROUP}")));
        }
        Ok(points)
    }
}

/// Reads a point of either form, and spoils its bytes.
fn decode<A: Point>(bytes: &mut [u8]) -> Option<A> {
    const GREATER_Y: u8 = 0x80;
    // bellman and early versions of snarkjs set this flag. Today's snarkjs writes only zeros.
    const AT_INFINITY: u8 = 0x40;
    let number = |bytes: &mut [u8]| {
        bytes.reverse();
        A::BaseField::from_le(bytes)
    };
    if bytes.len() < A::BYTES {
        let is_greater = bytes[0] & GREATER_Y != 0;
        bytes[0] &= !GREATER_Y;
        return A::with_x(number(bytes)?, is_greater);
    }
    if bytes[0] == AT_INFINITY && bytes[1..].iter().all(|byte| *byte == 0) {
        return Some(A::zero());
    }
    let (x, y) = bytes.split_at_mut(A::BYTES / 2);
    Some(A::known(number(x)?, number(y)?)).filter(Point::is_on_curve)
}
