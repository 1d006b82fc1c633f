//! `GET /api/v1/usage/totals`: the tasks and the CPU time by tenant, circuit and day.

use super::call::{ApiResult, Call};
use super::tasks::document::whole_ms;
use crate::access::Caller;
use crate::problem::Problem;
use crate::request::Query;
use crate::request::days::{day_text, month_of, parse_day, parse_month};
use crate::state::AppState;
use crate::timing::Precision;
use actix_web::HttpResponse;
use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use zkpnet_actors::coordinator::raft_node::Consistency;
use zkpnet_actors::coordinator::tasks::read_error;
use zkpnet_api::{UsageDocument, UsageTotalsResponse};
use zkpnet_ledger::{
    CircuitId, Day, Ledger, Rejection, TenantId, TenantName, UsageRow, UsageTotals,
};

/// The most rows of an answer, which then has some megabytes.
const ROWS_MAX: usize = 20_000;

/// What the rows are divided by.
#[derive(Clone, Copy, Default)]
pub(crate) struct Grouping {
    pub(crate) day: bool,
    pub(crate) tenant: bool,
    pub(crate) circuit: bool,
}

impl Grouping {
    const USUAL: Self = Self { day: false, tenant: true, circuit: true };

    fn parse(text: &str) -> Result<Self, &'static str> {
        let mut grouping = Self::default();
        for name in text.split(',') {
            match name {
                "day" => grouping.day = true,
                "tenant" => grouping.tenant = true,
                "circuit" => grouping.circuit = true,
                _ => return Err("must be some of tenant, circuit and day, separated by commas"),
            }
        }
        Ok(grouping)
    }

    fn group_of(self, row: &UsageRow) -> Group<'_> {
        let name = row.tenant_name.as_ref().map_or("", TenantName::as_str);
        Group {
            day: self.day.then_some(row.key.day),
            tenant: self.tenant.then_some((name, row.key.tenant)),
            circuit: self
                .circuit
                .then(|| row.key.circuit.as_ref().map_or("(other)", CircuitId::name)),
        }
    }
}

#[derive(Default, PartialEq, Eq, PartialOrd, Ord)]
struct Group<'a> {
    day: Option<Day>,
    tenant: Option<(&'a str, TenantId)>,
    circuit: Option<&'a str>,
}

/// A question about usage.
#[derive(Clone)]
pub(crate) struct Selection {
    pub(crate) caller: Caller,
    pub(crate) precision: Precision,
    pub(crate) days: RangeInclusive<Day>,
    /// Only the tenants that have or had this name.
    pub(crate) tenant: Option<String>,
    pub(crate) grouping: Grouping,
}

impl Selection {
    /// Reads the sums. The caller adds the request's id.
    pub(crate) async fn read(self, state: &AppState) -> Result<UsageTotalsResponse, Problem> {
        let question = move |ledger: &Ledger| self.sum(ledger).map_err(Box::new);
        let response = state.raft.query(question, Consistency::Linearizable).await;
        response.map_err(read_error)?.value.map_err(|problem| *problem)
    }

    fn sum(&self, ledger: &Ledger) -> Result<UsageTotalsResponse, Problem> {
        let only = (!self.caller.is_operator).then_some(self.caller.tenant);
        let is_wanted = |row: &&UsageRow| {
            let name = row.tenant_name.as_ref().map(TenantName::as_str);
            self.tenant.as_deref().is_none_or(|wanted| name == Some(wanted))
        };
        let mut groups = BTreeMap::<Group<'_>, UsageTotals>::new();
        let mut total = UsageTotals::default();
        for row in ledger.usage_rows(self.days.clone(), only).filter(is_wanted) {
            *groups.entry(self.grouping.group_of(row)).or_default() += row.totals;
            total += row.totals;
            if groups.len() > ROWS_MAX {
                let reason =
                    format!("gives more than {ROWS_MAX} rows; ask for fewer days or one tenant");
                return Err(Problem::field("group_by", reason));
            }
        }
        // A misspelt name must not look like a tenant that owes nothing.
        if groups.is_empty() && self.tenant.as_ref().is_some_and(|name| !self.knows(ledger, name)) {
            return Err(Rejection::UnknownTenant.into());
        }
        let kept_since = ledger.usage_kept_since().filter(|since| since > self.days.start());
        Ok(UsageTotalsResponse {
            success: true,
            from: day_text(*self.days.start()),
            to: day_text(*self.days.end()),
            kept_since: kept_since.map(day_text),
            rows: groups.iter().map(|(group, sum)| self.document(group, *sum)).collect(),
            total: self.document(&Group::default(), total),
            request_id: String::new(),
        })
    }

