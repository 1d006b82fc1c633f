//! The gateway's knowledge of the coordinators: which one leads, and which ones answer.
//!
//! The gateway requests `/health` from all of them each second, so that they know who reaches whom.
//! It asks at once if a request needs a leader and none is known, a coordinator failed, or an
//! answer is late. Each coordinator gets one such request at a time, however many clients there
//! are.
//!
//! The answers are independent, so a coordinator that hangs does not delay the search for the new
//! leader. From time to time the gateway also asks one coordinator for the cluster's members,
//! because a coordinator that joined later may lead.
//!
//! This knowledge is a guess that the next answer may correct. No guarantee depends on it.

mod members;
mod view;

use super::GatewayError;
use bytes::Bytes;
use hyper::body::Incoming;
use hyper::header::{HeaderMap, HeaderName, HeaderValue};
use hyper::http::uri::{Authority, PathAndQuery, Scheme};
use hyper::{Method, Request, Response, StatusCode, Uri};
pub(super) use members::Coordinator;
use members::{after_page, on_page};
use std::cmp::Reverse;
use std::hash::{BuildHasher as _, RandomState};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::sync::{Mutex, watch};
use tokio::time::{Instant, timeout_at};
pub(super) use view::{HealthReport, Probe, View};
use zkpnet_base::client::{BodySource, Cause, ExchangeError, HttpClient, HttpOptions};
use zkpnet_base::net::VIA_GATEWAY_HEADER;
use zkpnet_base::tls::Authorities;
use zkpnet_http::{CLUSTER_HEADER, GATEWAY_HEADER, padded};

/// A live coordinator answers `/health` well within this time.
const PROBE_LIMIT: Duration = Duration::from_millis(1_000);
/// While a request needs a leader, all coordinators are asked again at this interval.
const SEARCH_INTERVAL: Duration = Duration::from_millis(100);
/// A search for a leader ends after this time, with or without a result.
const SEARCH_LIMIT: Duration = Duration::from_millis(500);
/// If the answer to a write takes longer than this, the gateway checks whether another coordinator
/// leads by now.
const WRITE_LATE: Duration = Duration::from_millis(300);
/// While a coordinator is unusable or a read waits for its answer, all coordinators are asked again
/// at this interval.
const REPROBE_INTERVAL: Duration = Duration::from_secs(1);
/// Time limit for the members page. It is longer than [`PROBE_LIMIT`], because the coordinator
/// first asks the others.
const MEMBERS_LIMIT: Duration = Duration::from_secs(2);
/// The shortest time between two requests for the members.
const MEMBERS_INTERVAL: Duration = Duration::from_secs(2);
/// An idle gateway requests the members with one in so many of its regular calls.
const CALLS_PER_MEMBERS_PAGE: u32 = 30;

const HTTP: HttpOptions = HttpOptions {
    // A live coordinator accepts a connection well within this time.
    connect_timeout: Duration::from_secs(1),
    idle_connections_max: 256,
    // A page of 500 tasks is a fraction of it.
    answer_bytes_max: 16 << 20,
    uses_proxy: false,
};

/// A request to a coordinator. Cheap to clone.
#[derive(Clone, Debug)]
pub(super) struct Outgoing {
    pub(super) method: Method,
    pub(super) target: PathAndQuery,
    pub(super) headers: HeaderMap,
    pub(super) body: Bytes,
}

impl Outgoing {
    /// The request as it is sent. The coordinator refuses it if it does not belong to `cluster`.
    fn request_to(
        &self,
        to: &Coordinator,
        scheme: &Scheme,
        cluster: Option<&str>,
    ) -> Result<Request<Bytes>, ExchangeError> {
        let uri = Uri::builder()
            .scheme(scheme.clone())
            .authority(to.authority.clone())
            .path_and_query(self.target.clone())
            .build()
            .map_err(|error| ExchangeError::NotSent(error.to_string(), Cause::Other))?;
        let mut request = Request::new(self.body.clone());
        *request.method_mut() = self.method.clone();
        *request.uri_mut() = uri;
        *request.headers_mut() = self.headers.clone();
        request.headers_mut().entry(VIA_GATEWAY_HEADER).or_insert(HeaderValue::from_static("-"));
        if let Some(cluster) = cluster.and_then(|cluster| HeaderValue::from_str(cluster).ok()) {
            request.headers_mut().insert(HeaderName::from_static(CLUSTER_HEADER), cluster);
        }
        Ok(request)
    }
}

