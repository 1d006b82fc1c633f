//! Keeps two things of the ledger up to date that depend on what all members report: its clock
//! ([`super::clock`]) and the version of its rules. The leader raises the version when the builds
//! of all members support the newer rules.

use super::clock::{self, Change, EARLIEST, SLEWED_MAX, Seen};
use super::engine::{PeerReports, is_majority};
use super::local_node::LocalNode;
use super::transport::PeerReport;
use super::types::Batch;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use zkpnet_base::common::millis;
use zkpnet_ledger::stored::LogCommand;
use zkpnet_ledger::{Command, Ledger, RulesVersion, UnixMillis};

/// How often the leader compares the versions that the members support.
const RULES_EVERY: Duration = Duration::from_millis(250);
const FIRST_RAISE_PAUSE: Duration = Duration::from_millis(2);

/// Keeps this node's estimate of the cluster's time up to date, and sets the ledger's clock back if
/// it is ahead. Runs until it is aborted.
pub(super) async fn keep_time(local: Arc<LocalNode>) {
    loop {
        let seen = look_around(&local);
        let change = local.clock.compare(&seen);
        match change {
            Some(Change::Moved { from, to }) if from.0.abs_diff(to.0) > SLEWED_MAX => {
                tracing::warn!(
                    from_ms = from.0,
                    to_ms = to.0,
                    ledger_ms = seen.ledger.0,
                    "the time of the clocks is not that of the ledger: the cluster stood still, or \
                     clocks were wrong; finished tasks do not age by the difference"
                )
            }
            Some(Change::LedgerAhead { to }) => set_ledger_back(&local, to).await,
            Some(Change::Moved { .. }) | None => {}
        }
        tokio::time::sleep(clock::LOOK_EVERY).await;
    }
}

async fn set_ledger_back(local: &LocalNode, to: UnixMillis) {
    let command = Command::SetClockBack { term: local.term(), to };
    let write = local.raft.client_write(Batch::new(vec![LogCommand::Current(command)]));
    match tokio::time::timeout(local.timing.proposal_time_limit, write).await {
        Ok(Ok(_)) => tracing::warn!(to_ms = to.0, "the ledger's clock was ahead and is set back"),
        Ok(Err(error)) => tracing::debug!(%error, "the ledger's clock was not set back"),
        Err(_) => tracing::debug!("the ledger's clock was not set back in time"),
    }
}

fn look_around(local: &LocalNode) -> Seen {
    let (voters, _) = local.membership();
    let mut reports = local.peers.all();
    reports.retain(|_, (_, age)| *age <= PeerReports::AGE_MAX);
    let later = |time: Option<UnixMillis>, age: &Duration| time.map(|time| time.plus(millis(*age)));
    let time = |(report, age): &(PeerReport, Duration)| later(report.facts.time, age);
    let wall = |(report, age): &(PeerReport, Duration)| later(report.facts.wall_clock, age);
    let leader = local.leader().filter(|(id, _)| *id != local.node);
    let mut walls: BTreeMap<_, _> =
        reports.iter().filter_map(|(id, told)| Some((*id, wall(told)?))).collect();
    walls.insert(local.node, local.clock.wall());
    walls.retain(|id, wall| *wall >= EARLIEST && voters.iter().any(|set| set.contains(id)));
    if !is_majority(&voters, |id| walls.contains_key(id)) {
        walls.clear();
    }
    let (ledger, rules) = local.stores.ledger.with(|ledger| (ledger.now(), ledger.rules()));
    Seen {
        ledger,
        is_ledger_correctable: rules.is_served(),
        leader: leader.and_then(|(id, _)| time(reports.get(&id)?)),
        is_leading: local.is_openraft_leader() && !local.elections.has_lost_majority(),
        carried: reports.values().filter_map(time).collect(),
        walls: walls.into_values().collect(),
    }
}

/// Raises the version of the rules when all members support it. Runs until it is aborted.
pub(super) async fn raise_rules(local: Arc<LocalNode>) {
    let mut metrics = local.raft.metrics();
    loop {
        let rules = local.stores.ledger.rules();
        if let Some(to) = known_by_all(&local).filter(|to| *to > rules) {
            let command = LogCommand::Current(Command::RaiseRules { to });
            let write = local.raft.client_write(Batch::new(vec![command]));
            match tokio::time::timeout(local.timing.proposal_time_limit, write).await {
                Ok(Ok(_)) => tracing::info!(version = to.0, "the ledger decides by newer rules"),
                Ok(Err(error)) => tracing::debug!(%error, "the ledger's rules were not raised"),
                Err(_) => tracing::debug!("the ledger's rules were not raised in time"),
            }
        }
        if local.stores.ledger.rules().is_served() {
            local.stores.log.use_journal();
            tokio::time::sleep(RULES_EVERY).await;
        } else {
            // Nothing is served until the first raise, so it must follow an election at once.
            tokio::time::sleep(FIRST_RAISE_PAUSE).await;
            let _ = tokio::time::timeout(RULES_EVERY, metrics.changed()).await;
        }
    }
}

/// The newest version that the cluster can adopt now. `None` on a follower.
fn known_by_all(local: &LocalNode) -> Option<RulesVersion> {
    if !local.is_openraft_leader() || local.elections.has_lost_majority() {
        return None;
    }
    let (voters, members) = local.membership();
    let mut reports = local.peers.all();
    reports.retain(|id, (_, age)| members.contains_key(id) && *age <= PeerReports::AGE_MAX);
    if !is_majority(&voters, |id| *id == local.node || reports.contains_key(id)) {
        return None;
    }
    let facts = || reports.values().map(|(report, _)| &report.facts);
    let known = facts().map(|facts| facts.rules).fold(local.rules_max, RulesVersion::min);
    // A silent member may return with the last release, and the conversion of the records needs
    // space on every disk. Neither concerns a new cluster.
    let must_wait = members.keys().any(|id| *id != local.node && !reports.contains_key(id))
        || local.disk_is_low()
        || facts().any(|facts| facts.disk_is_low);
    let is_held = must_wait && !local.stores.ledger.with(Ledger::is_new);
    Some(if is_held { known.min(RulesVersion::OLDEST_SERVED) } else { known })
}
