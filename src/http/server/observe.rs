//! The middleware around every request: request id, time limit, log line, metrics, and the final
//! form of errors.
//!
//! Some requests are refused here, before they reach a handler: on a connection that is only for
//! health checks, for another host name or cluster, or from an unknown proxy or web page.
//!
//! Every error is sent as a problem document with the request's id and path, whether a handler, an
//! extractor or the framework caused it. A panic in a handler causes a 500 for that request only.
//! Bodies and query strings are never logged.

use super::connection::Serving;
use super::hosts::HostNames;
use super::options;
use super::request_metrics::{InFlight, record};
use crate::access::{self, Caller, INPUT_PATH, Subject, id_text, is_administrative};
use crate::api::iden3::GENERATE_PATH;
use crate::api::input::adopt_key;
use crate::api::prove::PROVE_PATH;
use crate::api::tasks::read::requested_wait;
use crate::auth::browser;
use crate::problem::{Context, Problem, ProblemCode, ProblemPage, X_REQUEST_ID};
use crate::request::forwarded::{client_address, prefix_location};
use crate::request::{
    RequestId, Slots, content_length, context_of, note_response, streamed_bytes, take_slots,
};
use crate::state::{AppState, Limits};
use crate::timing::{TimingVisibility, task_in_path};
use crate::{cors, dashboard, event_source, rate_limit};
use actix_web::body::{BoxBody, MessageBody};
use actix_web::dev::{ServiceRequest, ServiceResponse};
use actix_web::error::InternalError;
use actix_web::http::header::{
    CACHE_CONTROL, HeaderMap, HeaderName, HeaderValue, REFERRER_POLICY, X_CONTENT_TYPE_OPTIONS,
};
use actix_web::http::{Method, Uri};
use actix_web::middleware::Next;
use actix_web::{Error, HttpMessage, web};
use futures_util::FutureExt;
use std::net::IpAddr;
use std::panic::AssertUnwindSafe;
use std::time::{Duration, Instant};
use tracing::field::display;
use zkpnet_actors::coordinator::accounts::RateLimit;
use zkpnet_actors::coordinator::raft_node::on_behalf_of;
use zkpnet_actors::runtime::wipe_soon;
use zkpnet_base::telemetry::trace::{Attribute, Span, SpanKind};
use zkpnet_ledger::Author;

/// The header in which a gateway names its cluster.
pub const CLUSTER_HEADER: &str = "x-cluster-id";
/// How many characters of a path a log line shows.
const LOGGED_PATH_LENGTH_MAX: usize = 256;
/// How many characters of a method a log line shows. The longest registered methods have this many.
const LOGGED_METHOD_LENGTH_MAX: usize = 16;

pub(super) async fn observe<B: MessageBody + 'static>(
    mut request: ServiceRequest,
    next: Next<B>,
) -> Result<ServiceResponse<BoxBody>, Error> {
    let mut seen = Seen::of(&request);
    adopt_key(&mut request, &seen.route);
    browser::adopt_login(&mut request, &seen.route);
    request.extensions_mut().insert(RequestId(seen.context.request_id.clone()));
    request.extensions_mut().insert(seen.span.context());
    let connection = Serving::begin(&request);
    let in_flight = InFlight::enter();
    let admitted = match seen.refusal(&request, connection.as_ref()) {
        Some(problem) => Err(problem),
        None if cors::is_preflight(&request) => Ok(None),
        None => access::admit(&request, &seen.route).await,
    };
    let result = match with_slots(admitted, &request, &seen.route).await {
        Ok((caller, _slots)) => {
            seen.caller = caller;
            seen.subject = request.extensions().get::<Subject>().cloned();
            let state = request.app_data::<web::Data<AppState>>().cloned();
            let is_read = access::is_read(&seen.method, &seen.route);
            let author = state.as_ref().and_then(|state| seen.author(&request, state));
            if let Some(author) = &author {
                request.extensions_mut().insert(author.clone());
            }
            let reply = on_behalf_of(author, seen.answer(request, next));
            let reply = Serving::attend(connection.as_ref(), is_read, reply).await;
            let Some(reply) = reply else { return Err(seen.abandoned()) };
            match (state, caller) {
                (Some(state), Some(caller)) if is_read => {
                    access::recheck(&state, caller).and(reply)
                }
                (Some(state), Some(caller))
                    if !reply.as_ref().is_ok_and(|response| response.status().is_success()) =>
                {
                    access::check_tenant(&state, caller).and(reply)
                }
                _ => reply,
            }
        }
        Err(problem) => Err(problem),
    };
    drop(in_flight);
    // The body was read and decoded on this thread, so the thread's stack may hold secrets.
    wipe_soon();
    seen.deliver(result, connection)
}

