//! Checks rules of the source tree that the compiler does not enforce, such as the direction of
//! imports and what the pure modules may use.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

fn rust_files(folder: &Path) -> Vec<PathBuf> {
    files_with(folder, "rs")
}

fn files_with(folder: &Path, extension: &str) -> Vec<PathBuf> {
    let mut files = Vec::new();
    for entry in fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            files.extend(files_with(&path, extension));
        } else if path.extension().is_some_and(|own| own == extension) {
            files.push(path);
        }
    }
    files.sort();
    files
}

/// The files of the service, the prover and its bindings.
fn all_files() -> Vec<PathBuf> {
    ["src", "crates", "bindings/embedded", "bindings/c", "bindings/node"]
        .map(|folder| rust_files(&root().join(folder)))
        .concat()
}

fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

fn source() -> PathBuf {
    root().join("src")
}

/// A crate's files.
fn files_of(module: &str) -> Vec<PathBuf> {
    let positions = [source().join(module), root().join("crates").join(module).join("src")];
    rust_files(positions.iter().find(|folder| folder.is_dir()).unwrap())
}

/// The code without comments, and without the items that only tests have.
fn code_of(file: &Path) -> String {
    let text = fs::read_to_string(file).unwrap();
    let mut code = Vec::new();
    let mut lines = text.lines().filter(|line| !line.trim_start().starts_with("//"));
    while let Some(line) = lines.next() {
        if !["#[cfg(test)]", "#[cfg(all(test"].iter().any(|prefix| line.trim().starts_with(prefix))
        {
            code.push(line);
            continue;
        }
        let indent = &line[..line.len() - line.trim_start().len()];
        let ends = |line: &str| {
            line.strip_prefix(indent).is_some_and(|rest| {
                rest.starts_with('}')
                    || (!rest.starts_with([' ', '#']) && rest.ends_with([';', '}']))
            })
        };
        lines.by_ref().find(|line| ends(line));
    }
    code.join("\n")
}

fn is_test_file(file: &Path) -> bool {
    let stem = file.file_stem().unwrap().to_string_lossy();
    file.components().any(|part| ["tests", "examples"].iter().any(|name| part.as_os_str() == *name))
        || stem == "tests"
        || stem.ends_with("_tests")
}

/// The folders of the crates of the prover, its bindings and the service.
fn crates() -> Vec<PathBuf> {
    let manifests = ["bindings", "crates", "src"]
        .into_iter()
        .flat_map(|folder| files_with(&root().join(folder), "toml"));
    manifests
        .filter(|manifest| !is_test_file(manifest))
        .map(|manifest| manifest.parent().unwrap().to_owned())
        .collect()
}

#[test]
fn each_crate_imports_what_the_architecture_allows() {
    let page = fs::read_to_string(root().join("ARCHITECTURE.md")).unwrap();
    let mut allowed = BTreeMap::<&str, BTreeSet<&str>>::new();
    for row in page.lines().filter_map(|line| line.strip_prefix("| `")) {
        let folder = row.split('`').next().unwrap();
        let listed = row.split('|').nth(2).unwrap();
        let manifest = fs::read_to_string(root().join(folder).join("Cargo.toml")).unwrap();
        let own = manifest.lines().filter_map(|line| line.strip_prefix("zkpnet-"));
        let mut imported: BTreeSet<_> =
            own.filter_map(|line| line.split(['.', ' ']).next()).collect();
        imported.retain(|name| !name.starts_with("test-"));
        let mut below = BTreeSet::new();
        for name in listed.split([',', ' ']).filter(|name| !name.is_empty()) {
            assert!(imported.contains(name), "{folder} does not import {name}");
            let is_prover =
                ["crates", "bindings"].iter().any(|top| root().join(top).join(name).exists());
            assert!(is_prover || folder.starts_with("src/"), "{folder} imports the service");
            below.extend(allowed.get(name).expect("a crate imports only from the rows above"));
            below.insert(name);
        }
        assert!(imported.is_subset(&below), "{folder} imports {:?}", &imported - &below);
        allowed.insert(folder.rsplit('/').next().unwrap(), below);
    }
    assert_eq!(allowed.len(), crates().len(), "ARCHITECTURE.md lacks a crate");
}

