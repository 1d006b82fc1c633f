//! Computes the values of a circuit's variables.
//!
//! The constraints were recorded when the key was loaded ([`crate::matrices`]). The closures that
//! build their linear combinations therefore never run here. A circuit whose numbers of variables
//! differ from the key's is rejected.
//!
//! The values are wiped when they are dropped. The vector has its full size from the start, because
//! growing it would leave copies in freed memory.

use bellman::{Circuit, ConstraintSystem, Index, LinearCombination, SynthesisError, Variable};
use blstrs::Scalar;
use ff::Field;
use zkpnet_algebra::wiped::Wiped;
use zkpnet_circom::{Curve, Witness};

/// The values of a circuit's variables: first the public inputs, beginning with the constant 1,
/// then the private variables.
pub(crate) struct Assignment {
    values: Wiped,
    inputs: usize,
    assigned_inputs: usize,
    assigned_private: usize,
}

/// Why the values could not be computed.
#[derive(Debug)]
pub(crate) enum AssignError {
    /// The circuit could not compute a value.
    Synthesis(SynthesisError),
    /// The circuit does not have the expected number of variables.
    OtherCircuit,
}

impl Assignment {
    /// Computes the values for a circuit with `inputs` public inputs (including the constant 1) and
    /// `private` private variables.
    pub(crate) fn from_circuit(
        circuit: impl Circuit<Scalar>,
        inputs: usize,
        private: usize,
    ) -> Result<Assignment, AssignError> {
        let (assignment, synthesised) = Self::synthesise(circuit, inputs, private);
        // Values beyond the expected number were counted but not stored.
        if (assignment.assigned_inputs, assignment.assigned_private) != (inputs, private) {
            return Err(match synthesised {
                Err(error) => AssignError::Synthesis(error),
                Ok(()) => AssignError::OtherCircuit,
            });
        }
        synthesised.map(|()| assignment).map_err(AssignError::Synthesis)
    }

    /// Stores as many values as there is room for, and counts all.
    fn synthesise(
        circuit: impl Circuit<Scalar>,
        inputs: usize,
        private: usize,
    ) -> (Assignment, Result<(), SynthesisError>) {
        let mut assignment = Assignment {
            values: Wiped::zeros(inputs + private),
            inputs,
            assigned_inputs: 0,
            assigned_private: 0,
        };
        let synthesised = assignment
            .alloc_input(|| "one", || Ok(Scalar::ONE))
            .and_then(|_| circuit.synthesize(&mut assignment));
        (assignment, synthesised)
    }

    /// `None` without the constant 1.
    pub(crate) fn to_witness(&self) -> Option<Witness> {
        Witness::new(Curve::Bls12_381, self.values.iter().map(Scalar::to_bytes_le).collect()).ok()
    }

    /// The public inputs, beginning with the constant 1.
    pub(crate) fn public(&self) -> &[Scalar] {
        &self.values[..self.inputs]
    }
}

/// The values of all variables of a circuit: the constant 1, the public inputs, and then the
/// private variables. They are not checked against the constraints.
///
/// # Errors
/// Fails if the circuit has no witness.
pub fn values_of(circuit: impl Circuit<Scalar> + Clone) -> Result<Wiped, SynthesisError> {
    let (counted, synthesised) = Assignment::synthesise(circuit.clone(), 0, 0);
    synthesised?;
    let inputs = counted.assigned_inputs;
    let private = counted.assigned_private;
    let (assignment, synthesised) = Assignment::synthesise(circuit, inputs, private);
    synthesised.map(|()| assignment.values)
}

impl ConstraintSystem<Scalar> for Assignment {
    type Root = Self;

    fn alloc<V, A, AR>(&mut self, _: A, value: V) -> Result<Variable, SynthesisError>
    where
        V: FnOnce() -> Result<Scalar, SynthesisError>,
        A: FnOnce() -> AR,
        AR: Into<String>,
    {
        let index = self.assigned_private;
        let value = value()?;
        if let Some(position) = self.values.get_mut(self.inputs + index) {
            *position = value;
        }
        self.assigned_private += 1;
        Ok(Variable::new_unchecked(Index::Aux(index)))
    }

    fn alloc_input<V, A, AR>(&mut self, _: A, value: V) -> Result<Variable, SynthesisError>
    where
        V: FnOnce() -> Result<Scalar, SynthesisError>,
        A: FnOnce() -> AR,
        AR: Into<String>,
    {
        let index = self.assigned_inputs;
        let value = value()?;
        if let Some(position) = self.values[..self.inputs].get_mut(index) {
            *position = value;
        }
        self.assigned_inputs += 1;
        Ok(Variable::new_unchecked(Index::Input(index)))
    }

    fn enforce<A, AR, LA, LB, LC>(&mut self, _: A, _: LA, _: LB, _: LC)
    where
        A: FnOnce() -> AR,
        AR: Into<String>,
        LA: FnOnce(LinearCombination<Scalar>) -> LinearCombination<Scalar>,
        LB: FnOnce(LinearCombination<Scalar>) -> LinearCombination<Scalar>,
        LC: FnOnce(LinearCombination<Scalar>) -> LinearCombination<Scalar>,
    {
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
