//! The part of a repair that waits for the cluster. No step blocks, because the campaign must go on
//! restarting coordinators meanwhile.

use crate::scenarios::support::Cluster;
use crate::scenarios::support::blobs::{self, Names};
use crate::scenarios::support::circuits::Circuit;
use std::collections::VecDeque;
use std::time::Duration;

#[derive(Clone, Copy, Debug)]
pub(super) enum Step {
    /// The host's member is removed.
    Remove,
    /// The host starts with its empty disk, and asks for admission.
    Rejoin,
    /// The host becomes a voter.
    Vote,
    AddCircuit {
        wires: u32,
    },
    Start,
    /// The host gets every blob that another coordinator had when this step began. Only then may
    /// the next fault take a copy, or it might take the last one.
    Copy,
}

#[derive(Debug)]
pub(super) struct Repair {
    host: String,
    steps: VecDeque<Step>,
    /// What [`Step::Copy`] still waits for.
    lacking: Option<Names>,
}

impl Repair {
    pub(super) fn new(host: String, steps: Vec<Step>) -> Self {
        Self { host, steps: steps.into(), lacking: None }
    }

    /// Takes the steps that are possible now. Returns whether all are done.
    pub(super) fn advance(&mut self, cluster: &mut Cluster) -> bool {
        while self.steps.front().copied().and_then(|step| self.attempt(step, cluster)).is_some() {
            self.steps.pop_front();
        }
        self.steps.is_empty()
    }

    fn attempt(&mut self, step: Step, cluster: &mut Cluster) -> Option<()> {
        let host = &self.host;
        match step {
            Step::Remove => cluster.try_remove(host)?,
            Step::Rejoin => cluster.rejoin(host),
            Step::Vote => cluster.is_voter(host).then_some(())?,
            Step::AddCircuit { wires } => {
                let leader = cluster.leader_now(&cluster.others(host))?;
                let circuit = Circuit { name: &format!("wires-{wires}"), wires };
                circuit.try_add(&cluster.client(&leader, Duration::from_secs(5)))?;
            }
            Step::Start => cluster.start_host(host),
            Step::Copy => {
                let names = self.lacking.get_or_insert_with(|| blobs::of_others(cluster, host));
                *names = blobs::lacking(cluster, host, names);
                names.is_empty().then_some(())?;
            }
        }
        Some(())
    }
}
