//! Stores finished proofs that no coordinator acknowledged before the process ended. They are in
//! one small file, for the next start.
//!
//! The file is first written completely under another name. Only its owner may read it, although
//! proofs are no secrets. A proof that is reported twice counts once, so the file may be outdated.

use serde::{Deserialize, Serialize};
use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{fs, io};
use zkpnet_base::codec;
use zkpnet_ledger::{Attempt, ResourceUsage, TaskId, WorkerId};
use zkpnet_system::write_private;

/// The largest file. A thousand proofs take half a megabyte, and their public signals may take a
/// hundred times as much.
const BYTES_MAX: u64 = 256 << 20;

/// A finished proof that is not yet acknowledged.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnreportedProof {
    pub task: TaskId,
    pub attempt: Attempt,
    /// Its compressed encoding.
    pub proof: Vec<u8>,
    /// How long proving took.
    pub proving: Duration,
    #[serde(skip)]
    pub resource_usage: Option<ResourceUsage>,
}

/// The file's content: the proofs, their efforts, and their times on GPUs. The files of earlier
/// releases end after the first or the second.
type Content = (Vec<UnreportedProof>, Vec<Option<ResourceUsage>>, Vec<u64>);

impl std::fmt::Debug for UnreportedProof {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "UnreportedProof({}, attempt {})", self.task, self.attempt)
    }
}

#[derive(Debug, thiserror::Error)]
#[error("cannot {operation} {path}: {reason}")]
pub struct SpoolError {
    operation: &'static str,
    path: PathBuf,
    reason: String,
}

/// The file that keeps unreported proofs while the process is down.
#[derive(Clone, Debug)]
pub struct Spool {
    path: PathBuf,
}

impl Spool {
    /// A worker's spool in its data folder. Several workers may share the folder.
    #[must_use]
    pub fn of(data_dir: &Path, worker: &WorkerId) -> Self {
        Self { path: data_dir.join(format!("unreported-proofs-{worker}")) }
    }

    /// Reads the stored proofs. Blocks.
    ///
    /// # Errors
    /// When the file exists but cannot be read, or is not a valid spool.
    pub fn read(&self) -> Result<Vec<UnreportedProof>, SpoolError> {
        let bytes = match fs::metadata(&self.path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
            Ok(metadata) if metadata.len() > BYTES_MAX => {
                return Err(self.error("read", "it is larger than any that was written"));
            }
            _ => fs::read(&self.path).map_err(|error| self.error("read", error))?,
        };
        let content = codec::decode::<Content>(&bytes)
            .or_else(|_| codec::decode(&bytes).map(|(proofs, efforts)| (proofs, efforts, vec![])))
            .or_else(|_| codec::decode(&bytes).map(|proofs| (proofs, vec![], vec![])));
        let (mut proofs, efforts, gpu_times) =
            content.map_err(|error| self.error("read", error))?;
        for (index, (proof, resource_usage)) in proofs.iter_mut().zip(efforts).enumerate() {
            let gpu_us = gpu_times.get(index).copied().unwrap_or(0);
            proof.resource_usage =
                resource_usage.map(|resource_usage| ResourceUsage { gpu_us, ..resource_usage });
        }
        Ok(proofs)
    }

    /// Stores these proofs and no others. Without any proofs, the file is removed. Blocks.
    pub fn write(&self, proofs: &[UnreportedProof]) -> Result<(), SpoolError> {
        if proofs.is_empty() {
            return match fs::remove_file(&self.path) {
                Err(error) if error.kind() != io::ErrorKind::NotFound => {
                    Err(self.error("remove", error))
                }
                _ => Ok(()),
            };
        }
        let efforts = proofs.iter().map(|proof| proof.resource_usage).collect();
        let gpu_times = proofs.iter().map(|proof| proof.resource_usage.unwrap_or_default().gpu_us);
        let content: Content = (proofs.to_vec(), efforts, gpu_times.collect());
        let bytes = codec::encode(&content).map_err(|error| self.error("write", error))?;
        write_private(&self.path, &bytes).map_err(|error| self.error("write", error))
    }

    fn error(&self, operation: &'static str, reason: impl ToString) -> SpoolError {
        SpoolError { operation, path: self.path.clone(), reason: reason.to_string() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn proof(number: u128) -> UnreportedProof {
        let task = TaskId(uuid::Uuid::from_u128(number));
        let proving = Duration::from_millis(7);
        let resource_usage =
            Some(ResourceUsage { cpu_us: 9, gpu_us: 4, ..ResourceUsage::default() });
        UnreportedProof { task, attempt: Attempt(3), proof: vec![1, 2, 3], proving, resource_usage }
    }

    #[test]
    fn the_spools_of_earlier_releases_are_read() {
        let folder = tempfile::tempdir().unwrap();
        let spool = Spool::of(folder.path(), &WorkerId::new("worker").unwrap());
        fs::write(&spool.path, codec::encode(&vec![proof(1)]).unwrap()).unwrap();
        assert_eq!(spool.read().unwrap(), [UnreportedProof { resource_usage: None, ..proof(1) }]);
        let resource_usage = Some(ResourceUsage { cpu_us: 9, ..ResourceUsage::default() });
        fs::write(&spool.path, codec::encode(&(vec![proof(1)], vec![resource_usage])).unwrap())
            .unwrap();
        assert_eq!(spool.read().unwrap(), [UnreportedProof { resource_usage, ..proof(1) }]);
    }

    #[test]
    fn what_is_written_is_read_and_an_empty_spool_leaves_no_file() {
        let folder = tempfile::tempdir().unwrap();
        let spool = Spool::of(folder.path(), &WorkerId::new("worker-1.a").unwrap());
        assert_eq!(spool.read().unwrap(), []);
        spool.write(&[proof(1), proof(2)]).unwrap();
        assert_eq!(spool.read().unwrap(), [proof(1), proof(2)]);
        assert!(zkpnet_system::access(&fs::File::open(&spool.path).unwrap()).unwrap().is_private);
        spool.write(&[]).unwrap();
        assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 0);
        spool.write(&[]).unwrap();
    }

    #[test]
    fn a_damaged_spool_is_an_error_that_names_the_file() {
        let folder = tempfile::tempdir().unwrap();
        let spool = Spool::of(folder.path(), &WorkerId::new("worker-1.a").unwrap());
        spool.write(&[proof(1)]).unwrap();
        let mut bytes = fs::read(&spool.path).unwrap();
        *bytes.last_mut().unwrap() ^= 1;
        fs::write(&spool.path, bytes).unwrap();
        let error = spool.read().unwrap_err().to_string();
        assert!(error.contains("unreported-proofs") && error.contains("checksum"), "{error}");
    }
}
