//! The QAP of circom and snarkjs: the quotient for a `.zkey`, and the loading of its queries.

use std::io::{Read, Seek};

use zkpnet_algebra::Instructions;
use zkpnet_algebra::field::Integer;
use zkpnet_algebra::msm::BasesBuilder;
use zkpnet_algebra::ntt::Evaluations;
use zkpnet_algebra::wiped::Wiped;
use zkpnet_circom::{Part, R1cs, SharedFile, Witness, Zkey};

use crate::LoadError;
use crate::curves::{ArkBridge, Engine, VerifyingKey};
use crate::domain::Domain;
use crate::lists::read_unchecked;
use crate::prepared::Prepared;
use crate::proving_key::{self, KeyShape, QapReduction, QuotientMemory};
use crate::query::{Query, Wires};
use crate::r1cs::{CheckedRows, Constraints};
use crate::zkey::check::check_size;
use crate::zkey::coefficients;

/// The key of one circuit, ready for proofs.
pub(crate) type CircomProvingKey<E> = proving_key::ProvingKey<E, CircomReduction<E>>;

/// The reduction of snarkjs. Its H query has the Lagrange polynomials on the odd 2n-th roots of
/// unity, so the scalars are the values of a·b − c there. A prepared key has other points.
pub(crate) struct CircomReduction<E: Engine> {
    pub constraints: Constraints<E::ScalarField>,
    pub domain: Domain<E::Fr>,
    pub prepared: Option<Prepared>,
}

impl<E: Engine> QapReduction for CircomReduction<E> {
    type Fr = E::Fr;
    type Evaluations = Evaluations<E::Fr>;

    fn shape(&self) -> KeyShape {
        KeyShape {
            wires: self.constraints.wires(),
            constraints: self.constraints.constraints(),
            domain: self.domain.size(),
            is_prepared: self.prepared.is_some(),
        }
    }

    fn evaluate(&self, witness: &Witness, defers_check: bool) -> Result<Evaluations<E::Fr>, usize> {
        let folded = self.prepared.as_ref().map_or([false; 2], |prepared| prepared.constants);
        let checked = match (defers_check, &self.prepared) {
            (false, _) => CheckedRows::All,
            // Its proofs ignore the wires that linear constraints define.
            (true, Some(_)) => CheckedRows::Linear,
            (true, None) => CheckedRows::None,
        };
        let wants_c = self.lens()[1] > 0;
        let [a, b, c] = self.constraints.rows(&self.domain, witness, folded, wants_c, checked)?;
        Ok(Evaluations { a, b, c })
    }

    fn quotient(&self, evaluations: Evaluations<E::Fr>) -> Wiped<Integer> {
        match &self.prepared {
            Some(prepared) => prepared.scalars(&self.domain, evaluations),
            None => self.domain.quotient_numerator_on_coset([evaluations.a, evaluations.b]),
        }
    }

    fn bytes(&self) -> u64 {
        let tables = Domain::<E::Fr>::TABLE_BYTES * self.domain.size() as u64;
        self.constraints.bytes() + tables + self.prepared.as_ref().map_or(0, Prepared::bytes)
    }

    fn quotient_memory(&self) -> QuotientMemory {
        quotient_memory::<E>(self.domain.size(), self.lens())
    }
}

impl<E: Engine> CircomReduction<E> {
    /// The numbers of the scalars for the rows, and for the products of a prepared key.
    fn lens(&self) -> [usize; 2] {
        self.prepared.as_ref().map_or([self.domain.size(), 0], Prepared::lens)
    }
}

/// The scalars of the products wait while the others are computed.
pub(crate) const fn quotient_memory<E: Engine>(
    size: usize,
    [rows, products]: [usize; 2],
) -> QuotientMemory {
    let ntt = Domain::<E::Fr>::NTT_BYTES * size as u64 + 32 * products as u64;
    QuotientMemory { ntt, scalars: 32 * (rows + products) as u64 }
}

