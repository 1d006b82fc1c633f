//! The page of a month's usage: a chart of its days, and the rows of its bill.

use super::plot::DayAxis;
use super::words::{count, duration, number};
use super::{Section, Viewer, copy_button, page, parameter};
use crate::access::Caller;
use crate::api::usage::{Grouping, Selection};
use crate::problem::Problem;
use crate::request::days::{month_of, month_text, parse_day, parse_month};
use crate::state::AppState;
use crate::timing::TimingVisibility;
use actix_web::{HttpRequest, HttpResponse, web};
use maud::{Html, html};
use std::cmp::Reverse;
use std::ops::RangeInclusive;
use zkpnet_api::{UsageDocument, UsageTotalsResponse};
use zkpnet_ledger::Day;

/// How many rows the table has. The command has all.
const ROWS_MAX: usize = 100;

pub(crate) async fn show(
    request: HttpRequest,
    caller: Caller,
    state: web::Data<AppState>,
) -> Result<HttpResponse, Problem> {
    let today = Day::of(state.raft.now());
    let days = match parameter(&request, "month") {
        Some(month) => parse_month(&month).map_err(|reason| Problem::field("month", reason))?,
        None => month_of(today),
    };
    let tenant = parameter(&request, "tenant");
    let is_by_tenant = caller.is_operator && tenant.is_none();
    let precision = TimingVisibility::new(&request, &state, caller).overall;
    let select = |grouping| Selection {
        caller,
        precision,
        days: days.clone(),
        tenant: tenant.clone(),
        grouping,
    };
    let by_day = select(Grouping { day: true, ..Grouping::default() }).read(&state).await?;
    let grouping = Grouping { day: false, tenant: is_by_tenant, circuit: !is_by_tenant };
    let bill = select(grouping).read(&state).await?;
    let viewer = Viewer::new(caller, &state);
    let month = month_text(*days.start());
    let of_tenant = tenant.as_ref().map(|name| format!(" --tenant {name}")).unwrap_or_default();
    let whose =
        if is_by_tenant { "All tenants" } else { tenant.as_ref().unwrap_or(&viewer.tenant) };
    let main = html! {
        .title #title {
            div { h1 { "Usage in " (month) } p { (whose) ". Days are those of UTC." } }
            .do { (other_months(&days, today, tenant.as_deref())) }
        }
        (charts(&by_day, days.clone()))
        @if !bill.rows.is_empty() { (table(bill.rows, &month, is_by_tenant)) }
        .command #command {
            code { "zkpnet usage --month " (month) (of_tenant) " --output csv" } (copy_button())
        }
    };
    Ok(page("Usage", Section::Usage, &viewer, main))
}

fn address(month: &str, tenant: Option<&str>) -> String {
    let mut query = form_urlencoded::Serializer::new(String::new());
    query.append_pair("month", month).extend_pairs(tenant.map(|name| ("tenant", name)));
    format!("/usage?{}", query.finish())
}

fn other_months(days: &RangeInclusive<Day>, today: Day, tenant: Option<&str>) -> Html {
    let link = |day: u64, text: &str| {
        html! { a.button href=(address(&month_text(Day(day)), tenant)) { (text) } }
    };
    html! {
        @if let Some(before) = days.start().0.checked_sub(1) { (link(before, "Previous month")) }
        @if *days.end() < today { (link(days.end().0 + 1, "Next month")) }
    }
}

fn charts(usage: &UsageTotalsResponse, days: RangeInclusive<Day>) -> Html {
    let axis = DayAxis(days);
    let rows =
        || usage.rows.iter().filter_map(|row| Some((parse_day(row.day.as_ref()?).ok()?, row)));
    let total = &usage.total;
    html! {
        section #plots {
            @if let Some(since) = &usage.kept_since {
                p.reach.cut { "The usage before " (since) " has been deleted." }
            }
            @if usage.rows.is_empty() {
                p.empty { "No task has ended in this month." }
            } @else {
                .figures {
                    span { b { (duration(total.cpu_ms)) } "of CPU time" }
                    @if total.gpu_ms > 0 { span { b { (duration(total.gpu_ms)) } "of GPU time" } }
                    span { b { (number(total.completed)) } "completed" }
                    span { b { (number(total.failed)) } "failed" }
                    span { b { (number(total.cancelled)) } "cancelled" }
                }
                .pair {
                    figure.plot {
                        figcaption { span { "CPU time per day" } }
                        (axis.sums(rows().map(|(day, row)| (day, row.cpu_ms)).collect()))
                    }
                    figure.plot {
                        figcaption {
                            span { "Tasks per day" }
                            span.key.low { "completed" }
                            span.key.bad { "failed" }
                        }
                        (axis.counts(rows().map(|(day, row)| (day, [row.completed, row.failed])).collect()))
                    }
                }
            }
        }
    }
}

fn table(mut rows: Vec<UsageDocument>, month: &str, is_by_tenant: bool) -> Html {
    rows.sort_by_key(|row| Reverse(row.cpu_ms));
    let has_gpus = rows.iter().any(|row| row.gpu_ms > 0);
    let hidden = rows.len().saturating_sub(ROWS_MAX) as u64;
    html! {
        section #bill {
            .head { h2 { @if is_by_tenant { "By tenant" } @else { "By circuit" } } }
            table.times {
                thead { tr {
                    th { @if is_by_tenant { "Tenant" } @else { "Circuit" } }
                    th.number { "CPU time" } @if has_gpus { th.number { "GPU time" } }
                    th.number { "Completed" } th.number { "Failed" }
                    th.number.wide { "Cancelled" } th.number.wide { "Attempts" }
                } }
                tbody { @for row in rows.iter().take(ROWS_MAX) { tr {
                    td {
                        @if let Some(name) = &row.tenant {
                            a.name href=(address(month, Some(name))) { (name) }
                        }
                        @if let Some(name) = &row.circuit { span.name { (name) } }
                    }
                    td.number { (duration(row.cpu_ms)) }
                    @if has_gpus { td.number { (duration(row.gpu_ms)) } }
                    td.number { (number(row.completed)) } td.number { (number(row.failed)) }
                    td.number.wide { (number(row.cancelled)) }
                    td.number.wide { (number(row.attempts)) }
                } } }
            }
            @if hidden > 0 { p.empty { "The command shows " (count(hidden, "more row")) "." } }
        }
    }
}
