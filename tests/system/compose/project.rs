//! A compose project for the tests: a copy of the tree's files, the images and the ports.
//! Everything is removed at the end.

use crate::acceptance::Service;
use crate::compose::shell::poll_until;
use crate::compose::support::{Bounded as _, LIMIT, free_port, said, zkpnet};
use serde_json::Value;
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::{Mutex, MutexGuard, OnceLock, PoisonError};
use zkpnet_test_support::succeeded;

/// Only one project may exist at a time.
pub(crate) static ONE_AT_A_TIME: Mutex<()> = Mutex::new(());

/// The name never changes, so a run finds what an earlier run left behind when it was killed.
const NAME: &str = "zkpnet-compose-test";
/// The tag of the image under test. The tag `latest` belongs to the user.
const TAG: &str = "test";

/// The names that compose gives to containers and that the documents use.
const CONTAINERS: [&str; 8] = [
    "coordinator-1",
    "coordinator-2",
    "coordinator-3",
    "worker-1",
    "worker-2",
    "gateway",
    "coordinator-local",
    "zkp-secrets",
];

/// The files of a clean clone, and the containers that are started from them.
pub(crate) struct Project {
    tree: tempfile::TempDir,
    /// A free port for the database. No document names this port.
    postgres_port: u16,
    _turn: MutexGuard<'static, ()>,
}

impl Project {
    /// Copies the files into a separate folder and starts nothing. `ports` must be free.
    pub(crate) fn new(ports: &[u16]) -> Self {
        let turn = ONE_AT_A_TIME.lock().unwrap_or_else(PoisonError::into_inner);
        images();
        let tree = tempfile::Builder::new().prefix("zkpnet-compose-").tempdir().unwrap();
        let source = Path::new(env!("CARGO_MANIFEST_DIR"));
        for folder in ["docker", "config"] {
            succeeded(Command::new("cp").arg("-r").arg(source.join(folder)).arg(tree.path()));
        }
        let project = Self { tree, postgres_port: free_port(), _turn: turn };
        take_down();
        refuse_strangers();
        for port in ports {
            let listener = TcpListener::bind(("127.0.0.1", *port));
            assert!(
                listener.is_ok(),
                "port {port} of this machine is in use, and the quick start needs it: {listener:?}"
            );
        }
        project
    }

    pub(crate) fn tree(&self) -> &Path {
        self.tree.path()
    }

    /// Gives a command the project's environment. Settings of the user must not affect the test.
    pub(crate) fn dress(&self, command: &mut Command) {
        for (name, _) in std::env::vars_os() {
            let name = name.to_string_lossy();
            let prefixes =
                ["ZKP", "COMPOSE_", "POSTGRES_", "COORDINATOR_", "WORKER_", "API_GATEWAY_"];
            if prefixes.iter().any(|prefix| name.starts_with(prefix)) {
                command.env_remove(&*name);
            }
        }
        command
            .env("COMPOSE_PROJECT_NAME", NAME)
            .env("ZKP_TAG", TAG)
            .env("POSTGRES_IMAGE", "zkp-ci/postgres")
            .env("PROMETHEUS_IMAGE", "zkp-ci/prometheus")
            .env("HAPROXY_IMAGE", "zkp-ci/haproxy")
            .env("POSTGRES_PORT", self.postgres_port.to_string());
    }

    /// Runs docker-compose with one of the files. Panics if it fails.
    pub(crate) fn compose(&self, file: &str, arguments: &[&str]) -> String {
        let mut command = Command::new("docker-compose");
        command.arg("-f").arg(self.tree().join("docker").join(file)).args(arguments);
        self.dress(&mut command);
        succeeded(&mut command)
    }
}

