//! The circuits: what can be proved, and with which key.

use super::markup::{Html, html};
use super::words::{number, sentence};
use super::{Section, Viewer, circuit_forms, download, page, value};
use crate::http::access::Caller;
use crate::http::api::circuits::{self, CircuitDocument, known};
use crate::http::api::formats::contract;
use crate::http::problem::{Problem, ProblemCode};
use crate::http::state::AppState;
use crate::ledger::KeyRole;
use crate::proof::KeyOrigin;
use crate::proof::circuits::built_in::BuiltIn;
use actix_web::{HttpResponse, web};
use zkpnet_export::snarkjs;

/// A table of circuits.
pub(super) fn table(circuits: &[CircuitDocument]) -> Html {
    let row = |circuit: &CircuitDocument| {
        html!(
            "<tr><td><a class='name' href='/circuits/{}'>{}</a><span class='more'>{}</span></td>\
             <td>{}</td><td class='number wide'>{}</td><td>{}</td></tr>",
            circuit.circuit,
            circuit.circuit,
            circuit.description,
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

/// Where the circuit's key comes from.
fn key(circuit: &CircuitDocument) -> Html {
    match circuit.key_origin.as_deref() {
        Some(origin) if origin == KeyOrigin::Dev.as_str() => {
            html!("<span class='tag wait'>dev</span> made by one machine")
        }
        Some(origin) if origin == KeyOrigin::Ceremony.as_str() => html!("from a checked ceremony"),
        Some(origin) => html!("{}", origin),
        None => match circuit.key_progress {
            Some(percent) => html!("<span class='quiet'>{} % made</span>", u64::from(percent)),
            None => html!("<span class='quiet'>made with the first task</span>"),
        },
    }
}

pub(in crate::http) async fn list(
    caller: Caller,
    state: web::Data<AppState>,
) -> Result<HttpResponse, Problem> {
    let viewer = Viewer::new(caller, &state);
    let can_add = viewer.may(KeyRole::Admin) && state.circuits.is_some();
    let link = can_add.then(|| html!("<a class='button needs-js' href='#add'>Add a circuit</a>"));
    let form = can_add.then(circuit_forms::add);
    let main = html!(
        "<div class='title' id='title'><div><h1>Circuits</h1><p>What this service can prove</p>\
         </div><div class='do'>{}</div></div><section id='circuits'>{}</section>{}",
        link,
        table(&known(&state, &caller).await?),
        form
    );
    Ok(page("Circuits", Section::Circuits, &viewer, main))
}

pub(in crate::http) async fn one(
    path: web::Path<String>,
    caller: Caller,
    state: web::Data<AppState>,
) -> Result<HttpResponse, Problem> {
    let viewer = Viewer::new(caller, &state);
    let circuit = circuits::one(&state, &caller, &path).await?;
    let stored = state.circuits.as_ref().zip(caller.circuit(&circuit.circuit).ok());
    let stored = stored.and_then(|(circuits, id)| circuits.find(&id));
    let has_generator = stored.is_some_and(|view| view.circuit.generator.is_some());
    let form = viewer.may(KeyRole::Prove).then(|| circuit_forms::try_it(&circuit, has_generator));
    let is_added = BuiltIn::find(circuit.circuit.trim_end_matches(":latest")).is_none();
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
         <div class='do'>{}{}</div></div><p class='said' id='said' role='status' data-keep></p>\
         <div class='pair'>{}{}</div>",
        circuit.circuit,
        circuit.description,
        circuit.curve,
        constraints,
        files,
        remove,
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
pub(in crate::http) async fn file(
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
    let key = crate::http::api::circuits::read_key(&registered)?;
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
