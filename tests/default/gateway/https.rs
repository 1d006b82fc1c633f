//! HTTPS at a gateway: real handshakes, new certificates, and clients that do not complete a
//! handshake.

use crate::gateway::fake::{Fake, answer};
use crate::gateway::support::{Process, free_port, poll_until, said, said_with, zkpnet};
use crate::gateway::test_gateway::{TestGateway, options};
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::{ClientConfig, ClientConnection, RootCertStore, StreamOwned};
use serde_json::json;
use std::io::ErrorKind::{TimedOut, WouldBlock};
use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;
use zkpnet_base::tls::{
    CertRole, DevelopmentCertificates, TlsFiles, TlsMaterial, read_authorities,
};
use zkpnet_gateway::GatewayOptions;
use zkpnet_http::HttpOptions;
use zkpnet_test_support::Bounded as _;

/// An authority, and the files of a certificate for `localhost`.
struct Certificates {
    folder: tempfile::TempDir,
    authority: DevelopmentCertificates,
}

impl Certificates {
    fn new() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let authority = DevelopmentCertificates::new().unwrap();
        std::fs::write(folder.path().join("ca.pem"), &authority.authority().certificate).unwrap();
        let this = Self { folder, authority };
        this.renew();
        this
    }

    fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    /// Replaces the certificate and its key. Returns the certificate.
    fn renew(&self) -> CertificateDer<'static> {
        let pair = self.authority.issue(CertRole::Gateway, &["localhost".to_owned()]).unwrap();
        std::fs::write(self.path("cert.pem"), &pair.certificate).unwrap();
        std::fs::write(self.path("key.pem"), pair.key.as_bytes()).unwrap();
        CertificateDer::from_pem_slice(pair.certificate.as_bytes()).unwrap()
    }

    fn material(&self) -> TlsMaterial {
        let cert = self.path("cert.pem");
        let key = self.path("key.pem");
        TlsMaterial::open(TlsFiles { cert, key, ca: None }).unwrap()
    }

    /// Sends a request for `/livez` over HTTPS. Returns the answer and the server's certificate.
    fn ask(&self, addr: SocketAddr) -> std::io::Result<(String, CertificateDer<'static>)> {
        let mut roots = RootCertStore::empty();
        roots.add(CertificateDer::from_pem_file(self.path("ca.pem")).unwrap()).unwrap();
        let provider = zkpnet_base::tls::provider();
        let config = ClientConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_root_certificates(roots)
            .with_no_client_auth();
        let name = ServerName::try_from("localhost").unwrap();
        let connection = ClientConnection::new(Arc::new(config), name).unwrap();
        let mut stream = StreamOwned::new(connection, TcpStream::connect(addr)?);
        stream.write_all(b"GET /livez HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n\r\n")?;
        let mut text = String::new();
        stream.read_to_string(&mut text)?;
        let shown = stream.conn.peer_certificates().unwrap()[0].clone();
        Ok((text, shown))
    }
}

/// Sends plain bytes, and reads until the connection ends.
fn plain(addr: SocketAddr, bytes: &[u8]) -> Vec<u8> {
    let mut stream = TcpStream::connect(addr).unwrap();
    stream.set_read_timeout(Some(crate::gateway::support::LIMIT)).unwrap();
    stream.write_all(bytes).unwrap();
    let mut text = Vec::new();
    match stream.read_to_end(&mut text) {
        Err(error) if matches!(error.kind(), WouldBlock | TimedOut) => panic!("it hangs"),
        _ => text,
    }
}

/// A gateway as a process of its own, with no coordinator that answers.
fn gateway_command(certificates: &Certificates, port: u16) -> Command {
    let mut command = zkpnet();
    command
        .arg("gateway")
        .env("ZKPNET_HTTP__HOST", "127.0.0.1")
        .env("ZKPNET_HTTP__PORT", port.to_string())
        .env("ZKPNET_HTTP__TLS_CERT_FILE", certificates.path("cert.pem"))
        .env("ZKPNET_HTTP__TLS_KEY_FILE", certificates.path("key.pem"))
        .env("ZKPNET_GATEWAY__COORDINATORS", "127.0.0.1:9")
        .env("ZKPNET_GATEWAY__FAILOVER_WAIT", "0ms");
    command
}

fn started(certificates: &Certificates, log: &Path) -> (Process, SocketAddr) {
    let port = free_port();
    let process = Process::start(&mut gateway_command(certificates, port), log);
    let addr = SocketAddr::from(([127, 0, 0, 1], port));
    poll_until("the gateway to serve HTTPS", || certificates.ask(addr).ok());
    (process, addr)
}

