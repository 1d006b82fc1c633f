//! The key keeper: it makes sure that every circuit in demand has a key.
//!
//! While this node leads, the key keeper makes missing keys and stores them. Each tenant has one
//! key in progress, and the tenants take turns on the threads. It makes a majority of the
//! coordinators fetch each key, and then proposes its registration. The first registration of a
//! circuit wins. If the same process makes proofs, keys are made within the proofs' limits
//! ([`KeygenExecutor`]).
//!
//! An operator can replace a circuit's key, because the old key leaked or there is a better one.
//! The leader makes the key, or takes one from its folder, and then proceeds as above. Open tasks
//! continue with the new key.

use super::circuits::{self, owner_of};
use super::files::{Blobs, Peers, SpreadError};
use super::key_audit::{Audit, audit_next};
use super::raft_node::{
    Committed, Completeness, LeadershipChanged, RaftNodeHandle, Subscriber, leading_term,
};
use crate::coordinator::requirements::Requirements;
use crate::runtime::{
    Address, Ask, AskError, CpuPool, JobError, QuotaOwner, Supervised, SupervisorHandle,
    on_own_threads,
};
use actix::{Actor, ActorFutureExt, AsyncContext, Context, Handler, Message, SpawnHandle};
use getrandom::SysRng;
use parking_lot::Mutex;
use rand_core::UnwrapErr;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use zkpnet_base::telemetry::memory;
use zkpnet_groth16::{KeygenProgress, KeygenStatus};
use zkpnet_ledger::{
    BlobId, Circuit, CircuitId, Command, Digest, Event, Ledger, Rejection, UserCircuit,
};
use zkpnet_proof::{CircuitSpec, KeyError, KeyOrigin, ProvingKey, Stop, catalog, circom};
use zkpnet_raft::ProposeError;
use zkpnet_store::{Holding, Pin, Store};

/// The pause after a key could not be made or registered.
const RETRY_PAUSE: Duration = Duration::from_secs(1);
/// How often the progress of making a key is logged.
const PROGRESS_PAUSE: Duration = Duration::from_secs(2);
/// The most memory that it takes to make the key of a small circuit. For a large one, twice the
/// size of its constraints' file comes on top.
const KEY_MAKING_BYTES: u64 = 192 << 20;
/// The pause after a key could not be examined, because no coordinator could send it.
const MISSING_PAUSE: Duration = Duration::from_secs(5);

/// Provides threads and memory to make a key, where other work shares them.
pub trait KeygenExecutor: Send + Sync + 'static {
    /// Runs the work once, on a rayon pool that is made for it, and waits until it is done. Blocks.
    fn run(&self, work: &mut (dyn FnMut() + Send));
}

/// Makes a party's key on as many threads as the global rayon pool has, or on its share of them.
struct OwnThreads(QuotaOwner);

impl KeygenExecutor for OwnThreads {
    fn run(&self, work: &mut (dyn FnMut() + Send)) {
        if on_own_threads("keys", self.0, rayon::current_num_threads(), &mut *work).is_err() {
            work();
        }
    }
}

#[derive(Clone)]
pub struct KeyMaker {
    /// Each of its threads waits for a key that is being made.
    pool: CpuPool,
    executor: Option<Arc<dyn KeygenExecutor>>,
}

impl From<CpuPool> for KeyMaker {
    /// Keys are made on threads of their own.
    fn from(pool: CpuPool) -> Self {
        Self { pool, executor: None }
    }
}

impl KeyMaker {
    /// Makes keys in `workshop`.
    #[must_use]
    pub fn within(self, executor: Arc<dyn KeygenExecutor>) -> Self {
        Self { executor: Some(executor), ..self }
    }
}

pub struct KeyKeeper {
    parts: Parts,
    is_leading: bool,
    /// The parties for which a key is being provided.
    providing: BTreeSet<QuotaOwner>,
    /// Whether a key is being examined.
    is_busy: bool,
    is_woken: bool,
    /// Circuits whose key could not be provided in this pass. They do not delay the others.
    set_aside: BTreeSet<CircuitId>,
    /// The keys that could not be examined in this pass. They do not delay the others.
    passed_over: BTreeSet<Digest>,
    /// Keys that were examined for public secrets.
    audited: Arc<BTreeSet<Digest>>,
    /// Starts the next pass after one that could not provide everything.
    timer: Option<SpawnHandle>,
}

