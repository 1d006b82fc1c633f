//! The list of tasks, with filters that are kept in the address.

use super::circuit_names::{CircuitNames, first_step};
use super::job_summary::job_summary;
use super::search::{job_counts, search};
use super::timeline::{Part, Timeline};
use super::words::{ago, attempt_end, count, exact_duration, failure_text, sentence, status_word};
use super::{Section, Viewer, copy_button, page};
use crate::access::Caller;
use crate::api::tasks::cursor::{decode, encode};
use crate::api::tasks::document::failure;
use crate::api::tasks::scan::{parse_short_id, short_id};
use crate::api::tasks::task_id;
use crate::oversight::Scope;
use crate::problem::Problem;
use crate::request::Query;
use crate::state::AppState;
use crate::timing::TimingVisibility;
use actix_web::http::header::LOCATION;
use actix_web::{HttpRequest, HttpResponse, web};
use maud::{Html, html};
use zkpnet_actors::coordinator::raft_node::Consistency;
use zkpnet_actors::coordinator::tasks::{GetTask, ListTasks, TaskError, TaskList};
use zkpnet_config::parse_duration;
use zkpnet_ledger::{
    CircuitId, KeyRole, Ledger, Task, TaskFilter, TaskId, TaskStatus, TenantId, UnixMillis,
};

/// Tasks on a page of the list.
const PAGE_TASKS: u16 = 50;
/// The periods that the list can be limited to.
const PERIODS: [(&str, &str); 4] = [
    ("", "At any time"),
    ("1h", "In the last hour"),
    ("24h", "In the last day"),
    ("168h", "In the last week"),
];

/// What the list was asked for, as it is in the address.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct ListQuery {
    /// Another tenant than the viewer's.
    tenant: String,
    status: String,
    circuit: String,
    within: String,
    /// When that period began, in milliseconds since 1970. It stays the same on all pages.
    since: String,
    /// The search term.
    find: String,
}

impl ListQuery {
    /// The address of the list, with a cursor if it is not the first page.
    fn address(&self, cursor: &str) -> String {
        let fields = [
            ("tenant", self.tenant.as_str()),
            ("status", self.status.as_str()),
            ("circuit", self.circuit.as_str()),
            ("within", self.within.as_str()),
            ("since", self.since.as_str()),
            ("find", self.find.as_str()),
            ("cursor", cursor),
        ];
        let given = fields.into_iter().filter(|(_, value)| !value.is_empty());
        let query = form_urlencoded::Serializer::new(String::new()).extend_pairs(given).finish();
        if query.is_empty() { "/tasks".to_owned() } else { format!("/tasks?{query}") }
    }

    fn filter(&self, caller: &Caller, now: UnixMillis) -> Result<TaskFilter, Problem> {
        if parse_short_id(&self.find).is_ok() {
            // Like a whole id, it finds its task whatever else is chosen.
            return Ok(TaskFilter::default());
        }
        let is_wanted = |status: &TaskStatus| status.as_str() == self.status;
        let status = TaskStatus::ALL.into_iter().find(is_wanted);
        if status.is_none() && !self.status.is_empty() {
            return Err(Problem::field("status", "is not the status of a task"));
        }
        let circuit = (!self.circuit.is_empty()).then(|| caller.circuit(&self.circuit));
        let circuit = circuit.transpose();
        let circuit = circuit.map_err(|error| Problem::field("circuit", error.to_string()))?;
        let period = (!self.within.is_empty()).then(|| parse_duration(&self.within)).transpose();
        let period = period.map_err(|reason| Problem::field("within", reason.to_string()))?;
        let began = period.map(|period| now.0.saturating_sub(zkpnet_base::common::millis(period)));
        let since = self.since.parse().ok().or(began).map(UnixMillis);
        Ok(TaskFilter { status, circuit, since, ..TaskFilter::default() })
    }
}