/// Reads a list that has one point for each wire.
fn read_query<C: ArkBridge>(
    file: &mut Zkey<impl Read + Seek>,
    part: Part,
    instructions: Instructions,
) -> Result<Query<C>, LoadError> {
    let mut points = BasesBuilder::new(file.header().wires as usize, instructions);
    let wires = Wires::read(file.part(part)?, 0, &mut points)?;
    Ok(Query { wires, bases: points.finish() })
}

/// Whether a key loads in a moment, and its matrices take little memory while they are built.
pub(crate) fn is_small(file: &Zkey<SharedFile<'_>>) -> bool {
    const POINTS_MAX: u32 = 1 << 17;
    const COEFFICIENT_BYTES_MAX: u64 = 16 << 20;
    file.header().wires.max(file.header().domain) <= POINTS_MAX
        && file
            .clone()
            .part(Part::Coefficients)
            .is_ok_and(|part| part.left() <= COEFFICIENT_BYTES_MAX)
}

/// Reads the rest of the key whose verifying key this is. The constraints have the key's sizes.
/// This checks no point. Each list is read by one thread.
pub(crate) fn load<E: Engine>(
    r1cs: Option<&R1cs>,
    file: &Zkey<SharedFile<'_>>,
    vk: &VerifyingKey<E>,
    instructions: Instructions,
) -> Result<CircomProvingKey<E>, LoadError> {
    check_size::<E>(file.header())?;
    let constraints = || -> Result<_, LoadError> {
        Ok(match r1cs {
            Some(r1cs) => Constraints::from_r1cs(r1cs)?,
            None => coefficients::read(&mut file.clone())?,
        })
    };
    let a = || read_query(&mut file.clone(), Part::A, instructions);
    let b = || read_query(&mut file.clone(), Part::B2, instructions);
    let c = || read_c::<E>(&mut file.clone(), vk.ic.len(), instructions);
    let queries = || rayon::join(c, || rayon::join(b, a));
    // Large matrices are built first, so that their lists are gone before the points come.
    let (constraints, (c, (b, a))) = match is_small(file) {
        true => rayon::join(constraints, queries),
        false => (Ok(constraints()?), queries()),
    };
    let constraints = constraints?;
    let a = a?;
    let b = b?;
    let QueryC { domain, prepared, query: c } = c?;
    Ok(proving_key::ProvingKey {
        reduction: CircomReduction { constraints, domain, prepared },
        a,
        b,
        c,
        alpha1: E::Group1::from_ark(&vk.alpha1),
        beta2: E::Group2::from_ark(&vk.beta2),
        delta2: E::Group2::from_ark(&vk.delta2),
        instructions,
    })
}

/// The points for C, and what decides their order.
struct QueryC<E: Engine> {
    domain: Domain<E::Fr>,
    prepared: Option<Prepared>,
    query: Query<E::Group1>,
}

fn read_c<E: Engine>(
    file: &mut Zkey<impl Read + Seek>,
    first_private: usize,
    instructions: Instructions,
) -> Result<QueryC<E>, LoadError> {
    let size = file.header().domain as usize;
    let domain = Domain::<E::Fr>::new(size, instructions).ok_or(LoadError::TooLarge)?;
    let (prepared, query) = match file.preparation()? {
        Some(preparation) => {
            let (prepared, query) = Prepared::read::<E>(file, preparation, &domain, instructions)?;
            (Some(prepared), query)
        }
        None => (None, read_l_and_h::<E>(file, first_private, &domain, instructions)?),
    };
    Ok(QueryC { domain, prepared, query })
}

/// The points of the private wires, followed by those of H.
fn read_l_and_h<E: Engine>(
    file: &mut Zkey<impl Read + Seek>,
    first_private: usize,
    domain: &Domain<E::Fr>,
    instructions: Instructions,
) -> Result<Query<E::Group1>, LoadError> {
    let mut points = BasesBuilder::new(file.header().wires as usize + domain.size(), instructions);
    let wires = Wires::read(file.part(Part::L)?, first_private, &mut points)?;
    let first = points.len();
    points.append_infinite(domain.size());
    read_unchecked::<E::Group1>(file.part(Part::H)?, |odd_root, point, _| {
        points.set([odd_root, odd_root + 8].map(|root| first + domain.index_of(root)), point);
    })?;
    Ok(Query { wires, bases: points.finish() })
}