#[test]
#[expect(
    clippy::disallowed_methods,
    reason = "scripts/check.sh builds this file without libraries"
)]
fn the_prover_needs_no_runtime_network_database_or_argument_parser() {
    let service =
        ["actix", "futures-executor", "hyper", "mio", "redb", "rustls", "socket2", "tokio"];
    for (package, more) in [("zkpnet-prover", &["clap", "mimalloc"][..]), ("zkpnet-offline", &[])] {
        let mut cargo = Command::new(std::env::var("CARGO").unwrap_or("cargo".into()));
        cargo.args(["tree", "--locked", "--edges=normal", "--prefix=none", "--package", package]);
        let output = cargo.current_dir(root()).output().unwrap();
        let tree = String::from_utf8_lossy(&output.stdout);
        assert!(tree.contains("\nwasmtime "), "{output:?}");
        for name in service.iter().chain(more) {
            assert!(!tree.contains(&format!("\n{name}")), "{package} depends on {name}");
        }
    }
}

/// A folder counts as one module here. A module may import from the one that contains it.
#[test]
fn the_modules_of_a_folder_import_each_other_in_one_direction() {
    assert!(!imports_between_modules(&source().join("actors")).is_empty());
    for folder in crates().into_iter().chain([source().join("node")]) {
        let folder = Some(folder.join("src")).filter(|source| source.exists()).unwrap_or(folder);
        let mut imports = imports_between_modules(&folder);
        loop {
            // An import that is part of a circle begins where another one ends.
            let (from, to): (BTreeSet<_>, BTreeSet<_>) = imports.iter().cloned().unzip();
            let before = imports.len();
            imports.retain(|(importer, imported)| to.contains(importer) && from.contains(imported));
            if imports.len() == before {
                break;
            }
        }
        assert!(imports.is_empty(), "{folder:?} has a circle among these imports: {imports:#?}");
    }
}

/// The pairs of modules in the same folder of which the first one imports the second one.
fn imports_between_modules(folder: &Path) -> BTreeSet<(Vec<String>, Vec<String>)> {
    let module_of = |file: &PathBuf| -> Vec<String> {
        let path = file.strip_prefix(folder).unwrap().with_extension("");
        let parts = path.iter().map(|part| part.to_string_lossy().into_owned());
        parts.filter(|part| part != "mod" && part != "lib").collect()
    };
    let files: Vec<PathBuf> =
        rust_files(folder).into_iter().filter(|file| !is_test_file(file)).collect();
    let modules: BTreeSet<Vec<String>> = files.iter().map(module_of).collect();
    let mut found = BTreeSet::new();
    for file in &files {
        let importer = module_of(file);
        for path in paths_in(&code_of(file)) {
            let up = path.matches("super::").count();
            let imported = if let Some(rest) = path.strip_prefix("crate::") {
                rest.split("::").map(str::to_owned).collect()
            } else if up > 0 && up <= importer.len() {
                let rest = path.split("::").skip(up).map(str::to_owned);
                importer[..importer.len() - up].iter().cloned().chain(rest).collect()
            } else {
                Vec::new()
            };
            let common = importer.iter().zip(&imported).take_while(|(a, b)| a == b).count();
            let sibling = imported.get(..=common).unwrap_or_default().to_vec();
            if common < importer.len() && modules.contains(&sibling) {
                found.insert((importer[..=common].to_vec(), sibling));
            }
        }
    }
    found
}

/// The paths that the code names, in `use` declarations and elsewhere.
fn paths_in(code: &str) -> Vec<String> {
    let mut paths: Vec<String> = code
        .split(';')
        .filter_map(|part| part.rsplit_once("use "))
        .flat_map(|split| expand(split.1))
        .collect();
    let elsewhere = code.split(|c: char| !c.is_alphanumeric() && c != '_' && c != ':');
    paths.extend(elsewhere.filter(|word| word.contains("::")).map(str::to_owned));
    paths
}

/// `a::{b, c::{d, e}}` names `a::b`, `a::c::d` and `a::c::e`.
fn expand(tree: &str) -> Vec<String> {
    let Some((prefix, rest)) = tree.split_once('{') else { return vec![tree.trim().to_owned()] };
    let inner = rest.rsplit_once('}').map_or(rest, |(inner, _)| inner);
    let mut depth = 0;
    let parts = inner.split(|c| {
        depth += i32::from(c == '{') - i32::from(c == '}');
        c == ',' && depth == 0
    });
    let named = parts.filter(|part| !part.trim().is_empty()).flat_map(expand);
    named.map(|path| format!("{}{path}", prefix.trim())).collect()
}

