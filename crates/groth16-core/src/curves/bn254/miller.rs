//! Miller loops. The lines depend only on the point of G2, so those of a key are computed once.
//!
//! All loops of a product advance in step. So they share each squaring, and one inversion gives all
//! slopes of a step. Each line is scaled to begin with 1, which saves products. The final
//! exponentiation removes such factors.

use ark_bn254::{Config, Fq, Fq2, Fq12, G1Affine, G1Projective, G2Affine};
use ark_ec::bn::BnConfig as _;
use zkpnet_algebra::curve::bn254::{G2, psi};
use zkpnet_algebra::curve::{Affine, Chord, Curve as _};
use zkpnet_algebra::field::BaseField;
use zkpnet_algebra::wiped::Wiped;

use super::tower;

/// What a step of the loop adds to the multiple of the point Q.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Step {
    Double,
    Add,
    Subtract,
    /// ψ(Q).
    AddImage,
    /// −ψ²(Q).
    SubtractSecondImage,
}

fn steps() -> impl Iterator<Item = Step> {
    let of_digit = |digit: &i8| match digit {
        0 => &[Step::Double][..],
        1 => &[Step::Double, Step::Add],
        _ => &[Step::Double, Step::Subtract],
    };
    let digits = Config::ATE_LOOP_COUNT.iter().rev().skip(1);
    digits.flat_map(of_digit).copied().chain([Step::AddImage, Step::SubtractSecondImage])
}

/// The line `y = slope · x − offset`.
#[derive(Clone, Copy, Default)]
struct Line {
    slope: Fq2,
    offset: Fq2,
}

/// The line of each step, for a point of G2. The identity has none. They can be those of a false
/// proof, which is as secret as its witness.
pub(super) struct Lines(Wiped<Line>);

impl Lines {
    /// `None` if a slope does not exist, which cannot happen within G2.
    pub(super) fn of_each(points: &[G2Affine]) -> Option<Vec<Self>> {
        let capacity = |_| Self(Wiped::with_capacity(Line::default(), steps().count()));
        let mut all: Vec<Self> = points.iter().map(capacity).collect();
        let finite = points.iter().map(G2::coordinates).zip(&mut all);
        let finite = finite.filter(|(base, _)| !base.is_infinity());
        let mut walks: Vec<_> =
            finite.map(|(base, lines)| Walk { base, multiple: base, lines }).collect();
        for step in steps() {
            let chords: Vec<_> = walks.iter().map(|walk| walk.chord(step)).collect();
            for ((walk, chord), slope) in walks.iter_mut().zip(&chords).zip(Chord::slopes(&chords)?)
            {
                let offset = slope.mul(&walk.multiple.x).sub(&walk.multiple.y);
                let x = chord.sum_x(&slope);
                walk.multiple = Affine { x, y: offset.sub(&slope.mul(&x)) };
                walk.lines.0.push(Line { slope, offset });
            }
        }
        Some(all)
    }
}

/// A point of G2 on its way through the steps.
struct Walk<'a> {
    base: Affine<Fq2>,
    multiple: Affine<Fq2>,
    lines: &'a mut Lines,
}

impl Walk<'_> {
    fn chord(&self, step: Step) -> Chord<Fq2> {
        let second = match step {
            Step::Double => self.multiple,
            Step::Add => self.base,
            Step::Subtract => self.base.neg(),
            Step::AddImage => psi(&self.base),
            Step::SubtractSecondImage => psi(&psi(&self.base)).neg(),
        };
        Chord::through(&self.multiple, &second)
    }
}

/// A point (x, y) of G1, with the lines that are evaluated at it.
struct Pair<'a> {
    /// −x / y.
    ratio: Fq,
    /// 1 / y.
    reciprocal: Fq,
    lines: &'a [Line],
}

impl<'a> Pair<'a> {
    /// `None` if one of the points is the identity, so that their pairing is 1.
    fn new(&(point, lines): &(G1Projective, &'a Lines)) -> Option<Self> {
        (!point.z.is_zero() && !lines.0.is_empty()).then(|| {
            // The coordinates are Jacobian. No point of the curve has y = 0.
            let factor = point.z.mul(&point.y.invert());
            let ratio = point.x.mul(&factor).neg();
            Self { ratio, reciprocal: point.z.square().mul(&factor), lines: &lines.0 }
        })
    }
}

/// The product of the loops.
pub(super) fn miller_loop(pairs: &[(G1Projective, &Lines)]) -> Fq12 {
    let pairs: Vec<_> = pairs.iter().filter_map(Pair::new).collect();
    let mut value = tower::ONE;
    for (index, step) in steps().enumerate() {
        if step == Step::Double {
            value = tower::square(&value);
        }
        for Pair { ratio, reciprocal, lines } in &pairs {
            let Line { slope, offset } = &lines[index];
            value = tower::times_line(&value, &scaled(slope, ratio), &scaled(offset, reciprocal));
        }
    }
    value
}

#[inline(never)]
fn scaled(element: &Fq2, factor: &Fq) -> Fq2 {
    Fq2::new(element.c0.mul(factor), element.c1.mul(factor))
}

/// The product of the pairings. `None` as for [`Lines::of_each`].
pub(super) fn pairing_product(g1: &[G1Affine], g2: &[G2Affine]) -> Option<Fq12> {
    let lines = Lines::of_each(g2)?;
    let pairs: Vec<_> = g1.iter().map(|point| G1Projective::from(*point)).zip(&lines).collect();
    tower::final_exponentiation(&miller_loop(&pairs))
}