    /// Whether the caller may know of a tenant with this name.
    fn knows(&self, ledger: &Ledger, name: &str) -> bool {
        let live = ledger.tenant_named(name).map(|tenant| tenant.id);
        let was_deleted = || ledger.deleted_tenants().any(|deleted| deleted.name.as_str() == name);
        match self.caller.is_operator {
            true => live.is_some() || was_deleted(),
            false => live == Some(self.caller.tenant),
        }
    }

    fn document(&self, group: &Group<'_>, totals: UsageTotals) -> UsageDocument {
        let UsageTotals { completed, failed, cancelled, attempts, failed_attempts, cpu_us, gpu_us } =
            totals;
        UsageDocument {
            day: group.day.map(day_text),
            tenant: group.tenant.map(|(name, _)| name.to_owned()),
            // The number would tell a tenant how many others were there first.
            tenant_number: group.tenant.filter(|_| self.caller.is_operator).map(|(_, id)| id.0),
            circuit: group.circuit.map(str::to_owned),
            completed,
            failed,
            cancelled,
            attempts,
            failed_attempts,
            cpu_ms: self.precision.sum_ms(whole_ms(cpu_us)),
            gpu_ms: self.precision.sum_ms(whole_ms(gpu_us)),
        }
    }
}

fn days(query: &mut Query, today: Day) -> Result<RangeInclusive<Day>, Problem> {
    let month = query.take_as("month", parse_month)?;
    let from = query.take_as("from", parse_day)?;
    let to = query.take_as("to", parse_day)?;
    if let Some(month) = month {
        let both = || Problem::field("month", "cannot be combined with from or to");
        return from.or(to).is_none().then_some(month).ok_or_else(both);
    }
    let to = to.unwrap_or(today);
    let from = from.unwrap_or_else(|| *month_of(to).start());
    if from > to {
        return Err(Problem::field("from", "must not be after the last day"));
    }
    Ok(from..=to)
}

/// Get the totals of tasks and CPU time
///
/// A tenant gets its own totals, and an operator those of all tenants, including deleted ones. They
/// outlast tasks and circuits. Days are those of UTC, and the default is the current month.
#[utoipa::path(
    get, path = "/api/v1/usage/totals", tag = "keys", operation_id = "getUsageTotals",
    params(
        ("month" = Option<String>, Query, description = "A whole month", example = "2026-01"),
        ("from" = Option<String>, Query, format = Date,
            description = "The first day. The default is the first of the last day's month"),
        ("to" = Option<String>, Query, format = Date,
            description = "The last day, which is included. The default is today"),
        ("group_by" = Option<String>, Query, example = "tenant,circuit",
            description = "Some of `tenant`, `circuit` and `day`. The default is `tenant,circuit`"),
        ("tenant" = Option<String>, Query, description = "Only the tenant with this name")
    ),
    responses(
        (status = 200, description = "The totals", body = UsageTotalsResponse),
        (status = 400, description = "A parameter is wrong, or there would be too many rows"),
        (status = 404, description = "There is no such tenant"),
        (status = 503, description = "Try again")
    )
)]
pub(crate) async fn totals(call: Call) -> ApiResult {
    let mut query = Query::of(&call.request, &["month", "from", "to", "group_by", "tenant"])?;
    let selection = Selection {
        caller: call.caller,
        precision: call.timing_visibility().overall,
        days: days(&mut query, Day::of(call.state.raft.now()))?,
        tenant: query.take("tenant"),
        grouping: query.take_as("group_by", Grouping::parse)?.unwrap_or(Grouping::USUAL),
    };
    let totals = selection.read(&call.state).await?;
    Ok(HttpResponse::Ok().json(UsageTotalsResponse { request_id: call.id.0, ..totals }))
}
