//! The handshake between two nodes: five messages with which they check whether they belong
//! together, before any other message. This module also contains the rules of that check.
//!
//! ```text
//! dialler   preamble, Hello        its identity, the node that it expects, a nonce
//! acceptor  preamble, Challenge    a nonce
//! dialler   Answer                 proof of the token
//! acceptor  Verdict                its identity or a refusal; proof of the token
//! dialler   Acceptance             or a refusal; proof of the token
//! ```
//!
//! With a token, each proof is a keyed hash of all messages so far. So the token is never sent, and
//! a proof is of no use on another connection. A node acts on a refusal only if the other side
//! holds the token. The token does not protect the messages after the handshake. On a network that
//! others can write to, use certificates (`docs/tls.md`). With certificates, TLS has done all this
//! and no proof is needed. Then only the role in the certificate is checked here.

use crate::copies::{Outdated, Shown};
use crate::transport::{PeerReply, PeerRequest, TransportError};
use crate::types::{ClusterId, NodeId, ProcessId, StoreId};
use rand_core::RngCore as _;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, Weak};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::sync::{Notify, watch};
use tokio::time::Instant;
use zeroize::Zeroizing;
use zkpnet_base::codec::{self, CodecError};
use zkpnet_base::common::lock;
use zkpnet_base::tls::{CertRole, ClusterToken, RoleError};

/// The oldest and the newest version of the members' protocol that this build speaks. Two nodes use
/// the newest version that both know. A release that changes the messages still speaks the previous
/// version, so that a cluster can be upgraded one node at a time. The messages of the handshake
/// itself are JSON, and new fields may be added if they have a default.
const VERSIONS: (u16, u16) = (2, 2);
/// Distinguishes a member's connection from other traffic. A text protocol would change the line
/// feed.
const MAGIC: [u8; 8] = *b"zkpraft\n";
/// Names are short, and no peer gets more memory before the handshake is over.
const MESSAGE_BYTES_MAX: u32 = 8 << 10;
/// The first message that carries a proof.
const FIRST_PROOF: u8 = 3;
/// The context for deriving a key from the token.
const PURPOSE: &str = "zkpnet 2026 handshake between members";

/// How the dialler identifies itself, in its first message.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Hello {
    pub(super) purpose: Purpose,
    pub(super) name: String,
    pub(super) cluster: Option<ClusterId>,
    /// Fingerprints of the key that seals inputs and of earlier keys, separated by commas.
    pub(super) data_key_print: String,
    /// Only for a member.
    pub(super) shown: Shown,
}

/// What a connection is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Purpose {
    /// Raft's requests between members.
    Member { node: NodeId, store: StoreId, expects: NodeId },
    /// Requests of a process that is not a member, such as the request to join.
    #[serde(rename = "Applicant")]
    NonMember,
}

/// How the acceptor identifies itself.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Welcome {
    pub(super) node: NodeId,
    pub(super) store: StoreId,
    pub(super) name: String,
    pub(super) cluster: Option<ClusterId>,
    pub(super) data_key_print: String,
    pub(super) shown: Shown,
}

/// How the other side is authenticated.
#[derive(Debug)]
pub(super) enum Credentials {
    /// It is not authenticated.
    Open,
    /// It must prove that it knows the token.
    Token(Zeroizing<[u8; 32]>),
    /// TLS has verified its certificate, which has this role.
    Certificate(Result<CertRole, RoleError>),
}

impl Credentials {
    pub(super) fn of_token(token: Option<&ClusterToken>) -> Self {
        token.map_or(Self::Open, |token| Self::Token(token.derive_key(PURPOSE)))
    }
}

