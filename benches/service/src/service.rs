//! `zkpnet-bench service`: compares the proofs per second through the service with those of the
//! prover alone.
//!
//! The prover alone (in this process) and the fully loaded service are measured in turns. Other
//! load on the machine then affects both alike. The result is the median of the rounds' ratios. A
//! first round does not count: in it the service makes the tables of a frequently used key, while
//! the prover alone has its tables from the start.
//!
//! The comparison makes sense only if this command and the service's only worker run on the same
//! processors, as with `zkpnet dev`. The prover alone verifies its proofs, since it never returns
//! unverified ones, and does nothing else. The service has additional work: HTTP on both sides, the
//! log, and hashing the submitted paths. If the worker is another process, the coordinator also
//! verifies every proof once more.

use crate::statements::{Repeated, Statements, paths_of};
use crate::statistics::{Faults, quartiles};
use crate::target::{Kind, Target};
use crate::tasks::{Load, PAUSE, one_task};
use crate::{Outcome, ServiceArgs};
use anyhow::Context;
use getrandom::SysRng;
use rand_core::UnwrapErr;
use serde_json::json;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::task::spawn_blocking;
use zkpnet_cli::{Printer, print_note};
use zkpnet_groth16::circom::tables::Coverage;
use zkpnet_proof::loaded::LoadedCircuit;
use zkpnet_proof::{CircuitInput, ProvingKey};

/// This first part of each measurement does not count: threads start up, and the first answers are
/// still pending.
const WARMING_UP: f64 = 0.15;

/// A time window: when proofs begin to count, and when it ends.
#[derive(Clone, Copy)]
struct TimeWindow {
    counted_from: Instant,
    ends: Instant,
}

impl TimeWindow {
    fn new(duration: Duration) -> Self {
        let now = Instant::now();
        Self { counted_from: now + duration.mul_f64(WARMING_UP), ends: now + duration }
    }

    fn counts(self, moment: Instant) -> bool {
        self.counted_from <= moment && moment < self.ends
    }

    /// Converts a number of proofs to proofs per second.
    fn rate(self, proofs: u32) -> f64 {
        f64::from(proofs) / (self.ends - self.counted_from).as_secs_f64()
    }
}

pub(crate) async fn run(args: &ServiceArgs) -> anyhow::Result<Outcome> {
    let target = Target::new(&args.load.server, args.load.concurrency)?;
    let paths = paths_of(args.circuit);
    let statements = Statements::Repeated(Repeated::from_paths(&paths)?);
    let inputs: Arc<[CircuitInput]> = paths.into_iter().map(CircuitInput::MerklePoseidon).collect();
    let load = Arc::new(Load { target, statements });
    print_note(&format!("making a key for {}", args.circuit.name));
    let circuit = args.circuit;
    let tables_bytes_max = u64::from(args.tables) << 20;
    let input = inputs[0].clone();
    let make = move || -> anyhow::Result<LoadedCircuit> {
        let key = ProvingKey::generate(circuit, &mut UnwrapErr(SysRng))?;
        let circuit = LoadedCircuit::from_catalog(&key)?;
        circuit.prove_input(&input)?;
        if let Some(prover) = circuit.prover() {
            prover.tables().make(Coverage::Gaining, tables_bytes_max, &|| {});
        }
        Ok(circuit)
    };
    let key = spawn_blocking(make).await?;
    let key = Arc::new(key.context("cannot make a key")?);

    // The service makes or loads its key for the first task that needs it. The prover prepares for
    // its first proof.
    if let Err(Kind(kind)) = one_task(&load, Instant::now()).await {
        print_note(&format!("the service made no proof: {kind}"));
        return Ok(Outcome::NoAnswer);
    }

    let (mut alone, mut served, mut ratios) = (Vec::new(), Vec::new(), Vec::new());
    let mut faults = Faults::default();
    for round in 0..=args.rounds {
        let (key, inputs) = (Arc::clone(&key), Arc::clone(&inputs));
        let (threads, duration) = (args.threads, args.duration);
        let rate = spawn_blocking(move || prover_alone(&key, &inputs, threads, duration)).await?;
        let rate = rate.context("the prover failed")?;
        let through =
            through_the_service(&load, args.load.concurrency, args.duration, &mut faults).await?;
        let what = if round == 0 { "to warm up".to_owned() } else { format!("round {round}") };
        print_note(&format!("{what}: {rate:.2}/s alone, {through:.2}/s through the service"));
        if round == 0 {
            continue;
        }
        alone.push(rate);
        served.push(through);
        ratios.push(through / rate);
    }
    let [ratio, alone_rate, served_rate] =
        [&ratios, &alone, &served].map(|values| quartiles(values));
    let report = json!({
        "circuit": args.circuit.name, "rounds": args.rounds, "threads": args.threads,
        "tables_mib": args.tables, "concurrency": args.load.concurrency,
        "seconds": args.duration.as_secs_f64(),
        "prover_per_second": alone, "service_per_second": served, "ratio": ratios,
        "ratio_quartiles": ratio, "errors": faults.json(),
    });
    Printer::new(args.load.output).print(&report, |_| {
        let text = |[low, median, high]: [f64; 3]| format!("{median:.3} ({low:.3} to {high:.3})");
        format!(
            "prover alone   {}/s\n\
             service        {}/s by {} clients\n\
             ratio          {}\n\
             errors         {}",
            text(alone_rate),
            text(served_rate),
            args.load.concurrency,
            text(ratio),
            faults.text()
        )
    })?;
    Ok(if served.iter().all(|rate| *rate > 0.0) { Outcome::Measured } else { Outcome::NoAnswer })
}

