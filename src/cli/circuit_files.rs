//! Finds the files of a circuit among the paths that `zkpnet circuit add` is given.

use super::Failure;
use anyhow::{Context as _, anyhow, bail};
use std::fs::File;
use std::io::Read as _;
use std::path::{Path, PathBuf};
use zkpnet_circom::foreign_kind;
use zkpnet_proof::circom::{compare_ceremony_headers, is_graph};

/// The kinds of files, as the API and their extensions name them.
const KINDS: [&str; 5] = ["r1cs", "wasm", "sym", "zkey", "ptau"];
/// The kind that a witness graph has too.
const GENERATOR: usize = 1;

/// At most one file of each kind, in the order of [`KINDS`].
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct CircuitFiles(pub(super) [Option<PathBuf>; 5]);

impl CircuitFiles {
    /// Adds files by their extensions or else their first bytes, and the files in circom's output
    /// folders. A file that was named wins over one in a folder.
    pub(super) fn with(mut self, paths: &[PathBuf]) -> anyhow::Result<Self> {
        let (folders, files): (Vec<_>, Vec<_>) = paths.iter().partition(|path| path.is_dir());
        for file in files {
            let kind = kind_of(file).map_or_else(|| kind_of_content(file), Ok)?;
            if let Some(other) = self.0[kind].replace(file.clone()) {
                bail!("{} and {} are both a .{}", other.display(), file.display(), KINDS[kind]);
            }
        }
        for folder in &folders {
            let found = self.of_one_circuit(files_in(folder)?);
            // A .ptau beside the files need not be that of the key, and checking it takes long.
            for (kind, slot) in
                self.0.iter_mut().enumerate().take(4).filter(|(_, slot)| slot.is_none())
            {
                let mut of_kind = of_kind(&found, kind).into_iter();
                *slot = of_kind.next().cloned();
                if let Some((first, second)) = slot.as_ref().zip(of_kind.next()) {
                    let shown = |file: &Path| super::printable(&file.to_string_lossy());
                    let first = shown(first);
                    let second = shown(second);
                    let kind = KINDS[kind];
                    bail!(
                        "there are several .{kind} files, such as {first} and {second}: name one"
                    );
                }
            }
        }
        for folder in folders {
            self.report_other_forms(&files_in(folder)?)?;
        }
        let [r1cs, _, _, zkey, ptau] = &self.0;
        if r1cs.is_none() && zkey.is_none() {
            bail!("a circuit needs a .zkey or an .r1cs");
        }
        if ptau.is_some() && (r1cs.is_none() || zkey.is_none()) {
            bail!("a ceremony is checked with three files: the .ptau, the .zkey and the .r1cs");
        }
        Ok(self)
    }

    /// In a folder of several circuits, a named key or generator selects the one with its name.
    fn of_one_circuit(&self, mut files: Vec<PathBuf>) -> Vec<PathBuf> {
        let name = self.name();
        let has_name = |file: &PathBuf| file.file_stem().is_some_and(|stem| *stem == *name);
        let circuits = of_kind(&files, 0);
        if self.0[0].is_none() && circuits.len() > 1 && circuits.into_iter().any(has_name) {
            files.retain(has_name);
        }
        files
    }

