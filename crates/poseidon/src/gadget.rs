//! Poseidon as constraints: three for each S-box, and none for anything else.
//!
//! An element of the state is a linear combination of variables. An S-box turns it into a new
//! variable (`x·x = x2`, `x2·x2 = x4`, `x4·x = x5`). Constants and the matrix only change the
//! combinations. The tag is a constant, so the output of its first S-box is a constant too. A
//! permutation therefore has 80 S-boxes with 3 variables each, and 240 constraints.
//!
//! In the partial rounds, elements 1 and 2 pass no S-box. Their combinations grow by one term in
//! each round, up to 61 terms. New variables would keep them short, but would cost constraints.
//! Instead, the coefficients are computed only once (`PartialRounds`), because they depend only on
//! the constants. They are read only when the constraints are needed.
//!
//! The values are computed with the sparse form of the rounds. The prover needs nothing else. For
//! it, a permutation costs little more than outside of a circuit.

use bellman::{ConstraintSystem, LinearCombination, SynthesisError, Variable};

use super::{Constants, FULL_ROUNDS, PARTIAL_ROUNDS, ProofField, ROUNDS, WIDTH, mix, quintic};

/// The number of full rounds before the partial ones. There are as many after them.
const HALF: usize = FULL_ROUNDS / 2;

/// Constraints of one permutation with a constant tag.
pub const CONSTRAINTS: usize = 3 * (WIDTH * FULL_ROUNDS + PARTIAL_ROUNDS - 1);

/// A constant plus a linear combination of variables, as it appears in a constraint. It has a value
/// if there is a witness.
trait Combination<F: ProofField> {
    fn value(&self) -> Option<F>;
    /// The constant, if there are no variables.
    fn fixed(&self) -> Option<F>;
    fn add_to(&self, one: Variable, lc: LinearCombination<F>) -> LinearCombination<F>;
}

/// A single variable.
struct Single<F> {
    variable: Variable,
    value: Option<F>,
}

/// Coefficients for the basis of [`PartialRounds`], starting with that of the constant.
struct Affine<'a, F> {
    coefficients: &'a [F],
    basis: &'a [Variable],
    value: Option<F>,
}

/// A number in the circuit: a constant plus a linear combination of variables. It has a value if
/// there is a witness.
///
/// Each variable occurs at most once in `terms`. If a variable were repeated and its coefficients
/// cancelled out, bellman's generator would leave it out of a query. The prover would not notice,
/// and the two would no longer match.
#[derive(Clone)]
pub struct Num<F> {
    constant: F,
    terms: Vec<(Variable, F)>,
    value: Option<F>,
}

impl<F: ProofField> Num<F> {
    /// A constant.
    pub fn constant(constant: F) -> Num<F> {
        Num { constant, terms: Vec::new(), value: Some(constant) }
    }

    /// A single variable.
    pub fn variable(variable: Variable, value: Option<F>) -> Num<F> {
        Num { constant: F::ZERO, terms: vec![(variable, F::ONE)], value }
    }

    /// A linear combination. The caller guarantees that no variable is repeated.
    pub fn combination(terms: Vec<(Variable, F)>, value: Option<F>) -> Num<F> {
        Num { constant: F::ZERO, terms, value }
    }

    /// The value, if there is a witness.
    pub fn value(&self) -> Option<F> {
        self.value
    }

    /// `self + factor · other`. Both should be short, because the terms are merged one by one.
    #[must_use]
    pub fn plus(&self, factor: F, other: &Num<F>) -> Num<F> {
        let mut sum = self.clone();
        sum.constant += factor * other.constant;
        for &(variable, coefficient) in &other.terms {
            let index = variable.get_unchecked();
            match sum.terms.iter_mut().find(|(known, _)| known.get_unchecked() == index) {
                Some((_, known)) => *known += factor * coefficient,
                None => sum.terms.push((variable, factor * coefficient)),
            }
        }
        sum.terms.retain(|(_, coefficient)| !coefficient.is_zero_vartime());
        sum.value = self.value.zip(other.value).map(|(a, b)| a + factor * b);
        sum
    }

    /// Adds the number to the linear combination `lc`. `one` is the constant variable of the
    /// constraint system.
    pub fn add_to(&self, one: Variable, mut lc: LinearCombination<F>) -> LinearCombination<F> {
        if !self.constant.is_zero_vartime() {
            lc = lc + (self.constant, one);
        }
        self.terms.iter().fold(lc, |lc, &(variable, coefficient)| lc + (coefficient, variable))
    }

    /// Creates a variable that equals `left · right`. One constraint.
    pub fn product<CS: ConstraintSystem<F>>(
        cs: &mut CS,
        name: &'static str,
        left: &Num<F>,
        right: &Num<F>,
    ) -> Result<Num<F>, SynthesisError> {
        product(cs, name, left, right).map(|product| Num::variable(product.variable, product.value))
    }

    /// Requires `left · right = product`. One constraint.
    pub fn enforce_product<CS: ConstraintSystem<F>>(
        cs: &mut CS,
        name: &'static str,
        left: &Num<F>,
        right: &Num<F>,
        product: &Num<F>,
    ) {
        enforce(cs, name, left, right, product);
    }
}

