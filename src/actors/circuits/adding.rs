//! Checks the files and the key of a circuit, and adds it or replaces its key.

use super::{
    CircuitError, CircuitService, NewCircuit, UserCircuitView, has_r1cs, named, paths, registration,
};
use crate::codec;
use crate::common::lock;
use crate::ledger::{
    BlobId, Circuit, CircuitId, Command, Digest, FileRef, PutCircuit, RulesVersion,
    USERS_PUBLIC_INPUTS_MAX, UserCircuit, Worker, WorkerState,
};
use crate::proof::circom::{self, Details, Inspection, Refusal};
use crate::proof::files::Progress;
use crate::proof::groth16::circom::TestKeys;
use crate::proof::groth16::{KeygenProgress, Stop};
use crate::proof::{FileError, FileStore, KeyOrigin};
use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

/// The most public signals before version 5 of the ledger's rules.
const EARLIER_SIGNALS_MAX: u32 = 128;

/// How long the reason for a refusal is kept, and for how many circuits.
const REFUSAL_KEPT: Duration = Duration::from_secs(60);
const REFUSALS_MAX: usize = 64;

/// A circuit that was refused.
pub(super) struct Refused {
    new: NewCircuit,
    test_keys: TestKeys,
    field: &'static str,
    reason: String,
    at: Instant,
}

/// How a circuit is added.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct AddOptions {
    /// Whether it may take the name of another circuit. Open tasks finish with that one.
    pub(crate) replace: bool,
    /// Whether a key with which anyone can forge proofs is accepted, with the origin `dev`.
    pub(crate) allow_test_key: bool,
}

impl CircuitService {
    /// Checks the files of a circuit, and adds it. Checking the key of a large circuit takes
    /// minutes. If the caller leaves, the work continues, and a repeated request finds the result.
    ///
    /// # Errors
    /// Names the file that is wrong, and why.
    pub async fn add(&self, new: NewCircuit) -> Result<UserCircuitView, CircuitError> {
        self.add_with(new, AddOptions::default()).await
    }

    pub(crate) async fn add_with(
        &self,
        new: NewCircuit,
        options: AddOptions,
    ) -> Result<UserCircuitView, CircuitError> {
        self.require_leader().await?;
        if let Some(known) = self.added(&new.id).filter(|known| is_same(known, &new, options)) {
            return Ok(known);
        }
        let adding = Adding::begin(&self.adding, &new)?;
        let (service, added) = (self.clone(), new.clone());
        // The task does not end when the client leaves.
        let adding = actix_rt::spawn(async move {
            let _adding = adding;
            service.check_and_add(&added, options).await
        });
        match adding.await {
            Ok(result) => result?,
            Err(_) => return Err(CircuitError::OutcomeUnknown("checking it failed".to_owned())),
        }
        self.added(&new.id).ok_or(CircuitError::Unknown(new.id))
    }

    async fn check_and_add(
        &self,
        new: &NewCircuit,
        options: AddOptions,
    ) -> Result<(), CircuitError> {
        let named = [
            ("zkey", new.zkey),
            ("r1cs", Some(new.r1cs)),
            ("wasm", new.wasm),
            ("sym", new.sym),
            ("ptau", new.ptau),
        ];
        let _pins = self.require_uploaded(new.id.tenant(), &named).await?;
        let test_keys = if options.allow_test_key { TestKeys::Allow } else { TestKeys::Refuse };
        let inspected = self.inspected(new, test_keys).await?;
        // The files may have been uploaded long ago, and deleted on other coordinators since.
        let files = inspected.circuit.files().map(|file| file.digest);
        for file in files.chain(new.zkey).collect::<BTreeSet<_>>() {
            self.blobs.peers().replicate(BlobId::file(file)).await?;
        }
        let known = self.added(&new.id);
        let replace = options.replace && known.is_some();
        if replace {
            self.require_worker_for(&inspected)?;
        }
        let lacks_only_key = known.is_some_and(|known| {
            known.key.is_none() && known.circuit.fingerprint() == inspected.circuit.fingerprint()
        });
        // A test key needs a version of its own, which says that it needs a newer worker.
        let is_sound = |key: &Circuit| &*key.key_origin != KeyOrigin::Dev.as_str();
        let command = match inspected.key.clone().filter(|key| lacks_only_key && is_sound(key)) {
            Some(key) => Command::RegisterCircuit(Box::new(key)),
            None if self.raft.follows_rules(RulesVersion(5)).await => {
                inspected.put(options.replace)?
            }
            None => inspected.add_under_earlier_rules(replace)?,
        };
        self.propose(command, &new.id).await
    }