    /// Names a key or a generator that is missing only because it is in another form. With an
    /// `.r1cs` beside such a key, the service would otherwise make a new key.
    fn report_other_forms(&self, files: &[PathBuf]) -> anyhow::Result<()> {
        let [_, generator, _, key, _] = &self.0;
        let first_with = |endings: &[&str]| {
            let has_ending = |file: &&PathBuf| {
                let name = file.to_string_lossy().to_ascii_lowercase();
                endings.iter().any(|ending| name.ends_with(ending))
            };
            files.iter().filter(has_ending).find_map(|file| {
                let form = foreign_kind(&head_of(file).ok()?)?;
                Some(format!("{} is {form}", super::printable(&file.to_string_lossy())))
            })
        };
        let others = files.iter().filter(|file| self.named().all(|(_, taken)| taken != *file));
        for file in others.filter(|_| key.is_none()) {
            if let Some(form) = form_of_key(file) {
                let file = super::printable(&file.to_string_lossy());
                bail!(
                    "there is no .zkey: {file} is {form}; give the key with --zkey, or name the \
                     circuit's files instead of the folder"
                );
            }
        }
        if let (None, Some(form)) = (generator, first_with(&["wasm.br", "graph.bin"])) {
            super::print_note(&format!("the circuit gets no witness generator: {form}"));
        }
        Ok(())
    }

    /// Each file with its kind.
    pub(super) fn named(&self) -> impl Iterator<Item = (&'static str, &Path)> {
        KINDS.into_iter().zip(&self.0).filter_map(|(kind, file)| Some((kind, file.as_deref()?)))
    }

    /// The name that circom gave to the files.
    pub(super) fn name(&self) -> String {
        // Graphs often have names such as `graph.bin`.
        let is_telling = |(kind, file): &(&str, &Path)| *kind != "wasm" || kind_of(file).is_some();
        let stem = self.named().find(is_telling).and_then(|(_, file)| file.file_stem());
        stem.unwrap_or_default().to_string_lossy().into_owned()
    }

    /// The generator that circom wrote beside the constraints, if none was given.
    pub(super) fn forgotten_generator(&self) -> Option<PathBuf> {
        let [Some(r1cs), None, ..] = &self.0 else { return None };
        let name = self.name();
        let beside = [format!("{name}_js/{name}.wasm"), format!("{name}.wasm")];
        beside.into_iter().map(|file| r1cs.with_file_name(file)).find(|file| file.is_file())
    }
}

/// Refuses powers of tau that do not suit the key, before gigabytes are uploaded in vain.
pub(super) fn check_powers(ptau: &Path, key: &Path) -> Result<(), Failure> {
    if ptau.metadata().is_ok_and(|about| about.is_file() && about.len() == 0) {
        return Err(Failure::Usage(anyhow!("{} is empty", ptau.display())));
    }
    compare_ceremony_headers(ptau, key).map_err(|refusal| match refusal.is_of_system() {
        true => Failure::Usage(anyhow!("cannot read {}: {}", ptau.display(), refusal.reason)),
        false => Failure::Refused(anyhow!("{}: {}", ptau.display(), refusal.reason)),
    })
}

/// What a file is, if its content or its name shows that it is meant as a proving key.
fn form_of_key(file: &Path) -> Option<&'static str> {
    let name = file.file_name()?.to_string_lossy().to_ascii_lowercase();
    let is_telling = |word: &str| matches!(word, "pk" | "pkey" | "key" | "keys" | "params");
    let is_named = (name.contains("zkey")
        || name.contains("proving")
        || name.split(|letter: char| !letter.is_ascii_alphanumeric()).any(is_telling))
        && !name.contains("verif")
        && kind_of(file).is_none();
    let Ok(head) = head_of(file) else { return is_named.then_some("not readable") };
    let is_binary = str::from_utf8(&head).is_err_and(|error| error.error_len().is_some());
    match foreign_kind(&head) {
        Some(form) if form.contains("proving key") => Some(form),
        // snarkjs can write a key as JSON. Other texts are scripts, logs or checksums.
        Some("JSON") if !name.contains("zkey") && !name.contains("proving") => None,
        _ if !is_named => None,
        None => is_binary.then_some("in a form that zkpnet cannot read"),
        form => form,
    }
}

/// A graph has no fixed extension, and counts only if there is no `.wasm`, which checks assertions.
fn of_kind(files: &[PathBuf], kind: usize) -> Vec<&PathBuf> {
    let named: Vec<_> = files.iter().filter(|file| kind_of(file) == Some(kind)).collect();
    if kind != GENERATOR || !named.is_empty() {
        return named;
    }
    let has_graph = |file: &&PathBuf| head_of(file).is_ok_and(|head| is_graph(&head));
    files.iter().filter(has_graph).collect()
}