#[derive(Debug, thiserror::Error)]
pub(super) enum HandshakeError {
    #[error(transparent)]
    Wire(#[from] WireError),
    /// The other side is not a zkpnet member.
    #[error("it does not speak the members' protocol (or only one side uses TLS)")]
    Stranger,
    #[error("no randomness: {0}")]
    Random(rand_core::Error),
    /// This side refuses the other one.
    #[error("{0}")]
    Refused(Refusal),
    /// The other side refuses this one. It has proved its credentials, if any are required.
    #[error("{0}")]
    RefusedByPeer(Refusal),
}

/// What one side knows when it checks the other.
#[derive(Clone, Copy, Debug)]
pub(super) struct Judge<'a> {
    pub(super) node: Option<NodeId>,
    pub(super) cluster: Option<ClusterId>,
    pub(super) data_key_print: &'a str,
}

/// What the other side claims, and what is recorded about its node id.
#[derive(Clone, Copy, Debug)]
pub(super) struct Claim<'a> {
    /// The other side's node id and storage. `None` if one of the two is a joining node.
    pub(super) identity: Option<(NodeId, StoreId)>,
    /// The node that the dialler expected, and the one that it has reached.
    pub(super) expected: Option<(NodeId, NodeId)>,
    pub(super) name: &'a str,
    pub(super) cluster: Option<ClusterId>,
    pub(super) data_key_print: &'a str,
    /// The storage that this node id was added with, or was first seen with.
    pub(super) recorded: Option<StoreId>,
}

impl Judge<'_> {
    /// Checks whether the two sides may communicate. Each side checks the other.
    pub(super) fn judge(&self, claim: &Claim<'_>) -> Result<(), Refusal> {
        if let (Some(ours), Some(theirs)) = (self.cluster, claim.cluster)
            && ours != theirs
        {
            return Err(Refusal::Cluster { ours, theirs });
        }
        if !have_common_keys(self.data_key_print, claim.data_key_print) {
            return Err(Refusal::DataKey);
        }
        if let Some((expected, found)) = claim.expected
            && expected != found
        {
            return Err(Refusal::WrongNode { expected, found });
        }
        let Some((node, found)) = claim.identity else { return Ok(()) };
        if self.node == Some(node) {
            return Err(Refusal::SameNode { node });
        }
        match claim.recorded {
            Some(recorded) if recorded != found => {
                Err(Refusal::Store { node, name: claim.name.to_owned(), recorded, found })
            }
            _ => Ok(()),
        }
    }
}

/// Whether each side can open what the other one seals. Both arguments are fingerprints separated
/// by commas: first that of the key that seals, then those of earlier keys.
fn have_common_keys(ours: &str, theirs: &str) -> bool {
    let opens = |all: &str, other: &str| {
        let sealing = other.split(',').next().unwrap_or_default();
        all.split(',').any(|print| print == sealing)
    };
    opens(ours, theirs) && opens(theirs, ours)
}

type Nonce = [u8; 32];

#[derive(Serialize, Deserialize)]
struct Challenge {
    nonce: Nonce,
}

#[derive(Serialize, Deserialize)]
struct Answer {}

#[derive(Serialize, Deserialize)]
struct Envelope {
    body: Vec<u8>,
    proof: Option<[u8; 32]>,
}

/// One side of the exchange: the hash of all messages so far, and the credentials.
struct Exchange<'a> {
    stream: &'a mut Stream,
    said: blake3::Hasher,
    credentials: &'a Credentials,
}

impl<'a> Exchange<'a> {
    fn new(stream: &'a mut Stream, credentials: &'a Credentials) -> Self {
        Self { stream, said: blake3::Hasher::new(), credentials }
    }

    fn proof(&self) -> Option<blake3::Hash> {
        match self.credentials {
            Credentials::Token(key) => {
                Some(blake3::keyed_hash(key, self.said.finalize().as_bytes()))
            }
            Credentials::Open | Credentials::Certificate(_) => None,
        }
    }

    /// The hash includes the number of the message. So no message can pass for another one, or for
    /// one of the other side.
    fn note(&mut self, step: u8, body: &[u8]) {
        self.said.update(&[step]).update(&(body.len() as u64).to_le_bytes()).update(body);
    }

