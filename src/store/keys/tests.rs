//! Keys: what is stored is what is loaded. Damage gives an error that names the file.

use crate::*;
use bellman_groth16::Parameters;
use blstrs::Bls12;
use rand_chacha::ChaCha20Rng;
use rand_core::SeedableRng;
use std::sync::OnceLock;
use tempfile::TempDir;
use zkpnet_ledger::{Digest, TenantId};
use zkpnet_proof::*;

/// One key for all tests, because generating it takes longer than most of them.
pub(crate) fn shared_key() -> &'static ProvingKey {
    static KEY: OnceLock<ProvingKey> = OnceLock::new();
    KEY.get_or_init(|| ProvingKey::generate(circuit(), &mut ChaCha20Rng::seed_from_u64(0)).unwrap())
}

pub(crate) fn circuit() -> &'static CircuitSpec {
    catalog::find("merkle-poseidon-4").unwrap()
}

pub(crate) fn empty() -> (TempDir, Store) {
    let folder = TempDir::new().unwrap();
    let store = Store::in_keys_dir(folder.path()).unwrap();
    (folder, store)
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum KeyLayout {
    Blob,
    Pair,
}

pub(crate) fn put(store: &Store, key: &ProvingKey, layout: KeyLayout) {
    if layout == KeyLayout::Blob {
        return drop(store.put_key(key).unwrap());
    }
    let circuit = key.circuit();
    let verifying_key = key.verifying_key().as_bytes();
    let constraints = circuit.shape().digest;
    let folder = &store.keys_dir;
    zkpnet_test_support::write_key_pair(
        folder,
        circuit.name,
        constraints,
        &bytes_of(key),
        verifying_key,
    );
}

pub(crate) fn filled(layout: KeyLayout) -> (TempDir, Store, Digest) {
    let (folder, store) = empty();
    put(&store, shared_key(), layout);
    (folder, store, shared_key().digest())
}

pub(crate) fn id_of(digest: &Digest) -> BlobId {
    BlobId::bellman_key(*digest)
}

pub(crate) fn bytes_of(key: &ProvingKey) -> Vec<u8> {
    let mut bytes = Vec::new();
    key.write(&mut bytes).unwrap();
    bytes
}

/// The shared key with changed parameters.
pub(crate) fn altered(change: impl FnOnce(&mut Parameters<Bls12>)) -> ProvingKey {
    let mut parameters = Parameters::read(&*bytes_of(shared_key()), false).unwrap();
    change(&mut parameters);
    ProvingKey::new(circuit(), KeyOrigin::Dev, parameters).unwrap()
}

/// The shared key with a point of the `h` query that is on the curve, but outside of the subgroup.
pub(crate) fn with_point_outside_subgroup() -> Vec<u8> {
    let candidate = |x: u8| {
        let mut bytes = [0u8; 48];
        (bytes[0], bytes[47]) = (0x80, x);
        Option::<blstrs::G1Affine>::from(blstrs::G1Affine::from_compressed_unchecked(&bytes))
    };
    let is_outside = |point: &blstrs::G1Affine| !bool::from(point.is_torsion_free());
    let point = (0..u8::MAX).filter_map(candidate).find(is_outside).unwrap();
    let mut bytes = bytes_of(shared_key());
    first_point_of_h(&mut bytes).copy_from_slice(&point.to_uncompressed());
    bytes
}

fn first_point_of_h(key: &mut [u8]) -> &mut [u8] {
    &mut key[shared_key().verifying_key().as_bytes().len() + 4..][..96]
}

const LAYOUTS: [KeyLayout; 2] = [KeyLayout::Blob, KeyLayout::Pair];

#[test]
fn a_stored_key_is_found_loaded_and_proves_for_the_same_verifying_key() {
    for layout in LAYOUTS {
        let (_folder, store, digest) = filled(layout);
        assert_eq!(store.find_key(circuit()).unwrap(), Some(digest));
        assert_eq!(store.find_key(&catalog::all()[1]).unwrap(), None);
        let witness = MerkleWitness::open(&[Bytes32::new([0xff; 32])], 0).unwrap();
        let input = CircuitInput::MerklePoseidon(witness);
        let proof = store.load_key(circuit(), &digest).unwrap().prove(&input).unwrap();
        let public_inputs = input.public_inputs().unwrap();
        assert_eq!(shared_key().verifying_key().verify(proof.as_bytes(), &public_inputs), Ok(true));
        let error = store.load_key(&catalog::all()[1], &digest).unwrap_err();
        assert!(matches!(error, KeyError::NotAKey { .. }), "{error}");
    }
}

#[test]
fn a_key_is_a_blob_that_is_named_by_its_content_and_deleted_like_any_other() {
    let (folder, store, digest) = filled(KeyLayout::Blob);
    assert_eq!(Digest::of(&fs::read(store.path(&digest)).unwrap()), digest);
    assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 1, "only the folder of blobs");
    let Listing { sweep, entries } = store.list().unwrap();
    assert!(sweep.delete(&entries[0]).unwrap());
    let expected =
        format!("no key {digest} in {}: fetch it from a node that has it", folder.path().display());
    assert_eq!(store.load_key(circuit(), &digest).unwrap_err().to_string(), expected);
}

