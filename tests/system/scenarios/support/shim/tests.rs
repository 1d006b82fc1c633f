//! Tests of the library itself: what it leaves on a disk after a power failure.

use crate::scenarios::support::shim::{Machine, Setting, build, variables};
use rand_core::SeedableRng as _;
use std::fs;
use std::io::Write as _;
use std::path::Path;
use std::process::{Command, Stdio};

const PAGE: usize = 4096;

/// Makes `dd` write a page full of `byte` at this place, and fsync the file if `options` ask for
/// it. Returns whether `dd` succeeded.
fn write(folder: &Path, position: usize, byte: u8, options: &str) -> bool {
    let mut dd = Command::new("dd");
    dd.arg(format!("of={}", folder.join("data/host/file").display()))
        .arg(format!("seek={position}"));
    dd.args(["bs=4096", "iflag=fullblock", options]);
    for (name, value) in variables() {
        dd.env(name, value.replace("{folder}", folder.to_str().unwrap()).replace("{host}", "host"));
    }
    let mut dd = dd.stdin(Stdio::piped()).stderr(Stdio::null()).spawn().unwrap();
    dd.stdin.take().unwrap().write_all(&[byte; PAGE]).unwrap();
    dd.wait().unwrap().success()
}

#[test]
#[ignore = "needs root, for network namespaces"]
fn what_was_synced_stays_and_what_a_failed_sync_gave_up_goes() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    build(folder);
    fs::create_dir_all(folder.join("data/host")).unwrap();
    let machine = Machine::of(folder, "host");
    let first_bytes = || {
        let bytes = fs::read(folder.join("data/host/file")).unwrap();
        bytes.chunks(PAGE).map(|page| page[0]).collect::<Vec<_>>()
    };
    (0..3).for_each(|position| assert!(write(folder, position, 1, "conv=notrunc,fsync")));
    assert_eq!((machine.get(Setting::Writes), machine.get(Setting::Syncs)), (3, 3));

    // Written but not fsynced: each page may be kept or lost, and so may the file's new length.
    let mut seen = std::collections::BTreeSet::new();
    for seed in 0..40 {
        let mut rng = rand_chacha::ChaCha8Rng::seed_from_u64(seed);
        assert!(write(folder, 1, 2, "conv=notrunc") && write(folder, 2, 2, "conv=notrunc"));
        machine.lose_power(&mut rng);
        seen.insert(first_bytes());
        (1..3).for_each(|position| assert!(write(folder, position, 1, "conv=notrunc,fsync")));
    }
    assert_eq!(
        seen,
        [[1, 1, 1], [1, 1, 2], [1, 2, 1], [1, 2, 2]].map(|pages| pages.to_vec()).into()
    );

    // A page whose fsync failed looks written, but a later fsync of the file does not write it.
    machine.set(Setting::FsyncErrors, 1);
    assert!(!write(folder, 1, 3, "conv=notrunc,fsync"));
    assert_eq!((machine.get(Setting::FsyncErrors), machine.get(Setting::Failures)), (0, 1));
    assert!(write(folder, 2, 3, "conv=notrunc,fsync"));
    assert_eq!(first_bytes(), [1, 3, 3]);
    machine.lose_power(&mut rand_chacha::ChaCha8Rng::seed_from_u64(0));
    assert_eq!(first_bytes(), [1, 1, 3]);

    machine.set(Setting::IsFull, 1);
    assert!(!write(folder, 1, 4, "conv=notrunc"));
    machine.set(Setting::IsFull, 0);
    machine.set(Setting::CallsLeft, 2);
    assert!(!write(folder, 1, 5, "conv=notrunc,fsync"), "it dies before its sync");
    assert_eq!((first_bytes(), machine.get(Setting::CallsLeft)), (vec![1, 5, 3], 0));
}
