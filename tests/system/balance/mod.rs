//! Tests `docker/haproxy.cfg` and `docker/nginx.conf` with the real programs, in front of servers
//! that come and go. `nodes` puts them in front of real nodes.

mod backend;
mod nodes;

use crate::balance::backend::{Backend, LARGE_BYTES};
use serde_json::json;
use std::collections::BTreeSet;
use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;
use zkpnet_test_support::Bounded as _;
use zkpnet_test_support::files::{self, run};
use zkpnet_test_support::{Client, LIMIT, Response, free_port, poll_until, said};

/// Number of consecutive requests that show which servers get requests.
const IN_A_ROW: usize = 30;

struct Program(Child);

impl Drop for Program {
    fn drop(&mut self) {
        // SIGTERM also ends the program's own processes. SIGKILL would leave nginx's workers
        // running.
        let _ = Command::new("kill").args(["-TERM", &self.0.id().to_string()]).bounded_output();
        let _ = self.0.wait();
    }
}

fn folder(name: &str) -> PathBuf {
    let folder = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join("balance").join(name);
    let _ = std::fs::remove_dir_all(&folder);
    std::fs::create_dir_all(&folder).unwrap();
    folder
}

fn replaced(text: &str, from: &str, to: &str) -> String {
    assert!(text.contains(from), "there is no {from:?}");
    text.replace(from, to)
}

fn spawn(command: &mut Command, folder: &Path, package: &str) -> Program {
    let log = std::fs::File::create(folder.join("log")).unwrap();
    let program = command.get_program().to_string_lossy().into_owned();
    let command = command.stdin(Stdio::null()).stdout(log.try_clone().unwrap()).stderr(log);
    let child = command.spawn();
    Program(child.unwrap_or_else(|error| {
        panic!("{program}: {error}; it is in the Debian package {package}")
    }))
}

fn log(folder: &Path) -> String {
    std::fs::read_to_string(folder.join("log")).unwrap()
}

/// Waits until connections are accepted. If the program ends instead, panics with its log.
fn until_it_listens(program: &mut Program, folder: &Path, client: &Client) {
    poll_until("the load balancer listens", || {
        assert_eq!(program.0.try_wait().unwrap(), None, "{}", log(folder));
        TcpStream::connect(client.address()).ok()
    });
}

fn addresses(servers: &[&Backend]) -> Vec<String> {
    servers.iter().map(|server| server.addr.to_string()).collect()
}

fn at(port: u16) -> Client {
    Client::new(&format!("127.0.0.1:{port}"))
}

struct Haproxy {
    api: Client,
    coordinators: Client,
    leader: Client,
    own: Client,
    _program: Program,
}

/// Starts HAProxy with the shipped configuration, but with other ports and servers.
fn haproxy(name: &str, gateways: &[&Backend], coordinators: &[&Backend]) -> Haproxy {
    let text = files::text("docker/haproxy.cfg");
    haproxy_of(text, name, &addresses(gateways), &addresses(coordinators))
}

fn haproxy_of(
    mut text: String,
    name: &str,
    gateways: &[String],
    coordinators: &[String],
) -> Haproxy {
    let ports: [u16; 4] = std::array::from_fn(|_| free_port());
    for (from, port) in [8000, 8001, 8002, 8404].iter().zip(ports) {
        text = replaced(&text, &format!("bind :{from}"), &format!("bind 127.0.0.1:{port}"));
    }
    let servers: Vec<String> = gateways
        .iter()
        .enumerate()
        .map(|(n, gateway)| format!("server gateway-{n} {gateway}"))
        .collect();
    text = replaced(&text, "server gateway gateway:8080", &servers.join("\n    "));
    for (n, coordinator) in coordinators.iter().enumerate() {
        let from = format!("coordinator-{0} coordinator-{0}:8090", n + 1);
        text = replaced(&text, &from, &format!("coordinator-{} {coordinator}", n + 1));
    }
    // No test may look up or reach the example hosts.
    let lines: Vec<&str> = text.lines().filter(|line| !line.ends_with(":8090")).collect();
    let text = lines.join("\n") + "\n";
    let folder = folder(name);
    let path = folder.join("haproxy.cfg");
    std::fs::write(&path, text).unwrap();
    let checked = run(Command::new("haproxy").arg("-c").arg("-f").arg(&path), "haproxy");
    assert!(checked.status.success(), "{}", said(&checked));
    let mut program =
        spawn(Command::new("haproxy").arg("-db").arg("-f").arg(&path), &folder, "haproxy");
    let [api, coordinators, leader, own] = ports.map(at);
    until_it_listens(&mut program, &folder, &own);
    Haproxy { api, coordinators, leader, own, _program: program }
}

