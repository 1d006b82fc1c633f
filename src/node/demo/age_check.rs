//! The first half of `zkpnet demo`: adds a circuit of circom from its `.wasm` and `.zkey`, as a
//! user does, proves it, and checks the proof.

use super::{prove, text};
use anyhow::{Context as _, ensure};
use serde_json::{Value, json};
use std::io::Cursor;
use std::time::Duration;
use zkpnet_circom::Zkey;
use zkpnet_cli::{Client, add_small_circuit};
use zkpnet_export::snarkjs;
use zkpnet_groth16::circom::{Proof, Verifier};

const NAME: &str = "demo-age-check";
const WASM: &[u8] = include_bytes!("../../../docs/examples/age-check/own.wasm");
const ZKEY: &[u8] = include_bytes!("../../../docs/examples/age-check/circuit.zkey");
/// The circuit's public signals, in the order of the proof.
const SIGNALS: [&str; 3] = ["commitment", "today", "years"];

pub(super) fn tell(client: &Client) -> anyhow::Result<()> {
    println!("2. Adding a circom circuit on BLS12-381 from two files, a .wasm and a .zkey ...");
    add_small_circuit(client, NAME, WASM, ZKEY)?;
    println!("   Added as {NAME}. Its key is for tests only: anyone can forge proofs with it.\n");

    println!("3. Proving that I am at least 18 years old, without revealing my date of birth ...");
    let inputs = json!({
        "birth": [2004, 2, 29], "salt": "314159265358979323846264338327950288419",
        "today": 20_261_217, "years": 18,
    });
    let path = format!("/api/v1/circuits/{NAME}/prove");
    let task = prove(client, &path, &json!({"inputs": inputs}))?;
    let path = format!("/api/v1/tasks/{}/proof?format=snarkjs", text(&task, "task_id")?);
    let files = client.get(&path, Duration::ZERO)?;
    let file = |name: &str| files.get(name).with_context(|| format!("the response has no {name}"));
    let proof = file("proof")?;
    let public = file("public_signals")?;
    for (name, value) in SIGNALS.iter().zip(public.as_array().into_iter().flatten()) {
        println!("   {name:10}  {}", value.as_str().unwrap_or_default());
    }
    ensure!(is_valid(proof, public)?, "the proof does not verify");
    println!("   Valid: checked here, in the form of snarkjs, against the key in the .zkey.");
    Ok(())
}

fn is_valid(proof: &Value, public: &Value) -> anyhow::Result<bool> {
    let verifier = Verifier::from_zkey(&mut Zkey::open(Cursor::new(ZKEY))?)?;
    let proof = Proof::from_points(&snarkjs::read_proof(proof.to_string().as_bytes())?)?;
    let signals = snarkjs::read_public(public.to_string().as_bytes(), verifier.curve())?;
    Ok(verifier.verify(&proof, &signals)?)
}
