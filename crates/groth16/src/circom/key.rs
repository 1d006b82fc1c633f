//! Loads and checks the keys of snarkjs, and proves with them.

use std::collections::HashSet;
use std::io::{Read, Seek};

use ark_ec::{AffineRepr, CurveGroup, PrimeGroup};
use ark_ff::{AdditiveGroup, Field, UniformRand, Zero};
use rand_core::{CryptoRngCore, OsRng};
use rayon::prelude::*;
use zeroize::Zeroizing;
use zkpnet_circom::{FormatError, Part, R1cs, Section, Witness, Zkey, ZkeyHeader};

use super::coefficients::{self, Columns, Occurring};
use super::constraints::{Constraints, values};
use super::engine::{Domain, Engine, FixedPoints, Proof, Sums, integer, random_factor, same_ratio};
use super::points::{Element, OUTSIDE_SUBGROUP, Point, are_in_subgroup, finite, from_zkey};
use super::secret::{check_points, check_record, has_no_powers};
use super::{LoadError, PointChecks, ProveError, TestKeys};
use crate::memory::MemoryBound;
use crate::msm::{BASES_MAX, Instructions, Integer};
use crate::prover::{Clock, PhaseTimes, Stop, timed};
use crate::wiped::Wiped;

/// Points that are read from the file at once.
const PIECE: usize = 1 << 16;
/// Points that one task checks.
const TASK_LEN: usize = 1 << 13;

/// The key of one circuit, ready for proofs.
pub(super) struct Key<E: Engine> {
    pub(super) constraints: Constraints<E::ScalarField>,
    pub(super) domain: Domain<E::Value>,
    fixed: FixedPoints<E>,
    pub(super) a: Query<E::Sums1>,
    /// Only to check the key. Proofs do not use these points.
    pub(super) b1: Option<Query<E::Sums1>>,
    b2: Query<E::Sums2>,
    /// The points for C: one for each of these wires, then those of section 9 in the order in which
    /// [`Domain::on_odd_roots`] gives values. A proof needs only the sum over all.
    c: Query<E::Sums1>,
}

/// One point for each of these wires. Most wires do not occur in all matrices, and `.zkey` files
/// have points at infinity for the others.
pub(super) struct Query<S> {
    wires: Vec<u32>,
    sums: S,
}

/// As [`fixed_points`], and checks what the key's record shows about its secret.
pub(super) fn admitted_points<E: Engine>(
    file: &mut Zkey<impl Read + Seek>,
    test_keys: TestKeys,
) -> Result<FixedPoints<E>, LoadError> {
    let key = fixed_points(file, test_keys)?;
    if test_keys == TestKeys::Refuse {
        check_record(&key, file)?;
    }
    Ok(key)
}

/// Reads the points that enter every proof, and those of the verifying key.
pub(super) fn fixed_points<E: Engine>(
    file: &mut Zkey<impl Read + Seek>,
    test_keys: TestKeys,
) -> Result<FixedPoints<E>, LoadError> {
    fn point<A: Point>(name: &str, bytes: &[u8]) -> Result<A, LoadError> {
        let point: A = finite(name, from_zkey(bytes, true))?;
        let outside = || LoadError::Point { point: name.into(), defect: OUTSIDE_SUBGROUP };
        if point.is_in_subgroup() { Ok(point) } else { Err(outside()) }
    }
    let mut ic = Vec::new();
    read::<E::G1Affine, E::Sums1>(file, Part::Ic, PointChecks::Full, |_, point| ic.push(point))?;
    let ZkeyHeader { alpha1, beta1, beta2, gamma2, delta1, delta2, .. } = file.header();
    let key = FixedPoints {
        alpha1: point("alpha1", alpha1)?,
        beta1: point("beta1", beta1)?,
        beta2: point("beta2", beta2)?,
        gamma2: point("gamma2", gamma2)?,
        delta1: point("delta1", delta1)?,
        delta2: point("delta2", delta2)?,
        ic,
    };
    check_key(&key, test_keys)?;
    Ok(key)
}

