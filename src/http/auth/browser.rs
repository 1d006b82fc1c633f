//! What people's browsers need and programs do not: a login that outlives a page, errors as pages,
//! and protection from the pages of other sites.
//!
//! A login is a token in a cookie that scripts cannot read. It names an API key, and the
//! coordinators have sealed it with a key that all of them know. It ends with the API key, or when
//! the ledger records that its user has signed out. The middleware turns the cookie into an
//! `Authorization` header, at the gateway already. From there on, the request is like that of a
//! program.

use crate::event_source;
use crate::problem::{Problem, ProblemCode};
use actix_web::dev::ServiceRequest;
use actix_web::http::header::{
    ACCEPT, AUTHORIZATION, COOKIE, HOST, HeaderMap, HeaderName, HeaderValue, ORIGIN, SET_COOKIE,
};
use zkpnet_ledger::{ApiKey, KeyId, UnixMillis};

/// Says how the page that sent a request relates to this service. Browsers send it over HTTPS and
/// to localhost.
const SEC_FETCH_SITE: HeaderName = HeaderName::from_static("sec-fetch-site");
/// The scripts of the dashboard send this header to the API. A page of another site cannot: the
/// browser would ask for permission first, and the node does not give it.
const X_REQUESTED_WITH: HeaderName = HeaderName::from_static("x-requested-with");
const COOKIE_NAME: &str = "zkpnet_login";
/// With `Lax`, people who follow a link from another site are logged in. The forms and frames of
/// other sites do not get the cookie.
const COOKIE_RULES: &str = "Path=/; HttpOnly; SameSite=Lax";
const SECURE: &str = "; Secure";
/// The beginning of every login token.
const PREFIX: &str = "zkplogin_";
const LIFETIME_SECONDS: u64 = 7 * 24 * 3600;

/// A login, as the browser sends it.
pub(crate) struct Login {
    pub(crate) key: KeyId,
    /// This also tells the login from the key's other ones.
    pub(crate) ends_at: UnixMillis,
    seal: blake3::Hash,
}

impl Login {
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let (key, rest) = text.strip_prefix(PREFIX)?.split_once('_')?;
        let (ends_at, seal) = rest.split_once('_')?;
        let number = |hex: &str| u64::from_str_radix(hex, 16).ok();
        let key = KeyId(number(key)?);
        let ends_at = UnixMillis(number(ends_at)?);
        Some(Self { key, ends_at, seal: blake3::Hash::from_hex(seal).ok()? })
    }

    /// Whether a coordinator has made this login for the key, and it has not expired.
    pub(crate) fn is_for(&self, key: &ApiKey, secret: &[u8; 32], now: UnixMillis) -> bool {
        // Comparing two hashes takes the same time whether they are equal or not.
        self.ends_at > now && self.seal == seal(key, secret, self.ends_at)
    }
}

/// The digest of the key is part of it. So the login does not fit another key with this number,
/// such as one of an older backup.
fn seal(key: &ApiKey, secret: &[u8; 32], ends_at: UnixMillis) -> blake3::Hash {
    let mut hasher = blake3::Hasher::new_keyed(secret);
    hasher.update(&key.id.0.to_le_bytes()).update(&ends_at.0.to_le_bytes());
    hasher.update(&key.digest.0).finalize()
}

/// The value of `Set-Cookie` that logs the browser in with an API key.
pub(crate) fn login_cookie(key: &ApiKey, secret: &[u8; 32], now: UnixMillis) -> String {
    let ends_at = now.plus(LIFETIME_SECONDS * 1000);
    let seal = seal(key, secret, ends_at).to_hex();
    let token = format!("{PREFIX}{:016x}_{:016x}_{seal}", key.id.0, ends_at.0);
    format!("{COOKIE_NAME}={token}; Max-Age={LIFETIME_SECONDS}; {COOKIE_RULES}")
}

/// The value of `Set-Cookie` that logs the browser out.
pub(crate) fn logout_cookie() -> String {
    format!("{COOKIE_NAME}=; Max-Age=0; {COOKIE_RULES}")
}

/// Whether the request comes from a person who opens an address, and not from a program.
pub fn wants_page(headers: &HeaderMap) -> bool {
    let accepted = headers.get_all(ACCEPT).filter_map(|value| value.to_str().ok());
    accepted.flat_map(|value| value.split(',')).any(|kind| {
        kind.split(';').next().is_some_and(|kind| kind.trim().eq_ignore_ascii_case("text/html"))
    })
}

