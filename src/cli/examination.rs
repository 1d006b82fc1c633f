//! Finds out what is wrong with a running cluster, for `cluster status`, `cluster wait` and
//! `doctor`.
//!
//! The findings are those of `/health`. This adds what no single node knows: how the members
//! compare, and whether the leader answers this client.

use super::client::{CallError, Client, decode};
use super::context::Endpoint;
use super::output::cell;
use super::printable;
use serde_json::Value;
use std::fmt;
use std::time::{Duration, Instant};
use zkpnet_api::{ClusterResponse, NodeHealth};
use zkpnet_base::finding::{Finding, Weight};
use zkpnet_base::net::accepts;

/// The page with all that [`complaints`] reads. It needs no credentials.
const HEALTH_PAGE: &str = "/api/v1/cluster?files=true&keys=true";
/// Time limit of a request for it. It is longer than a coordinator counts the files.
pub(super) const HEALTH_LIMIT: Duration = Duration::from_secs(15);
/// A member that lacks more committed entries than this is not healthy yet. Under load a healthy
/// one lacks a few.
const LAG_MAX: u64 = 1_000;
/// A node that does not answer `/health` within this time hangs.
const SILENCE_MAX: Duration = Duration::from_secs(10);
/// A leader whose port accepts no connection within this time is out of this machine's reach.
const CONNECT_LIMIT: Duration = Duration::from_secs(1);

pub(super) struct Examination {
    /// The description of the cluster, as the server sent it.
    pub(super) json: Value,
    pub(super) page: ClusterResponse,
    pub(super) findings: Vec<Finding>,
}

impl Examination {
    /// Why the members are not all well. While there is a reason, no member may be stopped.
    pub(super) fn faults_of_members(&self) -> Vec<String> {
        let found = self.findings.iter().filter(|finding| is_of_members(finding));
        let complaints = complaints(&self.page);
        complaints.iter().map(Complaint::to_string).chain(found.map(sentence)).collect()
    }

    /// The other findings: those for which `--strict` fails, or the rest.
    pub(super) fn others(&self, are_faults: bool) -> Vec<String> {
        let others = self.findings.iter().filter(|finding| !is_of_members(finding));
        others.filter(|finding| finding.fails_strict_check() == are_faults).map(sentence).collect()
    }
}

fn is_of_members(finding: &Finding) -> bool {
    finding.weight() == Weight::Member
}

fn sentence(finding: &Finding) -> String {
    printable(&finding.to_string())
}

/// Asks the service of `client`, which is that of `place`. `limit` holds for each of its responses.
pub(super) fn examine(
    endpoint: &Endpoint,
    client: &Client,
    limit: Duration,
) -> Result<Examination, CallError> {
    let health = health_of(client, limit)?;
    let mut json = client.get_within(HEALTH_PAGE, limit)?;
    let mut page: ClusterResponse = decode(&json)?;
    // Unlike `/health`, the page tells an operator the names of the circuits.
    let mut findings = Finding::merge([page.keys.clone(), findings_in(&health)]);
    // A gateway checks the leader itself, and so has no `raft`.
    let follower = health.raft.filter(|raft| !raft.is_leader);
    let Some((own, leader)) = follower.and_then(|own| Some((own, leader_of(endpoint, &page)?)))
    else {
        return Ok(Examination { json, page, findings });
    };
    let asked = Instant::now();
    match leader.read::<NodeHealth>("/health", limit.min(SILENCE_MAX)) {
        Ok(of_leader) if cluster_id(&of_leader) == page.cluster_id => {
            findings = Finding::merge([page.keys.clone(), findings_in(&of_leader), findings]);
            // A member without a leader has missed the changes of the members, also its removal.
            if own.leader_address.is_none()
                && let Ok(current) = leader.get_within(HEALTH_PAGE, limit)
            {
                let outdated = std::mem::replace(&mut page, decode(&current)?);
                findings.extend(removal(&own.node_id, &outdated, &page));
                json = current;
            }
        }
        Err(_) if asked.elapsed() >= SILENCE_MAX => {
            let silent = Finding::fault("leader_unreachable", "the leader does not answer");
            findings.insert(0, silent.of(&cell(&page.leader)));
        }
        Err(error) if asked.elapsed() >= limit => return Err(error),
        // The address leads to something else from here, or needs another certificate.
        _ => {}
    }
    Ok(Examination { json, page, findings })
}

