//! The bytes of commands. A number and its fields never change once a release has written them.

use super::causes::cause_from_old;
use super::gpu_time::{self, HasGpuTime as _};
use super::numbered::{Numbered, next, numbered, with_serde};
use super::old_commands::OldCommand;
use crate::command::{BlobCommand, Command};
use crate::ids::{IdempotencyKey, LogPosition, Term};
use crate::outcome::{BodyKey, BodyOp, Decision, Effects, Outcome};
use crate::rules::RulesVersion;
use crate::state::Ledger;
use crate::task::FailureKind;
use serde::de::SeqAccess;
use serde::ser::SerializeTuple;

// The missing numbers are those of `OldCommand`, and that of GPU time.
numbered! {
    Command:
    [0] SetPolicy(policy),
    [1] RegisterCircuit(circuit),
    [3] CancelTask { tenant, task, at },
    [4] RegisterWorker { worker, incarnation, session, capacity, circuits, version, at },
    [5] DrainWorker { worker, incarnation },
    [6] LoseWorker { term, worker, incarnation, at },
    [7] GrantLease { term, task, attempt, worker, incarnation, at },
    [8] StartAttempt { task, attempt, worker, at },
    [9] CompleteTask { task, attempt, worker, result, at },
    [10] FailAttempt { task, attempt, worker, cause, at },
    [11] ReturnLease { task, attempt, worker, at },
    [12] ExpireLease { term, task, attempt, at },
    [13] AdvanceClock { at },
    [14] SetArchive(policy),
    [15] Archived { term, position },
    [16] Rearchive { term },
    [17] RaiseRules { to },
    [18] SetClockBack { term, to },
    [19] ReplaceKey { replaced, circuit },
    [20] ResealInput { task, sealed_input },
    [22] RemoveCircuit(circuit),
    [23] AddTenant { name, quota, at },
    [24] SetQuota { tenant, quota },
    [25] AddKey(key),
    [26] EndKey { tenant, key, at },
    [27] NoteKeyUses(uses),
    [28] RecallLease { term, task, attempt, at },
    [30] Webhook(command),
    [31] FailTask { task, attempt, worker, cause, at },
    [32] PutCircuit(put),
    [33] DemoteKey { verifying_key },
    [34] Blob(command),
    [35] DeleteTenant { tenant, cancel_tasks, at },
    [36] SignOut { key, ends_at },
    [37] CheckedKey(checked),
    [38] RetireWorker { worker, session, at },
    [39] Submit(groups),
    [40] Replay { task, has_same_inputs },
    [41] Received(tasks),
    [42] DeleteTask { tenant, task },
    [55] RollBack(rollback),
    [43] Report(report),
    [50] Audited { author, at, command },
    [51] NoteMember { number, member },
    [60] CancelTasks { tenant, tasks, at },
    [61] DeleteTasks { tenant, labels, tasks },
    [65] RegisterRestricted(worker),
    [66] ChangeTenant { tenant, change, at },
    [250, 1] SetCircuitField(circuit, field),
    [250, 3] LoseInputs { tasks, at },
    [250, 4] AddCircuitKey(key, circuit),
}
// For the command within `Audited`. The log holds a `LogCommand`.
with_serde!(Command);

numbered! {
    BlobCommand:
    [0] Stage { blob, tenant_input_bytes_max, at },
    [1] Release(keys),
    [3] Note { inputs, keys, others, at },
    [4] Complete,
    [5] AcceptLoss { blobs, at },
    [6] Regain(digest),
    [7] Prepare(step),
}
with_serde!(BlobCommand);

/// The number of [`Command::Blob`]. One old command has it too.
const BLOB: u32 = 34;

/// A command as the log holds it. It is written again with the bytes from which it was read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LogCommand {
    Current(Command),
    Old(OldCommand),
}

impl LogCommand {
    /// The form in which a leader proposes a command while these rules hold. They must be served.
    #[must_use]
    pub fn new(mut command: Command, rules: RulesVersion) -> Self {
        match &mut command {
            Command::Submit(groups) => groups.iter_mut().flatten().for_each(|new| {
                new.idempotency_key = new.idempotency_key.as_ref().map(IdempotencyKey::hashed);
            }),
            Command::Report(report) if !rules.records_gpu_time() => {
                report.resource_usage.gpu_us = 0
            }
            _ => {}
        }
        Self::Current(command)
    }

    /// See [`Command::touches_one_task`].
    #[must_use]
    pub fn touches_one_task(&self) -> bool {
        match self {
            Self::Current(command) => command.touches_one_task(),
            Self::Old(command) => command.tasks() == 1,
        }
    }

    /// Whether a node's files have an input after this command that the ledger does not. A
    /// submission that was refused or repeated has left its input in the log.
    #[must_use]
    pub fn leaves_input(&self, changes: &[BodyOp]) -> bool {
        let submitted = match self {
            Self::Current(Command::ResealInput { .. }) => return true,
            Self::Current(Command::Submit(groups)) => groups.iter().map(Vec::len).sum(),
            Self::Current(_) => 0,
            Self::Old(command) => command.tasks(),
        };
        let is_put = |change: &&BodyOp| matches!(change, BodyOp::Put(BodyKey::Input(_), _));
        changes.iter().filter(is_put).count() < submitted
            || changes.iter().any(|change| matches!(change, BodyOp::Drop(BodyKey::Input(_))))
    }
}

impl Numbered for LogCommand {
    fn write<S: SerializeTuple>(&self, to: &mut S) -> Result<(), S::Error> {
        match self {
            Self::Current(command) => command.write_with_gpu_time(to),
            Self::Old(command) => command.write(to),
        }
    }

    fn read<'de, A: SeqAccess<'de>>(
        numbers: &[u32],
        from: &mut A,
    ) -> Result<Option<Self>, A::Error> {
        if numbers == [gpu_time::NUMBER] {
            return Ok(Some(Self::Current(Command::read_with_gpu_time(from)?)));
        }
        if numbers == [BLOB] {
            let second = next(from)?;
            return Ok(match BlobCommand::read(&[second], from)? {
                Some(command) => Some(Self::Current(Command::Blob(Box::new(command)))),
                None => OldCommand::read(&[BLOB, second], from)?.map(Self::Old),
            });
        }
        Ok(match Command::read(numbers, from)? {
            Some(command) => Some(Self::Current(command)),
            None => OldCommand::read(numbers, from)?.map(Self::Old),
        })
    }
}
with_serde!(LogCommand);

impl Ledger {
    /// As [`Self::apply`], for a command of the log.
    pub fn apply_logged(&mut self, at: LogPosition, command: &LogCommand) -> Outcome {
        self.apply_with(at, |ledger, effects| ledger.execute_logged(at.term, command, effects))
    }

    fn execute_logged(
        &mut self,
        term: Term,
        command: &LogCommand,
        effects: &mut Effects,
    ) -> Decision {
        match command {
            LogCommand::Current(Command::FailAttempt { task, attempt, worker, cause, at })
                if cause.kind == FailureKind::InputUnreadable =>
            {
                let worker = worker.clone();
                let cause = cause_from_old(cause.clone());
                let fail =
                    Command::FailAttempt { task: *task, attempt: *attempt, worker, cause, at: *at };
                self.execute(term, &fail, effects)
            }
            LogCommand::Current(command) => self.execute(term, command, effects),
            LogCommand::Old(command) => self.execute_old(term, command, effects),
        }
    }
}
