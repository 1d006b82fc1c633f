//! The real prover: Groth16 with the keys of a folder. Recently used keys stay in memory.
//!
//! A key that the folder lacks is fetched from a [`KeySource`], checked, and stored. Everything
//! here blocks, and runs on the prover's own threads.

use super::self_test::{SelfTestProof, SelfTester};
use super::users::{self, KeySource, UserCircuits};
use super::{
    Limits, Made, NoShare, ProofMaker, Prove, Shares, USER_CIRCUIT, circuit_label, label_of_curve,
    record_phases,
};
use crate::actors::key_keeper::KeygenExecutor;
use crate::common::lock;
use crate::ledger::{CircuitId, Digest, FailureCause, FailureKind};
use crate::proof::{
    CheckedProof, CircuitInput, CircuitSpec, Digest32, FileStore, KeyError, KeyStore, MemoryBound,
    ProveError, ProvingKey, Stop, UserInput, groth16,
};
use crate::telemetry::table;
use metrics::Gauge;
use rayon::ThreadPoolBuildError;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

/// The most memory that it takes to make a key: the key itself, and the tables of both generators.
/// These take up to 80 MB, and half as much again while they grow.
const KEY_MAKING: MemoryBound = MemoryBound { whole: 192 << 20, each_thread: 1 << 20 };
/// How often a proof that waits for its key checks whether it is still wanted.
const STOP_CHECK: Duration = Duration::from_millis(50);

pub struct Groth16Prover {
    store: KeyStore,
    source: Option<Arc<dyn KeySource>>,
    memory: Arc<Mutex<LoadedKeys>>,
    users: UserCircuits,
    loading: Loading,
    shares: Arc<Shares>,
    tester: SelfTester,
}

impl Groth16Prover {
    /// A prover that reads its keys from `store`, and keeps all used ones in memory.
    #[must_use]
    pub fn new(store: KeyStore) -> Self {
        let memory = Arc::new(Mutex::new(LoadedKeys::new()));
        let limits = Limits { threads: num_cpus::get(), memory_bytes_max: u64::MAX };
        let shares = Arc::new(Shares::new(limits));
        let users = UserCircuits::new(store.files().clone());
        let (loading, tester) = Default::default();
        Self { store, source: None, memory, users, loading, shares, tester }
    }

    /// Sets the limits for all proofs together.
    #[must_use]
    pub fn with_limits(self, limits: Limits) -> Self {
        Self { shares: Arc::new(Shares::new(limits)), ..self }
    }

    /// Keeps at most this many bytes of keys in memory, but always the key in use.
    #[must_use]
    pub fn with_memory_limit(mut self, bytes_max: u64) -> Self {
        self.memory().bytes_max = bytes_max;
        self.users.bytes_max = bytes_max;
        self
    }

    /// Refuses users' circuits that need more memory than this. They are refused in any case if the
    /// machine has too little free memory.
    #[must_use]
    pub fn with_circuits_up_to(mut self, memory_bytes: u64) -> Self {
        self.users.memory_bytes_max = memory_bytes;
        self
    }

    /// Stores the files of users' circuits in this folder, and at most `bytes_max` bytes of them.
    /// Without this, they are in the folder of the keys, and nothing is deleted.
    #[must_use]
    pub fn with_circuit_files(mut self, folder: FileStore, bytes_max: u64) -> Self {
        (self.users.files, self.users.files_bytes_max) = (folder, Some(bytes_max));
        self
    }

    /// Gives frequently used keys tables of at most this many bytes in total. 0 is the default and
    /// means no tables.
    #[must_use]
    pub fn with_tables(self, bytes_max: u64) -> Self {
        self.memory().tables_bytes_max = bytes_max;
        self
    }

    /// Fetches missing keys from `source`.
    #[must_use]
    pub fn with_source(self, source: Arc<dyn KeySource>) -> Self {
        Self { source: Some(source), ..self }
    }

    /// Loads a circuit's key from the folder into memory, if the folder has one. Blocks.
    ///
    /// # Errors
    /// When the folder or the key is damaged.
    pub fn preload(&self, circuit: &CircuitSpec) -> Result<(), KeyError> {
        let Some(manifest) = self.store.find(circuit)? else { return Ok(()) };
        let key = self.store.load(&manifest.proving_key)?;
        // This is only a warning. A proof that needs the key reports the error.
        if let Err(error) = self.make_ready(&key, &Stop::new()) {
            tracing::warn!(
                circuit = circuit.name,
                error = into_cause(error).message(),
                "the key is not ready for proofs"
            );
        }
        self.memory().put(Digest(*manifest.proving_key.as_bytes()), key);
        Ok(())
    }