/// Removes all containers, networks and volumes with the project's name, whichever file and run
/// they belong to.
fn take_down() {
    let ours = format!("label=com.docker.compose.project={NAME}");
    let kinds: [(&[&str], &[&str]); 3] = [
        (&["ps", "-a", "-q"], &["rm", "-f", "-v"]),
        (&["network", "ls", "-q"], &["network", "rm"]),
        (&["volume", "ls", "-q"], &["volume", "rm"]),
    ];
    // This must not panic, because it also runs while a test fails. If something remains, the next
    // project reports it.
    let told = |command: &mut Command| {
        let Ok(output) = command.output_within(LIMIT) else { return String::new() };
        if !output.status.success() {
            eprintln!("{command:?}: {output:?}");
        }
        String::from_utf8_lossy(&output.stdout).into_owned()
    };
    for (list, remove) in kinds {
        let found = told(Command::new("docker").args(list).args(["--filter", &ours]));
        if !found.is_empty() {
            told(Command::new("docker").args(remove).args(found.lines()));
        }
    }
}

impl Drop for Project {
    fn drop(&mut self) {
        if std::thread::panicking() {
            for name in CONTAINERS {
                let mut logs = Command::new("docker");
                let log = logs.args(["logs", "--tail", "15", name]).output_within(LIMIT / 10);
                eprintln!("--- {name}\n{}", log.as_ref().map_or_else(ToString::to_string, said));
            }
        }
        take_down();
    }
}

/// `docker inspect` of a container or an image.
pub(crate) fn inspect(what: &str) -> Value {
    let told = succeeded(Command::new("docker").args(["inspect", what]));
    serde_json::from_str::<Value>(&told).unwrap()[0].take()
}

/// Waits until a container's health check succeeds.
pub(crate) fn healthy(container: &str) {
    poll_until(&format!("{container} to be healthy"), || {
        (inspect(container.trim())["State"]["Health"]["Status"] == "healthy").then_some(())
    });
}

/// The API at this port of the host, with an administrator's key that the coordinator creates.
pub(crate) fn service(coordinator: &str, port: u16) -> Service {
    let mut create = Command::new("docker");
    create.args(["exec", coordinator, "zkpnet", "keys", "create", "acceptance", "--role", "admin"]);
    let api_key = Some(succeeded(&mut create).trim().to_owned());
    Service { url: format!("http://127.0.0.1:{port}"), api_key, ca_file: None }
}

/// Builds the image under test at first use and returns its name. Needs no project.
pub(crate) fn images() -> String {
    static MADE: OnceLock<Result<(), String>> = OnceLock::new();
    let made = MADE.get_or_init(|| {
        // With nextest, each test is a process, and the script takes seconds to find nothing to do.
        let run = std::env::var("NEXTEST_RUN_ID").ok();
        let last_run = Path::new(env!("CARGO_TARGET_TMPDIR")).join("image.run");
        if run.is_some() && run == std::fs::read_to_string(&last_run).ok() {
            return Ok(());
        }
        let script: PathBuf = [env!("CARGO_MANIFEST_DIR"), "docker/ci/images.sh"].iter().collect();
        let mut command = Command::new(script);
        command.arg("--binary").arg(zkpnet().get_program()).arg(TAG);
        let output = command.output_within(4 * LIMIT).unwrap();
        print!("{}", String::from_utf8_lossy(&output.stdout));
        if !output.status.success() {
            return Err(String::from_utf8_lossy(&output.stderr).into_owned());
        }
        std::fs::write(last_run, run.unwrap_or_default()).map_err(|error| error.to_string())
    });
    if let Err(error) = made {
        panic!("the images were not built, so nothing can be tested: {error}");
    }
    format!("zkp-coordinator:{TAG}")
}

/// Panics if there are containers with these names outside this project. They are not touched,
/// because they belong to the user.
fn refuse_strangers() {
    let named = succeeded(Command::new("docker").args(["ps", "-a", "--format", "{{.Names}}"]));
    let strangers: Vec<&str> = named.lines().filter(|name| CONTAINERS.contains(name)).collect();
    assert!(
        strangers.is_empty(),
        "containers with the documents' names already exist: {strangers:?}; remove them first"
    );
}
