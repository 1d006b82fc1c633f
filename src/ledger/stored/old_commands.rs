//! The commands that only releases have proposed, and the one that replaces [`Command::Submit`]
//! until the rules are raised.

use super::numbered::{Numbered, numbered, with_serde};
use crate::command::Command;
use crate::digest::Digest;
use crate::ids::{CircuitId, IdempotencyKey, TaskId, TenantId, UnixMillis};
use crate::labels::Labels;
use crate::record::{Circuit, UserCircuit};
use crate::task::{Checked, Priority};
use serde::de::SeqAccess;
use serde::ser::SerializeTuple;
use serde::{Deserialize, Serialize};
use std::fmt;

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum OldCommand {
    SubmitTask(Box<OldNewTask>),
    /// One group of tasks.
    SubmitTasks(Vec<(OldNewTask, Labels)>),
    /// One of the two commands before, with staged inputs.
    SubmitWithInputs {
        all: Vec<(OldNewTask, Labels)>,
        inputs: Vec<(TaskId, Digest)>,
    },
    SubmitGroups {
        groups: Vec<Vec<(OldNewTask, Labels)>>,
        fields: Vec<(TaskId, OldTaskField)>,
        inputs: Vec<(TaskId, Digest)>,
    },
    /// Adds a circuit whose name cannot move.
    AddCircuit {
        circuit: Box<UserCircuit>,
        key: Option<Box<Circuit>>,
    },
    /// Changes a circuit's files or key, and keeps the oldest workers away from it.
    Extend(Box<Extended>),
}

numbered! {
    OldCommand:
    [2] SubmitTask(new),
    [21] AddCircuit { circuit, key },
    [29] SubmitTasks(all),
    [34, 2] SubmitWithInputs { all, inputs },
    [250, 0] SubmitGroups { groups, fields, inputs },
    [250, 2] Extend(change),
}

/// The change in [`OldCommand::Extend`]. It cannot be such a command itself, so damaged bytes
/// cannot nest without end.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Extended {
    Current(Command),
    AddCircuit(Box<UserCircuit>, Option<Box<Circuit>>),
}

impl Numbered for Extended {
    fn write<S: SerializeTuple>(&self, to: &mut S) -> Result<(), S::Error> {
        match self {
            Self::Current(command) => command.write(to),
            Self::AddCircuit(circuit, key) => {
                OldCommand::AddCircuit { circuit: circuit.clone(), key: key.clone() }.write(to)
            }
        }
    }

    fn read<'de, A: SeqAccess<'de>>(
        numbers: &[u32],
        from: &mut A,
    ) -> Result<Option<Self>, A::Error> {
        if numbers.len() > 1 {
            return Ok(None);
        }
        Ok(match OldCommand::read(numbers, from)? {
            Some(OldCommand::AddCircuit { circuit, key }) => Some(Self::AddCircuit(circuit, key)),
            Some(_) => None,
            None => Command::read(numbers, from)?.map(Self::Current),
        })
    }
}
with_serde!(Extended);

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct OldNewTask {
    pub id: TaskId,
    pub tenant: TenantId,
    pub circuit: CircuitId,
    pub public_inputs: Vec<Digest>,
    #[serde(with = "serde_bytes")]
    pub sealed_input: Vec<u8>,
    /// For a user's circuit, the digest of its constraints or the fingerprint of its files, which
    /// is inverted if the task needs a witness program. Otherwise a keyed hash of the request,
    /// which only version 1 of the rules reads.
    pub fingerprint: Digest,
    pub idempotency_key: Option<IdempotencyKey>,
    /// Whether version 1 of the rules must not answer with an equal task.
    pub bypasses_cache: bool,
    pub summary: Option<Box<str>>,
    pub priority: Priority,
    pub deadline_ms: Option<u64>,
    pub max_attempts: Option<u32>,
    pub at: UnixMillis,
}

impl fmt::Debug for OldNewTask {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("OldNewTask").field("id", &self.id).finish_non_exhaustive()
    }
}

/// What old submissions and records have beside a task.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum OldTaskField {
    Checked(Checked),
    InputsNotKept,
}

impl OldTaskField {
    pub(super) fn all(checked: Option<Checked>, keeps_inputs: bool) -> impl Iterator<Item = Self> {
        checked.map(Self::Checked).into_iter().chain((!keeps_inputs).then_some(Self::InputsNotKept))
    }

    pub(super) const fn set(self, checked: &mut Option<Checked>, keeps_inputs: &mut bool) {
        match self {
            Self::Checked(how_far) => *checked = Some(how_far),
            Self::InputsNotKept => *keeps_inputs = false,
        }
    }
}

pub(super) fn inverted(fingerprint: Digest) -> Digest {
    Digest(fingerprint.0.map(|byte| !byte))
}

impl OldCommand {
    /// How many tasks the command submits.
    pub(super) fn tasks(&self) -> usize {
        match self {
            Self::SubmitTask(_) => 1,
            Self::SubmitTasks(all) | Self::SubmitWithInputs { all, .. } => all.len(),
            Self::SubmitGroups { groups, .. } => groups.iter().map(Vec::len).sum(),
            Self::AddCircuit { .. } | Self::Extend(_) => 0,
        }
    }
}
