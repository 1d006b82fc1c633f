//! `GET /openapi.json`: the description of the API, generated from the handlers. `GET /`: the start
//! page for people who open the node in a browser.
//!
//! `tests/default/api/openapi.json` holds a copy. A change of the API must update that file in
//! the same commit.

use crate::access::{Permission, rule};
use crate::api::{
    backup, batch, circuits, cluster, events, files, health, iden3, input, jobs, key_check, keys,
    merkle, preparation, proofs, prove, replace_key, results, sindri, tasks, tenants, uploads,
    usage, user_circuits, verify, versions, webhooks, workers,
};
use crate::auth::browser::wants_page;
use crate::dashboard;
use crate::problem::{PROBLEM_JSON, Problem, ProblemBody, ProblemCode, TaskProblem};
use crate::state::AppState;
use actix_web::{HttpRequest, HttpResponse, web};
use serde_json::json;
use std::sync::LazyLock;
use utoipa::openapi::security::{HttpAuthScheme, HttpBuilder, SecurityRequirement, SecurityScheme};
use utoipa::openapi::{Content, Ref, RefOr, ResponseBuilder};
use utoipa::{Modify, OpenApi};

#[derive(OpenApi)]
#[openapi(
    info(
        title = "zkpnet",
        description = "Makes zero-knowledge proofs (Groth16 on BLS12-381). Every error is an RFC \
                       9457 problem document with a stable `code`."
    ),
    paths(
        tasks::submit_merkle,
        tasks::read::get,
        tasks::read::list,
        tasks::cancel,
        tasks::delete,
        tasks::retry,
        batch::submit,
        results::by_id,
        results::by_label,
        jobs::count,
        jobs::cancel,
        jobs::delete,
        tasks::explain::get,
        events::follow_tasks,
        events::follow_task,
        merkle::root,
        verify::verify,
        circuits::list,
        circuits::get,
        circuits::verifying_key,
        uploads::received,
        uploads::upload,
        user_circuits::add,
        user_circuits::file,
        user_circuits::remove,
        preparation::request,
        preparation::cancel,
        prove::prove,
        input::prove,
        proofs::export_proof,
        sindri::team::get_team,
        sindri::circuits::list_circuits,
        sindri::circuits::create_circuit,
        sindri::circuits::get_circuit,
        sindri::circuits::get_circuit_status,
        sindri::circuits::get_contract,
        sindri::proofs::list_proofs,
        sindri::prove::prove,
        sindri::circuits::delete_circuit,
        sindri::proofs::get_proof,
        sindri::proofs::get_proof_status,
        sindri::proofs::delete_proof,
        iden3::status,
        iden3::generate,
        iden3::verify,
        tenants::usage,
        usage::totals,
        crate::api::audit::list,
        keys::list,
        keys::create,
        keys::revoke,
        keys::rotate,
        tenants::list,
        tenants::create,
        tenants::change,
        tenants::delete,
        webhooks::list,
        webhooks::add,
        webhooks::remove,
        webhooks::rotate,
        webhooks::test,
        webhooks::deliveries,
        webhooks::redeliver,
        cluster::get,
        cluster::change,
        replace_key::replace,
        replace_key::replace_zkey,
        key_check::check,
        versions::history,
        versions::roll_back,
        backup::take,
        files::replica_report,
        files::accept_loss,
        workers::list,
        health::health,
        health::livez,
        health::readyz,
        health::metrics,
        root,
        openapi,
    ),
    components(schemas(
        ProblemBody, ProblemCode, TaskProblem, crate::api::webhook_bodies::WebhookMessage
    )),
    modifiers(&Security, &ErrorFormat),
    tags(
        (name = "tasks", description = "Submit tasks, look at them, withdraw them"),
        (name = "merkle", description = "Compute the roots of Merkle trees"),
        (name = "proofs", description = "Check proofs"),
        (name = "circuits", description = "What can be proved, and the keys to check it with"),
        (name = "hosted", description = "The paths of Sindri, for clients that move from there"),
        (name = "iden3", description = "The paths of iden3's prover-server"),
        (name = "keys", description = "API keys, and the tenants they belong to"),
        (name = "webhooks", description = "Messages to your server when tasks end"),
        (name = "cluster", description = "The members, and changes of them"),
        (name = "node", description = "How the node does")
    )
)]
struct ApiDescription;

/// Adds the common format of errors to every response with an error status. Handlers describe only
/// what the error means.
struct ErrorFormat;

