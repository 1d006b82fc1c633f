//! Finds stored keys with which anyone can forge proofs, and gives them the origin `dev`.
//!
//! Stored data may have such a key, for example one whose only contributions are beacons. The
//! leader reads the beginning and the list of contributions of each key once.

use super::files::{BucketLink, Peers};
use super::raft_node::RaftNodeHandle;
use zkpnet_groth16::circom::{LoadError, Verifier};
use zkpnet_ledger::{BlobId, BlobKind, Circuit, Command, Digest};
use zkpnet_proof::circom::check_key_secret;
use zkpnet_proof::{KeyOrigin, VerifyingKey};
use zkpnet_store::Store;

/// The result of one step.
pub(super) enum Audit {
    /// This key is sound, or has the origin `dev` now.
    Done(Digest),
    /// No coordinator could send this key.
    Missing(Digest),
    /// A key must be demoted, and the ledger cannot do that now.
    NotNow,
    NothingLeft,
}

/// Examines one more key, of those that are not seen yet.
pub(super) async fn audit_next(
    raft: &RaftNodeHandle,
    peers: &Peers,
    is_seen: impl Fn(&Digest) -> bool,
) -> Audit {
    let is_open =
        |key: &&Circuit| &*key.key_origin != KeyOrigin::Dev.as_str() && !is_seen(&key.proving_key);
    let next = raft.with_ledger(|ledger| {
        let kept = ledger.kept_versions().map(|kept| &kept.key);
        ledger.circuits().chain(ledger.former_keys()).chain(kept).find(is_open).cloned()
    });
    let Some(key) = next else { return Audit::NothingLeft };
    let circuit = key.id.clone();
    let proving_key = key.proving_key;
    let verifying_key = key.verifying_key;
    // The file of a replaced key may be gone.
    let is_current = raft.with_ledger(|ledger| ledger.circuit(&circuit) == Some(&key));
    // Only a `.zkey` lists its contributions.
    let is_zkey = circuit.conventions().key_format == BlobKind::File;
    // Keys reach a bucket long after a leader has first read them. Downloading them all would take
    // gigabytes after every election.
    let fetches = is_current && is_zkey && !peers.bucket().is_some_and(BucketLink::is_relied_on);
    if fetches && peers.obtain(BlobId::file(proving_key)).await.is_err() {
        return Audit::Missing(proving_key);
    }
    match peers.with_store(move |files| weakness(&key, is_zkey.then_some(files))).await {
        Ok(Some(reason)) => {
            let decided = raft.propose(Command::DemoteKey { verifying_key }).await;
            if !decided.is_ok_and(|decided| decided.reply.is_ok()) {
                return Audit::NotNow;
            }
            tracing::warn!(%circuit, reason, "a key can be forged, and has the origin dev now");
            Audit::Done(proving_key)
        }
        Ok(None) => Audit::Done(proving_key),
        Err(_) => Audit::NotNow,
    }
}

/// Why anyone can forge proofs with a key, if that is so. Reads its `.zkey` in `files`. Blocks.
fn weakness(key: &Circuit, files: Option<&Store>) -> Option<String> {
    let verifier = VerifyingKey::read(&key.verifying_key_bytes).ok()?;
    let of_points = Verifier::from_points(verifier.points()).err().filter(LoadError::is_forgeable);
    of_points.map(|error| error.to_string()).or_else(|| {
        let path = files?.path(&key.proving_key);
        check_key_secret(&path)
            .err()
            .filter(|error| error.is_forgeable())
            .map(|refusal| refusal.reason)
    })
}
