//! Secrets and certificates are replaced while the cluster works. Each process is restarted
//! afterwards, because open connections hide a process that still has the old ones.

use crate::operations::deployment::Deployment;
use crate::operations::support::lab::{JoinMode, Lab, proved, submit_to_leader};
use crate::operations::support::{DevNode, Process, poll_until, said_with, zkpnet};
use serde_json::Value;
use std::fs;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use ureq::tls::{PemItem, RootCerts, parse_pem};
use zkpnet_test_support::Bounded as _;
use zkpnet_test_support::http::tls_config;
use zkpnet_test_support::manual_blocks;
use zkpnet_test_support::programs::write_script;

const RESEALED: &str = "no open task needs the other ones";

/// Stands in for ssh. A host is a folder, and is down if a file with the ending `.down` says so.
const SSH: &str = r#"host=${1#*@}
if [ -e "$host.down" ]; then echo "no route to host" >&2; exit 255; fi
set -- $(echo "${2#zkpnet }" | sed "s,/etc/,$host/etc/,g")
case $1 in
    install) "$PROGRAM" "$@" --root "$host" ;;
    *) [ -e no-nodes ] || ZKPNET_HTTP__HOST=$host "$PROGRAM" "$@" ;;
esac"#;

/// Runs the manual's command with more options. It must exit with `code`.
fn follow(deployment: &Deployment, heading: &str, more: &str, code: i32) -> String {
    let line = manual_blocks("rotation.md", &format!("## {heading}")).concat();
    let mut command = deployment.command(&format!("{} {more}", &line["zkpnet ".len()..]));
    fs::create_dir_all(deployment.path("bin")).unwrap();
    write_script(&deployment.path("bin/ssh"), SSH);
    let path = format!("{}:{}", deployment.path("bin").display(), std::env::var("PATH").unwrap());
    command.env("PATH", path).env("PROGRAM", zkpnet().get_program());
    said_with(code, &command.bounded_output().unwrap())
}

#[test]
#[cfg_attr(windows, ignore = "needs Unix: sh")]
fn a_rotation_goes_on_after_an_error_and_destroys_no_other_secret() {
    let deployment = Deployment::new();
    deployment.run(
        0,
        "cluster init --coordinator H1 --coordinator H2 --worker H2 --gateway H2 --out cluster",
    );
    let write = |name: &str, text: &str| fs::write(deployment.path(name), text).unwrap();
    let on_hosts =
        |name: &str| ["H1", "H2"].map(|host| deployment.read(&format!("{host}/etc/zkp/{name}")));
    for host in ["H1", "H2"] {
        deployment.install(host);
    }
    write("no-nodes", "");
    let [old, _] = on_hosts("token");
    fs::copy(deployment.path("cluster/H1.bundle"), deployment.path("old.bundle")).unwrap();

    write("H2.down", "");
    let said = follow(&deployment, "The token", "--yes", 1);
    assert!(said.contains("no route to host") && said.contains("run the same command"), "{said}");
    let [both, untouched] = on_hosts("token");
    let new = both.strip_prefix(&old).unwrap();
    assert!(untouched == old && new.len() > 32 && !said.contains(new.trim()));
    fs::remove_file(deployment.path("H2.down")).unwrap();
    // Only consent ends the pause, and no repetition.
    for _ in 0..2 {
        assert!(follow(&deployment, "The token", "", 3).contains("--yes"));
        assert_eq!(on_hosts("token"), [(); 2].map(|()| format!("{new}{old}")));
    }
    follow(&deployment, "The token", "--yes", 0);
    assert_eq!(on_hosts("token"), [new; 2]);
    assert!(!deployment.path("cluster/rotation-token.json").exists());
    assert!(deployment.run(2, "install old.bundle --root H1").contains("newer bundle"));

    let [key, _] = on_hosts("data.key");
    let with_another = format!("{key}{}\n", "ab".repeat(32));
    write("H1/etc/zkp/data.key", &with_another);
    assert!(follow(&deployment, "The data key", "", 1).contains("data.key is not the file of"));
    assert_eq!(on_hosts("data.key"), [&*with_another, &key]);
    let files = deployment.files("cluster");
    assert!(files.iter().any(|(name, text)| name.starts_with("data.key.until-") && *text == key));

    write("H1/etc/zkp/tls/ca.pem", &(deployment.read("cluster/ca.pem") + "\n"));
    assert!(follow(&deployment, "The CA", "--yes", 1).contains("ca.pem is not the file of"));
}

