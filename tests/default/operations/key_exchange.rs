//! Every TLS server and client of the program prefers X25519MLKEM768, and still reaches a peer that
//! lacks it.

use crate::operations::support::lab::{Host, JoinMode, Lab, field, proved, submit_until_taken};
use crate::operations::support::{DevNode, LIMIT, Process, poll_until, zkpnet};
use rustls::NamedGroup::{self, X25519, X25519MLKEM768, secp256r1, secp384r1};
use rustls::client::{KeyShareSelection, KeyShareSelector};
use rustls::crypto::{CryptoProvider, SupportedKxGroup, aws_lc_rs};
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::version::{TLS12, TLS13};
use rustls::{
    ClientConfig, ClientConnection, HandshakeKind, ServerConfig, ServerConnection,
    SupportedProtocolVersion,
};
use serde_json::json;
use std::io::{self, Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::process::Command;
use std::sync::Arc;
use std::thread::JoinHandle;
use zkpnet_base::tls::{CertRole, DevelopmentCertificates, read_authorities};

/// The groups of rustls with ring, in its order.
const CLASSICAL: [NamedGroup; 3] = [X25519, secp256r1, secp384r1];

type Settings = Vec<(&'static str, String)>;

/// A CA, and certificates for a coordinator and a worker on loopback.
fn lab_with_certificates() -> Lab {
    let lab = Lab::new();
    let authority = DevelopmentCertificates::new().unwrap();
    std::fs::write(lab.path("ca.pem"), &authority.authority().certificate).unwrap();
    for role in [CertRole::Coordinator, CertRole::Worker] {
        let pair = authority.issue(role, &["127.0.0.1".to_owned()]).unwrap();
        std::fs::write(lab.path(&format!("{role}.pem")), pair.certificate).unwrap();
        std::fs::write(lab.path(&format!("{role}.key")), pair.key.as_bytes()).unwrap();
    }
    lab
}

fn file(lab: &Lab, name: &str) -> String {
    lab.path(name).display().to_string()
}

fn coordinator_tls(lab: &Lab) -> Settings {
    vec![
        ("ZKPNET_RAFT__TLS_ENABLED", "true".into()),
        ("ZKPNET_RAFT__CERT_FILE", file(lab, "coordinator.pem")),
        ("ZKPNET_RAFT__KEY_FILE", file(lab, "coordinator.key")),
        ("ZKPNET_RAFT__CA_FILE", file(lab, "ca.pem")),
    ]
}

fn worker_tls(lab: &Lab) -> Settings {
    vec![
        ("ZKPNET_WORKER__TLS_ENABLED", "true".into()),
        ("ZKPNET_WORKER__CERT_FILE", file(lab, "worker.pem")),
        ("ZKPNET_WORKER__KEY_FILE", file(lab, "worker.key")),
        ("ZKPNET_WORKER__CA_FILE", file(lab, "ca.pem")),
    ]
}

/// The test's own end of a connection, with a coordinator's certificate.
struct Peer<'a> {
    lab: &'a Lab,
    groups: &'a [NamedGroup],
    version: &'static SupportedProtocolVersion,
}

/// What a handshake agreed on, and whether the client had to send a second key share.
type Agreement = (NamedGroup, HandshakeKind);

fn agreement(state: &rustls::CommonState) -> Agreement {
    (state.negotiated_key_exchange_group().unwrap().name(), state.handshake_kind().unwrap())
}

/// Makes a client send a key share only for its first group, until the server asks for another.
#[derive(Debug)]
struct FirstGroup;

impl KeyShareSelector for FirstGroup {
    fn select_key_shares(
        &self,
        _: Option<usize>,
        _: &[&'static dyn SupportedKxGroup],
    ) -> KeyShareSelection {
        KeyShareSelection::new().with(0)
    }
}

fn port_of(listener: &TcpListener) -> u16 {
    listener.local_addr().unwrap().port()
}

fn handshake_at(server: JoinHandle<Agreement>, name: &str) -> Agreement {
    poll_until(&format!("the handshake for {name}"), || server.is_finished().then_some(()));
    server.join().unwrap()
}

impl Peer<'_> {
    fn provider(&self) -> Arc<CryptoProvider> {
        let find = |name: &NamedGroup| {
            *aws_lc_rs::ALL_KX_GROUPS.iter().find(|group| group.name() == *name).unwrap()
        };
        let kx_groups = self.groups.iter().map(find).collect();
        Arc::new(CryptoProvider { kx_groups, ..aws_lc_rs::default_provider() })
    }

    fn identity(&self) -> (Vec<CertificateDer<'static>>, PrivateKeyDer<'static>) {
        let certificate = CertificateDer::from_pem_file(self.lab.path("coordinator.pem")).unwrap();
        (vec![certificate], PrivateKeyDer::from_pem_file(self.lab.path("coordinator.key")).unwrap())
    }

    fn connect(&self, port: u16) -> Agreement {
        let (chain, key) = self.identity();
        let mut config = ClientConfig::builder_with_provider(self.provider())
            .with_protocol_versions(&[self.version])
            .unwrap()
            .with_root_certificates(read_authorities(&self.lab.path("ca.pem")).unwrap())
            .with_client_auth_cert(chain, key)
            .unwrap();
        config.kx_selector = &FirstGroup;
        let name = "127.0.0.1".try_into().unwrap();
        let mut connection = ClientConnection::new(Arc::new(config), name).unwrap();
        let mut tcp = poll_until("the port", || TcpStream::connect(("127.0.0.1", port)).ok());
        tcp.set_read_timeout(Some(LIMIT)).unwrap();
        connection.complete_io(&mut tcp).unwrap();
        agreement(&connection)
    }

    /// Starts a thread that ends with the first handshake that a client completes.
    fn serve(&self, listener: &TcpListener, is_postgres: bool) -> JoinHandle<Agreement> {
        let (chain, key) = self.identity();
        let config = ServerConfig::builder_with_provider(self.provider())
            .with_protocol_versions(&[self.version])
            .unwrap()
            .with_no_client_auth()
            .with_single_cert(chain, key)
            .map(Arc::new)
            .unwrap();
        let accept = move |mut tcp: TcpStream| -> io::Result<Agreement> {
            tcp.set_read_timeout(Some(LIMIT))?;
            if is_postgres {
                // The request for TLS, and its answer.
                tcp.read_exact(&mut [0; 8])?;
                tcp.write_all(b"S")?;
            }
            let mut connection = ServerConnection::new(Arc::clone(&config)).unwrap();
            connection.complete_io(&mut tcp)?;
            Ok(agreement(&connection))
        };
        let listener = listener.try_clone().unwrap();
        let serve = move || listener.incoming().find_map(|tcp| accept(tcp.ok()?).ok()).unwrap();
        std::thread::spawn(serve)
    }
}

#[test]
fn every_server_chooses_the_hybrid_exchange_if_the_client_has_it() {
    let lab = lab_with_certificates();
    let hosts = lab.hosts(1, "data");
    let https = vec![
        ("ZKPNET_HTTP__TLS_CERT_FILE", file(&lab, "coordinator.pem")),
        ("ZKPNET_HTTP__TLS_KEY_FILE", file(&lab, "coordinator.key")),
    ];
    let settings = [coordinator_tls(&lab), https.clone()].concat();
    let _coordinator = lab.coordinator_with(&hosts[0], &JoinMode::Founds(&hosts), &settings);
    let (_gateway, client) = lab.gateway(&hosts, &https);
    let gateway = client.address().rsplit_once(':').unwrap().1.parse().unwrap();

    let connect = |port, groups: &[_], version| Peer { lab: &lab, groups, version }.connect(port);
    for port in [hosts[0].raft, hosts[0].grpc, hosts[0].http, gateway] {
        let first = connect(port, &[X25519MLKEM768, X25519], &TLS13);
        assert_eq!(first, (X25519MLKEM768, HandshakeKind::Full));
        let last = connect(port, &[X25519, secp384r1, X25519MLKEM768], &TLS13);
        assert_eq!(last, (X25519MLKEM768, HandshakeKind::FullWithHelloRetryRequest));
        assert!(CLASSICAL.contains(&connect(port, &CLASSICAL, &TLS13).0));
        for group in CLASSICAL {
            assert_eq!(connect(port, &[group], &TLS13).0, group);
        }
    }
    for port in [hosts[0].http, gateway] {
        assert!(CLASSICAL.contains(&connect(port, &CLASSICAL, &TLS12).0));
    }
}

/// Lets each client of the program connect to a server that is this peer.
fn agreements_of_clients(peer: &Peer<'_>) -> Vec<(&'static str, Agreement)> {
    let lab = peer.lab;
    let ca = file(lab, "ca.pem");
    let names = ["Raft", "gRPC", "gateway", "command", "bucket", "archive", "traces", "webhook"];
    let servers = names.map(|name| {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        (port_of(&listener), peer.serve(&listener, name == "archive"))
    });
    let ports = servers.each_ref().map(|(port, _)| *port);
    let [raft, grpc, http, .., archive, _, _] = ports;
    let [.., api, bucket, _, traces, webhook] =
        ports.map(|port| format!("https://127.0.0.1:{port}"));

    let mut member = lab.host("member", "member");
    (member.raft, member.grpc, member.http) = (raft, grpc, http);
    let members = [member];
    let newcomer = lab.host("newcomer", "newcomer");
    let joins = JoinMode::Joins(&members[0]);
    let _coordinator = lab.coordinator_with(&newcomer, &joins, &coordinator_tls(lab));
    let _worker = lab.worker_with("worker", &members, &worker_tls(lab));
    let _gateway = lab.gateway(&members, &[("ZKPNET_GATEWAY__CA_FILE", ca.clone())]);
    let mut command = zkpnet();
    command.args(["task", "list", "--server", &api, "--ca-file", &ca]);
    let _command = Process::start(&mut command, &lab.path("command.log"));

    let settings = [
        ("ZKPNET_BUCKET__URL", "s3://keys".into()),
        ("ZKPNET_BUCKET__ENDPOINT", bucket),
        ("ZKPNET_BUCKET__ACCESS_KEY_ID", "id".into()),
        ("ZKPNET_BUCKET__SECRET_ACCESS_KEY", "secret".into()),
        ("ZKPNET_BUCKET__CA_FILE", ca.clone()),
    ];
    let hosts = lab.hosts(1, "data");
    let _with_bucket = lab.coordinator_with(&hosts[0], &JoinMode::Founds(&hosts), &settings);

    let node = DevNode::start(
        &lab.path("dev"),
        &[
            ("ZKPNET_DATABASE__HOST", "127.0.0.1"),
            ("ZKPNET_DATABASE__PORT", &archive.to_string()),
            ("ZKPNET_DATABASE__SSL_MODE", "verify-full"),
            ("ZKPNET_DATABASE__CA_FILE", &ca),
            ("ZKPNET_TRACING__OTLP_ENDPOINT", &traces),
            ("ZKPNET_TRACING__CA_FILE", &ca),
            ("ZKPNET_WEBHOOKS__CA_FILE", &ca),
        ],
    );
    let added = node.client.post("/api/v1/webhooks", &[], &json!({"url": webhook})).unwrap();
    let test = format!("/api/v1/webhooks/{}/test", added.body["id"].as_str().unwrap());
    node.client.post(&test, &[], &json!({})).unwrap();

    let servers = names.into_iter().zip(servers);
    servers.map(|(name, (_, server))| (name, handshake_at(server, name))).collect()
}

#[test]
#[ignore = "is slow"]
fn every_client_sends_a_hybrid_key_share_at_once() {
    let lab = lab_with_certificates();
    let peer = Peer { lab: &lab, groups: &[X25519, X25519MLKEM768], version: &TLS13 };
    for (name, agreement) in agreements_of_clients(&peer) {
        assert_eq!(agreement, (X25519MLKEM768, HandshakeKind::Full), "{name}");
    }
}

#[test]
#[ignore = "is slow"]
fn every_client_reaches_a_server_with_only_classical_groups() {
    let lab = lab_with_certificates();
    let peer = Peer { lab: &lab, groups: &CLASSICAL, version: &TLS13 };
    for (name, (group, _)) in agreements_of_clients(&peer) {
        assert!(CLASSICAL.contains(&group), "{name}: {group:?}");
    }
}

#[test]
#[ignore = "is slow"]
fn a_client_that_remembers_a_classical_server_still_sends_a_hybrid_key_share() {
    let lab = lab_with_certificates();
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let serve = |groups: &[_]| Peer { lab: &lab, groups, version: &TLS13 }.serve(&listener, true);
    let old = serve(&[X25519]);
    let _node = DevNode::start(
        &lab.path("dev"),
        &[
            ("ZKPNET_DATABASE__HOST", "127.0.0.1"),
            ("ZKPNET_DATABASE__PORT", &port_of(&listener).to_string()),
            ("ZKPNET_DATABASE__SSL_MODE", "require"),
        ],
    );
    assert_eq!(handshake_at(old, "the old database").0, X25519);
    let upgraded = handshake_at(serve(&[X25519, X25519MLKEM768]), "the upgraded database");
    assert_eq!(upgraded, (X25519MLKEM768, HandshakeKind::Full));
}

#[test]
#[ignore = "needs ZKPNET_RELEASED"]
fn with_release_old_and_new_nodes_connect_under_tls() {
    let released = || Command::new(std::env::var_os("ZKPNET_RELEASED").unwrap());
    let lab = lab_with_certificates();
    let hosts = lab.hosts(2, "data");
    let tls = coordinator_tls(&lab);
    let prove_with = |worker, hosts: &[Host]| {
        let _worker = lab.worker_of(worker, "worker", hosts, &worker_tls(&lab));
        let client = hosts[0].client();
        proved(&client, &submit_until_taken(&client, 1));
    };
    let _old = lab.coordinator_of(released(), &hosts[0], &JoinMode::Founds(&hosts[..1]), &tls);
    prove_with(zkpnet(), &hosts[..1]);

    // The new member dials to join, and the old leader dials to send its log.
    let _new = lab.coordinator_with(&hosts[1], &JoinMode::Joins(&hosts[0]), &tls);
    poll_until("two members with one state", || {
        let status = lab.operate(&hosts[0], &["status", "--output", "json"]);
        let is_whole = status.status.success() && field(&status, "members")[1]["reachable"] == true;
        (is_whole && field(&status, "state_hashes") == "agree").then_some(())
    });

    let hosts = [lab.host("alone", "alone")];
    let _alone = lab.coordinator_with(&hosts[0], &JoinMode::Founds(&hosts), &tls);
    prove_with(released(), &hosts);
}
