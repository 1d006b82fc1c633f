//! The second half of `zkpnet demo`: proves a built-in circuit, and checks the proof with another
//! implementation of its curve.

use super::{prove, text};
use anyhow::{Context as _, anyhow, ensure};
use serde_json::json;
use std::time::{Duration, Instant};
use zkpnet_cli::Client;
use zkpnet_proof::{Bytes32, ProofBytes, VerifyingKey, verify_independently};

/// The second leaf is above the scalar field's modulus. This
/// is allowed, because a leaf is hashed in two halves.
const LEAVES: [&str; 2] = [
    "0x1234567890abcdef1234567890abcdef1234567890abcdef1234567890abcdef",
    "0xfedcba0987654321fedcba0987654321fedcba0987654321fedcba0987654321",
];
/// How long the circuit's keys may take.
const KEY_LIMIT: Duration = Duration::from_secs(90);

pub(super) fn tell(client: &Client) -> anyhow::Result<()> {
    println!("\n4. Proving with a built-in circuit on BLS12-381 that I know a leaf of a tree ...");
    let verifying_key = verifying_key(client, "merkle-poseidon-4")?;
    let task = prove(client, "/api/v1/tasks/merkle", &json!({"leaves": LEAVES, "leaf_index": 0}))?;
    let proof: ProofBytes = text(&task, "proof")?.parse().context("the response's proof")?;
    let root: Bytes32 = text(&task, "merkle_root")?.parse().context("the response's root")?;
    println!("   root  {root}");
    let holds = |root| verify_independently(&verifying_key, &proof, &[root]);
    ensure!(holds(root)?, "the proof does not verify");
    let mut other = *root.as_bytes();
    other[31] ^= 1;
    ensure!(!holds(Bytes32::new(other))?, "a false statement verified");
    println!("   Valid: checked here with another implementation of the curve.");
    println!("   With one bit of the root changed, the proof does not verify.");
    Ok(())
}

/// Waits until the circuit has a verifying key, and returns it.
fn verifying_key(client: &Client, circuit: &str) -> anyhow::Result<VerifyingKey> {
    let deadline = Instant::now() + KEY_LIMIT;
    let path = format!("/api/v1/circuits/{circuit}/verifying-key");
    loop {
        match client.get(&path, Duration::ZERO) {
            Ok(response) => {
                return Ok(VerifyingKey::from_bellman(&hex::decode(text(
                    &response,
                    "verifying_key",
                )?)?)?);
            }
            Err(error) if Instant::now() > deadline => return Err(anyhow!("GET {path}: {error}")),
            Err(_) => std::thread::sleep(Duration::from_millis(50)),
        }
    }
}
