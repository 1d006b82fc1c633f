//! The cluster of `docs/production.md`, on which the manual's commands run as they are written.
//! Only addresses and the roots of paths differ; see `hosts.sh`.

use crate::operations::deployment::Deployment;
use crate::operations::support::{
    NO_PRELOAD, manual_steps, poll_every, said, succeeded, without_settings, zkpnet,
};
use serde_json::Value;
use std::cell::Cell;
use std::fs;
use std::process::Command;
use std::time::Duration;
use zkpnet_test_support::Bounded as _;

pub(crate) const COORDINATORS: [&str; 3] = ["H1", "H2", "H3"];
pub(crate) const START: &str = "systemctl start zkpnet-coordinator";
pub(crate) const KILL: &str = "systemctl kill -s KILL zkpnet-coordinator";

pub(crate) struct Hosts {
    pub(crate) deployment: Deployment,
    submissions: Cell<u32>,
}

/// Polls with pauses, because each probe starts programs.
pub(crate) fn until<T>(what: &str, probe: impl FnMut() -> Option<T>) -> T {
    poll_every(Duration::from_millis(250), what, probe)
}

impl Hosts {
    pub(crate) fn start() -> Self {
        let hosts = Self { deployment: Deployment::planned(), submissions: Cell::new(0) };
        hosts.run("for h in H1 H2 H3 H4; do ssh $h zkpnet install - < cluster/$h.bundle; done");
        hosts.deployment.add_first_circuit();
        hosts
    }

    /// A shell on the operator's machine, whose own loopback address is `H9`.
    pub(crate) fn shell(&self, script: &str) -> Command {
        let script = (0..4).fold(script.replace("127.0.0.1", "H9"), |script, host| {
            script.replace(&format!("192.168.1.1{host}"), &format!("H{}", host + 1))
        });
        let mut bash = Command::new("bash");
        let deployment = &self.deployment;
        without_settings(&mut bash);
        bash.arg("-ec").arg(format!("eval \"$SHIMS\"\n{}", deployment.expand(&script)));
        bash.env("SHIMS", include_str!("hosts.sh")).env("PROGRAM", zkpnet().get_program());
        bash.env("SITE", deployment.path("")).env("XDG_CONFIG_HOME", deployment.path("home"));
        bash.envs([NO_PRELOAD, ("NO_PROXY", "*"), ("no_proxy", "*"), ("ZKPNET_NO_CACHE", "1")]);
        bash.env("ZKPNET_HTTP__HOST", deployment.expand("H9")).current_dir(deployment.path(""));
        bash
    }

    pub(crate) fn run(&self, script: &str) -> String {
        succeeded(&mut self.shell(script))
    }

    pub(crate) fn on(&self, hosts: &[&str], script: &str) -> String {
        let on = |host| succeeded(self.shell(&format!("ssh {host} \"$0\"")).arg(script));
        hosts.iter().map(on).collect()
    }

    /// What a script's last command prints as JSON, whatever its exit code.
    pub(crate) fn answer(&self, command: &str) -> Value {
        let output = self.shell(&format!("{command} --output json")).bounded_output().unwrap();
        let start = output.stdout.iter().position(|byte| *byte == b'{').unwrap_or(0);
        serde_json::from_slice(&output.stdout[start..]).unwrap_or_default()
    }

    /// Returns three acknowledged tasks. Their inputs differ, so no earlier proof answers one.
    pub(crate) fn submit(&self) -> Vec<String> {
        let submit = |_| {
            let number = self.submissions.replace(self.submissions.get() + 1);
            let mut input: Value =
                serde_json::from_str(&self.deployment.read("input.json")).unwrap();
            input["salt"] = number.into();
            fs::write(self.deployment.path("input.json"), input.to_string()).unwrap();
            let prove =
                format!("zkpnet task prove first input.json --idempotency-key key-{number}");
            until("an acknowledgement", || Some(self.answer(&prove)["task_id"].as_str()?.into()))
        };
        (0..3).map(submit).collect()
    }

    /// Checks that the cluster has exactly these tasks, and proves them.
    pub(crate) fn assert_proves(&self, acknowledged: &[String]) {
        self.assert_lists_proofs("zkpnet task list --all", acknowledged);
    }

    pub(crate) fn assert_lists_proofs(&self, list: &str, acknowledged: &[String]) {
        until("all tasks to be proved", || {
            let list = self.answer(list);
            let tasks = list["tasks"].as_array()?;
            let is_kept = |id: &&String| tasks.iter().any(|task| task["task_id"] == **id);
            let kept = acknowledged.iter().filter(is_kept).count();
            assert_eq!([kept, tasks.len()], [acknowledged.len(); 2], "{acknowledged:?}: {list}");
            tasks.iter().all(|task| task["status"] == "completed").then_some(())
        });
    }

    /// Waits until a host's coordinator has ended, and returns its exit code.
    pub(crate) fn exit_code(&self, host: &str) -> i32 {
        let pid = self.deployment.path(&format!("{host}/coordinator.pid"));
        until("the coordinator to end", || (!pid.exists()).then_some(()));
        self.deployment.read(&format!("{host}/coordinator.exit")).trim().parse().unwrap()
    }

    pub(crate) fn replace_the_second(&self) {
        let [replace] = manual_steps("cluster.md", "### Replace a lost member");
        self.run(&replace);
    }

    /// Restores `cluster.zkpbak` on the first host. Nothing is done to the worker.
    pub(crate) fn restore(&self, acknowledged: &[String]) {
        let [set_aside, restore, start, gateway, join, clean] =
            manual_steps("backup.md", "## Restore");
        self.on(&COORDINATORS, &set_aside);
        self.on(&["H1"], &restore);
        self.on(&["H1"], &start);
        self.on(&["H4"], &gateway);
        let mut tasks = [acknowledged, &self.submit()].concat();
        self.assert_proves(&tasks);
        self.run(&join);
        self.on(&COORDINATORS, &clean);
        self.on(&COORDINATORS, "[ ! -e /var/lib/zkp/old ] && [ -e /var/lib/zkp/raft/raft.redb ]");
        self.on(&["H1"], KILL);
        tasks.extend(self.submit());
        self.assert_proves(&tasks);
    }
}

impl Drop for Hosts {
    fn drop(&mut self) {
        let units =
            ["H1/coordinator", "H2/coordinator", "H3/coordinator", "H4/worker", "H4/gateway"];
        for unit in units {
            let (host, role) = unit.split_once('/').unwrap();
            let _ = self.shell(&format!("ssh {host} end_unit {role} KILL")).bounded_output();
            if std::thread::panicking() {
                let log = self.shell(&format!("tail -v -n 15 {unit}.log")).bounded_output();
                eprintln!("{}", log.map(|log| said(&log)).unwrap_or_default());
            }
        }
    }
}
