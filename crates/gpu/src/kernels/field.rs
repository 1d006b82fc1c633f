//! Arithmetic in a prime field, and in its extension by a root of −1.
//!
//! Elements are reduced, in little-endian limbs of 32 bits. Products are Montgomery's, with the
//! same radix R as in a `.zkey`. An element of the extension is its two components in a row.

use num_bigint::BigUint;
use zkpnet_circom::Curve;
use zkpnet_groth16_core::backend::Group;

use crate::ir::{Builder, Summand, Word};

pub(crate) type Element<'k> = Vec<Word<'k>>;
type Factors<'a, 'k> = [&'a [Word<'k>]; 2];

#[derive(Clone)]
pub(crate) struct Field {
    pub modulus: BigUint,
    limbs: usize,
    degree: usize,
    /// Whether products are calls. Those compile several times as fast, and take less cache.
    calls: bool,
}

/// The sum `even + 2^32 · odd + pending` of a product in progress. Products of even and of odd
/// limbs are apart, so that each has its own two limbs, and all in a row form one carry chain.
struct Accumulator<'k> {
    even: Element<'k>,
    odd: Element<'k>,
    pending: Word<'k>,
}

impl Field {
    pub(crate) fn scalars(curve: Curve) -> Self {
        Self::new(curve.scalar_modulus(), 1)
    }

    pub(crate) fn coordinates(curve: Curve, group: Group) -> Self {
        Self::new(curve.base_modulus(), if group == Group::G1 { 1 } else { 2 })
    }

    fn new(modulus: &[u8], degree: usize) -> Self {
        let limbs = modulus.len() / 4;
        Self { modulus: BigUint::from_bytes_le(modulus), limbs, degree, calls: false }
    }

    pub(crate) fn with_calls(&self) -> Self {
        Self { calls: true, ..self.clone() }
    }

    /// The words of an element.
    pub(crate) const fn words(&self) -> usize {
        self.degree * self.limbs
    }

    /// R modulo the modulus.
    pub(crate) fn radix(&self) -> BigUint {
        (BigUint::from(1u32) << (32 * self.limbs)) % &self.modulus
    }

    /// The limbs of a number, as many as an element has.
    pub(crate) fn limbs_of(&self, number: &BigUint) -> Vec<u32> {
        let mut limbs = number.to_u32_digits();
        limbs.resize(self.words(), 0);
        limbs
    }

