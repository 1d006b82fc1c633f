//! Names with dead addresses, a name server that hangs, and networks with one family of addresses.
//!
//! All processes of a test run on one host, which has its own firewall, names and name server.

use crate::scenarios::support::cluster::ONE_AT_A_TIME;
use crate::scenarios::support::lab::Lab;
use crate::scenarios::support::{poll_for, poll_until};
use serde_json::json;
use std::net::TcpListener;
use std::path::Path;
use std::process::Command;
use std::sync::{MutexGuard, PoisonError};
use std::time::Duration;
use zkpnet_test_support::Bounded as _;
use zkpnet_test_support::{Client, Process, said, said_with, succeeded, zkpnet};

const NAME: &str = "box";

/// Settings, by their variables' names without `ZKPNET_`.
type Settings<'a> = [(&'a str, &'a str)];

struct Host {
    lab: Lab,
    folder: tempfile::TempDir,
    _turn: MutexGuard<'static, ()>,
}

impl Host {
    fn new() -> Self {
        let turn = ONE_AT_A_TIME.lock().unwrap_or_else(PoisonError::into_inner);
        let mut lab = Lab::new();
        lab.add_host(NAME);
        let host = Self { lab, folder: tempfile::tempdir().unwrap(), _turn: turn };
        host.write_etc("host.conf", "multi on\n");
        host.write_etc("nsswitch.conf", "hosts: files dns\n");
        host.write_etc("resolv.conf", "nameserver 127.0.0.1\noptions timeout:30 attempts:5\n");
        succeeded(&mut host.zkpnet("tls token --out token"));
        succeeded(&mut host.zkpnet("tls data-key --out data.key"));
        host
    }

    /// A host on which `box` is the host itself, and `outside` is the test. Both names first have
    /// two addresses that drop every packet, one of each family.
    fn with_dead_addresses() -> Self {
        let host = Self::new();
        let own = host.lab.address(NAME);
        let outside = host.outside();
        let dead = "::1 box outside\n127.0.0.2 box outside";
        host.write_etc("hosts", &format!("{dead}\n{own} box\n{outside} outside\n"));
        host.shell("ip6tables -w -A INPUT -j DROP && iptables -w -A INPUT -d 127.0.0.2 -j DROP");
        host
    }

    /// The test's own address in the host's network.
    fn outside(&self) -> String {
        format!("{}.1", self.lab.address(NAME).rsplit_once('.').unwrap().0)
    }

    /// `ip netns exec` mounts the file over that in /etc.
    fn write_etc(&self, file: &str, text: &str) {
        let namespace = self.lab.launcher(NAME).pop().unwrap();
        std::fs::write(Path::new("/etc/netns").join(namespace).join(file), text).unwrap();
    }

    fn shell(&self, line: &str) {
        succeeded(self.lab.command(NAME, "sh").args(["-c", line]));
    }

    fn zkpnet(&self, arguments: &str) -> Command {
        let mut command = self.lab.command(NAME, zkpnet().get_program());
        command.args(arguments.split(' ')).current_dir(self.folder.path()).env_clear();
        command.env("PATH", std::env::var_os("PATH").unwrap()).env("HOSTNAME", NAME);
        command.env("ZKPNET_CLUSTER__TOKEN_FILE", "token").env("ZKPNET_AUTH__REQUIRED", "false");
        command
            .env("ZKPNET_CLUSTER__ALLOW_PLAINTEXT", "true")
            .env("ZKPNET_HTTP__ALLOWED_HOSTS", NAME);
        command
    }

    /// Starts a process. `name` is that of its log and its folder.
    fn start(&self, name: &str, arguments: &str, settings: &Settings<'_>) -> Process {
        let mut command = self.zkpnet(arguments);
        command.env("ZKPNET_STORAGE__DATA_DIR", name);
        command.envs(settings.iter().map(|(key, value)| (format!("ZKPNET_{key}"), value)));
        Process::start(&mut command, &self.folder.path().join(format!("{name}.log")))
    }

