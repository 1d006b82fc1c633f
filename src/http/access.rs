//! Who sent a request, and whether it may do what it asks for.
//!
//! A request has an API key, a token of the identity provider or the cluster's token as
//! `Authorization: Bearer`. [`RULES`] lists what each path needs. The middleware in `observe`
//! applies it before a handler runs, and a path that is missing there is for operators only.
//!
//! A node that requires no keys treats a request without one as sent by the operators' tenant.
//!
//! [`PAGES`] is the same for the dashboard. Its users log in with an API key (`browser`).

use super::auth::browser::{self, Login};
use super::auth::jwt::{self, IdentityProvider};
use super::problem::{Problem, ProblemCode};
use super::state::AppState;
use actix_web::dev::{Payload, ServiceRequest};
use actix_web::http::Method;
use actix_web::http::header::{AUTHORIZATION, HeaderMap};
use actix_web::{FromRequest, HttpMessage, HttpRequest, web};
use getrandom::SysRng;
use rand_core::{Rng, UnwrapErr};
use std::fmt::Display;
use std::future::{Ready, ready};
use std::sync::Arc;
use zeroize::Zeroizing;
use zkpnet_actors::coordinator::accounts::{Accounts, KeyIdentity};
use zkpnet_actors::coordinator::circuits::circuit_of;
use zkpnet_actors::coordinator::raft_node::RaftNodeHandle;
use zkpnet_ledger::{
    ApiKey, CallerId, CircuitId, Digest, IdError, KeyId, KeyRole, Ledger, TenantId, UnixMillis,
};

/// The only route that accepts an API key of one circuit.
pub const INPUT_PATH: &str = "/api/v1/circuits/{id}/input";

/// Gateways send this header if they demand an API key for every request.
pub const KEY_REQUIRED_HEADER: &str = "x-key-required";

/// What a request must be allowed to do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Permission {
    /// Nothing: every client may send it.
    None,
    /// Nothing if it comes directly, because gateways ask without a key. Through a gateway that
    /// requires keys, it is for operators.
    Inside,
    /// A role in the tenant that the request belongs to.
    Role(KeyRole),
    /// To administrate the cluster: the cluster's token, or a key of the operators' tenant with the
    /// role `admin`.
    Operator,
}

const READ: Permission = Permission::Role(KeyRole::Read);
const PROVE: Permission = Permission::Role(KeyRole::Prove);
const ADMIN: Permission = Permission::Role(KeyRole::Admin);

