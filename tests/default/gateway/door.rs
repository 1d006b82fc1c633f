//! What a cluster without API keys refuses, and which links a command leaves unencrypted.

use crate::gateway::support::lab::{JoinMode, Lab};
use crate::gateway::support::{Client, DevNode, poll_until, said_with, succeeded, zkpnet};
use zkpnet_test_support::Bounded as _;

const TASKS: &str = "/api/v1/tasks";
const NAME: (&str, &str) = ("host", "other.example");
const PAGE: (&str, &str) = ("origin", "https://other.example");
const PROXY: (&str, &str) = ("x-forwarded-for", "192.0.2.1");

fn status(client: &Client, method: &str, path: &str, headers: &[(&str, &str)]) -> u16 {
    client.send(method, path, headers, b"").unwrap().status
}

#[test]
fn a_cluster_without_api_keys_refuses_other_sites_and_unknown_proxies() {
    let lab = Lab::new();
    let hosts = lab.hosts(1, "data");
    let _coordinator = lab.coordinator(&hosts[0], &JoinMode::Founds(&hosts));
    let (_wary, gateway) = lab.gateway(&hosts, &[]);
    let settings = [
        ("ZKPNET_HTTP__TRUSTED_PROXIES", "127.0.0.1".to_owned()),
        ("ZKPNET_HTTP__CORS_ORIGINS", PAGE.1.to_owned()),
        ("ZKPNET_HTTP__ALLOWED_HOSTS", "zk.example".to_owned()),
    ];
    let (_trusting, trusting) = lab.gateway(&hosts, &settings);
    for client in [&hosts[0].client(), &gateway, &trusting] {
        poll_until("a list of tasks", || {
            client.get(TASKS).ok().filter(|response| response.status == 200)
        });
    }
    let cancel = format!("{TASKS}/{}/cancel", uuid::Uuid::now_v7());
    for client in [&hosts[0].client(), &gateway] {
        for header in [NAME, PAGE, PROXY] {
            for (method, path) in [("GET", TASKS), ("POST", &cancel)] {
                assert_eq!(status(client, method, path, &[header]), 421, "{path} {header:?}");
            }
            for probe in ["/health", "/livez", "/readyz", "/metrics"] {
                assert_ne!(status(client, "GET", probe, &[header]), 421, "{probe} {header:?}");
            }
        }
    }
    // A page under a foreign name can send the headers that do not begin with `Sec-`.
    let imitation = [NAME, ("x-zkpnet-gateway", "1"), ("x-key-required", "true")];
    assert_eq!(status(&gateway, "GET", TASKS, &imitation), 421);
    assert_eq!(status(&hosts[0].client(), "GET", TASKS, &imitation), 421);
    for headers in [&[NAME, PROXY][..], &[PAGE], &[("host", "zk.example")]] {
        assert_eq!(status(&trusting, "GET", TASKS, headers), 200, "{headers:?}");
        assert_eq!(status(&trusting, "POST", &cancel, headers), 404, "{headers:?}");
    }
    assert_eq!(status(&trusting, "GET", TASKS, &[NAME]), 421);
}

#[test]
fn with_a_ca_file_a_command_sends_plain_http_only_if_the_address_says_so() {
    let folder = tempfile::tempdir().unwrap();
    succeeded(zkpnet().args(["tls", "init", "--host", "127.0.0.1", "--out"]).arg(folder.path()));
    let plain = DevNode::start(&folder.path().join("data"), &[]);
    let list = |server: &str| {
        let mut command = zkpnet();
        command.args(["task", "list", "--server", server]);
        command.env("ZKPNET_CA_FILE", folder.path().join("ca.pem")).bounded_output().unwrap()
    };
    let refused = said_with(3, &list(plain.client.address()));
    assert!(refused.contains("begin --server with http://"), "{refused}");
    said_with(0, &list(&format!("http://{}", plain.client.address())));
}
