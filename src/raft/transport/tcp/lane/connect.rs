//! Opens a connection: name resolution, TCP, TLS and the handshake, with time limits.

use super::super::Shared;
use super::super::contacts::Contact;
use super::super::frames::{self, Failure, Stream, ToAcceptor, ToDialler};
use super::super::handshake::{
    self, Credentials, HandshakeError, Hello, PeerClaim, Purpose, Welcome,
};
use super::super::refusal::Refusal;
use crate::transport::{PeerReply, PeerRequest};
use crate::types::{NodeId, StoreId};
use futures_util::future::BoxFuture;
use rustls::pki_types::ServerName;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::TcpStream;
use tokio::time::{Instant, timeout_at};
use tokio_rustls::TlsConnector;
use zkpnet_base::net;
use zkpnet_base::tls::role_of;

/// For name resolution and TCP. TCP repeats a lost first packet after a second, and then after ever
/// longer pauses. A new attempt after two seconds finds a peer that has come back sooner.
const CONNECT_TIME_LIMIT: Duration = Duration::from_secs(2);
/// For TLS and the handshake, which take three to four round trips.
pub(in crate::transport::tcp) const HANDSHAKE_TIME_LIMIT: Duration = Duration::from_secs(5);

/// No connection could be opened. The request was not sent.
#[derive(Debug, thiserror::Error)]
pub(in crate::transport::tcp) enum DialError {
    #[error("{0}")]
    Unreachable(String),
    #[error("refused: {0}")]
    Refused(Refusal),
    #[error("refused: {0}")]
    RefusedByPeer(Refusal),
}

/// Connects to a member. `node` and `store` identify this node.
pub(super) async fn dial_member(
    shared: &Shared,
    to: NodeId,
    address: &str,
    node: NodeId,
    store: StoreId,
) -> Result<(Stream, Arc<Contact>), DialError> {
    let purpose = Purpose::Member { node, store, expects: to };
    let result = dial(shared, address, purpose, async |welcome: Welcome| {
        let claim = PeerClaim {
            identity: Some((welcome.node, welcome.store)),
            expected: Some((to, welcome.node)),
            recorded: shared.recorded_store(welcome.node),
            ..claim(&welcome)
        };
        shared.validate(Some(node), &claim)?;
        shared.recognise(welcome.node, welcome.store, welcome.shown).await
    });
    let peer = format!("node {to}");
    match result.await {
        Ok((stream, welcome)) => {
            let remembered = shared.remember(to, welcome.store, welcome.shown).await;
            remembered.map_err(DialError::Refused)?;
            shared.met(to, welcome.store);
            Ok((stream, shared.contacts.open(to, welcome.shown.start.process)))
        }
        Err(DialError::Unreachable(reason)) => Err(DialError::Unreachable(reason)),
        Err(DialError::Refused(refusal)) => {
            if shared.reports.is_new(&peer, &refusal.to_string()) {
                tracing::warn!(
                    peer = %to,
                    %address,
                    "the connection to a member is refused: {refusal}"
                );
            }
            Err(DialError::Refused(refusal))
        }
        // This node is not at fault. If the process there is just being added, this is over in a
        // moment.
        Err(DialError::RefusedByPeer(refusal @ Refusal::Waiting)) => {
            if shared.reports.is_new(&peer, &refusal.to_string()) {
                tracing::info!(peer = %to, %address, "{refusal}");
            }
            Err(DialError::Unreachable(refusal.to_string()))
        }
        Err(DialError::RefusedByPeer(refusal)) => {
            if shared.reports.is_new(&peer, &refusal.to_string()) {
                tracing::warn!(peer = %to, %address, "a member refuses this node: {refusal}");
            }
            shared.was_refused(to, refusal.clone());
            Err(DialError::Refused(refusal))
        }
    }
}

/// Connects to an address as a non-member, to ask to join or to learn which node answers there.
pub(in crate::transport::tcp) async fn dial_as_non_member(
    shared: &Shared,
    address: &str,
) -> Result<(Stream, Welcome), DialError> {
    let result = dial(shared, address, Purpose::NonMember, async |welcome: Welcome| {
        let claim = claim(&welcome);
        shared.validate(None, &claim)
    });
    result.await
}

/// The part of the claim that is checked for every process.
fn claim(welcome: &Welcome) -> PeerClaim<'_> {
    PeerClaim {
        identity: None,
        expected: None,
        name: &welcome.name,
        cluster: welcome.cluster,
        data_key_print: &welcome.data_key_print,
        recorded: None,
    }
}

