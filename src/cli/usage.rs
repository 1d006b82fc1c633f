//! `zkpnet usage`: the totals of tasks and CPU time, for bills.

use super::client::decode;
use super::context::{Access, COORDINATOR};
use super::output::{cell, print_text, table};
use super::paging::with_query;
use super::{ExitStatus, Failure, printable};
use std::time::Duration;
use zkpnet_api::{UsageDocument, UsageTotalsResponse};
use zkpnet_offline::print::{print_line, print_warning};

/// Arguments of `zkpnet usage`.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:
  zkpnet usage                                         this month so far
  zkpnet usage --month 2026-12 --by tenant -o csv      a month's bill
  zkpnet usage --tenant shop --by day                  one tenant's days")]
pub struct UsageArgs {
    /// A whole month, such as 2026-12
    #[arg(long, conflicts_with_all = ["from", "to"])]
    month: Option<String>,
    /// The first day in UTC, such as 2026-12-01 [default: the first of the last day's month]
    #[arg(long, value_name = "DAY")]
    from: Option<String>,
    /// The last day, which is included [default: today]
    #[arg(long, value_name = "DAY")]
    to: Option<String>,
    /// What the rows are divided by
    #[arg(long, value_enum, value_delimiter = ',', default_value = "tenant,circuit")]
    by: Vec<Division>,
    /// Only this tenant. Otherwise an operator gets all tenants
    #[arg(long, value_name = "NAME")]
    tenant: Option<String>,
    #[command(flatten)]
    access: Access,
    /// Output format
    #[arg(long, short, value_enum, default_value_t = Output::Text)]
    output: Output,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
enum Output {
    Text,
    Json,
    Csv,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
enum Division {
    Day,
    Tenant,
    Circuit,
}

impl Division {
    const fn name(self) -> &'static str {
        match self {
            Self::Day => "day",
            Self::Tenant => "tenant",
            Self::Circuit => "circuit",
        }
    }
}

pub(super) fn run(args: &UsageArgs) -> Result<ExitStatus, Failure> {
    let response = args.access.client(COORDINATOR)?.get(&args.path(), Duration::ZERO)?;
    let usage: UsageTotalsResponse = decode(&response)?;
    if let Some(since) = &usage.kept_since {
        print_warning(&format!("the usage before {} has been deleted", printable(since)));
    }
    match args.output {
        Output::Text => print_text(&describe(&usage, &args.by)),
        Output::Json => print_line(&format!("{response:#}")),
        Output::Csv => print_line(&csv(&usage, &args.by)),
    }?;
    Ok(ExitStatus::Done)
}

impl UsageArgs {
    fn path(&self) -> String {
        let by: Vec<_> = self.by.iter().map(|division| division.name()).collect();
        let values = [&self.month, &self.from, &self.to, &self.tenant];
        let named = ["month", "from", "to", "tenant"].into_iter().zip(values);
        let given = named.filter_map(|(name, value)| Some((name, value.clone()?)));
        with_query("/api/v1/usage/totals", [("group_by", by.join(","))], &[], given)
    }
}

struct Column {
    name: &'static str,
    cell: fn(&UsageDocument) -> String,
}

/// They do not depend on the rows, so that every month's file has the same ones.
fn columns(by: &[Division]) -> Vec<Column> {
    let column = |name, cell: fn(&UsageDocument) -> String| Column { name, cell };
    let mut all = Vec::new();
    if by.contains(&Division::Day) {
        all.push(column("day", |row| row.day.clone().unwrap_or_default()));
    }
    if by.contains(&Division::Tenant) {
        all.push(column("tenant", |row| row.tenant.clone().unwrap_or_default()));
        all.push(column("tenant_number", |row| cell(&row.tenant_number)));
    }
    if by.contains(&Division::Circuit) {
        all.push(column("circuit", |row| row.circuit.clone().unwrap_or_default()));
    }
    all.extend([
        column("completed", |row| row.completed.to_string()),
        column("failed", |row| row.failed.to_string()),
        column("cancelled", |row| row.cancelled.to_string()),
        column("attempts", |row| row.attempts.to_string()),
        column("failed_attempts", |row| row.failed_attempts.to_string()),
        column("cpu_seconds", |row| seconds(row.cpu_ms)),
        column("gpu_seconds", |row| seconds(row.gpu_ms)),
    ]);
    all
}

fn seconds(ms: u64) -> String {
    format!("{}.{:03}", ms / 1000, ms % 1000)
}

fn cells(columns: &[Column], row: &UsageDocument) -> Vec<String> {
    columns.iter().map(|column| printable(&(column.cell)(row))).collect()
}

fn describe(usage: &UsageTotalsResponse, by: &[Division]) -> String {
    let range = printable(&format!("from {} to {} (UTC)", usage.from, usage.to));
    if usage.rows.is_empty() {
        return format!("no usage {range}");
    }
    let columns = columns(by);
    let header: Vec<String> = columns.iter().map(|column| column.name.to_uppercase()).collect();
    let header: Vec<&str> = header.iter().map(String::as_str).collect();
    let mut rows: Vec<_> = usage.rows.iter().map(|row| cells(&columns, row)).collect();
    let mut total = cells(&columns, &usage.total);
    if let Some(first) = total.first_mut() {
        *first = "(total)".to_owned();
    }
    rows.push(total);
    format!("usage {range}\n{}", table(&header, &rows))
}

/// It has no row for the total, so that a spreadsheet can add up a whole column.
fn csv(usage: &UsageTotalsResponse, by: &[Division]) -> String {
    let columns = columns(by);
    let header: Vec<&str> = columns.iter().map(|column| column.name).collect();
    let line = |row| cells(&columns, row).iter().map(|cell| csv_cell(cell)).collect::<Vec<_>>();
    let lines = usage.rows.iter().map(|row| line(row).join(","));
    std::iter::once(header.join(",")).chain(lines).collect::<Vec<_>>().join("\n")
}

/// A tenant chooses its circuits' names, and a spreadsheet would run `-A1` as a formula.
fn csv_cell(text: &str) -> String {
    let guard = if text.trim_start().starts_with(['=', '+', '-', '@']) { "'" } else { "" };
    match text.contains([',', ';', '"']) {
        true => format!("\"{guard}{}\"", text.replace('"', "\"\"")),
        false => format!("{guard}{text}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn usage() -> UsageTotalsResponse {
        let row = json!({
            "tenant": "shop", "tenant_number": 2, "circuit": "-A1:B2", "completed": 3, "failed": 1,
            "attempts": 5, "failed_attempts": 2, "cpu_ms": 61_007, "gpu_ms": 42,
        });
        let total = json!({"completed": 3, "cpu_ms": 61_007});
        decode(&json!({"from": "2026-12-01", "to": "2026-12-31", "rows": [row], "total": total}))
            .unwrap()
    }

    #[test]
    fn no_cell_of_a_bill_is_a_formula() {
        assert_eq!(
            csv(&usage(), &[Division::Circuit, Division::Tenant]),
            "tenant,tenant_number,circuit,completed,failed,cancelled,attempts,failed_attempts,cpu_seconds,gpu_seconds\n\
             shop,2,'-A1:B2,3,1,0,5,2,61.007,0.042"
        );
        assert_eq!(csv_cell("=a,\"b\""), "\"'=a,\"\"b\"\"\"");
    }

    #[test]
    fn the_table_names_its_days_and_ends_with_the_total() {
        let text = describe(&usage(), &[Division::Tenant]);
        assert!(text.starts_with("usage from 2026-12-01 to 2026-12-31 (UTC)\nTENANT "), "{text}");
        let last: Vec<&str> = text.lines().last().unwrap().split_whitespace().collect();
        assert_eq!(last, ["(total)", "3", "0", "0", "0", "0", "61.007", "0.000"]);
    }
}
