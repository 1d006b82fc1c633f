//! The circuits: what can be proved, and with which key.

use super::circuit_names::{CircuitNames, first_step, is_own};
use super::history::History;
use super::words::{count, number, sentence};
use super::{
    Section, Viewer, chosen_range, circuit_forms, circuit_versions, download, page, parameter,
    times, value,
};
use crate::access::Caller;
use crate::api::circuits;
use crate::api::circuits::{catalog_document, user_circuit_document};
use crate::api::formats::{DevKey, contract};
use crate::problem::{Problem, ProblemCode};
use crate::state::AppState;
use crate::timing::TimingVisibility;
use actix_web::{HttpRequest, HttpResponse, web};
use maud::{Html, html};
use zkpnet_api::CircuitDocument;
use zkpnet_builtin::built_in::BuiltIn;
use zkpnet_export::snarkjs;
use zkpnet_ledger::{CircuitId, KeyRole};
use zkpnet_proof::KeyOrigin;

/// The tenant's circuits on a page of the list.
const PAGE_CIRCUITS: usize = 50;

/// A table of circuits.
fn table(circuits: &[CircuitDocument]) -> Html {
    html! {
        table {
            thead { tr {
                th { "Circuit" } th { "Curve" } th.number.wide { "Constraints" } th { "Key origin" }
            } }
            tbody { @for circuit in circuits { tr {
                td {
                    a.name href={ "/circuits/" (circuit.circuit) } { (circuit.circuit) }
                    @if let Some(text) = description(circuit) { span.more { (text) } }
                }
                td { (circuit.curve) }
                td.number.wide { @if let Some(n) = circuit.constraints { (number(n.into())) } }
                td { (key(circuit)) }
            } } }
        }
    }
}

/// What a built-in circuit proves. The service does not know that of users' circuits.
fn description(circuit: &CircuitDocument) -> Option<&str> {
    (circuit.circuit_type != "circom").then_some(circuit.description.as_str())
}

/// Where the circuit's key comes from.
fn key(circuit: &CircuitDocument) -> Html {
    match (circuit.key_origin.as_deref(), circuit.key_progress) {
        (Some(origin), _) if origin == KeyOrigin::Dev.as_str() => {
            html! { span.tag.wait { "dev" } " made by one machine" }
        }
        (Some(origin), _) => html! { (origin) },
        (None, Some(percent)) => html! { span.quiet { (percent) " % made" } },
        (None, None) => html! { span.quiet { "no key yet" } },
    }
}

pub(crate) async fn list(
    request: HttpRequest,
    caller: Caller,
    state: web::Data<AppState>,
) -> Result<HttpResponse, Problem> {
    let viewer = Viewer::new(caller, &state);
    let names = state.read_current(async || Ok(CircuitNames::read(&state, caller.tenant))).await?;
    let after = parameter(&request, "after").unwrap_or_default();
    let rest = names.own.iter().filter(|id| id.name() > after.as_str());
    let shown: Vec<&CircuitId> = rest.take(PAGE_CIRCUITS).collect();
    let find = |id: &CircuitId| Some(user_circuit_document(state.circuits.find(id)?));
    let own: Vec<_> = shown.iter().filter_map(|id| find(id)).collect();
    let next = shown.last().filter(|last| Some(**last) != names.own.last());
    let merkle = state.tasks.circuits().await?.into_iter().map(catalog_document);
    let built_in: Vec<_> = merkle.chain(names.built_in.iter().filter_map(find)).collect();
    let can_add = viewer.may(KeyRole::Admin);
    let main = html! {
        .title #title {
            div { h1 { "Circuits" } p { "What this service can prove" } }
            .do { @if can_add { a.button.needs-js href="#add" { "Add a circuit" } } }
        }
        section.listed #circuits {
            .head { h2 { "Your circuits" } span { (count(names.own.len() as u64, "circuit")) } }
            @if names.own.is_empty() { (first_step(&viewer)) } @else { (table(&own)) }
            @if !after.is_empty() || next.is_some() {
                nav.pages aria-label="Pages of the list" {
                    @if !after.is_empty() { a href="/circuits" { "First page" } }
                    @if let Some(last) = next {
                        a href={ "/circuits?after=" (last.name()) } { "Next page" }
                    }
                }
            }
        }
        @if can_add { (circuit_forms::add()) }
        section.listed #built-in { .head { h2 { "Built-in circuits" } } (table(&built_in)) }
    };
    Ok(page("Circuits", Section::Circuits, &viewer, main))
}

