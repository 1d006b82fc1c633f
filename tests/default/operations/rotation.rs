//! Secrets and certificates are replaced while the cluster works. Each process is restarted
//! afterwards, because open connections hide a process that still has the old ones.

use crate::operations::deployment::Deployment;
use crate::operations::support::lab::{Entrance, Lab, proved, submit_to_leader};
use crate::operations::support::{DevNode, Process, poll_until, repository, said_with, zkpnet};
use serde_json::Value;
use std::fs;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use ureq::tls::{PemItem, RootCerts, parse_pem};
use zkpnet_test_support::Bounded as _;
use zkpnet_test_support::http::tls_config;

const RESEALED: &str = "no open task needs the other ones";

/// The scripts below a heading of the manual.
fn steps(heading: &str) -> Vec<String> {
    let page = fs::read_to_string(repository().join("docs/rotation.md")).unwrap();
    let section = page.split("\n## ").find(|section| section.starts_with(heading)).unwrap();
    let blocks = section.split("```sh\n").skip(1);
    blocks.map(|rest| rest.split_once("```").unwrap().0.to_owned()).collect()
}

/// Runs a script of the manual, which must exit with `code`. `more` is added to `config wait`.
fn follow(deployment: &Deployment, step: &str, code: i32, more: &str) -> String {
    let shims = r#"zkpnet() { "$0" "$@"; }
        ssh() (
            host=${1#*@}
            case $2 in
                *install*) $2 --root "$host" ;;
                *wait*) export ZKPNET_HTTP__HOST=$host; eval "${2/\/etc/$host/etc} $MORE" ;;
                *) eval "${2/\/etc/$host/etc}" ;;
            esac
        )"#;
    let script = (0..4).fold(steps("Preparation").concat() + step, |script, host| {
        script.replace(&format!("192.168.1.1{host}"), &deployment.expand(&format!("H{}", host + 1)))
    });
    let mut bash = std::process::Command::new("bash");
    crate::operations::support::without_settings(&mut bash);
    bash.arg("-ec").arg(format!("{shims}\n{script}")).arg(zkpnet().get_program());
    bash.current_dir(deployment.path("")).env("XDG_CONFIG_HOME", deployment.path("home"));
    said_with(code, &bash.env("MORE", more).bounded_output().unwrap())
}

/// Makes a change, and waits until each process has logged `text` so many more times.
fn until_logged(processes: &[Process], times: &[usize], text: &str, change: impl FnOnce()) {
    let count = |process: &Process| process.said().matches(text).count();
    let due: Vec<usize> = processes.iter().zip(times).map(|(it, more)| count(it) + more).collect();
    change();
    poll_until(text, || {
        processes.iter().zip(&due).all(|(it, due)| count(it) >= *due).then_some(())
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
            while let Some((application, deployment)) = goes_on.upgrade().map(|it| *it) {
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
    // The data key's last step alone is refused, and the old key is not deleted.
    deployment.run(0, "tls data-key --out new.key");
    fs::copy(deployment.path("cluster/data.key"), deployment.path("old.key")).unwrap();
    let said = follow(&deployment, &steps("The data key")[2], 1, "--timeout 5s");
    assert!(said.contains("coordinator.yaml: ") && deployment.path("old.key").exists(), "{said}");
}

fn rotate(
    deployment: &Deployment,
    all: &mut Vec<Process>,
    worker: impl Fn() -> Process,
    update: impl Fn(),
) {
    let take = |all: &[Process], heading: &str, times: &[&[usize]]| {
        assert_eq!(steps(heading).len(), times.len());
        for (step, times) in steps(heading).iter().zip(times) {
            until_logged(all, times, " are in use", || drop(follow(deployment, step, 0, "")));
            update();
        }
    };
    let coordinators: &[usize] = &[1, 1, 1];
    take(all, "The data key", &[coordinators; 3]);
    deployment.run(0, "cluster backup --context cluster/coordinator-1 --out new.zkpbak");
    deployment.run(0, "cluster backup verify new.zkpbak --key-file cluster/data.key");
    all.push(worker());
    deployment.run(0, "task prove first input.json --wait 3m");
    take(all, "The token", &[coordinators; 3]);
    assert!(deployment.run(1, "task list --token-file token").contains("401"));
    // Each process has one set of files for HTTPS, and one for the cluster.
    take(all, "The CA", &[&[1; 5], &[2; 5], &[1; 5]]);
    take(all, "Certificates", &[&[2, 2, 2, 1, 2]]);
}

#[test]
#[ignore = "is slow; scripts/test.sh runs it"]
fn a_cluster_without_certificates_changes_its_token_and_refuses_a_hasty_data_key() {
    let lab = Lab::new();
    let places = lab.places(3, "node");
    let mut all: Vec<_> =
        places.iter().map(|place| lab.coordinator(place, &Entrance::Founds(&places))).collect();
    all.push(lab.worker(&places));
    let prove = |number| proved(&places[0].client(), &submit_to_leader(&places, number));
    prove(1);
    let write = |name: &str, lines: &[&str]| fs::write(lab.path(name), lines.join("\n")).unwrap();
    let (old, new) = (fs::read_to_string(lab.path("token")).unwrap(), "ab".repeat(32));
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
    for (place, number) in places.iter().zip(5..) {
        all.remove(0).stop();
        all.push(lab.coordinator(place, &Entrance::Has));
        lab.has_three_voters(place);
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
    let (old, new) = (fs::read_to_string(path("admin.token")).unwrap(), "ab".repeat(32));
    fs::write(path("admin.token"), &new).unwrap();
    poll_until("the new token", || (status(&new) == 200).then_some(()));
    assert_eq!(status(&old), 401);
    fs::write(path("data.key"), new + "\n" + &fs::read_to_string(path("data.key")).unwrap())
        .unwrap();
    poll_until(RESEALED, || node.said().contains(RESEALED).then_some(()));
}
