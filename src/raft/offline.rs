//! Works on the files of a node that is not running: shows their contents, recovers the ledger from
//! them, and creates the first member of a new cluster from a backup. Running nodes make their
//! backups with [`LedgerImage`], too.

mod image;
mod inspection;
mod recovery;
mod restore;

pub use image::{ImageError, ImageSummary, LedgerImage, read_image, state_hash_of};
pub use inspection::{InspectedMember, InspectedSnapshot, Inspection, inspect};
pub use recovery::{SalvageError, Salvaged, salvage};
pub use restore::{Founder, RestorePlan};

use super::log::LogLimits;
use super::types::LogId;
use zkpnet_ledger::{LogIndex, LogPosition, Term};

/// An operator may restore a snapshot of any size.
const SNAPSHOT_BYTES_MAX: u64 = u64::MAX - 1;
const NO_LIMITS: LogLimits = LogLimits { cache_bytes_max: 0, message_bytes_max: 0 };

fn position(id: LogId) -> LogPosition {
    LogPosition { term: Term(id.leader_id.term), index: LogIndex(id.index) }
}