    pub(crate) fn constant<'k>(&self, k: &'k Builder, number: &BigUint) -> Element<'k> {
        k.constants(&self.limbs_of(number))
    }

    pub(crate) fn add<'k>(&self, a: &[Word<'k>], b: &[Word<'k>]) -> Element<'k> {
        self.each(a, b, |a, b| self.reduced(&plain_sum(a, b)))
    }

    pub(crate) fn double<'k>(&self, a: &[Word<'k>]) -> Element<'k> {
        self.add(a, a)
    }

    pub(crate) fn sub<'k>(&self, a: &[Word<'k>], b: &[Word<'k>]) -> Element<'k> {
        self.each(a, b, |a, b| {
            let (difference, is_below) = plain_difference(a, b);
            let modulus = self.modulus_words(is_below.builder());
            plain_sum(&difference, &Vec::from_iter(modulus.iter().map(|limb| is_below & *limb)))
        })
    }

    pub(crate) fn neg<'k>(&self, a: &[Word<'k>]) -> Element<'k> {
        self.sub(&vec![a[0].builder().constant(0); a.len()], a)
    }

    /// The modulus minus each component. That is not reduced for zero, but serves as a factor.
    pub(crate) fn negated_factor<'k>(&self, a: &[Word<'k>]) -> Element<'k> {
        let k = a[0].builder();
        self.each(a, a, |a, _| k.sub_chain(&self.modulus_words(k), a))
    }

    pub(crate) fn mul<'k>(&self, a: &[Word<'k>], b: &[Word<'k>]) -> Element<'k> {
        self.sum_of_products(&[[a, b]])
    }

    /// Reduces only once. The second factors must be reduced.
    pub(crate) fn sum_of_products<'k>(&self, products: &[Factors<'_, 'k>]) -> Element<'k> {
        if self.degree == 1 {
            return self.prime_products(products);
        }
        // Four products and two reductions cost as much as Karatsuba's three and three, and need
        // fewer registers.
        let halves = |[a, b]: &Factors<'_, 'k>| {
            [&a[..self.limbs], &a[self.limbs..], &b[..self.limbs], &b[self.limbs..]].map(Vec::from)
        };
        let halves: Vec<[Element<'k>; 4]> = products.iter().map(halves).collect();
        let mixed = halves.iter().flat_map(|[a0, a1, b0, b1]| [[&a0[..], b1], [a1, b0]]);
        let imaginary = self.prime_products(&Vec::from_iter(mixed));
        let negated = Vec::from_iter(halves.iter().map(|[.., b1]| self.negated_factor(b1)));
        let alike = halves.iter().zip(&negated);
        let alike = alike.flat_map(|([a0, a1, b0, _], minus_b1)| [[&a0[..], b0], [a1, minus_b1]]);
        [self.prime_products(&Vec::from_iter(alike)), imaginary].concat()
    }

    pub(crate) fn square<'k>(&self, a: &[Word<'k>]) -> Element<'k> {
        if self.degree == 1 {
            return self.routine("square", a, |a| self.prime_square(a));
        }
        let (a0, a1) = a.split_at(self.limbs);
        let real = self.prime_products(&[[&self.add(a0, a1), &self.sub(a0, a1)]]);
        [real, self.prime_products(&[[&self.double(a0), a1]])].concat()
    }

    fn prime_products<'k>(&self, products: &[Factors<'_, 'k>]) -> Element<'k> {
        self.assert_capacity(products.len());
        let name = format!("products{}", products.len());
        self.routine(&name, &products.as_flattened().concat(), |factors| {
            self.montgomery(factors[0].builder(), |row, sum| {
                for pair in factors.chunks(2 * self.limbs) {
                    sum.add_row(&pair[..self.limbs], pair[self.limbs + row]);
                }
            })
        })
    }

    /// Each limb is multiplied by itself, and by twice the higher ones.
    fn prime_square<'k>(&self, a: &[Word<'k>]) -> Element<'k> {
        self.assert_capacity(2);
        let k = a[0].builder();
        let doubled = plain_sum(a, a);
        self.montgomery(k, |row, sum| {
            let limb = |index: usize| match index.checked_sub(row) {
                None => k.constant(0),
                Some(0) => a[row],
                Some(1) => a[index] << 1,
                Some(_) => doubled[index],
            };
            sum.add_row(&Vec::from_iter((0..self.limbs).map(limb)), a[row]);
        })
    }

    /// So many products and a multiple of the modulus must fit into the accumulator.
    fn assert_capacity(&self, products: usize) {
        assert!((&self.modulus * (products + 1)).bits() <= 32 * self.limbs as u64);
    }

    /// Adds one row for each limb, and divides by 2^32 after each.
    fn montgomery<'k>(
        &self,
        k: &'k Builder,
        add_rows: impl Fn(usize, &mut Accumulator<'k>),
    ) -> Element<'k> {
        let zero = k.constant(0);
        let modulus = self.modulus_words(k);
        let lowest = self.limbs_of(&self.modulus)[0];
        // The odd words form a group of order 2^31.
        let negated_inverse = lowest.wrapping_pow(u32::MAX >> 1).wrapping_neg();
        let blank = vec![zero; self.limbs];
        let mut sum = Accumulator { even: blank.clone(), odd: blank, pending: zero };
        for row in 0..self.limbs {
            add_rows(row, &mut sum);
            // The assembler would move a plain negation into the products, and then not fuse them.
            let factor = match negated_inverse {
                u32::MAX => (sum.even[0] ^ u32::MAX) + 1,
                _ => sum.even[0] * negated_inverse,
            };
            sum.add_row(&modulus, factor);
            let odd = [&sum.even[2..], &[zero; 2]].concat();
            sum = Accumulator { pending: sum.even[1], even: sum.odd, odd };
        }
        let shifted = [&[sum.pending], &sum.odd[..self.limbs - 1]].concat();
        self.reduced(&plain_sum(&sum.even, &shifted))
    }

    /// Reduces a number below twice the modulus.
    fn reduced<'k>(&self, a: &[Word<'k>]) -> Element<'k> {
        let (difference, is_below) = plain_difference(a, &self.modulus_words(a[0].builder()));
        select(is_below, a, &difference)
    }

    fn routine<'k>(
        &self,
        name: &str,
        arguments: &[Word<'k>],
        body: impl FnOnce(&[Word<'k>]) -> Element<'k>,
    ) -> Element<'k> {
        if self.calls {
            arguments[0].builder().call(name, arguments, body)
        } else {
            body(arguments)
        }
    }

    fn modulus_words<'k>(&self, k: &'k Builder) -> Element<'k> {
        k.constants(&self.limbs_of(&self.modulus)[..self.limbs])
    }

    fn each<'k>(
        &self,
        a: &[Word<'k>],
        b: &[Word<'k>],
        operation: impl Fn(&[Word<'k>], &[Word<'k>]) -> Element<'k>,
    ) -> Element<'k> {
        a.chunks(self.limbs).zip(b.chunks(self.limbs)).flat_map(|(a, b)| operation(a, b)).collect()
    }
}

