//! Tools to block an actor's thread from outside. An actor's reply wakes the caller on the actor's
//! own thread, so a waker can act there like a defect of the actor.

use crate::actors::support::poll_until;
use std::pin::Pin;
use std::sync::{Arc, Mutex, mpsc};
use std::task::{Context, Poll, Wake};

/// Blocks the actor's thread until it is dropped.
pub(crate) struct Stall<F> {
    _asked: Pin<Box<F>>,
    _release: mpsc::Sender<()>,
}

struct Holding {
    held: mpsc::Sender<()>,
    release: Mutex<mpsc::Receiver<()>>,
}

impl Wake for Holding {
    fn wake(self: Arc<Self>) {
        let _ = self.held.send(());
        // Returns an error when the `Stall` is dropped.
        let _ = self.release.lock().unwrap().recv();
    }
}

/// Sends a request and blocks the thread that answers it.
pub(crate) async fn stall<F: Future>(mut question: impl FnMut() -> F) -> Stall<F> {
    let (held, is_held) = mpsc::channel();
    let (let_go, release) = mpsc::channel();
    let waker = Arc::new(Holding { held, release: Mutex::new(release) }).into();
    // An answer that arrives before the first poll does not call the waker, so this may need
    // several requests.
    let asked = poll_until("a question waits for its answer", async || {
        let mut asked = Box::pin(question());
        asked.as_mut().poll(&mut Context::from_waker(&waker)).is_pending().then_some(asked)
    })
    .await;
    poll_until("the actor's thread is held", async || is_held.try_recv().ok()).await;
    Stall { _asked: asked, _release: let_go }
}

pub(crate) fn poll_once<F: Future + Unpin>(future: &mut F) -> Poll<F::Output> {
    Pin::new(future).poll(&mut Context::from_waker(futures_util::task::noop_waker_ref()))
}
