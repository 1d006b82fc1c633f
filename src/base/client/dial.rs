//! Opens the HTTP client's connections: directly, through a proxy, or only to allowed addresses.
//!
//! This connector is why the client is hyper-util's and not reqwest. reqwest takes no connector of
//! ours, so it can neither limit the bytes that a webhook's receiver sends, nor try a name's next
//! address while the first one is silent.

use super::HEAD_BYTES_MAX;
use crate::net::{self, OWN_NAMES, TENANTS_NAMES, connect_to_any, without_brackets};
use futures_util::future::BoxFuture;
use hyper::Uri;
use hyper_util::client::legacy::connect::proxy::Tunnel;
use hyper_util::client::legacy::connect::{Connected, Connection};
use hyper_util::client::proxy::matcher::Matcher;
use hyper_util::rt::TokioIo;
use std::error::Error;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::{Context, Poll, ready};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tower_service::Service;

/// How long a restricted client tries to connect. A host that is down must not hold a sender for
/// the whole time of a request.
const RESTRICTED_CONNECT_LIMIT: Duration = Duration::from_secs(4);
/// How many addresses of a host it tries. Each gets a packet.
const ADDRESSES_MAX: usize = 5;
/// The most bytes that a restricted client reads for a TLS handshake or a response. A server could
/// otherwise send interim answers (status 100) without end, and keep a core busy.
const RESTRICTED_BYTES_MAX: usize = 2 * HEAD_BYTES_MAX;

/// Connects directly, or through a proxy.
#[derive(Clone)]
pub(super) struct Dialler {
    direct: Direct,
    proxies: Option<Arc<Matcher>>,
}

impl Dialler {
    pub(super) fn new(connect_timeout: Duration, proxies: Option<Arc<Matcher>>) -> Self {
        Self { direct: Direct { connect_timeout }, proxies }
    }
}

/// Connects to the host of a URL.
#[derive(Clone)]
struct Direct {
    /// It begins after the lookup, which has a limit of its own.
    connect_timeout: Duration,
}

impl Service<Uri> for Direct {
    type Response = TokioIo<TcpStream>;
    type Error = io::Error;
    type Future = BoxFuture<'static, io::Result<Self::Response>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, uri: Uri) -> Self::Future {
        let limit = self.connect_timeout;
        Box::pin(async move {
            let addresses = OWN_NAMES.resolve(host_of(&uri), port_of(&uri)).await?;
            net::within(limit, connect_to_any(&addresses)).await.map(TokioIo::new)
        })
    }
}

type BoxError = Box<dyn Error + Send + Sync>;

/// How many bytes may still be read from a connection. Clones share the number.
#[derive(Clone, Default)]
pub(super) struct ReadBudget(Arc<AtomicUsize>);

impl ReadBudget {
    pub(super) fn renew(&self) {
        self.0.store(RESTRICTED_BYTES_MAX, Ordering::Relaxed);
    }

    fn spend(&self, bytes: usize) -> io::Result<()> {
        let rest = |left: usize| left.checked_sub(bytes);
        let spent = self.0.try_update(Ordering::Relaxed, Ordering::Relaxed, rest);
        spent.map(drop).map_err(|_| io::Error::other("the answer is too long"))
    }
}

/// A connection from which only so many bytes can be read.
pub(super) struct Dialled {
    tcp: TcpStream,
    budget: ReadBudget,
}

impl Connection for Dialled {
    fn connected(&self) -> Connected {
        self.tcp.connected()
    }
}

impl AsyncRead for Dialled {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let before = buf.filled().len();
        ready!(Pin::new(&mut self.tcp).poll_read(cx, buf))?;
        Poll::Ready(self.budget.spend(buf.filled().len() - before))
    }
}

impl AsyncWrite for Dialled {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.tcp).poll_write(cx, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        chunks: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.tcp).poll_write_vectored(cx, chunks)
    }

    fn is_write_vectored(&self) -> bool {
        self.tcp.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.tcp).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.tcp).poll_shutdown(cx)
    }
}

impl Service<Uri> for Dialler {
    type Response = TokioIo<TcpStream>;
    type Error = BoxError;
    type Future = BoxFuture<'static, Result<Self::Response, BoxError>>;