/// What each path needs, by method. HEAD needs the same as GET.
pub const RULES: &[(&str, &str, Permission)] = &[
    ("GET", "/", Permission::None),
    ("GET", "/health", Permission::None),
    ("GET", "/livez", Permission::None),
    ("GET", "/readyz", Permission::None),
    ("GET", "/ready", Permission::None),
    ("GET", "/metrics", Permission::None),
    ("GET", "/openapi.json", Permission::None),
    ("GET", "/api/v1/tasks", READ),
    ("POST", "/api/v1/tasks/merkle", PROVE),
    ("POST", "/api/v1/tasks/batch", PROVE),
    ("POST", "/api/v1/tasks/results", READ),
    ("GET", "/api/v1/tasks/results", READ),
    ("GET", "/api/v1/tasks/count", READ),
    ("POST", "/api/v1/tasks/cancel", PROVE),
    ("POST", "/api/v1/tasks/delete", PROVE),
    ("GET", "/api/v1/tasks/{id}", READ),
    ("DELETE", "/api/v1/tasks/{id}", PROVE),
    ("POST", "/api/v1/tasks/{id}/cancel", PROVE),
    ("POST", "/api/v1/tasks/{id}/retry", PROVE),
    ("GET", "/api/v1/tasks/{id}/proof", READ),
    ("GET", "/api/v1/tasks/{id}/events", READ),
    ("GET", "/api/v1/tasks/{id}/explain", READ),
    ("GET", "/api/v1/events", READ),
    ("POST", "/api/v1/merkle/root", READ),
    ("POST", "/api/v1/proofs/verify", READ),
    ("GET", "/api/v1/circuits", READ),
    ("POST", "/api/v1/circuits", ADMIN),
    ("GET", "/api/v1/circuits/{id}", READ),
    ("DELETE", "/api/v1/circuits/{id}", ADMIN),
    ("GET", "/api/v1/circuits/{id}/verifying-key", READ),
    ("GET", "/api/v1/circuits/{id}/files/{kind}", READ),
    ("POST", "/api/v1/circuits/{id}/prove", PROVE),
    ("POST", INPUT_PATH, PROVE),
    ("POST", "/api/v1/circuits/{id}/replace-key", ADMIN),
    ("POST", "/api/v1/circuits/{id}/check", ADMIN),
    ("GET", "/api/v1/circuits/{id}/history", READ),
    ("POST", "/api/v1/circuits/{id}/rollback", ADMIN),
    ("PUT", "/api/v1/circuits/{id}/preparation", ADMIN),
    ("DELETE", "/api/v1/circuits/{id}/preparation", ADMIN),
    ("GET", "/api/v1/uploads/{digest}", ADMIN),
    ("PUT", "/api/v1/uploads/{digest}", ADMIN),
    ("GET", "/api/v1/team/me", READ),
    ("GET", "/api/v1/circuit/list", READ),
    ("POST", "/api/v1/circuit/create", ADMIN),
    ("GET", "/api/v1/circuit/{id}/detail", READ),
    ("GET", "/api/v1/circuit/{id}/status", READ),
    ("GET", "/api/v1/circuit/{id}/proofs", READ),
    ("GET", "/api/v1/circuit/{id}/smart_contract_verifier", READ),
    ("POST", "/api/v1/circuit/{id}/prove", PROVE),
    ("DELETE", "/api/v1/circuit/{id}/delete", ADMIN),
    ("GET", "/api/v1/proof/{id}/detail", READ),
    ("GET", "/api/v1/proof/{id}/status", READ),
    ("DELETE", "/api/v1/proof/{id}/delete", PROVE),
    ("GET", "/api/v1/status", Permission::None),
    ("POST", "/api/v1/proof/generate", PROVE),
    ("POST", "/api/v1/proof/verify", READ),
    ("GET", "/api/v1/usage", READ),
    ("GET", "/api/v1/usage/totals", READ),
    ("GET", "/api/v1/audit", ADMIN),
    ("GET", "/api/v1/keys", ADMIN),
    ("POST", "/api/v1/keys", ADMIN),
    ("DELETE", "/api/v1/keys/{id}", ADMIN),
    ("POST", "/api/v1/keys/{id}/rotate", ADMIN),
    // Many URLs of webhooks contain a secret.
    ("GET", "/api/v1/webhooks", ADMIN),
    ("POST", "/api/v1/webhooks", ADMIN),
    ("DELETE", "/api/v1/webhooks/{id}", ADMIN),
    ("POST", "/api/v1/webhooks/{id}/rotate", ADMIN),
    ("POST", "/api/v1/webhooks/{id}/test", ADMIN),
    ("GET", "/api/v1/webhooks/{id}/deliveries", READ),
    ("POST", "/api/v1/webhooks/{id}/deliveries/{message}/redeliver", ADMIN),
    ("GET", "/api/v1/tenants", Permission::Operator),
    ("POST", "/api/v1/tenants", Permission::Operator),
    ("PUT", "/api/v1/tenants/{name}", Permission::Operator),
    ("DELETE", "/api/v1/tenants/{name}", Permission::Operator),
    ("GET", "/api/v1/cluster", Permission::Inside),
    ("GET", "/api/v1/workers", Permission::Inside),
    ("GET", "/api/v1/cluster/backup", Permission::Operator),
    ("GET", "/api/v1/cluster/files", Permission::Operator),
    ("POST", "/api/v1/cluster/files/accept-loss", Permission::Operator),
    ("POST", "/api/v1/cluster/replace-key", ADMIN),
    ("POST", "/api/v1/cluster/{action}", Permission::Operator),
];

