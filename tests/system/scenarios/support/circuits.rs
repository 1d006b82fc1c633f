//! Users' circuits that the scenarios generate, and how they are added through the API.
//!
//! Each says that its public signal is the square of a secret. Its other wires are unconstrained.
//! They make the witness as large as wanted, while a proof stays cheap.

use super::client::Client;
use serde_json::json;
use sha2::{Digest as _, Sha256};
use std::io::Cursor;
use zkpnet_circom::{Curve, Matrix, R1cs, Term, Witness};
use zkpnet_test_support::graphs::{Graph, MUL};

/// Files are uploaded in pieces of this size.
const CHUNK_BYTES: usize = 16 << 10;

#[derive(Clone, Copy, Debug)]
pub(crate) struct Circuit<'a> {
    pub(crate) name: &'a str,
    /// A witness has 32 bytes for each.
    pub(crate) wires: u32,
}

/// Its witnesses are stored in the log.
pub(crate) const SMALL: Circuit<'static> = Circuit { name: "small", wires: 3 };
/// Its witnesses have more than 64 KiB, so they are stored as blobs.
pub(crate) const LARGE: Circuit<'static> = Circuit { name: "large", wires: 2_100 };
/// Its witnesses exceed `http.body_limit_bytes` (`configs.rs`), and take two chunks of a blob.
pub(crate) const WIDE: Circuit<'static> = Circuit { name: "wide", wires: 4_200 };
/// Its witnesses are almost as large as the log allows.
pub(crate) const BULKY: Circuit<'static> = Circuit { name: "bulky", wires: 1_500 };
/// It has a witness generator, which blocking calls need.
pub(super) const CALLED: Circuit<'static> = Circuit { name: "called", wires: 4 };
/// The same, with a slow prover (`calls.rs`).
pub(super) const SLOW: Circuit<'static> = Circuit { name: "slow", wires: 5 };

impl Circuit<'_> {
    pub(super) fn r1cs(self) -> Vec<u8> {
        let [mut a, mut b, mut c]: [Matrix; 3] = Default::default();
        let term = |wire| [Term { wire, coefficient: 0 }];
        a.push(term(2));
        b.push(term(2));
        c.push(term(1));
        let r1cs = R1cs {
            curve: Curve::Bls12_381,
            wires: self.wires,
            public_outputs: 1,
            public_inputs: 0,
            private_inputs: 1,
            matrices: [a, b, c],
            coefficients: vec![scalar(1)],
        };
        let mut file = Cursor::new(Vec::new());
        r1cs.write(&mut file).unwrap();
        file.into_inner()
    }

    /// A `.wtns` file whose public signal is [`signal`] of the number.
    pub(crate) fn witness(self, number: u64) -> Vec<u8> {
        let mut values = vec![scalar(1), scalar(signal(number)), scalar(number.into())];
        values.resize(self.wires as usize, [0; 32]);
        let mut file = Cursor::new(Vec::new());
        Witness::new(Curve::Bls12_381, values).unwrap().write(&mut file).unwrap();
        file.into_inner()
    }

    /// A witness graph with the one input `secret`.
    pub(super) fn generator(self) -> Vec<u8> {
        let mut graph = Graph::default();
        graph.inputs = vec![("secret", &[], None)];
        graph.prime = Some(*Curve::Bls12_381.scalar_modulus());
        let [one, secret] = [0, 1].map(|value| graph.input(value));
        graph.wires = vec![one, graph.operation(MUL, &[secret, secret]), secret];
        graph.wires.resize(self.wires as usize, one);
        graph.file(1)
    }

    /// Uploads the constraints and adds the circuit, as far as that is not done. Succeeds once the
    /// service has made a key.
    pub(crate) fn try_add(self, client: &Client) -> Option<()> {
        self.try_add_with(client, None)
    }

    pub(super) fn try_add_with_generator(self, client: &Client) -> Option<()> {
        self.try_add_with(client, Some(&self.generator()))
    }

    fn try_add_with(self, client: &Client, generator: Option<&[u8]>) -> Option<()> {
        let shown = client.get(&format!("/api/v1/circuits/{}", self.name)).ok()?;
        if shown.status == 200 {
            return (shown.body["has_key"] == true).then_some(());
        }
        let r1cs = upload(client, &self.r1cs())?;
        let mut body = json!({"name": self.name, "r1cs": r1cs, "dev_key": true});
        if let Some(generator) = generator {
            body["wasm"] = upload(client, generator)?.into();
        }
        let added = client.post("/api/v1/circuits", &[], &body).ok()?;
        assert!(added.status == 201 || added.status >= 500, "{added:?}");
        None
    }
}

/// The public signal of the task with this number.
pub(crate) fn signal(number: u64) -> u128 {
    u128::from(number).pow(2)
}

fn scalar(value: u128) -> [u8; 32] {
    let mut bytes = [0; 32];
    bytes[..16].copy_from_slice(&value.to_le_bytes());
    bytes
}

/// The name of a file on the hosts' disks.
pub(super) fn digest_of(file: &[u8]) -> String {
    hex::encode(Sha256::digest(file))
}

/// Continues an upload where the leader says. Returns the file's digest once a majority has it.
fn upload(client: &Client, file: &[u8]) -> Option<String> {
    let digest = digest_of(file);
    let mut response = client.get(&format!("/api/v1/uploads/{digest}")).ok()?;
    loop {
        // The last piece is sent even if the leader has the file, so that a majority gets it.
        let first = (response.body["received"].as_u64()? as usize).min(file.len() - 1);
        let chunk = &file[first..file.len().min(first + CHUNK_BYTES)];
        response = client.upload(&digest, (first, file.len()), chunk).ok()?;
        if response.status == 201 {
            return Some(digest);
        }
    }
}
