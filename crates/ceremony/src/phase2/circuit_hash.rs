//! The hash with which the record of a setup begins. snarkjs makes it of all points that the key
//! has before the first contribution.

use ark_ec::AffineRepr;
use ark_ff::{BigInteger, Field, PrimeField};
use blake2::{Blake2b512, Digest};
use zkpnet_circom::{Part, PowersList as List};
use zkpnet_groth16_core::batched::Batched;
use zkpnet_groth16_core::curves::{ArkBridge, Engine};
use zkpnet_groth16_core::lists::{Required, read_list};
use zkpnet_groth16_core::points::{Element, Point, all_to_be};
use zkpnet_groth16_core::progress::Watch;
use zkpnet_groth16_core::zkey::check::KeyFile;
use zkpnet_groth16_core::{LoadError, PointChecks};

use crate::SetupError;
use crate::ptau::{Powers, PowersFile, points};

/// Points that are converted at once.
const CHUNK: usize = 1 << 14;

/// The hash of a key as it was before the first contribution.
pub(crate) struct CircuitHash {
    state: Blake2b512,
    /// The first byte of the point at infinity. Its other bytes are zero.
    infinity: u8,
}

impl CircuitHash {
    /// Hashes what comes before list L. `ic` has the points of the public signals.
    pub(crate) fn begin<E: Engine>(
        [wires, domain]: [usize; 2],
        ic: &[E::G1Affine],
        ptau: &mut PowersFile<'_>,
        powers: &Powers<E>,
        watch: Watch<'_>,
    ) -> Result<Self, SetupError> {
        let one1 = E::G1Affine::generator();
        let one2 = E::G2Affine::generator();
        let mut hash = Self { state: Blake2b512::new(), infinity: 0 };
        hash.add(&[powers.alpha1, powers.beta1]);
        // beta, gamma and delta.
        hash.add(&[powers.beta2, one2]);
        hash.add(&[one1]);
        hash.add(&[one2]);
        hash.count(ic.len());
        hash.add(ic);
        hash_quotient::<E>(&mut hash, domain, ptau, watch)?;
        hash.count(wires - ic.len());
        Ok(hash)
    }

    /// Hashes points. After [`Self::begin`], these are list L before its division by delta.
    pub(crate) fn add<A: Point>(&mut self, points: &[A]) {
        for points in points.chunks(1 << 10) {
            let mut bytes = all_to_be(points);
            for (index, _) in points.iter().enumerate().filter(|(_, point)| point.is_zero()) {
                bytes[index * A::BYTES] = self.infinity;
            }
            self.state.update(bytes);
        }
    }

    /// A copy that continues as snarkjs did up to 0.6.11. No finite point begins with this byte, so
    /// no key has the hash of another key in either form.
    fn old_form(&self) -> Self {
        Self { state: self.state.clone(), infinity: 0x40 }
    }

    /// Hashes what comes after list L.
    fn finish<E: Engine>(
        mut self,
        file: &mut KeyFile<'_>,
        watch: Watch<'_>,
    ) -> Result<[u8; 64], LoadError> {
        self.list::<E::Group1>(file, Part::A, watch)?;
        self.list::<E::Group1>(file, Part::B1, watch)?;
        self.list::<E::Group2>(file, Part::B2, watch)?;
        Ok(self.end())
    }

    /// The hash, after the last list.
    pub(crate) fn end(self) -> [u8; 64] {
        self.state.finalize().into()
    }

    /// Hashes the length of the list that follows.
    pub(crate) fn count(&mut self, count: usize) {
        self.state.update((count as u32).to_be_bytes());
    }

    fn list<C: ArkBridge>(
        &mut self,
        file: &mut KeyFile<'_>,
        part: Part,
        watch: Watch<'_>,
    ) -> Result<(), LoadError> {
        self.count(file.header().wires as usize);
        read_list::<C>(file, part, PointChecks::AlreadyDone, |_, points| {
            self.add(points);
            watch.check()
        })
    }
}

/// The hash in the forms of all versions of snarkjs. They agree up to the first point at infinity,
/// and a sound key has none before list L.
pub(crate) struct BothForms {
    new: CircuitHash,
    old: Option<CircuitHash>,
}

impl BothForms {
    pub(crate) const fn new(begun: CircuitHash) -> Self {
        Self { new: begun, old: None }
    }