/// The same for the pages of the dashboard, which are no part of the API. `/` is one, too, for
/// browsers.
pub const PAGES: &[(&str, &str, Permission)] = &[
    ("GET", "/tasks", READ),
    ("GET", "/tasks/{id}", READ),
    ("GET", "/tasks/{id}/{file}", READ),
    ("GET", "/circuits", READ),
    ("GET", "/circuits/{id}", READ),
    ("GET", "/circuits/{id}/{file}", READ),
    ("GET", "/usage", READ),
    ("GET", "/audit", ADMIN),
    ("GET", "/login", Permission::None),
    ("POST", "/login", Permission::None),
    ("POST", "/logout", Permission::None),
    ("GET", "/assets/{name}", Permission::None),
];

/// The permission for a path, given by its pattern. `None` if the rules do not have it.
#[must_use]
pub(super) fn rule(method: &str, path: &str) -> Option<Permission> {
    let method = if method == "HEAD" { "GET" } else { method };
    let is_wanted = |rule: &&(&str, &str, Permission)| rule.0 == method && rule.1 == path;
    RULES.iter().chain(PAGES).find(is_wanted).map(|(_, _, permission)| *permission)
}

/// The sender of a request, as far as its credentials say.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Caller {
    pub(crate) tenant: TenantId,
    pub(crate) role: KeyRole,
    /// `None` for the cluster's token and for tokens of the identity provider, and if the node
    /// requires no key.
    pub(crate) key: Option<KeyId>,
    /// When the login expires, if the sender has a login to the dashboard in place of the key.
    pub(crate) login: Option<UnixMillis>,
    /// Whether an API key or a token of the identity provider says who this is.
    pub(crate) is_identified: bool,
    /// Whether it may administrate the cluster.
    pub(crate) is_operator: bool,
}

/// The identity provider's name for the sender, for the audit log.
#[derive(Clone, Debug)]
pub(super) struct Subject(pub(super) Arc<str>);

impl Caller {
    /// The circuit that the caller's tenant calls by this name.
    pub(super) fn circuit(&self, name: &str) -> Result<CircuitId, IdError> {
        circuit_of(self.tenant, name)
    }

    /// The request's sender, as tasks remember it.
    pub(super) fn id(self, request: &HttpRequest, state: &AppState) -> CallerId {
        match self.key {
            Some(key) => CallerId::Key(key),
            None if self.is_identified => {
                CallerId::of_subject(request.extensions().get::<Subject>().map_or("", |sub| &sub.0))
            }
            None if self.is_operator && state.admin.has_token() => CallerId::ClusterToken,
            None => CallerId::Anonymous,
        }
    }

    pub(super) const fn accounts(self, state: &AppState) -> Accounts<'_> {
        let raft = &state.raft;
        let catch_up = &state.access.catch_up;
        Accounts { raft, catch_up, tenant: self.tenant, is_operator: self.is_operator }
    }

    fn check(self, permission: Permission) -> Result<(), Problem> {
        let (is_allowed, needed) = match permission {
            Permission::None => (true, ""),
            Permission::Role(role) => (self.role >= role, role.as_str()),
            Permission::Inside | Permission::Operator => {
                (self.is_operator, "admin in the tenant `default`")
            }
        };
        if is_allowed {
            return Ok(());
        }
        Err(match self.is_identified {
            true => {
                let detail = format!("this request needs the role {needed}");
                Problem::new(ProblemCode::Forbidden, detail)
            }
            false => Problem::new(
                ProblemCode::Unauthorized,
                "this request needs the cluster's token: Authorization: Bearer, followed by the \
                 content of the coordinators' cluster.token_file",
            ),
        })
    }
}

impl FromRequest for Caller {
    type Error = Problem;
    type Future = Ready<Result<Self, Problem>>;

