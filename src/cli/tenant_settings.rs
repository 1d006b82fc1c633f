//! The options of `zkpnet tenant` that keep a tenant apart: its workers and its retention.

use serde_json::{Map, Value};
use std::str::FromStr;
use std::time::Duration;
use zkpnet_api::SettingsDocument;
use zkpnet_config::{parse_duration, render_duration};

#[derive(Debug, clap::Args)]
pub(super) struct SettingsArgs {
    /// Whether only workers that name the tenant in worker.tenants get its tasks and files
    #[arg(long, value_name = "BOOL")]
    dedicated_workers: Option<bool>,
    /// How long the coordinators keep a finished task, in place of tasks.retention_age
    #[arg(long, value_name = "TIME")]
    retention: Option<Seconds>,
    /// How long a result and its idempotency key stay at least, in place of tasks.retention_min
    #[arg(long, value_name = "TIME")]
    retention_min: Option<Seconds>,
    /// How long the archive keeps a task
    #[arg(long, value_name = "TIME")]
    archive_retention: Option<Seconds>,
}

/// With `None`, the cluster's setting applies.
#[derive(Clone, Copy, Debug)]
struct Seconds(Option<u64>);

impl FromStr for Seconds {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        if text == "none" {
            return Ok(Self(None));
        }
        let time = parse_duration(text).ok().filter(|time| time.subsec_millis() == 0);
        let seconds = time.ok_or("expected a time such as 30s, 12h or 90d, or `none`")?.as_secs();
        Ok(Self(Some(seconds)))
    }
}

impl SettingsArgs {
    /// The fields of a request. It changes only those that it has.
    pub(super) fn fields(&self) -> Map<String, Value> {
        let time = |given: Option<Seconds>| given.map(|Seconds(seconds)| Value::from(seconds));
        let fields = [
            ("dedicated_workers", self.dedicated_workers.map(Value::from)),
            ("retention_seconds", time(self.retention)),
            ("retention_min_seconds", time(self.retention_min)),
            ("archive_retention_seconds", time(self.archive_retention)),
        ];
        fields.into_iter().filter_map(|(name, value)| Some((name.to_owned(), value?))).collect()
    }
}

/// The settings that differ from the cluster's, each after two spaces.
pub(super) fn describe_settings(settings: &SettingsDocument) -> String {
    let times = [
        ("retention", settings.retention_seconds),
        ("retention-min", settings.retention_min_seconds),
        ("archive-retention", settings.archive_retention_seconds),
    ];
    let times = times.into_iter().filter_map(|(name, seconds)| {
        Some(format!("  {name} {}", render_duration(Duration::from_secs(seconds?))))
    });
    let workers = (settings.dedicated_workers == Some(true)).then_some("  dedicated workers");
    workers.map(str::to_owned).into_iter().chain(times).collect()
}