    /// Starts the members of a cluster, which reach each other at `at`. The first one has the ports
    /// 7001, 8091 and 9091, the second one 7002 and so on.
    fn coordinators(&self, count: usize, at: &str, settings: &Settings<'_>) -> Vec<Process> {
        let peers: Vec<String> = (1..=count).map(|n| format!("c{n}={at}:700{n}")).collect();
        let peers = peers.join(",");
        let start = |n: usize| {
            let [id, raft, http, grpc] =
                ["c", "700", "809", "909"].map(|prefix| format!("{prefix}{n}"));
            let own = [
                ("COORDINATOR__ID", id.as_str()),
                ("RAFT__RAFT_PORT", raft.as_str()),
                ("HTTP__PORT", http.as_str()),
                ("GRPC__PORT", grpc.as_str()),
                ("RAFT__PEERS", peers.as_str()),
                ("RAFT__BOOTSTRAP", "true"),
                ("STORAGE__KEY_FILE", "data.key"),
            ];
            self.start(&id, "coordinator", &[&own[..], settings].concat())
        };
        (1..=count).map(start).collect()
    }

    /// Repeats a command until it succeeds.
    fn until(&self, arguments: &str) {
        poll_until(arguments, || {
            self.zkpnet(arguments).bounded_output().unwrap().status.success().then_some(())
        });
    }
}

#[test]
#[ignore = "needs root, for network namespaces"]
fn members_reach_each_other_at_the_last_address_of_their_names() {
    let host = Host::with_dead_addresses();
    let _coordinators = host.coordinators(2, NAME, &[]);
    host.until("healthcheck --ready --server http://box:8091");
    host.until("healthcheck --ready --server http://box:8092");
}

#[test]
#[ignore = "needs root, for network namespaces"]
fn every_other_connection_reaches_the_last_address_of_its_name() {
    let host = Host::with_dead_addresses();
    let servers = ["PostgreSQL", "the collector", "the webhook"].map(|name| {
        let listener = TcpListener::bind((host.outside(), 0)).unwrap();
        listener.set_nonblocking(true).unwrap();
        (name, listener)
    });
    let [database, collector, webhook] =
        servers.each_ref().map(|(_, listener)| listener.local_addr().unwrap().port().to_string());
    let collector = format!("http://outside:{collector}");
    let settings = [
        ("DATABASE__HOST", "outside"),
        ("DATABASE__PORT", database.as_str()),
        ("TRACING__OTLP_ENDPOINT", collector.as_str()),
        ("WEBHOOKS__ALLOW_PRIVATE", "true"),
    ];
    let _coordinator = host.coordinators(1, NAME, &settings);
    let _worker = host.start("worker", "worker", &[("WORKER__COORDINATOR_ADDRESS", "box:9091")]);
    let _gateway = host.start("gateway", "gateway --coordinators box:8091", &[]);
    for port in [8091, 8080, 8070] {
        host.until(&format!("healthcheck --ready --server http://box:{port}"));
    }
    let mut doctor = host.zkpnet("doctor --role worker");
    let found = said(
        &doctor.env("ZKPNET_WORKER__COORDINATOR_ADDRESS", "box:9091").bounded_output().unwrap(),
    );
    assert!(
        found.lines().any(|line| line.starts_with("ok") && line.contains("box:9091")),
        "{found}"
    );

    let client = Client::new(&format!("{}:8080", host.lab.address(NAME)));
    let url = format!("http://outside:{webhook}/");
    let token = std::fs::read_to_string(host.folder.path().join("token")).unwrap();
    let bearer = format!("Bearer {}", token.trim());
    let operator = [("authorization", bearer.as_str())];
    let added = client.post("/api/v1/webhooks", &operator, &json!({"url": url})).unwrap();
    let id = added.body["id"].as_str().unwrap_or_else(|| panic!("{added:?}"));
    client.post(&format!("/api/v1/webhooks/{id}/test"), &operator, &json!({})).unwrap();
    for (name, listener) in &servers {
        poll_until(&format!("a connection to {name}"), || listener.accept().ok());
    }
}

