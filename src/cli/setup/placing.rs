//! Decides what happens to each file of a host, and does it.
//!
//! A record says which bundle a host has, and what the last installation offered for each file. A
//! file that still has this content is replaced. One that the operator has changed stays, and so
//! does every secret, except in a rotation.

use super::bundle::Bundle;
use super::configuration::{HostFile, Kind};
use super::host::Host;
use super::system::{Owner, set_access, write};
use anyhow::{Context as _, bail, ensure};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use uuid::Uuid;

const RECORD: &str = "installed.json";
/// Root writes, and the service's group reads.
const MODE: u32 = 0o640;

#[derive(Deserialize, Serialize)]
pub(super) struct Record {
    plan: Uuid,
    host: Host,
    revision: u64,
    /// The digests of the files that are no secrets, by name.
    offered: BTreeMap<String, String>,
}

impl Record {
    pub(super) fn read(etc: &Path) -> anyhow::Result<Option<Self>> {
        let file = etc.join(RECORD);
        let parse = |bytes: Vec<u8>| {
            serde_json::from_slice(&bytes).with_context(|| format!("{} is damaged", file.display()))
        };
        read(&file)?.map(parse).transpose()
    }

    pub(super) fn admit(&self, bundle: &Bundle, etc: &Path) -> anyhow::Result<()> {
        let remedy = format!(
            "to give this machine another place, stop its services, and move {} and its data away",
            etc.display()
        );
        ensure!(self.plan == bundle.plan, "this machine belongs to another cluster; {remedy}");
        let own = &self.host;
        let other = &bundle.host;
        ensure!(own == other, "this machine is {own}, and the bundle is for {other}; {remedy}");
        ensure!(
            self.revision <= bundle.revision,
            "this machine has a newer bundle: install the latest one of `zkpnet cluster init`"
        );
        Ok(())
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Outcome {
    Written,
    Unchanged,
    Replaced,
    /// The operator has changed it, and the bundle has nothing new.
    Edited,
    /// The operator has changed it, and so has the bundle.
    Conflict,
    /// A secret that differs from the bundle's, or the certificate of such a key.
    OtherSecret,
}

impl Outcome {
    /// Whether the host keeps other contents than the bundle has.
    pub(super) const fn keeps_own(self) -> bool {
        matches!(self, Self::Edited | Self::Conflict | Self::OtherSecret)
    }

    pub(super) const fn in_words(self) -> &'static str {
        match self {
            Self::Written => "written",
            Self::Unchanged => "unchanged",
            Self::Replaced => "replaced",
            Self::Edited | Self::Conflict => "kept with your edits",
            Self::OtherSecret => "kept, but differs from the bundle",
        }
    }
}

/// Where the bundle's version of an edited file is put.
pub(super) fn proposal(path: &Path) -> PathBuf {
    path.with_added_extension("from-bundle")
}

/// The outcome for each file. Changes nothing.
pub(super) fn decide(
    files: &[HostFile],
    etc: &Path,
    record: Option<&Record>,
) -> anyhow::Result<Vec<Outcome>> {
    let mut outcomes: Vec<Outcome> = Vec::new();
    for file in files {
        let path = etc.join(&file.name);
        let offered = record.and_then(|record| record.offered.get(&file.name));
        let has_other_key = files.iter().zip(&outcomes).any(|(key, outcome)| {
            *outcome == Outcome::OtherSecret && file.kind == Kind::Certificate(key.name.clone())
        });
        outcomes.push(match read(&path)? {
            _ if has_other_key => Outcome::OtherSecret,
            None => Outcome::Written,
            Some(found) if found == file.content.as_bytes() => Outcome::Unchanged,
            Some(_) if record.is_none() => bail!(
                "{} is not from this bundle, so this machine may belong to another cluster; if it \
                 does not, move the file away",
                path.display()
            ),
            Some(_) if file.kind == Kind::Secret => Outcome::OtherSecret,
            Some(found) if offered == Some(&digest(&found)) => Outcome::Replaced,
            Some(_) if offered == Some(&digest(file.content.as_bytes())) => Outcome::Edited,
            Some(_) => Outcome::Conflict,
        });
    }
    Ok(outcomes)
}

/// Writes the files and then the record, so that an interrupted run can be repeated.
pub(super) fn position(
    bundle: &Bundle,
    files: &[(&HostFile, Outcome)],
    etc: &Path,
    record: Option<Record>,
    owner: Option<Owner>,
) -> anyhow::Result<()> {
    let mut offered = record.map(|record| record.offered).unwrap_or_default();
    for (file, outcome) in files {
        let path = etc.join(&file.name);
        let content = file.content.as_bytes();
        match outcome {
            Outcome::Written | Outcome::Replaced => write(&path, content, MODE, owner)?,
            Outcome::Conflict => write(&proposal(&path), content, MODE, owner)?,
            Outcome::Unchanged | Outcome::Edited | Outcome::OtherSecret => {}
        }
        // A file that was moved here may be readable by root alone. What a link leads to belongs to
        // another program.
        if path.symlink_metadata().is_ok_and(|found| found.is_file()) {
            set_access(&path, MODE, owner)?;
        }
        if file.kind != Kind::Secret && *outcome != Outcome::OtherSecret {
            offered.insert(file.name.clone(), digest(content));
        }
    }
    let plan = bundle.plan;
    let host = bundle.host.clone();
    let revision = bundle.revision;
    let record = serde_json::to_string_pretty(&Record { plan, host, revision, offered })? + "\n";
    write(&etc.join(RECORD), record.as_bytes(), MODE, owner)
}

fn digest(bytes: &[u8]) -> String {
    blake3::hash(bytes).to_hex().to_string()
}

fn read(path: &Path) -> anyhow::Result<Option<Vec<u8>>> {
    match std::fs::read(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        other => other.map(Some).with_context(|| format!("cannot read {}", path.display())),
    }
}
