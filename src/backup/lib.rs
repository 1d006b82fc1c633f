//! Backups: one file with everything that a new cluster needs to continue with the old cluster's
//! tasks, except the data key.
//!
//! - `container`: the file's format.
//! - `inventory`: the blobs that belong into a backup.
//! - `write`: writes a backup. It is complete, lists what an operator has given up, or fails.
//! - `service` and `stopped`: take a backup of a running node, and of a stopped node's files.
//! - `check` and `restore`: read one. Nothing from a file is used before all of it was checked.
//!
//! The data key is never part of a backup, so the file alone is not enough to decrypt the inputs. A
//! restore is refused if the node's data key is not the one that encrypted them, unless the
//! operator gives them up.

mod check;
mod container;
mod inventory;
mod restore;
mod service;
mod stopped;
mod write;

pub use self::check::{Checked, check, check_stream};
pub use self::container::{BackupError, FORMAT, KeyEntry, KeysIncluded, Manifest};
pub use self::restore::{Losses, OnOtherKey, RestoreRequest, Restored, restore};
pub use self::service::{BackupChunks, BackupRefusal, BackupService};
pub use self::stopped::{Destination, StoppedNode, create, take_from_stopped};
pub use self::write::OnLoss;
