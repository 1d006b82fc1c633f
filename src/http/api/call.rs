//! What the handler of an authenticated request gets, apart from the path and the body.

use crate::access::{Caller, count_submissions};
use crate::problem::{FieldError, Problem};
use crate::request::{Json, RequestId, read_json, span_of};
use crate::state::{AppState, Limits};
use crate::timing::TimingVisibility;
use actix_web::web::{Data, Payload};
use actix_web::{FromRequest, HttpRequest, HttpResponse, dev};
use std::future::{Ready, ready};
use std::time::Duration;
use zkpnet_actors::coordinator::intake::{Intake, ProofRequest};
use zkpnet_actors::coordinator::tasks::Receipt;
use zkpnet_ledger::{CallerId, CircuitId, IdempotencyKey};

pub(crate) type ApiResult = Result<HttpResponse, Problem>;

pub(crate) struct Call {
    pub(super) request: HttpRequest,
    pub(super) id: RequestId,
    pub(super) caller: Caller,
    pub(super) state: Data<AppState>,
    pub(super) limits: Data<Limits>,
}

impl Call {
    fn new(request: &HttpRequest) -> Result<Self, Problem> {
        let missing = || Problem::internal("the server lacks its state or its limits");
        Ok(Self {
            request: request.clone(),
            id: RequestId::extract(request).into_inner()?,
            caller: Caller::extract(request).into_inner()?,
            state: request.app_data().cloned().ok_or_else(missing)?,
            limits: request.app_data().cloned().ok_or_else(missing)?,
        })
    }

    pub(super) fn intake(&self) -> Intake<'_> {
        self.state.intake(self.caller.tenant, self.caller.key)
    }

    /// What a task that this request submits records as its sender.
    pub(super) fn caller_id(&self) -> CallerId {
        self.caller.id(&self.request, &self.state)
    }

    pub(super) fn timing_visibility(&self) -> TimingVisibility {
        TimingVisibility::new(&self.request, &self.state, self.caller)
    }

    /// Counts a submission against the tenant's rate, unless it is a retry.
    pub(super) async fn count(&self, key: Option<&IdempotencyKey>) -> Result<(), Problem> {
        let is_new = self.intake().earlier(key).await.is_none();
        count_submissions(&self.request, &self.state, &self.caller, u64::from(is_new))
    }

    /// Counts a submission, and hands it over.
    pub(super) async fn submit(&self, mut order: ProofRequest) -> Result<Receipt, Problem> {
        order.options.submitted_by = Some(self.caller_id());
        let key = order.idempotency_key.clone();
        self.count(key.as_ref()).await?;
        let receipt = self.intake().submit_one(order, span_of(&self.request)).await?;
        Ok(receipt.for_key(key.as_ref()))
    }

    /// Submits a task whose caller blocks for at most `limit`, unless its proof would come later.
    /// A retry is never refused, and a gateway's counts as a replay.
    pub(super) async fn submit_in_time(
        &self,
        circuit: &CircuitId,
        mut order: ProofRequest,
        limit: Duration,
    ) -> Result<Receipt, Problem> {
        order.options.submitted_by = Some(self.caller_id());
        let is_new = self.intake().earlier(order.idempotency_key.as_ref()).await.is_none();
        let admit = || self.state.tasks.admit_call(self.caller.tenant, circuit, limit);
        let _admitted = is_new.then(admit).transpose()?;
        count_submissions(&self.request, &self.state, &self.caller, u64::from(is_new))?;
        Ok(self.intake().submit_one(order, span_of(&self.request)).await?)
    }

    pub(super) async fn read_json<T: Send + 'static>(
        &self,
        payload: Payload,
        decode: impl FnOnce(Json) -> Result<T, FieldError> + Send + 'static,
    ) -> Result<T, Problem> {
        read_json(&self.request, payload, &self.limits, decode).await
    }
}

impl FromRequest for Call {
    type Error = Problem;
    type Future = Ready<Result<Self, Problem>>;

    fn from_request(request: &HttpRequest, _: &mut dev::Payload) -> Self::Future {
        ready(Self::new(request))
    }
}
