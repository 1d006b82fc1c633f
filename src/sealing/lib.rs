//! Encrypts the inputs of tasks, which are secret.
//!
//! Inputs are encrypted before they are proposed. The log, the ledger, snapshots and backups
//! therefore contain nothing useful to a reader of the disk. Inputs are decrypted only to be sent
//! to a worker.
//!
//! The cipher is XChaCha20-Poly1305 (draft-irtf-cfrg-xchacha-03) with a random 24-byte nonce. The
//! task's id is the associated data, so that the input of one task cannot be used for another. The
//! number of the key comes before the nonce, so that a key can be replaced while inputs wait. A
//! node has a list of keys: the first one encrypts, and all of them can decrypt. The caller chooses
//! a length to which inputs are padded, because the length could reveal something about the input.
//! A stored input may have neither a key number nor padding, and can be decrypted too.
//!
//! A large input is in a file of its own (`input_file`). An input that is not kept has a key of its
//! own (`held`). The inputs of a retry are compared by keyed hashes (`tags`).

mod held;
mod input_file;
mod tags;

use self::held::HeldKeys;
pub use self::input_file::InputFile;
pub use self::input_file::InputWriter;
pub use self::tags::{InputDigest, WitnessHasher};
use getrandom::SysRng;
use rand_core::{Rng, UnwrapErr};
use std::fmt;
use std::path::{Path, PathBuf};
use zeroize::Zeroizing;
use zkpnet_base::codec;
use zkpnet_base::reload::Reloaded;
use zkpnet_cipher::{Cipher, KEY_BYTES, NONCE_BYTES, TAG_BYTES};
use zkpnet_ledger::{Digest, TaskId, TaskOptions, TenantId};
use zkpnet_proof::CircuitInput;
use zkpnet_system::write_private;

/// The prefix of a sealed input with a key number. The nonce of an input without one has the same
/// prefix once in 2^32 times, so both formats are tried.
const NUMBERED: [u8; 4] = *b"zkp2";
const NUMBER_BYTES: usize = 8;
/// The most keys in one file: the current key and earlier ones.
const KEYS_MAX: usize = 8;

/// How an input's length is encrypted before it.
type Length = [u8; 4];

/// The cluster's data key, and earlier keys that may still be needed for waiting inputs. All
/// coordinators have the same keys. Clones share them.
#[derive(Clone)]
pub struct DataKey(Reloaded<Keys>, HeldKeys);

#[derive(Clone)]
struct Keys {
    /// The current key, which encrypts.
    first: OneKey,
    earlier: Vec<OneKey>,
}

#[derive(Clone)]
struct OneKey {
    cipher: Cipher,
    fingerprints: Zeroizing<[u8; KEY_BYTES]>,
    number: [u8; NUMBER_BYTES],
}

impl OneKey {
    fn new(bytes: &[u8; KEY_BYTES]) -> Self {
        let fingerprints =
            Zeroizing::new(blake3::derive_key("zkpnet 2026 request fingerprints", bytes));
        let mut number = [0; NUMBER_BYTES];
        blake3::Hasher::new_derive_key("zkpnet 2026 number of a data key")
            .update(bytes)
            .finalize_xof()
            .fill(&mut number);
        Self { cipher: Cipher::new(bytes), fingerprints, number }
    }

    fn fingerprint(&self, tenant: TenantId, request: &[u8]) -> Digest {
        let mut hasher = blake3::Hasher::new_keyed(&self.fingerprints);
        hasher.update(&tenant.0.to_le_bytes()).update(request);
        hasher.finalize().into()
    }

    fn key_fingerprint(&self) -> String {
        self.fingerprint(TenantId(u64::MAX), b"data key of this store").to_string()
    }

    /// `sealed` is a nonce followed by the ciphertext.
    fn decrypt(&self, task: TaskId, sealed: &[u8]) -> Option<Zeroizing<Vec<u8>>> {
        let (nonce, ciphertext) = sealed.split_first_chunk()?;
        self.cipher.decrypt(nonce, task.0.as_bytes(), ciphertext).ok().map(Zeroizing::new)
    }

