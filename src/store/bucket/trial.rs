//! Tries the requests that a coordinator needs, for `zkpnet doctor`.

use super::requests::QUICK_LIMIT;
use super::{Bucket, BucketError};
use object_store::ObjectStoreExt as _;
use object_store::aws::AmazonS3;
use object_store::multipart::MultipartStore as _;
use zkpnet_ledger::Digest;

impl Bucket {
    /// Uses a prefix of no cluster, and leaves it empty. Blocks. The error names the first step
    /// that fails.
    pub fn try_out(&self) -> Result<(), (&'static str, BucketError)> {
        let prefix = self.prefix_of(&format!("doctor-{}", uuid::Uuid::new_v4()));
        let name = Digest::ZERO;
        let [whole, parts] = [(); 2].map(|()| prefix.path_of(name));
        let write = |s3: AmazonS3| async move { s3.put(&whole, "zkpnet".into()).await };
        let begin_and_abort = |s3: AmazonS3| async move {
            s3.abort_multipart(&parts, &s3.create_multipart(&parts).await?).await
        };
        let step = |name| move |error| (name, error);
        self.block_on(async {
            self.request(QUICK_LIMIT, write).await.map_err(step("write to"))?;
            let used = async {
                prefix.read(name, 0, 1).await.map_err(step("read from"))?;
                prefix.list().await.map_err(step("list"))?;
                // Without the right to list, Amazon S3 responds to this with 403.
                prefix.stamp().await.map_err(step("look for a missing object in"))?;
                self.request(QUICK_LIMIT, begin_and_abort).await.map_err(step("send parts to"))
            };
            let used = used.await;
            used.and(prefix.delete(&[name]).await.map_err(step("delete in")))
        })
    }
}
