//! The party whose shares a request uses, and its slot among the requests in progress.

use crate::access::{Caller, Permission, is_administrative, rule};
use crate::problem::{Problem, ProblemCode};
use crate::state::{AppState, Limits};
use actix_web::body::{BodySize, MessageBody as _};
use actix_web::dev::ServiceResponse;
use actix_web::http::header::{AUTHORIZATION, HeaderValue};
use actix_web::{HttpMessage as _, HttpRequest, web};
use zkpnet_actors::runtime::{Ahead, QuotaOwner, Share};

pub(crate) fn quota_owner_of(request: &HttpRequest) -> QuotaOwner {
    identified(request).unwrap_or_else(|| match request.extensions().get::<Caller>() {
        Some(caller) => QuotaOwner::Tenant(caller.tenant),
        None => QuotaOwner::from_authorization(None),
    })
}

/// The tenant of an API key or a token. A gateway knows only the credential itself.
fn identified(request: &HttpRequest) -> Option<QuotaOwner> {
    if let Some(caller) = request.extensions().get::<Caller>() {
        return caller.is_identified.then_some(QuotaOwner::Tenant(caller.tenant));
    }
    let header = request.headers().get(AUTHORIZATION).map(HeaderValue::as_bytes)?;
    let is_gateway = request.app_data::<web::Data<AppState>>().is_none();
    is_gateway.then(|| QuotaOwner::from_authorization(Some(header)))
}

/// What a request in progress holds.
#[derive(Default)]
pub(crate) struct Slots {
    _shares: [Option<Share>; 2],
    _ahead: Option<Ahead>,
}

/// Counts a request until the result is dropped, so that no tenant keeps all connections busy, or
/// fills the leader's queue of commands. The cluster's token and requests without a key are free.
pub(crate) async fn take_slots(
    request: &HttpRequest,
    route: &str,
    body_bytes: u64,
) -> Result<Slots, Problem> {
    let (Some(quota_owner), Some(limits)) =
        (identified(request), request.app_data::<web::Data<Limits>>())
    else {
        return Ok(Slots::default());
    };
    let busy = |_| {
        let detail = "this tenant has too many requests in progress; nothing was stored";
        Problem::new(ProblemCode::Overloaded, detail)
    };
    // Submissions have a limit of their own.
    let is_change = matches!(quota_owner, QuotaOwner::Tenant(_))
        && (is_administrative(request.method(), route)
            || route.ends_with("/cancel")
            || route.ends_with("/delete"));
    let change = is_change.then(|| limits.changes.take(quota_owner)).transpose().map_err(busy)?;
    let shares = [Some(limits.requests.take(quota_owner).map_err(busy)?), change];
    let ahead = limits.throttle.start(quota_owner, body_bytes).await;
    Ok(Slots { _shares: shares, _ahead: ahead })
}

/// A large response makes its party busy, as a large request does. A success that needs a role
/// tells a gateway that the credential is valid.
pub(crate) fn note_response(response: &ServiceResponse, route: &str) {
    let request = response.request();
    let (Some(quota_owner), Some(limits)) =
        (identified(request), request.app_data::<web::Data<Limits>>())
    else {
        return;
    };
    if let BodySize::Sized(bytes) = response.response().body().size() {
        limits.throttle.note(quota_owner, bytes);
    }
    if matches!(quota_owner, QuotaOwner::Client(_))
        && response.status().is_success()
        && matches!(rule(request.method().as_str(), route), Some(Permission::Role(_)))
    {
        limits.throttle.accept(quota_owner);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use actix_web::test::TestRequest;
    use futures_util::FutureExt as _;
    use std::time::Duration;
    use zkpnet_ledger::{KeyRole, TenantId};

    #[test]
    fn no_tenant_takes_all_slots_for_requests_or_for_changes() {
        let limits = Limits::new(1024, Duration::ZERO, Duration::ZERO).with_connections(1_000);
        let limits = web::Data::new(limits);
        let take = |tenant, is_identified, route| {
            let request = TestRequest::post().app_data(limits.clone()).to_http_request();
            let tenant = TenantId(tenant);
            let role = KeyRole::Admin;
            let caller =
                Caller { tenant, role, key: None, login: None, is_identified, is_operator: false };
            request.extensions_mut().insert(caller);
            take_slots(&request, route, 0).now_or_never().unwrap().ok()
        };
        for (route, most) in [("/api/v1/tasks/merkle", 750), ("/api/v1/tasks/{id}/cancel", 384)] {
            let held: Vec<_> = std::iter::from_fn(|| take(1, true, route)).collect();
            assert_eq!(held.len(), most);
            assert!(take(2, true, route).is_some());
            assert!(take(0, false, route).unwrap()._shares.iter().all(Option::is_none));
        }
    }
}
