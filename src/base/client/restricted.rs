//! The client for URLs that strangers have chosen. It connects only to allowed addresses, uses no
//! proxy, and reads little more than the head of a response.
//!
//! It has its own pool, because hyper-util's limits neither the connections to all servers together
//! nor the bytes of each response on a connection.

use super::dial::{AllowedDialler, ReadBudget};
use super::{
    Cause, ExchangeError, HEAD_BYTES_MAX, HEADERS_MAX, IDLE_TIMEOUT, causes, tls_config, within,
};
use crate::tls::{Authorities, ServerCheck};
use bytes::Bytes;
use http_body_util::{BodyExt as _, Full};
use hyper::body::Incoming;
use hyper::client::conn::http1::{Builder, SendRequest};
use hyper::header::{HOST, HeaderValue};
use hyper::http::response::Parts;
use hyper::{Request, Response, Uri};
use hyper_rustls::HttpsConnector;
use parking_lot::Mutex;
use rustls::ClientConfig;
use std::collections::VecDeque;
use std::error::Error;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::task::AbortHandle;
use tower_service::Service as _;

/// An older connection is not used again. So a name that moves, or a new CA, is followed.
const AGE_MAX: Duration = Duration::from_secs(60);
/// How long a response's body may take. It is read only to free the connection.
const BODY_LIMIT: Duration = Duration::from_millis(500);

pub struct RestrictedClient {
    /// Is tried first. hyper-rustls does not reveal its list of CAs, so the two cannot be joined.
    own_trust: Option<Arc<ClientConfig>>,
    public_trust: Arc<ClientConfig>,
    is_allowed: fn(IpAddr) -> bool,
    connections_max: usize,
    /// The one that was used last is at the back.
    idle: Mutex<VecDeque<Connection>>,
    /// Each connection holds a clone, so this counts them.
    open: Arc<()>,
}

/// Which requests may share a connection.
#[derive(Clone, PartialEq, Eq)]
struct Route {
    owner: u64,
    /// The scheme, host and port.
    origin: Uri,
}

/// Dropping it closes the socket.
struct Connection {
    route: Route,
    sender: SendRequest<Full<Bytes>>,
    budget: ReadBudget,
    driver: AbortHandle,
    opened_at: Instant,
    used_at: Instant,
    _counted: Arc<()>,
}

impl Connection {
    fn is_usable(&self, now: Instant) -> bool {
        !self.sender.is_closed()
            && now.duration_since(self.used_at) < IDLE_TIMEOUT
            && now.duration_since(self.opened_at) < AGE_MAX
    }
}

impl Drop for Connection {
    fn drop(&mut self) {
        self.driver.abort();
    }
}

/// A response whose body is still on its connection.
struct Begun {
    response: Response<Incoming>,
    connection: Connection,
}

impl RestrictedClient {
    /// It trusts `authorities` in addition to those of browsers. Idle connections make room at
    /// `connections_max`, and the caller must send no more requests than that at once.
    ///
    /// # Errors
    /// If TLS cannot be set up.
    pub fn new(
        authorities: Option<Authorities>,
        is_allowed: fn(IpAddr) -> bool,
        connections_max: usize,
    ) -> Result<Self, rustls::Error> {
        let own = authorities.map(|own| tls_config(Some(Arc::new(ServerCheck::full(own)))));
        Ok(Self {
            own_trust: own.transpose()?.map(Arc::new),
            public_trust: Arc::new(tls_config(None)?),
            is_allowed,
            connections_max,
            idle: Mutex::default(),
            open: Arc::default(),
        })
    }

    /// Sends a request, and returns the head of its response. Only requests of the same `owner`
    /// share connections.
    ///
    /// A server can close an idle connection just as a request is sent on it. The request then goes
    /// out again on a new one, with a new `limit`. So it must be harmless to repeat.
    pub async fn send(
        &self,
        owner: u64,
        mut request: Request<Bytes>,
        limit: Duration,
    ) -> Result<Parts, ExchangeError> {
        let route = Route { owner, origin: take_origin(&mut request)? };
        if let Some(connection) = self.take_idle(&route) {
            match within(limit, begin(connection, request.clone())).await {
                Ok(begun) => return Ok(self.finish(begun).await),
                Err(late @ ExchangeError::Late(_)) => return Err(late),
                Err(_) => {}
            }
        }
        let begun = within(limit, async { begin(self.connect(route).await?, request).await });
        Ok(self.finish(begun.await?).await)
    }

