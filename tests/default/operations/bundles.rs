//! `zkpnet cluster init` and `zkpnet install`. `tests/system/compose/` does the same under systemd.

use crate::operations::deployment::{Deployment, PLAN};
use crate::operations::support::poll_until;
use crate::operations::support::process::Process;
use crate::operations::support::system::mode;
use serde_json::Value;
use std::collections::BTreeMap;
use std::fs;
use zkpnet_test_support::Bounded as _;

fn changed(old: &BTreeMap<String, String>, new: &BTreeMap<String, String>) -> Vec<String> {
    new.keys().filter(|name| old.get(*name) != new.get(*name)).cloned().collect()
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: host setup")]
fn a_host_gets_only_the_secrets_of_its_roles() {
    let deployment = Deployment::planned();
    let has = |host: &str, secret: &str| {
        let secret = deployment.read(&format!("cluster/{secret}"));
        let line = secret.lines().find(|line| !line.starts_with("-----")).unwrap();
        deployment.read(&format!("cluster/{host}.bundle")).contains(line)
    };
    for secret in ["token", "data.key", "hosts/H1/coordinator-key.pem"] {
        assert!(has("H1", secret) && !has("H4", secret), "{secret}");
    }
    assert!(!has("H2", "hosts/H1/coordinator-key.pem") && !has("H1", "hosts/H4/worker-key.pem"));
    assert!(!has("H1", "ca-key.pem") && !has("H4", "ca-key.pem"));
    assert_eq!(mode(deployment.path("cluster")), 0o700);
    assert!(deployment.read("cluster/.gitignore").ends_with("\n*\n"));
    for name in deployment.files("cluster").keys().filter(|name| *name != ".gitignore") {
        assert_eq!(mode(deployment.path("cluster").join(name)), 0o600, "{name}");
    }
    deployment.install("H4");
    let names: Vec<String> = deployment.files("H4/etc/zkp").into_keys().collect();
    assert_eq!(
        names.join(" "),
        "gateway.yaml installed.json tls/ca.pem tls/gateway-key.pem tls/gateway.pem \
         tls/worker-https-key.pem tls/worker-https.pem tls/worker-key.pem tls/worker.pem worker.yaml"
    );
    assert!(names.iter().all(|name| mode(deployment.path("H4/etc/zkp").join(name)) == 0o640));
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: host setup")]
fn repeating_changes_nothing_and_a_later_worker_changes_no_other_bundle() {
    let deployment = Deployment::planned();
    deployment.install("H1");
    fs::write(deployment.path("H1/var/lib/zkp/data"), "tasks").unwrap();
    let planned = deployment.files("cluster");
    let installed = deployment.files("H1");
    assert!(deployment.run(0, PLAN).contains("No bundle has changed"));
    deployment.install("H1");
    assert!(deployment.files("cluster") == planned && deployment.files("H1") == installed);

    let said = deployment.run(0, "cluster init --worker H5 --out cluster");
    assert!(said.contains("worker-2") && said.matches("zkpnet install").count() == 1, "{said}");
    let mut others = changed(&planned, &deployment.files("cluster"));
    others.retain(|name| !name.contains(&deployment.expand("H5")));
    assert_eq!(others, ["plan.json"]);

    fs::remove_file(deployment.path("cluster/data.key")).unwrap();
    assert!(deployment.run(2, PLAN).contains("data.key is missing"));
    assert!(!deployment.path("cluster/data.key").exists());
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: host setup")]
fn a_renewal_replaces_the_certificate_alone_and_cannot_be_undone() {
    let deployment = Deployment::planned();
    deployment.install("H1");
    let installed = deployment.files("H1/etc/zkp");
    fs::copy(deployment.path("cluster/H1.bundle"), deployment.path("old.bundle")).unwrap();
    deployment.run(0, "cluster init --renew --out cluster");
    deployment.install("H1");
    let renewed = changed(&installed, &deployment.files("H1/etc/zkp"));
    assert_eq!(renewed, ["installed.json", "tls/coordinator.pem"]);
    assert!(deployment.run(2, "install old.bundle --root H1").contains("has a newer bundle"));
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: host setup")]
fn edits_and_replaced_secrets_stay() {
    let deployment = Deployment::planned();
    deployment.install("H1");
    let edited = deployment.read("H1/etc/zkp/coordinator.yaml") + "tasks:\n  max_attempts: 2\n";
    fs::write(deployment.path("H1/etc/zkp/coordinator.yaml"), edited).unwrap();
    deployment.run(0, "tls data-key --force --out H1/etc/zkp/data.key");
    deployment.run(
        0,
        "tls issue --authority cluster --role coordinator --host H1 --force --out H1/etc/zkp/tls",
    );
    let own = deployment.files("H1/etc/zkp");
    let said = deployment.install("H1");
    assert!(said.contains("data.key differs") && !said.contains("from-bundle"), "{said}");
    assert_eq!(mode(deployment.path("H1/etc/zkp/tls/coordinator-key.pem")), 0o640);

    deployment.run(0, "cluster init --renew --gateway H5 --out cluster");
    assert!(deployment.install("H1").contains("coordinator.yaml.from-bundle"));
    let new = changed(&own, &deployment.files("H1/etc/zkp"));
    assert_eq!(new, ["coordinator.yaml.from-bundle", "installed.json"]);
    assert!(
        deployment
            .read("H1/etc/zkp/coordinator.yaml.from-bundle")
            .contains(&deployment.expand("H5"))
    );
    assert!(deployment.install("H1").contains("from-bundle"), "the conflict is not resolved");
    fs::remove_file(deployment.path("H1/etc/zkp/coordinator.yaml.from-bundle")).unwrap();
    assert!(!deployment.install("H1").contains("from-bundle"));

    fs::write(deployment.path("H1/etc/zkp/coordinator.yaml"), "htp:\n  port: 1\n").unwrap();
    assert!(deployment.run(2, "install cluster/H1.bundle --root H1").contains("htp"));
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: host setup")]
fn a_removed_host_loses_its_keys_and_one_coordinator_must_stay() {
    let deployment = Deployment::planned();
    let all = "cluster init --remove H1 --remove H2 --remove H3 --coordinator H5 --out cluster";
    assert!(deployment.run(2, all).contains("no coordinator would stay"));
    deployment.run(2, "cluster init --remove .. --out cluster");
    let said = deployment.run(0, "cluster init --remove H3 --out cluster");
    assert!(said.contains("zkpnet-backup.timer"), "{said}");
    assert!(
        deployment.path("cluster/hosts/H2").exists()
            && !deployment.path("cluster/hosts/H3").exists()
    );
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: host setup")]
fn a_wrong_or_damaged_bundle_changes_nothing() {
    let deployment = Deployment::planned();
    deployment.install("H1");
    let installed = deployment.files("H1");
    let token = deployment.read("cluster/token").trim().to_owned();
    let refused = |bundle: &str, cause: &str| {
        let said = deployment.run(2, &format!("install {bundle} --root H1"));
        assert!(said.contains(cause) && !said.contains(&token), "{said}");
        assert!(deployment.files("H1") == installed, "{cause}");
    };
    refused("cluster/H2.bundle", "and the bundle is for");
    deployment.run(0, &PLAN.replace("--out cluster", "--out other"));
    refused("other/H1.bundle", "belongs to another cluster");
    let text = deployment.read("cluster/H1.bundle");
    let with = |pointer: &str, value: &str| {
        let mut bundle: Value = serde_json::from_str(&text).unwrap();
        *bundle.pointer_mut(pointer).unwrap() = value.into();
        bundle.to_string()
    };
    let other = deployment.read("cluster/hosts/H2/coordinator.pem");
    for (content, cause) in [
        (text[..text.len() / 2].to_owned(), "is damaged"),
        (text.clone() + &" ".repeat(1 << 20), "is larger than"),
        (text.replace("\"zkpnet_bundle\": 1", "\"zkpnet_bundle\": 2"), "newer zkpnet"),
        (text.replace("\"coordinator\": {", "\"../elsewhere\": {"), "is damaged"),
        (text.replace("\"coordinator\": {", "\"worker\": {"), "do not fit its roles"),
        (with("/nodes/1/host", "a\"\ncluster:"), "is damaged"),
        (with("/revision", &token), "is damaged"),
        (with("/certificates/coordinator/pem", &other), "must belong together"),
    ] {
        fs::write(deployment.path("wrong.bundle"), content).unwrap();
        refused("wrong.bundle", cause);
    }
    // A host that was set up by hand has no record.
    fs::remove_file(deployment.path("H1/etc/zkp/installed.json")).unwrap();
    assert!(
        deployment.run(2, "install other/H1.bundle --root H1").contains("is not from this bundle")
    );
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: host setup")]
fn hosts_are_names_or_addresses_of_either_family_and_may_have_all_roles() {
    let deployment = Deployment::new();
    let plan = "cluster init --coordinator [2001:DB8::0:1] --coordinator Two.Example. --coordinator \
                192.0.2.3 --worker 2001:db8::1 --gateway 2001:db8::1 --out cluster";
    deployment.run(0, plan);
    let install = "install cluster/2001:db8::1.bundle --root one";
    assert!(deployment.run(2, install).contains("no address of this machine"));
    assert!(!deployment.path("one").exists());
    deployment.run(0, &format!("{install} --skip-address-check"));
    let gateway = deployment.read("one/etc/zkp/gateway.yaml");
    assert!(gateway.contains(r#"["[2001:db8::1]:8090", "two.example:8090", "192.0.2.3:8090"]"#));
    assert!(deployment.read("one/etc/zkp/worker.yaml").contains("var/lib/zkp/worker"));
    assert!(deployment.run(0, "context list").contains("https://[2001:db8::1]:8080"));

    for (options, cause) in [
        ("--coordinator a --worker a", "needs a gateway"),
        ("--coordinator 127.0.0.1 --worker a --gateway a", "loopback"),
        ("--coordinator 0.0.0.0", "one machine"),
        ("--coordinator root@a", "without a user or port"),
        ("--coordinator a:7000", "without a user or port"),
        ("--coordinator ../a", "without a user or port"),
        ("--renew", "has no plan"),
        ("--coordinator a --worker a --gateway a --name cluster", "that of another cluster"),
    ] {
        let said = deployment.run(2, &format!("cluster init --out wrong {options}"));
        assert!(said.contains(cause) && !deployment.path("wrong").exists(), "{options}: {said}");
    }
}

fn voters(deployment: &Deployment) -> Vec<String> {
    let output = deployment.command("cluster status --output json").bounded_output().unwrap();
    let page: Value = serde_json::from_slice(&output.stdout).unwrap_or_default();
    let members = page["members"].as_array().into_iter().flatten();
    let voters = members.filter(|one| one["kind"] == "voter" && one["reachable"] == true);
    let mut names: Vec<String> = voters.map(|one| one["name"].as_str().unwrap().into()).collect();
    names.sort();
    names
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: host setup")]
#[cfg_attr(target_os = "linux", ignore = "is slow")]
fn the_installed_cluster_proves_and_survives_a_lost_disk_and_a_replaced_host() {
    let deployment = Deployment::planned();
    let installed = |host: &str, role: &str| {
        deployment.install(host);
        deployment.start(host, role)
    };
    let [first, second, third] = ["H1", "H2", "H3"].map(|host| installed(host, "coordinator"));
    let _others = ["worker", "gateway"].map(|role| installed("H4", role));
    deployment.add_first_circuit();
    let prove = || deployment.run(0, "task prove first input.json --wait 3m");
    prove();
    assert!(deployment.run(0, "keys create my-application").contains("zkp_"));
    for server in ["H4:8080", "H1:8090"] {
        let said = deployment
            .run(1, &format!("task list --server https://{server} --ca-file cluster/ca.pem"));
        assert!(said.contains("ZKPNET_API_KEY"), "{said}");
    }
    let of_worker =
        deployment.run(1, "task list --server https://H4:8070 --ca-file cluster/ca.pem");
    assert!(of_worker.contains("unknown_path"), "its certificate is accepted: {of_worker}");

    // The host that created the cluster returns empty, while no other member can be reached.
    [first, second, third].into_iter().for_each(Process::kill);
    fs::remove_dir_all(deployment.path("H3")).unwrap();
    fs::remove_file(deployment.path("H3-coordinator.log")).unwrap();
    let empty = installed("H3", "coordinator");
    // It says so every ten seconds, which is long after it would have created a cluster.
    poll_until("it to wait", || {
        (empty.said().matches("waits for an earlier").count() > 1).then_some(())
    });
    assert!(!empty.said().contains("bootstrapped"), "{}", empty.said());
    empty.kill();

    deployment.run(0, "cluster init --join --out cluster");
    let [_first, second] = ["H1", "H2"].map(|host| installed(host, "coordinator"));
    let remove = |member: &str| {
        let line = format!("cluster remove {member} --context cluster/coordinator-1");
        poll_until(&line, || {
            deployment.command(&line).bounded_output().unwrap().status.success().then_some(())
        });
    };
    remove("coordinator-3");
    fs::remove_dir_all(deployment.path("H3/var")).unwrap();
    let _third = installed("H3", "coordinator");
    poll_until("three voters", || (voters(&deployment).len() == 3).then_some(()));
    deployment.run(0, "cluster wait --healthy --stable-for 1s --timeout 3m");

    second.kill();
    let said = deployment.run(0, "cluster init --remove H2 --coordinator H5 --out cluster");
    assert!(said.contains("zkpnet cluster remove coordinator-2 --context cluster/coordinator-1"));
    assert!(!deployment.path("cluster/H2.bundle").exists());
    remove("coordinator-2");
    let _fourth = installed("H5", "coordinator");
    let expected = ["coordinator-1", "coordinator-3", "coordinator-4"];
    poll_until("the new voter", || (voters(&deployment) == expected).then_some(()));
    prove();
}
