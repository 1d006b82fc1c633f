//! `zkpnet zkey convert`: writes a proving key of arkworks as a `.zkey`.

use super::ConvertArgs;
use super::console::{Console, say};
use super::files::{open, open_key};
use crate::ExitStatus;
use crate::draft::{Draft, Readers};
use crate::location::Target;
use crate::output_file::check_destination_for_key;
use crate::test_keys::admit;
use anyhow::{Context as _, anyhow};
use std::path::Path;
use zkpnet_circom::ArkworksKey;
use zkpnet_groth16::circom::{ConvertError, convert_arkworks};

pub(super) fn convert_key(args: &ConvertArgs, console: &Console) -> anyhow::Result<ExitStatus> {
    let ConvertArgs { arkzkey, zkey, overwrite, test_keys } = args;
    let mut old = open("zkey", &arkzkey.into(), ArkworksKey::open)?;
    check_destination_for_key(&Target::Path(zkey))?;
    overwrite.check(zkey, || recorded_ceremony(zkey))?;
    super::instructions::choose(console)?;
    let failed = || format!("cannot write {}", zkey.display());
    let write = |choice| {
        let mut draft = Draft::new(zkey, Readers::Anyone).with_context(failed)?;
        let converted = console.long_step("converting the key", |progress, stop| {
            convert_arkworks(old.as_any_file(), draft.file(), choice, progress, stop)
        });
        converted.map(|_| draft).map_err(|error| match error {
            ConvertError::Write(cause) => anyhow!("{}: {cause}", failed()),
            other => other.into(),
        })
    };
    let is_forgeable =
        |error: &anyhow::Error| error.downcast_ref().is_some_and(ConvertError::is_forgeable);
    let written = admit("this key", write, is_forgeable, test_keys.choice(), console);
    let mut draft = written.with_context(|| format!("{} was not converted", arkzkey.display()))?;
    overwrite.check(zkey, || draft.difference())?;
    draft.publish().with_context(failed)?;
    let trust = "Keys of arkworks record no ceremony, so you must trust whoever made this one.";
    say("INFO", &format!("Wrote {}, with the same verification key. {trust}", zkey.display()));
    Ok(ExitStatus::Done)
}

/// The file may be the `.zkey` that the key of arkworks came from. Only that shows the ceremony.
fn recorded_ceremony(path: &Path) -> anyhow::Result<Option<&'static str>> {
    let mut key = open_key(&path.into())?;
    let has_contributions = key.has_setup_record() && !key.setup_record()?.contributions.is_empty();
    Ok(has_contributions.then_some("has the record of a ceremony, which the new key would lack"))
}
