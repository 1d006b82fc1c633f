//! The circuits: what can be proved, and with which key.

use super::circuit_names::{CircuitNames, first_step};
use super::history::History;
use super::markup::{Html, html};
use super::words::{count, number, sentence};
use super::{
    Section, Viewer, chosen_range, circuit_forms, download, page, parameter, times, value,
};
use crate::access::Caller;
use crate::api::circuits::{self, CircuitDocument};
use crate::api::formats::contract;
use crate::problem::{Problem, ProblemCode};
use crate::state::AppState;
use actix_web::{HttpRequest, HttpResponse, web};
use zkpnet_builtin::built_in::BuiltIn;
use zkpnet_export::snarkjs;
use zkpnet_ledger::{CircuitId, KeyRole};
use zkpnet_proof::KeyOrigin;

/// The tenant's circuits on a page of the list.
const PAGE_CIRCUITS: usize = 50;

/// A table of circuits.
fn table(circuits: &[CircuitDocument]) -> Html {
    let row = |circuit: &CircuitDocument| {
        html!(
            "<tr><td><a class='name' href='/circuits/{}'>{}</a>{}</td>\
             <td>{}</td><td class='number wide'>{}</td><td>{}</td></tr>",
            circuit.circuit,
            circuit.circuit,
            description(circuit).map(|text| html!("<span class='more'>{}</span>", text)),
            circuit.curve,
            circuit.constraints.map(|constraints| number(constraints.into())),
            key(circuit)
        )
    };
    let rows: Vec<Html> = circuits.iter().map(row).collect();
    html!(
        "<table><thead><tr><th>Circuit</th><th>Curve</th><th class='number wide'>Constraints</th>\
         <th>Key</th></tr></thead><tbody>{}</tbody></table>",
        rows
    )
}

/// What a built-in circuit proves. The service does not know that of users' circuits.
fn description(circuit: &CircuitDocument) -> Option<&str> {
    (circuit.circuit_type != "circom").then_some(circuit.description.as_str())
}

