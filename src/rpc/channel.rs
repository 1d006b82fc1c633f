//! A gRPC channel over our own TCP and TLS connections.

use super::CONNECT_LIMIT;
use hyper_util::rt::TokioIo;
use rustls::pki_types::ServerName;
use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::task::{Context, Poll};
use tokio::io::{AsyncRead, AsyncWrite};
use tonic::codegen::Service;
use tonic::codegen::http::Uri;
use tonic::transport::{Channel, Endpoint};
use zkpnet_base::net;
use zkpnet_base::tls::TlsMaterial;

trait Io: AsyncRead + AsyncWrite + Send + Unpin {}
impl<T: AsyncRead + AsyncWrite + Send + Unpin> Io for T {}

/// A channel to `address` (`host:port`). It connects at the first call. `socket` selects one of
/// the host's IP addresses.
pub(super) fn channel(
    address: &str,
    socket: Option<SocketAddr>,
    tls: Option<TlsMaterial>,
) -> Result<Channel, tonic::transport::Error> {
    // The connector handles TLS, so that certificates are read again for each connection. For tonic
    // the connection is a plain one.
    let endpoint = Endpoint::from_shared(format!("http://{address}"))?
        .http2_keep_alive_interval(super::PING_EVERY)
        .keep_alive_timeout(super::PING_LIMIT)
        .keep_alive_while_idle(true);
    Ok(endpoint.connect_with_connector_lazy(Dialler { socket, tls }))
}

struct Dialler {
    socket: Option<SocketAddr>,
    tls: Option<TlsMaterial>,
}

type Dialled = Pin<Box<dyn Future<Output = io::Result<TokioIo<Box<dyn Io>>>> + Send>>;

impl Service<Uri> for Dialler {
    type Response = TokioIo<Box<dyn Io>>;
    type Error = io::Error;
    type Future = Dialled;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, uri: Uri) -> Dialled {
        let socket = self.socket;
        let tls = self.tls.clone();
        Box::pin(async move {
            match tokio::time::timeout(CONNECT_LIMIT, dial(&uri, socket, tls)).await {
                Ok(dialled) => dialled.map(TokioIo::new),
                Err(_) => Err(io::Error::new(io::ErrorKind::TimedOut, "no connection in time")),
            }
        })
    }
}

async fn dial(
    uri: &Uri,
    socket: Option<SocketAddr>,
    tls: Option<TlsMaterial>,
) -> io::Result<Box<dyn Io>> {
    let invalid = || io::Error::new(io::ErrorKind::InvalidInput, "the address is not host:port");
    let authority = uri.authority().ok_or_else(invalid)?;
    let stream = match socket {
        Some(socket) => net::connect_to_any(&[socket]).await?,
        None => net::connect(authority.as_str()).await?,
    };
    let Some(tls) = tls else { return Ok(Box::new(stream)) };
    let host = net::without_brackets(authority.host());
    let name = ServerName::try_from(host.to_owned()).map_err(io::Error::other)?;
    Ok(Box::new(tokio_rustls::TlsConnector::from(tls.client_config()).connect(name, stream).await?))
}
