//! Detects a process that runs on a copy or an older state of its node's data.
//!
//! A copied or rolled-back data directory lacks votes and entries that the node has confirmed. If
//! such a node took part, two leaders could be elected in one term, and an acknowledged entry could
//! be lost. The directory alone does not show that, so the other members check it. Each start of a
//! process increments a counter in `raft.redb` and draws a random process id. The process presents
//! both to each member before any other message. Each member remembers the newest start of every
//! storage. It also knows from its own log and vote what the node must have had. See
//! `docs/decisions/0014-copies-are-refused.md`.

use super::types::{LogId, NodeId, ProcessId};
use serde::{Deserialize, Serialize};
use std::fmt;

/// One start of a process on a data directory.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Start {
    /// The number of starts so far, including this one.
    pub(super) number: u64,
    /// Random. Two processes that run on copies of one directory have the same start number, but
    /// different process ids.
    pub(super) process: ProcessId,
}

/// How far a node has come. This never goes back: a node drops entries only for a leader with a
/// newer vote.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Progress {
    /// The newest term in which it voted, and for which node.
    pub(super) vote: (u64, NodeId),
    /// The newest entry of its log.
    pub(super) last: Option<LogId>,
}

impl fmt::Display for Progress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "term {}", self.vote.0)?;
        self.last.map_or(Ok(()), |last| write!(f, ", entry {}", last.index))
    }
}

/// What a process presents to another member about its data.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct StorageClaim {
    pub(super) start: Start,
    pub(super) progress: Progress,
}

/// Why a process is considered to run on a copy or an older state of the data.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum Outdated {
    /// A later start of the node was seen before.
    #[error(
        "the data was started {shown} times, and node {node} had been started {known} times before"
    )]
    Starts {
        node: NodeId,
        /// The number of starts that the process presents.
        shown: u64,
        /// The newest number of starts that was seen.
        known: u64,
    },
    /// Another process was started with a copy of the data.
    #[error("another process was started with the same data")]
    Twin,
    /// The process of an earlier start is still running.
    #[error("another process with the same data is running")]
    Running,
    /// The data lacks votes or entries that the node had.
    #[error("it ends at {shown}, but the node had reached {known}")]
    Behind {
        /// What the process presents.
        shown: Progress,
        /// What the node had.
        known: Progress,
    },
}

impl Outdated {
    /// Whether the data can never be used again. With [`Self::Running`] it may be the other process
    /// that has to stop.
    pub(super) const fn is_final(&self) -> bool {
        !matches!(self, Self::Running)
    }

    /// Whether this applies to a node that has come to `progress`. A member may have compared what
    /// a process presented with what the same process did a moment later.
    pub(super) fn is_said_of(&self, progress: &Progress) -> bool {
        match self {
            Self::Behind { known, .. } => progress < known,
            Self::Starts { .. } | Self::Twin | Self::Running => true,
        }
    }
}

/// Whether `shown` is a new start, compared with the newest known one. An error if it comes from a
/// copy or an older state.
pub(super) fn judge_start(
    node: NodeId,
    known: Option<Start>,
    shown: Start,
) -> Result<bool, Outdated> {
    let Some(known) = known else { return Ok(true) };
    match shown.number.cmp(&known.number) {
        std::cmp::Ordering::Greater => Ok(true),
        std::cmp::Ordering::Equal if shown.process == known.process => Ok(false),
        std::cmp::Ordering::Equal => Err(Outdated::Twin),
        std::cmp::Ordering::Less => {
            Err(Outdated::Starts { node, shown: shown.number, known: known.number })
        }
    }
}

/// Checks that a process that was just started has everything that its node is known to have had.
pub(super) fn judge_progress(known: Option<Progress>, shown: Progress) -> Result<(), Outdated> {
    match known {
        Some(known) if shown < known => Err(Outdated::Behind { shown, known }),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use openraft::CommittedLeaderId;

    const NODE: NodeId = NodeId(3);

    fn start(number: u64) -> Start {
        Start { number, process: ProcessId::random().unwrap() }
    }

    fn progress(term: u64, entry: (u64, u64)) -> Progress {
        let last = LogId::new(CommittedLeaderId::new(entry.0, NodeId(1)), entry.1);
        Progress { vote: (term, NodeId(1)), last: Some(last) }
    }

    #[test]
    fn a_later_start_is_new_and_an_earlier_or_a_second_one_is_a_copy() {
        let known = start(5);
        assert_eq!(judge_start(NODE, None, known), Ok(true));
        assert_eq!(judge_start(NODE, Some(known), known), Ok(false));
        assert_eq!(judge_start(NODE, Some(known), start(6)), Ok(true));
        assert_eq!(judge_start(NODE, Some(known), start(5)), Err(Outdated::Twin));
        let earlier = Err(Outdated::Starts { node: NODE, shown: 4, known: 5 });
        assert_eq!(judge_start(NODE, Some(known), start(4)), earlier);
    }

    #[test]
    fn a_node_may_lack_entries_only_when_it_has_voted_since() {
        let known = progress(4, (4, 20));
        for good in [known, progress(4, (4, 21)), progress(5, (3, 18))] {
            assert_eq!(judge_progress(Some(known), good), Ok(()), "{good}");
        }
        for older in [progress(4, (4, 19)), progress(3, (3, 30)), Progress::default()] {
            let judged = judge_progress(Some(known), older);
            assert_eq!(judged, Err(Outdated::Behind { shown: older, known }));
        }
        assert_eq!(judge_progress(None, Progress::default()), Ok(()));
    }

    #[test]
    fn what_a_process_did_after_it_was_asked_is_no_evidence_against_it() {
        let shown = progress(4, (4, 19));
        let known = progress(4, (4, 20));
        let outdated = judge_progress(Some(known), shown).unwrap_err();
        assert!(outdated.is_said_of(&shown));
        assert!(!outdated.is_said_of(&known));
    }
}
