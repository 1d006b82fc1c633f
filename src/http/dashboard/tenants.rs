//! The tenants on an operator's pages: a row for each, and links to their tasks.

use super::history::{End, History};
use super::words::{ago, count, duration, number};
use maud::{Html, html};
use std::cmp::Reverse;
use std::collections::BTreeMap;
use zkpnet_actors::coordinator::tasks::TenantActivity;
use zkpnet_ledger::{CircuitId, TenantId, TenantSettings, UnixMillis};

/// How many tenants the table has. The list of tasks offers all of them.
const ROWS_MAX: usize = 100;

/// The name of a tenant, if the page shows several.
fn name_of(history: &History, tenant: TenantId) -> Option<&str> {
    let found = history.activity.tenants.iter().find(|row| row.tenant.id == tenant);
    found.map(|row| row.tenant.name.as_str())
}

/// A link to a tenant's tasks of one circuit. An empty status stands for all.
pub(super) fn tasks_link(
    history: &History,
    tenant: TenantId,
    status: &str,
    circuit: &CircuitId,
) -> Html {
    let owner = name_of(history, tenant);
    html! {
        a.quiet href={
            "/tasks?status=" (status) "&circuit=" (circuit.name())
            @if let Some(owner) = owner { "&tenant=" (owner) }
        } { @if let Some(owner) = owner { (owner) " / " } (circuit.name()) }
    }
}

struct Row<'a> {
    activity: &'a TenantActivity,
    waiting: u64,
    /// When the oldest of the tasks at the heads of its queues was submitted.
    since: Option<UnixMillis>,
    proved: u64,
    failed: u64,
}

fn rows(history: &History) -> Vec<Row<'_>> {
    let mut rows = BTreeMap::new();
    for activity in &history.activity.tenants {
        let waiting = activity.usage.open_tasks.saturating_sub(activity.usage.running);
        let row = Row { activity, waiting, since: None, proved: 0, failed: 0 };
        rows.insert(activity.tenant.id, row);
    }
    for queue in &history.activity.queues {
        if let Some(row) = rows.get_mut(&queue.tenant) {
            row.since = Some(row.since.map_or(queue.since, |since| since.min(queue.since)));
        }
    }
    for ending in &history.activity.ended {
        if let Some(row) = rows.get_mut(&ending.tenant) {
            row.proved += u64::from(matches!(ending.end, End::Proved(_)));
            row.failed += u64::from(matches!(ending.end, End::Failed(_)));
        }
    }
    rows.into_values().collect()
}

/// The busiest tenants come first. Empty unless the page shows several tenants.
pub(super) fn section(history: &History) -> Html {
    let mut rows = rows(history);
    rows.sort_by_key(|row| Reverse([row.activity.usage.open_tasks, row.failed, row.proved]));
    let hidden = rows.len().saturating_sub(ROWS_MAX) as u64;
    let total = |of: fn(&Row<'_>) -> u64| number(rows.iter().map(of).sum());
    html! {
        @if !rows.is_empty() {
            section #tenants {
                .head {
                    h2 { "Tenants" }
                    span { "Proved and failed in the last " (history.range.words) }
                }
                table {
                    thead { tr {
                        th { "Tenant" } th.number { "Waiting" } th.number.wide { "First one" }
                        th.number { "With workers" } th.number { "Proved" } th.number { "Failed" }
                    } }
                    tbody { @for row in rows.iter().take(ROWS_MAX) { (cells(history, row)) } }
                    tfoot { tr {
                        td { "All " (count(rows.len() as u64, "tenant")) }
                        td.number { (total(|row| row.waiting)) } td.wide {}
                        td.number { (total(|row| row.activity.usage.running)) }
                        td.number { (total(|row| row.proved)) }
                        td.number { (total(|row| row.failed)) }
                    } }
                }
                @if hidden > 0 {
                    p.empty { a href="/tasks" { (count(hidden, "more tenant")) } " have no row." }
                }
            }
        }
    }
}

/// `None` if all are those of the cluster.
fn own_settings(settings: &TenantSettings) -> Option<String> {
    let times = [
        ("keeps tasks", settings.retention.age_ms),
        ("keeps results at least", settings.retention.min_ms),
        ("archives for", settings.archive_age_ms),
    ];
    let times =
        times.into_iter().filter_map(|(what, ms)| Some(format!("{what} {}", duration(ms?))));
    let workers = settings.has_dedicated_workers.then(|| "dedicated workers".to_owned());
    workers.into_iter().chain(times).reduce(|all, next| format!("{all}, {next}"))
}

fn cells(history: &History, row: &Row<'_>) -> Html {
    let TenantActivity { tenant, settings, usage } = row.activity;
    let link = |status: &str, tasks: u64| {
        html! {
            @if tasks == 0 { span.quiet { "0" } } @else {
                a.bad[status == "failed"] href={ "/tasks?tenant=" (tenant.name) "&status=" (status) }
                    { (number(tasks)) }
            }
        }
    };
    html! {
        tr {
            td {
                a.name href={ "/tasks?tenant=" (tenant.name) } { (tenant.name) }
                @if let Some(own) = own_settings(settings) { span.more { (own) } }
            }
            td.number { (link("pending", row.waiting)) }
            td.number.wide.quiet {
                @if let Some(since) = row.since { (ago(history.activity.now, since)) }
            }
            td.number {
                (number(usage.running))
                @if let Some(most) = tenant.quota.running_tasks_max { " of " (number(most)) }
            }
            td.number { (link("completed", row.proved)) }
            td.number { (link("failed", row.failed)) }
        }
    }
}