pub(super) fn cluster_id(health: &NodeHealth) -> Option<String> {
    health.raft.as_ref()?.cluster_id.clone()
}

/// A node's `/health`. Empty if a proxy does not pass this path on.
fn health_of(client: &Client, limit: Duration) -> Result<NodeHealth, CallError> {
    match client.read("/health", limit.min(SILENCE_MAX)) {
        Err(error @ CallError::NoResponse { .. }) => Err(error),
        response => Ok(response.unwrap_or_default()),
    }
}

/// Returns its `/health`, and fails if the node hangs. A change that was sent to it would time out
/// with an unknown outcome.
pub(super) fn require_response(client: &Client) -> Result<NodeHealth, CallError> {
    health_of(client, SILENCE_MAX).map_err(|mut error| {
        if let CallError::NoResponse { reason, .. } = &mut error {
            reason.push_str("; the change was not sent");
        }
        error
    })
}

/// The findings in a response of `/health`, without those that [`complaints`] says more exactly.
pub(super) fn findings_in(health: &NodeHealth) -> Vec<Finding> {
    let mut findings = health.findings.clone();
    let compared = ["members_missing", "no_leader", "files_missing"];
    findings.retain(|finding| !compared.contains(&finding.code.as_str()));
    findings
}

/// A client for the leader. `None` if this machine does not reach its port, which is no fault of
/// the cluster.
fn leader_of(endpoint: &Endpoint, page: &ClusterResponse) -> Option<Client> {
    let address = page.leader_address().filter(|address| accepts(address, CONNECT_LIMIT))?;
    let scheme = endpoint.server.split_once("://").map_or("http", |(scheme, _)| scheme);
    endpoint.client_without_credentials(&format!("{scheme}://{address}")).ok()
}

/// A finding if the leader's page lacks the member. A later member may have taken its name.
fn removal(name: &str, own: &ClusterResponse, of_leader: &ClusterResponse) -> Option<Finding> {
    let id_in =
        |page: &ClusterResponse| Some(page.members.iter().find(|member| member.name == name)?.id);
    let own = id_in(own);
    let current = id_in(of_leader);
    let is_removed = current.is_none() || own.is_some() && own != current;
    is_removed.then(|| Finding::fault("removed", "it was removed from the cluster").of(name))
}

/// What the comparison of the members shows to be wrong.
pub(super) enum Complaint {
    NoCluster,
    Silent { name: String },
    NotFollowing { name: String },
    Behind { name: String },
    Uncounted { name: String },
    LacksFiles { name: String, count: usize },
    BucketUnavailable,
    NoLeader,
    StatesDiffer,
}

impl fmt::Display for Complaint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NoCluster => write!(f, "the coordinator belongs to no cluster"),
            Self::Silent { name } => write!(f, "{name} does not answer"),
            Self::NotFollowing { name } => write!(f, "{name} does not follow the leader"),
            Self::Behind { name } => {
                write!(f, "{name} lacks more than {LAG_MAX} committed entries")
            }
            Self::Uncounted { name } => write!(f, "the files of {name} could not be counted"),
            Self::LacksFiles { name, count } => {
                write!(f, "{name} lacks {count} of the required files")
            }
            Self::BucketUnavailable => write!(f, "the bucket is unavailable"),
            Self::NoLeader => write!(f, "there is no leader"),
            Self::StatesDiffer => write!(f, "the members' states differ"),
        }
    }
}

