//! Works on the files of a node that is not running: shows their contents, recovers the ledger from
//! them, and creates the first member of a new cluster from a backup. Running nodes make their
//! backups with [`LedgerImage`], too.

use super::files::{
    DatabaseFile, RESTORE_UNFINISHED, guarded, refuse_unfinished_restore, sync_directory,
};
use super::ledger_store::{self, StateHash, StreamingStateHash};
use super::log::{self, LogContents, LogLimits, LogStore, StoreIdentity};
use super::snapshot::{
    CIRCUIT_KIND, Item, SnapshotDirectory, SnapshotReader, SnapshotWriter, USER_CIRCUIT_KIND,
    VERSION_KIND, file_error, task_of_input,
};
use super::state_machine::{self, FrozenLedger, StateMachine};
use super::types::{
    ClusterId, LogId, Member, MemberRole, NodeId, ReadError, SnapshotMeta, StartError, StoreError,
    StoreId, StoredMembership,
};
use openraft::storage::{RaftLogStorage as _, RaftStateMachine as _};
use openraft::{LogIdOptionExt as _, Membership, RaftLogReader as _, Vote};
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io::{Read, Write};
use std::path::{Path, PathBuf};
use zkpnet_base::codec;
use zkpnet_ledger::{
    BodyKey, Circuit, CircuitId, Digest, FormerVersion, Ledger, LogIndex, LogPosition, Record,
    RulesVersion, TaskId, TaskStatus, Term,
};

/// An operator may restore a snapshot of any size.
const SNAPSHOT_BYTES_MAX: u64 = u64::MAX - 1;
const NO_LIMITS: LogLimits = LogLimits { cache_bytes_max: 0, message_bytes_max: 0 };

fn position(id: LogId) -> LogPosition {
    LogPosition { term: Term(id.leader_id.term), index: LogIndex(id.index) }
}

// Inspects the files of a node that is not running. It writes and creates nothing. A missing
// directory is an error. So are files that a node has open, and files that redb must repair first
// because they were not closed properly.
//
// Every record is checked, so the inspection also shows whether a node would start on these files.

/// Size of redb's cache while a file is read once from beginning to end.
const CACHE_BYTES: usize = 16 << 20;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Inspection {
    /// The node id. `None` before the first start.
    pub node: Option<NodeId>,
    pub store: Option<StoreId>,
    /// The cluster, once the node has learnt of it.
    pub cluster: Option<ClusterId>,
    /// The node's term, and the node that it follows or voted for in that term.
    pub vote: Option<(Term, NodeId)>,
    /// The newest entry of the log.
    pub last_log: Option<LogPosition>,
    /// The newest entry that the log has dropped.
    pub purged: Option<LogPosition>,
    /// The newest entry known to be committed, as far as that was written to disk.
    pub committed: Option<LogPosition>,
    /// The newest entry in the applied ledger.
    pub applied: Option<LogPosition>,
    /// The members as of that entry.
    pub members: Vec<InspectedMember>,
    /// Published snapshots, the newest last.
    pub snapshots: Vec<InspectedSnapshot>,
    /// Number of tasks in each status.
    pub tasks: BTreeMap<TaskStatus, u64>,
    pub circuits: u64,
    pub workers: u64,
    /// Number of outbox records that the archive has not received yet.
    pub waiting_for_archive: u64,
    /// The version of the ledger's rules that is in force.
    pub rules: RulesVersion,
    /// The applied ledger's hash.
    pub state_hash: Option<Digest>,
}

/// A member in the applied membership.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InspectedMember {
    pub id: NodeId,
    pub name: String,
    /// Address of its Raft port.
    pub address: String,
    pub standing: MemberRole,
    pub store: Option<StoreId>,
}

/// A published snapshot.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InspectedSnapshot {
    pub file: PathBuf,
    pub bytes: u64,
    /// The newest entry in the snapshot, or what is wrong with the file.
    pub content: Result<Option<LogPosition>, String>,
}

