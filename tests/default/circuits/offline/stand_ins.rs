//! Stands in for circom where the manual's commands call it. A test describes the circuit again,
//! and gets its `.r1cs`, with a witness graph in place of the `.wasm`.

use super::Folder;
use std::fs::{self, File};
use zkpnet_circom::{Curve, Matrix, R1cs, Term};
use zkpnet_test_support::graphs::{ADD, Declared, Graph, MUL, SUB};

/// A shell function that copies what [`Circuit::write`] wrote. It fails without `--prime`.
pub(super) const CIRCOM: &str = r#"
circom() {
    test -s "$1"
    cp -R "compiled/$1-$(echo "$*" | sed -n 's/.*--prime \([a-z0-9]*\).*/\1/p')/." .
}
"#;

/// The constant 1 is the first signal.
pub(super) const ONE: Signal = 0;

/// A node of the graph. Each has a wire.
pub(super) type Signal = u32;

/// circom's name of a curve.
pub(super) fn curve_of(prime: &str) -> Curve {
    if prime == "bn128" { Curve::Bn254 } else { Curve::Bls12_381 }
}

pub(super) struct Circuit {
    graph: Graph,
    inputs: u32,
    public_inputs: u32,
    last: Signal,
    /// The signals that are added up in A, B and C.
    constraints: Vec<[Vec<Signal>; 3]>,
}

impl Circuit {
    /// The public inputs come first. Returns the signals of all inputs too.
    pub(super) fn new<const N: usize>(
        inputs: &[Declared],
        public_inputs: u32,
    ) -> (Self, [Signal; N]) {
        let mut graph = Graph::default();
        graph.inputs = inputs.into();
        graph.input(ONE);
        let signals = std::array::from_fn(|index| graph.input(index as u32 + 1));
        let inputs = N as u32;
        (Self { graph, inputs, public_inputs, last: inputs, constraints: Vec::new() }, signals)
    }

    pub(super) fn add(&mut self, a: Signal, b: Signal) -> Signal {
        self.last = self.graph.operation(ADD, &[a, b]);
        self.constraints.push([vec![a, b], vec![ONE], vec![self.last]]);
        self.last
    }

    pub(super) fn subtract(&mut self, a: Signal, b: Signal) -> Signal {
        self.last = self.graph.operation(SUB, &[a, b]);
        self.constraints.push([vec![b, self.last], vec![ONE], vec![a]]);
        self.last
    }

    pub(super) fn multiply(&mut self, a: Signal, b: Signal) -> Signal {
        self.last = self.graph.operation(MUL, &[a, b]);
        self.require_product(a, b, self.last);
        self.last
    }

    pub(super) fn require_product(&mut self, a: Signal, b: Signal, product: Signal) {
        self.constraints.push([a, b, product].map(|signal| vec![signal]));
    }

    /// Writes the files that [`CIRCOM`] gives for `NAME.circom`.
    pub(super) fn write(mut self, outputs: &[Signal], folder: &Folder, name: &str, prime: &str) {
        let curve = curve_of(prime);
        let others = (1..=self.last).filter(|signal| !outputs.contains(signal));
        let wires: Vec<Signal> = [ONE].iter().chain(outputs).copied().chain(others).collect();
        let term = |signal: &Signal| {
            let wire = wires.iter().position(|other| other == signal).unwrap() as u32;
            Term { wire, coefficient: 0 }
        };
        let mut matrices: [Matrix; 3] = Default::default();
        for sums in &self.constraints {
            for (matrix, sum) in matrices.iter_mut().zip(sums) {
                matrix.push(sum.iter().map(term));
            }
        }
        let r1cs = R1cs {
            curve,
            wires: wires.len() as u32,
            public_outputs: outputs.len() as u32,
            public_inputs: self.public_inputs,
            private_inputs: self.inputs - self.public_inputs,
            matrices,
            coefficients: vec![std::array::from_fn(|position| u8::from(position == 0))],
        };
        self.graph.wires = wires;
        self.graph.prime = Some(*curve.scalar_modulus());

        let compiled = folder.path(&format!("compiled/{name}.circom-{prime}"));
        fs::create_dir_all(compiled.join(format!("{name}_js"))).unwrap();
        r1cs.write(File::create(compiled.join(format!("{name}.r1cs"))).unwrap()).unwrap();
        fs::write(compiled.join(format!("{name}_js/{name}.wasm")), self.graph.file(1)).unwrap();
    }
}
