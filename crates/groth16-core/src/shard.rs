//! The prover's steps one by one, for workers that share no memory, as in a browser.
//!
//! Each worker has a [`Shard`]. One of them, the lead, has the matrices. Each has a share of the
//! points, or none. The caller moves the values between them:
//!
//! 1. The lead evaluates a, b and c, and any shards extend these three to the coset.
//! 2. Each shard multiplies its points by its shares of the witness and of the extensions.
//! 3. The lead adds the partial sums, and blinds and verifies the proof.
//!
//! A shard does not know which points it has. The caller only has to deal out points and scalars
//! in the same way. It may pad both with zeros, and must pad L for the public wires.

use std::cell::OnceCell;

use ark_ec::AffineRepr;
use rand_core::CryptoRng;
use zkpnet_algebra::Instructions;
use zkpnet_algebra::curve::{Affine, Curve as _};
use zkpnet_algebra::field::{BaseField, SimdPrimeField};
use zkpnet_algebra::groups::Group;
use zkpnet_algebra::msm::{BasesBuilder, integer_from_bytes, integer_to_bytes};
use zkpnet_algebra::ntt::Scalar;
use zkpnet_algebra::wiped::Wiped;
use zkpnet_circom::{FormatError, Part, Witness, ZkeyHeader};

use crate::backend::{decode, decode_point, encode};
use crate::blinding::{blind, blinding_factors};
use crate::curves::{ArkBridge, Engine, Points};
use crate::domain::Domain;
use crate::points::{Point, from_zkey};
use crate::query::{Query, WiresBuilder};
use crate::r1cs::Constraints;
use crate::zkey::check::{KeyFile, check_size};
use crate::zkey::coefficients::{ENTRY_BYTES, MatricesBuilder};
use crate::{LoadError, Proof, Verifier};

/// The evaluations of a polynomial, in Montgomery form.
pub type Values = Wiped<[u8; 32]>;

/// Summands of a proof's points A, B and C, encoded as in a key. They are not blinded.
pub type PartialSums = Wiped<u8>;

/// One worker's part of a key. A step gives `None` if the shard lacks what it needs.
pub trait Shard {
    /// Takes the next entries or points of a list, of which this shard gets `count` in all.
    fn read(&mut self, part: Part, count: usize, bytes: &[u8]) -> Result<(), LoadError>;
    /// Builds the matrices from the entries. Of these, `file` needs to have only their count.
    fn finish_matrices(&mut self, file: &mut KeyFile<'_>) -> Result<(), LoadError>;
    /// a, b and c on the domain. The witness must fit the key.
    fn evaluate(&self, witness: &Witness) -> Option<[Values; 3]>;
    /// n times a polynomial's values on the coset, in the order of the key's list H.
    fn extend(&self, values: Values) -> Option<Values>;
    /// The MSMs over A, B and L.
    fn multiply_wires(&self, witness: &[[u8; 32]]) -> Option<PartialSums>;
    /// The MSM over H.
    fn multiply_quotient(&self, extensions: [Values; 3]) -> Option<PartialSums>;
    /// The proof from all partial sums, one after the other, if it holds for these signals.
    fn assemble(
        &self,
        sums: &[u8],
        verifier: &Verifier,
        signals: &[[u8; 32]],
        rng: &mut dyn CryptoRng,
    ) -> Option<Proof>;
}

/// An empty shard of a key on the curve `E`. This is generic, so that only its users compile it.
pub fn empty<E: Engine>(header: ZkeyHeader) -> Result<Box<dyn Shard>, LoadError> {
    check_size::<E>(&header)?;
    let (domain, entries, constraints) = Default::default();
    let a = List::EMPTY;
    let b = List::EMPTY;
    let l = List::EMPTY;
    let h = List::EMPTY;
    Ok(Box::new(OnCurve::<E> { header, domain, entries, constraints, a, b, l, h }))
}

struct OnCurve<E: Engine> {
    header: ZkeyHeader,
    /// Most shards never need its tables.
    domain: OnceCell<Option<Domain<E::Fr>>>,
    entries: Option<MatricesBuilder>,
    constraints: Option<Constraints<E::ScalarField>>,
    a: List<E::Group1>,
    b: List<E::Group2>,
    l: List<E::Group1>,
    h: List<E::Group1>,
}

impl<E: Engine> OnCurve<E> {
    const G1_BYTES: usize = <E::G1Affine as Point>::BYTES;

    fn domain(&self) -> Option<&Domain<E::Fr>> {
        let new = || Domain::new(self.header.domain as usize, Instructions::Best);
        self.domain.get_or_init(new).as_ref()
    }
}

impl<E: Engine> Shard for OnCurve<E> {
    fn read(&mut self, part: Part, count: usize, bytes: &[u8]) -> Result<(), LoadError> {
        let read = match part {
            Part::Coefficients => {
                let entries = self.entries.get_or_insert_with(|| MatricesBuilder::new(count));
                return entries.extend(bytes, &self.header);
            }
            Part::A => self.a.read(count, bytes),
            Part::B2 => self.b.read(count, bytes),
            Part::L => self.l.read(count, bytes),
            Part::H => self.h.read(count, bytes),
            Part::Ic | Part::B1 => Ok(()),
        };
        let point = format!("in section {}", part as u32);
        read.map_err(|defect| LoadError::Point { point, defect })
    }

