//! What must hold on every system.

use super::*;
use std::fs::TryLockError;
use std::io::Write as _;
use std::time::{Duration, Instant, UNIX_EPOCH};

fn folder() -> tempfile::TempDir {
    tempfile::Builder::new().prefix("zoë's 文件 ").tempdir().unwrap()
}

#[test]
fn private_files_and_folders_are_closed_to_others_also_on_a_long_path() {
    let folder = folder();
    let deep = (0..4).fold(folder.path().to_owned(), |path, _| path.join("a".repeat(80)));
    create_private_folders(&deep).unwrap();
    let file = create_private(&deep.join("secret")).unwrap();
    for file in [file, open_folder(&deep).unwrap(), open_folder(deep.parent().unwrap()).unwrap()] {
        let found = access(&file).unwrap();
        assert!(found.is_private && !found.others_can_write, "{found:?}");
        assert_eq!(found.owner, current_user().unwrap());
    }
    assert!(!is_denied(&deep) && !is_denied(&deep.join("secret")));
}

#[test]
fn a_file_of_the_system_is_not_private() {
    let windows = std::env::var_os("SystemRoot").map(|root| Path::new(&root).join("win.ini"));
    let file = File::open(windows.unwrap_or_else(|| "/etc/passwd".into())).unwrap();
    assert!(!access(&file).unwrap().is_private);
}

#[test]
fn a_secret_never_goes_into_an_existing_file() {
    let folder = folder();
    let [path, link] = ["secret", "link"].map(|name| folder.path().join(name));
    fs::write(&path, "old").unwrap();
    fs::hard_link(&path, &link).unwrap();
    assert_eq!(create_private(&path).unwrap_err().kind(), io::ErrorKind::AlreadyExists);
    recreate_private(&path).unwrap().write_all(b"new").unwrap();
    assert_eq!([path, link].map(|file| fs::read(file).unwrap()), [b"new", b"old"]);
}

#[test]
fn an_open_file_replaces_another_and_keeps_its_id() {
    let folder = folder();
    let [from, to] = ["draft", "file"].map(|name| folder.path().join(name));
    fs::write(&to, "old").unwrap();
    let file = create_private(&from).unwrap();
    let id = FileId::of(&file).unwrap();
    assert_ne!(FileId::at(&to).unwrap(), id);
    rename(&from, &to).unwrap();
    sync_name(&to).unwrap();
    assert_eq!(FileId::at(&to).unwrap(), id);
    assert_eq!(FileId::at(&from).unwrap_err().kind(), io::ErrorKind::NotFound);
    assert!(sync_folder(&from).is_err());
    let again = open_for_maintenance(&to).unwrap();
    again.set_modified(UNIX_EPOCH).and_then(|()| again.sync_all()).unwrap();
    assert_eq!(file.metadata().unwrap().modified().unwrap(), UNIX_EPOCH);
}

#[test]
fn a_lock_excludes_another_lock_but_no_reader() {
    let folder = folder();
    let path = folder.path().join("file");
    fs::write(&path, "text").unwrap();
    let [first, second] = [(); 2].map(|()| File::open(&path).unwrap());
    try_lock(&first).unwrap();
    assert!(matches!(try_lock(&second), Err(TryLockError::WouldBlock)));
    assert_eq!(fs::read(&path).unwrap(), b"text");
    drop(first);
    try_lock(&second).unwrap();
}

#[test]
fn only_a_folder_that_exists_has_room() {
    let folder = folder();
    let (free, total) = free_and_total_bytes(folder.path()).unwrap();
    assert!(0 < free && free <= total);
    assert!(free_and_total_bytes(&folder.path().join("missing")).is_err());
}

#[test]
fn a_device_is_a_stream() {
    assert!(names_a_stream(Path::new(if cfg!(windows) { "NUL" } else { "/dev/stdout" })));
    assert!(!names_a_stream(Path::new("proof.json")));
}

#[test]
fn both_cpu_clocks_advance() {
    let before = cpu_times();
    let began = Instant::now();
    while cpu_times().iter().zip(before).any(|(now, before)| *now <= before) {
        assert!(began.elapsed() < Duration::from_secs(60));
    }
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: a device that has no flush")]
fn only_an_output_may_lie_where_nothing_can_be_flushed() {
    let file = File::open("/dev/null").unwrap();
    assert!(file.sync_all().is_err());
    sync_output(&file).unwrap();
}
