//! Witnesses that are sent as binary. The limit of other bodies is lowered, so that small witnesses
//! are streamed.

use crate::circuits::{age_check, command, prove, task};
use serde_json::{Value, json};
use std::io::{BufReader, Cursor, Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::path::{Path, PathBuf};
use zkpnet_circom::{Curve, Matrix, R1cs, Term, Witness};
use zkpnet_ledger::Digest;
use zkpnet_sealing::InputFile;
use zkpnet_test_support::Bounded as _;
use zkpnet_test_support::http::{Response, Seen};
use zkpnet_test_support::lab::{JoinMode, Lab, proved};
use zkpnet_test_support::system::read_locked;
use zkpnet_test_support::{Client, DevNode, LIMIT, occurs_in, poll_until, said_with, succeeded};

/// Their witness has four chunks, and their `.r1cs` is within [`BODY_LIMIT`].
const WIRES: usize = 13_000;
const BODY_LIMIT: (&str, &str) = ("ZKPNET_HTTP__BODY_LIMIT_BYTES", "128KiB");
/// The value of every wire that no constraint uses.
const CANARY: [u8; 32] = *b"the canary of a secret witness!\0";
const PATH: &str = "/api/v1/circuits/wide/prove";

fn number(value: u8) -> [u8; 32] {
    std::array::from_fn(|index| if index == 0 { value } else { 0 })
}

/// Adds a circuit whose wire 2 is the square root of `factor` times its output.
fn add_wide(client: &Client, folder: &Path, factor: u8, more: &[&str]) {
    let [mut a, mut b, mut c]: [Matrix; 3] = Default::default();
    a.push([Term { wire: 2, coefficient: 0 }]);
    b.push([Term { wire: 2, coefficient: 0 }]);
    c.push([Term { wire: 1, coefficient: 1 }]);
    let r1cs = R1cs {
        curve: Curve::Bn254,
        wires: WIRES as u32,
        public_outputs: 1,
        public_inputs: 0,
        private_inputs: 1,
        matrices: [a, b, c],
        coefficients: vec![number(1), number(factor)],
    };
    let mut content = Cursor::new(Vec::new());
    let path = folder.join("wide.r1cs");
    r1cs.write(&mut content).unwrap();
    std::fs::write(&path, content.into_inner()).unwrap();
    succeeded(
        command(client, &["circuit", "add", "--name", "wide", "--dev-key"]).arg(path).args(more),
    );
}

fn witness(output: u8, root: u8) -> Vec<u8> {
    let mut values = vec![number(1), number(output), number(root)];
    values.resize(WIRES, CANARY);
    let mut file = Cursor::new(Vec::new());
    Witness::new(Curve::Bn254, values).unwrap().write(&mut file).unwrap();
    file.into_inner()
}

fn send(client: &Client, path: &str, key: &str, body: &[u8]) -> Response {
    let headers = [("content-type", "application/octet-stream"), ("idempotency-key", key)];
    client.send("POST", path, &headers, body).unwrap()
}

fn accepted(response: &Response) -> String {
    assert_eq!(response.status, 202, "{}", response.text);
    response.body["task_id"].as_str().unwrap().to_owned()
}

/// Sends the head of a request, and none of its body.
fn announce(client: &Client, framing: &str) -> TcpStream {
    let mut stream = TcpStream::connect(client.address()).unwrap();
    stream.set_read_timeout(Some(LIMIT)).unwrap();
    let headers = "host: localhost\r\nconnection: close\r\ncontent-type: application/octet-stream";
    write!(stream, "POST {PATH} HTTP/1.1\r\n{headers}\r\n{framing}\r\n\r\n").unwrap();
    stream
}

fn of_length(bytes: usize) -> String {
    format!("content-length: {bytes}")
}

fn assert_response(mut stream: TcpStream, status: u16, reason: &str) {
    let mut text = String::new();
    stream.read_to_string(&mut text).unwrap();
    assert!(text.starts_with(&format!("HTTP/1.1 {status}")) && text.contains(reason), "{text}");
}

/// Every file below a folder, with its content.
pub(super) fn files(folder: &Path) -> Vec<(PathBuf, Vec<u8>)> {
    let paths = std::fs::read_dir(folder).unwrap().flatten().map(|entry| entry.path());
    let read = |path: PathBuf| match path.is_dir() {
        true => files(&path),
        false => read_locked(&path).map(|content| (path, content)).into_iter().collect(),
    };
    paths.flat_map(read).collect()
}

/// How many files of streamed witnesses there are, complete or not.
fn stored(folder: &Path) -> usize {
    files(folder).iter().filter(|(_, content)| content.starts_with(b"zkpnet input 2")).count()
}

#[test]
#[ignore = "is slow"]
fn a_streamed_witness_is_stored_once_and_encrypted_and_is_proved_through_a_gateway() {
    let lab = Lab::new();
    let hosts = lab.hosts(3, "coordinator");
    let limit = (BODY_LIMIT.0, BODY_LIMIT.1.to_owned());
    let settings = [limit.clone(), ("ZKPNET_TASKS__TENANT_INPUT_BYTES_MAX", "1MiB".to_owned())];
    let start = |host| lab.coordinator_with(host, &JoinMode::Founds(&hosts), &settings);
    let _coordinators: Vec<_> = hosts.iter().map(start).collect();
    hosts.iter().for_each(|host| lab.ready(host));
    let (_gateway, client) = lab.gateway(&hosts, &[limit]);
    poll_until("the gateway", || {
        client.get("/readyz").ok().filter(|response| response.status == 200)
    });
    let token = lab.path("token");
    add_wide(&client, token.parent().unwrap(), 1, &["--token-file", token.to_str().unwrap()]);

    let path = format!("{PATH}?priority=high&summary=two%20words&meta.order=4711&max_attempts=9");
    let submit = |key: &str, body: &[u8]| {
        poll_until("a leader", || {
            Some(send(&client, &path, key, body)).filter(|response| response.status != 503)
        })
    };
    let first = accepted(&submit("a", &witness(9, 3)));
    let again = submit("a", &witness(9, 3));
    let other = submit("b", &witness(4, 2));
    assert!(accepted(&again) == first && accepted(&other) != first);
    let replayed = [&again, &other].map(|response| response.header("idempotent-replayed"));
    assert_eq!(replayed, [Some("true"), None]);
    // A third witness would pass the tenant's limit, which does not stop a retry.
    let bytes = witness(9, 3).len();
    assert_response(announce(&client, &of_length(bytes)), 429, "tasks.tenant_input_bytes_max");
    assert_response(announce(&client, &of_length(2 << 30)), 413, "http.witness_bytes_max");
    assert_eq!(accepted(&submit("a", &witness(9, 3))), first);
    assert_eq!(submit("a", &witness(4, 2)).problem_code(), "idempotency_conflict");
    let mut other_secret = witness(9, 3);
    other_secret[bytes - 2] ^= 1;
    assert_eq!(submit("a", &other_secret).problem_code(), "idempotency_conflict");
    for host in &hosts {
        poll_until("two files", || (stored(&host.data) == 2).then_some(()));
        for (path, content) in files(&host.data) {
            assert!(!occurs_in(b"canary of a secret", &content), "{}", path.display());
        }
    }

    let _worker = lab.worker(&hosts);
    let ended = proved(&client, &first);
    assert_eq!(ended["snarkjs"]["publicSignals"], json!(["9"]));
    assert_eq!((&ended["priority"], &ended["summary"]), (&json!("high"), &json!("two words")));
    assert_eq!(ended["meta"], json!({"order": "4711"}));
    let waited = send(&client, &format!("{PATH}?wait=60s"), "c", &witness(16, 4));
    assert_eq!(waited.body["snarkjs"]["publicSignals"], json!(["16"]), "{}", waited.text);
    std::fs::write(lab.path("wide.wtns"), witness(25, 5)).unwrap();
    let by_command = task(&prove(&client, "wide", &lab.path("wide.wtns")));
    assert_eq!(by_command["snarkjs"]["publicSignals"], json!(["25"]));
}

#[test]
#[ignore = "is slow"]
fn a_wrong_or_incomplete_witness_is_refused_with_the_reason_and_leaves_no_file() {
    let data = tempfile::tempdir().unwrap();
    let folder = tempfile::tempdir().unwrap();
    let node = DevNode::start(data.path(), &[BODY_LIMIT]);
    let client = &node.client;
    add_wide(client, folder.path(), 1, &[]);
    let good = witness(9, 3);
    let changed = |index: usize| {
        let mut body = good.clone();
        body[index] ^= 0x80;
        body
    };
    for (body, reason) in [
        (changed(0), "does not begin like a .wtns file"),
        (changed(30), "for another circuit"),
        (changed(76), "does not begin with the constant 1"),
        // This value is in two chunks.
        (changed(76 + 32 * 4094 - 1), "above the field's modulus, on wire 4093"),
        (changed(good.len() - 1), "above the field's modulus, on wire 12999"),
        (witness(9, 2), "does not satisfy constraint 0"),
        (good[..good.len() - 32].to_vec(), "has 416044 bytes, but this circuit's has 416076"),
        (good[..1000].to_vec(), "past the end of the file"),
    ] {
        let refused = send(client, PATH, "a", &body);
        assert_eq!(refused.problem_code(), "invalid_inputs", "{reason}");
        assert!(refused.text.contains(reason), "{}", refused.text);
    }
    for (query, field) in [("priorty=low", "priorty"), ("max_attempts=0", "max_attempts")] {
        assert_eq!(send(client, &format!("{PATH}?{query}"), "a", &good).problem()["field"], field);
    }
    assert_response(
        announce(client, "transfer-encoding: chunked\r\n\r\n4\r\nwtns\r\n0"),
        411,
        "Content-Length",
    );
    // JSON may have any type.
    assert_eq!(send(client, PATH, "a", b"{}").problem()["field"], "inputs");

    // This client reads nothing until it has sent everything, later than actix-http would wait.
    let mut slow = announce(client, &of_length(40 << 16));
    for _ in 0..40 {
        slow.write_all(&vec![0; 1 << 16]).unwrap();
        std::thread::sleep(std::time::Duration::from_millis(100));
    }
    assert_response(slow, 422, "this circuit's has 416076");

    let zero = witness(0, 0);
    let (begun, rest) = zero.split_at(zero.len() / 2);
    let begin = || {
        let mut stream = announce(client, &of_length(good.len()));
        stream.write_all(begun).unwrap();
        poll_until("a draft", || (stored(data.path()) == 1).then_some(()));
        stream
    };
    drop(begin());
    poll_until("no file", || (stored(data.path()) == 0).then_some(()));

    // The name moves to a version that the witness satisfies, too.
    let mut stream = begin();
    add_wide(client, folder.path(), 2, &["--replace"]);
    stream.write_all(rest).unwrap();
    assert_response(stream, 503, "the circuit has changed");
    assert_eq!(stored(data.path()), 0);
    assert_eq!(client.get("/api/v1/tasks").unwrap().body["tasks"], json!([]));
}

#[test]
#[ignore = "is slow"]
fn the_time_limit_of_requests_ends_a_stalled_upload_and_not_a_steady_one() {
    let data = tempfile::tempdir().unwrap();
    let folder = tempfile::tempdir().unwrap();
    let node = DevNode::start(data.path(), &[]);
    add_wide(&node.client, folder.path(), 1, &[]);
    node.kill();
    let node = DevNode::start(data.path(), &[BODY_LIMIT, ("ZKPNET_HTTP__REQUEST_TIMEOUT", "6s")]);
    let body = witness(9, 3);
    let [mut stalled, mut steady] =
        [(); 2].map(|()| announce(&node.client, &of_length(body.len())));
    stalled.write_all(&body[..body.len() / 2]).unwrap();
    // This takes 13 seconds, which is more than the limit and its grace.
    for chunk in body.chunks(8 << 10) {
        std::thread::sleep(std::time::Duration::from_millis(250));
        steady.write_all(chunk).unwrap();
    }
    assert_response(stalled, 408, "http.request_timeout");
    assert_response(steady, 202, "task_id");
}

#[test]
fn a_failed_task_is_retried_with_the_file_of_its_streamed_witness() {
    let data = tempfile::tempdir().unwrap();
    let node = DevNode::start(data.path(), &[]);
    // Without constraints, only a worker finds out that a witness is wrong.
    let mut add = command(&node.client, &["circuit", "add", "--name", "wide", "--zkey"]);
    succeeded(add.arg(age_check("bn128", "circuit.zkey")));
    node.kill();
    let node = DevNode::start(data.path(), &[(BODY_LIMIT.0, "2KiB")]);
    let client = &node.client;
    let cause = |id: &str| {
        let ended = poll_until("the task to fail", || {
            let task = client.get(&format!("/api/v1/tasks/{id}?wait=10s")).unwrap().body;
            (task["status"] == "failed").then_some(task)
        });
        ended["error_code"].clone()
    };
    let bad = std::fs::read(age_check("bn128", "bad.wtns")).unwrap();
    let failed = accepted(&send(client, PATH, "a", &bad));
    assert_eq!(cause(&failed), "witness_or_key_wrong");
    let retry = client.post(&format!("/api/v1/tasks/{failed}/retry"), &[], &json!({})).unwrap();
    assert_eq!(cause(&accepted(&retry)), "witness_or_key_wrong");
    assert_eq!(stored(data.path()), 1);
    assert_eq!(
        task(&prove(client, "wide", &age_check("bn128", "circuit.wtns")))["status"],
        "completed"
    );
}

/// A server that gives these statuses and codes, and then returns the requests.
fn responding<const N: usize>(
    responses: [(u16, &'static str); N],
) -> (Client, std::thread::JoinHandle<[Seen; N]>) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let client = Client::new(&listener.local_addr().unwrap().to_string());
    let server = std::thread::spawn(move || {
        responses.map(|(status, code)| {
            let mut stream = listener.accept().unwrap().0;
            let seen = Seen::read(&mut BufReader::new(&stream)).unwrap();
            let body = json!({"code": code, "task_id": "1", "status": "pending"}).to_string();
            let length = of_length(body.len());
            write!(stream, "HTTP/1.1 {status} Any\r\n{length}\r\n\r\n{body}").unwrap();
            seen
        })
    });
    (client, server)
}

#[test]
fn the_command_repeats_json_with_its_options_while_the_leader_is_busy() {
    let (client, server) = responding([(503, "overloaded"), (202, "")]);
    let mut prove = command(&client, &["task", "prove", "wide", "--priority", "high"]);
    prove.args(["--deadline", "90s", "--max-attempts", "2", "--summary", "two words"]);
    succeeded(prove.arg(age_check("bn128", "input.json")));
    let [first, second] = server.join().unwrap();
    assert_eq!(first.header("idempotency-key").unwrap(), second.header("idempotency-key").unwrap());
    let json: Value = serde_json::from_slice(&second.body).unwrap();
    let options =
        ["priority", "deadline_seconds", "max_attempts", "summary"].map(|name| &json[name]);
    assert_eq!(json!(options), json!(["high", 90, 2, "two words"]));
}

#[test]
fn the_command_repeats_a_witness_under_one_key() {
    let (client, server) = responding([(503, "unavailable"), (202, "")]);
    let file = age_check("bn128", "circuit.wtns");
    let mut prove = command(&client, &["task", "prove", "wide", "--meta", "order=a&b"]);
    assert!(said_with(0, &prove.arg(&file).bounded_output().unwrap()).contains("1 pending"));
    let [first, second] = server.join().unwrap();
    assert_eq!(first.target, format!("{PATH}?meta.order=a%26b"));
    assert!(first.body == std::fs::read(file).unwrap() && second.body == first.body);
    assert_eq!(first.header("idempotency-key").unwrap(), second.header("idempotency-key").unwrap());
}

#[test]
fn a_file_of_format_2_that_another_program_made_opens() {
    let chunk = hex::decode("23f82b8bd341b222b8198007eaa23bd1cbace00cbad4fb2e86").unwrap();
    let content = [b"zkpnet input 2\r\n".as_slice(), &1u128.to_be_bytes(), &chunk].concat();
    let file = InputFile::new(Digest::of(&content), [7u8; 32].into());
    assert_eq!(file.open(&content).unwrap().as_slice(), b"a witness");
}