    fn memory(&self) -> MutexGuard<'_, LoadedKeys> {
        lock(&self.memory)
    }

    /// The key with this digest: from memory, from the folder, or from the source.
    fn key(&self, digest: Digest, stop: &Stop) -> Result<Arc<ProvingKey>, FailureCause> {
        let known = || self.memory().get(digest);
        if let Some(key) = known() {
            return Ok(key);
        }
        let _alone =
            self.loading.enter(digest, stop).ok_or(NoShare::Stopped).map_err(into_cause)?;
        if let Some(key) = known() {
            return Ok(key);
        }
        let key = self
            .find(&Digest32::new(digest.0))
            .map_err(|reason| FailureCause::new(FailureKind::KeyUnavailable, &reason))?;
        self.make_ready(&key, stop).map_err(into_cause)?;
        self.memory().put(digest, Arc::clone(&key));
        Ok(key)
    }

    /// Prepares a key for proofs. This takes threads, but no memory except the key's own.
    fn make_ready(&self, key: &ProvingKey, stop: &Stop) -> Result<(), NotMade> {
        let share = self.shares.take(MemoryBound::default(), stop)?;
        share.run(|| key.prover().map(drop)).map_err(|error| NotMade::Proof(error.into()))
    }

    /// Makes tables for a frequently used key in the background. This takes one thread, only when
    /// no proof waits for it, and lends the thread to proofs that arrive.
    fn make_tables_in_time(&self, digest: Digest, key: &Arc<ProvingKey>) {
        let Some(bytes_max) = self.memory().proved(digest) else { return };
        let set_aside = TableReservation(Arc::clone(&self.memory));
        let (key, shares) = (Arc::clone(key), Arc::clone(&self.shares));
        let make = move || {
            let made = shares.take_idle().map_err(NotMade::from).and_then(|share| {
                let made = share.run(|pause| key.make_tables_in_pieces(bytes_max, pause));
                made.map_err(|error| NotMade::Proof(error.into()))
            });
            drop(set_aside);
            match made {
                Ok(()) => {
                    tracing::info!(
                        key = %key.digest(),
                        bytes = key.tables_bytes(),
                        "a key that is used often has tables"
                    );
                }
                Err(error) => {
                    tracing::warn!(
                        key = %key.digest(),
                        error = into_cause(error).message(),
                        "a key gets no tables"
                    );
                }
            }
        };
        // Without a thread that makes tables, proofs simply continue without them.
        if let Err(error) = std::thread::Builder::new().name("tables".to_owned()).spawn(make) {
            tracing::warn!(%error, "no thread to make tables");
        }
    }

    /// Waits for threads and memory, and proves.
    fn prove(&self, key: &ProvingKey, request: &Prove) -> Result<CheckedProof, NotMade> {
        // The key was prepared when it was loaded. If tables are finished while this proof waits,
        // it uses them only if they need no more memory than `bound`.
        let bound = key.prover().map_err(ProveError::from)?.proof_bound();
        let began = Instant::now();
        let share = self.shares.take(bound, &request.stop)?;
        let waited = began.elapsed();
        let prove = || key.prove_until(&request.input, &bound, &request.stop, &|| began.elapsed());
        let made = share.run(prove)?;
        record_phases(key.circuit().name, waited, &made.times, made.proof.took());
        Ok(made.proof)
    }

    fn find(&self, digest: &Digest32) -> Result<Arc<ProvingKey>, String> {
        let missing = match self.store.load(digest) {
            Ok(key) => return Ok(key),
            Err(error) => error,
        };
        let Some(source) = &self.source else { return Err(missing.to_string()) };
        if !matches!(missing, KeyError::NotFound { .. }) {
            tracing::warn!(error = %missing, "the stored key cannot be used and is fetched again");
        }
        let bundle = source.fetch(digest)?;
        let key = self.store.open_bundle(digest, &bundle).map_err(|error| error.to_string())?;
        tracing::info!(circuit = key.circuit().name, key = %digest, "fetched a proving key");
        // With a full disk the worker can still prove. The next process fetches the key again.
        if let Err(error) = self.store.store(&key) {
            tracing::warn!(%error, "the fetched key is not stored, and is used from memory");
        }
        Ok(key)
    }
}