    async fn send<T: Serialize>(&mut self, step: u8, message: &T) -> Result<(), WireError> {
        let body = serde_json::to_vec(message)?;
        self.note(step, &body);
        // The dialler proves first. An acceptor sends a stranger nothing, not even a hash with
        // which it could guess the token.
        let proof = self.proof().filter(|_| step >= FIRST_PROOF).map(Into::into);
        let envelope = Envelope { body, proof };
        write(self.stream, &encode(&envelope, MESSAGE_BYTES_MAX)?).await
    }

    /// The message, and whether its sender has proved that it holds the token, if one is required.
    async fn receive<T: serde::de::DeserializeOwned>(
        &mut self,
        step: u8,
    ) -> Result<(T, Proven), WireError> {
        let envelope: Envelope = read(self.stream, MESSAGE_BYTES_MAX).await?;
        self.note(step, &envelope.body);
        let proven = match self.proof() {
            None => Proven::Yes,
            // blake3 compares hashes in constant time.
            Some(proof) if envelope.proof.is_some_and(|shown| proof == shown) => Proven::Yes,
            Some(_) => Proven::No,
        };
        Ok((serde_json::from_slice(&envelope.body)?, proven))
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Proven {
    Yes,
    No,
}

/// The dialler's side. `judge` is called when the acceptor has identified itself.
pub(super) async fn dial<J: Future<Output = Result<(), Refusal>>>(
    stream: &mut Stream,
    credentials: &Credentials,
    hello: &Hello,
    judge: impl FnOnce(Welcome) -> J,
) -> Result<Welcome, HandshakeError> {
    write_preamble(stream).await?;
    let mut exchange = Exchange::new(stream, credentials);
    exchange.send(1, &(hello, nonce()?)).await?;
    let theirs = read_preamble(exchange.stream).await?;
    common_version(theirs).map_err(HandshakeError::Refused)?;
    let (Challenge { .. }, _) = exchange.receive(2).await?;
    exchange.send(3, &Answer {}).await?;
    let (verdict, proven): (Result<Welcome, Refusal>, _) = exchange.receive(4).await?;
    let role = match credentials {
        Credentials::Certificate(role) => Refusal::of_role(role),
        Credentials::Token(_) if proven == Proven::No => Err(Refusal::Token),
        Credentials::Token(_) | Credentials::Open => Ok(()),
    };
    // Nothing is believed from an unauthenticated peer, not even a refusal.
    role.map_err(HandshakeError::Refused)?;
    let welcome = verdict.map_err(HandshakeError::RefusedByPeer)?;
    let judged = judge(welcome.clone()).await;
    exchange.send(5, &judged).await?;
    judged.map(|()| welcome).map_err(HandshakeError::Refused)
}

/// The acceptor's side. `judge` is called when the dialler has proved its credentials.
pub(super) async fn accept<J: Future<Output = Result<(), Refusal>>>(
    stream: &mut Stream,
    credentials: &Credentials,
    welcome: Welcome,
    judge: impl FnOnce(Hello) -> J,
) -> Result<Hello, (Option<Hello>, HandshakeError)> {
    let mut exchange = Exchange::new(stream, credentials);
    let begun = greet(&mut exchange).await;
    let (hello, proven) = begun.map_err(|error| (None, error))?;
    let judged = match credentials {
        Credentials::Certificate(role) => Refusal::of_role(role),
        Credentials::Token(_) if proven == Proven::No => Err(Refusal::Token),
        Credentials::Token(_) | Credentials::Open => Ok(()),
    };
    if let Err(refusal) = judged {
        // The dialler has identified itself, but it is not believed. So its `Hello` is not
        // returned.
        let _ = exchange.send(4, &Err::<Welcome, _>(&refusal)).await;
        return Err((None, HandshakeError::Refused(refusal)));
    }
    let result = decide(&mut exchange, &hello, welcome, judge).await;
    result.map(|()| hello.clone()).map_err(|error| (Some(hello), error))
}

/// The first three messages.
async fn greet(exchange: &mut Exchange<'_>) -> Result<(Hello, Proven), HandshakeError> {
    let theirs = read_preamble(exchange.stream).await?;
    write_preamble(exchange.stream).await?;
    if let Err(refusal) = common_version(theirs) {
        // Read what the dialler has sent. Otherwise closing the connection could discard what was
        // just written.
        let _ = exchange.stream.shutdown().await;
        let mut unread = exchange.stream.take(u64::from(MESSAGE_BYTES_MAX));
        let _ = tokio::io::copy(&mut unread, &mut tokio::io::sink()).await;
        return Err(HandshakeError::Refused(refusal));
    }
    let ((hello, _), _): ((Hello, Nonce), _) = exchange.receive(1).await?;
    exchange.send(2, &Challenge { nonce: nonce()? }).await?;
    let (Answer {}, proven) = exchange.receive(3).await?;
    Ok((hello, proven))
}

/// The last two messages.
async fn decide<J: Future<Output = Result<(), Refusal>>>(
    exchange: &mut Exchange<'_>,
    hello: &Hello,
    welcome: Welcome,
    judge: impl FnOnce(Hello) -> J,
) -> Result<(), HandshakeError> {
    let verdict = judge(hello.clone()).await.map(|()| welcome);
    exchange.send(4, &verdict).await?;
    verdict.map_err(HandshakeError::Refused)?;
    let (accepted, proven): (Result<(), Refusal>, _) = exchange.receive(5).await?;
    match accepted {
        _ if proven == Proven::No => Err(HandshakeError::Refused(Refusal::Token)),
        Ok(()) => Ok(()),
        Err(refusal) => Err(HandshakeError::RefusedByPeer(refusal)),
    }
}

fn nonce() -> Result<Nonce, HandshakeError> {
    let mut nonce = [0; 32];
    rand_core::OsRng.try_fill_bytes(&mut nonce).map_err(HandshakeError::Random)?;
    Ok(nonce)
}

async fn write_preamble(stream: &mut Stream) -> Result<(), WireError> {
    let mut preamble = MAGIC.to_vec();
    preamble.extend_from_slice(&VERSIONS.1.to_le_bytes());
    preamble.extend_from_slice(&VERSIONS.0.to_le_bytes());
    stream.write_all(&preamble).await?;
    Ok(stream.flush().await?)
}

/// The newest version that both sides speak.
fn common_version((oldest, newest): (u16, u16)) -> Result<u16, Refusal> {
    let common = newest.min(VERSIONS.1);
    if common < oldest.max(VERSIONS.0) {
        return Err(Refusal::Protocol { ours: VERSIONS.1, theirs: newest });
    }
    Ok(common)
}

/// The oldest and the newest version that the other side speaks.
async fn read_preamble(stream: &mut Stream) -> Result<(u16, u16), HandshakeError> {
    let mut magic = [0; MAGIC.len()];
    stream.read_exact(&mut magic).await.map_err(|error| match error.kind() {
        std::io::ErrorKind::UnexpectedEof => WireError::Closed,
        _ => WireError::Io(error),
    })?;
    if magic != MAGIC {
        return Err(HandshakeError::Stranger);
    }
    let newest = stream.read_u16_le().await.map_err(WireError::Io)?;
    // Version 1 sent only one number.
    let oldest =
        if newest < 2 { newest } else { stream.read_u16_le().await.map_err(WireError::Io)? };
    Ok((oldest, newest))
}

// The reasons for refusing a node, with their remedies. Also makes sure that each is logged only
// once.

/// Why a connection was refused. Both sides receive the same text, so it calls neither of them
/// "this node".
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum Refusal {
    /// The two sides have no protocol version in common.
    #[error(
        "one side speaks version {ours} of the members' protocol, the other version {theirs}: \
         upgrade the older one, one node at a time"
    )]
    Protocol {
        /// The newest version of the side that refuses.
        ours: u16,
        /// The newest version of the other side.
        theirs: u16,
    },
    #[error(
        "only certificates of the role coordinator may speak on the Raft port; shown was {}: give \
         the node a coordinator's certificate in raft.cert_file",
        found.escape_debug()
    )]
    Certificate {
        /// The role in the certificate, or what is wrong with it.
        found: String,
    },
    /// The tokens differ, or one side has none.
    #[error(
        "the cluster's token is not the same on both sides: check the file in cluster.token_file"
    )]
    Token,
    #[error(
        "the data keys differ, so inputs that one node seals the other could not open: give all \
         coordinators the same file in storage.key_file"
    )]
    DataKey,
    #[error(
        "one node belongs to cluster {ours}, the other to cluster {theirs}: correct raft.peers or \
         raft.join; a node that shall change its cluster needs an empty raft.data_dir"
    )]
    Cluster {
        /// The cluster of the side that refuses.
        ours: ClusterId,
        /// The cluster of the other side.
        theirs: ClusterId,
    },
    #[error(
        "node {found} answers at the address of node {expected}: correct raft.peers, \
         raft.advertise_address, or the name's address"
    )]
    WrongNode { expected: NodeId, found: NodeId },
    /// A node id is used with another storage than the recorded one.
    #[error(
        "node {node} ({}) is recorded with storage {recorded}, and storage {found} speaks in its \
         name: its disk was wiped, or two nodes use one id. A disk that has lost its votes must \
         not vote again: use a new node id (empty raft.data_dir, new coordinator.id), join as \
         learner with raft.join, and remove the old member: `zkpnet cluster remove {node}`",
        name.escape_debug()
    )]
    Store {
        node: NodeId,
        /// The name that the other side gives.
        name: String,
        recorded: StoreId,
        found: StoreId,
    },
    #[error(
        "two nodes say that they are node {node}: give one of them an id of its own \
         (coordinator.id, raft.node_id)"
    )]
    SameNode { node: NodeId },
    #[error(
        "what speaks as node {node} has a copy, or an older state, of node {node}'s data: \
         {reason}. It may have forgotten votes and tasks that the node confirmed, and must not \
         take part. Stop it; if no other process runs as node {node}, remove that member (`zkpnet \
         cluster remove {node}`) and let this one join under a new node id, with an empty \
         raft.data_dir"
    )]
    Outdated { node: NodeId, reason: Outdated },
    /// A process without a node id answers at a member's address.
    #[error(
        "the node there belongs to no cluster yet, and waits for `zkpnet cluster add`: if it is to \
         take the place of a member whose disk was lost, remove that one first"
    )]
    Waiting,
}

