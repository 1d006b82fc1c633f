//! What a client is told when no coordinator answers its read.

use super::retries::{ReplyClass, classify};
use crate::coordinators::{Coordinator, CoordinatorStatus, Coordinators, Reply};
use std::sync::Arc;
use tokio::time::Instant;
use zkpnet_http::{Problem, ProblemCode};

/// The errors of the coordinators in one round.
#[derive(Default)]
pub(super) struct Refusals {
    /// The latest error of a coordinator that is busy or has a defect.
    worth_telling: Option<Reply>,
    unavailable: Vec<(Arc<Coordinator>, Reply)>,
}

impl Refusals {
    /// Returns an answer if it is final, and else records it.
    pub(super) fn sift(&mut self, by: &Arc<Coordinator>, reply: Reply) -> Option<Reply> {
        match classify(&reply) {
            ReplyClass::Final => return Some(reply),
            // A busy coordinator is healthy, but another one may have capacity.
            ReplyClass::Busy | ReplyClass::Defect => self.worth_telling = Some(reply),
            ReplyClass::Unavailable => {
                by.mark_unhealthy();
                self.unavailable.push((Arc::clone(by), reply));
            }
            ReplyClass::Elsewhere | ReplyClass::Unknown => by.mark_unhealthy(),
        }
        None
    }

    /// The error of a coordinator that takes requests. `None` if another round may succeed.
    pub(super) async fn reason(self, coordinators: &Coordinators) -> Option<Reply> {
        if self.worth_telling.is_some() {
            return self.worth_telling;
        }
        for (by, reply) in self.unavailable {
            if coordinators.status(&by).await != CoordinatorStatus::NotReady {
                return Some(reply);
            }
        }
        None
    }
}

/// The error when the time for retries is over.
pub(super) async fn no_answer(coordinators: &Arc<Coordinators>) -> Problem {
    if coordinators.refreshed(Instant::now()).await.leader.is_some() {
        let detail = "the cluster has a leader, but no coordinator could answer in time";
        return Problem::new(ProblemCode::Unavailable, detail);
    }
    let detail = "no coordinator could answer: the cluster has no leader that can be reached";
    Problem::new(ProblemCode::NoLeader, detail)
}
