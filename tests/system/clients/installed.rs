//! The main job outside the checkout: with both clients as pip and npm install them, from their
//! packages and from a git URL, and with the script that tries a release's program.
//! `registries.mjs` tests how the packages are published.

use crate::clients::{file, node, python, url};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use zkpnet_test_support::Bounded as _;
use zkpnet_test_support::{succeeded, zkpnet};

fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

fn circuit() -> PathBuf {
    root().join("tests/fixtures/circom/bn128/age_check")
}

/// A command in this folder. The variables of a Git hook would name the hook's own repository.
fn command(program: impl AsRef<Path>, folder: &Path) -> Command {
    let mut command = Command::new(program.as_ref());
    command.current_dir(folder).env("GIT_CONFIG_GLOBAL", "/dev/null");
    command.env_remove("GIT_DIR").env_remove("GIT_WORK_TREE").env_remove("GIT_INDEX_FILE");
    command
}

/// Installs the clients from what a user gives to pip and to npm, and does the main job with both.
fn main_job(for_pip: &str, for_npm: &str) {
    let data = tempfile::tempdir().unwrap();
    let project = tempfile::tempdir().unwrap();
    let project = project.path();
    let mut pip = command(python(), project);
    pip.args(["-m", "pip", "install", "--quiet", "--disable-pip-version-check", "--no-cache-dir"]);
    succeeded(pip.args(["--no-index", "--no-build-isolation", "--target", "python", for_pip]));
    fs::write(project.join("package.json"), "{}").unwrap();
    let mut npm = command("npm", project);
    npm.args(["install", "--offline", "--no-audit", "--no-fund", "--no-update-notifier"]);
    succeeded(npm.arg("--cache").arg(project.join("cache")).arg(for_npm));

    let (node, [_, _, (_, key)]) = node(data.path());
    let settings = [("ZKPNET_SERVER", url(&node.client)), ("ZKPNET_API_KEY", key)];
    let installed = project.join("python");
    let mut job = command(python(), project);
    job.envs(settings.clone()).env("PYTHONPATH", &installed).arg(file("main_job.py"));
    succeeded(job.arg(&installed).arg(circuit()).arg("of-python"));
    // Node.js looks for packages beside the program.
    fs::copy(file("main_job.mjs"), project.join("main_job.mjs")).unwrap();
    let mut job = command("node", project);
    succeeded(job.envs(settings).arg("main_job.mjs").arg(circuit()).arg("of-js"));
}

#[test]
#[ignore = "needs Python and Node.js"]
fn the_clients_do_the_main_job_from_their_packages() {
    let folder = tempfile::tempdir().unwrap();
    let mut release = command(root().join("scripts/release.sh"), folder.path());
    succeeded(release.args(["--clients", "packages"]));
    let stem = format!("{}/packages/zkpnet-{}", folder.path().display(), env!("CARGO_PKG_VERSION"));
    main_job(&format!("{stem}-py3-none-any.whl"), &format!("{stem}.tgz"));
}

#[test]
#[ignore = "needs Python and Node.js"]
fn a_release_goes_to_each_registry_whose_credential_is_set() {
    succeeded(command("node", root()).env("ZKPNET_PYTHON", python()).arg(file("registries.mjs")));
}

/// The repository is a new one. The checkout may be a shallow clone, from which pip cannot install.
#[test]
#[ignore = "needs Python and Node.js"]
fn the_clients_do_the_main_job_from_a_git_url() {
    let folder = tempfile::tempdir().unwrap();
    let files = ["clients", "package.json", "README.md", ".gitignore", ".gitattributes"];
    succeeded(command("cp", root()).arg("-r").args(files).arg(folder.path()));
    for line in ["init -q", "add -A", "-c user.name=test -c user.email=test commit -q -m all"] {
        succeeded(command("git", folder.path()).args(line.split(' ')));
    }
    let address = format!("git+file://{}", folder.path().display());
    main_job(&format!("{address}#subdirectory=clients/python"), &address);
}

#[test]
#[ignore = "needs Python and Node.js"]
fn the_script_that_tries_a_release_passes_with_this_program_and_fails_with_another() {
    let script = || Command::new(root().join("scripts/ci/main-job.sh"));
    let printed = succeeded(script().arg(zkpnet().get_program()).arg(circuit()));
    assert!(printed.ends_with("main job: done\n"), "{printed}");
    assert!(!script().arg("true").arg(circuit()).bounded_output().unwrap().status.success());
}