pub(super) fn complaints(cluster: &ClusterResponse) -> Vec<Complaint> {
    let ClusterResponse { members, leader, .. } = cluster;
    let reachable = members.iter().filter(|one| one.reachable);
    let committed = reachable.filter_map(|one| one.commit_index).max().unwrap_or(0);
    let mut found = Vec::new();
    if members.is_empty() {
        found.push(Complaint::NoCluster);
    }
    for one in members {
        let name = printable(&one.name);
        let lacks = committed.saturating_sub(one.applied_index.unwrap_or(0));
        if !one.reachable {
            found.push(Complaint::Silent { name });
        } else if leader.is_some() && one.leader != *leader {
            found.push(Complaint::NotFollowing { name });
        } else if lacks > LAG_MAX {
            found.push(Complaint::Behind { name });
        } else if let Some(files) = &one.files {
            match files.missing + files.damaged {
                _ if !files.counted => found.push(Complaint::Uncounted { name }),
                0 => {}
                count => found.push(Complaint::LacksFiles { name, count }),
            }
        }
    }
    if let Some(bucket) = &cluster.bucket {
        match bucket.missing {
            _ if !bucket.counted => found.push(Complaint::BucketUnavailable),
            0 => {}
            count => found.push(Complaint::LacksFiles { name: "the bucket".to_owned(), count }),
        }
    }
    if leader.is_none() {
        found.push(Complaint::NoLeader);
    }
    if cluster.state_hashes == "differ" {
        found.push(Complaint::StatesDiffer);
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn complaints(response: &Value) -> Vec<String> {
        super::complaints(&decode(response).unwrap()).iter().map(Complaint::to_string).collect()
    }

    fn response() -> Value {
        let member = |name: &str, applied: u64| json!({"name": name, "reachable": true, "leader": "a", "commit_index": 5_000, "applied_index": applied});
        json!({
            "leader": "a", "state_hashes": "agree",
            "members": [member("a", 5_000), member("b", 4_000)],
        })
    }

    #[test]
    fn a_cluster_is_healthy_when_all_answer_follow_and_are_close() {
        assert_eq!(complaints(&response()), [""; 0]);
        let with = |pointer: &str, value: Value| {
            let mut response = response();
            if let Some(endpoint) = response.pointer_mut(pointer) {
                *endpoint = value;
            }
            complaints(&response)
        };
        assert_eq!(with("/members/1/reachable", json!(false)), ["b does not answer"]);
        assert_eq!(with("/members/1/leader", Value::Null), ["b does not follow the leader"]);
        assert_eq!(
            with("/members/1/applied_index", json!(3_999)),
            ["b lacks more than 1000 committed entries"]
        );
        assert_eq!(with("/leader", Value::Null), ["there is no leader"]);
        assert_eq!(with("/state_hashes", json!("differ")), ["the members' states differ"]);
        assert_eq!(with("/members", json!([])), ["the coordinator belongs to no cluster"]);
    }

    #[test]
    fn a_member_is_healthy_only_with_all_required_files() {
        let with = |counted: bool, missing: u64, damaged: u64| {
            let mut response = response();
            response["members"][1]["files"] =
                json!({"counted": counted, "missing": missing, "damaged": damaged});
            complaints(&response)
        };
        assert_eq!(with(true, 0, 0), [""; 0]);
        assert_eq!(with(true, 2, 1), ["b lacks 3 of the required files"]);
        assert_eq!(with(false, 0, 0), ["the files of b could not be counted"]);
    }

    #[test]
    fn a_member_is_removed_if_the_leader_does_not_list_its_number() {
        let page =
            |id: u64, name: &str| decode(&json!({"members": [{"id": id, "name": name}]})).unwrap();
        let is_removed = |own, of_leader| removal("c", &own, &of_leader).is_some();
        assert!(!is_removed(page(3, "c"), page(3, "c")));
        assert!(!is_removed(page(1, "a"), page(3, "c")), "it is joining");
        assert!(is_removed(page(3, "c"), page(1, "a")) && is_removed(page(3, "c"), page(4, "c")));
    }
}
