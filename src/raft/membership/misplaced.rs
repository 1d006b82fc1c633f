//! A member that runs at another address than the recorded one.
//!
//! It waits until an operator moves it ([`super::moving`]), and says so in its log. The recorded
//! address may still lead to it, for example if both are names of one machine. Then it takes part
//! as usual.

use super::ASK_LIMIT;
use crate::local_node::LocalNode;
use crate::service::RaftService;
use crate::transport::{PeerReply, PeerReport, PeerRequest};
use crate::types::{Member, NodeId};
use futures_util::future::join_all;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};
use zkpnet_ledger::{Digest, LogIndex};

/// The pause between two checks of the recorded address.
const LOOK_EVERY: Duration = Duration::from_millis(500);
/// The interval between log messages that name the operator's command.
const TELL_EVERY: Duration = Duration::from_secs(60);
/// Time limit of a request that a running process answers from memory.
pub(super) const PROBE_LIMIT: Duration = Duration::from_secs(2);

impl RaftService {
    /// What the operator has to do, if the cluster knows this node by an earlier address.
    pub fn advice_to_move(&self) -> Option<String> {
        advice(&self.inner.local)
    }

    /// Like [`Self::probe`], but this also works while the node waits. So the node can name the
    /// leader to an operator.
    pub async fn report_of(
        &self,
        id: NodeId,
        state_hash_at: Option<LogIndex>,
    ) -> Option<(PeerReport, Option<Digest>)> {
        let local = self.inner.local.clone();
        if !local.addresses.is_waiting() {
            return self.probe(id, state_hash_at).await.ok();
        }
        let address = local.addresses.current(id, local.membership().1.get(&id)?);
        self.on_runtime(async move { probe_at(&local, id, address, state_hash_at).await }).await?
    }
}

fn own_record(local: &LocalNode) -> Option<Member> {
    local.newest_membership().membership().get_node(&local.node).cloned()
}

fn advice(local: &LocalNode) -> Option<String> {
    let address = local.addresses.unrecorded()?;
    let own = own_record(local).filter(|own| own.address != address)?;
    Some(format!(
        "the cluster knows this member at {}, and raft.advertise_address is {address}: if it has \
         moved, run `zkpnet cluster move {} {address}`",
        own.address, own.name
    ))
}

/// Probes member `id` as a non-member. The receiver then records no start of this process.
pub(super) async fn probe_at(
    local: &LocalNode,
    id: NodeId,
    address: String,
    state_hash_at: Option<LogIndex>,
) -> Option<(PeerReport, Option<Digest>)> {
    let probe = PeerRequest::probe(local.report(), state_hash_at);
    match local.transport.call_address(address, probe, PROBE_LIMIT).await {
        Ok(PeerReply::Probe(report, hash)) if report.node == id => Some((*report, hash)),
        _ => None,
    }
}

/// Checks the recorded address while this node is misplaced. Runs until it is aborted.
pub(super) async fn watch_own_address(local: &LocalNode) {
    let mut told = None::<Instant>;
    let mut has_seen_leader = false;
    loop {
        tokio::time::sleep(LOOK_EVERY).await;
        let Some(address) = local.addresses.unrecorded() else { continue };
        let Some(own) = own_record(local) else { continue };
        // A name may lead here only on this machine, as a cloned host's own name does. A leader's
        // contact shows that it leads here from everywhere.
        has_seen_leader =
            local.addresses.is_waiting() && (has_seen_leader || others_have_leader(local).await);
        if own.address == address || (!has_seen_leader && leads_here(local, own.address).await) {
            local.addresses.settle();
        } else if told.is_none_or(|told| told.elapsed() >= TELL_EVERY)
            && let Some(advice) = advice(local)
        {
            told = Some(Instant::now());
            tracing::warn!("{advice}");
        }
    }
}

async fn others_have_leader(local: &LocalNode) -> bool {
    let others = local.membership().1.into_iter().filter(|(id, _)| *id != local.node);
    let asked: Vec<_> =
        others.map(|(id, member)| probe_at(local, id, member.address, None)).collect();
    join_all(asked).await.into_iter().flatten().any(|(report, _)| report.leader.is_some())
}

/// Whether this very process answers at the address.
pub(super) async fn leads_here(local: &LocalNode, address: String) -> bool {
    let request = PeerRequest::Introduce(BTreeMap::new());
    let reply = local.transport.call_address(address, request, PROBE_LIMIT).await;
    let own = local.stores.log.shown().start.process;
    matches!(reply, Ok(PeerReply::Introduced { process, .. }) if process == own)
}

/// Handles [`PeerRequest::Introduce`]. Each member's handshake checks this node's data, and from
/// then on refuses its earlier processes.
pub(crate) async fn introduce(local: &LocalNode, addresses: BTreeMap<NodeId, String>) -> PeerReply {
    let (_, members) = local.membership();
    let is_misplaced = local.addresses.unrecorded().is_some();
    let calls = addresses.into_iter().take(super::MEMBERS_MAX).map(|(id, address)| {
        let member = members.get(&id).cloned();
        // That member has moved as well, and this node has not received the change.
        if let Some(member) =
            member.as_ref().filter(|member| is_misplaced && member.address != address)
        {
            local.addresses.divert(id, &member.address, &address);
        }
        let member = member.unwrap_or_else(|| Member::new("", address));
        let probe = PeerRequest::probe(local.report(), None);
        let call = local.addresses.call_anyway(id, &member, probe, ASK_LIMIT);
        async move { Some((id, call.await.err()?.to_string())) }
    });
    let failures = join_all(calls).await.into_iter().flatten().collect();
    PeerReply::Introduced { process: local.stores.log.shown().start.process, failures }
}
