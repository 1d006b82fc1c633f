//! Reads of circuits that reflect what any coordinator has acknowledged.
//!
//! A follower's copy of the ledger may lack a circuit that was added or replaced a moment ago, so
//! the follower catches up with the leader first. Without a leader it answers from its own copy,
//! but never claims that a circuit does not exist.

use crate::actors::circuits::{CircuitError, UserCircuitView};
use crate::actors::raft_node::{Consistency, RaftNodeHandle, leading_term};
use crate::http::problem::{Problem, ProblemCode};
use crate::http::state::AppState;
use crate::ledger::CircuitId;
use std::time::Duration;

/// How long a read waits for the leader. Gateways give a read three seconds.
const CATCH_UP_LIMIT: Duration = Duration::from_secs(2);

/// Runs `read` on a current copy of the ledger, if there is a leader.
pub(in crate::http) async fn read_current<T>(
    state: &AppState,
    read: impl AsyncFn() -> Result<T, Problem>,
) -> Result<T, Problem> {
    let Some(raft) = &state.raft else { return read().await };
    let is_leader = leading_term(&raft.leadership()).is_some();
    if !is_leader && catch_up(raft).await {
        return read().await;
    }
    match read().await {
        Err(problem) if problem.code == ProblemCode::UnknownCircuit => {
            // A new leader may not have applied its predecessor's last entries yet.
            if is_leader && catch_up(raft).await {
                return read().await;
            }
            let detail = "this coordinator does not know the circuit, and reaches no leader";
            Err(Problem::new(ProblemCode::NoLeader, detail))
        }
        result => result,
    }
}

async fn catch_up(raft: &RaftNodeHandle) -> bool {
    let barrier = raft.query(|_| (), Consistency::Linearizable);
    raft.has_leader() && matches!(tokio::time::timeout(CATCH_UP_LIMIT, barrier).await, Ok(Ok(_)))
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
