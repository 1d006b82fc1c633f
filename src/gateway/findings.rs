//! What is wrong, as clients of this gateway meet it: the findings of the coordinators, and the
//! gateway's own.

use super::coordinators::{Probe, View};
use std::sync::Arc;
use zkpnet_base::finding::Finding;
use zkpnet_base::reload::FileChecks;

pub(super) fn findings(view: &View, files: &FileChecks) -> Vec<Finding> {
    let no_leader = Finding::fault("leader_unreachable", "no leader can be reached");
    let no_leader = Vec::from_iter(view.leader.is_none().then_some(no_leader));
    let mut probes: Vec<&Probe> = view.probes.iter().collect();
    // The leader has the newest ledger.
    probes.sort_by_key(|probe| !view.leader.as_ref().is_some_and(|of| Arc::ptr_eq(of, &probe.of)));
    let reports = probes.into_iter().map(|probe| coordinator_findings(view, probe));
    let mut all = Finding::merge(std::iter::once(no_leader).chain(reports));
    Finding::keep_causes(&mut all);
    // Requests avoid a coordinator that has lost touch with the leader.
    for finding in all.iter_mut().filter(|finding| finding.code == "no_leader") {
        finding.affects_clients = view.leader.is_none();
    }
    let own = |finding: Finding| Finding {
        detail: format!("the gateway's {}", finding.detail),
        ..finding
    };
    all.extend(files.findings().into_iter().map(own));
    all
}

/// Whether no leader takes requests.
pub(super) fn lacks_leader(findings: &[Finding]) -> bool {
    findings
        .iter()
        .any(|finding| matches!(finding.code.as_str(), "leader_unreachable" | "leader_hangs"))
}

fn coordinator_findings(view: &View, probe: &Probe) -> Vec<Finding> {
    let address = probe.of.address();
    let (code, detail) = match &probe.report {
        Err(_) => ("member_unreachable", "the gateway cannot reach it"),
        Ok(_) if view.is_foreign(probe) => (
            "other_cluster",
            "it belongs to another cluster and gets no requests (after a restore, restart the \
             gateway)",
        ),
        Ok(report) => return report.findings.clone(),
    };
    vec![Finding::warning(code, detail).of(address)]
}