#[derive(Clone)]
struct Parts {
    raft: RaftNodeHandle,
    maker: KeyMaker,
    blobs: Blobs,
    preload: Vec<CircuitId>,
    requirements: Requirements,
    /// Keys of users' circuits that this node made and that are not registered yet. They are tried
    /// again, because a new key would need its own space on every disk.
    made: Arc<Mutex<BTreeMap<CircuitId, Circuit>>>,
    in_progress: InProgress,
}

/// The circuits whose keys are being made here.
type InProgress = Arc<Mutex<BTreeMap<String, Arc<KeygenProgress>>>>;

#[derive(Message)]
#[rtype(result = "()")]
struct Wake;

impl KeyKeeper {
    /// Starts the actor. The circuits of `preload` get their keys before any task needs them.
    pub async fn launch(
        supervisor: &SupervisorHandle,
        raft: RaftNodeHandle,
        maker: impl Into<KeyMaker>,
        peers: Peers,
        preload: Vec<CircuitId>,
        requirements: Requirements,
    ) -> KeyKeeperHandle {
        let maker = maker.into();
        let made = Arc::default();
        let in_progress = InProgress::default();
        let shown = Arc::clone(&in_progress);
        let blobs = Blobs::new(raft.clone(), peers);
        let parts =
            Parts { raft: raft.clone(), maker, blobs, preload, requirements, made, in_progress };
        let factory = move || Self {
            parts: parts.clone(),
            is_leading: false,
            providing: BTreeSet::new(),
            is_busy: false,
            is_woken: false,
            set_aside: BTreeSet::new(),
            passed_over: BTreeSet::new(),
            audited: Arc::default(),
            timer: None,
        };
        let address = supervisor.supervise(factory).await;
        if let Err(error) = raft.subscribe(Subscriber::new(&address, concerns_keys)) {
            tracing::error!(
                %error,
                "the key keeper will not be notified of circuits that need a key"
            );
        }
        KeyKeeperHandle { address, in_progress: shown }
    }

    fn run(&mut self, context: &mut Context<Self>) {
        if self.is_leading {
            self.provide_missing(context);
            self.audit(context);
        }
    }

    /// Begins with the next missing key of every party that has none in progress.
    fn provide_missing(&mut self, context: &mut Context<Self>) {
        let Self { parts, providing, set_aside, .. } = self;
        let next: Vec<_> = parts.raft.with_ledger(|ledger| {
            let missing = parts.preload.iter().filter(|id| ledger.circuit(id).is_none());
            let ids = missing.chain(ledger.wanted_circuits()).filter(|id| !set_aside.contains(*id));
            let next = ids.filter_map(|id| {
                let quota_owner =
                    Some(owner_of(id)).filter(|quota_owner| !providing.contains(quota_owner))?;
                let wanted = KeylessCircuit::find(ledger, id)?;
                providing.insert(quota_owner);
                Some((id.clone(), wanted))
            });
            next.collect()
        });
        for (id, wanted) in next {
            let parts = self.parts.clone();
            let quota_owner = owner_of(&id);
            let work = actix::fut::wrap_future(async move { parts.provide(id, wanted).await });
            context.spawn(work.map(move |progress, keeper: &mut Self, context| {
                keeper.providing.remove(&quota_owner);
                keeper.go_on(progress, context);
            }));
        }
    }

    fn go_on(&mut self, progress: Progress, context: &mut Context<Self>) {
        match progress {
            Progress::Provided => {}
            Progress::Failed(circuit) => _ = self.set_aside.insert(circuit),
            Progress::NotNow => return self.wake_later(RETRY_PAUSE, context),
        }
        if !self.set_aside.is_empty() {
            self.wake_later(RETRY_PAUSE, context);
        }
        self.run(context);
    }