#[test]
#[cfg_attr(windows, ignore = "needs Unix: sh")]
fn the_old_ca_stays_while_a_host_keeps_one_of_its_certificates() {
    let deployment = Deployment::new();
    deployment.run(0, "cluster init --coordinator H1 --worker H1 --gateway H1 --out cluster");
    deployment.install("H1");
    fs::write(deployment.path("no-nodes"), "").unwrap();
    let authorities = || deployment.read("H1/etc/zkp/tls/ca.pem").matches("BEGIN").count();
    let issue = |authority: &str, role: &str| {
        let options = format!("--role {role} --host H1 --out H1/etc/zkp/tls --force");
        deployment.run(0, &format!("tls issue --authority {authority} {options}"));
    };
    // A worker's certificate is only for clients.
    for role in ["gateway", "worker"] {
        issue("cluster", role);
        let said = follow(&deployment, "The CA", "--yes", 1);
        assert!(said.contains(&format!("{role}.pem cannot be renewed")), "{said}");
        assert_eq!(authorities(), 2);
        issue("cluster", role);
        follow(&deployment, "The CA", "--yes", 0);
        assert_eq!(authorities(), 1);

        // The gateway's certificate is from a public CA from now on.
        deployment.run(0, "tls init --out public --host H1 --force");
        issue("public", "gateway");
    }
}

/// Makes a change, and waits until each process has logged `text` so many more times.
fn until_logged(processes: &[Process], times: &[usize], text: &str, change: impl FnOnce()) {
    let count = |process: &Process| process.said().matches(text).count();
    let due: Vec<usize> =
        processes.iter().zip(times).map(|(process, more)| count(process) + more).collect();
    change();
    poll_until(text, || {
        processes.iter().zip(&due).all(|(process, due)| count(process) >= *due).then_some(())
    });
}

/// A client of the gateway that retries nothing, and makes a new connection for each request.
#[derive(Default)]
struct Application {
    ca: String,
    token: String,
    tasks: Vec<String>,
}

impl Application {
    fn take_credentials(&mut self, deployment: &Deployment) {
        self.ca = deployment.read("cluster/ca.pem");
        self.token = deployment.read("cluster/token").lines().next().unwrap().to_owned();
    }

    fn submit(&mut self, deployment: &Deployment) {
        let roots = parse_pem(self.ca.as_bytes()).filter_map(|item| match item.unwrap() {
            PemItem::Certificate(certificate) => Some(certificate),
            _ => None,
        });
        let tls = tls_config().root_certs(RootCerts::from(roots)).build();
        let config = ureq::Agent::config_builder().tls_config(tls).proxy(None);
        let agent = config.http_status_as_error(false).build().new_agent();
        let request = agent.post(deployment.expand("https://H4:8080/api/v1/circuits/first/prove"));
        let request = request.header("authorization", format!("Bearer {}", self.token));
        let body = format!("{{\"inputs\": {}}}", deployment.read("input.json"));
        let mut response = request.content_type("application/json").send(body).unwrap();
        let task: Value = response.body_mut().read_json().unwrap();
        assert_eq!(response.status(), 202, "{task}");
        self.tasks.push(task["task_id"].as_str().unwrap().to_owned());
    }
}

#[test]
#[ignore = "is slow; scripts/test.sh runs it"]
fn the_manuals_steps_replace_everything_and_fail_no_request() {
    let deployment = Deployment::planned();
    let roles = [
        ("H1", "coordinator"),
        ("H2", "coordinator"),
        ("H3", "coordinator"),
        ("H4", "gateway"),
        ("H4", "worker"),
    ];
    let start = |(host, role): (&str, &str)| {
        deployment.install(host);
        deployment.start(host, role)
    };
    // The worker comes later, so that tasks wait while the data key changes.
    let mut all: Vec<Process> = roles[..4].iter().copied().map(start).collect();
    deployment.add_first_circuit();
    for name in ["token", "ca.pem"] {
        fs::copy(deployment.path(&format!("cluster/{name}")), deployment.path(name)).unwrap();
    }
    let application = Mutex::new(Application::default());
    let update = || {
        let mut application = application.lock().unwrap();
        application.take_credentials(&deployment);
        application.submit(&deployment);
    };
    update();
    std::thread::scope(|scope| {
        // The traffic ends with this closure, also after a panic.
        let traffic = Arc::new((&application, &deployment));
        let goes_on = Arc::downgrade(&traffic);
        scope.spawn(move || {
            while let Some((application, deployment)) = goes_on.upgrade().map(|state| *state) {
                application.lock().unwrap().submit(deployment);
                std::thread::sleep(Duration::from_millis(500));
            }
        });
        rotate(&deployment, &mut all, || start(roles[4]), update);
        for (host, role) in roles {
            let _pause = (role == "gateway").then(|| application.lock().unwrap());
            all.remove(0).stop();
            all.push(deployment.start(host, role));
            deployment.run(0, "cluster wait --healthy --stable-for 1s --timeout 3m");
            deployment.run(0, "task prove first input.json --wait 3m");
        }
    });
    for task in application.into_inner().unwrap().tasks {
        deployment.run(0, &format!("task get {task} --wait 3m"));
    }
    assert!(deployment.run(3, "task list --ca-file ca.pem").contains("current CA"));
}