impl Refusal {
    /// Whether the refusal persists until an operator changes the refused node. The others end when
    /// the other side is upgraded, or reads its new secrets.
    #[must_use]
    pub const fn wants_a_person(&self) -> bool {
        matches!(self, Self::Cluster { .. } | Self::Store { .. } | Self::SameNode { .. })
    }

    /// Checks the role in a certificate.
    fn of_role(role: &Result<CertRole, RoleError>) -> Result<(), Self> {
        match role {
            Ok(CertRole::Coordinator) => Ok(()),
            Ok(other) => Err(Self::Certificate { found: format!("the role {other}") }),
            Err(error) => Err(Self::Certificate { found: error.to_string() }),
        }
    }
}

/// Another member refused this node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Refused {
    pub by: NodeId,
    pub refusal: Refusal,
}

/// Remembers the causes that were reported for each peer, so that a cause is logged once and not
/// with every retry.
#[derive(Debug, Default)]
pub(super) struct Reports(Mutex<BTreeMap<String, BTreeSet<String>>>);

/// Maximum number of remembered peers. Beyond that all are forgotten, and their causes are reported
/// again.
const PEERS_MAX: usize = 256;
/// Maximum number of remembered causes per peer. The two directions may fail for different causes,
/// and several processes may share an address.
const CAUSES_MAX: usize = 16;