/// A complete answer of a coordinator.
pub(super) type Reply = Response<Bytes>;

/// Whether a coordinator takes requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum CoordinatorStatus {
    Leads,
    Follows,
    /// It starts or stops, knows no leader, belongs to another cluster, or does not answer.
    NotReady,
}

pub(super) struct Coordinators {
    http: HttpClient,
    scheme: Scheme,
    view: watch::Sender<View>,
    /// When all coordinators were last asked.
    asked: parking_lot::Mutex<Option<Instant>>,
    /// Locked while the members are requested. Holds the time when the last request ended.
    learning: Mutex<Option<Instant>>,
    next: AtomicUsize,
    /// Tells the coordinators which gateway asks for a page.
    own_header: HeaderMap,
}

impl Coordinators {
    /// The coordinators serve HTTPS if there are `authorities`.
    pub(super) fn new(
        addresses: &[String],
        authorities: Option<Authorities>,
    ) -> Result<Self, GatewayError> {
        let configured = |address: &String| {
            let authority = address.parse::<Authority>().map_err(|error| {
                GatewayError::Address { address: address.clone(), reason: error.to_string() }
            })?;
            Ok(Arc::new(Coordinator::configured(authority)))
        };
        let known = addresses.iter().map(configured).collect::<Result<Vec<_>, GatewayError>>()?;
        let scheme = if authorities.is_some() { Scheme::HTTPS } else { Scheme::HTTP };
        let number = RandomState::new().hash_one(());
        let own = HeaderValue::try_from(padded(number)).into_iter();
        Ok(Self {
            http: HttpClient::following(authorities, &HTTP)?,
            scheme,
            view: watch::Sender::new(View::new(known)),
            asked: parking_lot::Mutex::default(),
            learning: Mutex::new(None),
            next: AtomicUsize::new(0),
            own_header: own.map(|value| (HeaderName::from_static(GATEWAY_HEADER), value)).collect(),
        })
    }

    /// Calls all coordinators regularly, even without clients, until they are dropped. A leader
    /// that most gateways do not reach then hands over.
    pub(super) async fn keep_calling(this: Weak<Self>) {
        for call in (0..CALLS_PER_MEMBERS_PAGE).cycle() {
            tokio::time::sleep(REPROBE_INTERVAL).await;
            let Some(this) = this.upgrade() else { return };
            // A member that the gateway does not know would look out of its reach.
            let lacks_leader = this.view.borrow().leader.is_none();
            this.probe_all(call == 0 || lacks_leader);
        }
    }

    /// Returns the leader. Searches for it for a short time if none is known.
    pub(super) async fn leader(self: &Arc<Self>) -> Option<Arc<Coordinator>> {
        let deadline = Instant::now() + SEARCH_LIMIT;
        let mut view = self.view.subscribe();
        loop {
            if let Some(leader) = view.borrow_and_update().leader.clone() {
                return Some(leader);
            }
            self.ask_all(SEARCH_INTERVAL);
            let pause = Instant::now() + SEARCH_INTERVAL;
            let _ =
                timeout_at(pause.min(deadline), view.wait_for(|view| view.leader.is_some())).await;
            if Instant::now() >= deadline {
                return view.borrow().leader.clone();
            }
        }
    }

