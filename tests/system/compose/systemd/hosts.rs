//! Four hosts that systemd starts, and an operator's machine that reaches them with ssh. They are
//! containers on a network without a way out. Everything is removed at the end.

use crate::compose::project::{ONE_AT_A_TIME, images, inspect};
use crate::compose::shell::poll_until;
use crate::compose::support::{LIMIT, said};
use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::process::{Command, Output, Stdio};
use std::sync::{MutexGuard, PoisonError};
use std::time::Duration;
use zkpnet_test_support::Bounded as _;
use zkpnet_test_support::succeeded;

/// The network's name, and the start of the containers' names. It never changes, so a run finds
/// what an earlier run left behind when it was killed.
const NAME: &str = "zkpnet-systemd-test";
const IMAGE: &str = "zkp-ci/systemd";
/// One script of the manual installs the package on all five machines.
const SCRIPT_LIMIT: Duration = LIMIT.saturating_mul(3);

/// systemd mounts its cgroups and the units' sandboxes, which Docker's AppArmor profile forbids.
const FOR_SYSTEMD: [&str; 6] = [
    "--tty",
    "--cap-add=SYS_ADMIN",
    "--cgroupns=private",
    "--security-opt=apparmor=unconfined",
    "--tmpfs=/run",
    "--tmpfs=/run/lock",
];

/// A container.
pub(super) struct Machine {
    name: String,
    pub(super) address: Ipv4Addr,
    /// What the container has as `/work`. Its commands run there.
    pub(super) folder: PathBuf,
}

impl Machine {
    /// Runs a script as root until a command fails, and returns its output. Panics if it fails.
    pub(super) fn run(&self, script: &str) -> String {
        let output = self.attempt(script);
        let status = output.status;
        assert!(status.success(), "on {}, {status}: {}\n{script}", self.name, said(&output));
        String::from_utf8_lossy(&output.stdout).trim().to_owned()
    }

    pub(super) fn attempt(&self, script: &str) -> Output {
        let mut command = docker_within(SCRIPT_LIMIT, &["exec", "--workdir=/work", &self.name]);
        command.args(["bash", "-euo", "pipefail", "-c", script]);
        command.output_within(SCRIPT_LIMIT + LIMIT).unwrap()
    }

    pub(super) fn reboot(&self) {
        // The container may end before the command does.
        self.attempt("systemctl reboot");
        succeeded(&mut docker(&["wait", &self.name]));
        succeeded(&mut docker(&["start", &self.name]));
        self.wait_for_boot();
    }

    fn start(&self, options: &[&str], command: &[&str]) {
        std::fs::create_dir(&self.folder).unwrap();
        let mut run = docker(&["run", "--detach", "--network", NAME, "--name", &self.name]);
        run.args(["--hostname", &self.name, "--ip", &self.address.to_string()]);
        run.arg("--volume").arg(format!("{}:/work", self.folder.display()));
        succeeded(run.args(options).arg(IMAGE).args(command));
    }

    fn wait_for_boot(&self) {
        poll_until(&format!("{} to boot", self.name), || {
            assert_eq!(inspect(&self.name)["State"]["Running"], true, "systemd has ended");
            // `degraded`: one of Debian's own units may lack a right in a container.
            let state = self.attempt("systemctl is-system-running").stdout;
            matches!(&state[..], b"running\n" | b"degraded\n").then_some(())
        });
    }
}

pub(super) struct Deployment {
    pub(super) hosts: [Machine; 4],
    pub(super) operator: Machine,
    _folder: tempfile::TempDir,
    _turn: MutexGuard<'static, ()>,
}

