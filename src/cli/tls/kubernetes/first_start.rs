//! The ConfigMap `first-start`, whose variables a coordinator gets at each start.
//!
//! It permits creating a cluster until one coordinator has one. It lists the first members until
//! all have, because a late one must take its place in that list. Then it is empty for good, and a
//! coordinator that loses its volume joins the others.

use super::api::Objects;
use super::coordinators;
use serde_json::{Value, json};

pub(super) const NAME: &str = "first-start";
const BOOTSTRAP: &str = "COORDINATOR_RAFT_BOOTSTRAP";
const PEERS: &str = "COORDINATOR_RAFT_PEERS";

/// Brings the ConfigMap up to date. Returns whether the first start is over.
pub(super) fn advance(
    objects: &mut impl Objects,
    count: u8,
    mut has_cluster: impl FnMut(&str) -> bool,
) -> anyhow::Result<bool> {
    let found = objects.get("configmaps", NAME)?;
    let mut wanted = found.clone().unwrap_or_else(|| {
        let peers = coordinators(count).map(|(name, host)| format!("{name}={host}:7000"));
        let peers = peers.collect::<Vec<_>>().join(",");
        json!({
            "metadata": {"name": NAME, "labels": {"app": "zkpnet"}},
            "data": {BOOTSTRAP: "true", PEERS: peers, "COORDINATOR_RAFT_JOIN": ""},
        })
    });
    // The stored list counts, even if the number of pods has changed since.
    let Some(peers) = wanted["data"][PEERS].as_str() else { return Ok(true) };
    let hosts = peers.split(',').map(|peer| peer.split(['=', ':']).nth(1));
    let joined: Vec<bool> = hosts.map(|host| host.is_some_and(&mut has_cluster)).collect();
    let is_over = !joined.contains(&false);
    if is_over {
        wanted["data"] = Value::Null;
    } else if joined.contains(&true) {
        wanted["data"][BOOTSTRAP] = "false".into();
    }
    if found.as_ref() != Some(&wanted) {
        objects.put("configmaps", &wanted)?;
    }
    Ok(is_over)
}