/// The keys that are being loaded or fetched, each by one proof. Other proofs that need the same
/// key wait, and proofs that need another key do not. There are never more of these keys than
/// concurrent proofs.
#[derive(Default)]
struct Loading {
    digests: Mutex<BTreeSet<Digest>>,
    changed: Condvar,
}

/// Marks a key as being loaded until this is dropped.
struct Alone<'a> {
    loading: &'a Loading,
    digest: Digest,
}

impl Loading {
    /// Waits until no other proof loads this key. Returns `None` if the key is not wanted any more.
    fn enter(&self, digest: Digest, stop: &Stop) -> Option<Alone<'_>> {
        let mut digests = lock(&self.digests);
        while !stop.is_stopped() {
            if digests.insert(digest) {
                return Some(Alone { loading: self, digest });
            }
            let woken = self.changed.wait_timeout(digests, STOP_CHECK);
            digests = woken.unwrap_or_else(PoisonError::into_inner).0;
        }
        None
    }
}

impl Drop for Alone<'_> {
    fn drop(&mut self) {
        lock(&self.loading.digests).remove(&self.digest);
        self.loading.changed.notify_all();
    }
}

/// Memory that is reserved for tables until they are made or given up, even by a panic.
struct TableReservation(Arc<Mutex<LoadedKeys>>);

impl Drop for TableReservation {
    fn drop(&mut self) {
        lock(&self.0).tables_are_made();
    }
}

/// Why a proof was not made.
enum NotMade {
    Proof(ProveError),
    Threads(ThreadPoolBuildError),
}

impl From<ProveError> for NotMade {
    fn from(error: ProveError) -> Self {
        NotMade::Proof(error)
    }
}

impl From<NoShare> for NotMade {
    fn from(reason: NoShare) -> Self {
        match reason {
            NoShare::Stopped => NotMade::Proof(groth16::ProveError::Stopped.into()),
            NoShare::Threads(error) => NotMade::Threads(error),
        }
    }
}

fn into_cause(reason: impl Into<NotMade>) -> FailureCause {
    match reason.into() {
        NotMade::Proof(error) => FailureCause::new(kind_of(&error), &error.to_string()),
        NotMade::Threads(error) => FailureCause::new(FailureKind::ProverError, &error.to_string()),
    }
}

fn kind_of(error: &ProveError) -> FailureKind {
    match error {
        ProveError::Input(_) => FailureKind::InputUnreadable,
        ProveError::Prover(groth16::ProveError::Unsatisfied { .. }) => {
            FailureKind::WitnessUnsatisfied
        }
        ProveError::WrongProof => FailureKind::InvalidProof,
        ProveError::Prepare(_) => FailureKind::KeyUnavailable,
        ProveError::Prover(_) => FailureKind::ProverError,
    }
}

impl Groth16Prover {
    /// Proves a circuit that a user added.
    fn prove_user_circuit(&self, input: &UserInput, request: &Prove) -> Result<Made, FailureCause> {
        let (key, stop) = (request.proving_key, &request.stop);
        let circuit = match self.users.get(input, key) {
            Some(circuit) => circuit,
            None => {
                let stopped = || into_cause(NoShare::Stopped);
                let _alone = self.loading.enter(key, stop).ok_or_else(stopped)?;
                match self.users.get(input, key) {
                    Some(circuit) => circuit,
                    None => self.users.load(input, key, self.source.as_deref())?,
                }
            }
        };
        let inputs = self.users.inputs(input, self.source.as_deref())?;
        let began = Instant::now();
        let prover = &circuit.prover;
        let share = self.shares.take(prover.proof_bound(), stop).map_err(into_cause)?;
        let waited = began.elapsed();
        let made = share.run(|| prover.prove(&inputs, stop, &|| began.elapsed()));
        let made = made.map_err(|error| users::cause(&error))?;
        let label = label_of_curve(prover.description().curve);
        record_phases(label, waited, &made.times, Duration::ZERO);
        Ok(Made::OfUserCircuit(users::reported(&made)))
    }
}

