//! How clients reach a service that has a self-signed certificate, or lies behind a path prefix.

use crate::gateway::departed::post;
use crate::gateway::fake::{Fake, MockReply, Stored, answer};
use crate::gateway::support::{Client, Process, free_port, poll_until, said, said_with, zkpnet};
use rcgen::{BasicConstraints, CertificateParams, IsCa, KeyPair, date_time_ymd};
use rustls::pki_types::ServerName;
use rustls::{ClientConfig, ClientConnection, StreamOwned};
use serde_json::json;
use std::io::{Read as _, Write as _};
use std::net::{Shutdown, TcpStream};
use std::path::{Path, PathBuf};
use std::process::Output;
use std::sync::Arc;
use zkpnet_base::tls::read_authorities;
use zkpnet_test_support::Bounded as _;

/// A gateway that serves HTTPS with a self-signed certificate.
struct SelfSigned {
    address: String,
    certificate: PathBuf,
    _process: Process,
    folder: tempfile::TempDir,
}

/// The certificate that `openssl req -x509` makes: it is marked as an authority.
fn of_openssl(names: &[&str]) -> CertificateParams {
    let names: Vec<String> = names.iter().map(ToString::to_string).collect();
    let mut params = CertificateParams::new(names).unwrap();
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    params
}

impl SelfSigned {
    fn start(params: &CertificateParams, coordinator: &Fake) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let pair = KeyPair::generate().unwrap();
        let [certificate, key, log] = ["cert", "key", "log"].map(|name| folder.path().join(name));
        std::fs::write(&certificate, params.self_signed(&pair).unwrap().pem()).unwrap();
        std::fs::write(&key, pair.serialize_pem()).unwrap();
        let files = [("HTTP__TLS_CERT_FILE", &*certificate), ("HTTP__TLS_KEY_FILE", &*key)];
        let (process, address) = gateway(&coordinator.addr.to_string(), &files, &log);
        Self { address, certificate, _process: process, folder }
    }

    fn list(&self, ca_file: &Path) -> Output {
        let server = format!("https://{}", self.address);
        let arguments = ["task", "list", "--server", &server, "--ca-file"];
        zkpnet().args(arguments).arg(ca_file).bounded_output().unwrap()
    }
}

/// Starts a gateway with settings that name files. Returns its address, too.
fn gateway(coordinator: &str, files: &[(&str, &Path)], log: &Path) -> (Process, String) {
    let mut command = zkpnet();
    let port = free_port().to_string();
    command.args(["gateway", "--http-host", "127.0.0.1", "--http-port", &port]);
    command.args(["--coordinators", coordinator]);
    command.envs(files.iter().map(|(key, file)| (format!("ZKPNET_{key}"), file)));
    let process = Process::start(&mut command, log);
    let address = format!("127.0.0.1:{port}");
    poll_until("the gateway to listen", || TcpStream::connect(&address).ok());
    (process, address)
}

fn without_tasks() -> Fake {
    Fake::start(true, |_| answer(200, &json!({"success": true, "tasks": []})))
}

#[test]
fn a_self_signed_certificate_is_accepted_if_the_ca_file_has_it() {
    let server = SelfSigned::start(&of_openssl(&["127.0.0.1"]), &without_tasks());
    said_with(0, &server.list(&server.certificate));

    // To another gateway, this one is a coordinator.
    let files = [("GATEWAY__CA_FILE", &*server.certificate)];
    let (_outer, outer) = gateway(&server.address, &files, &server.folder.path().join("outer"));
    let client = Client::new(&outer);
    poll_until("the other gateway to reach it", || {
        (client.get("/health").ok()?.body["coordinators"][0]["reachable"] == true).then_some(())
    });

    // The same subject and names, with another key.
    let twin = of_openssl(&["127.0.0.1"]).self_signed(&KeyPair::generate().unwrap()).unwrap();
    let file = server.folder.path().join("twin");
    std::fs::write(&file, twin.pem()).unwrap();
    let refused = said(&server.list(&file));
    assert!(refused.contains("name that same certificate as the CA file"), "{refused}");
}

#[test]
fn a_self_signed_certificate_needs_the_right_name_and_time() {
    let coordinator = without_tasks();
    let mut expired = of_openssl(&["127.0.0.1"]);
    expired.not_after = date_time_ymd(2001, 1, 1);
    for (params, reason) in [
        (expired, "expired"),
        (of_openssl(&["other.test"]), "not valid for name"),
        (of_openssl(&[]), "subjectaltname=dns:"),
    ] {
        let server = SelfSigned::start(&params, &coordinator);
        let refused = server.list(&server.certificate);
        let text = said(&refused).to_lowercase();
        assert!(!refused.status.success() && text.contains(reason), "{text}");
    }
}

#[test]
fn a_write_is_finished_though_its_client_ends_tls_without_notice() {
    let stored = Stored::default();
    let coordinator = Fake::start(true, move |seen| stored.submit(seen));
    let params = CertificateParams::new(["localhost".to_owned()]).unwrap();
    let server = SelfSigned::start(&params, &coordinator);
    let provider = zkpnet_base::tls::provider();
    let config = ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_root_certificates(read_authorities(&server.certificate).unwrap())
        .with_no_client_auth();
    let config = Arc::new(config);
    for _ in 0..10 {
        let name = ServerName::try_from("localhost").unwrap();
        let connection = ClientConnection::new(Arc::clone(&config), name).unwrap();
        let mut stream = StreamOwned::new(connection, TcpStream::connect(&server.address).unwrap());
        stream.write_all(post("/api/v1/tasks/merkle", "{}").as_bytes()).unwrap();
        stream.flush().unwrap();
        stream.sock.shutdown(Shutdown::Write).unwrap();
        let mut status = [0; 12];
        stream.read_exact(&mut status).unwrap();
        assert_eq!(&status, b"HTTP/1.1 202");
    }
}

#[test]
fn commands_keep_the_path_prefix_of_a_proxy() {
    let proxy = Fake::start(false, |seen| match seen.target.starts_with("/zkp/api/v1/tasks") {
        true => answer(200, &json!({"success": true, "tasks": []})),
        false => MockReply::Break,
    });
    let address = proxy.addr;
    for server in [format!("http://{address}/zkp/"), format!("{address}/zkp")] {
        said_with(
            0,
            &zkpnet().args(["task", "list", "--server", &server]).bounded_output().unwrap(),
        );
    }
}
