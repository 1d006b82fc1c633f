//! The shipped load balancers in front of real nodes, with plain HTTP and with HTTPS.

use super::{Haproxy, Nginx, haproxy_of, nginx_of, replaced};
use crate::acceptance::{Service, main_job};
use serde_json::json;
use std::io::Write as _;
use std::net::TcpStream;
use std::path::Path;
use std::process::Command;
use std::time::Duration;
use zkpnet_test_support::Bounded as _;
use zkpnet_test_support::files;
use zkpnet_test_support::lab::{Host, JoinMode, Lab, submit_until_taken};
use zkpnet_test_support::system::symlink;
use zkpnet_test_support::{Client, Process, metric, poll_for, poll_until, succeeded, zkpnet};

/// Coordinators and a gateway.
struct Nodes {
    processes: Vec<Process>,
    hosts: Vec<Host>,
    gateway: Client,
    lab: Lab,
}

impl Nodes {
    /// Starts the nodes with the settings for each role, and waits until they are ready.
    fn start(
        lab: Lab,
        count: usize,
        settings: impl Fn(&str) -> Vec<(&'static str, String)>,
    ) -> Self {
        let hosts = lab.hosts(count, "data");
        let mut own = settings("coordinator");
        // The lab's short leases are for tests that lose workers.
        own.push(("ZKPNET_TASKS__LEASE_DURATION", "30s".to_owned()));
        let start = |host| lab.coordinator_with(host, &JoinMode::Founds(&hosts), &own);
        let mut processes: Vec<Process> = hosts.iter().map(start).collect();
        let (process, gateway) = lab.gateway(&hosts, &settings("gateway"));
        processes.push(process);
        let nodes = Self { processes, hosts, gateway, lab };
        let scheme =
            if own.iter().any(|(name, _)| name.contains("TLS")) { "https" } else { "http" };
        for address in [nodes.coordinators(), nodes.gateways()].concat() {
            let mut check = zkpnet();
            check.args(["healthcheck", "--ready", "--server", &format!("{scheme}://{address}")]);
            poll_until("a node to be ready", || {
                check.bounded_output().unwrap().status.success().then_some(())
            });
        }
        nodes
    }

    fn start_worker(&mut self) {
        self.processes.push(self.lab.worker(&self.hosts));
    }

    fn gateways(&self) -> Vec<String> {
        vec![self.gateway.address().to_owned()]
    }

    fn coordinators(&self) -> Vec<String> {
        self.hosts.iter().map(|host| host.client().address().to_owned()).collect()
    }

    fn nginx(&self, text: &str, name: &str) -> Nginx {
        nginx_of(text, name, &self.gateways())
    }

    /// Returns when HAProxy has checked all servers, and knows one leader.
    fn haproxy(&self, text: String, name: &str) -> Haproxy {
        let haproxy = haproxy_of(text, name, &self.gateways(), &self.coordinators());
        poll_until("HAProxy to know the leader", || {
            let page = haproxy.own.get("/stats;csv").ok()?.text;
            let servers = page.lines().filter(|line| line.starts_with("leader,coordinator-"));
            let up: Vec<&str> = servers.filter(|line| line.contains(",UP")).collect();
            matches!(up[..], [leader] if leader.contains(",L7OK,")).then_some(())
        });
        haproxy
    }

    /// The service at this URL for a new tenant, which has to upload all its files.
    fn service(&self, url: String, tenant: &str, ca_file: Option<&Path>) -> Service {
        let operate = |arguments: &[&str]| {
            let mut command = zkpnet();
            command.args(arguments).args(["--server", &url]);
            command.envs(ca_file.map(|file| ("ZKPNET_CA_FILE", file)));
            succeeded(command.arg("--token-file").arg(self.lab.path("token")))
        };
        operate(&["tenant", "add", tenant]);
        let key = operate(&["keys", "create", "job", "--role", "admin", "--tenant", tenant]);
        Service { url, api_key: Some(key.trim().to_owned()), ca_file: ca_file.map(Path::to_owned) }
    }
}

fn with_keys(_role: &str) -> Vec<(&'static str, String)> {
    vec![("ZKPNET_AUTH__REQUIRED", "true".to_owned())]
}

/// Sends the dashboard's form as a browser does over plain HTTP, without `Sec-Fetch-Site`.
fn log_in(proxy: &Client, key: &str) {
    let origin = format!("http://{}", proxy.address());
    let headers = [("origin", &*origin), ("content-type", "application/x-www-form-urlencoded")];
    let response = proxy.send("POST", "/login", &headers, format!("key={key}").as_bytes()).unwrap();
    assert!(response.header("set-cookie").is_some(), "{response:?}");
}

#[test]
#[ignore = "needs HAProxy, nginx and curl"]
fn the_main_job_and_the_login_work_through_nginx_and_both_entrances_of_haproxy() {
    let mut nodes = Nodes::start(Lab::new(), 3, with_keys);
    nodes.start_worker();
    let nginx = nodes.nginx(&files::text("docker/nginx.conf"), "nginx-job");
    let haproxy = nodes.haproxy(files::text("docker/haproxy.cfg"), "haproxy-job");
    for (tenant, proxy) in [("a", &haproxy.coordinators), ("b", &haproxy.api), ("c", &nginx.api)] {
        let service = nodes.service(format!("http://{}", proxy.address()), tenant, None);
        main_job(&service);
        log_in(proxy, service.api_key.as_ref().unwrap());
    }
    nginx.assert_no_failure_and_no_temporary_file();
}

#[test]
#[ignore = "needs HAProxy, nginx and curl"]
fn a_wait_ends_when_its_client_leaves_a_proxy_and_a_large_body_gets_the_nodes_refusal() {
    let settings =
        [("ZKPNET_HTTP__WAIT_MAX", "10m"), ("ZKPNET_HTTP__TRUSTED_PROXIES", "127.0.0.1")];
    let nodes = Nodes::start(Lab::new(), 1, |_| settings.map(|(k, v)| (k, v.to_owned())).into());
    let nginx = nodes.nginx(&files::text("docker/nginx.conf"), "nginx-wait");
    let aborting = files::text("docker/haproxy.cfg").replace("# option abort", "option abort");
    let haproxy = nodes.haproxy(aborting, "haproxy-wait");
    // There is no worker, so the task does not end.
    let task = submit_until_taken(&nodes.gateway, 1);
    let coordinator = nodes.hosts[0].client();
    let entrances = [
        (&nginx.api, &nodes.gateway),
        (&haproxy.api, &nodes.gateway),
        (&haproxy.coordinators, &coordinator),
    ];
    for (proxy, node) in entrances {
        // The request for the metrics counts, too. The limit is below the proxies' own.
        let until_waiting = |count: u64| {
            poll_for(Duration::from_secs(60), &format!("{count} waits"), || {
                let page = node.get("/metrics").ok()?.text;
                (metric(&page, "zkpnet_http_requests_in_flight") == count + 1).then_some(())
            });
        };
        let wait = |_| {
            let mut stream = TcpStream::connect(proxy.address()).unwrap();
            let head = format!("GET /api/v1/tasks/{task}?wait=10m HTTP/1.1\r\nhost: localhost");
            write!(stream, "{head}\r\n\r\n").unwrap();
            stream
        };
        let streams = [(); 5].map(wait);
        until_waiting(5);
        drop(streams);
        until_waiting(0);

        let body = json!({"leaves": ["0".repeat(11 << 20)]});
        let refused = proxy.post("/api/v1/tasks/merkle", &[], &body).unwrap();
        assert_eq!(refused.problem_code(), "body_too_large");
    }
}

/// Runs the manual's commands that turn HTTPS on. Returns the files of nginx and of HAProxy, which
/// read their certificates from this folder.
fn with_https(folder: &Path) -> [String; 2] {
    let page = files::text("docs/gateway.md");
    let section = page.split_once("## Behind nginx or HAProxy").unwrap().1;
    let commands = section.split_once("```sh\n").unwrap().1.split_once("```").unwrap().0;
    symlink(files::path("docker"), folder.join("docker"));
    let certificates = "cp gateway.pem cert.pem; cp gateway-key.pem key.pem
        cat cert.pem key.pem > proxy.pem";
    let script = format!("{commands}{certificates}");
    succeeded(Command::new("sh").args(["-ec", &script]).current_dir(folder));
    [("nginx.conf", "/etc/nginx/tls"), ("haproxy.cfg", "/etc/haproxy/tls")].map(|(file, tls)| {
        let text = std::fs::read_to_string(folder.join(file)).unwrap();
        replaced(&text, tls, folder.to_str().unwrap())
    })
}

#[test]
#[ignore = "needs HAProxy, nginx and curl"]
fn with_the_manuals_changes_the_proxies_use_https_on_both_sides_and_check_the_nodes() {
    let lab = Lab::new();
    let [tls, other] = ["tls", "other"].map(|name| lab.path(name));
    for folder in [&tls, &other] {
        succeeded(zkpnet().args(["tls", "init", "--host", "127.0.0.1", "--out"]).arg(folder));
    }
    let file = |name: &str| tls.join(name).display().to_string();
    let mut nodes = Nodes::start(lab, 1, |role| {
        let mut settings = with_keys(role);
        settings.push(("ZKPNET_HTTP__TLS_CERT_FILE", file(&format!("{role}.pem"))));
        settings.push(("ZKPNET_HTTP__TLS_KEY_FILE", file(&format!("{role}-key.pem"))));
        settings.extend((role == "gateway").then(|| ("ZKPNET_GATEWAY__CA_FILE", file("ca.pem"))));
        settings
    });
    nodes.start_worker();
    let [for_nginx, for_haproxy] = with_https(&tls);
    let named = replaced(&for_nginx, "ssl_name gateway;", r#"ssl_name "zkpnet gateway";"#);
    let nginx = nodes.nginx(&named, "nginx-https");
    let haproxy = nodes.haproxy(for_haproxy.clone(), "haproxy-https");
    let url = |proxy: &Client| format!("https://{}", proxy.address());
    let mut service = nodes.service(url(&nginx.api), "a", Some(&tls.join("ca.pem")));
    for proxy in [&nginx.api, &haproxy.api, &haproxy.coordinators] {
        service.url = url(proxy);
        main_job(&service);
    }

    let status = |proxy: &Client| {
        let mut curl = Command::new("curl");
        curl.args(["-s", "-m", "60", "--noproxy", "*", "-o", "/dev/null", "-w", "%{http_code}"]);
        succeeded(curl.args(["--cacert", &file("ca.pem"), &(url(proxy) + "/livez")]))
    };
    assert_eq!(status(&haproxy.leader), "200");
    let other_name = nodes.nginx(&for_nginx, "nginx-other-name");
    assert_eq!(status(&other_name.api), "502");
    let text = replaced(&for_haproxy, &file("ca.pem"), other.join("ca.pem").to_str().unwrap());
    let other_ca = haproxy_of(text, "haproxy-other-ca", &nodes.gateways(), &nodes.coordinators());
    assert_eq!(status(&other_ca.api), "503");
}