impl Reports {
    /// Whether this cause has not been reported for `peer` yet.
    pub(super) fn is_new(&self, peer: &str, cause: &str) -> bool {
        let mut reported = lock(&self.0);
        if reported.get(peer).is_some_and(|known| known.contains(cause)) {
            return false;
        }
        if reported.len() >= PEERS_MAX && !reported.contains_key(peer) {
            reported.clear();
        }
        let causes = reported.entry(peer.to_owned()).or_default();
        if causes.len() >= CAUSES_MAX {
            causes.clear();
        }
        causes.insert(cause.to_owned())
    }

    /// Called when a peer works again. Its next failure is then reported, even if the cause is the
    /// same.
    pub(super) fn forget(&self, peer: &str) {
        lock(&self.0).remove(peer);
    }
}

// Frames on a connection between members: a length of four bytes (little-endian), then a frame of
// the codec.
//
// A length is accepted only up to a limit, which is small until the other side is authenticated.
// Beyond some kilobytes, memory is allocated as bytes arrive, not as they are announced.

/// Size of a read. Most messages arrive in one piece. Memory beyond this is allocated as bytes
/// arrive.
pub(super) const READ_BYTES: usize = 64 << 10;

/// A connection, with or without TLS.
pub(super) trait Wire: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Wire for T {}