async fn dial<J: Future<Output = Result<(), Refusal>>>(
    shared: &Shared,
    address: &str,
    purpose: Purpose,
    validate: impl FnOnce(Welcome) -> J,
) -> Result<(Stream, Welcome), DialError> {
    let connected = tokio::time::timeout(CONNECT_TIME_LIMIT, net::connect(address)).await;
    let tcp = match connected {
        Ok(Ok(tcp)) => tcp,
        Ok(Err(error)) => return Err(DialError::Unreachable(format!("{address}: {error}"))),
        Err(_) => {
            let reason = format!("{address} did not answer within {CONNECT_TIME_LIMIT:?}");
            return Err(DialError::Unreachable(reason));
        }
    };
    let hello = Hello {
        purpose,
        name: shared.options.name.clone(),
        cluster: shared.cluster(),
        data_key_print: shared.data_key_print(),
        shown: shared.shown(),
    };
    let shaken = tokio::time::timeout(HANDSHAKE_TIME_LIMIT, async {
        let (mut stream, credentials) =
            secure(shared, tcp, address).await.map_err(DialError::Unreachable)?;
        match handshake::dial(&mut stream, &credentials, &hello, validate).await {
            Ok(welcome) => Ok((stream, welcome)),
            Err(HandshakeError::Refused(refusal)) => Err(DialError::Refused(refusal)),
            Err(HandshakeError::RefusedByPeer(refusal)) => Err(DialError::RefusedByPeer(refusal)),
            Err(error) => Err(DialError::Unreachable(format!("{address}: {error}"))),
        }
    });
    let late = || {
        DialError::Unreachable(format!("{address}: no handshake within {HANDSHAKE_TIME_LIMIT:?}"))
    };
    shaken.await.unwrap_or_else(|_| Err(late()))
}

/// Sets up TLS, if it is configured. Also returns how the other side is authenticated.
async fn secure(
    shared: &Shared,
    tcp: TcpStream,
    address: &str,
) -> Result<(Stream, Credentials), String> {
    let Some(material) = shared.options.tls.clone() else {
        return Ok((Box::new(tcp), Credentials::from_token(shared.options.token.as_ref())));
    };
    let config = material.client_config();
    let host = host_of(address);
    let name = ServerName::try_from(host.to_owned())
        .map_err(|_| format!("{host:?} is neither a host name nor an IP address"))?;
    let stream = TlsConnector::from(config).connect(name, tcp).await.map_err(|error| {
        let text = format!("{address}: TLS: {error}");
        if shared.reports.is_new(address, &text) {
            tracing::warn!("no TLS with another member: {text}; see docs/tls.md");
        }
        text
    })?;
    shared.reports.forget(address);
    let role = role_of(stream.get_ref().1.peer_certificates().unwrap_or_default());
    Ok((Box::new(stream), Credentials::Certificate(role)))
}

/// The host in `host:port`, without the brackets of an IPv6 address.
pub(in crate::transport::tcp) fn host_of(address: &str) -> &str {
    net::without_brackets(address.rsplit_once(':').map_or(address, |(host, _)| host))
}

/// Why a request to an address got no reply.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum AddressError {
    /// No node answers there. The request was not sent.
    #[error("no member can be reached at {address}: {reason}")]
    Unreachable { address: String, reason: String },
    /// The two nodes do not belong together. The request was not sent.
    #[error("the node at {address} and this one do not belong together: {refusal}")]
    Refused { address: String, refusal: Refusal },
    /// The request was sent, but its outcome is unknown.
    #[error("the node at {address} did not reply: {reason}")]
    OutcomeUnknown { address: String, reason: String },
}

/// Connects, sends the request and closes the connection. A running member answers
/// [`PeerRequest::Join`], [`PeerRequest::Probe`], [`PeerRequest::Identify`] and
/// [`PeerRequest::Assign`]. A process that waits for its node id answers these too, except for the
/// probe.
pub(in crate::transport::tcp) fn call(
    shared: &Shared,
    address: String,
    request: PeerRequest,
    time_limit: Duration,
) -> BoxFuture<'_, Result<PeerReply, AddressError>> {
    Box::pin(async move {
        let deadline = Instant::now() + time_limit;
        let unreachable =
            |reason: String| AddressError::Unreachable { address: address.clone(), reason };
        let unknown =
            |reason: String| AddressError::OutcomeUnknown { address: address.clone(), reason };
        let bytes_max = shared.options.frame_bytes_max;
        let message = ToAcceptor::Request { id: 0, request: Box::new(request) };
        let message =
            frames::encode(&message, bytes_max).map_err(|error| unreachable(error.to_string()))?;
        let dialled = timeout_at(deadline, dial_as_non_member(shared, &address)).await;
        let mut stream = match dialled {
            Ok(Ok((stream, _))) => stream,
            Ok(Err(DialError::Refused(refusal) | DialError::RefusedByPeer(refusal))) => {
                return Err(AddressError::Refused { address, refusal });
            }
            Ok(Err(DialError::Unreachable(reason))) => return Err(unreachable(reason)),
            Err(_) => return Err(unreachable(format!("no connection within {time_limit:?}"))),
        };
        let asked = timeout_at(deadline, async {
            frames::write(&mut stream, &message).await?;
            frames::read::<ToDialler>(&mut stream, bytes_max).await
        });
        match asked.await {
            Ok(Ok(ToDialler::Reply { id: 0, reply })) => match *reply {
                Ok(reply) => Ok(reply),
                Err(Failure::Unreachable(reason)) => Err(unreachable(reason)),
                Err(Failure::Failed(reason)) => Err(unknown(reason)),
            },
            Ok(Ok(_)) => Err(unknown("it answered another question".to_owned())),
            Ok(Err(error)) => Err(unknown(error.to_string())),
            Err(_) => Err(unknown(format!("no answer within {time_limit:?}"))),
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_host_is_what_precedes_the_port() {
        for (address, host) in [
            ("coordinator-1:7000", "coordinator-1"),
            ("10.0.0.1:7000", "10.0.0.1"),
            ("[::1]:7000", "::1"),
            ("bare", "bare"),
        ] {
            assert_eq!(host_of(address), host);
        }
    }
}
