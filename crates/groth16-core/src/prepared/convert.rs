//! Computes the points of a prepared key from those of the ordinary one.
//!
//! Lists with one entry for each row are in bit-reversed order here.

use std::io::{self, Read, Seek, Write};

use ark_bls12_381::Bls12_381;
use ark_bn254::Bn254;
use ark_ec::{AffineRepr, CurveGroup};
use ark_ff::{AdditiveGroup, Field};
use getrandom::SysRng;
use rand_core::UnwrapErr;
use zkpnet_algebra::Instructions;
use zkpnet_algebra::curve::{Affine, Curve as Group};
use zkpnet_algebra::msm::{Term, integer_to_bytes};
use zkpnet_algebra::ntt::{CYCLIC, NEGACYCLIC, Scalar};
use zkpnet_algebra::random::Sample;
use zkpnet_circom::{Curve, Part, Preparation, R1cs, Zkey};

use super::transposed::Transposed;
use crate::curves::{ArkBridge, Engine, integer};
use crate::domain::Domain;
use crate::lists::{chunk_len, geometric, read_list};
use crate::points::to_zkey;
use crate::progress::{KeygenPhase, KeygenProgress, Stop, Watch};
use crate::r1cs::Constraints;
use crate::r1cs::linear::Definitions;
use crate::r1cs::terms::Source;
use crate::zkey::check::{KeyFile, check_curve, check_lists, compare_sizes};
use crate::zkey::coefficients;
use crate::zkey::verifying_key::read_admitted_key;
use crate::{LoadError, PointChecks, TestKeys};

/// The constants of a matrix are folded if one in this many elements of the domain has a small one.
/// Folding takes two NTTs, which fewer rows would not pay back.
const CONSTANT_ONE_IN: usize = 16;
/// Folding helps the rows that are then often zero. Those constrain bits, and have small constants.
/// The rows with a hash's round constants are never zero.
const SMALL_CONSTANT_MAX: u64 = 1 << 16;

/// The points with which a key makes cheaper proofs.
pub struct PreparedPoints {
    preparation: Preparation,
    /// The lists in the order of the file.
    lists: [Vec<u8>; 3],
}

impl PreparedPoints {
    /// Writes a copy of the key from which these points were made, and appends them. The verifying
    /// key and the proofs stay the same, and other provers can use the copy, too.
    ///
    /// # Errors
    /// Fails if the key cannot be read, or if the file cannot be written.
    pub fn write(
        &self,
        key: &mut Zkey<impl Read + Seek>,
        file: impl Write + Seek,
    ) -> io::Result<()> {
        key.write_prepared(file, self.preparation, self.lists.each_ref().map(Vec::as_slice))
    }
}

/// Checks a key, and computes the points that make its proofs cheaper.
///
/// The constraints are optional. With them, circuits whose values are large gain more. This takes
/// as long as some hundred proofs. The work runs on the caller's rayon pool, and another thread can
/// watch `progress`.
///
/// # Errors
/// Fails if [`Prover::open`](crate::Prover::open) would refuse the key, or if `stop` is
/// set.
pub fn prepare(
    r1cs: Option<&R1cs>,
    key: &mut Zkey<impl Read + Seek>,
    test_keys: TestKeys,
    progress: &KeygenProgress,
    stop: &Stop,
) -> Result<PreparedPoints, LoadError> {
    Job::new(r1cs, test_keys).run(&mut key.as_any_file(), Watch { progress, stop })
}

/// As [`prepare`], and leaves the wires that linear constraints define without points. Every prover
/// must get the constraints too, or it would prove a witness that is wrong in such a wire.
///
/// # Errors
/// As [`prepare`].
pub fn prepare_eliminating(
    r1cs: Option<&R1cs>,
    key: &mut Zkey<impl Read + Seek>,
    test_keys: TestKeys,
    progress: &KeygenProgress,
    stop: &Stop,
) -> Result<PreparedPoints, LoadError> {
    let job = Job { eliminates_wires: true, ..Job::new(r1cs, test_keys) };
    job.run(&mut key.as_any_file(), Watch { progress, stop })
}

#[expect(clippy::exhaustive_structs)]
pub struct Job<'a> {
    pub r1cs: Option<&'a R1cs>,
    pub test_keys: TestKeys,
    /// Which constants to fold. With `None`, their number decides.
    pub constants: Option<[bool; 2]>,
    pub instructions: Instructions,
    /// See [`prepare_eliminating`].
    pub eliminates_wires: bool,
}

impl<'a> Job<'a> {
    pub const fn new(r1cs: Option<&'a R1cs>, test_keys: TestKeys) -> Self {
        let instructions = Instructions::Best;
        Self { r1cs, test_keys, constants: None, instructions, eliminates_wires: false }
    }

    /// Has no type parameters, so that this crate compiles the arithmetic.
    #[inline(never)]
    pub fn run(
        &self,
        key: &mut KeyFile<'_>,
        watch: Watch<'_>,
    ) -> Result<PreparedPoints, LoadError> {
        match key.header().curve {
            Curve::Bls12_381 => self.run_on::<Bls12_381>(key, watch),
            Curve::Bn254 => self.run_on::<Bn254>(key, watch),
        }
    }

