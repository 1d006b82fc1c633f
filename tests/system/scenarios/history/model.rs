//! Models one task as its clients see it: which answers a request can get, and which state follows.
//!
//! Workers, retries and deadlines are not requests, so an open task may have ended whenever a
//! client looks. A task never opens again, never gets another proof, and is never cancelled without
//! a client's request.

/// A request of a client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Call {
    Submit,
    /// Asks for the task's status.
    Look,
    Cancel,
}

/// The status of a task, as far as the model distinguishes it.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Phase {
    /// Pending, assigned or in progress. A task may move between these in any direction, since
    /// attempts can be lost.
    Open,
    /// With the proof, if a client has seen it.
    Completed(Option<String>),
    Failed,
    Cancelled,
}

/// The answer that a client got.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Reply {
    /// The task was accepted, and has this id.
    Taken(String),
    /// The task with this id is in this phase.
    Seen(String, Phase),
    /// There is no such task.
    NotThere,
    /// The task is cancelled.
    Withdrawn,
    /// The task had ended before it could be cancelled.
    TooLate,
    /// It is not known whether the request took effect.
    Unknown,
    /// The request certainly had no effect.
    Refused,
}

/// The state of one object.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum State {
    /// It was not submitted.
    Absent,
    /// It was submitted. The id is known if any client was told.
    There(Option<String>, Phase),
}

/// The possible states of the object after a request with this reply. There are none if the reply
/// is impossible.
pub(crate) fn after(state: &State, call: Call, reply: &Reply) -> Vec<State> {
    match (call, reply) {
        (Call::Submit, Reply::Taken(id)) => match state {
            State::Absent => vec![State::There(Some(id.clone()), Phase::Open)],
            State::There(known, phase) => named(known.as_ref(), id, phase.clone()),
        },
        (Call::Submit, Reply::Unknown) => match state {
            State::Absent => vec![State::There(None, Phase::Open)],
            State::There(..) => vec![state.clone()],
        },
        (Call::Look, Reply::Seen(id, seen)) => match state {
            State::Absent => Vec::new(),
            State::There(known, phase) => {
                found(phase, seen).map_or_else(Vec::new, |phase| named(known.as_ref(), id, phase))
            }
        },
        (Call::Cancel, Reply::Withdrawn) => match state {
            State::There(id, Phase::Open | Phase::Cancelled) => {
                vec![State::There(id.clone(), Phase::Cancelled)]
            }
            _ => Vec::new(),
        },
        (Call::Cancel, Reply::TooLate) => match state {
            State::There(id, Phase::Open) => vec![
                State::There(id.clone(), Phase::Completed(None)),
                State::There(id.clone(), Phase::Failed),
            ],
            State::There(_, Phase::Completed(_) | Phase::Failed) => vec![state.clone()],
            _ => Vec::new(),
        },
        (Call::Cancel, Reply::Unknown) => match state {
            State::There(id, Phase::Open) => vec![State::There(id.clone(), Phase::Cancelled)],
            _ => vec![state.clone()],
        },
        (Call::Look | Call::Cancel, Reply::NotThere) if *state == State::Absent => {
            vec![State::Absent]
        }
        _ => Vec::new(),
    }
}

/// The state of an object whose reply contains its id. The id never changes.
fn named(known: Option<&String>, id: &String, phase: Phase) -> Vec<State> {
    if known.is_some_and(|known| known != id) {
        return Vec::new();
    }
    vec![State::There(Some(id.clone()), phase)]
}

/// The phase of a task that was last in `phase` and is now reported as `seen`. `None` if that is
/// impossible.
fn found(phase: &Phase, seen: &Phase) -> Option<Phase> {
    match (phase, seen) {
        (Phase::Open, Phase::Open | Phase::Completed(_) | Phase::Failed)
        | (Phase::Completed(None), Phase::Completed(_)) => Some(seen.clone()),
        _ => (phase == seen).then(|| seen.clone()),
    }
}
