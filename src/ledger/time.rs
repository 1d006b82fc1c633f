//! Time: deadlines, retention, and steps of the clock. Each command does a bounded part of the
//! work.

use super::ids::{TaskId, TenantId, UnixMillis, WorkerId};
use super::index::{Finished, Indices};
use super::outcome::{
    BodyKey, BodyOp, Decision, Effects, Event, LimitedResource, Rejection, Reply, require,
};
use super::record::{ApiKey, OutboxItem, Policy, RecordKey, TimeGap, Worker};
use super::state::Ledger;
use super::task::{FailureReason, Task, TaskState};

impl Ledger {
    pub(super) fn sweep(&mut self, effects: &mut Effects) {
        self.fail_overdue(effects);
        self.fail_withdrawn(effects);
        self.forget_finished(effects);
        self.forget_lost_workers(effects);
        self.sweep_outbox(effects);
        self.sweep_deliveries(effects);
        self.sweep_blobs(effects);
        if let Some(tenant) = self.tenant_to_clear() {
            self.clear_tenant(tenant, effects);
        }
    }

    /// When an `AdvanceClock` command will next have work to do. The result is 0 if work is due
    /// already by the ledger's clock, because the caller's clock may be behind it.
    #[must_use]
    pub fn next_sweep_at(&self) -> Option<UnixMillis> {
        let overdue = self.index.deadlines.first().map(|(deadline, _)| *deadline);
        if self.is_outbox_sweep_due()
            || self.is_delivery_sweep_due()
            || self.task_without_its_key().is_some()
            || self.tenant_to_clear().is_some()
        {
            return Some(UnixMillis(0));
        }
        // A task that waits for the archive is not due. It is deleted once the archive has it.
        let expiry = self.next_to_forget().map(|(due, _)| due);
        let age_ms = self.meta.policy.retention_age_ms;
        let lost_at =
            |worker: &Worker| worker.lost_at.filter(|_| self.may_forget_worker(&worker.id));
        let lost = self.workers.values().filter_map(lost_at).min();
        let lost = lost.map(|at| self.reaches_age_at(at, age_ms));
        let release = self.next_to_release().map(|(due, _)| due);
        let ageing = expiry.into_iter().chain(lost).chain(release).min();
        // Advance the clock in a quiet cluster too. Otherwise its time would count as a gap, and
        // nothing would age.
        let ageing = if self.rules.corrects_clock() {
            ageing.map(|due| due.min(self.meta.now.plus(GAP_MIN_MS / 2)))
        } else {
            ageing
        };
        let due = overdue.into_iter().chain(ageing).min()?;
        Some(if due <= self.meta.now { UnixMillis(0) } else { due })
    }

    fn fail_overdue(&mut self, effects: &mut Effects) {
        let now = self.meta.now;
        let overdue: Vec<TaskId> = self
            .index
            .deadlines
            .iter()
            .take_while(|(deadline, _)| *deadline <= now)
            .map(|(_, id)| *id)
            .take(Policy::SWEEP_MAX)
            .collect();
        for id in overdue {
            self.revoke_lease(id, effects);
            self.fail_task(id, FailureReason::DeadlinePassed, effects);
        }
    }

    /// The finished task that retention deletes next, and when. `None` if the archive still needs
    /// that task.
    fn next_to_forget(&self) -> Option<(UnixMillis, (UnixMillis, TaskId))> {
        let now = self.meta.now;
        let policy = &self.meta.policy;
        let index = &self.index;
        let is_surplus = index.finished.len() as u64 > policy.retention_count;
        let oldest = index.finished.first().copied();
        let by_age = index.ageing.firsts().map(|(retention, task)| {
            (self.reaches_age_at(task.0, self.retention_age_ms(retention)), task)
        });
        let by_count = if !is_surplus {
            None
        } else if !self.rules.keeps_recent_results() {
            oldest.map(|oldest| (now, oldest))
        } else if index.abandoned.count > policy.retention_count / Policy::ABANDONED_SHARE {
            self.next_of(&index.abandoned).map(|abandoned| (now, abandoned))
        } else {
            // A ledger that has been busy for a while is full of results. Cancelled and overdue
            // tasks therefore have their own share. Without it they would be deleted the moment
            // they end, before the client could read their status.
            self.surplus_of_results().map(|task| (self.may_make_space_at(task), task))
        };
        let by_bytes = [self.surplus_of_signals(), self.surplus_of_labels()].into_iter().flatten();
        let by_bytes = by_bytes.map(|task| (self.may_make_space_at(task), task));
        let due = by_age
            .chain(by_count)
            .chain(by_bytes)
            .filter(|(_, finished)| self.may_forget_task(*finished));
        due.min()
    }

