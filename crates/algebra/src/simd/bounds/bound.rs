//! What is known of an element between two operations of a kernel.

use num_bigint::BigInt;

use super::integer::{Integer, Range, power};
use super::kernels::Kernel;
use super::register::{Float, Register};

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct Bound {
    pub(super) number: Range,
    /// All limbs but the top one, which follows from them and the number.
    pub(super) limbs: Vec<Range>,
}

pub(super) fn modulus<S: Kernel>() -> BigInt {
    S::MODULUS.iter().rev().fold(BigInt::ZERO, |high, word| (high << 64) + word)
}

/// The position of the top limb.
fn top<S: Kernel>() -> u64 {
    S::LIMB_BITS * (S::LIMBS as u64 - 1)
}

impl Bound {
    /// These numbers, with carried or normalised limbs.
    pub(super) fn carried<S: Kernel>(number: Range) -> Self {
        let limb = match S::IS_SIGNED {
            true => Range::around_zero(power(S::LIMB_BITS - 1)),
            false => Range::from_bits(S::LIMB_BITS),
        };
        Bound { number, limbs: vec![limb; S::LIMBS - 1] }
    }

    pub(super) fn below_modulus<S: Kernel>() -> Self {
        Self::carried::<S>(Range::new(0, modulus::<S>() - 1))
    }

    /// What `pack` and `weakly_reduced` return.
    pub(super) fn reduced<S: Kernel>() -> Self {
        Self::carried::<S>(match S::IS_SIGNED {
            true => Range::around_zero(modulus::<S>() * 501 / 1000),
            false => Range::new(0, modulus::<S>() * 1001 / 1000),
        })
    }

    /// What `scattered` and `unpack` take.
    pub(super) fn storable<S: Kernel>() -> Self {
        let p = modulus::<S>();
        let magnitude_bits = 64 * S::MODULUS.len() as u64 - 1;
        Self::carried::<S>(match S::IS_SIGNED {
            true => Range::around_zero((power(magnitude_bits) - power(top::<S>())).min(p * 3 / 2)),
            false => Range::new(0, p * 2),
        })
    }

    fn contains(&self, other: &Self) -> bool {
        self.number.contains(&other.number)
            && self.limbs.iter().zip(&other.limbs).all(|(own, other)| own.contains(other))
    }

    pub(super) fn widened_to<S: Kernel>(&self, limit: Self) -> Self {
        assert!(limit.contains(self), "{} exceeds {}", self.text::<S>(), limit.text::<S>());
        limit
    }

    /// Widens the number to multiples of p/32, so that chains of products soon repeat their bounds.
    pub(super) fn coarse<S: Kernel>(self) -> Self {
        let step: BigInt = modulus::<S>() / 32;
        let up = |end: BigInt| (end.max(BigInt::ZERO) + &step - 1u8) / &step * &step;
        Bound { number: Range::new(-up(-self.number.min), up(self.number.max)), ..self }
    }

    pub(super) fn or(self, other: Self) -> Self {
        let limbs = self.limbs.into_iter().zip(other.limbs).map(|(a, b)| a.or(b)).collect();
        Bound { number: self.number.or(other.number), limbs }
    }

    /// The numbers below `at` and the others, as far as there are any.
    pub(super) fn split(&self, at: BigInt) -> impl Iterator<Item = Self> {
        let Range { min, max } = self.number.clone();
        let parts = [Range::new(min, &at - 1), Range::new(at, max)];
        let parts = parts.map(|part| part.and(self.number.clone()));
        let parts = parts.into_iter().filter(|part| part.min <= part.max);
        parts.map(|number| Bound { number, limbs: self.limbs.clone() })
    }

    /// Shows that `weakly_reduced` keeps its promise. Some kernels need one case for each
    /// quotient, so the range is halved until the model is precise enough.
    pub(super) fn assert_is_reducible<S: Kernel>(&self) {
        let found = Self::after::<S>(std::slice::from_ref(self), |s, operands| {
            s.weakly_reduced(&operands[0])
        });
        if !Self::reduced::<S>().contains(&found) {
            let [min, max] = [&self.number.min, &self.number.max].map(|end| end >> top::<S>());
            assert!(min < max, "{} is reduced to {}", self.text::<S>(), found.text::<S>());
            let middle = (min + max + 1) >> 1 << top::<S>();
            self.split(middle).for_each(|half| half.assert_is_reducible::<S>());
        }
    }

    /// Runs an operation of the kernel on all elements within the bounds.
    pub(super) fn after<S: Kernel>(
        inputs: &[Self],
        run: fn(S, &mut [S::Lanes]) -> S::Lanes,
    ) -> Self {
        Integer::forget_all();
        let mut lanes = vec![S::ZERO; inputs.len()];
        for (lanes, bound) in lanes.iter_mut().zip(inputs) {
            S::registers(lanes).chunks_mut(S::LIMBS).for_each(|limbs| bound.write::<S>(limbs));
        }
        let mut result = run(S::NEW, &mut lanes);
        S::registers(&mut result).chunks(S::LIMBS).map(Self::read::<S>).reduce(Self::or).unwrap()
    }

    fn write<S: Kernel>(&self, registers: &mut [Register]) {
        let mut limbs: Vec<_> = self.limbs.iter().cloned().map(Integer::within).collect();
        let rest = Integer::within(self.number.clone()).plus(-1, joined::<S>(&limbs));
        limbs.push(Integer::sum(vec![(rest, 1.into())], top::<S>()));
        for (register, limb) in registers.iter_mut().zip(limbs) {
            *register = if S::IS_SIGNED { Float(limb, 0).into() } else { limb.into() };
        }
    }

    fn read<S: Kernel>(registers: &[Register]) -> Self {
        let limb = |register: &Register| {
            if S::IS_SIGNED { register.float().integer() } else { register.signed() }
        };
        let limbs: Vec<_> = registers.iter().map(limb).collect();
        let lower = limbs[..S::LIMBS - 1].iter().map(|limb| limb.range()).collect();
        Bound { number: joined::<S>(&limbs).range(), limbs: lower }
    }

    pub(super) fn text<S: Kernel>(&self) -> String {
        let float = |number: &BigInt| number.to_string().parse::<f64>().unwrap();
        let Range { min, max } = &self.number;
        let [min, max] = [min, max].map(|end| float(end) / float(&modulus::<S>()));
        let limb = float(&self.limbs.iter().map(Range::magnitude).max().unwrap()).log2();
        format!("[{min:.3} p to {max:.3} p, limbs 2^{limb:.2}]")
    }
}

fn joined<S: Kernel>(limbs: &[Integer]) -> Integer {
    Integer::sum((0..).zip(limbs).map(|(i, limb)| (*limb, power(i * S::LIMB_BITS))).collect(), 0)
}