    /// Hashes points of list L before its division by delta.
    pub(crate) fn add<A: Point>(&mut self, points: &[A]) {
        if self.old.is_some() || points.iter().any(AffineRepr::is_zero) {
            self.old.get_or_insert_with(|| self.new.old_form()).add(points);
        }
        self.new.add(points);
    }

    /// Hashes the remaining lists of the key, and fails unless one form gives `expected`.
    pub(crate) fn compare<E: Engine>(
        self,
        file: &mut KeyFile<'_>,
        expected: [u8; 64],
        watch: Watch<'_>,
    ) -> Result<(), SetupError> {
        let old = self.old.unwrap_or_else(|| self.new.old_form());
        for hash in [self.new, old] {
            if hash.finish::<E>(file, watch)? == expected {
                return Ok(());
            }
        }
        Err(SetupError::CircuitHash)
    }
}

/// Hashes the points of the quotient polynomial: `τ^(n + i) − τ^i` for i below n − 1.
///
/// snarkjs does this in chunks of 2^14 points, and rounds the number of points up to whole chunks.
/// So for larger domains it also hashes the difference for i = n − 1. Its first point is not in the
/// list if the powers of tau are just enough. snarkjs then takes what follows in the file.
fn hash_quotient<E: Engine>(
    hash: &mut CircuitHash,
    n: usize,
    ptau: &mut PowersFile<'_>,
    watch: Watch<'_>,
) -> Result<(), SetupError> {
    hash.count(n - 1);
    for first in (0..n - 1).step_by(CHUNK) {
        watch.check()?;
        let end = (first + CHUNK).min(n - 1);
        let mut read = |at| points::<E::Group1>(ptau, List::Tau1, at, Required::OnCurve);
        let mut low = read(first..end)?;
        let mut high = read(n + first..n + end)?;
        Batched::<E::Group1>::new(watch).butterflies(&mut high, &mut low);
        hash.add(&low);
    }
    if n - 1 > CHUNK {
        let next = ptau.after_powers(2 * n as u64 - 1).map_err(SetupError::PowersFile)?;
        let last = points::<E::Group1>(ptau, List::Tau1, n - 1..n, Required::OnCurve)?[0];
        hash.add(&[difference(&next, &last)]);
    }
    Ok(())
}

/// What snarkjs computes for `bytes − point`. If the bytes are a point, this is the difference.
///
/// Otherwise the coordinates may exceed the modulus q, and snarkjs does not reduce them. Its sums
/// then wrap around at R, the next power of 2^64. So the result depends on each step.
fn difference<A: Point<BaseField: PrimeField>>(bytes: &[u8], point: &A) -> A {
    let number = |bytes: &[u8]| {
        let mut number = <A::BaseField as PrimeField>::BigInt::default();
        for (word, bytes) in number.as_mut().iter_mut().zip(bytes.as_chunks::<8>().0) {
            *word = u64::from_le_bytes(*bytes);
        }
        Unreduced::<A::BaseField>(number)
    };
    let (x1, y1) = bytes.split_at(bytes.len() / 2);
    let [x1, y1] = [number(x1), number(y1)];
    let [x2, y2] = point.coordinates().map(|coordinate| {
        let mut bytes = Vec::new();
        coordinate.write_montgomery(&mut bytes);
        number(&bytes)
    });
    let zero = Unreduced(<A::BaseField as PrimeField>::BigInt::default());
    // The formula "mmadd-2007-bl" of the Explicit-Formulas Database, step by step as in wasmcurves.
    let h = x2.minus(x1);
    let rise = zero.minus(y2).minus(y1);
    let hh = h.times(h);
    let i = hh.plus(hh);
    let i = i.plus(i);
    let j = h.times(i);
    let r = rise.plus(rise);
    let v = x1.times(i);
    let x3 = r.times(r).minus(j).minus(v.plus(v));
    let yj = y1.times(j);
    let y3 = v.minus(x3).times(r).minus(yj.plus(yj));
    let [x, y, z] = [x3, y3, h.plus(h)].map(Unreduced::value);
    let Some(inverse) = z.inverse() else { return A::zero() };
    let square = inverse.square();
    A::known(x * square, y * square * inverse)
}

/// A number in Montgomery form that can exceed the modulus, but not R.
#[derive(Clone, Copy)]
struct Unreduced<F: PrimeField>(F::BigInt);

impl<F: PrimeField> Unreduced<F> {
    fn plus(mut self, other: Self) -> Self {
        if self.0.add_with_carry(&other.0) || self.0 >= F::MODULUS {
            self.0.sub_with_borrow(&F::MODULUS);
        }
        self
    }

