//! The list of lost blobs that a restore leaves for the first leader of the new cluster.

use super::{FileError, Store, failed, install};
use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{self, Write as _};
use zkpnet_ledger::{Digest, UsedBlob};

/// Its first line is the id of the restored cluster, and each further line a digest.
const LIST: &str = "lost-in-restore";

impl Store {
    /// Replaces the list of the blobs that a restore did not bring back.
    pub fn list_as_lost(&self, cluster: &str, lost: &[UsedBlob]) -> Result<(), FileError> {
        if lost.is_empty() {
            return self.forget_lost();
        }
        let digests = lost.iter().map(|blob| blob.id.digest.to_string());
        let text = [cluster.to_owned()].into_iter().chain(digests).collect::<Vec<_>>().join("\n");
        fs::create_dir_all(&self.folder).map_err(failed("create", &self.folder))?;
        let draft = self.draft_path();
        let mut file = File::create(&draft).map_err(failed("create", &draft))?;
        file.write_all(text.as_bytes()).map_err(failed("write", &draft))?;
        install(&file, &draft, &self.folder.join(LIST))
    }

    /// That list. `None` if there is none for this cluster.
    pub fn listed_as_lost(&self, cluster: &str) -> Result<Option<BTreeSet<Digest>>, FileError> {
        let path = self.folder.join(LIST);
        let text = match fs::read_to_string(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            read => read.map_err(failed("read", &path))?,
        };
        let mut lines = text.lines();
        let is_ours = lines.next() == Some(cluster);
        Ok(is_ours.then(|| lines.filter_map(|line| line.parse().ok()).collect()))
    }

    pub fn forget_lost(&self) -> Result<(), FileError> {
        let path = self.folder.join(LIST);
        match fs::remove_file(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            removed => removed.map_err(failed("delete", &path)),
        }
    }
}
