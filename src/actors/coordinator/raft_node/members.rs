//! Brings changes of members into the audit record.
//!
//! Raft changes its members outside of the ledger's commands. So the leader compares the committed
//! members with the ledger's copy, and proposes the difference. It does so at the end of an
//! operator's request, in that operator's name. It also does so regularly, in the cluster's name.
//! That finds members that joined by themselves, and changes whose leader failed meanwhile.

use super::RaftNodeHandle;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::RwLock;
use zkpnet_ledger::{Command, KnownMember, Ledger};
use zkpnet_raft::{MemberRole, NodeId, RaftStatus};

const COMPARE_EVERY: Duration = Duration::from_secs(1);

/// Operators' requests share it until their changes are recorded. The regular comparison waits for
/// them, because it would record those changes without their author.
pub(super) type MemberChanges = Arc<RwLock<()>>;

impl RaftNodeHandle {
    /// Runs until it is dropped.
    pub(crate) async fn keep_members_recorded(self) {
        let mut status = self.status.clone();
        while status.wait_for(RaftStatus::is_leading).await.is_ok() {
            if let Ok(_alone) = self.member_changes.try_write() {
                self.record_members(None).await;
            }
            tokio::time::sleep(COMPARE_EVERY).await;
        }
    }

    /// Records how the members, or only this one, have changed. The next comparison repeats what
    /// fails here.
    pub(super) async fn record_members(&self, only: Option<NodeId>) {
        let members = self.service.members().into_iter().map(|member| {
            let known = KnownMember {
                name: member.name.into(),
                address: member.address.into(),
                is_voter: member.role == MemberRole::Voter,
            };
            (member.id.0, known)
        });
        let members: BTreeMap<u64, KnownMember> = members.collect();
        let read = |ledger: &Ledger| -> BTreeMap<u64, KnownMember> {
            let known = ledger.known_members().map(|(number, member)| (number, member.clone()));
            known.collect()
        };
        let known = self.with_ledger(read);
        for number in members.keys().chain(known.keys()).copied().collect::<BTreeSet<_>>() {
            let member = members.get(&number);
            if member == known.get(&number) || only.is_some_and(|only| only.0 != number) {
                continue;
            }
            let note = Command::NoteMember { number, member: member.cloned().map(Box::new) };
            if self.propose(note).await.is_err() {
                return;
            }
        }
    }
}
