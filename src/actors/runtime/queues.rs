//! Decides which waiting job of a pool runs next. It has no clock and no threads.
//!
//! Each party has a queue of its own. The party with the fewest running jobs comes first, and among
//! those the one that has used the least time. A party saves up no time while it is idle.

use super::shares::{Bound, QuotaOwner};
use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

pub(super) struct Queues<J> {
    /// Beyond so many running jobs, only a party without one may start a job.
    threads: usize,
    bound: Bound,
    accounts: BTreeMap<QuotaOwner, Account<J>>,
    waiting: usize,
    running: usize,
    /// The most time that a party had used when its job started. Idle parties begin here.
    clock: Duration,
    last_number: u64,
}

struct Account<J> {
    waiting: VecDeque<(u64, J)>,
    running: usize,
    used: Duration,
}

impl<J> Account<J> {
    fn is_idle(&self) -> bool {
        self.running == 0 && self.waiting.is_empty()
    }
}

impl<J> Queues<J> {
    /// `bound` is for the waiting jobs.
    pub(super) fn new(threads: usize, bound: Bound) -> Self {
        let accounts = BTreeMap::new();
        let clock = Duration::ZERO;
        Self { threads, bound, accounts, waiting: 0, running: 0, clock, last_number: 0 }
    }

    /// Returns the job's number, or the job if its party has its share of the queue.
    pub(super) fn push(&mut self, quota_owner: QuotaOwner, job: J) -> Result<u64, J> {
        let own = self.accounts.get(&quota_owner).map_or(0, |account| account.waiting.len());
        if own >= self.bound.beside(self.waiting - own) {
            return Err(job);
        }
        let new = || Account { waiting: VecDeque::new(), running: 0, used: Duration::ZERO };
        let account = self.accounts.entry(quota_owner).or_insert_with(new);
        if account.is_idle() {
            account.used = account.used.max(self.clock);
        }
        self.last_number += 1;
        self.waiting += 1;
        account.waiting.push_back((self.last_number, job));
        Ok(self.last_number)
    }

    /// Returns a job unless it has started.
    pub(super) fn withdraw(&mut self, quota_owner: QuotaOwner, number: u64) -> Option<J> {
        let waiting = &mut self.accounts.get_mut(&quota_owner)?.waiting;
        let position = waiting.binary_search_by_key(&number, |(number, _)| *number).ok()?;
        self.waiting -= 1;
        waiting.remove(position).map(|(_, job)| job)
    }

    /// The party whose job may start now. `most` says how many of the threads a party may use.
    pub(super) fn next(&self, most: impl Fn(QuotaOwner, usize) -> usize) -> Option<QuotaOwner> {
        let ranked = self.accounts.iter().filter_map(|(quota_owner, account)| {
            let (number, _) = account.waiting.front()?;
            let may_start = account.running == 0
                || (self.running < self.threads
                    && account.running < most(*quota_owner, self.threads));
            may_start.then_some((account.running, account.used, *number, *quota_owner))
        });
        ranked.min().map(|(.., quota_owner)| quota_owner)
    }

    /// Takes the next job. The caller must report its end.
    pub(super) fn start(
        &mut self,
        most: impl Fn(QuotaOwner, usize) -> usize,
    ) -> Option<(QuotaOwner, J)> {
        let quota_owner = self.next(most)?;
        let account = self.accounts.get_mut(&quota_owner)?;
        let (_, job) = account.waiting.pop_front()?;
        account.running += 1;
        self.clock = self.clock.max(account.used);
        self.waiting -= 1;
        self.running += 1;
        Some((quota_owner, job))
    }