    /// The result that must make room, if there are too many. An unread proof never has to.
    fn surplus_of_results(&self) -> Option<(UnixMillis, TaskId)> {
        let Indices { results, unread, .. } = &self.index;
        let limit = self.meta.policy.retention_count;
        if results.count > limit {
            return self.next_result();
        }
        if results.count + unread.count <= limit {
            return None;
        }
        // The unread proofs of one tenant must not push out another tenant's share.
        let share = self.share_of(limit);
        let above_share = results
            .by_tenant
            .iter()
            .filter(|(tenant, tasks)| tasks.len() as u64 + unread.count_of(**tenant) > share);
        let oldest = above_share.filter_map(|(_, tasks)| tasks.first().copied());
        oldest.min_by_key(|task| (self.may_make_space_at(*task), *task))
    }

    /// When a result has stayed for its tenant's minimum.
    fn may_make_space_at(&self, (at, id): (UnixMillis, TaskId)) -> UnixMillis {
        let min_ms = self.task(id).map_or(0, |task| self.retention_min_ms(task.tenant));
        self.reaches_age_at(at, min_ms)
    }

    /// The result that makes room next. If the largest tenant's must still stay, another tenant
    /// that has used up its share goes first. Otherwise the other's minimum would refuse it.
    fn next_result(&self) -> Option<(UnixMillis, TaskId)> {
        let results = &self.index.results;
        let largest = self.next_of(results)?;
        if !self.index.ageing.has_exceptions() || self.may_make_space_at(largest) <= self.meta.now {
            return Some(largest);
        }
        let others = results.oldest_of_each(self.share_of(self.meta.policy.retention_count));
        others.chain([largest]).min_by_key(|task| self.may_make_space_at(*task).max(self.meta.now))
    }

    /// The task that must make room. It belongs to the tenant with the most tasks, so that no
    /// tenant pushes out the results of another.
    fn next_of(&self, finished: &Finished) -> Option<(UnixMillis, TaskId)> {
        if self.rules.has_tenants() { finished.oldest_of_largest() } else { finished.oldest() }
    }

    pub(super) fn forget_finished(&mut self, effects: &mut Effects) {
        for _ in 0..Policy::SWEEP_MAX {
            let Some((due, (_, id))) = self.next_to_forget() else { return };
            if due > self.meta.now {
                return;
            }
            self.forget_task(id, effects);
        }
    }

    /// Deletes a finished task, with its idempotency keys.
    pub(super) fn forget_task(&mut self, id: TaskId, effects: &mut Effects) {
        let sequence = self.tasks.get(&id).map_or(0, |task| task.sequence);
        self.note_forgotten(&OutboxItem::Task(id), sequence, effects);
        if let Some(mut task) = self.tasks.remove(&id) {
            self.index.remove(&task);
            self.mark_jobs_of(&task, effects);
            if self.history.forget(&mut task) {
                effects.touched.insert(RecordKey::Forgotten(task.tenant));
            }
            self.first_rules.forget(&task);
            self.await_measurement(&task, effects);
            self.release_kept_input(&task, effects);
        }
        self.meta.counters.tasks_forgotten += 1;
        effects.touched.insert(RecordKey::Task(id));
        effects.bodies.push(BodyOp::Drop(BodyKey::Input(id)));
        effects.bodies.push(BodyOp::Drop(BodyKey::Proof(id)));
        effects.events.push(Event::TaskForgotten(id));
    }

