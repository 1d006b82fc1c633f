//! A host's part in `zkpnet cluster rotate`: whether a bundle is a safe step from its files.

use super::configuration::{CA, DATA_KEY, HostFile, Kind, TOKEN};
use super::placing::Outcome;
use super::rotation::Secret;
use anyhow::ensure;
use std::path::Path;
use std::time::Duration;
use zkpnet_base::tls::{Issued, find_issuer};
use zkpnet_offline::typed_file::read_text;

const FILE_BYTES_MAX: u64 = 1 << 20;
/// A certificate that the operator has issued within this time counts as renewed.
const RENEWED_WITHIN: Duration = Duration::from_hours(30 * 24);

/// Lets the bundle replace a secret if that is one step of its rotation. Fails if the host would
/// miss the step, because the next one would cut it off.
pub(super) fn allow_step(
    secret: Secret,
    files: &[HostFile],
    outcomes: &mut [Outcome],
    etc: &Path,
) -> anyhow::Result<()> {
    let name = match secret {
        Secret::Certificates => return check_kept_certificates(files, outcomes, etc),
        Secret::Ca => CA,
        Secret::Token => TOKEN,
        Secret::DataKey => DATA_KEY,
    };
    let path = etc.join(name);
    for (file, outcome) in files.iter().zip(outcomes).filter(|(file, _)| file.name == name) {
        if outcome.keeps_own() {
            let found = read_text(&path, FILE_BYTES_MAX)?;
            ensure!(
                file.kind == Kind::Secret && is_one_step(&found, &file.content),
                "{} is not the file of `cluster init`, and stays: keep a copy if you need it, and \
                 move it away",
                path.display()
            );
            *outcome = Outcome::Replaced;
        }
    }
    Ok(())
}

/// A step keeps all secrets of a file, or else the first one, which is in use.
fn is_one_step(old: &str, new: &str) -> bool {
    let [old, new] = [old, new].map(|text| text.split_whitespace().collect::<Vec<_>>());
    old.iter().all(|secret| new.contains(secret)) || old.get(..1) == Some(&new)
}

/// A certificate of the cluster's CA that stays would expire, or lose its CA in the next step. One
/// of another CA, such as a gateway's public one, is no part of the rotation.
fn check_kept_certificates(
    files: &[HostFile],
    outcomes: &[Outcome],
    etc: &Path,
) -> anyhow::Result<()> {
    let is_renewed = |issued: Issued| {
        let age = issued.valid_since.elapsed().unwrap_or_default();
        issued.authority == 0 && age < RENEWED_WITHIN
    };
    for (file, _) in files.iter().zip(outcomes).filter(|(_, outcome)| outcome.keeps_own()) {
        let Kind::Certificate(key) = &file.kind else { continue };
        let path = etc.join(&file.name);
        ensure!(
            find_issuer(&path, &etc.join(CA))?.is_none_or(is_renewed),
            "{} cannot be renewed, because it or its key is not that of `cluster init`: move it and \
             {} away, or replace both with `zkpnet tls issue`",
            path.display(),
            etc.join(key).display()
        );
    }
    Ok(())
}