    /// Returns when the answer to a write is late and another coordinator leads. A coordinator that
    /// hangs never reports that it is no longer the leader.
    pub(super) async fn deposed(self: &Arc<Self>, leader: &Arc<Coordinator>) {
        let mut view = self.view.subscribe();
        let mut pause = WRITE_LATE;
        let is_other =
            |view: &View| view.leader.as_ref().is_some_and(|other| !Arc::ptr_eq(other, leader));
        while tokio::time::timeout(pause, view.wait_for(is_other)).await.is_err() {
            self.ask_all(SEARCH_INTERVAL);
            pause = SEARCH_INTERVAL;
        }
    }

    /// Returns when a coordinator that works on a request no longer answers `/health` either.
    async fn silent(self: &Arc<Self>, coordinator: &Arc<Coordinator>) {
        let mut view = self.view.subscribe();
        let began = Instant::now();
        let is_silent = |view: &View| view.is_silent(coordinator, began);
        loop {
            tokio::time::sleep(REPROBE_INTERVAL).await;
            self.ask_all(REPROBE_INTERVAL);
            let heard = tokio::time::timeout(PROBE_LIMIT * 2, view.wait_for(is_silent)).await;
            if heard.is_ok() {
                return;
            }
        }
    }

    /// Returns a view in which every answer is newer than `since`.
    pub(super) async fn refreshed(self: &Arc<Self>, since: Instant) -> View {
        let mut view = self.view.subscribe();
        if !view.borrow().is_complete(since) {
            self.ask_all(Duration::ZERO);
            // By then every coordinator has answered or failed. A coordinator that was just
            // discovered may be missing.
            let _ = tokio::time::timeout(
                PROBE_LIMIT * 2,
                view.wait_for(|view| view.is_complete(since)),
            )
            .await;
        }
        view.borrow().clone()
    }

    /// Requests `/health` from every coordinator, unless that was done within `interval`. Skips
    /// coordinators that have not answered the last such request.
    fn ask_all(self: &Arc<Self>, interval: Duration) {
        {
            let mut asked = self.asked.lock();
            if asked.is_some_and(|asked| asked.elapsed() < interval) {
                return;
            }
            *asked = Some(Instant::now());
        }
        self.probe_all(true);
    }

    fn probe_all(self: &Arc<Self>, learns_members: bool) {
        let known: Vec<_> =
            self.view.borrow().probes.iter().map(|response| response.of.clone()).collect();
        for coordinator in known {
            let Some(question) = coordinator.question() else { continue };
            let this = Arc::clone(self);
            tokio::spawn(async move {
                let report = this.ask(&coordinator).await;
                // Released before the view changes, so that a task that sees the answer can ask
                // again.
                drop(question);
                this.view.send_modify(|view| view.note(&coordinator, report));
                if learns_members && !this.is_asking() {
                    this.learn_sometimes().await;
                }
            });
        }
    }

    fn is_asking(&self) -> bool {
        self.view.borrow().probes.iter().any(|response| response.of.is_asked())
    }

    async fn ask(&self, coordinator: &Coordinator) -> Result<HealthReport, String> {
        let reply = self.page(coordinator, "/health", PROBE_LIMIT).await?;
        let report = serde_json::from_slice(&reply).map(HealthReport::redacted);
        report.map_err(|_| "does not answer as a coordinator".to_owned())
    }

    /// Asks a coordinator whether it takes requests, after it has answered `unavailable`. That code
    /// does not say whether the node is leaving, or has a reason that a retry would meet again.
    ///
    /// Callers that arrive during one probe share the next one.
    pub(super) async fn status(&self, of: &Coordinator) -> CoordinatorStatus {
        let arrived = Instant::now();
        let mut last = of.status.lock().await;
        if let Some((_, status)) = last.filter(|(began, _)| *began > arrived) {
            return status;
        }
        let began = Instant::now();
        let (report, ready) = tokio::join!(self.ask(of), self.page(of, "/readyz", PROBE_LIMIT));
        let is_ours =
            |report: &HealthReport| report.cluster() == self.view.borrow().cluster.as_deref();
        let status = match ready.and(report).ok().filter(is_ours).and_then(|report| report.raft) {
            Some(raft) if raft.is_leader => CoordinatorStatus::Leads,
            Some(_) => CoordinatorStatus::Follows,
            None => CoordinatorStatus::NotReady,
        };
        *last = Some((began, status));
        status
    }

