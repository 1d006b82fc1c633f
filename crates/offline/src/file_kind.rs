//! Tells what an existing file is, so that an output replaces only a file of its own kind.
//!
//! Only the beginning is read, because a key as JSON can be larger than the memory. So an output
//! that another program left unfinished still has its kind.

use serde::Deserializer as _;
use serde::de::{IgnoredAny, MapAccess, Visitor};
use std::fmt;
use std::fs::File;
use std::io::{self, Read as _};
use std::path::Path;
use zeroize::Zeroizing;

/// The first bytes and the extensions of binary files. A witness graph begins like a witness.
const BINARY_KINDS: [(&[u8], &str); 6] = [
    (b"zkey", "zkey"),
    (b"ptau", "ptau"),
    (b"r1cs", "r1cs"),
    (b"\0asm", "wasm"),
    (b"wtns.graph", "graph"),
    (b"wtns", "wtns"),
];
/// Only their extension tells these files.
const TEXT_KINDS: [&str; 2] = ["circom", "sym"];
/// A contract's code follows its key, which has some hundred bytes for each public signal.
const TEXT_BYTES_MAX: u64 = 4 << 20;

/// What the commands with snarkjs' names write, apart from the files of a ceremony.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FileKind {
    Witness,
    Proof,
    PublicSignals,
    VerificationKey,
    Contract,
    WitnessJson,
    ConstraintsJson,
    KeyJson,
    PowersJson,
}

impl FileKind {
    pub(crate) const fn extension(self) -> &'static str {
        match self {
            Self::Witness => "wtns",
            Self::Contract => "sol",
            _ => "json",
        }
    }

    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Witness => "witness",
            Self::Proof => "proof",
            Self::PublicSignals => "list of public signals",
            Self::VerificationKey => "verification key",
            Self::Contract => "verifier contract",
            Self::WitnessJson => "witness as JSON",
            Self::ConstraintsJson => ".r1cs file as JSON",
            Self::KeyJson => "proving key as JSON",
            Self::PowersJson => ".ptau file as JSON",
        }
    }

    /// Whether the file is missing, empty or of this kind.
    pub(crate) fn may_replace(self, path: &Path) -> io::Result<bool> {
        if let Some(extension) = circuit_file_at(path) {
            return Ok(extension == self.extension());
        }
        let head = head_of(path, TEXT_BYTES_MAX)?;
        let text = zkpnet_text::decode(&head)
            .unwrap_or_else(|_| Zeroizing::new(String::from_utf8_lossy(&head).into_owned()));
        // Some builds of rapidsnark write their whole buffer.
        Ok(text.trim().is_empty() || self.begins_with(text.trim_end_matches('\0').trim()))
    }

    /// This includes what snarkjs writes for its other protocols, under the same names.
    fn begins_with(self, text: &str) -> bool {
        let members = members_of(text);
        let has =
            |names: &[&str]| names.iter().all(|name| members.iter().any(|member| member == name));
        // The inputs of a circuit that verifies proofs can have some of these members.
        let has_only =
            |names: &[&str]| members.iter().all(|member| names.contains(&member.as_str()));
        match self {
            Self::Witness => false,
            Self::Proof => {
                (has(&["pi_a"]) && has_only(&["pi_a", "pi_b", "pi_c", "protocol", "curve"]))
                    || has(&["protocol", "Wxi"])
                    || has(&["protocol", "polynomials"])
            }
            // rapidsnark writes `null` if there are none.
            Self::PublicSignals => text == "null" || numbers_of(text).is_some(),
            Self::VerificationKey => has(&["protocol", "nPublic"]) && !has(&["n8q"]),
            Self::Contract => text.contains("function verify") && text.contains("staticcall"),
            Self::WitnessJson => numbers_of(text).is_some_and(|mut all| all.next() == Some("1")),
            Self::ConstraintsJson => has(&["n8", "prime", "nVars"]),
            Self::KeyJson => has(&["protocol", "n8q"]),
            Self::PowersJson => has(&["q", "power", "contributions"]),
        }
    }
}

