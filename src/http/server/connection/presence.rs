//! Finds out whether a client that has closed its side of the connection still reads.
//!
//! A client that has left and one that has only finished sending look the same: the stream ends.
//! Only a write tells them apart. The system of a client that has left answers it with a reset, and
//! the next write fails. Every response begins with the same bytes. So these bytes are sent ahead,
//! one at a time, and are left out of the response. A client that still reads gets the same bytes
//! as any other.

use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;
use tokio::io::AsyncWrite;
use tokio::time::{Sleep, sleep};

/// The beginning of every response.
const START: &[u8; 7] = b"HTTP/1.";
/// The pause before each of these bytes, in milliseconds. A reset takes a round trip, and more
/// behind a proxy.
const PAUSES: [u64; START.len()] = [10, 20, 100, 400, 1500, 6000, 20_000];

#[derive(Default)]
pub(super) struct PresenceCheck {
    /// How many bytes of the next response were sent ahead.
    sent: usize,
    pause: Option<Pin<Box<Sleep>>>,
}

impl PresenceCheck {
    /// Completes when the client is known to have left. Call it only between two responses.
    pub(super) fn poll_left(
        &mut self,
        mut io: Pin<&mut (impl AsyncWrite + ?Sized)>,
        cx: &mut Context<'_>,
    ) -> Poll<()> {
        while let Some(&millis) = PAUSES.get(self.sent) {
            let pause =
                self.pause.get_or_insert_with(|| Box::pin(sleep(Duration::from_millis(millis))));
            ready!(pause.as_mut().poll(cx));
            let byte = &START[self.sent..=self.sent];
            if !matches!(ready!(io.as_mut().poll_write(cx, byte)), Ok(1)) {
                return Poll::Ready(());
            }
            (self.sent, self.pause) = (self.sent + 1, None);
            if matches!(io.as_mut().poll_flush(cx), Poll::Ready(Err(_))) {
                return Poll::Ready(());
            }
        }
        Poll::Pending
    }

    /// How many of these first bytes of a response the client has already.
    pub(super) fn take_sent(&mut self, response: &[u8]) -> usize {
        let sent = self.sent.min(response.len());
        self.sent -= sent;
        sent
    }
}