async fn with_slots(
    admitted: Result<Option<Caller>, Problem>,
    request: &ServiceRequest,
    route: &str,
) -> Result<(Option<Caller>, Slots), Problem> {
    let caller = admitted?;
    options::check(request, route)?;
    let bytes = content_length(request.headers()).unwrap_or(0);
    let slots = take_slots(request.request(), route, bytes).await?;
    until_tick(caller, request, route).await;
    Ok((caller, slots))
}

/// Holds a request that could time a task by polling. A handler that reads a body does so itself,
/// because the caller chooses when that body ends.
async fn until_tick(caller: Option<Caller>, request: &ServiceRequest, route: &str) {
    if let Some(caller) = caller
        && request.method().is_safe()
        && let Some(state) = request.app_data::<web::Data<AppState>>()
    {
        let task = task_in_path(route, request.match_info().as_str());
        TimingVisibility::new(request.request(), state, caller).until_tick(state, task).await;
    }
}

/// Copies the URI and the values of the headers. They are views of the connection's buffer, and the
/// framework keeps a request's head for reuse. Without the copies that buffer, and the witness of
/// an earlier request in it, would stay in memory.
pub(super) fn detach_head(request: &mut ServiceRequest) {
    if let Ok(uri) = Uri::try_from(request.uri().to_string()) {
        request.match_info_mut().get_mut().update(&uri);
        request.head_mut().uri = uri;
    }
    request.headers_mut().retain(|_, value| {
        if let Ok(own) = HeaderValue::from_bytes(value.as_bytes()) {
            *value = own;
        }
        true
    });
}

/// Refuses a request if it names another cluster than this node's. A coordinator that lost its disk
/// may have created another cluster at the same address. Without this check, the gateway would
/// notice the change too late.
fn meant_for_another_cluster(request: &ServiceRequest) -> Option<Problem> {
    let wanted = request.headers().get(CLUSTER_HEADER)?;
    let state = request.app_data::<web::Data<AppState>>()?;
    let own = state.raft.cluster_id()?;
    (own.to_string().as_bytes() != wanted.as_bytes()).then(|| {
        let reason =
            format!("this node belongs to cluster {own}, and the request is for another one");
        Problem::new(ProblemCode::Unavailable, reason)
    })
}

/// The longest time for the request, including the time of `wait`.
fn time_limit(request: &ServiceRequest, route: &str) -> Duration {
    let Some(limits) = request.app_data::<web::Data<Limits>>() else { return Duration::MAX };
    let wait = match route {
        // A large witness takes as long as it needs. Each of its steps has a limit of its own.
        PROVE_PATH if streamed_bytes(request.headers(), limits).is_some() => return Duration::MAX,
        GENERATE_PATH | INPUT_PATH => limits.wait_max,
        _ => requested_wait(request.query_string()).unwrap_or_default().min(limits.wait_max),
    };
    limits.request_timeout + wait + limits.answer_grace
}

/// Which part produced an answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Answerer {
    /// The route's handler or an extractor.
    Handler,
    /// The middleware: the request was refused, or the handler did not finish.
    Middleware,
}

