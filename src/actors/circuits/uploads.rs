//! Receives the files of circuits in pieces, within the tenant's quota.

use super::{CircuitError, CircuitService, named};
use crate::common::lock;
use crate::ledger::{Digest, TenantId, UserCircuit};
use crate::proof::files::{Progress, UNUSED_KEPT};
use crate::proof::{Digest32, FileStore};
use crate::sealing::InputFile;
use std::collections::BTreeSet;
use std::time::Instant;

pub(super) struct Upload {
    began: Instant,
    bytes: u64,
}

/// What an upload counts at least, so that a quota also limits the number of files.
const UPLOAD_BYTES_MIN: u64 = 4 << 10;

impl CircuitService {
    /// How much of a file the leader has received from the tenant.
    ///
    /// # Errors
    /// Only the leader answers.
    pub async fn received(
        &self,
        tenant: TenantId,
        digest: &Digest32,
    ) -> Result<Progress, CircuitError> {
        self.require_leader().await?;
        Ok(self.files.of_tenant(tenant.0).progress(digest))
    }

    /// Takes a piece of a file. The whole file is acknowledged when a majority of the coordinators
    /// has it.
    ///
    /// # Errors
    /// Fails if the piece does not continue the file, or if it cannot be stored.
    pub async fn upload(
        &self,
        tenant: TenantId,
        digest: Digest32,
        offset: u64,
        total: u64,
        piece: Vec<u8>,
    ) -> Result<Progress, CircuitError> {
        self.require_leader().await?;
        let low = self.raft.voters_with_low_disks();
        if !low.is_empty() {
            return Err(CircuitError::StorageLow(low.join(", ")));
        }
        if offset == 0
            && !piece.is_empty()
            && (InputFile::may_begin_with(&piece) || FileStore::may_be_claim(&piece))
        {
            // It would be kept as long as the task that it names, or give a tenant another's file.
            let reason = "has the form of a file that only the service writes".to_owned();
            return Err(CircuitError::Invalid { field: "body", reason });
        }
        self.check_quota(tenant, digest, total)?;
        let files = self.files.of_tenant(tenant.0);
        let claim = files.claim(&digest);
        let progress = self.pool.run(move || files.write(&digest, offset, total, &piece)).await??;
        if let Progress::Complete(_) = progress {
            for file in [Some(digest), claim].into_iter().flatten() {
                self.spread.spread_file(Digest(*file.as_bytes())).await?;
            }
        }
        Ok(progress)
    }

    /// Compares what the tenant stores with its quota. That includes the files that it has uploaded
    /// and not used yet.
    fn check_quota(
        &self,
        tenant: TenantId,
        digest: Digest32,
        bytes: u64,
    ) -> Result<(), CircuitError> {
        let mut uploads = lock(&self.uploads);
        self.raft.with_ledger(|ledger| {
            if ledger.tenant(tenant).is_none_or(|it| it.quota.stored_bytes_max.is_none()) {
                return Ok(());
            }
            let circuits = ledger.user_circuits().filter(|circuit| circuit.id.tenant() == tenant);
            let used: BTreeSet<Digest> =
                circuits.flat_map(UserCircuit::files).map(|file| file.digest).collect();
            uploads.retain(|_, upload| upload.began.elapsed() < UNUSED_KEPT);
            let is_unused =
                |other: &Digest32| *other != digest && !used.contains(&Digest(*other.as_bytes()));
            let unused =
                uploads.iter().filter(|((of, other), _)| *of == tenant && is_unused(other));
            let unused: u64 = unused.map(|(_, upload)| upload.bytes).sum();
            let bytes = bytes.max(UPLOAD_BYTES_MIN);
            ledger
                .check_stored_bytes(tenant, unused.saturating_add(bytes))
                .map_err(|rejection| CircuitError::Quota(rejection.to_string()))?;
            uploads.insert((tenant, digest), Upload { began: Instant::now(), bytes });
            Ok(())
        })
    }

    pub(super) async fn require_uploaded(
        &self,
        tenant: TenantId,
        files: &[(&'static str, Option<Digest>)],
    ) -> Result<(), CircuitError> {
        let own = self.files.of_tenant(tenant.0);
        for &(field, digest) in files {
            let Some(digest) = digest else { continue };
            let claim = own.claim(&named(digest)).map(|claim| Digest(*claim.as_bytes()));
            let is_claimed = match claim {
                Some(claim) => self.spread.fetch_file(claim).await.is_ok(),
                None => true,
            };
            if !is_claimed || self.spread.fetch_file(digest).await.is_err() {
                let reason = format!("no file with the SHA-256 digest {digest} was uploaded");
                return Err(CircuitError::Invalid { field, reason });
            }
        }
        Ok(())
    }
}
