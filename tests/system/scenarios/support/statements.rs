//! What each submission asks for, and the check that its proof proves that.
//!
//! A submission's number decides its circuit and its public signal, which no other submission has.
//! The proof is verified by an implementation of the curve that shares no arithmetic with the
//! prover.

use super::LIMIT;
use super::circuits::{self, BULKY, CALLED, Circuit, LARGE, SLOW, SMALL, WIDE};
use super::cluster::Cluster;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bls12_381::{Bls12, Scalar};
use ff::PrimeField as _;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use zkpnet_groth16::bls12_381::ReferenceVerifier;
use zkpnet_proof::{Bytes32, MerkleTree, ProofBytes};

/// The faults of a scenario are never the task's own, so it must not run out of attempts.
const ATTEMPTS_MAX: u32 = 16;
/// No cluster gets so many submissions.
const RANGE: u64 = 1 << 40;

/// The circuit of a task, and the form of its input.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    Merkle,
    /// A user's circuit, with an input that fits into the log.
    Small,
    /// A user's circuit, with an input that is stored as a blob.
    Large,
    /// The same, but the input is sent as binary, and streamed to the leader's disk.
    Streamed,
    /// A user's circuit, with an input that fills the log quickly.
    Bulky,
    /// A blocking call.
    Called,
    /// A blocking call whose proof takes a second.
    Slow,
}

/// A submission as it is sent.
pub(super) struct Request {
    pub(super) path: String,
    pub(super) content_type: &'static str,
    pub(super) body: Vec<u8>,
}

impl Kind {
    /// The kinds that every cluster has.
    pub(crate) const ALL: [Self; 4] = [Self::Merkle, Self::Small, Self::Large, Self::Streamed];
    pub(crate) const IN_BLOBS: [Self; 2] = [Self::Large, Self::Streamed];
    /// Each of the others has a range of numbers, which begins at a multiple of [`RANGE`].
    const RARE: [Self; 3] = [Self::Bulky, Self::Called, Self::Slow];

    /// What makes a usual number one of this kind's range.
    pub(super) fn offset(self) -> u64 {
        Self::RARE
            .iter()
            .position(|kind| *kind == self)
            .map_or(0, |position| (position as u64 + 1) * RANGE)
    }

    /// The period is a prime, so that a load which keeps every nth task keeps all kinds.
    pub(crate) const fn of(number: u64) -> Self {
        if number >= RANGE {
            return Self::RARE[(number / RANGE - 1) as usize];
        }
        match number % 7 {
            1 => Self::Merkle,
            2 => Self::Small,
            4 | 6 => Self::Streamed,
            _ => Self::Large,
        }
    }

    pub(super) const fn is_in_log(self) -> bool {
        matches!(self, Self::Merkle | Self::Small)
    }

    /// `None` for the built-in circuit.
    pub(super) const fn circuit(self) -> Option<Circuit<'static>> {
        match self {
            Self::Merkle => None,
            Self::Small => Some(SMALL),
            Self::Large => Some(LARGE),
            Self::Streamed => Some(WIDE),
            Self::Bulky => Some(BULKY),
            Self::Called => Some(CALLED),
            Self::Slow => Some(SLOW),
        }
    }
}

pub(super) fn request(number: u64) -> Request {
    let in_json = |path: String, body: String| Request {
        path,
        content_type: "application/json",
        body: body.into_bytes(),
    };
    let Some(circuit) = Kind::of(number).circuit() else {
        let body = json!({"leaves": leaves(number), "leaf_index": 0, "max_attempts": ATTEMPTS_MAX});
        return in_json("/api/v1/tasks/merkle".to_owned(), body.to_string());
    };
    let path = format!("/api/v1/circuits/{}/prove", circuit.name);
    if Kind::of(number) == Kind::Streamed {
        return Request {
            path: format!("{path}?max_attempts={ATTEMPTS_MAX}"),
            content_type: "application/octet-stream",
            body: circuit.witness(number),
        };
    }
    let witness = STANDARD.encode(circuit.witness(number));
    in_json(path, format!(r#"{{"witness": "{witness}", "max_attempts": {ATTEMPTS_MAX}}}"#))
}

/// The same submission as an item of a batch. It must be one with a witness in JSON.
pub(super) fn batch_item(key: &str, number: u64) -> Value {
    let circuit = Kind::of(number).circuit().unwrap();
    json!({
        "circuit": circuit.name,
        "witness": STANDARD.encode(circuit.witness(number)),
        "max_attempts": ATTEMPTS_MAX,
        "idempotency_key": key,
    })
}

fn leaves(number: u64) -> [String; 2] {
    [format!("0x{number:x}"), "0xfe".to_owned()]
}

/// The verifying keys that have been read so far, with their digests, by circuit.
#[derive(Default)]
pub(crate) struct Statements(BTreeMap<String, (String, ReferenceVerifier<Bls12>)>);

impl Statements {
    /// Checks a completed task whose submission had this number.
    ///
    /// # Errors
    ///
    /// Says how the task differs from what was asked for, or that its proof is false.
    pub(crate) fn check(
        &mut self,
        cluster: &Cluster,
        number: u64,
        task: &Value,
    ) -> Result<(), String> {
        let text = |name: &str| task[name].as_str().ok_or_else(|| format!("there is no {name}"));
        let (circuit, signal) = match Kind::of(number).circuit() {
            Some(circuit) => {
                let signal = circuits::signal(number);
                if task["public_inputs"] != json!({"signal_0": format!("0x{signal:064x}")}) {
                    return Err(format!("the public signal is {signal:#x}"));
                }
                (circuit.name, Scalar::from_u128(signal))
            }
            None => {
                let leaves = leaves(number).map(|leaf| leaf.parse::<Bytes32>().unwrap());
                let root = MerkleTree::new(&leaves).unwrap().root();
                if text("merkle_root")?.parse() != Ok(root) {
                    return Err(format!("the root is {root}"));
                }
                (text("circuit")?, root.to_scalar().unwrap())
            }
        };
        let (digest, key) = self.key(cluster, circuit);
        if digest != text("verifying_key")? {
            return Err("it was proved with another key".to_owned());
        }
        let proof: ProofBytes = text("proof")?.parse().map_err(|error| format!("{error}"))?;
        match key.verify(&proof, &[signal]) {
            Ok(true) => Ok(()),
            Ok(false) => Err("the proof is false".to_owned()),
            Err(error) => Err(error.to_string()),
        }
    }

    fn key(&mut self, cluster: &Cluster, circuit: &str) -> &(String, ReferenceVerifier<Bls12>) {
        self.0.entry(circuit.to_owned()).or_insert_with(|| {
            let client = cluster.client(&cluster.leader(), LIMIT);
            let told =
                client.get(&format!("/api/v1/circuits/{circuit}/verifying-key")).unwrap().body;
            let bytes = hex::decode(told["verifying_key"].as_str().unwrap()).unwrap();
            let digest = zkpnet_proof::VerifyingKey::from_bellman(&bytes).unwrap().digest();
            (digest.to_string(), ReferenceVerifier::from_bytes(&bytes).unwrap())
        })
    }
}
