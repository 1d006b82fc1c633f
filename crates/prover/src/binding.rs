//! What the bindings for C, Node.js and WebAssembly share: limits, errors and small calls.

use std::io::{Cursor, Read, Seek};
use std::time::Duration;

use zkpnet_circom::{Artifact, Curve, CurveMismatch, Witness, Zkey, reduce_inputs};
use zkpnet_export::snarkjs;
use zkpnet_groth16_core::{TestKeys, Verifier};
use zkpnet_witness::{GeneratorError, Limits};

use crate::circuit::ProveError;
use crate::description::WitnessError;
use crate::environment::ALLOW_TEST_KEY;
use crate::files::LoadError;
use crate::verify::{VerifyError, plain};
use crate::witness::GENERATOR_LIMITS;

/// The generator is the caller's own, so its circuit may have any size. An endless loop must still
/// give up its permit.
pub const LIMITS: Limits = Limits {
    module: 1 << 30,
    time: Duration::from_secs(600),
    memory: usize::MAX,
    wires: 1 << 28,
    ..GENERATOR_LIMITS
};

pub const fn test_keys(are_allowed: bool) -> TestKeys {
    if are_allowed { TestKeys::Allow } else { TestKeys::Refuse }
}

/// Reduces inputs in JSON as snarkjs does, if there is a field. Returns the names of those changed.
pub fn reduce(inputs: &mut Vec<u8>, field: Option<Curve>) -> Vec<String> {
    field.into_iter().flat_map(|curve| reduce_inputs(inputs, curve)).collect()
}

/// Compares a witness with the curve and the number of wires of a key.
pub fn check_witness(witness: &Witness, curve: Curve, wires: u32) -> Result<(), Error> {
    // The curve comes first, because the number of wires can depend on it.
    CurveMismatch::check((Artifact::Witness, witness.curve()), (Artifact::Key, curve))
        .map_err(WitnessError::from)?;
    let given = witness.values().len();
    let expected = wires as usize;
    if given != expected {
        return Err(Error::WitnessLength { given, expected });
    }
    Ok(())
}

/// The content of the `.wtns` file.
pub fn witness_file(witness: &Witness) -> Result<Vec<u8>, Error> {
    let mut file = Vec::new();
    file.try_reserve_exact(size_of_val(witness.values()) + 128).map_err(Error::other)?;
    witness.write(Cursor::new(&mut file)).map_err(Error::other)?;
    Ok(file)
}

pub fn verification_key_json(
    mut key: Zkey<impl Read + Seek>,
    test_keys: TestKeys,
) -> Result<String, Error> {
    let verifier = Verifier::from_zkey_with(&mut key, test_keys);
    let verifier = verifier.map_err(|error| LoadError::from_key(&error))?;
    Ok(snarkjs::verification_key_json(verifier.points()))
}

/// The arguments of a verifier contract, from the contents of `proof.json` and `public.json`.
pub fn calldata(proof: &str, public: &str) -> Result<String, Error> {
    let proof = snarkjs::read_proof(proof.as_bytes()).map_err(VerifyError::Json)?;
    let signals =
        snarkjs::read_public_in_any_base(plain(public), proof.curve).map_err(VerifyError::Json)?;
    Ok(snarkjs::solidity_calldata(&proof, &signals))
}

/// The `code` of an error in JavaScript.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Code(pub &'static str);

impl Code {
    pub const INVALID_ARGUMENT: Self = Self("ZKPNET_INVALID_ARGUMENT");
    pub const INVALID_INPUT: Self = Self("ZKPNET_INVALID_INPUT");
    pub const ASSERT_FAILED: Self = Self("ZKPNET_ASSERT_FAILED");
    pub const INVALID_WITNESS: Self = Self("ZKPNET_INVALID_WITNESS");
    pub const INVALID_FILE: Self = Self("ZKPNET_INVALID_FILE");
    pub const TEST_KEY: Self = Self("ZKPNET_TEST_KEY");
    pub const UNSUPPORTED: Self = Self("ZKPNET_UNSUPPORTED");
    pub const FAILED: Self = Self("ZKPNET_FAILED");

