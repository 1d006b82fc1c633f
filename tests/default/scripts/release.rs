//! How a release is made: its version, its gates, its workflows, and what the package holds.
//! In `tests/system/`, `compose/` installs the package, and `clients/installed.rs` the clients.

use crate::scripts::root;
use serde_json::Value;
use std::fs;
use std::path::Path;
use std::process::Command;
use tempfile::TempDir;
use zkpnet_test_support::Bounded as _;
use zkpnet_test_support::programs::write_script;
use zkpnet_test_support::{said_with, succeeded, without_settings, zkpnet};

const VERSION: &str = env!("CARGO_PKG_VERSION");
/// The names in the files of a release. The last one has no service.
const SYSTEMS: [&str; 6] =
    ["linux", "linux-arm64", "macos-arm64", "macos-x64", "windows-x64", "musl-x64"];
/// Each system's archives, and the packages in them.
const ARCHIVES: [(&str, &str, &str); 4] = [
    ("zkpnet", "tar.gz", "zkpnet zkpnet-bench"),
    ("zkpnet-c", "tar.gz", "zkpnet-c"),
    ("zkpnet-offline", "tar.gz", "zkpnet-offline"),
    ("zkpnet-prover", "tgz", "zkpnet-node"),
];

/// Leaves what `native.sh` would, and packs it. Each file holds the name of its target.
const RELEASE_SYSTEMS: &str = r#"
built() {
    mkdir -p "native/$1/c"
    for file in zkpnet$3 zkpnet-bench$3 zkpnet-offline$3 $2; do echo $1 > "native/$1/$file"; done
}
built aarch64-apple-darwin libzkpnet_node.dylib
built x86_64-apple-darwin libzkpnet_node.dylib
built x86_64-pc-windows-msvc zkpnet_node.dll .exe
built x86_64-unknown-linux-musl "libzkpnet_node.so runtime-notices.txt"
exec scripts/release.sh --systems native"#;

const NPM_PACKAGES: [&str; 3] = ["zkpnet-prover", "zkpnet-snarkjs", "zkpnet"];
/// What a package calls the repository of [`run_in`].
const REPOSITORY: &str = "git+https://github.com/owner/name.git";

/// Packs stand-ins for npm. It takes the checkout, the version, and the files' date and umask.
const PACK_FOR_NPM: &str = r#"set -e
umask $4
mkdir -p package/dist
cp "$1/bindings/node/package.json" package
(cd package && touch -t $3 cli.js zkpnet.node THIRD-PARTY-NOTICES.txt)
(cd package/dist && touch -t $3 module.js browser.js browser.mjs THIRD-PARTY-NOTICES.txt)
tar -czf zkpnet-prover-$2-linux.tgz package
"$1/scripts/npm.sh" .
cp "$1/clients/js/package.json" package
tar -czf zkpnet-$2.tgz package
"$1/scripts/npm.sh" --client zkpnet-$2.tgz"#;

/// What `wasm.sh` makes.
const DIST: [&str; 3] = ["dist/module.js", "dist/browser.js", "dist/browser.mjs"];

fn read(file: &str) -> String {
    fs::read_to_string(root().join(file)).unwrap()
}

#[test]
fn every_file_with_the_version_has_the_same() {
    let mut files = vec![
        ("package.json", format!("\"version\": \"{VERSION}\"")),
        ("clients/js/package.json", format!("\"version\": \"{VERSION}\"")),
        ("bindings/node/package.json", format!("\"version\": \"{VERSION}\"")),
        ("clients/python/pyproject.toml", format!("\nversion = \"{VERSION}\"")),
        ("config/kubernetes/kustomization.yaml", format!("newTag: \"{VERSION}\"")),
        ("config/helm/Chart.yaml", format!("version: {VERSION}\nappVersion: \"{VERSION}\"")),
        ("CHANGELOG.md", format!("\n## [{VERSION}]")),
        ("docs/kubernetes.md", format!("zkpnet-chart-{VERSION}.tgz")),
        ("docs/install.md", format!("zkpnet-c-{VERSION}-linux.tar.gz")),
        ("docs/node-install.md", format!("zkpnet-snarkjs-{VERSION}.tgz")),
        ("docs/install.md", format!("zkpnet-offline-{VERSION}-linux.tar.gz")),
    ];
    files.retain(|(file, text)| !read(file).contains(text));
    assert!(files.is_empty(), "these files lack these texts: {files:#?}");
}

