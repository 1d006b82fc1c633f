//! The Raft node actor, through which the other actors use the ledger.

use crate::actors::stall::poll_once;
use crate::actors::support::cluster_service;
use crate::actors::support::{
    LIMIT, LONG_LEASE, Options, Rig, Worker, members, poll_until, quick_policy, real_prover,
    submission,
};
use futures_util::future::{LocalBoxFuture, join_all};
use std::path::Path;
use std::sync::{Arc, Mutex, mpsc};
use zkpnet_actors::coordinator::cluster_service::{ChangeCluster, ClusterError};
use zkpnet_actors::coordinator::raft_node::{
    Committed, Completeness, Consistency, Decided, Leadership, LeadershipChanged, RaftNode,
    RaftNodeHandle, Subscriber,
};
use zkpnet_actors::coordinator::tasks::{GetTask, TaskError};
use zkpnet_actors::runtime::{AskError, Supervisor, SupervisorHandle};
use zkpnet_ledger::{
    Attempt, Command, Event, Ledger, Policy, TaskId, TaskStatus, TenantId, WorkerId,
};
use zkpnet_raft::{InProcessNetwork, MemberRole, NodeId, ProposeError, RaftConfig, RaftService};

type Heard<T> = Arc<Mutex<Vec<T>>>;

/// A subscriber that records what it receives. Its mailbox is full while `is_full` is true.
fn listener(
    is_full: &Arc<Mutex<bool>>,
) -> (Subscriber, Heard<LeadershipChanged>, Heard<Committed>) {
    let leaders = Heard::default();
    let update = Heard::default();
    let note_leader = Arc::clone(&leaders);
    let note_update = Arc::clone(&update);
    let full = Arc::clone(is_full);
    let also_full = Arc::clone(is_full);
    let capacity = |is_full: &Mutex<bool>| {
        if *is_full.lock().unwrap() { Err(AskError::Full("it")) } else { Ok(()) }
    };
    let subscriber = Subscriber {
        leadership: Box::new(move |message| {
            capacity(&full).map(|()| note_leader.lock().unwrap().push(message))
        }),
        committed: Box::new(move |message| {
            capacity(&also_full).map(|()| note_update.lock().unwrap().push(message))
        }),
    };
    (subscriber, leaders, update)
}

#[actix_rt::test]
async fn a_question_that_panics_costs_its_asker_an_answer_and_nobody_else_anything() {
    let folder = tempfile::tempdir().unwrap();
    let rig = Rig::single(folder.path(), Worker::Session(real_prover()), LONG_LEASE).await;
    let before = rig.submit(1).await;
    for _ in 0..3 {
        let node = rig.node.clone();
        let ask = async move { node.with_ledger(|_| panic!("as planned: the question")) };
        assert!(actix_rt::spawn(ask).await.unwrap_err().is_panic());
    }
    let after = rig.submit(2).await;
    for task in [before, after] {
        assert_eq!(rig.ended(task).await.task.status(), TaskStatus::Completed);
    }
    rig.stop().await;
}

#[actix_rt::test]
async fn listeners_of_a_rebuilt_raft_node_are_told_to_read_the_state() {
    let folder = tempfile::tempdir().unwrap();
    let rig = Rig::single(folder.path(), Worker::None, LONG_LEASE).await;
    let (subscriber, leaders, update) = listener(&Arc::default());
    rig.node.subscribe(subscriber).unwrap();
    poll_until("it is notified of the leader", async || leaders.lock().unwrap().pop()).await;
    update.lock().unwrap().clear();
    rig.break_node();
    poll_until("it is notified of a gap", async || {
        let mut update = update.lock().unwrap();
        update.drain(..).find(|committed| committed.completeness == Completeness::AfterGap)
    })
    .await;
    let told =
        poll_until("it is notified of the leader again", async || leaders.lock().unwrap().pop())
            .await;
    assert_eq!(told.role, Leadership::Leading);
    rig.stop().await;
}

