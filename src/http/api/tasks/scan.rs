//! Finds tasks by something that no index has, such as the short id.

use crate::problem::Problem;
use crate::state::AppState;
use std::sync::LazyLock;
use zkpnet_actors::coordinator::files::KeyedMutex;
use zkpnet_actors::coordinator::raft_node::Consistency;
use zkpnet_actors::coordinator::tasks::{ListTasks, TaskList};
use zkpnet_ledger::{Task, TaskId, TenantId};

/// One scan reads at most so many pages of so many tasks.
const PAGES_MAX: usize = 40;
const PAGE_TASKS: u16 = 500;
const SHORT_ID_DIGITS: usize = 12;

/// A tenant's scans run one after the other, so that they do not delay other tenants.
static SCANS: LazyLock<KeyedMutex<TenantId>> = LazyLock::new(KeyedMutex::default);

/// The last group of an id. The first groups are a time, which many tasks share.
pub(crate) fn short_id(task: TaskId) -> String {
    task.to_string().rsplit('-').next().unwrap_or_default().to_owned()
}

pub(crate) fn parse_short_id(text: &str) -> Result<String, String> {
    match text.len() == SHORT_ID_DIGITS && text.bytes().all(|byte| byte.is_ascii_hexdigit()) {
        true => Ok(text.to_ascii_lowercase()),
        false => Err(format!("must be the last {SHORT_ID_DIGITS} digits of a task's id")),
    }
}

/// A page of the list with only the wanted tasks. It may be empty and still have a next page.
pub(crate) async fn scan(
    state: &AppState,
    list: ListTasks,
    is_wanted: impl Fn(&Task) -> bool,
) -> Result<TaskList, Problem> {
    let _turn = SCANS.lock(list.tenant).await;
    let limit = usize::from(list.limit);
    let mut rest = ListTasks { limit: PAGE_TASKS, ..list };
    let (mut page, mut positions) = state.tasks.list_with_positions(rest.clone()).await?;
    let mut found = TaskList { tasks: Vec::new(), next_before: None, as_of: page.as_of };
    // This node's copy is now as current as the request demands.
    rest.consistency = Consistency::Stale;
    for pages in 1.. {
        for (position, task) in positions.into_iter().zip(page.tasks) {
            if !is_wanted(&task) {
                continue;
            }
            if found.tasks.len() == limit {
                return Ok(TaskList { next_before: Some(position), ..found });
            }
            found.tasks.push(task);
        }
        rest.before = page.next_before;
        if rest.before.is_none() || pages == PAGES_MAX {
            break;
        }
        // The other requests of this thread must not wait for all pages.
        tokio::task::yield_now().await;
        // The request for the next page reports an error that lasts.
        let Ok(next) = state.tasks.list_with_positions(rest.clone()).await else { break };
        (page, positions) = next;
    }
    Ok(TaskList { next_before: rest.before, ..found })
}
