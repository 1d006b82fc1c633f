//! Inspects the files of a node that is not running. It writes and creates nothing. A missing
//! directory is an error. So are files that a node has open, and files that redb must repair first
//! because they were not closed properly.
//!
//! Every record is checked, so the inspection also shows whether a node would start on these files.

use super::position;
use crate::files::{DatabaseFile, file_error, guarded};
use crate::ledger_store;
use crate::log::{self, LogContents};
use crate::snapshot::SnapshotReader;
use crate::state_hash::StateHash;
use crate::types::{ClusterId, MemberRole, NodeId, StoreError, StoreId, StoredMembership};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use zkpnet_ledger::{Digest, LogPosition, Record, RulesVersion, TaskStatus, Term};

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
    pub role: MemberRole,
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
    let mut found = inspect_log(&log::contents(&log)?);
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

fn inspect_log(log: &LogContents) -> Inspection {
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
            Record::Task(task) => {
                *found.tasks.entry(task.status()).or_default() += 1;
            }
            Record::Circuit(_) => found.circuits += 1,
            Record::Worker(_) => found.workers += 1,
            Record::Outbox(_) => found.waiting_for_archive += 1,
            _ => {}
        }
    }
    let index = found.applied.map(|applied| applied.index);
    found.state_hash = StateHash::compute(&ledger, index)?.newest().map(|(_, digest)| digest);
    Ok(())
}

fn members(stored: &StoredMembership) -> Vec<InspectedMember> {
    let is_voter = |id: NodeId| stored.voter_ids().any(|voter| voter == id);
    let nodes = stored.nodes().map(|(&id, member)| InspectedMember {
        id,
        name: member.name.clone(),
        address: member.address.clone(),
        role: if is_voter(id) { MemberRole::Voter } else { MemberRole::Learner },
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
