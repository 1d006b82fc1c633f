//! The Rust library's caller for `benches/features/callers.py`, which describes the protocol.

use std::path::PathBuf;
use std::{env, fs, io};

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let folder = PathBuf::from(env::args_os().nth(1).ok_or("usage: caller FOLDER")?);
    let circuit =
        zkpnet_prover::Circuit::load(folder.join("circuit.wasm"), folder.join("circuit.zkey"))?;
    let inputs = fs::read(folder.join("input.json"))?;
    println!("loaded");
    for line in io::stdin().lines() {
        line?;
        let proof = circuit.prove(&inputs)?;
        println!(
            "[{},{}]",
            proof.to_json().replace('\n', ""),
            proof.public_json().replace('\n', "")
        );
    }
    Ok(())
}
