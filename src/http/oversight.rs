//! An operator's reading of other tenants' tasks.
//!
//! Only the handlers that get, explain and list tasks ask this module. All others keep to the
//! caller's tenant, so the access is read-only. Each such reading gets a line in the audit log.

use crate::access::Caller;
use crate::problem::Problem;
use crate::state::AppState;
use actix_web::{HttpMessage as _, HttpRequest};
use zkpnet_actors::coordinator::raft_node::Consistency;
use zkpnet_ledger::{Author, KeyRole, TaskId, Tenant, TenantName};

/// Whose tasks a request reads.
pub(crate) struct Scope {
    /// The caller. In another tenant, it is a reader of that tenant.
    pub(crate) reader: Caller,
    /// That tenant's name, unless it is the caller's own.
    pub(crate) foreign: Option<TenantName>,
}

impl Scope {
    /// The owner of the task for an operator, and otherwise the caller's tenant.
    pub(crate) async fn of_task(
        request: &HttpRequest,
        state: &AppState,
        caller: Caller,
        task: TaskId,
        consistency: Consistency,
    ) -> Result<Self, Problem> {
        let owner = match caller.is_operator {
            true => state.tasks.owner_of(task, consistency).await?,
            false => None,
        };
        Ok(Self::enter(request, caller, owner, Some(task)))
    }

    /// The tenant with this name. Only an operator knows others than its own.
    pub(crate) async fn of_list(
        request: &HttpRequest,
        state: &AppState,
        caller: Caller,
        name: Option<&str>,
    ) -> Result<Self, Problem> {
        let owner = match name {
            Some(name) => Some(caller.accounts(state).tenant_named(Some(name)).await?),
            None => None,
        };
        Ok(Self::enter(request, caller, owner, None))
    }

    fn enter(
        request: &HttpRequest,
        caller: Caller,
        owner: Option<Tenant>,
        task: Option<TaskId>,
    ) -> Self {
        let Some(owner) = owner.filter(|owner| owner.id != caller.tenant) else {
            return Self { reader: caller, foreign: None };
        };
        let author = request.extensions().get::<Author>().cloned();
        tracing::info!(
            target: "zkpnet::audit",
            request_id = author.as_ref().map(|author| &*author.request_id),
            by = author.as_ref().map(|author| author.caller.to_string()),
            owner = owner.name.as_str(),
            action = if task.is_some() { "read" } else { "listed" },
            kind = "task",
            object = task.map(|task| task.to_string()),
            "reading"
        );
        let reader = Caller { tenant: owner.id, role: KeyRole::Read, is_operator: false, ..caller };
        Self { reader, foreign: Some(owner.name) }
    }

    pub(crate) fn foreign_name(&self) -> Option<String> {
        self.foreign.as_ref().map(ToString::to_string)
    }
}
