//! Keys in bellman's format, which the built-in Merkle circuits use. They are blobs like any other,
//! except that their digest is BLAKE3. This module stores, finds and checks them.

use super::key_file::{KEY_BYTES_MAX, KeyFile, not_a_key};
use super::old_keys;
use super::sweep::Name;
use super::{FileError, Pin, Store, failed};
use std::fs::File;
use std::io::{BufWriter, Cursor, Write as _};
use zkpnet_circom::Curve;
use zkpnet_groth16::circom;
use zkpnet_ledger::{BlobId, BlobKind, Digest};
use zkpnet_proof::catalog::{self, CircuitSpec};
use zkpnet_proof::keys::PointChecks;
use zkpnet_proof::{Bytes32, CircuitInput, KeyError, KeyOrigin, MerkleWitness, ProvingKey};

/// The size of the largest key that another node or a backup can send.
pub const SENT_KEY_BYTES_MAX: u64 = old_keys::HEAD_BYTES_MAX + KEY_BYTES_MAX;

impl Store {
    /// Writes a key, and returns when it is safely on disk. Tasks that were accepted may wait for
    /// it, and it is small, so it may take the room that the store keeps free.
    ///
    /// # Errors
    /// Fails if the file system does.
    pub fn put_key(&self, key: &ProvingKey) -> Result<Pin, FileError> {
        let _pin = self.pin(key.digest());
        let mut draft = self.begin_as(BlobKind::BellmanKey, 0)?;
        let mut buffered = BufWriter::new(&mut draft);
        let written = key.write(&mut buffered).and_then(|()| buffered.flush());
        drop(buffered);
        written.map_err(failed("write to", &self.folder))?;
        draft.finish()
    }

    /// Reads a key that was checked when it came here. Its digest is checked again.
    ///
    /// # Errors
    /// Fails if the key does not exist, is damaged, or is not one for the circuit.
    pub fn load_key(
        &self,
        circuit: &'static CircuitSpec,
        digest: &Digest,
    ) -> Result<ProvingKey, KeyError> {
        match self.has(digest) {
            true => self.read_key(circuit, digest, PointChecks::AlreadyDone),
            false => self.read_pair(circuit, digest, PointChecks::AlreadyDone),
        }
    }

    /// A blob does not say how its key was made. So the key gets the origin that promises nothing.
    fn read_key(
        &self,
        circuit: &'static CircuitSpec,
        digest: &Digest,
        points: PointChecks,
    ) -> Result<ProvingKey, KeyError> {
        let path = self.path(digest);
        let bytes = self.read_key_file(digest, &path)?;
        KeyFile { path: &path, digest, bytes: &bytes }.parse(circuit, KeyOrigin::Dev, points)
    }

    /// Finds a key for the circuit. One that an operator has put into the folder comes first. If
    /// there are several, returns the one with the smallest digest.
    ///
    /// # Errors
    /// Fails if the folder cannot be read, or has an unreadable file that may be the missing key.
    pub fn find_key(&self, circuit: &CircuitSpec) -> Result<Option<Digest>, KeyError> {
        if let Some(digest) = self.find_pair(circuit)? {
            return Ok(Some(digest));
        }
        let keys = self.entries()?.into_iter().filter_map(|entry| {
            let Name::Complete(digest) = entry.name else { return None };
            let fits = ProvingKey::fits(circuit, File::open(&entry.path).ok()?);
            // No upload has a BLAKE3 digest as its name.
            (fits && self.has_sound(BlobId::bellman_key(digest))).then_some(digest)
        });
        Ok(keys.min())
    }

    /// Reads the key that [`Self::find_key`] finds, for a circuit that has none. A registered key
    /// decides permanently which proofs are valid, so only the key itself is believed.
    ///
    /// # Errors
    /// As [`Self::find_key`] and [`Self::load_key`].
    pub fn adopt_key(&self, circuit: &'static CircuitSpec) -> Result<Option<ProvingKey>, KeyError> {
        let Some(digest) = self.find_key(circuit)? else { return Ok(None) };
        if self.has_manifest(&digest) {
            return self.read_pair(circuit, &digest, PointChecks::AlreadyDone).map(Some);
        }
        match self.try_key(circuit, &digest) {
            Err(KeyError::OtherConstraints { .. }) => Ok(None),
            tried => tried.map(Some),
        }
    }

