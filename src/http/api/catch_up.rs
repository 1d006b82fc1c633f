//! Reads of circuits, tenants and API keys that reflect what any coordinator has acknowledged.
//!
//! A follower's copy of the ledger may lack a circuit that was added or replaced a moment ago, so
//! the follower catches up with the leader first. Without a leader it answers from its own copy,
//! but never claims that one of them does not exist.

use crate::problem::{Problem, ProblemCode};
use crate::state::AppState;
use std::time::Duration;
use zkpnet_actors::circuits::{CircuitError, UserCircuitView};
use zkpnet_actors::raft_node::RaftNodeHandle;
use zkpnet_ledger::CircuitId;

/// How long a read waits for the leader. Gateways give a read three seconds.
const CATCH_UP_LIMIT: Duration = Duration::from_secs(2);

/// Runs `read` on a current copy of the ledger, if there is a leader.
pub(crate) async fn read_current<T>(
    state: &AppState,
    read: impl AsyncFn() -> Result<T, Problem>,
) -> Result<T, Problem> {
    let Some(raft) = &state.raft else { return read().await };
    let is_current = state.access.is_current(raft);
    if !is_current && catch_up(state, raft).await {
        return read().await;
    }
    let result = read().await;
    let missing = match result.as_ref().map_err(|problem| problem.code) {
        Err(ProblemCode::UnknownCircuit) => "circuit",
        Err(ProblemCode::UnknownTenant) => "tenant",
        Err(ProblemCode::UnknownKey) => "API key",
        _ => return result,
    };
    // A leader may have a successor that it does not know of yet.
    if is_current && catch_up(state, raft).await {
        return read().await;
    }
    let detail = format!("this coordinator does not know the {missing}, and reaches no leader");
    Err(Problem::new(ProblemCode::NoLeader, detail))
}

async fn catch_up(state: &AppState, raft: &RaftNodeHandle) -> bool {
    let barrier = state.access.catch_up(raft);
    raft.has_leader() && tokio::time::timeout(CATCH_UP_LIMIT, barrier).await == Ok(true)
}

/// A user's circuit or a built-in one, in its current version.
pub(super) async fn current_circuit(
    state: &AppState,
    id: &CircuitId,
) -> Result<UserCircuitView, Problem> {
    let unknown = || Problem::from(CircuitError::Unknown(id.clone()));
    let find = || state.circuits.as_ref()?.find(id);
    read_current(state, async || find().ok_or_else(unknown)).await
}