pub(super) type Stream = Box<dyn Wire>;

/// Messages from the side that dialled, after the handshake.
#[derive(Debug, Serialize, Deserialize)]
pub(super) enum ToAcceptor {
    /// Expects a reply with the same `id`.
    Request { id: u64, request: Box<PeerRequest> },
    /// Checks whether the peer is alive. Expects a pong at once, whatever else is in progress.
    Ping,
}

/// Messages from the side that accepted, after the handshake.
#[derive(Debug, Serialize, Deserialize)]
pub(super) enum ToDialler {
    Reply { id: u64, reply: Box<Result<PeerReply, Failure>> },
    Pong,
}

/// Why there is no reply. Like a [`TransportError`], but without the peer's id.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) enum Failure {
    /// The request had no effect.
    Unreachable(String),
    /// The request may have had an effect.
    Failed(String),
}

impl From<TransportError> for Failure {
    fn from(error: TransportError) -> Self {
        match error {
            TransportError::Unreachable { reason, .. } => Self::Unreachable(reason),
            TransportError::TimedOut { time_limit, .. } => {
                Self::Failed(format!("no answer within {time_limit:?}"))
            }
            TransportError::Failed { reason, .. } => Self::Failed(reason),
        }
    }
}

/// The connection broke, or the other side violated the protocol. Both end the connection.
#[derive(Debug, thiserror::Error)]
pub(super) enum WireError {
    #[error("the connection broke: {0}")]
    Io(#[from] std::io::Error),
    #[error("the other side closed the connection")]
    Closed,
    #[error("a message of {bytes} bytes is longer than {bytes_max}")]
    TooLong { bytes: u64, bytes_max: u32 },
    #[error("a message cannot be read: {0}")]
    Codec(#[from] CodecError),
    #[error("a message of the handshake cannot be read: {0}")]
    Json(#[from] serde_json::Error),
}

/// Encodes a message. It is an error if the other side would not accept its length.
pub(super) fn encode<T: Serialize>(message: &T, bytes_max: u32) -> Result<Vec<u8>, WireError> {
    let frame = codec::encode(message)?;
    let bytes = frame.len() as u64;
    if bytes > u64::from(bytes_max) {
        Err(WireError::TooLong { bytes, bytes_max })
    } else {
        Ok(frame)
    }
}

/// Writes a frame that [`encode`] has returned.
pub(super) async fn write(
    writer: &mut (impl AsyncWrite + Unpin),
    frame: &[u8],
) -> Result<(), WireError> {
    // `encode` has limited the length to 32 bits.
    let length = u32::try_from(frame.len()).unwrap_or(u32::MAX);
    // Both are written in one piece, because a length that travels alone wakes the other side for
    // four bytes. Copying costs less, even for a megabyte.
    writer.write_all(&[&length.to_le_bytes(), frame].concat()).await?;
    writer.flush().await?;
    Ok(())
}

/// Reads one message.
pub(super) async fn read<T: DeserializeOwned>(
    reader: &mut (impl AsyncRead + Unpin),
    bytes_max: u32,
) -> Result<T, WireError> {
    let mut length = [0; 4];
    reader.read_exact(&mut length).await.map_err(|error| match error.kind() {
        std::io::ErrorKind::UnexpectedEof => WireError::Closed,
        _ => WireError::Io(error),
    })?;
    let length = u32::from_le_bytes(length);
    if length > bytes_max {
        return Err(WireError::TooLong { bytes: u64::from(length), bytes_max });
    }
    let mut frame =
        Vec::with_capacity(usize::try_from(length).unwrap_or(READ_BYTES).min(READ_BYTES));
    reader.take(u64::from(length)).read_to_end(&mut frame).await?;
    if frame.len() as u64 != u64::from(length) {
        return Err(WireError::Closed);
    }
    Ok(codec::decode(&frame)?)
}

// The open connections to each member, with the process at the other end. A restarted member
// returns as another process. If the previous process still sends messages, one of the two runs on
// a copy of the data.

/// How long an earlier process may take to end or to send a message. If a process has ended, its
/// connections are closed at once. They stay open, but silent, only if its machine has failed.
const WAIT: Duration = Duration::from_secs(1);
const LOOK_EVERY: Duration = Duration::from_millis(10);

#[derive(Default)]
pub(super) struct Contacts(Mutex<BTreeMap<NodeId, Vec<Weak<Contact>>>>);

/// One connection. It counts as open while this is held.
pub(super) struct Contact {
    process: ProcessId,
    heard: Mutex<Instant>,
    is_over: watch::Sender<bool>,
    asked: Notify,
}

impl Contact {
    /// Called when a message has arrived on the connection.
    pub(super) fn was_heard(&self) {
        *lock(&self.heard) = Instant::now();
    }

    /// Returns when the other end must be pinged.
    pub(super) async fn asked(&self) {
        self.asked.notified().await;
    }

    /// Returns when the process at the other end has been replaced.
    pub(super) async fn over(&self) {
        // This cannot fail, because the sender lives as long as `self`.
        let _ = self.is_over.subscribe().wait_for(|is_over| *is_over).await;
    }
}

impl Contacts {
    pub(super) fn open(&self, node: NodeId, process: ProcessId) -> Arc<Contact> {
        let (heard, is_over) = (Mutex::new(Instant::now()), watch::Sender::new(false));
        let contact = Arc::new(Contact { process, heard, is_over, asked: Notify::new() });
        let mut contacts = lock(&self.0);
        contacts.retain(|_, open| {
            open.retain(|contact| contact.strong_count() > 0);
            !open.is_empty()
        });
        contacts.entry(node).or_default().push(Arc::downgrade(&contact));
        contact
    }

    fn of_others(&self, node: NodeId, process: ProcessId) -> Vec<Arc<Contact>> {
        let contacts = lock(&self.0);
        let open = contacts.get(&node).into_iter().flatten().filter_map(Weak::upgrade);
        open.filter(|contact| contact.process != process).collect()
    }

    /// Whether a process other than `process` is still active as `node`. Members may send as rarely
    /// as `raft.heartbeat_interval` says. So the other process is pinged after half of the time.
    pub(super) async fn has_another(&self, node: NodeId, process: ProcessId) -> bool {
        let began = Instant::now();
        let mut is_asked = false;
        while began.elapsed() < WAIT {
            if self.of_others(node, process).is_empty() {
                return false;
            }
            if !is_asked && began.elapsed() > WAIT / 2 {
                is_asked = true;
                self.of_others(node, process).iter().for_each(|contact| contact.asked.notify_one());
            }
            tokio::time::sleep(LOOK_EVERY).await;
        }
        // Everything that a process sent before it ended has been read after half of the time.
        self.of_others(node, process).iter().any(|contact| *lock(&contact.heard) > began + WAIT / 2)
    }

    /// Ends the connections to all other processes of `node`.
    pub(super) fn end_others(&self, node: NodeId, process: ProcessId) {
        for contact in self.of_others(node, process) {
            contact.is_over.send_replace(true);
        }
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
#[path = "handshake_refusal_tests.rs"]
mod refusal_tests;

#[cfg(test)]
#[path = "handshake_tests.rs"]
mod tests;
