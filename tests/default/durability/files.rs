//! Each file that a running node depends on is deleted, replaced by a bad one, and put back. The
//! log is in `lost_log`.

use crate::durability::support::system::set_mode;
use crate::durability::support::{
    NO_PRELOAD, Process, free_port, poll_until, said_with, usual_or_long, zkpnet,
};
use rcgen::{
    BasicConstraints, CertificateParams, CertifiedIssuer, DnType, ExtendedKeyUsagePurpose, IsCa,
    KeyPair, SanType,
};
use serde_json::{Value, json};
use std::fs;
use std::net::TcpListener;
use std::path::PathBuf;
use time::{Duration, OffsetDateTime};
use zkpnet_base::tls::{CertRole, TlsFiles, TlsMaterial};
use zkpnet_test_support::Bounded as _;
use zkpnet_test_support::http::tls_config;

const JUNK: &str = "a private note";
const COORDINATOR: &str = "cluster.token_file storage.key_file auth.jwt_key_file raft.cert_file \
                           raft.key_file raft.ca_file database.ca_file bucket.ca_file webhooks.ca_file";
const WORKER: &str = "worker.cert_file worker.key_file worker.ca_file bucket.ca_file";
const EVERY_ROLE: &str = "http.tls_cert_file http.tls_key_file tracing.ca_file";

/// A process in a folder of its own. Each file there has the name of its setting.
struct Node {
    process: Process,
    folder: tempfile::TempDir,
    role: &'static str,
    port: u16,
    settings: Vec<&'static str>,
}

/// The CA, and a silent server that stands in for the database, the bucket and the collector.
struct Surroundings {
    ca: CertifiedIssuer<'static, KeyPair>,
    /// All certificates have this key.
    key: KeyPair,
    server: TcpListener,
    grpc: u16,
}

impl Surroundings {
    fn new() -> Self {
        let mut params = CertificateParams::default();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params.distinguished_name.push(DnType::CommonName, "authority");
        let ca = CertifiedIssuer::self_signed(params, KeyPair::generate().unwrap()).unwrap();
        let key = KeyPair::generate().unwrap();
        Self { ca, key, server: TcpListener::bind("127.0.0.1:0").unwrap(), grpc: free_port() }
    }

    /// A coordinator's certificate, which workers and HTTPS can use, too.
    fn certificate(&self, change: impl FnOnce(&mut CertificateParams)) -> String {
        let mut params = CertificateParams::new(["127.0.0.1".to_owned()]).unwrap();
        params.subject_alt_names.push(uri(CertRole::Coordinator));
        change(&mut params);
        params.signed_by(&self.key, &self.ca).unwrap().pem()
    }

    fn content(&self, setting: &str) -> String {
        match setting {
            "cluster.token_file" | "storage.key_file" => "ab".repeat(32),
            "auth.jwt_key_file" => {
                let x = "11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo";
                json!({"keys": [{"kty": "OKP", "crv": "Ed25519", "x": x}]}).to_string()
            }
            _ if setting.ends_with("ca_file") => self.ca.pem(),
            _ if setting.ends_with("key_file") => self.key.serialize_pem(),
            _ => self.certificate(|_| {}),
        }
    }

    fn coordinator(&self) -> Node {
        let server = self.server.local_addr().unwrap();
        let raft = free_port();
        let config = json!({
            "raft": {"bootstrap": true, "tls_enabled": true, "host": "127.0.0.1", "raft_port": raft,
                "advertise_address": format!("127.0.0.1:{raft}")},
            "grpc": {"host": "127.0.0.1", "port": self.grpc},
            "auth": {"required": true, "jwt_issuer": "issuer", "jwt_audience": "zkpnet"},
            "database": {"host": "127.0.0.1", "port": server.port(), "ssl_mode": "verify-full"},
            "bucket": {"url": "s3://files", "endpoint": format!("https://{server}"),
                "access_key_id": "test", "secret_access_key": "test"},
        });
        self.start("coordinator", config, COORDINATOR)
    }

    fn worker(&self, programs: &Value) -> Node {
        let config = json!({"worker": {"tls_enabled": true, "programs": programs,
            "coordinator_address": [format!("127.0.0.1:{}", self.grpc)]}});
        self.start("worker", config, WORKER)
    }

