//! Receives the files of circuits in pieces, within the tenant's quota and the room on the disks.
//!
//! A tenant may use only the files that it has sent itself, so it does not learn which files others
//! have. The operators' tenant may use every file.

use super::{CircuitError, CircuitService};
use crate::coordinator::files::{SpreadError, staging};
use zkpnet_ledger::{BlobId, Digest, Ledger, Purpose, Staging, TenantId};
use zkpnet_sealing::InputFile;
use zkpnet_store::{FileError, Holding, Pin, Progress, Store};

impl CircuitService {
    /// How much of a file the leader has received from the tenant.
    ///
    /// # Errors
    /// Only the leader answers.
    pub async fn received(
        &self,
        tenant: TenantId,
        digest: &Digest,
    ) -> Result<Progress, CircuitError> {
        self.require_leader().await?;
        let digest = *digest;
        Ok(match self.uploaded(tenant, digest).await? {
            // The client then sends the last piece again, which copies the file.
            Some(bytes) if self.blobs.peers().awaits_bucket(digest) => Progress::Partial(bytes),
            Some(bytes) => Progress::Complete(bytes),
            None => Progress::Partial(self.files.received(digest, tenant)),
        })
    }

    /// Takes a piece of a file. The whole file is acknowledged when a majority of the coordinators
    /// has it.
    ///
    /// # Errors
    /// Fails if the piece does not continue the file, or if it cannot be stored.
    pub async fn upload(
        &self,
        tenant: TenantId,
        digest: Digest,
        offset: u64,
        total: u64,
        chunk: Vec<u8>,
    ) -> Result<Progress, CircuitError> {
        self.require_leader().await?;
        // Clients have learned that an error about `digest` can pass. This one cannot.
        self.check_size("body", total)?;
        check_form(offset, total, &chunk)?;
        let id = BlobId::file(digest);
        let peers = self.blobs.peers();
        let _pin = self.files.pin(id.digest);
        let bytes = match self.uploaded(tenant, id.digest).await? {
            Some(bytes) => bytes,
            None => {
                self.admit(staging(Purpose::Upload, tenant, id.digest, total), offset).await?;
                let write = move |store: &Store| store.receive(id, tenant, offset, total, &chunk);
                match peers.with_store(write).await? {
                    Ok(Progress::Complete(bytes)) => bytes,
                    Ok(partial) => return Ok(partial),
                    Err(error) => return Err(self.refuse(tenant, id.digest, error).await),
                }
            }
        };
        self.blobs.stage(staging(Purpose::Uploaded, tenant, id.digest, bytes)).await?;
        peers.replicate(id).await?;
        Ok(Progress::Complete(bytes))
    }

    /// Stages an upload with its announced size, unless it is staged already.
    async fn admit(&self, upload: Staging, offset: u64) -> Result<(), CircuitError> {
        let low = self.raft.voters_with_low_disks();
        if !low.is_empty() {
            return Err(CircuitError::StorageLow(low.join(", ")));
        }
        match self.raft.with_ledger(|ledger| ledger.staged(upload.key)) {
            Some(staged) if staged == upload && offset > 0 => return Ok(()),
            // What was sent under another size would take room that no quota counts.
            Some(staged) if staged != upload => {
                let discard =
                    move |store: &Store| store.discard(upload.key.digest, upload.key.tenant);
                self.blobs.peers().with_store(discard).await??;
            }
            _ => {}
        }
        let checked = self.raft.with_ledger(|ledger| ledger.check_staging(&upload, u64::MAX));
        checked.map_err(|rejection| match rejection {
            zkpnet_ledger::Rejection::LimitReached { limit, .. }
                if (1..upload.bytes).contains(&limit) =>
            {
                CircuitError::NoSpace(format!(
                    "the file has {} bytes, and this tenant may store {limit} in all",
                    upload.bytes
                ))
            }
            _ => CircuitError::Quota(rejection.to_string()),
        })?;
        // An upload that has begun has reserved its room.
        if self.files.received(upload.key.digest, upload.key.tenant) == 0 {
            let make_space = move |store: &Store| store.make_space_for_upload(upload.bytes);
            if let Err(error) = self.blobs.peers().with_store(make_space).await? {
                return Err(self.refuse(upload.key.tenant, upload.key.digest, error).await);
            }
        }
        let capacity =
            self.blobs.peers().check_capacity(BlobId::file(upload.key.digest), upload.bytes);
        capacity.await.map_err(|error| CircuitError::NoSpace(error.to_string()))?;
        Ok(self.blobs.stage(upload).await?)
    }

