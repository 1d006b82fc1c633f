//! A circuit's constraints as three sparse matrices A, B and C. They are built once and multiplied
//! by every witness w.
//!
//! The products A·w, B·w and C·w also show whether every constraint holds. Key generation needs the
//! columns of the same matrices. Groth16 appends a row `x_i · 0 = 0` for each public input. These
//! rows are not stored, because their products are the inputs themselves.
//!
//! Circuits repeat themselves. For example, `x · x = y`, `y · x = z` contains x three times. Most
//! rows are a single variable. A row is therefore only the number of a value: of a variable, or of
//! one of the *distinct* combinations. Each distinct combination is computed once per witness.
//!
//! A coefficient is an index into a table of distinct coefficients. Most coefficients are 1 or −1.
//! These have fixed places in the table and need no multiplication.

use std::collections::HashMap;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::ops::Range;

use bellman::{Circuit, ConstraintSystem, Index, LinearCombination, SynthesisError, Variable};
use blst::blst_fr;
use blstrs::Scalar;
use ff::Field;
use rayon::prelude::*;
use zkpnet_algebra::ntt::Evaluations;
use zkpnet_algebra::wiped::Wiped;

/// Rows or combinations that one task computes: about 10 to 100 microseconds of work.
const PARALLEL_CHUNK_LEN: usize = 1024;

/// Index of coefficient 1 in the table.
const ONE: u32 = 0;
/// Index of coefficient −1 in the table.
const MINUS_ONE: u32 = 1;

/// The constraints of a circuit.
pub(crate) struct Matrices {
    /// The numbers of the three values of each constraint. Public inputs come first, beginning with
    /// the constant 1 as number 0. The private variables follow, then the combinations.
    rows: Vec<[u32; 3]>,
    combinations: Combinations,
    coefficients: Vec<Scalar>,
    inputs: usize,
    private: usize,
}

/// Linear combinations of variables.
#[derive(Default)]
struct Combinations {
    /// The end of each combination's terms. They begin where those of the previous combination end.
    ends: Vec<u32>,
    terms: Vec<Term>,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash)]
struct Term {
    variable: u32,
    /// Index in the table of coefficients.
    coefficient: u32,
}

impl Matrices {
    /// Records the constraints of a circuit. This needs no witness. Returns `None` if there are too
    /// many to number.
    pub(crate) fn from_circuit(
        circuit: impl Circuit<Scalar>,
    ) -> Result<Option<Matrices>, SynthesisError> {
        let mut recorder = Recorder::new();
        circuit.synthesize(&mut recorder)?;
        Ok(recorder.finish())
    }

    /// Number of constraints.
    pub(crate) fn constraints(&self) -> usize {
        self.rows.len()
    }

    /// Number of public inputs, including the constant 1.
    pub(crate) fn inputs(&self) -> usize {
        self.inputs
    }

    /// Number of private variables.
    pub(crate) fn private(&self) -> usize {
        self.private
    }

    /// The variables from `first` on that occur in a matrix, in order. They have a point in its
    /// query.
    pub(crate) fn occurring(&self, matrix: usize, first: usize) -> Vec<u32> {
        let variables = self.inputs + self.private;
        let mut occurs = vec![false; variables + self.combinations.ends.len()];
        self.rows.iter().for_each(|row| occurs[row[matrix] as usize] = true);
        let (occurs, combined) = occurs.split_at_mut(variables);
        for index in (0..combined.len()).filter(|index| combined[*index]) {
            let terms = self.combinations.terms_of(index);
            terms.iter().for_each(|term| occurs[term.variable as usize] = true);
        }
        (first as u32..variables as u32).filter(|variable| occurs[*variable as usize]).collect()
    }

    /// For each variable, the sum of its column of a matrix times the weights of the rows. This
    /// includes the rows that Groth16 appends.
    pub(crate) fn columns(&self, matrix: usize, weights: &[Scalar]) -> Wiped {
        let mut sums: Wiped = Wiped::zeros(self.inputs + self.private);
        let mut combined: Wiped = Wiped::zeros(self.combinations.ends.len());
        if matrix == 0 {
            sums[..self.inputs].copy_from_slice(&weights[self.constraints()..][..self.inputs]);
        }
        for (row, weight) in self.rows.iter().zip(weights) {
            match (row[matrix] as usize).checked_sub(sums.len()) {
                None => sums[row[matrix] as usize] += weight,
                Some(index) => combined[index] += weight,
            }
        }
        let used = combined.iter().enumerate().filter(|(_, weight)| !bool::from(weight.is_zero()));
        for (index, weight) in used {
            for Term { variable, coefficient } in self.combinations.terms_of(index) {
                sums[*variable as usize] += weight * self.coefficients[*coefficient as usize];
            }
        }
        sums
    }

