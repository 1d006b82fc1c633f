//! Proves a circuit of circom with a key of snarkjs, and prints how long each step takes:
//!
//! `cargo run --release -p zkpnet-groth16 --example circom -- age.r1cs age.zkey age.wtns`
//!
//! Without a witness, it makes a key for development and writes it to the second file. With `avx2`
//! or `portable` after the witness, it uses no faster instructions, for comparisons.

use std::error::Error;
use std::fs::File;
use std::io::BufWriter;
use std::time::Instant;

use getrandom::SysRng;
use rand_core::UnwrapErr;
use zkpnet_circom::{R1cs, Witness, Zkey};
use zkpnet_groth16::circom::{PointChecks, Prover, check_witness, generate, memory_to_prove};
use zkpnet_groth16::{Instructions, KeygenProgress, Stop};

fn main() -> Result<(), Box<dyn Error>> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [r1cs, key, witness @ ..] = &arguments[..] else {
        return Err("expected the files of the constraints, of the key and of the witness".into());
    };
    let r1cs = timed("read the constraints", || R1cs::read(File::open(r1cs)?))?;
    let [witness, instructions @ ..] = witness else {
        let file = BufWriter::new(File::create(key)?);
        let progress = KeygenProgress::default();
        let make = || generate(&r1cs, file, &mut UnwrapErr(SysRng), &progress, &Stop::new());
        return Ok(timed("make a key", make)?);
    };
    let witness = Witness::read(File::open(witness)?)?;
    timed("check the witness", || check_witness(&r1cs, &witness))?;
    let open = || Zkey::open(File::open(key)?);
    let estimate = memory_to_prove(open()?.header(), rayon::current_num_threads());
    drop(timed("load the key with all checks", || {
        Prover::load(&r1cs, open()?, PointChecks::Full)
    })?);
    let instructions = match instructions.first().map(String::as_str) {
        None => Instructions::Best,
        Some("avx2") => Instructions::Avx2,
        Some("portable") => Instructions::Portable,
        Some(other) => return Err(format!("unknown instructions: {other}").into()),
    };
    let checks = PointChecks::AlreadyDone;
    let load = || Prover::with_instructions(&r1cs, open()?, checks, instructions);
    let prover = timed("load the key without checks", load)?;
    for _ in 0..5 {
        let begin = Instant::now();
        let clock = || begin.elapsed();
        let prove = || prover.prove_timed(&witness, &mut UnwrapErr(SysRng), &Stop::new(), &clock);
        let (proof, times) = timed("prove", prove)?;
        println!("  {} bytes, {times:?}", proof.as_bytes().len());
    }
    let bound = prover.proof_bound();
    let threads = rayon::current_num_threads();
    let megabytes = [prover.key_bytes(), bound.on(threads), estimate].map(|bytes| bytes >> 20);
    println!(
        "key {} MiB, proof {} MiB, estimated {} MiB",
        megabytes[0], megabytes[1], megabytes[2]
    );
    Ok(())
}

/// Prints the time that passed, and the time that all threads took.
fn timed<T>(what: &str, work: impl FnOnce() -> T) -> T {
    let begin = Instant::now();
    let used = processor_time();
    let result = work();
    let used = processor_time() - used;
    println!("{what}: {} ms, {used} ms of processor time", begin.elapsed().as_millis());
    result
}

/// In milliseconds, on Linux.
fn processor_time() -> u64 {
    let tasks = std::fs::read_dir("/proc/self/task").into_iter().flatten().flatten();
    let of_task = |task: std::fs::DirEntry| {
        let stat = std::fs::read_to_string(task.path().join("schedstat")).ok()?;
        stat.split(' ').next()?.parse::<u64>().ok()
    };
    tasks.filter_map(of_task).sum::<u64>() / 1_000_000
}