    fn from_request(request: &HttpRequest, _: &mut Payload) -> Self::Future {
        let caller = request.extensions().get::<Self>().copied();
        ready(caller.ok_or_else(|| Problem::internal("the request was not authenticated")))
    }
}

/// The route of a request whose path does not exist.
pub(super) const UNMATCHED: &str = "unmatched";

/// The pattern of the request's path. The framework chooses the handler by the decoded path, so
/// this must use the same: `/api/v1/%63luster/backup` also leads to the backup.
pub(super) fn route_of(request: &ServiceRequest) -> String {
    let route = request.resource_map().match_pattern(request.match_info().as_str());
    route.unwrap_or_else(|| UNMATCHED.to_owned())
}

/// Refuses a request that lacks the permission for its route. Otherwise handlers find its
/// [`Caller`]. Gateways leave all this to the coordinators.
pub(super) async fn admit(
    request: &ServiceRequest,
    route: &str,
) -> Result<Option<Caller>, Problem> {
    let Some(state) = request.app_data::<web::Data<AppState>>() else { return Ok(None) };
    if route == UNMATCHED {
        return Ok(None);
    }
    let permission = rule(request.method().as_str(), route).unwrap_or(Permission::Operator);
    let is_overview = route == "/" && browser::wants_page(request.headers());
    let permission = if is_overview { READ } else { permission };
    if permission == Permission::None {
        return Ok(None);
    }
    let is_from_gateway = request.headers().contains_key(KEY_REQUIRED_HEADER);
    if permission == Permission::Inside && !is_from_gateway {
        return Ok(None);
    }
    let caller = authenticate(state, request, is_from_gateway).await?;
    caller.check(permission)?;
    if route != INPUT_PATH && circuit_of_key(state, caller).is_some() {
        let detail = format!("this API key is only for {INPUT_PATH} of its circuit");
        return Err(Problem::new(ProblemCode::Forbidden, detail));
    }
    request.extensions_mut().insert(caller);
    Ok(Some(caller))
}

/// The only circuit that the caller's API key can prove.
pub(super) fn circuit_of_key(state: &AppState, caller: Caller) -> Option<CircuitId> {
    let key = caller.key?;
    state.raft.with_ledger(|ledger| ledger.circuit_of_api_key(key).cloned())
}

/// Whether a request changes something that only administrators may change.
pub(super) fn is_administrative(method: &Method, route: &str) -> bool {
    let permission = rule(method.as_str(), route).unwrap_or(Permission::Operator);
    !method.is_safe() && matches!(permission, Permission::Operator | ADMIN)
}

/// Whether an operator has sent a request that needs no credentials.
pub(super) async fn is_from_operator(state: &AppState, request: &HttpRequest) -> bool {
    let request = ServiceRequest::from_request(request.clone());
    authenticate(state, &request, false).await.is_ok_and(|caller| caller.is_operator)
}

/// Whether a request that needs no credential must not get figures that could time a proof. They
/// cover all tenants, so only operators get them.
pub(super) async fn hides_work(state: &AppState, request: &HttpRequest) -> bool {
    state.access.requires_keys && !is_from_operator(state, request).await
}

/// Whether the sender may see which tenants a worker names.
pub(super) async fn sees_tenants(state: &AppState, request: &HttpRequest) -> bool {
    let request = ServiceRequest::from_request(request.clone());
    let caller = authenticate(state, &request, false).await;
    caller.is_ok_and(|caller| {
        caller.is_operator || !(caller.is_identified || state.access.requires_keys)
    })
}