    /// Rejects a submission if the ledger holds as many results as it may, and the oldest is too
    /// recent to be deleted. A client must have the time to retry, and to read why its task failed.
    pub(super) fn check_results(&self, tenant: TenantId) -> Result<(), Rejection> {
        let policy = &self.meta.policy;
        let results = &self.index.results;
        if self.is_full_of_recent_results()
            && !self.is_within_share(results.count_of(tenant), policy.retention_count)
        {
            let what = LimitedResource::RecentResults;
            return Err(Rejection::LimitReached { what, limit: policy.retention_count });
        }
        Ok(())
    }

    /// Whether the ledger holds as many results as it may, and can delete none of them yet.
    #[must_use]
    pub fn is_full_of_recent_results(&self) -> bool {
        let policy = &self.meta.policy;
        let results = &self.index.results;
        self.rules.keeps_recent_results()
            && results.count >= policy.retention_count
            && self.next_result().is_some_and(|task| self.may_make_space_at(task) > self.meta.now)
    }

    fn forget_lost_workers(&mut self, effects: &mut Effects) {
        let now = self.meta.now;
        let age_ms = self.meta.policy.retention_age_ms;
        let is_old = |lost_at| self.reaches_age_at(lost_at, age_ms) <= now;
        let old: Vec<WorkerId> = self
            .workers
            .values()
            .filter(|worker| {
                worker.lost_at.is_some_and(is_old) && self.may_forget_worker(&worker.id)
            })
            .map(|worker| worker.id.clone())
            .take(Policy::SWEEP_MAX)
            .collect();
        for id in old {
            match self.rules.has_shutdowns() {
                true => self.unlist_worker(&id, effects),
                false => self.forget_worker(id, effects),
            }
        }
        self.forget_departed(effects);
    }

    pub(super) fn forget_worker(&mut self, id: WorkerId, effects: &mut Effects) {
        self.note_forgotten(&OutboxItem::Worker(id.clone()), 0, effects);
        self.workers.remove(&id);
        self.forget_restriction(&id, effects);
        effects.touched.insert(RecordKey::Worker(id));
    }

    /// Corrects a clock that is ahead. This changes every record with a later date, which may be
    /// many. It happens at most once for each wrong clock, and never in normal operation.
    pub(super) fn set_clock_back(&mut self, to: UnixMillis, effects: &mut Effects) -> Decision {
        require(self.rules.corrects_clock())?;
        let back_ms = self.meta.now.0.saturating_sub(to.0);
        if back_ms == 0 {
            return Ok(Reply::Done);
        }
        for task in self.tasks.values_mut() {
            let before = task.clone();
            redate_task(task, to, back_ms);
            if *task != before {
                effects.touched.insert(RecordKey::Task(task.id));
            }
        }
        for worker in self.workers.values_mut() {
            let latest = worker.lost_at.max(Some(worker.registered_at));
            if latest > Some(to) {
                worker.registered_at = worker.registered_at.min(to);
                worker.lost_at = worker.lost_at.map(|at| at.min(to));
                effects.touched.insert(RecordKey::Worker(worker.id.clone()));
            }
        }
        for tenant in self.tenants.values_mut().filter(|tenant| tenant.created_at > to) {
            tenant.created_at = to;
            effects.touched.insert(RecordKey::Tenant(tenant.id));
        }
        for key in self.api_keys.values_mut() {
            let before = key.clone();
            redate_key(key, to);
            if *key != before {
                effects.touched.insert(RecordKey::ApiKey(key.id));
            }
        }
        self.meta.now = to;
        self.take_back_gaps(back_ms);
        self.redate_deliveries(to, back_ms, effects);
        self.redate_blobs(to, effects);
        self.redate_revisions(to, effects);
        self.redate_deletions(to, effects);
        self.redate_usage(effects);
        self.redate_settings(to, effects);
        self.index = self.indices_of_records();
        self.rebuild_turns();
        self.restart_backfill(effects);
        effects.events.push(Event::OutboxChanged);
        Ok(Reply::Done)
    }
}