/// Sends a read, and returns the name of the server that answered.
fn read(client: &Client) -> String {
    let response = client.get("/api/v1/tasks").unwrap();
    assert_eq!(response.status, 200, "{:?}", response.body);
    response.body.as_str().unwrap().to_owned()
}

fn submit(client: &Client) -> Response {
    client.post("/api/v1/tasks/merkle", &[], &json!({"leaves": ["0x1"]})).unwrap()
}

/// Sends a write, and returns the name of the server that answered.
fn write(client: &Client) -> String {
    let response = submit(client);
    assert_eq!(response.status, 200, "{:?}", response.body);
    response.body.as_str().unwrap().to_owned()
}

/// Sends requests until these servers, and no others, answer all requests of one round. No request
/// may fail.
fn until_answered_by(client: &Client, names: &[&str]) {
    poll_until(&format!("requests are answered by {names:?}"), || {
        let mut answered: Vec<String> = (0..IN_A_ROW).map(|_| read(client)).collect();
        answered.extend((0..IN_A_ROW).map(|_| write(client)));
        answered.sort();
        answered.dedup();
        (answered == names).then_some(())
    });
}

#[test]
#[ignore = "needs HAProxy"]
fn haproxy_takes_its_configuration_as_it_is() {
    let mut command = Command::new("haproxy");
    let checked =
        run(command.arg("-c").arg("-f").arg(files::path("docker/haproxy.cfg")), "haproxy");
    assert!(checked.status.success(), "{}", said(&checked));
    let trouble: Vec<String> = said(&checked)
        .lines()
        .filter(|line| line.contains("[WARNING]") && !line.contains("could not resolve address"))
        .map(str::to_owned)
        .collect();
    assert_eq!(trouble, Vec::<String>::new());
}

#[test]
#[ignore = "needs HAProxy"]
fn haproxy_gives_a_gateway_that_is_not_ready_nothing_and_no_request_fails() {
    let first = Backend::start("first");
    let second = Backend::start("second");
    let haproxy = haproxy("ready", &[&first, &second], &[]);
    until_answered_by(&haproxy.api, &["first", "second"]);
    first.set_ready(false);
    until_answered_by(&haproxy.api, &["second"]);
    first.set_ready(true);
    until_answered_by(&haproxy.api, &["first", "second"]);
}

#[test]
#[ignore = "needs HAProxy"]
fn haproxy_passes_over_a_gateway_that_is_gone_and_no_request_fails() {
    let first = Backend::start("first");
    let second = Backend::start("second");
    let haproxy = haproxy("gone", &[&first, &second], &[]);
    until_answered_by(&haproxy.api, &["first", "second"]);
    first.stop();
    until_answered_by(&haproxy.api, &["second"]);
}

/// Waits until this server accepts `IN_A_ROW` consecutive writes. HAProxy regards a server as good
/// until its first check has failed.
fn until_written_to(client: &Client, name: &str) {
    poll_until(&format!("writes reach {name}"), || {
        let is_taken = |response: Response| response.status == 200 && response.body == name;
        (0..IN_A_ROW).all(|_| is_taken(submit(client))).then_some(())
    });
}

