//! Large inputs that members or backups lack. Health, removals and backups notice it, and only an
//! operator's flag gives an input up.

use crate::operations::manual::follow;
use crate::operations::old_files::tar;
use crate::operations::support::lab::{Host, JoinMode, Lab, field, proved};
use crate::operations::support::{
    Process, manual_steps, poll_until, said, said_with, succeeded, zkpnet,
};
use serde_json::Value;
use std::collections::BTreeSet;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use zkpnet_circom::{Curve, Matrix, R1cs, Term, Witness};
use zkpnet_test_support::Bounded as _;

/// A witness of so many wires is too large for the log.
const WIRES: u32 = 3_000;

fn element(value: u8) -> [u8; 32] {
    std::array::from_fn(|at| if at == 0 { value } else { 0 })
}

fn start(lab: &Lab, host: &Host, join_mode: &JoinMode<'_>) -> Process {
    // The tests ask the first leader throughout, so a busy machine must not cause an election.
    let patient = [
        ("ZKPNET_RAFT__ELECTION_TIMEOUT_MIN", "3s".to_owned()),
        ("ZKPNET_RAFT__ELECTION_TIMEOUT_MAX", "5s".to_owned()),
    ];
    lab.coordinator_with(host, join_mode, &patient)
}

fn folder(host: &Host) -> PathBuf {
    host.data.join("keys/circuits")
}

fn files(host: &Host) -> BTreeSet<String> {
    let entries = fs::read_dir(folder(host)).unwrap();
    let names = entries.map(|entry| entry.unwrap().file_name().into_string().unwrap());
    names.filter(|name| name.len() == 64).collect()
}

/// A task with its input's digest.
struct Queued {
    task: String,
    digest: String,
}

/// Coordinators with the circuit `wide`, and no worker. The first place leads.
struct CircuitCluster {
    lab: Lab,
    hosts: Vec<Host>,
    processes: Vec<Process>,
}

impl CircuitCluster {
    fn start(count: usize) -> Self {
        let lab = Lab::new();
        let hosts = lab.hosts(count, "old");
        let founds = JoinMode::Founds(&hosts);
        let processes: Vec<_> = hosts.iter().map(|host| start(&lab, host, &founds)).collect();
        let mut cluster = Self { lab, hosts, processes };
        let leader = poll_until("a leader under the newest rules", || {
            let page = cluster.hosts[0].client().get("/api/v1/cluster").ok()?.body;
            let leader = cluster.hosts.iter().position(|host| page["leader"] == host.name.as_str());
            leader.filter(|_| page["ledger_rules"].as_u64() >= Some(6))
        });
        cluster.hosts.swap(0, leader);
        cluster.processes.swap(0, leader);
        let mut matrices = <[Matrix; 3]>::default();
        for (matrix, wire) in matrices.iter_mut().zip([2, 2, 1]) {
            matrix.push([Term { wire, coefficient: 0 }]);
        }
        let r1cs = R1cs {
            curve: Curve::Bn254,
            wires: WIRES as _,
            public_outputs: 1,
            public_inputs: 0,
            private_inputs: 1,
            matrices,
            coefficients: vec![element(1)],
        };
        let path = cluster.lab.path("wide.r1cs");
        r1cs.write(File::create(&path).unwrap()).unwrap();
        succeeded(cluster.command(&["circuit", "add", "--name", "wide", "--dev-key"]).arg(path));
        cluster
    }

    fn command(&self, args: &[&str]) -> Command {
        let mut command = zkpnet();
        command.args(args).env("ZKPNET_SERVER", self.hosts[0].server());
        command.arg("--token-file").arg(self.lab.path("token"));
        command
    }

    fn operate(&self, args: &[&str]) -> Output {
        self.lab.operate(&self.hosts[0], args)
    }

    fn submit(&self) -> Queued {
        let mut values = vec![element(0); WIRES as usize];
        values[..3].copy_from_slice(&[1, 9, 3].map(element));
        let path = self.lab.path("wide.wtns");
        Witness::new(Curve::Bn254, values).unwrap().write(File::create(&path).unwrap()).unwrap();
        let before = files(&self.hosts[0]);
        let mut submit = self.command(&["task", "prove", "wide", "--output", "json"]);
        let task = field(&submit.arg(path).bounded_output().unwrap(), "task_id");
        let digest = files(&self.hosts[0]).difference(&before).next().unwrap().clone();
        Queued { task: task.as_str().unwrap().to_owned(), digest }
    }

