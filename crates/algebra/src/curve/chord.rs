//! Affine additions that share one inversion, on the calling thread.

use super::Affine;
use crate::field::BaseField;

/// The line through two finite points.
pub struct Chord<F> {
    first: Affine<F>,
    second_x: F,
    rise: F,
    run: F,
}

impl<F: BaseField> Chord<F> {
    /// The tangent, if the points are the same.
    pub fn through(first: &Affine<F>, second: &Affine<F>) -> Self {
        let (rise, run) = if first == second {
            let square = first.x.square();
            (square.add(&square).add(&square), first.y.add(&first.y))
        } else {
            (second.y.sub(&first.y), second.x.sub(&first.x))
        };
        Self { first: *first, second_x: second.x, rise, run }
    }

    /// The slope of each line. `None` if one is vertical, so that its sum is at infinity.
    pub fn slopes(chords: &[Self]) -> Option<Vec<F>> {
        let mut norms = Vec::with_capacity(chords.len());
        let mut product = F::Prime::ONE;
        for chord in chords {
            let norm = chord.run.norm();
            norms.push([norm, product]);
            product.mul_assign(&norm);
        }
        let mut inverse = (!product.is_zero()).then(|| product.invert())?;
        let mut slopes = vec![F::ZERO; chords.len()];
        for ((slope, chord), [norm, earlier]) in slopes.iter_mut().zip(chords).zip(norms).rev() {
            slope.set_div(&chord.rise, &chord.run, &inverse.mul(&earlier));
            inverse.mul_assign(&norm);
        }
        Some(slopes)
    }

    /// The first coordinate of the two points' sum.
    pub fn sum_x(&self, slope: &F) -> F {
        slope.square().sub(&self.first.x).sub(&self.second_x)
    }

    pub fn sum(&self, slope: &F) -> Affine<F> {
        let x = self.sum_x(slope);
        Affine { x, y: slope.mul(&self.first.x.sub(&x)).sub(&self.first.y) }
    }
}
