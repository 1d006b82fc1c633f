//! Tokens of an identity provider, in place of API keys.

use aws_lc_rs::hmac;
use aws_lc_rs::rand::SystemRandom;
use aws_lc_rs::signature::{ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair, KeyPair as _};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::time::UNIX_EPOCH;
use zkpnet_test_support::{Client, DevNode, Response, poll_until};

const ISSUER: &str = "https://id.example/realms/shop";

/// An identity provider with one key.
struct Provider {
    key: EcdsaKeyPair,
    key_id: &'static str,
    random: SystemRandom,
}

impl Provider {
    fn new(key_id: &'static str) -> Self {
        let kind = &ECDSA_P256_SHA256_FIXED_SIGNING;
        let random = SystemRandom::new();
        let document = EcdsaKeyPair::generate_pkcs8(kind, &random).unwrap();
        let key = EcdsaKeyPair::from_pkcs8(kind, document.as_ref()).unwrap();
        Self { key, key_id, random }
    }

    fn key_set(&self) -> String {
        let point: &[u8] = self.key.public_key().as_ref();
        let [x, y] = [&point[1..33], &point[33..]].map(|half| URL_SAFE_NO_PAD.encode(half));
        let id = self.key_id;
        json!({"keys": [{"kty": "EC", "crv": "P-256", "kid": id, "x": x, "y": y}]}).to_string()
    }

    /// The claims of a client that may prove, with some changes, and signed.
    fn token(&self, changes: &Value) -> String {
        let signed = unsigned(&json!({"alg": "ES256", "kid": self.key_id}), changes);
        let signature = self.key.sign(&self.random, signed.as_bytes()).unwrap();
        format!("{signed}.{}", URL_SAFE_NO_PAD.encode(signature))
    }
}

fn unsigned(header: &Value, changes: &Value) -> String {
    let mut claims = json!({
        "iss": ISSUER, "aud": "zkpnet", "sub": "client-7", "exp": in_seconds(600),
        "zkpnet_tenant": "shop", "zkpnet_role": "prove",
    });
    for (name, value) in changes.as_object().unwrap() {
        claims[name] = value.clone();
    }
    [header, &claims].map(|part| URL_SAFE_NO_PAD.encode(part.to_string())).join(".")
}

fn in_seconds(seconds: i64) -> i64 {
    UNIX_EPOCH.elapsed().unwrap().as_secs().cast_signed() + seconds
}

fn get(client: &Client, path: &str, token: &str) -> Response {
    let bearer = format!("Bearer {token}");
    client.send("GET", path, &[("authorization", &bearer)], b"").unwrap()
}

#[test]
fn a_token_of_the_identity_provider_gives_a_tenant_and_a_role() {
    let folder = tempfile::tempdir().unwrap();
    let (data, key_file) = (folder.path().join("data"), folder.path().join("jwks.json"));
    let provider = Provider::new("first");
    std::fs::write(&key_file, provider.key_set()).unwrap();
    let settings = [
        ("ZKPNET_AUTH__REQUIRED", "true"),
        ("ZKPNET_AUTH__JWT_KEY_FILE", key_file.to_str().unwrap()),
        ("ZKPNET_AUTH__JWT_ISSUER", ISSUER),
        ("ZKPNET_AUTH__JWT_AUDIENCE", "zkpnet"),
    ];
    let node = DevNode::start(&data, &settings);
    let client = &node.client;
    let operator = json!({"zkpnet_tenant": "default", "zkpnet_role": "admin"});
    let bearer = format!("Bearer {}", provider.token(&operator));
    let headers = [("authorization", bearer.as_str())];
    let tenant = client.post("/api/v1/tenants", &headers, &json!({"name": "shop"})).unwrap();
    assert_eq!(tenant.status, 201, "{}", tenant.text);
    poll_until("the audit log", || node.said().contains("client-7").then_some(()));

    let usage = get(client, "/api/v1/usage", &provider.token(&json!({}))).json();
    assert_eq!((&usage["tenant"], &usage["role"]), (&json!("shop"), &json!("prove")));
    let tree = json!({"leaves": ["0x1"], "leaf_index": 0});
    client.post("/api/v1/tasks/merkle", &headers, &tree).unwrap();
    let tasks = get(client, "/api/v1/tasks", &provider.token(&operator)).json();
    assert_eq!(tasks["tasks"][0]["submitted_by"], "jwt:client-7");
    // The role is too small for the first, and no role of another tenant permits the second.
    for (path, role) in [("/api/v1/keys", "prove"), ("/api/v1/tenants", "admin")] {
        let response = get(client, path, &provider.token(&json!({"zkpnet_role": role})));
        assert_eq!(
            (response.status, response.problem_code().as_str()),
            (403, "forbidden"),
            "{path}"
        );
    }

    let point: &[u8] = provider.key.public_key().as_ref();
    let symmetric = unsigned(&json!({"alg": "HS256", "kid": "first"}), &json!({}));
    let code = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, point), symmetric.as_bytes());
    let wrong = [
        provider.token(&json!({"exp": in_seconds(-120)})),
        provider.token(&json!({"aud": "another-service"})),
        provider.token(&json!({"iss": "https://id.example/realms/other"})),
        provider.token(&json!({"zkpnet_tenant": "nobody"})),
        provider.token(&json!({"zkpnet_role": "owner"})),
        Provider::new("first").token(&json!({})),
        Provider::new("unknown").token(&json!({})),
        format!("{}.", unsigned(&json!({"alg": "none", "kid": "first"}), &json!({}))),
        format!("{symmetric}.{}", URL_SAFE_NO_PAD.encode(code)),
        format!("{}{}", provider.token(&json!({})), "A".repeat(8192)),
    ];
    let reasons: BTreeSet<String> = wrong
        .iter()
        .map(|token| {
            let response = get(client, "/api/v1/usage", token);
            assert_eq!(response.status, 401, "{}", response.text);
            response.problem()["detail"].to_string()
        })
        .collect();
    assert_eq!(reasons.len(), 1, "the answer tells what is wrong: {reasons:?}");
    assert!(!node.said().contains("eyJ"), "a token is in the log");

    // A token for a deleted tenant does not open the next tenant with that name.
    let status = |changes: Value| get(client, "/api/v1/usage", &provider.token(&changes)).status;
    assert_eq!(client.send("DELETE", "/api/v1/tenants/shop", &headers, b"").unwrap().status, 200);
    assert_eq!(status(json!({"iat": in_seconds(5)})), 401);
    client.post("/api/v1/tenants", &headers, &json!({"name": "shop"})).unwrap();
    let tokens = [json!({}), json!({"iat": in_seconds(-300)}), json!({"iat": in_seconds(5)})];
    assert_eq!(tokens.map(status), [401, 401, 200]);
}

