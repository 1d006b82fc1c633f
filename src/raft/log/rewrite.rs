//! Rewrites `raft.redb` while entries are appended, and wipes the journal.

use super::writer::Job;
use super::{LOG, LogView, META};
use crate::files::{DatabaseFile, Rewrite, RewriteError, copy_failed, copy_table, guarded};
use redb::{ReadTransaction, ReadableTable as _, WriteTransaction};
use std::sync::atomic::AtomicBool;
use tokio::sync::oneshot;

impl LogView {
    /// Leaves nothing in the files of the entries that were purged or truncated before. Blocks.
    pub(crate) fn rewrite(&self, stop: &AtomicBool) -> Result<(), RewriteError> {
        let store = self.log.upgrade().ok_or(RewriteError::Interrupted)?;
        let jobs = store.jobs.as_ref().ok_or(RewriteError::Interrupted)?;
        let (done, response) = oneshot::channel();
        jobs.blocking_send(Job::WipeJournal { done }).map_err(|_| RewriteError::Interrupted)?;
        self.keep.lock().jobs_queued += 1;
        // The writer reports its own failure.
        let Ok(Ok(())) = response.blocking_recv() else { return Err(RewriteError::Interrupted) };
        guarded(&store.file.path, || Ok(rewrite(&store.file, stop)))?
    }
}

fn rewrite(file: &DatabaseFile, stop: &AtomicBool) -> Result<(), RewriteError> {
    let rewrite = Rewrite::begin(file)?;
    rewrite.write(|copy| copy_table(LOG, &*file.begin_read()?, copy, stop))?;
    rewrite.finish(|view, copy| {
        catch_up(view, copy)?;
        copy_table(META, view, copy, stop)
    })
}

/// Makes the copy's entries those of the view.
fn catch_up(view: &ReadTransaction, copy: &WriteTransaction) -> Result<(), RewriteError> {
    let from = view.open_table(LOG).map_err(copy_failed)?;
    let mut to = copy.open_table(LOG).map_err(copy_failed)?;
    let mut next = 0;
    if let Some((index, entry)) = to.last().map_err(copy_failed)? {
        // Logs that agree in one entry agree in all earlier ones.
        let current = from.get(index.value()).map_err(copy_failed)?;
        if current.is_none_or(|current| current.value() != entry.value()) {
            return Err(RewriteError::Interrupted);
        }
        next = index.value() + 1;
    }
    if let Some((first, _)) = from.first().map_err(copy_failed)? {
        to.retain_in(..first.value(), |_, _| false).map_err(copy_failed)?;
    }
    for row in from.range(next..).map_err(copy_failed)? {
        let (index, entry) = row.map_err(copy_failed)?;
        to.insert(index.value(), entry.value()).map_err(copy_failed)?;
    }
    Ok(())
}
