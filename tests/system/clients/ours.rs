//! The clients in `clients/`, installed as their packages have them. They must agree with the API's
//! description, and work with a running node.

#[path = "../../fixtures/claims/table.rs"]
mod table;

use crate::clients::{add_age_check, file, node, python, url};
use serde_json::Value;
use std::ffi::OsStr;
use std::fs;
use std::path::Path;
use std::process::Command;
use zkpnet_test_support::{succeeded, zkpnet};

fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

/// Installs both clients in a folder.
fn install(folder: &Path) {
    let mut pip = Command::new(python());
    pip.args(["-m", "pip", "install", "--quiet", "--disable-pip-version-check", "--no-deps"]);
    pip.args(["--no-index", "--no-build-isolation", "--target"]).arg(folder.join("python"));
    succeeded(pip.arg(root().join("clients/python")));

    let source = root().join("clients/js");
    let package = folder.join("node_modules/zkpnet");
    fs::create_dir_all(&package).unwrap();
    let manifest = fs::read_to_string(source.join("package.json")).unwrap();
    let manifest: Value = serde_json::from_str(&manifest).unwrap();
    let files = manifest["files"].as_array().unwrap().iter().map(|name| name.as_str().unwrap());
    for name in files.chain(["package.json"]) {
        fs::copy(source.join(name), package.join(name)).unwrap();
    }
}

/// A program in this folder that finds the clients.
fn program(name: impl AsRef<OsStr>, folder: &Path) -> Command {
    let mut command = Command::new(name);
    command.current_dir(folder).env("PYTHONPATH", folder.join("python"));
    command
}

#[test]
#[ignore = "needs Python and Node.js"]
fn our_clients_have_the_types_of_the_description() {
    let folder = tempfile::tempdir().unwrap();
    install(folder.path());
    let mut compare = program(python(), folder.path());
    compare.arg(file("same_types.py")).arg(root().join("tests/default/api/openapi.json"));
    succeeded(compare.arg("same.mts"));
    let mut tsc = program("tsc", folder.path());
    tsc.args(["--noEmit", "--strict", "--target", "es2022", "--module", "node16", "same.mts"]);
    fs::copy(file("first_use.mts"), folder.path().join("first_use.mts")).unwrap();
    succeeded(tsc.arg("first_use.mts"));
    let mut mypy = Command::new(python());
    mypy.current_dir(folder.path().join("python"));
    mypy.args(["-m", "mypy", "--strict", "--cache-dir", "/dev/null", "zkpnet"]);
    succeeded(mypy.arg(file("use_python.py")));
}

fn check_claims(verifier: &str, language: impl AsRef<OsStr>, script: &str) {
    let folder = tempfile::tempdir().unwrap();
    install(folder.path());
    let claims = serde_json::to_vec(&table::claims(verifier)).unwrap();
    fs::write(folder.path().join("claims.json"), claims).unwrap();
    fs::copy(file(script), folder.path().join(script)).unwrap();
    succeeded(program(language, folder.path()).arg(script));
}

#[test]
#[ignore = "needs Python and Node.js"]
fn our_python_client_agrees_with_the_table_of_claims() {
    check_claims("python", python(), "claims.py");
}

#[test]
#[ignore = "needs Python and Node.js"]
fn our_javascript_client_agrees_with_the_table_of_claims() {
    check_claims("js", "node", "claims.mjs");
}

/// npm reads only the manifest at the root of a repository.
#[test]
#[ignore = "needs Python and Node.js"]
fn a_git_url_gives_the_same_javascript_package() {
    let read = |path: &str| fs::read_to_string(root().join(path)).unwrap();
    let [outer, inner] = ["package.json", "clients/js/package.json"].map(read);
    let [outer, inner]: [Value; 2] = [outer.replace("./clients/js/", "./"), inner]
        .map(|json| serde_json::from_str(&json).unwrap());
    for field in ["name", "version", "license", "exports", "types", "engines", "dependencies"] {
        assert_eq!(outer[field], inner[field], "{field}");
    }
    assert_eq!(outer["files"], serde_json::json!(["clients/js"]));
}

