//! The operations of a kernel on bounds instead of elements.

use std::cell::Cell;
use std::marker::PhantomData;

use super::bound::{Bound, modulus};
use super::integer::{Range, power};
use super::kernels::{Kernel, MEMORY};
use super::known::Known;
use crate::field::BaseField;
use crate::field::constant_time::{Blend, LaneMask};
use crate::simd::packed::Packed;
use crate::simd::{Lazy, Simd, Work};

/// Each operation panics unless `S` computes it without overflow for all elements in the bounds.
#[derive(Clone, Copy)]
pub(crate) struct WorstCase<S>(PhantomData<S>);

thread_local! {
    static IS_NEXT_ZERO: Cell<bool> = const { Cell::new(false) };
}

type Run<S> = fn(S, &mut [<S as Simd>::Lanes]) -> <S as Simd>::Lanes;

// Inlining the model into each formula would only lengthen the build.
impl<S: Kernel> WorstCase<S> {
    /// Runs formulas on one new thread, because the model keeps its state in the thread.
    pub(crate) fn check(formulas: impl FnOnce(Self) + Send) {
        println!("{}", std::any::type_name::<S>());
        let pool = rayon::ThreadPoolBuilder::new().num_threads(1).build().unwrap();
        pool.install(|| formulas(Self(PhantomData)));
    }

    /// Makes the next element that this thread unpacks zero.
    pub(crate) fn pretend_zero() {
        IS_NEXT_ZERO.set(true);
    }

    #[inline(never)]
    fn linear(name: (&'static str, u64), inputs: &[&Known], run: Run<S>) -> Known {
        Known::result::<S>(name, inputs, &|inputs| Bound::after(inputs, run))
    }

    #[inline(never)]
    fn product(name: &'static str, inputs: &[&Known], run: Run<S>) -> Known {
        Known::result::<S>((name, 0), inputs, &|inputs| Bound::after(inputs, run).coarse::<S>())
    }

    /// With delayed carries, each path through an NTT would have its own bounds. So these
    /// products are widened to what the kernel promises.
    #[inline(never)]
    fn lazy_product(name: &'static str, inputs: &[&Known], run: Run<S>) -> Known {
        if S::IS_SIGNED {
            return Self::product(name, inputs, run);
        }
        Known::result::<S>((name, 0), inputs, &|inputs| {
            let limbs = vec![Range::new(0, power(57)); S::LIMBS - 1];
            let promise = Bound { number: Range::new(0, modulus::<S>() * 2), limbs };
            Bound::after(inputs, run).widened_to::<S>(promise)
        })
    }

    #[inline(never)]
    fn any_of(lanes: [Known; 8]) -> Known {
        let or = |a, b| {
            Known::result::<S>(("or", 0), &[&a, &b], &|operands| {
                operands[0].clone().or(operands[1].clone())
            })
        };
        lanes.into_iter().reduce(|a, b| if a == b { a } else { or(a, b) }).unwrap()
    }
}

/// The result of an operation that writes to its place.
fn written<S: Simd>(write: impl FnOnce(&mut S::Lanes)) -> S::Lanes {
    let mut out = S::ZERO;
    write(&mut out);
    out
}

impl Blend for Known {
    fn assign_where(&mut self, other: &Self, _: &LaneMask) {
        *self = self.or(*other);
    }
}

impl<S: Kernel> Simd for WorstCase<S> {
    type Element = Stored<S>;
    type Lanes = Known;

    const ZERO: Known = Known(0);

    fn with_instructions<W: Work>(self, work: W) -> W::Output {
        work.run()
    }

    #[inline(never)]
    fn gather(self, elements: [&Stored<S>; 8]) -> Known {
        Self::any_of(elements.map(|element| element.0))
    }

    #[inline(never)]
    fn scattered(self, a: &Known) -> [Stored<S>; 8] {
        Known::result::<S>(("scattered", 0), &[a], &|operands| {
            operands[0].widened_to::<S>(Bound::storable::<S>())
        });
        [Stored(*a, PhantomData); 8]
    }

    fn mul(self, a: &Known, b: &Known) -> Known {
        Self::product("mul", &[a, b], |s, operands| s.mul(&operands[0], &operands[1]))
    }

    fn mul_add(self, a: &Known, b: &Known, c: &Known, d: &Known) -> Known {
        Self::product("mul_add", &[a, b, c, d], |s, operands| {
            s.mul_add(&operands[0], &operands[1], &operands[2], &operands[3])
        })
    }

    fn set_square(self, out: &mut Known, a: &Known) {
        *out = Self::product("square", &[a], |s, operands| {
            written::<S>(|out| s.set_square(out, &operands[0]))
        });
    }

    fn set_loose_product(self, out: &mut Known, a: &Known, b: &Known) {
        *out = Self::product("loose_product", &[a, b], |s, operands| {
            written::<S>(|out| s.set_loose_product(out, &operands[0], &operands[1]))
        });
    }

    fn loose_sub<const K: u64>(self, a: &Known, b: &Known) -> Known {
        Self::linear(("loose_sub", K), &[a, b], |s, operands| {
            s.loose_sub::<K>(&operands[0], &operands[1])
        })
    }

    #[inline(never)]
    fn loose_negate_where<const K: u64>(self, a: &Known, _: u8) -> Known {
        Known::result::<S>(("loose_negate_where", K), &[a], &|a| {
            let kept =
                Bound::after::<S>(a, |s, operands| s.loose_negate_where::<K>(&operands[0], 0));
            kept.or(Bound::after::<S>(a, |s, operands| {
                s.loose_negate_where::<K>(&operands[0], u8::MAX)
            }))
        })
    }

