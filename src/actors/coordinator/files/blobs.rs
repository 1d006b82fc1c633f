//! How a blob enters the cluster: it is staged in the ledger, and then copied to a majority or
//! to the bucket. Only then may a task or a circuit name it.

use super::errors::{BlobError, SpreadError};
use super::peers::Peers;
use crate::coordinator::raft_node::RaftNodeHandle;
use crate::runtime::QuotaOwner;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use zkpnet_failpoints::{Failpoint, is_failpoint_enabled};
use zkpnet_ledger::{
    BlobCommand, BlobId, Command, Digest, InputBytes, Purpose, Rejection, StagedKey, Staging,
    TaskId, TenantId,
};
use zkpnet_sealing::DataKey;
use zkpnet_store::{Draft, Pin};

/// So many bytes reach another member within one attempt, even at about 1 MB/s.
const BYTES_PER_ATTEMPT: u64 = 128 << 20;

/// For each task that was examined, the input that only its sealed bytes name (`legacy.rs`).
pub(super) type Hidden = BTreeMap<TaskId, Option<Staging>>;

/// The cluster's blobs, as one coordinator sees them. Clones share their state.
#[derive(Clone)]
pub struct Blobs {
    pub(super) raft: RaftNodeHandle,
    pub(super) peers: Peers,
    /// Opens the inputs of tasks that were submitted under earlier rules.
    pub(super) data_key: Option<DataKey>,
    pub(super) hidden: Arc<Mutex<Hidden>>,
    tenant_input_bytes_max: u64,
}

/// The input of a task that is about to be proposed. Its staging ends when this is dropped, unless
/// the task has taken it over by then.
pub(crate) struct StagedInput {
    raft: RaftNodeHandle,
    key: StagedKey,
    /// Whether the ledger may still have it staged.
    is_staged: bool,
    _pin: Pin,
}

impl StagedInput {
    pub(crate) const fn digest(&self) -> Digest {
        self.key.digest
    }

    /// Says that the ledger has accepted the submission, which ended the staging.
    pub(crate) const fn note_submitted(&mut self) {
        self.is_staged = false;
    }
}

impl Drop for StagedInput {
    fn drop(&mut self) {
        if self.is_staged {
            // If this is lost, the next leader releases the input.
            let release = Command::Blob(Box::new(BlobCommand::Release(vec![self.key])));
            self.raft.propose_together(vec![(release, Box::new(drop))]);
        }
    }
}

impl Blobs {
    #[must_use]
    pub fn new(raft: RaftNodeHandle, peers: Peers) -> Self {
        let data_key = None;
        let hidden = Arc::default();
        Self { raft, peers, data_key, hidden, tenant_input_bytes_max: u64::MAX }
    }

    /// Adds what a coordinator's configuration says.
    pub fn configured(self, data_key: DataKey, tenant_input_bytes_max: u64) -> Self {
        Self { data_key: Some(data_key), tenant_input_bytes_max, ..self }
    }

    /// See [`Peers::acting_for`].
    pub(crate) fn acting_for(&self, quota_owner: QuotaOwner) -> Self {
        Self { peers: self.peers.acting_for(quota_owner), ..self.clone() }
    }

    pub const fn peers(&self) -> &Peers {
        &self.peers
    }

    /// Proposes a command, and waits until the ledger has accepted it.
    pub(crate) async fn propose(&self, command: BlobCommand) -> Result<(), BlobError> {
        self.raft.propose(Command::Blob(Box::new(command))).await?.reply?;
        Ok(())
    }

    /// Makes the ledger keep a blob for a limited time. Staging it again renews that time.
    pub(crate) async fn stage(&self, blob: Staging) -> Result<(), BlobError> {
        let tenant_input_bytes_max = self.tenant_input_bytes_max;
        let at = self.raft.now();
        self.propose(BlobCommand::Stage { blob, tenant_input_bytes_max, at }).await
    }

    /// Ends a staging early. If that fails, it ends with its time.
    pub(crate) async fn release(&self, key: StagedKey) {
        if self.raft.with_ledger(|ledger| ledger.staged(key).is_some()) {
            let _ = self.propose(BlobCommand::Release(vec![key])).await;
        }
    }