#[test]
#[ignore = "needs Python and Node.js"]
fn our_clients_take_what_new_users_give_them() {
    let data = tempfile::tempdir().unwrap();
    let folder = tempfile::tempdir().unwrap();
    let (node, [_, _, (_, key)]) = node(data.path());
    let settings = [("ZKPNET_SERVER", url(&node.client)), ("ZKPNET_API_KEY", key.clone())];
    let run = |line: &str| {
        let mut command = zkpnet();
        command.current_dir(root().join("tests/fixtures/circom/bls12381/age_check"));
        succeeded(command.envs(settings.clone()).args(line.split(' ')))
    };
    add_age_check(&node, &key);
    run("circuit add circuit.r1cs --zkey circuit.zkey --name bls");
    fs::write(folder.path().join("bls-key.json"), run("circuit verifying-key bls")).unwrap();
    // Tasks stay open, so that waits end by their time limit.
    let bearer = format!("Bearer {key}");
    let headers = [("content-type", "application/json"), ("authorization", bearer.as_str())];
    let quota = br#"{"running_tasks_max": 0}"#;
    let limited = node.client.send("PUT", "/api/v1/tenants/default", &headers, quota).unwrap();
    assert_eq!(limited.status, 200, "{}", limited.text);

    install(folder.path());
    fs::copy(file("first_use.cjs"), folder.path().join("first_use.cjs")).unwrap();
    let programs = [(python(), file("first_use.py")), ("node".into(), "first_use.cjs".into())];
    for (language, script) in programs {
        let mut command = program(language, folder.path());
        succeeded(command.envs(settings.clone()).arg(script).arg(root().join("tests/fixtures")));
    }
}

#[test]
#[ignore = "needs Python and Node.js"]
fn our_clients_prove_each_task_once_although_answers_are_lost() {
    let data = tempfile::tempdir().unwrap();
    let folder = tempfile::tempdir().unwrap();
    let (node, [_, _, (_, key)]) = node(data.path());
    add_age_check(&node, &key);
    install(folder.path());
    // Node.js looks for packages beside the program.
    fs::copy(file("use_js.mjs"), folder.path().join("use_js.mjs")).unwrap();
    let programs = [(python(), file("use_python.py")), ("node".into(), "use_js.mjs".into())];
    for (language, script) in programs {
        let mut relay = program(python(), folder.path());
        relay.env("ZKPNET_API_KEY", &key).arg(file("relay.py")).arg(url(&node.client));
        relay.arg(root().join("tests/default/api/openapi.json")).arg(language).arg(script);
        succeeded(relay.arg(root().join("tests/fixtures/circom")));
    }

    let examples = [
        (python(), "clients/python/README.md", "```python\n", "example.py"),
        ("node".into(), "clients/js/README.md", "```js\n", "example.mjs"),
    ];
    for (language, page, begin, name) in examples {
        let page = fs::read_to_string(root().join(page)).unwrap();
        let example = page.split(begin).nth(1).unwrap().split("```").next().unwrap();
        fs::write(folder.path().join(name), example).unwrap();
        let mut command = program(language, folder.path());
        command.env("ZKPNET_SERVER", url(&node.client)).env("ZKPNET_API_KEY", &key);
        let printed = succeeded(command.arg(name)).to_lowercase();
        assert!(printed.contains("150") && printed.trim().ends_with("true"), "{printed}");
    }
}

#[test]
#[ignore = "needs Python and Node.js"]
fn our_clients_keep_their_timeouts_and_find_the_leader() {
    let folder = tempfile::tempdir().unwrap();
    install(folder.path());
    fs::copy(file("outages.mjs"), folder.path().join("outages.mjs")).unwrap();
    let programs = [(python(), file("outages.py")), ("node".into(), "outages.mjs".into())];
    for (language, script) in programs {
        let mut servers = program(python(), folder.path());
        succeeded(servers.arg(file("bad_servers.py")).arg(language).arg(script));
    }
}
