//! The listening side: connections from other members, their handshakes and their requests.
//!
//! There is room for a few unauthenticated connections. Each may take a few seconds and a few
//! kilobytes. An authenticated connection may have some requests in progress. While it has that
//! many, this node reads at most one buffer more from it. An error on a connection ends that
//! connection and nothing else.

mod unjoined;

pub(super) use unjoined::wait;

use super::Shared;
use super::contacts::Contact;
use super::frames::{self, Failure, Stream, ToAcceptor, ToDialler, WireError};
use super::handshake::{self, Credentials, HandshakeError, Hello, PeerClaim, Purpose, Welcome};
use super::lane::{AbortOnDrop, HANDSHAKE_TIME_LIMIT};
use super::refusal::Refusal;
use crate::transport::{PeerReply, PeerRequest};
use crate::types::{ClusterId, NodeId};
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{BufReader, ReadHalf, WriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Semaphore, mpsc};
use tokio::task::JoinSet;
use tokio::time::timeout;
use tokio_rustls::TlsAcceptor;
use zkpnet_base::preauth::{Evicted, Slot, next_connection};
use zkpnet_base::tls::role_of;

/// Maximum number of requests in progress on one connection.
const IN_FLIGHT_MAX: usize = 64;
/// A connection is closed when nothing arrives for this long. The dialler closes an idle one
/// earlier.
const IDLE_MAX: Duration = Duration::from_secs(90);
/// The connection is closed when a reply cannot be written within this time.
const WRITE_TIME_LIMIT: Duration = Duration::from_secs(30);

/// Accepts connections until it is dropped, and then drops them.
pub(super) async fn listen(shared: Arc<Shared>, listener: TcpListener) {
    let mut connections = JoinSet::new();
    loop {
        tokio::select! {
            Some(_) = connections.join_next() => {}
            (tcp, from) = next_connection(&listener, |error| cannot_accept(&shared, error)) => {
                let (slot, evicted) = shared.preauth.admit(from.ip());
                connections.spawn(serve(shared.clone(), tcp, from, slot, evicted));
            }
        }
    }
}

fn cannot_accept(shared: &Shared, error: &io::Error) {
    if shared.reports.is_new("accept", &error.to_string()) {
        tracing::warn!(%error, "no connection of another member can be accepted");
    }
}

/// An authenticated connection.
struct AuthenticatedPeer {
    stream: Stream,
    who: PeerInfo,
    /// Only for a member.
    contact: Option<Arc<Contact>>,
}

/// What is known about the other side.
#[derive(Clone, Copy, Debug)]
struct PeerInfo {
    /// `None` for a joining node.
    member: Option<NodeId>,
    /// The cluster that it belonged to at the handshake.
    cluster: Option<ClusterId>,
}

async fn serve(
    shared: Arc<Shared>,
    tcp: TcpStream,
    from: SocketAddr,
    slot: Slot,
    evicted: Evicted,
) {
    let visitor = tokio::select! {
        visitor = timeout(HANDSHAKE_TIME_LIMIT, let_in(&shared, tcp, from)) => visitor,
        Ok(()) = evicted => {
            if shared.reports.is_new("places", "") {
                tracing::warn!(
                    %from,
                    "too many connections wait for their handshake; the oldest ones are closed"
                );
            }
            return;
        }
    };
    drop(slot);
    let Ok(Some(AuthenticatedPeer { stream, who, contact })) = visitor else { return };
    let Ok(_connection) = shared.connections.clone().try_acquire_owned() else {
        if shared.reports.is_new("connections", "") {
            tracing::warn!(%from, "too many connections of other members; more are closed");
        }
        return;
    };
    shared.reports.forget("connections");
    if shared.preauth.taken() == 0 {
        shared.reports.forget("places");
    }
    let (reader, writer) = tokio::io::split(stream);
    let reader = BufReader::with_capacity(frames::READ_BYTES, reader);
    let (replies, outbox) = mpsc::channel(IN_FLIGHT_MAX);
    let mut writing = AbortOnDrop(tokio::spawn(write_replies(writer, outbox)));
    let reason = tokio::select! {
        error = answer(&shared, reader, who, contact.as_deref(), replies) => error.to_string(),
        () = replaced(contact.as_deref()) => "another process now runs as this member".to_owned(),
        _ = &mut writing.0 => "replies are not read".to_owned(),
    };
    tracing::debug!(?who, %from, %reason, "a connection of a member ended");
}

