//! Passes what only a leader's memory holds to its chosen successor (`docs/decisions/0019`).

use super::Elections;
use crate::transport::{PeerReply, PeerRequest, Secret, TransportError};
use crate::types::{AdminError, Member, NodeId};
use std::sync::Arc;
use std::time::Instant;
use zkpnet_ledger::Term;

/// Holds the secrets that a successor needs. Its methods run on Raft's thread, so they must only
/// use memory.
pub trait SecretHolder: Send + Sync + 'static {
    /// All secrets, in parts that each fit into a small message.
    fn parts(&self) -> Vec<Secret>;

    /// Takes a part from the leader. Returns whether it could be read.
    fn take(&self, part: &Secret) -> bool;
}

impl Elections {
    pub(crate) fn set_secret_holder(&self, holder: Arc<dyn SecretHolder>) {
        *self.secret_holder.lock() = Some(holder);
    }

    /// Must follow the last proposal of this leader, so that no accepted task lacks its key.
    ///
    /// # Errors
    /// If the successor could have taken them, and did not. This node should then go on leading.
    pub(super) async fn pass_secrets(
        &self,
        successor: NodeId,
        member: &Member,
        deadline: Instant,
    ) -> Result<(), AdminError> {
        let engine = &*self.engine;
        let holder = self.secret_holder.lock().clone();
        let Some(holder) = holder else {
            return Ok(());
        };
        for part in holder.parts() {
            let request = PeerRequest::Secret { term: engine.term(), part };
            let limit = deadline.saturating_duration_since(Instant::now());
            let reason = match engine.transport.call(successor, member, request, limit).await {
                Ok(PeerReply::TakeOver(Ok(()))) => continue,
                Ok(PeerReply::TakeOver(Err(reason))) => reason,
                Ok(_) => "it answered something else".to_owned(),
                Err(error @ TransportError::NotPrivate { .. }) => {
                    tracing::info!(%error, "the keys of inputs that are not kept stay here");
                    return Ok(());
                }
                Err(error) => error.to_string(),
            };
            return Err(AdminError::Unavailable(format!(
                "node {successor} has not taken the keys of inputs that are not kept: {reason}"
            )));
        }
        Ok(())
    }

    /// Takes a part of the secrets, if the sender leads the current term `term`.
    pub(crate) fn take_secret(
        &self,
        from: Option<NodeId>,
        term: Term,
        part: &Secret,
    ) -> Result<(), String> {
        self.check_offer(from, term)?;
        let holder = self.secret_holder.lock().clone();
        match holder.map(|holder| holder.take(part)) {
            Some(true) => Ok(()),
            Some(false) => Err("they cannot be read".to_owned()),
            None => Err("it is still starting".to_owned()),
        }
    }
}