impl Modify for ErrorFormat {
    fn modify(&self, api: &mut utoipa::openapi::OpenApi) {
        let problem = Content::new(Some(Ref::from_schema_name("ProblemBody")));
        let operations = api.paths.paths.values_mut().flat_map(|path| {
            [&mut path.get, &mut path.post, &mut path.put, &mut path.patch, &mut path.delete]
        });
        for (status, response) in
            operations.flatten().flat_map(|operation| &mut operation.responses.responses)
        {
            if let RefOr::T(response) = response
                && status.as_str() >= "400"
            {
                response.content.insert(PROBLEM_JSON.to_owned(), RefOr::T(problem.clone()));
            }
        }
    }
}

/// Adds what each operation needs, from the table that also decides about requests. Also adds the
/// errors that every such operation can have.
struct Security;

impl Modify for Security {
    fn modify(&self, api: &mut utoipa::openapi::OpenApi) {
        let meaning =
            "An API key (`zkp_…`), a token of the identity provider, or the cluster's token";
        let scheme = HttpBuilder::new().scheme(HttpAuthScheme::Bearer).description(Some(meaning));
        let components = api.components.get_or_insert_default();
        components.add_security_scheme("bearer", SecurityScheme::Http(scheme.build()));
        for (path, item) in &mut api.paths.paths {
            let operations = [
                ("GET", &mut item.get),
                ("POST", &mut item.post),
                ("PUT", &mut item.put),
                ("DELETE", &mut item.delete),
            ];
            for (method, operation) in operations {
                let Some(operation) = operation else { continue };
                let permission = rule(method, path).unwrap_or(Permission::Operator);
                let needed = match permission {
                    Permission::None => continue,
                    Permission::Role(role) => role.as_str(),
                    Permission::Inside | Permission::Operator => "operator",
                };
                operation.security =
                    Some(vec![SecurityRequirement::new::<_, _, String>("bearer", [])]);
                let needed = serde_json::Value::from(needed);
                let extensions = operation.extensions.get_or_insert_default();
                extensions.insert("x-permission".to_owned(), needed);
                let has_body = operation.request_body.is_some();
                let errors = [
                    ("400", "A parameter or a header is wrong", !has_body),
                    ("400", "A field is wrong", has_body),
                    ("401", "The API key is missing, wrong, expired or revoked", true),
                    ("403", "The API key does not permit it", true),
                    ("404", "There is nothing at this path", path.contains('{')),
                    ("413", "The body is too large", has_body),
                    ("415", "The body has the wrong type", has_body),
                    ("503", "There is no leader, or too much at once", method == "GET"),
                    ("503", "Ask the leader, or try again", method != "GET"),
                ];
                for (status, meaning, _) in errors.into_iter().filter(|error| error.2) {
                    let response = ResponseBuilder::new().description(meaning).build();
                    let responses = &mut operation.responses.responses;
                    responses.entry(status.to_owned()).or_insert(RefOr::T(response));
                }
            }
        }
    }
}

static DOCUMENT: LazyLock<String> = LazyLock::new(|| {
    // The document has only strings and numbers, so it always serialises.
    ApiDescription::openapi().to_json().unwrap_or_default()
});

/// Returns the OpenAPI 3.1 description as JSON.
#[must_use]
pub fn openapi_json() -> &'static str {
    &DOCUMENT
}

/// Get this description
#[utoipa::path(
    get, path = "/openapi.json", tag = "node", operation_id = "getOpenApi",
    responses(
        (status = 200, description = "OpenAPI 3.1",
            body = Object, content_type = "application/json")
    )
)]
pub(super) async fn openapi() -> HttpResponse {
    HttpResponse::Ok().content_type("application/json").body(openapi_json())
}

/// The dashboard for people, and the main paths for programs.
pub(super) async fn first_page(
    request: HttpRequest,
    state: web::Data<AppState>,
) -> Result<HttpResponse, Problem> {
    match wants_page(request.headers()) {
        true => dashboard::start(&request, &state).await,
        false => Ok(root().await),
    }
}

/// List the main paths
///
/// A browser gets the dashboard instead: it asks for `text/html`.
#[utoipa::path(
    get, path = "/", tag = "node", operation_id = "getRoot",
    responses(
        (status = 200, description = "Where to go from here",
            body = Object, content_type = "application/json")
    )
)]
pub async fn root() -> HttpResponse {
    HttpResponse::Ok().json(json!({
        "name": "zkpnet",
        "version": env!("CARGO_PKG_VERSION"),
        "what": "makes zero-knowledge proofs; POST /api/v1/tasks/merkle submits a task",
        "openapi": "/openapi.json",
        "health": "/health",
        "metrics": "/metrics",
        "tasks": "/api/v1/tasks",
        "circuits": "/api/v1/circuits",
    }))
}