    /// Closes the idle connections that will not be used again. Call it about once a second.
    pub fn close_expired(&self) {
        let now = Instant::now();
        self.idle.lock().retain(|connection| connection.is_usable(now));
    }

    /// The latest one is taken, so that those that are not needed expire.
    fn take_idle(&self, route: &Route) -> Option<Connection> {
        let mut idle = self.idle.lock();
        let now = Instant::now();
        let position =
            idle.iter().rposition(|known| known.route == *route && known.is_usable(now))?;
        idle.remove(position)
    }

    async fn finish(&self, Begun { response, mut connection }: Begun) -> Parts {
        let (head, mut body) = response.into_parts();
        let read_rest = async {
            while body.frame().await.transpose()?.is_some() {}
            connection.sender.ready().await
        };
        if let Ok(Ok(())) = tokio::time::timeout(BODY_LIMIT, read_rest).await {
            connection.used_at = Instant::now();
            self.idle.lock().push_back(connection);
        }
        head
    }

    async fn connect(&self, route: Route) -> Result<Connection, ExchangeError> {
        let counted = Arc::clone(&self.open);
        // The client holds one clone itself.
        if Arc::strong_count(&self.open) - 1 > self.connections_max {
            self.idle.lock().pop_front();
        }
        let budget = ReadBudget::default();
        let dial = async |trust: &Arc<ClientConfig>| {
            budget.renew();
            let dialler = AllowedDialler { is_allowed: self.is_allowed, budget: budget.clone() };
            let mut connector = HttpsConnector::from((dialler, Arc::clone(trust)));
            connector.call(route.origin.clone()).await.map_err(|error| not_sent(&*error))
        };
        let stream = match dial(self.own_trust.as_ref().unwrap_or(&self.public_trust)).await {
            Err(ExchangeError::NotSent(_, Cause::UnknownIssuer)) if self.own_trust.is_some() => {
                dial(&self.public_trust).await?
            }
            dialled => dialled?,
        };
        let mut http = Builder::new();
        http.max_buf_size(HEAD_BYTES_MAX).max_headers(HEADERS_MAX);
        let (sender, driver) = http.handshake(stream).await.map_err(|error| not_sent(&error))?;
        let driver = tokio::spawn(driver).abort_handle();
        let now = Instant::now();
        Ok(Connection {
            route,
            sender,
            budget,
            driver,
            opened_at: now,
            used_at: now,
            _counted: counted,
        })
    }
}

async fn begin(
    mut connection: Connection,
    request: Request<Bytes>,
) -> Result<Begun, ExchangeError> {
    connection.budget.renew();
    match connection.sender.send_request(request.map(Full::new)).await {
        Ok(response) => Ok(Begun { response, connection }),
        Err(error) => Err(ExchangeError::Unknown(causes(&error), Cause::from_error(&error))),
    }
}

fn not_sent(error: &(dyn Error + 'static)) -> ExchangeError {
    ExchangeError::NotSent(causes(error), Cause::from_error(error))
}

/// Leaves only the path and the query in the request's line, and names the host in a header.
fn take_origin(request: &mut Request<Bytes>) -> Result<Uri, ExchangeError> {
    let uri = request.uri();
    let scheme = uri.scheme_str().unwrap_or_default();
    let usual_port = if scheme == "https" { 443 } else { 80 };
    let port = uri.port_u16().filter(|port| *port != usual_port).map(|port| format!(":{port}"));
    let host = format!("{}{}", uri.host().unwrap_or_default(), port.unwrap_or_default());
    let query = uri.query().map(|query| format!("?{query}")).unwrap_or_default();
    let parse = |text: String| Uri::try_from(text).map_err(|error| not_sent(&error));
    let origin = parse(format!("{scheme}://{host}"))?;
    *request.uri_mut() = parse(format!("{}{query}", uri.path()))?;
    let host = HeaderValue::try_from(host).map_err(|error| not_sent(&error))?;
    request.headers_mut().insert(HOST, host);
    Ok(origin)
}

#[cfg(test)]
mod tests;
