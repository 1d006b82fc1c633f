//! Transfers the leadership when another voter would serve better: this node's disk is nearly full
//! or takes no writes, it alone cannot use the bucket, or most workers or gateways cannot reach it.
//!
//! A leader that hangs hands over in Raft's watchdog, which depends on no other thread.

use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use zkpnet_base::finding::Finding;
use zkpnet_ledger::UnixMillis;
use zkpnet_raft::{MemberRole, NodeId, PeerReport, RaftService, ReachFacts};

/// After a failed transfer, so many checks are skipped.
const RETRY_AFTER: u32 = 10;
/// After a transfer for being out of reach, no leader makes another for this long. The pause
/// doubles with each one in a row, because the fault may lie with the workers or gateways.
const PAUSE_MIN_MS: u64 = 10_000;
/// The longest pause is about 20 minutes.
const DOUBLINGS_MAX: u32 = 7;

/// How many of the workers or the gateways reach a member, and not the leader.
#[derive(Clone, Copy, Debug, Default)]
struct Callers {
    cut_off: usize,
    /// Those that do reach the leader.
    served: usize,
}

impl Callers {
    const fn are_most_cut_off(self) -> bool {
        self.cut_off > self.served
    }
}

/// The workers and the gateways.
fn compare(leader: ReachFacts, other: ReachFacts) -> [Callers; 2] {
    let workers = leader.workers.map(|served| Callers { cut_off: other.returning_workers, served });
    let gateways = leader
        .gateways
        .map(|served| Callers { cut_off: other.steady_gateways.saturating_sub(served), served });
    [workers, gateways].map(Option::unwrap_or_default)
}

/// Whether `other` is reached by most of those that the leader misses, and would not miss most
/// gateways itself.
fn is_easier_to_reach(leader: ReachFacts, other: ReachFacts) -> bool {
    let [_, gateways_lost] = compare(other, leader);
    compare(leader, other).into_iter().any(Callers::are_most_cut_off)
        && !gateways_lost.are_most_cut_off()
}

/// What the members' reports say about workers and gateways that miss the leader.
#[derive(Clone, Copy, Debug, Default)]
pub struct Isolation {
    workers: Callers,
    gateways: Callers,
}

impl Isolation {
    pub(crate) fn from_reports(
        leader: NodeId,
        reports: &BTreeMap<NodeId, (PeerReport, Duration)>,
    ) -> Self {
        let mut worst = Self::default();
        let Some((of_leader, _)) = reports.get(&leader) else { return worst };
        for (report, _) in reports.values().filter(|(report, _)| follows(report, of_leader)) {
            let [workers, gateways] = compare(of_leader.facts.reach, report.facts.reach);
            worst.workers = std::cmp::max_by_key(worst.workers, workers, |some| some.cut_off);
            worst.gateways = std::cmp::max_by_key(worst.gateways, gateways, |some| some.cut_off);
        }
        worst
    }

    /// Whether this explains why the leader lacks workers.
    #[must_use]
    pub const fn hides_workers(&self) -> bool {
        self.workers.are_most_cut_off()
    }

    #[must_use]
    pub fn finding(&self) -> Option<Finding> {
        let kinds = [(self.workers, "workers"), (self.gateways, "gateways")];
        let cut_off = kinds.iter().filter(|(callers, _)| callers.cut_off > 0);
        let words = |(Callers { cut_off, served }, kind): &(Callers, &str)| {
            format!("{cut_off} of {} {kind}", cut_off + served)
        };
        let who = cut_off.map(words).reduce(|first, second| format!("{first} and {second}"))?;
        let detail = format!("it leads, and {who} can reach only other coordinators");
        let affects_clients = self.workers.are_most_cut_off() || self.gateways.cut_off > 0;
        Some(Finding { affects_clients, ..Finding::warning("leader_isolated", detail) })
    }
}

fn follows(report: &PeerReport, leader: &PeerReport) -> bool {
    report.node != leader.node && report.leader == Some(leader.node) && report.term == leader.term
}

/// How many transfers in a row there would be with one more, unless the pause still lasts.
fn next_in_row(last: Option<(UnixMillis, u32)>, now: UnixMillis) -> Option<u32> {
    let Some((at, count)) = last else { return Some(1) };
    let pause = PAUSE_MIN_MS << count.saturating_sub(1).min(DOUBLINGS_MAX);
    // The cluster's time can be set back.
    match now.0.abs_diff(at.0) {
        since if since < pause => None,
        since if since < 2 * pause + PAUSE_MIN_MS => Some(count.saturating_add(1)),
        _ => Some(1),
    }
}

