//! The Miller loops of many pairs whose points of G2 are used only once.
//!
//! All loops advance in step. So they share each squaring, and one inversion gives all slopes of a
//! step. Each line is scaled to begin with 1, which saves products. The final exponentiation
//! removes such factors.

use ark_bn254::{Config, Fq, Fq2, Fq6, Fq12, G1Projective, G2Affine};
use ark_ec::bn::BnConfig as _;
use ark_ff::Zero;
use zkpnet_algebra::curve::bn254::G2;
use zkpnet_algebra::curve::{Affine, Curve as _};
use zkpnet_algebra::field::BaseField;

use super::twist::psi;

/// The state of one loop, for a point (x, y) of G1.
struct Pair {
    /// −x / y.
    ratio: Fq,
    /// 1 / y.
    reciprocal: Fq,
    base: Affine<Fq2>,
    multiple: Affine<Fq2>,
}

/// The product of the loops. `None` if a slope does not exist, which cannot happen within G2.
pub(super) fn miller_loop(pairs: &[(G1Projective, G2Affine)]) -> Option<Fq12> {
    let is_finite = |(left, right): &&(G1Projective, G2Affine)| {
        !Zero::is_zero(left) && *right != G2Affine::identity()
    };
    let finite: Vec<_> = pairs.iter().filter(is_finite).collect();
    let inverses = inverses(finite.iter().map(|(left, _)| left.y).collect())?;
    let start = |(&&(left, right), inverse): (&&(G1Projective, G2Affine), Fq)| {
        // The coordinates are Jacobian.
        let factor = left.z.mul(&inverse);
        let base = G2::coordinates(&right);
        let ratio = left.x.mul(&factor).neg();
        let reciprocal = left.z.square().mul(&factor);
        Pair { ratio, reciprocal, base, multiple: base }
    };
    let mut pairs: Vec<Pair> = finite.iter().zip(inverses).map(start).collect();
    let mut value = <Fq12 as ark_ff::Field>::ONE;
    for digit in Config::ATE_LOOP_COUNT.iter().rev().skip(1) {
        ark_ff::Field::square_in_place(&mut value);
        step(&mut value, &mut pairs, &tangent)?;
        match digit {
            1 => step(&mut value, &mut pairs, &|pair| chord(pair, &pair.base))?,
            -1 => step(&mut value, &mut pairs, &|pair| chord(pair, &pair.base.neg()))?,
            _ => {}
        }
    }
    step(&mut value, &mut pairs, &|pair| chord(pair, &psi(&pair.base)))?;
    step(&mut value, &mut pairs, &|pair| chord(pair, &psi(&psi(&pair.base)).neg()))?;
    Some(value)
}

/// A line through a pair's multiple, and through a second point.
struct Line {
    rise: Fq2,
    run: Fq2,
    second_x: Fq2,
}

fn tangent(pair: &Pair) -> Line {
    let Affine { x, y } = pair.multiple;
    let square = x.square();
    Line { rise: square.add(&square).add(&square), run: y.add(&y), second_x: x }
}

fn chord(pair: &Pair, second: &Affine<Fq2>) -> Line {
    let Affine { x, y } = pair.multiple;
    Line { rise: second.y.sub(&y), run: second.x.sub(&x), second_x: second.x }
}

/// Multiplies the value by each pair's line, and adds the line's second point to the multiple.
fn step(value: &mut Fq12, pairs: &mut [Pair], line: &dyn Fn(&Pair) -> Line) -> Option<()> {
    let lines: Vec<Line> = pairs.iter().map(line).collect();
    let inverses = inverses(lines.iter().map(|line| BaseField::norm(&line.run)).collect())?;
    for ((pair, line), inverse) in pairs.iter_mut().zip(&lines).zip(&inverses) {
        let mut slope = <Fq2 as BaseField>::ZERO;
        slope.set_div(&line.rise, &line.run, inverse);
        let Affine { x, y } = pair.multiple;
        let offset = slope.mul(&x).sub(&y);
        let next = slope.square().sub(&x).sub(&line.second_x);
        pair.multiple = Affine { x: next, y: offset.sub(&slope.mul(&next)) };
        multiply(value, &scaled(&slope, &pair.ratio), &scaled(&offset, &pair.reciprocal));
    }
    Some(())
}

/// The inverse of each element. `None` if one is zero, which arkworks' batch inversion would skip.
fn inverses(mut elements: Vec<Fq>) -> Option<Vec<Fq>> {
    let mut earlier = Vec::with_capacity(elements.len());
    let mut product = <Fq as BaseField>::ONE;
    for element in &elements {
        earlier.push(product);
        product = product.mul(element);
    }
    let mut inverse = (!BaseField::is_zero(&product)).then(|| product.invert())?;
    for (element, earlier) in elements.iter_mut().zip(earlier).rev() {
        (*element, inverse) = (inverse.mul(&earlier), inverse.mul(element));
    }
    Some(elements)
}

fn scaled(element: &Fq2, factor: &Fq) -> Fq2 {
    Fq2::new(element.c0.mul(factor), element.c1.mul(factor))
}

/// Multiplies by `1 + (a + b v) w`, where `w² = v` and `v³ = ξ`.
fn multiply(value: &mut Fq12, a: &Fq2, b: &Fq2) {
    let even = value.c0;
    let odd = value.c1;
    let [e0, e1, e2] = times_linear(&even, a, b);
    let [o0, o1, o2] = times_linear(&odd, a, b);
    value.c0 = Fq6::new(even.c0.add(&times_xi(&o2)), even.c1.add(&o0), even.c2.add(&o1));
    value.c1 = Fq6::new(odd.c0.add(&e0), odd.c1.add(&e1), odd.c2.add(&e2));
}

/// The product with `a + b v`.
#[inline(never)]
fn times_linear(element: &Fq6, a: &Fq2, b: &Fq2) -> [Fq2; 3] {
    let Fq6 { c0, c1, c2 } = element;
    let low = c0.mul(a);
    let high = c1.mul(b);
    let middle = c0.add(c1).mul(&a.add(b)).sub(&low).sub(&high);
    [low.add(&times_xi(&c2.mul(b))), middle, high.add(&c2.mul(a))]
}

/// The product with `ξ = 9 + i`.
fn times_xi(element: &Fq2) -> Fq2 {
    let eight = (0..3).fold(*element, |sum, _| sum.add(&sum));
    let nine = eight.add(element);
    Fq2::new(nine.c0.sub(&element.c1), nine.c1.add(&element.c0))
}
