//! The OpenAPI description: it is equal to the stored file, and it is true of the served paths.

use crate::api::service::Service;
use serde_json::Value;
use std::path::Path;

const METHODS: [&str; 5] = ["get", "post", "put", "delete", "patch"];

#[test]
fn the_description_is_the_one_that_is_held() {
    let file = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/default/api/openapi.json");
    let now: Value = serde_json::from_str(zkpnet_http::openapi_json()).unwrap();
    let now = serde_json::to_string_pretty(&now).unwrap() + "\n";
    if std::env::var_os("UPDATE_SNAPSHOTS").is_some() {
        std::fs::write(&file, &now).unwrap();
    }
    let held = std::fs::read_to_string(&file).unwrap_or_default();
    let first = held.lines().zip(now.lines()).position(|(held, now)| held != now).unwrap_or(0) + 1;
    assert!(
        held == now,
        "the API has changed (first at line {first}); \
         if that is intended, run the test with UPDATE_SNAPSHOTS=1 and commit the file"
    );
}

#[test]
fn the_served_description_is_openapi_3_1() {
    let response = Service::shared().get("/openapi.json");
    assert_eq!(response.text, zkpnet_http::openapi_json());
    assert!(response.json()["openapi"].as_str().unwrap().starts_with("3.1"));
}

/// The path with a value for each parameter.
pub(crate) fn concrete(path: &str) -> String {
    path.replace("{id}", "01890a5d-ac96-774b-bcce-b302099a8057").replace("{action}", "promote")
}

#[test]
fn every_described_path_takes_its_methods_and_no_other() {
    let service = Service::shared();
    let document: Value = serde_json::from_str(zkpnet_http::openapi_json()).unwrap();
    for (path, operations) in document["paths"].as_object().unwrap() {
        for method in METHODS {
            // A stream of events would not end. This id makes it an error.
            let headers = [("last-event-id", "none")];
            let response = service.send(&method.to_uppercase(), &concrete(path), &headers, b"");
            if operations.get(method).is_some() {
                let is_missing = matches!(response.status, 404 | 405)
                    && ["unknown_path", "method_not_allowed"]
                        .contains(&response.problem()["code"].as_str().unwrap());
                assert!(!is_missing, "{method} {path}: {}", response.text);
            } else {
                assert_eq!(response.status, 405, "{method} {path}: {}", response.text);
            }
        }
    }
}

#[test]
fn no_described_change_can_be_made_by_a_page_of_another_site() {
    let service = Service::shared();
    let document: Value = serde_json::from_str(zkpnet_http::openapi_json()).unwrap();
    let paths = document["paths"].as_object().unwrap().iter();
    let changes = paths.filter(|(_, operations)| operations.get("post").is_some());
    for path in changes.map(|(path, _)| concrete(path)) {
        // A browser sends this without asking first, because the headers are its own.
        let page = [("origin", "https://evil.example"), ("sec-fetch-site", "cross-site")];
        let refused = service.send("POST", &path, &page, b"");
        assert_eq!((refused.status, refused.problem_code().as_str()), (421, "unknown_host"));
        let program = service.send("POST", &path, &[], b"");
        assert_ne!(program.status, 421, "{path}: {}", program.text);
    }
}

#[test]
fn every_reference_of_the_description_leads_somewhere() {
    fn references<'a>(value: &'a Value, found: &mut Vec<&'a str>) {
        match value {
            Value::Object(object) => {
                found.extend(object.get("$ref").and_then(Value::as_str));
                object.values().for_each(|value| references(value, found));
            }
            Value::Array(items) => items.iter().for_each(|item| references(item, found)),
            _ => {}
        }
    }
    let document: Value = serde_json::from_str(zkpnet_http::openapi_json()).unwrap();
    let mut found = Vec::new();
    references(&document, &mut found);
    assert!(!found.is_empty());
    for reference in found {
        let pointer = reference.strip_prefix('#').unwrap();
        assert!(document.pointer(pointer).is_some(), "{reference}");
    }
}