#[actix_rt::test]
async fn a_listener_whose_mailbox_was_full_is_told_of_the_gap_once_it_has_room() {
    let folder = tempfile::tempdir().unwrap();
    let rig = Rig::single(folder.path(), Worker::None, LONG_LEASE).await;
    let is_full = Arc::default();
    let (subscriber, leaders, update) = listener(&is_full);
    rig.node.subscribe(subscriber).unwrap();
    poll_until("it is notified of the leader", async || leaders.lock().unwrap().pop()).await;
    *is_full.lock().unwrap() = true;
    // The second subscriber is notified after the first and has room in its mailbox. So once it has
    // received the event, the first one has missed it.
    let (behind, _, heard) = listener(&Arc::default());
    rig.node.subscribe(behind).unwrap();
    let task = rig.submit(1).await;
    let is_submission = |event: &Event| matches!(event, Event::TaskSubmitted { .. });
    poll_until("the event is delivered", async || {
        let mut heard = heard.lock().unwrap();
        heard.drain(..).find(|committed| committed.events.iter().any(is_submission))
    })
    .await;
    *is_full.lock().unwrap() = false;
    let first = poll_until("it is notified of a gap", async || {
        let mut update = update.lock().unwrap();
        update.drain(..).find(|committed| committed.completeness == Completeness::AfterGap)
    })
    .await;
    let knows_task = rig.raft.with_ledger(|ledger| ledger.task(task).is_some());
    assert!(knows_task && first.index <= rig.raft.with_ledger(Ledger::applied));
    rig.stop().await;
}

#[actix_rt::test]
async fn a_proposal_whose_proposer_went_away_is_carried_out() {
    let folder = tempfile::tempdir().unwrap();
    let rig = Rig::single(folder.path(), Worker::None, LONG_LEASE).await;
    let task = rig.submit(1).await;
    let cancel = Command::CancelTask { tenant: TenantId::DEFAULT, task, at: rig.node.now() };
    let mut proposal = Box::pin(rig.node.propose(cancel));
    assert!(poll_once(&mut proposal).is_pending());
    drop(proposal);
    rig.ledger_says("the task is withdrawn", |ledger| {
        (ledger.task(task)?.status() == TaskStatus::Cancelled).then_some(())
    })
    .await;
    rig.stop().await;
}

#[actix_rt::test]
async fn without_a_leader_everything_but_stale_reads_is_refused() {
    let folder = tempfile::tempdir().unwrap();
    let rig = Rig::lone(folder.path(), Worker::None, Options::default()).await;
    assert!(matches!(rig.tasks.submit(submission(1)).await, Err(TaskError::NoLeader { .. })));
    let task = TaskId(uuid::Uuid::now_v7());
    let get = |consistency| rig.tasks.get(GetTask { tenant: TenantId::DEFAULT, task, consistency });
    assert!(matches!(get(Consistency::Linearizable).await, Err(TaskError::NoLeader { .. })));
    assert!(matches!(get(Consistency::Stale).await, Err(TaskError::UnknownTask(_))));
    assert!(!rig.tasks.health().await.unwrap().raft.is_leader);
    rig.stop().await;
}

#[actix_rt::test]
async fn a_stopped_raft_says_for_sure_that_nothing_was_done() {
    let folder = tempfile::tempdir().unwrap();
    let rig = Rig::single(folder.path(), Worker::None, LONG_LEASE).await;
    rig.raft.shutdown().await.unwrap();
    let refused = rig.node.propose(Command::SetPolicy(quick_policy())).await;
    assert!(matches!(&refused, Err(error) if error.is_refused()), "{refused:?}");
    assert!(matches!(refused, Err(ProposeError::Stopped)));
    assert!(matches!(rig.tasks.submit(submission(1)).await, Err(TaskError::Unavailable(_))));
    rig.supervisor.retire().await;
}

/// Raft and its actor without other actors, so that only the test sends control messages.
struct Bare {
    raft: RaftService,
    node: RaftNodeHandle,
    supervisor: SupervisorHandle,
}

type Proposal<'a> = LocalBoxFuture<'a, Result<Decided, ProposeError>>;

impl Bare {
    async fn member(number: u64, folder: &Path, network: &InProcessNetwork) -> Self {
        let config = RaftConfig {
            proposal_time_limit: LIMIT,
            ..RaftConfig::new(NodeId(number), folder.join(number.to_string()))
        };
        let transport = network.transport(NodeId(number));
        let (raft, events) = RaftService::start(config, transport).await.unwrap();
        let (supervisor, _) = Supervisor::launch();
        Self { node: RaftNode::launch(&supervisor, raft.clone(), events).await, raft, supervisor }
    }