/// Runs a script in a copy of the scripts, where the gates that take minutes only print their names
/// and cargo only its arguments. Each of them fails if that line matches the pattern `failing`.
fn with_failing(failing: &str, line: &str, code: i32) -> String {
    on_machine("x86_64", failing, line, code)
}

/// As [`with_failing`], where `uname` names this machine.
fn on_machine(machine: &str, failing: &str, line: &str, code: i32) -> String {
    let folder = copy_with_stand_ins(machine, failing);
    run_in(folder.path(), line, code)
}

fn copy_with_stand_ins(machine: &str, failing: &str) -> TempDir {
    let copy = tempfile::tempdir().unwrap();
    let folder = copy.path();
    succeeded(
        Command::new("cp").current_dir(root()).args(["-r", "scripts", "Cargo.toml"]).arg(folder),
    );
    fs::create_dir(folder.join("bin")).unwrap();
    let stand_in =
        format!("echo \"ran ${{0##*/}} $*\"\ncase \"${{0##*/}} $*\" in {failing}) exit 1 ;; esac");
    for name in ["sanitize", "contracts", "ci/from-git"] {
        write_script(&folder.join(format!("scripts/{name}.sh")), &stand_in);
    }
    for name in ["cargo", "micromamba", "gh"] {
        write_script(&folder.join("bin").join(name), &stand_in);
    }
    write_script(&folder.join("bin/uname"), &format!("echo Linux {machine}"));
    copy
}