async fn authenticate(
    state: &AppState,
    request: &ServiceRequest,
    is_key_required: bool,
) -> Result<Caller, Problem> {
    let bearer = bearer(request.headers());
    if let Some(text) = bearer
        && text.starts_with(PREFIX)
    {
        return caller_from_key(state, text).await;
    }
    if let Some(login) = bearer.and_then(Login::parse) {
        let caller = caller_from_login(state, &login).await;
        // A browser sends its login for one node also to others on the same host.
        if caller.is_ok() || state.access.requires_keys || is_key_required {
            return caller;
        }
    }
    if let Some(text) = bearer
        && jwt::is_token(text)
        && let Some(provider) = &state.access.identity_provider
    {
        let (caller, subject) = caller_from_token(state, provider, text).await?;
        if let Some(subject) = subject {
            request.extensions_mut().insert(subject);
        }
        return Ok(caller);
    }
    let is_operator = state.admin.allows(bearer);
    let is_holder = is_operator && bearer.is_some() && state.admin.has_token();
    if (state.access.requires_keys || is_key_required) && !is_holder {
        let detail = match bearer {
            None => "this request needs an API key: Authorization: Bearer zkp_…",
            Some(_) => "this is neither an API key (zkp_…) nor this coordinator's token",
        };
        return Err(Problem::new(ProblemCode::Unauthorized, detail));
    }
    let role = if is_operator { KeyRole::Admin } else { KeyRole::Prove };
    let tenant = TenantId::DEFAULT;
    Ok(Caller { tenant, role, key: None, login: None, is_identified: false, is_operator })
}

/// The credential in `Authorization`.
#[must_use]
pub fn bearer(headers: &HeaderMap) -> Option<&str> {
    let (scheme, text) = headers.get(AUTHORIZATION)?.to_str().ok()?.split_once(' ')?;
    scheme.eq_ignore_ascii_case("bearer").then(|| text.trim())
}

/// All reasons have the same answer, so that it says nothing about the key.
fn refused() -> Problem {
    let detail = "the API key is wrong, has expired or was revoked";
    Problem::new(ProblemCode::Unauthorized, detail)
}

/// Whether a request changes nothing.
pub(super) fn is_read(method: &Method, route: &str) -> bool {
    method.is_safe() || rule(method.as_str(), route) == Some(READ)
}

/// Refuses a caller whose key, login or tenant has ended since it was accepted: while the request's
/// body came, or while the answer was made. A follower may also learn of that only when it catches
/// up with the leader to answer the request.
pub(super) fn recheck(state: &AppState, caller: Caller) -> Result<(), Problem> {
    let (Some(id), raft) = (caller.key, &state.raft) else {
        return check_tenant(state, caller);
    };
    let now = raft.now();
    let is_valid = |ledger: &Ledger| {
        ledger.api_key(id).is_some_and(|key| key.is_valid(now))
            && caller.login.is_none_or(|ends_at| !ledger.is_signed_out(id, ends_at))
    };
    if raft.with_ledger(is_valid) { Ok(()) } else { Err(refused()) }
}

/// Refuses a caller whose tenant was deleted since it was accepted. A write that the deletion has
/// overtaken can fail at many places. This gives all of them one answer.
pub(super) fn check_tenant(state: &AppState, caller: Caller) -> Result<(), Problem> {
    if caller.tenant != TenantId::DEFAULT
        && state.raft.with_ledger(|ledger| ledger.is_deleted(caller.tenant))
    {
        return Err(Problem::new(ProblemCode::Unauthorized, "the request's tenant was deleted"));
    }
    Ok(())
}

/// Ends the login with which a request came, so that no copy of its cookie works.
pub(super) async fn sign_out(state: &AppState, headers: &HeaderMap) -> Result<(), Problem> {
    let (Some(login), raft) = (bearer(headers).and_then(Login::parse), &state.raft) else {
        return Ok(());
    };
    // Anyone may send this request. Only a valid login causes a log entry.
    match caller_from_login(state, &login).await {
        Err(problem) if problem.code == ProblemCode::Unauthorized => return Ok(()),
        checked => checked?,
    };
    raft.sign_out(login.key, login.ends_at).await.map_err(|reason| {
        let detail = format!("you are still signed in, so try again: {reason}");
        Problem::new(ProblemCode::Unavailable, detail)
    })
}

