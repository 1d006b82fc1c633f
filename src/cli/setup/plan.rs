//! The plan of a cluster: which host has which roles. Each run of `cluster init` changes it only as
//! far as its options say.

use super::host::{Host, Node, Role};
use anyhow::ensure;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use uuid::Uuid;

/// More coordinators make a cluster slower, and hardly safer.
const COORDINATORS_MAX: usize = 9;
/// Keeps a plan and its bundles far below the size that is read.
const NODES_MAX: usize = 2000;

#[derive(Clone, Debug, Deserialize, PartialEq, Eq, Serialize)]
pub(super) struct Plan {
    /// Tells this plan's bundles from those of others. It is not the id that Raft gives a cluster.
    pub(super) id: Uuid,
    /// The name of the operator's context.
    pub(super) name: String,
    /// Grows with each change, so that a host can refuse an outdated bundle.
    pub(super) revision: u64,
    /// Whether coordinators with an empty disk join the others, and create no cluster.
    pub(super) joins: bool,
    pub(super) nodes: Vec<Node>,
    last_numbers: BTreeMap<Role, u32>,
}

impl Plan {
    pub(super) fn new(name: String) -> Self {
        let nodes = Vec::new();
        let last_numbers = BTreeMap::new();
        Self { id: Uuid::new_v4(), name, revision: 0, joins: false, nodes, last_numbers }
    }

    pub(super) fn with_role(&self, role: Role) -> impl Iterator<Item = &Node> {
        self.nodes.iter().filter(move |node| node.role == role)
    }

    pub(super) fn hosts(&self) -> BTreeSet<&Host> {
        self.nodes.iter().map(|node| &node.host).collect()
    }

    /// Gives a host a role, unless it has it.
    pub(super) fn add(&mut self, role: Role, host: &Host) {
        if self.with_role(role).all(|node| node.host != *host) {
            let number = self.last_numbers.entry(role).or_default();
            *number = number.saturating_add(1);
            self.nodes.push(Node { role, number: *number, host: host.clone() });
        }
    }

    pub(super) fn check(&self) -> anyhow::Result<()> {
        for role in Role::ALL {
            let has_one = self.with_role(role).next().is_some();
            ensure!(has_one, "a cluster needs a {role}: name its host with --{role}");
        }
        let coordinators = self.with_role(Role::Coordinator).count();
        ensure!(coordinators <= COORDINATORS_MAX, "plan at most {COORDINATORS_MAX} coordinators");
        ensure!(self.nodes.len() <= NODES_MAX, "plan at most {NODES_MAX} nodes");
        let local = self.nodes.iter().filter(|node| node.host.is_loopback()).count();
        ensure!(
            local == 0 || local == self.nodes.len(),
            "other machines cannot reach a loopback address: name each host as the others reach it"
        );
        Ok(())
    }
}
