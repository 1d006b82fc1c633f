//! How actors run: requests with time limits, a supervisor, and threads for long computations.
//!
//! **Requests.** A typed message goes into a bounded mailbox, and the answer must come within a
//! time limit. actix's own `Addr::send` waits for room in a full mailbox. A caller that gives up
//! cannot tell whether its message was accepted. Here a full mailbox fails at once
//! ([`AskError::Full`]), and the message was surely not executed. A lost reply is a separate error
//! ([`AskError::NoReply`]), whose outcome is unknown.

mod cache;
mod cores;
mod cpu_pool;
mod loops;
mod queues;
mod shares;
mod supervisor;
mod throttle;
mod wiping;

pub use cache::{Cache, Usage};
pub use cores::{StopOnDrop, on_idle_thread, on_own_threads};
pub use cpu_pool::{CpuPool, JobError};
pub use loops::Loops;
pub use shares::{NoShare, QuotaOwner, Share, Shares};
pub use supervisor::{GivenUp, Supervised, Supervisor, SupervisorHandle, Thread};
pub use throttle::{Ahead, Throttle, Turn};
pub use wiping::wipe_soon;

use actix::{Actor, Addr, Context, Handler, Message};
use futures_util::FutureExt as _;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, oneshot, watch};

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum AskError {
    /// The mailbox is full. The message was not accepted.
    #[error("{0} is overloaded")]
    Full(&'static str),
    /// The actor is down, and its supervisor may be rebuilding it. The message was not accepted.
    #[error("{0} is not running")]
    Stopped(&'static str),
    /// The message was accepted, but its answer did not come. It may have been executed.
    #[error("{0} did not answer")]
    NoReply(&'static str),
}

/// A message that expects an answer. Handlers answer through [`Ask::reply`], at once or from a
/// detached task.
pub struct Ask<M: Message> {
    pub message: M,
    pub reply: ReplyTo<M::Result>,
}

impl<M: Message> Message for Ask<M> {
    type Result = ();
}

/// Receives the answer to a request. The caller may have given up; the actor need not care.
pub struct ReplyTo<R>(oneshot::Sender<R>);

impl<R> ReplyTo<R> {
    pub(super) fn channel() -> (Self, oneshot::Receiver<R>) {
        let (sender, receiver) = oneshot::channel();
        (Self(sender), receiver)
    }

    /// Whether the caller still waits for the answer.
    pub(super) fn is_awaited(&self) -> bool {
        !self.0.is_closed()
    }

    /// For tests that ignore the answer.
    #[cfg(test)]
    pub(super) fn to_nobody() -> Self {
        Self(oneshot::channel().0)
    }

    pub fn send(self, response: R) {
        // This fails if the caller has given up. The work is done all the same.
        drop(self.0.send(response));
    }
}

/// Limits the requests to a service that has no mailbox: how many run at once, and how long each
/// may take. A request that panics fails alone. Clones share the limit.
#[derive(Clone)]
pub(super) struct RequestLimit {
    name: &'static str,
    slots: Arc<Semaphore>,
}

impl RequestLimit {
    pub(super) fn new(name: &'static str, slots: usize) -> Self {
        Self { name, slots: Arc::new(Semaphore::new(slots)) }
    }

    /// Reserves a place until the result is dropped.
    pub(super) fn enter(&self) -> Result<OwnedSemaphorePermit, AskError> {
        Arc::clone(&self.slots).try_acquire_owned().map_err(|_| AskError::Full(self.name))
    }

    pub(super) async fn run<T>(
        &self,
        limit: Duration,
        work: impl Future<Output = T>,
    ) -> Result<T, AskError> {
        let _slot = self.enter()?;
        // A request changes nothing in memory that outlives it.
        let response = tokio::time::timeout(limit, AssertUnwindSafe(work).catch_unwind()).await;
        response.ok().and_then(Result::ok).ok_or(AskError::NoReply(self.name))
    }
}

/// The address of a supervised actor. It stays valid when the supervisor rebuilds the actor.
pub struct Address<A: Actor> {
    name: &'static str,
    current: watch::Receiver<Option<Addr<A>>>,
}

impl<A: Actor> Clone for Address<A> {
    fn clone(&self) -> Self {
        Self { name: self.name, current: self.current.clone() }
    }
}

impl<A: Actor<Context = Context<A>>> Address<A> {
    pub(super) const fn new(name: &'static str, current: watch::Receiver<Option<Addr<A>>>) -> Self {
        Self { name, current }
    }

    /// Sends a request, and waits for the answer for at most `limit`.
    pub async fn ask<M>(&self, message: M, limit: Duration) -> Result<M::Result, AskError>
    where
        M: Message + Send + 'static,
        M::Result: Send + 'static,
        A: Handler<Ask<M>>,
    {
        let (sender, receiver) = oneshot::channel();
        self.tell(Ask { message, reply: ReplyTo(sender) })?;
        match tokio::time::timeout(limit, receiver).await {
            Ok(Ok(response)) => Ok(response),
            Ok(Err(_)) | Err(_) => Err(AskError::NoReply(self.name)),
        }
    }

    /// Puts a message into the mailbox and does not wait.
    pub fn tell<M>(&self, message: M) -> Result<(), AskError>
    where
        M: Message<Result = ()> + Send + 'static,
        A: Handler<M>,
    {
        // Always use the one shared sender. actix counts a mailbox's room per sender and grants
        // every clone of an address one message of its own. A fresh clone would never find the
        // mailbox full.
        let current = self.current.borrow();
        let address = current.as_ref().ok_or(AskError::Stopped(self.name))?;
        address.try_send(message).map_err(|error| match error {
            actix::prelude::SendError::Full(_) => AskError::Full(self.name),
            actix::prelude::SendError::Closed(_) => AskError::Stopped(self.name),
        })
    }
}