    /// Requests a page that a coordinator serves about itself or the cluster. Errors are texts for
    /// people.
    async fn page(
        &self,
        of: &Coordinator,
        path: &'static str,
        limit: Duration,
    ) -> Result<Bytes, String> {
        let outgoing = Outgoing {
            method: Method::GET,
            target: PathAndQuery::from_static(path),
            headers: self.own_header.clone(),
            body: Bytes::new(),
        };
        let reply = self.send(of, &outgoing, None, limit).await;
        let reply = reply.map_err(|error| error.to_string())?;
        if reply.status() != StatusCode::OK {
            return Err(format!("answers {path} with status {}", reply.status().as_u16()));
        }
        Ok(reply.into_body())
    }

    /// Requests the members if that was not done recently.
    async fn learn_sometimes(&self) {
        let Ok(mut ended) = self.learning.try_lock() else { return };
        if ended.is_none_or(|ended| ended.elapsed() >= MEMBERS_INTERVAL) && self.learn().await {
            *ended = Some(Instant::now());
        }
    }

    /// Requests the members, first from the coordinator with the highest commit index, because it
    /// knows the newest ones. If it fails, the next one is asked. Returns `false` if there is none
    /// to ask.
    async fn learn(&self) -> bool {
        let view = self.view.borrow().clone();
        let mut sources: Vec<_> = view
            .ours()
            .filter_map(|response| Some((&response.of, response.following()?)))
            .collect();
        sources.sort_by_key(|(_, raft)| Reverse(raft.commit_index));
        let configured = sources.iter().filter(|(of, _)| of.is_configured());
        let answering: Vec<&str> =
            configured.filter_map(|(_, raft)| raft.node_id.as_deref()).collect();
        for (source, _) in &sources {
            let page = self.page(source, "/api/v1/cluster", MEMBERS_LIMIT).await;
            let Some(page) = page.ok().and_then(|page| on_page(&page)) else { continue };
            let known: Vec<_> = view.probes.iter().map(|response| response.of.clone()).collect();
            let next = after_page(&known, &page, &answering);
            if tell_of_changes(&known, &next) {
                self.view.send_modify(|view| view.replace_known(next));
            }
            break;
        }
        !sources.is_empty()
    }

    async fn send(
        &self,
        to: &Coordinator,
        outgoing: &Outgoing,
        cluster: Option<&str>,
        limit: Duration,
    ) -> Result<Reply, ExchangeError> {
        let request = outgoing.request_to(to, &self.scheme, cluster)?;
        let reply = self.http.exchange(request, limit).await?;
        let status = reply.status();
        // The dashboard answers forms with 303. Coordinators send no other redirect and do not
        // switch protocols, so such a status is an error.
        let is_error = status.is_client_error() || status.is_server_error();
        if status.is_success() || status == StatusCode::SEE_OTHER || is_error {
            Ok(reply)
        } else {
            Err(ExchangeError::Malformed(format!("status {}", status.as_u16())))
        }
    }

    /// Sends one request and records a failure. A coordinator of another cluster refuses the
    /// request.
    pub(super) async fn exchange(
        &self,
        coordinator: &Coordinator,
        outgoing: &Outgoing,
        limit: Duration,
    ) -> Result<Reply, ExchangeError> {
        let cluster = self.view.borrow().cluster.clone();
        self.send(coordinator, outgoing, cluster.as_deref(), limit)
            .await
            .inspect_err(|error| coordinator.has_failed(error))
    }