    fn add(self, a: &Known, b: &Known) -> Known {
        Self::linear(("add", 0), &[a, b], |s, operands| s.add(&operands[0], &operands[1]))
    }

    fn sub<const K: u64>(self, a: &Known, b: &Known) -> Known {
        Self::linear(("sub", K), &[a, b], |s, operands| s.sub::<K>(&operands[0], &operands[1]))
    }

    fn sub_twice<const K: u64>(self, a: &Known, b: &Known, c: &Known) -> Known {
        Self::linear(("sub_twice", K), &[a, b, c], |s, operands| {
            s.sub_twice::<K>(&operands[0], &operands[1], &operands[2])
        })
    }

    #[inline(never)]
    fn negate_where<const K: u64>(self, a: &Known, _: u8) -> Known {
        Known::result::<S>(("negate_where", K), &[a], &|a| {
            let kept = Bound::after::<S>(a, |s, operands| s.negate_where::<K>(&operands[0], 0));
            kept.or(Bound::after::<S>(a, |s, operands| s.negate_where::<K>(&operands[0], u8::MAX)))
        })
    }

    #[inline(never)]
    fn weakly_reduced(self, a: &Known) -> Known {
        Known::result::<S>(("weakly_reduced", 0), &[a], &|operands| {
            operands[0].assert_is_reducible::<S>();
            Bound::reduced::<S>()
        })
    }

    fn rotated<const BY: i64>(self, a: &Known) -> Known {
        *a
    }
}

impl<S: Kernel + Lazy> Lazy for WorstCase<S> {
    const RADIX_BITS: i32 = S::RADIX_BITS;
    const IS_TIGHT: bool = S::IS_TIGHT;
    const IS_FULL: bool = S::IS_FULL;
    type Fixed = Known;

    fn fixed(self, factor: &Stored<S>) -> Known {
        factor.0
    }

    fn set_fixed_product(self, out: &mut Known, a: &Known, factor: &Known) {
        *out = Self::lazy_product("fixed_product", &[a, factor], |s, operands| {
            MEMORY.set(S::registers(&mut operands[1]).to_vec());
            written::<S>(|out| s.set_fixed_product(out, &operands[0], &s.fixed(&Packed::BLANK)))
        });
    }

    fn set_lazy_product(self, out: &mut Known, a: &Known, factor: &Known) {
        *out = Self::lazy_product("lazy_product", &[a, factor], |s, operands| {
            written::<S>(|out| s.set_lazy_product(out, &operands[0], &operands[1]))
        });
    }

    fn lanes_of(self, _: [&[u64; 4]; 8]) -> Known {
        Known::result::<S>(("lanes_of", 0), &[], &|_| Bound::below_modulus::<S>())
    }

    #[inline(never)]
    fn numbers_of(self, a: &Known) -> [[u64; 4]; 8] {
        let stored: Run<S> = |s, operands| {
            s.numbers_of(&operands[0]);
            written::<S>(|out| S::registers(out).copy_from_slice(&MEMORY.take()))
        };
        // Numbers with signs are reduced after they are stored, and the others before.
        let limit = if S::IS_SIGNED { Bound::storable::<S> } else { Bound::below_modulus::<S> };
        Known::result::<S>(("numbers_of", 0), &[a], &|operands| {
            let cases = operands[0].split(modulus::<S>()).map(|case| Bound::after(&[case], stored));
            cases.reduce(Bound::or).unwrap().widened_to::<S>(limit())
        });
        [[0; 4]; 8]
    }

    fn lazy_mul(self, a: &Known, b: &Known) -> Known {
        Self::lazy_product("lazy_mul", &[a, b], |s, operands| {
            s.lazy_mul(&operands[0], &operands[1])
        })
    }

    fn lazy_add(self, a: &Known, b: &Known) -> Known {
        Self::linear(("lazy_add", 0), &[a, b], |s, operands| s.lazy_add(&operands[0], &operands[1]))
    }

    fn lazy_sub<const K: u64>(self, a: &Known, b: &Known) -> Known {
        Self::linear(("lazy_sub", K), &[a, b], |s, operands| {
            s.lazy_sub::<K>(&operands[0], &operands[1])
        })
    }

    fn carried(self, a: &Known) -> Known {
        Self::linear(("carried", 0), &[a], |s, operands| s.carried(&operands[0]))
    }

    fn transpose(self, blocks: &mut [Known; 8]) {
        *blocks = [Self::any_of(*blocks); 8];
    }
}

/// The bound of an element in memory.
#[derive(Clone, Copy)]
pub(crate) struct Stored<S>(Known, PhantomData<S>);

impl<S> PartialEq for Stored<S> {
    fn eq(&self, other: &Self) -> bool {
        self.0 == other.0
    }
}

impl<S: Kernel> Default for Stored<S> {
    fn default() -> Self {
        Self::BLANK
    }
}

impl<S: Kernel> zeroize::DefaultIsZeroes for Stored<S> {}

impl<S: Kernel> Packed for Stored<S> {
    type Field = <S::Element as Packed>::Field;
    type Alignment = ();

    const BLANK: Self = Stored(Known(0), PhantomData);

    fn pack(_: &Self::Field) -> Self {
        Stored(Known::result::<S>(("pack", 0), &[], &|_| Bound::reduced::<S>()), PhantomData)
    }

    /// Zero would mean a collision in a batch of additions.
    fn unpack(&self) -> Self::Field {
        if IS_NEXT_ZERO.take() { BaseField::ZERO } else { BaseField::ONE }
    }

    /// Covers the element and its negative.
    fn negated(&self) -> Self {
        Stored(WorstCase::<S>(PhantomData).negate_where::<2>(&self.0, u8::MAX), PhantomData)
    }

    fn is_blank(&self) -> bool {
        *self == Self::BLANK
    }
}