    /// Memory that the matrices occupy, in bytes.
    pub(crate) fn bytes(&self) -> u64 {
        let combinations = 4 * self.combinations.ends.len() + 8 * self.combinations.terms.len();
        (12 * self.rows.len() + combinations + 32 * self.coefficients.len()) as u64
    }

    /// Multiplies the matrices by an assignment and checks every constraint. The error is the
    /// number of the first one that fails.
    ///
    /// # Panics
    /// If `assignment` does not have one value for each variable, or if `domain` is smaller than
    /// the number of rows.
    pub(crate) fn products(
        &self,
        assignment: &[Scalar],
        domain: usize,
    ) -> Result<Evaluations, usize> {
        assert_eq!(assignment.len(), self.inputs + self.private, "one value for each variable");
        let combined = self.combine(assignment);
        let value = |number: u32| {
            let number = number as usize;
            number
                .checked_sub(assignment.len())
                .map_or_else(|| assignment[number], |index| combined[index])
        };
        let constraints = self.constraints();
        let mut products = Evaluations {
            a: Wiped::zeros(domain),
            b: Wiped::zeros(domain),
            c: Wiped::zeros(domain),
        };
        let rows = self.rows.par_iter().enumerate().with_min_len(PARALLEL_CHUNK_LEN);
        let [a, b, c] = [&mut products.a, &mut products.b, &mut products.c]
            .map(|values| values[..constraints].par_iter_mut());
        let failed = rows.zip(a.zip(b).zip(c)).filter_map(|((constraint, row), ((a, b), c))| {
            let [in_a, in_b, in_c] = row.map(value);
            (*a, *b, *c) = (in_a, in_b, in_a * in_b);
            (*c != in_c).then_some(constraint)
        });
        if let Some(constraint) = failed.min() {
            return Err(constraint);
        }
        products.a[constraints..constraints + self.inputs]
            .copy_from_slice(&assignment[..self.inputs]);
        Ok(products)
    }

    /// Computes the values of all combinations.
    fn combine(&self, assignment: &[Scalar]) -> Wiped {
        let mut values = Wiped::zeros(self.combinations.ends.len());
        values.par_iter_mut().enumerate().with_min_len(PARALLEL_CHUNK_LEN).for_each(
            |(index, value)| {
                for term in self.combinations.terms_of(index) {
                    let variable = assignment[term.variable as usize];
                    match term.coefficient {
                        ONE => *value += variable,
                        MINUS_ONE => *value -= variable,
                        index => *value += variable * self.coefficients[index as usize],
                    }
                }
            },
        );
        values
    }
}

impl Combinations {
    fn range(&self, index: usize) -> Range<usize> {
        let start = index.checked_sub(1).map_or(0, |before| self.ends[before]);
        start as usize..self.ends[index] as usize
    }

    /// The terms of the combination at `place`.
    fn terms_of(&self, index: usize) -> &[Term] {
        &self.terms[self.range(index)]
    }
}

/// Marks the number of a private variable while recording. The number of public inputs, which come
/// first, is not known until the end.
const PRIVATE: u32 = 1 << 31;

/// What one matrix has in a row, while recording.
#[derive(Clone, Copy)]
enum Row {
    Variable(u32),
    Combination(u32),
}

struct Recorder {
    rows: Vec<[Row; 3]>,
    combinations: Combinations,
    /// Numbers of combinations, by the hash of their terms.
    known: HashMap<u64, u32>,
    coefficients: Vec<Scalar>,
    indices: HashMap<[u64; 4], u32>,
    inputs: usize,
    private: usize,
    /// Whether a number was too large to be stored.
    overflow: bool,
}

impl Recorder {
    /// A recorder that knows only the constant 1.
    fn new() -> Recorder {
        let mut recorder = Recorder {
            rows: Vec::new(),
            combinations: Combinations::default(),
            known: HashMap::new(),
            coefficients: Vec::new(),
            indices: HashMap::new(),
            // The constant 1.
            inputs: 1,
            private: 0,
            overflow: false,
        };
        let indices = [recorder.coefficient(Scalar::ONE), recorder.coefficient(-Scalar::ONE)];
        assert_eq!(indices, [ONE, MINUS_ONE]);
        recorder
    }

