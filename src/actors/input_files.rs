//! The names under which releases had the storing of large inputs, for programs that start the
//! actors themselves. The service uses `super::files`.

pub use super::files::Blobs as InputFiles;
use super::files::is_needed;
use super::raft_node::Consistency;
use std::collections::BTreeSet;
use std::time::Duration;
use zkpnet_ledger::{Digest, Ledger, Need};
use zkpnet_sealing::InputFile;
use zkpnet_store::digest_of;

/// How often a coordinator looks after the files.
pub const LOOK_EVERY: Duration = Duration::from_secs(10);
/// How long a file stays whose task the ledger does not know. The task may be about to be proposed.
pub const UNKNOWN_KEPT: Duration = Duration::from_secs(15 * 60);

impl InputFiles {
    /// Fetches the blobs that the ledger needs, and deletes the inputs that no task needs. Runs
    /// until it is aborted.
    pub async fn look_after(self, look_every: Duration, unknown_kept: Duration) {
        loop {
            tokio::time::sleep(look_every).await;
            self.delete_unneeded(unknown_kept).await;
            let needed: Vec<_> = self.raft().with_ledger(|ledger| ledger.needed_blobs().collect());
            for blob in needed.into_iter().filter(|blob| blob.need > Need::Kept) {
                // The next look tries again.
                let _ = self.peers().obtain(blob.id).await;
            }
        }
    }

    async fn delete_unneeded(&self, unknown_kept: Duration) -> Option<()> {
        let heads = self.peers().with_store(|store| store.heads(InputFile::HEAD_BYTES));
        let heads = heads.await.ok()?.ok()?;
        let unneeded = |ledger: &Ledger| {
            let named: BTreeSet<Digest> = ledger.needed_blobs().map(|it| it.id.digest).collect();
            let others = heads.iter().filter(|file| !named.contains(&digest_of(&file.digest)));
            let ages =
                others.filter_map(|file| match ledger.task(InputFile::task_of(&file.head)?) {
                    Some(task) => {
                        (!is_needed(ledger, task)).then_some((file.digest, Duration::ZERO))
                    }
                    None => Some((file.digest, unknown_kept)),
                });
            ages.collect::<Vec<_>>()
        };
        let unneeded = self.raft().query(unneeded, Consistency::Linearizable).await.ok()?.value;
        let delete = self.peers().with_store(move |store| {
            let mut files = unneeded.iter().filter(|_| !store.are_held());
            files.try_for_each(|(file, age)| store.delete_older(file, *age))
        });
        delete.await.ok()?.ok()
    }
}
