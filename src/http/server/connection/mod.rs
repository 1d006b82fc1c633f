//! Limits what an HTTP connection may cost, and decides which connections are closed when slots run
//! out.
//!
//! actix-http reads all requests that a client has sent before it answers the first one. It also
//! keeps polling while a client does not read its answers
//! (`evidence/actix-http/README.md`). The stream in this module therefore gives actix-http
//! one request at a time. The next request follows after the client has received the answer.
//! Further data of the client stays in the buffers of the operating system.
//!
//! Each serving thread has its own connection slots ([`ConnectionSlots`]), so nothing here needs a
//! lock. When all slots are taken, a new connection replaces one that has no request in progress.
//! If there is none, the new connection may only make health checks. With HTTPS, a connection has
//! its slot from the beginning of its handshake.
//!
//! When a client leaves, its read or its wait ends at once. A write that has arrived whole is
//! finished. A client that has only closed its sending side gets its response (`presence`).

mod framing;
mod presence;
mod slots;
mod stream;

pub(super) use slots::ConnectionSlots;
pub(super) use stream::LimitedStream;

use crate::disconnect::{CONNECTION, Disconnect};
use crate::event_source::EVENT_STREAM;
use crate::request::is_binary;
use actix_web::body::{BodySize, BoxBody, MessageBody};
use actix_web::dev::{RequestHead, ResponseHead, ServiceRequest};
use actix_web::http::header::CONTENT_TYPE;
use bytes::Bytes;
use framing::{Body, Framing};
use std::cell::{Cell, RefCell};
use std::convert::Infallible;
use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::rc::Rc;
use std::task::{Context, Poll, Waker};
use std::time::Instant;

/// The state of a connection. Its stream, its requests and the slots of its thread share it.
pub(super) struct Connection {
    number: u64,
    slots: Rc<ConnectionSlots>,
    /// Whether the connection uses one of the slots for health checks.
    is_for_probes: bool,
    /// Whether the TLS handshake is not complete yet.
    is_in_handshake: Cell<bool>,
    framing: RefCell<Framing>,
    /// Whether a request is in progress, from its head to the end of its answer.
    is_serving: Cell<bool>,
    /// Whether part of an answer waits because the client has not read the earlier part.
    is_unread: Cell<bool>,
    /// Whether the stream holds bytes that it has not passed to actix-http.
    has_more: Cell<bool>,
    /// Whether the client has closed its side of the connection during a request, or has reset it.
    is_client_done: Cell<bool>,
    /// Whether a handler runs that ends when its client leaves.
    ends_with_client: Cell<bool>,
    /// Whether the client is known to read nothing more.
    has_client_left: Cell<bool>,
    /// Whether the connection has received its answer. A connection in a slot for health checks
    /// gets only one.
    is_answered: Cell<bool>,
    /// Whether the latest request has a binary body. Such a body can take minutes to arrive.
    has_binary_body: Cell<bool>,
    /// Since when the connection waits for its client.
    waits_since: Cell<Option<Instant>>,
    is_closed: Cell<bool>,
    task: RefCell<Option<Waker>>,
}

impl Connection {
    fn new(number: u64, slots: Rc<ConnectionSlots>, is_for_probes: bool) -> Self {
        Self {
            number,
            slots,
            is_for_probes,
            is_in_handshake: Cell::new(false),
            framing: RefCell::default(),
            is_serving: Cell::new(false),
            is_unread: Cell::new(false),
            has_more: Cell::new(false),
            is_client_done: Cell::new(false),
            ends_with_client: Cell::new(false),
            has_client_left: Cell::new(false),
            is_answered: Cell::new(false),
            has_binary_body: Cell::new(false),
            waits_since: Cell::new(None),
            is_closed: Cell::new(false),
            task: RefCell::default(),
        }
    }

    /// Stores the waker of the connection's task. It is needed when the connection must continue
    /// without new data from the client.
    fn remember(&self, waker: &Waker) {
        let mut task = self.task.borrow_mut();
        if !task.as_ref().is_some_and(|task| task.will_wake(waker)) {
            *task = Some(waker.clone());
        }
    }

    fn wake(&self) {
        if let Some(task) = self.task.borrow().as_ref() {
            task.wake_by_ref();
        }
    }

    /// Whether no more bytes are read. The rest of a request's body is still read after its answer.
    /// Otherwise the operating system would reset the connection, and the client might not see the
    /// answer.
    fn has_ended(&self) -> bool {
        self.is_closed.get() || (self.is_answered.get() && !self.is_within_body())
    }

    /// Whether the connection was closed during a request.
    fn is_cut_off(&self) -> bool {
        self.is_closed.get() && self.is_serving.get()
    }

    fn is_within_body(&self) -> bool {
        matches!(*self.framing.borrow(), Framing::Body(_))
    }

    /// Updates whether the connection waits for its client. It also waits while a body is
    /// incomplete: otherwise requests with incomplete bodies could hold all slots.
    fn take_turns(self: &Rc<Self>) {
        if self.is_unread.get() || !self.is_serving.get() || self.is_within_body() {
            self.slots.wait(self);
        } else {
            self.slots.wait_no_more(self);
        }
    }

    /// Whether bytes may be passed on. This changes the state, so call it exactly once for each
    /// read of the stream.
    fn may_pass_on(&self) -> bool {
        let mut framing = self.framing.borrow_mut();
        match *framing {
            Framing::Body(_) => true,
            Framing::Head(_) => !self.is_serving.get() && !self.is_unread.get(),
            Framing::Judged { is_seen: false } => {
                *framing = Framing::Judged { is_seen: true };
                false
            }
            // actix-http has parsed the bytes and found no request, only empty lines before a head.
            Framing::Judged { is_seen: true } => {
                *framing = Framing::default();
                !self.is_unread.get()
            }
        }
    }