    fn start(&self, role: &'static str, mut config: Value, settings: &'static str) -> Node {
        let folder = tempfile::tempdir().unwrap();
        let port = free_port();
        config["http"] = json!({"host": "127.0.0.1", "port": port});
        config["storage"] = json!({"data_dir": "data"});
        let collector = format!("https://{}", self.server.local_addr().unwrap());
        config["tracing"] = json!({"otlp_endpoint": collector});
        let settings = Vec::from_iter(settings.split_whitespace().chain(EVERY_ROLE.split(' ')));
        for setting in &settings {
            let (section, key) = setting.split_once('.').unwrap();
            config[section][key] = json!(setting);
            fs::write(folder.path().join(setting), self.content(setting)).unwrap();
        }
        fs::write(folder.path().join("node.yaml"), config.to_string()).unwrap();
        let mut command = zkpnet();
        command.args([role, "--config", "node.yaml"]).current_dir(&folder).envs([NO_PRELOAD]);
        let process = Process::start(command.env("NO_PROXY", "*"), &folder.path().join("log"));
        let mut node = Node { process, folder, role, port, settings };
        poll_until("the node to be ready", || {
            assert!(node.process.ended().is_none(), "{}", node.process.said());
            node.get("/readyz")
        });
        node
    }
}

fn uri(role: CertRole) -> SanType {
    SanType::URI(role.uri().try_into().unwrap())
}

impl Node {
    fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    /// The body of a successful response.
    fn get(&self, path: &str) -> Option<String> {
        let tls = tls_config().disable_verification(true).build();
        let agent = ureq::Agent::config_builder().tls_config(tls).proxy(None).build().new_agent();
        let response = agent.get(format!("https://127.0.0.1:{}{path}", self.port)).call();
        response.ok()?.body_mut().read_to_string().ok()
    }

    fn config(&self, code: i32, line: &str) -> String {
        let mut command = zkpnet();
        command.arg("config").args(line.split(' ')).current_dir(&self.folder);
        said_with(code, &command.bounded_output().unwrap())
    }

    /// Waits until exactly these settings have a finding with the code. The node must stay ready.
    fn until_found(&self, code: &str, settings: &[&str]) {
        poll_until(&format!("the {} to report {settings:?}", self.role), || {
            let page = self.get("/health")?;
            assert!(!page.contains(JUNK), "{page}");
            let health: Value = serde_json::from_str(&page).unwrap();
            let all = health["findings"].as_array().into_iter().flatten();
            let own = all.filter(|finding| {
                finding["code"] == code && finding["member"] == health["raft"]["node_id"]
            });
            let details: Vec<&str> =
                own.map(|finding| finding["detail"].as_str().unwrap()).collect();
            let whose = if self.role == "gateway" { "the gateway's " } else { "" };
            let is_named = |setting| {
                details.iter().any(|detail| detail.starts_with(&format!("{whose}{setting}")))
            };
            (details.len() == settings.len() && settings.iter().all(is_named)).then_some(())
        });
        poll_until("the node to be ready", || self.get("/livez").and(self.get("/readyz")));
    }

    /// Takes the files away and puts them back, and then does so with junk in their place.
    fn spoil(&self, files: &[(&str, &str)]) {
        let settings: Vec<&str> = files.iter().map(|(setting, _)| *setting).collect();
        let paths =
            || files.iter().map(|(_, name)| (self.path(name), self.path(&format!("{name}.aside"))));
        for has_junk in [false, true] {
            for (path, aside) in paths() {
                fs::rename(&path, aside).unwrap();
                if has_junk {
                    fs::write(path, JUNK).unwrap();
                }
            }
            self.until_found("file_unusable", &settings);
            for (path, aside) in paths() {
                if has_junk {
                    fs::remove_file(&path).unwrap();
                }
                fs::rename(aside, path).unwrap();
            }
            self.until_found("file_unusable", &[]);
        }
    }