#[test]
fn a_blob_that_is_asked_for_as_the_other_kind_is_not_taken_for_damaged() {
    let (_folder, store, key) = filled(KeyLayout::Blob);
    let file = store.put(&mut &b"constraints"[..]).unwrap();
    for id in [BlobId::file(key), BlobId::bellman_key(file)] {
        assert!(matches!(store.open(id), Err(FileError::NotFound(_))));
    }
    assert!(store.open(id_of(&key)).is_ok() && store.open(BlobId::file(file)).is_ok());
}

#[test]
fn the_same_randomness_makes_the_same_key_and_other_randomness_another() {
    let digest = |seed| {
        ProvingKey::generate(circuit(), &mut ChaCha20Rng::seed_from_u64(seed)).unwrap().digest()
    };
    assert_eq!(digest(0), shared_key().digest());
    assert_ne!(digest(1), shared_key().digest());
}

#[test]
fn a_truncated_extended_or_altered_key_file_is_an_error_that_names_it_and_the_remedy() {
    for layout in LAYOUTS {
        let (_folder, store, digest) = filled(layout);
        let path = store.content_path(id_of(&digest));
        let whole = bytes_of(shared_key());
        let mut altered = whole.clone();
        altered[whole.len() / 2] ^= 1;
        let extended = [&whole[..], b"x"].concat();
        for damaged in [&whole[..whole.len() - 1], &whole[..0], &altered[..], &extended[..]] {
            fs::write(&path, damaged).unwrap();
            let message = store.load_key(circuit(), &digest).unwrap_err().to_string();
            let beginning = format!("{} is truncated or altered", path.display());
            assert!(message.starts_with(&beginning) && message.contains("delete it"), "{message}");
        }
    }
}

#[test]
fn a_damaged_key_is_set_aside_until_a_sound_copy_arrives_in_pieces() {
    for layout in LAYOUTS {
        let (_folder, sender, digest) = filled(layout);
        let (_other_folder, store, _) = filled(layout);
        let id = id_of(&digest);
        fs::write(store.content_path(id), b"damaged").unwrap();
        assert!(matches!(store.open(id), Err(FileError::Damaged(_))));
        assert_eq!(
            (store.holding(id), store.find_key(circuit()).unwrap()),
            (Holding::Damaged, None)
        );
        let mut blob = sender.outgoing(&digest).unwrap();
        for (offset, bytes_max) in [(0, 1_000), (1_000, 4_000), (5_000, usize::MAX)] {
            let (chunk, total) = blob.read(offset, bytes_max).unwrap();
            store.receive(id, TenantId::DEFAULT, offset, total, &chunk).unwrap();
        }
        store.open(id).unwrap();
        assert!(store.has(&digest), "a key that is received becomes a blob");
        fs::remove_file(store.content_path(id)).unwrap();
        assert_eq!(store.holding(id), Holding::Missing, "the damaged copy is gone");
    }
}

