//! Decodes the options of any submission, and the body of a Merkle submission in either form.
//!
//! This module checks the format only: types, hex digits, counts, ranges. Whether a path leads to
//! its root needs hashing. The task service checks that on its bounded pool.

use crate::problem::FieldError;
use crate::request::{Fields, FromFields as _, Json, bytes32_array, in_range, member_path};
use std::collections::BTreeMap;
use utoipa::ToSchema;
use zkpnet_actors::coordinator::tasks::Statement;
use zkpnet_api::CommonOptions;
use zkpnet_ledger::{Digest, Labels, Policy, Priority, TaskOptions};
use zkpnet_macros::api_request;
use zkpnet_proof::{Bytes32, catalog};

/// The most leaves in one submission. With 66 characters each they fit the default body limit. For
/// larger trees the client sends a path.
pub(crate) const LEAVES_MAX: usize = 100_000;
/// The longest deadline, in seconds: one year.
const DEADLINE_SECONDS_MAX: u64 = 31_536_000;
const SUMMARY_LENGTH_MAX: usize = 200;

/// Proves knowledge of one leaf of a tree. The service builds the tree from all `leaves`.
#[api_request]
#[serde(deny_unknown_fields)]
pub(crate) struct MerkleLeavesRequest {
    /// All leaves of the tree, in order. Each is a big-endian number of at most 32 bytes: `0x` and
    /// 1 to 64 hex digits. Every 32-byte value is a valid leaf, even above the field's modulus.
    #[schema(
        value_type = Vec<String>, min_items = 1, max_items = 100_000,
        pattern = "^0x[0-9a-fA-F]{1,64}$",
        example = json!([
            "0x1234567890abcdef1234567890abcdef1234567890abcdef1234567890abcdef",
            "0xfedcba0987654321fedcba0987654321fedcba0987654321fedcba0987654321",
        ])
    )]
    #[decode(decode_leaves)]
    leaves: Vec<Bytes32>,
    /// The index of the leaf to prove, from 0.
    #[schema(minimum = 0)]
    leaf_index: u64,
    #[serde(flatten)]
    _common: CommonOptions,
}

/// Proves knowledge of one leaf of a tree that the client has built. The tree may have any size.
#[api_request]
#[serde(deny_unknown_fields)]
pub(crate) struct MerklePathRequest {
    /// The leaf: `0x` and 1 to 64 hex digits.
    #[schema(value_type = String, pattern = "^0x[0-9a-fA-F]{1,64}$", example = "0x1234")]
    leaf: Bytes32,
    /// The leaf's index, from 0. Bit i is set if the node at height i is a right child.
    #[schema(minimum = 0)]
    leaf_index: u64,
    /// The siblings on the path, from the leaf's sibling up to the one below the root. Each is a
    /// field element.
    #[schema(value_type = Vec<String>, max_items = 32, pattern = "^0x[0-9a-fA-F]{1,64}$")]
    #[decode(decode_path)]
    path: Vec<Bytes32>,
    /// The root of the tree. The request is refused if the path leads to another root.
    #[schema(value_type = String, pattern = "^0x[0-9a-fA-F]{1,64}$")]
    root: Bytes32,
    #[serde(flatten)]
    _common: CommonOptions,
}

/// A Merkle submission, in either form.
#[derive(ToSchema)]
#[serde(untagged)]
pub(crate) enum MerkleRequest {
    /// All leaves of the tree.
    Leaves(MerkleLeavesRequest),
    /// One leaf and its path.
    Path(MerklePathRequest),
}

impl MerkleRequest {
    fn from_fields(fields: &mut Fields) -> Result<Self, FieldError> {
        match ["leaf", "path", "root"].into_iter().find(|name| fields.has(name)) {
            Some(other) if fields.has("leaves") => {
                let reason = "does not go with `leaves`: send either leaves and leaf_index, or \
                              leaf, leaf_index, path and root";
                Err(FieldError::new(other, reason))
            }
            Some(_) => MerklePathRequest::from_fields(fields).map(Self::Path),
            None => MerkleLeavesRequest::from_fields(fields).map(Self::Leaves),
        }
    }
}

