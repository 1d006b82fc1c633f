//! The dashboard: pages that show people what the API shows programs. They never show the inputs of
//! tasks.
//!
//! The server writes whole pages with maud, and plots as SVG (`plot`). `style.css` and
//! `script.js` are part of this program, and a page loads nothing else. The script reads the page
//! again every few seconds, and replaces what has changed. It sends changes to the API, which
//! checks them as those of any program.
//!
//! maud escapes text and attributes, but does not encode URLs. Task ids and circuit names need no
//! encoding, and all other text enters a URL through `form_urlencoded`. An empty SVG element ends
//! with `{}`, because `;` would leave it open.
//!
//! Every coordinator serves these pages. The gateway forwards them to the leader, which knows most.

mod audit_page;
mod circuit_forms;
mod circuit_names;
mod circuit_pages;
mod circuit_versions;
mod coordinators;
mod headline;
mod history;
mod job_summary;
mod login;
mod overview;
mod plot;
mod search;
mod steps;
mod task_list;
mod task_page;
mod tenants;
mod time_range;
mod timeline;
mod times;
mod usage_page;
mod words;

pub(super) use audit_page::list as audit;
pub(super) use circuit_pages::{file as circuit_file, list as circuits, one as circuit};
pub(super) use login::{log_in, log_out, login, refusal};
pub(super) use task_list::list as tasks;
pub(super) use task_page::{file as task_file, one as task};
pub(super) use usage_page::show as usage;

use super::access::Caller;
use super::problem::{Problem, ProblemCode};
use super::state::AppState;
use super::timing::TimingVisibility;
use actix_web::http::StatusCode;
use actix_web::http::header::{
    CACHE_CONTROL, CONTENT_DISPOSITION, CONTENT_SECURITY_POLICY, REFERRER_POLICY, VARY,
    X_CONTENT_TYPE_OPTIONS,
};
use actix_web::{HttpMessage, HttpRequest, HttpResponse, web};
use maud::{DOCTYPE, Html, html};
use std::sync::LazyLock;
use time_range::TimeRange;
use zkpnet_ledger::{KeyRole, TenantId};

/// What a page may load: nothing but its own files.
const CONTENT_RULES: &str = "default-src 'none'; script-src 'self'; style-src 'self'; \
                             img-src 'self'; connect-src 'self'; form-action 'self'; \
                             base-uri 'none'; frame-ancestors 'none'";

/// A file that the pages load.
struct Asset {
    stem: &'static str,
    /// With a digest of the content, so that browsers can keep the file forever.
    name: String,
    kind: &'static str,
    content: &'static str,
}

static ASSETS: LazyLock<[Asset; 3]> = LazyLock::new(|| {
    let asset = |stem: &'static str, extension: &str, kind: &'static str, content: &'static str| {
        let digest = blake3::hash(content.as_bytes()).to_hex();
        let name = format!("{stem}-{}.{extension}", digest.get(..12).unwrap_or_default());
        Asset { stem, name, kind, content }
    };
    [
        asset("style", "css", "text/css; charset=utf-8", include_str!("style.css")),
        asset("script", "js", "text/javascript; charset=utf-8", include_str!("script.js")),
        asset("icon", "svg", "image/svg+xml", include_str!("icon.svg")),
    ]
});

pub(super) async fn asset(path: web::Path<String>) -> Result<HttpResponse, Problem> {
    let stem = path.split('-').next().unwrap_or_default();
    let asset = ASSETS.iter().find(|asset| asset.stem == stem);
    let missing = || Problem::new(ProblemCode::UnknownPath, "the pages have no such file");
    let asset = asset.ok_or_else(missing)?;
    // During an upgrade, the page may be that of another version. Then this file must not be kept.
    let is_same = asset.name == *path;
    let caching = if is_same { "public, max-age=31536000, immutable" } else { "no-cache" };
    Ok(HttpResponse::Ok()
        .content_type(asset.kind)
        .insert_header((CACHE_CONTROL, caching))
        .body(asset.content))
}

/// The person who looks at a page.
struct Viewer {
    caller: Caller,
    tenant: String,
}

impl Viewer {
    fn new(caller: Caller, state: &AppState) -> Self {
        let tenant =
            state.raft.with_ledger(|ledger| Some(ledger.tenant(caller.tenant)?.name.to_string()));
        Self { caller, tenant: tenant.unwrap_or_default() }
    }

