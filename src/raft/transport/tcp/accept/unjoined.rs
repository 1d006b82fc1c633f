//! The port of a process that has no node id yet, and waits until an operator has it join.
//!
//! After the handshake a peer may ask this process to identify itself, and one leader may assign it
//! a node id. Everything else is refused, because no Raft runs here. A member that connects
//! receives the reason: the member that it expects here may have lost its disk. A connection
//! carries one short request, so connections are few and short.

use super::super::Shared;
use super::super::frames::{self, Failure, ToAcceptor, WireError};
use super::super::handshake::{self, HandshakeError, Hello, PeerClaim, Purpose, Welcome};
use super::super::lane::HANDSHAKE_TIME_LIMIT;
use super::super::refusal::Refusal;
use super::{cannot_accept, encode_reply, secure};
use crate::copies::StorageClaim;
use crate::transport::{Identity, JoinReply, NodeAssignment, PeerReply, PeerRequest};
use crate::types::NodeId;
use futures_util::future::BoxFuture;
use std::net::SocketAddr;
use std::sync::Arc;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::timeout;
use zkpnet_base::preauth::{Evicted, Slot, next_connection};

/// Used in place of a node id. No member has the id 0.
const NO_NUMBER: NodeId = NodeId(0);
/// Requests and replies are short here.
const QUESTION_BYTES_MAX: u32 = 8 << 10;

struct UnjoinedPort {
    shared: Arc<Shared>,
    identity: Identity,
    assigned: watch::Sender<Option<NodeAssignment>>,
}

/// Serves the port until a leader has assigned a node id to this process.
pub(in crate::transport::tcp) fn wait(
    shared: Arc<Shared>,
    listener: TcpListener,
    identity: Identity,
) -> BoxFuture<'static, NodeAssignment> {
    Box::pin(async move {
        let port = Arc::new(UnjoinedPort { shared, identity, assigned: watch::Sender::new(None) });
        let mut assigned = port.assigned.subscribe();
        let mut connections = JoinSet::new();
        loop {
            let next = next_connection(&listener, |error| cannot_accept(&port.shared, error));
            tokio::select! {
                Ok(assignment) = async {
                    assigned.wait_for(Option::is_some).await.map(|value| value.clone())
                } => {
                    if let Some(assignment) = assignment {
                        // A peer in the middle of a handshake still receives the reason why it is
                        // refused. That takes a few seconds at most.
                        connections.detach_all();
                        return assignment;
                    }
                }
                Some(_) = connections.join_next() => {}
                (tcp, from) = next => {
                    let (slot, evicted) = port.shared.preauth.admit(from.ip());
                    connections.spawn(port.clone().accept(tcp, from, slot, evicted));
                }
            }
        }
    })
}

impl UnjoinedPort {
    async fn accept(
        self: Arc<Self>,
        tcp: TcpStream,
        from: SocketAddr,
        slot: Slot,
        evicted: Evicted,
    ) {
        let served = tokio::select! {
            served = timeout(HANDSHAKE_TIME_LIMIT, self.serve(tcp)) => served,
            Ok(()) = evicted => return,
        };
        drop(slot);
        let Ok(Err(cause)) = served else { return };
        if self.shared.reports.is_new(&from.ip().to_string(), &cause) {
            tracing::warn!(%from, "a connection to the Raft port is refused: {cause}");
        }
    }

    /// Handles one handshake, one request and one reply.
    async fn serve(&self, tcp: TcpStream) -> Result<(), String> {
        let _ = tcp.set_nodelay(true);
        let shared = &self.shared;
        let (mut stream, credentials) = secure(shared, tcp).await?;
        let welcome = Welcome {
            node: self.identity.node.unwrap_or(NO_NUMBER),
            store: self.identity.store,
            name: shared.options.name.clone(),
            cluster: None,
            data_key_print: shared.data_key_print(),
            shown: StorageClaim::default(),
        };
        let validate = async |hello: Hello| self.validate(&hello);
        match handshake::accept(&mut stream, &credentials, welcome, validate).await {
            Ok(_) => {}
            // The port was only probed, or the peer was stopped meanwhile.
            Err((_, HandshakeError::Wire(WireError::Closed | WireError::Io(_)))) => return Ok(()),
            Err((_, error)) => return Err(error.to_string()),
        }
        let question = frames::read(&mut stream, QUESTION_BYTES_MAX).await;
        let (id, request) = match question {
            Ok(ToAcceptor::Request { id, request }) => (id, *request),
            Ok(ToAcceptor::Ping) | Err(WireError::Closed | WireError::Io(_)) => return Ok(()),
            Err(error) => return Err(error.to_string()),
        };
        let assignment = match &request {
            PeerRequest::Assign(assignment) => Some(assignment.clone()),
            _ => None,
        };
        let reply = self.answer(request);
        let is_confirmed = matches!(reply, Ok(PeerReply::Assigned(Ok(()))));
        let frame = encode_reply(id, reply, shared.options.frame_bytes_max);
        frames::write(&mut stream, &frame).await.map_err(|error| error.to_string())?;
        // This comes last, because the leader must first receive the confirmation.
        if is_confirmed {
            self.assigned.send_if_modified(|taken| {
                let is_first = taken.is_none();
                if is_first {
                    *taken = assignment;
                }
                is_first
            });
        }
        Ok(())
    }

    fn validate(&self, hello: &Hello) -> Result<(), Refusal> {
        let claim = PeerClaim {
            identity: None,
            expected: None,
            name: &hello.name,
            cluster: hello.cluster,
            data_key_print: &hello.data_key_print,
            recorded: None,
        };
        self.shared.validate(None, &claim)?;
        match hello.purpose {
            Purpose::Member { .. } => Err(Refusal::Waiting),
            Purpose::NonMember => Ok(()),
        }
    }

    fn answer(&self, request: PeerRequest) -> Result<PeerReply, Failure> {
        match request {
            PeerRequest::Identify => Ok(PeerReply::Identity(Box::new(self.identity.clone()))),
            PeerRequest::Assign(assignment) if assignment.store != self.identity.store => {
                Ok(PeerReply::Assigned(Err(format!("this is storage {}", self.identity.store))))
            }
            PeerRequest::Assign(assignment) => {
                let taken = self.assigned.borrow().as_ref().map(|taken| taken.node);
                Ok(PeerReply::Assigned(match taken {
                    Some(taken) if taken != assignment.node => {
                        Err(format!("this is already node {taken}"))
                    }
                    Some(_) | None => Ok(()),
                }))
            }
            PeerRequest::Join(_) => {
                Ok(PeerReply::Join(JoinReply::NotLeader { leader_address: None }))
            }
            _ => Err(Failure::Unreachable(Refusal::Waiting.to_string())),
        }
    }
}
