//! Which cluster a worker serves, when its addresses lead to several.
//!
//! The rule is that of gateways ([`choose_cluster`]), with one difference. Workers keep running
//! through a restore, so a worker gives up a cluster of which no coordinator answers any more. That
//! cluster may only be cut off. So the worker keeps its addresses, and goes on asking until some
//! cluster has a majority.

use super::wire::proto::ClusterReply;
use futures_util::future::join_all;
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};
use zkpnet_base::client::choose_cluster;
use zkpnet_base::common::is_usable_address;
use zkpnet_base::net;
use zkpnet_system::{Draft, Flush};

/// Its three lines are the configured addresses, the cluster's id, and the learned addresses.
const FILE: &str = "worker-cluster.txt";
/// How long the lookup of a name may take, and then a coordinator's answer.
const ANSWER_LIMIT: Duration = Duration::from_secs(2);
/// How long a worker waits for a silent cluster while another one answers. It covers a restart.
const WAIT_LIMIT: Duration = Duration::from_secs(10);
/// The most addresses that are learned, and that are asked for one name.
const ADDRESSES_MAX: usize = 32;
const ID_DIGITS: usize = 32;

/// What the coordinators have said about their clusters.
#[derive(Default)]
pub(super) struct Discovery {
    /// The answer of each process, and one of its addresses.
    answers: BTreeMap<u64, (SocketAddr, ClusterReply)>,
    /// How many coordinators have named no cluster.
    silent: usize,
}

impl Discovery {
    /// Asks at every IP address, because one name may stand for several coordinators.
    pub(super) async fn take<F: Future<Output = Option<ClusterReply>>>(
        addresses: &BTreeSet<String>,
        ask: impl Fn(&str, SocketAddr) -> F,
    ) -> Self {
        let mut discovery = Self::default();
        let ask = &ask;
        let ask_all = |address: String| async move {
            let sockets = resolve(&address).await.unwrap_or_default();
            let ask_one = |socket| {
                let reply = tokio::time::timeout(ANSWER_LIMIT, ask(&address, socket));
                async move { (socket, reply.await.ok().flatten()) }
            };
            join_all(sockets.into_iter().take(ADDRESSES_MAX).map(ask_one)).await
        };
        for replies in join_all(addresses.iter().cloned().map(ask_all)).await {
            discovery.add(replies);
        }
        discovery
    }

    /// Adds the replies from the IP addresses of one name.
    fn add(&mut self, replies: Vec<(SocketAddr, Option<ClusterReply>)>) {
        // A host may have an address in each family, and listen at only one.
        let ipv4 = replies.iter().filter(|(socket, _)| socket.is_ipv4()).count();
        let hosts = ipv4.max(replies.len() - ipv4).max(1);
        let named = |(socket, reply): (_, Option<ClusterReply>)| {
            reply
                .filter(|reply| is_id(&reply.cluster))
                .map(|reply| (reply.process, (socket, reply)))
        };
        let answers: BTreeMap<_, _> = replies.into_iter().filter_map(named).collect();
        self.silent += hosts.saturating_sub(answers.len());
        self.answers.extend(answers);
    }
}

async fn resolve(address: &str) -> Option<Vec<SocketAddr>> {
    let (host, port) = address.rsplit_once(':')?;
    let lookup = net::OWN_NAMES.resolve(net::without_brackets(host), port.parse().ok()?);
    tokio::time::timeout(ANSWER_LIMIT, lookup).await.ok()?.ok()
}

fn is_id(text: &str) -> bool {
    text.len() == ID_DIGITS && text.bytes().all(|byte| byte.is_ascii_hexdigit())
}

pub(super) struct OwnCluster {
    configured: BTreeSet<String>,
    /// The cluster's members. Until it has a majority, also those of the cluster before it.
    learned: BTreeSet<String>,
    id: Option<String>,
    has_majority: bool,
    /// When a coordinator of the cluster last answered.
    heard: Instant,
    is_discovery_due: bool,
    /// The coordinators of other clusters in the last survey, in words.
    foreign: BTreeSet<String>,
    /// The file, and what was last read from it or written to it.
    saved: Option<(PathBuf, String)>,
}

impl OwnCluster {
    pub(super) fn new(configured: Vec<String>) -> Self {
        Self {
            configured: configured.into_iter().collect(),
            learned: BTreeSet::new(),
            id: None,
            has_majority: false,
            heard: Instant::now(),
            is_discovery_due: true,
            foreign: BTreeSet::new(),
            saved: None,
        }
    }