impl<'k> Accumulator<'k> {
    /// Adds `limbs` times `factor`.
    fn add_row(&mut self, limbs: &[Word<'k>], factor: Word<'k>) {
        let k = factor.builder();
        let zero = k.constant(0);
        let last = limbs.len() - 1;
        let products = |first: usize| {
            let halves =
                |limb: &Word<'k>| [Summand::Low(*limb, factor), Summand::High(*limb, factor)];
            limbs[first..].iter().step_by(2).flat_map(halves)
        };
        // The carry of the lowest limb belongs to the first odd one.
        let pending = Summand::Word(std::mem::replace(&mut self.pending, zero));
        let terms = Vec::from_iter([pending].into_iter().chain(products(1)));
        self.odd = k.add_chain(&[&self.even[..1], &self.odd].concat(), &terms);
        self.even[0] = self.odd.remove(0);
        let terms = Vec::from_iter(products(0).chain([Summand::Word(zero)]));
        self.even = k.add_chain(&[&self.even, &self.odd[last..]].concat(), &terms);
        self.odd[last] = self.even.remove(last + 1);
    }
}

/// The sum of two integers, without its last carry.
fn plain_sum<'k>(a: &[Word<'k>], b: &[Word<'k>]) -> Element<'k> {
    a[0].builder().add_chain(a, &Vec::from_iter(b.iter().copied().map(Summand::Word)))
}

/// The difference of two integers, and all ones if it is negative.
pub(crate) fn plain_difference<'k>(a: &[Word<'k>], b: &[Word<'k>]) -> (Element<'k>, Word<'k>) {
    let k = a[0].builder();
    let widened = |limbs: &[Word<'k>]| [limbs, &[k.constant(0)]].concat();
    let mut difference = k.sub_chain(&widened(a), &widened(b));
    let is_negative = difference.remove(a.len());
    (difference, is_negative)
}

pub(crate) fn select<'k>(
    condition: Word<'k>,
    then: &[Word<'k>],
    otherwise: &[Word<'k>],
) -> Element<'k> {
    then.iter()
        .zip(otherwise)
        .map(|(then, otherwise)| condition.select(*then, *otherwise))
        .collect()
}

/// A condition that holds unless all limbs are zero.
pub(crate) fn any<'k>(a: &[Word<'k>]) -> Word<'k> {
    a[1..].iter().fold(a[0], |all, limb| all | *limb)
}

pub(crate) fn variable<'k>(first: &[Word<'k>]) -> Element<'k> {
    first.iter().map(|limb| limb.builder().variable(*limb)).collect()
}

pub(crate) fn assign<'k>(variable: &[Word<'k>], value: &[Word<'k>]) {
    variable.iter().zip(value).for_each(|(limb, value)| limb.set(*value));
}