/// Refuses keys whose proofs would mean nothing.
pub(super) fn check_key<E: Engine>(
    key: &FixedPoints<E>,
    test_keys: TestKeys,
) -> Result<(), LoadError> {
    if key.ic.is_empty() {
        return Err(LoadError::Point { point: "ic[0]".into(), defect: "is missing" });
    }
    if test_keys == TestKeys::Refuse {
        // A point in the wrong place looks like a public secret, but is damage.
        check_points(key).or_else(|public| check_ratios(key).and(Err(public)))?;
    }
    if has_no_powers(key) {
        return Ok(());
    }
    // Proofs bind the signals by one point: the sum of each signal times its own point. A signal
    // whose point is at infinity could have any value. If two points are equal or opposite, their
    // signals could be changed together.
    let mut known = HashSet::new();
    let free = |point: &E::G1Affine| point.is_zero() || !known.insert(point.coordinates()[0]);
    match key.ic.iter().position(free) {
        Some(place) => Err(LoadError::FreeSignal { place }),
        None => Ok(()),
    }
}

/// Checks that beta and delta are the same multiples of some generators in both groups. bellman and
/// arkworks choose these generators at random.
fn check_ratios<E: Engine>(key: &FixedPoints<E>) -> Result<(), LoadError> {
    // This also holds for a key that has neither point in G1.
    if same_ratio::<E>([key.beta1, key.delta1], [key.beta2, key.delta2]) {
        return Ok(());
    }
    check_generators(key)
}

/// Checks that beta and delta are the same multiples of the standard generators in both groups.
pub(super) fn check_generators<E: Engine>(key: &FixedPoints<E>) -> Result<(), LoadError> {
    let (one1, one2) = (E::G1Affine::generator(), E::G2Affine::generator());
    if !same_ratio::<E>([one1, key.beta1], [one2, key.beta2]) {
        return Err(LoadError::Inconsistent { what: "beta1 and beta2 differ" });
    }
    if !same_ratio::<E>([one1, key.delta1], [one2, key.delta2]) {
        return Err(LoadError::Inconsistent { what: "delta1 and delta2 differ" });
    }
    Ok(())
}

/// Checks that the sizes of a key are those of the constraints.
fn check_sizes<F: Element>(
    header: &ZkeyHeader,
    constraints: &Constraints<F>,
) -> Result<(), LoadError> {
    // A single row fits a domain of one element, and snarkjs gives it two.
    let domain = header.domain as usize;
    let fits = (constraints.rows_len()..=constraints.domain()).contains(&domain);
    let counts = [
        ("wires", header.wires as usize, constraints.wires()),
        ("public signals", header.public_signals as usize, constraints.public_signals()),
        ("elements in its domain", domain, if fits { domain } else { constraints.domain() }),
    ];
    match counts.into_iter().find(|(_, key, circuit)| key != circuit) {
        Some((what, key, circuit)) => Err(LoadError::OtherCircuit { what, key, circuit }),
        None => Ok(()),
    }
}

/// Reads a list of points piece by piece.
fn read<A: Point, S: Sums<A>>(
    file: &mut Zkey<impl Read + Seek>,
    part: Part,
    checks: PointChecks,
    take: impl FnMut(usize, A),
) -> Result<(), LoadError> {
    let mut section = file.part(part)?;
    let count = section.left() as usize / A::BYTES;
    read_points::<A, S>(&mut section, count, checks, take).map_err(|error| match error {
        PointError::File(error) => error.into(),
        PointError::Point { place, defect } => {
            let point = format!("number {place} of section {}", part as u32);
            LoadError::Point { point, defect }
        }
    })
}