    /// Checks the key that an operator has chosen for a circuit, including every point. It is a
    /// stored key, or an uploaded file that bellman wrote. That gets the origin
    /// [`KeyOrigin::Imported`], and another digest.
    ///
    /// # Errors
    /// Fails if it is not a key for the circuit, or if anyone could forge proofs with an upload.
    pub fn chosen_key(
        &self,
        circuit: &'static CircuitSpec,
        digest: &Digest,
    ) -> Result<ProvingKey, KeyError> {
        let key = if self.has_manifest(digest) {
            self.read_pair(circuit, digest, PointChecks::Full)?
        } else if self.has_sound(BlobId::bellman_key(*digest)) {
            self.try_key(circuit, digest)?
        } else {
            self.import_key(circuit, digest)?
        };
        // This fails if the key does not have exactly the points that proofs need.
        let path = self.content_path(BlobId::bellman_key(*digest));
        key.prover().map_err(|error| not_a_key(&path, circuit, error))?;
        Ok(key)
    }

    /// Checks a blob of which no record says for which constraints it was made. A proof shows that.
    fn try_key(
        &self,
        circuit: &'static CircuitSpec,
        digest: &Digest,
    ) -> Result<ProvingKey, KeyError> {
        let _pin = self.pin(*digest);
        let key = self.read_key(circuit, digest, PointChecks::Full)?;
        let witness = MerkleWitness::open(&[Bytes32::new([1; 32])], 0);
        if witness.is_ok_and(|witness| key.prove(&CircuitInput::MerklePoseidon(witness)).is_ok()) {
            return Ok(key);
        }
        let circuit = circuit.name.to_owned();
        Err(KeyError::OtherConstraints { path: self.path(digest), circuit })
    }

    fn import_key(
        &self,
        circuit: &'static CircuitSpec,
        upload: &Digest,
    ) -> Result<ProvingKey, KeyError> {
        let path = self.path(upload);
        let bytes = self.read_key_file(upload, &path)?;
        let key = ProvingKey::parse(circuit, KeyOrigin::Imported, &bytes, PointChecks::Full)
            .map_err(|error| not_a_key(&path, circuit, error))?;
        circom::Verifier::from_bytes(Curve::Bls12_381, key.verifying_key().as_bytes())
            .map_err(|error| not_a_key(&path, circuit, error))?;
        Ok(key)
    }

    /// Checks a key that another node or a backup has sent, including every point. Does not store
    /// it.
    ///
    /// # Errors
    /// Fails if this is not the key with that digest, or not one for a circuit of this version.
    pub fn open_sent_key(&self, digest: &Digest, sent: &[u8]) -> Result<ProvingKey, KeyError> {
        let path = self.path(digest);
        if old_keys::is_bundle(sent) {
            return old_keys::open_bundle(&path, digest, sent);
        }
        let fits = |circuit: &&CircuitSpec| ProvingKey::fits(circuit, Cursor::new(sent));
        let Some(circuit) = catalog::all().iter().find(fits) else {
            return Err(KeyError::Content { path, reason: "it fits no circuit".to_owned() });
        };
        let file = KeyFile { path: &path, digest, bytes: sent };
        file.parse(circuit, KeyOrigin::Dev, PointChecks::Full)
    }

    /// Like [`Self::open_sent_key`], and stores the key.
    ///
    /// # Errors
    /// Also fails if the file system does.
    pub fn accept_key(&self, digest: &Digest, sent: &[u8]) -> Result<(), KeyError> {
        let key = self.open_sent_key(digest, sent)?;
        self.put_key(&key)?;
        self.forget_damaged_pair(digest);
        Ok(())
    }
}

#[cfg(test)]
pub(crate) mod tests;
