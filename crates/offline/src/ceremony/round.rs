//! The state of all keys of a folder after one participant, and the one hash that stands for it.

use anyhow::{Context as _, ensure};
use blake2::{Blake2b512, Digest as _};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use zkpnet_circom::Zkey;
use zkpnet_groth16::circom::steps::Tip;
use zkpnet_prover::files::Reader;

pub(super) type Hash = [u8; 64];

/// Files by their names without the extension.
pub(super) type Listing = BTreeMap<String, PathBuf>;

/// How far one key is.
#[derive(Clone, Copy)]
pub(super) struct Latest {
    pub(super) contributions: usize,
    /// That of the last contribution, which covers the circuit and all earlier contributions.
    /// Before the first one, it is the circuit hash.
    pub(super) hash: Hash,
}

impl Latest {
    pub(super) fn of(key: &mut Zkey<Reader>) -> anyhow::Result<Self> {
        Ok(match Tip::of_key(key.as_any_file())? {
            Some(tip) => Self { contributions: tip.number, hash: tip.hash },
            None => Self { contributions: 0, hash: key.setup_record()?.circuit_hash },
        })
    }
}

/// Keys with the same number of contributions.
pub(super) struct Round {
    pub(super) number: usize,
    pub(super) keys: BTreeMap<String, Hash>,
}

impl Round {
    pub(super) fn new(keys: BTreeMap<String, Latest>) -> anyhow::Result<Self> {
        let (first, Latest { contributions: number, .. }) =
            keys.first_key_value().context("there are no keys")?;
        for (name, Latest { contributions, .. }) in &keys {
            ensure!(
                contributions == number,
                "the keys are from different rounds: {first} has {number} contributions, and \
                 {name} has {contributions}"
            );
        }
        let number = *number;
        Ok(Self { number, keys: keys.into_iter().map(|(name, key)| (name, key.hash)).collect() })
    }

    /// `docs/ceremony.md` defines this, so that other tools can compute it.
    pub(super) fn hash(&self) -> Hash {
        let lines = self.keys.iter().map(|(name, hash)| format!("{} {name}\n", hex::encode(hash)));
        Blake2b512::digest(lines.collect::<String>()).into()
    }

    pub(super) fn to_json(&self) -> Value {
        let keys = self.keys.iter().map(|(name, hash)| (name, hex::encode(hash)));
        let keys = BTreeMap::from_iter(keys);
        json!({"round": self.number, "hash": hex::encode(self.hash()), "keys": keys})
    }
}

/// The files with this extension. Hidden ones are left out, such as those that macOS adds.
pub(super) fn list(folder: &Path, extension: &str) -> anyhow::Result<Listing> {
    let unreadable = || format!("cannot read the folder {}", folder.display());
    let mut files = Listing::new();
    for entry in fs::read_dir(folder).with_context(unreadable)? {
        let path = entry.with_context(unreadable)?.path();
        let stem = path.file_stem().unwrap_or_default();
        let is_hidden = stem.as_encoded_bytes().starts_with(b".");
        if !is_hidden && path.extension().is_some_and(|own| own == extension) {
            // A line break in a name would make the hash of a round ambiguous.
            let name = stem.to_str().filter(|name| !name.contains(char::is_control));
            let name = name.with_context(|| format!("the name of {path:?} is not plain text"))?;
            files.insert(name.to_owned(), path);
        }
    }
    Ok(files)
}

/// As [`list`], for a folder that must have such files.
pub(super) fn list_some(folder: &Path, extension: &str) -> anyhow::Result<Listing> {
    let files = list(folder, extension)?;
    ensure!(!files.is_empty(), "the folder {} has no .{extension} file", folder.display());
    Ok(files)
}

/// Fails if one of the files has no partner of the same name among the `others`.
pub(super) fn require_partners(
    files: &Listing,
    others: &Listing,
    (folder, extension): (&Path, &str),
) -> anyhow::Result<()> {
    files.iter().try_for_each(|(name, file)| {
        let folder = folder.display();
        ensure!(
            others.contains_key(name),
            "{folder} has no {name}.{extension}, but there is {}",
            file.display()
        );
        Ok(())
    })
}
