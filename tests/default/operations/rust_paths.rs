//! The Rust paths of the release 41e70ad still name their items, and the compiler warns of them.

#![deny(unfulfilled_lint_expectations)]

use std::marker::PhantomData;
use zkpnet::actors::tasks::{self, Tasks};
use zkpnet::actors::{raft_node, runtime};
use zkpnet::ledger::UnixMillis;
use zkpnet::proof::groth16::bls12_381;
use zkpnet::raft;

/// Compiles only if each old path is deprecated, and names the same type as the new one.
macro_rules! same_types {
    ($($old:ty => $new:ty,)+) => {$(
        #[expect(deprecated)]
        let _: PhantomData<$new> = PhantomData::<$old>;
    )+};
}

#[test]
fn old_paths_name_todays_types() {
    same_types! {
        zkpnet::actors::ask::Address<Tasks> => runtime::Address<_>,
        zkpnet::actors::ask::Ask<raft_node::LeadershipChanged> => runtime::Ask<_>,
        zkpnet::actors::ask::AskError => runtime::AskError,
        zkpnet::actors::cpu_pool::CpuPool => runtime::CpuPool,
        zkpnet::actors::cpu_pool::JobError => runtime::JobError,
        zkpnet::actors::events::Committed => raft_node::Committed,
        zkpnet::actors::events::Completeness => raft_node::Completeness,
        zkpnet::actors::events::Leadership => raft_node::Leadership,
        zkpnet::actors::events::LeadershipChanged => raft_node::LeadershipChanged,
        zkpnet::actors::events::Subscriber => raft_node::Subscriber,
        zkpnet::actors::guardian::GivenUp => runtime::GivenUp,
        zkpnet::actors::guardian::Guardian => runtime::Guardian,
        zkpnet::actors::guardian::GuardianHandle => runtime::GuardianHandle,
        zkpnet::actors::raft_node::QueryError => raft::ReadError,
        zkpnet::actors::tasks::messages::ArchiveView => tasks::ArchiveView,
        zkpnet::actors::tasks::messages::AwaitTask => tasks::AwaitTask,
        zkpnet::actors::tasks::messages::Cancel => tasks::Cancel,
        zkpnet::actors::tasks::messages::Consistency => raft_node::Consistency,
        zkpnet::actors::tasks::messages::GetTask => tasks::GetTask,
        zkpnet::actors::tasks::messages::ListPlace => tasks::ListPlace,
        zkpnet::actors::tasks::messages::ListTasks => tasks::ListTasks,
        zkpnet::actors::tasks::messages::Statement => tasks::Statement,
        zkpnet::actors::tasks::messages::Submit => tasks::Submit,
        zkpnet::actors::tasks::messages::TaskError => tasks::TaskError,
        zkpnet::actors::tasks::messages::TaskOptions => tasks::TaskOptions,
        zkpnet::actors::tasks::messages::TaskView => tasks::TaskView,
        zkpnet::actors::tasks::messages::VerifyProof => tasks::VerifyProof,
        zkpnet::proof::groth16::PreparedKey<blstrs::Bls12> => bls12_381::ReferenceVerifier<_>,
        zkpnet::proof::groth16::Prover => bls12_381::Prover,
        zkpnet::raft::AdmitReply => raft::JoinReply,
        zkpnet::raft::AdmitRequest => raft::JoinRequest,
        zkpnet::raft::Aim => raft::MemberRole,
        zkpnet::raft::EnlistError => raft::JoinError,
        zkpnet::raft::Enrolment => raft::NodeAssignment,
        zkpnet::raft::Refounding => raft::RestorePlan,
        zkpnet::raft::Standing => raft::MemberRole,
    }
    fn is_supervised<A: zkpnet::actors::guardian::Supervised>() {}
    is_supervised::<Tasks>();
}

#[test]
#[expect(deprecated)]
fn the_old_clock_follows_a_ledger_that_is_ahead_and_never_goes_back() {
    let clock = zkpnet::actors::clock::Clock::start();
    let tomorrow = clock.now().plus(86_400_000);
    clock.clone().observe(tomorrow);
    clock.observe(UnixMillis(0));
    assert!(clock.now() >= tomorrow);
}