    /// Deletes an input from the running members, faster than they repair it.
    fn delete(&self, queued: &Queued) {
        poll_until("the input to be on no running member", || {
            for host in &self.hosts[..self.processes.len()] {
                let _ = fs::remove_file(folder(host).join(&queued.digest));
            }
            let replica_report = self.operate(&["files", "--output", "json"]);
            let replica_report: Value = serde_json::from_slice(&replica_report.stdout).ok()?;
            // A member that was not counted may have fetched a copy in the meantime.
            let counted = replica_report["members"]
                .as_array()?
                .iter()
                .filter(|member| member["reachable"] == true);
            let is_gone = replica_report["nowhere"]["files"][0]["task_id"] == queued.task.as_str();
            (is_gone && counted.count() == self.processes.len()).then_some(())
        });
    }

    /// Runs a step of the manual, again if its census was incomplete. A member has only a second to
    /// respond, which a busy machine can miss.
    fn follow(&self, step: &str) -> Output {
        poll_until("a complete census", || {
            let output = follow(&self.lab, &self.hosts[0], step);
            let incomplete = ["has not listed its files", "the files cannot be counted"];
            (!incomplete.iter().any(|text| said(&output).contains(text))).then_some(output)
        })
    }

    /// Runs `cluster wait --healthy` without credentials.
    fn wait(&self, timeout: &str) -> Output {
        let mut command = zkpnet();
        command.args(["cluster", "wait", "--healthy", "--stable-for", "1s", "--timeout", timeout]);
        command.arg("--server").arg(self.hosts[0].server()).bounded_output().unwrap()
    }
}

fn verify(file: &Path, args: &[&str]) -> Output {
    zkpnet().args(["cluster", "backup", "verify"]).arg(file).args(args).bounded_output().unwrap()
}

#[track_caller]
fn assert_names(said: &str, queued: &Queued) {
    assert!(
        said.contains(&format!("the input {} of task {}", queued.digest, queued.task)),
        "{said}"
    );
}

fn fails_for_its_file(host: &Host, task: &str, headers: &[(&str, &str)]) {
    let failed = poll_until("the task to fail", || {
        let path = format!("/api/v1/tasks/{task}");
        let task = host.client().send("GET", &path, headers, b"").ok()?.body;
        (task["status"] == "failed").then_some(task)
    });
    assert_eq!(failed["error_code"], "file_unavailable", "{failed}");
}

/// Rewrites a backup as if the coordinator had not had its first input.
fn drop_first_input(file: &Path) {
    let whole = fs::read(file).unwrap();
    let (head, mut rest) = whole.split_at(12);
    let mut parts: Vec<(u8, Vec<u8>)> = Vec::new();
    while let Some((&kind, mut chunks)) = rest.split_first() {
        let mut content = Vec::new();
        loop {
            let (length, after) = chunks.split_first_chunk::<4>().unwrap();
            let (chunk, after) = after.split_at(u32::from_le_bytes(*length) as usize);
            content.extend_from_slice(chunk);
            chunks = after;
            if chunk.is_empty() {
                break;
            }
        }
        rest = &chunks[32..];
        parts.push((kind, content));
    }
    let input = parts.iter().position(|(kind, _)| *kind == 5).unwrap();
    parts.remove(input);
    let text = &mut parts.last_mut().unwrap().1;
    let mut manifest: Value = serde_json::from_slice(text).unwrap();
    manifest["parts"].as_array_mut().unwrap().remove(input);
    *text = manifest.to_string().into_bytes();
    let mut out = head.to_vec();
    for (kind, content) in parts {
        out.push(kind);
        for chunk in content.chunks(1 << 16).chain([&[][..]]) {
            out.extend((chunk.len() as u32).to_le_bytes());
            out.extend(chunk);
        }
        out.extend(blake3::hash(&[&[kind][..], &content[..]].concat()).as_bytes());
    }
    fs::write(file, out).unwrap();
}

