//! Inverses modulo a prime of at most 255 bits, by the division steps of Bernstein and Yang ("Fast
//! constant-time gcd computation and modular inversion", 2019).
//!
//! The lowest words of two numbers decide their next 62 steps. These steps are collected in a
//! matrix, which is then applied to the whole numbers. The running time depends on the element.
//!
//! The fields of `zkpnet-algebra` and the interpreter of `zkpnet-witness` both use them, and
//! neither crate imports the other. The tests of both check the results.

/// The steps of one matrix, and the bits of a limb.
const BITS: u32 = 62;
const MASK: i64 = (1 << BITS) - 1;

/// A number whose topmost limb has a sign.
type Number = [i64; 5];

/// `numerator / element` modulo the prime, or zero for zero. The numerator is below the prime.
/// The function ends for any element.
pub fn divide(numerator: &[u64; 4], element: &[u64; 4], prime: &[u64; 4]) -> [u64; 4] {
    let p = number(prime);
    let cancelling = negated_inverse(prime[0]).cast_signed();
    // d · element = f · numerator and e · element = g · numerator, modulo the prime.
    let mut f = p;
    let mut g = number(element);
    let mut d = [0; 5];
    let mut e = number(numerator);
    let mut delta = 1;
    while g != [0; 5] {
        let rows = steps(&mut delta, f[0], g[0]);
        [f, g] = rows.map(|[u, v]| divided([(u, &f), (v, &g)]));
        [d, e] = rows.map(|[u, v]| {
            let low = u.wrapping_mul(d[0]).wrapping_add(v.wrapping_mul(e[0]));
            // This multiple has a sign, so the numbers grow by at most half the prime.
            let multiple = low.wrapping_mul(cancelling) << (64 - BITS) >> (64 - BITS);
            divided([(u, &d), (v, &e), (multiple, &p)])
        });
    }
    // f is 1 or −1 now.
    let one = 1 << BITS;
    d = divided([(if f[4] < 0 { -one } else { one }, &d)]);
    while d[4] >= 0 {
        d = divided([(one, &d), (-one, &p)]);
    }
    while d[4] < 0 {
        d = divided([(one, &d), (one, &p)]);
    }
    let [a, b, c, d, e] = d.map(i64::cast_unsigned);
    [a | b << 62, b >> 2 | c << 60, c >> 4 | d << 58, d >> 6 | e << 56]
}

/// `-1/word` modulo 2^64, for an odd word. Its lowest n bits are the result modulo 2^n.
pub const fn negated_inverse(word: u64) -> u64 {
    // Newton's iteration: each step doubles the number of correct bits. The start value 1 has one.
    let mut inverse = 1u64;
    let mut step = 0;
    while step < 6 {
        inverse = inverse.wrapping_mul(2u64.wrapping_sub(word.wrapping_mul(inverse)));
        step += 1;
    }
    inverse.wrapping_neg()
}

fn number(&[a, b, c, d]: &[u64; 4]) -> Number {
    [a, a >> 62 | b << 2, b >> 60 | c << 4, c >> 58 | d << 6, d >> 56]
        .map(|limb| limb.cast_signed() & MASK)
}

/// A sum of multiples that is divisible by 2^62, divided by that.
#[inline(always)]
fn divided<const N: usize>(terms: [(i64, &Number); N]) -> Number {
    let column = |limb: usize| -> i128 {
        terms.iter().map(|(factor, number)| i128::from(*factor) * i128::from(number[limb])).sum()
    };
    let mut result = [0; 5];
    let mut carry = column(0) >> BITS;
    for limb in 1..5 {
        carry += column(limb);
        result[limb - 1] = carry as i64 & MASK;
        carry >>= BITS;
    }
    result[4] = carry as i64;
    result
}

/// The matrix of the next 62 steps, times 2^62. `f` is odd.
fn steps(delta: &mut i64, mut f: i64, mut g: i64) -> [[i64; 2]; 2] {
    let mut of_f = [1i64, 0];
    let mut of_g = [0i64, 1];
    let mut left = BITS;
    loop {
        let zeros = (g | 1 << left).trailing_zeros();
        (g, of_f) = (g >> zeros, of_f.map(|entry| entry << zeros));
        *delta += i64::from(zeros);
        left -= zeros;
        if left == 0 {
            return [of_f, of_g];
        }
        if *delta > 0 {
            (*delta, f, g) = (-*delta, g, f.wrapping_neg());
            (of_f, of_g) = (of_g, of_f.map(|entry| -entry));
        }
        // Until delta is positive, steps only add f to g. Up to six are taken at once, because
        // f (f² − 2) is −1/f modulo 2^6.
        let bits = (1 - *delta).min(i64::from(left)).min(6);
        let negated_inverse = f.wrapping_mul(f.wrapping_mul(f).wrapping_sub(2));
        let times = g.wrapping_mul(negated_inverse) & ((1 << bits) - 1);
        g = g.wrapping_add(f.wrapping_mul(times));
        of_g = [of_g[0] + times * of_f[0], of_g[1] + times * of_f[1]];
    }
}