/// Where the circuit's key comes from.
fn key(circuit: &CircuitDocument) -> Html {
    match circuit.key_origin.as_deref() {
        Some(origin) if origin == KeyOrigin::Dev.as_str() => {
            html!("<span class='tag wait'>dev</span> made by one machine")
        }
        Some(origin) if origin == KeyOrigin::Ceremony.as_str() => html!("from a ceremony"),
        Some(origin) => html!("{}", origin),
        None => match circuit.key_progress {
            Some(percent) => html!("<span class='quiet'>{} % made</span>", u64::from(percent)),
            None => html!("<span class='quiet'>made with the first task</span>"),
        },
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
    let find = |id: &CircuitId| Some(CircuitDocument::from(state.circuits.as_ref()?.find(id)?));
    let own = match names.own.is_empty() {
        true => first_step(&viewer),
        false => table(&shown.iter().filter_map(|id| find(id)).collect::<Vec<_>>()),
    };
    let first = (!after.is_empty()).then(|| html!("<a href='/circuits'>First page</a>"));
    let next = shown.last().filter(|last| Some(**last) != names.own.last());
    let next = next.map(|last| html!("<a href='/circuits?after={}'>Next page</a>", last.name()));
    let pages = (first.is_some() || next.is_some()).then(|| {
        html!("<nav class='pages' aria-label='Pages of the list'>{}{}</nav>", first, next)
    });
    let merkle = state.tasks.circuits().await?.into_iter().map(CircuitDocument::from);
    let built_in: Vec<_> = merkle.chain(names.built_in.iter().filter_map(find)).collect();
    let can_add = viewer.may(KeyRole::Admin) && state.circuits.is_some();
    let link = can_add.then(|| html!("<a class='button needs-js' href='#add'>Add a circuit</a>"));
    let main = html!(
        "<div class='title' id='title'><div><h1>Circuits</h1><p>What this service can prove</p>\
         </div><div class='do'>{}</div></div><section id='circuits' class='listed'>\
         <div class='head'><h2>Your circuits</h2><span>{}</span></div>{}{}</section>{}\
         <section id='built-in' class='listed'><div class='head'><h2>Built-in circuits</h2></div>{}\
         </section>",
        link,
        count(names.own.len() as u64, "circuit"),
        own,
        pages,
        can_add.then(circuit_forms::add),
        table(&built_in)
    );
    Ok(page("Circuits", Section::Circuits, &viewer, main))
}

pub(crate) async fn one(
    request: HttpRequest,
    path: web::Path<String>,
    caller: Caller,
    state: web::Data<AppState>,
) -> Result<HttpResponse, Problem> {
    let (viewer, range) = (Viewer::new(caller, &state), chosen_range(&request)?);
    let circuit = circuits::one(&state, &caller, &path).await?;
    let (mut history, _turn) = History::read(&state, caller.tenant, range).await?;
    let id = caller.circuit(&circuit.circuit).ok();
    history.activity.ended.retain(|ending| Some(&ending.circuit) == id.as_ref());
    let stored = state.circuits.as_ref().zip(id);
    let stored = stored.and_then(|(circuits, id)| circuits.find(&id));
    let has_generator = stored.is_some_and(|view| view.circuit.generator.is_some());
    let form = viewer.may(KeyRole::Prove).then(|| circuit_forms::try_it(&circuit, has_generator));
    let is_added = BuiltIn::find_tagged(&circuit.circuit).is_none();
    let remove = (is_added && viewer.may(KeyRole::Admin)).then(|| {
        html!(
            "<button class='danger needs-js' data-do='remove' data-circuit='{}'>Remove</button>",
            circuit.circuit
        )
    });
    let constraints = circuit.constraints.map(|count| {
        let count = number(count.into());
        html!(", {} constraints", count)
    });
    let files = circuit.has_key.then(|| {
        html!(
            "<a class='button' href='/circuits/{}/verification_key.json'>\
             verification_key.json</a><a class='button' href='/circuits/{}/Verifier.sol'>\
             Verifier.sol</a>",
            circuit.circuit,
            circuit.circuit
        )
    });
    let main = html!(
        "<div class='title' id='title'><div><h1>{}</h1><p>{}</p><p>{}{}</p></div>\
         <div class='do'><a class='button' href='/tasks?circuit={}'>Tasks</a>{}{}</div></div>\
         <p class='said' id='said' role='status' data-keep></p>{}<div class='pair'>{}{}</div>",
        circuit.circuit,
        description(&circuit),
        circuit.curve,
        constraints,
        circuit.circuit,
        files,
        remove,
        times::of_circuit(&history),
        form,
        facts(&circuit)
    );
    Ok(page(&circuit.circuit, Section::Circuits, &viewer, main))
}

/// The circuit's key and public signals.
fn facts(circuit: &CircuitDocument) -> Html {
    let warning = |text: &String| html!("<p class='more'>{}.</p>", sentence(text));
    let warnings: Vec<Html> = circuit.warnings.iter().map(warning).collect();
    let digest = circuit
        .verifying_key
        .as_ref()
        .map(|digest| html!("<dt>Verifying key</dt><dd>{}</dd>", value(digest)));
    html!(
        "<section id='key'><div class='head'><h2>Key</h2></div><dl class='facts'><dt>Origin</dt>\
         <dd>{}{}</dd>{}<dt>Public signals</dt><dd>{}</dd></dl></section>",
        key(circuit),
        warnings,
        digest,
        circuit.public_inputs.join(", ")
    )
}

/// The verifying key, for snarkjs or as a contract.
pub(crate) async fn file(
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
            let content = contract(key.points(), &registered);
            Ok(download(&file, "text/plain; charset=utf-8", content))
        }
        _ => Err(Problem::new(ProblemCode::UnknownPath, "the circuit has no such file")),
    }
}