pub(crate) async fn list(
    request: HttpRequest,
    caller: Caller,
    state: web::Data<AppState>,
) -> Result<HttpResponse, Problem> {
    let known_fields = ["tenant", "status", "circuit", "within", "since", "find", "cursor"];
    let mut query = Query::of(&request, &known_fields)?;
    let mut field = |name: &str| query.take(name).unwrap_or_default().trim().to_owned();
    let named = Some(field("tenant")).filter(|name| !name.is_empty());
    let scope = Scope::of_list(&request, &state, caller, named.as_deref()).await?;
    let mut wanted = ListQuery {
        tenant: scope.foreign_name().unwrap_or_default(),
        status: field("status"),
        circuit: field("circuit"),
        within: field("within"),
        since: field("since"),
        find: field("find"),
    };
    if let Some(task) = task_with_id(&state, caller, &wanted.find).await {
        return Ok(to_task(task));
    }
    let reader = scope.reader;
    let consistency = Consistency::Linearizable;
    let now = state.raft.now();
    let viewer = Viewer::new(caller, &state);
    let circuits = CircuitNames::read(&state, reader.tenant);
    // The form has the names with their tags.
    if let Ok(circuit) = reader.circuit(&wanted.circuit) {
        wanted.circuit = circuit.name().to_owned();
    }
    let timing_visibility = TimingVisibility::new(&request, &state, caller);
    let mut filter = wanted.filter(&reader, now)?;
    filter.since = filter.since.map(|since| timing_visibility.overall.time(since));
    let cursor = Some(field("cursor")).filter(|cursor| !cursor.is_empty());
    let before = cursor.map(|cursor| decode(&cursor, &filter)).transpose();
    let before = before.map_err(|error| Problem::field("cursor", error.to_string()))?;
    let tenant = reader.tenant;
    let list = ListTasks { tenant, filter: filter.clone(), before, limit: PAGE_TASKS, consistency };
    let counts = job_counts(&state, &list, &wanted.find).await;
    let found = search(&state, list, &wanted.find).await?;
    if let [task] = found.tasks.as_slice()
        && short_id(task.id).eq_ignore_ascii_case(&wanted.find)
    {
        return Ok(to_task(task.id));
    }
    let filters = filters(&wanted, &circuits, &tenant_choice(&state, caller, reader.tenant));
    let can_change = reader.role >= KeyRole::Prove;
    let has_none = wanted == ListQuery::default() && before.is_none() && found.tasks.is_empty();
    let tasks = if has_none {
        first_task(&circuits, &viewer)
    } else {
        table(now, &found, can_change, &timing_visibility)
    };
    wanted.since = filter.since.map(|since| since.0.to_string()).unwrap_or_default();
    let main = html! {
        (filters)
        @if let Some(counts) = &counts { (job_summary(counts, now, timing_visibility.overall)) }
        section #tasks { (tasks) }
        @if can_change { (chosen()) }
        nav.pages aria-label="Pages of the list" {
            @if let Some(before) = found.next_before {
                a href=(wanted.address(&encode(before, &filter))) { "Older tasks" }
            }
        }
    };
    Ok(page("Tasks", Section::Tasks, &viewer, main))
}

/// The task, if the text is its id. A label or a summary can be a UUID, too.
async fn task_with_id(state: &AppState, caller: Caller, text: &str) -> Option<TaskId> {
    let task = task_id(text).ok()?;
    let consistency = Consistency::Linearizable;
    if caller.is_operator && matches!(state.tasks.owner_of(task, consistency).await, Ok(Some(_))) {
        return Some(task);
    }
    let found = state.tasks.get(GetTask { tenant: caller.tenant, task, consistency }).await;
    (!matches!(found, Err(TaskError::UnknownTask(_)))).then_some(task)
}

/// Lets an operator choose whose tasks the list has.
fn tenant_choice(state: &AppState, caller: Caller, shown: TenantId) -> Html {
    let all = caller.is_operator.then(|| state.raft.with_ledger(Ledger::all_tenants));
    html! {
        @if let Some(all) = all.filter(|all| all.len() > 1) {
            select name="tenant" aria-label="Tenant" { @for tenant in &all {
                option value=(tenant.name) selected[tenant.id == shown] { (tenant.name) }
            } }
        }
    }
}

/// What a tenant without tasks can do.
fn first_task(circuits: &CircuitNames, viewer: &Viewer) -> Html {
    let Some(name) = circuits.own.first().map(CircuitId::name) else { return first_step(viewer) };
    let link = html! { a href={ "/circuits/" (name) } { (name) } };
    html! {
        .start {
            p { "There are no tasks. Submit one for " (link) ":" }
            .command { code { "zkpnet task prove " (name) " input.json" } (copy_button()) }
        }
    }
}

fn to_task(task: TaskId) -> HttpResponse {
    HttpResponse::SeeOther().insert_header((LOCATION, format!("/tasks/{task}"))).finish()
}

/// The title, a form that sends what it asks for as a part of the address, and links for each
/// status.
fn filters(wanted: &ListQuery, circuits: &CircuitNames, tenant_choice: &Html) -> Html {
    let circuit = |name: &str| {
        html! { option value=(name) selected[name == wanted.circuit] { (name) } }
    };
    let own = if wanted.tenant.is_empty() { "Your circuits" } else { "Its circuits" };
    let groups = [(own, &circuits.own), ("Built-in circuits", &circuits.built_in)];
    // A removed circuit may still have tasks.
    let mut known = circuits.own.iter().chain(&circuits.built_in);
    let is_removed = !wanted.circuit.is_empty() && !known.any(|id| id.name() == wanted.circuit);
    let link = |status: &str, word: &str| {
        let target =
            ListQuery { status: status.to_owned(), since: String::new(), ..wanted.clone() };
        let current = (status == wanted.status).then_some("true");
        html! { a href=(target.address("")) aria-current=[current] { (sentence(word)) } }
    };
    html! {
        .title { h1 { "Tasks" @if !wanted.tenant.is_empty() { " of " (wanted.tenant) } } }
        .filter {
            form role="search" action="/tasks" {
                input type="hidden" name="status" value=(wanted.status);
                input type="search" name="find" value=(wanted.find) aria-label="Find"
                    placeholder="Id, label, circuit, worker or error";
                (tenant_choice)
                select name="circuit" aria-label="Circuit" {
                    option value="" { "All circuits" }
                    @if is_removed { (circuit(&wanted.circuit)) }
                    @for (label, ids) in groups.into_iter().filter(|(_, ids)| !ids.is_empty()) {
                        optgroup label=(label) { @for id in ids { (circuit(id.name())) } }
                    }
                }
                select name="within" aria-label="Time" {
                    @for (value, text) in PERIODS {
                        option value=(value) selected[value == wanted.within] { (text) }
                    }
                }
                button { "Find" }
            }
            nav aria-label="Status" {
                (link("", "all"))
                @for status in TaskStatus::ALL { (link(status.as_str(), status_word(status))) }
            }
        }
    }
}

