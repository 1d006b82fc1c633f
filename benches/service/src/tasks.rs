//! `zkpnet-bench tasks`: measures proofs per second, and how much time the service adds to making a
//! proof.

use crate::statements::{Leaves, Repeated, Statements, paths_of};
use crate::statistics::{Faults, Latencies};
use crate::target::{Kind, Target};
use crate::{Outcome, TasksArgs};
use anyhow::bail;
use serde_json::{Value, json};
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::{Duration, Instant};
use zkpnet_builtin::catalog;
use zkpnet_cli::Printer;

/// A proof that takes longer counts as an error.
const PROOF_LIMIT: Duration = Duration::from_secs(600);
/// The `wait` of one request, and the time limit of that request, which is longer.
const WAIT: (&str, Duration) = ("wait=30s", Duration::from_secs(60));
/// The pause after an error, so that a service that refuses requests is not flooded.
pub(crate) const PAUSE: Duration = Duration::from_millis(20);

/// The service and the requests, common to all clients.
pub(crate) struct Load {
    pub(crate) target: Target,
    pub(crate) statements: Statements,
}

struct Shared {
    load: Load,
    left: AtomicU32,
}

/// The results of one client.
struct Counted {
    /// Time from the submission until the client has the completed task.
    whole: Latencies,
    /// The same without the time for making the proof.
    overhead: Latencies,
    /// Total time for making the proofs, and total time of their tasks.
    proving: Duration,
    in_service: Duration,
    faults: Faults,
}

impl Counted {
    fn new() -> Self {
        Self {
            whole: Latencies::new(),
            overhead: Latencies::new(),
            proving: Duration::ZERO,
            in_service: Duration::ZERO,
            faults: Faults::default(),
        }
    }

    fn record(&mut self, whole: Duration, proving: Duration) {
        self.whole.record(whole);
        self.overhead.record(whole.saturating_sub(proving));
        self.proving += proving;
        self.in_service += whole;
    }

    fn merge(&mut self, other: &Self) {
        self.whole.merge(&other.whole);
        self.overhead.merge(&other.overhead);
        self.proving += other.proving;
        self.in_service += other.in_service;
        self.faults.merge(&other.faults);
    }

    /// The share of the tasks' time that was spent on making proofs. `None` if there was no time.
    fn proving_share(&self) -> Option<f64> {
        (!self.in_service.is_zero())
            .then(|| self.proving.as_secs_f64() / self.in_service.as_secs_f64())
    }
}

pub(crate) async fn run(args: &TasksArgs) -> anyhow::Result<Outcome> {
    let target = Target::new(&args.load.server, args.load.concurrency)?;
    let load = Load { target, statements: statements(args)? };
    let shared = Arc::new(Shared { load, left: AtomicU32::new(args.count) });
    let began = Instant::now();
    let clients: Vec<_> =
        (0..args.load.concurrency).map(|_| tokio::spawn(client(Arc::clone(&shared)))).collect();
    let mut all = Counted::new();
    for client in clients {
        all.merge(&client.await?);
    }
    let seconds = began.elapsed().as_secs_f64();
    let completed = all.whole.count();
    let per_second = completed as f64 / seconds;
    let per_core = per_second / args.cores as f64;
    let report = json!({
        "completed": completed, "seconds": seconds, "per_second": per_second,
        "cores": args.cores, "per_second_per_core": per_core,
        "concurrency": args.load.concurrency, "whole_ms": all.whole.json(),
        "without_proving_ms": all.overhead.json(), "proving_share": all.proving_share(),
        "errors": all.faults.json(),
    });
    Printer::new(args.load.output).print(&report, |_| {
        format!(
            "completed        {completed} in {seconds:.1} s by {} clients: {per_second:.2}/s\n\
             per core         {per_core:.2}/s (cores: {})\n\
             whole            {}\n\
             without proving  {}\n\
             proving          {:.1} % of the whole\n\
             errors           {}",
            args.load.concurrency,
            args.cores,
            all.whole.text(),
            all.overhead.text(),
            all.proving_share().unwrap_or(f64::NAN) * 100.0,
            all.faults.text()
        )
    })?;
    Ok(if completed == u64::from(args.count) { Outcome::Measured } else { Outcome::NoAnswer })
}

fn statements(args: &TasksArgs) -> anyhow::Result<Statements> {
    let Some(name) = &args.circuit else { return Ok(Statements::Leaves(Leaves::new())) };
    let repeated = match (catalog::find(name), &*args.input) {
        (Some(circuit), []) => Repeated::from_paths(&paths_of(circuit))?,
        (Some(_), _) => bail!("--input is not for {name}: this command makes its paths itself"),
        (None, []) => bail!("{name} needs --input: only Merkle circuits are measured without it"),
        (None, files) => Repeated::from_files(name, files)?,
    };
    Ok(Statements::Repeated(repeated))
}

async fn client(shared: Arc<Shared>) -> Counted {
    let mut counted = Counted::new();
    let take = |left: u32| left.checked_sub(1);
    while shared.left.try_update(Ordering::Relaxed, Ordering::Relaxed, take).is_ok() {
        let began = Instant::now();
        match one_task(&shared.load, began).await {
            Ok(proving) => counted.record(began.elapsed(), proving),
            Err(kind) => {
                counted.faults.record(&kind);
                tokio::time::sleep(PAUSE).await;
            }
        }
    }
    counted
}

/// Submits a task, waits for its proof, and returns the time that making the proof took.
pub(crate) async fn one_task(load: &Load, began: Instant) -> Result<Duration, Kind> {
    let (endpoint, body) = load.statements.submission();
    let submitted = parse(&load.target.submit(endpoint, body).await?)?;
    let id = submitted.get("task_id").and_then(Value::as_str).ok_or_else(strange)?;
    let path = format!("/api/v1/tasks/{id}?{}", WAIT.0);
    while began.elapsed() < PROOF_LIMIT {
        let task = parse(&load.target.get(&path, WAIT.1).await?)?;
        match task.get("status").and_then(Value::as_str) {
            Some("completed") => {
                let proving = task.pointer("/timings_ms/proving").and_then(Value::as_u64);
                return proving.map(Duration::from_millis).ok_or_else(strange);
            }
            Some("pending" | "assigned" | "in_progress") => {}
            Some(other) => return Err(Kind(format!("task_{other}"))),
            None => return Err(strange()),
        }
    }
    Err(Kind("no_proof_in_time".to_owned()))
}

fn parse(body: &[u8]) -> Result<Value, Kind> {
    serde_json::from_slice(body).map_err(|_| strange())
}

fn strange() -> Kind {
    Kind("strange_answer".to_owned())
}