pub(crate) async fn one(
    request: HttpRequest,
    path: web::Path<String>,
    caller: Caller,
    state: web::Data<AppState>,
) -> Result<HttpResponse, Problem> {
    let viewer = Viewer::new(caller, &state);
    let range = chosen_range(&request)?;
    let circuit = circuits::one(&state, &caller, &path).await?;
    let timing_visibility = TimingVisibility::new(&request, &state, caller);
    let (mut history, _guard) =
        History::read(&state, &timing_visibility, Some(caller.tenant), range).await?;
    let id = caller.circuit(&circuit.circuit).ok();
    history.activity.ended.retain(|ending| Some(&ending.circuit) == id.as_ref());
    let versions = id.as_ref().filter(|id| is_own(id)).map(|id| state.circuits.history(id));
    let stored = id.and_then(|id| state.circuits.find(&id));
    let has_generator = stored.is_some_and(|view| view.circuit.generator.is_some());
    let name = &circuit.circuit;
    let size = circuit.constraints.map(|count| format!(", {} constraints", number(count.into())));
    let main = html! {
        .title #title {
            div {
                h1 { (name) }
                p { (description(&circuit).unwrap_or_default()) }
                p { (circuit.curve) (size.unwrap_or_default()) }
            }
            .do {
                a.button href={ "/tasks?circuit=" (name) } { "Tasks" }
                @if circuit.has_key {
                    a.button href={ "/circuits/" (name) "/verification_key.json" } {
                        "verification_key.json"
                    }
                    @if circuit.key_origin.as_deref() != Some(KeyOrigin::Dev.as_str()) {
                        a.button href={ "/circuits/" (name) "/Verifier.sol" } { "Verifier.sol" }
                    }
                }
                @if BuiltIn::find_tagged(name).is_none() && viewer.may(KeyRole::Admin) {
                    button.danger.needs-js data-do="remove" data-circuit=(name) { "Remove" }
                }
            }
        }
        p.said #said role="status" data-keep {}
        (times::circuit_charts(&history))
        .pair {
            @if viewer.may(KeyRole::Prove) { (circuit_forms::try_it(&circuit, has_generator)) }
            (facts(&circuit))
        }
        @if let Some(versions) = versions.filter(|versions| !versions.is_empty()) {
            (circuit_versions::section(name, &versions, state.raft.now(), &viewer))
        }
    };
    Ok(page(name, Section::Circuits, &viewer, main))
}

/// The circuit's key, version and signals.
fn facts(circuit: &CircuitDocument) -> Html {
    html! {
        section #key {
            .head { h2 { "Details" } }
            dl.facts {
                dt { "Key origin" }
                dd { (key(circuit)) @for warning in &circuit.warnings { p.more { (sentence(warning)) "." } } }
                @if let Some(digest) = &circuit.verifying_key {
                    dt { "Verifying key" } dd { (value(digest)) }
                }
                @if let Some(version) = &circuit.version { dt { "Version" } dd { (value(version)) } }
                dt { "Public signals" } dd { (circuit.public_inputs.join(", ")) }
                dt { "Inputs" }
                dd {
                    @if circuit.keep_inputs == Some(false) { "Not kept" }
                    @else { "Kept encrypted until the task has its proof" }
                }
            }
        }
    }
}

/// The verifying key, for snarkjs or as a contract.
pub(crate) async fn file(
    request: HttpRequest,
    path: web::Path<(String, String)>,
    caller: Caller,
    state: web::Data<AppState>,
) -> Result<HttpResponse, Problem> {
    let (name, file) = path.into_inner();
    let circuit = circuits::one(&state, &caller, &name).await?;
    let no_key = || Problem::new(ProblemCode::NoKeyYet, "the circuit has no key yet");
    let digest = circuit.verifying_key.ok_or_else(no_key)?;
    // Another circuit may have the same key, and the contract is named after this one.
    let own = state.tasks.circuit_with_key(caller.tenant, &circuit.circuit).ok();
    let own = own.filter(|own| own.verifying_key.to_string() == digest);
    let registered =
        own.map_or_else(|| state.tasks.circuit_with_key(caller.tenant, &digest), Ok)?;
    let key = crate::api::circuits::read_key(&registered)?;
    match file.as_str() {
        "verification_key.json" => {
            let content = snarkjs::verification_key_json(key.points());
            Ok(download(&file, "application/json", content))
        }
        "Verifier.sol" => {
            let content = contract(key.points(), &registered, DevKey::from_request(&request)?)?;
            Ok(download(&file, "text/plain; charset=utf-8", content))
        }
        _ => Err(Problem::new(ProblemCode::UnknownPath, "the circuit has no such file")),
    }
}
