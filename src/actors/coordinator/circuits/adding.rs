//! Checks the files and the key of a circuit, and adds it or replaces its key.

use super::actor::{Delivered, Join, Work};
use super::additions::{AddOptions, AddPhase, Job, NewKey, Outcome, Request, Step};
use super::built_ins::built_in_with;
use super::inspected::{Inspected, inspect, with_report};
use super::views::{has_r1cs, needs_check};
use super::{CircuitError, CircuitService, NewCircuit, UserCircuitView, owner_of};
use crate::coordinator::raft_node::{current_author, leading_term, on_behalf_of};
use crate::runtime::{JobError, on_own_threads};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use zkpnet_groth16::{KeygenProgress, Stop};
use zkpnet_ledger::{
    BlobId, Circuit, CircuitId, Command, Digest, FileRef, KeyReport, TenantId, UserCircuit,
};
use zkpnet_proof::KeyOrigin;
use zkpnet_proof::circom::InputList;
use zkpnet_store::{Holding, Pin, Store};

/// How long the actor may take to attach a request to its addition.
const JOIN_LIMIT: Duration = Duration::from_secs(5);
/// How often a running addition looks whether this node still leads.
const LEADERSHIP_EVERY: Duration = Duration::from_millis(200);
/// The most threads of one check. Each takes memory.
const CHECK_THREADS_MAX: usize = 8;
/// How often a file is offered to the other coordinators before a finished check is given up.
const COPY_ATTEMPTS: usize = 10;
const COPY_PAUSE: Duration = Duration::from_secs(1);