    fn coefficient(&mut self, coefficient: Scalar) -> u32 {
        let next = self.coefficients.len();
        let index = *self.indices.entry(blst_fr::from(coefficient).l).or_insert(next as u32);
        if index as usize == next {
            self.coefficients.push(coefficient);
        }
        index
    }

    fn row(&mut self, combination: &LinearCombination<Scalar>) -> Row {
        let start = self.combinations.terms.len();
        for (variable, coefficient) in combination.as_ref() {
            // bellman's densities skip coefficients of zero as well.
            if bool::from(coefficient.is_zero()) {
                continue;
            }
            let (index, mark) = match variable.get_unchecked() {
                Index::Input(index) => (index, 0),
                Index::Aux(index) => (index, PRIVATE),
            };
            self.overflow |= index >= PRIVATE as usize;
            let term =
                Term { variable: index as u32 | mark, coefficient: self.coefficient(*coefficient) };
            self.combinations.terms.push(term);
        }
        let terms = &self.combinations.terms[start..];
        if let [Term { variable, coefficient: ONE }] = *terms {
            self.combinations.terms.truncate(start);
            return Row::Variable(variable);
        }
        let mut hasher = DefaultHasher::new();
        terms.hash(&mut hasher);
        let next = self.combinations.ends.len() as u32;
        let position = *self.known.entry(hasher.finish()).or_insert(next);
        // If two different combinations have the same hash, the second is stored each time it
        // occurs. It is then also computed each time.
        if position != next && self.combinations.terms_of(position as usize) == terms {
            self.combinations.terms.truncate(start);
            return Row::Combination(position);
        }
        self.overflow |= u32::try_from(self.combinations.terms.len()).is_err();
        self.combinations.ends.push(self.combinations.terms.len() as u32);
        Row::Combination(next)
    }

    /// Returns the matrices, or `None` if a number was too large to be stored.
    fn finish(self) -> Option<Matrices> {
        let Recorder { rows, mut combinations, coefficients, inputs, private, overflow, .. } = self;
        let variables = inputs + private;
        if overflow || variables + combinations.ends.len() > u32::MAX as usize {
            return None;
        }
        let number = |variable: u32| {
            if variable & PRIVATE == 0 { variable } else { (variable & !PRIVATE) + inputs as u32 }
        };
        for term in &mut combinations.terms {
            term.variable = number(term.variable);
        }
        let numbers = |row: Row| match row {
            Row::Variable(variable) => number(variable),
            Row::Combination(index) => variables as u32 + index,
        };
        let rows = rows.iter().map(|row| row.map(numbers)).collect();
        Some(Matrices { rows, combinations, coefficients, inputs, private })
    }
}

impl ConstraintSystem<Scalar> for Recorder {
    type Root = Self;

    fn alloc<V, A, AR>(&mut self, _: A, _: V) -> Result<Variable, SynthesisError>
    where
        V: FnOnce() -> Result<Scalar, SynthesisError>,
        A: FnOnce() -> AR,
        AR: Into<String>,
    {
        self.private += 1;
        Ok(Variable::new_unchecked(Index::Aux(self.private - 1)))
    }

    fn alloc_input<V, A, AR>(&mut self, _: A, _: V) -> Result<Variable, SynthesisError>
    where
        V: FnOnce() -> Result<Scalar, SynthesisError>,
        A: FnOnce() -> AR,
        AR: Into<String>,
    {
        self.inputs += 1;
        Ok(Variable::new_unchecked(Index::Input(self.inputs - 1)))
    }

    fn enforce<A, AR, LA, LB, LC>(&mut self, _: A, a: LA, b: LB, c: LC)
    where
        A: FnOnce() -> AR,
        AR: Into<String>,
        LA: FnOnce(LinearCombination<Scalar>) -> LinearCombination<Scalar>,
        LB: FnOnce(LinearCombination<Scalar>) -> LinearCombination<Scalar>,
        LC: FnOnce(LinearCombination<Scalar>) -> LinearCombination<Scalar>,
    {
        let a = self.row(&a(LinearCombination::zero()));
        let b = self.row(&b(LinearCombination::zero()));
        let c = self.row(&c(LinearCombination::zero()));
        self.rows.push([a, b, c]);
    }

    fn push_namespace<NR, N>(&mut self, _: N)
    where
        NR: Into<String>,
        N: FnOnce() -> NR,
    {
    }

    fn pop_namespace(&mut self) {}

    fn get_root(&mut self) -> &mut Self::Root {
        self
    }
}
