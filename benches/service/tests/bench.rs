//! `zkpnet-bench` against a real node. Its report must agree with what the node did.

#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

use metrics_exporter_prometheus::{PrometheusBuilder, PrometheusHandle};
use serde_json::{Value, json};
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::process::{Command, Output};
use std::sync::{Mutex, MutexGuard, OnceLock, PoisonError, mpsc};
use std::thread::JoinHandle;
use std::time::Duration;
use tokio::sync::oneshot;
use zkpnet::node::Node;
use zkpnet_config::{FlagOverride, LoadRequest, Role, load};
use zkpnet_test_support::Bounded as _;

/// A new node in this process. One test at a time has one, so that the load of one does not change
/// the figures of another.
struct Service {
    url: String,
    /// Stops the node when it is dropped.
    running: Option<(oneshot::Sender<()>, JoinHandle<()>)>,
    folder: tempfile::TempDir,
    _alone: MutexGuard<'static, ()>,
}

impl Drop for Service {
    fn drop(&mut self) {
        if let Some((stop, thread)) = self.running.take() {
            drop(stop);
            let _ = thread.join();
        }
    }
}

impl Service {
    fn start() -> Self {
        Self::with(&[])
    }

    fn with(settings: &'static [(&'static str, &'static str)]) -> Self {
        static ALONE: Mutex<()> = Mutex::new(());
        let alone = ALONE.lock().unwrap_or_else(PoisonError::into_inner);
        let (stop, stopped) = oneshot::channel();
        let (sender, address) = mpsc::channel();
        let folder = tempfile::tempdir().unwrap();
        let data = folder.path().display().to_string();
        let thread = std::thread::spawn(move || run_node(&data, settings, &sender, stopped));
        let address: SocketAddr = address.recv_timeout(Duration::from_secs(120)).unwrap();
        Self {
            url: format!("http://{address}"),
            running: Some((stop, thread)),
            folder,
            _alone: alone,
        }
    }

    /// The number of tasks that the node has counted as submitted.
    fn submitted(&self) -> u64 {
        let address = self.url.trim_start_matches("http://");
        let mut stream = TcpStream::connect(address).unwrap();
        let request =
            format!("GET /metrics HTTP/1.1\r\nhost: {address}\r\nconnection: close\r\n\r\n");
        stream.write_all(request.as_bytes()).unwrap();
        let mut page = String::new();
        stream.read_to_string(&mut page).unwrap();
        let prefix = "zkpnet_tasks_total{outcome=\"submitted\"} ";
        let count = page.lines().find_map(|line| line.strip_prefix(prefix));
        count.unwrap_or_else(|| panic!("no such metric in {page}")).parse().unwrap()
    }
}

