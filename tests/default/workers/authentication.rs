//! Access to the worker port: tokens, certificates, and bytes that are not gRPC.

use crate::actors::provers::{real_prover, shared_keys};
use crate::actors::support::{LIMIT, LONG_LEASE, Rig, Worker, poll_until};
use crate::workers::remote::{Guards, Remote, open_one, reach};
use std::path::Path;
use std::time::Duration;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpSocket, TcpStream};
use zkpnet_base::tls::{
    CertRole, ClusterToken, DevelopmentCertificates, PemPair, TlsFiles, TlsMaterial,
};
use zkpnet_ledger::TaskStatus;

fn token(text: &str) -> Guards {
    Guards { token: Some(ClusterToken::from_text(text).unwrap()), tls: None }
}

#[actix_rt::test]
async fn a_worker_without_the_token_is_told_what_to_configure() {
    let folder = tempfile::tempdir().unwrap();
    let rig = Rig::single(folder.path(), Worker::None, LONG_LEASE).await;
    let port = open_one(&rig, shared_keys(), token("a-token-of-some-length")).await;
    let strangers = [
        (Guards::default(), "this port wants the cluster's token (set cluster.token_file)"),
        (token("another-token-as-long"), "this is not the cluster's token"),
    ];
    for (guards, expected) in strangers {
        let stranger = Remote::start("stranger", reach(&port.addr(), guards), real_prover()).await;
        let problem = poll_until("it is refused", async || stranger.session.status().problem).await;
        assert!(problem.contains(expected), "{problem}");
        assert!(!problem.contains("a-token-of-some-length"), "{problem}");
        stranger.supervisor.retire().await;
    }
    let coordinator = reach(&port.addr(), token("a-token-of-some-length"));
    let remote = Remote::start("worker-1", coordinator, real_prover()).await;
    let task = rig.submit(1).await;
    assert_eq!(rig.ended(task).await.task.status(), TaskStatus::Completed);
    let workers = rig.raft.with_ledger(|ledger| ledger.workers().count());
    assert_eq!(workers, 1, "a stranger was registered");
    remote.end().await;
    port.stop(Duration::ZERO).await;
    rig.stop().await;
}

fn material(folder: &Path, authority: &PemPair, pair: &PemPair, name: &str) -> TlsMaterial {
    let path = |extension: &str| folder.join(format!("{name}.{extension}"));
    let files = TlsFiles { cert: path("cert"), key: path("key"), ca: Some(path("ca")) };
    std::fs::write(&files.cert, &pair.certificate).unwrap();
    std::fs::write(&files.key, pair.key.as_bytes()).unwrap();
    std::fs::write(path("ca"), &authority.certificate).unwrap();
    TlsMaterial::open(files).unwrap()
}

#[actix_rt::test]
async fn a_workers_certificate_is_enough_and_a_gateways_is_not() {
    let folder = tempfile::tempdir().unwrap();
    let made = DevelopmentCertificates::new().unwrap();
    let of = |role: CertRole| {
        let pair = made.issue(role, &["127.0.0.1".to_owned()]).unwrap();
        material(folder.path(), made.authority(), &pair, role.name())
    };
    let guards = |role: CertRole| Guards { token: None, tls: Some(of(role)) };
    let rig = Rig::single(folder.path(), Worker::None, LONG_LEASE).await;
    let port = open_one(&rig, shared_keys(), guards(CertRole::Coordinator)).await;
    let gateway = reach(&port.addr(), guards(CertRole::Gateway));
    let gateway = Remote::start("gateway", gateway, real_prover()).await;
    let problem = poll_until("it is refused", async || gateway.session.status().problem).await;
    assert!(problem.contains("the certificate of a worker"), "{problem}");
    let plain = Remote::start("plain", reach(&port.addr(), Guards::default()), real_prover()).await;
    poll_until("the connection fails", async || plain.session.status().problem).await;

    let worker = reach(&port.addr(), guards(CertRole::Worker));
    let remote = Remote::start("worker-1", worker, real_prover()).await;
    let task = rig.submit(1).await;
    assert_eq!(rig.ended(task).await.task.status(), TaskStatus::Completed);
    let workers = rig.raft.with_ledger(|ledger| ledger.workers().count());
    assert_eq!(workers, 1, "a stranger was registered");
    remote.end().await;
    port.stop(Duration::ZERO).await;
    rig.stop().await;
}