    /// Examines the keys for public secrets, one after the other.
    fn audit(&mut self, context: &mut Context<Self>) {
        self.is_woken = self.is_busy;
        if self.is_busy || !self.is_leading {
            return;
        }
        self.is_busy = true;
        let raft = self.parts.raft.clone();
        let peers = self.parts.blobs.peers().clone();
        let audited = Arc::clone(&self.audited);
        let passed_over = self.passed_over.clone();
        let work = async move {
            let is_seen = |key: &Digest| audited.contains(key) || passed_over.contains(key);
            audit_next(&raft, &peers, is_seen).await
        };
        context.spawn(actix::fut::wrap_future(work).map(|audit, keeper: &mut Self, context| {
            keeper.is_busy = false;
            match audit {
                Audit::Done(digest) => _ = Arc::make_mut(&mut keeper.audited).insert(digest),
                Audit::Missing(digest) => {
                    keeper.passed_over.insert(digest);
                    keeper.wake_later(MISSING_PAUSE, context);
                }
                Audit::NotNow => return keeper.wake_later(RETRY_PAUSE, context),
                Audit::NothingLeft if keeper.is_woken => {}
                Audit::NothingLeft => return,
            }
            keeper.audit(context);
        }));
    }

    fn wake_later(&mut self, pause: Duration, context: &mut Context<Self>) {
        if self.timer.is_none() {
            self.timer = Some(context.notify_later(Wake, pause));
        }
    }
}

enum Progress {
    Provided,
    /// The key of this circuit could not be provided.
    Failed(CircuitId),
    /// The ledger or too many coordinators cannot be reached now, or the key is not needed.
    NotNow,
}

impl Parts {
    /// Finds or makes the key of a circuit that has none, and registers it.
    async fn provide(&self, id: CircuitId, wanted: KeylessCircuit) -> Progress {
        let peers = self.blobs.peers().acting_for(owner_of(&id));
        let _constraints = match &wanted {
            KeylessCircuit::Users(circuit) => {
                match peers.open(BlobId::file(circuit.constraints.digest)).await {
                    Ok(pin) => Some(pin),
                    Err(error) => {
                        tracing::warn!(circuit = %id, %error, "a circuit has no key yet");
                        return Progress::Failed(id);
                    }
                }
            }
            KeylessCircuit::BuiltIn(_) => None,
        };
        if let KeylessCircuit::Users(_) = &wanted
            && !self.raft.voters_with_low_disks().is_empty()
        {
            tracing::warn!(circuit = %id, "no key is made while disks are nearly full");
            return Progress::NotNow;
        }
        let provided = self.with_progress(&id, wanted).await.map_err(|error| error.to_string());
        let (circuit, _key) = match provided.flatten() {
            Ok(Some(provided)) => provided,
            Ok(None) => return Progress::NotNow,
            Err(error) => {
                tracing::error!(circuit = %id, error, "no key could be provided");
                return Progress::Failed(id);
            }
        };
        // This comes before the registration, so that the loss of this node's disk does not lose
        // the circuit's key.
        let key = circuit.proving_key;
        if let Err(error) = self.publish(&circuit).await {
            tracing::warn!(circuit = %id, %error, "the key is not registered yet");
            return Progress::NotNow;
        }
        let command = Command::RegisterCircuit(Box::new(circuit));
        match self.raft.propose(command).await.map(|decided| decided.reply) {
            Ok(Ok(_)) => {
                self.made.lock().remove(&id);
                tracing::info!(circuit = %id, %key, "circuit registered");
                Progress::Provided
            }
            // Another key was registered first. It is the circuit's key now, and this one is
            // useless.
            Ok(Err(rejection)) => {
                self.made.lock().remove(&id);
                tracing::warn!(circuit = %id, %rejection, "the circuit is registered otherwise");
                Progress::Provided
            }
            Err(error) => {
                tracing::debug!(circuit = %id, %error, "the key could not be registered");
                Progress::NotNow
            }
        }
    }

    /// Makes a majority of the coordinators hold a key that this node has.
    async fn publish(&self, key: &Circuit) -> Result<(), String> {
        let id = BlobId::key_of(&key.id, key.proving_key);
        let Holding::Here(bytes) = self.blobs.peers().store().holding(id) else {
            return Err(format!("the key {} is not in this node's folder", id.digest));
        };
        self.blobs.publish(key.id.tenant(), id, bytes).await.map_err(|error| error.to_string())
    }

