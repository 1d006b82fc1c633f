//! The archivist's handle: it shows the archive's health and reads archived tasks.
//!
//! Reads go directly to the connection pool and not through the actor's mailbox. They wait neither
//! for each other nor for writes.

use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use tokio::sync::watch;
use zkpnet_archive::{ArchiveError, ArchivePosition, ArchiveStore, ArchivedTask};
use zkpnet_ledger::{JobTask, TaskFilter, TaskId, TenantId};
use zkpnet_raft::RaftService;

/// The archive's health, as this node last saw it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ArchiveHealth {
    pub is_configured: bool,
    /// Why the archive does not work, or is not known to work yet.
    pub error: Option<String>,
    /// Why this node cannot archive, although it leads and the archive works.
    pub blocker: Option<String>,
    /// Why old tasks are not deleted from the archive, or the coordinators not recorded in it,
    /// although it accepts finished tasks.
    pub maintenance_error: Option<String>,
}

impl ArchiveHealth {
    /// The error until this node first reaches the archive.
    pub(super) const NOT_REACHED: &str = "it has not been reached yet";

    /// The error of a node that has no archive while the ledger keeps finished tasks for one.
    pub const NO_DATABASE: &str = "finished tasks wait for the archive, and this node has no \
                                   database.host: set it, or, to do without an archive for good, \
                                   run zkpnet cluster archive-off";

    pub(super) fn at_first(is_configured: bool) -> Self {
        let error = is_configured.then(|| Self::NOT_REACHED.to_owned());
        Self { is_configured, error, ..Self::default() }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ReadingError {
    /// Other reads use all connections for reads, and none became free in time.
    #[error("too many other questions are being put to the archive")]
    Busy,
    /// The archive did not answer, or its answer was invalid.
    #[error("the archive cannot be read: {0}")]
    Failed(String),
}

impl From<ArchiveError> for ReadingError {
    fn from(error: ArchiveError) -> Self {
        match error {
            ArchiveError::Busy { .. } => Self::Busy,
            error => Self::Failed(error.to_string()),
        }
    }
}

#[derive(Clone)]
pub struct ArchivistHandle {
    store: Option<ArchiveStore>,
    service: RaftService,
    health: watch::Receiver<ArchiveHealth>,
    epoch: Epoch,
}

/// This cluster's epoch in the archive, as it was last seen. Each database has its own. The archive
/// counts from 1, so 0 means that the epoch is unknown.
#[derive(Clone, Debug, Default)]
pub(super) struct Epoch(Arc<AtomicI64>);

impl Epoch {
    pub(super) fn set(&self, epoch: Option<i64>) {
        self.0.store(epoch.unwrap_or(0), Ordering::Relaxed);
    }
}

impl ArchivistHandle {
    pub(super) fn new(
        store: Option<ArchiveStore>,
        service: RaftService,
        health: watch::Receiver<ArchiveHealth>,
        epoch: Epoch,
    ) -> Self {
        Self { store, service, health, epoch }
    }

    #[must_use]
    pub const fn is_configured(&self) -> bool {
        self.store.is_some()
    }

    #[must_use]
    pub fn health(&self) -> ArchiveHealth {
        let seen = self.health.borrow().clone();
        ArchiveHealth { is_configured: self.is_configured(), ..seen }
    }

    /// A tenant's archived task. Without an archive this is `None`.
    pub async fn task(
        &self,
        tenant: TenantId,
        id: TaskId,
    ) -> Result<Option<ArchivedTask>, ReadingError> {
        match &self.store {
            Some(store) => Ok(store.task(tenant, id).await?),
            None => Ok(None),
        }
    }

    /// The tenant of an archived task.
    pub async fn owner_of(&self, id: TaskId) -> Result<Option<TenantId>, ReadingError> {
        match &self.store {
            Some(store) => Ok(store.owner_of(id).await?),
            None => Ok(None),
        }
    }

    /// A tenant's archived tasks before a position, newest first.
    pub async fn list(
        &self,
        tenant: TenantId,
        filter: &TaskFilter,
        before: Option<ArchivePosition>,
        limit: usize,
    ) -> Result<Vec<ArchivedTask>, ReadingError> {
        match &self.store {
            Some(store) => Ok(store.list(tenant, filter, before, limit).await?),
            None => Ok(Vec::new()),
        }
    }

    /// See [`ArchiveStore::job`]. Without an archive this is `None`, too.
    pub async fn job(
        &self,
        tenant: TenantId,
        filter: &TaskFilter,
    ) -> Result<Option<Vec<JobTask>>, ReadingError> {
        match &self.store {
            Some(store) => Ok(store.job(tenant, filter).await?),
            None => Ok(None),
        }
    }

    /// The epoch of this cluster's tasks in the archive. `None` while none of them is archived.
    pub async fn epoch(&self) -> Result<Option<i64>, ReadingError> {
        let known = self.epoch.0.load(Ordering::Relaxed);
        if known != 0 {
            return Ok(Some(known));
        }
        let (Some(store), Some(cluster)) = (&self.store, self.service.cluster_id()) else {
            return Ok(None);
        };
        let found = store.cluster_epoch(&cluster.to_string()).await?;
        self.epoch.set(found);
        Ok(found)
    }
}
