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

use super::frames::{Stream, WireError, encode, read, write};
use super::refusal::Refusal;
use crate::copies::StorageClaim;
use crate::types::{ClusterId, NodeId, StoreId};
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use zeroize::Zeroizing;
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
    pub(super) shown: StorageClaim,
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
    pub(super) shown: StorageClaim,
}

/// How the other side is authenticated.
#[derive(Debug)]
pub(super) enum Credentials {
    /// It is not authenticated.
    Open,
    /// It must prove that it knows one of the tokens. The dialler uses its first one.
    Token(Vec<Zeroizing<[u8; 32]>>),
    /// TLS has verified its certificate, which has this role.
    Certificate(Result<CertRole, RoleError>),
}

impl Credentials {
    pub(super) fn from_token(token: Option<&ClusterToken>) -> Self {
        let Some(token) = token else { return Self::Open };
        Self::Token(token.current().iter().map(|one| one.derive_key(PURPOSE)).collect())
    }
}

#[derive(Debug, thiserror::Error)]
pub(super) enum HandshakeError {
    #[error(transparent)]
    Wire(#[from] WireError),
    /// The other side is not a zkpnet member.
    #[error("it does not speak the members' protocol (or only one side uses TLS)")]
    OtherProtocol,
    #[error("no randomness: {0}")]
    Random(getrandom::Error),
    /// This side refuses the other one.
    #[error("{0}")]
    Refused(Refusal),
    /// The other side refuses this one. It has proved its credentials, if any are required.
    #[error("{0}")]
    RefusedByPeer(Refusal),
}

/// What one side knows when it checks the other.
#[derive(Clone, Copy, Debug)]
pub(super) struct PeerValidator<'a> {
    pub(super) node: Option<NodeId>,
    pub(super) cluster: Option<ClusterId>,
    pub(super) data_key_print: &'a str,
}

/// What the other side claims, and what is recorded about its node id.
#[derive(Clone, Copy, Debug)]
pub(super) struct PeerClaim<'a> {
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

impl PeerValidator<'_> {
    /// Checks whether the two sides may communicate. Each side checks the other.
    pub(super) fn validate(&self, claim: &PeerClaim<'_>) -> Result<(), Refusal> {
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
struct ChallengeResponse {}

#[derive(Serialize, Deserialize)]
struct Envelope {
    body: Vec<u8>,
    proof: Option<[u8; 32]>,
}

/// One side of the exchange: the hash of all messages so far, and the credentials.
struct Exchange<'a> {
    stream: &'a mut Stream,
    said: blake3::Hasher,
    /// The keys that the other side may still have. `None` if no proof is needed.
    keys: Option<Vec<&'a [u8; 32]>>,
}

impl<'a> Exchange<'a> {
    fn new(stream: &'a mut Stream, credentials: &'a Credentials) -> Self {
        let keys = match credentials {
            Credentials::Token(keys) => Some(keys.iter().map(|key| &**key).collect()),
            Credentials::Open | Credentials::Certificate(_) => None,
        };
        Self { stream, said: blake3::Hasher::new(), keys }
    }

    fn proof(&self) -> Option<blake3::Hash> {
        Some(blake3::keyed_hash(self.keys.as_ref()?.first()?, self.said.finalize().as_bytes()))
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
        let said = self.said.finalize();
        let proven = match &mut self.keys {
            None => Proven::Yes,
            Some(_) if step < FIRST_PROOF => Proven::No,
            Some(keys) => {
                // blake3 compares hashes in constant time.
                let shown = envelope.proof.map(blake3::Hash::from);
                keys.retain(|key| Some(blake3::keyed_hash(key, said.as_bytes())) == shown);
                if keys.is_empty() { Proven::No } else { Proven::Yes }
            }
        };
        Ok((serde_json::from_slice(&envelope.body)?, proven))
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Proven {
    Yes,
    No,
}

/// The dialler's side. `validate` is called when the acceptor has identified itself.
pub(super) async fn dial<J: Future<Output = Result<(), Refusal>>>(
    stream: &mut Stream,
    credentials: &Credentials,
    hello: &Hello,
    validate: impl FnOnce(Welcome) -> J,
) -> Result<Welcome, HandshakeError> {
    write_preamble(stream).await?;
    let mut exchange = Exchange::new(stream, credentials);
    exchange.send(1, &(hello, nonce()?)).await?;
    let theirs = read_preamble(exchange.stream).await?;
    common_version(theirs).map_err(HandshakeError::Refused)?;
    let (Challenge { .. }, _) = exchange.receive(2).await?;
    exchange.send(3, &ChallengeResponse {}).await?;
    let (verdict, proven): (Result<Welcome, Refusal>, _) = exchange.receive(4).await?;
    // Nothing is believed from an unauthenticated peer, not even a refusal.
    authenticate(credentials, proven).map_err(HandshakeError::Refused)?;
    let welcome = verdict.map_err(HandshakeError::RefusedByPeer)?;
    let judged = validate(welcome.clone()).await;
    exchange.send(5, &judged).await?;
    judged.map(|()| welcome).map_err(HandshakeError::Refused)
}

fn authenticate(credentials: &Credentials, proven: Proven) -> Result<(), Refusal> {
    match credentials {
        Credentials::Certificate(role) => Refusal::check_role(role),
        Credentials::Token(_) if proven == Proven::No => Err(Refusal::Token),
        Credentials::Token(_) | Credentials::Open => Ok(()),
    }
}

/// The acceptor's side. `validate` is called when the dialler has proved its credentials.
#[allow(clippy::result_large_err)] // It returns once for each connection.
pub(super) async fn accept<J: Future<Output = Result<(), Refusal>>>(
    stream: &mut Stream,
    credentials: &Credentials,
    welcome: Welcome,
    validate: impl FnOnce(Hello) -> J,
) -> Result<Hello, (Option<Hello>, HandshakeError)> {
    let mut exchange = Exchange::new(stream, credentials);
    let begun = greet(&mut exchange).await;
    let (hello, proven) = begun.map_err(|error| (None, error))?;
    if let Err(refusal) = authenticate(credentials, proven) {
        // The dialler has identified itself, but it is not believed. So its `Hello` is not
        // returned.
        let _ = exchange.send(4, &Err::<Welcome, _>(&refusal)).await;
        return Err((None, HandshakeError::Refused(refusal)));
    }
    let result = decide(&mut exchange, &hello, welcome, validate).await;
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
    let (ChallengeResponse {}, proven) = exchange.receive(3).await?;
    Ok((hello, proven))
}

/// The last two messages.
async fn decide<J: Future<Output = Result<(), Refusal>>>(
    exchange: &mut Exchange<'_>,
    hello: &Hello,
    welcome: Welcome,
    validate: impl FnOnce(Hello) -> J,
) -> Result<(), HandshakeError> {
    let verdict = validate(hello.clone()).await.map(|()| welcome);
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
    getrandom::fill(&mut nonce).map_err(HandshakeError::Random)?;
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
        return Err(HandshakeError::OtherProtocol);
    }
    let newest = stream.read_u16_le().await.map_err(WireError::Io)?;
    // Version 1 sent only one number.
    let oldest =
        if newest < 2 { newest } else { stream.read_u16_le().await.map_err(WireError::Io)? };
    Ok((oldest, newest))
}

#[cfg(test)]
mod tests;