fn rotate(
    deployment: &Deployment,
    all: &mut Vec<Process>,
    worker: impl Fn() -> Process,
    update: impl Fn(),
) {
    // Each process logs each change of its files.
    let take = |all: &[Process], heading: &str, more: &str, code: i32, changes: &[usize]| {
        until_logged(all, changes, " are in use", || drop(follow(deployment, heading, more, code)));
        update();
    };
    take(all, "The data key", "", 0, &[3; 3]);
    deployment.run(0, "cluster backup --context cluster/coordinator-1 --out new.zkpbak");
    deployment.run(0, "cluster backup verify new.zkpbak --key-file cluster/data.key");
    all.push(worker());
    deployment.run(0, "task prove first input.json --wait 3m");
    take(all, "The token", "", 3, &[2; 3]);
    take(all, "The token", "--yes", 0, &[1; 3]);
    assert!(deployment.run(1, "task list --token-file token").contains("401"));
    take(all, "The CA", "", 3, &[1; 5]);
    // Each process has one set of files for HTTPS, and one for the cluster.
    take(all, "The CA", "--yes", 0, &[3, 3, 3, 2, 3]);
    take(all, "Certificates", "", 0, &[2, 2, 2, 1, 2]);
}

#[test]
#[ignore = "is slow; scripts/test.sh runs it"]
fn a_cluster_without_certificates_changes_its_token_and_refuses_a_hasty_data_key() {
    let lab = Lab::new();
    let hosts = lab.hosts(3, "node");
    let mut all: Vec<_> =
        hosts.iter().map(|host| lab.coordinator(host, &JoinMode::Founds(&hosts))).collect();
    all.push(lab.worker(&hosts));
    let prove = |number| proved(&hosts[0].client(), &submit_to_leader(&hosts, number));
    prove(1);
    let write = |name: &str, lines: &[&str]| fs::write(lab.path(name), lines.join("\n")).unwrap();
    let old = fs::read_to_string(lab.path("token")).unwrap();
    let new = "ab".repeat(32);
    for (lines, number) in [&[&*old, &new][..], &[&new, &old], &[&new]].into_iter().zip(2..) {
        until_logged(&all, &[1; 4], "new tokens are in use", || write("token", lines));
        prove(number);
    }
    let old = fs::read_to_string(lab.path("data.key")).unwrap();
    for lines in [&[&*new][..], &[&new, &old], &["half a key"]] {
        until_logged(&all, &[1; 3], "new data keys cannot be used", || write("data.key", lines));
    }
    assert!(all.iter().all(|process| !process.said().contains("new data keys are in use")));
    write("data.key", &[&old]);
    for (host, number) in hosts.iter().zip(5..) {
        all.remove(0).stop();
        all.push(lab.coordinator(host, &JoinMode::Has));
        lab.has_three_voters(host);
        prove(number);
    }
}

#[test]
fn a_single_node_follows_its_own_token_and_data_key() {
    let folder = tempfile::tempdir().unwrap();
    let node = DevNode::start(folder.path(), &[("ZKPNET_AUTH__REQUIRED", "true")]);
    let path = |name: &str| folder.path().join(name);
    let status = |token: &str| {
        let bearer = format!("Bearer {}", token.trim());
        node.client.send("GET", "/api/v1/keys", &[("authorization", &bearer)], &[]).unwrap().status
    };
    let old = fs::read_to_string(path("admin.token")).unwrap();
    let new = "ab".repeat(32);
    fs::write(path("admin.token"), &new).unwrap();
    poll_until("the new token", || (status(&new) == 200).then_some(()));
    assert_eq!(status(&old), 401);
    fs::write(path("data.key"), new + "\n" + &fs::read_to_string(path("data.key")).unwrap())
        .unwrap();
    poll_until(RESEALED, || node.said().contains(RESEALED).then_some(()));
}