impl<F: ProofField> Combination<F> for Num<F> {
    fn value(&self) -> Option<F> {
        self.value
    }

    fn fixed(&self) -> Option<F> {
        self.terms.is_empty().then_some(self.constant)
    }

    fn add_to(&self, one: Variable, lc: LinearCombination<F>) -> LinearCombination<F> {
        Num::add_to(self, one, lc)
    }
}

impl<F: ProofField> Combination<F> for Single<F> {
    fn value(&self) -> Option<F> {
        self.value
    }

    fn fixed(&self) -> Option<F> {
        None
    }

    fn add_to(&self, _: Variable, lc: LinearCombination<F>) -> LinearCombination<F> {
        lc + self.variable
    }
}

impl<F: ProofField> Combination<F> for Affine<'_, F> {
    fn value(&self) -> Option<F> {
        self.value
    }

    fn fixed(&self) -> Option<F> {
        None
    }

    fn add_to(&self, one: Variable, mut lc: LinearCombination<F>) -> LinearCombination<F> {
        if !self.coefficients[0].is_zero_vartime() {
            lc = lc + (self.coefficients[0], one);
        }
        let terms = self.basis.iter().zip(&self.coefficients[1..]);
        terms.fold(lc, |lc, (variable, coefficient)| lc + (*coefficient, *variable))
    }
}

/// Creates a variable that equals `left · right`. One constraint.
fn product<F: ProofField, CS: ConstraintSystem<F>>(
    cs: &mut CS,
    name: &'static str,
    left: &impl Combination<F>,
    right: &impl Combination<F>,
) -> Result<Single<F>, SynthesisError> {
    let value = left.value().zip(right.value()).map(|(a, b)| a * b);
    let variable = cs.alloc(|| name, || value.ok_or(SynthesisError::AssignmentMissing))?;
    let product = Single { variable, value };
    enforce(cs, name, left, right, &product);
    Ok(product)
}

/// Requires `left · right = product`. One constraint.
fn enforce<F: ProofField, CS: ConstraintSystem<F>>(
    cs: &mut CS,
    name: &'static str,
    left: &impl Combination<F>,
    right: &impl Combination<F>,
    product: &impl Combination<F>,
) {
    let one = CS::one();
    cs.enforce(
        || name,
        |lc| left.add_to(one, lc),
        |lc| right.add_to(one, lc),
        |lc| product.add_to(one, lc),
    );
}

/// The elements of the state in the partial rounds, as affine functions of the outputs of earlier
/// rounds.
///
/// The basis is the constant 1, the outputs of the last full round's three S-boxes, and the output
/// of each partial round's S-box. A vector contains the coefficients for the part of the basis that
/// exists at that point.
#[derive(Debug)]
pub(super) struct PartialRounds<F> {
    /// The input of the S-box in each partial round.
    inputs: Vec<Vec<F>>,
    /// The state at the start of the next full round, including the constants of that round.
    output: [Vec<F>; WIDTH],
}

/// The length of the basis before the first partial round.
const BASIS_START: usize = 1 + WIDTH;

impl<F: ProofField> PartialRounds<F> {
    pub(super) fn derive(
        round_constants: &[[F; WIDTH]; ROUNDS],
        matrix: &[[F; WIDTH]; WIDTH],
    ) -> Self {
        let first = HALF;
        let unit = |index: usize| {
            let mut vector = vec![F::ZERO; BASIS_START + PARTIAL_ROUNDS];
            vector[index] = F::ONE;
            vector
        };
        let mix_and_add = |state: &[Vec<F>; WIDTH], round: usize| -> [Vec<F>; WIDTH] {
            std::array::from_fn(|i| {
                let mut mixed: Vec<F> = (0..BASIS_START + PARTIAL_ROUNDS)
                    .map(|k| (0..WIDTH).map(|j| matrix[i][j] * state[j][k]).sum())
                    .collect();
                mixed[0] += round_constants[round][i];
                mixed
            })
        };
        let mut state = mix_and_add(&std::array::from_fn(|i| unit(1 + i)), first);
        let mut inputs = Vec::with_capacity(PARTIAL_ROUNDS);
        for partial in 0..PARTIAL_ROUNDS {
            let mut input = std::mem::replace(&mut state[0], unit(BASIS_START + partial));
            input.truncate(BASIS_START + partial);
            inputs.push(input);
            state = mix_and_add(&state, first + partial + 1);
        }
        PartialRounds { inputs, output: state }
    }
}

