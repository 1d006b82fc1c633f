//! Protects a node that requires no API keys from web pages, and from strangers behind a proxy.
//!
//! A web page can let its own host name resolve to a node in its visitor's network or on the
//! visitor's machine. It could then read that node's answers (DNS rebinding). The browser still
//! sends the name that the page used. The node therefore answers only to its own names.
//!
//! A page can also send a POST to the node's real name. The browser hides the answer from the page,
//! but asks for permission in advance only if the request has unusual headers. The browser names
//! the page's origin in `Origin`. The node therefore refuses pages of other hosts.
//!
//! A reverse proxy opens a node on loopback to everyone who reaches the proxy. The node therefore
//! refuses what a proxy has marked as forwarded, unless that proxy is trusted. Gateways set no such
//! mark, so a stranger gains nothing by imitating one.

use crate::problem::{Problem, ProblemCode};
use crate::request::forwarded::{is_forwarded, is_from_trusted_proxy};
use actix_web::HttpRequest;
use actix_web::http::header::{HOST, HeaderValue, ORIGIN};
use std::collections::BTreeSet;
use std::net::{Ipv4Addr, Ipv6Addr};
use zkpnet_base::net::VIA_GATEWAY_HEADER;

/// Browsers send this header. It says how the page's site relates to the site of the request.
const SEC_FETCH_SITE: &str = "sec-fetch-site";

/// The host names that requests may use for this node.
pub(super) struct HostNames(Option<BTreeSet<String>>);

impl HostNames {
    /// Allows these names. With `None`, every request passes.
    pub(super) fn new(names: Option<&[String]>) -> Self {
        Self(names.map(|names| names.iter().map(|name| normal(name)).collect()))
    }

    /// Refuses a request from an unknown proxy, for another host, or from a page of another host.
    /// `is_known_page` says that `http.cors_origins` lists the page.
    pub(super) fn check(&self, request: &HttpRequest, is_known_page: bool) -> Result<(), Problem> {
        let Some(names) = &self.0 else { return Ok(()) };
        let refusal = |what: &str| {
            let detail = format!("this node requires no API keys, so it refuses {what}");
            Err(Problem::new(ProblemCode::UnknownHost, detail))
        };
        let is_proxied = is_forwarded(request.headers());
        if is_proxied && !is_from_trusted_proxy(request) {
            return refusal(
                "requests that a proxy has forwarded; set auth.required, or list the proxy in \
                 http.trusted_proxies",
            );
        }
        let host = request.headers().get(HOST).filter(|host| !host.is_empty()).map(host_name);
        let is_own = |host: &str| is_local(host) || names.contains(host);
        // A request without a host name does not come from a browser.
        let is_for_node = host.as_deref().is_none_or(|host| is_own(host) || is_address(host));
        // Proxies and gateways have their own names for this node.
        if !(is_for_node || is_proxied || request.headers().contains_key(VIA_GATEWAY_HEADER)) {
            return refusal(
                "other host names than its own, which a web page could use; list the request's \
                 host in http.allowed_hosts, or use http://localhost",
            );
        }
        let site = request.headers().get(SEC_FETCH_SITE);
        let is_own_page = match request.headers().get(ORIGIN).map(host_name) {
            _ if site.is_some_and(|site| site == "same-origin") => true,
            // Any page may have an address as its host, so only the node's own address counts.
            Some(page) => is_own(&page) || Some(page) == host,
            // Programs send neither header. Other sites may link to the dashboard.
            None => site.is_none_or(|site| site == "none") || request.method().is_safe(),
        };
        if is_own_page || is_known_page {
            return Ok(());
        }
        refusal("web pages of other hosts; list the page's origin in http.cors_origins")
    }
}

/// Normalises a host name: case and a dot at the end do not matter.
fn normal(name: &str) -> String {
    name.trim_suffix('.').to_ascii_lowercase()
}

/// Returns the host name of a `Host` or `Origin` header, without scheme and port. Empty if the
/// header is not text.
fn host_name(header: &HeaderValue) -> String {
    let text = header.to_str().unwrap_or_default();
    let host = text.split_once("://").map_or(text, |(_, host)| host);
    normal(match host.rsplit_once(':') {
        Some((name, port)) if port.bytes().all(|byte| byte.is_ascii_digit()) => name,
        _ => host,
    })
}

fn is_local(host: &str) -> bool {
    host == "localhost" || host.ends_with(".localhost")
}