    /// Stages a file or key that this node has made for a circuit, and copies it to a majority.
    pub(crate) async fn publish(
        &self,
        tenant: TenantId,
        id: BlobId,
        bytes: u64,
    ) -> Result<(), BlobError> {
        self.stage(staging(Purpose::Made, tenant, id.digest, bytes)).await?;
        Ok(self.peers.replicate(id).await?)
    }

    /// Checks the tenant's limits for an input of this size, before any of it is written.
    pub(crate) fn check_input(
        &self,
        tenant: TenantId,
        bytes: u64,
        is_streamed: bool,
    ) -> Result<(), Rejection> {
        let blob = Staging { is_streamed, ..staging(Purpose::Input, tenant, Digest::ZERO, bytes) };
        let mut more = InputBytes::from(if is_streamed { 0 } else { bytes });
        for hidden in self.hidden.lock().values().flatten() {
            let is_open = hidden.key.purpose == Purpose::Input;
            more.of_all += if is_open { hidden.bytes } else { 0 };
            more.of_tenant += if is_open && hidden.key.tenant == tenant { hidden.bytes } else { 0 };
        }
        self.raft.with_ledger(|ledger| {
            ledger.check_staging(&blob, self.tenant_input_bytes_max)?;
            ledger.check_capacity(tenant, 1, more)
        })
    }

    /// Stores a task's encrypted input on a majority of the coordinators.
    pub(crate) async fn store_input(
        &self,
        tenant: TenantId,
        draft: Draft,
        is_streamed: bool,
    ) -> Result<StagedInput, BlobError> {
        let (digest, bytes) = draft.written();
        let blob = Staging { is_streamed, ..staging(Purpose::Input, tenant, digest, bytes) };
        let staged = self.staged_input(blob);
        let pool = self.peers.pool().acting_for(QuotaOwner::Tenant(tenant));
        // The pin protects this node's copy, so its fsync need not wait for that of the log.
        let finish = pool.run(move || draft.finish());
        let (finished, decided) = tokio::join!(finish, self.stage(blob));
        decided?;
        finished??;
        if !is_failpoint_enabled(Failpoint::AcknowledgeBeforeReplication) {
            self.replicate_input(blob).await?;
        }
        Ok(staged)
    }

    /// Stages the input of a failed task for a new one. `None` if the ledger has released it.
    pub(crate) async fn stage_again(
        &self,
        tenant: TenantId,
        digest: Digest,
    ) -> Result<Option<StagedInput>, BlobError> {
        let failed = StagedKey { purpose: Purpose::FailedInput, tenant, digest };
        let Some(failed) = self.raft.with_ledger(|ledger| ledger.staged(failed)) else {
            return Ok(None);
        };
        let blob = Staging { key: StagedKey { purpose: Purpose::Input, ..failed.key }, ..failed };
        let staged = self.staged_input(blob);
        self.stage(blob).await?;
        self.peers.acting_for(QuotaOwner::Tenant(tenant)).open(BlobId::file(digest)).await?;
        self.replicate_input(blob).await?;
        Ok(Some(staged))
    }

    /// A client's retry has another ciphertext, and cannot continue the transfer. So a larger input
    /// gets further attempts here.
    async fn replicate_input(&self, blob: Staging) -> Result<(), SpreadError> {
        let id = BlobId::file(blob.key.digest);
        for _ in 0..blob.bytes / BYTES_PER_ATTEMPT {
            if self.peers.replicate(id).await.is_ok() {
                return Ok(());
            }
        }
        self.peers.replicate(id).await
    }

    fn staged_input(&self, blob: Staging) -> StagedInput {
        let _pin = self.peers.store().pin(blob.key.digest);
        StagedInput { raft: self.raft.clone(), key: blob.key, is_staged: true, _pin }
    }
}

pub(crate) const fn staging(
    purpose: Purpose,
    tenant: TenantId,
    digest: Digest,
    bytes: u64,
) -> Staging {
    Staging { key: StagedKey { purpose, tenant, digest }, bytes, is_streamed: false }
}
