//! Writes the files that commands produce. An old file changes only when the new one is complete.
//! A command checks the places before its work, so that wrong arguments destroy nothing.

use crate::console::Console;
use crate::draft::{Draft, Readers, target_of};
use crate::file_kind::{FileKind, circuit_file_at, head_of};
use crate::location::{Target, write_to_memory};
use anyhow::{Context as _, bail, ensure};
use std::fs::{self, File, OpenOptions};
use std::io::{BufWriter, Write};
use std::path::{Path, is_separator};
use zkpnet_groth16::circom::steps::Output;
use zkpnet_system::{FileId, names_a_stream};

/// What a user can do about a file that is in the way.
const REMEDY: &str = "name another file, or delete this one";

/// As [`check_destinations`], for the commands with snarkjs' names. They have no `--force`, so each
/// output replaces only a file of its kind. It also tries whether the outputs can be written.
pub(crate) fn check_outputs(
    outputs: &[(&Path, FileKind)],
    inputs: &[&Path],
    console: &Console,
) -> anyhow::Result<()> {
    let Some((_, first)) = outputs.first() else { return Ok(()) };
    let paths: Vec<&Path> = outputs.iter().map(|(path, _)| *path).collect();
    check_destinations(&paths, first.extension(), inputs)?;
    for (path, kind) in outputs {
        console.keep_clear_of(path);
        if is_stream(path) {
            continue;
        }
        let name = path.display();
        let may_replace = kind
            .may_replace(&target_of(path))
            .with_context(|| format!("cannot tell whether {name} is a {}", kind.name()))?;
        ensure!(may_replace, "cannot write {name}: it exists, and is no {}; {REMEDY}", kind.name());
        try_draft(path)?;
    }
    Ok(())
}

fn try_draft(path: &Path) -> anyhow::Result<()> {
    let trial = Draft::new(path, Readers::Anyone);
    trial.map(drop).with_context(|| format!("cannot write {}", path.display()))
}

/// Fails if an output would replace an input, another output, or a circuit's file of another kind.
/// `kind` is the usual extension of the outputs.
pub fn check_destinations(outputs: &[&Path], kind: &str, inputs: &[&Path]) -> anyhow::Result<()> {
    let mut targets = Vec::new();
    for path in outputs {
        check_folder(path)?;
        if is_stream(path) {
            continue;
        }
        let name = path.display();
        let target = target_of(path);
        if let Some(found) = circuit_file_at(&target).filter(|found| *found != kind) {
            bail!("cannot write {name}: it exists, and is a .{found} file");
        }
        if let Some(input) = inputs.iter().find(|input| is_read_as(path, input)) {
            bail!("cannot write {name}: it is the input {}", input.display());
        }
        ensure!(!targets.contains(&target), "cannot write {name}: the outputs need a file each");
        targets.push(target);
    }
    Ok(())
}

/// Whether both lead to one file. The input `-` is standard input.
fn is_read_as(path: &Path, input: &Path) -> bool {
    let input =
        if input == Path::new("-") { FileId::of_standard_input() } else { FileId::at(input) };
    FileId::at(path).is_ok_and(|output| input.is_ok_and(|input| input == output))
}

fn check_folder(path: &Path) -> anyhow::Result<()> {
    let folder = path.parent().filter(|folder| !folder.as_os_str().is_empty());
    ensure!(folder.is_none_or(Path::is_dir), "cannot write {}: no such folder", path.display());
    // Without this, `a.zkey/` would pass for a new file, and then replace `a.zkey`.
    let bytes = path.as_os_str().as_encoded_bytes();
    let last = bytes.trim_suffix(b".").last();
    let is_folder = path.is_dir() || last.is_some_and(|byte| is_separator(char::from(*byte)));
    ensure!(!is_folder, "cannot write {}: it is a folder", path.display());
    Ok(())
}

