//! Damage, pins and room.

use super::*;
use zkpnet_ledger::TenantId;

fn put(store: &Store, content: &[u8]) -> BlobId {
    BlobId::file(store.put(&mut &*content).unwrap())
}

fn flip_a_bit(path: &Path) {
    let mut content = fs::read(path).unwrap();
    *content.last_mut().unwrap() ^= 1;
    fs::write(path, content).unwrap();
}

fn delete_all(listing: &Listing) -> usize {
    listing.entries.iter().filter(|entry| listing.sweep.delete(entry).unwrap()).count()
}

fn write(store: &Store, content: &[u8], offset: u64, chunk: &[u8]) -> Result<Progress, FileError> {
    let id = BlobId::file(sha256(content).unwrap());
    store.receive(id, TenantId::DEFAULT, offset, content.len() as u64, chunk)
}

#[test]
fn a_file_comes_in_pieces_and_is_there_when_it_is_complete() {
    let folder = tempfile::tempdir().unwrap();
    let store = Store::at(folder.path().join("files"));
    let content = b"hello world";
    let name = sha256(&b"hello world"[..]).unwrap();
    assert_eq!(write(&store, content, 0, b"hello ").unwrap(), Progress::Partial(6));
    assert!(!store.has(&name) && store.file(&name).is_err());
    let gap = write(&store, content, 0, b"hello ").unwrap_err();
    assert!(matches!(gap, FileError::Gap { offset: 0, received: 6 }), "{gap}");
    assert_eq!(store.received(name, TenantId(1)), 0, "each tenant sends it itself");
    // Another process continues.
    let store = Store::at(folder.path().join("files"));
    assert_eq!(write(&store, content, 6, b"world").unwrap(), Progress::Complete(11));
    assert_eq!(store.read(&name, 6, 3).unwrap(), (b"wor".to_vec(), 11));
}

#[test]
fn a_file_whose_last_piece_was_not_checked_is_completed_by_the_next_request() {
    let folder = tempfile::tempdir().unwrap();
    let store = Store::at(folder.path());
    fs::write(store.part(&sha256(&b"hello"[..]).unwrap(), 0), b"hello").unwrap();
    assert_eq!(write(&store, b"hello", 4, b"o").unwrap(), Progress::Complete(5));
}

#[test]
fn a_file_with_another_content_is_deleted_and_can_be_sent_again() {
    let folder = tempfile::tempdir().unwrap();
    let store = Store::at(folder.path());
    assert!(matches!(write(&store, b"right", 0, b"wrong"), Err(FileError::OtherContent { .. })));
    assert_eq!(write(&store, b"right", 0, b"right").unwrap(), Progress::Complete(5));
    assert!(matches!(write(&store, b"", 0, b""), Err(FileError::Size(0))));
    assert!(matches!(write(&store, b"long", 3, b"long"), Err(FileError::Size(4))));
}

#[test]
fn a_claim_of_earlier_rules_names_its_tenant_and_its_file() {
    let folder = tempfile::tempdir().unwrap();
    let store = Store::at(folder.path());
    let file = Digest([1; 32]);
    let text = format!("zkpnet: tenant 7 has uploaded {file}\n");
    let claim = put(&store, text.as_bytes()).digest;
    assert_eq!(Store::claim(TenantId(7), file), Some(claim));
    assert_eq!(store.read_claim(claim), Some((TenantId(7), file)));
    assert!(Store::may_be_claim(text.as_bytes()) && !Store::may_be_claim(b"r1cs"));
}

#[test]
fn a_cache_evicts_the_files_that_were_used_least_recently() {
    let folder = tempfile::tempdir().unwrap();
    let store = Store::at(folder.path());
    let names = [b"one", b"two", b"new"].map(|content| put(&store, content).digest);
    for (name, hours) in names.iter().zip([4, 3, 2]) {
        let changed = SystemTime::now() - std::time::Duration::from_secs(hours * 3600);
        File::options().append(true).open(store.path(name)).unwrap().set_modified(changed).unwrap();
    }
    store.renew(&names[0]);
    store.limit_as_cache(6);
    store.make_space(0).unwrap();
    assert_eq!(names.map(|name| store.has(&name)), [true, false, true]);
}