    /// Finds or makes a key, and logs the progress. `None` if the key is not needed when its turn
    /// comes.
    async fn with_progress(
        &self,
        id: &CircuitId,
        wanted: KeylessCircuit,
    ) -> Result<Result<Option<(Circuit, Pin)>, String>, JobError> {
        let earlier = Arc::clone(&self.made);
        let raft = self.raft.clone();
        let own_id = id.clone();
        let is_needed = move |id: &CircuitId| {
            let is_missing = |ledger: &Ledger| {
                ledger.circuit(id).is_none() && KeylessCircuit::find(ledger, id).is_some()
            };
            leading_term(&raft.leadership()).is_some() && raft.with_ledger(is_missing)
        };
        let provide = move |store: &Store,
                            executor: &dyn KeygenExecutor,
                            progress: &KeygenProgress| match &wanted {
            _ if !is_needed(&own_id) => Ok(None),
            KeylessCircuit::BuiltIn(spec) => {
                let key = find_or_make(store, executor, spec, progress);
                key.and_then(|key| keep(store, &own_id, &key))
                    .map(Some)
                    .map_err(|error| error.to_string())
            }
            KeylessCircuit::Users(circuit) => {
                let known = earlier.lock().get(&circuit.id).cloned();
                if let Some(made) = known
                    && made.constraint_digest == circuit.constraints.digest
                    && let Ok(pin) = store.open(BlobId::file(made.proving_key))
                {
                    return Ok(Some((made, pin)));
                }
                let (made, pin) = make_for_user(store, executor, circuit, progress)?;
                // The key of constraints that were damaged after their check would prove nothing.
                let constraints = store.open(BlobId::file(circuit.constraints.digest));
                constraints.map_err(|error| error.to_string())?;
                earlier.lock().insert(circuit.id.clone(), made.clone());
                Ok(Some((made, pin)))
            }
        };
        self.watched(id, provide).await
    }

    /// Runs `work` on a circuit's key, and logs its progress.
    async fn watched<T: Send + 'static>(
        &self,
        id: &CircuitId,
        work: impl FnOnce(&Store, &dyn KeygenExecutor, &KeygenProgress) -> T + Send + 'static,
    ) -> Result<T, JobError> {
        let progress = Arc::new(KeygenProgress::default());
        let store = self.blobs.peers().store().clone();
        let shown = Arc::clone(&progress);
        let circuit = id.as_str();
        let quota_owner = owner_of(id);
        self.in_progress.lock().insert(circuit.to_owned(), Arc::clone(&progress));
        let pool = self.maker.pool.acting_for(quota_owner);
        let executor =
            self.maker.executor.clone().unwrap_or_else(|| Arc::new(OwnThreads(quota_owner)));
        let mut making = std::pin::pin!(pool.run(move || work(&store, &*executor, &progress)));
        loop {
            match tokio::time::timeout(PROGRESS_PAUSE, making.as_mut()).await {
                Ok(made) => {
                    self.in_progress.lock().remove(circuit);
                    return made;
                }
                Err(_) => {
                    let KeygenStatus { phase, done, total } = shown.status();
                    tracing::info!(circuit, %phase, done, total, "is working on a key");
                }
            }
        }
    }
}