    /// All versions of a name share one queue. So a version that no worker can prove would also
    /// stop the open tasks of the present one.
    fn require_worker_for(&self, new: &Inspected) -> Result<(), CircuitError> {
        let (id, memory_max) = (&new.circuit.id, self.raft.fleet().worker_memory_max);
        let (is_served, has_newer_worker) = self.raft.with_ledger(|ledger| {
            let mut active = ledger.workers().filter(|it| it.state == WorkerState::Active);
            (ledger.missing_worker(id, memory_max).is_none(), active.any(Worker::is_newer))
        });
        let lack = if memory_max.is_some_and(|most| most < new.circuit.memory_bytes) {
            format!("has the {} MiB of memory for", new.circuit.memory_bytes.div_ceil(1 << 20))
        } else if new.details.needs_newer_worker && !has_newer_worker {
            "is new enough to read".to_owned()
        } else {
            return Ok(());
        };
        match is_served {
            true => Err(CircuitError::Conflict(format!(
                "no worker {lack} the new version of {}; start one, or use another tag",
                id.name()
            ))),
            false => Ok(()),
        }
    }

    /// Checks the files of a circuit. A refusal is kept for a while: the check may take longer than
    /// a request, and the repeated request must get the reason instead of starting another check.
    async fn inspected(
        &self,
        new: &NewCircuit,
        test_keys: TestKeys,
    ) -> Result<Inspected, CircuitError> {
        let is_it = |it: &&Refused| {
            it.new == *new && it.test_keys == test_keys && it.at.elapsed() < REFUSAL_KEPT
        };
        if let Some(Refused { field, reason, .. }) = lock(&self.refused).iter().find(is_it) {
            return Err(CircuitError::Invalid { field, reason: reason.clone() });
        }
        let (files, wanted) = (self.files.clone(), new.clone());
        let inspected = self.pool.run(move || inspect(&files, &wanted, test_keys)).await?;
        if let Err(CircuitError::Invalid { field, reason }) = &inspected {
            let (new, reason, at) = (new.clone(), reason.clone(), Instant::now());
            let mut refused = lock(&self.refused);
            refused.truncate(REFUSALS_MAX - 1);
            refused.push_front(Refused { new, test_keys, field, reason, at });
        }
        inspected
    }

    /// Gives a circuit the key of a `.zkey` that was uploaded. `replaces` is the digest of the
    /// present verifying key, if there is one. With `ptau`, the ceremony is checked.
    ///
    /// # Errors
    /// Says why the key is refused.
    pub async fn replace_key(
        &self,
        id: &CircuitId,
        replaces: Option<Digest>,
        zkey: Digest,
        ptau: Option<Digest>,
    ) -> Result<Circuit, CircuitError> {
        self.require_leader().await?;
        let view = self.find(id).ok_or_else(|| CircuitError::Unknown(id.clone()))?;
        if !has_r1cs(&view.circuit, view.key.as_ref()) {
            return Err(CircuitError::Conflict(format!(
                "circuit {} has no .r1cs with which a new key could be compared; add it again with \
                 the new key, and replace it (`circuit add --replace`)",
                id.name()
            )));
        }
        let _pins =
            self.require_uploaded(id.tenant(), &[("key", Some(zkey)), ("ptau", ptau)]).await?;
        let digest = |file: Option<FileRef>| file.map(|file| file.digest);
        let UserCircuit { constraints, generator, symbols, .. } = view.circuit;
        let new = NewCircuit {
            id: id.clone(),
            r1cs: constraints.digest,
            wasm: digest(generator),
            sym: digest(symbols),
            zkey: Some(zkey),
            ptau,
        };
        let unknown = || CircuitError::Unknown(id.clone());
        let replaces = match (replaces, &view.key) {
            (Some(replaces), Some(_)) => replaces,
            (None, None) => {
                self.store_built_in(id).await?;
                return self.add(new).await?.key.ok_or_else(unknown);
            }
            (None, Some(_)) => {
                let reason = "is missing: the circuit has a key".to_owned();
                return Err(CircuitError::Invalid { field: "replaces", reason });
            }
            (Some(_), None) => {
                let reason = "must be left out: the circuit has no key yet".to_owned();
                return Err(CircuitError::Invalid { field: "replaces", reason });
            }
        };
        let inspected = self.inspected(&new, TestKeys::Refuse).await?;
        let key = inspected.key.ok_or_else(unknown)?;
        self.blobs.peers().replicate(BlobId::file(zkey)).await?;
        let circuit = Box::new(key.clone());
        let replaced = self.propose(Command::ReplaceKey { replaced: replaces, circuit }, id).await;
        replaced.map_err(|error| match error {
            CircuitError::Conflict(_) => CircuitError::Conflict(
                "this key is or was that of a circuit, or the circuit's key was replaced meanwhile; \
                 to use an earlier key, remove the circuit and add it again"
                    .to_owned(),
            ),
            error => error,
        })?;
        Ok(key)
    }
}

/// Marks a circuit as being checked, until it is dropped.
struct Adding {
    all: Arc<Mutex<BTreeSet<NewCircuit>>>,
    new: NewCircuit,
}

