//! Sends the files of circuits to clients, in pieces.

use super::built_ins::exported_by;
use super::views::has_r1cs;
use super::{CircuitError, CircuitService};
use crate::coordinator::files::BucketLink;
use sha2::{Digest as _, Sha256};
use zkpnet_builtin::built_in::{BuiltIn, CircuitFiles};
use zkpnet_ledger::{BlobId, CircuitId, Digest};
use zkpnet_store::DOWNLOAD_BYTES_MAX;

/// The kinds of files that a circuit has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CircuitFile {
    Constraints,
    Generator,
    Symbols,
    Key,
}

impl CircuitFile {
    /// The usual extension.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Constraints => "r1cs",
            Self::Generator => "wasm",
            Self::Symbols => "sym",
            Self::Key => "zkey",
        }
    }

    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let all = [Self::Constraints, Self::Generator, Self::Symbols, Self::Key];
        all.into_iter().find(|kind| kind.as_str() == text)
    }
}

/// A piece of a file.
pub struct Chunk {
    pub bytes: Vec<u8>,
    /// The size of the whole file.
    pub total: u64,
    /// The SHA-256 digest of the whole file.
    pub digest: Digest,
}

/// The files of a built-in circuit that is not in the store, with their digests.
pub(super) struct Exported([(CircuitFile, Vec<u8>, Digest); 3]);

impl Exported {
    /// Blocks.
    pub(super) fn new(built_in: BuiltIn) -> Self {
        let CircuitFiles { r1cs, sym, generator } = built_in.files();
        let files = [
            (CircuitFile::Constraints, r1cs),
            (CircuitFile::Generator, generator),
            (CircuitFile::Symbols, sym),
        ];
        Self(files.map(|(kind, content)| {
            let digest = Digest(Sha256::digest(&content).into());
            (kind, content, digest)
        }))
    }

    fn chunk(&self, wanted: CircuitFile, offset: u64) -> Option<Chunk> {
        let (_, content, digest) = self.0.iter().find(|(kind, ..)| *kind == wanted)?;
        let rest = usize::try_from(offset).ok().and_then(|offset| content.get(offset..));
        let bytes = rest.unwrap_or_default().iter().take(DOWNLOAD_BYTES_MAX).copied().collect();
        Some(Chunk { bytes, total: content.len() as u64, digest: *digest })
    }
}

impl CircuitService {
    /// The bucket from which workers can download the files.
    pub fn bucket(&self) -> Option<BucketLink> {
        self.blobs.peers().bucket().cloned()
    }

    /// Reads a piece of a circuit's file. Also returns the size of the whole file.
    ///
    /// # Errors
    /// Fails if there is no such circuit or file, or if no coordinator can send it.
    pub async fn read_file(
        &self,
        id: &CircuitId,
        kind: CircuitFile,
        offset: u64,
    ) -> Result<(Vec<u8>, u64), CircuitError> {
        self.read_chunk(id, kind, offset).await.map(|chunk| (chunk.bytes, chunk.total))
    }

    pub async fn read_chunk(
        &self,
        id: &CircuitId,
        kind: CircuitFile,
        offset: u64,
    ) -> Result<Chunk, CircuitError> {
        let missing = || CircuitError::NoFile { circuit: id.clone(), kind: kind.as_str() };
        let Some(view) = self.added(id) else {
            let built_in = exported_by(id).ok_or_else(|| CircuitError::Unknown(id.clone()))?;
            return self.exported(built_in).await?.chunk(kind, offset).ok_or_else(missing);
        };
        let digest = match kind {
            CircuitFile::Constraints => has_r1cs(&view.circuit, view.key.as_ref())
                .then_some(view.circuit.constraints.digest),
            CircuitFile::Generator => view.circuit.generator.map(|file| file.digest),
            CircuitFile::Symbols => view.circuit.symbols.map(|file| file.digest),
            CircuitFile::Key => view.key.map(|key| key.proving_key),
        };
        let digest = digest.ok_or_else(missing)?;
        // A download comes in many pieces. The first one checks the file.
        let peers = self.blobs.peers();
        let blob = BlobId::file(digest);
        let _pin = if offset == 0 { peers.open(blob).await } else { peers.obtain(blob).await }?;
        let files = self.files.clone();
        let read = move || files.read(&digest, offset, DOWNLOAD_BYTES_MAX);
        let (bytes, total) = self.pool.run(read).await??;
        Ok(Chunk { bytes, total, digest })
    }
}
