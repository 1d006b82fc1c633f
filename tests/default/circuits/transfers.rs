//! What the command line does if a file cannot be stored, arrives damaged, or the leader changes.

use super::adding::upload;
use super::as_shipped::add_files;
use super::*;
use std::cell::Cell;
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::TcpListener;
use std::sync::mpsc;
use zkpnet_test_support::Bounded as _;
use zkpnet_test_support::said;

/// Starts a server that answers each request by its first line: with a status, headers and a body.
fn scripted(respond: impl Fn(&str) -> (u16, String, String) + Send + 'static) -> Client {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let client = Client::new(&listener.local_addr().unwrap().to_string());
    std::thread::spawn(move || {
        for stream in listener.incoming() {
            let mut stream = BufReader::new(stream.unwrap());
            let lines = stream.by_ref().lines().map(Result::unwrap);
            let head: Vec<_> = lines.take_while(|line| !line.is_empty()).collect();
            let length = head.iter().find_map(|line| line.strip_prefix("content-length: "));
            stream
                .read_exact(&mut vec![0; length.map_or(0, |length| length.parse().unwrap())])
                .unwrap();
            let (status, headers, body) = respond(&head[0]);
            let head =
                format!("HTTP/1.1 {status} X\r\ncontent-length: {}\r\n{headers}", body.len());
            write!(stream.get_mut(), "{head}connection: close\r\n\r\n{body}").unwrap();
        }
    });
    client
}

#[test]
fn a_lack_of_room_ends_an_upload_at_once_with_its_reason() {
    for (status, code) in [(413, "body_too_large"), (503, "storage_low")] {
        let client = scripted(move |request| match request.starts_with("PUT") {
            true => (status, String::new(), json!({"code": code, "detail": "no room"}).to_string()),
            false => (200, String::new(), json!({"received": 0, "complete": false}).to_string()),
        });
        let output = add_files(&client, "a", &[age_check("bn128", "circuit.zkey")])
            .bounded_output()
            .unwrap();
        let said = said(&output);
        assert!(!output.status.success() && said.contains("circuit.zkey: no room"), "{said}");
    }
}

#[test]
fn an_upload_that_the_service_discards_begins_again_a_limited_number_of_times() {
    const CHUNK: usize = 4 << 20;
    let folder = tempfile::tempdir().unwrap();
    // Each case names the piece that is refused first, and the one that is refused from then on. If
    // that is the last piece, the cause may be a wrong digest.
    for (chunks, [first, later], tries) in [(2, [2, 2], 2), (3, [2, 2], 9), (3, [3, 2], 9)] {
        let stored = Cell::new(0);
        let bad = Cell::new(first);
        let (refused, refusals) = mpsc::channel();
        let client = scripted(move |request| {
            stored.set(stored.get() + usize::from(request.starts_with("PUT")));
            if stored.get() == bad.get() {
                stored.set(0);
                bad.set(later);
                refused.send(()).unwrap();
                let problem = json!({"code": "invalid_request", "detail": "discarded"});
                return (400, String::new(), problem.to_string());
            }
            let received = stored.get() * CHUNK;
            (200, String::new(), json!({"received": received, "complete": false}).to_string())
        });
        let mut key = std::fs::read(age_check("bn128", "circuit.zkey")).unwrap();
        key.resize((chunks - 1) * CHUNK + 1, 0);
        let path = folder.path().join("large.zkey");
        std::fs::write(&path, key).unwrap();
        let said = said(&add_files(&client, "a", &[path]).bounded_output().unwrap());
        assert!(said.contains("large.zkey: discarded"), "{said}");
        assert_eq!(refusals.try_iter().count(), tries);
    }
}

/// A coordinator that loses its leadership to `leader` at the first request with this method.
fn deposed_at(method: &'static str, leader: &Client) -> Client {
    let cluster = leader.get("/api/v1/cluster").unwrap().body["cluster_id"].clone();
    deposed_in(cluster, method, leader)
}

fn deposed_in(cluster: Value, method: &'static str, leader: &Client) -> Client {
    let members = json!([{"name": "next", "http_address": leader.address()}]);
    let leader = leader.clone();
    let is_deposed = Cell::new(false);
    scripted(move |request| {
        is_deposed.set(is_deposed.get() || request.starts_with(method));
        let (status, body) = match request.split(' ').nth(1).unwrap() {
            "/health" => (200, json!({"raft": {"is_leader": !is_deposed.get()}})),
            "/api/v1/cluster" => {
                (200, json!({"cluster_id": cluster, "leader": "next", "members": members}))
            }
            _ if is_deposed.get() => (503, json!({"code": "no_leader", "detail": "no leader"})),
            "/api/v1/circuits/age" => (200, leader.get("/api/v1/circuits/age").unwrap().body),
            _ => (200, json!({"received": 0, "complete": request.starts_with("PUT")})),
        };
        (status, String::new(), body.to_string())
    })
}