#[test]
fn the_pure_modules_name_no_runtime_and_read_no_clock() {
    let forbidden = [
        "actix",
        "tokio::",
        "openraft",
        "tonic",
        "redb",
        "std::time::Instant",
        "SystemTime",
        "Instant::now",
        "thread::",
    ];
    let mut wrong = Vec::new();
    for module in ["ledger", "algebra", "groth16-core", "ceremony", "bellman", "proof"] {
        for file in files_of(module).iter().filter(|file| !is_test_file(file)) {
            let code = code_of(file);
            wrong.extend(
                forbidden
                    .iter()
                    .filter(|word| code.contains(**word))
                    .map(|word| format!("{}: {word}", file.display())),
            );
        }
    }
    // The archive may use the async runtime, because its connections need it, but no actors.
    for file in files_of("archive") {
        if code_of(&file).contains("actix") {
            wrong.push(format!("{}: actix", file.display()));
        }
    }
    // The ledger also does no I/O and uses no randomness, which includes the order of hash maps.
    for file in files_of("ledger").into_iter().filter(|file| !is_test_file(file)) {
        let code = code_of(&file);
        let words = ["std::fs", "std::net", "rand_core", "getrandom", "HashMap", "HashSet"];
        wrong.extend(
            words
                .iter()
                .filter(|word| code.contains(**word))
                .map(|word| format!("{}: {word}", file.display())),
        );
    }
    assert!(wrong.is_empty(), "impure:\n{}", wrong.join("\n"));
}

#[test]
fn libraries_that_have_one_home_are_named_nowhere_else() {
    let homes = [
        ("bincode::", "base/codec.rs"),
        ("openraft::", "raft"),
        ("redb::", "raft"),
        ("tonic::", "rpc"),
        ("prost::", "rpc"),
        ("tokio_postgres", "archive"),
        ("deadpool_postgres", "archive"),
    ];
    for (word, home) in homes {
        for file in rust_files(&source()).into_iter().filter(|file| !is_test_file(file)) {
            let is_home = file.strip_prefix(source()).unwrap().starts_with(home);
            assert!(is_home || !code_of(&file).contains(word), "{} names {word}", file.display());
        }
    }
}

/// Other ways to connect wait for a dead address, or look names up on tokio's blocking pool.
#[test]
fn connections_are_opened_and_names_are_looked_up_in_one_module() {
    let words = ["TcpStream::connect(", "HttpConnector::new", "lookup_host", "to_socket_addrs"];
    for file in rust_files(&source()).into_iter().filter(|file| !is_test_file(file)) {
        let code = code_of(&file);
        let named = words.iter().find(|word| code.contains(**word));
        let is_home = file.starts_with(source().join("base/net"));
        assert!(is_home || named.is_none(), "{} names {named:?}", file.display());
    }
}

