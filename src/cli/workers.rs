//! `zkpnet worker list` and `zkpnet cluster workers`.

use super::output::table_of;
use super::{Client, ExitStatus, Failure, Printer, printable};
use zkpnet_api::WorkerListResponse;

pub(super) fn show_workers(client: &Client, printer: &Printer) -> Result<ExitStatus, Failure> {
    printer.show_with_ages(&client.list("workers")?, describe_workers)?;
    Ok(ExitStatus::Done)
}

fn describe_workers(list: WorkerListResponse) -> String {
    let header = ["NAME", "STATE", "HELD", "CAPACITY", "VERSION", "ONLY FOR", "PAUSED"];
    let gpus = list.workers.iter().flat_map(|worker| {
        worker.gpus.iter().flatten().map(|gpu| printable(&format!("{}: {gpu}", worker.worker_id)))
    });
    let gpus = Vec::from_iter(gpus).join("\n");
    let table = table_of(header, list.workers, |worker| {
        let only_for = worker.restricted_to.map_or("-".to_owned(), |names| names.to_string());
        let pauses = worker.paused.into_iter().chain(worker.paused_circuits.unwrap_or_default());
        let pauses = pauses.map(|pause| {
            let of = pause.circuit.map(|circuit| format!("for {circuit}: ")).unwrap_or_default();
            format!("{of}{} failures, {}; resumes {}", pause.failures, pause.reason, pause.until)
        });
        let paused = pauses.reduce(|all, next| format!("{all}; {next}"));
        let paused = paused.unwrap_or_else(|| "-".to_owned());
        let held = worker.held.map_or("-".to_owned(), |held| held.to_string());
        [
            worker.worker_id,
            worker.state,
            held,
            worker.capacity.to_string(),
            worker.version,
            only_for,
            paused,
        ]
    });
    if gpus.is_empty() { table } else { format!("{table}\n\n{gpus}") }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::client::decode;
    use serde_json::json;

    #[test]
    fn each_card_has_a_line_with_its_memory_and_its_faults() {
        let gpus = json!([
            {"index": 0, "name": "T4", "memory_bytes": 16_u64 << 30, "used_bytes": 3 << 29},
            {"index": 1, "name": "T4", "memory_bytes": 16_u64 << 30, "faults": 2, "fault": "hang"},
        ]);
        let workers = json!({"workers": [{"worker_id": "w", "gpus": gpus}]});
        let text = describe_workers(decode(&workers).unwrap());
        let cards = "w: GPU 0 (T4), 1.5 of 16 GiB\nw: GPU 1 (T4), 16 GiB, 2 faults, failing: hang";
        assert_eq!(text.split_once("\n\n").unwrap().1, cards);
    }

    #[test]
    fn a_paused_worker_is_shown_with_the_reason() {
        let paused =
            json!({"until": "2026-12-17T08:00:00Z", "failures": 3, "reason": "invalid_proof"});
        let worker =
            json!({"worker_id": "w", "state": "active", "held": 0, "capacity": 2, "version": "1"});
        let mut broken = worker.clone();
        broken["paused"] = paused;
        let text = describe_workers(decode(&json!({"workers": [worker, broken]})).unwrap());
        let lines: Vec<&str> = text.lines().skip(1).collect();
        assert_eq!(
            lines,
            [
                "w     active  0     2         1        -         -",
                "w     active  0     2         1        -         3 failures, invalid_proof; \
                 resumes 2026-12-17T08:00:00Z"
            ]
        );
    }
}
