//! Backups and restores that are interrupted.

use crate::operations::support::lab::{Host, JoinMode, Lab, field, inspected, submit_until_taken};
use crate::operations::support::{LIMIT, poll_until, said_with, zkpnet};
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::process::Stdio;
use std::time::{Duration, SystemTime, UNIX_EPOCH};
use tokio::net::TcpSocket;
use zkpnet_raft::RestorePlan;

/// Answers one request for a backup with `answer`, and returns the open connection.
pub(crate) fn answer_once(listener: &TcpListener, response: &[u8]) -> TcpStream {
    let asks_for_backup = |stream: &TcpStream| {
        let lines = BufReader::new(stream).lines().map_while(Result::ok);
        let head: String = lines.take_while(|line| !line.is_empty()).collect();
        head.starts_with("GET /api/v1/cluster/backup")
    };
    let mut stream = listener.incoming().map(Result::unwrap).find(asks_for_backup).unwrap();
    stream.write_all(response).unwrap();
    stream
}

fn chunk(bytes: &[u8]) -> Vec<u8> {
    [format!("{:x}\r\n", bytes.len()).as_bytes(), bytes, b"\r\n"].concat()
}

/// When the last backup was taken from this coordinator according to its metrics, in seconds since
/// 1970.
fn taken_at(host: &Host) -> f64 {
    let page = host.client().get("/metrics").unwrap().body;
    let lines = page.as_str().unwrap().lines();
    let value = lines
        .filter_map(|line| line.strip_prefix("zkpnet_backup_taken_timestamp_seconds "))
        .next_back();
    value.unwrap_or_else(|| panic!("it does not say: {page}")).parse().unwrap()
}

const HEAD: &[u8] = b"HTTP/1.1 200 OK\r\ncontent-type: application/octet-stream\r\n\
    transfer-encoding: chunked\r\n\r\n";

#[test]
#[ignore = "is slow"]
fn an_interrupted_backup_leaves_no_file_of_its_name_and_a_later_one_takes_it() {
    let lab = Lab::new();
    let host = lab.host("coordinator-1", "one");
    let _process = lab.coordinator(&host, &JoinMode::Founds(std::slice::from_ref(&host)));
    lab.ready(&host);
    submit_until_taken(&host.client(), 1);
    let whole = lab.path("whole.zkpbak");
    assert_eq!(taken_at(&host), 0.0);
    let before = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_secs();
    said_with(0, &lab.backup(&host, &whole));
    assert!(taken_at(&host) >= before as f64, "a whole backup was taken");
    let bytes = std::fs::read(&whole).unwrap();
    let file = lab.path("cluster.zkpbak");
    let part = lab.path("cluster.zkpbak.part");
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let server = format!("http://{}", listener.local_addr().unwrap());
    let backup = || {
        let mut command = zkpnet();
        command.args(["cluster", "backup", "--server", &server, "--out"]).arg(&file);
        command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap()
    };

    // The command is killed in the middle.
    let mut child = backup();
    let half = [HEAD, &chunk(&bytes[..bytes.len() / 2])].concat();
    let held = answer_once(&listener, &half);
    poll_until("half of it on the disk", || part.metadata().ok().filter(|found| found.len() > 0));
    child.kill().unwrap();
    child.wait().unwrap();
    drop(held);
    assert!(!file.exists());

    // The coordinator disconnects in the middle.
    let child = backup();
    drop(answer_once(&listener, &half));
    said_with(3, &zkpnet_test_support::finish(child).unwrap());
    assert!(!file.exists());

    // The stream ends properly, but the file in it is cut short.
    let child = backup();
    let ended = [HEAD, &chunk(&bytes[..bytes.len() / 2]), b"0\r\n\r\n"].concat();
    drop(answer_once(&listener, &ended));
    let said = said_with(2, &zkpnet_test_support::finish(child).unwrap());
    assert!(said.contains("got no name") && said.contains("is cut short"), "{said}");
    assert!(!file.exists());

    said_with(0, &lab.backup(&host, &file));
    assert!(file.exists() && !part.exists());
    let again = said_with(2, &lab.backup(&host, &file));
    assert!(again.contains("exists already"), "{again}");
}

/// The keys of these circuits take about 20 MB together.
const PRELOAD: [&str; 5] = [
    "merkle-poseidon-12",
    "merkle-poseidon-16",
    "merkle-poseidon-20",
    "merkle-poseidon-24",
    "merkle-poseidon-32",
];

