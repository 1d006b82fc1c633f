//! Which members lack which files.

use zkpnet_ledger::UsedBlob;
use zkpnet_macros::{api_object, api_response};

/// A key, a file of a circuit, or a large input.
#[api_object(as = ClusterFile)]
#[keep_nulls]
pub struct FileDocument {
    /// The file's digest, which is its name in `storage.keys_dir`.
    pub digest: String,
    /// A circuit that needs it.
    pub circuit: String,
    /// The task whose input it is. Null for a file or key of the circuit.
    pub task_id: Option<String>,
}

/// Some files.
#[api_object(as = ClusterFileList)]
pub struct FileList {
    /// How many there are.
    pub count: usize,
    /// The first 1,000 of them.
    pub files: Vec<FileDocument>,
}

/// What one member lacks.
#[api_object(as = MemberFiles)]
#[keep_nulls]
pub struct MemberFilesDocument {
    /// The member's number.
    pub id: u64,
    /// The member's name.
    pub name: String,
    /// Whether the member has listed its files. If not, its lists are empty.
    pub reachable: bool,
    /// Why it has not. Null if it has.
    pub error: Option<String>,
    /// The required files that it does not have. A file in the cluster's bucket counts as present.
    pub missing: FileList,
    /// The required files whose copy it has found damaged.
    pub damaged: FileList,
}

/// What the cluster's bucket lacks.
#[api_object(as = BucketFiles)]
#[keep_nulls]
pub struct BucketDocument {
    /// The cluster's prefix in the bucket.
    pub url: String,
    /// Why the cluster keeps its files on the disks. Null if it keeps them in the bucket.
    pub unused: Option<String>,
    /// Why the bucket's files could not be counted. Null if they could.
    pub error: Option<String>,
    /// The required files that it does not have, or that are damaged there.
    pub missing: FileList,
}

/// The files of the cluster.
#[api_response(as = FilesAnswer)]
pub struct FilesResponse {
    /// How many files circuits and open tasks require.
    pub required: usize,
    /// All members, ordered by id.
    pub members: Vec<MemberFilesDocument>,
    /// Absent if the answering node has no `bucket.url`.
    pub bucket: Option<BucketDocument>,
    /// The required files that no reachable member has.
    pub nowhere: FileList,
    /// The files whose loss an operator has accepted.
    pub lost: FileList,
}

/// A loss that was accepted.
#[api_object(as = AcceptedLoss)]
pub struct LossDocument {
    /// The files that are now recorded as lost.
    pub lost: FileList,
    /// How many tasks have failed with `file_unavailable`.
    pub failed_count: usize,
    /// The ids of the first 1,000 of them.
    pub failed_tasks: Vec<String>,
}

/// The answer after a loss was accepted.
#[api_response(as = LossAnswer)]
pub struct LossResponse {
    /// What was lost.
    pub loss: LossDocument,
}

impl FileList {
    pub fn new(blobs: &[UsedBlob], listed_max: usize) -> Self {
        let files = blobs.iter().take(listed_max).map(|blob| FileDocument {
            digest: blob.id.digest.to_string(),
            circuit: blob.circuit.to_string(),
            task_id: blob.task.map(|task| task.to_string()),
        });
        Self { count: blobs.len(), files: files.collect() }
    }
}