#[actix_rt::test]
async fn bytes_that_are_no_call_end_their_connection_and_nothing_else() {
    let folder = tempfile::tempdir().unwrap();
    let rig = Rig::single(folder.path(), Worker::None, LONG_LEASE).await;
    let port = open_one(&rig, shared_keys(), Guards::default()).await;
    let remote =
        Remote::start("worker-1", reach(&port.addr(), Guards::default()), real_prover()).await;
    remote.session.registered().await;
    let http1 = b"GET /health HTTP/1.1\r\nhost: x\r\n\r\n".to_vec();
    // HTTP/2's preface, and a frame that claims sixteen megabytes.
    let long_frame = [b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".as_slice(), &[0xff; 64]].concat();
    for garbage in [vec![0x17; 100_000], http1, long_frame] {
        let mut stream = TcpStream::connect(port.addr()).await.unwrap();
        // The other side may close the connection before everything is written.
        let _ = stream.write_all(&garbage).await;
        let mut response = Vec::new();
        let ended = tokio::time::timeout(LIMIT, stream.read_to_end(&mut response)).await;
        assert!(ended.is_ok(), "the connection stays open");
    }
    let task = rig.submit(1).await;
    assert_eq!(rig.ended(task).await.task.status(), TaskStatus::Completed);
    assert_eq!(remote.session.status().problem, None);
    remote.end().await;
    port.stop(Duration::ZERO).await;
    rig.stop().await;
}

/// Speaks only as much HTTP/2 as keeps a connection alive: it answers settings and pings, and makes
/// no call. Returns when the other side has closed the connection.
async fn only_answer_pings(mut stream: TcpStream) {
    const SETTINGS: u8 = 4;
    const PING: u8 = 6;
    const ACK: u8 = 1;
    let frame = |kind: u8, flags: u8, payload: &[u8]| {
        let length = u8::try_from(payload.len()).unwrap();
        [&[0, 0, length, kind, flags, 0, 0, 0, 0], payload].concat()
    };
    let hello = [b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".as_slice(), &frame(SETTINGS, 0, &[])].concat();
    stream.write_all(&hello).await.unwrap();
    let mut head = [0; 9];
    while stream.read_exact(&mut head).await.is_ok() {
        let mut payload = vec![0; usize::from(head[1]) << 8 | usize::from(head[2])];
        if stream.read_exact(&mut payload).await.is_err() {
            return;
        }
        let reply = match (head[3], head[4] & ACK) {
            (SETTINGS, 0) => frame(SETTINGS, ACK, &[]),
            (PING, 0) => frame(PING, ACK, &payload),
            _ => continue,
        };
        if stream.write_all(&reply).await.is_err() {
            return;
        }
    }
}

#[actix_rt::test]
#[ignore = "is slow"]
async fn a_stranger_that_takes_no_answers_is_closed() {
    let folder = tempfile::tempdir().unwrap();
    let rig = Rig::single(folder.path(), Worker::None, LONG_LEASE).await;
    let port = open_one(&rig, shared_keys(), token("a-token-of-some-length")).await;
    let socket = TcpSocket::new_v4().unwrap();
    socket.set_recv_buffer_size(4096).unwrap();
    let mut stranger = socket.connect(port.addr()).await.unwrap();
    let settings = [0, 0, 0, 4, 0, 0, 0, 0, 0];
    stranger
        .write_all(&[b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".as_slice(), &settings].concat())
        .await
        .unwrap();
    let pings = [0, 0, 8, 6, 0, 0, 0, 0, 0, 1, 2, 3, 4, 5, 6, 7, 8].repeat(1000);
    // The other side soon stops reading, because the client takes none of its answers.
    let ended =
        tokio::time::timeout(LIMIT, async { while stranger.write_all(&pings).await.is_ok() {} })
            .await;
    assert!(ended.is_ok(), "the connection stays open");
    port.stop(Duration::ZERO).await;
    rig.stop().await;
}

#[actix_rt::test]
#[ignore = "is slow"]
async fn a_connection_without_an_admitted_call_is_closed_and_a_workers_stays() {
    let folder = tempfile::tempdir().unwrap();
    let rig = Rig::single(folder.path(), Worker::None, LONG_LEASE).await;
    let port = open_one(&rig, shared_keys(), token("a-token-of-some-length")).await;
    let coordinator = reach(&port.addr(), token("a-token-of-some-length"));
    let remote = Remote::start("worker-1", coordinator, real_prover()).await;
    remote.session.registered().await;
    let stranger = TcpStream::connect(port.addr()).await.unwrap();
    let ended = tokio::time::timeout(LIMIT, only_answer_pings(stranger)).await;
    assert!(ended.is_ok(), "the connection stays open");
    // The worker's connection is older than the other one. It stays open because it has made an
    // authenticated call.
    let task = rig.submit(1).await;
    assert_eq!(rig.ended(task).await.task.status(), TaskStatus::Completed);
    assert_eq!(remote.session.status().problem, None);
    remote.end().await;
    port.stop(Duration::ZERO).await;
    rig.stop().await;
}