/// Measures the proofs per second of `threads` threads. Each makes one proof after the other on its
/// own, which uses the processors best.
fn prover_alone(
    key: &LoadedCircuit,
    inputs: &[CircuitInput],
    threads: usize,
    duration: Duration,
) -> anyhow::Result<f64> {
    let pools = (0..threads)
        .map(|_| rayon::ThreadPoolBuilder::new().num_threads(1).build())
        .collect::<Result<Vec<_>, _>>()?;
    let time = TimeWindow::new(duration);
    let one_thread = |number: usize| -> anyhow::Result<u32> {
        let mut proofs = 0;
        for input in inputs.iter().cycle().skip(number) {
            if Instant::now() >= time.ends {
                break;
            }
            key.prove_input(input)?;
            proofs += u32::from(time.counts(Instant::now()));
        }
        Ok(proofs)
    };
    std::thread::scope(|scope| {
        let one_thread = &one_thread;
        let running: Vec<_> = pools
            .iter()
            .enumerate()
            .map(|(number, pool)| scope.spawn(move || pool.install(|| one_thread(number))))
            .collect();
        let mut proofs = 0;
        for thread in running {
            proofs += thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))?;
        }
        Ok(time.rate(proofs))
    })
}

/// Measures the proofs per second that `clients` clients get. Each asks for the next proof as soon
/// as it has one.
async fn through_the_service(
    load: &Arc<Load>,
    clients: u32,
    duration: Duration,
    faults: &mut Faults,
) -> anyhow::Result<f64> {
    let time = TimeWindow::new(duration);
    let clients: Vec<_> =
        (0..clients).map(|_| tokio::spawn(client(Arc::clone(load), time))).collect();
    let mut proofs = 0;
    // Tasks that began in this window finish before the next one begins, although they do not
    // count.
    for client in clients {
        let (got, failed) = client.await?;
        proofs += got;
        faults.merge(&failed);
    }
    Ok(time.rate(proofs))
}

async fn client(load: Arc<Load>, time: TimeWindow) -> (u32, Faults) {
    let mut proofs = 0;
    let mut faults = Faults::default();
    while Instant::now() < time.ends {
        match one_task(&load, Instant::now()).await {
            Ok(_) => proofs += u32::from(time.counts(Instant::now())),
            Err(kind) => {
                faults.record(&kind);
                tokio::time::sleep(PAUSE).await;
            }
        }
    }
    (proofs, faults)
}