/// Why a list of points is refused.
pub(super) enum PointError {
    File(FormatError),
    Point { place: usize, defect: &'static str },
}

/// Reads the next `count` points of a section, piece by piece.
pub(super) fn read_points<A: Point, S: Sums<A>>(
    section: &mut Section<'_, impl Read>,
    count: usize,
    checks: PointChecks,
    mut take: impl FnMut(usize, A),
) -> Result<(), PointError> {
    let full = checks == PointChecks::Full;
    let mut buffer = vec![0; PIECE.min(count) * A::BYTES];
    let mut place = 0;
    while place < count {
        let piece = buffer.len().min((count - place) * A::BYTES);
        section.fill(&mut buffer[..piece]).map_err(PointError::File)?;
        let of_task = |bytes: &[u8]| {
            let points = bytes.chunks(A::BYTES).map(|bytes| from_zkey::<A>(bytes, full));
            let mut points: Vec<_> = points.collect();
            let valid: Vec<A> = points.iter().flatten().copied().collect();
            if full && !are_in_subgroup(&valid, S::is_in_subgroup) {
                for point in &mut points {
                    if point.is_ok_and(|point| !S::is_in_subgroup(&point)) {
                        *point = Err(OUTSIDE_SUBGROUP);
                    }
                }
            }
            points
        };
        let tasks = buffer[..piece].par_chunks(TASK_LEN * A::BYTES);
        for point in tasks.map(of_task).collect::<Vec<_>>().into_iter().flatten() {
            take(place, point.map_err(|defect| PointError::Point { place, defect })?);
            place += 1;
        }
    }
    Ok(())
}

/// Reads one point for each wire from `first` on, without those at infinity. The list of points has
/// room for `room` others.
fn read_wires<A: Point, S: Sums<A>>(
    file: &mut Zkey<impl Read + Seek>,
    part: Part,
    first: usize,
    room: usize,
    checks: PointChecks,
) -> Result<(Vec<u32>, Vec<A>), LoadError> {
    // What is not used of this room takes no memory, and is given back.
    let wires_max = (file.header().wires as usize).saturating_sub(first);
    let (mut wires, mut points) = (Vec::new(), Vec::with_capacity(wires_max + room));
    read::<A, S>(file, part, checks, |place, point| {
        if !point.is_zero() {
            wires.push((first + place) as u32);
            points.push(point);
        }
    })?;
    wires.shrink_to_fit();
    Ok((wires, points))
}

impl<S> Query<S> {
    fn read<A: Point>(
        file: &mut Zkey<impl Read + Seek>,
        part: Part,
        checks: PointChecks,
        instructions: Instructions,
    ) -> Result<Self, LoadError>
    where
        S: Sums<A>,
    {
        let (wires, mut points) = read_wires::<A, S>(file, part, 0, 0, checks)?;
        points.shrink_to_fit();
        Ok(Self { wires, sums: S::prepare(points, instructions) })
    }

    /// The sum of each wire's point times its value.
    pub(super) fn sum<A: AffineRepr>(&self, witness: &[Integer]) -> A::Group
    where
        S: Sums<A>,
    {
        // Allocated at its final size, because growing would leave copies in freed memory.
        let mut scalars = Zeroizing::new(Vec::with_capacity(self.wires.len()));
        scalars.extend(self.wires.iter().map(|wire| witness[*wire as usize]));
        self.sums.sum(&scalars)
    }

    fn bytes<A: AffineRepr>(&self) -> u64
    where
        S: Sums<A>,
    {
        self.sums.bytes() + 4 * self.wires.len() as u64
    }
}

impl<E: Engine> Key<E> {
    /// Reads the rest of the key whose fixed points these are.
    pub(super) fn load(
        r1cs: Option<&R1cs>,
        file: &mut Zkey<impl Read + Seek>,
        fixed: FixedPoints<E>,
        checks: PointChecks,
        instructions: Instructions,
    ) -> Result<Self, LoadError> {
        let constraints = match r1cs {
            Some(r1cs) => Constraints::of(r1cs)?,
            None => coefficients::read(file)?,
        };
        if r1cs.is_some() {
            check_sizes(file.header(), &constraints)?;
        }
        let size = file.header().domain as usize;
        if constraints.wires() + size > BASES_MAX {
            return Err(LoadError::TooLarge);
        }
        let domain = Domain::new(size, instructions).ok_or(LoadError::TooLarge)?;
        let mut occurring = None;
        if checks == PointChecks::Full {
            let columns = Columns::of(&constraints);
            occurring = Some(columns.occurring(constraints.public_signals()));
            if r1cs.is_some() {
                columns.compare(file)?;
            }
        }
        let occurring = occurring.filter(|_| !has_no_powers(&fixed));
        let private = constraints.public_signals() + 1;
        let a = Query::read(file, Part::A, checks, instructions)?;
        let b1 = match checks {
            PointChecks::Full => Some(Query::read(file, Part::B1, checks, instructions)?),
            PointChecks::AlreadyDone => None,
        };
        let b2 = Query::read(file, Part::B2, checks, instructions)?;
        let (wires, mut points) =
            read_wires::<_, E::Sums1>(file, Part::L, private, domain.size(), checks)?;
        points.resize(wires.len() + domain.size(), E::G1Affine::zero());
        let h = &mut points[wires.len()..];
        read::<_, E::Sums1>(file, Part::H, checks, |odd_root, point| {
            h[domain.place_of(odd_root)] = point;
        })?;
        if occurring.is_some() && h.iter().any(AffineRepr::is_zero) {
            return Err(LoadError::Inconsistent { what: "a point of section 9 is at infinity" });
        }
        points.shrink_to_fit();
        let c = Query { wires, sums: E::Sums1::prepare(points, instructions) };
        let key = Self { constraints, domain, fixed, a, b1, b2, c };
        if let Some(occurring) = occurring {
            key.check_wires(&occurring)?;
        }
        if checks == PointChecks::Full {
            key.check_pairs()?;
        }
        Ok(key)
    }

