//! Nothing in a pair or a bundle is trusted.

use super::*;
use crate::keys::tests::*;
use crate::{Holding, Name};

fn whole(mut blob: Outgoing) -> Vec<u8> {
    blob.read(0, usize::MAX).unwrap().0
}

fn bundle_of(manifest: &Manifest, key: &[u8]) -> Vec<u8> {
    let text = serde_json::to_vec(manifest).unwrap();
    [&(text.len() as u32).to_le_bytes(), &text[..], key].concat()
}

fn shared_bundle() -> Vec<u8> {
    bundle_of(&Manifest::of_key(shared_key()), &bytes_of(shared_key()))
}

fn names_in(folder: &Path) -> Vec<String> {
    let entries = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().file_name());
    let mut names: Vec<_> = entries.map(|name| name.into_string().unwrap()).collect();
    names.sort();
    names
}

#[test]
fn a_pair_has_two_files_and_other_files_are_left_alone() {
    let (folder, store, digest) = filled(KeyLayout::Pair);
    put(&store, shared_key(), KeyLayout::Pair);
    assert_eq!(names_in(folder.path()), [format!("{digest}.json"), format!("{digest}.params")]);
    for name in ["README.md", "notes.json", "0123.json", &format!("{digest}.tmp-1-1")] {
        fs::write(folder.path().join(name), "anything").unwrap();
    }
    assert_eq!(store.find_key(circuit()).unwrap(), Some(digest));
    assert_eq!(store.find_key(&catalog::all()[1]).unwrap(), None);
}

#[test]
fn a_conversion_that_was_killed_begins_again_and_the_pair_stays() {
    let (folder, store, digest) = filled(KeyLayout::Pair);
    fs::create_dir(&store.folder).unwrap();
    fs::write(store.draft_path(), &bytes_of(shared_key())[..1_000]).unwrap();
    let store = Store::in_keys_dir(folder.path()).unwrap();
    store.load_key(circuit(), &digest).unwrap();
    for _ in 0..2 {
        store.convert_pair(digest).unwrap();
    }
    assert!(whole(store.outgoing(&digest).unwrap()) == bytes_of(shared_key()));
    let listing = store.list().unwrap();
    let deleted = listing.entries.iter().filter(|entry| listing.sweep.delete(entry).unwrap());
    let deleted: Vec<Name> = deleted.map(|entry| entry.name).collect();
    assert!(deleted.len() == 2 && deleted.contains(&Name::Draft), "{deleted:?}");
    assert_eq!(store.adopt_key(circuit()).unwrap().unwrap().digest(), digest);
}

#[test]
fn a_damaged_pair_is_set_aside_and_not_converted() {
    for extension in ["params", "json"] {
        let (_folder, store, digest) = filled(KeyLayout::Pair);
        let mut content = fs::read(store.pair_file(&digest, extension)).unwrap();
        *content.last_mut().unwrap() ^= 1;
        fs::write(store.pair_file(&digest, extension), content).unwrap();
        assert!(!store.has_sound(id_of(&digest)));
        assert!(matches!(store.convert_pair(digest), Err(FileError::Damaged(_))));
        assert_eq!(store.holding(id_of(&digest)), Holding::Damaged, "{extension}");
        assert_eq!(store.find_key(circuit()).unwrap(), None);
    }
}

#[test]
fn a_pair_is_sent_as_a_bare_key_and_a_bundle_is_stored_as_a_blob() {
    let (_folder, sender, digest) = filled(KeyLayout::Pair);
    let bare = whole(sender.outgoing(&digest).unwrap());
    assert!(bare == bytes_of(shared_key()));
    for sent in [bare, shared_bundle()] {
        assert_eq!(digest_of_sent_key(sent.as_slice()), Ok(digest));
        let (_folder, store) = empty();
        store.accept_key(&digest, &sent).unwrap();
        assert!(store.has(&digest) && !store.has_manifest(&digest));
    }
}

#[test]
fn an_unreadable_manifest_hides_no_key_that_can_be_read_and_lets_no_missing_key_pass_for_absent() {
    let (_folder, store, digest) = filled(KeyLayout::Pair);
    let damaged = store.pair_file(&Digest::of(b"another key"), "json");
    fs::write(&damaged, "{").unwrap();
    assert_eq!(store.find_key(circuit()).unwrap(), Some(digest));
    // The damaged manifest may belong to this circuit. The error stops the caller from generating a
    // second key for it.
    let found = store.find_key(&catalog::all()[1]);
    assert!(matches!(found, Err(KeyError::Manifest { path, .. }) if path == damaged));
}