impl ProofMaker for Groth16Prover {
    fn make(&self, request: &Prove) -> Result<Made, FailureCause> {
        if let CircuitInput::User(input) = &request.input {
            let prove = || self.prove_user_circuit(input, request);
            return self.users.with_intact_files(input, request.proving_key, prove);
        }
        let key = self.key(request.proving_key, &request.stop)?;
        if key.circuit().name != request.circuit.as_str() {
            return Err(FailureCause::new(
                FailureKind::KeyUnavailable,
                "the key is for another circuit",
            ));
        }
        let proof = self.prove(&key, request).map_err(into_cause)?;
        self.make_tables_in_time(request.proving_key, &key);
        Ok(Made::Checked(proof))
    }

    fn held_keys(&self) -> BTreeSet<CircuitId> {
        self.memory().circuits()
    }

    fn self_test(&self, challenge: u64) -> Option<Vec<SelfTestProof>> {
        let share = self.shares.take(MemoryBound::default(), &Stop::new()).ok()?;
        let proofs = share.run(|| self.tester.prove(challenge));
        let proofs =
            proofs.inspect_err(|error| tracing::error!(%error, "the self-test has failed"));
        Some(proofs.unwrap_or_default())
    }

    fn label(&self, request: &Prove) -> &'static str {
        let CircuitInput::User(input) = &request.input else {
            return circuit_label(&request.circuit);
        };
        // Without its files, the curve is not known.
        let circuit = self.users.get(input, request.proving_key);
        circuit.map_or(USER_CIRCUIT, |circuit| label_of_curve(circuit.prover.description().curve))
    }
}

impl KeygenExecutor for Groth16Prover {
    /// Makes a key as if it were a proof: after the waiting proofs, and on no threads that belong
    /// to proofs.
    fn run(&self, work: &mut (dyn FnMut() + Send)) {
        match self.shares.take(KEY_MAKING, &Stop::new()) {
            Ok(share) => share.run(work),
            // Without threads of its own, this runs on those of the process.
            Err(_) => work(),
        }
    }
}

// Decides which keys stay in memory, and which of them have tables. Tables are precomputed
// multiples that make a key's proofs cheaper.
//
// The least recently used keys are evicted first. When memory is short, tables are evicted before
// keys, because proofs work without them.
//
// A key gets tables when enough of the latest proofs used it that the tables will pay off. Tables
// are made for one key at a time, within what the limits for tables and for keys leave free. The
// memory that they will need is reserved while they are made. A key's tables are evicted only for
// a key that is used more than twice as often, to avoid thrashing. A key that has lost its tables
// must earn new ones.

/// How many proofs a key needs before it gets tables. Making tables costs as much as some tens of
/// proofs.
const TABLES_AFTER_PROOFS: u64 = 8;
/// When this many proofs are counted, all counts are halved, so that old proofs lose their weight.
const COUNTED_PROOFS_MAX: u64 = 128;

pub(super) struct LoadedKeys {
    keys: BTreeMap<Digest, Loaded>,
    /// The most bytes of keys, including their tables.
    pub(super) bytes_max: u64,
    /// The most bytes of tables. 0 means no tables.
    pub(super) tables_bytes_max: u64,
    /// Counts uses. The key with the smallest number was used least recently.
    uses: u64,
    /// The key whose tables are being made, and the bytes that they will take.
    being_made: Option<(Digest, u64)>,
    count_gauge: Gauge,
    bytes_gauge: Gauge,
}

struct Loaded {
    key: Arc<ProvingKey>,
    used: u64,
    /// How many of the latest proofs used this key.
    proofs: u64,
    /// A size that was too small for any tables. It is not tried again.
    too_few_bytes: u64,
}

impl LoadedKeys {
    pub(super) fn new() -> Self {
        Self {
            keys: BTreeMap::new(),
            bytes_max: u64::MAX,
            tables_bytes_max: 0,
            uses: 0,
            being_made: None,
            count_gauge: table::PROVER_KEYS.gauge(&[]),
            bytes_gauge: table::PROVER_KEY_BYTES.gauge(&[]),
        }
    }

    pub(super) fn get(&mut self, digest: Digest) -> Option<Arc<ProvingKey>> {
        self.uses += 1;
        let loaded = self.keys.get_mut(&digest)?;
        loaded.used = self.uses;
        Some(Arc::clone(&loaded.key))
    }

    /// Adds a key, and evicts tables and keys until all fit. The new key stays, whatever its size.
    pub(super) fn put(&mut self, digest: Digest, key: Arc<ProvingKey>) {
        self.uses += 1;
        self.keys.insert(digest, Loaded { key, used: self.uses, proofs: 0, too_few_bytes: 0 });
        self.make_room();
    }