    /// Checks that exactly the wires that occur in a matrix have a point for it.
    fn check_wires(&self, occurring: &Occurring) -> Result<(), LoadError> {
        let b1 = self.b1.as_ref().map_or(&occurring.in_b, |b1| &b1.wires);
        // Wires that occur only in C have a point in L, too.
        let has_l = if self.constraints.has_c() {
            self.c.wires == occurring.private
        } else {
            occurring.private.iter().all(|wire| self.c.wires.binary_search(wire).is_ok())
        };
        let lists = [
            ("A", self.a.wires == occurring.in_a),
            ("B1", *b1 == occurring.in_b),
            ("B2", self.b2.wires == occurring.in_b),
            ("L", has_l),
        ];
        match lists.into_iter().find(|(_, fits)| !fits) {
            Some((list, _)) => Err(LoadError::OtherWires { list }),
            None => Ok(()),
        }
    }

    /// Checks that points that are in both groups are the same multiples of the generators. Lists
    /// are compared by sums with random factors, which are equal for different lists with a
    /// probability of about 2^-128.
    ///
    /// Whether the other points belong to the circuit can only be checked with the powers of tau
    /// from which the key was made. If they do not, proofs are false, and are withheld.
    fn check_pairs(&self) -> Result<(), LoadError> {
        check_ratios(&self.fixed)?;
        let FixedPoints { delta1, delta2, .. } = self.fixed;
        let is_same = |in_g1, in_g2| same_ratio::<E>([delta1, in_g1], [delta2, in_g2]);
        let mut factors = Vec::new();
        factors.resize_with(self.constraints.wires(), || {
            integer(random_factor::<E::ScalarField>(&mut OsRng))
        });
        let b2 = self.b2.sum(&factors).into_affine();
        if self.b1.as_ref().is_some_and(|b1| !is_same(b1.sum(&factors).into_affine(), b2)) {
            return Err(LoadError::Inconsistent { what: "sections 6 and 7 differ" });
        }
        Ok(())
    }

    /// The sum of the L points times the values of their wires, plus the sum of the H points times
    /// `h`. Without `h`, only the former.
    pub(super) fn sum_for_c(&self, witness: &[Integer], h: &[Integer]) -> E::G1 {
        // Allocated at its final size, because growing would leave copies in freed memory.
        let len = self.c.wires.len() + self.domain.size();
        let mut scalars = Zeroizing::new(Vec::with_capacity(len));
        scalars.extend(self.c.wires.iter().map(|wire| witness[*wire as usize]));
        scalars.extend_from_slice(h);
        self.c.sums.sum(&scalars)
    }

    /// The key without the points that only checks need.
    pub(super) fn for_proofs(self) -> Self {
        Self { b1: None, ..self }
    }

    pub(super) fn fixed(&self) -> &FixedPoints<E> {
        &self.fixed
    }

    pub(super) fn bytes(&self) -> u64 {
        let b1 = self.b1.as_ref().map_or(0, Query::bytes);
        let queries = self.a.bytes() + b1 + self.b2.bytes() + self.c.bytes();
        let tables = Domain::<E::Value>::TABLE_BYTES * self.domain.size() as u64;
        queries + self.constraints.bytes() + tables
    }

    pub(super) fn proof_bound(&self) -> MemoryBound {
        let sums = self.a.sums.bound() + self.b2.sums.bound() + self.c.sums.bound();
        bound::<E>(self.constraints.wires(), self.domain.size()) + sums
    }

