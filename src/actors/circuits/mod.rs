//! Circuits that users add. This service stores their files on a majority of the coordinators,
//! checks them, and checks the inputs of tasks.
//!
//! It is a plain handle: the ledger has the circuits, and the folder has the files. Reading and
//! checking large files runs on threads of its own.

mod adding;
mod checks;
#[cfg(test)]
mod details_tests;
mod streamed;
mod uploads;

pub(crate) use self::adding::AddOptions;
use self::adding::Refused;
use self::checks::Checker;
pub(crate) use self::checks::is_witness_checked;
pub(crate) use self::streamed::{ExpectedWitness, wrong_witness};
use super::files::{BlobError, Blobs, Peers, SpreadError, staging};
use super::raft_node::{RaftNodeHandle, leading_term};
use super::runtime::{CpuPool, JobError};
use crate::codec;
use crate::common::lock;
use crate::ledger::{
    BlobId, Circuit, CircuitId, Command, Digest, FileRef, IdError, Ledger, LimitedResource,
    Purpose, Rejection, RulesVersion, Task, TenantId, UserCircuit,
};
use crate::proof::circom::{CircuitPaths, Description, Details, Refusal, Sources};
use crate::proof::circuits::built_in::{BuiltIn, CircuitFiles};
use crate::proof::{AnyVerifyingKey, Digest32, KeyOrigin, catalog};
use crate::raft::ProposeError;
use crate::sealing::InputFile;
use crate::store::{DOWNLOAD_BYTES_MAX, FileError, Store, named};
use sha2::{Digest as _, Sha256};
use std::collections::{BTreeSet, VecDeque};
use std::path::PathBuf;
use std::sync::{Arc, LazyLock, Mutex};
use std::time::Duration;

/// The kinds of files that a circuit has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CircuitFile {
    Constraints,
    Generator,
    Symbols,
    Key,
}

impl CircuitFile {
    /// The usual extension.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Constraints => "r1cs",
            Self::Generator => "wasm",
            Self::Symbols => "sym",
            Self::Key => "zkey",
        }
    }

    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let all = [Self::Constraints, Self::Generator, Self::Symbols, Self::Key];
        all.into_iter().find(|kind| kind.as_str() == text)
    }
}

/// A circuit to add, as files that were uploaded before.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct NewCircuit {
    pub id: CircuitId,
    /// For a circuit without an `.r1cs`, the digest of its key.
    pub r1cs: Digest,
    pub wasm: Option<Digest>,
    pub sym: Option<Digest>,
    /// Without a key, the leader makes one for development.
    pub zkey: Option<Digest>,
    /// The powers of tau that the key was made from. With them, the key's ceremony is checked.
    pub ptau: Option<Digest>,
}

/// A circuit that a user added.
#[derive(Clone, Debug)]
pub struct UserCircuitView {
    pub circuit: UserCircuit,
    pub description: Description,
    pub key: Option<Circuit>,
}

