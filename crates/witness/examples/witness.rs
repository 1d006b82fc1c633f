//! Computes a witness several times, and prints the processor time of each in milliseconds:
//!
//! `cargo run --release -p zkpnet-witness --example witness -- FOLDER 10`
//!
//! The folder has `circuit.wasm`, `input.json`, and `circuit.wtns` to compare with. With a cache
//! folder as a third argument, the generator is loaded as in the commands, and not as in a worker.

use std::error::Error;
use std::fs::{self, File};
use std::hash::{BuildHasher as _, RandomState};
use std::io::BufReader;
use std::path::Path;
use std::sync::Arc;

use zkpnet_circom::Witness;
use zkpnet_witness::{CodeCache, Generator, Limits};

fn main() -> Result<(), Box<dyn Error>> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [folder, rounds, cache @ ..] = &arguments[..] else {
        return Err("expected a folder, and a number of witnesses".into());
    };
    let path = |name: &str| Path::new(folder).join(name);
    let open = |name: &str| File::open(path(name)).map(BufReader::new);
    let begin = milliseconds();
    let wasm = fs::read(path("circuit.wasm"))?;
    let generator = match cache.first() {
        Some(folder) => {
            // The system chooses the key of this hash at random.
            let random = std::array::from_fn(|byte| RandomState::new().hash_one(byte) as u8);
            let cache = Arc::new(CodeCache::open(folder.as_ref(), u64::MAX, random)?);
            Generator::compile_lazily(&wasm, Limits::default(), Some(&cache))?
        }
        None => Generator::compile(&wasm, Limits::default())?,
    };
    eprintln!("compile: {:.0} ms", milliseconds() - begin);
    let inputs = fs::read_to_string(path("input.json"))?;
    let expected = Witness::read(open("circuit.wtns")?)?;
    for _ in 0..rounds.parse()? {
        let begin = milliseconds();
        let witness = generator.witness_of(&inputs, None, None)?;
        println!("{:.2}", milliseconds() - begin);
        if witness.values() != expected.values() {
            return Err("the witness is another one than in the file".into());
        }
    }
    Ok(())
}

/// The processor time of all threads, also of those that have ended.
fn milliseconds() -> f64 {
    let [_, process] = zkpnet_system::cpu_times();
    process.as_secs_f64() * 1e3
}