enum KeylessCircuit {
    BuiltIn(&'static CircuitSpec),
    Users(Box<UserCircuit>),
}

impl KeylessCircuit {
    fn find(ledger: &Ledger, id: &CircuitId) -> Option<Self> {
        match ledger.user_circuit(id) {
            Some(circuit) => Some(Self::Users(Box::new(circuit.clone()))),
            None => catalog::find(id.as_str()).map(Self::BuiltIn),
        }
    }
}

/// Makes a key for a circuit that a user added without one.
fn make_for_user(
    store: &Store,
    executor: &dyn KeygenExecutor,
    circuit: &UserCircuit,
    progress: &KeygenProgress,
) -> Result<(Circuit, Pin), String> {
    let needed = KEY_MAKING_BYTES + 2 * circuit.constraints.bytes;
    if let Some(memory) = memory().filter(|memory| memory.free_bytes < needed) {
        // Otherwise one coordinator after the other could run out of memory.
        let [needed, free] = [needed, memory.free_bytes].map(|bytes| bytes >> 20);
        return Err(format!("making it takes {needed} MiB of memory, and {free} MiB are free"));
    }
    tracing::info!(circuit = %circuit.id, "makes a key (origin dev: one machine's randomness)");
    let constraints = store.path(&circuit.constraints.digest);
    let mut draft = store.begin(circuits::key_bytes(circuit)).map_err(|error| error.to_string())?;
    let mut made = Err("the key was not made".to_owned());
    let mut make = || {
        let file = std::io::BufWriter::new(&mut draft);
        made = circom::make_key(&constraints, file, progress, &Stop::new())
            .map_err(|error| error.to_string());
    };
    executor.run(&mut make);
    made?;
    let pin = draft.finish().map_err(|error| error.to_string())?;
    let verifier = circom::verifier_of_key(&pin.path()).map_err(|error| error.to_string())?;
    let constraints = circuit.constraints.digest;
    let zkey = pin.digest();
    Ok((circuits::registration(&circuit.id, constraints, zkey, &verifier, KeyOrigin::Dev), pin))
}

fn find_or_make(
    store: &Store,
    executor: &dyn KeygenExecutor,
    spec: &'static CircuitSpec,
    progress: &KeygenProgress,
) -> Result<ProvingKey, KeyError> {
    store.adopt_key(spec)?.map_or_else(|| make(executor, spec, progress), Ok)
}

fn make(
    executor: &dyn KeygenExecutor,
    spec: &'static CircuitSpec,
    progress: &KeygenProgress,
) -> Result<ProvingKey, KeyError> {
    let began = std::time::Instant::now();
    tracing::info!(
        circuit = spec.name,
        "makes a key (key origin dev: made by one machine's randomness)"
    );
    let mut made = None;
    let mut make =
        || made = Some(ProvingKey::generate_with(spec, &mut UnwrapErr(SysRng), progress));
    executor.run(&mut make);
    // If the workshop did not run the work, the key is made here.
    let key =
        made.unwrap_or_else(|| ProvingKey::generate_with(spec, &mut UnwrapErr(SysRng), progress))?;
    tracing::info!(
        circuit = spec.name,
        took_ms = zkpnet_base::common::millis(began.elapsed()),
        "made a key"
    );
    Ok(key)
}

/// Stores the key of a Merkle circuit. The pin keeps it until the ledger names it.
fn keep(store: &Store, id: &CircuitId, key: &ProvingKey) -> Result<(Circuit, Pin), KeyError> {
    Ok((registration(id.clone(), key), store.put_key(key)?))
}

/// The ledger's record of a Merkle circuit's key.
#[must_use]
pub fn registration(id: CircuitId, key: &ProvingKey) -> Circuit {
    Circuit {
        id,
        constraint_digest: Digest(key.circuit().shape().digest),
        proving_key: key.digest(),
        verifying_key: key.verifying_key().digest(),
        verifying_key_bytes: key.verifying_key().as_bytes().to_vec(),
        public_inputs: key.circuit().public_inputs.len() as u32,
        key_origin: key.origin().as_str().into(),
    }
}

impl Supervised for KeyKeeper {
    const NAME: &'static str = "key keeper";
    const MAILBOX_CAPACITY: usize = 256;
}

impl Actor for KeyKeeper {
    type Context = Context<Self>;

    fn started(&mut self, context: &mut Self::Context) {
        self.is_leading = leading_term(&self.parts.raft.leadership()).is_some();
        self.run(context);
    }
}

impl Handler<LeadershipChanged> for KeyKeeper {
    type Result = ();

    fn handle(&mut self, message: LeadershipChanged, context: &mut Self::Context) {
        self.is_leading = leading_term(&message).is_some();
        self.run(context);
    }
}

/// Whether a key may have to be made or examined after this event.
const fn concerns_keys(event: &Event) -> bool {
    matches!(
        event,
        Event::TaskSubmitted { .. } | Event::CircuitRegistered(_) | Event::CircuitAdded(_)
    )
}

impl Handler<Committed> for KeyKeeper {
    type Result = ();