impl Deployment {
    /// Returns when the operator can log in everywhere. No machine has zkpnet yet.
    pub(super) fn start() -> Self {
        let turn = ONE_AT_A_TIME.lock().unwrap_or_else(PoisonError::into_inner);
        images();
        take_down();
        let folder = tempfile::Builder::new().prefix("zkpnet-systemd-").tempdir().unwrap();
        let network = make_network();
        let machine = |name: &str, number: u32| Machine {
            name: format!("{NAME}-{name}"),
            address: Ipv4Addr::from(u32::from(network) + number),
            folder: folder.path().join(name),
        };
        let hosts = [10, 11, 12, 13].map(|number| machine(&number.to_string(), number));
        let operator = machine("operator", 2);
        let deployment = Self { hosts, operator, _folder: folder, _turn: turn };

        deployment.operator.start(&[], &["sleep", "infinity"]);
        for host in &deployment.hosts {
            host.start(&FOR_SYSTEMD, &[]);
        }
        let key = deployment
            .operator
            .run("ssh-keygen -qN '' -t ed25519 -f ~/.ssh/id_ed25519; cat ~/.ssh/*.pub");
        for host in &deployment.hosts {
            host.wait_for_boot();
            host.run(&format!("mkdir -p ~/.ssh; echo '{key}' > ~/.ssh/authorized_keys"));
            let known = format!("{} {}", host.address, host.run("cat /etc/ssh/ssh_host_*.pub"));
            deployment.operator.run(&format!("echo '{known}' >> ~/.ssh/known_hosts"));
        }
        deployment
    }

    /// Replaces the manual's addresses with those of the hosts. Panics if another one is left.
    pub(super) fn addressed(&self, text: &str) -> String {
        let mut chunks = text.split("192.168.");
        let mut addressed = chunks.next().unwrap().to_owned();
        for chunk in chunks {
            let rest = chunk.trim_start_matches("1.").trim_start_matches(char::is_numeric);
            let example = &chunk[..chunk.len() - rest.len()];
            let position =
                ["1.10", "1.11", "1.12", "1.13"].iter().position(|known| *known == example);
            let position =
                position.unwrap_or_else(|| panic!("no host stands for 192.168.{example}"));
            addressed += &format!("{}{rest}", self.hosts[position].address);
        }
        addressed
    }
}

impl Drop for Deployment {
    fn drop(&mut self) {
        if std::thread::panicking() {
            for host in &self.hosts {
                let mut log = host.attempt("journalctl --no-pager --lines 25 --unit 'zkpnet-*'");
                if !log.status.success() {
                    log = docker(&["logs", "--tail", "25", &host.name])
                        .bounded_output()
                        .unwrap_or(log);
                }
                eprintln!("--- {}\n{}", host.name, said(&log));
            }
        }
        // The files belong to root, who may not be the one that runs the tests.
        for machine in self.hosts.iter().chain([&self.operator]) {
            machine.attempt("find . -mindepth 1 -delete");
        }
        take_down();
    }
}

/// Docker's client, with a time limit.
fn docker(arguments: &[&str]) -> Command {
    docker_within(LIMIT, arguments)
}

fn docker_within(limit: Duration, arguments: &[&str]) -> Command {
    let mut command = Command::new("timeout");
    command.args(["--verbose", "--kill-after=10", &limit.as_secs().to_string(), "docker"]);
    command.args(arguments).stdin(Stdio::null());
    command
}

/// Returns the network's first address. A host keeps its address over a reboot only in a subnet
/// that was named. So Docker first chooses a free one, and is then told to use it.
fn make_network() -> Ipv4Addr {
    succeeded(&mut docker(&["network", "create", "--internal", NAME]));
    let subnet = inspect(NAME)["IPAM"]["Config"][0]["Subnet"].as_str().unwrap().to_owned();
    succeeded(&mut docker(&["network", "rm", NAME]));
    succeeded(&mut docker(&["network", "create", "--internal", "--subnet", &subnet, NAME]));
    subnet.split_once('/').unwrap().0.parse().unwrap()
}

/// Ignores failures, because there may be nothing to remove. What remains fails the next start.
fn take_down() {
    let containers = ["10", "11", "12", "13", "operator"].map(|name| format!("{NAME}-{name}"));
    let _ = docker(&["rm", "--force", "--volumes"]).args(containers).bounded_output();
    let _ = docker(&["network", "rm", NAME]).bounded_output();
}