    /// Makes a proof, and measures its phases.
    pub(super) fn prove(
        &self,
        witness: &Witness,
        rng: &mut dyn CryptoRngCore,
        stop: &Stop,
        clock: Clock<'_>,
    ) -> Result<(Proof<E>, PhaseTimes), ProveError> {
        if witness.curve() != E::CURVE || witness.values().len() != self.constraints.wires() {
            return Err(ProveError::OtherCircuit);
        }
        let mut blinding = Wiped::blanks(E::ScalarField::ZERO, 2);
        blinding.iter_mut().for_each(|value| *value = E::ScalarField::rand(&mut *rng));
        check(stop)?;
        let mut times = PhaseTimes::default();
        let rows = timed(clock, &mut times.products, || {
            let rows = self.constraints.rows(&self.domain, &values(witness));
            rows.map_err(|constraint| ProveError::Unsatisfied { constraint })
        })?;
        check(stop)?;
        let PhaseTimes { fft, msm_a, msm_b, msm_c, .. } = &mut times;
        let integers = integers(witness);
        let of_c = || {
            let h = timed(clock, fft, || self.domain.on_odd_roots(rows));
            check(stop)?;
            Ok(timed(clock, msm_c, || self.sum_for_c(&integers, &h)))
        };
        let of_b = || {
            check(stop)?;
            Ok(timed(clock, msm_b, || self.b2.sum(&integers)))
        };
        let of_a = || {
            check(stop)?;
            Ok(timed(clock, msm_a, || self.a.sum(&integers)))
        };
        let (c, (b, a)) = rayon::join(of_c, || rayon::join(of_b, of_a));
        Ok((self.assemble([a?, c?], b?, &blinding), times))
    }

    /// Assembles the proof from its sums, and blinds it with t and u, as `assemble` in `prover.rs`
    /// explains.
    fn assemble(&self, [a, c]: [E::G1; 2], b: E::G2, blinding: &[E::ScalarField]) -> Proof<E> {
        let FixedPoints { alpha1, beta2, delta2, .. } = self.fixed;
        let (t, u) = (blinding[0], blinding[1]);
        let (mut a, mut b) = (a + alpha1, b + beta2);
        if a.is_zero() {
            (a, b) = (E::G1::generator(), E::G2::zero());
        }
        // No generator draws 0.
        let inverse = Zeroizing::new(t.inverse().unwrap_or(E::ScalarField::ONE));
        let c = a * u + c;
        let (a, b) = (a * *inverse, (b + delta2 * u) * t);
        Proof { a: a.into_affine(), b: b.into_affine(), c: c.into_affine() }
    }
}

/// Upper bound of the memory of a proof without that of its sums, which may run at the same time.
fn bound<E: Engine>(wires: usize, domain: usize) -> MemoryBound {
    // The witness as scalars and as integers, and the integers of the three sums.
    let whole = 32 * (5 * wires + domain) as u64;
    let of_domain = Domain::<E::Value>::TRANSFORM_BYTES * domain as u64;
    MemoryBound { whole: whole + of_domain, each_thread: 0 }
}

/// Terms for each constraint, in all matrices together. A guess that is high for most circuits.
const TERMS: u64 = 16;

/// The memory that a key and one proof with it will take at most, if all wires occur in A and in B.
pub(super) fn memory_to_prove<E: Engine>(header: &ZkeyHeader, threads: usize) -> u64 {
    let (wires, domain) = (header.wires as usize, header.domain as usize);
    if wires + domain > BASES_MAX {
        return u64::MAX;
    }
    let ((of_a, a), (of_b2, b2)) = (E::Sums1::sizes(wires), E::Sums2::sizes(wires));
    let (of_c, c) = E::Sums1::sizes(wires + domain);
    let constraints = (12 + 8 * TERMS + Domain::<E::Value>::TABLE_BYTES) * domain as u64;
    let key = of_a + of_b2 + of_c + constraints + 3 * 4 * wires as u64;
    // While a list is prepared, it is in memory as it was read. The B1 points are there until the
    // key has been checked.
    let read = (wires * size_of::<E::G2Affine>()).max((wires + domain) * size_of::<E::G1Affine>());
    key + (bound::<E>(wires, domain) + a + b2 + c).on(threads).max(read as u64 + of_a)
}

fn check(stop: &Stop) -> Result<(), ProveError> {
    if stop.is_stopped() { Err(ProveError::Stopped) } else { Ok(()) }
}

fn integers(witness: &Witness) -> Zeroizing<Vec<Integer>> {
    let mut integers = Zeroizing::new(vec![[0; 4]; witness.values().len()]);
    for (integer, bytes) in integers.iter_mut().zip(witness.values()) {
        let words = bytes.as_chunks::<8>().0;
        *integer = std::array::from_fn(|i| u64::from_le_bytes(words[i]));
    }
    integers
}
