//! The paths that the gateway forwards, and how.
//!
//! Other paths are not forwarded. Changes of the cluster are excluded: only clients that can reach
//! a coordinator directly may request them.

use super::health::{health, metrics, readyz};
use super::{GatewayState, forward, waiting};
use actix_web::{HttpRequest, HttpResponse, web};
use zkpnet_http::{self as http, Limits, Problem, ProblemCode, RequestId};

pub(super) fn configure(config: &mut web::ServiceConfig) {
    config
        .service(http::get("/", first_page))
        .service(http::get("/api/v1/tasks", forward::get))
        .service(http::post("/api/v1/tasks/merkle", waiting::submission))
        .service(http::post("/api/v1/tasks/batch", forward::submission))
        .configure(configure_jobs)
        .service(
            http::get("/api/v1/tasks/{id}", forward::get)
                .route(web::delete().to(forward::idempotent_write)),
        )
        .service(http::post("/api/v1/tasks/{id}/cancel", forward::idempotent_write))
        .service(http::post("/api/v1/tasks/{id}/retry", forward::submission))
        .service(http::post("/api/v1/merkle/root", forward::computation))
        .service(http::post("/api/v1/proofs/verify", forward::computation))
        .service(http::get("/api/v1/tasks/{id}/proof", forward::get))
        .service(http::get("/api/v1/tasks/{id}/explain", forward::get))
        .service(http::get("/api/v1/tasks/{id}/events", forward::stream))
        .service(http::get("/api/v1/events", forward::stream))
        .service(
            http::get("/api/v1/circuits", forward::get)
                .route(web::post().to(forward::idempotent_write)),
        )
        .service(
            http::get("/api/v1/circuits/{id}", forward::get)
                .route(web::delete().to(forward::idempotent_write)),
        )
        .service(http::post(http::PROVE_PATH, waiting::submission))
        .service(http::post(http::INPUT_PATH, forward::blocking_call))
        .service(
            // Only the leader knows how much of a file it has received.
            http::get("/api/v1/uploads/{digest}", forward::idempotent_write)
                .route(web::put().to(forward::idempotent_write)),
        )
        .service(http::get("/api/v1/circuits/{id}/verifying-key", forward::get))
        .service(http::get("/api/v1/circuits/{id}/files/{kind}", forward::get))
        .service(http::post("/api/v1/circuits/{id}/replace-key", forward::idempotent_write))
        .service(http::post("/api/v1/circuits/{id}/check", forward::idempotent_write))
        .service(http::get("/api/v1/circuits/{id}/history", forward::get))
        .service(http::post("/api/v1/circuits/{id}/rollback", forward::idempotent_write))
        .service(put_or_delete("/api/v1/circuits/{id}/preparation"))
        .service(http::get("/api/v1/usage", forward::get))
        .service(http::get("/api/v1/usage/totals", forward::get))
        .service(
            http::get("/api/v1/keys", forward::get).route(web::post().to(forward::single_write)),
        )
        .service(delete("/api/v1/keys/{id}"))
        .service(http::post("/api/v1/keys/{id}/rotate", forward::single_write))
        .configure(configure_webhooks)
        .configure(configure_hosted)
        .configure(configure_iden3)
        .configure(configure_dashboard)
        .service(
            http::get("/api/v1/tenants", forward::get).route(web::post().to(forward::single_write)),
        )
        .service(put_or_delete("/api/v1/tenants/{name}"))
        .service(http::get("/api/v1/audit", forward::get))
        .service(http::get("/api/v1/workers", forward::get))
        .service(http::get("/api/v1/cluster", forward::get))
        .service(web::resource("/api/v1/cluster/{rest:.*}").default_service(web::to(not_here)))
        .service(http::get("/openapi.json", forward::get))
        .service(http::get("/health", health))
        .service(http::get("/livez", http::livez))
        .service(http::get("/readyz", readyz))
        .service(http::get("/ready", readyz))
        .service(http::get("/metrics", metrics))
        .default_service(web::to(http::unknown_path));
}