#[derive(Debug, thiserror::Error)]
pub enum CircuitError {
    /// *Refused*: a field of the request is wrong.
    #[error("{field}: {reason}")]
    Invalid { field: &'static str, reason: String },
    /// *Refused*: the inputs of a task are wrong.
    #[error("{reason}")]
    Inputs {
        /// The input that is wrong, if it is a single one of the circuit.
        input: Option<String>,
        reason: String,
    },
    #[error("circuit {} is not known", .0.name())]
    Unknown(CircuitId),
    #[error("circuit {} has no file of the kind {kind}", circuit.name())]
    NoFile { circuit: CircuitId, kind: &'static str },
    /// *Refused*: the ledger does not allow it now.
    #[error("{0}")]
    Conflict(String),
    #[error(transparent)]
    File(#[from] FileError),
    /// *Unavailable*: only the leader stores files and adds circuits.
    #[error("there is no leader to take it")]
    NoLeader { leader_address: Option<String> },
    /// *Unavailable*: the work continues. The client should repeat the request.
    #[error("{0}; repeat the request")]
    TryAgain(String),
    /// *Unavailable*: the tenant's quota is used up.
    #[error("{0}")]
    Quota(String),
    /// *Unavailable*: these coordinators have too little free disk space.
    #[error("too little free disk space: {0}")]
    StorageLow(String),
    #[error("the outcome is not known: {0}")]
    OutcomeUnknown(String),
    /// This coordinator's machine has failed. The request may be right.
    #[error("a coordinator cannot work with the circuit, which is not the fault of its files: {0}")]
    System(String),
    /// *Refused*: the file does not fit on the disks.
    #[error("{0}")]
    NoRoom(String),
}

impl From<BlobError> for CircuitError {
    fn from(error: BlobError) -> Self {
        match error {
            BlobError::Rejected(rejection) => Self::Quota(rejection.to_string()),
            BlobError::Propose(ProposeError::NotLeader { leader }) => {
                Self::NoLeader { leader_address: leader.map(|leader| leader.address) }
            }
            BlobError::File(error) => error.into(),
            error => Self::TryAgain(error.to_string()),
        }
    }
}

impl From<Refusal> for CircuitError {
    fn from(refusal: Refusal) -> Self {
        match refusal.is_of_system() {
            true => Self::System(refusal.reason),
            false => Self::Invalid { field: refusal.file, reason: refusal.reason },
        }
    }
}

impl From<JobError> for CircuitError {
    fn from(error: JobError) -> Self {
        Self::TryAgain(error.to_string())
    }
}

impl From<SpreadError> for CircuitError {
    fn from(error: SpreadError) -> Self {
        Self::TryAgain(error.to_string())
    }
}

type Loaded = Vec<(CircuitId, Arc<Checker>)>;
type Exported = Option<(BuiltIn, Arc<CircuitFiles>)>;

/// Clones share their state.
#[derive(Clone)]
pub struct CircuitService {
    raft: RaftNodeHandle,
    files: Store,
    blobs: Blobs,
    /// Threads that read and check files.
    pool: CpuPool,
    /// Threads that check inputs.
    checks: CpuPool,
    /// Circuits whose inputs were checked recently, the newest last.
    loaded: Arc<Mutex<Loaded>>,
    /// Circuits that are being checked.
    adding: Arc<Mutex<BTreeSet<NewCircuit>>>,
    /// Circuits that were refused recently, the newest first.
    refused: Arc<Mutex<VecDeque<Refused>>>,
    /// The built-in circuit whose files were read last.
    exported: Arc<Mutex<Exported>>,
}

impl CircuitService {
    #[must_use]
    pub fn new(raft: RaftNodeHandle, spread: Peers, checks: CpuPool) -> Self {
        let (files, pool) = (spread.store().clone(), spread.pool().clone());
        let (loaded, adding, refused) = (Arc::default(), Arc::default(), Arc::default());
        let (exported, blobs) = (Arc::default(), Blobs::new(raft.clone(), spread));
        Self { raft, files, blobs, pool, checks, loaded, adding, refused, exported }
    }

    async fn require_leader(&self) -> Result<(), CircuitError> {
        let leadership = self.raft.leadership();
        if leading_term(&leadership).is_none() {
            let leader = self.raft.status().leader;
            let leader_address = leader.map(|leader| leader.address);
            return Err(CircuitError::NoLeader { leader_address });
        }
        if !self.raft.follows_rules(RulesVersion(3)).await {
            let reason = "not all coordinators run a version that knows circuits of users";
            return Err(CircuitError::Conflict(reason.to_owned()));
        }
        Ok(())
    }

    /// Removes a circuit that no open task needs.
    ///
    /// # Errors
    /// Fails if the circuit is not known, or is in use.
    pub async fn remove(&self, id: CircuitId) -> Result<(), CircuitError> {
        self.require_leader().await?;
        if built_in_with(&id).is_some() {
            // It would come back with its next task, but with another key.
            let reason = format!("circuit {} is built in and cannot be removed", id.name());
            return Err(CircuitError::Conflict(reason));
        }
        self.propose(Command::RemoveCircuit(id.clone()), &id).await
    }

    async fn propose(&self, command: Command, id: &CircuitId) -> Result<(), CircuitError> {
        let decided = self.raft.propose(command).await.map_err(|error| match error {
            ProposeError::NotLeader { leader } => {
                CircuitError::NoLeader { leader_address: leader.map(|leader| leader.address) }
            }
            ProposeError::OutcomeUnknown { reason } => {
                CircuitError::OutcomeUnknown(reason.to_string())
            }
            error => CircuitError::TryAgain(error.to_string()),
        })?;
        match decided.reply {
            Ok(_) => Ok(()),
            Err(Rejection::CircuitUnknown) => Err(CircuitError::Unknown(id.clone())),
            Err(Rejection::CircuitConflict) => Err(CircuitError::Conflict(format!(
                "circuit {} has other files or another key; use another tag, or replace it (`--replace`)",
                id.name()
            ))),
            Err(rejection @ Rejection::LimitReached { what: LimitedResource::TenantBytes, .. }) => {
                Err(CircuitError::Quota(rejection.to_string()))
            }
            Err(rejection) => Err(CircuitError::Conflict(rejection.to_string())),
        }
    }

    /// The built-in circuits, and those that the tenant has added.
    #[must_use]
    pub fn list(&self, tenant: TenantId) -> Vec<UserCircuitView> {
        let mut circuits: Vec<_> = self.raft.with_ledger(|ledger| {
            let known = ledger.user_circuits().filter(|circuit| is_visible(tenant, &circuit.id));
            known.filter_map(|circuit| view(ledger, circuit)).collect()
        });
        let unused = built_in_views().iter().filter(|built_in| {
            !circuits.iter().any(|known| known.circuit.id == built_in.circuit.id)
        });
        let unused: Vec<_> = unused.cloned().collect();
        circuits.splice(0..0, unused);
        circuits
    }

    /// A circuit that a user added, or a built-in one.
    #[must_use]
    pub fn find(&self, id: &CircuitId) -> Option<UserCircuitView> {
        let is_it = |built_in: &&UserCircuitView| built_in.circuit.id == *id;
        self.added(id).or_else(|| built_in_views().iter().find(is_it).cloned())
    }

    /// The names of a task's public signals, as its own version of the circuit has them. `None` if
    /// that version is not known.
    pub(crate) fn public_names_of(&self, task: &Task) -> Option<Vec<String>> {
        let details = self.raft.with_ledger(|ledger| details(ledger.circuit_of(task)?))?;
        Some(details.description.public_names())
    }

    /// The version of a user's circuit that a current or former key belongs to, with that key.
    pub(crate) fn version_with_key(&self, key: &Circuit) -> Option<UserCircuitView> {
        let found = self.raft.with_ledger(|ledger| view(ledger, ledger.circuit_with_key(key)?))?;
        Some(UserCircuitView { key: Some(key.clone()), ..found })
    }

    fn added(&self, id: &CircuitId) -> Option<UserCircuitView> {
        self.raft.with_ledger(|ledger| view(ledger, ledger.user_circuit(id)?))
    }

    /// Stores the files of a built-in circuit. Returns `None` for other circuits.
    async fn store_built_in(&self, id: &CircuitId) -> Result<Option<NewCircuit>, CircuitError> {
        let Some(built_in) = built_in_with(id) else { return Ok(None) };
        self.require_leader().await?;
        let CircuitFiles { r1cs, sym, generator } = self.pool.run(move || built_in.files()).await?;
        let (r1cs, wasm, sym) = (
            self.store_made(r1cs).await?,
            self.store_made(generator).await?,
            self.store_made(sym).await?,
        );
        let (id, wasm, sym) = (id.clone(), Some(wasm), Some(sym));
        Ok(Some(NewCircuit { id, r1cs, wasm, sym, zkey: None, ptau: None }))
    }

    async fn store_made(&self, content: Vec<u8>) -> Result<Digest, CircuitError> {
        let bytes = content.len() as u64;
        let write = move |store: &Store| {
            let mut draft = store.begin(0)?;
            draft.append(&content)?;
            draft.finish()
        };
        let pin = self.blobs.peers().with_store(write).await??;
        self.blobs.stage(staging(Purpose::Made, TenantId::DEFAULT, pin.digest(), bytes)).await?;
        Ok(pin.digest())
    }

    /// Reads a piece of a circuit's file. Also returns the size of the whole file.
    ///
    /// # Errors
    /// Fails if there is no such circuit or file, or if no coordinator can send it.
    pub async fn read_file(
        &self,
        id: &CircuitId,
        kind: CircuitFile,
        offset: u64,
    ) -> Result<(Vec<u8>, u64), CircuitError> {
        let missing = || CircuitError::NoFile { circuit: id.clone(), kind: kind.as_str() };
        if let (Some(built_in), None) = (exported_by(id), self.added(id)) {
            let files = self.files_of_built_in(built_in).await?;
            let content = match kind {
                CircuitFile::Constraints => &files.r1cs,
                CircuitFile::Generator => &files.generator,
                CircuitFile::Symbols => &files.sym,
                CircuitFile::Key => return Err(missing()),
            };
            let rest = usize::try_from(offset).ok().and_then(|offset| content.get(offset..));
            let piece = rest.unwrap_or_default().iter().take(DOWNLOAD_BYTES_MAX);
            return Ok((piece.copied().collect(), content.len() as u64));
        }
        let view = self.added(id).ok_or_else(|| CircuitError::Unknown(id.clone()))?;
        let digest = match kind {
            CircuitFile::Constraints => has_r1cs(&view.circuit, view.key.as_ref())
                .then_some(view.circuit.constraints.digest),
            CircuitFile::Generator => view.circuit.generator.map(|file| file.digest),
            CircuitFile::Symbols => view.circuit.symbols.map(|file| file.digest),
            CircuitFile::Key => view.key.map(|key| key.proving_key),
        };
        let digest = digest.ok_or_else(missing)?;
        // A download comes in many pieces. The first one checks the file.
        let (peers, blob) = (self.blobs.peers(), BlobId::file(digest));
        let _pin = if offset == 0 { peers.open(blob).await } else { peers.obtain(blob).await }?;
        let files = self.files.clone();
        let read = move || files.read(&named(digest), offset, DOWNLOAD_BYTES_MAX);
        Ok(self.pool.run(read).await??)
    }

    /// The files are kept until another circuit is asked for, because a client reads them in many
    /// pieces.
    async fn files_of_built_in(&self, wanted: BuiltIn) -> Result<Arc<CircuitFiles>, CircuitError> {
        if let Some((built_in, files)) = &*lock(&self.exported)
            && *built_in == wanted
        {
            return Ok(Arc::clone(files));
        }
        let files = Arc::new(self.pool.run(move || wanted.files()).await?);
        *lock(&self.exported) = Some((wanted, Arc::clone(&files)));
        Ok(files)
    }

    /// The circuit that was registered with this verifying key.
    #[must_use]
    pub fn with_key(&self, verifying_key: Digest) -> Option<Circuit> {
        self.raft.with_ledger(|ledger| ledger.circuit_of_key(verifying_key).cloned())
    }
}

/// The circuit that a tenant calls by this name: a built-in one, or one of its own.
///
/// # Errors
/// Says why this is no name.
pub fn circuit_of(tenant: TenantId, name: &str) -> Result<CircuitId, IdError> {
    if catalog::find(name).is_some() {
        return CircuitId::new(name);
    }
    let id = CircuitId::users(name)?;
    if exported_by(&id).is_some() { Ok(id) } else { CircuitId::of_tenant(tenant, name) }
}

/// Whether a tenant knows the circuit: it is the tenant's own, or built in.
#[must_use]
pub fn is_visible(tenant: TenantId, id: &CircuitId) -> bool {
    id.tenant() == tenant || !id.is_users() || exported_by(id).is_some()
}

/// The built-in circuit whose files have this name.
fn exported_by(id: &CircuitId) -> Option<BuiltIn> {
    BuiltIn::find(id.as_str().trim_end_matches(":latest"))
}

/// The built-in circuit that every service has under this name.
fn built_in_with(id: &CircuitId) -> Option<BuiltIn> {
    BuiltIn::ALL.into_iter().find(|built_in| CircuitId::users(built_in.name()).as_ref() == Ok(id))
}

/// What the service says about the built-in circuits before they are used.
fn built_in_views() -> &'static [UserCircuitView] {
    static VIEWS: LazyLock<Vec<UserCircuitView>> = LazyLock::new(|| {
        let view = |built_in: BuiltIn| {
            let files = built_in.files();
            let description = Description::of_built_in(&files).ok()?;
            let file = |content: &[u8]| FileRef {
                digest: Digest(Sha256::digest(content).into()),
                bytes: content.len() as u64,
            };
            let circuit = UserCircuit {
                id: CircuitId::users(built_in.name()).ok()?,
                constraints: file(&files.r1cs),
                generator: Some(file(&files.generator)),
                symbols: Some(file(&files.sym)),
                memory_bytes: 0,
                details: Vec::new(),
            };
            Some(UserCircuitView { circuit, description, key: None })
        };
        BuiltIn::ALL.into_iter().filter_map(view).collect()
    });
    &VIEWS
}

/// The ledger has field elements as big-endian numbers, and circom as little-endian ones.
#[must_use]
pub fn big_endian(signal: &[u8; 32]) -> Digest {
    let mut bytes = *signal;
    bytes.reverse();
    Digest(bytes)
}

fn details(circuit: &UserCircuit) -> Option<Details> {
    // The leader encoded this. A newer version may have done it differently.
    let earlier = || codec::decode::<Description>(&circuit.details).map(Details::from);
    codec::decode(&circuit.details).or_else(|_| earlier()).ok()
}

fn view(ledger: &Ledger, circuit: &UserCircuit) -> Option<UserCircuitView> {
    let description = details(circuit)?.description;
    let key = ledger.circuit(&circuit.id).cloned();
    Some(UserCircuitView { circuit: circuit.clone(), description, key })
}

/// Whether a circuit with this key has an `.r1cs`. Without one, the key stands in for it.
fn has_r1cs(circuit: &UserCircuit, key: Option<&Circuit>) -> bool {
    key.is_none_or(|key| key.proving_key != circuit.constraints.digest)
}

/// Where the files of a circuit are, and its key.
fn paths(files: &Store, circuit: &UserCircuit, key: Option<Digest>) -> (Sources, Option<PathBuf>) {
    let path = |file: &FileRef| files.path(&named(file.digest));
    let paths = CircuitPaths {
        constraints: path(&circuit.constraints),
        generator: circuit.generator.as_ref().map(path),
        symbols: circuit.symbols.as_ref().map(path),
    };
    let key = key.map(|key| files.path(&named(key)));
    (Sources::of_stored(paths, key.as_deref()), key)
}

/// A user's circuit with its key, as the ledger registers it.
#[must_use]
pub fn registration(
    id: &CircuitId,
    constraints: Digest,
    zkey: Digest,
    verifier: &crate::proof::groth16::circom::Verifier,
    origin: KeyOrigin,
) -> Circuit {
    let verifying_key_bytes = AnyVerifyingKey::bytes_of(verifier);
    Circuit {
        id: id.clone(),
        constraint_digest: constraints,
        proving_key: zkey,
        verifying_key: Digest(*Digest32::of(&verifying_key_bytes).as_bytes()),
        verifying_key_bytes,
        public_inputs: verifier.public_signals() as u32,
        key_origin: origin.as_str().into(),
    }
}

/// Deletes files that the ledger has not named for a day, every hour. Runs until it is aborted. It
/// is for programs that start the actors themselves: the service uses the files actor.
pub async fn delete_unused_files(raft: RaftNodeHandle, files: Store, pool: CpuPool) {
    loop {
        tokio::time::sleep(Duration::from_secs(3600)).await;
        let mut used: BTreeSet<_> =
            raft.with_ledger(|it| it.needed_blobs().map(|blob| named(blob.id.digest)).collect());
        let files = files.clone();
        let delete = move || {
            let inputs = files.heads(InputFile::HEAD_BYTES)?.into_iter();
            used.extend(
                inputs.filter(|it| InputFile::task_of(&it.head).is_some()).map(|it| it.digest),
            );
            files.delete_unused(&used)
        };
        if let Ok(Err(error)) = pool.run(delete).await {
            tracing::warn!(%error, "unused files cannot be deleted");
        }
    }
}
