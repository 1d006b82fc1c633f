//! The files of `config/prod/` as running processes, and the commands that read a node's
//! configuration.

use crate::gateway::support::system::{chown, set_mode};
use crate::gateway::support::{Process, free_port, poll_until, said, said_with, succeeded, zkpnet};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use zkpnet_test_support::Bounded as _;

/// The examples, with their paths in one folder and their hosts on loopback. The cluster has only
/// the first coordinator.
struct ExampleConfigs {
    folder: tempfile::TempDir,
    coordinator: u16,
    gateway: u16,
}

impl ExampleConfigs {
    fn new() -> Self {
        Self::within(tempfile::tempdir().unwrap())
    }

    fn within(folder: tempfile::TempDir) -> Self {
        let examples = Self { folder, coordinator: free_port(), gateway: free_port() };
        for line in [
            "tls init --out tls --host 127.0.0.1",
            "tls token --out token",
            "tls data-key --out data.key",
        ] {
            succeeded(&mut examples.command(line));
        }
        let raft = free_port();
        let grpc = free_port();
        let ports = [(7000, raft), (8070, free_port()), (8080, examples.gateway)];
        let ports = [&ports[..], &[(8090, examples.coordinator), (9090, grpc)]].concat();
        for (role, example) in
            [("coordinator", "coordinator-1"), ("gateway", "gateway"), ("worker", "worker")]
        {
            let text = read(&format!("config/prod/{example}.yaml"));
            let others = ["coordinator-2", "coordinator-3", "192.168.1.11", "192.168.1.12"];
            let lines =
                text.lines().filter(|line| !others.iter().any(|other| line.contains(other)));
            let mut text = lines.map(|line| format!("{line}\n")).collect::<String>();
            for (usual, port) in &ports {
                text = text.replace(&format!(":{usual}\""), &format!(":{port}\""));
                text = text.replace(&format!(": {usual}\n"), &format!(": {port}\n"));
            }
            if role == "coordinator" {
                let own =
                    format!("grpc:\n  port: {grpc}\nhttp:\n  port: {}\n", examples.coordinator);
                text = text.replace("\nhttp:\n", &format!("\n{own}"));
                text += "keys:\n  built_in_dev_keys: true\n";
            }
            let text =
                text.replace("\nhttp:\n", "\nauth:\n  required: true\nhttp:\n  host: 127.0.0.1\n");
            let text = text.replace("192.168.1.10", "127.0.0.1");
            let text = text.replace("/var/lib/zkp", &format!("/etc/zkp/data-of-{role}"));
            fs::write(examples.path(&format!("{role}.yaml")), examples.here(&text)).unwrap();
        }
        examples
    }

    fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    fn here(&self, text: &str) -> String {
        // In quoted YAML, a backslash begins an escape.
        text.replace("/etc/zkp", &self.folder.path().to_str().unwrap().replace('\\', "/"))
    }

    fn command(&self, line: &str) -> Command {
        let mut command = zkpnet();
        command.current_dir(self.folder.path()).env("XDG_CONFIG_HOME", self.folder.path());
        command.args(line.split(' '));
        command
    }

    fn run(&self, line: &str) -> Output {
        self.command(line).bounded_output().unwrap()
    }

    /// Starts a node, with these settings cleared.
    fn start(&self, role: &str, cleared: &[&str]) -> Process {
        let mut command = self.command(&format!("{role} --config {role}.yaml"));
        command.envs(cleared.iter().map(|name| (format!("ZKPNET_{name}"), "")));
        Process::start(&mut command, &self.path(&format!("{role}.log")))
    }

    fn until(&self, line: &str) {
        poll_until(line, || self.run(line).status.success().then_some(()));
    }

    /// Runs the command of the backup unit, and returns the number of files that it has made.
    fn back_up(&self, cleared: &[&str]) -> usize {
        let unit = read("config/systemd/zkpnet-backup.service");
        let line = unit.lines().find_map(|line| line.strip_prefix("ExecStart=/bin/sh -c '"));
        let line = line.unwrap().trim_end_matches('\'').replace("$$", "$").replace("%%", "%");
        let line = line.replace("/usr/local/bin/zkpnet", "\"$0\"");
        let line = self.here(&line.replace("/var/backups/zkpnet", "/etc/zkp/backups"));
        fs::create_dir(self.path("backups")).unwrap();
        let mut shell = Command::new("/bin/sh");
        shell.env_clear().env("PATH", std::env::var_os("PATH").unwrap());
        shell.envs(
            cleared.iter().map(|name| (format!("COORDINATOR_{}", name.replace("__", "_")), "")),
        );
        succeeded(shell.args(["-c", &line]).arg(zkpnet().get_program()));
        fs::read_dir(self.path("backups")).unwrap().count()
    }
}

fn read(file: &str) -> String {
    fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join(file)).unwrap()
}

const HTTPS: [&str; 2] = ["HTTP__TLS_CERT_FILE", "HTTP__TLS_KEY_FILE"];

