//! Errors and the login. Both are pages at the address that was asked for.

use super::layout;
use super::words::sentence;
use crate::access;
use crate::auth::browser::{login_cookie, logout_cookie};
use crate::problem::{PROBLEM_CODE_HEADER, Problem, ProblemCode};
use crate::request::receive;
use crate::state::{AppState, BODY_UNMETERED_BYTES, Limits};
use actix_web::http::StatusCode;
use actix_web::http::header::{HeaderName, HeaderValue, LOCATION, SET_COOKIE};
use actix_web::{HttpRequest, HttpResponse, web};
use maud::html;

/// Shows a person why there is no page. If a key is missing, that is the login.
pub(crate) fn refusal(problem: &Problem) -> HttpResponse {
    let status = problem.status();
    if problem.code == ProblemCode::Unauthorized {
        let next = problem.context.as_ref().map_or("/", |context| context.instance.as_str());
        return login_page(next, None);
    }
    let (title, is_temporary) = match status {
        StatusCode::NOT_FOUND => ("There is nothing here", false),
        StatusCode::FORBIDDEN => ("Your key does not permit this", false),
        status if status.is_server_error() => ("No answer at the moment", true),
        _ => ("This does not work", false),
    };
    let main = html! {
        // The script retries by itself.
        .alone data-again[is_temporary] {
            h1 { (title) }
            p { (sentence(&problem.detail)) "." }
            // The log has the request's id, too.
            @if let Some(context) = problem.context.as_ref().filter(|_| is_temporary) {
                p { "Request " (context.request_id) }
            }
            p { a href="/" { "To the overview" } }
        }
    };
    let mut page = layout(status, title, html! {}, main);
    if let Ok(code) = HeaderValue::from_str(&problem.code.as_str()) {
        page.headers_mut().insert(HeaderName::from_static(PROBLEM_CODE_HEADER), code);
    }
    page
}

fn login_page(next: &str, refusal: Option<&str>) -> HttpResponse {
    let main = html! {
        form.alone method="post" action="/login" {
            h1 { "Sign in" }
            input type="hidden" name="next" value=(next);
            label.field {
                span { "API key" }
                input type="password" name="key" autocomplete="current-password"
                    placeholder="zkp_…" required autofocus;
            }
            @if let Some(why) = refusal { p.said.bad role="alert" { (why) "." } }
            button.main { "Sign in" }
            p { "An operator can make a key that only reads:" }
            .command { code { "zkpnet keys create dashboard --role read" } }
        }
    };
    layout(StatusCode::UNAUTHORIZED, "Sign in", html! {}, main)
}

/// The login of people who need no key, but have one that permits more.
pub(crate) async fn login() -> HttpResponse {
    let mut page = login_page("/", None);
    *page.status_mut() = StatusCode::OK;
    page
}

/// Logs in with an API key. The cookie is that of `browser`.
pub(crate) async fn log_in(
    request: HttpRequest,
    payload: web::Payload,
    state: web::Data<AppState>,
    limits: web::Data<Limits>,
) -> Result<HttpResponse, Problem> {
    // Anyone may send this form. A larger one would take memory from requests with a key.
    let body_bytes_max = limits.body_bytes_max.min(BODY_UNMETERED_BYTES);
    let limits = Limits { body_bytes_max, ..limits.get_ref().clone() };
    let form = receive(&request, payload, &limits).await?.take_bytes();
    let form = std::str::from_utf8(&form).unwrap_or_default();
    let fields = web::Query::<Vec<(String, String)>>::from_query(form);
    let fields = fields.map_err(|_| Problem::field("body", "must be a form"))?.into_inner();
    let field = |wanted: &str| {
        let found = fields.iter().find(|(name, _)| name == wanted);
        found.map(|(_, value)| value.trim()).unwrap_or_default()
    };
    let next = own_path(field("next"));
    let caller = match access::caller_from_key(&state, field("key")).await {
        Ok(caller) => caller,
        Err(problem) if problem.code == ProblemCode::Unauthorized => {
            return Ok(login_page(next, Some(&sentence(&problem.detail))));
        }
        Err(problem) => return Err(problem),
    };
    let now = state.raft.now();
    let key =
        caller.key.and_then(|id| state.raft.with_ledger(|ledger| ledger.api_key(id).cloned()));
    let key = key.ok_or_else(|| Problem::internal("the key that was checked is gone"))?;
    let cookie = login_cookie(&key, &(state.access.login_secret)(), now);
    Ok(redirect(next, cookie))
}

pub(crate) async fn log_out(
    request: HttpRequest,
    state: web::Data<AppState>,
) -> Result<HttpResponse, Problem> {
    access::sign_out(&state, request.headers()).await?;
    Ok(redirect("/", logout_cookie()))
}

fn redirect(to: &str, cookie: String) -> HttpResponse {
    let to = HeaderValue::from_str(to).unwrap_or(HeaderValue::from_static("/"));
    HttpResponse::SeeOther()
        .insert_header((LOCATION, to))
        .insert_header((SET_COOKIE, cookie))
        .finish()
}

/// The path if it leads to this service. A link to the login could contain any address.
fn own_path(text: &str) -> &str {
    let is_own = text.starts_with('/')
        && !text.starts_with("//")
        && text.bytes().all(|byte| byte.is_ascii_graphic() && byte != b'\\');
    if is_own { text } else { "/" }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn after_the_login_people_stay_on_this_service() {
        for own in ["/", "/tasks?status=failed&find=a%20b", "/circuits/age-check:latest"] {
            assert_eq!(own_path(own), own);
        }
        for other in ["", "tasks", "//evil.example", "/\\evil.example", "https://evil.example"] {
            assert_eq!(own_path(other), "/", "{other}");
        }
    }
}
