//! `zkpnet doctor`: checks a configuration, this machine and a running cluster. Each finding says
//! what to do.

mod circuits;
mod cluster;
mod machine;

use super::context::GATEWAY;
use super::{ExitStatus, Failure, ServiceArgs, printable};
use cluster::check_cluster;
use machine::{check_configuration, own_endpoint};
use serde::Serialize;
use serde_json::json;
use std::time::Duration;
use time::OffsetDateTime;
use zkpnet_base::finding::BUCKET_ADVICE;
use zkpnet_config::Role;

/// How long another process may take to accept a connection, or to answer.
const PROBE_LIMIT: Duration = Duration::from_secs(3);

/// Arguments of `zkpnet doctor`.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:
  zkpnet doctor                                   the cluster that other commands ask
  zkpnet doctor --server https://coordinator-1:8090 --ca-file ca.pem --token-file token
  zkpnet doctor --config /etc/zkp/coordinator.yaml   also this machine

Exits with 1 if there is a problem. Warnings do not count.")]
pub struct DoctorArgs {
    /// Also check this machine for a process of this role: dev, coordinator, worker or gateway;
    /// with --config, the default is the role that the file is for
    #[arg(long)]
    role: Option<Role>,
    #[command(flatten)]
    service: ServiceArgs,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
enum Status {
    Ok,
    Warning,
    Problem,
}

#[derive(Debug, Serialize)]
struct Finding {
    status: Status,
    /// What was checked.
    check: &'static str,
    found: String,
    /// What to do. Empty if nothing is wrong.
    advice: String,
}

#[derive(Debug, Default)]
struct Report(Vec<Finding>);

impl Report {
    fn add(
        &mut self,
        status: Status,
        check: &'static str,
        found: impl Into<String>,
        advice: impl Into<String>,
    ) {
        let found = found.into();
        let advice = advice.into();
        self.0.push(Finding { status, check, found, advice });
    }

    fn ok(&mut self, check: &'static str, found: impl Into<String>) {
        self.add(Status::Ok, check, found, "");
    }

    fn count(&self, status: Status) -> usize {
        self.0.iter().filter(|finding| finding.status == status).count()
    }

    fn text(&self) -> String {
        let mut lines = Vec::new();
        for Finding { status, check, found, advice } in &self.0 {
            let status = match status {
                Status::Ok => "ok",
                Status::Warning => "warning",
                Status::Problem => "problem",
            };
            lines.push(format!("{status:9}{check:15}{}", printable(found)));
            if !advice.is_empty() {
                lines.push(format!("{:24}-> {advice}", ""));
            }
        }
        let problems = self.count(Status::Problem);
        let warnings = self.count(Status::Warning);
        lines.push(format!("\nproblems: {problems}, warnings: {warnings}"));
        lines.join("\n")
    }
}

pub(super) fn run(args: &DoctorArgs) -> Result<ExitStatus, Failure> {
    let mut report = Report::default();
    let access = &args.service.access;
    let endpoint = if args.role.is_some() || access.config.is_some() {
        let node = check_configuration(args, &mut report);
        match (access.named_endpoint()?, node) {
            (None, Some(node)) => own_endpoint(access, &node, &mut report),
            (named, _) => named,
        }
    } else {
        Some(access.endpoint(GATEWAY)?)
    };
    if let Some(endpoint) = endpoint {
        check_cluster(&endpoint, &mut report)?;
    }
    let response = json!({"findings": report.0});
    args.service.printer().print(&response, |_| report.text())?;
    Ok(if report.count(Status::Problem) == 0 { ExitStatus::Done } else { ExitStatus::No })
}

fn now() -> i64 {
    OffsetDateTime::now_utc().unix_timestamp()
}

/// The alert `ZkpnetCertificateEnds` warns at the same time.
const CERTIFICATE_DAYS_MIN: i64 = 30;

fn check_certificate(whose: &str, ends_at: i64, now: i64, report: &mut Report) {
    let days = ends_at.saturating_sub(now).div_euclid(86_400);
    let advice = "renew the certificate and its key as in docs/tls.md; no restart is needed";
    let (status, found) = match days {
        ..0 => (Status::Problem, format!("{whose} has expired")),
        0..CERTIFICATE_DAYS_MIN => (Status::Warning, format!("{whose} expires in {days} days")),
        _ => (Status::Ok, format!("{whose} is valid for {days} days")),
    };
    report.add(status, "certificate", found, if status == Status::Ok { "" } else { advice });
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The status and the finding, of all findings.
    pub(super) fn found(report: &Report) -> Vec<(Status, &str)> {
        report.0.iter().map(|finding| (finding.status, finding.found.as_str())).collect()
    }

    #[test]
    fn certificates_warn_a_month_before_they_end() {
        let mut report = Report::default();
        let day = 86_400;
        for ends_at in [-1, day, 29 * day, 30 * day] {
            check_certificate("raft.cert_file", ends_at, 0, &mut report);
        }
        let expected = [
            (Status::Problem, "raft.cert_file has expired"),
            (Status::Warning, "raft.cert_file expires in 1 days"),
            (Status::Warning, "raft.cert_file expires in 29 days"),
            (Status::Ok, "raft.cert_file is valid for 30 days"),
        ];
        assert_eq!(found(&report), expected);
        assert!(
            report.0.iter().all(|check| check.advice.is_empty() == (check.status == Status::Ok))
        );
    }
}
