//! Handles the requests of the other members to this node. It refuses:
//!
//! - a vote for a candidate that was removed from the cluster, because a node that has not yet
//!   learnt of its removal must not disturb the leader;
//! - a leadership transfer by a node that does not lead;
//! - whatever would count towards a majority, while this node has lost its log;
//! - the same from a member whose release is too old to run beside this one;
//! - a snapshot that is damaged or exceeds the limit.

use super::STILL_INSTALLING;
use crate::copies::{Outdated, StorageClaim};
use crate::elections::may_be_elected;
use crate::local_node::LocalNode;
use crate::transport::{
    Identity, KeyReply, KeyRequest, NodeAssignment, PeerHandler, PeerReply, PeerReport,
    PeerRequest, TransportError,
};
use crate::types::{ClusterId, LogId, Member, NodeId, StoreId, TypeConfig};
use crate::{membership, service};
use futures_util::future::BoxFuture;
use openraft::error::RaftError;
use openraft::network::snapshot_transport::{Chunked, SnapshotTransport as _};
use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, InstallSnapshotRequest, InstallSnapshotResponse,
    VoteRequest,
};
use openraft::{Snapshot, Vote};
use std::time::Instant;
use tokio::time::timeout_at;

/// How often openraft sends a chunk of a snapshot, before it begins again.
const CHUNK_ATTEMPTS: u32 = 5;

impl PeerHandler for LocalNode {
    fn node(&self) -> NodeId {
        self.node
    }

    fn member(&self, id: NodeId) -> Option<Member> {
        self.membership().1.remove(&id)
    }

    fn cluster(&self) -> Option<ClusterId> {
        self.membership().1.into_values().find_map(|member| member.cluster)
    }

    fn handle(
        &self,
        from: Option<NodeId>,
        request: PeerRequest,
    ) -> BoxFuture<'_, Result<PeerReply, TransportError>> {
        Box::pin(self.answer(from, request))
    }

    fn note_arrival(&self, bytes: usize) {
        self.lag.lock().note_arrival(bytes as u64);
    }

    fn shown(&self) -> StorageClaim {
        self.stores.log.shown()
    }

    fn is_new(&self, node: NodeId, store: StoreId, shown: &StorageClaim) -> Result<bool, Outdated> {
        membership::is_new(self, node, store, shown)
    }

    fn remember(
        &self,
        node: NodeId,
        store: StoreId,
        shown: StorageClaim,
    ) -> BoxFuture<'_, Result<(), Outdated>> {
        Box::pin(membership::remember(self, node, store, shown))
    }

    fn was_found_outdated(
        &self,
        by: NodeId,
        reason: Outdated,
        refusal: String,
    ) -> BoxFuture<'_, ()> {
        Box::pin(membership::was_found_outdated(self, by, reason, refusal))
    }
}

const fn only_reads(request: &PeerRequest) -> bool {
    matches!(
        request,
        PeerRequest::Probe(_)
            | PeerRequest::Identify
            | PeerRequest::Key(KeyRequest::Read { .. } | KeyRequest::Stock { .. })
    )
}