    fn minus(mut self, other: Self) -> Self {
        if self.0.sub_with_borrow(&other.0) {
            self.0.add_with_carry(&F::MODULUS);
        }
        self
    }

    /// Montgomery's reduction gives the smallest number from `self · other / R` on that is right
    /// modulo q. Then q is subtracted, unless the number is below q.
    fn times(self, other: Self) -> Self {
        let mut product = (self.reduced() * other.value()).into_bigint();
        let bound = self.0.mul_high(&other.0);
        loop {
            let mut next = product;
            if next.add_with_carry(&F::MODULUS) || next > bound {
                return Self(product);
            }
            product = next;
        }
    }

    fn reduced(self) -> F {
        let mut number = self.0;
        while number >= F::MODULUS {
            number.sub_with_borrow(&F::MODULUS);
        }
        F::from_bigint(number).unwrap_or_default()
    }

    /// The number that this is the Montgomery form of.
    fn value(self) -> F {
        let radix = F::from(2u64).pow([64 * self.0.as_ref().len() as u64]);
        self.reduced() / radix
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ark_ec::CurveGroup;
    use zkpnet_algebra::random::Sample;
    use zkpnet_groth16_core::points::{to_be, write_zkey};

    /// What snarkjs 0.7.6 computes for a point and the bytes after the powers of tau in a file with
    /// powers up to 2^4 on BN254, and 2^5 on BLS12-381. They are the head of a section, and then
    /// the generator of G2.
    fn is_as_in_snarkjs<G1: Point<BaseField: PrimeField>, G2: Point>(
        length: u64,
        point: G1,
        expected: &str,
    ) {
        let mut bytes = 3u32.to_le_bytes().to_vec();
        bytes.extend(length.to_le_bytes());
        write_zkey(&G2::generator(), &mut bytes);
        bytes.truncate(G1::BYTES);
        assert_eq!(hex::encode(to_be(&difference(&bytes, &point))), expected);
    }

    #[test]
    fn bytes_that_are_no_point_are_subtracted_as_snarkjs_does() {
        use ark_bls12_381::{G1Affine, G2Affine};
        let times = |factor: u64| (G1Affine::generator() * ark_bls12_381::Fr::from(factor)).into();
        is_as_in_snarkjs::<G1Affine, G2Affine>(
            6144,
            times(5),
            "070dd080b34f3435079e163e8e8eb30d345c6292ff0d0f1337117f6b2cc57808\
             55521bf9a4e27402ae1dfb88593033c8128953d560d64508e790e499a986e940\
             2b6efe4d11e704eea435e6ccf99651ad135e4ac3d306049ff4fd04acfc662961",
        );
        is_as_in_snarkjs::<G1Affine, G2Affine>(
            6144,
            times(12345),
            "05d219a26f189ecef9898252ed4ae5cac9ac725f18a09f6bf42063656a248237\
             2d1035efc8bab15058871e79c8796fb50f974975335d14f00e81c8ae70b516b4\
             ca0ba9d6f02f6f4bc15564fbd73d010937d131bd821e30d732ad144f1d7c0d71",
        );
        use ark_bn254 as bn254;
        let times = |factor: u64| (bn254::G1Affine::generator() * bn254::Fr::from(factor)).into();
        is_as_in_snarkjs::<bn254::G1Affine, bn254::G2Affine>(
            2048,
            times(5),
            "1a02e4423cb2bce5b623b6fad8f1a540b9a2333f6ff9006312459cba99054acf\
             2d881b803882c41759df796d2839f3f4fea41b4d85c66911bdc54bf6fe87962c",
        );
        is_as_in_snarkjs::<bn254::G1Affine, bn254::G2Affine>(
            2048,
            times(12345),
            "14805c665dd81c343dd3ba166c1e1d2d6f771c99e356c7b2967697c56ba51968\
             256566d441c01f4755467dc10811e8245a15a42404683980e110b4d56ebf5595",
        );
    }

    #[test]
    fn points_are_subtracted_as_usual() {
        let mut rng = rand_core::UnwrapErr(getrandom::SysRng);
        for _ in 0..20 {
            let [a, b] = [(); 2].map(|()| ark_bn254::G1Affine::sample(&mut rng));
            let mut bytes = Vec::new();
            write_zkey(&a, &mut bytes);
            assert_eq!(difference(&bytes, &b), (a - b).into_affine());
        }
    }
}