    /// The code of a refused file.
    pub const fn of_file(is_unsupported: bool) -> Self {
        if is_unsupported { Self::UNSUPPORTED } else { Self::INVALID_FILE }
    }
}

/// No message contains an input or another value of the witness.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    #[error("the witness has {given} values, and the key needs {expected}")]
    WitnessLength { given: usize, expected: usize },
    #[error(
        "a buffer is too short: give {proof} bytes for the proof and {public} for the public \
         signals, and set both sizes before each call"
    )]
    ShortBuffer { proof: u64, public: u64 },
    #[error(transparent)]
    Prove(ProveError),
    /// The remedy comes first, because callers in C cut long messages.
    #[error("this key is only for tests, which need {ALLOW_TEST_KEY}=1: {0}")]
    TestKey(String),
    #[error(
        "zkpnet cannot run in this process, whose parent used it before fork(): make the first \
         call after fork(), or start the child with exec()"
    )]
    Forked,
    #[error("{1}")]
    Coded(Code, String),
    #[error("{0}")]
    Other(String),
}

impl Error {
    pub fn other(reason: impl ToString) -> Self {
        Self::Other(reason.to_string())
    }

    pub fn code(&self) -> Code {
        match self {
            Self::Coded(code, _) => *code,
            Self::TestKey(_) => Code::TEST_KEY,
            Self::WitnessLength { .. } => Code::INVALID_WITNESS,
            Self::Prove(error) if error.assertion().is_some() => Code::ASSERT_FAILED,
            Self::Prove(ProveError::Witness(error)) => match error {
                WitnessError::File(error) => Code::of_file(error.is_unsupported()),
                WitnessError::OtherCircuit
                | WitnessError::OtherCurve(_)
                | WitnessError::Unsatisfied(_) => Code::INVALID_WITNESS,
                _ if error.is_of_inputs() => Code::INVALID_INPUT,
                _ => Code::FAILED,
            },
            _ => Code::FAILED,
        }
    }

    /// Users' tests look for snarkjs' words about a failed assertion.
    pub fn in_snarkjs_words(&self) -> String {
        if let Self::Prove(ProveError::Witness(WitnessError::Generator(error))) = self
            && let GeneratorError::Assertion(indices) = error
        {
            if indices.is_empty() {
                return "Assert Failed. The inputs do not satisfy the circuit.".into();
            }
            let indices = indices.iter().map(|index| {
                format!("Error in {} {} line: {}\n", index.kind(), index.template, index.line)
            });
            return format!("Assert Failed. {}", indices.collect::<String>());
        }
        self.to_string()
    }
}

impl From<LoadError> for Error {
    fn from(error: LoadError) -> Self {
        match error {
            _ if error.is_forgeable() => Self::TestKey(error.reason),
            _ if error.is_of_system() => Self::other(error),
            _ => Self::Coded(Code::of_file(error.is_unsupported()), error.to_string()),
        }
    }
}

impl From<VerifyError> for Error {
    fn from(error: VerifyError) -> Self {
        if error.is_forgeable() {
            Self::TestKey(error.to_string())
        } else {
            Self::Coded(Code::INVALID_ARGUMENT, error.to_string())
        }
    }
}

impl From<ProveError> for Error {
    fn from(error: ProveError) -> Self {
        match error {
            // The prover's own message asks for an `.r1cs`, which no binding takes.
            ProveError::FalseProof => Self::Coded(
                Code::INVALID_WITNESS,
                "no valid proof: either the witness does not satisfy the circuit, or the key is \
                 stale or damaged"
                    .into(),
            ),
            other => Self::Prove(other),
        }
    }
}

impl From<WitnessError> for Error {
    fn from(error: WitnessError) -> Self {
        Self::Prove(error.into())
    }
}