/// Data of the request that is needed after the handler has consumed it.
struct Seen {
    context: Context,
    client: Option<IpAddr>,
    method: Method,
    /// The route's pattern. A label of metrics must not have values that clients choose.
    route: String,
    began: Instant,
    /// The request's span. The parts that work on the request receive its context.
    span: Span,
    /// Whether a browser sent a form over HTTPS.
    is_over_https: bool,
    /// Whether a browser's `EventSource` sent the request.
    is_event_source: bool,
    /// `None` if the path needs no permission, or the request did not have it.
    caller: Option<Caller>,
    subject: Option<Subject>,
}

impl Seen {
    fn of(request: &ServiceRequest) -> Self {
        let route = access::route_of(request);
        let mut parent = context_of(request.headers());
        if is_probe(&route) {
            // Probes come every few seconds and belong to no trace of interest.
            parent = parent.unsampled();
        }
        let wants_page = !route.starts_with("/api/") && browser::wants_page(request.headers());
        let is_event_source = event_source::is_sender(request, &route);
        Self {
            context: Context {
                request_id: RequestId::from_headers(request.headers()).0,
                instance: access::without_key(request.path()),
                page: wants_page.then_some(dashboard::refusal as ProblemPage),
            },
            client: client_address(request.request()),
            method: request.method().clone(),
            route,
            began: Instant::now(),
            span: Span::begin("http request", SpanKind::Server, &parent),
            is_over_https: browser::is_over_https(request.headers()),
            is_event_source,
            caller: None,
            subject: None,
        }
    }

    /// Returns why the request must be refused before it reaches a handler, if there is a reason.
    fn refusal(&self, request: &ServiceRequest, connection: Option<&Serving>) -> Option<Problem> {
        if connection.is_some_and(Serving::is_for_probes) && !is_probe(&self.route) {
            let detail = "all connections of this node are busy with other requests";
            return Some(Problem::new(ProblemCode::Overloaded, detail));
        }
        let is_known_page = cors::is_allowed(request);
        if !is_probe(&self.route)
            && let Some(names) = request.app_data::<web::Data<HostNames>>()
            && let Err(problem) = names.check(request.request(), is_known_page)
        {
            return Some(problem);
        }
        // Only the forms of the dashboard are sent to other paths than those of the API.
        if !self.method.is_safe()
            && !self.route.starts_with("/api/")
            && let Err(problem) = browser::check_origin(request.headers())
        {
            return Some(problem);
        }
        meant_for_another_cluster(request)
    }