/// Turns the cookie of a login into an `Authorization` header, unless there is one. The request
/// must come from a page of this service, or from a person who follows a link.
pub(crate) fn adopt_login(request: &mut ServiceRequest, route: &str) {
    let headers = request.headers();
    let is_own = if event_source::is_sender(request, route) {
        // It cannot set a header, and it only reads. One of another origin always has `Origin`.
        check_origin(headers).is_ok()
    } else if route.starts_with("/api/") {
        headers.contains_key(X_REQUESTED_WITH)
    } else {
        // Pages of `http.cors_origins` can read answers, but need a key of their own. Browsers add
        // `Origin` to the requests of their scripts.
        !headers.contains_key(ORIGIN) || check_origin(headers).is_ok()
    };
    if !is_own || headers.contains_key(AUTHORIZATION) {
        return;
    }
    let cookies = headers.get_all(COOKIE).filter_map(|value| value.to_str().ok());
    let mut cookies = cookies.flat_map(|value| value.split(';'));
    let login = cookies.find_map(|cookie| {
        let (name, value) = cookie.trim().split_once('=')?;
        HeaderValue::from_str(&format!("Bearer {value}")).ok().filter(|_| name == COOKIE_NAME)
    });
    if let Some(login) = login {
        request.headers_mut().insert(AUTHORIZATION, login);
    }
}

/// Refuses a form that a page of another site has sent. The gateway checks this for its browsers,
/// and does not pass these headers on.
pub(crate) fn check_origin(headers: &HeaderMap) -> Result<(), Problem> {
    let is_own = match (headers.get(SEC_FETCH_SITE), headers.get(ORIGIN)) {
        (Some(site), _) => site == "same-origin" || site == "none",
        (None, Some(origin)) => {
            let page = origin.to_str().ok().and_then(|origin| origin.split_once("://"));
            let host = headers.get(HOST).and_then(|host| host.to_str().ok());
            page.is_some_and(|(_, page)| Some(page) == host)
        }
        // Programs send neither header.
        (None, None) => true,
    };
    let detail = "only the pages of this service may send this form";
    if is_own { Ok(()) } else { Err(Problem::new(ProblemCode::UnknownHost, detail)) }
}

/// Whether the browser reached the service over HTTPS, perhaps through a proxy. Browsers say so
/// with every form.
pub(crate) fn is_over_https(headers: &HeaderMap) -> bool {
    headers.get(ORIGIN).is_some_and(|origin| origin.as_bytes().starts_with(b"https://"))
}

