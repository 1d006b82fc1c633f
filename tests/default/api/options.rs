//! Each option of a request is obeyed or refused, at a coordinator and through a gateway.

use crate::api::description::concrete;
use crate::api::http::HttpClient;
use crate::api::service::Service;
use serde_json::json;
use zkpnet_http::{Permission, RULES};
use zkpnet_test_support::lab::{JoinMode, Lab};

const JSON: (&str, &str) = ("content-type", "application/json");
const PROVE: &str = "/api/v1/circuits/range/prove";
const GENERATE: &str = "/api/v1/proof/generate";

#[test]
fn every_route_of_the_api_refuses_an_unknown_parameter() {
    let routes = RULES.iter().filter(|(_, _, permission)| *permission != Permission::None);
    for (method, route, _) in routes {
        let path = format!("{}?colour=red", concrete(route));
        let refused = Service::shared().send(method, &path, &[JSON], b"");
        assert_eq!(refused.status, 400, "{method} {path}: {}", refused.text);
        assert_eq!(refused.problem()["field"], "colour", "{method} {path}");
    }
    assert_eq!(Service::shared().get("/readyz?from=monitor").status, 200);
}

fn assert_options_are_refused(client: &HttpClient, bearer: &str) {
    let inputs = json!({"value": 34, "blinding": "0x7c1e94d2a85f03b6e9417ad0c35b82f6d1", "min": 18, "max": 150, "message": 0});
    let task = json!({"inputs": inputs}).to_string();
    let order = json!({"circuit_name": "range", "inputs": inputs});
    let mut unkept = order.clone();
    unkept["keep_inputs"] = json!(false);
    let token = ("authorization", bearer);
    let refused_field = |method, path: &str, header, body: &str| {
        let refused = client.send(method, path, &[JSON, token, header], body.as_bytes());
        assert_eq!(refused.status, 400, "{method} {path}: {}", refused.text);
        refused.problem()["field"].as_str().unwrap().to_owned()
    };
    let usual = ("accept", "*/*");
    for (query, field) in [
        ("keep_inputs=false", "keep_inputs"),
        ("wait=1s&priority=high", "priority"),
        ("wait=30", "wait"),
        ("wait=1s&wait=2s", "wait"),
    ] {
        assert_eq!(refused_field("POST", &format!("{PROVE}?{query}"), usual, &task), field);
        let generate = format!("{GENERATE}?{query}");
        assert_eq!(refused_field("POST", &generate, usual, &order.to_string()), field);
    }
    assert_eq!(refused_field("POST", GENERATE, usual, &unkept.to_string()), "keep_inputs");
    let upload = format!("/api/v1/uploads/{:064}", 0);
    for (path, field) in
        [("/api/v1/cluster?files=yes", "files"), (&format!("{upload}?bytes=many"), "bytes")]
    {
        assert_eq!(refused_field("GET", path, usual, ""), field);
    }
    assert_eq!(refused_field("GET", "/api/v1/tasks", usual, r#"{"limit": 1}"#), "body");
    let key = ("idempotency-key", "once");
    assert_eq!(refused_field("POST", "/api/v1/keys", key, r#"{"name": "a"}"#), "Idempotency-Key");
    assert_eq!(refused_field("DELETE", "/api/v1/circuits/a", ("if-match", "*"), ""), "If-Match");
    let chunk = ("content-range", "bytes 0-3/8");
    assert_eq!(refused_field("POST", PROVE, chunk, &task), "Content-Range");
    let packed = [JSON, ("content-encoding", "gzip")];
    assert_eq!(client.send("POST", PROVE, &packed, task.as_bytes()).status, 415);
    // A read is safe to repeat as it is.
    assert_eq!(client.send("GET", "/api/v1/tasks", &[key], b"").json()["tasks"], json!([]));
}

#[test]
fn an_option_that_would_have_no_effect_is_refused_and_stores_nothing() {
    let lab = Lab::new();
    let hosts = lab.hosts(1, "data");
    let mut coordinator = lab.coordinator(&hosts[0], &JoinMode::Founds(&hosts));
    coordinator.until_ready(&hosts[0].client());
    let (mut process, gateway) = lab.gateway(&hosts, &[]);
    process.until_ready(&gateway);
    let bearer = format!("Bearer {}", std::fs::read_to_string(lab.path("token")).unwrap().trim());
    for client in [hosts[0].client(), gateway] {
        assert_options_are_refused(&HttpClient::new(client.address().parse().unwrap()), &bearer);
    }
}