#[test]
fn a_new_certificate_is_used_without_a_restart_and_a_broken_one_is_not() {
    let certificates = Certificates::new();
    let first = certificates.renew();
    let (process, addr) = started(&certificates, &certificates.path("log"));
    let (text, shown) = certificates.ask(addr).unwrap();
    assert!(text.starts_with("HTTP/1.1 200 ") && text.ends_with("ok\n"), "{text}");
    assert_eq!(shown, first);

    std::fs::write(certificates.path("key.pem"), "half a key").unwrap();
    poll_until("a warning of the broken key", || {
        assert_eq!(certificates.ask(addr).unwrap().1, first);
        process.said().contains("the new certificates cannot be used").then_some(())
    });

    let second = certificates.renew();
    poll_until("the new certificate", || {
        (certificates.ask(addr).unwrap().1 == second).then_some(())
    });
}

#[test]
fn commands_speak_https_and_plain_http_is_closed() {
    let certificates = Certificates::new();
    let (_process, addr) = started(&certificates, &certificates.path("log"));
    let response = plain(addr, b"GET /livez HTTP/1.1\r\nhost: localhost\r\n\r\n");
    assert!(!response.starts_with(b"HTTP"), "{}", String::from_utf8_lossy(&response));

    let run = |arguments: &[&str], server: &str| {
        zkpnet().args(arguments).args(["--server", server]).bounded_output().unwrap()
    };
    let by_name = format!("https://localhost:{}", addr.port());
    let ca = certificates.path("ca.pem");
    let ca = ca.to_str().unwrap();
    said_with(0, &run(&["healthcheck"], &format!("https://{addr}")));
    said_with(1, &run(&["healthcheck"], &format!("http://{addr}")));
    // The gateway answers that it reaches no coordinator.
    let listed = said(&run(&["task", "list", "--ca-file", ca], &by_name));
    assert!(listed.contains("no_leader"), "{listed}");
    let refused = said(&run(&["task", "list"], &by_name));
    assert!(refused.contains("certificate"), "{refused}");
}

#[test]
fn files_that_do_not_fit_together_are_an_error_of_the_configuration() {
    let certificates = Certificates::new();
    std::fs::write(certificates.path("key.pem"), "no key").unwrap();
    let refused =
        said_with(2, &gateway_command(&certificates, free_port()).bounded_output().unwrap());
    assert!(refused.contains("HTTPS: key file"), "{refused}");
}

#[test]
fn silent_clients_lose_their_connections_to_others() {
    let certificates = Certificates::new();
    let usual = options(&[Fake::nobody()]);
    let tls = Some(certificates.material());
    let http =
        HttpOptions { tls, threads: 1, connections_per_thread_max: 16, ..usual.http.clone() };
    let gateway = TestGateway::start(GatewayOptions { http, ..usual });
    let mut silent = Vec::new();
    for _ in 0..40 {
        let mut stream = TcpStream::connect(gateway.addr).unwrap();
        // The beginning of a handshake.
        stream.write_all(&[22, 3, 1, 2, 0, 1]).unwrap();
        silent.push(stream);
    }
    let response = poll_until("an answer", || certificates.ask(gateway.addr).ok()).0;
    assert!(response.starts_with("HTTP/1.1 200 "), "{response}");
    let mut first = silent.remove(0);
    first.set_read_timeout(Some(crate::gateway::support::LIMIT)).unwrap();
    let read = first.read(&mut [0]);
    let hangs = read.as_ref().is_err_and(|e| matches!(e.kind(), WouldBlock | TimedOut));
    assert!(!hangs && !read.is_ok_and(|read| read > 0), "the oldest connection is still open");
}

#[test]
fn a_gateway_reaches_coordinators_that_serve_https() {
    let certificates = Certificates::new();
    let fake = Fake::start(true, |_| answer(200, &json!({"tasks": []})));
    let tls = Some(certificates.material());
    let usual = options(&[fake.addr]);
    let inner = TestGateway::start(GatewayOptions {
        http: HttpOptions { tls, ..usual.http.clone() },
        ..usual
    });
    // To the outer gateway, the inner one is a coordinator.
    let address = format!("localhost:{}", inner.addr.port());
    let authorities = read_authorities(&certificates.path("ca.pem")).unwrap();
    let outer = TestGateway::start(GatewayOptions {
        coordinators: vec![address],
        coordinators_ca: Some(authorities.into()),
        ..options(&[])
    });
    assert_eq!(outer.get("/health").json()["coordinators"][0]["reachable"], true);
}