/// Reads the files in `directory`. Blocks until all of them are read.
///
/// # Errors
/// When the directory or its log is missing, or a file is in use, was not closed properly, or is
/// damaged.
pub fn inspect(directory: &Path) -> Result<Inspection, StoreError> {
    let log = DatabaseFile::open_for_reading(&directory.join("raft.redb"), CACHE_BYTES)?;
    let mut found = of_log(&log::contents(&log)?);
    let ledger = directory.join("ledger.redb");
    // A storage that has an id but no node yet has no ledger.
    if ledger.exists() {
        add_ledger(&mut found, &DatabaseFile::open_for_reading(&ledger, CACHE_BYTES)?)?;
    }
    let snapshots = directory.join("snapshots");
    if snapshots.exists() {
        found.snapshots = snapshots_in(&snapshots)?;
    }
    Ok(found)
}

fn of_log(log: &LogContents) -> Inspection {
    let vote = log.vote.as_ref();
    Inspection {
        node: log.node,
        store: log.store,
        cluster: log.cluster,
        vote: vote.and_then(|vote| Some((Term(vote.leader_id.term), vote.leader_id.voted_for()?))),
        last_log: log.last.map(position),
        purged: log.purged.map(position),
        committed: log.committed.map(position),
        ..Inspection::default()
    }
}

fn add_ledger(found: &mut Inspection, file: &DatabaseFile) -> Result<(), StoreError> {
    let (ledger, progress) = guarded(&file.path, || ledger_store::load(file))?;
    found.applied = progress.applied.map(position);
    found.members = members(&progress.membership);
    found.rules = ledger.rules();
    for record in ledger.records() {
        match record {
            Record::Task(task) | Record::ChangedTask(task, _) => {
                *found.tasks.entry(task.status()).or_default() += 1;
            }
            Record::Circuit(_) => found.circuits += 1,
            Record::Worker(_) => found.workers += 1,
            Record::Outbox(_) => found.waiting_for_archive += 1,
            Record::Meta(_)
            | Record::Archive(_)
            | Record::Rules(_)
            | Record::Gaps(_)
            | Record::FormerKey(_)
            | Record::UserCircuit(_)
            | Record::CircuitVersion(_)
            | Record::Tenant(_)
            | Record::DeletedTenant(_)
            | Record::SignOuts(_)
            | Record::ApiKey(_)
            | Record::TaskExtra(_)
            | Record::Forgotten(..)
            | Record::Webhook(_)
            | Record::Blob(_)
            | Record::Delivery(_) => {}
        }
    }
    let index = found.applied.map(|applied| applied.index);
    found.state_hash = StateHash::of(&ledger, index)?.newest().map(|(_, digest)| digest);
    Ok(())
}

fn members(stored: &StoredMembership) -> Vec<InspectedMember> {
    let is_voter = |id: NodeId| stored.voter_ids().any(|voter| voter == id);
    let nodes = stored.nodes().map(|(&id, member)| InspectedMember {
        id,
        name: member.name.clone(),
        address: member.address.clone(),
        standing: if is_voter(id) { MemberRole::Voter } else { MemberRole::Learner },
        store: member.store,
    });
    nodes.collect()
}

fn snapshots_in(directory: &Path) -> Result<Vec<InspectedSnapshot>, StoreError> {
    let mut found = Vec::new();
    for entry in std::fs::read_dir(directory).map_err(file_error(directory, "reading"))? {
        let file = entry.map_err(file_error(directory, "reading"))?.path();
        if file.extension().is_none_or(|extension| extension != "zkpsnap") {
            continue;
        }
        let bytes = std::fs::metadata(&file).map_err(file_error(&file, "reading"))?.len();
        let read = SnapshotReader::open(&file).and_then(SnapshotReader::validate);
        let content = match read {
            Ok((meta, _)) => Ok(meta.last_log_id.map(position)),
            Err(error) => Err(error.to_string()),
        };
        found.push(InspectedSnapshot { file, bytes, content });
    }
    found.sort_by(|one, other| one.file.cmp(&other.file));
    Ok(found)
}

// A backup of the ledger at one applied entry, as a stream of bytes. It has the format of a
// snapshot (`crate::snapshot`), so the same code reads backups and the snapshots that
// members send.
//
// Taking an image does not block the node. It reads a view of the ledger's file that later writes
// do not change. Meanwhile redb cannot reuse the pages of that view, so the file grows by what is
// written.

