//! A store may have claims: small files that each say that a tenant has uploaded another file. The
//! leader reads them once, and notes them in the ledger.

use super::Store;
use sha2::{Digest as _, Sha256};
use zkpnet_ledger::{Digest, TenantId};

/// The beginning of a claim.
const CLAIM_MARK: &str = "zkpnet: tenant ";
const CLAIM_BYTES_MAX: usize = 128;

impl Store {
    /// The digest of the claim that the tenant has uploaded a file. `None` for the operators, who
    /// need none.
    #[must_use]
    pub fn claim(tenant: TenantId, digest: Digest) -> Option<Digest> {
        let text = format!("{CLAIM_MARK}{} has uploaded {}\n", tenant.0, digest);
        (tenant != TenantId::DEFAULT).then(|| Digest(Sha256::digest(text).into()))
    }

    /// Which tenant has uploaded which file, if this file is a claim.
    pub fn read_claim(&self, claim: Digest) -> Option<(TenantId, Digest)> {
        let (text, _) = self.read(&claim, 0, CLAIM_BYTES_MAX).ok()?;
        let text = str::from_utf8(&text).ok()?.strip_prefix(CLAIM_MARK)?.strip_suffix('\n')?;
        let (tenant, digest) = text.split_once(" has uploaded ")?;
        let tenant = TenantId(tenant.parse().ok()?);
        let digest = digest.parse().ok()?;
        (Self::claim(tenant, digest) == Some(claim)).then_some((tenant, digest))
    }

    /// Whether a file that begins with these bytes could be taken for a claim.
    #[must_use]
    pub fn may_be_claim(chunk: &[u8]) -> bool {
        CLAIM_MARK.bytes().zip(chunk).all(|(mark, byte)| mark == *byte)
    }
}
