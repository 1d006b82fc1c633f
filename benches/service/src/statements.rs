//! The statements that a benchmark submits.

use anyhow::Context;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use serde_json::{Value, json};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use zkpnet_proof::{Bytes32, CircuitSpec, MerkleWitness};

/// Takes the submissions for all Merkle circuits.
pub(crate) const MERKLE: &str = "/api/v1/tasks/merkle";
/// Number of paths that are made before the measurement starts. Hashing one takes half a
/// millisecond, which would otherwise count as the service's time.
const PATHS: u64 = 64;

/// Makes submissions that differ from those of all other runs: trees of two leaves, one of which is
/// a number that is never used again.
pub(crate) struct Leaves {
    run: u64,
    next: AtomicU64,
}

impl Leaves {
    pub(crate) fn new() -> Self {
        Self { run: random(), next: AtomicU64::new(0) }
    }

    pub(crate) fn body(&self) -> Bytes {
        let run = self.run;
        let number = self.next.fetch_add(1, Ordering::Relaxed);
        Bytes::from(format!(
            "{{\"leaves\":[\"0x{run:016x}{number:016x}\",\"0x2\"],\"leaf_index\":0}}"
        ))
    }
}

/// Submissions for one circuit. They repeat, but the service makes a new proof for every request.
pub(crate) struct Repeated {
    /// The path in the API that takes them.
    endpoint: String,
    bodies: Vec<Bytes>,
    next: AtomicUsize,
}

impl Repeated {
    pub(crate) fn from_paths(paths: &[MerkleWitness]) -> anyhow::Result<Self> {
        let bodies = paths.iter().map(body).collect::<anyhow::Result<_>>()?;
        Ok(Self { endpoint: MERKLE.to_owned(), bodies, next: AtomicUsize::new(0) })
    }

    /// Takes one file for each submission.
    pub(crate) fn from_files(circuit: &str, files: &[PathBuf]) -> anyhow::Result<Self> {
        let endpoint = format!("/api/v1/circuits/{circuit}/prove");
        let bodies = files.iter().map(|file| body_of(file)).collect::<anyhow::Result<_>>()?;
        Ok(Self { endpoint, bodies, next: AtomicUsize::new(0) })
    }

    fn body(&self) -> Bytes {
        let number = self.next.fetch_add(1, Ordering::Relaxed);
        self.bodies.get(number % self.bodies.len().max(1)).cloned().unwrap_or_default()
    }
}

pub(crate) enum Statements {
    Leaves(Leaves),
    Repeated(Repeated),
}

impl Statements {
    /// The next submission: the path in the API that takes it, and the body.
    pub(crate) fn submission(&self) -> (&str, Bytes) {
        match self {
            Self::Leaves(leaves) => (MERKLE, leaves.body()),
            Self::Repeated(repeated) => (&repeated.endpoint, repeated.body()),
        }
    }
}

/// Makes paths as long as the circuit's depth.
pub(crate) fn paths_of(circuit: &CircuitSpec) -> Vec<MerkleWitness> {
    let run = random();
    (0..PATHS).map(|number| path(run, number, circuit.depth)).collect()
}

/// A path with small siblings. The prover's work does not depend on their size.
fn path(run: u64, number: u64, depth: u32) -> MerkleWitness {
    let mut leaf = [0; 32];
    leaf[..8].copy_from_slice(&run.to_be_bytes());
    leaf[8..16].copy_from_slice(&number.to_be_bytes());
    let sibling = |height: u32| {
        let mut sibling = leaf;
        sibling[0] = 0; // Below the field's modulus.
        sibling[16..20].copy_from_slice(&height.to_be_bytes());
        Bytes32::new(sibling)
    };
    let index = number & ((1 << depth) - 1);
    MerkleWitness { leaf: Bytes32::new(leaf), index, path: (0..depth).map(sibling).collect() }
}

fn body(input: &MerkleWitness) -> anyhow::Result<Bytes> {
    let root = input.root().context("a path of the bench is not one")?;
    let path: Vec<String> = input.path.iter().map(ToString::to_string).collect();
    let body = json!({
        "leaf": input.leaf.to_string(), "leaf_index": input.index, "path": path,
        "root": root.to_string(),
    });
    Ok(Bytes::from(body.to_string()))
}

/// Reads inputs in JSON or a witness.
fn body_of(file: &Path) -> anyhow::Result<Bytes> {
    let content = std::fs::read(file).with_context(|| format!("cannot read {}", file.display()))?;
    if content.starts_with(b"wtns") {
        return Ok(Bytes::from(json!({"witness": STANDARD.encode(content)}).to_string()));
    }
    let what = || format!("{} is neither JSON nor a witness", file.display());
    serde_json::from_slice::<Value>(&content).with_context(what)?;
    // The inputs are sent as they are, because they may have numbers of any size.
    Ok(Bytes::from([&b"{\"inputs\":"[..], &content, b"}"].concat()))
}

/// A random number, different for every run: the low half of a UUID is random.
fn random() -> u64 {
    uuid::Uuid::now_v7().as_u64_pair().1
}

#[cfg(test)]
mod tests {
    use super::*;
    use zkpnet_builtin::catalog;
    use zkpnet_proof::CircuitInput;

    #[test]
    fn every_path_fills_its_circuit() {
        for circuit in catalog::all() {
            let paths = paths_of(circuit);
            assert!(Repeated::from_paths(&paths).is_ok());
            for input in paths.into_iter().map(CircuitInput::MerklePoseidon) {
                assert_eq!(input.check(circuit), Ok(()));
                assert_eq!(input.smallest_circuit().unwrap().name, circuit.name);
            }
        }
    }
}