impl LocalNode {
    async fn answer(
        &self,
        from: Option<NodeId>,
        request: PeerRequest,
    ) -> Result<PeerReply, TransportError> {
        if from.is_some() {
            // Members connect only to a recorded address, or to one that an operator has named.
            self.addresses.end_waiting();
        }
        if self.stores.log.is_lost() && !only_reads(&request) {
            let reason = "it has lost its Raft log".to_owned();
            return Err(TransportError::Unreachable { to: self.node, reason });
        }
        if from.is_some_and(|from| self.peers.is_too_old(from)) && !only_reads(&request) {
            let reason = PeerReport::TOO_OLD.to_owned();
            return Err(TransportError::Unreachable { to: self.node, reason });
        }
        match request {
            PeerRequest::AppendEntries(request) => self.append(request).await,
            PeerRequest::Vote(request) => self.vote(request).await,
            PeerRequest::InstallSnapshot(request) => self.install(request).await,
            PeerRequest::Probe(probe) => {
                self.elections.hangs.note_probe(from, &probe.sender);
                let asked = probe.state_hash_at;
                let hash = asked.and_then(|index| self.stores.ledger.state_hash_at(index));
                Ok(PeerReply::Probe(Box::new(self.report()), hash))
            }
            PeerRequest::TakeOver { term } => {
                Ok(PeerReply::TakeOver(self.elections.take_over(from, term).await))
            }
            PeerRequest::Secret { term, part } => {
                Ok(PeerReply::TakeOver(self.elections.take_secret(from, term, &part)))
            }
            PeerRequest::ReadIndex => Ok(PeerReply::ReadIndex(service::read_index(self).await)),
            PeerRequest::SignOut { key, ends_at } => {
                let command = zkpnet_ledger::Command::SignOut { key, ends_at };
                Ok(PeerReply::Written(service::write_for(self, from, command).await))
            }
            PeerRequest::Received(tasks) => {
                let command = zkpnet_ledger::Command::Received(tasks);
                Ok(PeerReply::Written(service::write_for(self, from, command).await))
            }
            PeerRequest::Key(request) => {
                let Some(from) = from else {
                    return Err(self.refused("only members may request keys"));
                };
                let handler = self.key_handler.lock().clone();
                Ok(PeerReply::Key(match handler {
                    Some(handler) => handler.answer(from, request).await,
                    None => KeyReply::Unavailable("this node keeps no keys".to_owned()),
                }))
            }
            PeerRequest::Identify => Ok(PeerReply::Identity(Box::new(self.identity()))),
            PeerRequest::Assign(assignment) => Ok(PeerReply::Assigned(self.confirm(&assignment))),
            PeerRequest::Introduce(members) => Ok(membership::introduce(self, members).await),
            PeerRequest::Join(request) => {
                Ok(PeerReply::Join(membership::handle_request(self, request).await))
            }
        }
    }

    /// Identifies this node to a member that is to add or move the process at this address.
    fn identity(&self) -> Identity {
        let recorded = || self.member(self.node).map(|own| own.address);
        Identity {
            name: self.about.lock().name.clone(),
            address: self.addresses.advertised().or_else(recorded).unwrap_or_default(),
            store: self.stores.log.store_id(),
            node: Some(self.node),
            cluster: self.stores.log.cluster(),
        }
    }

    /// A process receives its node id once, before Raft runs. Receiving the same id again is
    /// harmless. Another id is an error.
    fn confirm(&self, assignment: &NodeAssignment) -> Result<(), String> {
        let own = self.node;
        if assignment.node == own && assignment.store == self.stores.log.store_id() {
            return Ok(());
        }
        Err(format!("this is node {own}"))
    }

    async fn append(
        &self,
        request: AppendEntriesRequest<TypeConfig>,
    ) -> Result<PeerReply, TransportError> {
        // An uncommitted vote comes from a candidate, or from a leader that transfers its
        // leadership. It does not show that a leader is active.
        let is_leaders = request.vote.committed;
        let ids: Vec<LogId> = request.entries.iter().map(|entry| entry.log_id).collect();
        self.check_leader(&request.vote, request.prev_log_id.into_iter().chain(ids)).await?;
        let reply =
            self.raft.append_entries(request).await.map_err(|error| self.stopped(&error))?;
        // A leader's message counts even if its entries do not fit the log. Only `HigherVote` means
        // that the sender's term is over.
        if is_leaders && !matches!(reply, AppendEntriesResponse::HigherVote(_)) {
            self.elections.note_leader();
        }
        Ok(PeerReply::AppendEntries(reply))
    }

    async fn vote(&self, request: VoteRequest<NodeId>) -> Result<PeerReply, TransportError> {
        if !may_be_elected(&self.newest_membership(), &request) {
            return Err(self.refused("only a member may start an election"));
        }
        let reply = self.raft.vote(request).await;
        reply.map(PeerReply::Vote).map_err(|error| self.stopped(&error))
    }

