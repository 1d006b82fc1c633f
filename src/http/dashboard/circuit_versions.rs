//! The history of a circuit, on its page.

use super::words::{ago, sentence};
use super::{Viewer, copy_button};
use maud::{Html, html};
use zkpnet_actors::coordinator::circuits::{HistoryEntry, Obstacle};
use zkpnet_ledger::{Digest, KeyRole, UnixMillis};

pub(super) fn section(
    name: &str,
    history: &[HistoryEntry],
    now: UnixMillis,
    viewer: &Viewer,
) -> Html {
    let previous = history.iter().find(|entry| entry.is_previous && entry.obstacle.is_none());
    html! {
        section #versions {
            .head { h2 { "History" } }
            table {
                thead { tr {
                    th { "Version" } th { "Since" } th.wide { "Verifying key" } th { "Key origin" }
                    th.wide { "Curve" } th { "State" }
                } }
                tbody { @for entry in history { (row(entry, now)) } }
            }
            @if let Some(previous) = previous.filter(|_| viewer.may(KeyRole::Admin)) {
                .start {
                    p { "To go back to the previous version, run:" }
                    .command {
                        code { "zkpnet circuit rollback " (name) " --to " (previous.version) }
                        (copy_button())
                    }
                }
            }
        }
    }
}

/// The whole digest appears under the pointer.
fn short(digest: Digest) -> Html {
    let whole = digest.to_string();
    html! { code title=(whole) { (whole.get(..16).unwrap_or_default()) "…" } }
}

fn row(entry: &HistoryEntry, now: UnixMillis) -> Html {
    html! {
        tr {
            td { code { (entry.version) } }
            td {
                @if let Some(since) = entry.since { (ago(now, since)) }
                @else { span.quiet { "before the upgrade" } }
            }
            td.wide { @if let Some(key) = &entry.key { (short(key.verifying_key)) } }
            td { (entry.key.as_ref().map_or("no key yet", |key| &key.origin)) }
            td.wide { @if let Some(curve) = entry.curve { (curve.as_str()) } }
            td {
                @match entry.obstacle {
                    Some(Obstacle::Current) => { "Current" }
                    Some(obstacle) => {
                        (sentence(obstacle.as_str()))
                        span.more { (sentence(&obstacle.to_string())) }
                    }
                    None => { "Kept" @if entry.is_previous { ", the previous version" } }
                }
            }
        }
    }
}
