//! The listener of the worker port: it accepts connections, speaks TLS where it is configured, and
//! authenticates callers.
//!
//! TLS configurations are read again for every connection. Certificates of workers, coordinators
//! and operators are accepted.
//!
//! A connection is unauthenticated until it has shown an accepted certificate or made an authorized
//! call. Until then it has one of a few places, and only a few seconds. Unauthenticated connections
//! therefore cannot take the places of workers.

use crate::CONNECT_LIMIT;
use parking_lot::Mutex;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};
use tokio::time::Sleep;
use tonic::metadata::MetadataMap;
use tonic::transport::server::Connected;
use tonic::{Extensions, Status};
use zkpnet_base::preauth::{Evicted, Slot, UnauthenticatedSlots, next_connection};
use zkpnet_base::tls::{CertRole, ClusterToken, TlsMaterial, role_of};

/// The most open connections.
const CONNECTIONS_MAX: usize = 4096;
/// The most connections that are not authenticated yet.
const PREAUTH_MAX: usize = 512;
/// How long a connection may stay unauthenticated. A worker makes its first call at once.
const PREAUTH_TIMEOUT: Duration = Duration::from_secs(10);

/// What is known about the other end of a connection.
#[derive(Clone, Debug)]
pub(super) struct Peer {
    /// Whether it has shown an accepted certificate.
    is_certified: bool,
    /// Its place among the unauthenticated connections, until one of its calls is authorized.
    slot: Arc<Mutex<Option<Slot>>>,
}

impl Peer {
    fn mark_authenticated(&self) {
        drop(self.slot.lock().take());
    }
}

/// Authenticates callers.
#[derive(Clone)]
pub(super) struct Authenticator {
    pub(super) token: Option<ClusterToken>,
    pub(super) tls: Option<TlsMaterial>,
}

impl Authenticator {
    /// Accepts a request that carries the token, or that comes from a connection with an accepted
    /// certificate. If neither token nor TLS is configured, every request is accepted.
    pub(super) fn admit(
        &self,
        metadata: &MetadataMap,
        extensions: &Extensions,
    ) -> Result<(), Status> {
        self.judge(metadata, extensions)?;
        if let Some(peer) = extensions.get::<Peer>() {
            peer.mark_authenticated();
        }
        Ok(())
    }

    fn judge(&self, metadata: &MetadataMap, extensions: &Extensions) -> Result<(), Status> {
        if self.token.is_none() && self.tls.is_none() {
            return Ok(());
        }
        if extensions.get::<Peer>().is_some_and(|peer| peer.is_certified) {
            return Ok(());
        }
        let bearer = metadata.get("authorization").and_then(|value| value.to_str().ok());
        let bearer = bearer.and_then(|value| value.strip_prefix("Bearer "));
        match (bearer, &self.token) {
            (Some(bearer), Some(token)) if token.matches(bearer) => Ok(()),
            (Some(_), Some(_)) => Err(Status::unauthenticated(
                "this is not the cluster's token: cluster.token_file must hold the same on worker \
                 and coordinator",
            )),
            _ => Err(Status::unauthenticated(
                "this port wants the cluster's token (set cluster.token_file) or the certificate \
                 of a worker (set worker.tls_enabled, worker.cert_file, worker.key_file, \
                 worker.ca_file)",
            )),
        }
    }
}

trait Io: AsyncRead + AsyncWrite + Send + Unpin {}
impl<T: AsyncRead + AsyncWrite + Send + Unpin> Io for T {}

/// A connection that is ready for calls. It may still be unauthenticated.
pub(super) struct Accepted {
    io: Box<dyn Io>,
    peer: Peer,
    preauth_limits: Option<PreauthLimits>,
    _slot: OwnedSemaphorePermit,
}

/// Ends a connection that stays unauthenticated.
struct PreauthLimits {
    evicted: Evicted,
    /// Whether another connection has taken its slot.
    is_evicted: bool,
    time_limit: Pin<Box<Sleep>>,
}

impl PreauthLimits {
    /// Completes when the connection is authenticated, or with an error when it must be closed.
    fn poll(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let evicted =
            || Poll::Ready(Err(io::Error::other("the place was given to another connection")));
        if self.is_evicted {
            return evicted();
        }
        match Pin::new(&mut self.evicted).poll(cx) {
            Poll::Ready(Ok(())) => {
                self.is_evicted = true;
                evicted()
            }
            Poll::Ready(Err(_)) => Poll::Ready(Ok(())),
            Poll::Pending => {
                let too_late =
                    || io::Error::new(io::ErrorKind::TimedOut, "no authorized call in time");
                self.time_limit.as_mut().poll(cx).map(|()| Err(too_late()))
            }
        }
    }
}

