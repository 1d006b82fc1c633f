//! The built-in circuits that have the files of circom. Each is added with its first task or key.

use super::{CircuitError, CircuitService, NewCircuit, UserCircuitView};
use crate::coordinator::files::staging;
use sha2::{Digest as _, Sha256};
use std::sync::LazyLock;
use zkpnet_builtin::built_in::{BuiltIn, CircuitFiles};
use zkpnet_ledger::{CircuitId, Digest, FileRef, Purpose, TenantId, UserCircuit};
use zkpnet_proof::circom::Description;
use zkpnet_store::Store;

impl CircuitService {
    /// Stores the files of a built-in circuit. Returns `None` for other circuits.
    pub(super) async fn store_built_in(
        &self,
        id: &CircuitId,
    ) -> Result<Option<NewCircuit>, CircuitError> {
        let Some(built_in) = built_in_with(id) else { return Ok(None) };
        self.require_leader().await?;
        let CircuitFiles { r1cs, sym, generator } = self.pool.run(move || built_in.files()).await?;
        let r1cs = self.store_made(r1cs).await?;
        let wasm = self.store_made(generator).await?;
        let sym = self.store_made(sym).await?;
        let id = id.clone();
        let wasm = Some(wasm);
        let sym = Some(sym);
        Ok(Some(NewCircuit { id, r1cs, wasm, sym, zkey: None, ptau: None }))
    }

    async fn store_made(&self, content: Vec<u8>) -> Result<Digest, CircuitError> {
        let bytes = content.len() as u64;
        let write = move |store: &Store| {
            let mut draft = store.begin(0)?;
            draft.append(&content)?;
            draft.finish()
        };
        let pin = self.blobs.peers().with_store(write).await??;
        self.blobs.stage(staging(Purpose::Made, TenantId::DEFAULT, pin.digest(), bytes)).await?;
        Ok(pin.digest())
    }
}

/// The built-in circuit whose files have this name.
pub(super) fn exported_by(id: &CircuitId) -> Option<BuiltIn> {
    BuiltIn::find_tagged(id.as_str())
}

/// The built-in circuit that every service has under this name.
pub(super) fn built_in_with(id: &CircuitId) -> Option<BuiltIn> {
    BuiltIn::ALL.into_iter().find(|built_in| CircuitId::users(built_in.name()).as_ref() == Ok(id))
}

/// What the service says about the built-in circuits before they are used.
pub(super) fn built_in_views() -> &'static [UserCircuitView] {
    static VIEWS: LazyLock<Vec<UserCircuitView>> = LazyLock::new(|| {
        let view = |built_in: BuiltIn| {
            let files = built_in.files();
            let description = Description::from_built_in(&files).ok()?;
            let file = |content: &[u8]| FileRef {
                digest: Digest(Sha256::digest(content).into()),
                bytes: content.len() as u64,
            };
            let circuit = UserCircuit {
                id: CircuitId::users(built_in.name()).ok()?,
                constraints: file(&files.r1cs),
                generator: Some(file(&files.generator)),
                symbols: Some(file(&files.sym)),
                memory_bytes: 0,
                details: Vec::new(),
            };
            Some(UserCircuitView { circuit, description, key: None })
        };
        BuiltIn::ALL.into_iter().filter_map(view).collect()
    });
    &VIEWS
}