#[test]
#[ignore = "is slow"]
fn a_follower_that_was_down_gives_a_complete_backup_and_verify_refuses_an_incomplete_one() {
    let mut cluster = CircuitCluster::start(3);
    cluster.processes.pop().unwrap().kill();
    let queued = [cluster.submit(), cluster.submit(), cluster.submit()];
    let lab = &cluster.lab;
    let follower = &cluster.hosts[2];
    let _follower = start(lab, follower, &JoinMode::Has);
    let file = lab.path("follower.zkpbak");
    poll_until("a backup", || lab.backup(follower, &file).status.success().then_some(()));

    // A damaged copy is replaced, and not copied.
    fs::write(folder(follower).join(&queued[0].digest), "damaged").unwrap();
    said_with(0, &lab.backup(follower, &lab.path("repaired.zkpbak")));

    let new = [lab.host("coordinator-1", "new")];
    assert!(!said_with(0, &lab.restore(&file, &new[0])).contains("missing or damaged"));
    let _restored = start(lab, &new[0], &JoinMode::Has);
    let _worker = lab.worker(&new);
    for one in &queued {
        proved(&new[0].client(), &one.task);
    }

    drop_first_input(&file);
    let first = queued.iter().min_by_key(|one| &one.digest).unwrap();
    assert_names(&said_with(2, &verify(&file, &[])), first);
}

#[test]
#[ignore = "is slow"]
fn an_input_that_is_gone_fails_the_backup_until_its_loss_is_accepted() {
    let mut cluster = CircuitCluster::start(1);
    let [kept, gone] = [cluster.submit(), cluster.submit()];
    fs::write(folder(&cluster.hosts[0]).join(&gone.digest), "damaged").unwrap();
    let file = cluster.lab.path("cluster.zkpbak");
    assert_names(&said_with(3, &cluster.lab.backup(&cluster.hosts[0], &file)), &gone);
    assert!(!file.exists());
    let doctor = said_with(1, &cluster.command(&["doctor"]).bounded_output().unwrap());
    assert!(doctor.contains(&format!("damaged on coordinator-1: the input {}", gone.digest)));
    let taken = cluster.operate(&["backup", "--accept-loss", "--out", file.to_str().unwrap()]);
    assert_names(&said_with(0, &taken), &gone);
    assert_names(&said_with(0, &verify(&file, &[])), &gone);

    // The same holds for the files of a stopped coordinator.
    cluster.processes.pop().unwrap().stop();
    let from_files = |args: &[&str]| {
        let mut command = zkpnet();
        command.args(["cluster", "backup", "--from-data-dir"]).arg(cluster.hosts[0].raft_dir());
        command
            .args(args)
            .arg("--out")
            .arg(cluster.lab.path("stopped.zkpbak"))
            .bounded_output()
            .unwrap()
    };
    assert_names(&said_with(2, &from_files(&[])), &gone);
    assert_names(&said_with(0, &from_files(&["--accept-loss"])), &gone);

    let lab = &cluster.lab;
    let new = [cluster.lab.host("coordinator-1", "new")];
    assert_names(&said_with(0, &lab.restore(&file, &new[0])), &gone);
    let _restored = start(lab, &new[0], &JoinMode::Has);
    fails_for_its_file(&new[0], &gone.task, &[]);
    let _worker = lab.worker(&new);
    proved(&new[0].client(), &kept.task);
    // An accepted loss fails no later backup.
    assert_names(&said_with(0, &lab.backup(&new[0], &lab.path("later.zkpbak"))), &gone);
}

#[test]
#[cfg_attr(windows, ignore = "needs Unix: bash")]
#[cfg_attr(unix, ignore = "is slow")]
fn the_cluster_is_not_healthy_while_an_input_is_gone() {
    let cluster = CircuitCluster::start(3);
    let [queued, kept] = [cluster.submit(), cluster.submit()];
    let [list, accept] = manual_steps("files.md", "## When a file is missing");
    said_with(0, &cluster.wait("2m"));
    let path = folder(&cluster.hosts[0]).join(&queued.digest);
    let content = fs::read(&path).unwrap();
    cluster.delete(&queued);
    // The wait must fail each time. Its last reason may be that a member was slow to respond.
    poll_until("the wait to name every member", || {
        let said = said_with(3, &cluster.wait("10s"));
        let reason = said.trim_end().lines().last()?;
        let lacks = |host: &Host| format!("{} lacks 1 of the required files", host.name);
        cluster.hosts.iter().all(|host| reason.contains(&lacks(host))).then_some(())
    });
    for host in &cluster.hosts {
        for probe in ["/livez", "/readyz"] {
            assert_eq!(host.client().get(probe).unwrap().status, 200, "{probe}");
        }
    }
    assert_eq!(cluster.hosts[0].client().get("/api/v1/cluster/files").unwrap().status, 401);
    assert_names(&said_with(1, &cluster.follow(&list)), &queued);

    fs::write(cluster.lab.path("copy"), content).unwrap();
    fs::rename(cluster.lab.path("copy"), path).unwrap();
    said_with(0, &cluster.wait("2m"));
    assert!(cluster.hosts.iter().all(|host| files(host).contains(&queued.digest)));

    cluster.delete(&queued);
    assert_names(&said_with(0, &cluster.follow(&accept)), &queued);
    fails_for_its_file(&cluster.hosts[0], &queued.task, &[]);
    let _worker = cluster.lab.worker(&cluster.hosts);
    proved(&cluster.hosts[0].client(), &kept.task);
    said_with(0, &cluster.wait("2m"));
}