#[test]
fn a_damaged_file_is_set_aside_until_a_sound_copy_arrives() {
    let folder = tempfile::tempdir().unwrap();
    let store = Store::at(folder.path());
    let id = put(&store, b"constraints");
    flip_a_bit(&store.open(id).unwrap().path());
    assert!(matches!(store.open(id), Err(FileError::Damaged(_))));
    assert_eq!(store.holding(id), Holding::Damaged);
    store.receive(id, TenantId::DEFAULT, 0, 11, b"constraints").unwrap();
    assert_eq!(store.holding(id), Holding::Here(11));
    assert_eq!(store.entries().unwrap().len(), 1);
}

#[test]
fn damage_after_the_check_is_found_after_the_read() {
    let folder = tempfile::tempdir().unwrap();
    let store = Store::at(folder.path());
    let id = put(&store, b"constraints");
    // Otherwise both writes can have the same time.
    let file = fs::File::options().append(true).open(store.path(&id.digest)).unwrap();
    file.set_modified(std::time::UNIX_EPOCH).unwrap();
    drop(file);
    let pin = store.open(id).unwrap();
    pin.confirm().unwrap();
    flip_a_bit(&pin.path());
    assert!(matches!(pin.confirm(), Err(FileError::Damaged(_))));
    assert_eq!(store.holding(id), Holding::Damaged);
}

#[test]
fn a_file_that_has_just_arrived_is_read_again_only_after_a_change() {
    let folder = tempfile::tempdir().unwrap();
    let store = Store::at(folder.path());
    let id = BlobId::file(sha256(&b"key"[..]).unwrap());
    write(&store, b"key", 0, b"key").unwrap();
    assert!(store.is_recent(id) && !store.is_recent(BlobId::bellman_key(id.digest)));
    let path = store.path(&id.digest);
    let arrived = checked::modified(&path).unwrap();
    let set_modified =
        |time| File::options().append(true).open(&path).unwrap().set_modified(time).unwrap();
    // Only a read would find this damage.
    flip_a_bit(&path);
    set_modified(arrived);
    store.open_unless_recent(id).unwrap().confirm().unwrap();
    set_modified(std::time::UNIX_EPOCH);
    assert!(matches!(store.open_unless_recent(id), Err(FileError::Damaged(_))));
    assert!(!store.is_recent(id));
}

#[test]
fn a_scrub_in_steps_finds_damage_in_the_last_byte() {
    let folder = tempfile::tempdir().unwrap();
    let store = Store::at(folder.path());
    let id = put(&store, &[7; 12]);
    let steps = || {
        let mut scrub = store.scrub(id).unwrap();
        [(); 4].map(|()| scrub.step(4).ok())
    };
    assert_eq!(steps(), [Some(false), Some(false), Some(false), Some(true)]);
    flip_a_bit(&store.path(&id.digest));
    assert_eq!(steps(), [Some(false), Some(false), Some(false), None]);
}

#[test]
fn a_sound_copy_does_not_stay_set_aside() {
    let folder = tempfile::tempdir().unwrap();
    let store = Store::at(folder.path());
    let id = put(&store, b"constraints");
    let path = store.path(&id.digest);
    flip_a_bit(&path);
    let mut slow = store.scrub(id).unwrap();
    put(&store, b"constraints");
    assert!(slow.step(u64::MAX).is_err());
    assert_eq!(store.holding(id), Holding::Here(11), "it was repaired during the scrub");
    flip_a_bit(&path);
    assert!(store.open(id).is_err());
    // The fault was in reading it.
    flip_a_bit(&damaged_path(&path));
    assert!(store.reconsider(id) && store.open(id).is_ok());
}