    fn may(&self, role: KeyRole) -> bool {
        self.caller.role >= role
    }

    /// Whether the workers and members are shown. They are no tenant's concern, except on a node
    /// that tells them to everyone.
    fn sees_cluster(&self) -> bool {
        self.caller.is_operator || !self.caller.is_identified
    }

    /// The role of the login, and a way to log out.
    fn account(&self) -> Html {
        html! {
            span {
                @if self.caller.tenant == TenantId::DEFAULT { "operators" } @else { (self.tenant) }
                @if !self.may(KeyRole::Prove) { ", read only" }
            }
            form method="post" action="/logout" { button.plain { "Sign out" } }
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Section {
    Overview,
    Tasks,
    Circuits,
    Usage,
    Audit,
}

/// The links at the top of a page.
const SECTIONS: [(Section, &str, &str); 4] = [
    (Section::Overview, "/", "Overview"),
    (Section::Tasks, "/tasks", "Tasks"),
    (Section::Circuits, "/circuits", "Circuits"),
    (Section::Usage, "/usage", "Usage"),
];

/// A page for a person who may see something.
fn page(title: &str, here: Section, viewer: &Viewer, main: Html) -> HttpResponse {
    let top = html! {
        nav aria-label="Pages" {
            @for (section, path, name) in SECTIONS {
                a href=(path) aria-current=[(section == here).then_some("page")] { (name) }
            }
            @if viewer.may(KeyRole::Admin) {
                a href="/audit" aria-current=[(here == Section::Audit).then_some("page")] { "Audit" }
            }
        }
        .who {
            button.plain.live.needs-js #live aria-pressed="true" { i {} "Live" }
            @if viewer.caller.is_identified { (viewer.account()) }
        }
    };
    layout(StatusCode::OK, title, top, main)
}

fn layout(status: StatusCode, title: &str, top: Html, main: Html) -> HttpResponse {
    let [style, script, icon] = ASSETS.each_ref().map(|asset| format!("/assets/{}", asset.name));
    let logo = html! {
        svg viewBox="0 0 20 20" aria-hidden="true" {
            circle cx="10" cy="10" r="8.5" fill="none" stroke="currentColor" stroke-width="1.8" {}
            path d="M10 4.6a5.4 5.4 0 0 1 0 10.8z" fill="currentColor" {}
        }
    };
    let page = html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width, initial-scale=1";
                meta name="color-scheme" content="light dark";
                title { (title) " · zkpnet" }
                link rel="icon" type="image/svg+xml" href=(icon);
                link rel="stylesheet" href=(style);
                script src=(script) defer {}
            }
            body {
                a.skip href="#main" { "Skip to the content" }
                header.top { a.brand href="/" { (logo) "zkpnet" } (top) }
                main #main { (main) }
                dialog #ask aria-labelledby="question" {
                    h2 #question {}
                    p {}
                    form method="dialog" {
                        button value="" { "Go back" }
                        button.main value="yes" { "Yes" }
                    }
                }
            }
        }
    };
    HttpResponse::build(status)
        .content_type("text/html; charset=utf-8")
        .insert_header((CONTENT_SECURITY_POLICY, CONTENT_RULES))
        // Forms must name the page's origin. Other sites learn nothing.
        .insert_header((REFERRER_POLICY, "same-origin"))
        .insert_header((CACHE_CONTROL, "no-store"))
        .insert_header((X_CONTENT_TYPE_OPTIONS, "nosniff"))
        .insert_header((VARY, "Accept"))
        .body(page.into_string())
}

/// A long value with a button that copies it.
fn value(text: &str) -> Html {
    html! { span.value { code title=(text) { (text) } (copy_button()) } }
}

fn copy_button() -> Html {
    html! { button.plain.needs-js data-do="copy" { "Copy" } }
}

/// A file to download.
fn download(name: &str, kind: &str, content: String) -> HttpResponse {
    HttpResponse::Ok()
        .content_type(kind)
        .insert_header((CONTENT_DISPOSITION, format!("attachment; filename=\"{name}\"")))
        .body(content)
}

/// A parameter of the address. Links from elsewhere may add others, which are ignored.
fn parameter(request: &HttpRequest, name: &str) -> Option<String> {
    let mut all = form_urlencoded::parse(request.query_string().as_bytes());
    all.find(|(other, _)| other == name).map(|(_, value)| value.into_owned())
}