#[test]
#[ignore = "is slow"]
fn the_examples_prove_over_tls_and_commands_need_only_a_configuration() {
    let examples = ExampleConfigs::new();
    let _nodes = ["coordinator", "gateway", "worker"].map(|role| examples.start(role, &[]));
    examples.until("cluster wait --healthy --config coordinator.yaml");
    let gateway = format!("https://127.0.0.1:{}", examples.gateway);
    examples.until(&format!("healthcheck --ready --server {gateway}"));
    let made = said_with(0, &examples.run("--config coordinator.yaml keys create shop"));
    let elsewhere = format!("keys list --config coordinator.yaml --server {gateway}");
    assert!(
        said_with(1, &examples.run(&elsewhere)).contains("401"),
        "the token stays with its node"
    );
    let key = made.split_whitespace().find(|word| word.starts_with("zkp_")).unwrap();
    let submit =
        "task submit merkle --leaf 0x1 0x2 --leaf-index 0 --wait 170s --config gateway.yaml";
    let mut submit = examples.command(submit);
    // The option wins over the user's usual service.
    submit.env("ZKPNET_API_KEY", key).env("ZKPNET_SERVER", "http://127.0.0.1:9");
    assert!(succeeded(&mut submit).contains("completed"));
    assert!(said_with(1, &examples.run("task list --config gateway.yaml")).contains("401"));
    if cfg!(target_os = "linux") {
        assert_eq!(examples.back_up(&[]), 1);
    }

    // The exit code of `doctor` also depends on this machine's disk.
    let found = said(&examples.run("doctor --config coordinator.yaml"));
    assert!(found.contains("leader: coordinator-1") && found.contains("active: 1"), "{found}");
    let found = said(&examples.run("doctor --config gateway.yaml --token-file token"));
    assert!(found.contains("role gateway") && found.contains("leader: coordinator-1"), "{found}");

    let coordinator = format!("127.0.0.1:{}", examples.coordinator);
    let refused = said_with(3, &examples.run(&format!("cluster status --server {coordinator}")));
    assert!(refused.contains("the port may serve HTTPS"), "{refused}");
    let refused = said_with(2, &examples.run("task list --config worker.yaml"));
    assert!(refused.contains("a worker serves no API"), "{refused}");
    let backup = "cluster backup --out b --config gateway.yaml --token-file token";
    let refused = said(&examples.run(backup));
    assert!(refused.contains(&format!("--server https://{coordinator}")), "{refused}");
}

#[test]
#[ignore = "is slow"]
fn plain_coordinators_are_backed_up_and_examined_behind_a_gateway_with_https() {
    let examples = ExampleConfigs::new();
    let _nodes =
        [examples.start("coordinator", &HTTPS), examples.start("gateway", &["GATEWAY__CA_FILE"])];
    examples.until(&format!("healthcheck --ready --server https://127.0.0.1:{}", examples.gateway));
    examples.until(&format!("cluster wait --healthy --server 127.0.0.1:{}", examples.coordinator));
    if cfg!(target_os = "linux") {
        assert_eq!(examples.back_up(&HTTPS), 1);
    }
    let found = said(&examples.run("doctor --config gateway.yaml --token-file token"));
    assert!(found.contains("coordinator-1 and this machine agree"), "{found}");
    assert!(!found.contains("open its HTTP port"), "{found}");
}

#[test]
fn an_unencrypted_link_is_refused_and_once_it_is_allowed_only_reported() {
    let examples = ExampleConfigs::new();
    let port = examples.gateway;
    let nobody = examples.coordinator;
    let text = format!("http: {{port: {port}}}\ngateway: {{coordinators: ['127.0.0.1:{nobody}']}}");
    fs::write(examples.path("gateway.yaml"), &text).unwrap();
    let warning = "private inputs and API keys reach the HTTP port unencrypted";
    for line in ["config check --role gateway", "gateway"] {
        let refused = said_with(2, &examples.run(&format!("{line} --config gateway.yaml")));
        assert!(refused.contains(warning) && refused.contains("allow_plaintext"), "{refused}");
    }
    fs::write(examples.path("gateway.yaml"), text + "\ncluster: {allow_plaintext: true}").unwrap();
    let checked = said_with(0, &examples.run("config check --role gateway --config gateway.yaml"));
    assert!(checked.contains(&format!("warning: {warning}; set http.tls_cert_file")), "{checked}");
    let found = said(&examples.run("doctor --config gateway.yaml"));
    assert!(found.contains(&format!("warning  encryption     {warning}")), "{found}");
    let gateway = examples.start("gateway", &[]);
    examples.until(&format!("healthcheck --server 127.0.0.1:{}", examples.gateway));
    poll_until("the warning in the log", || gateway.said().contains(warning).then_some(()));
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: the service's user")]
fn root_is_told_which_files_the_services_user_cannot_read() {
    const SERVICE: Option<u32> = Some(54_321);
    // TMPDIR may be a folder that no other user can enter.
    let examples = ExampleConfigs::within(tempfile::tempdir_in("/tmp").unwrap());
    fs::create_dir(examples.path("data-of-worker")).unwrap();
    let is_root = chown(examples.path("data-of-worker"), SERVICE, SERVICE).is_ok();
    let allow = |name: &str, mode| {
        set_mode(examples.path(name), mode);
    };
    for name in [".", "tls", "tls/ca.pem", "tls/worker.pem", "worker.yaml"] {
        allow(name, 0o755);
    }
    let check = || said_with(0, &examples.run("config check --role worker --config worker.yaml"));
    let complaint = format!("54321 cannot read {}", examples.path("tls/worker-key.pem").display());
    let told = check();
    // Any other user cannot give the folder away, and is the service's user itself.
    assert_eq!(told.matches("cannot read").count(), usize::from(is_root), "{told}");
    if is_root {
        assert!(told.contains(&complaint), "{told}");
        let found = said_with(1, &examples.run("doctor --config worker.yaml"));
        let is_told = |line: &str| line.starts_with("problem") && line.contains(&complaint);
        assert!(found.lines().any(is_told), "{found}");
        chown(examples.path("tls/worker-key.pem"), None, SERVICE).unwrap();
        allow("tls/worker-key.pem", 0o640);
        assert!(!check().contains("cannot read"));
    }
}