    /// Counts a proof. If the key is due for tables, this reserves memory for them and returns the
    /// most bytes that they may take. The caller must call [`Self::tables_are_made`] when the
    /// tables are made, or will not be.
    pub(super) fn proved(&mut self, digest: Digest) -> Option<u64> {
        self.keys.get_mut(&digest)?.proofs += 1;
        if self.keys.values().map(|loaded| loaded.proofs).sum::<u64>() >= COUNTED_PROOFS_MAX {
            self.keys.values_mut().for_each(|loaded| loaded.proofs /= 2);
        }
        let Loaded { key, proofs, too_few_bytes, .. } = self.keys.get(&digest)?;
        let (key, proofs, too_few_bytes) = (Arc::clone(key), *proofs, *too_few_bytes);
        let has_time_come = proofs >= TABLES_AFTER_PROOFS && key.tables_bytes() == 0;
        if self.tables_bytes_max == 0 || self.being_made.is_some() || !has_time_come {
            return None;
        }
        // Other keys lose tables only if that helps. If everything that may be evicted is still not
        // enough for any tables, nothing is evicted.
        let may_lose = |loaded: &Loaded| 2 * loaded.proofs < proofs;
        let lost = self
            .keys
            .values()
            .filter(|loaded| may_lose(loaded))
            .map(|loaded| loaded.key.tables_bytes());
        let wanted = key.tables_bytes_for(self.free_for_tables().saturating_add(lost.sum()));
        while key.tables_bytes_for(self.free_for_tables()) < wanted
            && self.drop_oldest_tables(may_lose)
        {}
        let bytes_max = self.free_for_tables();
        let bytes = key.tables_bytes_for(bytes_max);
        if bytes <= too_few_bytes {
            return None;
        }
        self.being_made = Some((digest, bytes));
        Some(bytes_max)
    }

    /// Ends the reservation, because the tables are made or will not be.
    fn tables_are_made(&mut self) {
        let Some((digest, bytes)) = self.being_made.take() else { return };
        if let Some(loaded) =
            self.keys.get_mut(&digest).filter(|loaded| loaded.key.tables_bytes() == 0)
        {
            loaded.too_few_bytes = bytes;
        }
        self.make_room();
    }

    /// How many more bytes tables could take.
    fn free_for_tables(&self) -> u64 {
        let of_tables = self.tables_bytes_max.saturating_sub(self.tables_bytes());
        of_tables.min(self.bytes_max.saturating_sub(self.bytes()))
    }

    pub(super) fn circuits(&self) -> BTreeSet<CircuitId> {
        let names = self.keys.values().map(|loaded| loaded.key.circuit().name);
        names.filter_map(|name| CircuitId::new(name).ok()).collect()
    }

    fn make_room(&mut self) {
        while self.bytes() > self.bytes_max && self.drop_oldest_tables(|_| true) {}
        while self.bytes() > self.bytes_max && self.keys.len() > 1 {
            let Some(oldest) = self.oldest(|_| true) else { break };
            tracing::debug!(key = %oldest, "a proving key leaves the memory");
            self.keys.remove(&oldest);
        }
        self.count_gauge.set(self.keys.len() as f64);
        self.bytes_gauge.set(self.bytes() as f64);
    }

    /// Evicts the tables of the least recently used key among those that may lose them. That key
    /// must earn new tables. Returns whether there were any.
    fn drop_oldest_tables(&mut self, may_lose: impl Fn(&Loaded) -> bool) -> bool {
        let oldest = self.oldest(|loaded| loaded.key.tables_bytes() > 0 && may_lose(loaded));
        let Some(loaded) = oldest.and_then(|oldest| self.keys.get_mut(&oldest)) else {
            return false;
        };
        tracing::debug!(key = %loaded.key.digest(), "a proving key loses its tables");
        loaded.key.drop_tables();
        loaded.proofs = 0;
        true
    }

    fn oldest(&self, which: impl Fn(&Loaded) -> bool) -> Option<Digest> {
        let candidates = self.keys.iter().filter(|(_, loaded)| which(loaded));
        candidates.min_by_key(|(_, loaded)| loaded.used).map(|(digest, _)| *digest)
    }

