//! `zkpnet task list`.

use super::client::decode;
use super::output::{cell, table_of};
use super::paging::{Paging, Selection};
use super::terminal::length_between;
use super::{ExitStatus, Failure, ServiceArgs};
use zkpnet_api::TaskListResponse;

/// Arguments of `zkpnet task list`.
#[derive(Debug, clap::Args)]
pub(super) struct ListArgs {
    /// The tenant; only operators can name another than their own
    #[arg(long, value_name = "NAME")]
    tenant: Option<String>,
    /// pending, assigned, in_progress, completed, failed or cancelled
    #[arg(long)]
    status: Option<String>,
    /// A circuit's name
    #[arg(long)]
    circuit: Option<String>,
    /// Submitted at or after this time (RFC 3339)
    #[arg(long, value_name = "TIME")]
    since: Option<String>,
    /// Submitted before this time (RFC 3339)
    #[arg(long, value_name = "TIME")]
    until: Option<String>,
    /// Only tasks with this label, such as order=4711; repeat it for further ones
    #[arg(long, value_parser = label, value_name = "NAME=VALUE")]
    meta: Vec<(String, String)>,
    #[command(flatten)]
    paging: Paging,
    #[command(flatten)]
    service: ServiceArgs,
}

/// Reads a label such as `order=4711`.
pub(super) fn label(text: &str) -> Result<(String, String), String> {
    let (name, value) = text.split_once('=').ok_or("expected a name, `=` and a value")?;
    Ok((name.to_owned(), value.to_owned()))
}

pub(super) fn run(args: &ListArgs) -> Result<ExitStatus, Failure> {
    let selection = args.selection();
    let response = selection.read()?;
    let list: TaskListResponse = decode(&response)?;
    let advice = selection.advice(list.next_cursor.as_deref());
    args.service.printer().show_with_ages(&response, |shown| describe(list, shown) + &advice)?;
    Ok(ExitStatus::Done)
}

impl ListArgs {
    fn selection(&self) -> Selection<'_> {
        Selection {
            command: "task list",
            path: "/api/v1/tasks",
            items: "tasks",
            filters: vec![
                ("tenant", self.tenant.clone()),
                ("status", self.status.clone()),
                ("circuit", self.circuit.clone()),
                ("since", self.since.clone()),
                ("until", self.until.clone()),
            ],
            labels: &self.meta,
            paging: &self.paging,
            service: &self.service,
        }
    }
}

/// `shown` is the same answer, on a terminal with ages in place of times.
fn describe(list: TaskListResponse, shown: TaskListResponse) -> String {
    let header = ["TASK", "STATUS", "CIRCUIT", "CREATED", "TOOK", "WORKER", "SUMMARY"];
    table_of(header, list.tasks.into_iter().zip(shown.tasks), |(task, shown)| {
        let ended = cell(&task.completed_at);
        // Only a task's submitter and admins get its times more exactly than to the minute.
        let is_rounded = [&task.created_at, &ended].iter().all(|time| time.ends_with(":00.000Z"));
        let took = length_between(&task.created_at, &ended).filter(|_| !is_rounded);
        let [took, worker] = [took, task.worker_id].map(|text| text.unwrap_or("-".to_owned()));
        [
            task.task_id,
            task.status.0,
            task.circuit,
            shown.created_at,
            took,
            worker,
            cell(&task.summary),
        ]
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::Parser as _;
    use serde_json::json;

    #[derive(clap::Parser)]
    struct Line {
        #[command(flatten)]
        args: ListArgs,
    }

    fn args(line: &str) -> ListArgs {
        Line::parse_from(line.split(' ')).args
    }

    #[test]
    fn the_next_page_is_shown_by_a_command_with_the_same_filters() {
        let args = args("list --status failed --meta note=it's --limit 2 --server a:1 --api-key k");
        let expected = "zkpnet task list --status=failed --limit=2 --meta='note=it'\\''s' \
                        --server=a:1 --cursor=-Ag";
        assert_eq!(args.selection().next("-Ag"), expected);
        let path = "/api/v1/tasks?status=failed&limit=2&meta.note=it%27s&cursor=-Ag";
        assert_eq!(args.selection().path(Some("-Ag")), path);
    }

    #[test]
    fn a_list_of_everything_is_read_in_large_pages() {
        assert_eq!(args("list").selection().path(None), "/api/v1/tasks");
        assert_eq!(args("list --all").selection().path(None), "/api/v1/tasks?limit=500");
        assert_eq!(args("list --all --limit 2").selection().path(None), "/api/v1/tasks?limit=2");
    }

    #[test]
    fn a_row_says_how_long_the_task_took_and_which_worker_had_it() {
        let created = "2026-12-17T08:00:00Z";
        let ended = "2026-12-17T08:00:01.5Z";
        let proved = json!({"task_id": "a", "status": "completed", "circuit": "c", "summary": "s",
                            "created_at": created, "completed_at": ended, "worker_id": "w-1"});
        let open =
            json!({"task_id": "b", "status": "pending", "circuit": "c", "created_at": created});
        let mut shown = json!({"tasks": [proved, open]});
        let response = shown.clone();
        shown["tasks"][0]["created_at"] = "3 min ago".into();
        shown["tasks"][1]["created_at"] = "3 min ago".into();
        let expected = "TASK  STATUS     CIRCUIT  CREATED    TOOK   WORKER  SUMMARY\n\
                        a     completed  c        3 min ago  1.5 s  w-1     s\n\
                        b     pending    c        3 min ago  -      -";
        assert_eq!(describe(decode(&response).unwrap(), decode(&shown).unwrap()), expected);
    }
}