#[test]
#[ignore = "is slow"]
fn a_member_that_may_hold_the_last_copy_is_removed_only_with_the_loss() {
    let mut cluster = CircuitCluster::start(3);
    let queued = cluster.submit();
    said_with(0, &cluster.wait("2m"));
    cluster.processes.pop().unwrap().kill();
    cluster.delete(&queued);
    let name = cluster.hosts[2].name.as_str();
    let refused = said_with(1, &cluster.operate(&["remove", name]));
    assert!(refused.contains("409") && refused.contains("--accept-loss"), "{refused}");
    assert_names(&refused, &queued);
    let refused = said_with(1, &cluster.operate(&["files", "--accept-loss"]));
    assert!(refused.contains("remove it first"), "{refused}");
    assert_names(&said_with(0, &cluster.operate(&["remove", name, "--accept-loss"])), &queued);
    fails_for_its_file(&cluster.hosts[0], &queued.task, &[]);
    said_with(0, &cluster.wait("2m"));
}

fn unpack_50c829e(lab: &Lab, archive: &str, folder: &Path) -> Value {
    let fixtures = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures/formats-50c829e");
    let coordinator = fixtures.join("coordinator.tar.gz");
    tar(&["xzf", coordinator.to_str().unwrap(), "./data.key"], &lab.path(""));
    fs::create_dir_all(folder).unwrap();
    tar(&["xzf", fixtures.join(archive).to_str().unwrap()], folder);
    serde_json::from_slice(&fs::read(fixtures.join("expected.json")).unwrap()).unwrap()
}

#[test]
#[cfg_attr(windows, ignore = "needs Unix: tar")]
fn an_incomplete_backup_of_50c829e_is_restored_with_the_list() {
    let lab = Lab::new();
    let expected = unpack_50c829e(&lab, "backup.tar.gz", &lab.path(""));
    let file = lab.path("cluster.zkpbak");
    let key = lab.path("data.key");
    let with_key = ["--key-file", key.to_str().unwrap()];
    assert!(!said_with(0, &verify(&file, &with_key)).contains("not checked"));
    drop_first_input(&file);
    assert!(said_with(0, &verify(&file, &[])).contains("large inputs were not checked"));
    let refused = said_with(2, &verify(&file, &with_key));

    let host = lab.host("coordinator-1", "new");
    let restored =
        lab.restore_command(&file, &host).args(["--output", "json"]).bounded_output().unwrap();
    let lost = field(&restored, "lost");
    assert_eq!(lost["count"], 1, "{lost}");
    let task = lost["files"][0]["task_id"].as_str().unwrap();
    assert!(refused.contains(task), "{refused}");
    let _restored = start(&lab, &host, &JoinMode::Has);
    let bearer = format!("Bearer {}", expected["api_keys"]["shop"].as_str().unwrap());
    fails_for_its_file(&host, task, &[("authorization", &bearer)]);
    let replica_report = lab.operate(&host, &["files", "--output", "json"]);
    assert_eq!(field(&replica_report, "lost"), lost);
    assert_eq!(field(&replica_report, "nowhere")["count"], 0);
}

#[test]
#[cfg_attr(windows, ignore = "needs Unix: tar")]
fn a_backup_of_a_stopped_50c829e_has_its_inputs_with_the_data_key_and_without() {
    let lab = Lab::new();
    unpack_50c829e(&lab, "coordinator.tar.gz", &lab.path("old"));
    let key = lab.path("data.key");
    let with_key = ["--key-file", key.to_str().unwrap()];
    for (name, args) in [("with.zkpbak", &with_key[..]), ("without.zkpbak", &[][..])] {
        let mut command = zkpnet();
        command.args(["cluster", "backup", "--from-data-dir"]).arg(lab.path("old/raft"));
        succeeded(command.args(args).arg("--out").arg(lab.path(name)));
        assert!(!said_with(0, &verify(&lab.path(name), &with_key)).contains("not checked"));
    }
}
