//! SeaweedFS as a server with the API of S3. It checks signatures, and has one bucket.
//!
//! The S3 server is one process, and its storage another. Tests kill only the first, because the
//! storage takes no writes for 15 seconds after its start.
//!
//! The tests read and change objects through its file API, so they share no code with the service.

use crate::Bounded as _;
use crate::{Client, Process, free_port, poll_every, poll_until, said, succeeded, zkpnet};
use serde_json::json;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

pub const BUCKET: &str = "keys";
/// The prefix in the settings.
pub const PREFIX: &str = "teams/zk";
pub const ACCESS_KEY: &str = "test-access-key";
pub const SECRET: &str = "test-secret-0123456789";

/// The S3 server, and the servers of its storage. Each has a port for HTTP and one for gRPC.
const PARTS: [&str; 4] = ["s3", "filer", "volume", "master"];

/// It is killed when dropped.
pub struct S3Server {
    process: Option<Process>,
    storage: Option<Process>,
    host: String,
    /// The words before the command line, such as those that enter a network namespace.
    launcher: Vec<String>,
    ports: [[u16; 2]; 4],
    /// The port for HTTPS, with the certificate and its key.
    https: Option<(u16, [PathBuf; 2])>,
    folder: tempfile::TempDir,
}

impl S3Server {
    pub fn start() -> Self {
        Self::start_on("127.0.0.1", Vec::new(), None)
    }

