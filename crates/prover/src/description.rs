//! What the ledger knows about a circuit, and what that tells about a client's inputs.

use std::io::Cursor;

use serde::{Deserialize, Serialize};
use thiserror::Error;
use zkpnet_circom::{
    Artifact, Curve, CurveMismatch, FormatError, InputLayout, Inputs, Schema, Symbols, Witness,
};
use zkpnet_text::Text;
use zkpnet_witness::GeneratorError;

use crate::platform::BuiltInError;

/// With which bytes a finished witness begins. Everything else is JSON.
const WITNESS_MAGIC: &[u8] = b"wtns";

/// Whether a client's inputs are a finished witness.
pub fn is_witness(inputs: &[u8]) -> bool {
    inputs.starts_with(WITNESS_MAGIC)
}

/// A circuit's curve, sizes and signals.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[expect(clippy::exhaustive_structs)]
pub struct Description {
    pub curve: Curve,
    pub constraints: u32,
    /// The number of public signals.
    pub public_signals: u32,
    /// The inputs and outputs. `None` without a file of symbols.
    pub schema: Option<Schema>,
    /// The parts of BN254 that the service has found in a circuit on another curve, in the form of
    /// `Bn254Parts::names`. Loading a circuit does not look for them.
    #[doc(hidden)]
    pub only_for_bn254: Option<String>,
}

/// What the ledger stores about a circuit. A stored circuit may have only the description.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[expect(clippy::exhaustive_structs)]
pub struct Details {
    pub description: Description,
    /// The number of values of a witness.
    pub wires: Option<u32>,
    /// Where the generator puts the public inputs.
    pub layout: Option<InputLayout>,
    /// A stored byte that only a leader of the last release reads. If it is set, that leader
    /// passes inputs on as they are.
    pub keeps_spelling: bool,
}

/// What a client sends for a task.
pub(super) enum Given<'a> {
    Json(Text<'a>),
    Witness(Witness),
}

impl<'a> Given<'a> {
    pub(super) fn read(inputs: &'a [u8]) -> Result<Self, WitnessError> {
        if is_witness(inputs) {
            return Witness::read(Cursor::new(inputs))
                .map(Self::Witness)
                .map_err(WitnessError::File);
        }
        zkpnet_text::view(inputs).map(Self::Json).map_err(|_| WitnessError::NotText)
    }

    /// The text, if the inputs are JSON.
    pub(super) fn json(inputs: &'a [u8]) -> Option<Text<'a>> {
        (!is_witness(inputs)).then(|| zkpnet_text::view(inputs).ok())?
    }
}

impl Description {
    #[doc(hidden)]
    pub fn new(
        curve: Curve,
        constraints: usize,
        public_signals: u32,
        symbols: Option<Symbols>,
    ) -> Self {
        let schema = symbols.map(|symbols| symbols.schema);
        let constraints = constraints as u32;
        Self { curve, constraints, public_signals, schema, only_for_bn254: None }
    }

    /// The names of the public signals, in the order of the proof.
    #[must_use]
    pub fn public_names(&self) -> Vec<String> {
        match &self.schema {
            Some(schema) => schema.public_names().collect(),
            None => (0..self.public_signals).map(|number| format!("signal_{number}")).collect(),
        }
    }

    /// The public signals that are known without running the generator. These are the public
    /// inputs, which come after the outputs, or all signals of a finished witness.
    ///
    /// # Errors
    /// Says what is wrong with the inputs.
    pub fn public_inputs(
        &self,
        inputs: &[u8],
        has_generator: bool,
    ) -> Result<Vec<[u8; 32]>, WitnessError> {
        Details::from(self.clone()).public_inputs(inputs, has_generator)
    }
}

impl From<Description> for Details {
    fn from(description: Description) -> Self {
        Self { description, wires: None, layout: None, keeps_spelling: true }
    }
}

impl Details {
    /// An upper bound for the size of a new `.zkey`. `None` if the number of wires is not stored.
    pub fn key_bytes(&self, r1cs_bytes: u64) -> Option<u64> {
        let Description { curve, constraints, public_signals, .. } = self.description;
        let g1_bytes = if curve == Curve::Bn254 { 64 } else { 96 };
        let added_rows = u64::from(public_signals) + 1;
        // Each wire has three points in G1 and one of twice the size in G2. Each row has one more.
        let rows = (u64::from(constraints) + added_rows).next_power_of_two();
        let points = 5 * u64::from(self.wires?) + rows;
        // A term takes 44 bytes in a key, and 36 in an `.r1cs`.
        let terms = r1cs_bytes / 36 + added_rows;
        Some(points * g1_bytes + terms * 44 + 4096)
    }

