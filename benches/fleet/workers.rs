//! Simulated workers. They report a proof that was made once.

use rand_chacha::ChaCha20Rng;
use rand_core::{Rng, SeedableRng};
use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};
use tokio::sync::mpsc;
use zkpnet_actors::coordinator::worker_registry::{
    AttemptUpdate, Heartbeat, Order, Register, Report,
};
use zkpnet_actors::runtime::AskError;
use zkpnet_ledger::{CircuitId, WorkerId};
use zkpnet_worker::session::{CallError, Coordinator};

/// Counters over several workers.
#[derive(Default)]
pub(crate) struct Tally {
    pub(crate) finished: AtomicU64,
    /// Sum of the times from the end of a proof to the arrival of the next task, in microseconds.
    pub(crate) idle_us: AtomicU64,
    pub(crate) waits: AtomicU64,
    pub(crate) refused: AtomicU64,
}

/// A worker that proves one task at a time.
pub(crate) struct Simulated {
    pub(crate) number: u64,
    pub(crate) capacity: u32,
    pub(crate) circuit: CircuitId,
    pub(crate) proof: Vec<u8>,
    pub(crate) proving_ms: Range<u64>,
    pub(crate) tally: Arc<Tally>,
}

impl Simulated {
    pub(crate) async fn work(self, coordinator: Arc<dyn Coordinator>) {
        let Self { number, capacity, circuit, proof, proving_ms, tally } = self;
        let worker = WorkerId::new(&format!("simulated-{number}")).unwrap();
        let mut random = ChaCha20Rng::seed_from_u64(number);
        let (sender, mut orders) = mpsc::channel(64);
        let push =
            move |order| sender.try_send(order).map_err(|_| AskError::Full("a simulated worker"));
        let kinds = [CircuitId::USERS, "merkle-poseidon-4"];
        let request = Register {
            worker: worker.clone(),
            session: number,
            capacity,
            slots: 1,
            memory_bytes: u64::MAX,
            circuits: kinds.map(|name| CircuitId::new(name).unwrap()).to_vec(),
            restriction: None,
            version: "bench".into(),
            held_keys: BTreeSet::from([circuit.clone()]),
            gpus: Vec::new(),
            holds: BTreeSet::new(),
            link: Arc::new(push),
        };
        let registered = coordinator.register(request).await.unwrap();
        let beat = Heartbeat {
            worker: worker.clone(),
            session: number,
            incarnation: registered.incarnation,
            holds: BTreeSet::new(),
            held_keys: BTreeSet::from([circuit]),
            gpus: Vec::new(),
            idle: Default::default(),
        };
        let listener = coordinator.clone();
        let heart = actix_rt::spawn(async move {
            loop {
                tokio::time::sleep(registered.lease / 6).await;
                let _ = listener.heartbeat(beat.clone()).await;
            }
        });
        let mut idle_since = Instant::now();
        while let Some(order) = orders.recv().await {
            let Order::Assign(assignment) = order else { continue };
            let idle_us = u64::try_from(idle_since.elapsed().as_micros()).unwrap();
            tally.idle_us.fetch_add(idle_us, Ordering::Relaxed);
            tally.waits.fetch_add(1, Ordering::Relaxed);
            let span = proving_ms.end - proving_ms.start;
            let proving = Duration::from_millis(proving_ms.start + random.next_u64() % span);
            let say = |update| Report {
                worker: worker.clone(),
                session: number,
                task: assignment.task,
                attempt: assignment.attempt,
                update,
                cpu_ms: None,
                resource_usage: None,
                trace: None,
            };
            let _ = coordinator.report(say(AttemptUpdate::Started)).await;
            tokio::time::sleep(proving).await;
            idle_since = Instant::now();
            let report =
                say(AttemptUpdate::Proven { proof: proof.clone(), proving, checked: None });
            let (coordinator, tally) = (coordinator.clone(), tally.clone());
            actix_rt::spawn(async move {
                let mut result = coordinator.report(report.clone()).await;
                while matches!(result, Err(CallError::Unavailable(_))) {
                    tokio::time::sleep(Duration::from_millis(100)).await;
                    result = coordinator.report(report.clone()).await;
                }
                match result {
                    Ok(()) => tally.finished.fetch_add(1, Ordering::Relaxed),
                    Err(_) => tally.refused.fetch_add(1, Ordering::Relaxed),
                };
            });
        }
        heart.abort();
    }
}