/// The usual extension of the file, if it is one of a circuit.
pub(crate) fn circuit_file_at(path: &Path) -> Option<&'static str> {
    let head = head_of(path, 10).ok().filter(|head| !head.is_empty())?;
    let binary = BINARY_KINDS.into_iter().find(|(magic, _)| head.starts_with(magic));
    let text = TEXT_KINDS
        .into_iter()
        .find(|kind| path.extension().is_some_and(|extension| extension == *kind));
    binary.map(|(_, kind)| kind).or(text)
}

/// The first bytes of a file. A missing file has none.
pub(crate) fn head_of(path: &Path, bytes_max: u64) -> io::Result<Zeroizing<Vec<u8>>> {
    let mut head = Zeroizing::new(Vec::new());
    if path.exists() {
        File::open(path)?.take(bytes_max).read_to_end(&mut head)?;
    }
    Ok(head)
}

/// The items of a flat JSON list of decimal numbers, whose end may be missing.
fn numbers_of(text: &str) -> Option<impl Iterator<Item = &str>> {
    let items = text.strip_prefix('[')?;
    let items = items.trim_suffix(']').split(',');
    let items = items.map(|item| item.trim().trim_matches('"'));
    items.clone().all(|item| item.bytes().all(|byte| byte.is_ascii_digit())).then_some(items)
}

/// The names in a JSON object, whose end may be missing.
fn members_of(text: &str) -> Vec<String> {
    struct Names<'a>(&'a mut Vec<String>);

    impl<'de> Visitor<'de> for Names<'_> {
        type Value = ();

        fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            f.write_str("an object")
        }

        fn visit_map<A: MapAccess<'de>>(self, mut object: A) -> Result<(), A::Error> {
            while let Some(name) = object.next_key()? {
                self.0.push(name);
                object.next_value::<IgnoredAny>()?;
            }
            Ok(())
        }
    }

    let mut names = Vec::new();
    // The names before an error count.
    let _ = serde_json::Deserializer::from_str(text).deserialize_map(Names(&mut names));
    names
}

#[cfg(test)]
mod tests {
    use super::FileKind::{self, *};

    #[test]
    fn outputs_of_other_programs_have_their_kind_and_similar_files_have_none() {
        let all = [Witness, Proof, PublicSignals, VerificationKey, Contract, WitnessJson, KeyJson];
        let file = tempfile::NamedTempFile::new().unwrap();
        let cases: [(&str, &[FileKind]); 13] = [
            (" \n", &all),
            ("{\"pi_a\":[],\"protocol\":\"groth16\"}\0\0", &[Proof]),
            ("\u{feff}{\"pi_a\": [\"12", &[Proof]),
            (r#"{"A": [], "Wxi": [], "protocol": "plonk"}"#, &[Proof]),
            (r#"{"pi_a": [], "secret": 7}"#, &[]),
            ("null", &[PublicSignals]),
            ("[]\0", &[PublicSignals]),
            (r#"["1", "18"]"#, &[PublicSignals, WitnessJson]),
            (r#"[{"secret": 7}]"#, &[]),
            (r#"{"IC": [], "nPublic": 1, "protocol": "groth16"}"#, &[VerificationKey]),
            (r#"{"protocol": "groth16", "n8q": 32, "nPublic": 1, "IC": [["#, &[KeyJson]),
            ("contract Vote { function cast() { verifier.verifyProof(); } }", &[]),
            ("\0\0\0\0", &[]),
        ];
        for (text, expected) in cases {
            std::fs::write(&file, text).unwrap();
            let found = all.into_iter().filter(|kind| kind.may_replace(file.path()).unwrap());
            assert_eq!(found.collect::<Vec<_>>(), expected, "{text}");
        }
    }
}