    fn handle(&mut self, message: Committed, context: &mut Self::Context) {
        let is_gap = message.completeness == Completeness::AfterGap;
        if is_gap {
            self.is_leading = leading_term(&self.parts.raft.leadership()).is_some();
        }
        // A new task may need a circuit that has no key. Only the leader makes keys.
        let needs_look = |event: &Event| match event {
            Event::TaskSubmitted { circuit, .. } => {
                self.parts.raft.with_ledger(|ledger| ledger.circuit(circuit).is_none())
            }
            other => concerns_keys(other),
        };
        if self.is_leading && (is_gap || message.events.iter().any(needs_look)) {
            self.run(context);
        }
    }
}

impl Handler<Wake> for KeyKeeper {
    type Result = ();

    fn handle(&mut self, _: Wake, context: &mut Self::Context) {
        self.timer = None;
        // A party's pass ends first, or two slow failures would starve its other circuits.
        self.set_aside.retain(|id| self.providing.contains(&owner_of(id)));
        self.passed_over.clear();
        self.run(context);
    }
}

/// How long a replacement may take. In this time a key of the deepest circuit is made, checked by
/// the other coordinators, and registered.
const REPLACE_LIMIT: Duration = Duration::from_secs(120);

#[derive(Clone, Debug, PartialEq, Eq, Message)]
#[rtype(result = "Result<Circuit, ReplaceKeyError>")]
pub struct ReplaceKey {
    pub circuit: CircuitId,
    /// The verifying key to replace. A repeated request thus cannot replace the key that the first
    /// one has introduced. `None` gives the circuit its first key.
    pub replaces: Option<Digest>,
    /// A proving key in this node's folder. `None` makes a new key.
    pub key: Option<Digest>,
    /// For the audit record.
    pub author: Option<zkpnet_ledger::Author>,
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ReplaceKeyError {
    /// *Refused*: the origin of the new key does not suffice.
    #[error("the new key is not of the origin that this service demands (keys.require)")]
    NotAccepted,
    /// *Refused*: the circuit is unknown, or has no key yet.
    #[error("circuit {0} has no key that could be replaced")]
    NoKey(CircuitId),
    /// *Refused*: the circuit, the key or the cluster does not allow it.
    #[error("{0}")]
    Refused(String),
    /// *Unavailable*: only the leader replaces keys.
    #[error("this node does not lead")]
    NotLeader,
    /// *Unavailable*: nothing was replaced.
    #[error("{0}")]
    Unavailable(String),
    /// *Outcome unknown*: the key may have been replaced, or may still be replaced later.
    #[error("the outcome is not known: {0}")]
    OutcomeUnknown(String),
}

impl From<AskError> for ReplaceKeyError {
    fn from(error: AskError) -> Self {
        match error {
            AskError::NoReply(_) => Self::OutcomeUnknown(error.to_string()),
            AskError::Full(_) | AskError::Stopped(_) => Self::Unavailable(error.to_string()),
        }
    }
}

#[derive(Clone)]
pub struct KeyKeeperHandle {
    address: Address<KeyKeeper>,
    in_progress: InProgress,
}

impl KeyKeeperHandle {
    /// How far this node is with the circuit's key, in percent. `None` if it makes no key for it.
    #[must_use]
    pub fn progress(&self, circuit: &str) -> Option<u8> {
        let KeygenStatus { done, total, .. } = self.in_progress.lock().get(circuit)?.status();
        u8::try_from(done.saturating_mul(100).checked_div(total).unwrap_or(0)).ok()
    }

    /// Replaces a circuit's key. Returns the circuit with its new key.
    pub async fn replace(&self, request: ReplaceKey) -> Result<Circuit, ReplaceKeyError> {
        self.address.ask(request, REPLACE_LIMIT).await?
    }
}

impl Handler<Ask<ReplaceKey>> for KeyKeeper {
    type Result = ();

