//! Outgoing requests: a connection to one member, managed by one task. Many requests can be in
//! progress at once, each with its own id.
//!
//! There are two lanes to each member. One carries heartbeats, votes and small entries. The other
//! carries chunks of snapshots and keys, and large entries. So on a slow network a heartbeat does
//! not wait behind megabytes. A lane connects when there is a request to send. After a failed
//! attempt it refuses requests for a moment. It pings a silent peer to detect a dead connection.

use super::Shared;
use super::handshake::{
    self, Claim, Contact, Credentials, Failure, HandshakeError, Hello, Judge, Purpose, Refusal,
    Stream, ToAcceptor, ToDialler, Welcome, WireError,
};
use crate::transport::{PeerReply, PeerRequest};
use crate::types::{NodeId, StoreId};
use rustls::pki_types::ServerName;
use std::collections::HashMap;
use std::ops::ControlFlow;
use std::sync::atomic::{AtomicU8, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::io::{BufReader, ReadHalf, WriteHalf};
use tokio::net::TcpStream;
use tokio::sync::{Notify, mpsc, oneshot};
use tokio::task::JoinHandle;
use tokio::time::{Instant, timeout, timeout_at};
use tokio_rustls::TlsConnector;
use zkpnet_base::common::{Pause, lock};
use zkpnet_base::log;
use zkpnet_base::net;
use zkpnet_base::tls::role_of;

/// Maximum number of unanswered requests on one connection. More requests wait. The acceptor allows
/// more than this.
const IN_FLIGHT_MAX: usize = 32;
/// Maximum number of requests that wait for the connection. Beyond that their senders wait.
pub(super) const QUEUE_MAX: usize = 32;
/// The pause after a failed attempt to connect. It is short, because a peer that comes back can
/// decide an election.
const PAUSE: Pause = Pause::new(Duration::from_millis(25), Duration::from_millis(200));
/// How often the connection is checked.
const LOOK_EVERY: Duration = Duration::from_millis(500);
/// A connection without requests is closed after this time, before the acceptor closes it.
const IDLE_MAX: Duration = Duration::from_secs(30);
/// A longer message takes the bulk lane. At 100 Mbit/s this size takes 20 ms, a fifth of the time
/// between two heartbeats.
const PROMPT_BYTES_MAX: usize = 256 << 10;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum LaneKind {
    Prompt,
    Bulk,
}

impl LaneKind {
    pub(super) const fn of(request: &PeerRequest) -> Self {
        match request {
            PeerRequest::InstallSnapshot(_) | PeerRequest::Key(_) => Self::Bulk,
            _ => Self::Prompt,
        }
    }

    /// The lane for a message of this kind and size.
    pub(super) const fn for_bytes(self, bytes: usize) -> Self {
        if bytes > PROMPT_BYTES_MAX { Self::Bulk } else { self }
    }

    /// A connection is dead if a peer that was pinged is silent for this long. A bulk lane may be
    /// slow.
    const fn silence_max(self) -> Duration {
        match self {
            Self::Prompt => Duration::from_secs(3),
            Self::Bulk => Duration::from_secs(30),
        }
    }
}

/// A request that waits to be sent.
pub(super) struct Outgoing {
    pub(super) id: u64,
    pub(super) address: String,
    pub(super) frame: Vec<u8>,
    pub(super) ticket: Arc<Ticket>,
    pub(super) reply: oneshot::Sender<Result<PeerReply, Failure>>,
}

/// Whether a request was sent or given up first. A sent request may have had an effect, the other
/// one never has.
#[derive(Debug, Default)]
pub(super) struct Ticket(AtomicU8);

const WAITING: u8 = 0;
const SENT: u8 = 1;
const GIVEN_UP: u8 = 2;

impl Ticket {
    fn moves_to(&self, state: u8) -> bool {
        self.0.compare_exchange(WAITING, state, Ordering::AcqRel, Ordering::Acquire).is_ok()
    }

    /// Called when the caller stops waiting. Returns `true` if the request was not sent yet, and
    /// now never will be.
    pub(super) fn give_up(&self) -> bool {
        self.moves_to(GIVEN_UP)
    }
}

/// The state that the lane shares with the task that reads its replies.
#[derive(Default)]
struct Pending {
    waiting: Mutex<Waiting>,
    /// Notified of each message of the peer. A lane with as many requests in progress as it may
    /// have waits for this, and then sends the next one.
    activity: Notify,
}

#[derive(Default)]
struct Waiting {
    replies: HashMap<u64, oneshot::Sender<Result<PeerReply, Failure>>>,
    /// Since when a reply has been due and nothing was received.
    silent_since: Option<Instant>,
}

impl Pending {
    fn asked(&self, id: u64, reply: oneshot::Sender<Result<PeerReply, Failure>>) {
        let mut waiting = lock(&self.waiting);
        waiting.replies.insert(id, reply);
        waiting.silent_since.get_or_insert_with(Instant::now);
    }

    fn heard(&self, message: ToDialler) {
        let mut waiting = lock(&self.waiting);
        if let ToDialler::Reply { id, reply } = message
            && let Some(sender) = waiting.replies.remove(&id)
        {
            // The caller may have given up.
            let _ = sender.send(*reply);
        }
        waiting.silent_since = (!waiting.replies.is_empty()).then(Instant::now);
        drop(waiting);
        self.activity.notify_one();
    }

    /// How long a reply has been due and nothing was received. Also removes requests whose callers
    /// have given up.
    fn silence(&self) -> Option<Duration> {
        let mut waiting = lock(&self.waiting);
        waiting.replies.retain(|_, reply| !reply.is_closed());
        waiting.silent_since.map(|since| since.elapsed())
    }

    fn has_room(&self) -> bool {
        lock(&self.waiting).replies.len() < IN_FLIGHT_MAX
    }

    fn fail_all(&self, reason: &str) {
        for (_, reply) in lock(&self.waiting).replies.drain() {
            let _ = reply.send(Err(Failure::Failed(reason.to_owned())));
        }
    }
}

pub(super) struct Lane {
    pub(super) shared: Arc<Shared>,
    pub(super) peer: NodeId,
    pub(super) kind: LaneKind,
    pub(super) queue: mpsc::Receiver<Outgoing>,
}

impl Lane {
    /// Runs until the transport is closed.
    pub(super) async fn run(mut self) {
        let mut pause = PAUSE;
        let mut quiet: Option<(Instant, String)> = None;
        let mut next = None;
        loop {
            let first = match next.take() {
                Some(outgoing) => Some(outgoing),
                None => self.queue.recv().await,
            };
            let Some(first) = first else { return };
            if let Some((until, reason)) = &quiet
                && Instant::now() < *until
            {
                refuse(first, reason);
                continue;
            }
            let dialled = match self.shared.this_node() {
                Some((node, store)) => {
                    let dialled =
                        dial_member(&self.shared, self.peer, &first.address, node, store).await;
                    dialled.map_err(|error| error.to_string())
                }
                None => Err("this node has not started yet".to_owned()),
            };
            match dialled {
                Ok((stream, contact)) => {
                    (pause, quiet) = (PAUSE, None);
                    next = self.converse(stream, contact, first).await;
                }
                Err(reason) => {
                    refuse(first, &reason);
                    while let Ok(waiting) = self.queue.try_recv() {
                        refuse(waiting, &reason);
                    }
                    quiet = Some((Instant::now() + pause.next_length(), reason));
                }
            }
        }
    }

    /// Sends requests until the connection ends. Returns the next request if that must go to
    /// another address.
    async fn converse(
        &mut self,
        stream: Stream,
        contact: Arc<Contact>,
        first: Outgoing,
    ) -> Option<Outgoing> {
        let pending = Arc::new(Pending::default());
        let (reader, mut writer) = tokio::io::split(stream);
        let bytes_max = self.shared.options.frame_bytes_max;
        let reading =
            read_replies(BufReader::new(reader), pending.clone(), contact.clone(), bytes_max);
        let mut replies = AbortOnDrop(tokio::spawn(reading));
        let address = first.address.clone();
        let mut look = tokio::time::interval(LOOK_EVERY);
        let mut used = Instant::now();
        let mut next = Some(first);
        let (moved, reason) = loop {
            if let Some(outgoing) = next.take() {
                if outgoing.address != address {
                    break (Some(outgoing), "the member has moved".to_owned());
                }
                used = Instant::now();
                if let Err(error) = self.send(&mut writer, &pending, outgoing).await {
                    break (None, error.to_string());
                }
            }
            let has_room = pending.has_room();
            tokio::select! {
                ended = &mut replies.0 => {
                    break (
                        None,
                        ended.map_or_else(|error| error.to_string(), |error| error.to_string()),
                    );
                }
                () = contact.over() =>
                    break (None, "another process now runs as this member".to_owned()),
                () = contact.asked() => {
                    if let Err(error) = self.ping(&mut writer).await {
                        break (None, error.to_string());
                    }
                }
                _ = look.tick() => {
                    let idle = used.elapsed();
                    if let ControlFlow::Break(reason) =
                        self.look(&mut writer, &pending, idle).await
                    {
                        break (None, reason);
                    }
                }
                () = pending.activity.notified(), if !has_room => {}
                received = self.queue.recv(), if has_room => match received {
                    Some(outgoing) => next = Some(outgoing),
                    None => break (None, "the transport is closed".to_owned()),
                },
            }
        };
        log::debug!(
            peer = %self.peer,
            kind = ?self.kind,
            %reason,
            "a connection to a member ended"
        );
        pending.fail_all(&reason);
        moved
    }

    async fn send(
        &self,
        writer: &mut WriteHalf<Stream>,
        pending: &Pending,
        outgoing: Outgoing,
    ) -> Result<(), WireError> {
        // A request whose caller has gone is not sent, because nothing would receive its outcome.
        if outgoing.reply.is_closed() || !outgoing.ticket.moves_to(SENT) {
            return Ok(());
        }
        pending.asked(outgoing.id, outgoing.reply);
        self.write(writer, &outgoing.frame).await
    }

    async fn write(&self, writer: &mut WriteHalf<Stream>, frame: &[u8]) -> Result<(), WireError> {
        let written = timeout(self.kind.silence_max(), handshake::write(writer, frame)).await;
        written.unwrap_or_else(|_| Err(WireError::Io(std::io::ErrorKind::TimedOut.into())))
    }

    async fn ping(&self, writer: &mut WriteHalf<Stream>) -> Result<(), WireError> {
        let ping = handshake::encode(&ToAcceptor::Ping, self.shared.options.frame_bytes_max)?;
        self.write(writer, &ping).await
    }

    async fn look(
        &self,
        writer: &mut WriteHalf<Stream>,
        pending: &Pending,
        idle: Duration,
    ) -> ControlFlow<String> {
        let silence_max = self.kind.silence_max();
        match pending.silence() {
            Some(silence) if silence > silence_max => {
                ControlFlow::Break(format!("nothing was received for {silence_max:?}"))
            }
            Some(silence) if silence >= LOOK_EVERY => {
                let sent = self.ping(writer).await;
                sent.map_or_else(
                    |error| ControlFlow::Break(error.to_string()),
                    ControlFlow::Continue,
                )
            }
            None if idle > IDLE_MAX => ControlFlow::Break("it was idle".to_owned()),
            _ => ControlFlow::Continue(()),
        }
    }
}

fn refuse(outgoing: Outgoing, reason: &str) {
    let _ = outgoing.reply.send(Err(Failure::Unreachable(reason.to_owned())));
}

async fn read_replies(
    mut reader: BufReader<ReadHalf<Stream>>,
    pending: Arc<Pending>,
    contact: Arc<Contact>,
    bytes_max: u32,
) -> WireError {
    loop {
        match handshake::read(&mut reader, bytes_max).await {
            Ok(message) => {
                contact.was_heard();
                pending.heard(message);
            }
            Err(error) => return error,
        }
    }
}

/// Aborts the task when it is dropped.
pub(super) struct AbortOnDrop<T>(pub(super) JoinHandle<T>);

impl<T> Drop for AbortOnDrop<T> {
    fn drop(&mut self) {
        self.0.abort();
    }
}

// Opens a connection: name resolution, TCP, TLS and the handshake, with time limits.

/// For name resolution and TCP. TCP repeats a lost first packet after a second, and then after ever
/// longer pauses. A new attempt after two seconds finds a peer that has come back sooner.
const CONNECT_TIME_LIMIT: Duration = Duration::from_secs(2);
/// For TLS and the handshake, which take three to four round trips.
pub(super) const HANDSHAKE_TIME_LIMIT: Duration = Duration::from_secs(5);

/// No connection could be opened. The request was not sent.
#[derive(Debug, thiserror::Error)]
pub(super) enum DialError {
    #[error("{0}")]
    Unreachable(String),
    #[error("refused: {0}")]
    Refused(Refusal),
}

/// Connects to a member. `node` and `store` identify this node.
async fn dial_member(
    shared: &Shared,
    to: NodeId,
    address: &str,
    node: NodeId,
    store: StoreId,
) -> Result<(Stream, Arc<Contact>), DialError> {
    let purpose = Purpose::Member { node, store, expects: to };
    let result = dial(shared, address, purpose, async |welcome: Welcome| {
        let claim = Claim {
            identity: Some((welcome.node, welcome.store)),
            expected: Some((to, welcome.node)),
            recorded: shared.recorded_store(welcome.node),
            ..claim(&welcome)
        };
        shared.judge(Some(node), |judge: Judge<'_>| judge.judge(&claim))?;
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
        Err(Failed::Unreachable(reason)) => Err(DialError::Unreachable(reason)),
        Err(Failed::Refused(refusal)) => {
            if shared.reports.is_new(&peer, &refusal.to_string()) {
                log::warn!(
                    peer = %to,
                    %address,
                    "the connection to a member is refused: {refusal}"
                );
            }
            Err(DialError::Refused(refusal))
        }
        // This node is not at fault. If the process there is just being added, this is over in a
        // moment.
        Err(Failed::RefusedByPeer(refusal @ Refusal::Waiting)) => {
            if shared.reports.is_new(&peer, &refusal.to_string()) {
                log::info!(peer = %to, %address, "{refusal}");
            }
            Err(DialError::Unreachable(refusal.to_string()))
        }
        Err(Failed::RefusedByPeer(refusal)) => {
            if shared.reports.is_new(&peer, &refusal.to_string()) {
                log::warn!(peer = %to, %address, "a member refuses this node: {refusal}");
            }
            shared.was_refused(to, refusal.clone());
            Err(DialError::Refused(refusal))
        }
    }
}

/// Connects to an address as a non-member, to ask to join or to learn which node answers there.
pub(super) async fn dial_as_non_member(
    shared: &Shared,
    address: &str,
) -> Result<(Stream, Welcome), DialError> {
    let result = dial(shared, address, Purpose::NonMember, async |welcome: Welcome| {
        let claim = claim(&welcome);
        shared.judge(None, |judge: Judge<'_>| judge.judge(&claim))
    });
    match result.await {
        Ok(answered) => Ok(answered),
        Err(Failed::Unreachable(reason)) => Err(DialError::Unreachable(reason)),
        Err(Failed::Refused(refusal) | Failed::RefusedByPeer(refusal)) => {
            Err(DialError::Refused(refusal))
        }
    }
}

/// The part of the claim that is checked for every process.
fn claim(welcome: &Welcome) -> Claim<'_> {
    Claim {
        identity: None,
        expected: None,
        name: &welcome.name,
        cluster: welcome.cluster,
        data_key_print: &welcome.data_key_print,
        recorded: None,
    }
}

enum Failed {
    Unreachable(String),
    Refused(Refusal),
    RefusedByPeer(Refusal),
}

async fn dial<J: Future<Output = Result<(), Refusal>>>(
    shared: &Shared,
    address: &str,
    purpose: Purpose,
    judge: impl FnOnce(Welcome) -> J,
) -> Result<(Stream, Welcome), Failed> {
    let connected = tokio::time::timeout(CONNECT_TIME_LIMIT, net::connect(address)).await;
    let tcp = match connected {
        Ok(Ok(tcp)) => tcp,
        Ok(Err(error)) => return Err(Failed::Unreachable(format!("{address}: {error}"))),
        Err(_) => {
            let reason = format!("{address} did not answer within {CONNECT_TIME_LIMIT:?}");
            return Err(Failed::Unreachable(reason));
        }
    };
    let hello = Hello {
        purpose,
        name: shared.options.name.clone(),
        cluster: shared.cluster(),
        data_key_print: shared.options.data_key_print.clone(),
        shown: shared.shown(),
    };
    let shaken = tokio::time::timeout(HANDSHAKE_TIME_LIMIT, async {
        let (mut stream, credentials) =
            secure(shared, tcp, address).await.map_err(Failed::Unreachable)?;
        match handshake::dial(&mut stream, &credentials, &hello, judge).await {
            Ok(welcome) => Ok((stream, welcome)),
            Err(HandshakeError::Refused(refusal)) => Err(Failed::Refused(refusal)),
            Err(HandshakeError::RefusedByPeer(refusal)) => Err(Failed::RefusedByPeer(refusal)),
            Err(error) => Err(Failed::Unreachable(format!("{address}: {error}"))),
        }
    });
    let late =
        || Failed::Unreachable(format!("{address}: no handshake within {HANDSHAKE_TIME_LIMIT:?}"));
    shaken.await.unwrap_or_else(|_| Err(late()))
}

/// Sets up TLS, if it is configured. Also returns how the other side is authenticated.
async fn secure(
    shared: &Shared,
    tcp: TcpStream,
    address: &str,
) -> Result<(Stream, Credentials), String> {
    let Some(material) = shared.options.tls.clone() else {
        return Ok((Box::new(tcp), Credentials::of_token(shared.options.token.as_ref())));
    };
    // Checking the certificate files may block.
    let config = tokio::task::spawn_blocking(move || material.client_config()).await;
    let config = config.map_err(|error| error.to_string())?;
    let host = host_of(address);
    let name = ServerName::try_from(host.to_owned())
        .map_err(|_| format!("{host:?} is neither a host name nor an IP address"))?;
    let stream = TlsConnector::from(config).connect(name, tcp).await.map_err(|error| {
        let text = format!("{address}: TLS: {error}");
        if shared.reports.is_new(address, &text) {
            log::warn!("no TLS with another member: {text}; see docs/tls.md");
        }
        text
    })?;
    shared.reports.forget(address);
    let role = role_of(stream.get_ref().1.peer_certificates().unwrap_or_default());
    Ok((Box::new(stream), Credentials::Certificate(role)))
}

/// The host in `host:port`, without the brackets of an IPv6 address.
fn host_of(address: &str) -> &str {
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
pub(super) async fn call(
    shared: &Shared,
    address: String,
    request: PeerRequest,
    time_limit: Duration,
) -> Result<PeerReply, AddressError> {
    let deadline = Instant::now() + time_limit;
    let unreachable =
        |reason: String| AddressError::Unreachable { address: address.clone(), reason };
    let unknown =
        |reason: String| AddressError::OutcomeUnknown { address: address.clone(), reason };
    let bytes_max = shared.options.frame_bytes_max;
    let message = ToAcceptor::Request { id: 0, request: Box::new(request) };
    let message =
        handshake::encode(&message, bytes_max).map_err(|error| unreachable(error.to_string()))?;
    let dialled = timeout_at(deadline, dial_as_non_member(shared, &address)).await;
    let mut stream = match dialled {
        Ok(Ok((stream, _))) => stream,
        Ok(Err(DialError::Refused(refusal))) => {
            return Err(AddressError::Refused { address, refusal });
        }
        Ok(Err(DialError::Unreachable(reason))) => return Err(unreachable(reason)),
        Err(_) => return Err(unreachable(format!("no connection within {time_limit:?}"))),
    };
    let asked = timeout_at(deadline, async {
        handshake::write(&mut stream, &message).await?;
        handshake::read::<ToDialler>(&mut stream, bytes_max).await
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
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::super::{TcpOptions, TcpTransport};
    use super::*;
    use crate::copies::Shown;

    const BYTES_MAX: u32 = 1 << 20;

    fn request(id: u64) -> (Outgoing, oneshot::Receiver<Result<PeerReply, Failure>>) {
        let request = Box::new(PeerRequest::ReadIndex);
        let frame = handshake::encode(&ToAcceptor::Request { id, request }, BYTES_MAX).unwrap();
        let (reply, received) = oneshot::channel();
        (Outgoing { id, address: String::new(), frame, ticket: Arc::default(), reply }, received)
    }

    /// Answers when as many requests are in progress as there may be, and does that again and
    /// again.
    async fn answer_full_lanes(mut peer: tokio::io::DuplexStream) {
        for _ in 0..100 {
            let mut asked = Vec::new();
            while asked.len() < IN_FLIGHT_MAX {
                let message = handshake::read(&mut peer, BYTES_MAX).await.unwrap();
                if let ToAcceptor::Request { id, .. } = message {
                    asked.push(id);
                }
            }
            for id in asked {
                let reply = Box::new(Ok(PeerReply::ReadIndex(Err(String::new()))));
                let reply = handshake::encode(&ToDialler::Reply { id, reply }, BYTES_MAX).unwrap();
                handshake::write(&mut peer, &reply).await.unwrap();
            }
        }
    }

    #[tokio::test]
    async fn a_full_lane_sends_the_next_request_as_soon_as_a_reply_comes() {
        let options = TcpOptions::new("127.0.0.1:0", "one", "the data key");
        let shared = TcpTransport::bind(options).unwrap().shared.clone();
        let contact = shared.contacts.open(NodeId(2), Shown::default().start.process);
        let (sender, queue) = mpsc::channel(QUEUE_MAX);
        let mut lane = Lane { shared, peer: NodeId(2), kind: LaneKind::Prompt, queue };
        let (near, far) = tokio::io::duplex(1 << 20);
        let (first, _reply) = request(0);
        tokio::spawn(async move { lane.converse(Box::new(near), contact, first).await });
        tokio::spawn(async move {
            // A request whose caller has gone would not be sent.
            let mut callers = Vec::new();
            for id in 1.. {
                let (next, caller) = request(id);
                callers.push(caller);
                sender.send(next).await.unwrap();
            }
        });
        // If the lane waited until it looks at the connection, this would take 50 seconds.
        let answered = timeout(Duration::from_secs(20), answer_full_lanes(far)).await;
        assert!(answered.is_ok());
    }

    #[test]
    fn a_request_is_sent_or_given_up_and_never_both() {
        let ticket = Ticket::default();
        assert!(ticket.give_up());
        assert!(!ticket.moves_to(SENT));
        let ticket = Ticket::default();
        assert!(ticket.moves_to(SENT));
        assert!(!ticket.give_up());
    }

    #[tokio::test]
    async fn silence_counts_from_the_first_question_until_something_is_heard() {
        let pending = Pending::default();
        assert_eq!(pending.silence(), None);
        let (sender, receiver) = oneshot::channel();
        pending.asked(1, sender);
        // A caller that has given up does not show that the peer is alive.
        drop(receiver);
        assert!(pending.silence().is_some());
        assert!(lock(&pending.waiting).replies.is_empty(), "a place is kept for one who gave up");
        pending.heard(ToDialler::Pong);
        assert_eq!(pending.silence(), None);
    }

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