/// The sender of an API key.
pub(super) async fn caller_from_key(state: &AppState, text: &str) -> Result<Caller, Problem> {
    let id = key_id(text).ok_or_else(refused)?;
    let is_right = |key: &ApiKey, _| digest_of(text) == blake3::Hash::from_bytes(key.digest.0);
    owner_of(state, id, is_right).await
}

async fn caller_from_login(state: &AppState, login: &Login) -> Result<Caller, Problem> {
    let is_right =
        |key: &ApiKey, now: UnixMillis| login.is_for(key, &(state.access.login_secret)(), now);
    let owner = owner_of(state, login.key, is_right).await?;
    let caller = Caller { login: Some(login.ends_at), ..owner };
    recheck(state, caller).map(|()| caller)
}

async fn owner_of(
    state: &AppState,
    id: KeyId,
    is_right: impl Fn(&ApiKey, UnixMillis) -> bool,
) -> Result<Caller, Problem> {
    let raft = &state.raft;
    let found = find(state, raft, |ledger| ledger.api_key(id).cloned()).await?;
    let now = raft.now();
    let key = found.filter(|key| is_right(key, now) && key.is_valid(now)).ok_or_else(refused)?;
    state.access.uses.note(&key, now);
    Ok(Caller { key: Some(id), ..identified(key.tenant, key.role) })
}

async fn caller_from_token(
    state: &AppState,
    provider: &IdentityProvider,
    text: &str,
) -> Result<(Caller, Option<Subject>), Problem> {
    // All reasons have the same answer here, too.
    let refused = |reason: &dyn Display| {
        tracing::debug!(%reason, "a token of the identity provider is refused");
        let detail = "the token is wrong, has expired, or does not name a tenant and a role";
        Problem::new(ProblemCode::Unauthorized, detail)
    };
    let raft = &state.raft;
    let identity = provider.identify(text, raft.now()).map_err(|reason| refused(&reason))?;
    let look_up = |ledger: &Ledger| {
        let tenant = ledger.tenant_named(&identity.tenant)?;
        // A token names its tenant only by name. One for a deleted tenant must not open the next.
        let mut former = ledger.deleted_tenants().filter(|deleted| deleted.name == tenant.name);
        Some((tenant.id, former.all(|deleted| identity.is_issued_since(deleted.deleted_at))))
    };
    let found = find(state, raft, look_up).await?;
    let (tenant, is_recent) = found.ok_or_else(|| refused(&"its tenant does not exist"))?;
    if !is_recent {
        return Err(refused(
            &"a tenant with this name was deleted, and `iat` is earlier or absent",
        ));
    }
    let subject = identity.subject.map(|subject| Subject(subject.into()));
    Ok((identified(tenant, identity.role), subject))
}

fn identified(tenant: TenantId, role: KeyRole) -> Caller {
    let is_operator = tenant == TenantId::DEFAULT && role == KeyRole::Admin;
    Caller { tenant, role, key: None, login: None, is_identified: true, is_operator }
}

/// Looks something up in the ledger. A node whose copy may be behind catches up before it returns
/// `None`, because another coordinator may have acknowledged it a moment ago.
async fn find<T>(
    state: &AppState,
    raft: &RaftNodeHandle,
    look_up: impl Fn(&Ledger) -> Option<T>,
) -> Result<Option<T>, Problem> {
    if let Some(found) = raft.with_ledger(&look_up) {
        return Ok(Some(found));
    }
    if !state.access.catch_up.is_current(raft) {
        let busy = |_| Problem::new(ProblemCode::Overloaded, "too many unknown API keys at once");
        let _permit = state.access.unknown_keys.try_acquire().map_err(busy)?;
        if !state.access.catch_up.wait(raft).await {
            return Err(no_leader());
        }
    }
    Ok(raft.with_ledger(look_up))
}

fn no_leader() -> Problem {
    let detail = "the API key cannot be checked, because the cluster has no leader";
    Problem::new(ProblemCode::NoLeader, detail)
}

/// The beginning of every API key, by which scanners find keys that were published by mistake.
const PREFIX: &str = "zkp_";
const SECRET_BYTES: usize = 32;

