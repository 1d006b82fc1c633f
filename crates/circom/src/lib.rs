//! Reads and writes the files of circom and snarkjs.
//!
//! Such a file comes from a stranger. Every length in it is checked against the size of the file
//! before any memory is allocated, and every scalar against the field's modulus.

#![warn(missing_docs)]

mod curve;
mod inputs;
mod points;
mod ptau;
mod r1cs;
mod sections;
mod symbols;
mod witness;
mod zkey;

pub use self::curve::{Curve, UnknownCurve};
pub use self::inputs::{InputError, Inputs};
pub use self::points::{Coordinate, G1Point, G2Point, KeyPoints, ProofPoints};
pub use self::ptau::{Powers, PowersContribution, Ptau};
pub use self::r1cs::{Matrix, R1cs, Term};
pub use self::sections::{AnyFile, FormatError, Section, Sections, Writer};
pub use self::symbols::{Schema, Signal, Symbols};
pub use self::witness::Witness;
pub use self::zkey::{Beacon, ContributionRecord, Part, SetupRecord, Zkey, ZkeyHeader, ZkeyWriter};
