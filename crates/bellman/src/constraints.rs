//! Checks a witness against a circuit's constraints, without a key.
//!
//! bellman's prover makes a proof from any assignment, even if that does not satisfy the circuit.
//! The mistake only shows when the proof is verified. [`first_unsatisfied`] finds it in a hundredth
//! of the time, and names the constraint. [`Prover`](crate::Prover) makes the same
//! check.

use bellman::{Circuit, ConstraintSystem, Index, LinearCombination, SynthesisError, Variable};
use ff::PrimeField;

/// The name of the first constraint that the circuit's witness does not satisfy, if there is one.
///
/// # Errors
/// Fails if the circuit has no witness.
pub fn first_unsatisfied<F: PrimeField, C: Circuit<F> + Clone>(
    circuit: &C,
) -> Result<Option<String>, SynthesisError> {
    let mut quick = Checking::new(None);
    circuit.clone().synthesize(&mut quick)?;
    quick.failed.map(|index| name_of(circuit, index)).transpose()
}

/// The name of a constraint, with its namespaces. `place` is the constraint's number, counted from
/// 0.
///
/// Names are built only for this call, because building them costs more than the arithmetic.
///
/// # Errors
/// Fails if the circuit has no witness.
pub(crate) fn name_of<F: PrimeField, C: Circuit<F> + Clone>(
    circuit: &C,
    index: usize,
) -> Result<String, SynthesisError> {
    let mut naming = Checking::new(Some(index));
    circuit.clone().synthesize(&mut naming)?;
    Ok(naming.name.take().unwrap_or_else(|| format!("constraint {index}")))
}

/// Evaluates each constraint when it is added.
struct Checking<F: PrimeField> {
    inputs: Vec<F>,
    aux: Vec<F>,
    constraints: usize,
    failed: Option<usize>,
    /// The constraint whose name is requested.
    wanted: Option<usize>,
    namespaces: Vec<String>,
    name: Option<String>,
}

impl<F: PrimeField> Checking<F> {
    fn new(wanted: Option<usize>) -> Checking<F> {
        Checking {
            inputs: vec![F::ONE],
            aux: Vec::new(),
            constraints: 0,
            failed: None,
            wanted,
            namespaces: Vec::new(),
            name: None,
        }
    }

    fn eval(&self, lc: &LinearCombination<F>) -> F {
        evaluate(lc, &self.inputs, &self.aux)
    }
}

/// The value of a linear combination under an assignment. A variable without a value counts as 0.
pub fn evaluate<F: PrimeField>(lc: &LinearCombination<F>, inputs: &[F], aux: &[F]) -> F {
    let value = |variable: &Variable| match variable.get_unchecked() {
        Index::Input(index) => inputs.get(index).copied().unwrap_or(F::ZERO),
        Index::Aux(index) => aux.get(index).copied().unwrap_or(F::ZERO),
    };
    lc.as_ref().iter().map(|(variable, coefficient)| value(variable) * coefficient).sum()
}

impl<F: PrimeField> Drop for Checking<F> {
    fn drop(&mut self) {
        // The assignment contains the witness. Copies that the vector left in memory when it grew
        // cannot be overwritten.
        self.aux.fill(F::ZERO);
        std::hint::black_box(&mut self.aux);
    }
}

impl<F: PrimeField> ConstraintSystem<F> for Checking<F> {
    type Root = Self;

    fn alloc<V, A, AR>(&mut self, _: A, value: V) -> Result<Variable, SynthesisError>
    where
        V: FnOnce() -> Result<F, SynthesisError>,
        A: FnOnce() -> AR,
        AR: Into<String>,
    {
        self.aux.push(value()?);
        Ok(Variable::new_unchecked(Index::Aux(self.aux.len() - 1)))
    }

    fn alloc_input<V, A, AR>(&mut self, _: A, value: V) -> Result<Variable, SynthesisError>
    where
        V: FnOnce() -> Result<F, SynthesisError>,
        A: FnOnce() -> AR,
        AR: Into<String>,
    {
        self.inputs.push(value()?);
        Ok(Variable::new_unchecked(Index::Input(self.inputs.len() - 1)))
    }

    fn enforce<A, AR, LA, LB, LC>(&mut self, annotation: A, a: LA, b: LB, c: LC)
    where
        A: FnOnce() -> AR,
        AR: Into<String>,
        LA: FnOnce(LinearCombination<F>) -> LinearCombination<F>,
        LB: FnOnce(LinearCombination<F>) -> LinearCombination<F>,
        LC: FnOnce(LinearCombination<F>) -> LinearCombination<F>,
    {
        let index = self.constraints;
        self.constraints += 1;
        if self.wanted == Some(index) {
            let mut name = self.namespaces.join("/");
            if !name.is_empty() {
                name.push('/');
            }
            name.push_str(&annotation().into());
            self.name = Some(name);
        }
        if self.failed.is_none() && self.wanted.is_none() {
            let [a, b, c] = [
                a(LinearCombination::zero()),
                b(LinearCombination::zero()),
                c(LinearCombination::zero()),
            ];
            if self.eval(&a) * self.eval(&b) != self.eval(&c) {
                self.failed = Some(index);
            }
        }
    }

    fn push_namespace<NR, N>(&mut self, name: N)
    where
        NR: Into<String>,
        N: FnOnce() -> NR,
    {
        if self.wanted.is_some() {
            self.namespaces.push(name().into());
        }
    }

    fn pop_namespace(&mut self) {
        self.namespaces.pop();
    }

    fn get_root(&mut self) -> &mut Self::Root {
        self
    }
}
