//! Checks the trusted setup of a key, and prints the hashes of its contributions:
//! `cargo run --release -p zkpnet-groth16 --example setup -- age.r1cs powers.ptau age.zkey`.

use std::error::Error;
use std::fs::File;
use std::io::BufReader;

use zkpnet_circom::{Ptau, R1cs, Zkey};
use zkpnet_groth16::circom::verify_setup;

fn main() -> Result<(), Box<dyn Error>> {
    let paths: Vec<_> = std::env::args_os().skip(1).collect();
    let [r1cs, ptau, zkey] = &paths[..] else {
        return Err("expected the files of the constraints, the powers of tau and the key".into());
    };
    let r1cs = R1cs::read(BufReader::new(File::open(r1cs)?))?;
    let ptau = Ptau::open(File::open(ptau)?)?;
    let key = Zkey::open(File::open(zkey)?)?;
    let setup = verify_setup(&r1cs, ptau, key)?;
    println!("circuit {}", hex::encode(setup.circuit_hash));
    for contribution in setup.contributions {
        let kind = if contribution.beacon.is_some() { "beacon" } else { "contribution" };
        let name = contribution.name.unwrap_or_default();
        println!("{kind} {} {name}", hex::encode(contribution.hash));
    }
    Ok(())
}
