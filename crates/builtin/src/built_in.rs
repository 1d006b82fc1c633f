//! Built-in circuits: [`membership`] and [`range`](super::range).
//!
//! The service treats them like circuits of circom that a user added: they have constraints, names
//! of signals and a witness generator, each in a file. So their keys can come from a ceremony, and
//! their proofs go to other programs, without further code. Only the witness generator differs: its
//! file names the circuit, and the code is here.
//!
//! The circuits of the catalogue can be exported in this form as well. With a key of a ceremony,
//! they can be added again under another name.

use std::collections::BTreeMap;
use std::io::Cursor;

use bellman::{Circuit, ConstraintSystem, SynthesisError};
use blstrs::Scalar;
use ff::PrimeField;
use serde_json::value::RawValue;
use thiserror::Error;
use zeroize::Zeroizing;
use zkpnet_circom::{Curve, InputError, Inputs, R1cs, Schema, Signal, Witness};

use super::MerkleWitness;
use super::catalog::{self, CircuitSpec};
use super::constraints::Recorded;
use super::membership::{self, Membership};
use super::merkle_poseidon::MerklePoseidon;
use super::range::Range;
use crate::merkle::verify_path;
use crate::{Bytes32, MerkleError, MerkleTree};
use zkpnet_groth16::bls12_381::values_of;

/// The beginning of a witness generator's file. The circuit's name follows.
const MARK: &[u8] = b"built-in circuit of zkpnet: ";

/// A circuit that is part of the service.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BuiltIn {
    Membership,
    Range,
    /// A circuit of the catalogue.
    Merkle(&'static CircuitSpec),
}

/// The files of a circuit, as circom would write them.
pub struct CircuitFiles {
    pub r1cs: Vec<u8>,
    pub sym: Vec<u8>,
    pub generator: Vec<u8>,
}