#[test]
#[ignore = "needs HAProxy"]
fn haproxy_spreads_reads_over_ready_coordinators_and_brings_writes_and_operators_to_the_leader() {
    let gateway = Backend::start("gateway");
    let [one, two, three] = ["one", "two", "three"].map(Backend::start_coordinator);
    one.set_leading(true);
    let haproxy = haproxy("leader", &[&gateway], &[&one, &two, &three]);
    until_written_to(&haproxy.leader, "one");
    let distinct = |ask: &dyn Fn() -> String| {
        let answered: BTreeSet<String> = (0..IN_A_ROW).map(|_| ask()).collect();
        answered.into_iter().collect::<Vec<_>>()
    };
    let check = || {
        let response = haproxy.coordinators.post("/api/v1/proofs/verify", &[], &json!({})).unwrap();
        response.body.as_str().unwrap().to_owned()
    };
    assert_eq!(distinct(&|| write(&haproxy.coordinators)), ["one"]);
    assert_eq!(distinct(&|| read(&haproxy.coordinators)), ["one", "three", "two"]);
    assert_eq!(distinct(&check), ["one", "three", "two"]);
    for path in ["/api/v1/uploads/00", "/", "/tasks", "/circuits/range"] {
        assert_eq!(distinct(&|| haproxy.coordinators.get(path).unwrap().text), ["one"], "{path}");
    }
    two.set_ready(false);
    poll_until("the one that is not ready gets nothing", || {
        (distinct(&|| read(&haproxy.coordinators)) == ["one", "three"]).then_some(())
    });

    // Without a leader the client gets a coordinator's answer, not one of HAProxy's own.
    one.set_leading(false);
    poll_until("a write is refused", || {
        let response = submit(&haproxy.coordinators);
        (response.status != 200).then_some(response)
    });
    for _ in 0..IN_A_ROW {
        let response = submit(&haproxy.coordinators);
        assert_eq!(
            (response.status, &response.body["code"]),
            (503, &json!("no_leader")),
            "{response:?}"
        );
    }
    three.set_leading(true);
    until_written_to(&haproxy.leader, "three");
    assert_eq!(distinct(&|| write(&haproxy.coordinators)), ["three"]);
    let own = haproxy.own.get("/metrics").unwrap();
    assert!(own.body.as_str().unwrap().contains("haproxy_server_status"), "{own:?}");
}

#[test]
#[ignore = "needs HAProxy"]
fn haproxy_keeps_what_is_for_operators_from_the_public() {
    let gateway = Backend::start("gateway");
    let one = Backend::start_coordinator("one");
    one.set_leading(true);
    let two = Backend::start_coordinator("two");
    let three = Backend::start_coordinator("three");
    let haproxy = haproxy("denied", &[&gateway], &[&one, &two, &three]);
    until_written_to(&haproxy.leader, "one");
    for public in [&haproxy.api, &haproxy.coordinators] {
        for path in [
            "/metrics",
            "/%6detrics",
            "/metrics?x",
            "/api/v1/cluster/backup",
            "/api/v1/%63luster/backup",
        ] {
            assert_eq!(public.get(path).unwrap().status, 404, "{path}");
        }
        let body = json!({"member": "two"});
        for path in ["/api/v1/cluster/remove", "/api/v1/cluster%2fremove"] {
            assert_eq!(public.post(path, &[], &body).unwrap().status, 404, "{path}");
        }
        for path in ["/api/v1/cluster", "/health", "/openapi.json"] {
            assert_eq!(public.get(path).unwrap().status, 200, "{path}");
        }
    }
    for path in ["/metrics", "/api/v1/cluster/backup"] {
        assert_eq!(haproxy.leader.get(path).unwrap().status, 200, "{path}");
    }
    assert_eq!(haproxy.leader.post("/api/v1/cluster/remove", &[], &json!({})).unwrap().body, "one");
}