/// Adds the constraints of [`super::hash_pair`], and returns its result: element 1 of the
/// permutation of `[tag, left, right]`.
///
/// # Errors
/// Fails if the constraint system does, for example because the witness is missing.
pub fn hash_pair<F: ProofField, CS: ConstraintSystem<F>>(
    cs: &mut CS,
    tag: u64,
    left: &Num<F>,
    right: &Num<F>,
) -> Result<Num<F>, SynthesisError> {
    let constants = F::poseidon();
    let one = Num::constant(F::ONE);
    let mut state = [Num::constant(F::from(tag)), left.clone(), right.clone()];
    for (element, constant) in state.iter_mut().zip(&constants.round_constants[0]) {
        *element = element.plus(*constant, &one);
    }
    let outputs = full_rounds(cs, constants, &state, 0)?;
    let (basis, values) = partial_rounds(cs, constants, &outputs)?;
    let state: [Affine<'_, F>; WIDTH] = std::array::from_fn(|i| Affine {
        coefficients: &constants.partial.output[i],
        basis: &basis,
        value: values.map(|values| values[i]),
    });
    let outputs = full_rounds(cs, constants, &state, HALF + PARTIAL_ROUNDS)?;
    // The result is only element 1, so only its row of the last matrix is needed.
    Ok(row(&constants.matrix[1], &outputs))
}

/// Computes half of the full rounds. `state` must already include the constants of the first one.
/// The result is the output of the last round's S-boxes. The caller continues with the matrix of
/// that round.
fn full_rounds<F: ProofField, CS: ConstraintSystem<F>>(
    cs: &mut CS,
    constants: &Constants<F>,
    state: &[impl Combination<F>; WIDTH],
    first: usize,
) -> Result<[Num<F>; WIDTH], SynthesisError> {
    let one = Num::constant(F::ONE);
    let mut outputs = sboxes(cs, first, state)?;
    for round in first + 1..first + HALF {
        let [a, b, c] = constants.round_constants[round];
        let rows = &constants.matrix;
        let state = [
            row(&rows[0], &outputs).plus(a, &one),
            row(&rows[1], &outputs).plus(b, &one),
            row(&rows[2], &outputs).plus(c, &one),
        ];
        outputs = sboxes(cs, round, &state)?;
    }
    Ok(outputs)
}

fn sboxes<F: ProofField, CS: ConstraintSystem<F>>(
    cs: &mut CS,
    round: usize,
    [a, b, c]: &[impl Combination<F>; WIDTH],
) -> Result<[Num<F>; WIDTH], SynthesisError> {
    Ok([sbox(cs, round, 0, a)?, sbox(cs, round, 1, b)?, sbox(cs, round, 2, c)?])
}

/// One row of the matrix times the state.
fn row<F: ProofField>(row: &[F; WIDTH], state: &[Num<F>; WIDTH]) -> Num<F> {
    row.iter()
        .zip(state)
        .fold(Num::constant(F::ZERO), |sum, (factor, element)| sum.plus(*factor, element))
}

/// Computes the partial rounds from the outputs of the S-boxes before them. Returns the basis, and
/// the values of the state at the start of the next full round, including the constants of that
/// round.
fn partial_rounds<F: ProofField, CS: ConstraintSystem<F>>(
    cs: &mut CS,
    constants: &Constants<F>,
    outputs: &[Num<F>; WIDTH],
) -> Result<(Vec<Variable>, Option<[F; WIDTH]>), SynthesisError> {
    // After the first full round, every S-box creates a variable. So each output has exactly one
    // term.
    let variable = |output: &Num<F>| match output.terms.first() {
        Some((variable, _)) => Ok(*variable),
        None => Err(SynthesisError::Unsatisfiable),
    };
    let mut basis = Vec::with_capacity(WIDTH + PARTIAL_ROUNDS);
    for output in outputs {
        basis.push(variable(output)?);
    }
    let [a, b, c] = outputs;
    let known = a.value.zip(b.value).zip(c.value);
    let mut values = known.map(|((a, b), c)| mix(&constants.matrix, &[a, b, c]));
    let rounds = constants.sparse.rounds().iter().zip(&constants.partial.inputs);
    for (partial, (round, coefficients)) in rounds.enumerate() {
        let value = values.as_ref().map(|values| round.input(values));
        let input = Affine { coefficients, basis: &basis, value };
        let output = sbox(cs, HALF + partial, 0, &input)?;
        basis.push(variable(&output)?);
        if let (Some(values), Some(output)) = (&mut values, output.value) {
            round.pass(values, output);
        }
    }
    if let Some(values) = &mut values {
        constants.sparse.finish(values);
        let added = &constants.round_constants[HALF + PARTIAL_ROUNDS];
        values.iter_mut().zip(added).for_each(|(value, constant)| *value += constant);
    }
    Ok((basis, values))
}

/// x^5 as a new variable, with three constraints. If `x` is a constant, so is the result.
fn sbox<F: ProofField, CS: ConstraintSystem<F>>(
    cs: &mut CS,
    round: usize,
    element: usize,
    x: &impl Combination<F>,
) -> Result<Num<F>, SynthesisError> {
    if let Some(constant) = x.fixed() {
        return Ok(Num::constant(quintic(constant)));
    }
    let cs = &mut cs.namespace(|| format!("round {round} element {element}"));
    let x2 = product(cs, "x2", x, x)?;
    let x4 = product(cs, "x4", &x2, &x2)?;
    // The right factor is x, and not x4. Each variable on the right costs the prover a
    // multiplication in G2.
    let x5 = product(cs, "x5", &x4, x)?;
    Ok(Num::variable(x5.variable, x5.value))
}