/// rustfmt breaks code, but no comments.
#[test]
fn no_comment_is_wider_than_100_columns() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let mut wrong = Vec::new();
    for file in ["src", "crates", "bindings", "tests", "benches"]
        .iter()
        .flat_map(|folder| rust_files(&root.join(folder)))
    {
        let text = fs::read_to_string(&file).unwrap();
        let is_wide =
            |line: &str| line.trim_start().starts_with("//") && line.chars().count() > 100;
        let lines = (1..).zip(text.lines()).filter(|(_, line)| is_wide(line));
        wrong.extend(lines.map(|(number, _)| format!("{}:{number}", file.display())));
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

/// The longest functions, in lines.
const FUNCTION_LINES_MAX: usize = 70;

/// Functions that may be longer. The ledger's has one arm for each command.
const LONG_FUNCTIONS: &[&str] = &["src/ledger/apply.rs: decide"];

#[test]
fn no_function_is_longer_than_70_lines() {
    let files = ["src", "bindings", "crates/builtin", "crates/offline", "crates/prover"];
    let files = files.map(|folder| rust_files(&root().join(folder))).concat();
    let mut long = Vec::new();
    for file in files.iter().filter(|file| !is_test_file(file)) {
        let text = fs::read_to_string(file).unwrap();
        let lines: Vec<&str> = text.lines().collect();
        for (begin, line) in lines.iter().enumerate() {
            let Some(name) = function_in(line) else { continue };
            let end = format!("{}}}", &line[..line.len() - line.trim_start().len()]);
            // rustfmt puts the closing brace of a function below the beginning of its first line.
            let length =
                lines[begin..].iter().position(|line| *line == end).unwrap_or_default() + 1;
            if length > FUNCTION_LINES_MAX && !line.ends_with([';', '}']) {
                long.push(format!("{}: {name}", file.strip_prefix(root()).unwrap().display()));
            }
        }
    }
    assert_eq!(long, LONG_FUNCTIONS);
}

/// The name of the function that begins in this line.
fn function_in(line: &str) -> Option<&str> {
    let (before, after) = line.split_once("fn ")?;
    let is_function = before.split_whitespace().all(|word| {
        word.starts_with("pub") || ["const", "async", "unsafe", "extern"].contains(&word)
    });
    is_function.then(|| after.split(['(', '<']).next().unwrap_or_default())
}

/// The documents that explain the source tree name files. A file that has moved must be corrected
/// there.
#[test]
fn the_files_that_documents_name_exist() {
    for document in ["ARCHITECTURE.md", "CONTRIBUTING.md"] {
        let text = fs::read_to_string(root().join(document)).unwrap();
        let quoted = text.split('`').skip(1).step_by(2);
        let names = quoted.filter(|name| {
            ["src/", "crates/", "bindings/", "tests/"].iter().any(|folder| name.starts_with(folder))
                && !name.contains(char::is_uppercase)
                && !name.contains("rules-N")
        });
        for name in names {
            assert!(root().join(name).exists(), "{document} names {name}");
        }
    }
}

/// The anchors of a page, and its links to other files. Forges and mdbook name anchors alike.
fn read_page(page: &Path) -> (Vec<String>, Vec<String>) {
    let text = fs::read_to_string(page).unwrap();
    let prose: String = text.split("```").step_by(2).collect();
    let is_kept = |c: &char| c.is_alphanumeric() || ['-', '_'].contains(c);
    let headings = prose.lines().filter(|line| line.starts_with('#'));
    let names = headings.map(|line| line.trim_start_matches('#').trim().replace(' ', "-"));
    let names = names.map(|name| name.to_lowercase().chars().filter(is_kept).collect());
    let prose: String = prose.split('`').step_by(2).collect();
    let between = |begin, end: char| {
        let found = prose.split(begin).skip(1).filter_map(move |rest| rest.split(end).next());
        found.map(str::to_owned)
    };
    let links = between("](", ')').chain(between("src=\"", '"'));
    let anchors = names.chain(between("id=\"", '"')).collect();
    (anchors, links.filter(|link| !link.contains("://")).collect())
}

/// `scripts/book.sh` makes a book of the pages in `docs/README.md`.
#[test]
fn every_document_is_in_the_book_and_its_links_work() {
    let docs = root().join("docs").canonicalize().unwrap();
    let summary = docs.join("README.md");
    let find = |from: &Path, path: &str| from.parent().unwrap().join(path).canonicalize();
    let listed = [vec!["README.md".to_owned()], read_page(&summary).1].concat();
    let book: Vec<PathBuf> = listed.iter().map(|path| find(&summary, path).unwrap()).collect();
    for page in files_with(&docs, "md") {
        assert!(book.contains(&page), "{} lacks {page:?}", summary.display());
    }
    let works = |page: &PathBuf, link: &str| {
        let (path, anchor) = link.split_once('#').unwrap_or((link, ""));
        let target = if path.is_empty() { Ok(page.clone()) } else { find(page, path) };
        target.is_ok_and(|target| {
            let has_anchor = || read_page(&target).0.iter().any(|known| known == anchor);
            target.extension().is_none_or(|extension| extension != "md")
                || book.contains(&target) && (anchor.is_empty() || has_anchor())
        })
    };
    for page in &book {
        let mut links = read_page(page).1;
        links.retain(|link| !works(page, link));
        assert!(links.is_empty(), "{} links to no page of the book: {links:?}", page.display());
    }
}

#[test]
fn every_file_says_what_it_is() {
    let mut wrong = Vec::new();
    for file in all_files() {
        let text = fs::read_to_string(&file).unwrap();
        if !text.starts_with("//!") {
            wrong.push(format!("{} does not begin with //!", file.display()));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

/// The modules that may contain `unsafe`, one for each concern.
const UNSAFE: &[&str] = &[
    // The binary's allocator.
    "crates/allocator/src/lib.rs",
    "crates/allocator/src/mapped.rs",
    // The C interface, and the state of a host's process.
    "bindings/c/src/lib.rs",
    "bindings/embedded/src/system.rs",
    "bindings/embedded/src/threads.rs",
    // The imports and exports of the WebAssembly module.
    "bindings/wasm/src/calls.rs",
    "bindings/wasm/src/engine.rs",
    "bindings/wasm/src/host.rs",
    // Keeping inherited descriptors from the operator's programs.
    "src/programs/linux/confine.rs",
    // The processes of a local cluster.
    "src/cli/system.rs",
    // Calls of NVIDIA's driver.
    "crates/gpu/src/driver/mod.rs",
    "crates/gpu/src/driver/queue.rs",
    // The clocks of CPU time, and locked memory.
    "crates/system/src/unix/process.rs",
    // Calls of Windows.
    "crates/system/src/windows/mod.rs",
    // Loading compiled witness generators.
    "crates/witness/src/platform/native/cache.rs",
    // Their memory, and huge pages for it.
    "crates/witness/src/platform/native/memories.rs",
    "crates/witness/src/platform/native/pages.rs",
    // Calls of blst's field functions.
    "crates/algebra/src/field/bls12_381.rs",
    // Pairings and sums in G1, computed by blst.
    "crates/algebra/src/curve/pairing.rs",
    // Loads and stores of vectors.
    "crates/algebra/src/simd/ifma/memory/mod.rs",
    "crates/algebra/src/simd/ifma/memory/narrow.rs",
    "crates/algebra/src/simd/ifma/memory/wide.rs",
    // The operations of vectors.
    "crates/algebra/src/simd/fma/x86.rs",
    "crates/algebra/src/simd/fma/neon.rs",
    "crates/algebra/src/simd/fma/wasm.rs",
    // Products of vectors, in assembly.
    "crates/algebra/src/simd/fma/schedules.rs",
    // The entry points of code that is compiled for AVX512-IFMA, and of code for AVX2 and FMA.
    "crates/algebra/src/simd/ifma/mod.rs",
    "crates/algebra/src/simd/fma/mod.rs",
    "crates/algebra/src/simd/fma/lazy.rs",
    // Prefetching.
    "crates/algebra/src/prefetch.rs",
    // Only in tests: the kernels, compiled against a model of the processor.
    "crates/algebra/src/simd/bounds/assembly.rs",
    "crates/algebra/src/simd/bounds/kernels.rs",
    // Only in tests: requests to Valgrind.
    "crates/algebra/src/tests/taint.rs",
];

#[test]
fn unsafe_code_is_allowed_in_the_listed_modules_alone() {
    for file in all_files() {
        let listed = UNSAFE.iter().any(|name| file == root().join(name));
        assert_eq!(code_of(&file).contains("allow(unsafe_code)"), listed, "{}", file.display());
    }
}

/// `scripts/systems.sh` compiles everything for each system, which takes too long for every change.
#[test]
fn a_file_that_calls_unix_knows_of_other_systems() {
    let calls = ["os::unix", "os::fd", "rustix::fs", "rustix::process", "rustix::time", "libc::"];
    for file in [all_files(), rust_files(&root().join("tests"))].concat() {
        let code = fs::read_to_string(&file).unwrap();
        let name = file.strip_prefix(root()).unwrap().to_string_lossy();
        let is_gated = ["unix", "linux"].iter().any(|system| {
            name.contains(system)
                || code.lines().any(|line| line.contains("[cfg(") && line.contains(system))
        });
        let has_call = calls.iter().any(|call| code.contains(call));
        assert!(is_gated || !has_call || file.ends_with("tidy.rs"), "{name}");
    }
}

#[test]
fn every_unsafe_block_says_why_it_is_sound() {
    for file in all_files() {
        let text = fs::read_to_string(&file).unwrap();
        let lines: Vec<&str> = text.lines().collect();
        for (i, line) in lines.iter().enumerate().filter(|(_, line)| line.contains("unsafe {")) {
            let reason =
                lines[i.saturating_sub(4)..i].iter().any(|line| line.contains("// SAFETY:"));
            assert!(reason || line.trim_start().starts_with("//"), "{}:{}", file.display(), i + 1);
        }
    }
}

/// The system tier selects the ignored tests, so any other test there would never run.
#[test]
fn every_test_that_cargo_test_does_not_build_is_ignored() {
    let mut files = rust_files(&root().join("tests/system"));
    let others = ["tests/memory.rs", "proto/check/lib.rs", "crates/fuzz/src/lib.rs"];
    files.extend(others.map(|file| root().join(file)));
    for file in files {
        let text = fs::read_to_string(&file).unwrap();
        let count = |attribute| text.matches(attribute).count();
        assert_eq!(
            count("#[test]") + count("#[tokio::test"),
            count("#[ignore"),
            "{}",
            file.display()
        );
    }
}