fn run_in(folder: &Path, line: &str, code: i32) -> String {
    let path = format!("{}/bin:{}", folder.display(), std::env::var("PATH").unwrap());
    let mut script = Command::new("bash");
    without_settings(&mut script);
    script.current_dir(folder).env("PATH", path).env("XDG_CACHE_HOME", folder);
    script.env("GH_TOKEN", "none").env("GITHUB_REPOSITORY", "owner/name");
    // If a Git hook runs the tests, Git's variables name the hook's own repository.
    for name in ["CARGO_TARGET_DIR", "GIT_DIR", "GIT_WORK_TREE", "GIT_INDEX_FILE"] {
        script.env_remove(name);
    }
    said_with(code, &script.args(line.split(' ')).bounded_output().unwrap())
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux")]
#[cfg_attr(target_os = "linux", ignore = "is slow")]
fn nothing_is_built_for_a_tag_unless_every_gate_has_passed() {
    let said = with_failing("none", "scripts/release.sh --tag v0.0.1", 1);
    assert!(
        said.contains(&format!("needs the tag v{VERSION}")) && !said.contains("ran "),
        "{said}"
    );

    let release = format!("scripts/release.sh --tag v{VERSION}");
    let unreachable = "*advisories | *fetch";
    for gate in ["*licenses*", "*advisories", unreachable, "sanitize*", "contracts*", "from-git*"] {
        let said = with_failing(gate, &release, if gate == unreachable { 77 } else { 1 });
        assert!(!said.contains("ran cargo build"), "{gate}: {said}");
    }
    let said = with_failing("*build*", &release, 1);
    assert!(said.contains("ran cargo build"), "{said}");

    // Without the database, the check is skipped. With an advisory, it fails.
    assert!(with_failing(unreachable, "scripts/ci/deny.sh --advisories", 77).contains("skipped: "));
    with_failing("*advisories", "scripts/ci/deny.sh --advisories", 1);
    with_failing("*licenses*", "scripts/ci/deny.sh --offline", 1);
    with_failing(unreachable, "scripts/ci/deny.sh --offline", 0);
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux")]
fn on_aarch64_the_provers_tests_gate_the_build_and_other_processors_are_refused() {
    let release = format!("scripts/release.sh --tag v{VERSION}");
    let said = on_machine("aarch64", "*test*zkpnet-groth16*", &release, 1);
    assert!(said.contains("ran cargo test") && !said.contains("ran cargo build"), "{said}");
    // The sanitizers check the kernels for x86-64, and fail elsewhere.
    let said = on_machine("aarch64", "*build* | sanitize*", &release, 1);
    assert!(
        said.contains("sysroot_linux-aarch64=2.28") && said.contains("ran cargo build"),
        "{said}"
    );
    let said = on_machine("riscv64", "none", &release, 1);
    assert!(said.contains("x86-64 or aarch64") && !said.contains("ran "), "{said}");
}

/// Runs the whole of `release.sh` with stand-ins for the programs, the clients' tools and Docker.
/// The folder `target/release-files` of the result has the files.
fn released_on(machine: &str, version: &str) -> TempDir {
    let copy = copy_with_stand_ins(machine, "none");
    let folder = copy.path();
    let sources = [
        "bindings",
        "config",
        "clients",
        "docker",
        "docs",
        "CHANGELOG.md",
        "LICENSE-MIT",
        "LICENSE-APACHE",
    ];
    succeeded(Command::new("cp").current_dir(root()).arg("-r").args(sources).arg(folder));
    let program = format!("echo zkpnet {version}; [ \"$1\" != man ] || touch \"$3/zkpnet.1\"");
    let wasm = format!("cd bindings/node; mkdir -p dist; echo built | tee {}", DIST.join(" "));
    let npm = format!(
        r#"for last; do :; done; mkdir package; cp package.json package
        tar -czf "$last/zkpnet-{VERSION}.tgz" package"#
    );
    let stand_ins = [
        ("target/portable/dist/zkpnet", &*program),
        ("target/portable/dist/zkpnet-bench", ""),
        ("target/portable/dist/zkpnet-offline", ""),
        ("target/portable/dist/libzkpnet_c.a", ""),
        ("target/portable/dist/libzkpnet_c.so", ""),
        ("target/portable/dist/libzkpnet_node.so", ""),
        ("crates/prover/README.md", ""),
        ("bindings/c/install.sh", r#"mkdir "$1""#),
        ("scripts/release/crates.sh", r#"mkdir "$1""#),
        ("scripts/ci/bindings.sh", ""),
        ("scripts/install-tools.sh", ""),
        ("scripts/wasm.sh", &*wasm),
        ("scripts/systems/musl.sh", "scripts/libraries.sh native/*musl $1 x86_64-linux-musl"),
        ("release-systems", RELEASE_SYSTEMS),
        (
            "scripts/notices.sh",
            r#"echo $2 $3 for $CARGO_BUILD_TARGET > "$1/THIRD-PARTY-NOTICES.txt""#,
        ),
        ("scripts/book.sh", r#"mkdir -p "$2/docs"; touch "$2/docs/book.css" "$2/docs/book.toml""#),
        ("docker/ci/images.sh", ""),
        ("bin/docker", "uname"),
        ("bin/patchelf", ""),
        ("bin/objcopy", r#"cp "$2" "$3""#),
        ("bin/python", ""),
        ("bin/npm", &*npm),
    ];
    for (name, text) in stand_ins {
        fs::create_dir_all(folder.join(name).parent().unwrap()).unwrap();
        write_script(&folder.join(name), text);
    }
    write_script(&folder.join("release"), "ZKPNET_PYTHON=python exec scripts/release.sh");
    run_in(folder, "release", 0);
    copy
}

/// The stand-in for `notices.sh` writes the names of the packages and the target.
fn assert_archives_have_notices(out: &Path) {
    for (name, extension, packages) in ARCHIVES {
        let targets =
            ["\n", "\n", " aarch64-apple", " x86_64-apple", " x86_64-pc", " x86_64-linux"];
        for (system, target) in systems_of(name).iter().zip(targets) {
            let archive = out.join(format!("{name}-{VERSION}-{system}.{extension}"));
            let notices = member(&archive, "THIRD-PARTY-NOTICES.txt");
            assert!(notices.starts_with(&format!("{packages} for{target}")), "{notices}");
        }
    }
}

fn systems_of(archive: &str) -> &[&str] {
    &SYSTEMS[..SYSTEMS.len() - usize::from(archive == "zkpnet")]
}

fn member(archive: &Path, name: &str) -> String {
    let mut tar = Command::new("tar");
    tar.arg("-xOf").arg(archive).args(["--wildcards", "--no-wildcards-match-slash"]);
    succeeded(tar.arg(format!("*/{name}")))
}

fn assert_has_webassembly(package: &Path) {
    assert_eq!(DIST.map(|name| member(package, name)), ["built\n"; 3]);
    assert_eq!(member(package, "wasm/generator.js"), read("bindings/node/wasm/generator.js"));
    assert!(member(package, "dist/THIRD-PARTY-NOTICES.txt").starts_with("zkpnet-wasm for"));
}

fn assert_npm_packages_have_their_engines(out: &Path, package: &str) {
    let all = out.join(format!("{package}-{VERSION}.tgz"));
    for system in SYSTEMS {
        let own = out.join(format!("zkpnet-prover-{VERSION}-{system}.tgz"));
        for name in ["zkpnet.node", "THIRD-PARTY-NOTICES.txt"] {
            assert_eq!(
                member(&all, &name.replace('.', &format!("-{system}."))),
                member(&own, name)
            );
        }
        assert!(member(&all, "system.js").contains(&format!(": \"{system}\",")), "{system}");
        assert_has_webassembly(&own);
    }
    assert_has_webassembly(&all);
}

/// npm's registry refuses entries for folders, and trusted publishing needs the repository.
fn assert_is_for_npm(package: &Path, repository: Option<&str>) {
    let entries = succeeded(Command::new("tar").arg("-tvf").arg(package));
    assert!(entries.lines().all(|entry| entry.starts_with('-')), "{entries}");
    let manifest: Value = serde_json::from_str(&member(package, "package.json")).unwrap();
    assert_eq!(manifest["repository"]["url"].as_str(), repository, "{manifest}");
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux")]
fn the_files_for_npm_have_no_folders_and_the_same_contents_give_the_same_bytes() {
    for (variable, repository) in [("", None), ("owner/name", Some(REPOSITORY))] {
        let pack = |date: &str, umask: &str| {
            let folder = tempfile::tempdir().unwrap();
            let mut shell = Command::new("sh");
            shell.args(["-c", PACK_FOR_NPM, "sh"]).arg(root()).args([VERSION, date, umask]);
            succeeded(shell.current_dir(folder.path()).env("GITHUB_REPOSITORY", variable));
            NPM_PACKAGES.map(|name| {
                let package = folder.path().join(format!("{name}-{VERSION}.tgz"));
                assert_is_for_npm(&package, repository);
                fs::read(package).unwrap()
            })
        };
        assert!(pack("202001010000", "022") == pack("202102020000", "077"), "the bytes differ");
    }
}

#[test]
#[ignore = "needs dpkg-deb"]
fn the_files_of_all_systems_are_published_together_with_one_list_of_checksums() {
    let [x86, arm] = ["x86_64", "aarch64"].map(|machine| released_on(machine, VERSION));
    let out = x86.path().join("target/release-files");
    let publish = format!("scripts/release/publish.sh v{VERSION}");
    let add_missing_files = || {
        assert!(!run_in(x86.path(), &publish, 1).contains("ran gh"), "a system is missing");
        for file in fs::read_dir(arm.path().join("target/release-files")).unwrap().flatten() {
            // This fails if two systems have a file of this name.
            fs::hard_link(file.path(), out.join(file.file_name())).unwrap();
        }
    };
    add_missing_files();
    run_in(arm.path(), "release-systems", 0);
    add_missing_files();
    let mut expected = [
        "SHA256SUMS",
        "zkp-coordinator-V-arm64.tar.gz",
        "zkp-coordinator-V.tar.gz",
        "zkpnet-V.tgz",
        "zkpnet-chart-V.tgz",
        "zkpnet-prover-V.tgz",
        "zkpnet-rust-V.tar.gz",
        "zkpnet-snarkjs-V.tgz",
        "zkpnet_V_amd64.deb",
        "zkpnet_V_arm64.deb",
    ]
    .map(|name| name.replace('V', VERSION))
    .to_vec();
    for (name, extension, _) in ARCHIVES {
        expected.extend(
            systems_of(name).iter().map(|system| format!("{name}-{VERSION}-{system}.{extension}")),
        );
    }
    expected.sort();
    for _attempt in 0..2 {
        let said = run_in(x86.path(), &publish, 0);
        let mut sent: Vec<_> =
            said.split_whitespace().filter_map(|word| word.strip_prefix("./")).collect();
        sent.sort_unstable();
        assert_eq!(sent, expected);
        let sums =
            succeeded(Command::new("sha256sum").current_dir(&out).args(["-c", "SHA256SUMS"]));
        assert_eq!(sums.lines().count(), expected.len() - 1, "{sums}");
    }
    assert_archives_have_notices(&out);
    for name in NPM_PACKAGES {
        assert_is_for_npm(&out.join(format!("{name}-{VERSION}.tgz")), Some(REPOSITORY));
    }
    assert_npm_packages_have_their_engines(&out, "zkpnet-prover");
    assert_npm_packages_have_their_engines(&out, "zkpnet-snarkjs");
    for architecture in ["amd64", "arm64"] {
        let package = out.join(format!("zkpnet_{VERSION}_{architecture}.deb"));
        let field = succeeded(Command::new("dpkg-deb").arg("-f").arg(package).arg("Architecture"));
        assert_eq!(field.trim(), architecture);
    }
    fs::write(out.join(format!("zkpnet_{VERSION}_arm64.deb")), "damaged").unwrap();
    assert!(!run_in(x86.path(), &publish, 1).contains("ran gh"), "a file is damaged");
}

#[test]
#[ignore = "needs dpkg-deb"]
fn a_package_without_webassembly_can_be_packed_but_not_released() {
    let copy = released_on("x86_64", VERSION);
    let folder = copy.path();
    write_script(&folder.join("scripts/wasm.sh"), "exit 77");
    for release in ["release", "release-systems", "scripts/release.sh --wasm"] {
        assert!(run_in(folder, release, 1).contains("did not build the prover for browsers"));
    }
    write_script(&folder.join("reuse"), "WASM_IS_BUILT=1 exec ./release-systems");
    run_in(folder, "reuse", 0);
    fs::remove_dir_all(folder.join("bindings/node/dist")).unwrap();
    assert!(run_in(folder, "reuse", 1).contains("dist/module.js is missing"));

    let said = run_in(folder, "scripts/libraries.sh target/portable/dist target/release-files", 0);
    assert!(said.contains("has no WebAssembly"), "{said}");
    let out = folder.join("target/release-files");
    for list in ["SHA256SUMS", "SHA256SUMS-arm64"] {
        fs::copy(out.join("SHA256SUMS-systems"), out.join(list)).unwrap();
    }
    let said = run_in(folder, &format!("scripts/release/publish.sh v{VERSION}"), 2);
    assert!(said.contains("dist/module.js") && !said.contains("ran gh"), "{said}");
}

#[test]
#[ignore = "needs dpkg-deb"]
fn a_release_upgrades_the_package_of_its_prerelease() {
    let copy = released_on("x86_64", "1.0.0-rc.1");
    let package = copy.path().join("target/release-files/zkpnet_1.0.0-rc.1_amd64.deb");
    let version = succeeded(Command::new("dpkg-deb").arg("-f").arg(package).arg("Version"));
    assert_eq!(version.trim(), "1.0.0~rc.1");
    succeeded(Command::new("dpkg").args(["--compare-versions", version.trim(), "lt", "1.0.0"]));
}

#[test]
#[ignore = "needs Git"]
fn a_release_is_built_once_from_the_history_and_a_clone_without_it_fails() {
    let copy = copy_with_stand_ins("x86_64", "*build*");
    let folder = copy.path();
    write_script(&folder.join("source"), "echo released");
    let commit = "git init -q && git add source &&
        git -c user.name=test -c user.email=test -c commit.gpgsign=false commit -qm release";
    write_script(&folder.join("commit"), commit);
    run_in(folder, "commit", 0);
    write_script(&folder.join("source"), "echo changed");
    assert!(run_in(folder, "scripts/ci/released.sh", 1).contains("git fetch --unshallow"));
    assert!(run_in(folder, "scripts/ci/released.sh HEAD", 1).contains("ran cargo build --locked"));
    for cargo in [r#"install -D source "$CARGO_TARGET_DIR/debug/zkpnet""#, "exit 1"] {
        write_script(&folder.join("bin/cargo"), cargo);
        let program = run_in(folder, "scripts/ci/released.sh HEAD", 0);
        assert_eq!(succeeded(&mut Command::new(program.trim())).trim(), "released");
    }
    assert!(!folder.join("target/debug").exists());
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux")]
fn the_workflows_call_scripts_that_exist_and_get_secrets_only_after_publishing() {
    let release = read(".github/workflows/release.yml");
    let long = read(".github/workflows/long.yml");
    let native = read(".github/workflows/native.yml");
    let all = read(".github/workflows/test.yml") + &long + &native + &release;
    for script in all.split_whitespace().filter(|word| word.starts_with("scripts/")) {
        succeeded(Command::new("test").arg("-x").arg(root().join(script)));
    }
    let parts = succeeded(Command::new(root().join("scripts/test.sh")).args(["--long", "--list"]));
    let matrix = format!(" part: [{}]\n", parts.trim().replace('\n', ", "));
    assert!(long.contains(&matrix), "long.yml needs{matrix}");
    assert!(long.contains("  schedule:\n") && release.contains("workflows/long.yml\n"));
    assert!(long.contains("fetch-depth: 0\n"), "a shallow clone lacks the last release");
    assert!(release.contains("runner: [ubuntu-24.04, ubuntu-24.04-arm]\n"));
    assert!(release.contains("  publish:\n    needs: [test, test-native, build, systems]\n"));
    let (builds, _) = all.split_once("  registries:\n    needs: publish\n").unwrap();
    assert!(!builds.contains("secrets") && !builds.contains("id-token"));
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux")]
fn a_job_on_linux_gets_micromamba_without_conda_and_root_gets_the_repository() {
    for (architecture, platform) in [("X64", "linux-64"), ("ARM64", "linux-aarch64")] {
        let copy = copy_with_stand_ins("x86_64", "none");
        let folder = copy.path();
        // These would change the machine, or need what was downloaded.
        for name in ["sudo", "rustup", "npm", "curl", "sha256sum", "chmod"] {
            write_script(&folder.join("bin").join(name), r#"echo "ran ${0##*/} $*""#);
        }
        let job = format!(
            r#"unset CONDA
            export RUNNER_ENVIRONMENT=github-hosted RUNNER_OS=Linux RUNNER_ARCH={architecture}
            HOME="$PWD" RUNNER_TEMP="$PWD" exec scripts/ci/on-github.sh cargo build"#
        );
        write_script(&folder.join("job"), &job);
        let said = run_in(folder, "./job", 0);
        assert!(said.contains(&format!("/micromamba-{platform}\n")), "{said}");
        assert!(said.contains(" GITHUB_REPOSITORY=owner/name cargo build\n"), "{said}");
    }
}

#[test]
#[ignore = "needs dpkg-deb"]
fn the_package_is_made_from_relative_paths_has_the_manual_and_says_what_a_purge_leaves() {
    let folder = tempfile::tempdir().unwrap();
    let run = |program: &Path, line: &str| {
        let mut command = Command::new(program);
        without_settings(&mut command);
        command.current_dir(folder.path()).args(line.split(' ')).bounded_output().unwrap()
    };
    let release = root().join("scripts/release.sh");
    let said = said_with(1, &run(&release, "--deb zkpnet out -Znone"));
    assert!(said.contains("/zkpnet is no program"), "{said}");
    succeeded(Command::new("ln").arg("-s").arg(zkpnet().get_program()).arg(folder.path()));
    said_with(0, &run(&release, "--deb zkpnet out -Znone"));
    let architecture = if cfg!(target_arch = "aarch64") { "arm64" } else { "amd64" };
    let unpack = format!("--raw-extract out/zkpnet_{VERSION}_{architecture}.deb files");
    said_with(0, &run(Path::new("dpkg-deb"), &unpack));

    let docs = folder.path().join("files/usr/share/doc/zkpnet/docs");
    let index = read("docs/README.md");
    let pages = index.split("](").skip(1).map(|rest| rest.split([')', '#']).next().unwrap());
    assert!(pages.clone().count() > 20);
    for page in pages {
        assert!(docs.join(page).is_file(), "the package lacks {page}");
    }
    let notices = fs::read_to_string(docs.with_file_name("THIRD-PARTY-NOTICES.txt")).unwrap();
    for (what, text) in [
        ("object_store's NOTICE", "This product includes software developed at"),
        ("mimalloc's C code", "Microsoft Corporation, Daan Leijen"),
        ("aws-lc's C code", "/third_party/fiat/LICENSE\n"),
        ("blst, which has no licence file", "Copyright Supranational LLC"),
        ("subtle", "Isis Agora Lovecruft"),
    ] {
        assert!(notices.contains(text), "the notices lack {what}");
    }
    assert!(!notices.contains("= proptest v"), "only tests use this crate");
    let postrm = folder.path().join("files/DEBIAN/postrm");
    let said = said_with(0, &run(&postrm, "purge"));
    for left in ["/etc/zkp", "token", "data key", "private keys", "/var/lib/zkp", "/var/backups"] {
        assert!(said.contains(left), "{left} is not in:\n{said}");
    }
    assert_eq!(said_with(0, &run(&postrm, "upgrade")), "");
}

#[test]
fn the_classic_builder_of_docker_gets_every_file_that_the_ignore_file_allows() {
    for path in read(".dockerignore").lines().filter_map(|line| line.strip_prefix('!')) {
        assert!(!path.contains('/') || root().join(path).exists(), "{path} must be a plain path");
    }
}

#[test]
#[ignore = "needs the packages of scripts/install-tools.sh"]
fn helm_3_does_not_count_as_installed() {
    let copy = copy_with_stand_ins("x86_64", "*kubernetes-helm*");
    let folder = copy.path();
    write_script(&folder.join("bin/apt-get"), "exit 1");
    write_script(&folder.join("bin/helm"), "echo v3.21.4");
    assert!(run_in(folder, "scripts/install-tools.sh", 1).contains("kubernetes-helm=4"));
}

/// `scripts/ci/from-git.sh` gives this check an installed program, which must pass it.
#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux")]
fn only_a_build_with_debug_assertions_has_planted_defects() {
    let mut check = Command::new(root().join("scripts/ci/no-failpoints.sh"));
    let output = check.arg(zkpnet().get_program()).bounded_output().unwrap();
    let said = said_with(i32::from(cfg!(debug_assertions)), &output);
    assert!(said.contains("planted defects"), "{said}");
}
