//! Requests whose body is sent while it is read, and is never in memory as a whole.

use super::{ExchangeError, HttpClient};
use bytes::Bytes;
use http_body_util::Either;
use hyper::body::{Body, Frame, SizeHint};
use hyper::{Request, Response};
use std::io;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;
use tokio::sync::mpsc;

/// How long the server may accept nothing. It may first wait for an earlier request with the same
/// idempotency key.
const STALL_LIMIT: Duration = Duration::from_secs(90);
/// How long the answer may take after the body's end. The server copies the body to others first.
const RESPONSE_LIMIT: Duration = Duration::from_secs(240);

/// Where the bytes of a body come from.
pub trait BodySource {
    type Error;

    /// Returns some further bytes. It is not called after the body's end.
    fn next_chunk(&mut self) -> impl Future<Output = Result<Bytes, Self::Error>>;
}

pub(super) struct StreamedBody {
    chunks: mpsc::Receiver<Bytes>,
    bytes_left: u64,
}

impl Body for StreamedBody {
    type Data = Bytes;
    type Error = io::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<io::Result<Frame<Bytes>>>> {
        if self.bytes_left == 0 {
            return Poll::Ready(None);
        }
        // An error breaks the connection, so that the server does not wait for the rest.
        let chunk = ready!(self.chunks.poll_recv(cx));
        let chunk = chunk.ok_or_else(|| io::Error::from(io::ErrorKind::UnexpectedEof))?;
        self.bytes_left = self.bytes_left.saturating_sub(chunk.len() as u64);
        Poll::Ready(Some(Ok(Frame::data(chunk))))
    }

    fn is_end_stream(&self) -> bool {
        self.bytes_left == 0
    }

    fn size_hint(&self) -> SizeHint {
        SizeHint::with_exact(self.bytes_left)
    }
}

impl HttpClient {
    /// Sends a request with so many bytes of `source` as its body, and reads the whole answer. An
    /// early answer ends the sending. The outer error is that of the source.
    pub async fn upload<S: BodySource>(
        &self,
        request: Request<Bytes>,
        bytes: u64,
        source: &mut S,
    ) -> Result<Result<Response<Bytes>, ExchangeError>, S::Error> {
        let (sender, chunks) = mpsc::channel(1);
        let request = request.map(|_| Either::Right(StreamedBody { chunks, bytes_left: bytes }));
        let exchange = async { self.collect(self.send_body(request).await?).await };
        tokio::select! {
            biased;
            response = exchange => Ok(response),
            late = feed(source, bytes, &sender) => Ok(Err(late?)),
        }
    }
}

/// Passes the body on. Returns only if the source fails, or the server is too slow.
async fn feed<S: BodySource>(
    source: &mut S,
    mut bytes_left: u64,
    sender: &mpsc::Sender<Bytes>,
) -> Result<ExchangeError, S::Error> {
    while bytes_left > 0 {
        let chunk = source.next_chunk().await?;
        bytes_left = bytes_left.saturating_sub(chunk.len() as u64);
        match tokio::time::timeout(STALL_LIMIT, sender.send(chunk)).await {
            Ok(Ok(())) => {}
            // The exchange ends with an answer or with the cause.
            Ok(Err(_)) => break,
            Err(_) => return Ok(ExchangeError::Late(STALL_LIMIT)),
        }
    }
    tokio::time::sleep(RESPONSE_LIMIT).await;
    Ok(ExchangeError::Late(RESPONSE_LIMIT))
}