#[test]
#[ignore = "is slow"]
fn one_backup_is_taken_at_a_time_and_a_reader_who_stalls_loses_it() {
    let lab = Lab::new();
    let host = lab.host("coordinator-1", "one");
    // The keys make the backup larger than the buffers of sockets and queues.
    let preload = ("ZKPNET_PROVER__PRELOAD", PRELOAD.join(","));
    let founds = JoinMode::Founds(std::slice::from_ref(&host));
    let process = lab.coordinator_with(&host, &founds, &[preload]);
    lab.ready(&host);
    let token = std::fs::read_to_string(lab.path("token")).unwrap();
    poll_until("the keys", || {
        let circuits = host.client().get("/api/v1/circuits").ok()?.body;
        let keyed =
            circuits["circuits"].as_array()?.iter().filter(|one| one["has_key"] == true).count();
        (keyed == PRELOAD.len()).then_some(())
    });
    let mut stalled = TcpStream::connect(host.server().trim_start_matches("http://")).unwrap();
    TcpSocket::from_std_stream(stalled.try_clone().unwrap()).set_recv_buffer_size(4096).unwrap();
    let request = format!(
        "GET /api/v1/cluster/backup HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer {}\r\n\r\n",
        token.trim()
    );
    stalled.write_all(request.as_bytes()).unwrap();
    let mut begun = [0; 1];
    stalled.read_exact(&mut begun).unwrap();
    let said = said_with(3, &lab.backup(&host, &lab.path("second.zkpbak")));
    assert!(said.contains("another backup of this node is under way"), "{said}");
    // The client reads no further. The node aborts this backup, and accepts the next request.
    poll_until("the stalled backup to be given up", || {
        process.said().contains("a backup was given up").then_some(())
    });
    assert_eq!(taken_at(&host), 0.0, "none of them was whole");
    let file = lab.path("third.zkpbak");
    poll_until("the next to be taken", || lab.backup(&host, &file).status.success().then_some(()));
    assert!(taken_at(&host) > 0.0);
}

#[test]
fn an_interrupted_restore_leaves_a_folder_on_which_no_node_starts_and_a_second_try_does() {
    let lab = Lab::new();
    let host = lab.host("coordinator-1", "one");
    let process = lab.coordinator(&host, &JoinMode::Founds(std::slice::from_ref(&host)));
    lab.ready(&host);
    let task = submit_until_taken(&host.client(), 1);
    let file = lab.path("cluster.zkpbak");
    let args = ["backup", "--without-keys", "--output", "json", "--out", file.to_str().unwrap()];
    let taken = lab.operate(&host, &args);
    said_with(0, &taken);
    process.stop();

    let new = lab.host("coordinator-1", "new");
    drop(RestorePlan::begin(&new.raft_dir()).unwrap());
    std::fs::write(new.raft_dir().join("ledger.redb"), "half of it").unwrap();
    let mut process = lab.coordinator(&new, &JoinMode::Has);
    process.wait(LIMIT);
    let said = process.said();
    assert!(
        said.contains("has begun and has not ended: run `zkpnet cluster restore` again"),
        "{said}"
    );

    for pause_ms in [1, 3, 8, 15, 25, 40, 60, 90] {
        let mut child = lab
            .restore_command(&file, &new)
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()
            .unwrap();
        // This does not wait for a condition: the test varies the moment of the kill.
        std::thread::sleep(Duration::from_millis(pause_ms));
        child.kill().unwrap();
        if child.wait().unwrap().success() {
            break;
        }
    }
    if new.raft_dir().join("restore.unfinished").exists()
        || !new.raft_dir().join("raft.redb").exists()
    {
        said_with(0, &lab.restore(&file, &new));
    }
    assert_eq!(inspected(&new.raft_dir())["state_hash"], field(&taken, "state_hash"));
    let _one = lab.coordinator(&new, &JoinMode::Has);
    lab.ready(&new);
    assert_eq!(new.client().get(&format!("/api/v1/tasks/{task}")).unwrap().status, 200);
}

#[test]
#[cfg(unix)]
fn a_backups_file_is_private_and_empty_also_behind_a_link() {
    use std::os::unix::fs::{MetadataExt as _, symlink};

    let folder = tempfile::tempdir().unwrap();
    let link = folder.path().join("link");
    let file = folder.path().join("file");
    symlink("file", &link).unwrap();
    for content in ["left by an interrupted backup", "new"] {
        zkpnet_backup::create(&link).unwrap().write_all(content.as_bytes()).unwrap();
        assert_eq!(std::fs::read_to_string(&file).unwrap(), content);
        assert_eq!(file.metadata().unwrap().mode() & 0o777, 0o600);
    }
}
