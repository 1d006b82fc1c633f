//! The canonical serialisation of arkworks: `ark_groth16::{Proof, VerifyingKey}` and a `Vec<Fr>` of
//! public inputs.
//!
//! Read the result with `CanonicalDeserialize`, and keep its validation: it finds wrong points.

use zkpnet_circom::{Curve, G1Point, G2Point, KeyPoints, ProofPoints};

use crate::number::Affine;

/// How points are written.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[expect(clippy::exhaustive_enums)]
pub enum Form {
    /// One coordinate and a sign. Read it with `deserialize_compressed`.
    Compressed,
    /// Both coordinates. Read it with `deserialize_uncompressed`. This is larger and faster.
    Uncompressed,
}

/// An `ark_groth16::Proof`.
#[must_use]
pub fn proof(proof: &ProofPoints, form: Form) -> Vec<u8> {
    let mut out = Output { curve: proof.curve, form, bytes: Vec::new() };
    out.g1(&proof.a);
    out.g2(&proof.b);
    out.g1(&proof.c);
    out.bytes
}

/// An `ark_groth16::VerifyingKey`.
#[must_use]
pub fn verifying_key(key: &KeyPoints, form: Form) -> Vec<u8> {
    let mut out = Output { curve: key.curve, form, bytes: Vec::new() };
    out.g1(&key.alpha);
    out.g2(&key.beta);
    out.g2(&key.gamma);
    out.g2(&key.delta);
    out.bytes.extend((key.ic.len() as u64).to_le_bytes());
    for point in &key.ic {
        out.g1(point);
    }
    out.bytes
}

/// The public inputs as a `Vec<Fr>`. It is the same on both curves and in both forms.
#[must_use]
pub fn public_inputs(signals: &[[u8; 32]]) -> Vec<u8> {
    let mut bytes = (signals.len() as u64).to_le_bytes().to_vec();
    bytes.extend(signals.as_flattened());
    bytes
}

struct Output {
    curve: Curve,
    form: Form,
    bytes: Vec<u8>,
}

impl Output {
    fn g1(&mut self, point: &G1Point) {
        self.point(&Affine::g1(self.curve, point));
    }

    fn g2(&mut self, point: &G2Point) {
        self.point(&Affine::g2(self.curve, point));
    }

    fn point(&mut self, point: &Affine) {
        match self.curve {
            Curve::Bls12_381 => {
                self.bytes.extend(zcash(point, self.form == Form::Compressed));
            }
            Curve::Bn254 => self.little_endian(point),
        }
    }

    /// The general form of arkworks: little-endian, with two flags in the highest bits.
    fn little_endian(&mut self, point: &Affine) {
        self.bytes.extend(point.x.iter().rev());
        if self.form == Form::Uncompressed {
            self.bytes.extend(point.y.iter().rev());
        }
        if let Some(last) = self.bytes.last_mut() {
            *last |= u8::from(point.larger) << 7 | u8::from(point.is_infinity()) << 6;
        }
    }
}

/// The form of Zcash, which arkworks and gnark use on BLS12-381: big-endian, with three flags.
pub(crate) fn zcash(point: &Affine, compressed: bool) -> Vec<u8> {
    let mut bytes = point.x.clone();
    if !compressed {
        bytes.extend(&point.y);
    }
    bytes[0] |= u8::from(compressed) << 7
        | u8::from(point.is_infinity()) << 6
        | u8::from(compressed && point.larger) << 5;
    bytes
}

#[cfg(test)]
mod tests {
    use ark_bls12_381::Bls12_381;
    use ark_bn254::Bn254;
    use ark_ec::{AffineRepr, pairing::Pairing};
    use ark_groth16::{Groth16, Proof, VerifyingKey, prepare_verifying_key};
    use ark_serialize::{CanonicalDeserialize, CanonicalSerialize};

    use super::*;
    use crate::fixtures::{self, Example};

    /// Reads our bytes with arkworks, verifies, and expects the same bytes from arkworks.
    fn check<E: Pairing>(example: &Example, form: Form) {
        fn read<T: CanonicalDeserialize + CanonicalSerialize>(bytes: &[u8], form: Form) -> T {
            let (read, mut again) = match form {
                Form::Compressed => (T::deserialize_compressed(bytes), Vec::new()),
                Form::Uncompressed => (T::deserialize_uncompressed(bytes), Vec::new()),
            };
            let read = read.unwrap();
            match form {
                Form::Compressed => read.serialize_compressed(&mut again).unwrap(),
                Form::Uncompressed => read.serialize_uncompressed(&mut again).unwrap(),
            }
            assert_eq!(again, bytes);
            read
        }
        let key: VerifyingKey<E> = read(&verifying_key(&example.key, form), form);
        let proof: Proof<E> = read(&super::proof(&example.proof, form), form);
        let mut inputs: Vec<E::ScalarField> = read(&public_inputs(&example.signals), form);
        let key = prepare_verifying_key(&key);
        assert!(Groth16::<E>::verify_proof(&key, &proof, &inputs).unwrap());
        inputs.reverse();
        assert!(!Groth16::<E>::verify_proof(&key, &proof, &inputs).unwrap());
    }

    #[test]
    fn arkworks_verifies_a_proof_in_both_forms_on_both_curves() {
        for form in [Form::Compressed, Form::Uncompressed] {
            check::<Bls12_381>(&fixtures::example(Curve::Bls12_381), form);
            check::<Bn254>(&fixtures::example(Curve::Bn254), form);
        }
    }

    #[test]
    fn arkworks_reads_both_signs_and_the_point_at_infinity() {
        fn check<E: Pairing>(curve: Curve) {
            let mut proof = fixtures::example(curve).proof;
            for form in [Form::Compressed, Form::Uncompressed] {
                let bytes = super::proof(&proof, form);
                let read = |bytes: &[u8]| match form {
                    Form::Compressed => Proof::<E>::deserialize_compressed(bytes).unwrap(),
                    Form::Uncompressed => Proof::<E>::deserialize_uncompressed(bytes).unwrap(),
                };
                let positive = read(&bytes);
                proof.a = fixtures::opposite(curve, &proof.a);
                let [c0, c1] = &mut proof.b.y;
                (*c0, *c1) =
                    (crate::number::negative(curve, c0), crate::number::negative(curve, c1));
                let negative = read(&super::proof(&proof, form));
                assert_eq!(negative.a.into_group(), -positive.a.into_group());
                assert_eq!(negative.b.into_group(), -positive.b.into_group());
            }
            proof.a = fixtures::infinity(curve);
            for form in [Form::Compressed, Form::Uncompressed] {
                let bytes = super::proof(&proof, form);
                let read = match form {
                    Form::Compressed => Proof::<E>::deserialize_compressed(&*bytes).unwrap(),
                    Form::Uncompressed => Proof::<E>::deserialize_uncompressed(&*bytes).unwrap(),
                };
                assert!(read.a.is_zero());
            }
        }
        check::<Bls12_381>(Curve::Bls12_381);
        check::<Bn254>(Curve::Bn254);
    }
}
