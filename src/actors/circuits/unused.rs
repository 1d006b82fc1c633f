//! Deletes files by their age, for programs that do not run the files actor.

use crate::raft_node::RaftNodeHandle;
use crate::runtime::CpuPool;
use std::collections::BTreeSet;
use std::time::Duration;
use zkpnet_base::log;
use zkpnet_sealing::InputFile;
use zkpnet_store::{Store, named};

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
            log::warn!(%error, "unused files cannot be deleted");
        }
    }
}
