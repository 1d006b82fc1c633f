//! Writes a Merkle circuit's key as the two files that operators put into `storage.keys_dir`.

use serde_json::json;
use std::path::Path;

/// Returns the key's digest. `constraints` is the digest of the circuit's constraints.
pub fn write_key_pair(
    folder: &Path,
    circuit: &str,
    constraints: [u8; 32],
    key: &[u8],
    verifying_key: &[u8],
) -> String {
    let digest = blake3::hash(key).to_string();
    let manifest = json!({
        "format": 1,
        "circuit": circuit,
        "constraint_digest": hex::encode(constraints),
        "origin": "dev",
        "proving_key": digest,
        "proving_key_bytes": key.len(),
        "verifying_key": blake3::hash(verifying_key).to_string(),
        "verifying_key_hex": hex::encode(verifying_key),
    });
    std::fs::create_dir_all(folder).unwrap();
    std::fs::write(folder.join(format!("{digest}.params")), key).unwrap();
    // A node that runs must not see half a manifest.
    let draft = folder.join("manifest.tmp");
    std::fs::write(&draft, format!("{manifest:#}\n")).unwrap();
    std::fs::rename(draft, folder.join(format!("{digest}.json"))).unwrap();
    digest
}