#[derive(Debug, thiserror::Error)]
pub enum ImageError {
    /// *Unavailable*: this node cannot confirm that it holds everything that was acknowledged.
    #[error(transparent)]
    Read(#[from] ReadError),
    /// *Refused*: there is no ledger yet.
    #[error("this node belongs to no cluster yet")]
    NoCluster,
    #[error(transparent)]
    Store(#[from] StoreError),
}

/// The ledger at one moment. It keeps the ledger's file open.
#[derive(Debug)]
pub struct LedgerImage {
    frozen: FrozenLedger,
    cluster: ClusterId,
    applied: LogId,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ImageSummary {
    /// The newest entry in the image.
    pub applied: LogPosition,
    /// The ledger's hash after that entry.
    pub state_hash: Digest,
    pub records: u64,
    /// Number of bodies (sealed inputs and proofs).
    pub bodies: u64,
    /// The digest of each proving key and of each user's file, with the circuit's name.
    pub circuits: Vec<(CircuitId, Digest)>,
}

impl LedgerImage {
    pub(super) fn new(
        frozen: FrozenLedger,
        cluster: Option<ClusterId>,
    ) -> Result<Self, ImageError> {
        let applied = frozen.progress.applied;
        match (cluster, applied) {
            (Some(cluster), Some(applied)) => Ok(Self { frozen, cluster, applied }),
            _ => Err(ImageError::NoCluster),
        }
    }

    #[must_use]
    pub const fn cluster(&self) -> ClusterId {
        self.cluster
    }

    /// The newest entry in the image.
    #[must_use]
    pub fn applied(&self) -> LogPosition {
        position(self.applied)
    }

    /// Passes on one record after the other. Returns [`ImageSummary::circuits`]. Blocks.
    #[doc(hidden)]
    pub fn scan(
        &self,
        mut each: impl FnMut(Record),
    ) -> Result<Vec<(CircuitId, Digest)>, StoreError> {
        let mut seen = Seen::default();
        self.frozen.records(|key, value, record| {
            seen.record(key, value);
            each(record);
        })?;
        Ok(seen.circuits)
    }

    /// The sealed input of a task. Blocks.
    #[doc(hidden)]
    pub fn input(&self, task: TaskId) -> Result<Option<Vec<u8>>, StoreError> {
        self.frozen.body(BodyKey::Input(task))
    }

    /// Writes the image to `out`. Blocks until `out` has accepted all of it.
    ///
    /// # Errors
    /// A record is damaged, or the disk or `out` fails.
    pub fn write_to(&self, out: &mut dyn Write) -> Result<ImageSummary, StoreError> {
        let progress = &self.frozen.progress;
        let meta = SnapshotMeta {
            last_log_id: progress.applied,
            last_membership: progress.membership.clone(),
            snapshot_id: format!("image-{}", self.applied.index),
        };
        let mut writer = SnapshotWriter::new(out, self.frozen.path(), &meta)?;
        let mut seen = Seen::default();
        self.frozen.export(&mut writer, |key, value| seen.record(key, value))?;
        let (records, bodies) = writer.counts();
        writer.end()?;
        Ok(seen.summary(self.applied, records, bodies))
    }
}

/// Reads an image to its end and checks all of it. Errors call it `name`.
///
/// # Errors
/// The image is damaged, or its records do not form a valid ledger.
pub fn read_image(source: impl Read, name: &Path) -> Result<(ImageSummary, Ledger), StoreError> {
    read_image_with(source, name, |_, _| {})
}

/// Like [`read_image`], and passes on the sealed input of each task.
pub fn read_image_with(
    source: impl Read,
    name: &Path,
    mut each_input: impl FnMut(TaskId, &[u8]),
) -> Result<(ImageSummary, Ledger), StoreError> {
    let mut reader = SnapshotReader::new(source, name)?;
    let mut seen = Seen::default();
    let ledger = reader.validate_each(|item| match item {
        Item::Record { key, value } => seen.record(key, value),
        Item::Body { key, value } => {
            if let (Some(task), Ok(sealed)) = (task_of_input(key), codec::open_frame(value)) {
                each_input(task, sealed);
            }
        }
    })?;
    let (records, bodies) = reader.counts();
    let refused = || StoreError::Snapshot {
        file: name.to_owned(),
        detail: "it has no applied entry".to_owned(),
    };
    let applied = reader.meta().last_log_id.ok_or_else(refused)?;
    Ok((seen.summary(applied, records, bodies), ledger))
}

/// Collects the summary while records are written or read.
#[derive(Default)]
struct Seen {
    hash: StreamingStateHash,
    circuits: Vec<(CircuitId, Digest)>,
    listed: std::collections::BTreeSet<(CircuitId, Digest)>,
}

impl Seen {
    fn record(&mut self, key: &[u8], value: &[u8]) {
        self.hash.add(key, value);
        // Only the few circuits are decoded. A damaged one is detected when the image is read.
        if !matches!(key.first(), Some(&CIRCUIT_KIND | &USER_CIRCUIT_KIND | &VERSION_KIND)) {
            return;
        }
        match codec::decode(value) {
            Ok(Record::Circuit(Circuit { id, proving_key, .. })) => {
                self.needs(&id, proving_key);
            }
            Ok(Record::UserCircuit(circuit)) => {
                circuit.files().for_each(|file| self.needs(&circuit.id, file.digest));
            }
            Ok(Record::CircuitVersion(version)) => {
                let in_use = version.former.iter().filter(|former| former.has_open_tasks);
                in_use.flat_map(FormerVersion::digests).for_each(|it| self.needs(&version.id, it));
            }
            _ => {}
        }
    }

    /// A key can stand in for the constraints, and versions can share files.
    fn needs(&mut self, circuit: &CircuitId, file: Digest) {
        if self.listed.insert((circuit.clone(), file)) {
            self.circuits.push((circuit.clone(), file));
        }
    }

    fn summary(self, applied: LogId, records: u64, bodies: u64) -> ImageSummary {
        let (applied, state_hash) = (position(applied), self.hash.digest());
        ImageSummary { applied, state_hash, records, bodies, circuits: self.circuits }
    }
}

// Recovers the ledger from the files of a stopped node, for a cluster that has lost its majority.
//
// The files are copied, and only the copies are opened. So the originals stay unchanged, even
// those of a killed node, which must be repaired before they can be read. All entries of the log
// are applied. The files of one member do not show which of the newest entries were committed. But
// every acknowledged entry was stored by a majority, and what this member stored is in its log. So
// leaving out any entry could lose an acknowledged one. The log may also contain entries that were
// never acknowledged. Their clients received an unknown outcome, or no reply.

/// Number of entries that are read and applied at a time.
const ENTRIES_AT_A_TIME: u64 = 256;
const CHECK_CACHE_BYTES: usize = 1 << 20;

#[derive(Debug)]
pub struct Salvaged {
    /// The ledger after the newest entry of the log.
    pub image: LedgerImage,
    /// The newest entry that the member had recorded as committed.
    pub committed: Option<LogIndex>,
}

#[derive(Debug, thiserror::Error)]
pub enum SalvageError {
    #[error(transparent)]
    Start(#[from] StartError),
    /// The files contain no ledger.
    #[error(transparent)]
    Image(#[from] ImageError),
}

impl From<StoreError> for SalvageError {
    fn from(error: StoreError) -> Self {
        Self::Start(error.into())
    }
}

/// Reads the files in `directory`, by way of copies in the empty directory `work`. Blocks.
///
/// # Errors
/// A node uses the files, they are damaged or missing, or they contain no ledger.
pub fn salvage(directory: &Path, work: &Path) -> Result<Salvaged, SalvageError> {
    refuse_unfinished_restore(directory)?;
    copy_files(directory, work)?;
    let runtime =
        tokio::runtime::Builder::new_current_thread().build().map_err(StartError::Thread)?;
    let Some(node) = StoreIdentity::prepare(work)?.node else {
        return Err(ImageError::NoCluster.into());
    };
    let mut log = LogStore::open(&work.join("raft.redb"), node, NO_LIMITS)?;
    // Nothing reads the events.
    let (sink, _events) = state_machine::channel(1);
    let mut machine = StateMachine::open(work, SNAPSHOT_BYTES_MAX, sink)?;
    let progress = log.progress();
    let committed = progress.committed().map(|id| LogIndex(id.index));
    let stored = |error: openraft::StorageError<_>| StartError::Raft(error.to_string());
    runtime.block_on(async {
        loop {
            let next = machine.applied().next_index();
            if progress.purged().next_index() > next {
                let detail =
                    format!("it ends before entry {next}, but the log has purged what follows");
                let file = directory.join("ledger.redb");
                return Err(StartError::Store(StoreError::Inconsistent { file, detail }));
            }
            let entries =
                log.try_get_log_entries(next..next + ENTRIES_AT_A_TIME).await.map_err(stored)?;
            if entries.is_empty() {
                return Ok(());
            }
            machine.apply(entries).await.map_err(stored)?;
        }
    })?;
    let image = LedgerImage::new(machine.freeze()?, progress.cluster())?;
    Ok(Salvaged { image, committed })
}

fn copy_files(from: &Path, to: &Path) -> Result<(), StoreError> {
    let log = from.join("raft.redb");
    let changed = || fs::metadata(&log).and_then(|file| file.modified());
    let changed_before = changed().map_err(file_error(&log, "reading"))?;
    for name in ["raft.redb", "ledger.redb"] {
        let file = from.join(name);
        // The file stays open while it is copied, so that no node starts on it. This is impossible
        // for a file that was not closed properly. No node uses such a file, because then the error
        // would be `InUse`.
        let _held = match DatabaseFile::open_for_reading(&file, CHECK_CACHE_BYTES) {
            Err(StoreError::NotClosed { .. }) => None,
            opened => Some(opened?),
        };
        fs::copy(&file, to.join(name)).map_err(file_error(&file, "copying"))?;
    }
    // A member of an older release has no journal.
    let journal = from.join("raft.journal");
    if journal.exists() {
        fs::copy(&journal, to.join("raft.journal")).map_err(file_error(&journal, "copying"))?;
    }
    // Every start of a node changes this file.
    if changed().map_err(file_error(&log, "reading"))? != changed_before {
        return Err(StoreError::InUse { file: log });
    }
    let snapshots = from.join("snapshots");
    if !snapshots.exists() {
        return Ok(());
    }
    let copies = to.join("snapshots");
    fs::create_dir_all(&copies).map_err(file_error(&copies, "creating"))?;
    for entry in fs::read_dir(&snapshots).map_err(file_error(&snapshots, "reading"))? {
        let entry = entry.map_err(file_error(&snapshots, "reading"))?;
        let file = entry.path();
        if file.extension().is_some_and(|extension| extension == "zkpsnap") {
            fs::copy(&file, copies.join(entry.file_name()))
                .map_err(file_error(&file, "copying"))?;
        }
    }
    Ok(())
}

// Creates the files of the only member of a new cluster from another cluster's ledger
// (`super::image`).
//
// The files look as if the node had received a snapshot: the ledger up to its last entry, a log
// that begins after it, and a membership of one. The ids of the cluster and of the storage are
// new, so that members of the old and the new cluster refuse each other. The term is higher than
// any in the ledger. So decisions that leaders of the old cluster had not written yet are refused
// when they are applied.
//
// The directory must be empty. A marker file shows that a restore has begun and has not ended. No
// node starts while it exists, so a second attempt may remove everything else in the directory.

/// A new file system contains this directory.
const LOST_AND_FOUND: &str = "lost+found";

/// The only initial member of the new cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Founder {
    pub node: NodeId,
    pub name: String,
    /// Address of its Raft port for the other members.
    pub address: String,
}

/// A directory in which a member's files are being created.
#[derive(Debug)]
pub struct RestorePlan {
    directory: PathBuf,
}

impl RestorePlan {
    /// Begins a restore into an empty directory, which is created if it is missing. Removes what an
    /// earlier, unfinished attempt left behind. Blocks.
    ///
    /// # Errors
    /// The directory is not empty, or cannot be written to.
    pub fn begin(directory: &Path) -> Result<Self, StoreError> {
        fs::create_dir_all(directory).map_err(file_error(directory, "creating"))?;
        let marker = directory.join(RESTORE_UNFINISHED);
        let is_second_try = marker.exists();
        let mut found = Vec::new();
        for entry in fs::read_dir(directory).map_err(file_error(directory, "reading"))? {
            let entry = entry.map_err(file_error(directory, "reading"))?;
            if entry.file_name() != LOST_AND_FOUND && entry.path() != marker {
                found.push(entry.path());
            }
        }
        if !found.is_empty() && !is_second_try {
            return Err(StoreError::NotEmpty { directory: directory.to_owned() });
        }
        for path in found {
            let removed =
                if path.is_dir() { fs::remove_dir_all(&path) } else { fs::remove_file(&path) };
            removed.map_err(file_error(&path, "removing"))?;
        }
        let text = "zkpnet cluster restore has begun here and has not ended; run it again\n";
        fs::write(&marker, text).map_err(file_error(&marker, "writing"))?;
        sync_directory(directory)?;
        Ok(Self { directory: directory.to_owned() })
    }

    /// Creates the files of `founder` from an image that was checked before, and returns the id of
    /// the new cluster. Blocks.
    ///
    /// # Errors
    /// The ledger in the image does not have the hash `state_hash`, or the disk fails.
    pub fn write(
        &self,
        image: impl Read,
        state_hash: Digest,
        founder: &Founder,
    ) -> Result<ClusterId, StartError> {
        // The log store communicates with its writer thread through async channels. Nothing else
        // here is async.
        let runtime =
            tokio::runtime::Builder::new_current_thread().build().map_err(StartError::Thread)?;
        let directory = &self.directory;
        let mut log = LogStore::open(&directory.join("raft.redb"), founder.node, NO_LIMITS)?;
        let cluster =
            ClusterId::random().map_err(|error| StartError::Randomness(error.to_string()))?;
        let member = Member {
            name: founder.name.clone(),
            address: founder.address.clone(),
            cluster: Some(cluster),
            store: Some(log.store_id()),
        };
        let meta = publish(directory, image, founder.node, member)?;
        let Some(last) = meta.last_log_id else {
            return Err(StoreError::Inconsistent {
                file: directory.clone(),
                detail: "the image has no applied entry".to_owned(),
            }
            .into());
        };
        // Nothing reads the events.
        let (sink, _events) = state_machine::channel(1);
        let machine = StateMachine::open(directory, SNAPSHOT_BYTES_MAX, sink)?;
        let made = machine.reader().state_hash().map(|(_, hash)| hash);
        if made != Some(state_hash) {
            let made = made.map_or_else(|| "none".to_owned(), |hash| hash.to_string());
            let detail = format!("its state hash is {made}, but {state_hash} was expected");
            return Err(
                StoreError::Inconsistent { file: directory.join("ledger.redb"), detail }.into()
            );
        }
        machine.flush()?;
        let vote = Vote::new(last.leader_id.term + 1, founder.node);
        runtime.block_on(async {
            log.join_cluster(cluster).await?;
            let stored =
                |error: openraft::StorageError<NodeId>| StartError::Raft(error.to_string());
            log.save_vote(&vote).await.map_err(stored)?;
            log.purge(last).await.map_err(stored)
        })?;
        Ok(cluster)
    }

    /// Ends the restore. From now on a node can start on the directory. Blocks.
    ///
    /// # Errors
    /// The disk fails.
    pub fn finish(self) -> Result<(), StoreError> {
        sync_directory(&self.directory)?;
        let marker = self.directory.join(RESTORE_UNFINISHED);
        fs::remove_file(&marker).map_err(file_error(&marker, "removing"))?;
        sync_directory(&self.directory)
    }
}

/// Writes the image as a published snapshot of a cluster with one member. The state machine
/// installs it when it is opened.
fn publish(
    directory: &Path,
    image: impl Read,
    node: NodeId,
    member: Member,
) -> Result<SnapshotMeta, StoreError> {
    let snapshots = SnapshotDirectory::open(&directory.join("snapshots"), SNAPSHOT_BYTES_MAX)?;
    let mut reader = SnapshotReader::new(image, directory)?;
    let last = reader.meta().last_log_id;
    let membership =
        Membership::new(vec![BTreeSet::from([node])], BTreeMap::from([(node, member)]));
    let index = last.map_or(0, |id| id.index);
    let meta = SnapshotMeta {
        last_log_id: last,
        last_membership: StoredMembership::new(last, membership),
        snapshot_id: format!("{index}-{}", uuid::Uuid::now_v7().simple()),
    };
    let part = snapshots.part();
    let mut writer = SnapshotWriter::create(&part, &meta)?;
    while let Some(item) = reader.next_item()? {
        match item {
            Item::Record { key, value } => writer.record(&key, &value)?,
            Item::Body { key, value } => writer.body(&key, &value)?,
        }
    }
    writer.finish()?;
    snapshots.publish(&part, &meta)?;
    Ok(meta)
}
