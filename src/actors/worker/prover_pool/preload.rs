//! Loads the circuits of `prover.preload` before tasks need them. A circuit that does not exist yet
//! is loaded when it appears. Each is loaded once, and may then be evicted like any other.

use super::Groth16Prover;
use actix::{Actor, AsyncContext, Context};
use std::sync::Arc;
use std::time::{Duration, Instant};
use zkpnet_actors::runtime::{CpuPool, Supervised, SupervisorHandle, Thread};
use zkpnet_base::common::Pause;
use zkpnet_ledger::{CircuitId, Digest, Ledger, TenantId};
use zkpnet_proof::catalog;
use zkpnet_proof::circuit::{CircuitDef, NamedFiles};

/// The pause before the next attempt.
const RETRY_PAUSE: Pause = Pause::new(Duration::from_millis(200), Duration::from_secs(15));
/// A circuit that is still not loaded after this time gets a warning. Until then, the cluster may
/// be electing a leader or making the key.
const WARN_AFTER: Duration = Duration::from_secs(30);
const NO_KEY: &str = "no coordinator has named a key for it";

/// The current version of a circuit that has a key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CurrentCircuit {
    pub id: CircuitId,
    pub key: Digest,
    pub files: Option<NamedFiles>,
    /// The prepared points of the key.
    pub points: Option<Digest>,
}

impl CurrentCircuit {
    /// Finds a circuit by `NAME`, `NAME:TAG` or `TENANT/NAME:TAG`. The tenant is a name or a
    /// number.
    pub fn find(ledger: &Ledger, text: &str) -> Option<Self> {
        let id = match text.split_once('/') {
            Some((tenant, name)) => {
                let by_name = ledger.tenant_named(tenant).map(|tenant| tenant.id);
                CircuitId::of_tenant(by_name.or_else(|| tenant.parse().ok().map(TenantId))?, name)
            }
            None if catalog::find(text).is_some() => CircuitId::new(text),
            None => CircuitId::users(text),
        };
        let id = id.ok()?;
        let files = ledger.user_circuit(&id).map(|circuit| NamedFiles {
            constraints: circuit.constraints.digest,
            generator: circuit.generator.as_ref().map(|file| file.digest),
            symbols: circuit.symbols.as_ref().map(|file| file.digest),
        });
        let points = ledger.preparation(&id).and_then(|preparation| preparation.points());
        Some(Self { key: ledger.circuit(&id)?.proving_key, id, files, points })
    }
}

/// Looks a circuit up by its configured name. May block.
type Find = dyn Fn(&str) -> Option<CurrentCircuit> + Send + Sync;

#[derive(Clone)]
pub struct Preloader {
    names: Vec<String>,
    find: Arc<Find>,
    prover: Arc<Groth16Prover>,
    /// A thread of its own, so that no proof waits for one.
    thread: CpuPool,
}

impl Preloader {
    pub async fn launch(
        supervisor: &SupervisorHandle,
        prover: Arc<Groth16Prover>,
        thread: CpuPool,
        names: Vec<String>,
        find: impl Fn(&str) -> Option<CurrentCircuit> + Send + Sync + 'static,
    ) {
        let preloader = Self { names, find: Arc::new(find), prover, thread };
        supervisor.supervise(move || preloader.clone()).await;
    }

    async fn run(self) {
        let began = Instant::now();
        let mut pause = RETRY_PAUSE;
        let mut has_warned = false;
        let mut left = self.names.clone();
        while !left.is_empty() {
            let warns = !has_warned && began.elapsed() >= WARN_AFTER;
            for circuit in std::mem::take(&mut left) {
                let Err(reason) = self.load(circuit.clone()).await else {
                    tracing::info!(circuit, "preloaded a circuit");
                    continue;
                };
                // The default names a Merkle circuit, for which most clusters never have a key.
                if warns && (reason != NO_KEY || catalog::find(&circuit).is_none()) {
                    tracing::warn!(
                        circuit,
                        reason,
                        "a circuit of prover.preload is not loaded yet"
                    );
                }
                left.push(circuit);
            }
            has_warned |= warns;
            tokio::time::sleep(pause.next_length()).await;
        }
    }

    async fn load(&self, name: String) -> Result<(), String> {
        let find = Arc::clone(&self.find);
        let prover = Arc::clone(&self.prover);
        let load = move || -> Result<(), String> {
            let CurrentCircuit { id, key, files, points } = find(&name).ok_or(NO_KEY)?;
            let def = CircuitDef::new(id.as_str(), key, files);
            let def = def.ok_or("this version does not have the circuit")?;
            let prepared = CircuitDef { points, ..def };
            if points.is_some() && prover.load_ahead(&id, prepared).is_ok() {
                return Ok(());
            }
            prover.load_ahead(&id, def).map_err(|cause| cause.message().to_owned())
        };
        self.thread.run(load).await.map_err(|error| error.to_string())?
    }
}

impl Supervised for Preloader {
    const NAME: &'static str = "preloader";
    const MAILBOX_CAPACITY: usize = 1;
    const THREAD: Thread = Thread::Shared;
}

impl Actor for Preloader {
    type Context = Context<Self>;

    fn started(&mut self, context: &mut Self::Context) {
        context.spawn(actix::fut::wrap_future(self.clone().run()));
    }
}