    /// Sends one request and returns the head of the answer. The body is still arriving.
    pub(super) async fn begin(
        &self,
        coordinator: &Coordinator,
        outgoing: &Outgoing,
        limit: Duration,
    ) -> Result<Response<Incoming>, ExchangeError> {
        let cluster = self.view.borrow().cluster.clone();
        let request = outgoing.request_to(coordinator, &self.scheme, cluster.as_deref())?;
        self.http.begin(request, limit).await.inspect_err(|error| coordinator.has_failed(error))
    }

    /// Sends one request whose body of so many bytes comes from `source`. The outer error is that
    /// of the source.
    pub(super) async fn upload<S: BodySource>(
        &self,
        coordinator: &Coordinator,
        outgoing: &Outgoing,
        bytes: u64,
        source: &mut S,
    ) -> Result<Result<Reply, ExchangeError>, S::Error> {
        let cluster = self.view.borrow().cluster.clone();
        match outgoing.request_to(coordinator, &self.scheme, cluster.as_deref()) {
            Ok(request) => self.http.upload(request, bytes, source).await,
            Err(error) => Ok(Err(error)),
        }
    }

    /// Reads the body of an answer that [`Self::begin`] has returned.
    pub(super) async fn read(
        &self,
        response: Response<Incoming>,
        limit: Duration,
    ) -> Result<Reply, ExchangeError> {
        self.http.read(response, limit).await
    }

    /// Like [`Self::exchange`], but for a read. It is abandoned when the coordinator stops
    /// answering `/health`.
    pub(super) async fn exchange_read(
        self: &Arc<Self>,
        coordinator: &Arc<Coordinator>,
        outgoing: &Outgoing,
        limit: Duration,
    ) -> Result<Reply, ExchangeError> {
        tokio::select! {
            result = self.exchange(coordinator, outgoing, limit) => result,
            () = self.silent(coordinator) =>
                Err(ExchangeError::unknown("it does not respond")),
        }
    }

    /// Records that this coordinator is not the leader any more or cannot be reached.
    pub(super) fn not_the_leader(&self, coordinator: &Arc<Coordinator>) {
        self.view.send_if_modified(|view| view.is_no_leader(coordinator));
    }

    /// Returns all coordinators of the cluster in the order in which to try them: healthy ones
    /// first, in rotation, then the others.
    pub(super) async fn in_turn(self: &Arc<Self>) -> Vec<Arc<Coordinator>> {
        if !self.view.borrow().is_settled() {
            self.ask_all(SEARCH_INTERVAL);
            let _ =
                tokio::time::timeout(PROBE_LIMIT, self.view.subscribe().wait_for(View::is_settled))
                    .await;
        }
        let mut turn: Vec<_> =
            self.view.borrow().ours().map(|response| response.of.clone()).collect();
        let first = self.next.fetch_add(1, Ordering::Relaxed) % turn.len().max(1);
        turn.rotate_left(first);
        let is_healthy =
            |coordinator: &Arc<Coordinator>| coordinator.is_healthy.load(Ordering::Relaxed);
        let (mut well, unwell): (Vec<_>, Vec<_>) = turn.into_iter().partition(is_healthy);
        if !unwell.is_empty() {
            self.ask_all(REPROBE_INTERVAL);
        }
        well.extend(unwell);
        well
    }
}

/// Logs the differences between two lists of coordinators. Returns whether there are any.
fn tell_of_changes(before: &[Arc<Coordinator>], after: &[Arc<Coordinator>]) -> bool {
    let is_in = |list: &[Arc<Coordinator>], one| list.iter().any(|other| Arc::ptr_eq(other, one));
    let learned: Vec<_> = after.iter().filter(|one| !is_in(before, one)).collect();
    let gone: Vec<_> = before.iter().filter(|one| !is_in(after, one)).collect();
    for learned in &learned {
        tracing::info!(coordinator = learned.address(), "discovered a coordinator");
    }
    for gone in &gone {
        tracing::info!(coordinator = gone.address(), "a coordinator is no longer a member");
    }
    !(learned.is_empty() && gone.is_empty())
}
