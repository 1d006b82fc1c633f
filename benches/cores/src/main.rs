//! Predicts how much faster a proof is on more cores than this machine has:
//!
//! `cargo run --release -- FOLDER [CORES …]`
//!
//! The folder has `circuit.zkey`, and either `circuit.wasm` and `input.json`, or `circuit.wtns`.
//! The whole path from these inputs to the verified proof runs on one core. The program records
//! each part of it, and which parts must wait for others, and then distributes them among cores.
//! The prediction leaves out what cores cost each other: shared memory bandwidth, lower clock
//! rates, and passing work on.

use std::error::Error;
use std::path::PathBuf;

use mimalloc::MiMalloc;
use zkpnet_allocator::Wiping;
use zkpnet_prover::{Loader, TestKeys};

/// As in the programs, where wiping memory is one of the serial parts.
#[global_allocator]
static ALLOCATOR: Wiping<MiMalloc> = Wiping(MiMalloc);

const ROUNDS: usize = 5;
const CORES: [usize; 6] = [2, 4, 8, 16, 32, 64];

fn main() -> Result<(), Box<dyn Error>> {
    let mut arguments = std::env::args().skip(1);
    let folder = PathBuf::from(arguments.next().ok_or("expected a folder with a circuit's files")?);
    let chosen = arguments.map(|it| it.parse().map(std::num::NonZeroUsize::get));
    let chosen = chosen.collect::<Result<Vec<_>, _>>()?;
    let loader = Loader::new(folder.join("circuit.zkey")).test_keys(TestKeys::Allow);
    let loader = loader.compile_lazily(false);
    let (loader, inputs) = match folder.join("circuit.wasm") {
        wasm if wasm.exists() => (loader.wasm(wasm), "input.json"),
        _ => (loader, "circuit.wtns"),
    };
    let (circuit, inputs) = (loader.load()?, std::fs::read(folder.join(inputs))?);
    println!("| cores | times as fast as one | ms | of these, the witness |\n|---|---|---|---|");
    for &cores in if chosen.is_empty() { &CORES[..] } else { &chosen } {
        let mut rounds = Vec::with_capacity(ROUNDS);
        for _ in 0..ROUNDS {
            let (witness, first) = rayon_core::record(cores, || circuit.witness(&inputs));
            let (proof, second) = rayon_core::record(cores, || circuit.prove_witness(&witness?));
            proof?;
            let on = |cores| (first.time_on(cores) + second.time_on(cores)) as f64 / 1e6;
            rounds.push([on(1) / on(cores), on(cores), first.time_on(cores) as f64 / 1e6]);
        }
        rounds.sort_by(|a, b| a[0].total_cmp(&b[0]));
        let (least, most) = (rounds[0][0], rounds[ROUNDS - 1][0]);
        let [median, time, witness] = rounds[ROUNDS / 2];
        println!("| {cores} | {median:.1} ({least:.1} to {most:.1}) | {time:.0} | {witness:.0} |");
    }
    Ok(())
}