    /// Encrypts the input's length, the input, and zeros as padding up to `room`.
    fn encrypt(&self, task: TaskId, input: &[u8], capacity: usize) -> Result<Vec<u8>, SealError> {
        let length: Length = u32::try_from(input.len()).map_err(|_| SealError)?.to_le_bytes();
        let mut nonce = [0; NONCE_BYTES];
        UnwrapErr(SysRng).fill_bytes(&mut nonce);
        let head = [&NUMBERED[..], &self.number, &nonce].concat();
        let end = head.len() + length.len() + capacity.max(input.len());
        // The only copy of the input becomes the ciphertext. It must not move before that.
        let mut sealed = Zeroizing::new(Vec::with_capacity(end + TAG_BYTES));
        [&head, &length[..], input].iter().for_each(|part| sealed.extend_from_slice(part));
        sealed.resize(end, 0);
        let filled = &mut sealed[head.len()..];
        let tag = self.cipher.encrypt_in_place(&nonce, task.0.as_bytes(), filled);
        sealed.extend_from_slice(&tag.map_err(|_| SealError)?);
        Ok(std::mem::take(&mut *sealed))
    }
}

impl fmt::Debug for DataKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("DataKey(redacted)")
    }
}

#[derive(Debug, thiserror::Error)]
pub enum DataKeyError {
    #[error("data key file {path}: {source}")]
    Io { path: PathBuf, source: std::io::Error },
    /// The inputs of the store are encrypted with another key.
    #[error(
        "data key file {path} is missing or holds another key than this store's inputs are sealed \
         with; restore it from a backup"
    )]
    NotTheStores { path: PathBuf },
    /// The file does not contain valid keys.
    #[error(
        "data key file {path} must hold a key of 64 hexadecimal digits on each line, and {} keys \
         at most; correct it from your copy of the keys, inputs cannot be opened without them",
        KEYS_MAX
    )]
    Malformed { path: PathBuf },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum OpenError {
    /// The input is encrypted with a key that is missing in this node's file. Another node may have
    /// it.
    #[error(
        "the stored input is sealed with a data key that this node does not have: storage.key_file \
         must hold it"
    )]
    UnknownKey,
    /// The input is damaged, or encrypted with another key or for another task.
    #[error("the stored input cannot be opened with this node's data key")]
    Unreadable,
}