    fn finish_matrices(&mut self, file: &mut KeyFile<'_>) -> Result<(), LoadError> {
        let mut section = file.part(Part::Coefficients)?;
        let is_whole = u64::from(section.u32()?) * ENTRY_BYTES as u64 == section.left();
        let wrong = || FormatError::malformed("has a wrong number of coefficients");
        let entries = self.entries.take().filter(|_| is_whole).ok_or_else(wrong)?;
        self.constraints = Some(entries.finish(&self.header)?);
        Ok(())
    }

    fn evaluate(&self, witness: &Witness) -> Option<[Values; 3]> {
        let constraints = self.constraints.as_ref()?;
        let domain = self.domain()?;
        let rows = constraints.unchecked_rows(domain, witness.values(), [false; 2]);
        Some(rows.map(|rows| to_values(rows.iter())))
    }

    fn extend(&self, values: Values) -> Option<Values> {
        let domain = self.domain().filter(|domain| domain.size() == values.len())?;
        let extended = domain.coset_extension(&to_scalars(values));
        Some(to_values((0..domain.size()).map(|odd_root| &extended[domain.index_of(odd_root)])))
    }

    fn multiply_wires(&self, witness: &[[u8; 32]]) -> Option<PartialSums> {
        let [a, c] = [&self.a, &self.l].map(|list| list.msm::<E::Fr>(witness));
        Some(encode::<E>(&Points { a: a?, b: self.b.msm::<E::Fr>(witness)?, c: c? }))
    }

    fn multiply_quotient(&self, extensions: [Values; 3]) -> Option<PartialSums> {
        let c = self.h.msm::<E::Fr>(&numerator::<E::Fr>(extensions, self.header.domain))?;
        let a = E::Group1::point(&Affine::INFINITY);
        Some(encode::<E>(&Points { a, b: E::Group2::point(&Affine::INFINITY), c }))
    }

    fn assemble(
        &self,
        sums: &[u8],
        verifier: &Verifier,
        signals: &[[u8; 32]],
        rng: &mut dyn CryptoRng,
    ) -> Option<Proof> {
        let ZkeyHeader { alpha1, beta2, delta2, .. } = &self.header;
        let mut a = E::Group1::projective(decode_point::<E::Group1>(alpha1)?);
        let mut b = E::Group2::projective(decode_point::<E::Group2>(beta2)?);
        let mut c = E::Group1::identity();
        let size = 4 * Self::G1_BYTES;
        for sums in sums.chunks_exact(size) {
            let sums = decode::<E>(sums)?;
            a = a + sums.a.into();
            b = b + sums.b.into();
            c = c + sums.c.into();
        }
        let delta = decode_point::<E::Group2>(delta2)?;
        let factors = blinding_factors::<E>(rng);
        let proof = blind::<E>(a, b, c.into(), delta, [&factors[0], &factors[1]]);
        verifier.accepted(&proof.to_ark().coordinates(), signals)
    }
}

/// a·b − c as integers, from n·a, n·b and n·c.
fn numerator<V: Scalar>([mut a, b, c]: [Values; 3], n: u32) -> Values {
    let n = V::Prime::from(n.into());
    // A product with the words 1 is no longer in Montgomery form.
    let scale = n.mul(&n).invert().mul(&V::Prime::from_words([1, 0, 0, 0]));
    for ((out, b), c) in a.iter_mut().zip(b.iter()).zip(c.iter()) {
        let [a, b, c] = [&*out, b, c].map(element::<V::Prime>);
        *out = integer_to_bytes(&a.mul(&b).sub(&c.mul(&n)).mul(&scale).words());
    }
    a
}

fn element<F: SimdPrimeField>(bytes: &[u8; 32]) -> F {
    F::from_words(integer_from_bytes(bytes))
}

/// This frees the values early, because WebAssembly's memory never shrinks.
fn to_scalars<V: Scalar>(values: Values) -> Wiped<V> {
    Wiped::of(values.iter().map(|bytes| V::from_prime(element(bytes))).collect(), V::ZERO)
}

fn to_values<'a, V: Scalar>(scalars: impl ExactSizeIterator<Item = &'a V>) -> Values {
    Wiped::of(scalars.map(|scalar| integer_to_bytes(&scalar.words())).collect(), [0; 32])
}

/// A share of a list of points, which becomes a query with its last point.
struct List<C: ArkBridge> {
    len: usize,
    builders: Option<(WiresBuilder, BasesBuilder<C>)>,
    query: Option<Query<C>>,
}

impl<C: ArkBridge> List<C> {
    const EMPTY: Self = Self { len: 0, builders: None, query: None };

    fn read(&mut self, count: usize, bytes: &[u8]) -> Result<(), &'static str> {
        let new = || (WiresBuilder::new(0..count), BasesBuilder::new(count, Instructions::Best));
        let (wires, points) = self.builders.get_or_insert_with(new);
        for bytes in bytes.chunks_exact(<C::Point as Point>::BYTES) {
            let point: C::Point = from_zkey(bytes, false)?;
            if !point.is_zero() {
                wires.push(self.len, &C::coordinates_from_ark(&point), bytes, points);
            }
            self.len += 1;
        }
        if let Some((wires, points)) = self.builders.take_if(|_| self.len == count) {
            self.query = Some(Query { wires: wires.finish(), bases: points.finish() });
        }
        Ok(())
    }

    fn msm<F: Scalar>(&self, scalars: &[[u8; 32]]) -> Option<C::Affine> {
        let query = self.query.as_ref().filter(|_| scalars.len() == self.len)?;
        Some(query.msm::<F>(&query.bases.snapshot(), scalars, &[], false))
    }
}
