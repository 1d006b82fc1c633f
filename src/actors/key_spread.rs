//! The names under which releases had the transfer of blobs. It is in `super::files`.

pub use super::files::{Peers as KeySpread, SpreadError};
use zkpnet_ledger::{BlobId, BlobKind, CircuitId, Digest};
use zkpnet_store::named;

impl KeySpread {
    /// Makes the other voters fetch a key that this node holds. Returns when a majority holds it,
    /// including this node.
    pub async fn spread(&self, _circuit: &CircuitId, digest: Digest) -> Result<(), SpreadError> {
        self.replicate(BlobId { digest, kind: BlobKind::BellmanKey }).await
    }

    /// Like [`Self::spread`], for the file of a user's circuit.
    pub async fn spread_file(&self, digest: Digest) -> Result<(), SpreadError> {
        self.replicate(BlobId::file(digest)).await
    }

    /// Whether the key is in this node's folder.
    pub async fn is_here(&self, digest: Digest) -> bool {
        let look = self.with_store(move |store| store.keys().manifest(&named(digest)).is_ok());
        look.await.unwrap_or(false)
    }

    /// Fetches a key from any other member and stores it, unless this node has it already.
    pub async fn fetch(&self, digest: Digest) -> Result<(), SpreadError> {
        self.obtain(BlobId { digest, kind: BlobKind::BellmanKey }).await.map(drop)
    }

    /// Like [`Self::fetch`], for the file of a user's circuit.
    pub async fn fetch_file(&self, digest: Digest) -> Result<(), SpreadError> {
        self.obtain(BlobId::file(digest)).await.map(drop)
    }
}