/// Transfers the leadership when this node leads, and its disk is nearly full. A full disk stops a
/// node. For a follower that costs nothing, for the leader it costs an election. A leader also
/// hands over if it alone cannot use the bucket, or if it is out of reach. This runs until it is
/// aborted.
pub async fn hand_over_when_low(raft: RaftService, every: Duration) {
    let latest = Arc::new(Mutex::new(None));
    let told = Arc::clone(&latest);
    raft.add_facts(move |facts| facts.reach.handover = *told.lock());
    loop {
        tokio::time::sleep(every).await;
        let Some(own) = raft.status().is_leading().then(|| raft.report()) else { continue };
        let reports = raft.reports();
        let last = reports.values().filter_map(|(report, _)| report.facts.reach.handover).max();
        let in_row = next_in_row(last, raft.now());
        // If no majority has room, no task is accepted, and another leader would not change that.
        let is_low = own.facts.disk_is_low && raft.voters_with_low_disks().is_empty();
        // Large inputs are written before their log entries, so the watchdog may see no hang.
        let is_low =
            is_low || own.facts.findings.iter().any(|found| found.code == "disk_unwritable");
        let is_for_reach = !is_low && !own.facts.bucket_stays_down;
        let reason = match (is_low, is_for_reach) {
            (true, _) => "this node's disk is nearly full, or takes no writes",
            (false, false) => "this node cannot use the bucket",
            (false, true) if in_row.is_some() => "most workers or gateways cannot reach this node",
            (false, true) => continue,
        };
        let is_better = |other: &PeerReport| match is_for_reach {
            true => {
                follows(other, &own)
                    && is_easier_to_reach(own.facts.reach, other.facts.reach)
                    && !other.facts.disk_is_low
                    && (!other.facts.bucket_is_down || own.facts.bucket_is_down)
            }
            false => !other.facts.disk_is_low && (is_low || !other.facts.bucket_is_down),
        };
        let Some(successor) = successor(&raft, &own, is_better) else { continue };
        if is_for_reach {
            // The successor must know this as soon as it leads, even if the reply is lost.
            *latest.lock() = in_row.map(|count| (raft.now(), count));
        }
        match raft.transfer_leadership(Some(successor)).await {
            Ok(leader) => tracing::warn!(%leader, "{reason}: another member leads"),
            Err(error) => {
                tracing::warn!(%error, "{reason}, and no other member can lead yet");
                tokio::time::sleep(every * RETRY_AFTER).await;
            }
        }
    }
}

/// A better voter that is reachable and has caught up. If this node has a database for the archive,
/// the voter must have one, too. Otherwise it would return the leadership, and so on without end.
fn successor(
    raft: &RaftService,
    own: &PeerReport,
    is_better: impl Fn(&PeerReport) -> bool,
) -> Option<NodeId> {
    let reports = raft.peer_reports();
    let voters = raft.members().into_iter().filter(|member| member.role == MemberRole::Voter);
    let candidates = voters.filter_map(|member| {
        let (report, age) = reports.get(&member.id)?;
        let is_good = *age <= RaftService::REPORT_AGE_MAX
            && is_better(report)
            && raft.has_caught_up(report)
            && !raft.has_hung_recently(member.id)
            && (report.facts.has_archive || !own.facts.has_archive);
        // One that had to hand over comes last.
        let handover = std::cmp::Reverse(report.facts.reach.handover);
        is_good.then_some((handover, report.applied, member.id))
    });
    candidates.max().map(|(.., id)| id)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn reach(workers: usize, returning_workers: usize, gateways: usize) -> ReachFacts {
        ReachFacts {
            workers: Some(workers),
            returning_workers,
            gateways: Some(gateways),
            steady_gateways: gateways,
            handover: None,
        }
    }

    #[test]
    fn only_a_majority_of_workers_or_gateways_moves_the_leadership() {
        assert!(is_easier_to_reach(reach(1, 0, 2), reach(0, 2, 2)));
        assert!(!is_easier_to_reach(reach(2, 0, 2), reach(0, 2, 2)));
        assert!(is_easier_to_reach(reach(5, 0, 1), reach(0, 0, 3)));
        assert!(!is_easier_to_reach(reach(5, 0, 1), reach(0, 0, 2)));
        assert!(!is_easier_to_reach(reach(0, 0, 2), reach(0, 9, 0)), "the gateways would miss it");
        assert!(
            !is_easier_to_reach(ReachFacts::default(), reach(0, 9, 9)),
            "the leader has not counted yet"
        );
    }

    #[test]
    fn the_pause_doubles_while_transfers_follow_each_other() {
        let mut last = (UnixMillis(0), 1);
        for seconds in [10, 20, 40, 80, 160, 320, 640, 1280, 1280] {
            let end = last.0.plus(seconds * 1_000);
            assert_eq!(next_in_row(Some(last), UnixMillis(end.0 - 1)), None);
            last = (end, next_in_row(Some(last), end.plus(5_000)).unwrap());
        }
        assert_eq!(next_in_row(Some(last), last.0.plus(3_600_000)), Some(1));
    }
}