#[test]
fn a_new_file_of_keys_replaces_the_earlier_keys() {
    let folder = tempfile::tempdir().unwrap();
    let data = folder.path().join("data");
    let key_file = folder.path().join("jwks.json");
    let [first, second] = ["first", "second"].map(Provider::new);
    std::fs::write(&key_file, first.key_set()).unwrap();
    let settings = [
        ("ZKPNET_AUTH__JWT_KEY_FILE", key_file.to_str().unwrap()),
        ("ZKPNET_AUTH__JWT_ISSUER", ISSUER),
        ("ZKPNET_AUTH__JWT_AUDIENCE", "zkpnet"),
    ];
    let node = DevNode::start(&data, &settings);
    let status = |provider: &Provider| {
        let token = provider.token(&json!({"zkpnet_tenant": "default"}));
        get(&node.client, "/api/v1/usage", &token).status
    };
    assert_eq!((status(&first), status(&second)), (200, 401));
    // A file that is only half written changes nothing.
    std::fs::write(&key_file, "{\"keys\": [").unwrap();
    poll_until("the warning", || node.said().contains("the old ones stay").then_some(()));
    assert_eq!(status(&first), 200);
    std::fs::write(&key_file, second.key_set()).unwrap();
    poll_until("the new key", || (status(&second) == 200).then_some(()));
    assert_eq!(status(&first), 401);
}

#[test]
fn tokens_of_keycloak_and_kubernetes_work_and_an_unknown_key_is_in_the_log() {
    let folder = tempfile::tempdir().unwrap();
    let data = folder.path().join("data");
    let key_file = folder.path().join("jwks.json");
    let provider = Provider::new("first");
    std::fs::write(&key_file, provider.key_set()).unwrap();
    let settings = [
        ("ZKPNET_AUTH__JWT_KEY_FILE", key_file.to_str().unwrap()),
        ("ZKPNET_AUTH__JWT_ISSUER", ISSUER),
        ("ZKPNET_AUTH__JWT_AUDIENCE", "zkpnet"),
        ("ZKPNET_AUTH__JWT_TENANT_CLAIM", "azp"),
        ("ZKPNET_AUTH__JWT_ROLE_CLAIM", "realm_access.roles"),
        ("ZKPNET_AUTH__JWT_SUBJECTS", "system:serviceaccount:shop:web=default/read"),
    ];
    let node = DevNode::start(&data, &settings);
    let usage = |changes: Value| get(&node.client, "/api/v1/usage", &provider.token(&changes));
    let keycloak = json!({"azp": "default", "realm_access": {"roles": ["uma", "prove"]}});
    assert_eq!(usage(keycloak).json()["role"], "prove");
    let account = |name: &str| {
        let subject = format!("system:serviceaccount:shop:{name}");
        json!({"sub": subject, "aud": ["zkpnet"], "kubernetes.io": {"namespace": "shop"}})
    };
    let listed = usage(account("web")).json();
    assert_eq!((&listed["tenant"], &listed["role"]), (&json!("default"), &json!("read")));
    assert_eq!(usage(account("other")).status, 401);
    let mut timeless = account("web");
    timeless["exp"] = json!({"$serde_json::private::RawValue": in_seconds(600).to_string()});
    assert_eq!(usage(timeless).status, 401);

    let rotated = Provider::new("rotated-key").token(&json!({}));
    for _ in 0..20 {
        assert_eq!(get(&node.client, "/api/v1/usage", &rotated).status, 401);
    }
    // The log keeps its order, so this request's line follows all warnings.
    node.client.get("/the-last-request").unwrap();
    let log =
        poll_until("the log", || Some(node.said()).filter(|log| log.contains("the-last-req")));
    assert!((1..10).contains(&log.matches("rotated-key").count()), "{log}");
}