#[derive(Debug, thiserror::Error)]
pub enum OpenInputError {
    #[error(transparent)]
    Sealed(#[from] OpenError),
    /// The input was decrypted, but is invalid.
    #[error("the stored input cannot be decoded: {0}")]
    Decode(#[from] codec::CodecError),
}

/// The input is longer than the cipher allows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the input is too large to be sealed")]
pub struct SealError;

impl DataKey {
    fn new(keys: Keys) -> Self {
        Self(keys.into(), HeldKeys::default())
    }

    #[must_use]
    pub fn from_bytes(bytes: &[u8; KEY_BYTES]) -> Self {
        Self::new(Keys { first: OneKey::new(bytes), earlier: Vec::new() })
    }

    /// Reads the keys from a file with 64 hexadecimal digits on each line. The first line is the
    /// current key, and further lines are earlier keys. If the file does not exist, creates it with
    /// a new key and makes it readable only by its owner.
    ///
    /// # Errors
    /// Fails if the file cannot be read or written, or does not contain valid keys.
    pub fn load_or_create(path: &Path) -> Result<Self, DataKeyError> {
        let io = |source| DataKeyError::Io { path: path.into(), source };
        if let Some(key) = Self::load(path)? {
            return Ok(key);
        }
        let mut bytes = Zeroizing::new([0; KEY_BYTES]);
        UnwrapErr(SysRng).fill_bytes(bytes.as_mut());
        // The line ends with a line break, so that another key can be appended.
        let line = Zeroizing::new(hex::encode(bytes.as_ref()) + "\n");
        zkpnet_system::git::write_secret(path, line.as_bytes()).map_err(io)?;
        Ok(Self::from_bytes(&bytes))
    }

    /// Like [`Self::load_or_create`], but returns `None` if the file does not exist.
    ///
    /// # Errors
    /// Fails if the file cannot be read or does not contain valid keys.
    pub fn load(path: &Path) -> Result<Option<Self>, DataKeyError> {
        match std::fs::read(path).map(Zeroizing::new) {
            Ok(bytes) => {
                let malformed = || DataKeyError::Malformed { path: path.into() };
                let text = zkpnet_text::decode(&bytes).map_err(|error| match error {
                    zkpnet_text::TextError::NotUtf8 { .. } => malformed(),
                    _ => DataKeyError::Io { path: path.into(), source: error.into() },
                })?;
                let key = |line: &str| {
                    let mut bytes = Zeroizing::new([0; KEY_BYTES]);
                    hex::decode_to_slice(line, bytes.as_mut()).map_err(|_| malformed())?;
                    Ok(OneKey::new(&bytes))
                };
                let lines = text.lines().map(str::trim).filter(|line| !line.is_empty());
                let mut keys = lines.map(key).collect::<Result<Vec<_>, _>>()?;
                if keys.is_empty() || keys.len() > KEYS_MAX {
                    return Err(malformed());
                }
                let first = keys.remove(0);
                Ok(Some(Self::new(Keys { first, earlier: keys })))
            }
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(None),
            Err(source) => Err(DataKeyError::Io { path: path.into(), source }),
        }
    }

    /// Loads the data key of a store. The file must contain the key that the store last used for
    /// encryption. Creates a key if neither the file nor the store exists.
    ///
    /// The store keeps a one-way digest of that key in `marker`. Without this check, a lost or
    /// exchanged key file would be noticed only when the open tasks fail one by one, because their
    /// inputs can never be decrypted.
    ///
    /// # Errors
    /// Like [`Self::load_or_create`]. Also fails if the file does not contain the store's key.
    pub fn for_store(path: &Path, marker: &Path) -> Result<Self, DataKeyError> {
        let io = |source| DataKeyError::Io { path: marker.into(), source };
        let remembered = match std::fs::read_to_string(marker) {
            Ok(text) => Some(text),
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => None,
            Err(error) => return Err(io(error)),
        };
        if remembered.is_some() && !path.try_exists().map_err(io)? {
            return Err(DataKeyError::NotTheStores { path: path.into() });
        }
        let key = Self::load_or_create(path)?;
        match remembered {
            Some(text) if text.trim() == key.key_fingerprint() => Ok(key),
            Some(text) if !key.has(text.trim()) => {
                Err(DataKeyError::NotTheStores { path: path.into() })
            }
            _ => write_private(marker, key.key_fingerprint().as_bytes()).map_err(io).map(|()| key),
        }
    }

    /// The current key without the earlier ones.
    pub fn first_alone(&self) -> Self {
        Self::new(Keys { first: self.0.get().first.clone(), earlier: Vec::new() })
    }

    /// Gives all clones the keys of `new`, after the store's `marker` names its first one. Blocks.
    pub fn replace(&self, new: &Self, marker: &Path) -> Result<(), DataKeyError> {
        write_private(marker, new.key_fingerprint().as_bytes())
            .map_err(|source| DataKeyError::Io { path: marker.into(), source })?;
        self.0.set(Keys::clone(&new.0.get()));
        Ok(())
    }

    /// Encrypts a secret under the data key. All of up to `room` bytes have the same encrypted
    /// length.
    ///
    /// # Errors
    /// Fails only for inputs of 4 GiB or more.
    pub fn seal(&self, task: TaskId, input: &[u8], capacity: usize) -> Result<Vec<u8>, SealError> {
        self.seal_input(task, input, capacity, &TaskOptions::default())
    }

    /// Encrypts a task's input. One that is not kept gets a key that only this process holds.
    pub fn seal_input(
        &self,
        task: TaskId,
        input: &[u8],
        capacity: usize,
        options: &TaskOptions,
    ) -> Result<Vec<u8>, SealError> {
        match options.keeps_inputs {
            true => self.0.get().first.encrypt(task, input, capacity),
            false => self.1.make(task).encrypt(task, input, capacity),
        }
    }

    /// Decrypts the input of a task.
    ///
    /// # Errors
    /// See [`OpenError`].
    pub fn open(&self, task: TaskId, sealed: &[u8]) -> Result<Zeroizing<Vec<u8>>, OpenError> {
        Ok(self.decrypt(task, sealed)?.input)
    }

    /// Decrypts and decodes the input of a task.
    ///
    /// # Errors
    /// See [`OpenInputError`].
    pub fn open_input(&self, task: TaskId, sealed: &[u8]) -> Result<CircuitInput, OpenInputError> {
        Ok(codec::decode(&self.open(task, sealed)?)?)
    }

    /// The digest of the blob that a task's sealed input refers to, if it refers to one.
    pub fn hidden_input(&self, task: TaskId, sealed: &[u8]) -> Result<Option<Digest>, OpenError> {
        match &self.open_input(task, sealed) {
            // The ledger lists the blobs of such tasks.
            _ if Self::is_not_kept(sealed) => Ok(None),
            Ok(CircuitInput::User(input)) => {
                Ok(InputFile::referred_to(&input.inputs).map(|file| *file.digest()))
            }
            Ok(_) | Err(OpenInputError::Decode(_)) => Ok(None),
            Err(OpenInputError::Sealed(error)) => Err(*error),
        }
    }

    /// Encrypts an input again with the current key. Returns `None` if it already uses that key,
    /// or is not kept.
    ///
    /// # Errors
    /// Like [`Self::open`].
    pub fn reseal(&self, task: TaskId, sealed: &[u8]) -> Result<Option<Vec<u8>>, OpenError> {
        let is_current =
            |(number, _): (&[u8; NUMBER_BYTES], _)| *number == self.0.get().first.number;
        if Self::is_not_kept(sealed) || number_of(sealed).is_some_and(is_current) {
            return Ok(None);
        }
        let Opened { input, capacity } = self.decrypt(task, sealed)?;
        let resealed = self.seal(task, &input, capacity);
        resealed.map(Some).map_err(|_| OpenError::Unreadable)
    }

    fn decrypt(&self, task: TaskId, sealed: &[u8]) -> Result<Opened, OpenError> {
        let numbered = number_of(sealed);
        if let Some((_, rest)) = numbered.filter(|_| Self::is_not_kept(sealed)) {
            let filled = self.1.of(task).and_then(|key| key.decrypt(task, rest));
            return filled.and_then(Opened::from_filled).ok_or(OpenError::Unreadable);
        }
        let all = self.0.get();
        let keys = || std::iter::once(&all.first).chain(&all.earlier);
        let named = numbered
            .and_then(|(number, rest)| Some((keys().find(|key| key.number == *number)?, rest)));
        if let Some(filled) = named.and_then(|(key, rest)| key.decrypt(task, rest)) {
            return Opened::from_filled(filled).ok_or(OpenError::Unreadable);
        }
        // A stored input may have neither a key number nor padding.
        let by_any = keys().find_map(|key| key.decrypt(task, sealed));
        let by_any = by_any.map(|input| Opened { input, capacity: 0 });
        let is_of_another_key = numbered.is_some() && named.is_none();
        by_any.ok_or(if is_of_another_key { OpenError::UnknownKey } else { OpenError::Unreadable })
    }

    /// Returns the fingerprint of the current key. It reveals nothing about the key, and is the
    /// same on every coordinator that has this key.
    #[must_use]
    pub fn key_fingerprint(&self) -> String {
        self.0.get().first.key_fingerprint()
    }

    /// Returns the fingerprints of all keys, separated by commas. The current key comes first.
    #[must_use]
    pub fn key_fingerprints(&self) -> String {
        let all = self.0.get();
        let keys = std::iter::once(&all.first).chain(&all.earlier);
        keys.map(OneKey::key_fingerprint).collect::<Vec<_>>().join(",")
    }

    /// The key that seals the logins of people. All coordinators with this data key have the same.
    #[must_use]
    pub fn login_secret(&self) -> [u8; KEY_BYTES] {
        // No tenant has this number.
        self.fingerprint(TenantId(u64::MAX), b"logins of people").0
    }

    /// Whether one of the keys has this fingerprint.
    #[must_use]
    pub fn has(&self, print: &str) -> bool {
        self.key_fingerprints().split(',').any(|own| own == print)
    }

    #[must_use]
    pub fn has_earlier(&self) -> bool {
        !self.0.get().earlier.is_empty()
    }

    /// Returns the keyed hash of a text, which differs for each tenant. Without the key the hash
    /// reveals nothing about the text.
    #[must_use]
    pub fn fingerprint(&self, tenant: TenantId, request: &[u8]) -> Digest {
        self.0.get().first.fingerprint(tenant, request)
    }
}

/// A decrypted input.
struct Opened {
    input: Zeroizing<Vec<u8>>,
    /// The length to which it was padded.
    capacity: usize,
}

impl Opened {
    /// Removes the input's length and the padding in place.
    fn from_filled(mut input: Zeroizing<Vec<u8>>) -> Option<Self> {
        let (length, padded): (&Length, _) = input.split_first_chunk()?;
        let length = u32::from_le_bytes(*length) as usize;
        let capacity = padded.len();
        input.drain(..size_of::<Length>());
        input.truncate(length);
        (length <= capacity).then_some(Self { input, capacity })
    }
}

/// Returns the number of the key that encrypted the input, and the remaining bytes.
fn number_of(sealed: &[u8]) -> Option<(&[u8; NUMBER_BYTES], &[u8])> {
    sealed.strip_prefix(&NUMBERED)?.split_first_chunk()
}

#[cfg(test)]
mod tests {
    use super::*;
    use chacha20poly1305::aead::{Aead, KeyInit, Payload};
    use chacha20poly1305::{XChaCha20Poly1305, XNonce};

    fn task(n: u128) -> TaskId {
        TaskId(uuid::Uuid::from_u128(n))
    }

    #[test]
    fn an_input_opens_for_its_own_task_only() {
        let key = DataKey::from_bytes(&[7; 32]);
        let sealed = key.seal(task(1), b"a witness", 0).unwrap();
        assert_eq!(key.open(task(1), &sealed).unwrap().as_slice(), b"a witness");
        assert_eq!(key.open(task(2), &sealed), Err(OpenError::Unreadable));
        assert_eq!(
            DataKey::from_bytes(&[8; 32]).open(task(1), &sealed),
            Err(OpenError::UnknownKey)
        );
    }

    #[test]
    fn every_damaged_byte_is_noticed() {
        let key = DataKey::from_bytes(&[7; 32]);
        let sealed = key.seal(task(1), b"a witness", 0).unwrap();
        for position in 0..sealed.len() {
            let mut damaged = sealed.clone();
            damaged[position] ^= 1;
            assert!(key.open(task(1), &damaged).is_err(), "byte {position}");
            assert!(key.open(task(1), &sealed[..position]).is_err(), "cut to {position}");
        }
    }

    #[test]
    fn the_sealed_form_holds_neither_the_input_nor_its_length() {
        let key = DataKey::from_bytes(&[7; 32]);
        let sealed = |input: &[u8]| key.seal(task(1), input, 40).unwrap();
        assert!(!sealed(b"a witness of some length").windows(4).any(|window| window == b"witn"));
        assert_eq!(sealed(b"").len(), sealed(&[1; 40]).len());
        assert_eq!(key.open(task(1), &sealed(b"short")).unwrap().as_slice(), b"short");
        assert_eq!(
            key.open(task(1), &sealed(&[3; 50])).unwrap().as_slice(),
            [3; 50],
            "longer than its room"
        );
    }

    /// Encrypts like `seal` of version 0.1.0.
    fn sealed_by_0_1_0(key: [u8; 32], input: &[u8]) -> Vec<u8> {
        let nonce = [5; NONCE_BYTES];
        let id = task(1);
        let payload = Payload { msg: input, aad: id.0.as_bytes() };
        let cipher = XChaCha20Poly1305::new((&key).into());
        [nonce.as_slice(), &cipher.encrypt(&XNonce::from(nonce), payload).unwrap()].concat()
    }

    #[test]
    fn inputs_are_opened_and_sealed_anew_while_a_key_replaces_another() {
        let folder = tempfile::tempdir().unwrap();
        let keys = |bytes: &[u8]| {
            let path = folder.path().join("data.key");
            let lines: Vec<String> = bytes.iter().map(|byte| hex::encode([*byte; 32])).collect();
            std::fs::write(&path, lines.join("\n")).unwrap();
            DataKey::load(&path).unwrap().unwrap()
        };
        let old = keys(&[1]);
        let new = keys(&[2]);
        let before = keys(&[1, 2]);
        let after = keys(&[2, 1]);
        for sealed in [old.seal(task(1), b"x", 9).unwrap(), sealed_by_0_1_0([1; 32], b"x")] {
            assert_eq!(after.open(task(1), &sealed).unwrap().as_slice(), b"x");
            let resealed = after.reseal(task(1), &sealed).unwrap().unwrap();
            assert_eq!(new.open(task(1), &resealed).unwrap().as_slice(), b"x");
            assert_eq!(before.open(task(1), &resealed).unwrap().as_slice(), b"x");
            assert_eq!(
                after.reseal(task(1), &resealed).unwrap(),
                None,
                "it is sealed with the present key"
            );
            assert_eq!(old.open(task(1), &resealed), Err(OpenError::UnknownKey));
        }
        assert_eq!(
            (before.key_fingerprint(), after.key_fingerprint()),
            (old.key_fingerprint(), new.key_fingerprint())
        );
        assert_eq!(
            after.key_fingerprints(),
            format!("{},{}", new.key_fingerprint(), old.key_fingerprint())
        );
    }

    #[test]
    fn a_store_follows_its_key_file_through_a_replacement_and_not_beyond() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("data.key");
        let marker = folder.path().join("data-key.id");
        let open_with = |bytes: &[u8]| {
            let lines: Vec<String> = bytes.iter().map(|byte| hex::encode([*byte; 32])).collect();
            std::fs::write(&path, lines.join("\n")).unwrap();
            DataKey::for_store(&path, &marker)
        };
        for good in [&[1][..], &[1, 2], &[2, 1], &[2]] {
            assert!(open_with(good).is_ok(), "{good:?}");
        }
        assert!(
            matches!(open_with(&[1]), Err(DataKeyError::NotTheStores { .. })),
            "it seals with the second by now"
        );
    }

    #[test]
    fn a_key_file_is_made_once_and_is_its_owners_alone() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("data.key");
        let sealed = DataKey::load_or_create(&path).unwrap().seal(task(1), b"x", 0).unwrap();
        assert_eq!(
            DataKey::load_or_create(&path).unwrap().open(task(1), &sealed).unwrap().as_slice(),
            b"x"
        );
        assert!(
            std::fs::read(&path).unwrap().ends_with(b"\n"),
            "a key that is appended would join this one"
        );
        #[cfg(unix)]
        assert_eq!(
            std::os::unix::fs::PermissionsExt::mode(&path.metadata().unwrap().permissions())
                & 0o777,
            0o600
        );
    }