    async fn single(folder: &Path) -> Self {
        let bare = Self::member(1, folder, &InProcessNetwork::default()).await;
        bare.raft.initialize(members(1)).await.unwrap();
        poll_until("it accepts proposals", async || bare.node.propose(control(1)).await.ok()).await;
        bare
    }

    /// Proposes a command, whose result must not be there yet.
    fn begin(&self, command: Command) -> Proposal<'_> {
        let mut proposal: Proposal<'_> = Box::pin(self.node.propose(command));
        assert!(poll_once(&mut proposal).is_pending());
        proposal
    }

    /// Blocks the actor until the result is dropped. A message to the result makes it panic.
    async fn block_actor(&self) -> mpsc::Sender<()> {
        let (blocks, is_blocked) = mpsc::channel();
        let (release, released) = mpsc::channel();
        let leadership = Box::new(move |_| {
            let _ = blocks.send(());
            assert!(released.recv().is_err(), "as planned: the subscriber");
            Ok(())
        });
        self.node.subscribe(Subscriber { leadership, committed: Box::new(|_| Ok(())) }).unwrap();
        poll_until("the actor is blocked", async || is_blocked.try_recv().ok()).await;
        release
    }

    /// Keeps Raft from beginning another entry until the result is dropped.
    async fn block_raft(&self) -> mpsc::Sender<()> {
        let (blocks, is_blocked) = mpsc::channel();
        let (release, released) = mpsc::channel();
        let deliver = Box::new(move |result: Result<_, ProposeError>| {
            // A refusal arrives on the test's own thread, which must not block.
            result.unwrap();
            let _ = blocks.send(());
            let _ = released.recv();
        });
        self.raft.propose_together(vec![(direct(), deliver)]);
        poll_until("Raft is blocked", async || is_blocked.try_recv().ok()).await;
        release
    }

    fn mark(&self) -> u64 {
        self.node.with_ledger(|ledger| ledger.policy().open_tasks_max)
    }

    async fn stop(&self) {
        self.supervisor.retire().await;
        self.raft.shutdown().await.unwrap();
    }
}

/// A control command that sets what [`Bare::mark`] returns.
fn control(mark: u64) -> Command {
    Command::SetPolicy(Policy { open_tasks_max: mark, ..quick_policy() })
}

/// A command of the path of a task. It is committed, and the ledger rejects it.
fn direct() -> Command {
    let task = TaskId(uuid::Uuid::from_u128(1));
    let worker = WorkerId::new("worker-1").unwrap();
    Command::ReturnLease { task, attempt: Attempt(1), worker, at: zkpnet_raft::wall_clock() }
}

#[actix_rt::test]
async fn control_commands_go_through_the_actor_and_those_of_tasks_do_not() {
    let folder = tempfile::tempdir().unwrap();
    let bare = Bare::single(folder.path()).await;
    let blocked = bare.block_actor().await;
    assert!(bare.node.propose(direct()).await.unwrap().reply.is_err());
    let proposal = bare.begin(control(2));
    // This entry would follow the control command, if that had reached Raft.
    bare.raft.propose(direct()).await.unwrap();
    assert_eq!(bare.mark(), 1);
    drop(blocked);
    assert!(proposal.await.unwrap().reply.is_ok());
    assert_eq!(bare.mark(), 2);
    bare.stop().await;
}

#[actix_rt::test]
async fn a_command_of_a_task_does_not_overtake_an_earlier_control_command() {
    let folder = tempfile::tempdir().unwrap();
    let bare = Bare::single(folder.path()).await;
    let blocked = bare.block_actor().await;
    let proposals = [control(2), direct(), control(3)].map(|command| bare.begin(command));
    let before = bare.raft.propose(direct()).await.unwrap().index;
    drop(blocked);
    let decided = join_all(proposals).await;
    let indexes: Vec<_> = decided.into_iter().map(|decided| decided.unwrap().index).collect();
    assert!(before < indexes[0] && indexes.is_sorted(), "{before:?}, {indexes:?}");
    assert_eq!(bare.mark(), 3);
    bare.stop().await;
}

