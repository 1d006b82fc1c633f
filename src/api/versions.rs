//! The history of a circuit, and going back in it.

use zkpnet_macros::{api_object, api_request, api_response};

/// The recent versions of a circuit.
#[api_response(as = CircuitHistoryAnswer)]
pub struct CircuitHistoryResponse {
    /// The circuit's name.
    pub circuit: String,
    /// At most 10, from the current one to the oldest. A version has one entry for each of its
    /// keys.
    pub versions: Vec<VersionDocument>,
}

/// A version of a circuit, with one key.
#[api_object(as = CircuitVersion)]
pub struct VersionDocument {
    /// The circuit's `version`.
    #[schema(example = "3fa1c05b6d7e8f90")]
    pub version: String,
    /// When it last became the current one. Absent if that is not recorded.
    #[schema(format = DateTime)]
    pub since: Option<String>,
    /// The digest of the verifying key. Absent while the key is being made.
    pub verifying_key: Option<String>,
    /// `bls12-381` or `bn254`. Absent if the version is not kept.
    pub curve: Option<String>,
    /// How the key was made.
    pub key_origin: Option<String>,
    /// `current`, or `kept` if the circuit can go back to it. Otherwise its key is `withdrawn` or
    /// `refused`, or its files are `deleted` or `lost`.
    #[schema(example = "kept")]
    pub state: String,
    /// Why the circuit cannot go back to it, for people.
    pub reason: Option<String>,
    /// True for the entry that the current one followed when it was added, and otherwise absent.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub previous: bool,
    /// True if going back needs `dev_key`, and otherwise absent.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub needs_dev_key: bool,
}

/// The version to go back to.
#[api_request]
#[serde(deny_unknown_fields)]
pub struct RollbackRequest {
    /// A `version` from the circuit's history. If the circuit has it already, nothing changes.
    #[schema(example = "3fa1c05b6d7e8f90")]
    pub to: String,
    /// The `version` to undo. It ensures that a late request does not undo a newer one.
    pub from: Option<String>,
    /// Whether the circuit may get a key of the origin `dev` back. `zkpnet dev` needs this only to
    /// replace a better key.
    pub dev_key: Option<bool>,
}
