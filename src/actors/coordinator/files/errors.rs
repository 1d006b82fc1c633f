//! Why work on blobs fails. An error keeps its type until a person or another member reads it.

use crate::coordinator::raft_node::BodyError;
use crate::runtime::JobError;
use std::io::ErrorKind;
use zkpnet_ledger::{Digest, Rejection, TaskId};
use zkpnet_raft::{ProposeError, ReadError, TransportError};
use zkpnet_sealing::OpenError;
use zkpnet_store::FileError;
use zkpnet_store::bucket::BucketError;

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SpreadError {
    /// *Unavailable*: too few coordinators hold the blob.
    #[error(
        "{holders} of {voters} coordinators hold the file, a majority is needed; the last answer: \
         {last}"
    )]
    NoMajority {
        /// How many coordinators hold the blob, including this one.
        holders: usize,
        /// How many coordinators vote.
        voters: usize,
        /// The last error of another coordinator.
        last: String,
    },
    /// *Unavailable*: this coordinator has no sound copy, and no other one could send the blob.
    #[error("no coordinator gave the file {digest}; the last answer: {last}")]
    Nowhere {
        digest: Digest,
        /// The last error of another coordinator.
        last: String,
    },
    /// *Unavailable*: the threads for files did not take the work. The blob may be sound.
    #[error(transparent)]
    Job(#[from] JobError),
    /// *Unavailable*. Tenants see this text, so the cause is only in the log.
    #[error("the cluster's bucket is unavailable")]
    Bucket,
    /// *Unavailable*: the upload continues.
    #[error("the file is still being copied to the cluster's bucket")]
    Uploading,
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum BlobError {
    /// *Refused*: a limit is reached.
    #[error(transparent)]
    Rejected(#[from] Rejection),
    /// *Unavailable*. If the command was committed all the same, repeating it does no harm.
    #[error(transparent)]
    Propose(#[from] ProposeError),
    /// No leader confirms that this node's ledger is current.
    #[error(transparent)]
    Read(#[from] ReadError),
    #[error(transparent)]
    Body(#[from] BodyError),
    /// This node's disk.
    #[error(transparent)]
    File(#[from] FileError),
    /// This node's threads for files.
    #[error(transparent)]
    Job(#[from] JobError),
    #[error(transparent)]
    Spread(#[from] SpreadError),
    #[error(transparent)]
    Bucket(#[from] BucketError),
    #[error("its bucket is unavailable: {0}")]
    Uncounted(BucketError),
    #[error(transparent)]
    Transport(#[from] TransportError),
    /// Another member has sent this reason.
    #[error("{0}")]
    OfMember(String),
    #[error(transparent)]
    Input(#[from] OpenError),
    #[error("task {0}: {1}")]
    InputOfTask(TaskId, OpenError),
    #[error(transparent)]
    Hindered(#[from] TransferError),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum TransferError {
    #[error("it does not have the file")]
    NoSuchFile,
    #[error("the file is incomplete")]
    Incomplete,
    #[error("there is no other member")]
    Alone,
    #[error("it answered another kind of request")]
    OtherReply,
    #[error("it has not been reached yet")]
    NotReached,
    #[error("it does not answer")]
    Silent,
    #[error("it did not list its files in time")]
    SlowList,
    #[error("it is still copying files from the bucket")]
    LeavesBucket,
    #[error("the leader has not marked it")]
    UnmarkedBucket,
    #[error("this node no longer leads")]
    NotLeading,
    #[error("this node has no data key")]
    NoDataKey,
}

impl BlobError {
    /// Whether this node's disk has no room. Asking another member does not help then.
    pub(crate) fn is_disk_full(&self) -> bool {
        match self {
            Self::File(FileError::NoSpace { .. }) => true,
            Self::File(FileError::Io { source, .. }) => {
                matches!(source.kind(), ErrorKind::StorageFull | ErrorKind::QuotaExceeded)
            }
            _ => false,
        }
    }

    /// The public form of a failure to provide a blob.
    pub(super) fn into_spread(self, digest: Digest) -> SpreadError {
        match self {
            Self::Spread(error) => error,
            Self::Job(error) => SpreadError::Job(error),
            last => SpreadError::Nowhere { digest, last: last.to_string() },
        }
    }
}

/// Too many other voters lack the room for a blob.
#[derive(Debug, thiserror::Error)]
#[error("on another coordinator, {0}")]
pub(crate) struct NoSpaceElsewhere(pub(super) BlobError);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_disk_is_told_from_a_stopped_pool_and_from_a_missing_file() {
        let source = ErrorKind::StorageFull.into();
        let full = BlobError::from(FileError::Io { operation: "write", path: "f".into(), source });
        let stopped = BlobError::from(JobError::Ended("files"));
        let missing = BlobError::from(TransferError::NoSuchFile);
        assert_eq!([&full, &stopped, &missing].map(BlobError::is_disk_full), [true, false, false]);
        assert_eq!(stopped.into_spread(Digest::ZERO), SpreadError::Job(JobError::Ended("files")));
        assert!(matches!(missing.into_spread(Digest::ZERO), SpreadError::Nowhere { .. }));
    }
}
