//! Random walks over changes of the membership while members are away.
//!
//! After every step a majority of the voters runs and is connected. So there must be a leader that
//! commits, within ten seconds. Meanwhile members are upgraded one by one.

use crate::raft::support::{config, has_task, records, register, submit};
use rand_chacha::ChaCha8Rng;
use rand_core::{Rng as _, SeedableRng as _};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};
use tempfile::TempDir;
use zkpnet_ledger::RulesVersion;
use zkpnet_raft::{
    AdminError, InProcessNetwork, Member, MemberRole, NodeId, RaftService, Role, StoreIdentity,
};

const LEADER_LIMIT: Duration = Duration::from_secs(10);
/// A possible change of the membership takes less.
const CHANGE_LIMIT: Duration = Duration::from_secs(30);
const STEPS: usize = 20;
const WALKS: u64 = 4;
/// Walks that run at the same time. They spend most of their time waiting.
const AT_ONCE: usize = 4;
const VOTERS_MAX: usize = 5;
/// The rules of the older build. A leader assumes these of a member that it has not heard from.
const OLDER_RULES: RulesVersion = RulesVersion::OLDEST_SERVED;

struct Node {
    folder: TempDir,
    raft: Option<RaftService>,
}

struct Walk {
    rng: ChaCha8Rng,
    network: InProcessNetwork,
    nodes: BTreeMap<NodeId, Node>,
    voters: BTreeSet<NodeId>,
    /// Nodes whose build knows the newest rules of the ledger.
    upgraded: BTreeSet<NodeId>,
    /// Voters and former members that run, but are cut off from all others.
    cut: BTreeSet<NodeId>,
    committed: u64,
    /// What was done, to explain a failure.
    steps: Vec<String>,
}

impl Walk {
    async fn begin(seed: u64) -> Self {
        let mut walk = Self {
            rng: ChaCha8Rng::seed_from_u64(seed),
            network: InProcessNetwork::default(),
            nodes: BTreeMap::new(),
            voters: (1..=3).map(NodeId).collect(),
            upgraded: BTreeSet::new(),
            cut: BTreeSet::new(),
            committed: 0,
            steps: vec![format!("ZKPNET_TEST_SEED={seed}")],
        };
        for id in walk.voters.clone() {
            walk.nodes.insert(id, Node { folder: tempfile::tempdir().unwrap(), raft: None });
            walk.start(id).await;
        }
        let member = |id: &NodeId| (*id, Member::new(format!("node-{id}"), format!("mem:{id}")));
        let members = walk.voters.iter().map(member).collect();
        walk.raft(NodeId(1)).initialize(members).await.unwrap();
        walk.leader().await.propose(register()).await.unwrap().reply.unwrap();
        walk
    }

    fn raft(&self, id: NodeId) -> &RaftService {
        self.nodes[&id].raft.as_ref().unwrap()
    }

    /// Starts a node, sometimes with the new build. A cluster whose rules have been raised admits
    /// no older build.
    async fn start(&mut self, id: NodeId) {
        let are_raised =
            self.nodes.values().flat_map(|node| &node.raft).any(|raft| rules(raft) > OLDER_RULES);
        if are_raised || self.rng.next_u64().is_multiple_of(4) {
            self.upgraded.insert(id);
        }
        let node = self.nodes.get_mut(&id).unwrap();
        let mut config = config(id, node.folder.path());
        // Keeps so little of the log that a node that was away needs a snapshot.
        (config.log_entries_kept, config.snapshot_after_entries) = (5, 20);
        // A chunk that is sent over a cut link is lost. It is sent again after this time.
        config.snapshot_time_limit = Duration::from_secs(2);
        config.rules_max =
            if self.upgraded.contains(&id) { RulesVersion::NEWEST } else { OLDER_RULES };
        node.raft = Some(RaftService::start(config, self.network.transport(id)).await.unwrap().0);
    }

    async fn stop(&mut self, id: NodeId) {
        let raft = self.nodes.get_mut(&id).unwrap().raft.take().unwrap();
        raft.shutdown().await.unwrap();
    }

    /// Cuts the links of the nodes in `cut`, and no others.
    fn wire(&self) {
        self.network.heal();
        self.cut.iter().for_each(|&id| self.network.isolate(id, self.nodes.keys().copied()));
    }

    fn is_there(&self, id: NodeId) -> bool {
        self.nodes[&id].raft.is_some() && !self.cut.contains(&id)
    }