fn chosen_range(request: &HttpRequest) -> Result<TimeRange, Problem> {
    let Some(name) = parameter(request, "range") else { return Ok(TimeRange::DEFAULT) };
    TimeRange::named(&name).ok_or_else(|| {
        let names = TimeRange::ALL.map(|range| range.name).join(", ");
        Problem::field("range", format!("must be one of {names}"))
    })
}

/// The start page.
pub(super) async fn start(
    request: &HttpRequest,
    state: &AppState,
) -> Result<HttpResponse, Problem> {
    let caller = request.extensions().get::<Caller>().copied();
    let caller = caller.ok_or_else(|| Problem::internal("the request was not authenticated"))?;
    let viewer = Viewer::new(caller, state);
    let timing_visibility = TimingVisibility::new(request, state, caller);
    let main = overview::main(&viewer, &timing_visibility, state, chosen_range(request)?).await?;
    Ok(page("Overview", Section::Overview, &viewer, main))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::problem::PROBLEM_CODE_HEADER;
    use actix_web::body::to_bytes;

    async fn text(page: HttpResponse) -> String {
        String::from_utf8(to_bytes(page.into_body()).await.unwrap().to_vec()).unwrap()
    }

    #[actix_rt::test]
    async fn a_missing_key_shows_the_login_and_other_errors_say_what_is_wrong() {
        let login = refusal(&Problem::new(ProblemCode::Unauthorized, "x"));
        assert_eq!(login.status(), StatusCode::UNAUTHORIZED);
        assert!(text(login).await.contains(r#"name="key""#));
        let missing = refusal(&Problem::new(ProblemCode::UnknownTask, "task <7> is not known"));
        assert_eq!(missing.status(), StatusCode::NOT_FOUND);
        assert!(text(missing).await.contains("Task &lt;7&gt; is not known."));
        let away = refusal(&Problem::new(ProblemCode::NoLeader, "there is no leader"));
        assert_eq!(away.headers().get(PROBLEM_CODE_HEADER).unwrap(), "no_leader");
        assert!(text(away).await.contains("data-again"));
    }

    #[actix_rt::test]
    async fn a_page_loads_only_files_that_exist() {
        let page = text(login().await).await;
        let names = page.split("/assets/").skip(1).filter_map(|rest| rest.split('"').next());
        let names: Vec<&str> = names.collect();
        assert_eq!(names.len(), 3);
        for name in names {
            let file = asset(web::Path::from(name.to_owned())).await.unwrap();
            let caching = file.headers().get(CACHE_CONTROL).unwrap().to_str().unwrap();
            assert!(caching.contains("immutable"), "{name}");
        }
        let older = asset(web::Path::from("style-000000000000.css".to_owned())).await.unwrap();
        assert_eq!(older.headers().get(CACHE_CONTROL).unwrap(), "no-cache");
        assert!(asset(web::Path::from("../style.css".to_owned())).await.is_err());
    }

    #[test]
    fn a_value_stays_text_in_content_and_in_attributes() {
        let page = value("\"' onclick=x></code>&amp;").into_string();
        let safe = "&quot;' onclick=x&gt;&lt;/code&gt;&amp;amp;";
        assert!(page.contains(&format!(r#"<code title="{safe}">{safe}</code>"#)), "{page}");
    }

    /// The content security policy would block them. `PreEscaped` would let any text become one.
    #[test]
    fn no_page_has_styles_or_scripts_in_its_text() {
        for source in [
            include_str!("mod.rs"),
            include_str!("overview.rs"),
            include_str!("audit_page.rs"),
            include_str!("tenants.rs"),
            include_str!("task_list.rs"),
            include_str!("task_page.rs"),
            include_str!("login.rs"),
            include_str!("circuit_pages.rs"),
            include_str!("circuit_forms.rs"),
            include_str!("circuit_names.rs"),
            include_str!("headline.rs"),
            include_str!("plot.rs"),
            include_str!("time_range.rs"),
            include_str!("times.rs"),
            include_str!("steps.rs"),
            include_str!("circuit_versions.rs"),
            include_str!("job_summary.rs"),
            include_str!("usage_page.rs"),
            include_str!("words.rs"),
        ] {
            let pages = source.split("#[cfg(test)]").next().unwrap_or_default();
            for forbidden in ["style=", "style {", "onclick", "onsubmit", "://", "PreEscaped"] {
                assert!(!pages.contains(forbidden), "{forbidden}");
            }
        }
    }
}