    pub(super) fn end(&mut self, quota_owner: QuotaOwner, took: Duration) {
        if let Some(account) = self.accounts.get_mut(&quota_owner) {
            account.running -= 1;
            account.used += took;
        }
        self.running -= 1;
        // Time counts only while parties compete for it.
        let clock = self.clock;
        let is_busy = self.running + self.waiting > 0;
        self.accounts.retain(|_, account| !account.is_idle() || (is_busy && account.used > clock));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use zkpnet_ledger::TenantId;

    const fn tenant(number: u64) -> QuotaOwner {
        QuotaOwner::Tenant(TenantId(number))
    }

    /// Each job is the number of milliseconds that it takes.
    fn queues(threads: usize) -> Queues<u64> {
        Queues::new(threads, Bound { total: 2_000, for_one: 1_000 })
    }

    fn fill(queues: &mut Queues<u64>, quota_owner: QuotaOwner, job: u64) -> usize {
        std::iter::from_fn(|| queues.push(quota_owner, job).ok()).count()
    }

    fn start(queues: &mut Queues<u64>) -> Option<QuotaOwner> {
        queues.start(|_, threads| threads).map(|(quota_owner, _)| quota_owner)
    }

    fn run_one(queues: &mut Queues<u64>) -> (QuotaOwner, u64) {
        let (quota_owner, job) = queues.start(|_, threads| threads).unwrap();
        queues.end(quota_owner, Duration::from_millis(job));
        (quota_owner, job)
    }

    #[test]
    fn a_lone_party_uses_the_threads_and_another_one_starts_at_once_all_the_same() {
        let mut queues = queues(2);
        assert_eq!(fill(&mut queues, tenant(1), 5_000), 1_000);
        let started = [(); 3].map(|()| start(&mut queues));
        assert_eq!(started, [Some(tenant(1)), Some(tenant(1)), None]);
        queues.push(tenant(2), 1).unwrap();
        assert_eq!([(); 2].map(|()| start(&mut queues)), [Some(tenant(2)), None]);
    }

    #[test]
    fn a_party_starts_no_more_jobs_than_it_may_use_threads() {
        let mut queues = queues(4);
        fill(&mut queues, tenant(1), 1);
        assert_eq!(std::iter::from_fn(|| queues.start(|_, threads| threads / 2)).count(), 2);
    }

    #[test]
    fn busy_parties_get_the_same_time_whatever_their_jobs_cost() {
        let mut queues = queues(1);
        let mut used = BTreeMap::<QuotaOwner, u64>::new();
        for (number, job) in [(1, 100), (2, 10), (3, 3)] {
            fill(&mut queues, tenant(number), job);
        }
        for _ in 0..300 {
            let (quota_owner, job) = run_one(&mut queues);
            *used.entry(quota_owner).or_default() += job;
        }
        assert_eq!(used.len(), 3);
        assert!(used.values().max().unwrap() - used.values().min().unwrap() <= 100, "{used:?}");
    }

    #[test]
    fn a_party_that_was_idle_comes_next_but_has_saved_up_no_time() {
        let mut queues = queues(1);
        fill(&mut queues, tenant(1), 10);
        (0..100).for_each(|_| _ = run_one(&mut queues));
        fill(&mut queues, tenant(2), 10);
        let order = [(); 4].map(|()| run_one(&mut queues).0);
        assert_eq!(order, [2, 1, 2, 1].map(tenant));
    }

    #[test]
    fn a_withdrawn_job_frees_its_slot_and_an_idle_pool_remembers_no_party() {
        let mut queues = Queues::new(1, Bound { total: 4, for_one: 2 });
        let [first, second] = [1, 2].map(|job| queues.push(tenant(1), job).unwrap());
        assert_eq!(queues.push(tenant(1), 3), Err(3));
        assert_eq!(queues.withdraw(tenant(1), first), Some(1));
        queues.push(tenant(1), 4).unwrap();
        assert_eq!(run_one(&mut queues), (tenant(1), 2));
        assert_eq!(queues.withdraw(tenant(1), second), None);
        assert_eq!(run_one(&mut queues), (tenant(1), 4));
        assert!(queues.accounts.is_empty());
    }
}