/// Writes files that belong together. None is replaced until all are on the disk.
pub fn write_files(files: &[(&Path, &[u8])], readers: Readers) -> anyhow::Result<()> {
    let failed = |path: &Path| format!("cannot write {}", path.display());
    let mut drafts = Vec::new();
    for (path, content) in files {
        let draft = (!is_stream(path)).then(|| Draft::write(path, content, readers));
        drafts.push(draft.transpose().with_context(|| failed(path))?);
    }
    for ((path, content), draft) in files.iter().zip(drafts) {
        let written = match draft {
            Some(draft) => draft.replace_target(),
            None => OpenOptions::new()
                .append(true)
                .open(path)
                .and_then(|mut stream| stream.write_all(content)),
        };
        written.with_context(|| failed(path))?;
    }
    Ok(())
}

/// Writes a text of any size from its beginning to its end.
pub(super) fn write_text(
    to: &mut Target<'_>,
    readers: Readers,
    write: impl FnOnce(&mut dyn Write) -> anyhow::Result<()>,
) -> anyhow::Result<()> {
    let path = match to {
        Target::Path(path) => *path,
        Target::Memory(content) => return write_to_memory(content, |file| write(file)),
    };
    let fill = |file: &File| {
        let mut buffered = BufWriter::new(file);
        write(&mut buffered)?;
        Ok(buffered.flush()?)
    };
    if is_stream(path) {
        return fill(&OpenOptions::new().append(true).open(path)?);
    }
    let mut draft = Draft::new(path, readers)?;
    fill(draft.file())?;
    Ok(draft.publish()?)
}

pub(super) fn check_destination_for_key(to: &Target<'_>) -> anyhow::Result<()> {
    to.path().map_or(Ok(()), |path| check_destination_by_magic(path, b"zkey", "proving key"))
}

pub(super) fn check_destination_for_powers(to: &Target<'_>) -> anyhow::Result<()> {
    to.path().map_or(Ok(()), |path| check_destination_by_magic(path, b"ptau", ".ptau file"))
}

fn check_destination_by_magic(path: &Path, magic: &[u8; 4], kind: &str) -> anyhow::Result<()> {
    check_destination_for_large_file(path, kind, || Ok(magic.starts_with(&head_of(path, 4)?)))
}

/// As [`check_destinations`], for [`write_large_file`]. It also tries to write the file.
///
/// `may_replace` tells whether the file is missing, empty or a `kind`. So arguments in the wrong
/// order destroy nothing.
pub(super) fn check_destination_for_large_file(
    path: &Path,
    kind: &str,
    may_replace: impl FnOnce() -> std::io::Result<bool>,
) -> anyhow::Result<()> {
    check_folder(path)?;
    let is_file = !is_stream(path) && path != Path::new("-");
    ensure!(is_file, "cannot write {}: it is no regular file", path.display());
    let name = path.display();
    let may_replace =
        may_replace().with_context(|| format!("cannot tell whether {name} is a {kind}"))?;
    ensure!(may_replace, "cannot write {name}: it exists, and is no {kind}; {REMEDY}");
    try_draft(path)
}

/// Writes a file whose place was checked, without having it in memory. `write` may seek and read.
///
/// `write` should own an input that may be the same file, so that it is closed in time. On Windows,
/// not every file system can replace an open file.
pub(super) fn write_large_file<T>(
    to: &mut Target<'_>,
    console: &Console,
    write: impl FnOnce(&mut dyn Output) -> anyhow::Result<T>,
) -> anyhow::Result<T> {
    let path = match to {
        Target::Path(path) => *path,
        Target::Memory(content) => return write_to_memory(content, |file| write(file)),
    };
    let failed = || format!("cannot write {}", path.display());
    let mut draft = Draft::new(path, Readers::Anyone).with_context(failed)?;
    let made = write(draft.file())?;
    draft.publish_with(&|note| console.warn(note)).with_context(failed)?;
    Ok(made)
}

/// Whether the path is a pipe, a device or an open descriptor. A rename would destroy it.
fn is_stream(path: &Path) -> bool {
    names_a_stream(path) || fs::metadata(path).is_ok_and(|found| !found.is_file())
}
