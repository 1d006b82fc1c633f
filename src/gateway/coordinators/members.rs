//! The list of coordinators: the configured ones, which always stay, and those that the members
//! page of the cluster adds.
//!
//! The page is trusted as much as any answer of a coordinator. Only names and addresses are read
//! from it, and their number and length are limited. An invalid or empty page changes nothing.

use super::CoordinatorStatus;
use hyper::http::uri::Authority;
use serde::Deserialize;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use tokio::sync::Mutex;
use tokio::time::Instant;
use zkpnet_base::client::ExchangeError;
use zkpnet_base::common::is_usable_address;

/// The most members that a page may have.
const MEMBERS_MAX: usize = 64;
/// Longest name of a member, in bytes.
const NAME_BYTES_MAX: usize = 255;

#[derive(Debug)]
pub(crate) struct Coordinator {
    pub(crate) authority: Authority,
    /// The member's name on the page that added this coordinator. `None` if it is configured.
    learned_as: Option<String>,
    /// Whether reads go to this coordinator first.
    pub(crate) is_healthy: AtomicBool,
    /// Whether a request for `/health` is open.
    is_asked: AtomicBool,
    /// Locked during a probe of its standing. Holds when the last one began, and its result.
    pub(super) status: Mutex<Option<(Instant, CoordinatorStatus)>>,
}

/// An open request for a coordinator's `/health`. It counts as finished when this is dropped.
pub(crate) struct ProbeGuard(Arc<Coordinator>);

impl Drop for ProbeGuard {
    fn drop(&mut self) {
        self.0.is_asked.store(false, Ordering::Release);
    }
}

impl Coordinator {
    pub(crate) fn configured(authority: Authority) -> Self {
        Self {
            authority,
            learned_as: None,
            is_healthy: AtomicBool::new(false),
            is_asked: AtomicBool::new(false),
            status: Mutex::new(None),
        }
    }

    /// Reads do not prefer the coordinator until it has reported that it is healthy.
    fn learned(authority: Authority, name: &str) -> Self {
        Self { learned_as: Some(name.to_owned()), ..Self::configured(authority) }
    }

    /// Starts a request for `/health`. Returns `None` if one is open already.
    pub(crate) fn question(self: &Arc<Self>) -> Option<ProbeGuard> {
        (!self.is_asked.swap(true, Ordering::AcqRel)).then(|| ProbeGuard(self.clone()))
    }

    pub(crate) fn is_asked(&self) -> bool {
        self.is_asked.load(Ordering::Acquire)
    }

    pub(crate) fn address(&self) -> &str {
        self.authority.as_str()
    }

    /// Reads prefer other coordinators until this one is known to be healthy again.
    pub(crate) fn mark_unhealthy(&self) {
        self.is_healthy.store(false, Ordering::Relaxed);
    }

    pub(super) fn has_failed(&self, error: &ExchangeError) {
        self.mark_unhealthy();
        tracing::warn!(coordinator = %self.authority, %error, "a coordinator failed");
    }

    pub(crate) const fn is_configured(&self) -> bool {
        self.learned_as.is_none()
    }
}

/// The part of `/api/v1/cluster` that says where the members are.
#[derive(Deserialize)]
struct ClusterPage {
    members: Vec<Member>,
}

#[derive(Debug, Deserialize)]
pub(super) struct Member {
    name: String,
    http_address: Option<String>,
}

/// Parses the members page. Returns `None` if it is invalid.
pub(super) fn on_page(body: &[u8]) -> Option<Vec<Member>> {
    let ClusterPage { members } = serde_json::from_slice(body).ok()?;
    let is_one = (1..=MEMBERS_MAX).contains(&members.len())
        && members.iter().all(|member| member.name.len() <= NAME_BYTES_MAX);
    is_one.then_some(members)
}

/// Returns the new list of coordinators after the members page was read. `answering` holds the
/// names under which configured coordinators have answered. These are known already, perhaps by
/// another address than the one on the page.
pub(super) fn after_page(
    known: &[Arc<Coordinator>],
    page: &[Member],
    answering: &[&str],
) -> Vec<Arc<Coordinator>> {
    let mut next: Vec<_> = known.iter().filter(|known| known.is_configured()).cloned().collect();
    for member in page.iter().filter(|member| !answering.contains(&member.name.as_str())) {
        let address = member.http_address.as_deref().filter(|address| is_usable_address(address));
        let authority: Option<Authority> = address.and_then(|address| address.parse().ok());
        // A member without an address on the page keeps its known address.
        let is_wanted = |known: &&Arc<Coordinator>| {
            known.learned_as.as_ref() == Some(&member.name)
                && authority.as_ref().is_none_or(|authority| *authority == known.authority)
        };
        let same = known.iter().find(is_wanted).cloned();
        let learned = || {
            authority.clone().map(|address| Arc::new(Coordinator::learned(address, &member.name)))
        };
        let Some(coordinator) = same.or_else(learned) else { continue };
        if next.iter().all(|other| other.authority != coordinator.authority) {
            next.push(coordinator);
        }
    }
    next
}

#[cfg(test)]
mod tests;
