//! Maps paths to handlers.
//!
//! Every path with GET also accepts HEAD. Other methods get a 405 with `Allow`, and unknown paths a
//! 404.

use super::openapi::{first_page, openapi};
use crate::access::INPUT_PATH;
use crate::api::{
    audit, backup, batch, circuits, cluster, events, files, health, iden3, input, jobs, key_check,
    keys, merkle, preparation, proofs, prove, replace_key, results, sindri, tasks, tenants,
    uploads, usage, user_circuits, verify, versions, webhooks, workers,
};
use crate::dashboard;
use crate::problem::{Problem, ProblemCode};
use actix_web::{Handler, HttpResponse, Resource, Responder, Route, web};

pub(super) fn configure(config: &mut web::ServiceConfig) {
    // The paths are tried in order, so the busiest come first.
    config.service(post(prove::PROVE_PATH, prove::prove));
    config.service(post(INPUT_PATH, input::prove));
    configure_tasks(config);
    configure_webhooks(config);
    configure_sindri(config);
    configure_iden3(config);
    configure_dashboard(config);
    configure_circuits(config);
    config
        .service(get("/", first_page))
        .service(post("/api/v1/merkle/root", merkle::root))
        .service(post("/api/v1/proofs/verify", verify::verify))
        .service(get("/api/v1/usage", tenants::usage))
        .service(get("/api/v1/usage/totals", usage::totals))
        .service(
            get("/api/v1/keys", keys::list)
                .route(web::post().to(keys::create))
                .default_service(allow("GET, HEAD, POST")),
        )
        .service(
            web::resource("/api/v1/keys/{id}")
                .route(web::delete().to(keys::revoke))
                .default_service(allow("DELETE")),
        )
        .service(post("/api/v1/keys/{id}/rotate", keys::rotate))
        .service(
            get("/api/v1/tenants", tenants::list)
                .route(web::post().to(tenants::create))
                .default_service(allow("GET, HEAD, POST")),
        )
        .service(
            web::resource("/api/v1/tenants/{name}")
                .route(web::put().to(tenants::change))
                .route(web::delete().to(tenants::delete))
                .default_service(allow("PUT, DELETE")),
        )
        .service(get("/api/v1/cluster", cluster::get))
        .service(get("/api/v1/cluster/backup", backup::take))
        .service(get("/api/v1/cluster/files", files::replica_report))
        .service(post("/api/v1/cluster/files/accept-loss", files::accept_loss))
        .service(post("/api/v1/cluster/replace-key", replace_key::replace))
        .service(post("/api/v1/cluster/{action}", cluster::change))
        .service(get("/api/v1/audit", audit::list))
        .service(get("/api/v1/workers", workers::list))
        .service(get("/health", health::health))
        .service(get("/livez", health::livez))
        .service(get("/readyz", health::readyz))
        .service(get("/ready", health::readyz))
        .service(get("/metrics", health::metrics))
        .service(get("/openapi.json", openapi))
        .default_service(web::to(unknown_path));
}

fn configure_circuits(config: &mut web::ServiceConfig) {
    config
        .service(
            get("/api/v1/circuits", circuits::list)
                .route(web::post().to(user_circuits::add))
                .default_service(allow("GET, HEAD, POST")),
        )
        .service(
            get("/api/v1/uploads/{digest}", uploads::received)
                .route(web::put().to(uploads::upload))
                .default_service(allow("GET, HEAD, PUT")),
        )
        .service(
            get("/api/v1/circuits/{id}", circuits::get)
                .route(web::delete().to(user_circuits::remove))
                .default_service(allow("GET, HEAD, DELETE")),
        )
        .service(get("/api/v1/circuits/{id}/verifying-key", circuits::verifying_key))
        .service(get("/api/v1/circuits/{id}/files/{kind}", user_circuits::file))
        .service(post("/api/v1/circuits/{id}/replace-key", replace_key::replace_zkey))
        .service(post("/api/v1/circuits/{id}/check", key_check::check))
        .service(get("/api/v1/circuits/{id}/history", versions::history))
        .service(post("/api/v1/circuits/{id}/rollback", versions::roll_back))
        .service(preparation_of_circuit());
}

fn preparation_of_circuit() -> Resource {
    web::resource("/api/v1/circuits/{id}/preparation")
        .route(web::put().to(preparation::request))
        .route(web::delete().to(preparation::cancel))
        .default_service(allow("PUT, DELETE"))
}

fn configure_dashboard(config: &mut web::ServiceConfig) {
    config
        .service(get("/tasks", dashboard::tasks))
        .service(get("/tasks/{id}", dashboard::task))
        .service(get("/tasks/{id}/{file}", dashboard::task_file))
        .service(get("/circuits", dashboard::circuits))
        .service(get("/usage", dashboard::usage))
        .service(get("/circuits/{id}", dashboard::circuit))
        .service(get("/circuits/{id}/{file}", dashboard::circuit_file))
        .service(
            get("/login", dashboard::login)
                .route(web::post().to(dashboard::log_in))
                .default_service(allow("GET, HEAD, POST")),
        )
        .service(get("/audit", dashboard::audit))
        .service(post("/logout", dashboard::log_out))
        .service(get("/assets/{name}", dashboard::asset));
}

