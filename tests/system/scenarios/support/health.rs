//! What a cluster's monitoring sees.

use super::cluster::Cluster;
use super::poll_until;
use std::collections::BTreeSet;
use std::time::Duration;

impl Cluster {
    /// The codes of a host's findings. `None` if it does not answer.
    pub(crate) fn findings(&self, host: &str) -> Option<BTreeSet<String>> {
        let health = self.client(host, Duration::from_secs(2)).get("/health").ok()?.body;
        let findings = health["findings"].as_array().into_iter().flatten();
        let codes: BTreeSet<_> =
            findings.map(|finding| finding["code"].as_str().unwrap().to_owned()).collect();
        assert_eq!(codes.is_empty(), health["status"] == "healthy", "{health}");
        Some(codes)
    }

    /// The findings at the gateway, which repeats those of the coordinators.
    pub(crate) fn all_findings(&self) -> BTreeSet<String> {
        self.findings("gateway").unwrap_or_else(|| ["the gateway does not answer".into()].into())
    }

    pub(crate) fn until_reported(&self, host: &str, code: &str) {
        let is_reported = || self.findings(host)?.contains(code).then_some(());
        poll_until(&format!("{host} to report {code}"), is_reported);
    }

    pub(crate) fn until_healthy(&self) {
        poll_until("all findings to end", || self.all_findings().is_empty().then_some(()));
    }
}