fn delete(path: &str) -> actix_web::Resource {
    web::resource(path)
        .route(web::delete().to(forward::idempotent_write))
        .default_service(web::to(http::unknown_path))
}

fn put_or_delete(path: &str) -> actix_web::Resource {
    delete(path).route(web::put().to(forward::idempotent_write))
}

fn configure_jobs(config: &mut web::ServiceConfig) {
    config
        .service(
            http::get("/api/v1/tasks/results", forward::get)
                .route(web::post().to(forward::question)),
        )
        .service(http::get("/api/v1/tasks/count", forward::get))
        .service(http::post("/api/v1/tasks/cancel", forward::idempotent_write))
        .service(http::post("/api/v1/tasks/delete", forward::idempotent_write));
}

fn configure_webhooks(config: &mut web::ServiceConfig) {
    config
        .service(
            http::get("/api/v1/webhooks", forward::get)
                .route(web::post().to(forward::single_write)),
        )
        .service(delete("/api/v1/webhooks/{id}"))
        .service(http::post("/api/v1/webhooks/{id}/rotate", forward::single_write))
        .service(http::post("/api/v1/webhooks/{id}/test", forward::single_write))
        .service(http::get("/api/v1/webhooks/{id}/deliveries", forward::get))
        .service(http::post(
            "/api/v1/webhooks/{id}/deliveries/{message}/redeliver",
            forward::idempotent_write,
        ));
}

/// The dashboard. The leader answers, because it alone knows the state of the workers.
fn configure_dashboard(config: &mut web::ServiceConfig) {
    let page = |path: &str| http::get(path, forward::idempotent_write);
    config
        .service(page("/tasks"))
        .service(page("/tasks/{id}"))
        .service(page("/tasks/{id}/{file}"))
        .service(page("/circuits"))
        .service(page("/usage"))
        .service(page("/circuits/{id}"))
        .service(page("/circuits/{id}/{file}"))
        .service(page("/login").route(web::post().to(forward::question)))
        .service(page("/audit"))
        .service(http::post("/logout", forward::idempotent_write))
        .service(page("/assets/{name}"));
}

/// The dashboard for people, and the main paths for programs.
async fn first_page(
    request: HttpRequest,
    payload: web::Payload,
    id: RequestId,
    state: web::Data<GatewayState>,
    limits: web::Data<Limits>,
) -> Result<HttpResponse, Problem> {
    match http::wants_page(request.headers()) {
        true => forward::idempotent_write(request, payload, id, state, limits).await,
        false => Ok(http::root().await),
    }
}

/// The paths for clients of Sindri.
fn configure_hosted(config: &mut web::ServiceConfig) {
    config
        .service(http::get("/api/v1/team/me", forward::get))
        .service(http::get("/api/v1/circuit/list", forward::get))
        .service(http::post("/api/v1/circuit/create", forward::question))
        .service(http::post("/api/v1/circuit/{id}/prove", forward::submission))
        .service(delete("/api/v1/circuit/{id}/delete"))
        .service(http::get("/api/v1/circuit/{id}/{part}", forward::get))
        .service(delete("/api/v1/proof/{id}/delete"))
        .service(http::get("/api/v1/proof/{id}/{part}", forward::get));
}

/// The paths for clients of iden3's prover-server.
fn configure_iden3(config: &mut web::ServiceConfig) {
    config
        .service(http::get("/api/v1/status", http::iden3::status))
        .service(http::post(http::iden3::GENERATE_PATH, waiting::generation))
        .service(http::post("/api/v1/proof/verify", forward::computation));
}

async fn not_here() -> Result<HttpResponse, Problem> {
    Err(Problem::new(
        ProblemCode::UnknownPath,
        "the cluster cannot be administered through the gateway; ask a coordinator",
    ))
}
