//! A gateway that everyone can reach: web pages, forged headers, and what goes through to the
//! coordinators.

use crate::gateway::fake::{Fake, MockReply, answer};
use crate::gateway::support::{DevNode, poll_until};
use crate::gateway::test_gateway::{TestGateway, options};
use serde_json::json;
use zkpnet_gateway::GatewayOptions;
use zkpnet_http::{HttpOptions, PAGES, Permission, RULES};
use zkpnet_test_support::http::HttpClient;

const PAGE: &str = "https://app.example";

/// A coordinator that answers everything.
fn coordinator() -> Fake {
    let fake = Fake::start(true, |_| answer(200, &json!({})));
    fake.set_page(answer(200, &json!({})));
    fake
}

/// The values of a header in the last request that reached the coordinator.
fn last_seen(fake: &Fake, name: &str) -> Vec<String> {
    let seen = fake.seen();
    let headers = seen.last().unwrap().headers.iter().filter(|(named, _)| named == name);
    headers.map(|(_, value)| value.clone()).collect()
}

#[test]
fn a_web_page_can_read_answers_only_if_its_origin_is_configured() {
    let fake = coordinator();
    for (origins, allowed, has_credentials) in [
        (&[][..], None, false),
        (&["https://other.example"], None, false),
        (&["https://other.example", PAGE], Some(PAGE), true),
        (&["*"], Some("*"), false),
    ] {
        let usual = options(&[fake.addr]);
        let cors_origins = origins.iter().map(|&origin| origin.to_owned()).collect();
        let http = HttpOptions { cors_origins, ..usual.http.clone() };
        let gateway = TestGateway::start(GatewayOptions { http, ..usual });
        let response = gateway.send("GET", "/api/v1/tasks", &[("origin", PAGE)], b"");
        assert_eq!(response.status, 200);
        assert_eq!(response.header("access-control-allow-origin"), allowed, "{origins:?}");
        let credentials = allowed.and(response.header("access-control-allow-credentials"));
        assert_eq!(credentials.is_some(), has_credentials, "{origins:?}");
        assert_eq!(response.header("vary").is_some(), !origins.is_empty(), "{origins:?}");
    }
}

#[test]
fn a_browser_asks_for_permission_without_a_key() {
    let folder = tempfile::tempdir().unwrap();
    let settings = [("ZKPNET_AUTH__REQUIRED", "true"), ("ZKPNET_HTTP__CORS_ORIGINS", PAGE)];
    let node = DevNode::start(folder.path(), &settings);
    let send = |method: &str, page: &str| {
        let headers = [
            ("origin", page),
            ("content-type", "application/json"),
            ("access-control-request-method", "POST"),
        ];
        node.client.send(method, "/api/v1/tasks/merkle", &headers, b"").unwrap()
    };
    let allowed = "access-control-allow-origin";
    let preflight = send("OPTIONS", PAGE);
    assert_eq!((preflight.status, preflight.header(allowed)), (200, Some(PAGE)));
    let refused = send("POST", PAGE);
    for (response, header) in [(&preflight, "allow"), (&refused, "expose")] {
        let headers = response.header(&format!("access-control-{header}-headers")).unwrap();
        assert!(headers.contains("x-commit-index"), "{headers}");
    }
    let permitted = preflight.header("access-control-allow-headers").unwrap();
    assert!(permitted.contains("authorization") && permitted.contains("sindri-client"));
    assert_eq!((refused.status, refused.header(allowed)), (401, Some(PAGE)), "it can read why");
    for method in ["OPTIONS", "POST"] {
        let foreign = send(method, "https://evil.example");
        assert_eq!((foreign.status, foreign.header(allowed)), (401, None), "{method}");
    }
    let no_preflight = [("origin", PAGE), ("access-control-request-method", "no method")];
    let response = node.client.send("OPTIONS", "/api/v1/tasks", &no_preflight, b"").unwrap();
    assert_eq!(response.status, 401, "only a preflight needs no key");
}

#[test]
fn only_a_trusted_proxy_says_who_the_client_is() {
    let fake = coordinator();
    for (proxies, list, expected) in [
        (&[][..], "203.0.113.9", "127.0.0.1"),
        (&["192.0.2.1"], "203.0.113.9", "127.0.0.1"),
        (&["127.0.0.0/8"], "198.51.100.1, 203.0.113.9, 127.0.0.2", "203.0.113.9"),
    ] {
        let usual = options(&[fake.addr]);
        let trusted_proxies = proxies.iter().map(|proxy| proxy.parse().unwrap()).collect();
        let http = HttpOptions { trusted_proxies, ..usual.http.clone() };
        let gateway = TestGateway::start(GatewayOptions { http, ..usual });
        gateway.send("GET", "/api/v1/tasks", &[("x-forwarded-for", list)], b"");
        assert_eq!(last_seen(&fake, "sec-zkpnet-via-gateway"), [expected], "{proxies:?}");
    }
}

