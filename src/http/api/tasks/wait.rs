//! `?wait=` of a submission: the response is held until the new task has ended.
//!
//! The task is durable before the wait begins. Whatever interrupts the wait, the client therefore
//! gets 202 with the task's id, and never an error that would make it submit again.

use super::read::requested_wait;
use super::{accepted_with, respond_accepted};
use crate::access;
use crate::api::call::Call;
use crate::api::tasks::document::submission_document;
use crate::disconnect;
use crate::state::Limits;
use actix_web::http::StatusCode;
use actix_web::{HttpRequest, HttpResponse};
use std::time::Duration;
use tokio::time::{Instant, timeout_at};
use zkpnet_actors::coordinator::tasks::{Accepted, AwaitTask, Receipt, TaskView};
use zkpnet_actors::runtime::wipe_soon;
use zkpnet_api::TaskDocument;
use zkpnet_macros::api_object;

/// The `message` of a response with a task that has ended.
pub const ENDED_MESSAGE: &str = "the task has ended";
/// Time for the last read of the task after the wait. It is shorter than the middleware's grace.
const LAST_READ: Duration = Duration::from_secs(3);

/// A submitted task that has ended. It has every field of the response 202, too.
#[api_object(as = EndedAnswer)]
pub(crate) struct EndedResponse {
    #[serde(flatten)]
    task: TaskDocument,
    /// A text for people.
    message: &'static str,
}

/// How long a submission may wait for its task.
#[derive(Clone, Copy, Debug)]
pub struct Wait {
    length: Duration,
    /// A slow submission shortens the wait, so that the request stays within its time limit.
    latest_end: Instant,
}

impl Wait {
    /// Must be called when the request begins. `length` is cut to the server's limit.
    pub fn new(length: Duration, limits: &Limits) -> Self {
        let length = length.min(limits.wait_max);
        Self { length, latest_end: Instant::now() + limits.request_timeout + length }
    }

    /// The request's `wait`, if it has one. The middleware has refused an invalid or repeated one.
    pub fn requested(request: &HttpRequest, limits: &Limits) -> Option<Self> {
        requested_wait(request.query_string()).map(|length| Self::new(length, limits))
    }

    /// The same wait, for a request whose time limit begins now.
    pub fn restarted(self, limits: &Limits) -> Self {
        Self::new(self.length, limits)
    }

    /// Runs `read` with the time that it may wait. Returns `None` if it overruns that time.
    pub async fn run<T>(self, read: impl AsyncFnOnce(Duration) -> Option<T>) -> Option<T> {
        if self.length.is_zero() {
            return None;
        }
        disconnect::end_with_client();
        let now = Instant::now();
        let end = self.latest_end.min(now + self.length);
        timeout_at(end + LAST_READ, read(end.saturating_duration_since(now))).await.ok()?
    }
}

/// The task, if it ends in time and the caller may still see it. The response must have its proof.
pub(crate) async fn ended(call: &Call, accepted: &Accepted, wait: Wait) -> Option<TaskView> {
    let Call { state, caller, .. } = call;
    // The inputs were decoded on this thread, and the middleware wipes it only after the response.
    wipe_soon();
    let tenant = caller.tenant;
    let task = accepted.task;
    let read = async |limit| state.tasks.wait(AwaitTask { tenant, task, limit }).await.ok();
    let view = tokio::select! {
        view = wait.run(read) => view?,
        // Waiting requests must not delay the shutdown.
        () = state.readiness.until_draining() => return None,
    };
    let is_shown = !view.task.is_open() && access::recheck(state, *caller).is_ok();
    is_shown.then_some(view).inspect(|view| super::note_received(&call.request, state, view))
}

/// The response to an accepted submission: its task if that ends within `wait`, otherwise 202.
pub(crate) async fn respond_after(
    wait: Option<Wait>,
    call: Call,
    receipt: &Receipt,
) -> HttpResponse {
    let view = match wait {
        Some(wait) => ended(&call, &receipt.accepted, wait).await,
        None => None,
    };
    match view {
        Some(view) => {
            let task = submission_document(&call.state, &call.timing_visibility(), &view, call.id);
            let body = EndedResponse { task, message: ENDED_MESSAGE };
            accepted_with(StatusCode::OK, receipt).json(body)
        }
        None => respond_accepted(receipt, call.id),
    }
}