#[test]
fn a_file_keeps_no_room_that_a_larger_announced_size_has_reserved() {
    let folder = tempfile::tempdir().unwrap();
    let store = Store::at(folder.path());
    let id = BlobId::file(sha256(&b"ab"[..]).unwrap());
    store.receive(id, TenantId(1), 0, 16 << 20, b"a").unwrap();
    assert_eq!(store.receive(id, TenantId(1), 1, 2, b"b").unwrap(), Progress::Complete(2));
    let file = File::open(store.open(id).unwrap().path()).unwrap();
    assert!(zkpnet_system::allocated_bytes(&file) < 1 << 20);
}

#[test]
fn a_sweep_spares_what_was_pinned_since_it_began() {
    let folder = tempfile::tempdir().unwrap();
    let store = Store::at(folder.path());
    let [before, during, free] = [b"a", b"b", b"c"].map(|content| put(&store, content));
    fs::write(folder.path().join("notes.txt"), "not ours").unwrap();
    let pin = store.pin(before.digest);
    let draft = store.begin(1).unwrap();
    let listing = store.list().unwrap();
    drop((pin, store.pin(during.digest)));
    assert_eq!(delete_all(&listing), 1);
    assert_eq!(store.holding(free), Holding::Missing);
    let first = store.hold();
    let second = store.hold();
    drop(second);
    assert_eq!(delete_all(&store.list().unwrap()), 0, "a backup is being taken");
    drop((first, draft));
    assert_eq!(delete_all(&store.list().unwrap()), 2);
    assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 1);
}

#[test]
fn a_file_that_cannot_fit_is_refused_by_its_announced_size_and_leaves_nothing() {
    let folder = tempfile::tempdir().unwrap();
    let store = Store::at(folder.path());
    let kept = put(&store, b"kept");
    let id = BlobId::file(Digest([1; 32]));
    let left_over = store.part(&Digest([2; 32]), 7);
    fs::write(&left_over, b"from before a restart").unwrap();
    store.receive(BlobId::file(Digest([3; 32])), TenantId(7), 0, 9, b"sent").unwrap();
    store.keep_free(1, u64::MAX / 2);
    assert!(matches!(store.make_space_for_upload(5), Err(FileError::NoSpace { bytes: 5, .. })));
    store.begin(5).unwrap();
    store.keep_free(u64::MAX, 0);
    let refused = store.receive(id, TenantId(7), 0, 1 << 30, b"x").unwrap_err();
    assert!(refused.to_string().contains("storage.free_bytes_min"), "{refused}");
    assert!(matches!(store.begin(1), Err(FileError::NoSpace { .. })));
    let mut names: Vec<_> =
        store.entries().unwrap().iter().map(|entry| entry.name.digest()).collect();
    names.sort();
    assert_eq!(names, [Some(Digest([3; 32])), Some(kept.digest)]);
}

#[test]
fn a_cache_evicts_before_it_takes_a_file() {
    let folder = tempfile::tempdir().unwrap();
    let store = Store::at(folder.path());
    let [pinned, unused] = [b"first", b"other"].map(|content| put(&store, content));
    let _pin = store.pin(pinned.digest);
    store.limit_as_cache(12);
    store.receive(BlobId::file(Digest([1; 32])), TenantId::DEFAULT, 0, 5, b"x").unwrap();
    assert_eq!([pinned, unused].map(|id| store.holding(id)), [Holding::Here(5), Holding::Missing]);
}

#[test]
fn a_process_knows_whether_another_one_uses_its_folder() {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join(".in-use-killed"), "").unwrap();
    let [first, second] = [(); 2].map(|()| Store::at(folder.path()).be_present());
    assert!(!first.is_alone() && !second.is_alone());
    drop(second);
    assert!(first.is_alone());
    assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 1);
}