/// What can be done with the selected tasks. The script shows it when there are some.
fn chosen() -> Html {
    html! {
        .chosen #chosen data-keep hidden {
            span {}
            button data-do="retry" { "Submit again" }
            button.danger data-do="cancel" { "Cancel" }
        }
        p.said #said role="status" data-keep {}
    }
}

fn table(
    now: UnixMillis,
    found: &TaskList,
    can_change: bool,
    timing_visibility: &TimingVisibility,
) -> Html {
    if found.tasks.is_empty() {
        let more = found.next_before.map(|_| " There may be one among the older tasks.");
        return html! { p.empty { "No such task." (more.unwrap_or_default()) } };
    }
    // What the buttons for selected tasks can do with this one. The script finds it in the box.
    let action = |task: &Task| match task.status() {
        TaskStatus::Failed => Some("retry"),
        status => status.is_open().then_some("cancel"),
    };
    let can_choose = can_change && found.tasks.iter().any(|task| action(task).is_some());
    let head = html! {
        @if can_choose { th.needs-js { input #all type="checkbox" aria-label="Select all"; } }
        th { "Status" } th { "Task" } th.wide { "Circuit" } th { "Submitted" }
        @for part in Part::ALL { th.number.widest { (part.name()) } }
        th.number.wide { "Total" }
    };
    let row = |task: &Task| {
        let name = name(task);
        let status = task.status();
        let precision = timing_visibility.of(task);
        let timeline = precision.is_exact().then(|| Timeline::from_task(task, now));
        html! {
            @if can_choose {
                td.needs-js { @if let Some(action) = action(task) {
                    input type="checkbox" name="task" value=(task.id) data-can=(action)
                        aria-label={ "Select " (name) };
                } }
            }
            td { span.status.(status.as_str()) { (status_word(status)) } (troubles(task)) }
            td { a.name href={ "/tasks/" (task.id) } { (name) } (marks(task, &name)) }
            td.wide { (task.circuit.name()) }
            td.quiet { (ago(now, precision.time(task.created_at))) }
            @for ms in timeline.as_ref().map_or([0; 3], |timeline| timeline.times().0) {
                td.number.widest.quiet { @if ms > 0 { (exact_duration(ms)) } }
            }
            td.number.wide {
                @if let Some(timeline) = &timeline { (exact_duration(timeline.total_ms)) }
            }
        }
    };
    html! {
        table.tasks {
            thead { tr { (head) } }
            tbody { @for task in &found.tasks { tr { (row(task)) } } }
        }
    }
}

/// What people call a task: its summary, its first label, or the end of its id.
pub(super) fn name(task: &Task) -> String {
    let label = task.labels.iter().next();
    let label = || label.map(|(name, value)| format!("{name} {value}"));
    let summary = task.summary.as_ref().filter(|summary| !summary.trim().is_empty());
    summary.map(ToString::to_string).or_else(label).unwrap_or_else(|| short_id(task.id))
}

/// What tells a task from others with the same name: its other labels, and its short id.
fn marks(task: &Task, name: &str) -> Html {
    let labels = task.labels.iter().map(|(name, value)| format!("{name} {value}"));
    let labels: Vec<String> = labels.filter(|label| label != name).collect();
    let id = short_id(task.id);
    html! {
        @if !labels.is_empty() { span.more.labels { (labels.join(", ")) } }
        @if id != name { span.more { code { (id) } } }
    }
}

/// The attempts of a task that has failed, or whose attempts have.
fn troubles(task: &Task) -> Html {
    let failed: Vec<_> =
        task.attempts.iter().filter(|attempt| attempt_end(attempt).1 == "bad").collect();
    let why = failure(task).map(|(_, code)| failure_text(code));
    html! {
        @if !failed.is_empty() {
            details.more {
                summary {
                    @if let Some(why) = why { span.bad { (why) } ", " }
                    (count(failed.len() as u64, "failed attempt"))
                }
                ol { @for attempt in failed { li { (attempt.worker) ": " (attempt_end(attempt).0) } } }
            }
        } @else if let Some(why) = why {
            span.more.bad { (why) }
        }
    }
}
