//! Outgoing requests: a connection to one member, managed by one task. Many requests can be in
//! progress at once, each with its own id.
//!
//! There are two lanes to each member. One carries heartbeats, votes and small entries. The other
//! carries chunks of snapshots and keys, and large entries. So on a slow network a heartbeat does
//! not wait behind megabytes. A lane connects when there is a request to send. After a failed
//! attempt it refuses requests for a moment. It pings a silent peer to detect a dead connection.

mod connect;

pub use connect::AddressError;
pub(super) use connect::{HANDSHAKE_TIME_LIMIT, call, dial_as_non_member, host_of};

use super::Shared;
use super::contacts::Contact;
use super::frames::{self, Failure, Stream, ToAcceptor, ToDialler, WireError};
use crate::transport::{PeerReply, PeerRequest};
use crate::types::NodeId;
use connect::dial_member;
use parking_lot::Mutex;
use std::collections::HashMap;
use std::ops::ControlFlow;
use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering};
use std::time::Duration;
use tokio::io::{BufReader, ReadHalf, WriteHalf};
use tokio::sync::{Notify, mpsc, oneshot};
use tokio::task::JoinHandle;
use tokio::time::{Instant, timeout};
use zkpnet_base::common::Pause;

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
    pub(super) const fn from_request(request: &PeerRequest) -> Self {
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
        let mut waiting = self.waiting.lock();
        waiting.replies.insert(id, reply);
        waiting.silent_since.get_or_insert_with(Instant::now);
    }

    fn heard(&self, message: ToDialler) {
        let mut waiting = self.waiting.lock();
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
        let mut waiting = self.waiting.lock();
        waiting.replies.retain(|_, reply| !reply.is_closed());
        waiting.silent_since.map(|since| since.elapsed())
    }

    fn has_capacity(&self) -> bool {
        self.waiting.lock().replies.len() < IN_FLIGHT_MAX
    }

    fn fail_all(&self, reason: &str) {
        for (_, reply) in self.waiting.lock().replies.drain() {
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
            let has_capacity = pending.has_capacity();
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
                () = pending.activity.notified(), if !has_capacity => {}
                received = self.queue.recv(), if has_capacity => match received {
                    Some(outgoing) => next = Some(outgoing),
                    None => break (None, "the transport is closed".to_owned()),
                },
            }
        };
        tracing::debug!(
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
        let written = timeout(self.kind.silence_max(), frames::write(writer, frame)).await;
        written.unwrap_or_else(|_| Err(WireError::Io(std::io::ErrorKind::TimedOut.into())))
    }

    async fn ping(&self, writer: &mut WriteHalf<Stream>) -> Result<(), WireError> {
        let ping = frames::encode(&ToAcceptor::Ping, self.shared.options.frame_bytes_max)?;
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
        match frames::read(&mut reader, bytes_max).await {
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

#[cfg(test)]
mod tests {
    use super::super::{TcpOptions, TcpTransport};
    use super::*;
    use crate::copies::StorageClaim;

    const BYTES_MAX: u32 = 1 << 20;

    fn request(id: u64) -> (Outgoing, oneshot::Receiver<Result<PeerReply, Failure>>) {
        let request = Box::new(PeerRequest::ReadIndex);
        let frame = frames::encode(&ToAcceptor::Request { id, request }, BYTES_MAX).unwrap();
        let (reply, received) = oneshot::channel();
        (Outgoing { id, address: String::new(), frame, ticket: Arc::default(), reply }, received)
    }

    /// Answers when as many requests are in progress as there may be, and does that again and
    /// again.
    async fn answer_full_lanes(mut peer: tokio::io::DuplexStream) {
        for _ in 0..100 {
            let mut asked = Vec::new();
            while asked.len() < IN_FLIGHT_MAX {
                let message = frames::read(&mut peer, BYTES_MAX).await.unwrap();
                if let ToAcceptor::Request { id, .. } = message {
                    asked.push(id);
                }
            }
            for id in asked {
                let reply = Box::new(Ok(PeerReply::ReadIndex(Err(String::new()))));
                let reply = frames::encode(&ToDialler::Reply { id, reply }, BYTES_MAX).unwrap();
                frames::write(&mut peer, &reply).await.unwrap();
            }
        }
    }

    #[tokio::test]
    async fn a_full_lane_sends_the_next_request_as_soon_as_a_reply_comes() {
        let options = TcpOptions::new("127.0.0.1:0", "one", "the data key");
        let shared = TcpTransport::bind(options).unwrap().shared.clone();
        let contact = shared.contacts.open(NodeId(2), StorageClaim::default().start.process);
        let (sender, queue) = mpsc::channel(QUEUE_MAX);
        let mut lane = Lane { shared, peer: NodeId(2), kind: LaneKind::Prompt, queue };
        let (near, far) = tokio::io::duplex(1 << 20);
        let (first, _reply) = request(0);
        tokio::spawn(async move { lane.converse(Box::new(near), contact, first).await });
        tokio::spawn(async move {
            // A request whose caller has gone would not be sent.
            let mut callers = Vec::new();
            for id in 1..=u64::MAX {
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
        assert!(pending.waiting.lock().replies.is_empty(), "a place is kept for one who gave up");
        pending.heard(ToDialler::Pong);
        assert_eq!(pending.silence(), None);
    }
}