    async fn install(
        &self,
        request: InstallSnapshotRequest<TypeConfig>,
    ) -> Result<PeerReply, TransportError> {
        let bytes_max = self.snapshot_bytes_max;
        let end = request.offset.saturating_add(request.data.len() as u64);
        if end > bytes_max {
            return Err(
                self.refused(&format!("a snapshot of more than {bytes_max} bytes is refused"))
            );
        }
        let vote = request.vote;
        let own = self.raft.with_raft_state(|state| *state.vote_ref()).await;
        let own = own.map_err(|error| self.stopped(&error))?;
        let reply = |vote| Ok(PeerReply::InstallSnapshot(Ok(InstallSnapshotResponse { vote })));
        if vote < own {
            return reply(own);
        }
        self.check_leader(&vote, request.meta.last_log_id.into_iter()).await?;
        // The leader must hear in time that the installation goes on.
        let deadline = tokio::time::Instant::now() + self.snapshot_time_limit / 2;
        let busy = |_| self.refused(STILL_INSTALLING);
        // Held until the snapshot is installed, so that only one snapshot is received at a time.
        let receiving = timeout_at(deadline, self.receiving.clone().lock_owned()).await;
        let mut receiving = receiving.map_err(busy)?;
        let committed = self.raft.with_raft_state(|state| state.committed).await;
        if request.meta.last_log_id <= committed.map_err(|error| self.stopped(&error))? {
            // The leader has missed the end of the installation.
            *receiving = None;
            return reply(own);
        }
        let received = match Chunked::receive_snapshot(&mut *receiving, &self.raft, request).await {
            Ok(received) => received,
            Err(RaftError::APIError(error)) => return Ok(PeerReply::InstallSnapshot(Err(error))),
            Err(error @ RaftError::Fatal(_)) => return Err(self.stopped(&error)),
        };
        self.lag.lock().note_chunk(end);
        *self.received_at.lock() = received.is_none().then(Instant::now);
        let Some(snapshot) = received else { return reply(own) };
        let installing = self.take_in(vote, snapshot);
        let lag = self.lag.clone();
        // It goes on when this request has ended, or its connection.
        let installed = tokio::spawn(async move {
            lag.lock().begin_installation();
            let installed = installing.await;
            lag.lock().end_installation();
            drop(receiving);
            installed
        });
        let installed = timeout_at(deadline, installed).await.map_err(busy)?;
        reply(installed.map_err(|error| self.stopped(&error))??)
    }

    /// Deletes the part of a snapshot whose sender has given up. It takes space, and has inputs.
    pub(crate) fn drop_abandoned_snapshot(&self) {
        let Ok(mut receiving) = self.receiving.try_lock() else { return };
        let is_old = |at: &mut Instant| at.elapsed() > self.snapshot_time_limit * CHUNK_ATTEMPTS;
        if self.received_at.lock().take_if(is_old).is_some() {
            let part = receiving.take();
            // Closing a large file takes long.
            drop(tokio::task::spawn_blocking(move || drop(part)));
        }
    }

    /// Makes a received snapshot this node's ledger. Returns this node's vote.
    fn take_in(
        &self,
        vote: Vote<NodeId>,
        Snapshot { meta, snapshot }: Snapshot<TypeConfig>,
    ) -> impl Future<Output = Result<Vote<NodeId>, TransportError>> + use<> {
        let to = self.node;
        let raft = self.raft.clone();
        let ledger = self.stores.ledger.clone();
        async move {
            // openraft drops the log that a snapshot replaces as soon as it learns of the snapshot,
            // while the installation is still running. So the snapshot is written to disk first.
            // Otherwise a crash in between would lose both.
            let published = ledger.publish(meta, snapshot.into_std().await).await;
            let (meta, file) = published.map_err(|error| {
                tracing::warn!(%error, "a snapshot from the leader is refused");
                TransportError::Failed { to, reason: error.to_string() }
            })?;
            let snapshot = Snapshot { meta, snapshot: Box::new(tokio::fs::File::from_std(file)) };
            match raft.install_full_snapshot(vote, snapshot).await {
                Ok(installed) => Ok(installed.vote),
                Err(error) => Err(TransportError::Unreachable { to, reason: error.to_string() }),
            }
        }
    }

    async fn check_leader(
        &self,
        vote: &Vote<NodeId>,
        entries: impl Iterator<Item = LogId>,
    ) -> Result<(), TransportError> {
        if membership::stops_for_lost_entries(self, vote, entries).await {
            return Err(self.refused("it has acknowledged entries that the leader lacks"));
        }
        Ok(())
    }

    fn stopped(&self, error: &dyn std::error::Error) -> TransportError {
        TransportError::Unreachable { to: self.node, reason: error.to_string() }
    }

    fn refused(&self, reason: &str) -> TransportError {
        TransportError::Failed { to: self.node, reason: reason.to_owned() }
    }
}
