//! A loaded key without any processor's layout, and without the types of its curve.
//!
//! Work that every back end saves is decided already. There is no B in G1, wires without a point
//! are left out, equal points are merged, and a prepared key has only its own points.
//!
//! Positions are those of the leaves in the tree of [`zkpnet_algebra::ntt`].

use std::ops::Range;

use zkpnet_algebra::msm::integer_to_bytes;
use zkpnet_algebra::ntt::Scalar;
use zkpnet_circom::{Curve, Matrix};

use crate::backend::Group;
use crate::curves::{ArkBridge, Engine};
use crate::points::write_zkey;
use crate::qap::CircomProvingKey;
use crate::query::Query;
pub use crate::query::Summand;

/// What a back end needs to compute the sums.
#[non_exhaustive]
pub struct PlainKey<'a> {
    pub curve: Curve,
    /// All wires, with the constant 1.
    pub wires: usize,
    /// Groth16 appends a row to A for the constant 1, and for each of these.
    pub public_signals: usize,
    /// A and B, and C if it is known.
    pub matrices: &'a [Matrix],
    /// The base-2 logarithm of the domain's size n.
    pub log_size: u32,
    /// The root of unity of order 2n from which the tree is made, in Montgomery form.
    pub psi: [u8; 32],
    pub quotient: Quotient,
    /// The position of each row's value in the domain.
    pub position: Box<dyn Fn(usize) -> usize + Sync + 'a>,
    /// The coefficients of the matrices, in Montgomery form.
    pub coefficients: Box<dyn Fn() -> Vec<[u8; 32]> + Sync + 'a>,
    /// The queries for A, B and C.
    pub queries: [PlainQuery<'a>; 3],
}

/// Which values the key's points expect as [`Source::Quotient`].
#[derive(Clone, Copy)]
#[expect(clippy::exhaustive_enums)]
pub enum Quotient {
    /// The values of a·b − c on the coset.
    OnCoset,
    /// The values of Da·b + a·Db on the domain, as [`crate::prepared`] defines them. The flags say
    /// whether a and b leave out the terms of the constant 1.
    Derivative { without_constants: [bool; 2] },
}

/// The points of one MSM.
#[non_exhaustive]
pub struct PlainQuery<'a> {
    pub group: Group,
    pub len: usize,
    /// The first so many points have wires or their sums as scalars.
    pub of_wires: usize,
    /// Defines each [`Source::Sum`].
    pub summands: &'a [Summand],
    /// The scalar of each point.
    pub source: Box<dyn Fn(usize) -> Source + Sync + 'a>,
    /// These points, encoded as in a key.
    pub points: Box<dyn Fn(Range<usize>) -> Vec<u8> + Sync + 'a>,
}

/// Where the scalar of a point comes from.
#[derive(Clone, Copy)]
#[expect(clippy::exhaustive_enums)]
pub enum Source {
    Wire(usize),
    /// A signed sum of wires. Each query numbers its own.
    Sum(usize),
    /// The value of the [`Quotient`] at this position.
    Quotient(usize),
    /// a·b at this position of the domain, with all constants.
    Product(usize),
}

impl<'a> PlainKey<'a> {
    pub(crate) fn new<E: Engine>(key: &'a CircomProvingKey<E>) -> Self {
        let constraints = &key.reduction.constraints;
        let domain = &key.reduction.domain;
        let prepared = key.reduction.prepared.as_ref();
        let wires = constraints.wires();
        let log_size = domain.size().ilog2();
        let of_rows = move |index: usize| match prepared {
            None => Source::Quotient(index),
            Some(prepared) => match index.checked_sub(prepared.rows.len()) {
                None => Source::Quotient(prepared.rows[index] as usize),
                Some(index) => Source::Product(domain.leaf_of(prepared.products[index] as usize)),
            },
        };
        let encode = |value: &E::ScalarField| integer_to_bytes(&E::Fr::from_prime(*value).words());
        Self {
            curve: E::CURVE,
            wires,
            public_signals: constraints.public_signals(),
            matrices: constraints.matrices(),
            log_size,
            psi: integer_to_bytes(&E::Fr::psi(log_size).words()),
            quotient: prepared.map_or(Quotient::OnCoset, |prepared| Quotient::Derivative {
                without_constants: prepared.constants,
            }),
            position: Box::new(|row| domain.leaf_of(domain.index_of_row(row))),
            coefficients: Box::new(move || constraints.coefficients().iter().map(encode).collect()),
            queries: [
                PlainQuery::new(&key.a, Group::G1, wires, of_rows),
                PlainQuery::new(&key.b, Group::G2, wires, of_rows),
                PlainQuery::new(&key.c, Group::G1, wires, of_rows),
            ],
        }
    }
}

impl<'a> PlainQuery<'a> {
    fn new<C: ArkBridge>(
        query: &'a Query<C>,
        group: Group,
        wires: usize,
        of_rows: impl Fn(usize) -> Source + Sync + 'a,
    ) -> Self {
        let of_wires = query.wires.len();
        let source = move |point: usize| match point.checked_sub(of_wires) {
            Some(index) => of_rows(index),
            None => {
                let wire = query.wires.get(point);
                wire.checked_sub(wires).map_or(Source::Wire(wire), Source::Sum)
            }
        };
        let points = |range: Range<usize>| {
            let size = <C::Point as crate::points::Point>::BYTES;
            let mut bytes = Vec::with_capacity(range.len() * size);
            for index in range {
                write_zkey(&C::coordinates_to_ark(&query.bases.get(index)), &mut bytes);
            }
            bytes
        };
        Self {
            group,
            len: query.bases.len(),
            of_wires,
            summands: query.wires.summands(),
            source: Box::new(source),
            points: Box::new(points),
        }
    }
}
