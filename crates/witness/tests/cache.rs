//! The cache of compiled generators loads only what it has stored itself.

#![allow(clippy::unwrap_used)]

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::UNIX_EPOCH;
use zkpnet_system::{FileId, access, create_private_folder};

use zkpnet_circom::Witness;
use zkpnet_witness::{CodeCache, Generator, Limits};

const CIRCUITS: [&str; 2] = ["bn128/age_check", "bls12381/age_check"];

fn set_mode(path: &Path, mode: u32) {
    #[cfg(unix)]
    fs::set_permissions(path, std::os::unix::fs::PermissionsExt::from_mode(mode)).unwrap();
    #[cfg(windows)]
    unreachable!("only Unix can give {path:?} the mode {mode:o}");
}

fn symlink(target: &Path, link: &Path) {
    #[cfg(unix)]
    std::os::unix::fs::symlink(target, link).unwrap();
    #[cfg(windows)]
    unreachable!("only Unix lets every user link {link:?} to {target:?}");
}

/// Starts with the cache in this folder, and checks a witness of the circuit.
fn run(folder: &Path, bytes_max: u64, random: u8, circuit: &str) {
    let files =
        Path::new(env!("CARGO_MANIFEST_DIR")).join("../../tests/fixtures/circom").join(circuit);
    let cache = Arc::new(CodeCache::open(folder, bytes_max, [random; 32]).unwrap());
    let wasm = fs::read(files.join("own.wasm")).unwrap();
    let generator = Generator::compile_with(&wasm, Limits::default(), Some(&cache)).unwrap();
    let inputs = fs::read_to_string(files.join("input.json")).unwrap();
    let expected = Witness::read(File::open(files.join("circuit.wtns")).unwrap()).unwrap();
    assert_eq!(generator.witness_of(&inputs, None, None).unwrap(), expected);
}

fn entries(folder: &Path) -> Vec<PathBuf> {
    let paths = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    paths.filter(|path| !path.ends_with("secret")).collect()
}

/// Whether a start compiles the first circuit, and so replaces its entry.
fn compiles(folder: &Path, entry: &Path, random: u8) -> bool {
    // While the file is open, no other one gets its number.
    let _open = cfg!(unix).then(|| File::open(entry).unwrap());
    let before = FileId::at(entry).unwrap();
    run(folder, u64::MAX, random, CIRCUITS[0]);
    FileId::at(entry).unwrap() != before
}

/// A cache with the first circuit, and its entry.
fn filled(random: u8) -> (tempfile::TempDir, PathBuf) {
    let folder = tempfile::tempdir().unwrap();
    fs::remove_dir(&folder).unwrap();
    create_private_folder(folder.path()).unwrap();
    run(folder.path(), u64::MAX, random, CIRCUITS[0]);
    let [entry] = entries(folder.path()).try_into().unwrap();
    (folder, entry)
}

#[test]
fn a_restart_loads_the_compiled_generator_from_private_files() {
    let (folder, entry) = filled(1);
    assert!(!compiles(folder.path(), &entry, 2));
    for file in [entry, folder.path().join("secret")] {
        assert!(access(&File::open(file).unwrap()).unwrap().is_private);
    }
}

#[test]
fn a_damaged_foreign_or_misplaced_entry_is_compiled_again() {
    let (folder, entry) = filled(1);
    let (_other, foreign) = filled(2);
    run(folder.path(), u64::MAX, 3, CIRCUITS[1]);
    let misplaced = entries(folder.path()).into_iter().find(|file| *file != entry).unwrap();
    let mut flipped = fs::read(&entry).unwrap();
    *flipped.last_mut().unwrap() ^= 1;
    for bytes in [flipped, Vec::new(), fs::read(foreign).unwrap(), fs::read(misplaced).unwrap()] {
        fs::write(&entry, bytes).unwrap();
        assert!(compiles(folder.path(), &entry, 4));
        assert!(!compiles(folder.path(), &entry, 5));
    }
}

#[test]
#[cfg_attr(windows, ignore = "needs Unix: file modes")]
fn a_secret_that_others_can_read_is_replaced() {
    let (folder, entry) = filled(1);
    set_mode(&folder.path().join("secret"), 0o640);
    assert!(compiles(folder.path(), &entry, 2));
    assert_eq!(fs::read(folder.path().join("secret")).unwrap(), [2; 32]);
}

#[test]
#[cfg_attr(windows, ignore = "needs Unix: file modes")]
fn a_read_only_cache_is_read_if_it_passes_the_same_checks() {
    let (folder, entry) = filled(1);
    let opens = || CodeCache::open(folder.path(), u64::MAX, [2; 32]).is_ok();
    // No mode stops root from writing, and this does.
    fs::create_dir(folder.path().join(format!("{}.zkpnet-new", blake3::hash(&[2; 32])))).unwrap();
    set_mode(folder.path(), 0o500);
    // Only a load renews the time of the same file.
    File::open(&entry).unwrap().set_modified(UNIX_EPOCH).unwrap();
    assert!(!compiles(folder.path(), &entry, 2));
    assert!(fs::metadata(&entry).unwrap().modified().unwrap() > UNIX_EPOCH);
    set_mode(folder.path(), 0o570);
    assert!(!opens());
    set_mode(folder.path(), 0o700);
    set_mode(&folder.path().join("secret"), 0o440);
    assert!(!opens());
}

#[test]
fn the_cache_stays_within_its_size() {
    let (folder, entry) = filled(1);
    let bytes = fs::metadata(&entry).unwrap().len();
    run(folder.path(), bytes * 3 / 2, 2, CIRCUITS[1]);
    assert!(!entry.exists() && entries(folder.path()).len() == 1);
    run(folder.path(), 100, 3, CIRCUITS[0]);
    assert_eq!(entries(folder.path()), [] as [PathBuf; 0]);
}

#[test]
#[cfg_attr(windows, ignore = "needs Unix: file modes")]
fn a_folder_that_others_can_write_is_refused_and_a_linked_secret_is_replaced() {
    let (folder, entry) = filled(1);
    let other = tempfile::tempdir().unwrap();
    let secret = folder.path().join("secret");
    let moved = other.path().join("moved");
    fs::rename(&secret, &moved).unwrap();
    symlink(&moved, &secret);
    assert!(compiles(folder.path(), &entry, 2));
    symlink(folder.path(), &other.path().join("link"));
    assert!(CodeCache::open(&other.path().join("link"), 0, [3; 32]).is_err());
    set_mode(folder.path(), 0o770);
    assert!(CodeCache::open(folder.path(), 0, [3; 32]).is_err());
    assert_eq!(entries(folder.path()), [entry]);
}