    #[test]
    fn a_store_takes_no_key_but_its_own() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("data.key");
        let marker = folder.path().join("data-key.id");
        let sealed = DataKey::for_store(&path, &marker).unwrap().seal(task(1), b"x", 0).unwrap();
        assert!(DataKey::for_store(&path, &marker).unwrap().open(task(1), &sealed).is_ok());
        let own = std::fs::read_to_string(&path).unwrap();
        assert!(!std::fs::read_to_string(&marker).unwrap().contains(own.trim()));
        std::fs::remove_file(&path).unwrap();
        assert!(matches!(
            DataKey::for_store(&path, &marker),
            Err(DataKeyError::NotTheStores { .. })
        ));
        assert!(!path.exists(), "a key was made in place of the lost one");
        std::fs::write(&path, hex::encode([9; 32])).unwrap();
        assert!(matches!(
            DataKey::for_store(&path, &marker),
            Err(DataKeyError::NotTheStores { .. })
        ));
        std::fs::write(&path, own).unwrap();
        assert!(DataKey::for_store(&path, &marker).is_ok());
    }

    #[test]
    fn a_damaged_key_file_is_refused_and_kept() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("data.key");
        std::fs::write(&path, "abc").unwrap();
        assert!(matches!(DataKey::load_or_create(&path), Err(DataKeyError::Malformed { .. })));
        assert_eq!(std::fs::read_to_string(&path).unwrap(), "abc");
    }

    #[test]
    fn fingerprints_differ_between_tenants_and_between_keys() {
        let key = DataKey::from_bytes(&[7; 32]);
        let of = |tenant| key.fingerprint(TenantId(tenant), b"request");
        assert_eq!(of(1), of(1));
        assert_ne!(of(1), of(2));
        assert_ne!(of(1), DataKey::from_bytes(&[8; 32]).fingerprint(TenantId(1), b"request"));
    }
}