    /// Calls the handler within the request's time limit.
    async fn answer<B: MessageBody + 'static>(
        &self,
        request: ServiceRequest,
        next: Next<B>,
    ) -> Result<ServiceResponse<BoxBody>, Problem> {
        let limit = time_limit(&request, &self.route);
        let serving =
            AssertUnwindSafe(tokio::time::timeout(limit, next.call(request))).catch_unwind();
        match serving.await {
            Ok(Ok(Ok(response))) => Ok(self.finish(response.map_into_boxed_body())),
            Ok(Ok(Err(error))) => Err(self.problem_of(&error)),
            Ok(Err(_)) => Err(self.out_of_time()),
            Err(_) => Err(Problem::internal("a handler panicked")),
        }
    }

    /// Adds the common headers to an answer. An error also gets the request's id and path.
    fn finish(&self, response: ServiceResponse<BoxBody>) -> ServiceResponse<BoxBody> {
        let problem = response.response().error().map(|error| self.problem_of(error));
        let mut response = match problem {
            Some(problem) => {
                let problem = problem.with_context(&self.context);
                let (request, _) = response.into_parts();
                ServiceResponse::from_err(problem, request)
            }
            None => response,
        };
        let limit = response.request().extensions().get::<RateLimit>().copied();
        for (name, value) in limit.iter().flat_map(rate_limit::headers) {
            response.headers_mut().insert(name, value);
        }
        self.common_headers(response.headers_mut());
        prefix_location(&mut response);
        if self.is_over_https {
            browser::secure_login(response.headers_mut());
        }
        response
    }

    /// Records the result, and gives it to the server. The log and the metrics have the real status
    /// of a refusal that an `EventSource` gets as a stream.
    fn deliver(
        &mut self,
        result: Result<ServiceResponse<BoxBody>, Problem>,
        connection: Option<Serving>,
    ) -> Result<ServiceResponse<BoxBody>, Error> {
        let mut response = match result {
            Ok(response) => response,
            Err(problem) => {
                let problem = problem.with_context(&self.context);
                self.record(problem.status().as_u16(), Some(&problem), Answerer::Middleware);
                if self.is_event_source && event_source::is_temporary(problem.status()) {
                    let stream = event_source::come_again(problem.render());
                    return Err(InternalError::from_response(problem, stream).into());
                }
                return Err(problem.into());
            }
        };
        note_response(&response, &self.route);
        let problem =
            response.response().error().and_then(|error| error.as_error::<Problem>()).cloned();
        // A gateway attaches the problem of the coordinator whose response it passes on.
        let problem = problem.or_else(|| response.response().extensions().get().cloned());
        self.record(response.status().as_u16(), problem.as_ref(), Answerer::Handler);
        if self.is_event_source && event_source::is_temporary(response.status()) {
            let (request, refusal) = response.into_parts();
            response = ServiceResponse::new(request, event_source::come_again(refusal));
        }
        Ok(match connection {
            Some(connection) => response.map_body(|head, body| connection.until_sent(head, body)),
            None => response,
        })
    }

    fn problem_of(&self, error: &Error) -> Problem {
        match error.as_error::<Problem>() {
            Some(problem) => problem.clone(),
            None => {
                let problem = Problem::from_status(error.as_response_error().status_code());
                Problem { cause: Some(error.to_string().into()), ..problem }
            }
        }
    }

    /// Records a request whose client has left, with the status that nginx logs for that. The error
    /// reaches no client.
    fn abandoned(&mut self) -> Error {
        wipe_soon();
        self.record(499, None, Answerer::Middleware);
        Problem::new(ProblemCode::Unavailable, "the client has left").into()
    }

    fn out_of_time(&self) -> Problem {
        use ProblemCode::{OutcomeUnknown, Unavailable};
        match self.method {
            Method::GET | Method::HEAD => {
                Problem::new(Unavailable, "the node did not answer in time")
            }
            _ => Problem::new(
                OutcomeUnknown,
                "the node did not answer in time; the request may have been fulfilled",
            ),
        }
    }

    fn common_headers(&self, headers: &mut HeaderMap) {
        let mut set = |name: HeaderName, value: &'static str| {
            if !headers.contains_key(&name) {
                headers.insert(name, HeaderValue::from_static(value));
            }
        };
        set(X_CONTENT_TYPE_OPTIONS, "nosniff");
        set(REFERRER_POLICY, "no-referrer");
        set(CACHE_CONTROL, "no-store");
        if let Ok(id) = HeaderValue::from_str(&self.context.request_id) {
            headers.insert(X_REQUEST_ID, id);
        }
    }

    fn record(&mut self, status: u16, problem: Option<&Problem>, by: Answerer) {
        let elapsed = self.began.elapsed();
        self.tell_span(status);
        record(method_label(&self.method), &self.route, status, elapsed);
        self.log(status, elapsed, problem, by);
        if !problem.is_some_and(Problem::is_poll) {
            self.audit(status);
        }
    }

    fn author(&self, request: &ServiceRequest, state: &AppState) -> Option<Author> {
        let sender = self.caller?;
        let caller = sender.id(request.request(), state);
        let request_id = self.context.request_id.as_str().into();
        Some(Author { caller, tenant: sender.tenant, request_id })
    }

    /// Logs an administrator's request, also a refused one. The lines about its changes come from
    /// the audit record, and have the same request id.
    fn audit(&self, status: u16) {
        let Some(caller) = self.caller.filter(|_| is_administrative(&self.method, &self.route))
        else {
            return;
        };
        let path: String = self.context.instance.chars().take(LOGGED_PATH_LENGTH_MAX).collect();
        tracing::info!(
            target: "zkpnet::audit",
            request_id = self.context.request_id,
            tenant = caller.tenant.0,
            client = self.client.map(display),
            key = caller.key.map(id_text),
            subject = self.subject.as_ref().map(|subject| &*subject.0),
            method = method_label(&self.method),
            path,
            status,
            "administration"
        );
    }

    fn tell_span(&mut self, status: u16) {
        let method = method_label(&self.method);
        let route = &self.route;
        let id = &self.context.request_id;
        self.span.tell_text("http.request.method", method);
        self.span.tell_text("http.route", route);
        self.span.tell_text("zkpnet.request_id", id);
        self.span.tell("http.response.status_code", || Attribute::Count(u64::from(status)));
        if status >= 500 {
            self.span.fail();
        }
    }

    fn log(&self, status: u16, elapsed: Duration, problem: Option<&Problem>, by: Answerer) {
        let id = self.context.request_id.as_str();
        let client = self.client.map(display);
        let trace_id = self.span.context().trace();
        let path: String = self.context.instance.chars().take(LOGGED_PATH_LENGTH_MAX).collect();
        let path = path.as_str();
        let method = self.method.as_str();
        let method = method.get(..LOGGED_METHOD_LENGTH_MAX).unwrap_or(method);
        let ms = elapsed.as_secs_f64() * 1e3;
        let code = problem.map(|problem| problem.code.as_str()).unwrap_or_default();
        let field = problem.and_then(|problem| problem.field.as_deref()).unwrap_or_default();
        if let Some(cause) = problem.and_then(|problem| problem.cause.as_deref()) {
            tracing::error!(
                request_id = id,
                %trace_id,
                client,
                method,
                path,
                status,
                code,
                cause,
                "a request failed"
            );
        }
        // The readiness handler logs itself when the node's readiness changes.
        let is_told = by == Answerer::Handler && self.asks_for_readiness() && status == 503;
        let is_progress = problem.is_some_and(Problem::is_progress);
        let reason = problem.and_then(Problem::reason);
        if status >= 500 && !is_told && !is_progress {
            tracing::warn!(
                request_id = id,
                %trace_id,
                client,
                method,
                path,
                status,
                ms,
                code,
                reason,
                "request"
            );
        } else if is_probe(&self.route) || is_progress {
            tracing::debug!(
                request_id = id,
                %trace_id,
                client,
                method,
                path,
                status,
                ms,
                "request"
            );
        } else if status >= 400 {
            tracing::info!(
                request_id = id,
                %trace_id,
                client,
                method,
                path,
                status,
                ms,
                code,
                field,
                reason,
                "request"
            );
        } else {
            tracing::info!(request_id = id, %trace_id, client, method, path, status, ms, "request");
        }
    }

    fn asks_for_readiness(&self) -> bool {
        matches!(self.route.as_str(), "/readyz" | "/ready")
    }
}

/// Whether monitoring or a load balancer requests this route every few seconds.
fn is_probe(route: &str) -> bool {
    matches!(route, "/readyz" | "/ready" | "/health" | "/livez" | "/metrics" | "/api/v1/status")
}

/// The method as a label of metrics. Clients may send any word, so unknown methods share one label.
fn method_label(method: &Method) -> &'static str {
    match *method {
        Method::GET => "GET",
        Method::HEAD => "HEAD",
        Method::POST => "POST",
        Method::PUT => "PUT",
        Method::DELETE => "DELETE",
        Method::PATCH => "PATCH",
        Method::OPTIONS => "OPTIONS",
        _ => "other",
    }
}

#[cfg(test)]
mod tests;
