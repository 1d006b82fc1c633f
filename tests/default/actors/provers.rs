//! Provers for tests: the real one, and one that follows a script.

use crate::actors::stall::poll_once;
use crate::actors::support::poll_until;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, Condvar, Mutex, OnceLock};
use tempfile::TempDir;
use zkpnet_actors::runtime::CpuPool;
use zkpnet_builtin::catalog;
use zkpnet_ledger::{CircuitId, Digest, FailureCause};
use zkpnet_proof::{Bytes32, ProvingKey};
use zkpnet_store::Store;
use zkpnet_worker::prover_pool::{Groth16Prover, ProofMaker, ProofOutput, Prove};

pub(crate) type Prover = Arc<dyn ProofMaker>;

/// A folder with the key of the smallest circuit, made once for all tests.
pub(crate) fn shared_keys() -> &'static Path {
    static KEYS: OnceLock<(TempDir, PathBuf)> = OnceLock::new();
    let (_, path) = KEYS.get_or_init(|| {
        let folder = tempfile::tempdir().unwrap();
        let key = ProvingKey::generate(
            catalog::find("merkle-poseidon-4").unwrap(),
            &mut rand_core::UnwrapErr(getrandom::SysRng),
        )
        .unwrap();
        put_pair(folder.path(), &key);
        let path = folder.path().to_owned();
        (folder, path)
    });
    path
}

/// The key in [`shared_keys`].
pub(crate) fn shared_key() -> ProvingKey {
    let store = Store::in_keys_dir(shared_keys()).unwrap();
    store.adopt_key(&catalog::all()[0]).unwrap().unwrap()
}

/// The real prover with the shared keys. It repeats the earlier proof of a statement that it has
/// proved before, which is still valid.
pub(crate) fn real_prover() -> Prover {
    static PROVER: OnceLock<Arc<Remembering>> = OnceLock::new();
    let made = || {
        let real = Groth16Prover::new(Store::in_keys_dir(shared_keys()).unwrap());
        Arc::new(Remembering { real, proofs: Mutex::default() })
    };
    PROVER.get_or_init(made).clone()
}

struct Remembering {
    real: Groth16Prover,
    proofs: Mutex<BTreeMap<(Digest, Vec<Bytes32>), ProofOutput>>,
}

impl ProofMaker for Remembering {
    fn make(&self, request: &Prove, started: &dyn Fn()) -> Result<ProofOutput, FailureCause> {
        started();
        // A proof is valid only for the key that it was made with, and some tests have their own
        // keys.
        let statement = (request.proving_key, request.input.public_inputs().unwrap());
        if let Some(proof) = self.proofs.lock().unwrap().get(&statement) {
            return Ok(proof.clone());
        }
        let proof = self.real.make(request, &|| {})?;
        self.proofs.lock().unwrap().insert(statement, proof.clone());
        Ok(proof)
    }

    fn held_keys(&self) -> BTreeSet<CircuitId> {
        self.real.held_keys()
    }
}

/// A prover that calls a function with the number of the call (from 0) and the real prover.
pub(crate) struct Scripted<F> {
    pub(crate) calls: AtomicU32,
    pub(crate) real: Prover,
    pub(crate) script: F,
}

impl<F> Scripted<F>
where
    F: Fn(u32, &Prove, &dyn ProofMaker) -> Result<ProofOutput, FailureCause>
        + Send
        + Sync
        + 'static,
{
    pub(crate) fn prover(script: F) -> Prover {
        Arc::new(Self { calls: 0.into(), real: real_prover(), script })
    }
}

impl<F> ProofMaker for Scripted<F>
where
    F: Fn(u32, &Prove, &dyn ProofMaker) -> Result<ProofOutput, FailureCause>
        + Send
        + Sync
        + 'static,
{
    fn make(&self, request: &Prove, started: &dyn Fn()) -> Result<ProofOutput, FailureCause> {
        started();
        let call = self.calls.fetch_add(1, Ordering::SeqCst);
        (self.script)(call, request, &*self.real)
    }

    fn held_keys(&self) -> BTreeSet<CircuitId> {
        self.real.held_keys()
    }
}

/// The real prover as if it ran in another process: the result of its own check is not passed on.
pub(crate) fn prover_elsewhere() -> Prover {
    Scripted::prover(|_, request, real| {
        let made = real.make(request, &|| {})?;
        Ok(made.checked().map(|proof| ProofOutput::Unchecked(*proof.proof())).unwrap())
    })
}

/// A gate at which threads wait. It opens when the test opens it or drops it.
pub(crate) struct Gate(Arc<GateState>);

#[derive(Default)]
struct GateState {
    is_open: Mutex<bool>,
    moved: Condvar,
    waiting: AtomicU32,
}

impl Gate {
    pub(crate) fn closed() -> Self {
        Self(Arc::default())
    }

    /// Returns a function that waits at the gate. It blocks the thread.
    pub(crate) fn pass(&self) -> impl Fn() + Send + Sync + 'static {
        let state = Arc::clone(&self.0);
        move || {
            state.waiting.fetch_add(1, Ordering::SeqCst);
            let is_open = state.is_open.lock().unwrap();
            drop(state.moved.wait_while(is_open, |is_open| !*is_open).unwrap());
        }
    }

    /// Makes the only thread of a pool wait at the gate.
    pub(crate) async fn hold(&self, pool: &CpuPool) {
        assert!(poll_once(&mut Box::pin(pool.run(self.pass()))).is_pending());
        poll_until("the thread waits", async || {
            (self.0.waiting.load(Ordering::SeqCst) > 0).then_some(())
        })
        .await;
    }

    /// Makes the only thread of a pool wait at the gate, and fills the pool's queue.
    pub(crate) async fn fill(&self, pool: &CpuPool) {
        self.hold(pool).await;
        while poll_once(&mut Box::pin(pool.run(self.pass()))).is_pending() {}
    }

    /// A prover that waits at the gate before every proof.
    pub(crate) fn prover(&self) -> Prover {
        let pass = self.pass();
        Scripted::prover(move |_, request, real| {
            pass();
            real.make(request, &|| {})
        })
    }

    pub(crate) fn open(&self) {
        *self.0.is_open.lock().unwrap() = true;
        self.0.moved.notify_all();
    }
}

impl Drop for Gate {
    fn drop(&mut self) {
        self.open();
    }
}

/// Puts a key into a folder as an operator would, and returns its digest.
pub(crate) fn put_pair(folder: &std::path::Path, key: &ProvingKey) -> String {
    let mut bytes = Vec::new();
    key.write(&mut bytes).unwrap();
    let circuit = key.circuit();
    let verifying_key = key.verifying_key().as_bytes();
    zkpnet_test_support::write_key_pair(
        folder,
        circuit.name,
        circuit.shape().digest,
        &bytes,
        verifying_key,
    )
}