fn kind_of(file: &Path) -> Option<usize> {
    let extension = file.extension()?;
    KINDS.iter().position(|kind| extension.eq_ignore_ascii_case(kind))
}

fn kind_of_content(file: &Path) -> anyhow::Result<usize> {
    let shown = file.display();
    let unreadable = || format!("cannot read {shown}");
    // A pipe can be read only once, so it is taken for the constraints.
    if !file.metadata().with_context(unreadable)?.is_file() {
        return Ok(0);
    }
    let head = head_of(file).with_context(unreadable)?;
    if is_graph(&head) {
        return Ok(GENERATOR);
    }
    let content = foreign_kind(&head).unwrap_or("of an unknown kind");
    KINDS.iter().position(|kind| content.ends_with(&format!("(.{kind})"))).with_context(|| {
        format!(
            "{shown} is {content}; a circuit takes only the files of --r1cs, --wasm (or a witness \
             graph), --sym, --zkey and --ptau"
        )
    })
}

/// As many bytes as [`foreign_kind`] needs.
fn head_of(file: &Path) -> std::io::Result<Vec<u8>> {
    let mut head = Vec::new();
    File::open(file)?.take(1024).read_to_end(&mut head).map(|_| head)
}

/// The files in a folder, and in its folders `NAME_js`, where circom puts generators.
fn files_in(folder: &Path) -> anyhow::Result<Vec<PathBuf>> {
    let list = |folder: &Path| -> anyhow::Result<Vec<PathBuf>> {
        let entries =
            folder.read_dir().and_then(|all| all.map(|entry| Ok(entry?.path())).collect());
        entries.with_context(|| format!("cannot read {}", folder.display()))
    };
    let mut files = Vec::new();
    for path in list(folder)? {
        if path.is_dir() && path.to_string_lossy().ends_with("_js") {
            files.extend(list(&path)?);
        } else {
            files.push(path);
        }
    }
    // macOS writes a hidden file beside each file on foreign file systems.
    let is_hidden = |file: &PathBuf| {
        file.file_name().is_some_and(|name| name.as_encoded_bytes().starts_with(b"."))
    };
    // A link to a missing key must not look like a folder without a key.
    files.retain(|file| (file.is_file() || !file.exists()) && !is_hidden(file));
    files.sort();
    Ok(files)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn folder(files: &[&str]) -> tempfile::TempDir {
        let folder = tempfile::tempdir().unwrap();
        std::fs::create_dir(folder.path().join("pay_js")).unwrap();
        files.iter().for_each(|file| std::fs::write(folder.path().join(file), "x").unwrap());
        folder
    }

    #[test]
    fn the_folder_of_circom_gives_its_files_and_a_named_key_decides_among_several() {
        let files =
            ["pay.r1cs", "pay.SYM", "pay_js/pay.wasm", "._pay.r1cs", "0.zkey", "1.zkey", "a.ptau"];
        let folder = folder(&files);
        let path = |file: &str| folder.path().join(file);
        let refused = CircuitFiles::default().with(&[path("")]).unwrap_err().to_string();
        assert!(refused.contains("several .zkey files"), "{refused}");
        let found = CircuitFiles::default().with(&[path(""), path("1.zkey")]).unwrap();
        let expected = ["pay.r1cs", "pay_js/pay.wasm", "pay.SYM", "1.zkey"].map(path);
        assert!(found.named().map(|(_, file)| file).eq(&expected), "{found:?}");
        assert_eq!((found.name().as_str(), found.forgotten_generator()), ("pay", None));
    }

    #[test]
    fn a_named_key_selects_its_circuit_among_several() {
        let folder = folder(&["pay.r1cs", "pay_js/pay.wasm", "vote.r1cs", "vote.sym"]);
        let path = |file: &str| folder.path().join(file);
        let with_key = |key: &str| CircuitFiles::default().with(&[path(""), path(key)]);
        let found = with_key("keys/pay.zkey").unwrap();
        let expected = ["pay.r1cs", "pay_js/pay.wasm", "keys/pay.zkey"].map(path);
        assert!(found.named().map(|(_, file)| file).eq(&expected), "{found:?}");
        let refused = with_key("final.zkey").unwrap_err().to_string();
        assert!(refused.contains("several .r1cs files"), "{refused}");
        // Named constraints leave no doubt, so the folder's only key can have any name.
        std::fs::write(path("final.zkey"), "x").unwrap();
        let found = CircuitFiles::default().with(&[path(""), path("vote.r1cs")]).unwrap();
        assert_eq!(found.named().last(), Some(("zkey", path("final.zkey").as_path())));
    }

    #[test]
    fn a_key_in_another_form_is_named_unless_there_is_a_zkey() {
        let random: Vec<u8> = (0..=u8::MAX).rev().collect();
        let of_arkworks = [&random[..224], &2u64.to_le_bytes()].concat();
        for (name, content, remedy) in [
            ("pay.arkzkey", &of_arkworks[..], "zkey convert"),
            ("zkey.br", &random, "brotli -d"),
            ("pay.zkeyb", b"zkyb", "join them"),
            ("pay.zkey.gz", b"\x1f\x8b", "unpack it"),
            ("keys.zip", b"PK\x03\x04", "unpack it"),
            ("pay_final.bin", &of_arkworks[..], "zkey convert"),
        ] {
            let folder = folder(&["pay.r1cs"]);
            let path = |file: &str| folder.path().join(file);
            std::fs::write(path(name), content).unwrap();
            for given in [path(""), path(name)] {
                let refused = CircuitFiles::default().with(&[given]).unwrap_err().to_string();
                assert!(refused.contains(name) && refused.contains(remedy), "{refused}");
            }
            std::fs::write(path("pay.zkey"), "x").unwrap();
            let found = CircuitFiles::default().with(&[path("")]).unwrap();
            assert_eq!(found.named().last(), Some(("zkey", path("pay.zkey").as_path())));
        }
    }

    #[test]
    fn only_a_key_keeps_a_folder_from_being_added() {
        for (name, content, is_key) in [
            ("pay.final", &b"zkey"[..], true),
            ("pay.pk", b"\x01\xff\x02", true),
            ("proving_key.json", b"{}", true),
            ("pay.zkey.xz", b"version https://git-lfs", true),
            ("verification_key.json", b"{}", false),
            ("key.json", b"{}", false),
            ("make_zkey.sh", b"#!/bin/sh", false),
            ("source.tar.gz", b"\x1f\x8b", false),
        ] {
            let folder = folder(&["pay.r1cs"]);
            std::fs::write(folder.path().join(name), content).unwrap();
            let refused = CircuitFiles::default().with(&[folder.path().into()]).err();
            let is_named = refused.map(|error| error.to_string().contains(name));
            assert_eq!(is_named, is_key.then_some(true), "{name}");
        }
    }

    #[test]
    fn constraints_alone_name_the_generator_beside_them_and_a_generator_alone_is_no_circuit() {
        let folder = folder(&["pay.r1cs", "pay_js/pay.wasm"]);
        let path = |file: &str| folder.path().join(file);
        let alone = CircuitFiles::default().with(&[path("pay.r1cs")]).unwrap();
        assert_eq!(alone.forgotten_generator(), Some(path("pay_js/pay.wasm")));
        let refused = CircuitFiles::default().with(&[path("pay_js")]).unwrap_err();
        assert_eq!(refused.to_string(), "a circuit needs a .zkey or an .r1cs");
    }
}