    fn handle(&mut self, ask: Ask<ReplaceKey>, _: &mut Self::Context) {
        let parts = self.parts.clone();
        actix_rt::spawn(async move {
            let Ask { message, reply } = ask;
            tracing::info!(
                circuit = %message.circuit,
                replaced = message.replaces.map(tracing::field::display),
                "an operator replaces a circuit's key"
            );
            reply.send(parts.replace(message).await);
        });
    }
}

impl Parts {
    /// Fetches an uploaded key that may be only in the bucket. `None` if it is not there.
    async fn upload_from_bucket(&self, key: Option<Digest>) -> Result<Option<Pin>, SpreadError> {
        let peers = self.blobs.peers();
        let Some(digest) = key.filter(|_| peers.bucket().is_some()) else { return Ok(None) };
        match peers.obtain(BlobId::file(digest)).await {
            Err(error @ SpreadError::Bucket) => Err(error),
            obtained => Ok(obtained.ok()),
        }
    }

    async fn replace(&self, request: ReplaceKey) -> Result<Circuit, ReplaceKeyError> {
        let ReplaceKey { circuit: id, replaces, key, author } = request;
        if leading_term(&self.raft.leadership()).is_none() {
            return Err(ReplaceKeyError::NotLeader);
        }
        let question = |ledger: &Ledger| ledger.circuit(&id).map(|circuit| circuit.verifying_key);
        let unavailable =
            |error: &dyn std::error::Error| ReplaceKeyError::Unavailable(error.to_string());
        let known = self.raft.with_ledger(question);
        let spec = catalog::find(id.as_str()).filter(|_| known.is_some() || replaces.is_none());
        let Some(spec) = spec else { return Err(ReplaceKeyError::NoKey(id)) };
        if let Some(known) = known.filter(|known| Some(*known) != replaces) {
            return Err(ReplaceKeyError::Refused(format!(
                "the verifying key of {id} is {known} by now"
            )));
        }
        if key.is_none() && !self.requirements.accepts(None) {
            return Err(ReplaceKeyError::NotAccepted);
        }
        let _pin = self.upload_from_bucket(key).await.map_err(|error| unavailable(&error))?;
        let own_id = id.clone();
        let provided = self.watched(&id, move |store, executor, progress| {
            let key = match key {
                Some(digest) => store.chosen_key(spec, &digest),
                None => make(executor, spec, progress),
            };
            keep(store, &own_id, &key?)
        });
        let provided = provided.await.map_err(|error| unavailable(&error))?;
        let (circuit, _key) =
            provided.map_err(|error| ReplaceKeyError::Refused(error.to_string()))?;
        super::raft_node::on_behalf_of(author, self.install(replaces, circuit)).await
    }

    async fn install(
        &self,
        replaces: Option<Digest>,
        circuit: Circuit,
    ) -> Result<Circuit, ReplaceKeyError> {
        if !self.requirements.accepts(Some(&circuit)) {
            return Err(ReplaceKeyError::NotAccepted);
        }
        self.publish(&circuit).await.map_err(ReplaceKeyError::Unavailable)?;
        let key = Box::new(circuit.clone());
        let command = match replaces {
            Some(replaced) => Command::ReplaceKey { replaced, circuit: key },
            None => Command::RegisterCircuit(key),
        };
        match self.raft.propose(command).await.map(|decided| decided.reply) {
            Ok(Ok(_)) => {
                tracing::info!(
                    circuit = %circuit.id,
                    key = %circuit.proving_key,
                    "the circuit has another key"
                );
                Ok(circuit)
            }
            Ok(Err(Rejection::CircuitConflict)) => {
                Err(ReplaceKeyError::Refused("the circuit got another key meanwhile".into()))
            }
            Ok(Err(rejection)) => Err(ReplaceKeyError::Refused(rejection.to_string())),
            Err(ProposeError::NotLeader { .. }) => Err(ReplaceKeyError::NotLeader),
            Err(error @ ProposeError::OutcomeUnknown { .. }) => {
                Err(ReplaceKeyError::OutcomeUnknown(error.to_string()))
            }
            Err(error) => Err(ReplaceKeyError::Unavailable(error.to_string())),
        }
    }
}

#[cfg(test)]
mod tests;
