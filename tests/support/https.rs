//! An HTTPS server on loopback whose certificate is from a CA of its own. It records requests.

use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, KeyPair};
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::{ServerConfig, ServerConnection, StreamOwned};
use std::io::{BufReader, Write as _};
use std::net::TcpListener;
use std::sync::{Arc, Mutex};
use zkpnet_base::tls::{CertRole, DevelopmentCertificates, PemPair};
use zkpnet_test_support::http::Seen;

pub(crate) struct HttpsServer {
    pub(crate) url: String,
    ca_file: tempfile::TempPath,
    connections: Arc<Mutex<Vec<Option<Seen>>>>,
}

/// Each CA has its own name, as real ones do.
fn authority(name: &str) -> DevelopmentCertificates {
    let mut params = CertificateParams::default();
    let key = KeyPair::generate().unwrap();
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    params.distinguished_name.push(DnType::CommonName, name);
    let certificate = params.self_signed(&key).unwrap().pem();
    let pair = PemPair { certificate, key: key.serialize_pem().into() };
    DevelopmentCertificates::of_authority(pair).unwrap()
}

impl HttpsServer {
    /// `respond` returns a status with further headers, and a body.
    pub(crate) fn start<B: Into<String>>(
        mut respond: impl FnMut(&Seen) -> (&'static str, B) + Send + 'static,
    ) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("https://{}", listener.local_addr().unwrap());
        let authority = authority(&url);
        let ca_file = tempfile::NamedTempFile::new().unwrap().into_temp_path();
        std::fs::write(&ca_file, &authority.authority().certificate).unwrap();
        let pair = authority.issue(CertRole::Gateway, &["127.0.0.1".to_owned()]).unwrap();
        let chain = vec![CertificateDer::from_pem_slice(pair.certificate.as_bytes()).unwrap()];
        let key = PrivateKeyDer::from_pem_slice(pair.key.as_bytes()).unwrap();
        let provider = zkpnet_base::tls::provider();
        let tls = ServerConfig::builder_with_provider(provider);
        let tls = tls.with_safe_default_protocol_versions().unwrap().with_no_client_auth();
        let tls = Arc::new(tls.with_single_cert(chain, key).unwrap());
        let server = Self { url, ca_file, connections: Arc::default() };
        let connections = Arc::clone(&server.connections);
        std::thread::spawn(move || {
            for tcp in listener.incoming().map_while(Result::ok) {
                let session = ServerConnection::new(Arc::clone(&tls)).unwrap();
                let mut stream = StreamOwned::new(session, tcp);
                let request = Seen::read(&mut BufReader::new(&mut stream));
                let answered = request.as_ref().map(&mut respond);
                connections.lock().unwrap().push(request);
                if let Some((status, body)) = answered {
                    let body: String = body.into();
                    let head = format!("content-length: {}\r\nconnection: close", body.len());
                    let text = format!("HTTP/1.1 {status}\r\n{head}\r\n\r\n{body}");
                    let _ = stream.write_all(text.as_bytes()).and_then(|()| stream.flush());
                }
            }
        });
        server
    }

    pub(crate) fn ca_file(&self) -> &str {
        self.ca_file.to_str().unwrap()
    }

    /// The request of each connection. `None` if the client left during the handshake.
    pub(crate) fn connections(&self) -> Vec<Option<Seen>> {
        self.connections.lock().unwrap().clone()
    }
}
