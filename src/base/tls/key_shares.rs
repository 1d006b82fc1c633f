//! The key shares in a client's first message.

use rustls::client::{KeyShareSelection, KeyShareSelector, PostQuantumAndClassical};
use rustls::crypto::SupportedKxGroup;

/// Sends a share for X25519MLKEM768 in every handshake.
///
/// By default, a client that remembers sessions sends only the group that the server chose last
/// time. A server that takes any share would then stay classical, even after its upgrade.
#[derive(Debug)]
pub struct AlwaysHybrid;

impl KeyShareSelector for AlwaysHybrid {
    fn select_key_shares(
        &self,
        hint: Option<usize>,
        supported: &[&'static dyn SupportedKxGroup],
    ) -> KeyShareSelection {
        let usual = PostQuantumAndClassical.select_key_shares(None, supported);
        hint.map_or(usual, |last| usual.with(last))
    }
}