/// Runs a node until the other end of `stopped` is dropped.
fn run_node(
    data: &str,
    more: &[(&'static str, &str)],
    started: &mpsc::Sender<SocketAddr>,
    stopped: oneshot::Receiver<()>,
) {
    static METRICS: OnceLock<PrometheusHandle> = OnceLock::new();
    let metrics = || PrometheusBuilder::new().install_recorder().unwrap();
    let metrics = METRICS.get_or_init(metrics).clone();
    let settings = [&[("http.port", "0"), ("storage.data_dir", data)], more].concat();
    let flag = |(key, value): (_, &str)| FlagOverride { key, value: value.into(), flag: "--test" };
    let flags = settings.into_iter().map(flag).collect();
    let loaded = load(&LoadRequest { flags, ..LoadRequest::new(Role::Dev) }).unwrap();
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build().unwrap();
    actix_rt::System::with_tokio_rt(move || runtime).block_on(async move {
        let node = Node::start(&loaded.config, metrics).await.unwrap();
        started.send(node.addr()).unwrap();
        let _ = stopped.await;
        node.shutdown(Duration::ZERO).await;
    });
}

/// A coordinator that does not lead: it refuses every request with the code `no_leader`.
fn follower() -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    std::thread::spawn(move || {
        for stream in listener.incoming().map_while(Result::ok) {
            std::thread::spawn(move || refuse_all(stream));
        }
    });
    address
}

fn refuse_all(mut stream: TcpStream) -> Option<()> {
    let mut reader = BufReader::new(stream.try_clone().ok()?);
    loop {
        let mut length = 0;
        loop {
            let mut line = String::new();
            if reader.read_line(&mut line).ok()? == 0 {
                return None;
            }
            if let Some(value) = line.to_ascii_lowercase().strip_prefix("content-length:") {
                length = value.trim().parse().ok()?;
            }
            if line == "\r\n" {
                break;
            }
        }
        reader.read_exact(&mut vec![0; length]).ok()?;
        let body = r#"{"status":503,"code":"no_leader"}"#;
        write!(stream, "HTTP/1.1 503 Status\r\ncontent-length: {}\r\n\r\n{body}", body.len())
            .ok()?;
    }
}

/// An address without a listener.
fn nobody() -> String {
    format!("http://{}", TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap())
}

fn run(args: &[&str]) -> Output {
    let mut command = Command::new(env!("CARGO_BIN_EXE_zkpnet-bench"));
    command.args(args).env_remove("ZKPNET_SERVER").bounded_output().unwrap()
}

fn bench(args: &[&str]) -> (Value, i32) {
    let output = run(&[args, &["--output", "json"]].concat());
    let text = String::from_utf8(output.stdout).unwrap();
    let value = serde_json::from_str(&text)
        .unwrap_or_else(|_| panic!("{text}{}", String::from_utf8_lossy(&output.stderr)));
    (value, output.status.code().unwrap())
}

#[test]
fn every_acknowledged_submission_is_a_task_and_a_follower_is_left_for_the_leader() {
    let service = Service::start();
    let follower = format!("http://{}", follower());
    let before = service.submitted();
    let servers = ["submit", "--server", &follower, "--server", &service.url];
    let (report, code) =
        bench(&[&servers[..], &["--concurrency", "4", "--duration", "1s"]].concat());
    assert_eq!(code, 0, "{report}");
    let acknowledged = report["acknowledged"].as_u64().unwrap();
    assert!(acknowledged > 4, "{report}");
    let refused = report["errors"]["no_leader"].as_u64().unwrap();
    assert!((1..=4).contains(&refused), "each client learns it once at most: {report}");
    assert!(
        report["latency_ms"]["p50"].as_f64().unwrap()
            <= report["latency_ms"]["max"].as_f64().unwrap()
    );
    assert_eq!(service.submitted() - before, acknowledged);
}

#[test]
fn a_bench_of_tasks_tells_the_time_without_the_proving() {
    let service = Service::start();
    for statements in [&[][..], &["--circuit", "merkle-poseidon-4"]] {
        let arguments = ["tasks", "--server", &service.url, "--count", "3", "--concurrency", "1"];
        let (report, code) = bench(&[&arguments[..], statements].concat());
        assert_eq!((code, &report["completed"]), (0, &3.into()), "{report}");
        let p50 = |which: &str| report[which]["p50"].as_f64().unwrap();
        assert!(p50("without_proving_ms") < p50("whole_ms"), "{report}");
        let share = report["proving_share"].as_f64().unwrap();
        assert!(0.0 < share && share < 1.0, "{report}");
    }
}

#[test]
#[ignore = "is slow"]
fn a_bench_of_any_circuit_takes_its_files_in_turn_and_has_every_task_proved() {
    let service = Service::start();
    let folder = tempfile::tempdir().unwrap();
    let [valid, too_large] = [20, 31].map(|value| {
        let file = folder.path().join(format!("{value}.json"));
        let inputs = json!({"min": 18, "max": 30, "message": 1, "value": value, "blinding": "0x7c1e94d2a85f03b6e9417ad0c35b82f6d1"});
        std::fs::write(&file, inputs.to_string()).unwrap();
        file.display().to_string()
    });
    let before = service.submitted();
    let arguments = ["tasks", "--server", &service.url, "--count", "4", "--concurrency", "2"];
    let inputs = ["--circuit", "range", "--input", &valid, &too_large, "--cores", "4"];
    let (report, code) = bench(&[&arguments[..], &inputs].concat());
    // The exit code says that not every task was proved.
    assert_eq!((code, &report["completed"]), (3, &2.into()), "{report}");
    assert_eq!(report["errors"], json!({"invalid_inputs": 2}), "{report}");
    assert_eq!(service.submitted() - before, 2, "equal inputs are two tasks");
    let value = |name: &str| report[name].as_f64().unwrap();
    assert!((value("per_second_per_core") - value("per_second") / 4.0).abs() < 1e-9, "{report}");
}

#[test]
fn a_circuit_that_is_no_merkle_circuit_needs_inputs() {
    let output = run(&["tasks", "--server", &nobody(), "--circuit", "range"]);
    let said = String::from_utf8(output.stderr).unwrap();
    assert!(output.status.code() == Some(2) && said.contains("range needs --input"), "{said}");
}

#[test]
#[ignore = "is slow; scripts/test.sh runs it"]
fn a_bench_of_the_service_divides_its_rate_by_the_provers_own() {
    let service = Service::start();
    let arguments = ["service", "--server", &service.url, "--circuit", "merkle-poseidon-4"];
    let load = ["--rounds", "2", "--duration", "4s", "--concurrency", "4"];
    let (report, code) = bench(&[&arguments[..], &load].concat());
    assert_eq!((code, &report["errors"]), (0, &json!({})), "{report}");
    for round in 0..2 {
        let value = |which: &str| report[which][round].as_f64().unwrap();
        assert!(value("service_per_second") > 0.0, "{report}");
        let ratio = value("service_per_second") / value("prover_per_second");
        assert!((value("ratio") - ratio).abs() < 1e-9, "{report}");
    }
}

#[test]
fn a_bench_of_a_service_that_is_not_there_ends_before_its_first_round() {
    let output = run(&["service", "--server", &nobody(), "--circuit", "merkle-poseidon-4"]);
    assert_eq!((output.status.code(), output.stdout.len()), (Some(3), 0));
    let said = String::from_utf8(output.stderr).unwrap();
    assert!(said.contains("not_connected"), "{said}");
}

#[test]
#[ignore = "is slow; scripts/test.sh runs it"]
fn a_bench_of_turns_has_both_tenants_served_and_reports_each_load() {
    let service = Service::with(&[("auth.required", "true")]);
    let fixtures = concat!(env!("CARGO_MANIFEST_DIR"), "/../../tests/fixtures/circom");
    let arguments = ["turns", "--server", &service.url, "--fixtures", fixtures, "--phase", "1ms"];
    let token = service.folder.path().join("admin.token");
    let only = ["--token-file", token.to_str().unwrap(), "--only", "key-checks,downloads,verify"];
    let (report, code) = bench(&[&arguments[..], &only].concat());
    assert_eq!(code, i32::from(report["met"] != true), "{report}");
    let loads = report["loads"].as_array().unwrap();
    assert_eq!(loads.len(), 2, "without a key, its checks are left out: {report}");
    for load in loads {
        assert_eq!((&load["server_errors"], &load["errors"]), (&json!(0), &json!({})), "{report}");
        assert!(load["busy_tenant"]["done"].as_u64() > Some(0), "{report}");
        assert!(load["small"]["ratio"].is_f64() && load["large"]["ratio"].is_f64(), "{report}");
    }
}

#[test]
fn a_bench_of_nothing_says_so_by_its_exit_code() {
    let (report, code) =
        bench(&["submit", "--server", &nobody(), "--concurrency", "1", "--duration", "100ms"]);
    assert_eq!((code, &report["acknowledged"]), (3, &0.into()), "{report}");
    assert!(report["errors"]["not_connected"].as_u64().unwrap() > 0, "{report}");
}
