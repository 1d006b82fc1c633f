//! `zkpnet gpu check`: compares this machine's cards with its CPU, and times them.

use crate::{ExitStatus, Failure};
use anyhow::{Context as _, anyhow};
use std::io::Write;
use std::sync::Arc;
use std::time::{Duration, Instant};
use zkpnet_circom::Curve;
use zkpnet_gpu::backend::Program;
use zkpnet_gpu::cards::{Card, Choice};
use zkpnet_gpu::check::{CheckError, DenseCircuit, check_operations, compare, measure_limits};
use zkpnet_gpu::device::DeviceError;

/// The additions of each thread when a card's limits are measured.
const ROUNDS: u32 = 256;
/// The timed proofs of each circuit on a card.
const PROOFS: usize = 7;
const PHASES: [&str; 9] =
    ["upload", "rows", "NTTs", "sorting", "G1", "G2", "merging", "reduction", "host"];

#[derive(Debug, clap::Args)]
pub struct GpuArgs {
    #[command(subcommand)]
    command: GpuCommand,
}

#[derive(Debug, clap::Subcommand)]
enum GpuCommand {
    /// Prove generated circuits on each card and on the CPU, compare the proofs, and print times
    #[command(after_help = "ZKPNET_PROVER__DEVICE can name the cards, as in gpu:0,2.

Example:
  zkpnet gpu check --power 16")]
    Check {
        /// The largest circuit has 2^POWER constraints
        #[arg(long, default_value_t = 22, value_parser = clap::value_parser!(u32).range(10..=24))]
        power: u32,
    },
}

pub(crate) fn run(args: &GpuArgs) -> Result<ExitStatus, Failure> {
    let GpuCommand::Check { power } = args.command;
    let cards = zkpnet_prover::cards().map_err(|error| Failure::Usage(error.into()))?;
    if cards.choice() == Choice::Cpu {
        return Err(Failure::Usage(anyhow!("ZKPNET_PROVER__DEVICE is cpu, which names no card")));
    }
    let cards = cards.open().context("no card can be checked").map_err(Failure::Refused)?;
    let out = &mut std::io::stdout();
    for card in cards {
        let properties = card.device().properties();
        let gib = properties.memory_bytes >> 30;
        writeln!(out, "{card} has {gib} GiB and {} multiprocessors.", properties.multiprocessors)?;
        blame(card, check_operations(card.device()))?;
        for curve in Curve::ALL {
            let began = Instant::now();
            let program = blame(card, card.program(curve))?;
            let seconds = began.elapsed().as_secs_f64();
            writeln!(out, "\n{curve}: loading and testing the kernels takes {seconds:.2} s.")?;
            let limits = blame(card, measure_limits(card.device(), curve, ROUNDS))?;
            let [g1, g2] = limits.additions.map(|rate| rate / 1e9);
            let products = limits.products / 1e9;
            writeln!(
                out,
                "Billions a second: {products:.1} products, {g1:.2} additions in G1, {g2:.2} in G2."
            )?;
            print_proofs(out, card, &program, power)?;
        }
    }
    writeln!(
        out,
        "\nAll proofs equal the CPU's. Times are in ms, and phases are timed one at a time."
    )?;
    Ok(ExitStatus::Done)
}

fn print_proofs(
    out: &mut impl Write,
    card: &Card,
    program: &Arc<Program>,
    power_max: u32,
) -> Result<(), Failure> {
    let phases = PHASES.map(|phase| format!("{phase:>10}")).concat();
    writeln!(out, "size{:>10}{:>10}{:>10}{:>10}{phases}", "MiB", "key", "CPU", "GPU")?;
    for power in (10..power_max).step_by(2).chain([power_max]) {
        let measure = || -> Result<_, CheckError> {
            let circuit = DenseCircuit::new(program.curve, power)?;
            compare(program, &circuit.prover()?, &circuit.witness, [1, PROOFS])
        };
        let found = match measure() {
            Err(CheckError::Device(DeviceError::OutOfMemory)) if power > 10 => {
                return Ok(writeln!(out, "2^{power} does not fit into the card's free memory.")?);
            }
            found => blame(card, found)?,
        };
        let phases = PHASES.map(|phase| found.phases.get(phase).copied().unwrap_or_default());
        let cell = |time: &Duration| format!("{:10.1}", time.as_secs_f64() * 1e3);
        let times: String =
            [found.upload, found.cpu, found.device].iter().chain(&phases).map(cell).collect();
        writeln!(out, "2^{power}{:10}{times}", found.device_bytes >> 20)?;
    }
    Ok(())
}

fn blame<T>(card: &Card, result: Result<T, impl Into<CheckError>>) -> Result<T, Failure> {
    let result = result.map_err(Into::into).with_context(|| format!("{card} fails the check"));
    result.map_err(Failure::Refused)
}
