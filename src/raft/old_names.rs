//! The names that an earlier release had for some types, for programs that still use them.

#[deprecated(note = "use `raft::JoinReply`")]
pub type AdmitReply = super::JoinReply;
#[deprecated(note = "use `raft::JoinRequest`")]
pub type AdmitRequest = super::JoinRequest;
#[deprecated(note = "use `raft::MemberRole`")]
pub type Aim = super::MemberRole;
#[deprecated(note = "use `raft::JoinError`")]
pub type EnlistError = super::JoinError;
#[deprecated(note = "use `raft::NodeAssignment`")]
pub type Enrolment = super::NodeAssignment;
#[deprecated(note = "use `raft::RestorePlan`")]
pub type Refounding = super::RestorePlan;
#[deprecated(note = "use `raft::MemberRole`")]
pub type Standing = super::MemberRole;