    fn draw(&mut self, from: impl IntoIterator<Item = NodeId>) -> Option<NodeId> {
        let from: Vec<NodeId> = from.into_iter().collect();
        (!from.is_empty()).then(|| from[self.rng.next_u64() as usize % from.len()])
    }

    fn away(&self) -> Vec<NodeId> {
        self.voters.iter().copied().filter(|&id| !self.is_there(id)).collect()
    }

    /// Waits for a leader that commits, and returns it.
    async fn leader(&mut self) -> RaftService {
        let began = Instant::now();
        loop {
            let there =
                self.voters.iter().filter(|&&id| self.is_there(id)).map(|&id| self.raft(id));
            let leading: Vec<_> =
                there.filter(|raft| raft.status().role == Role::Leader).cloned().collect();
            for raft in leading {
                let command = submit(self.committed + 1, 300);
                let limit = LEADER_LIMIT.saturating_sub(began.elapsed());
                if let Ok(Ok(done)) = tokio::time::timeout(limit, raft.propose(command)).await {
                    // The reply does not matter: an earlier attempt may have been committed
                    // although its answer was lost.
                    drop(done.reply);
                    self.committed += 1;
                    return raft;
                }
            }
            assert!(
                began.elapsed() < LEADER_LIMIT,
                "a majority is connected, and none leads it: {}",
                self.told()
            );
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    }

    fn told(&self) -> String {
        let statuses =
            self.nodes.iter().filter_map(|(id, node)| Some((id, node.raft.as_ref()?.status())));
        let statuses: Vec<String> =
            statuses.map(|(id, status)| format!("{id}: {status:?}")).collect();
        format!(
            "\n{}\nvoters {:?}, cut off {:?}\n{}",
            self.steps.join("\n"),
            self.voters,
            self.cut,
            statuses.join("\n")
        )
    }

    /// Has the current leader change the membership. Retries until the change is done or refused
    /// for good.
    async fn change(
        &mut self,
        what: &str,
        change: impl AsyncFn(&RaftService) -> Result<(), AdminError>,
    ) {
        let began = Instant::now();
        loop {
            let leader = self.leader().await;
            match change(&leader).await {
                Ok(()) => break,
                Err(AdminError::Refused(why)) => {
                    self.steps.push(format!("  refused: {why}"));
                    break;
                }
                Err(error) => {
                    assert!(began.elapsed() < CHANGE_LIMIT, "{what}: {error}{}", self.told());
                    tokio::time::sleep(Duration::from_millis(50)).await;
                }
            }
        }
        let members = self.leader().await.members().into_iter();
        self.voters = members
            .filter(|member| member.role == MemberRole::Voter)
            .map(|member| member.id)
            .collect();
    }

    async fn join(&mut self) {
        let folder = tempfile::tempdir().unwrap();
        let store = StoreIdentity::prepare(folder.path()).unwrap().store;
        let name = format!("joiner-{}", self.nodes.len());
        let began = Instant::now();
        let id = loop {
            match self.leader().await.join(name.clone(), format!("mem:{name}"), store).await {
                Ok(id) => break id,
                Err(error) => assert!(began.elapsed() < CHANGE_LIMIT, "{error}{}", self.told()),
            }
        };
        self.steps.push(format!("{id} joins"));
        assert!(!self.nodes.contains_key(&id), "the number {id} was given before{}", self.told());
        self.nodes.insert(id, Node { folder, raft: None });
        self.wire();
        self.start(id).await;
        self.change("its vote", async |leader| leader.promote(id).await).await;
    }

    async fn leave(&mut self, id: NodeId) {
        match self.rng.next_u64() % 3 {
            0 => {
                self.steps.push(format!("{id} is stopped"));
                self.stop(id).await;
            }
            1 => {
                self.steps.push(format!("{id} is gone without a word"));
                self.cut.insert(id);
                self.wire();
                self.stop(id).await;
                self.cut.remove(&id);
                self.wire();
            }
            _ => {
                self.steps.push(format!("{id} is cut off"));
                self.cut.insert(id);
                self.wire();
            }
        }
    }

    async fn come_back(&mut self, id: NodeId) {
        self.steps.push(format!("{id} is back"));
        self.cut.remove(&id);
        self.wire();
        if self.nodes[&id].raft.is_none() {
            self.start(id).await;
        }
    }

    async fn step(&mut self) {
        let away = self.away();
        let there = self.voters.len() - away.len();
        let majority = self.voters.len() / 2 + 1;
        match self.rng.next_u64() % 6 {
            0 if there > majority => {
                let there =
                    self.voters.iter().copied().filter(|&id| self.is_there(id)).collect::<Vec<_>>();
                let one = self.draw(there).unwrap();
                self.leave(one).await;
            }
            1 if !away.is_empty() => {
                let one = self.draw(away).unwrap();
                self.come_back(one).await;
            }
            // The leader leaves, and at the same moment a member returns that has missed recent
            // changes.
            2 if !away.is_empty() => {
                let leader = self.leader().await.node();
                let one = self.draw(away).unwrap();
                self.leave(leader).await;
                self.come_back(one).await;
            }
            3 if self.voters.len() < VOTERS_MAX => self.join().await,
            4 if self.voters.len() > 2 => {
                // Removes only a voter without which the connected ones are still a majority.
                let rest = (self.voters.len() - 1) / 2 + 1;
                let may_go = |id: &NodeId| there - usize::from(self.is_there(*id)) >= rest;
                let may_go: Vec<NodeId> = self.voters.iter().copied().filter(may_go).collect();
                let Some(one) = self.draw(may_go) else { return };
                self.steps.push(format!("{one} is removed"));
                self.change("its removal", async |leader| match leader.remove(one).await {
                    // The leader has transferred its leadership instead. The next leader removes
                    // it.
                    Err(AdminError::NotLeader { .. }) => {
                        Err(AdminError::Unavailable("it was the leader".to_owned()))
                    }
                    done => done,
                })
                .await;
                // Some former members keep running, and do not know that they were removed.
                if self.nodes[&one].raft.is_some() && self.rng.next_u64().is_multiple_of(2) {
                    self.stop(one).await;
                }
            }
            _ => {
                for _ in 0..15 {
                    self.leader().await;
                }
            }
        }
        self.leader().await;
    }

    /// Brings all members back. All must have the same ledger, with everything that was committed.
    async fn end(mut self) {
        for id in self.away() {
            self.come_back(id).await;
        }
        // Includes the members without a vote.
        let members: Vec<NodeId> =
            self.leader().await.members().into_iter().map(|member| member.id).collect();
        for &id in &members {
            if !self.upgraded.contains(&id) {
                assert!(
                    rules(&self.leader().await) <= OLDER_RULES,
                    "{id} does not know others{}",
                    self.told()
                );
                self.stop(id).await;
                self.upgraded.insert(id);
                self.start(id).await;
            }
        }
        let began = Instant::now();
        let last = loop {
            let last = self.leader().await;
            let statuses = members.iter().map(|&id| self.raft(id).status().applied);
            let is_level = statuses.collect::<BTreeSet<_>>().len() == 1;
            // The statuses lag, so they may agree about the entry before the last task.
            let has_last = members.iter().all(|&id| has_task(self.raft(id), self.committed));
            if is_level && has_last && rules(&last) == RulesVersion::NEWEST {
                break last;
            }
            assert!(began.elapsed() < CHANGE_LIMIT, "they do not come to agree{}", self.told());
            tokio::time::sleep(Duration::from_millis(300)).await;
        };
        for &id in &members {
            let raft = self.raft(id);
            let missing = (1..=self.committed).find(|&number| !has_task(raft, number));
            assert_eq!(missing, None, "a task that {id} lacks{}", self.told());
            assert!(
                records(raft) == records(&last),
                "{id} and {} differ{}",
                last.node(),
                self.told()
            );
        }
        println!(
            "{} steps, {} tasks, led by {} at last",
            self.steps.len() - 1,
            self.committed,
            last.node()
        );
    }
}

fn rules(raft: &RaftService) -> RulesVersion {
    raft.with_ledger(|ledger| ledger.rules())
}

#[test]
#[ignore = "is slow"]
fn while_a_majority_is_connected_there_is_a_leader_whatever_the_membership_was() {
    let number = |name| std::env::var(name).ok().map(|text| text.parse::<u64>().unwrap());
    let given = number("ZKPNET_TEST_SEED");
    let walks = if given.is_some() { 1 } else { number("ZKPNET_TEST_ROUNDS").unwrap_or(WALKS) };
    let begun = AtomicU64::new(0);
    let walk = || {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        while begun.fetch_add(1, Ordering::SeqCst) < walks {
            runtime.block_on(async {
                let mut walk = Walk::begin(
                    given.unwrap_or_else(|| rand_core::UnwrapErr(getrandom::SysRng).next_u64()),
                )
                .await;
                for _ in 0..STEPS {
                    walk.step().await;
                }
                walk.end().await;
            });
        }
    };
    std::thread::scope(|scope| {
        let threads = [(); AT_ONCE].map(|()| scope.spawn(walk));
        threads.into_iter().for_each(|thread| thread.join().unwrap());
    });
}