pub(crate) fn decode_merkle(body: Json) -> Result<(Statement, TaskOptions), FieldError> {
    let known = [MerkleLeavesRequest::names(), MerklePathRequest::names()].concat();
    let mut fields = Fields::from_body(body, &[&known])?;
    // The options are taken first, because an unsupported `hash` explains a malformed tree.
    let options = CommonOptions::from_fields(&mut fields)?.validate()?;
    match MerkleRequest::from_fields(&mut fields)? {
        MerkleRequest::Leaves(MerkleLeavesRequest { leaves, leaf_index, .. }) => {
            check_index(&leaves, leaf_index)?;
            Ok((Statement::MerkleLeaves { leaves, leaf_index }, options))
        }
        MerkleRequest::Path(MerklePathRequest { leaf, leaf_index, path, root, .. }) => {
            let length = path.len();
            if leaf_index.unbounded_shr(length as u32) != 0 {
                let reason = format!(
                    "must be below 2^{length}: a path of {length} siblings leads to a tree of that \
                     many leaves"
                );
                return Err(FieldError::new("leaf_index", reason));
            }
            Ok((Statement::MerklePath { leaf, leaf_index, path, root }, options))
        }
    }
}

pub(crate) fn decode_leaves(field: &str, json: Json) -> Result<Vec<Bytes32>, FieldError> {
    let leaves = bytes32_array(field, json, LEAVES_MAX)?;
    if leaves.is_empty() {
        return Err(FieldError::new(field, "must not be empty"));
    }
    Ok(leaves)
}

pub(crate) fn check_index(leaves: &[Bytes32], leaf_index: u64) -> Result<(), FieldError> {
    if leaf_index >= leaves.len() as u64 {
        let reason = format!("must be below the number of leaves, {}", leaves.len());
        return Err(FieldError::new("leaf_index", reason));
    }
    Ok(())
}

fn decode_path(field: &str, json: Json) -> Result<Vec<Bytes32>, FieldError> {
    let deepest = catalog::all().iter().map(|circuit| circuit.depth as usize).max();
    bytes32_array(field, json, deepest.unwrap_or(0))
}

/// Checks the values of a request whose types are right.
pub(crate) trait Validate {
    type Valid;

    fn validate(self) -> Result<Self::Valid, FieldError>;
}

impl Validate for CommonOptions {
    type Valid = TaskOptions;

    fn validate(self) -> Result<TaskOptions, FieldError> {
        let priority = match self.priority.as_ref().map(|name| name.0.as_str()) {
            Some("low") => Priority::Low,
            Some("normal") | None => Priority::Normal,
            Some("high") => Priority::High,
            _ => return Err(FieldError::new("priority", "must be low, normal or high")),
        };
        let seconds = in_range("deadline_seconds", self.deadline_seconds, 1, DEADLINE_SECONDS_MAX)?;
        let deadline_ms = seconds.map(|seconds| seconds * 1000);
        let limit = u64::from(Policy::MAX_ATTEMPTS_LIMIT);
        let max_attempts = in_range("max_attempts", self.max_attempts, 1, limit)?.map(|n| n as u32);
        let summary = self.summary.map(check_summary).transpose()?;
        let labels = decode_labels(self.meta)?;
        check_hash(self.hash.as_deref())?;
        Ok(TaskOptions {
            priority,
            deadline_ms,
            max_attempts,
            summary,
            labels,
            pinned_key: self.verifying_key.as_deref().map(pinned_key).transpose()?,
            ..TaskOptions::default()
        })
    }
}

pub(crate) fn pinned_key(text: &str) -> Result<Digest, FieldError> {
    let reason = "must be the 64 lower-case hex digits of a circuit's `verifying_key`";
    text.parse().map_err(|_| FieldError::new("verifying_key", reason))
}

pub(crate) fn decode_labels(meta: Option<BTreeMap<String, String>>) -> Result<Labels, FieldError> {
    let mut labels = Labels::default();
    for (name, value) in meta.iter().flatten() {
        let refuse = |reason| FieldError::new(member_path("meta", name), reason);
        labels.insert(name, value).map_err(refuse)?;
    }
    Ok(labels)
}

fn check_hash(hash: Option<&str>) -> Result<(), FieldError> {
    match hash {
        None | Some("poseidon") => Ok(()),
        Some("sha256") => Err(FieldError::unsupported(
            "hash",
            "sha256 trees are not supported by this version; use poseidon",
        )),
        _ => Err(FieldError::new("hash", "must be poseidon")),
    }
}

fn check_summary(summary: String) -> Result<Box<str>, FieldError> {
    let length = summary.chars().count();
    if length > SUMMARY_LENGTH_MAX {
        let reason = format!("must have at most {SUMMARY_LENGTH_MAX} characters, got {length}");
        return Err(FieldError::new("summary", reason));
    }
    if summary.chars().any(char::is_control) {
        return Err(FieldError::new("summary", "must not hold control characters"));
    }
    Ok(summary.into())
}

#[cfg(test)]
mod tests;