#[test]
#[ignore = "needs root, for network namespaces"]
fn a_name_server_that_hangs_takes_one_thread_and_delays_no_shutdown() {
    let host = Host::new();
    host.shell("iptables -w -A INPUT -p udp --dport 53 -j DROP");
    let _coordinator = host.coordinators(1, NAME, &[]);
    let mut gateway = host.start("gateway", "gateway --coordinators hangs.test:1,box:8091", &[]);
    let mut worker =
        host.start("worker", "worker", &[("WORKER__COORDINATOR_ADDRESS", "hangs.test:1,box:9091")]);
    host.until("task list --server http://box:8080");
    host.until("healthcheck --ready --server http://box:8070");
    let lookups = |process: &Process| {
        let threads = std::fs::read_dir(format!("/proc/{}/task", process.id())).unwrap();
        let name = |thread: std::fs::DirEntry| std::fs::read(thread.path().join("comm")).ok();
        threads.flatten().filter_map(name).filter(|name| name == b"lookup\n").count()
    };
    let counts = || [lookups(&gateway), lookups(&worker)];
    // The resolver gives up only after 150 seconds.
    let limit = Duration::from_secs(40);
    let while_hanging =
        zkpnet_test_support::poll_maybe(limit, || (counts() == [1, 1]).then_some(()));
    gateway.signal("TERM");
    worker.signal("TERM");
    for process in [&mut gateway, &mut worker] {
        assert_eq!(poll_for(limit, "the shutdown", || process.ended()).code(), Some(0));
    }
    assert!(while_hanging.is_some(), "each process has one thread for the name");
}

#[test]
#[ignore = "needs root, for network namespaces"]
fn a_cluster_on_ipv6_alone_needs_no_settings_for_its_listeners() {
    let host = Host::new();
    host.shell("ip -4 address flush dev eth0 && ip address add fd00::11/128 dev lo nodad");
    succeeded(&mut host.zkpnet("tls init --out tls --host fd00::11"));
    let settings = [
        ("RAFT__TLS_ENABLED", "true"),
        ("RAFT__CERT_FILE", "tls/coordinator.pem"),
        ("RAFT__KEY_FILE", "tls/coordinator-key.pem"),
        ("RAFT__CA_FILE", "tls/ca.pem"),
    ];
    let _coordinators = host.coordinators(2, "[fd00::11]", &settings);
    let settings = [
        ("WORKER__COORDINATOR_ADDRESS", "[fd00::11]:9091"),
        ("WORKER__TLS_ENABLED", "true"),
        ("WORKER__CERT_FILE", "tls/worker.pem"),
        ("WORKER__KEY_FILE", "tls/worker-key.pem"),
        ("WORKER__CA_FILE", "tls/ca.pem"),
    ];
    let _worker = host.start("worker", "worker", &settings);
    let gateway = host.start("gateway", "gateway --coordinators [fd00::11]:8091", &[]);
    for port in [8091, 8092, 8080, 8070] {
        host.until(&format!("healthcheck --ready --server http://[fd00::11]:{port}"));
    }
    host.until("task list --server http://[fd00::11]:8080");
    // The same listeners take IPv4, and show its addresses in their usual form.
    host.until("task list --server 127.0.0.1:8080");
    let log = poll_until("the request in the log", || {
        Some(gateway.said()).filter(|log| log.contains("127.0.0.1"))
    });
    assert!(!log.contains("::ffff:") && log.contains("http://localhost:8080/"), "{log}");
    succeeded(&mut host.zkpnet("tls init --out more --host [fd00::11]"));
}

#[test]
#[ignore = "needs root, for network namespaces"]
fn commands_find_a_process_that_listens_only_on_the_loopback_of_ipv6() {
    let host = Host::new();
    let wait_limit = [("GATEWAY__FAILOVER_WAIT", "0ms")];
    let _gateway = host.start("gateway", "gateway --http-host ::1", &wait_limit);
    host.until("healthcheck --server [::1]:8080");
    succeeded(&mut host.zkpnet("healthcheck"));
    let listed = said(&host.zkpnet("task list").bounded_output().unwrap());
    assert!(listed.contains("(503 "), "{listed}");
}

#[test]
#[ignore = "needs root, for network namespaces"]
fn ipv4_keeps_working_and_a_host_that_is_set_is_not_widened() {
    let host = Host::new();
    let _set = host.start("set", "gateway --http-host 0.0.0.0 --http-port 8081", &[]);
    host.until("healthcheck --server http://box:8081");
    said_with(1, &host.zkpnet("healthcheck --server [::1]:8081").bounded_output().unwrap());
    for (port, switch) in [(8082, "conf/all/disable_ipv6"), (8083, "bindv6only")] {
        host.shell(&format!("echo 1 > /proc/sys/net/ipv6/{switch}"));
        let _gateway = host.start("gateway", &format!("gateway --http-port {port}"), &[]);
        host.until(&format!("healthcheck --server http://box:{port}"));
    }
}