    /// `tls` has the files of a certificate and its key.
    pub fn start_on(host: &str, launcher: Vec<String>, tls: Option<[PathBuf; 2]>) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let credentials = [json!({"accessKey": ACCESS_KEY, "secretKey": SECRET})];
        let user = json!({"name": "test", "credentials": credentials, "actions": ["Admin"]});
        let users = json!({"identities": [user]}).to_string();
        std::fs::write(folder.path().join("users.json"), users).unwrap();
        let ports = PARTS.map(|_| [free_port(), free_port()]);
        let https = tls.map(|files| (free_port(), files));
        let host = host.to_owned();
        let mut server =
            Self { process: None, storage: None, host, launcher, ports, https, folder };
        let mut storage = server.weed("server");
        storage.args(["-dir=.", "-filer", "-volume.max=100", "-volume.minFreeSpace=64MiB"]);
        storage
            .args(["-master.peers=none", "-master.telemetry=false"])
            .arg(format!("-ip={}", server.host));
        for (part, [http, grpc]) in PARTS.iter().zip(ports).skip(1) {
            storage.args([format!("-{part}.port={http}"), format!("-{part}.port.grpc={grpc}")]);
        }
        server.storage = Some(Process::start(&mut storage, &server.folder().join("storage.log")));
        server.start_again();
        // The pause of the storage begins after its first write.
        poll_until("the storage to take objects", || server.takes_an_object().then_some(()));
        server
    }

    fn weed(&self, subcommand: &str) -> Command {
        // setpriv ends the process with a test that is killed.
        let mut command = Command::new("setpriv");
        command.args(["--pdeathsig", "KILL"]).args(&self.launcher).args(["weed", subcommand]);
        command.env_clear().env("PATH", std::env::var_os("PATH").unwrap());
        command.env("TMPDIR", self.folder()).current_dir(self.folder());
        command
    }

    /// Returns when the server takes objects.
    pub fn start_again(&mut self) {
        assert!(self.process.is_none(), "it runs already");
        let [[http, grpc], [filer, filer_grpc], ..] = self.ports;
        let host = &self.host;
        let mut command = self.weed("s3");
        command.args(["-config=users.json", "-port.iceberg=0"]).arg(format!("-ip.bind={host}"));
        command.args([format!("-port={http}"), format!("-port.grpc={grpc}")]);
        command.arg(format!("-filer={host}:{filer}.{filer_grpc}"));
        if let Some((port, [cert, key])) = &self.https {
            command.arg(format!("-port.https={port}"));
            command.arg("-cert.file").arg(cert).arg("-key.file").arg(key);
        }
        let mut process = Process::start(&mut command, &self.folder().join("s3.log"));
        poll_every(Duration::from_millis(200), "the S3 server to take an object", || {
            assert_eq!(process.ended(), None, "it needs `weed` on the PATH: {}", process.said());
            self.takes_an_object().then_some(())
        });
        self.process = Some(process);
    }

    fn takes_an_object(&self) -> bool {
        // This fails if the bucket exists.
        let _ = self.curl("").args(["-X", "PUT"]).bounded_output();
        let put =
            self.curl("/probe").args(["-X", "PUT", "--data-binary", "probe"]).bounded_output();
        put.unwrap().status.success()
    }

    /// Sends SIGKILL.
    pub fn kill(&mut self) {
        self.process = None;
    }

    /// Sends a signal by its name.
    pub fn signal(&self, name: &str) {
        self.process.as_ref().expect("it does not run").signal(name);
    }

    /// The `host:port` of the API of S3, without TLS.
    pub fn address(&self) -> String {
        format!("{}:{}", self.host, self.ports[0][0])
    }

    /// It has all that the server stores.
    pub fn folder(&self) -> &Path {
        self.folder.path()
    }

    /// A coordinator's variables. A released file stays for two seconds.
    pub fn settings(&self) -> Vec<(&'static str, String)> {
        let endpoint = match &self.https {
            Some((port, _)) => format!("https://{}:{port}", self.host),
            None => format!("http://{}", self.address()),
        };
        vec![
            ("ZKPNET_BUCKET__URL", format!("s3://{BUCKET}/{PREFIX}")),
            ("ZKPNET_BUCKET__ENDPOINT", endpoint),
            ("ZKPNET_BUCKET__ACCESS_KEY_ID", ACCESS_KEY.to_owned()),
            ("ZKPNET_BUCKET__SECRET_ACCESS_KEY", SECRET.to_owned()),
            ("ZKPNET_BUCKET__DELETE_AFTER", "2s".to_owned()),
        ]
    }

    fn curl(&self, path: &str) -> Command {
        let mut curl = Command::new("curl");
        curl.args(["--silent", "--fail", "--noproxy", "*", "--max-time", "20"]);
        curl.args(["--aws-sigv4", "aws:amz:us-east-1:s3", "-u", &format!("{ACCESS_KEY}:{SECRET}")]);
        curl.args(["-H", "x-amz-content-sha256: UNSIGNED-PAYLOAD"]);
        curl.arg(format!("http://{}/{BUCKET}{path}", self.address()));
        curl
    }

    fn send(&self, method: &str, path: &str, body: &[u8]) -> crate::Response {
        let headers =
            [("accept", "application/json"), ("content-type", "application/octet-stream")];
        let files = Client::new(&format!("{}:{}", self.host, self.ports[1][0]));
        files.send(method, &format!("/buckets/{BUCKET}/{PREFIX}/{path}"), &headers, body).unwrap()
    }

    /// The names in a folder below [`PREFIX`], in order.
    pub fn list(&self, folder: &str) -> Vec<String> {
        let response = self.send("GET", &format!("{folder}?limit=100000"), b"");
        assert!(matches!(response.status, 200 | 404), "{response:?}");
        let entries = response.body["Entries"].as_array().into_iter().flatten();
        let name = |path: &str| path.rsplit('/').next().unwrap().to_owned();
        entries.map(|entry| name(entry["FullPath"].as_str().unwrap())).collect()
    }

    pub fn read(&self, path: &str) -> String {
        self.send("GET", path, b"").text
    }

    pub fn write(&self, path: &str, content: &[u8]) {
        let response = self.send("PUT", path, content);
        assert_eq!(response.status, 201, "{response:?}");
    }

    pub fn delete(&self, path: &str) {
        let response = self.send("DELETE", path, b"");
        assert_eq!(response.status, 204, "{response:?}");
    }

    /// Writes through the API of S3, which keeps versions.
    pub fn put(&self, path: &str, content: &str) {
        let mut curl = self.curl(&format!("/{PREFIX}/{path}"));
        succeeded(curl.args(["-X", "PUT", "--data-binary", content]));
    }

    pub fn turn_versioning_on(&self) {
        let setting = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
        succeeded(self.curl("?versioning=").args(["-X", "PUT", "--data-binary", setting]));
    }

    /// The XML that lists all versions and delete markers.
    pub fn versions(&self) -> String {
        succeeded(&mut self.curl("?versions="))
    }

    /// The object's `ETag`. After a multipart upload it ends in `-` and the number of parts.
    pub fn tag(&self, path: &str) -> String {
        let head = succeeded(self.curl(&format!("/{PREFIX}/{path}")).arg("--head")).to_lowercase();
        let tag = head.lines().find_map(|line| line.strip_prefix("etag: "));
        tag.unwrap_or_else(|| panic!("{head}")).trim().replace('"', "")
    }
}

impl Drop for S3Server {
    fn drop(&mut self) {
        (self.process, self.storage) = (None, None);
        // The servers have a Unix socket for most ports, always in /tmp.
        for (part, [http, grpc]) in PARTS.iter().zip(self.ports) {
            for name in [format!("{part}-{http}"), format!("{part}-grpc-{grpc}")] {
                let _ = std::fs::remove_file(format!("/tmp/seaweedfs-{name}.sock"));
            }
        }
    }
}

/// What `zkpnet doctor` says about a coordinator with these settings.
pub fn doctor(settings: &[(&str, String)]) -> String {
    let mut doctor = zkpnet();
    let folder = tempfile::tempdir().unwrap();
    doctor.env_remove("AWS_ACCESS_KEY_ID").env_remove("AWS_SECRET_ACCESS_KEY");
    doctor.args(["doctor", "--role", "coordinator"]).envs(settings.iter().cloned());
    doctor.env("ZKPNET_STORAGE__DATA_DIR", folder.path());
    doctor.env("ZKPNET_RAFT__ADVERTISE_ADDRESS", "127.0.0.1:7000");
    said(&doctor.env("ZKPNET_HTTP__PORT", free_port().to_string()).bounded_output().unwrap())
}