struct Nginx {
    api: Client,
    folder: PathBuf,
    _program: Program,
}

impl Nginx {
    fn assert_no_failure_and_no_temporary_file(&self) {
        let log = log(&self.folder);
        assert!(!log.contains("[error]") && !log.contains("temporary file"), "{log}");
    }
}

/// Starts nginx with the shipped configuration, but with another port and other servers.
fn nginx(name: &str, servers: &[&Backend]) -> Nginx {
    nginx_of(&files::text("docker/nginx.conf"), name, &addresses(servers))
}

fn nginx_of(text: &str, name: &str, servers: &[String]) -> Nginx {
    let port = free_port();
    let text = replaced(text, "listen 8000", &format!("listen 127.0.0.1:{port}"));
    let lines: Vec<String> = servers
        .iter()
        .map(|server| format!("server {server} max_fails=1 fail_timeout=2s;"))
        .collect();
    let text =
        replaced(&text, "server gateway:8080 max_fails=1 fail_timeout=2s;", &lines.join("\n"));
    let folder = folder(name);
    let path = folder.join("nginx.conf");
    std::fs::write(&path, text).unwrap();
    let own = format!("daemon off; pid {}/pid;", folder.display());
    let nginx = || {
        let mut command = Command::new("nginx");
        command.arg("-c").arg(&path).arg("-p").arg(&folder).args(["-g", &own]);
        command
    };
    let checked = run(nginx().arg("-t"), "nginx-light");
    assert!(checked.status.success(), "{}", said(&checked));
    let mut program = spawn(&mut nginx(), &folder, "nginx-light");
    let api = at(port);
    until_it_listens(&mut program, &folder, &api);
    Nginx { api, folder, _program: program }
}

#[test]
#[ignore = "needs nginx"]
fn nginx_passes_over_a_server_that_is_gone_and_no_request_fails() {
    let first = Backend::start("first");
    let second = Backend::start("second");
    let nginx = nginx("nginx-gone", &[&first, &second]);
    until_answered_by(&nginx.api, &["first", "second"]);
    first.stop();
    until_answered_by(&nginx.api, &["second"]);
    assert_eq!(nginx.api.get("/metrics").unwrap().status, 404, "the public sees no metrics");
}

#[test]
#[ignore = "needs nginx"]
fn nginx_passes_on_a_503_and_still_uses_the_server() {
    let first = Backend::start("first");
    let second = Backend::start("second");
    let nginx = nginx("nginx-unready", &[&first, &second]);
    first.set_ready(false);
    second.set_ready(false);
    for _ in 0..IN_A_ROW {
        let response = nginx.api.get("/unless-unready").unwrap();
        assert_eq!((response.status, response.text.as_str()), (503, "draining\n"));
        assert_eq!(submit(&nginx.api).status, 200);
    }
}

#[test]
#[ignore = "needs nginx"]
fn nginx_writes_no_request_and_no_response_to_its_disk() {
    let server = Backend::start("server");
    let nginx = nginx("nginx-disk", &[&server]);
    // A gateway may allow more than the default of `http.body_limit_bytes`.
    let response = nginx.api.send("POST", "/api/v1/tasks/batch", &[], &vec![b' '; 11 << 20]);
    assert_eq!(response.unwrap().status, 200);

    let mut slow = TcpStream::connect(nginx.api.address()).unwrap();
    slow.set_read_timeout(Some(LIMIT)).unwrap();
    slow.write_all(b"GET /large HTTP/1.0\r\n\r\n").unwrap();
    slow.read_exact(&mut [0]).unwrap();
    std::thread::sleep(Duration::from_millis(300));
    assert!(slow.read_to_end(&mut Vec::new()).unwrap() > LARGE_BYTES);
    nginx.assert_no_failure_and_no_temporary_file();
}