#[test]
fn a_manifest_that_cannot_be_used_is_an_error_that_names_it() {
    let (_folder, store, digest) = filled(KeyLayout::Pair);
    let path = store.pair_file(&digest, "json");
    let text = fs::read_to_string(&path).unwrap();
    let other = Digest::of(b"").to_string();
    let damaged = [
        String::new(),
        text[..text.len() / 2].to_owned(),
        text.replace("\"format\": 1", "\"format\": 2"),
        text.replace("\"origin\": \"dev\"", "\"origin\": \"found\""),
        text.replace(&digest.to_string(), &other),
        text.replace(&shared_key().verifying_key().digest().to_string(), &other),
        text.replace("\"verifying_key_hex\": \"", "\"verifying_key_hex\": \"00"),
    ];
    for (which, damaged) in damaged.iter().enumerate() {
        assert_ne!(*damaged, text, "case {which} changes nothing");
        fs::write(&path, damaged).unwrap();
        let message = store.load_key(circuit(), &digest).unwrap_err().to_string();
        assert!(message.starts_with(&path.display().to_string()), "case {which}: {message}");
        assert!(message.contains("delete it"), "case {which}: {message}");
    }
}

#[test]
fn a_key_for_other_constraints_is_not_found_and_not_loaded() {
    let (_folder, store, digest) = filled(KeyLayout::Pair);
    let path = store.pair_file(&digest, "json");
    let text = fs::read_to_string(&path).unwrap();
    let other = Digest::of(b"other constraints").to_string();
    for changed in [
        text.replace(&Digest(circuit().shape().digest).to_string(), &other),
        text.replace("merkle-poseidon-4", "merkle-poseidon-8"),
        text.replace("merkle-poseidon-4", "merkle-poseidon-5"),
    ] {
        fs::write(&path, changed).unwrap();
        assert_eq!(store.find_key(circuit()).unwrap(), None);
        let error = store.load_key(circuit(), &digest).unwrap_err();
        assert!(matches!(error, KeyError::OtherConstraints { .. }), "{error}");
    }
}

#[test]
fn a_pair_whose_manifest_is_that_of_another_key_or_circuit_is_not_adopted() {
    let (_folder, store, proving_key) = filled(KeyLayout::Pair);
    let attackers = Manifest::of_key(&altered(|key| key.vk.ic.swap(0, 1)));
    let deeper = &catalog::all()[1];
    let renamed = Manifest {
        circuit: deeper.name.to_owned(),
        constraint_digest: Digest(deeper.shape().digest),
        ..Manifest::of_key(shared_key())
    };
    for (circuit, forged) in [(circuit(), Manifest { proving_key, ..attackers }), (deeper, renamed)]
    {
        let text = serde_json::to_vec(&forged).unwrap();
        fs::write(store.pair_file(&proving_key, "json"), text).unwrap();
        assert!(matches!(store.adopt_key(circuit), Err(KeyError::NotAKey { .. })));
    }
}

#[test]
fn a_bundle_that_is_not_what_was_asked_for_is_refused_and_not_stored() {
    let digest = shared_key().digest();
    let bundle = shared_bundle();
    let (folder, receiver) = empty();
    let mut changed = bundle.clone();
    *changed.last_mut().unwrap() ^= 1;
    let huge_manifest = [&u32::MAX.to_le_bytes(), &bundle[4..]].concat();
    for bad in [&bundle[..bundle.len() - 1], &changed, &bundle[..3], &[], &huge_manifest] {
        assert!(receiver.accept_key(&digest, bad).is_err() && digest_of_sent_key(bad).is_err());
    }
    assert!(receiver.accept_key(&Digest::of(b"another"), &bundle).is_err());
    let key = with_point_outside_subgroup();
    let forged = Manifest { proving_key: Digest::of(&key), ..Manifest::of_key(shared_key()) };
    let refused = receiver.accept_key(&forged.proving_key, &bundle_of(&forged, &key));
    assert!(matches!(refused, Err(KeyError::NotAKey { .. })));
    assert!(names_in(folder.path()).is_empty());
}