/// Tells the browser to send the login over HTTPS only.
pub(crate) fn secure_login(headers: &mut HeaderMap) {
    let Some(cookie) = headers.get_mut(SET_COOKIE) else { return };
    let text = cookie.to_str().unwrap_or_default();
    if text.starts_with(COOKIE_NAME)
        && !text.ends_with(SECURE)
        && let Ok(secure) = HeaderValue::from_str(&format!("{text}{SECURE}"))
    {
        *cookie = secure;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use actix_web::test::TestRequest;
    use zkpnet_ledger::{Digest, KeyRole, TenantId};

    const SECRET: [u8; 32] = [7; 32];
    const NOW: UnixMillis = UnixMillis(1_000_000);

    fn key(id: u64, digest: u8) -> ApiKey {
        ApiKey {
            id: KeyId(id),
            tenant: TenantId::DEFAULT,
            name: "dashboard".into(),
            role: KeyRole::Read,
            digest: Digest([digest; 32]),
            created_at: NOW,
            expires_at: None,
            is_revoked: false,
            last_used_at: None,
        }
    }

    fn token(cookie: &str) -> &str {
        cookie.split(['=', ';']).nth(1).unwrap()
    }

    #[test]
    fn a_login_is_for_one_key_and_a_limited_time() {
        let cookie = login_cookie(&key(1, 1), &SECRET, NOW);
        assert!(cookie.contains("HttpOnly") && cookie.contains("SameSite=Lax"), "{cookie}");
        let login = Login::parse(token(&cookie)).unwrap();
        assert_eq!(login.key, KeyId(1));
        assert!(login.is_for(&key(1, 1), &SECRET, NOW));
        assert!(!login.is_for(&key(1, 2), &SECRET, NOW), "the number was given to another key");
        assert!(!login.is_for(&key(2, 1), &SECRET, NOW));
        assert!(!login.is_for(&key(1, 1), &[8; 32], NOW), "of another cluster");
        assert!(!login.is_for(&key(1, 1), &SECRET, NOW.plus(LIFETIME_SECONDS * 1000)));
        let longer = token(&cookie).replacen("_00000000", "_10000000", 2);
        assert!(!Login::parse(&longer).unwrap().is_for(&key(1, 1), &SECRET, NOW));
        for wrong in ["", "zkp_1_2", "zkplogin_", "zkplogin_1_2_3", token(&logout_cookie())] {
            assert!(Login::parse(wrong).is_none(), "{wrong}");
        }
    }

    fn adopted(route: &str, headers: &[(&'static str, &'static str)]) -> Option<String> {
        let request = headers
            .iter()
            .fold(TestRequest::default(), |request, header| request.append_header(*header));
        let mut request = request.to_srv_request();
        adopt_login(&mut request, route);
        let value = request.headers().get(AUTHORIZATION)?;
        Some(value.to_str().unwrap().to_owned())
    }

    #[test]
    fn a_cookie_counts_for_pages_and_for_their_own_requests() {
        let cookie = ("cookie", "theme=x; zkpnet_login=abc");
        let own = ("x-requested-with", "zkpnet");
        let bearer = |token: &str| Some(format!("Bearer {token}"));
        assert_eq!(adopted("/tasks", &[cookie]), bearer("abc"));
        assert_eq!(adopted("/api/v1/tasks", &[cookie]), None, "another site may have sent it");
        assert_eq!(adopted("/api/v1/tasks", &[cookie, own]), bearer("abc"));
        let key = ("authorization", "Bearer zkp_1");
        assert_eq!(adopted("/tasks", &[cookie, key]), bearer("zkp_1"));
        assert_eq!(adopted("/tasks", &[("cookie", "other=abc")]), None);
        let site = ("sec-fetch-site", "same-site");
        let script = ("origin", "http://localhost:3000");
        assert_eq!(adopted("/tasks", &[cookie, site]), bearer("abc"), "a link on another page");
        assert_eq!(adopted("/tasks", &[cookie, site, script]), None, "a page that CORS allows");
        assert_eq!(adopted("/tasks", &[cookie, script]), None, "the same over plain HTTP");
    }

    #[test]
    fn a_cookie_counts_for_an_event_source_of_the_own_origin_only() {
        let source = [
            ("cookie", "zkpnet_login=abc"),
            ("host", "zkp.example"),
            ("accept", "text/event-stream"),
            ("cache-control", "no-cache"),
            ("user-agent", "Mozilla/5.0"),
        ];
        let counts = |route: &str, further: &[(&'static str, &'static str)]| {
            adopted(route, &[&source, further].concat()).is_some()
        };
        for route in ["/api/v1/events", "/api/v1/tasks/{id}/events"] {
            assert!(counts(route, &[("sec-fetch-site", "same-origin")]));
            assert!(counts(route, &[]), "over plain HTTP");
            for foreign in [
                ("sec-fetch-site", "same-site"),
                ("sec-fetch-site", "cross-site"),
                ("origin", "http://zkp.example:3000"),
                ("origin", "null"),
            ] {
                assert!(!counts(route, &[foreign]), "{foreign:?}");
            }
        }
        assert!(!counts("/api/v1/tasks", &[("sec-fetch-site", "same-origin")]));
    }

    #[test]
    fn forms_of_other_sites_are_refused() {
        let is_allowed = |sent: &[(&'static str, &'static str)]| {
            let mut headers = HeaderMap::new();
            headers.insert(HOST, HeaderValue::from_static("zkp.example:8080"));
            for (name, value) in sent {
                headers.insert(HeaderName::from_static(name), HeaderValue::from_static(value));
            }
            check_origin(&headers).is_ok()
        };
        // A proxy may have replaced the name of the host.
        assert!(is_allowed(&[("sec-fetch-site", "same-origin"), ("origin", "https://public")]));
        assert!(is_allowed(&[("origin", "http://zkp.example:8080")]));
        assert!(is_allowed(&[]));
        for foreign in [
            ("sec-fetch-site", "cross-site"),
            ("sec-fetch-site", "same-site"),
            ("origin", "http://zkp.example:3000"),
            ("origin", "https://evil.example"),
            ("origin", "null"),
        ] {
            assert!(!is_allowed(&[foreign]), "{foreign:?}");
        }
    }

    #[test]
    fn a_login_over_https_stays_there() {
        let mut headers = HeaderMap::new();
        headers.insert(SET_COOKIE, HeaderValue::from_str(&logout_cookie()).unwrap());
        // The coordinator and the gateway both do it.
        (0..2).for_each(|_| secure_login(&mut headers));
        let cookie = headers.get(SET_COOKIE).unwrap().to_str().unwrap().to_owned();
        assert_eq!(cookie, format!("{}; Secure", logout_cookie()));
    }

    #[test]
    fn only_browsers_want_pages() {
        let wants = |accept: &'static str| {
            let mut headers = HeaderMap::new();
            headers.insert(ACCEPT, HeaderValue::from_static(accept));
            wants_page(&headers)
        };
        assert!(wants("text/html,application/xhtml+xml,application/xml;q=0.9,*/*;q=0.8"));
        assert!(!wants("*/*") && !wants("application/json") && !wants("text/event-stream"));
        assert!(!wants_page(&HeaderMap::new()));
    }
}