impl Adding {
    fn begin(
        all: &Arc<Mutex<BTreeSet<NewCircuit>>>,
        new: &NewCircuit,
    ) -> Result<Self, CircuitError> {
        if !lock(all).insert(new.clone()) {
            return Err(CircuitError::TryAgain("the circuit is still being checked".to_owned()));
        }
        Ok(Self { all: Arc::clone(all), new: new.clone() })
    }
}

impl Drop for Adding {
    fn drop(&mut self) {
        lock(&self.all).remove(&self.new);
    }
}

/// Whether the request would change nothing.
fn is_same(known: &UserCircuitView, new: &NewCircuit, options: AddOptions) -> bool {
    let UserCircuit { constraints, generator, symbols, .. } = &known.circuit;
    let digest = |file: &Option<FileRef>| file.map(|file| file.digest);
    let has_origin = |origin: KeyOrigin| {
        known.key.as_ref().is_some_and(|key| &*key.key_origin == origin.as_str())
    };
    let is_test_key = options.allow_test_key && has_origin(KeyOrigin::Dev);
    let key = known.key.as_ref().map(|key| key.proving_key);
    (constraints.digest, digest(generator), digest(symbols)) == (new.r1cs, new.wasm, new.sym)
        && new.zkey.is_none_or(|wanted| key == Some(wanted))
        && (new.ptau.is_none() || has_origin(KeyOrigin::Ceremony) || is_test_key)
}

/// A circuit whose files were checked. Its record lacks the encoded details.
struct Inspected {
    circuit: UserCircuit,
    details: Details,
    key: Option<Circuit>,
}

impl Inspected {
    fn put(self, replace: bool) -> Result<Command, CircuitError> {
        let Self { circuit, details, key } = self;
        let encoded = encoded(&details, PutCircuit::DETAILS_BYTES_MAX)?;
        Ok(Command::PutCircuit(Box::new(PutCircuit {
            circuit: UserCircuit { details: encoded, ..circuit },
            key,
            public_signals: details.description.public_signals,
            needs_newer_worker: details.needs_newer_worker,
            replace,
        })))
    }

    /// During an upgrade, the circuits that the earlier release takes can still be added.
    fn add_under_earlier_rules(self, replace: bool) -> Result<Command, CircuitError> {
        let Self { circuit, details, key } = self;
        let Details { description, needs_newer_worker, .. } = details;
        let fits =
            !replace && !needs_newer_worker && description.public_signals <= EARLIER_SIGNALS_MAX;
        let details = encoded(&description, UserCircuit::DETAILS_BYTES_MAX).ok().filter(|_| fits);
        let details = details.ok_or_else(|| {
            let reason = "this needs version 5 of the ledger's rules: upgrade all coordinators, \
                          and check `raft.ledger_rules_max`";
            CircuitError::Conflict(reason.to_owned())
        })?;
        let circuit = Box::new(UserCircuit { details, ..circuit });
        Ok(Command::AddCircuit { circuit, key: key.map(Box::new) })
    }
}

fn encoded(details: &impl serde::Serialize, bytes_max: usize) -> Result<Vec<u8>, CircuitError> {
    let encoded =
        codec::encode(details).map_err(|error| CircuitError::System(error.to_string()))?;
    if encoded.len() > bytes_max {
        return Err(Refusal::new("sym", "has too many names of inputs and outputs").into());
    }
    Ok(encoded)
}

/// Reads and checks all files of a circuit. Blocks.
fn inspect(
    files: &FileStore,
    new: &NewCircuit,
    test_keys: TestKeys,
) -> Result<Inspected, CircuitError> {
    let size = |digest: Digest| match files.progress(&named(digest)) {
        Progress::Complete(bytes) => Ok(FileRef { digest, bytes }),
        Progress::Partial(_) => Err(FileError::NotFound(named(digest))),
    };
    let mut circuit = UserCircuit {
        id: new.id.clone(),
        constraints: size(new.r1cs)?,
        generator: new.wasm.map(size).transpose()?,
        symbols: new.sym.map(size).transpose()?,
        memory_bytes: 0,
        details: Vec::new(),
    };
    let (sources, key) = paths(files, &circuit, new.zkey);
    let file = if sources.r1cs.is_some() { "r1cs" } else { "zkey" };
    let ptau = new.ptau.map(|ptau| files.path(&named(ptau)));
    let (progress, stop) = (KeygenProgress::default(), Stop::new());
    let Inspection { details, memory_bytes, key } =
        circom::inspect(sources, key.as_deref(), ptau.as_deref(), test_keys, &progress, &stop)?;
    circuit.memory_bytes = memory_bytes;
    let key = new.zkey.zip(key).map(|(digest, (verifier, origin))| {
        registration(&new.id, new.r1cs, digest, &verifier, origin)
    });
    let count = details.description.public_signals;
    if count as usize > USERS_PUBLIC_INPUTS_MAX {
        let reason = format!(
            "has {count} public signals, and at most {USERS_PUBLIC_INPUTS_MAX} are allowed"
        );
        return Err(Refusal::new(file, reason).into());
    }
    Ok(Inspected { circuit, details, key })
}