/// Files by the fields of the request that name them.
type Fields<'a> = &'a [(&'static str, Option<Digest>)];

impl CircuitService {
    /// Checks the files of a circuit, and adds it. Checking the key of a large circuit takes
    /// minutes. If the caller leaves, the work continues, and a repeated request finds the result.
    ///
    /// # Errors
    /// Names the file that is wrong, and why.
    pub async fn add(
        &self,
        new: NewCircuit,
        options: AddOptions,
        wait: Duration,
    ) -> Result<Step<UserCircuitView>, CircuitError> {
        self.require_leader().await?;
        self.require_wanted_key(&new, &options)?;
        let choices = options.choices.clone();
        let step = self.follow(Request::Circuit(new, options), wait).await?;
        // If the circuit had these files already, no addition has stored the choices.
        if let Step::Done(known) = &step {
            self.choose(&known.circuit.id, &choices).await?;
        }
        Ok(step)
    }

    /// Gives a circuit the key of a `.zkey` that was uploaded. With `ptau`, the ceremony is
    /// checked. If the caller leaves, the work continues, and a repeated request finds the result.
    ///
    /// # Errors
    /// Says why the key is refused.
    pub(crate) async fn replace_key(
        &self,
        new: NewKey,
        wait: Duration,
    ) -> Result<Step<Circuit>, CircuitError> {
        Ok(match self.follow(Request::Key(new), wait).await? {
            Step::Done(view) => Step::Done(view.key.ok_or(CircuitError::Unknown(view.circuit.id))?),
            Step::Running(progress) => Step::Running(progress),
        })
    }

    pub(super) async fn follow(
        &self,
        request: Request,
        wait: Duration,
    ) -> Result<Step<UserCircuitView>, CircuitError> {
        self.require_leader().await?;
        // A success that has waited for its client may have been undone since.
        for _ in 0..2 {
            if let Some(view) = self.needs_no_check(&request) {
                return Ok(Step::Done(view));
            }
            let service = self.acting_for(owner_of(request.id()));
            // The cluster adds a built-in circuit by itself, when its first task arrives.
            let is_built_in =
                matches!(&request, Request::Circuit(new, _) if built_in_with(&new.id).is_some());
            let author = current_author().filter(|_| !is_built_in);
            let work: Work = Box::new(move |request, job| {
                Box::pin(on_behalf_of(author, async move { service.fulfil(&request, &job).await }))
            });
            let join = Join { request: request.clone(), work };
            let outcome = match self.actor.ask(join, JOIN_LIMIT).await??.wait(wait).await {
                Step::Done(outcome) => outcome,
                Step::Running(progress) => return Ok(Step::Running(progress)),
            };
            // If the message is lost, the result is delivered once more.
            let _ = self.actor.tell(Delivered(request.clone()));
            outcome?;
            if let Some(view) = self.with_files_of(&request) {
                return Ok(Step::Done(view));
            }
        }
        Err(CircuitError::Conflict("another request has changed the circuit meanwhile".to_owned()))
    }

    /// The circuit, if it has the files and the inputs that the request names.
    fn with_files_of(&self, request: &Request) -> Option<UserCircuitView> {
        let known = self.added(request.id())?;
        let key = known.key.as_ref().map(|key| key.proving_key);
        let is_same = match request {
            Request::Circuit(new, options) => {
                let zkey = new.zkey.and(key);
                let schema = known.description.schema.as_ref();
                let is_stored = |list: &InputList| {
                    schema.is_some_and(|schema| list.describes(schema, new.sym.is_some()))
                };
                *new == NewCircuit { zkey, ptau: new.ptau, ..files_of(&known.circuit) }
                    && options.inputs.as_ref().is_none_or(is_stored)
            }
            Request::Key(new) | Request::Check(new) => key == Some(new.zkey),
        };
        is_same.then_some(known)
    }

    /// A request that replaces an unchecked `ceremony` key by itself, with a `.ptau`, asks for its
    /// check. A plain addition does not, because deployments repeat those after an upgrade.
    fn as_check(&self, request: &Request) -> Option<NewKey> {
        let ptau = match request {
            Request::Circuit(new, options) => new.ptau.filter(|_| options.replace),
            Request::Key(new) => new.ptau,
            Request::Check(_) => None,
        }?;
        let key = self.with_files_of(request)?.key?;
        let is_unchecked = self.raft.with_ledger(|ledger| needs_check(ledger, &key, false));
        let check = NewKey { id: key.id, replaces: None, zkey: key.proving_key, ptau: Some(ptau) };
        is_unchecked.then_some(check)
    }

    /// The circuit, if the request would change nothing.
    fn needs_no_check(&self, request: &Request) -> Option<UserCircuitView> {
        let known = self.with_files_of(request).filter(|_| self.as_check(request).is_none())?;
        let has_origin = |origin: KeyOrigin| {
            known.key.as_ref().is_some_and(|key| &*key.key_origin == origin.as_str())
        };
        let is_enough = match request {
            Request::Circuit(new, options) => {
                new.ptau.is_none() || (options.allow_test_key && has_origin(KeyOrigin::Dev))
            }
            Request::Key(new) => new.ptau.is_none() && has_origin(KeyOrigin::Imported),
            Request::Check(_) => return None,
        };
        (is_enough || has_origin(KeyOrigin::Ceremony)).then_some(known)
    }

    /// The work of an addition. It ends when this node no longer leads.
    pub(super) async fn fulfil(&self, request: &Request, job: &Job) -> Outcome {
        if self.needs_no_check(request).is_some() {
            return Ok(());
        }
        let check = self.as_check(request).map(Request::Check);
        let request = check.as_ref().unwrap_or(request);
        let term = leading_term(&self.raft.leadership());
        let deposed = async {
            while term.is_some() && leading_term(&self.raft.leadership()) == term {
                tokio::time::sleep(LEADERSHIP_EVERY).await;
            }
        };
        let prepared = async {
            match request {
                Request::Circuit(new, options) => {
                    self.prepare_circuit(new, options, false, job).await
                }
                Request::Key(new) => self.prepare_key(new, job).await,
                Request::Check(key) => self.prepare_check(key, job).await,
            }
        };
        let (command, _pins) = tokio::select! {
            prepared = prepared => prepared?,
            () = deposed => return Err(self.not_leading()),
        };
        // The history takes its time from the ledger, whose clock stands while it is idle.
        self.propose(Command::AdvanceClock { at: self.raft.now() }, request.id()).await?;
        let conflict = match request {
            Request::Key(NewKey { replaces: Some(_), .. }) => {
                "this key is or was that of a circuit, or the circuit's key was replaced meanwhile; \
                 to use an earlier key, remove the circuit and add it again; to add a .ptau to the \
                 current key, run `zkpnet circuit check`"
            }
            Request::Check(_) => "the circuit's key was replaced meanwhile",
            Request::Key(_) => return self.propose(command, request.id()).await,
            Request::Circuit(new, options) => {
                self.propose(command, &new.id).await?;
                return self.choose(&new.id, &options.choices).await;
            }
        };
        self.propose(command, request.id()).await.map_err(|error| match error {
            CircuitError::Conflict(_) => CircuitError::Conflict(conflict.to_owned()),
            error => error,
        })
    }

    /// Without `needs_accepted_key`, a circuit that takes no tasks may get a key that
    /// `keys.require` refuses. Its files are then there for a ceremony.
    async fn prepare_circuit(
        &self,
        new: &NewCircuit,
        options: &AddOptions,
        needs_accepted_key: bool,
        job: &Job,
    ) -> Result<(Command, Vec<Pin>), CircuitError> {
        let uploaded = [
            ("wasm", new.wasm),
            ("zkey", new.zkey),
            ("r1cs", Some(new.r1cs)),
            ("sym", new.sym),
            ("ptau", new.ptau),
        ];
        let (inspected, pins) = self.inspected(new, &uploaded, &[], options, job).await?;
        // The files may have been uploaded long ago, and deleted on other coordinators since.
        let files = inspected.circuit.files().map(|file| file.digest);
        for file in files.chain(new.zkey).collect::<BTreeSet<_>>() {
            self.replicate(file).await?;
        }
        // The circuit may have got a better key during the check.
        self.require_wanted_key(new, options)?;
        let known = self.added(&new.id);
        let replace = options.replace && known.is_some();
        let takes_tasks =
            known.as_ref().is_some_and(|known| self.requirements.accepts(known.key.as_ref()));
        if needs_accepted_key || (replace && takes_tasks) {
            self.require_accepted(&inspected)?;
        }
        if replace {
            self.require_worker_for(&inspected.circuit)?;
        }
        let report = inspected.report.clone();
        // A prepared key can need more memory than the record of an existing version says.
        let lacks_only_key = known.filter(|_| !report.is_prepared).is_some_and(|known| {
            known.key.is_none() && known.circuit.fingerprint() == inspected.circuit.fingerprint()
        });
        // A test key is noted in the details, so it needs a version of its own.
        let is_sound = |key: &Circuit| &*key.key_origin != KeyOrigin::Dev.as_str();
        let command = match inspected.key.clone().filter(|key| lacks_only_key && is_sound(key)) {
            Some(key) => Command::RegisterCircuit(Box::new(key)),
            None => inspected.put(options.replace)?,
        };
        Ok((recorded(command, report), pins))
    }

    async fn prepare_key(
        &self,
        NewKey { id, replaces, zkey, ptau }: &NewKey,
        job: &Job,
    ) -> Result<(Command, Vec<Pin>), CircuitError> {
        let unknown = || CircuitError::Unknown(id.clone());
        let view = self.find(id).ok_or_else(unknown)?;
        if !has_r1cs(&view.circuit, view.key.as_ref()) {
            return Err(CircuitError::Conflict(format!(
                "circuit {} has no .r1cs with which a new key could be compared; add it again with \
                 the new key, and replace it (`circuit add --replace`)",
                id.name()
            )));
        }
        let new = NewCircuit { zkey: Some(*zkey), ptau: *ptau, ..files_of(&view.circuit) };
        let replaced = match (replaces, &view.key) {
            (Some(replaces), Some(_)) => *replaces,
            (None, None) => {
                self.store_built_in(id).await?;
                return self.prepare_circuit(&new, &AddOptions::default(), true, job).await;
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
        let uploaded = [("key", new.zkey), ("ptau", new.ptau)];
        let stored: Vec<FileRef> = view.circuit.files().collect();
        let (inspected, pins) =
            self.inspected(&new, &uploaded, &stored, &AddOptions::default(), job).await?;
        self.require_accepted(&inspected)?;
        if inspected.report.is_prepared {
            return Err(CircuitError::Conflict(format!(
                "a prepared key needs a new version of {}; add the circuit again with this key, and \
                 replace it (`circuit add --replace`)",
                id.name()
            )));
        }
        let circuit = Box::new(inspected.key.ok_or_else(unknown)?);
        self.replicate(*zkey).await?;
        let command = Command::ReplaceKey { replaced, circuit };
        Ok((recorded(command, inspected.report), pins))
    }

    fn require_accepted(&self, new: &Inspected) -> Result<(), CircuitError> {
        if self.requirements.accepts(new.key.as_ref()) {
            return Ok(());
        }
        let advice = "the origin `ceremony` needs a ceremony's .zkey with its .r1cs and .ptau";
        Err(CircuitError::KeyNotAccepted(new.report.remark.as_deref().unwrap_or(advice).to_owned()))
    }

    async fn inspected(
        &self,
        new: &NewCircuit,
        uploaded: Fields<'_>,
        stored: &[FileRef],
        options: &AddOptions,
        job: &Job,
    ) -> Result<(Inspected, Vec<Pin>), CircuitError> {
        let own = new.clone();
        let mut options = options.clone();
        let compiled = self.compiled.clone();
        // Constraints that are in service must still be able to get another key or generator.
        let is_in_service =
            self.added(&new.id).is_some_and(|known| known.circuit.constraints.digest == new.r1cs);
        options.allow_bn254_parts |= is_in_service;
        options.allow_bn254 = self.requirements.allow_bn254 || is_in_service;
        options.allow_repeated_wires = is_in_service;
        let limits = self.limits;
        self.checked(&new.id, uploaded, stored, job, move |files, progress, stop| {
            inspect(files, compiled, limits, &own, &options, progress, stop)
        })
        .await
    }

    /// Waits for a turn, and checks the files: those that the tenant has uploaded, and those that
    /// the circuit has already.
    pub(super) async fn checked<T: Send + 'static>(
        &self,
        id: &CircuitId,
        uploaded: Fields<'_>,
        stored: &[FileRef],
        job: &Job,
        work: impl FnOnce(&Store, &KeygenProgress, &Stop) -> Result<T, CircuitError> + Send + 'static,
    ) -> Result<(T, Vec<Pin>), CircuitError> {
        let stored_bytes: u64 = stored.iter().map(|file| file.bytes).sum();
        let pool = job.pool(stored_bytes + self.measure(id.tenant(), uploaded).await?);
        let mut pins = self.require_uploaded(id.tenant(), uploaded).await?;
        for file in stored {
            pins.push(self.blobs.peers().open(BlobId::file(file.digest)).await?);
        }
        let files = self.files.clone();
        let id = id.clone();
        let report = Arc::clone(&job.report);
        let stop = job.stop.clone();
        // A check that was stopped keeps its thread until it has freed its memory.
        let check = move || {
            tracing::info!(circuit = %id, "checks the files of a circuit");
            report.phase.send_replace(AddPhase::Files);
            let threads = zkpnet_base::telemetry::cores().min(CHECK_THREADS_MAX);
            let work = || work(&files, &report.key, &stop);
            on_own_threads("key-check", owner_of(&id), threads, work)
                .map_err(|error| CircuitError::System(format!("it has no threads: {error}")))?
        };
        let inspected = pool.run(check).await.map_err(|error| match error {
            JobError::Panicked(_) => CircuitError::System("the check has a defect".to_owned()),
            error => error.into(),
        });
        let inspected = inspected?.inspect_err(|error| {
            let is_refused = matches!(error, CircuitError::Invalid { .. });
            job.report.is_refused.store(is_refused, Ordering::Relaxed);
        })?;
        job.report.phase.send_replace(AddPhase::Storing);
        Ok((inspected, pins))
    }

    /// The size of the files that the tenant has uploaded. This reads none of them, and refuses one
    /// that is too large.
    async fn measure(&self, tenant: TenantId, files: Fields<'_>) -> Result<u64, CircuitError> {
        let mut total = 0;
        for &(field, digest) in files {
            let Some(blob) = digest.map(BlobId::file) else { continue };
            if self.may_use(tenant, blob.digest, true).await
                && let Ok(_pin) = self.blobs.peers().obtain(blob).await
                && let Holding::Here(bytes) = self.files.holding(blob)
            {
                self.check_size(field, bytes)?;
                total += bytes;
            }
        }
        Ok(total)
    }

    /// Copies a file to a majority. Giving up at the first failure would repeat the whole check.
    async fn replicate(&self, file: Digest) -> Result<(), CircuitError> {
        let peers = self.blobs.peers();
        let blob = BlobId::file(file);
        for _ in 1..COPY_ATTEMPTS {
            if peers.replicate(blob).await.is_ok() {
                return Ok(());
            }
            tokio::time::sleep(COPY_PAUSE).await;
        }
        Ok(peers.replicate(blob).await?)
    }

    /// All versions of a name share one queue. So a version that no worker can prove would also
    /// stop the open tasks of the present one.
    pub(super) fn require_worker_for(&self, new: &UserCircuit) -> Result<(), CircuitError> {
        let id = &new.id;
        let memory_max = self.raft.fleet().worker_memory_max;
        let lacks_memory = self.raft.with_ledger(|ledger| {
            let needs = ledger.needs_of(id);
            let largest = ledger.largest_for(id, needs, memory_max);
            largest.is_some_and(|most| (needs.memory_bytes..new.memory_bytes).contains(&most))
        });
        if lacks_memory {
            return Err(CircuitError::Conflict(format!(
                "no worker has the {} MiB of memory for the new version of {}; start one, or use \
                 another tag",
                new.memory_bytes.div_ceil(1 << 20),
                id.name()
            )));
        }
        Ok(())
    }
}

/// The request that would add a circuit's files without a key.
pub(super) fn files_of(circuit: &UserCircuit) -> NewCircuit {
    let digest = |file: &Option<FileRef>| file.map(|file| file.digest);
    let id = circuit.id.clone();
    let r1cs = circuit.constraints.digest;
    let wasm = digest(&circuit.generator);
    let sym = digest(&circuit.symbols);
    NewCircuit { id, r1cs, wasm, sym, zkey: None, ptau: None }
}

/// The same command, with the record of its key's check.
fn recorded(command: Command, report: KeyReport) -> Command {
    if let Some(reason) = report.remark.as_deref() {
        tracing::warn!(reason, "a key does not get the origin ceremony");
    }
    with_report(command, report)
}
