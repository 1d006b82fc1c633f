//! The content of a log entry.

use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use zkpnet_ledger::{AnyCommand, Command, LaterCommand, Open};

/// The commands of one log entry. An entry costs the leader an fsync, so it contains as many
/// commands as were waiting. They are stored as one list of [`AnyCommand`].
#[derive(Clone, Default)]
pub struct Batch {
    /// The commands of the released kinds, in the order in which they are applied. They are shared,
    /// because the log's cache, the replication streams and the state machine all hold the entry.
    pub commands: Arc<Vec<Command>>,
    /// The other commands, each with its place among all.
    later: Arc<Vec<(usize, LaterCommand)>>,
    /// Whether this node has begun to append the batch. See [`AppendMark`].
    pub(crate) mark: AppendMark,
}

impl Batch {
    #[must_use]
    pub fn new(commands: Vec<Command>) -> Self {
        Self { commands: Arc::new(commands), ..Self::default() }
    }

    pub(crate) fn of(all: Vec<AnyCommand>) -> Self {
        let (mut commands, mut later) = (Vec::new(), Vec::new());
        for (place, command) in all.into_iter().enumerate() {
            match command {
                Open::Released(command) => commands.push(command),
                Open::Later(command) => later.push((place, command)),
            }
        }
        Self { later: Arc::new(later), ..Self::new(commands) }
    }

    pub(crate) fn len(&self) -> usize {
        self.commands.len() + self.later.len()
    }

    /// All commands, in the order in which they are applied.
    pub(crate) fn all(&self) -> impl Iterator<Item = Open<&Command, &LaterCommand>> {
        let (mut commands, mut later) = (self.commands.iter(), self.later.iter().peekable());
        (0..self.len()).filter_map(move |place| match later.next_if(|(at, _)| *at <= place) {
            Some((_, command)) => Some(Open::Later(command)),
            None => commands.next().map(Open::Released),
        })
    }
}

impl Serialize for Batch {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        Vec::from_iter(self.all()).serialize(to)
    }
}

impl<'de> Deserialize<'de> for Batch {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        Vec::deserialize(from).map(Self::of)
    }
}

impl fmt::Debug for Batch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Batch").field("commands", &self.len()).finish_non_exhaustive()
    }
}

/// Distinguishes a batch that was refused before it reached the log from one that reached the log
/// and may still be committed.
///
/// openraft answers both with `ForwardToLeader`: a proposal to a follower, and a proposal that a
/// leader had appended when another leader overwrote it. The second one may survive on a third node
/// and be committed by a later leader. So its proposer must not receive a refusal. The log store
/// sets the mark before it writes.
#[derive(Clone, Debug, Default)]
pub(crate) struct AppendMark(Arc<AtomicBool>);

impl AppendMark {
    pub(crate) fn set(&self) {
        self.0.store(true, Ordering::Release);
    }

    pub(crate) fn is_set(&self) -> bool {
        self.0.load(Ordering::Acquire)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use zkpnet_base::codec;
    use zkpnet_ledger::{CheckInputs, CircuitField, CircuitId, UnixMillis};

    #[test]
    fn later_commands_keep_their_places_and_released_ones_their_bytes() {
        let released = |at| Command::AdvanceClock { at: UnixMillis(at) };
        let field = CircuitField::CheckInputs(CheckInputs::Worker);
        let later = LaterCommand::SetCircuitField(CircuitId::users("a").unwrap(), field);
        let old = vec![released(1), released(2)];
        assert_eq!(codec::encode(&Batch::new(old.clone())), codec::encode(&old));

        let later = || AnyCommand::from(later.clone());
        let all = vec![later(), released(1).into(), later(), later(), released(2).into()];
        let bytes = codec::encode(&Batch::of(all.clone())).unwrap();
        let read: Batch = codec::decode(&bytes).unwrap();
        assert!(read.all().eq(all.iter().map(Open::as_ref)));
        assert_eq!(*read.commands, old);
        assert!(codec::decode::<Vec<Command>>(&bytes).is_err(), "an older build refuses them");
    }
}