    fn poll_ready(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), BoxError>> {
        self.direct.poll_ready(cx).map_err(Into::into)
    }

    fn call(&mut self, uri: Uri) -> Self::Future {
        let proxies = self.proxies.as_ref().filter(|_| !net::is_loopback(host_of(&uri)));
        let Some(proxy) = proxies.and_then(|proxies| proxies.intercept(&uri)) else {
            let connecting = self.direct.call(uri);
            return Box::pin(async { Ok(connecting.await?) });
        };
        let mut tunnel = Tunnel::new(proxy.uri().clone(), self.direct.clone());
        if let Some(credentials) = proxy.basic_auth() {
            tunnel = tunnel.with_auth(credentials.clone());
        }
        let connecting = tunnel.call(with_port(&uri));
        Box::pin(async { Ok(connecting.await?) })
    }
}

/// Connects only to the addresses that `is_allowed` accepts.
pub(super) struct AllowedDialler {
    pub(super) is_allowed: fn(IpAddr) -> bool,
    pub(super) budget: ReadBudget,
}

impl Service<Uri> for AllowedDialler {
    type Response = TokioIo<Dialled>;
    type Error = BoxError;
    type Future = BoxFuture<'static, Result<Self::Response, BoxError>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), BoxError>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, uri: Uri) -> Self::Future {
        Box::pin(connect_to_allowed(uri, self.is_allowed, self.budget.clone()))
    }
}

/// Resolves the host once, checks its addresses, and connects to one that was accepted. With a
/// second resolution, a name server could return another address after the check.
async fn connect_to_allowed(
    uri: Uri,
    is_allowed: fn(IpAddr) -> bool,
    budget: ReadBudget,
) -> Result<TokioIo<Dialled>, BoxError> {
    let found = TENANTS_NAMES.resolve(host_of(&uri), port_of(&uri)).await.into_iter().flatten();
    let allowed = found.filter(|address| is_allowed(address.ip()));
    let allowed: Vec<SocketAddr> = allowed.take(ADDRESSES_MAX).collect();
    if allowed.is_empty() {
        // The same text for an unknown host. Otherwise it would say which names exist inside.
        return Err("the host has no address to which this service may connect".into());
    }
    let tcp = net::within(RESTRICTED_CONNECT_LIMIT, connect_to_any(&allowed)).await?;
    Ok(TokioIo::new(Dialled { tcp, budget }))
}

fn host_of(uri: &Uri) -> &str {
    without_brackets(uri.host().unwrap_or_default())
}

fn port_of(uri: &Uri) -> u16 {
    uri.port_u16().unwrap_or(if uri.scheme_str() == Some("https") { 443 } else { 80 })
}

/// The same address with its port. Without one, [`Tunnel`] takes 443 for http, too.
fn with_port(uri: &Uri) -> Uri {
    let scheme = uri.scheme_str().unwrap_or("http");
    let named = format!("{scheme}://{}:{}/", uri.host().unwrap_or_default(), port_of(uri));
    named.parse().unwrap_or_else(|_| uri.clone())
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::io::{AsyncBufReadExt as _, BufReader};
    use tokio::net::TcpListener;

    #[tokio::test]
    async fn a_proxy_is_asked_for_a_tunnel_except_to_this_machine() {
        let proxy = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = proxy.local_addr().unwrap();
        let matcher = Matcher::builder().all(format!("http://{address}")).build_lossy();
        let mut dialler = Dialler::new(Duration::from_secs(60), Some(Arc::new(matcher)));
        for (uri, port) in [("https://zkp.example", 443), ("http://zkp.example", 80)] {
            let connecting = tokio::spawn(dialler.call(Uri::from_static(uri)));
            let mut line = String::new();
            let stream = proxy.accept().await.unwrap().0;
            BufReader::new(stream).read_line(&mut line).await.unwrap();
            assert_eq!(line, format!("CONNECT zkp.example:{port} HTTP/1.1\r\n"));
            assert!(connecting.await.unwrap().is_err(), "the proxy closed the connection");
        }

        let local = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let uri = format!("http://{}", local.local_addr().unwrap()).parse().unwrap();
        let connected = dialler.call(uri).await.unwrap().into_inner();
        assert_eq!(connected.peer_addr().unwrap(), local.local_addr().unwrap());
    }
}