/// Replaces past dates later than `to` by `to`. Future dates move back by `back_ms`, unless they
/// were set before the clock was wrong.
fn redate_task(task: &mut Task, to: UnixMillis, back_ms: u64) {
    let now = to.plus(back_ms);
    let earlier = |at: &mut UnixMillis| *at = (*at).min(to);
    let sooner = |at: &mut UnixMillis| at.0 = at.0.saturating_sub(back_ms);
    if task.created_at > to {
        // The time from submission to deadline stays as the client chose it, because repeated
        // requests are compared by it.
        let created_at = task.created_at.0;
        task.deadline = task.deadline.map(|at| to.plus(at.0.saturating_sub(created_at)));
    }
    earlier(&mut task.created_at);
    for record in &mut task.attempts {
        earlier(&mut record.granted_at);
        record.started_at.iter_mut().for_each(earlier);
        record.end.iter_mut().for_each(|(at, _)| earlier(at));
    }
    match &mut task.state {
        TaskState::Pending { not_before } if *not_before > now => sooner(not_before),
        TaskState::Pending { not_before } => earlier(not_before),
        TaskState::Leased(lease) => {
            earlier(&mut lease.granted_at);
            lease.started_at.iter_mut().for_each(earlier);
        }
        TaskState::Completed { at, .. }
        | TaskState::Failed { at, .. }
        | TaskState::Cancelled { at } => {
            earlier(at);
        }
    }
}

/// A key that was made while the clock was ahead stays valid for as long as it was made for.
fn redate_key(key: &mut ApiKey, to: UnixMillis) {
    if key.created_at > to {
        let created_at = key.created_at.0;
        key.expires_at = key.expires_at.map(|at| to.plus(at.0.saturating_sub(created_at)));
        key.created_at = to;
    }
    // A later use is noted only if its date is later.
    key.last_used_at = key.last_used_at.map(|at| at.min(to));
}

/// A longer step of the clock is a gap. While anything ages, the leader advances the clock twice as
/// often as this, so that a quiet cluster has no gaps.
pub(super) const GAP_MIN_MS: u64 = 600_000;
/// How many gaps are stored separately.
const GAPS_MAX: usize = 16;

impl Ledger {
    /// Records the step that the clock is about to make, if it is a gap. The first step of a new
    /// ledger is not a gap, because nothing in it can age.
    pub(super) fn note_gap(&mut self, to: UnixMillis) {
        let after = self.meta.now;
        let length_ms = to.0.saturating_sub(after.0);
        if !self.rules.corrects_clock() || after == UnixMillis(0) || length_ms <= GAP_MIN_MS {
            return;
        }
        // Drop gaps that are older than everything that ages. They do not make anything younger
        // now, but they would if they were merged into a later gap. After many outages, results
        // would then count as recent for weeks, and no task would be accepted.
        let ended = self.index.finished.first().map(|(at, _)| *at);
        let lost = self.workers.values().filter_map(|worker| worker.lost_at);
        let oldest = lost.chain(ended).chain(self.oldest_staging()).min();
        self.gaps.retain(|gap| oldest.is_some_and(|oldest| gap.after >= oldest));
        if self.gaps.len() >= GAPS_MAX {
            // Merge the oldest gap into the next one. Tasks that ended between the two then count
            // as younger, never as older.
            let oldest = self.gaps.remove(0);
            if let Some(next) = self.gaps.first_mut() {
                next.length_ms = next.length_ms.saturating_add(oldest.length_ms);
            }
        }
        self.gaps.push(TimeGap { after, length_ms });
    }

    /// Shortens the latest gaps by `back_ms` in total, because the clock was set back by that much.
    pub(super) fn take_back_gaps(&mut self, mut back_ms: u64) {
        while let Some(gap) = self.gaps.last_mut() {
            if gap.length_ms > back_ms {
                gap.length_ms -= back_ms;
                break;
            }
            back_ms -= gap.length_ms;
            self.gaps.pop();
        }
        let now = self.meta.now;
        self.gaps.iter_mut().for_each(|gap| gap.after = gap.after.min(now));
    }

    /// When something that happened at `then` will be `age_ms` old, not counting gaps.
    pub(super) fn reaches_age_at(&self, then: UnixMillis, age_ms: u64) -> UnixMillis {
        let since = self.gaps.iter().filter(|gap| gap.after >= then);
        since.fold(then.plus(age_ms), |at, gap| at.plus(gap.length_ms))
    }
}