fn configure_webhooks(config: &mut web::ServiceConfig) {
    config
        .service(
            get("/api/v1/webhooks", webhooks::list)
                .route(web::post().to(webhooks::add))
                .default_service(allow("GET, HEAD, POST")),
        )
        .service(
            web::resource("/api/v1/webhooks/{id}")
                .route(web::delete().to(webhooks::remove))
                .default_service(allow("DELETE")),
        )
        .service(post("/api/v1/webhooks/{id}/rotate", webhooks::rotate))
        .service(post("/api/v1/webhooks/{id}/test", webhooks::test))
        .service(get("/api/v1/webhooks/{id}/deliveries", webhooks::deliveries))
        .service(post("/api/v1/webhooks/{id}/deliveries/{message}/redeliver", webhooks::redeliver));
}

fn configure_sindri(config: &mut web::ServiceConfig) {
    let delete = |path: &str| web::resource(path).default_service(allow("DELETE"));
    config
        .service(get("/api/v1/team/me", sindri::team::get_team))
        .service(get("/api/v1/circuit/list", sindri::circuits::list_circuits))
        .service(post("/api/v1/circuit/create", sindri::circuits::create_circuit))
        .service(get("/api/v1/circuit/{id}/detail", sindri::circuits::get_circuit))
        .service(get("/api/v1/circuit/{id}/status", sindri::circuits::get_circuit_status))
        .service(get(
            "/api/v1/circuit/{id}/smart_contract_verifier",
            sindri::circuits::get_contract,
        ))
        .service(get("/api/v1/circuit/{id}/proofs", sindri::proofs::list_proofs))
        .service(post("/api/v1/circuit/{id}/prove", sindri::prove::prove))
        .service(
            delete("/api/v1/circuit/{id}/delete")
                .route(web::delete().to(sindri::circuits::delete_circuit)),
        )
        .service(get("/api/v1/proof/{id}/detail", sindri::proofs::get_proof))
        .service(get("/api/v1/proof/{id}/status", sindri::proofs::get_proof_status))
        .service(
            delete("/api/v1/proof/{id}/delete")
                .route(web::delete().to(sindri::proofs::delete_proof)),
        );
}

fn configure_iden3(config: &mut web::ServiceConfig) {
    config
        .service(get("/api/v1/status", iden3::status))
        .service(post(iden3::GENERATE_PATH, iden3::generate))
        .service(post("/api/v1/proof/verify", iden3::verify));
}

fn configure_tasks(config: &mut web::ServiceConfig) {
    config
        .service(get("/api/v1/tasks", tasks::read::list))
        .service(post("/api/v1/tasks/merkle", tasks::submit_merkle))
        .service(post("/api/v1/tasks/batch", batch::submit))
        .service(
            get("/api/v1/tasks/results", results::by_label)
                .route(web::post().to(results::by_id))
                .default_service(allow("GET, HEAD, POST")),
        )
        .service(get("/api/v1/tasks/count", jobs::count))
        .service(post("/api/v1/tasks/cancel", jobs::cancel))
        .service(post("/api/v1/tasks/delete", jobs::delete))
        .service(
            get("/api/v1/tasks/{id}", tasks::read::get)
                .route(web::delete().to(tasks::delete))
                .default_service(web::to(other_method_of_a_task)),
        )
        .service(post("/api/v1/tasks/{id}/cancel", tasks::cancel))
        .service(post("/api/v1/tasks/{id}/retry", tasks::retry))
        .service(get("/api/v1/tasks/{id}/proof", proofs::export_proof))
        .service(get("/api/v1/tasks/{id}/events", events::follow_task))
        .service(get("/api/v1/tasks/{id}/explain", tasks::explain::get))
        .service(get("/api/v1/events", events::follow_tasks));
}

/// A path that accepts GET and HEAD.
pub fn get<F, Args>(path: &str, handler: F) -> Resource
where
    F: Handler<Args> + Clone,
    Args: actix_web::FromRequest + 'static,
    F::Output: Responder + 'static,
{
    web::resource(path)
        .route(web::get().to(handler.clone()))
        .route(web::head().to(handler))
        .default_service(allow("GET, HEAD"))
}

/// A path that accepts POST.
pub fn post<F, Args>(path: &str, handler: F) -> Resource
where
    F: Handler<Args>,
    Args: actix_web::FromRequest + 'static,
    F::Output: Responder + 'static,
{
    web::resource(path).route(web::post().to(handler)).default_service(allow("POST"))
}

/// If the last segment is not a UUID, the path does not exist. It could be the path of a task type
/// that this version does not have.
async fn other_method_of_a_task(path: web::Path<String>) -> Result<HttpResponse, Problem> {
    match tasks::task_id(&path) {
        Ok(_) => Err(method_not_allowed("GET, HEAD, DELETE")),
        Err(_) => unknown_path().await,
    }
}

/// The route for all methods that a path does not accept.
fn allow(methods: &'static str) -> Route {
    web::to(move || async move { Err::<HttpResponse, _>(method_not_allowed(methods)) })
}

fn method_not_allowed(allow: &'static str) -> Problem {
    let detail = format!("this path takes {allow}");
    Problem { allow: Some(allow), ..Problem::new(ProblemCode::MethodNotAllowed, detail) }
}

/// The answer to an unknown path.
pub async fn unknown_path() -> Result<HttpResponse, Problem> {
    Err(Problem::new(
        ProblemCode::UnknownPath,
        "there is nothing at this path; /openapi.json lists what there is",
    ))
}