#[test]
fn a_command_sends_nothing_to_the_leader_of_another_cluster() {
    let folder = tempfile::tempdir().unwrap();
    let node = DevNode::start(folder.path(), &[]);
    let follower = deposed_in(json!("another"), "POST", &node.client);
    for line in [["task", "retry", "1"], ["tenant", "add", "a"]] {
        let said = said_with(1, &command(&follower, &line).bounded_output().unwrap());
        assert!(said.contains("not of that cluster"), "{said}");
    }
}

#[test]
#[ignore = "is slow"]
fn a_command_follows_the_leadership_that_moves_while_it_sends_files() {
    let folder = tempfile::tempdir().unwrap();
    let node = DevNode::start(folder.path(), &[]);
    let ends_well = |command: &mut Command| {
        let mut process = Process::start(command, &folder.path().join("command.log"));
        assert!(process.wait(LIMIT).success(), "{}", process.said());
    };
    let origin = |name: &str| {
        node.client.get(&format!("/api/v1/circuits/{name}")).unwrap().body["key_origin"].clone()
    };
    let zkey = age_check("bn128", "circuit.zkey");
    for (method, name) in [("PUT", "at-upload"), ("POST", "at-check")] {
        ends_well(&mut add(&deposed_at(method, &node.client), name, "bn128", Some(&zkey)));
        assert_eq!(origin(name), "imported");
    }
    succeeded(&mut add(&node.client, "age", "bls12381", None));
    let mut replace = command(&deposed_at("PUT", &node.client), &["circuit", "replace-key", "age"]);
    ends_well(replace.arg("--zkey").arg(age_check("bls12381", "circuit.zkey")));
    assert_eq!(origin("age"), "imported");
}

#[test]
fn a_task_that_a_follower_refuses_is_told_where_the_leader_is_found() {
    let problem = json!({"code": "no_leader", "detail": "no leader"});
    let follower = scripted(move |_| (503, String::new(), problem.to_string()));
    let said = said_with(3, &prove(&follower, "age", &age_check("bn128", "input.json")));
    assert!(said.contains("`zkpnet cluster status` shows the leader"), "{said}");
}

#[test]
fn a_failure_of_the_disk_is_named_and_not_blamed_on_the_file() {
    let folder = tempfile::tempdir().unwrap();
    let node = DevNode::start(folder.path(), &[]);
    let client = &node.client;
    let store = folder.path().join("keys/circuits");
    assert!(store.join(upload(client, b"any file")).exists());
    // No file can be renamed to the name of a folder.
    let zkey = age_check("bn128", "circuit.zkey");
    let digest = hex::encode(Sha256::digest(std::fs::read(&zkey).unwrap()));
    std::fs::create_dir_all(store.join(digest).join("in the way")).unwrap();
    let said = said(&add_files(client, "a", &[zkey]).bounded_output().unwrap());
    assert!(said.contains("a coordinator cannot") && said.contains("os error"), "{said}");
    let names_path = said.replace('\\', "/").contains("keys/circuits");
    assert!(said.contains("500 internal") && !names_path, "{said}");
}

#[test]
fn a_download_is_compared_with_its_digest() {
    let folder = tempfile::tempdir().unwrap();
    let node = DevNode::start(folder.path(), &[]);
    let r1cs = age_check("bn128", "circuit.r1cs");
    let digest = hex::encode(Sha256::digest(std::fs::read(&r1cs).unwrap()));
    succeeded(&mut add_files(&node.client, "a", &[r1cs, age_check("bn128", "circuit.zkey")]));
    let chunk = node.client.get("/api/v1/circuits/a/files/r1cs?offset=9").unwrap();
    assert_eq!(chunk.header("etag"), Some(&*format!("\"{digest}\"")));

    let tag = format!("etag: \"{digest}\"\r\n");
    let client = scripted(move |_| (200, tag.clone(), "{}".to_owned()));
    let to = tempfile::tempdir().unwrap();
    let output =
        command(&client, &["circuit", "export", "a", "--to"]).arg(to.path()).bounded_output();
    let said = said_with(1, &output.unwrap());
    assert!(said.contains(&format!("not {digest}")), "{said}");
    assert_eq!(to.path().read_dir().unwrap().count(), 0);
}