    fn run_on<E: Engine>(
        &self,
        key: &mut KeyFile<'_>,
        watch: Watch<'_>,
    ) -> Result<PreparedPoints, LoadError> {
        watch.progress.enter(KeygenPhase::Constraints);
        let constraints = self.checked::<E>(key, watch.stop)?;
        let size = key.header().domain as usize;
        let domain = Domain::new(size, self.instructions).ok_or(LoadError::TooLarge)?;
        let constants = [0, 1].map(|matrix| constraints.constants::<E::Fr>(matrix, &domain));
        let has_many = |constants: &Vec<E::Fr>| {
            constants.iter().filter(|constant| is_small::<E>(constant)).count() * CONSTANT_ONE_IN
                >= size
        };
        let folded = self.constants.unwrap_or(constants.each_ref().map(has_many));
        let preparation = Preparation { constants: folded, has_c: self.r1cs.is_some() };
        let ntt = 3 + 2 * folded.iter().filter(|is_folded| **is_folded).count();
        watch.progress.expect(ntt * Transposed::<E>::butterflies(size.ilog2()));
        watch.progress.enter(KeygenPhase::Points);
        let transposed = Transposed::new(size.ilog2(), self.instructions, watch);
        let find = |r1cs| Definitions::find(&mut Source::Loaded(r1cs), watch);
        let definitions = self.r1cs.filter(|_| self.eliminates_wires).map(find).transpose()?;
        let converter =
            Converter::<E> { constraints, definitions, domain, transposed, preparation };
        let lists = converter.lists(key, &constants)?.map(|points| to_zkey(&points));
        watch.progress.enter(KeygenPhase::Finished);
        Ok(PreparedPoints { preparation, lists })
    }

    /// Checks the key's ordinary parts, and returns its constraints.
    fn checked<E: Engine>(
        &self,
        key: &mut KeyFile<'_>,
        stop: &Stop,
    ) -> Result<Constraints<E::ScalarField>, LoadError> {
        if let Some(r1cs) = self.r1cs.map(R1cs::header) {
            check_curve(key.header(), &r1cs)?;
            compare_sizes(key.header(), &r1cs)?;
        }
        let vk = read_admitted_key::<E>(key, self.test_keys)?;
        let watch = Watch { progress: &KeygenProgress::default(), stop };
        check_lists(self.r1cs.map(Source::Loaded).as_mut(), key, &vk, watch)?;
        self.r1cs.map_or_else(|| coefficients::read(key), Constraints::from_r1cs)
    }
}

fn is_small<E: Engine>(constant: &E::Fr) -> bool {
    let magnitudes =
        [*constant, <E::Fr as Scalar>::ZERO - *constant].map(|signed| signed.integer());
    magnitudes.iter().any(|words| matches!(words, [1..=SMALL_CONSTANT_MAX, 0, 0, 0]))
}

struct Converter<'a, E: Engine> {
    constraints: Constraints<E::ScalarField>,
    definitions: Option<Definitions<E::ScalarField>>,
    domain: Domain<E::Fr>,
    transposed: Transposed<'a, E>,
    preparation: Preparation,
}

