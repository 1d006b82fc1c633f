//! The names of the circuits that a tenant can use. Every page puts the tenant's own first.
//!
//! Names are cheap to read while the ledger is locked. The descriptions of a thousand circuits are
//! not, so a page reads only those that it shows.

use super::{Viewer, copy_button};
use crate::state::AppState;
use maud::{Html, html};
use zkpnet_actors::coordinator::circuits::{is_visible, owner_of};
use zkpnet_actors::runtime::QuotaOwner;
use zkpnet_builtin::built_in::BuiltIn;
use zkpnet_ledger::{CircuitId, KeyRole, Ledger, TenantId};
use zkpnet_proof::catalog;

pub(super) struct CircuitNames {
    /// The circuits that the tenant has added, ordered by name.
    pub(super) own: Vec<CircuitId>,
    pub(super) built_in: Vec<CircuitId>,
}

impl CircuitNames {
    /// Reads this node's copy of the ledger.
    pub(super) fn read(state: &AppState, tenant: TenantId) -> Self {
        let visible = |ledger: &Ledger| -> Vec<CircuitId> {
            let ids = ledger.user_circuits().map(|circuit| &circuit.id);
            ids.filter(|id| is_visible(tenant, id)).cloned().collect()
        };
        let stored = state.raft.with_ledger(visible);
        let (own, shared): (Vec<_>, Vec<_>) = stored.into_iter().partition(is_own);
        let merkle = catalog::all().iter().map(|spec| CircuitId::new(spec.name));
        let others = BuiltIn::ALL.map(|circuit| CircuitId::users(circuit.name()));
        let mut built_in: Vec<CircuitId> = merkle.chain(others).flatten().collect();
        for id in shared {
            if !built_in.contains(&id) {
                built_in.push(id);
            }
        }
        Self { own, built_in }
    }
}

/// Whether the circuit belongs to one tenant, and does not serve all.
pub(super) fn is_own(id: &CircuitId) -> bool {
    owner_of(id) != QuotaOwner::Node
}

/// What a tenant without circuits of its own can do.
pub(super) fn first_step(viewer: &Viewer) -> Html {
    let command = "zkpnet circuit add --name NAME --wasm circuit.wasm --zkey circuit.zkey";
    html! {
        .start {
            p {
                "You have not added a circom circuit yet. "
                @if viewer.may(KeyRole::Admin) {
                    span.needs-js { a href="/circuits#add" { "Upload its files" } ". " }
                    "On the command line:"
                } @else {
                    "With an API key of the role admin, run:"
                }
            }
            .command { code { (command) } (copy_button()) }
        }
    }
}
