//! Reads and writes the files of circom and snarkjs.
//!
//! To make proofs, use the crate `zkpnet-prover`. To work with the files themselves, start with
//! [`Zkey`], [`R1cs`], [`Witness`], [`Symbols`] or [`Ptau`].
//!
//! A file comes from a stranger. Every length in it is checked against the size of the file
//! before any memory is allocated, and every scalar against the field's modulus.

#![warn(clippy::exhaustive_enums, clippy::exhaustive_structs)]
#![warn(missing_docs)]

mod arkworks;
mod arkworks_head;
mod bn254_parts;
mod canonical;
mod contribution;
mod curve;
mod curve_mismatch;
mod foreign;
mod inner_buses;
mod inputs;
mod json;
mod layout;
mod numbers;
mod points;
mod prepared;
mod ptau;
mod ptau_record;
mod r1cs;
mod r1cs_counts;
mod reduction;
mod sections;
mod shared_file;
mod summary;
mod symbols;
mod table;
mod value;
mod witness;
mod zkey;

pub use self::arkworks::{ArkworksKey, ArkworksTerm};
pub use self::bn254_parts::{Bn254Part, Bn254Parts};
pub use self::canonical::canonical_inputs;
pub use self::contribution::Beacon;
pub use self::curve::{Curve, UnknownCurve};
pub use self::curve_mismatch::{Artifact, CurveMismatch};
pub use self::foreign::foreign_kind;
pub use self::inputs::{InputError, Inputs};
pub use self::json::name_hash;
pub use self::layout::InputLayout;
pub use self::points::{Coordinate, G1Point, G2Point, KeyPoints, ProofPoints};
pub use self::prepared::{Preparation, PreparedPart};
pub use self::ptau::{POWER_MAX, Powers, PowersList, Ptau, PtauWriter};
pub use self::ptau_record::PowersContribution;
pub use self::r1cs::{Matrix, R1cs, R1csFile, R1csHeader, Term};
pub use self::r1cs_counts::R1csCounts;
pub use self::reduction::reduce_inputs;
pub use self::sections::{AnyFile, FormatError, Section, Sections, Writer};
pub use self::shared_file::SharedFile;
pub use self::symbols::{Schema, Shape, Signal, Symbols};
pub use self::table::{InputSlot, InputTable};
pub use self::value::parse_json;
pub use self::witness::Witness;
pub use self::zkey::{ContributionRecord, Part, SetupRecord, Zkey, ZkeyHeader, ZkeyWriter};
