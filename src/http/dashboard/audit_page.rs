//! The audit record, with filters that are kept in the address.

use super::words::sentence;
use super::{Section, Viewer, page, parameter};
use crate::access::Caller;
use crate::api::audit::{PARAMETERS, read_page};
use crate::problem::Problem;
use crate::request::Query;
use crate::state::AppState;
use actix_web::{HttpRequest, HttpResponse, web};
use maud::{Html, html};
use std::collections::BTreeMap;
use zkpnet_api::{AuditEntryDocument, FieldChangeDocument};
use zkpnet_ledger::ObjectKind;

/// The parameters that have a value. A form also sends its empty fields.
struct Filters(BTreeMap<&'static str, String>);

impl Filters {
    fn of(request: &HttpRequest) -> Self {
        let given = |name| Some((name, parameter(request, name)?.trim().to_owned()));
        let given = PARAMETERS.into_iter().filter_map(given);
        Self(given.filter(|(_, value)| !value.is_empty()).collect())
    }

    fn get(&self, name: &str) -> &str {
        self.0.get(name).map_or("", String::as_str)
    }

    fn query(&self) -> String {
        form_urlencoded::Serializer::new(String::new()).extend_pairs(&self.0).finish()
    }

    /// The address of the page with another value of one parameter.
    fn address(&self, name: &'static str, value: &str) -> String {
        let mut all = self.0.clone();
        all.remove("cursor");
        all.insert(name, value.to_owned());
        all.retain(|_, value| !value.is_empty());
        format!("/audit?{}", Self(all).query())
    }
}

pub(crate) async fn list(
    request: HttpRequest,
    caller: Caller,
    state: web::Data<AppState>,
) -> Result<HttpResponse, Problem> {
    let filters = Filters::of(&request);
    let found = read_page(&state, caller, Query::parse(&filters.query(), &PARAMETERS)?).await?;
    let viewer = Viewer::new(caller, &state);
    let has_tenants = caller.is_operator;
    let main = html! {
        .title { div { h1 { "Audit" } p { "Who changed what, newest first." } } }
        (form(&filters, has_tenants))
        section #audit {
            @if found.entries.is_empty() { p.empty { "No such change is recorded." } } @else {
                table {
                    thead { tr {
                        th { "Time (UTC)" } @if has_tenants { th.wide { "Tenant" } }
                        th { "Who" } th { "What" } th { "Values" }
                    } }
                    tbody { @for entry in &found.entries { (row(entry, &filters, has_tenants)) } }
                }
            }
        }
        nav.pages aria-label="Pages of the list" {
            @if let Some(cursor) = &found.next_cursor {
                a href=(filters.address("cursor", cursor)) { "Older changes" }
            }
        }
    };
    Ok(page("Audit", Section::Audit, &viewer, main))
}

fn form(filters: &Filters, has_tenants: bool) -> Html {
    let link = |kind: &str, text: &str| {
        let current = (kind == filters.get("kind")).then_some("true");
        html! { a href=(filters.address("kind", kind)) aria-current=[current] { (text) } }
    };
    html! {
        .filter {
            form role="search" action="/audit" {
                input type="hidden" name="kind" value=(filters.get("kind"));
                input type="search" name="object" value=(filters.get("object"))
                    aria-label="Object" placeholder="Name or id of what was changed";
                @if has_tenants {
                    input name="tenant" value=(filters.get("tenant")) aria-label="Tenant"
                        placeholder="All tenants";
                }
                button { "Find" }
            }
            nav aria-label="Kind" {
                (link("", "All"))
                @for kind in ObjectKind::ALL.map(ObjectKind::as_str) {
                    (link(kind, &format!("{}s", sentence(kind))))
                }
            }
        }
    }
}

fn row(entry: &AuditEntryDocument, filters: &Filters, has_tenants: bool) -> Html {
    let time = entry.changed_at.split('.').next().unwrap_or_default().replace('T', " ");
    html! {
        tr {
            td.quiet { time datetime=(entry.changed_at) { (time) } }
            @if has_tenants {
                td.wide { a href=(filters.address("tenant", &entry.tenant)) { (entry.tenant) } }
            }
            td title=[entry.request_id.as_ref().map(|id| format!("Request {id}"))] {
                (entry.by_name.as_ref().unwrap_or(&entry.by))
                @if entry.by_name.is_some() { span.more { (entry.by) } }
            }
            td {
                (sentence(&entry.action)) " " (entry.kind) " "
                a.name href=(filters.address("object", &entry.object)) {
                    (entry.name.as_ref().unwrap_or(&entry.object))
                }
                @if entry.name.is_some() { span.more { (entry.object) } }
            }
            td { ul { @for changed in &entry.changes { li { (change(changed, &entry.action)) } } } }
        }
    }
}

/// An object that was added or removed has its values on one side only.
fn change(FieldChangeDocument { field, from, to }: &FieldChangeDocument, action: &str) -> Html {
    let value = |value: Option<&str>| html! { code title=[value] { (value.unwrap_or("none")) } };
    html! {
        span.quiet { (field) } " "
        @if action == "changed" {
            (value(from.as_deref())) " → " (value(to.as_deref()))
        } @else {
            (value(to.as_deref().or(from.as_deref())))
        }
    }
}