#[test]
fn the_audit_log_of_a_coordinator_has_the_address_of_the_gateways_client() {
    let folder = tempfile::tempdir().unwrap();
    let settings =
        [("ZKPNET_AUTH__REQUIRED", "true"), ("ZKPNET_HTTP__TRUSTED_PROXIES", "127.0.0.1")];
    let node = DevNode::start(folder.path(), &settings);
    let usual = options(&[node.client.address().parse().unwrap()]);
    let trusted_proxies = vec!["127.0.0.1".parse().unwrap()];
    let http = HttpOptions { trusted_proxies, ..usual.http.clone() };
    let gateway = TestGateway::start(GatewayOptions { http, ..usual });
    let token = std::fs::read_to_string(folder.path().join("admin.token")).unwrap();
    let bearer = format!("Bearer {}", token.trim());
    let headers = [("authorization", bearer.as_str()), ("x-forwarded-for", "203.0.113.9")];
    assert_eq!(gateway.post("/api/v1/keys", &headers, "{}").status, 400, "the key has no name");
    poll_until("the line in the audit log", || {
        let is_wanted =
            |line: &str| line.contains("zkpnet::audit") && line.contains("client=203.0.113.9");
        node.said().lines().any(is_wanted).then_some(())
    });
}

#[test]
fn a_location_has_the_path_prefix_of_a_trusted_proxy_once() {
    let folder = tempfile::tempdir().unwrap();
    let node = DevNode::start(folder.path(), &[("ZKPNET_HTTP__TRUSTED_PROXIES", "127.0.0.1")]);
    let [trusting, wary] = ["127.0.0.1", "127.0.0.2"].map(|proxy| {
        let usual = options(&[node.client.address().parse().unwrap()]);
        let trusted_proxies = vec![proxy.parse().unwrap()];
        let http = HttpOptions { trusted_proxies, ..usual.http.clone() };
        TestGateway::start(GatewayOptions { http, ..usual })
    });
    let path = "/api/v1/tasks/merkle";
    let body = r#"{"leaves": ["0x1"], "leaf_index": 0}"#;
    let ignored = ["/", "zk", "//host", "/\\host", "/a/../b", "/a?b"].map(|sent| (sent, ""));
    for (sent, added) in [("/zk", "/zk"), ("/a/zk/", "/a/zk")].into_iter().chain(ignored) {
        let headers = [("x-forwarded-prefix", sent), ("idempotency-key", "one")];
        let direct = HttpClient::new(node.client.address().parse().unwrap());
        for (response, prefix) in [
            (direct.post(path, &headers, body), added),
            (trusting.post(path, &headers, body), added),
            (wary.post(path, &headers, body), ""),
        ] {
            let task = response.body["task_id"].as_str().unwrap();
            let expected = format!("{prefix}/api/v1/tasks/{task}");
            assert_eq!(response.header("location"), Some(&*expected), "{sent}");
        }
    }
}

#[test]
fn a_client_cannot_change_whether_it_needs_a_key() {
    let fake = coordinator();
    for (requires_keys, expected) in [(true, &["true"][..]), (false, &[])] {
        let gateway = TestGateway::start(GatewayOptions { requires_keys, ..options(&[fake.addr]) });
        let forged = [("x-key-required", "false"), ("connection", "x-key-required")];
        gateway.send("GET", "/api/v1/tasks", &forged, b"");
        assert_eq!(last_seen(&fake, "x-key-required"), expected);
    }
}

#[test]
fn a_login_and_its_redirect_go_through_once() {
    let cookie = "zkpnet_login=x; Path=/; HttpOnly";
    let headers = vec![("location", "/tasks".to_owned()), ("set-cookie", cookie.to_owned())];
    let fake = Fake::start(true, move |_| MockReply::Http(303, headers.clone(), String::new()));
    let response = TestGateway::before(&[fake.addr]).send("POST", "/login", &[], b"key=zkp_x");
    assert_eq!((response.status, response.header("location")), (303, Some("/tasks")));
    assert_eq!(response.header("set-cookie"), Some(cookie));
    assert_eq!(fake.seen().len(), 1);
}

#[test]
fn every_route_for_tenants_goes_through() {
    let fake = coordinator();
    let gateway = TestGateway::before(&[fake.addr]);
    let is_forwarded = |path: &str, permission: Permission| {
        permission != Permission::None && !path.starts_with("/api/v1/cluster/")
    };
    let rules = RULES.iter().filter(|rule| is_forwarded(rule.1, rule.2));
    for (method, path, _) in rules.chain(PAGES) {
        let id = "01890a5d-ac96-774b-bcce-b302099a8057";
        let concrete = |part: &'static str| if part.starts_with('{') { id } else { part };
        let target = path.split('/').map(concrete).collect::<Vec<_>>().join("/");
        let body: &[u8] = if *method == "GET" { b"" } else { b"{}" };
        let response = gateway.send(method, &target, &[("content-type", "application/json")], body);
        assert!(![404, 405].contains(&response.status), "{method} {path}: {}", response.text);
    }
}