impl<E: Engine> Converter<'_, E> {
    /// The points of the wires, of the rows and of the products, as the file has them.
    fn lists(
        &self,
        key: &mut KeyFile<'_>,
        constants: &[Vec<E::Fr>; 2],
    ) -> Result<[Vec<E::G1Affine>; 3], LoadError> {
        let [rows, products] = self.of_rows(key)?;
        let mut wires = vec![Affine::INFINITY; self.constraints.public_signals() + 1];
        read_list::<E::Group1>(key, Part::L, PointChecks::AlreadyDone, |_, points| {
            wires.extend(points.iter().map(E::Group1::coordinates_from_ark));
            Ok(())
        })?;
        // With a = a' + α and b = b' + β, the terms are those of (a', b'), (α, b) and (a', β).
        let Preparation { constants: [folds_a, folds_b], has_c } = self.preparation;
        if folds_a {
            self.fold(&mut wires, 1, 0, &self.of_constants(&constants[0], &rows)?)?;
        }
        if folds_b {
            let first_wire = u32::from(folds_a);
            self.fold(&mut wires, 0, first_wire, &self.of_constants(&constants[1], &rows)?)?;
        }
        // With these values, only a row that is zero for every witness is zero.
        let one = E::ScalarField::ONE;
        let ratio = E::ScalarField::sample(&mut UnwrapErr(SysRng));
        let values = geometric(one, ratio).take(wires.len());
        let values: Vec<_> = values.map(|value| integer_to_bytes(&integer(value))).collect();
        let [a, b, c] = self.constraints.unchecked_rows(&self.domain, &values, [folds_a, folds_b]);
        let is_used = |values: &[E::Fr], index: usize| values[index].words() != [0; 4];
        let rows = self.by_row(&rows, |index| is_used(&a, index) || is_used(&b, index));
        let mut products = self.by_row(&products, |index| is_used(&c, index));
        if has_c {
            self.fold(&mut wires, 2, 0, &std::mem::take(&mut products))?;
        }
        self.eliminate(&mut wires)?;
        Ok([wires.iter().map(E::Group1::coordinates_to_ark).collect(), rows, products])
    }

    /// Moves the point of each wire that a linear constraint defines to the wires of its value.
    fn eliminate(
        &self,
        wires: &mut [Affine<<E::Group1 as Group>::Field>],
    ) -> Result<(), LoadError> {
        for round in self.definitions.iter().flat_map(Definitions::rounds) {
            let mut round = round.peekable();
            while round.peek().is_some() {
                let mut points = Vec::new();
                let mut terms = Vec::new();
                for (point, (wire, value)) in (0..).zip(round.by_ref().take(chunk_len())) {
                    let own = std::mem::replace(&mut wires[wire as usize], Affine::INFINITY);
                    points.push(E::Group1::coordinates_to_ark(&own));
                    let term = |&(sum, factor)| Term { point, sum, scalar: integer(factor) };
                    terms.extend(value.iter().map(term));
                }
                self.transposed.batched.accumulate(wires, &points, &terms)?;
            }
        }
        Ok(())
    }

    /// The points for the values of n² h, and the points for the values of c in the term −Dc.
    fn of_rows(&self, key: &mut KeyFile<'_>) -> Result<[Vec<E::G1Affine>; 2], LoadError> {
        let size = self.domain.size();
        let transposed = &self.transposed;
        let mut rows = vec![E::G1Affine::zero(); size];
        read_list::<E::Group1>(key, Part::H, PointChecks::AlreadyDone, |first, chunk| {
            (first..)
                .zip(chunk)
                .for_each(|(root, value)| rows[self.domain.index_of(root)] = *value);
            Ok(())
        })?;
        // X^n − 1 is −2 on the odd roots. The iNTT multiplies by n, and the scalars are n² h.
        let n = E::ScalarField::from(size as u64);
        let factor = integer(-(n * n * n).inverse().ok_or(LoadError::TooLarge)?.double());
        transposed.batched.scale(&mut rows, &|_| factor)?;
        transposed.ntt(&mut rows, NEGACYCLIC)?;
        let mut products = rows.clone();
        transposed.intt(&mut rows)?;
        // D is an iNTT, a product with k, and an NTT. The NTT undoes the iNTT, except for n.
        transposed
            .batched
            .scale(&mut products, &|k| integer(-n * E::ScalarField::from(k as u64)))?;
        transposed.intt(&mut products)?;
        Ok([rows, products])
    }

    /// The points for the values of x in Dκ·x + κ·Dx, by row. κ are the constants of a matrix.
    fn of_constants(
        &self,
        constants: &[E::Fr],
        rows: &[E::G1Affine],
    ) -> Result<Vec<E::G1Affine>, LoadError> {
        let mut first = rows.to_vec();
        let mut second = rows.to_vec();
        let derivative = self.domain.derivative(constants);
        let transposed = &self.transposed;
        transposed.batched.scale(&mut first, &|leaf| derivative[leaf].integer())?;
        transposed
            .batched
            .scale(&mut second, &|leaf| constants[self.domain.leaf_of(leaf)].integer())?;
        transposed.ntt(&mut second, CYCLIC)?;
        transposed.batched.scale(&mut second, &|k| [k as u64, 0, 0, 0])?;
        transposed.intt(&mut second)?;
        for (first, second) in first.chunks_mut(1 << 10).zip(second.chunks(1 << 10)) {
            let sums: Vec<_> = first.iter().zip(second).map(|(x, y)| *x + *y).collect();
            first.copy_from_slice(&E::G1::normalize_batch(&sums));
        }
        drop(second);
        Ok(self.by_row(&first, |_| true))
    }

    /// Puts points into the order of the rows. Those at unwanted places become infinity.
    fn by_row(&self, points: &[E::G1Affine], wants: impl Fn(usize) -> bool) -> Vec<E::G1Affine> {
        let indices = (0..points.len()).map(|row| self.domain.index_of_row(row));
        let point = |index| wants(index).then(|| points[self.domain.leaf_of(index)]);
        indices.map(|index| point(index).unwrap_or_else(AffineRepr::zero)).collect()
    }

    /// Adds to each wire from `first_wire` on its column of a matrix times the points of the rows.
    fn fold(
        &self,
        wires: &mut [Affine<<E::Group1 as Group>::Field>],
        matrix: usize,
        first_wire: u32,
        points: &[E::G1Affine],
    ) -> Result<(), LoadError> {
        let terms = (0..points.len().min(self.constraints.rows_len())).flat_map(|row| {
            let term = move |(sum, value)| Term { point: row as u32, sum, scalar: integer(value) };
            self.constraints.entries(matrix, row).into_iter().map(term)
        });
        let mut terms = terms.filter(|term| term.sum >= first_wire).peekable();
        while terms.peek().is_some() {
            let chunk: Vec<_> = terms.by_ref().take(4 * chunk_len()).collect();
            self.transposed.batched.accumulate(wires, points, &chunk)?;
        }
        Ok(())
    }
}
