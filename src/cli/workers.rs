//! `zkpnet worker list` and `zkpnet cluster workers`.

use super::{Client, Failure, Printer, Verdict, member, printable, table};
use serde_json::Value;

pub(super) fn show_workers(client: &Client, printer: &Printer) -> Result<Verdict, Failure> {
    printer.print_table(&client.list("workers")?, describe_workers)?;
    Ok(Verdict::Done)
}

fn describe_workers(answer: &Value) -> String {
    let workers = answer.get("workers").and_then(Value::as_array);
    let rows: Vec<Vec<String>> = workers.into_iter().flatten().map(worker_row).collect();
    table(&["NAME", "STATE", "HELD", "CAPACITY", "VERSION", "PAUSED"], &rows)
}

fn worker_row(worker: &Value) -> Vec<String> {
    let paused = worker.get("paused").map_or_else(
        || "-".to_owned(),
        |paused| {
            let [until, failures, reason] =
                ["until", "failures", "reason"].map(|name| member(paused, name));
            format!("{failures} failures, {reason}; resumes {until}")
        },
    );
    let cells =
        ["worker_id", "state", "held", "capacity", "version"].map(|name| member(worker, name));
    cells.into_iter().chain([paused]).map(|cell| printable(&cell)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_paused_worker_is_shown_with_the_reason() {
        let paused =
            json!({"until": "2026-12-17T08:00:00Z", "failures": 3, "reason": "invalid_proof"});
        let worker =
            json!({"worker_id": "w", "state": "active", "held": 0, "capacity": 2, "version": "1"});
        let mut broken = worker.clone();
        broken["paused"] = paused;
        let text = describe_workers(&json!({"workers": [worker, broken]}));
        let lines: Vec<&str> = text.lines().skip(1).collect();
        assert_eq!(
            lines,
            [
                "w     active  0     2         1        -",
                "w     active  0     2         1        3 failures, invalid_proof; resumes \
                 2026-12-17T08:00:00Z"
            ]
        );
    }
}