async fn replaced(contact: Option<&Contact>) {
    match contact {
        Some(contact) => contact.over().await,
        None => std::future::pending().await,
    }
}

/// TLS and the handshake.
async fn let_in(shared: &Shared, tcp: TcpStream, from: SocketAddr) -> Option<AuthenticatedPeer> {
    let _ = tcp.set_nodelay(true);
    let host = from.ip().to_string();
    let warn = |cause: &str| {
        if shared.reports.is_new(&host, cause) {
            tracing::warn!(%from, "a connection to the Raft port is refused: {cause}");
        }
    };
    let (mut stream, credentials) = match secure(shared, tcp).await {
        Ok(secured) => secured,
        Err(cause) => {
            warn(&cause);
            return None;
        }
    };
    let (node, store) = shared.this_node()?;
    let welcome = Welcome {
        node,
        store,
        name: shared.options.name.clone(),
        cluster: shared.cluster(),
        data_key_print: shared.data_key_print(),
        shown: shared.shown(),
    };
    let validate = async |hello: Hello| {
        validate(shared, node, &hello)?;
        match hello.purpose {
            Purpose::Member { node, store, .. } => shared.recognise(node, store, hello.shown).await,
            Purpose::NonMember => Ok(()),
        }
    };
    match handshake::accept(&mut stream, &credentials, welcome, validate).await {
        Ok(hello) => {
            shared.reports.forget(&host);
            let member = match hello.purpose {
                Purpose::Member { node, store, .. } => {
                    if let Err(refusal) = shared.remember(node, store, hello.shown).await {
                        report(shared, Some(&hello), &HandshakeError::Refused(refusal), &warn);
                        return None;
                    }
                    shared.met(node, store);
                    Some(node)
                }
                Purpose::NonMember => None,
            };
            let contact = member.map(|node| shared.contacts.open(node, hello.shown.start.process));
            Some(AuthenticatedPeer {
                stream,
                who: PeerInfo { member, cluster: hello.cluster },
                contact,
            })
        }
        Err((hello, error)) => {
            report(shared, hello.as_ref(), &error, &warn);
            None
        }
    }
}

fn validate(shared: &Shared, node: NodeId, hello: &Hello) -> Result<(), Refusal> {
    let (identity, expected) = match hello.purpose {
        Purpose::Member { node: dialler, store, expects } => {
            (Some((dialler, store)), Some((expects, node)))
        }
        Purpose::NonMember => (None, None),
    };
    let recorded = identity.and_then(|(dialler, _)| shared.recorded_store(dialler));
    let claim = PeerClaim {
        identity,
        expected,
        name: &hello.name,
        cluster: hello.cluster,
        data_key_print: &hello.data_key_print,
        recorded,
    };
    shared.validate(Some(node), &claim)
}

/// Logs a failed handshake: of a member under its node id, otherwise under its address.
fn report(shared: &Shared, hello: Option<&Hello>, error: &HandshakeError, warn: &dyn Fn(&str)) {
    let member = hello.and_then(|hello| match hello.purpose {
        Purpose::Member { node, .. } => Some(node),
        Purpose::NonMember => None,
    });
    match (error, member) {
        // A load balancer probed the port, or a peer was stopped. No action is needed.
        (HandshakeError::Wire(WireError::Closed | WireError::Io(_)), _) => {}
        (HandshakeError::RefusedByPeer(refusal), Some(by)) => {
            if shared.reports.is_new(&format!("node {by}"), &refusal.to_string()) {
                tracing::warn!(peer = %by, "a member refuses this node: {refusal}");
            }
            shared.was_refused(by, refusal.clone());
        }
        (HandshakeError::Refused(refusal), Some(node)) => {
            if shared.reports.is_new(&format!("node {node}"), &refusal.to_string()) {
                tracing::warn!(peer = %node, "the connection to a member is refused: {refusal}");
            }
        }
        _ => warn(&error.to_string()),
    }
}