fn is_address(host: &str) -> bool {
    let is_ipv6 = || {
        let address = host.strip_prefix('[').and_then(|host| host.strip_suffix(']'));
        address.is_some_and(|address| address.parse::<Ipv6Addr>().is_ok())
    };
    host.parse::<Ipv4Addr>().is_ok() || is_ipv6()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::request::forwarded::TrustedProxies;
    use actix_web::http::Method;
    use actix_web::test::TestRequest;
    use actix_web::web::Data;

    const PROXY: &str = "10.0.0.1";

    fn request(peer: &str, method: Method, headers: &[(&str, &str)]) -> HttpRequest {
        let request = TestRequest::default()
            .app_data(Data::new(TrustedProxies(vec![PROXY.parse().unwrap()])))
            .peer_addr(format!("{peer}:1234").parse().unwrap())
            .method(method)
            .insert_header((HOST, "192.168.1.7:8080"));
        let request =
            headers.iter().fold(request, |request, header| request.insert_header(*header));
        request.to_http_request()
    }

    fn passes(peer: &str, method: Method, headers: &[(&str, &str)]) -> bool {
        let request = request(peer, method, headers);
        assert!(HostNames::new(None).check(&request, false).is_ok(), "{headers:?}");
        HostNames::new(Some(&["Coordinator-Local".to_owned()])).check(&request, false).is_ok()
    }

    #[test]
    fn a_node_answers_to_its_own_names_to_addresses_and_to_localhost() {
        let is_allowed = |host| passes("127.0.0.1", Method::GET, &[("host", host)]);
        for host in [
            "",
            "localhost",
            "LocalHost:8080",
            "zkp.localhost:8080",
            "127.0.0.1",
            "192.168.1.7:8080",
            "[::1]",
            "[fe80::1]:8080",
            "coordinator-local:8080",
            "coordinator-local.",
        ] {
            assert!(is_allowed(host), "{host:?}");
        }
        for host in [
            "evil.example",
            "evil.example:8080",
            "localhost.evil.example",
            "127.0.0.1.evil.example",
            "evillocalhost",
            "coordinator-local.evil.example",
            "[::1].evil.example",
            "::1",
            "evil.example:80:80",
            " localhost",
        ] {
            assert!(!is_allowed(host), "{host:?}");
        }
    }

    #[test]
    fn only_programs_and_pages_of_the_nodes_own_hosts_may_change_anything() {
        let is_allowed = |method, headers: &[(&str, &str)]| passes("127.0.0.1", method, headers);
        for own in [
            &[][..],
            &[("origin", "http://192.168.1.7:8080")],
            &[("origin", "http://localhost:3000"), ("sec-fetch-site", "cross-site")],
            &[("origin", "https://Coordinator-Local")],
            &[("sec-fetch-site", "same-origin")],
            &[("sec-fetch-site", "none")],
        ] {
            assert!(is_allowed(Method::POST, own), "{own:?}");
        }
        for foreign in [
            &[("origin", "https://evil.example"), ("sec-fetch-site", "cross-site")][..],
            &[("origin", "https://evil.example")],
            &[("origin", "http://203.0.113.5")],
            &[("origin", "null")],
            &[("origin", "")],
            &[("sec-fetch-site", "cross-site")],
            &[("sec-fetch-site", "same-site")],
        ] {
            assert!(!is_allowed(Method::POST, foreign), "{foreign:?}");
            assert!(!is_allowed(Method::DELETE, foreign), "{foreign:?}");
            let is_link = foreign[0].0 != "origin";
            assert_eq!(is_allowed(Method::GET, foreign), is_link, "{foreign:?}");
        }
    }

    #[test]
    fn only_trusted_proxies_may_forward_and_gateways_need_no_entry() {
        let name = ("host", "zk.example");
        let gateway = (VIA_GATEWAY_HEADER, "192.0.2.1");
        for mark in ["x-forwarded-for", "x-forwarded-host", "forwarded", "via", "x-real-ip"] {
            let mark = (mark, "192.0.2.1");
            assert!(!passes("127.0.0.1", Method::GET, &[mark]), "{mark:?}");
            assert!(!passes("127.0.0.1", Method::GET, &[mark, gateway]), "{mark:?}");
            assert!(passes(PROXY, Method::POST, &[mark, name]), "{mark:?}");
            assert!(!passes(PROXY, Method::POST, &[mark, ("origin", "https://evil.example")]));
        }
        assert!(!passes(PROXY, Method::GET, &[name]), "a browser on the proxy's machine");
        assert!(passes("127.0.0.1", Method::POST, &[name, gateway]));
    }
}
