//! Tenants, their API keys and their webhooks: whose a caller may change, and with which commands.

mod api_keys;
mod key_uses;
mod rate_limit;
mod tenants;
mod webhooks;

pub use api_keys::{ApiKeySpec, KeyIdentity};
pub use key_uses::KeyUses;
pub use rate_limit::{RateLimit, SubmissionCounts};
pub use webhooks::{AddedWebhook, TenantWebhooks};

use crate::coordinator::catch_up::CatchUp;
use crate::coordinator::raft_node::RaftNodeHandle;
use crate::coordinator::request_error::RequestError;
use crate::coordinator::tasks::propose_error;
use zkpnet_ledger::{Command, Ledger, Rejection, Reply, TenantId};

/// Tenants and API keys, as one caller sees them. Its role has been checked.
pub struct Accounts<'a> {
    pub raft: &'a RaftNodeHandle,
    pub catch_up: &'a CatchUp,
    pub tenant: TenantId,
    /// Only operators see other tenants.
    pub is_operator: bool,
}

impl Accounts<'_> {
    async fn find<T>(
        &self,
        look_up: impl Fn(&Ledger) -> Result<T, Rejection>,
    ) -> Result<T, RequestError> {
        self.catch_up.read(self.raft, async || Ok(self.raft.with_ledger(&look_up)?)).await
    }
}

async fn propose(raft: &RaftNodeHandle, command: Command) -> Result<Reply, RequestError> {
    Ok(raft.propose(command).await.map_err(|error| propose_error(error, None))?.reply?)
}