/// Why a built-in circuit has no witness for some inputs. No message contains a value.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum BuiltInError {
    #[error(transparent)]
    Inputs(#[from] InputError),
    #[error(transparent)]
    Merkle(#[from] MerkleError),
    #[error("`members` must be a list of leaves, written as 0x and 64 hex digits")]
    Members,
    #[error("`members` does not contain the leaf of this secret")]
    NoMember,
    #[error("`path` must be a list of nodes")]
    Path,
    #[error("the list has more than 2^{} members", membership::DEPTH)]
    TooManyMembers,
    #[error("`depth` is greater than the number of values in `path`")]
    Depth,
    #[error("`leaf_halves` must be two numbers below 2^128, the higher half first")]
    LeafHalves,
    #[error("`{0}` must be below 2^64")]
    TooLarge(&'static str),
    #[error("`value` is not between `min` and `max`")]
    OutOfRange,
    #[error("`{0}` is below 2^128, so anyone could guess it; draw one with `openssl rand -hex 31`")]
    Guessable(&'static str),
    #[error("a `path` needs the list's `root`")]
    NoRoot,
    #[error("`secret`, `index` and `path` do not lead to `root`")]
    OtherRoot,
    #[error("the inputs do not fit the circuit")]
    OtherCircuit,
}

impl BuiltInError {
    /// The input that is wrong, if it is a single one.
    pub fn input(&self) -> Option<&str> {
        match self {
            Self::Inputs(error) => error.input(),
            Self::TooLarge(name) | Self::Guessable(name) => Some(name),
            Self::NoRoot => Some("root"),
            _ => None,
        }
    }
}

impl BuiltIn {
    /// The circuits that every service has under their names.
    pub const ALL: [Self; 2] = [Self::Membership, Self::Range];

    pub const fn name(self) -> &'static str {
        match self {
            Self::Membership => "membership",
            Self::Range => "range",
            Self::Merkle(circuit) => circuit.name,
        }
    }

    /// One sentence for users.
    pub const fn description(self) -> &'static str {
        match self {
            Self::Membership => {
                "A message from some member of a public list, with a nullifier against repetition"
            }
            Self::Range => "A committed number that lies between two public limits",
            Self::Merkle(circuit) => circuit.description,
        }
    }

    pub fn find(name: &str) -> Option<Self> {
        let other = Self::ALL.into_iter().find(|circuit| circuit.name() == name);
        other.or_else(|| catalog::find(name).map(Self::Merkle))
    }

    /// As [`Self::find`], for a name that may have the default tag.
    pub fn find_tagged(name: &str) -> Option<Self> {
        Self::find(name.trim_end_matches(":latest"))
    }

    /// The circuit that a witness generator names, if it is not a WebAssembly module.
    pub fn from_generator(file: &[u8]) -> Option<Self> {
        Self::find(str::from_utf8(file.strip_prefix(MARK)?).ok()?)
    }

    pub fn r1cs(self) -> Option<R1cs> {
        R1cs::read(Cursor::new(self.files().r1cs)).ok()
    }

    /// The signals in the order of the proof: outputs, public inputs, and private inputs.
    fn schema(self) -> Schema {
        let signal = |name: &str, length: usize, public| {
            let dimensions = if length == 1 { Vec::new() } else { vec![length as u32] };
            Signal { name: name.to_owned(), dimensions, public }
        };
        let public = |name| signal(name, 1, true);
        let private = |name| signal(name, 1, false);
        match self {
            Self::Membership => Schema {
                outputs: ["root", "nullifier"].map(public).into(),
                inputs: vec![
                    public("scope"),
                    public("message"),
                    private("secret"),
                    private("index"),
                    private("depth"),
                    signal("path", membership::DEPTH, false),
                ],
            },
            Self::Range => Schema {
                outputs: vec![public("commitment")],
                inputs: vec![
                    public("min"),
                    public("max"),
                    public("message"),
                    private("value"),
                    private("blinding"),
                ],
            },
            Self::Merkle(circuit) => Schema {
                outputs: vec![public("root")],
                inputs: vec![
                    signal("leaf_halves", 2, false),
                    private("index"),
                    private("depth"),
                    signal("path", circuit.depth as usize, false),
                ],
            },
        }
    }

    /// The circuit's files. They are the same in every process of this version.
    pub fn files(self) -> CircuitFiles {
        let Recorded { mut r1cs, names } = Recorded::of(Blank(self));
        let Schema { outputs, inputs } = self.schema();
        let private =
            inputs.iter().filter(|signal| !signal.public).map(Signal::size).sum::<usize>();
        r1cs.public_outputs = outputs.len() as u32;
        r1cs.public_inputs -= r1cs.public_outputs;
        r1cs.private_inputs = private as u32;
        let signals = outputs.iter().chain(&inputs).flat_map(Signal::names);
        let generator = [MARK, self.name().as_bytes()].concat();
        CircuitFiles { sym: symbols(signals, &names), r1cs: written(&r1cs), generator }
    }

    /// Computes the witness.
    ///
    /// # Errors
    /// Says what is wrong with the inputs.
    pub fn witness(self, json: &str) -> Result<Witness, BuiltInError> {
        let inputs = Inputs::parse(json, &self.schema(), Curve::Bls12_381)?;
        let mut values = inputs.signals().map(|(_, values)| values);
        let mut next = || values.next().unwrap_or_default();
        let values = match self {
            Self::Membership => {
                let [scope, message, secret] = [next(), next(), next()].map(scalar);
                let (index, path) = position([next(), next(), next()])?;
                values_of(Membership::with_witness([scope, message, secret], index, path)?)
            }
            Self::Range => {
                let min = small("min", next())?;
                let max = small("max", next())?;
                let message = scalar(next());
                let value = small("value", next())?;
                if !(min..=max).contains(&value) {
                    return Err(BuiltInError::OutOfRange);
                }
                values_of(Range::with_witness([min, max, value], scalar(next()), message))
            }
            Self::Merkle(circuit) => {
                let leaf = leaf(next())?;
                let (index, path) = position([next(), next(), next()])?;
                let witness = MerkleWitness { leaf, index, path };
                values_of(MerklePoseidon::with_witness(circuit.depth as usize, &witness)?)
            }
        };
        let values = values.map_err(|_| BuiltInError::OtherCircuit)?;
        let values = values.iter().map(Scalar::to_repr).collect();
        Witness::new(Curve::Bls12_381, values).map_err(|_| BuiltInError::OtherCircuit)
    }

    /// Writes inputs of `membership` in the circuit's own form. Clients may send all `members`, or
    /// the `root` and the member's `path`. Returns `None` if nothing is to be changed.
    ///
    /// Only new tasks pass here, so this also refuses secrets that are easy to guess. A task that
    /// was accepted earlier still gets its proof.
    ///
    /// # Errors
    /// Says what is wrong with the inputs.
    pub fn reduced(self, json: &str) -> Result<Option<Zeroizing<String>>, BuiltInError> {
        match self {
            Self::Merkle(_) => Ok(None),
            Self::Range => {
                let inputs = Inputs::parse(json, &self.schema(), Curve::Bls12_381)?;
                unguessable("blinding", values_named(&inputs, "blinding")).map(|_| None)
            }
            Self::Membership => {
                let mut given: BTreeMap<&str, &RawValue> =
                    serde_json::from_str(json).unwrap_or_default();
                let root = given.remove("root");
                let needs_root = given.contains_key("path");
                let own = match given.contains_key("depth") {
                    true => Zeroizing::new(
                        serde_json::to_string(&given).map_err(|_| BuiltInError::Path)?,
                    ),
                    false => self.with_depth(given)?,
                };
                self.check_member(&own, root, needs_root).map(|()| Some(own))
            }
        }
    }

    /// Any path gives a valid proof, so only the root shows a wrong one.
    fn check_member(
        self,
        json: &str,
        root: Option<&RawValue>,
        needs_root: bool,
    ) -> Result<(), BuiltInError> {
        let inputs = Inputs::parse(json, &self.schema(), Curve::Bls12_381)?;
        let secret = unguessable("secret", values_named(&inputs, "secret"))?;
        if root.is_none() && !needs_root {
            return Ok(());
        }
        let root = format!(r#"{{"root": {}}}"#, root.ok_or(BuiltInError::NoRoot)?);
        let only_root = Schema { outputs: Vec::new(), inputs: self.schema().outputs[..1].into() };
        let root = Inputs::parse(&root, &only_root, Curve::Bls12_381)?;
        let root = Bytes32::from_scalar(&scalar(values_named(&root, "root")));
        let (index, path) =
            position(["index", "depth", "path"].map(|name| values_named(&inputs, name)))?;
        let leaf = Bytes32::from_scalar(&membership::commitment(secret));
        verify_path(&leaf, index, &path, &root)?.ok_or(BuiltInError::OtherRoot)
    }

    /// Gives the path its full length, and finds it first if all members are given.
    fn with_depth(
        self,
        given: BTreeMap<&str, &RawValue>,
    ) -> Result<Zeroizing<String>, BuiltInError> {
        // The map borrows values of this function too.
        let mut given = given;
        let (index, mut path) = if let Some(path) = given.remove("path") {
            let path: Vec<&RawValue> =
                serde_json::from_str(path.get()).map_err(|_| BuiltInError::Path)?;
            (None, path.iter().map(|sibling| sibling.get().to_owned()).collect::<Vec<_>>())
        } else {
            let (index, path) = self.found_among_members(&mut given)?;
            (Some(index), path.iter().map(|sibling| format!("\"{sibling}\"")).collect())
        };
        let depth = path.len();
        if depth > membership::DEPTH {
            return Err(BuiltInError::TooManyMembers);
        }
        path.resize(membership::DEPTH, "0".to_owned());
        let raw = |text: String| RawValue::from_string(text).map_err(|_| BuiltInError::Path);
        let path = raw(format!("[{}]", path.join(",")))?;
        let depth = raw(depth.to_string())?;
        let index = index.map(|index| raw(index.to_string())).transpose()?;
        given.extend([("path", &*path), ("depth", &*depth)]);
        given.extend(index.as_deref().map(|index| ("index", index)));
        let reduced = serde_json::to_string(&given).map_err(|_| BuiltInError::Path)?;
        Ok(Zeroizing::new(reduced))
    }

    /// Finds the leaf of `secret` in the list `members`, and removes the list. Returns the leaf's
    /// index and path.
    fn found_among_members(
        self,
        given: &mut BTreeMap<&str, &RawValue>,
    ) -> Result<(u64, Vec<Bytes32>), BuiltInError> {
        let members = given.remove("members");
        let mut schema = self.schema();
        schema.inputs.truncate(3);
        if members.is_none() {
            // The error must name it.
            let name = "members".to_owned();
            let dimensions = vec![1];
            schema.inputs.push(Signal { name, dimensions, public: false });
        }
        let others = serde_json::to_string(&given).map_err(|_| BuiltInError::Members)?;
        let inputs = Inputs::parse(&Zeroizing::new(others), &schema, Curve::Bls12_381)?;
        let members = members.and_then(|list| serde_json::from_str(list.get()).ok());
        let members: Vec<Bytes32> = members.ok_or(BuiltInError::Members)?;
        let secret = inputs.signals().nth(2).map_or(Scalar::default(), |(_, value)| scalar(value));
        let own = Bytes32::from_scalar(&membership::commitment(secret));
        let index = members.iter().position(|member| *member == own);
        let index = index.ok_or(BuiltInError::NoMember)? as u64;
        Ok((index, MerkleTree::new(&members)?.path(index)?))
    }
}

/// A circuit without a witness.
struct Blank(BuiltIn);

impl Circuit<Scalar> for Blank {
    fn synthesize<CS: ConstraintSystem<Scalar>>(self, cs: &mut CS) -> Result<(), SynthesisError> {
        match self.0 {
            BuiltIn::Membership => Membership::blank().synthesize(cs),
            BuiltIn::Range => Range::blank().synthesize(cs),
            BuiltIn::Merkle(circuit) => {
                MerklePoseidon::blank(circuit.depth as usize).synthesize(cs)
            }
        }
    }
}

fn written(r1cs: &R1cs) -> Vec<u8> {
    let mut file = Cursor::new(Vec::new());
    // Writing to memory does not fail.
    let written = r1cs.write(&mut file);
    debug_assert!(written.is_ok());
    file.into_inner()
}

/// The lines of a `.sym` file: first the inputs and outputs, and then all other wires. An input
/// that is no wire has the wire -1, as in the files of circom.
fn symbols(signals: impl Iterator<Item = String>, wires: &[String]) -> Vec<u8> {
    let mut text = String::new();
    let mut named = vec![false; wires.len()];
    let mut label = 0;
    let mut add = |wire: Option<usize>, name: &str| {
        label += 1;
        let wire = wire.map_or_else(|| "-1".to_owned(), |index| (index + 1).to_string());
        text.push_str(&format!("{label},{wire},0,main.{name}\n"));
    };
    for signal in signals {
        let wire = wires.iter().position(|name| *name == signal);
        wire.into_iter().for_each(|index| named[index] = true);
        add(wire, &signal);
    }
    let others = wires.iter().enumerate().filter(|(index, _)| !named[*index]);
    others.for_each(|(index, name)| add(Some(index), name));
    text.into_bytes()
}

/// circom has field elements as little-endian numbers.
fn big_endian(value: &[u8; 32]) -> Bytes32 {
    let mut bytes = *value;
    bytes.reverse();
    Bytes32::new(bytes)
}

/// The first of a signal's values, which are all below the modulus.
fn scalar(values: &[[u8; 32]]) -> Scalar {
    let value = values.first().and_then(|value| Option::from(Scalar::from_repr(*value)));
    value.unwrap_or_default()
}

fn values_named<'a>(inputs: &'a Inputs, name: &str) -> &'a [[u8; 32]] {
    inputs.signals().find(|(signal, _)| *signal == name).map_or(&[], |(_, values)| values)
}