pub(super) async fn secure(
    shared: &Shared,
    tcp: TcpStream,
) -> Result<(Stream, Credentials), String> {
    let Some(material) = shared.options.tls.clone() else {
        return Ok((Box::new(tcp), Credentials::from_token(shared.options.token.as_ref())));
    };
    let config = material.server_config();
    let stream =
        TlsAcceptor::from(config).accept(tcp).await.map_err(|error| format!("TLS: {error}"))?;
    let role = role_of(stream.get_ref().1.peer_certificates().unwrap_or_default());
    Ok((Box::new(stream), Credentials::Certificate(role)))
}

/// Reads requests and answers each on its own task, until the connection fails.
async fn answer(
    shared: &Arc<Shared>,
    mut reader: BufReader<ReadHalf<Stream>>,
    who: PeerInfo,
    contact: Option<&Contact>,
    replies: mpsc::Sender<Vec<u8>>,
) -> WireError {
    let bytes_max = shared.options.frame_bytes_max;
    let permits = Arc::new(Semaphore::new(IN_FLIGHT_MAX));
    let mut handlers = JoinSet::new();
    let on_part = |bytes| {
        if let Some(endpoint) = shared.endpoint().filter(|_| who.member.is_some()) {
            endpoint.handler().note_arrival(bytes);
        }
    };
    loop {
        let read = frames::read_in_parts(&mut reader, bytes_max, &on_part);
        let message = match timeout(IDLE_MAX, read).await {
            Ok(Ok(message)) => message,
            Ok(Err(error)) => return error,
            Err(_) => return WireError::Io(std::io::ErrorKind::TimedOut.into()),
        };
        contact.inspect(|contact| contact.was_heard());
        while handlers.try_join_next().is_some() {}
        match message {
            ToAcceptor::Ping => {
                let Ok(pong) = frames::encode(&ToDialler::Pong, bytes_max) else {
                    return WireError::Closed;
                };
                if replies.send(pong).await.is_err() {
                    return WireError::Closed;
                }
            }
            ToAcceptor::Request { id, request } => {
                let Ok(permit) = permits.clone().acquire_owned().await else {
                    return WireError::Closed;
                };
                let shared = shared.clone();
                let replies = replies.clone();
                handlers.spawn(async move {
                    let reply = handle(&shared, who, *request).await;
                    // The receiver is gone if the connection has ended.
                    let _ = replies.send(encode_reply(id, reply, bytes_max)).await;
                    drop(permit);
                });
            }
        }
    }
}

async fn handle(
    shared: &Shared,
    PeerInfo { member, cluster }: PeerInfo,
    request: PeerRequest,
) -> Result<PeerReply, Failure> {
    // Since the handshake this node may have joined another cluster, through another member.
    if let (Some(theirs), Some(ours)) = (cluster, shared.cluster())
        && theirs != ours
    {
        return Err(Failure::Unreachable(Refusal::Cluster { ours, theirs }.to_string()));
    }
    if member.is_none() && !may_be_asked_by_anybody(&request) {
        return Err(Failure::Failed("only members may send this request".to_owned()));
    }
    let Some(endpoint) = shared.endpoint() else {
        return Err(Failure::Unreachable("the node stops".to_owned()));
    };
    Ok(endpoint.handle(member, request).await?)
}

/// Whether a non-member may send this request.
const fn may_be_asked_by_anybody(request: &PeerRequest) -> bool {
    matches!(
        request,
        PeerRequest::Join(_)
            | PeerRequest::Probe(_)
            | PeerRequest::Identify
            | PeerRequest::Assign(_)
            | PeerRequest::Introduce(_)
    )
}

fn encode_reply(id: u64, reply: Result<PeerReply, Failure>, bytes_max: u32) -> Vec<u8> {
    frames::encode(&ToDialler::Reply { id, reply: Box::new(reply) }, bytes_max).unwrap_or_else(
        |error| {
            let failure = Failure::Failed(format!("the reply cannot be sent: {error}"));
            // This reply has some hundred bytes. If even that fails, an empty frame ends the
            // connection.
            frames::encode(&ToDialler::Reply { id, reply: Box::new(Err(failure)) }, bytes_max)
                .unwrap_or_default()
        },
    )
}

async fn write_replies(mut writer: WriteHalf<Stream>, mut outbox: mpsc::Receiver<Vec<u8>>) {
    while let Some(frame) = outbox.recv().await {
        match timeout(WRITE_TIME_LIMIT, frames::write(&mut writer, &frame)).await {
            Ok(Ok(())) => {}
            Ok(Err(_)) | Err(_) => return,
        }
    }
}