    fn spoil_all(&self, more: &[(&str, &str)]) {
        self.config(0, "wait node.yaml --timeout 3m");
        let mut files = vec![("configuration file", "node.yaml")];
        files.extend(self.settings.iter().map(|setting| (*setting, *setting)));
        files.extend(more);
        files.chunks(usual_or_long(usize::MAX, 1)).for_each(|files| self.spoil(files));
    }
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: workers' programs")]
#[cfg_attr(target_os = "linux", ignore = "is slow")]
fn every_role_names_each_file_that_is_missing_or_bad_until_it_is_back() {
    let around = Surroundings::new();
    let coordinator = around.coordinator();
    let program = coordinator.path("program");
    fs::write(&program, "#!/bin/sh\n").unwrap();
    set_mode(&program, 0o755);
    let worker = around.worker(&json!([{"digest": "ab".repeat(32), "witness": program}]));
    let behind = json!({"gateway": {"coordinators": [format!("127.0.0.1:{}", coordinator.port)]}});
    let gateway = around.start("gateway", behind, "gateway.ca_file");
    let dev = around.start("dev", json!({"auth": {"required": true}}), "");
    poll_until("the cluster's id", || coordinator.path("data/cluster.id").metadata().ok());
    let keys = ("storage.keys_dir", "data/keys");
    std::thread::scope(|scope| {
        scope.spawn(|| {
            gateway.spoil_all(&[]);
            fs::write(gateway.path("node.yaml"), "").unwrap();
            gateway.until_found("file_unusable", &["configuration file"]);
        });
        scope.spawn(|| {
            worker.spoil_all(&[keys, ("worker.programs[0].witness", program.to_str().unwrap())]);
            fs::remove_dir_all(worker.path("data")).unwrap();
            worker.until_found("file_unusable", &["storage.data_dir", keys.0]);
        });
        scope.spawn(|| {
            dev.spoil_all(&[
                ("storage.key_file", "data/data.key"),
                ("admin.token", "data/admin.token"),
            ]);
            fs::write(dev.path("data/data.key"), "cd".repeat(32)).unwrap();
            fs::write(dev.path("data/raft/bucket.url"), JUNK).unwrap();
            dev.until_found("file_unusable", &["storage.key_file", "bucket.url"]);
            assert!(dev.config(1, "wait node.yaml --timeout 1s").contains("storage.key_file"));
        });
        coordinator.spoil_all(&[
            keys,
            ("cluster.id", "data/cluster.id"),
            ("ledger.redb", "data/raft/ledger.redb"),
            ("data-key.id", "data/raft/data-key.id"),
        ]);
    });
}

#[test]
#[ignore = "is slow"]
fn a_reload_keeps_the_working_certificate_and_one_that_expires_in_place_is_found() {
    let around = Surroundings::new();
    let now = OffsetDateTime::now_utc;
    let coordinator = around.coordinator();
    let stranger = Surroundings::new();
    let worker = around.worker(&json!([]));
    let expired = around.certificate(|params| params.not_after = now() - Duration::DAY);
    let early = around.certificate(|params| params.not_before = now() + Duration::DAY);
    let of_gateway =
        around.certificate(|params| params.subject_alt_names[1] = uri(CertRole::Gateway));
    let nameless = around.certificate(|params| drop(params.subject_alt_names.remove(0)));
    let of_client = around.certificate(|params| {
        params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ClientAuth]
    });
    let refuses = |node: &Node, setting: &str, content: &str, code, cause: &str| {
        let before = fs::read(node.path(setting)).unwrap();
        fs::write(node.path(setting), content).unwrap();
        node.until_found("file_unusable", &[setting]);
        let said = node.config(code, &format!("check --role {} --config node.yaml", node.role));
        assert!(said.contains(cause), "{said}");
        poll_until(cause, || node.process.said().contains(cause).then_some(()));
        assert!(!node.process.said().contains("are in use"), "{setting}: {cause}");
        fs::write(node.path(setting), before).unwrap();
        node.until_found("file_unusable", &[]);
    };
    let refuses_all = |node, section: &str| {
        for (file, content, code, cause) in [
            ("cert", &expired, 2, "has expired"),
            ("cert", &early, 2, "not valid yet"),
            ("cert", &of_gateway, 0, "the role"),
            ("key", &stranger.key.serialize_pem(), 2, "belong together"),
            ("ca", &stranger.ca.pem(), 0, "certificate's issuer"),
        ] {
            refuses(node, &format!("{section}.{file}_file"), content, code, cause);
        }
    };
    std::thread::scope(|scope| {
        scope.spawn(|| {
            refuses_all(&worker, "worker");
            refuses(&worker, "http.tls_cert_file", &expired, 2, "has expired");
            refuses(&worker, "http.tls_cert_file", &of_client, 0, "key usage");
        });
        refuses_all(&coordinator, "raft");
        refuses(&coordinator, "raft.cert_file", &nameless, 0, "the host");
    });
    // A slow machine may read a short-lived certificate only after its end.
    poll_until("a certificate to expire in use", || {
        let short = around.certificate(|params| params.not_after = now() + Duration::seconds(3));
        fs::write(worker.path("worker.cert_file"), short).unwrap();
        let is_used = || worker.process.said().contains("are in use").then_some(());
        crate::durability::support::poll_maybe(std::time::Duration::from_secs(3), is_used)
    });
    worker.until_found("certificate_invalid", &["worker.cert_file"]);
    fs::write(worker.path("worker.cert_file"), around.certificate(|_| {})).unwrap();
    worker.until_found("certificate_invalid", &[]);
}

#[test]
fn a_certificate_of_another_authority_than_the_trusted_one_is_renewed() {
    let own = Surroundings::new();
    let folder = tempfile::tempdir().unwrap();
    let [cert, key, ca] = ["cert", "key", "ca"].map(|name| folder.path().join(name));
    fs::write(&cert, own.certificate(|_| {})).unwrap();
    fs::write(&key, own.key.serialize_pem()).unwrap();
    fs::write(&ca, Surroundings::new().ca.pem()).unwrap();
    let tls = TlsMaterial::open(TlsFiles { cert: cert.clone(), key, ca: Some(ca) }).unwrap();
    let end = OffsetDateTime::now_utc() + Duration::DAY;
    fs::write(cert, own.certificate(|params| params.not_after = end)).unwrap();
    poll_until("the new certificate", || (tls.ends_at() == end.unix_timestamp()).then_some(()));
}