#[actix_rt::test]
async fn a_failing_actor_refuses_the_proposals_in_its_mailbox_and_loses_no_result() {
    let folder = tempfile::tempdir().unwrap();
    let bare = Bare::single(folder.path()).await;
    let raft_blocked = bare.block_raft().await;
    let passed_on = bare.begin(control(2));
    let blocked = bare.block_actor().await;
    let in_mailbox = bare.begin(control(3));
    blocked.send(()).unwrap();
    assert_eq!(in_mailbox.await, Err(ProposeError::Overloaded));
    drop(raft_blocked);
    assert!(passed_on.await.unwrap().reply.is_ok());
    bare.node.propose(direct()).await.unwrap();
    assert_eq!(bare.mark(), 2);
    poll_until("the rebuilt actor proposes", async || bare.node.propose(control(4)).await.ok())
        .await;
    assert_eq!(bare.mark(), 4);
    bare.stop().await;
}

#[actix_rt::test]
async fn pending_control_commands_are_bounded_and_delay_no_broadcast() {
    let folder = tempfile::tempdir().unwrap();
    let bare = Bare::single(folder.path()).await;
    let blocked = bare.block_raft().await;
    let mut pending: Vec<_> = (0..1024).map(|_| bare.begin(control(2))).collect();
    assert_eq!(bare.node.propose(control(3)).await, Err(ProposeError::Overloaded));
    pending.push(bare.begin(direct()));
    let (subscriber, leaders, _) = listener(&Arc::default());
    bare.node.subscribe(subscriber).unwrap();
    poll_until("it is notified of the leader", async || leaders.lock().unwrap().pop()).await;
    drop(blocked);
    assert!(join_all(pending).await.iter().all(Result::is_ok));
    assert_eq!(bare.mark(), 2);
    assert!(bare.node.propose(control(4)).await.is_ok(), "the places are free again");
    bare.stop().await;
}

#[actix_rt::test]
async fn a_full_mailbox_refuses_control_messages_at_once() {
    let folder = tempfile::tempdir().unwrap();
    let bare = Bare::single(folder.path()).await;
    let blocked = bare.block_actor().await;
    let accepts = |_: &usize| bare.node.subscribe(listener(&Arc::default()).0).is_ok();
    assert!((0..5000).take_while(accepts).count() < 5000);
    assert_eq!(bare.node.propose(control(2)).await, Err(ProposeError::Overloaded));
    let cluster = cluster_service(&bare.raft, &bare.node, &folder.path().join("files"));
    let refused = cluster.change(ChangeCluster::TransferLeader { to: None }).await;
    assert_eq!(refused, Err(ClusterError::Ask(AskError::Full("raft node"))));
    assert!(bare.node.propose(direct()).await.is_ok());
    drop(blocked);
    assert_eq!(bare.mark(), 1);
    bare.stop().await;
}

#[actix_rt::test]
async fn the_actor_changes_the_members_and_transfers_the_leadership() {
    let folder = tempfile::tempdir().unwrap();
    let network = InProcessNetwork::default();
    let all = join_all((1..=3).map(|number| Bare::member(number, folder.path(), &network))).await;
    all[0].raft.initialize(members(3)).await.unwrap();
    // Under load another member may lead for a while.
    let change = async |wanted: ChangeCluster| {
        poll_until("the leader makes the change", async || {
            let leader = all.iter().find(|bare| bare.raft.status().is_leading())?;
            let cluster = cluster_service(&leader.raft, &leader.node, &folder.path().join("files"));
            cluster.change(wanted.clone()).await.ok()
        })
        .await
    };
    let to = Some("coordinator-2".to_owned());
    assert_eq!(change(ChangeCluster::TransferLeader { to }).await, Some(NodeId(2)));
    poll_until("the successor leads", async || all[1].raft.status().is_leading().then_some(()))
        .await;
    let role = || {
        all[1]
            .raft
            .members()
            .into_iter()
            .find(|member| member.id == NodeId(3))
            .map(|member| member.role)
    };
    let member = || "coordinator-3".to_owned();
    assert_eq!(change(ChangeCluster::Demote { member: member() }).await, Some(NodeId(3)));
    poll_until("it is a learner", async || (role() == Some(MemberRole::Learner)).then_some(()))
        .await;
    assert_eq!(change(ChangeCluster::Promote { member: member() }).await, Some(NodeId(3)));
    poll_until("it is a voter", async || (role() == Some(MemberRole::Voter)).then_some(())).await;
    assert_eq!(change(ChangeCluster::Remove { member: member() }).await, Some(NodeId(3)));
    poll_until("it is no member", async || role().is_none().then_some(())).await;
    join_all(all.iter().map(Bare::stop)).await;
}
