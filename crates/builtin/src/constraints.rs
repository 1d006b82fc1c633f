//! Records the constraints of a circuit as circom has them, and identifies them.

use std::collections::HashMap;

use bellman::{Circuit, ConstraintSystem, Index, LinearCombination, SynthesisError, Variable};
use sha2::{Digest, Sha256};
use zkpnet_circom::{Curve, Matrix, R1cs, Term};

use zkpnet_poseidon::ProofField;

/// Separates this digest from every other use of SHA-256. The version changes with the encoding
/// below.
const DIGEST_DOMAIN: &[u8] = b"zkpnet constraints v1\0";

/// The size of a constraint system, and a digest that identifies it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Shape {
    /// The number of constraints of the circuit itself. bellman adds one for each public input and
    /// one for the constant.
    pub constraints: u64,
    /// The number of public inputs, without the constant 1.
    pub public_inputs: u64,
    pub private_variables: u64,
    /// SHA-256 of all constraints in order, and of the counts.
    pub digest: [u8; 32],
}

impl Shape {
    /// Measures a circuit. This needs no witness.
    pub fn of<F: ProofField, C: Circuit<F>>(circuit: C) -> Shape {
        let Recorded { r1cs, .. } = Recorded::of(circuit);
        let public_inputs = u64::from(r1cs.public_signals());
        let constraints = r1cs.constraints() as u64;
        let private_variables = u64::from(r1cs.wires) - public_inputs - 1;
        let mut hash = Sha256::new_with_prefix(DIGEST_DOMAIN);
        for constraint in 0..r1cs.constraints() {
            for matrix in &r1cs.matrices {
                absorb(&mut hash, &r1cs, matrix.row(constraint));
            }
        }
        for count in [constraints, public_inputs, private_variables] {
            hash.update(count.to_be_bytes());
        }
        let digest = hash.finalize().into();
        Shape { constraints, public_inputs, private_variables, digest }
    }
}

/// Hashes the number of terms, and then `(0 public | 1 private, index, coefficient)` for each term.
/// The terms are sorted by kind and index.
fn absorb(hash: &mut Sha256, r1cs: &R1cs, terms: &[Term]) {
    let mut terms = terms.to_vec();
    terms.sort_unstable_by_key(|term| term.wire);
    hash.update((terms.len() as u64).to_be_bytes());
    for Term { wire, coefficient } in terms {
        let private = wire.checked_sub(r1cs.public_signals() + 1);
        hash.update([u8::from(private.is_some())]);
        hash.update(u64::from(private.unwrap_or(wire)).to_be_bytes());
        let mut bytes = r1cs.coefficients[coefficient as usize];
        bytes.reverse();
        hash.update(bytes);
    }
}

/// The constraints of a circuit, with the name of each wire except the constant 1.
pub struct Recorded {
    pub r1cs: R1cs,
    pub names: Vec<String>,
}

impl Recorded {
    /// Records a circuit. This needs no witness.
    pub fn of<F: ProofField, C: Circuit<F>>(circuit: C) -> Recorded {
        let mut recorder = Recorder::default();
        // This cannot fail. Only the closures for values report a missing witness, and they are
        // never called.
        let outcome = circuit.synthesize(&mut recorder);
        debug_assert!(outcome.is_ok());
        let Recorder { public, private, rows, coefficients, .. } = recorder;
        let first_private = public.len() as u32 + 1;
        let term = |&(variable, coefficient): &(Index, u32)| {
            let wire = match variable {
                Index::Input(index) => index as u32,
                Index::Aux(index) => first_private + index as u32,
            };
            Term { wire, coefficient }
        };
        let mut matrices = std::array::from_fn::<_, 3, _>(|_| Matrix::default());
        for row in &rows {
            matrices
                .iter_mut()
                .zip(row)
                .for_each(|(matrix, terms)| matrix.push(terms.iter().map(term)));
        }
        let mut values = vec![[0; 32]; coefficients.len()];
        coefficients.into_iter().for_each(|(value, position)| values[position as usize] = value);
        let r1cs = R1cs {
            curve: Curve::Bls12_381,
            wires: first_private + private.len() as u32,
            public_outputs: 0,
            public_inputs: public.len() as u32,
            private_inputs: 0,
            matrices,
            coefficients: values,
        };
        Recorded { r1cs, names: public.into_iter().chain(private).collect() }
    }
}

/// One side of a constraint: variables, and the places of their coefficients.
type Side = Vec<(Index, u32)>;

#[derive(Default)]
struct Recorder {
    public: Vec<String>,
    private: Vec<String>,
    rows: Vec<[Side; 3]>,
    /// The place of each distinct coefficient.
    coefficients: HashMap<[u8; 32], u32>,
    namespaces: Vec<String>,
}

impl Recorder {
    fn side<F: ProofField>(&mut self, lc: &LinearCombination<F>) -> Side {
        let terms = lc.as_ref().iter().filter(|(_, factor)| !factor.is_zero_vartime());
        let terms = terms.map(|(variable, factor)| {
            let next = self.coefficients.len() as u32;
            let index = *self.coefficients.entry(factor.to_repr()).or_insert(next);
            (variable.get_unchecked(), index)
        });
        terms.collect()
    }

    fn named(&self, name: impl Into<String>) -> String {
        let name = name.into();
        let parts = self.namespaces.iter().chain([&name]).map(|part| part.replace(' ', "_"));
        parts.collect::<Vec<_>>().join(".")
    }
}

impl<F: ProofField> ConstraintSystem<F> for Recorder {
    type Root = Self;

    fn alloc<V, A, AR>(&mut self, name: A, _: V) -> Result<Variable, SynthesisError>
    where
        V: FnOnce() -> Result<F, SynthesisError>,
        A: FnOnce() -> AR,
        AR: Into<String>,
    {
        self.private.push(self.named(name()));
        Ok(Variable::new_unchecked(Index::Aux(self.private.len() - 1)))
    }

    fn alloc_input<V, A, AR>(&mut self, name: A, _: V) -> Result<Variable, SynthesisError>
    where
        V: FnOnce() -> Result<F, SynthesisError>,
        A: FnOnce() -> AR,
        AR: Into<String>,
    {
        // Input 0 is the constant 1.
        self.public.push(self.named(name()));
        Ok(Variable::new_unchecked(Index::Input(self.public.len())))
    }

    fn enforce<A, AR, LA, LB, LC>(&mut self, _: A, a: LA, b: LB, c: LC)
    where
        A: FnOnce() -> AR,
        AR: Into<String>,
        LA: FnOnce(LinearCombination<F>) -> LinearCombination<F>,
        LB: FnOnce(LinearCombination<F>) -> LinearCombination<F>,
        LC: FnOnce(LinearCombination<F>) -> LinearCombination<F>,
    {
        let zero = LinearCombination::zero;
        let row = [a(zero()), b(zero()), c(zero())].map(|lc| self.side(&lc));
        self.rows.push(row);
    }

    fn push_namespace<NR, N>(&mut self, name: N)
    where
        NR: Into<String>,
        N: FnOnce() -> NR,
    {
        self.namespaces.push(name().into());
    }

    fn pop_namespace(&mut self) {
        self.namespaces.pop();
    }

    fn get_root(&mut self) -> &mut Self::Root {
        self
    }
}