    /// Whether actix-http has received a whole head and has not parsed it yet.
    fn is_being_judged(&self) -> bool {
        matches!(*self.framing.borrow(), Framing::Judged { .. })
    }

    /// Returns how many of the bytes may be passed on now, and counts them as passed on.
    fn pass_on(self: &Rc<Self>, bytes: &[u8]) -> usize {
        let mut framing = self.framing.borrow_mut();
        let was_between = framing.is_between_requests();
        let taken = framing.take(bytes);
        // A new head has begun. Its time limit starts now, however long the connection was idle.
        let begins = was_between && matches!(*framing, Framing::Head(_)) && taken > 0;
        drop(framing);
        // The rest of a binary body counts as progress even after its answer.
        let goes_on =
            self.is_serving.get() || (self.has_binary_body.get() && self.is_within_body());
        if begins || (goes_on && !self.is_unread.get()) {
            self.take_turns();
        }
        taken
    }

    fn begin(self: &Rc<Self>, head: &RequestHead) {
        *self.framing.borrow_mut() = Body::of(head).map_or_else(Framing::default, Framing::Body);
        self.is_serving.set(true);
        self.has_binary_body.set(is_binary(head.headers()));
        self.take_turns();
    }

    fn end(self: &Rc<Self>) {
        self.is_serving.set(false);
        self.ends_with_client.set(false);
        self.is_answered.set(self.is_for_probes);
        self.slots.wait(self);
        if self.has_more.get() || self.is_for_probes || self.is_client_done.get() {
            self.wake();
        }
    }

    /// Records whether the client reads its answers.
    fn set_unread(self: &Rc<Self>, is_unread: bool) {
        if self.is_unread.replace(is_unread) == is_unread {
            return;
        }
        self.take_turns();
        if !is_unread && self.has_more.get() {
            self.wake();
        }
    }
}

impl Disconnect for Connection {
    fn end_with_client(&self) {
        self.ends_with_client.set(true);
        if self.is_client_done.get() {
            self.wake();
        }
    }
}

/// A request in progress. Dropping it lets the connection read the next request.
pub(super) struct Serving(Rc<Connection>);

impl Serving {
    /// Marks the request as in progress. `None` if the request has no connection, as in some tests.
    pub(super) fn begin(request: &ServiceRequest) -> Option<Self> {
        let connection = Rc::clone(request.conn_data::<Rc<Connection>>()?);
        connection.begin(request.head());
        Some(Self(connection))
    }

    /// Whether the connection may only make health checks.
    pub(super) fn is_for_probes(&self) -> bool {
        self.0.is_for_probes
    }

    /// Runs a request's handler. `None` if it was dropped because the client has left.
    pub(super) async fn attend<T>(
        serving: Option<&Self>,
        is_read: bool,
        handler: impl Future<Output = T>,
    ) -> Option<T> {
        let Some(Self(connection)) = serving else { return Some(handler.await) };
        if is_read {
            connection.end_with_client();
        }
        let mut handler = pin!(CONNECTION.scope(Rc::<Connection>::clone(connection), handler));
        // The stream is read on the same task, and before this is polled.
        let response = poll_fn(|cx| match handler.as_mut().poll(cx) {
            Poll::Pending if connection.has_client_left.get() => Poll::Ready(None),
            polled => polled.map(Some),
        })
        .await;
        connection.ends_with_client.set(false);
        response
    }

    /// Keeps the request in progress until its answer's body is sent.
    pub(super) fn until_sent(self, head: &ResponseHead, body: BoxBody) -> BoxBody {
        if matches!(body.size(), BodySize::None | BodySize::Sized(0)) {
            return body;
        }
        let kind = head.headers().get(CONTENT_TYPE);
        let is_endless = kind.is_some_and(|kind| kind.as_bytes() == EVENT_STREAM.as_bytes());
        match body.try_into_bytes() {
            Ok(bytes) => BoxBody::new(Chunks(bytes)),
            Err(body) => BoxBody::new(Sent { body, serving: self, is_endless }),
        }
    }
}

impl Drop for Serving {
    fn drop(&mut self) {
        self.0.end();
    }
}

const CHUNK_BYTES: usize = 32 << 10;

/// A body that is produced while it is sent.
struct Sent {
    body: BoxBody,
    serving: Serving,
    /// Whether the body is a stream of events, which may never end by itself.
    is_endless: bool,
}

impl MessageBody for Sent {
    type Error = <BoxBody as MessageBody>::Error;

    fn size(&self) -> BodySize {
        self.body.size()
    }

    fn poll_next(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Bytes, Self::Error>>> {
        // actix-http goes on sending after the client has closed its side. A stream without events
        // would then keep its place until a later write fails. The end of the connection wakes the
        // task that polls this.
        if self.is_endless && self.serving.0.is_client_done.get() {
            return Poll::Ready(None);
        }
        Pin::new(&mut self.body).poll_next(cx)
    }
}

/// A body in memory. actix-http copies what it gets into the connection's buffer. If that were the
/// whole body, a client that reads nothing would cost as much.
struct Chunks(Bytes);

impl MessageBody for Chunks {
    type Error = Infallible;

    fn size(&self) -> BodySize {
        BodySize::Sized(self.0.len() as u64)
    }

    fn poll_next(
        mut self: Pin<&mut Self>,
        _: &mut Context<'_>,
    ) -> Poll<Option<Result<Bytes, Infallible>>> {
        let length = self.0.len().min(CHUNK_BYTES);
        Poll::Ready((length > 0).then(|| Ok(self.0.split_to(length))))
    }
}