    /// Ignores a damaged file, and one that was written with other configured addresses.
    pub(super) fn remember_in(&mut self, folder: &Path) {
        let path = folder.join(FILE);
        let text = fs::read_to_string(&path).unwrap_or_default();
        if let [configured, id, learned] = text.lines().collect::<Vec<_>>()[..]
            && configured == joined(&self.configured)
            && is_id(id)
        {
            self.id = Some(id.to_owned());
            self.note_members(&learned.split(", ").map(str::to_owned).collect::<Vec<_>>());
        }
        self.saved = Some((path, text));
    }

    /// A job that writes the file, if that is out of date. The job blocks.
    pub(super) fn unsaved(&mut self) -> Option<impl FnOnce() + use<>> {
        let configured = joined(&self.configured);
        let learned = joined(&self.learned);
        let text = format!("{configured}\n{}\n{learned}\n", self.id()?);
        let (path, saved) = self.saved.as_mut().filter(|(_, saved)| *saved != text)?;
        saved.clone_from(&text);
        let path = path.clone();
        Some(move || {
            if let Err(error) = Draft::write(&path, &[text.as_bytes()])
                .and_then(|draft| draft.publish(&path, Flush::Never))
            {
                tracing::warn!(file = %path.display(), %error, "the worker cannot save its cluster");
            }
        })
    }

    pub(super) fn id(&self) -> Option<&str> {
        self.id.as_deref()
    }

    pub(super) fn addresses(&self) -> BTreeSet<String> {
        &self.configured | &self.learned
    }

    /// Whether a survey must precede a registration. An ordinary failover waits for none.
    pub(super) const fn needs_discovery(&self) -> bool {
        self.is_discovery_due || self.id.is_none()
    }

    pub(super) const fn is_in_doubt(&self) -> bool {
        self.is_discovery_due || !self.has_majority
    }

    /// A coordinator of another cluster has refused a call.
    pub(super) const fn note_foreign_cluster(&mut self) {
        self.is_discovery_due = true;
    }

    /// A coordinator of this cluster has answered, and has named these members.
    pub(super) fn note_members(&mut self, members: &[String]) {
        self.heard = Instant::now();
        let mut earlier = std::mem::take(&mut self.learned);
        earlier.retain(|address| !self.has_majority && !members.contains(address));
        let members = members.iter().filter(|address| is_usable_address(address)).cloned();
        self.learned = members.chain(earlier).take(ADDRESSES_MAX).collect();
    }

    /// Chooses the cluster, and returns the addresses that its coordinators have named.
    pub(super) fn choose(&mut self, discovery: &Discovery) -> Vec<String> {
        let named: Vec<&str> =
            discovery.answers.values().map(|(_, reply)| reply.cluster.as_str()).collect();
        let known = named.len() + discovery.silent;
        let current =
            self.id().filter(|id| named.contains(id) || self.heard.elapsed() < WAIT_LIMIT);
        let chosen = choose_cluster(&named, known, current, true).or(self.id()).map(str::to_owned);
        if self.id.is_some() && chosen != self.id {
            tracing::warn!(
                from = self.id(),
                to = chosen.as_deref(),
                "the worker changes its cluster"
            );
        }
        self.id = chosen;
        let (ours, others): (Vec<_>, Vec<_>) = discovery
            .answers
            .values()
            .partition(|(_, reply)| Some(reply.cluster.as_str()) == self.id());
        (self.has_majority, self.is_discovery_due) = (ours.len() * 2 > known, false);
        let foreign = others.iter().map(|(at, reply)| format!("{at} of cluster {}", reply.cluster));
        if std::mem::replace(&mut self.foreign, foreign.collect()) != self.foreign
            && let Some(reason) = self.refusal()
        {
            tracing::warn!(reason, "the worker's addresses lead to another cluster");
        }
        let members: BTreeSet<_> = ours.iter().flat_map(|(_, reply)| &reply.coordinators).collect();
        let members: Vec<String> = members.into_iter().cloned().collect();
        if !ours.is_empty() {
            self.note_members(&members);
        }
        members
    }

    /// Which coordinators the worker refuses, and how to change that.
    pub(super) fn refusal(&self) -> Option<String> {
        let foreign = Some(joined(&self.foreign)).filter(|names| !names.is_empty())?;
        let reason = match self.id() {
            Some(id) => format!("it belongs to cluster {id}"),
            None => "no cluster has a majority of its coordinators".to_owned(),
        };
        Some(format!(
            "this worker refuses {foreign}, because {reason}. To move it, stop it, name only the \
             wanted cluster in worker.coordinator_address, and delete {FILE} in storage.data_dir"
        ))
    }
}

fn joined(texts: &BTreeSet<String>) -> String {
    texts.iter().map(String::as_str).collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests;