    /// Returns the quota of an upload that has to begin again.
    async fn refuse(&self, tenant: TenantId, digest: Digest, error: FileError) -> CircuitError {
        if self.files.received(digest, tenant) == 0 {
            self.blobs.release(staging(Purpose::Upload, tenant, digest, 0).key).await;
        }
        match error {
            FileError::NoSpace { .. } => CircuitError::NoSpace(format!("on the leader, {error}")),
            error => error.into(),
        }
    }

    /// Whether the tenant may use a file. With `asks_peers`, a claim of earlier rules is fetched.
    pub(super) async fn may_use(&self, tenant: TenantId, digest: Digest, asks_peers: bool) -> bool {
        let Some(claim) = Store::claim(tenant, digest).map(BlobId::file) else { return true };
        let ask = |ledger: &Ledger| (ledger.has_uploaded(tenant, digest), ledger.knows_all_blobs());
        match self.raft.with_ledger(ask) {
            (false, false) if asks_peers => self.blobs.peers().obtain(claim).await.is_ok(),
            (false, false) => self.files.has(&claim.digest),
            (has_uploaded, _) => has_uploaded,
        }
    }

    /// The size of the file, if the tenant has sent it and this node has a sound copy. So sending
    /// a file again repairs it.
    async fn uploaded(
        &self,
        tenant: TenantId,
        digest: Digest,
    ) -> Result<Option<u64>, CircuitError> {
        let id = BlobId::file(digest);
        if !self.may_use(tenant, digest, false).await {
            return Ok(None);
        }
        match (self.blobs.peers().open_here(id).await, self.files.holding(id)) {
            (Err(SpreadError::Job(error)), _) => Err(error.into()),
            (Ok(_pin), Holding::Here(bytes)) => Ok(Some(bytes)),
            _ => Ok(None),
        }
    }

    /// Makes sure that this node has sound copies of files that the tenant has sent, and that the
    /// ledger keeps them for another day.
    pub(super) async fn require_uploaded(
        &self,
        tenant: TenantId,
        files: &[(&'static str, Option<Digest>)],
    ) -> Result<Vec<Pin>, CircuitError> {
        let mut pins: Vec<Pin> = Vec::new();
        for &(field, digest) in files {
            let is_new = |digest: &Digest| pins.iter().all(|pin| pin.digest() != *digest);
            let Some(digest) = digest.filter(is_new) else { continue };
            let pin = match self.may_use(tenant, digest, true).await {
                true => match self.blobs.peers().open(BlobId::file(digest)).await {
                    // The file is here, so this node has failed to read it.
                    Err(error) if self.files.has(&digest) => return Err(error.into()),
                    Err(error @ (SpreadError::Job(_) | SpreadError::Bucket)) => {
                        return Err(error.into());
                    }
                    opened => opened.ok(),
                },
                false => None,
            };
            let (Some(pin), Holding::Here(bytes)) = (pin, self.files.holding(BlobId::file(digest)))
            else {
                let reason = format!("no file with the SHA-256 digest {digest} was uploaded");
                return Err(CircuitError::Invalid { field, reason });
            };
            self.blobs.stage(staging(Purpose::Uploaded, tenant, digest, bytes)).await?;
            pins.push(pin);
        }
        Ok(pins)
    }
}

fn check_form(offset: u64, total: u64, chunk: &[u8]) -> Result<(), CircuitError> {
    if total == 0 || offset.saturating_add(chunk.len() as u64) > total {
        return Err(FileError::Size(total).into());
    }
    if offset == 0
        && !chunk.is_empty()
        && (InputFile::may_begin_with(chunk) || Store::may_be_claim(chunk))
    {
        // The migration of an old folder tells the service's files by their first bytes.
        let reason = "has the form of a file that only the service writes".to_owned();
        return Err(CircuitError::Invalid { field: "body", reason });
    }
    Ok(())
}