fn unguessable(name: &'static str, values: &[[u8; 32]]) -> Result<Scalar, BuiltInError> {
    let value = scalar(values);
    // Inputs can be negative, and -1 is as easy to guess as 1.
    let is_large = [value, -value].iter().all(|value| value.to_repr()[16..] != [0; 16]);
    is_large.then_some(value).ok_or(BuiltInError::Guessable(name))
}

/// The index and the path of a leaf, from the signals `index`, `depth` and `path`.
fn position([index, depth, path]: [&[[u8; 32]]; 3]) -> Result<(u64, Vec<Bytes32>), BuiltInError> {
    let depth = usize::try_from(small("depth", depth)?).unwrap_or(usize::MAX);
    let path = path.get(..depth).ok_or(BuiltInError::Depth)?;
    Ok((small("index", index)?, path.iter().map(big_endian).collect()))
}

fn leaf(halves: &[[u8; 32]]) -> Result<Bytes32, BuiltInError> {
    let mut leaf = [0; 32];
    for (half, bytes) in halves.iter().zip(leaf.as_chunks_mut::<16>().0) {
        let half = big_endian(half);
        let (high, low) = half.as_bytes().split_at(16);
        if high.iter().any(|byte| *byte != 0) {
            return Err(BuiltInError::LeafHalves);
        }
        bytes.copy_from_slice(low);
    }
    Ok(Bytes32::new(leaf))
}

fn small(name: &'static str, values: &[[u8; 32]]) -> Result<u64, BuiltInError> {
    let (low, high) =
        values.first().and_then(|value| value.split_first_chunk()).unwrap_or((&[0; 8], &[]));
    let is_small = high.iter().all(|byte| *byte == 0);
    is_small.then(|| u64::from_le_bytes(*low)).ok_or(BuiltInError::TooLarge(name))
}

#[cfg(test)]
mod tests;
