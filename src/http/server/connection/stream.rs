//! The stream of a connection. It passes one request at a time to actix-http, and detects whether
//! the client reads the answers.

use super::Connection;
use super::presence::PresenceCheck;
use super::slots::ConnectionSlots;
use bytes::{Buf, BytesMut};
use std::future::poll_fn;
use std::io;
use std::ops::Deref;
use std::pin::{Pin, pin};
use std::rc::Rc;
use std::task::{Context, Poll, ready};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio_rustls::TlsAcceptor;
use zkpnet_base::tls::TlsMaterial;

/// The most bytes that are read ahead while a request is in progress. This is enough to detect that
/// the client has closed the connection.
const AHEAD_BYTES: usize = 1024;
/// How long the rest of a binary body is read after its answer, while it keeps arriving.
const DISCARD_LIMIT: Duration = Duration::from_secs(300);
const DISCARDED_BYTES: usize = 32 << 10;

/// A TCP connection, or TLS over one.
trait Io: AsyncRead + AsyncWrite + Unpin {}
impl<T: AsyncRead + AsyncWrite + Unpin> Io for T {}

/// A connection's slot. Dropping it releases the slot.
struct Slot(Rc<Connection>);

impl Deref for Slot {
    type Target = Rc<Connection>;

    fn deref(&self) -> &Rc<Connection> {
        &self.0
    }
}

impl Drop for Slot {
    fn drop(&mut self) {
        self.0.slots.leave(&self.0);
    }
}

/// A stream that limits what its client can cost.
pub(crate) struct LimitedStream {
    io: Box<dyn Io>,
    /// Bytes that were read and not passed on yet.
    ahead: BytesMut,
    presence: PresenceCheck,
    connection: Rc<Slot>,
}

impl LimitedStream {
    /// Assigns a slot to the connection.
    pub(crate) fn new(io: TcpStream, slots: &Rc<ConnectionSlots>) -> Self {
        Self::over(Box::new(io), Rc::new(Slot(slots.admit())))
    }

    fn over(io: Box<dyn Io>, connection: Rc<Slot>) -> Self {
        Self { io, ahead: BytesMut::new(), presence: PresenceCheck::default(), connection }
    }

    /// Assigns a slot to the connection, and completes its TLS handshake. Until then, the
    /// connection waits for its client like one that has sent half a request: it is closed after
    /// `REST_LIMIT`, or earlier if others need its slot.
    ///
    /// # Errors
    /// Fails if the client does not speak TLS, or the connection was closed.
    pub(crate) async fn secured(
        io: TcpStream,
        slots: &Rc<ConnectionSlots>,
        tls: TlsMaterial,
    ) -> io::Result<Self> {
        let connection = Rc::new(Slot(slots.admit()));
        connection.is_in_handshake.set(true);
        let mut handshake = pin!(TlsAcceptor::from(tls.server_config()).accept(io));
        let secured = poll_fn(|cx| {
            connection.remember(cx.waker());
            if connection.is_closed.get() {
                return Poll::Ready(Err(io::ErrorKind::TimedOut.into()));
            }
            handshake.as_mut().poll(cx)
        });
        let io = Box::new(secured.await?);
        connection.is_in_handshake.set(false);
        Ok(Self::over(io, connection))
    }

    /// The connection's state. The server attaches it to each request of the connection.
    pub(crate) fn connection(&self) -> Rc<Connection> {
        Rc::clone(&self.connection.0)
    }

    /// Records whether the client reads its answers. Fails if the connection was closed because the
    /// client does not.
    fn written<T>(&self, cx: &Context<'_>, written: Poll<io::Result<T>>) -> Poll<io::Result<T>> {
        self.connection.remember(cx.waker());
        if written.is_pending() && self.connection.is_closed.get() {
            return Poll::Ready(Err(io::ErrorKind::TimedOut.into()));
        }
        self.connection.set_unread(written.is_pending());
        written
    }