/// The text without an API key. Users may put one into a path where its number belongs, and paths
/// are logged.
pub(super) fn without_key(text: &str) -> String {
    let is_key = |rest: &str| rest.split('_').next().is_some_and(|id| parse_id(id).is_some());
    match text.split_once(PREFIX) {
        Some((before, rest)) if is_key(rest) => format!("{before}{PREFIX}…"),
        _ => text.to_owned(),
    }
}

/// An API key that was just made. Its text is shown once, and stored nowhere.
pub(super) struct NewKey {
    pub(super) text: Zeroizing<String>,
    pub(super) identity: KeyIdentity,
}

impl NewKey {
    pub(super) fn random() -> Self {
        let id = KeyId(UnwrapErr(SysRng).next_u64());
        let mut secret = Zeroizing::new([0; SECRET_BYTES]);
        UnwrapErr(SysRng).fill_bytes(secret.as_mut());
        let secret = Zeroizing::new(hex::encode(secret.as_ref()));
        let text = Zeroizing::new(format!("{PREFIX}{}_{}", id_text(id), *secret));
        let digest = Digest(*digest_of(&text).as_bytes());
        Self { text, identity: KeyIdentity { id, digest } }
    }
}

/// A key's number, as the API shows it.
pub(super) fn id_text(id: KeyId) -> String {
    format!("{:016x}", id.0)
}

pub(super) fn parse_id(text: &str) -> Option<KeyId> {
    let is_wanted =
        text.len() == 16 && text.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f'));
    is_wanted.then(|| u64::from_str_radix(text, 16).ok().map(KeyId)).flatten()
}

fn key_id(text: &str) -> Option<KeyId> {
    let (id, secret) = text.strip_prefix(PREFIX)?.split_once('_')?;
    parse_id(id).filter(|_| secret.len() == 2 * SECRET_BYTES)
}

/// Comparing two such hashes takes the same time whether they are equal or not.
fn digest_of(text: &str) -> blake3::Hash {
    blake3::hash(text.as_bytes())
}

/// Counts submissions of the caller's tenant. The middleware adds the result to the answer.
pub(super) fn count_submissions(
    request: &HttpRequest,
    state: &AppState,
    caller: &Caller,
    count: u64,
) -> Result<(), Problem> {
    let tenant = state.raft.with_ledger(|ledger| ledger.tenant(caller.tenant));
    let Some(tenant) = tenant else { return Ok(()) };
    let limit = state.access.submissions.count(&tenant, count).map_err(|limit| {
        if (1..count).contains(&limit.per_minute) {
            let reason = format!(
                "at most {} in one batch, because this tenant may submit no more in a minute",
                limit.per_minute
            );
            return Problem::field("tasks", reason);
        }
        let detail = format!("this tenant may submit {} tasks in a minute", limit.per_minute);
        let problem = Problem::new(ProblemCode::QuotaExceeded, detail);
        Problem { rate_limit: Some(Box::new(limit)), ..problem }
    })?;
    if let Some(limit) = limit {
        request.extensions_mut().insert(limit);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_has_one_form_and_another_secret_each_time() {
        let one = NewKey::random();
        let other = NewKey::random();
        assert_eq!(key_id(&one.text), Some(one.identity.id));
        assert_ne!(*one.text, *other.text);
        assert_eq!(one.text.len(), PREFIX.len() + 16 + 1 + 64);
        assert!(digest_of(&one.text) == blake3::Hash::from_bytes(one.identity.digest.0));
        assert_eq!(without_key(&format!("/keys/{}/rotate", *one.text)), "/keys/zkp_…");
        assert_eq!(without_key("/circuits/zkp_vote"), "/circuits/zkp_vote");
        for wrong in [
            "zkp_",
            "zkp__",
            &one.text[..one.text.len() - 1],
            &format!("{}0", *one.text),
            &one.text.to_uppercase(),
            &one.text[4..],
        ] {
            assert_eq!(key_id(wrong), None, "{wrong}");
        }
    }
}