    /// As [`Description::public_inputs`]. A proof is bound to its task by these values, so this
    /// fails if their positions are unknown.
    pub fn public_inputs(
        &self,
        inputs: &[u8],
        has_generator: bool,
    ) -> Result<Vec<[u8; 32]>, WitnessError> {
        let Description { curve, schema, .. } = &self.description;
        let text = match Given::read(inputs)? {
            Given::Witness(witness) => return Ok(self.signals(&witness)?.to_vec()),
            Given::Json(text) => text,
        };
        match (&self.layout, schema) {
            _ if !has_generator => Err(WitnessError::NoGenerator),
            (Some(layout), _) => Ok(layout.public_inputs(&text, schema.as_ref(), *curve)?),
            (None, Some(schema)) => {
                let inputs = Inputs::parse(&text, schema, *curve)?;
                let signals = inputs.signals().zip(&schema.inputs);
                let public = signals.filter(|(_, signal)| signal.public);
                Ok(public.flat_map(|((_, values), _)| values.iter().copied()).collect())
            }
            (None, None) => Err(WitnessError::NoGenerator),
        }
    }

    /// The public signals of a witness, if it has the circuit's curve and size.
    pub fn signals<'w>(&self, witness: &'w Witness) -> Result<&'w [[u8; 32]], WitnessError> {
        let circuit = (Artifact::Circuit, self.description.curve);
        CurveMismatch::check((Artifact::Witness, witness.curve()), circuit)?;
        let fits = self.wires.is_none_or(|wires| wires as usize == witness.values().len());
        let signals = witness.values().get(1..=self.description.public_signals as usize);
        signals.filter(|_| fits).ok_or(WitnessError::OtherCircuit)
    }
}

/// Why there is no witness for a client's inputs. The message contains no value.
#[derive(Debug, Error)]
#[expect(clippy::exhaustive_enums)]
pub enum WitnessError {
    #[error(transparent)]
    Inputs(#[from] zkpnet_circom::InputError),
    #[error(transparent)]
    Generator(#[from] GeneratorError),
    #[error("the witness {0}")]
    File(FormatError),
    #[error(
        "the inputs are neither a witness nor JSON in UTF-8 or in UTF-16 with a byte order mark"
    )]
    NotText,
    #[error(
        "this circuit has no witness generator: send a finished witness, replace the circuit with \
         one that has its .wasm or a witness graph, or start a worker with a witness program for \
         the digest that `zkpnet circuit show` prints"
    )]
    NoGenerator,
    #[error("the witness is for another circuit")]
    OtherCircuit,
    #[error(transparent)]
    BuiltIn(#[from] BuiltInError),
    /// The text names the constraint and its signals.
    #[error("the witness does not satisfy {0}")]
    Unsatisfied(String),
    #[error(transparent)]
    OtherCurve(#[from] CurveMismatch),
}

impl WitnessError {
    /// The input that is wrong, if it is a single one of the circuit.
    #[must_use]
    pub fn input(&self) -> Option<&str> {
        match self {
            Self::Inputs(error) | Self::Generator(GeneratorError::Inputs(error)) => error.input(),
            Self::BuiltIn(error) => error.input(),
            _ => None,
        }
    }

    /// Whether the client's inputs are the cause.
    #[doc(hidden)]
    pub fn is_of_inputs(&self) -> bool {
        !matches!(self, Self::Generator(error) if !error.is_of_inputs())
    }

    /// Whether this machine is the cause.
    #[doc(hidden)]
    pub fn is_of_system(&self) -> bool {
        matches!(self, Self::Generator(error) if error.is_of_system())
    }
}
