//! Applies small entries on the calling thread. Most entries have one or two commands, which take
//! microseconds. To pass them to a blocking thread and to be woken by it takes longer. That would
//! happen twice for every task while a client waits.
//!
//! A blocking thread applies everything that could wait for a file or for a reader of the ledger,
//! and commands that touch more than one task.

use super::{Core, RUN_BYTES_MAX, WRITE_AFTER_ENTRIES};
use crate::types::{Applied, Entry, StoreError};
use openraft::EntryPayload;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Instant;
use zkpnet_ledger::{BlobCommand, Command, LaterCommand, Open};

/// Maximum number of commands that are applied on the calling thread. Each takes some ten
/// microseconds, so together they delay no heartbeat.
const COMMANDS_MAX: usize = 16;

/// Whether a command touches one task at most. A command that checks deadlines, takes all leases of
/// a worker or starts an archive may touch thousands.
const fn is_of_one_task(command: &Command) -> bool {
    match command {
        Command::SubmitTask(_)
        | Command::CancelTask { .. }
        | Command::GrantLease { .. }
        | Command::StartAttempt { .. }
        | Command::CompleteTask { .. }
        | Command::FailAttempt { .. }
        | Command::FailTask { .. }
        | Command::ReturnLease { .. }
        | Command::ExpireLease { .. }
        | Command::RecallLease { .. }
        | Command::ResealInput { .. } => true,
        Command::SubmitTasks(all) => all.len() == 1,
        Command::Blob(command) => match &**command {
            BlobCommand::Stage { .. } => true,
            BlobCommand::Submit { all, .. } => all.len() == 1,
            _ => false,
        },
        Command::SetPolicy(_)
        | Command::RegisterCircuit(_)
        | Command::RegisterWorker { .. }
        | Command::RetireWorker { .. }
        | Command::DrainWorker { .. }
        | Command::LoseWorker { .. }
        | Command::AdvanceClock { .. }
        | Command::SetArchive(_)
        | Command::Archived { .. }
        | Command::Rearchive { .. }
        | Command::RaiseRules { .. }
        | Command::SetClockBack { .. }
        | Command::ReplaceKey { .. }
        | Command::AddCircuit { .. }
        | Command::PutCircuit(_)
        | Command::DemoteKey { .. }
        | Command::CheckedKey(_)
        | Command::RemoveCircuit(_)
        | Command::AddTenant { .. }
        | Command::SetQuota { .. }
        | Command::AddKey(_)
        | Command::EndKey { .. }
        | Command::NoteKeyUses(_)
        | Command::DeleteTenant { .. }
        | Command::SignOut { .. }
        | Command::Webhook(_) => false,
    }
}

fn is_small(entry: &Entry) -> bool {
    match &entry.payload {
        EntryPayload::Normal(batch) => {
            let is_small = |command: Open<&Command, &LaterCommand>| match command {
                Open::Released(command) => is_of_one_task(command),
                Open::Later(LaterCommand::Submit { groups, .. }) => {
                    matches!(groups.as_slice(), [only] if only.len() == 1)
                }
                Open::Later(_) => false,
            };
            batch.len() <= COMMANDS_MAX && batch.all().all(is_small)
        }
        EntryPayload::Blank | EntryPayload::Membership(_) => true,
    }
}

impl Core {
    /// Applies a single small entry if that cannot block. Otherwise returns `None`.
    pub(super) fn apply_at_once(
        &self,
        entries: &[Entry],
    ) -> Option<Result<Vec<Applied>, StoreError>> {
        let began = Instant::now();
        let [entry] = entries else { return None };
        if !is_small(entry) {
            return None;
        }
        // The thread that holds the lock may be writing the file. If a panic has poisoned the lock,
        // the blocking thread reports that.
        let mut state = self.state.try_lock().ok()?;
        // The last entry of a transaction triggers the write to the file, which must not happen
        // here. Bodies may fill only half of a transaction before, because this entry can add as
        // much as one entry holds.
        if state.unwritten_entries + 1 >= WRITE_AFTER_ENTRIES
            || self.pending_bytes() >= RUN_BYTES_MAX / 2
        {
            return None;
        }
        let ledger = self.ledger.try_write().ok()?;
        let apply = || {
            self.note_begin()?;
            let (events, applied) = self.apply_run(entries, &mut state, ledger)?;
            events.into_iter().for_each(|events| self.events.send(events));
            self.note_end();
            self.times.apply.record(began.elapsed());
            Ok(applied)
        };
        // A panic becomes an error, as on a blocking thread. openraft stops at that error.
        let failed = |_| Err(StoreError::Failed { file: self.store.file.path.clone() });
        Some(catch_unwind(AssertUnwindSafe(apply)).unwrap_or_else(failed))
    }
}