    /// Passes no bytes on. Reads a little ahead if the buffer is empty, to notice the end of the
    /// connection. actix-http does not learn of it during a request: after an error it would drop
    /// the handler, even that of a write.
    fn hold(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        if self.ahead.is_empty() && !self.connection.is_client_done.get() {
            let mut bytes = [0; AHEAD_BYTES];
            let mut bytes = ReadBuf::new(&mut bytes);
            let read = ready!(Pin::new(&mut self.io).poll_read(cx, &mut bytes));
            if read.is_ok() && !bytes.filled().is_empty() {
                self.ahead.extend_from_slice(bytes.filled());
                self.connection.has_more.set(true);
            } else {
                self.connection.is_client_done.set(true);
            }
        }
        if self.connection.is_being_judged() {
            // actix-http parses what it has received only after a read returned `Pending`. It must
            // then be woken to read again.
            cx.waker().wake_by_ref();
            return Poll::Pending;
        }
        if !self.connection.is_client_done.get() {
            return Poll::Pending;
        }
        if !self.connection.is_serving.get() {
            return Poll::Ready(Ok(()));
        }
        // While bytes are unread, a response is under way and nothing can be sent ahead.
        if self.connection.ends_with_client.get() && !self.connection.is_unread.get() {
            ready!(self.presence.poll_left(Pin::new(&mut *self.io), cx));
            self.connection.has_client_left.set(true);
        }
        Poll::Pending
    }

    /// Goes on reading a binary body that was answered early, after actix-http has given up on it.
    /// Many clients read nothing until they have sent everything. A reset would hide the answer.
    fn discard_rest(&mut self) {
        if !self.connection.has_binary_body.get() || !self.connection.is_within_body() {
            return;
        }
        let mut rest = Self {
            io: std::mem::replace(&mut self.io, Box::new(tokio::io::empty())),
            ahead: std::mem::take(&mut self.ahead),
            presence: PresenceCheck::default(),
            connection: Rc::clone(&self.connection),
        };
        let discard = async move {
            let mut bytes = vec![0; DISCARDED_BYTES];
            while rest.connection.is_within_body() && matches!(rest.read(&mut bytes).await, Ok(1..))
            {
            }
        };
        actix_rt::spawn(tokio::time::timeout(DISCARD_LIMIT, discard));
    }
}

impl AsyncRead for LimitedStream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let this = &mut *self;
        this.connection.remember(cx.waker());
        if this.connection.is_cut_off() {
            // An error and not the end of the stream: otherwise half a body would be answered as
            // the client's mistake.
            return Poll::Ready(Err(io::ErrorKind::ConnectionAborted.into()));
        }
        if this.connection.has_ended() {
            return Poll::Ready(Ok(()));
        }
        if !this.connection.may_pass_on() {
            return this.hold(cx);
        }
        if this.connection.is_client_done.get() {
            return Poll::Ready(Ok(()));
        }
        if this.ahead.is_empty() {
            let before = buf.filled().len();
            ready!(Pin::new(&mut this.io).poll_read(cx, buf))?;
            let end = before + this.connection.pass_on(&buf.filled()[before..]);
            this.ahead.extend_from_slice(&buf.filled()[end..]);
            buf.set_filled(end);
        } else {
            let there = &this.ahead[..this.ahead.len().min(buf.remaining())];
            let taken = this.connection.pass_on(there);
            buf.put_slice(&there[..taken]);
            this.ahead.advance(taken);
        }
        if this.ahead.is_empty() {
            // Frees the buffer, so that an idle connection needs no memory for it.
            this.ahead = BytesMut::new();
        }
        this.connection.has_more.set(!this.ahead.is_empty());
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for LimitedStream {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &[u8],
    ) -> Poll<io::Result<usize>> {
        let sent_ahead = self.presence.take_sent(buf);
        if sent_ahead > 0 {
            return Poll::Ready(Ok(sent_ahead));
        }
        let written = Pin::new(&mut self.io).poll_write(cx, buf);
        self.written(cx, written)
    }

    /// TLS accepts some bytes that the client does not read. Only flushing shows that. actix-http
    /// flushes after all bytes were accepted.
    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let flushed = Pin::new(&mut self.io).poll_flush(cx);
        self.written(cx, flushed)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(Pin::new(&mut self.io).poll_shutdown(cx))?;
        self.discard_rest();
        Poll::Ready(Ok(()))
    }
}
