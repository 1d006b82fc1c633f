//! A network of nodes in one process, with links that can be cut in either direction.
//!
//! A cut link loses messages and does not refuse them. The sender notices nothing until its time
//! limit expires. A request that arrives over a good link takes effect even if the reply is then
//! lost.

use super::{AddressError, PeerEndpoint, PeerReply, PeerRequest, PeerTransport, TransportError};
use crate::types::{Member, NodeId};
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

/// The network. Clones share it.
#[derive(Clone, Debug, Default)]
pub struct InProcessNetwork {
    state: Arc<Mutex<State>>,
}

#[derive(Debug, Default)]
struct State {
    endpoints: BTreeMap<NodeId, PeerEndpoint>,
    /// Directed links, as (from, to), that lose all messages.
    cut: BTreeSet<(NodeId, NodeId)>,
}

impl InProcessNetwork {
    /// The transport of one node.
    #[must_use]
    pub fn transport(&self, node: NodeId) -> Arc<dyn PeerTransport> {
        Arc::new(InProcessTransport { node, network: self.clone() })
    }

    /// Cuts the link between two nodes in both directions.
    pub fn cut(&self, a: NodeId, b: NodeId) {
        self.state.lock().cut.extend([(a, b), (b, a)]);
    }

    /// Cuts only the direction from `from` to `to`.
    pub fn cut_one_way(&self, from: NodeId, to: NodeId) {
        self.state.lock().cut.insert((from, to));
    }

    /// Cuts the links between `node` and each of `others`.
    pub fn isolate(&self, node: NodeId, others: impl IntoIterator<Item = NodeId>) {
        others.into_iter().filter(|&other| other != node).for_each(|other| self.cut(node, other));
    }

    /// Restores all links.
    pub fn heal(&self) {
        self.state.lock().cut.clear();
    }

    fn is_cut(&self, from: NodeId, to: NodeId) -> bool {
        self.state.lock().cut.contains(&(from, to))
    }

    fn endpoint(&self, node: NodeId) -> Option<PeerEndpoint> {
        self.state.lock().endpoints.get(&node).cloned()
    }

    async fn deliver(
        &self,
        from: NodeId,
        to: NodeId,
        request: PeerRequest,
    ) -> Result<PeerReply, TransportError> {
        if self.is_cut(from, to) {
            return std::future::pending().await;
        }
        let Some(endpoint) = self.endpoint(to) else {
            return Err(TransportError::Unreachable { to, reason: "it does not run".into() });
        };
        let reply = endpoint.handle(Some(from), request).await;
        if self.is_cut(to, from) {
            return std::future::pending().await;
        }
        reply
    }
}

struct InProcessTransport {
    node: NodeId,
    network: InProcessNetwork,
}

impl PeerTransport for InProcessTransport {
    fn serve(&self, endpoint: PeerEndpoint) {
        self.network.state.lock().endpoints.insert(self.node, endpoint);
    }

    fn call(
        &self,
        to: NodeId,
        _member: &Member,
        request: PeerRequest,
        time_limit: Duration,
    ) -> BoxFuture<'static, Result<PeerReply, TransportError>> {
        let network = self.network.clone();
        let from = self.node;
        Box::pin(async move {
            let reply = tokio::time::timeout(time_limit, network.deliver(from, to, request)).await;
            reply.unwrap_or(Err(TransportError::TimedOut { to, time_limit }))
        })
    }

    /// Nodes in one process have ids, but no addresses.
    fn call_address(
        &self,
        address: String,
        _request: PeerRequest,
        _time_limit: Duration,
    ) -> BoxFuture<'static, Result<PeerReply, AddressError>> {
        let reason = "this node only reaches nodes in its own process".to_owned();
        Box::pin(async move { Err(AddressError::Unreachable { address, reason }) })
    }

    fn close(&self) {
        self.network.state.lock().endpoints.remove(&self.node);
    }
}