    /// The bytes of all keys and their tables, and the reserved bytes.
    fn bytes(&self) -> u64 {
        let of_keys: u64 = self.keys.values().map(|loaded| loaded.key.memory_bytes()).sum();
        let to_be_made = self.being_made.map_or(0, |(digest, bytes)| {
            // Some of the new tables may exist already.
            bytes.saturating_sub(
                self.keys.get(&digest).map_or(0, |loaded| loaded.key.tables_bytes()),
            )
        });
        of_keys + to_be_made
    }

    fn tables_bytes(&self) -> u64 {
        self.keys.values().map(|loaded| loaded.key.tables_bytes()).sum()
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;
    use crate::proof::catalog;
    use std::sync::mpsc;

    #[test]
    fn a_key_is_made_on_the_threads_that_proofs_share() {
        let folder = tempfile::tempdir().unwrap();
        let limits = Limits { threads: 3, memory_bytes_max: 1 };
        let prover = Groth16Prover::new(KeyStore::open(folder.path()).unwrap()).with_limits(limits);
        let proof = prover.shares.take(MemoryBound::default(), &Stop::new()).unwrap();
        std::thread::scope(|scope| {
            let (send, done) = mpsc::channel();
            let prover = &prover;
            scope.spawn(move || {
                prover.run(&mut || send.send(rayon::current_num_threads()).unwrap())
            });
            prover.shares.until_waiting(1);
            assert!(done.try_recv().is_err(), "the threads are a proof's");
            drop(proof);
            let threads = done.recv().unwrap();
            assert!((1..=3).contains(&threads), "{threads} threads");
        });
    }

    #[test]
    fn a_key_that_is_being_loaded_keeps_nobody_from_another_one() {
        let loading = Loading::default();
        let (one, other) = (Digest([1; 32]), Digest([2; 32]));
        let first = loading.enter(one, &Stop::new()).unwrap();
        assert!(loading.enter(other, &Stop::new()).is_some());
        let stopped = Stop::new();
        stopped.stop();
        assert!(loading.enter(one, &stopped).is_none(), "it is being loaded");
        std::thread::scope(|scope| {
            let waiting = scope.spawn(|| loading.enter(one, &Stop::new()).is_some());
            drop(first);
            assert!(waiting.join().unwrap());
        });
        assert!(lock(&loading.digests).is_empty());
    }

    fn key(name: &str) -> (Digest, Arc<ProvingKey>) {
        let circuit = catalog::find(name).unwrap();
        let key = ProvingKey::generate(circuit, &mut rand_core::OsRng).unwrap();
        key.prover().unwrap();
        (Digest(*key.digest().as_bytes()), Arc::new(key))
    }

    fn loaded(keys: &[&(Digest, Arc<ProvingKey>)]) -> LoadedKeys {
        let mut loaded = LoadedKeys::new();
        keys.iter().for_each(|(digest, key)| loaded.put(*digest, Arc::clone(key)));
        loaded
    }

    /// Makes `proofs` proofs with the key, and tables when they are due. Returns how often tables
    /// were made.
    fn prove(
        loaded: &mut LoadedKeys,
        (digest, key): &(Digest, Arc<ProvingKey>),
        proofs: u64,
    ) -> u64 {
        let mut made = 0;
        for _ in 0..proofs {
            loaded.get(*digest);
            if let Some(bytes_max) = loaded.proved(*digest) {
                let (_, bytes) = loaded.being_made.unwrap();
                key.make_tables(bytes_max).unwrap();
                assert_eq!(key.tables_bytes(), bytes);
                loaded.tables_are_made();
                made += 1;
            }
            assert!(loaded.tables_bytes() <= loaded.tables_bytes_max);
            assert!(loaded.bytes() <= loaded.bytes_max);
        }
        made
    }

    #[test]
    fn tables_go_before_keys_and_the_least_recently_used_first() {
        let (first, second) = (key("merkle-poseidon-4"), key("merkle-poseidon-8"));
        let mut loaded = LoadedKeys { tables_bytes_max: u64::MAX, ..loaded(&[&first, &second]) };
        for (_, key) in [&first, &second] {
            key.make_tables(4 * key.memory_bytes()).unwrap();
            assert!(key.tables_bytes() > 0);
        }
        assert!(loaded.get(first.0).is_some());

        loaded.bytes_max = loaded.bytes() - 1;
        loaded.make_room();
        assert!(
            first.1.tables_bytes() > 0 && second.1.tables_bytes() == 0,
            "the second was used less recently"
        );

        loaded.bytes_max = loaded.bytes() - 1;
        loaded.make_room();
        assert_eq!((first.1.tables_bytes(), loaded.keys.len()), (0, 2));

        loaded.bytes_max = loaded.bytes() - 1;
        loaded.make_room();
        assert_eq!(loaded.keys.keys().collect::<Vec<_>>(), [&first.0]);
    }

    #[test]
    fn a_key_gets_tables_when_they_pay_and_not_while_others_are_made() {
        let (first, second) = (key("merkle-poseidon-4"), key("merkle-poseidon-8"));
        let mut loaded = loaded(&[&first, &second]);
        assert!((1..100).all(|_| loaded.proved(first.0).is_none()), "tables are switched off");
        loaded.keys.values_mut().for_each(|loaded| loaded.proofs = 0);

        loaded.tables_bytes_max = 64 << 20;
        assert!((1..TABLES_AFTER_PROOFS).all(|_| loaded.proved(first.0).is_none()));
        loaded.proved(first.0).unwrap();
        let bytes = first.1.tables_bytes_for(64 << 20);
        assert_eq!(loaded.bytes(), first.1.memory_bytes() + second.1.memory_bytes() + bytes);
        assert!(
            (1..50).all(|_| loaded.proved(first.0).is_none() && loaded.proved(second.0).is_none())
        );
        // No tables were made, and another attempt would fail as well.
        loaded.tables_are_made();
        assert_eq!(loaded.proved(first.0), None);
        assert!(loaded.proved(second.0).is_some());
    }

    #[test]
    fn tables_are_made_within_what_other_tables_and_keys_leave() {
        let (first, second) = (key("merkle-poseidon-4"), key("merkle-poseidon-8"));
        let mut loaded = loaded(&[&first, &second]);
        // Enough for each key alone, but not for both.
        let (of_first, of_second) =
            (first.1.tables_bytes_for(64 << 20), second.1.tables_bytes_for(64 << 20));
        loaded.tables_bytes_max = of_first + of_second / 2;
        assert_eq!((prove(&mut loaded, &first, 10), first.1.tables_bytes()), (1, of_first));
        assert_eq!(prove(&mut loaded, &second, 10), 1);
        assert!(
            first.1.tables_bytes() == of_first && second.1.tables_bytes() > 0,
            "both have some"
        );

        [&first, &second].iter().for_each(|(_, key)| key.drop_tables());
        // The keys leave less room than tables may take.
        loaded.bytes_max = loaded.bytes() + of_first / 2;
        assert_eq!(prove(&mut loaded, &first, 10), 1);
        assert!((1..=of_first / 2).contains(&first.1.tables_bytes()));
        first.1.drop_tables();
        loaded.bytes_max = loaded.bytes();
        assert_eq!(prove(&mut loaded, &first, 10), 0, "no room is left");
    }

    #[test]
    fn tables_go_from_a_key_that_is_used_little_to_one_that_is_used_much_and_back() {
        let (first, second) = (key("merkle-poseidon-4"), key("merkle-poseidon-8"));
        let mut loaded = loaded(&[&first, &second]);
        // Enough for either key alone. When the first key has its tables, the rest is too small for
        // the second.
        let (of_first, of_second) =
            (|max| first.1.tables_bytes_for(max), |max| second.1.tables_bytes_for(max));
        let fits_one = |max: &u64| of_second(*max) > 0 && of_second(max - of_first(*max)) == 0;
        loaded.tables_bytes_max = (1..64).map(|step| step << 18).find(fits_one).unwrap();
        assert!(of_first(loaded.tables_bytes_max) > 0);
        let have = || [&first, &second].map(|(_, key)| key.tables_bytes() > 0);
        prove(&mut loaded, &first, 20);
        assert_eq!(have(), [true, false]);
        let taking_turns: u64 =
            (0..300).map(|_| prove(&mut loaded, &first, 1) + prove(&mut loaded, &second, 1)).sum();
        assert_eq!((have(), taking_turns), ([true, false], 0), "they threw out each other's");
        prove(&mut loaded, &second, 200);
        assert_eq!(have(), [false, true]);
        prove(&mut loaded, &first, 200);
        assert_eq!(have(), [true, false], "what is used much again has tables again");
    }
}