impl Accepted {
    /// Fails when the time of an unauthenticated connection is over. This must be checked before
    /// writes, too, because HTTP/2 reads nothing more from a client that does not accept its
    /// answers.
    fn check(&mut self, cx: &mut Context<'_>) -> io::Result<()> {
        if let Some(preauth_limits) = &mut self.preauth_limits
            && let Poll::Ready(ended) = preauth_limits.poll(cx)
        {
            ended?;
            self.preauth_limits = None;
        }
        Ok(())
    }
}

impl Connected for Accepted {
    type ConnectInfo = Peer;

    fn connect_info(&self) -> Peer {
        self.peer.clone()
    }
}

impl AsyncRead for Accepted {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        self.check(cx)?;
        Pin::new(&mut self.io).poll_read(cx, buf)
    }
}

impl AsyncWrite for Accepted {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.check(cx)?;
        Pin::new(&mut self.io).poll_write(cx, buf)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.check(cx)?;
        Pin::new(&mut self.io).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.check(cx)?;
        Pin::new(&mut self.io).poll_shutdown(cx)
    }
}

/// Accepts connections until the receiver of `out` is gone.
pub(super) async fn accept(
    listener: TcpListener,
    tls: Option<TlsMaterial>,
    out: mpsc::Sender<Accepted>,
) {
    let slots = Arc::new(Semaphore::new(CONNECTIONS_MAX));
    let preauth = UnauthenticatedSlots::new(PREAUTH_MAX);
    loop {
        let (stream, from) = tokio::select! {
            accepted = next_connection(&listener, |error| {
                tracing::warn!(%error, "cannot accept a worker's connection");
            }) => accepted,
            () = out.closed() => return,
        };
        let (slot, evicted) = preauth.admit(from.ip());
        let tls = tls.clone();
        let out = out.clone();
        let slots = Arc::clone(&slots);
        tokio::spawn(async move {
            match let_in(stream, tls, slots, slot, evicted).await {
                Ok(accepted) => drop(out.send(accepted).await),
                // A flood of unauthenticated connections must not flood the log as well.
                Err(error) if error.kind() == io::ErrorKind::ConnectionAborted => {
                    tracing::debug!(%from, "a connection to the worker port was displaced");
                }
                Err(error) => {
                    tracing::info!(%from, %error, "a connection to the worker port failed")
                }
            }
        });
    }
}

/// Does the TLS handshake where TLS is configured, and applies the limits for connections.
async fn let_in(
    stream: TcpStream,
    tls: Option<TlsMaterial>,
    slots: Arc<Semaphore>,
    slot: Slot,
    mut evicted: Evicted,
) -> io::Result<Accepted> {
    let time_limit = Box::pin(tokio::time::sleep(PREAUTH_TIMEOUT));
    let (io, is_certified) = tokio::select! {
        greeted = tokio::time::timeout(CONNECT_LIMIT * 5, greet(stream, tls)) => greeted??,
        _ = &mut evicted => return Err(io::ErrorKind::ConnectionAborted.into()),
    };
    let slot_of_all =
        slots.try_acquire_owned().map_err(|_| io::Error::other("too many connections"))?;
    let peer = Peer { is_certified, slot: Arc::new(Mutex::new(Some(slot))) };
    if is_certified {
        peer.mark_authenticated();
    }
    let preauth_limits = Some(PreauthLimits { evicted, is_evicted: false, time_limit });
    Ok(Accepted { io, peer, preauth_limits, _slot: slot_of_all })
}

/// Returns the connection, and whether it has shown an accepted certificate.
async fn greet(stream: TcpStream, tls: Option<TlsMaterial>) -> io::Result<(Box<dyn Io>, bool)> {
    stream.set_nodelay(true)?;
    let Some(tls) = tls else {
        // A client that connects and sends nothing must not keep its slot forever.
        stream.peek(&mut [0]).await?;
        return Ok((Box::new(stream), false));
    };
    let stream = tokio_rustls::TlsAcceptor::from(tls.server_config()).accept(stream).await?;
    let certificates = stream.get_ref().1.peer_certificates().unwrap_or_default();
    let admitted = [CertRole::Worker, CertRole::Coordinator, CertRole::Admin];
    let is_certified = admitted.contains(&role_of(certificates).map_err(io::Error::other)?);
    Ok((Box::new(stream), is_certified))
}