#[test]
fn a_sent_key_is_checked_point_by_point_even_under_an_honest_digest() {
    let (_folder, store) = empty();
    let trailing = [bytes_of(shared_key()), vec![0]].concat();
    // blst's decoder accepts a compressed point in the place of an uncompressed one.
    let mut respelled = bytes_of(shared_key());
    let point = first_point_of_h(&mut respelled);
    let decoded = blstrs::G1Affine::from_uncompressed((&*point).try_into().unwrap()).unwrap();
    point[..48].copy_from_slice(&decoded.to_compressed());
    for (bytes, reason) in [
        (with_point_outside_subgroup(), "invalid G1"),
        (trailing, "fits no circuit"),
        (respelled, "not canonically encoded"),
    ] {
        let message = store.accept_key(&Digest::of(&bytes), &bytes).unwrap_err().to_string();
        assert!(message.contains(reason), "{message}");
    }
    let refused = store.accept_key(&Digest::of(b"another"), &bytes_of(shared_key()));
    assert!(matches!(refused, Err(KeyError::Content { .. })));
    assert!(store.list().unwrap().entries.is_empty());
}

#[test]
#[ignore = "is slow"]
fn a_key_whose_halves_do_not_belong_together_is_refused_where_it_comes_from_elsewhere() {
    type Change = fn(&mut Parameters<Bls12>);
    let changes: [(&str, Change); 2] =
        [("beta", |key| key.vk.beta_g1 = key.l[0]), ("delta", |key| key.vk.delta_g1 = key.l[0])];
    for ((name, change), layout) in changes.into_iter().zip(LAYOUTS) {
        let (_folder, store) = empty();
        let key = altered(change);
        let refused = store.accept_key(&key.digest(), &bytes_of(&key)).unwrap_err().to_string();
        assert!(refused.contains(&format!("its {name} in G1 is not that in G2")), "{refused}");
        // As if the key had been put into the folder by hand.
        put(&store, &key, layout);
        let chosen = store.chosen_key(circuit(), &key.digest());
        assert!(matches!(chosen, Err(KeyError::NotAKey { .. })));
    }
}

#[test]
fn a_key_that_lacks_a_point_is_refused_before_a_circuit_gets_it() {
    let (_folder, store) = empty();
    let key = altered(|key| _ = Arc::make_mut(&mut key.a).pop());
    let uploaded = store.put(&mut &*bytes_of(&key)).unwrap();
    // As if the key had been put into the folder by hand.
    put(&store, &key, KeyLayout::Pair);
    for digest in [uploaded, key.digest()] {
        let refused = store.chosen_key(circuit(), &digest).unwrap_err().to_string();
        assert!(refused.contains("its query a has"), "{refused}");
    }
}

#[test]
fn only_an_operator_makes_an_upload_a_circuits_key() {
    let (_folder, store) = empty();
    let uploaded = store.put(&mut &*bytes_of(shared_key())).unwrap();
    assert!(store.adopt_key(circuit()).unwrap().is_none());
    let key = store.chosen_key(circuit(), &uploaded).unwrap();
    assert_eq!((key.digest(), key.origin()), (shared_key().digest(), KeyOrigin::Imported));
    put(&store, &key, KeyLayout::Blob);
    let adopted = store.adopt_key(circuit()).unwrap().unwrap();
    assert_eq!((adopted.digest(), adopted.origin()), (key.digest(), KeyOrigin::Dev));
}

#[test]
fn a_blob_that_proves_nothing_for_these_constraints_is_not_adopted() {
    let (_folder, store) = empty();
    let key = altered(|key| Arc::make_mut(&mut key.h).swap(0, 1));
    put(&store, &key, KeyLayout::Blob);
    assert!(store.adopt_key(circuit()).unwrap().is_none());
}

#[test]
fn debug_names_a_key_and_does_not_print_it() {
    let key = shared_key();
    assert_eq!(format!("{key:?}"), format!("ProvingKey(merkle-poseidon-4 {})", key.digest()));
    assert!(format!("{:?}", key.verifying_key()).len() < 100);
}
