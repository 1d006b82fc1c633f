//! Reads the files that people type or save: inputs, leaves, tasks, keys and tokens.
//!
//! Editors and shells add byte order marks, or write UTF-16. Every command reads such files here,
//! so all of them give the same result as for a clean file. Errors name the file, and never quote
//! it: it may be secret.

use crate::location::Input;
use anyhow::{Context as _, anyhow, ensure};
use serde::de::IgnoredAny;
use serde_json::Value;
use std::io::{self, Read as _};
use std::path::Path;
use zeroize::Zeroizing;
use zkpnet_circom::parse_json;
pub use zkpnet_prover::description::is_witness;

/// Maximum size of a task, a key or a proof. A key has some hundred bytes for each public signal.
const JSON_BYTES_MAX: u64 = zkpnet_export::snarkjs::MAX_BYTES as u64;
/// Maximum size of a file with a token or an API key.
const TOKEN_BYTES_MAX: u64 = 64 << 10;

/// Reads a file of at most `bytes_max` bytes. `-` is standard input.
pub fn read_bytes(file: &Path, bytes_max: u64) -> anyhow::Result<Zeroizing<Vec<u8>>> {
    read_input(&file.into(), bytes_max)
}

pub(crate) fn read_input(file: &Input, bytes_max: u64) -> anyhow::Result<Zeroizing<Vec<u8>>> {
    let mut bytes = Zeroizing::new(Vec::new());
    let limit = bytes_max.saturating_add(1);
    let read = if file.path() == Some(Path::new("-")) {
        io::stdin().lock().take(limit).read_to_end(&mut bytes)
    } else {
        file.source().open().and_then(|open| {
            // A witness is large, and a buffer that grows is copied and wiped again and again.
            bytes.try_reserve_exact(open.length.min(limit) as usize)?;
            open.take(limit).read_to_end(&mut bytes)
        })
    };
    read.with_context(|| format!("cannot read {file}"))?;
    ensure!(bytes.len() as u64 <= bytes_max, "{file} is larger than {bytes_max} bytes");
    Ok(bytes)
}

/// The text in the bytes of `file`.
pub fn decode(file: &Path, bytes: &[u8]) -> anyhow::Result<Zeroizing<String>> {
    zkpnet_text::decode(bytes).map_err(|error| anyhow!("{} {error}", file.display()))
}

pub fn read_text(file: &Path, bytes_max: u64) -> anyhow::Result<Zeroizing<String>> {
    decode(file, &read_bytes(file, bytes_max)?)
}

/// Reads a circuit's witness, or its inputs as UTF-8, and names the cause of a syntax error.
pub fn read_inputs(file: &Path, bytes_max: u64) -> anyhow::Result<Zeroizing<Vec<u8>>> {
    let bytes = read_bytes(file, bytes_max)?;
    if is_witness(&bytes) {
        return Ok(bytes);
    }
    let text = zkpnet_text::view(&bytes)
        .map_err(|error| anyhow!("{} is neither JSON nor a witness: it {error}", file.display()))?;
    ensure!(!text.trim().is_empty(), "{} is empty", file.display());
    // Skipping the values allows numbers of any size, but only reading them finds a trailing comma.
    let Err(skipped) = serde_json::from_str::<IgnoredAny>(&text) else {
        let changed = (text.as_ptr() != bytes.as_ptr()).then(|| text.as_bytes().to_vec());
        return Ok(changed.map_or(bytes, Zeroizing::new));
    };
    let read = parse_json(text.as_bytes()).err();
    let error =
        read.filter(|error| error.to_string().starts_with("trailing comma")).unwrap_or(skipped);
    Err(anyhow!("{} is not JSON: {error}", file.display()))
}

pub fn read_json(file: &Path) -> anyhow::Result<Value> {
    json_and_text(file).map(|(json, _)| json)
}

/// The text keeps the large numbers that a `Value` rounds.
pub(crate) fn json_and_text(file: &Path) -> anyhow::Result<(Value, Zeroizing<String>)> {
    let mut text = read_text(file, JSON_BYTES_MAX)?;
    // Some builds of rapidsnark write their whole buffer.
    let length = text.trim_end_matches(['\0', '\n', '\r']).len();
    text.truncate(length);
    ensure!(!text.trim().is_empty(), "{} is empty", file.display());
    // A syntax error has a line and a column, and none of the text.
    let json = parse_json(text.as_bytes());
    Ok((json.with_context(|| format!("{} is not JSON", file.display()))?, text))
}

/// Reads a token or an API key, without the white space around it. Of several tokens, the first
/// one counts.
pub fn read_token(file: &Path) -> anyhow::Result<String> {
    let text = read_text(file, TOKEN_BYTES_MAX).context("cannot read the token file")?;
    let token = text.trim();
    ensure!(!token.is_empty(), "the token file is empty: {}", file.display());
    let mut lines = token.split(['\r', '\n']).map(str::trim);
    let are_tokens = lines.clone().count() == 1 || lines.clone().all(|line| !line.contains(' '));
    ensure!(are_tokens, "the token file has several lines that are no tokens: {}", file.display());
    Ok(lines.next().unwrap_or_default().to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn syntax_errors_in_inputs_name_their_cause_and_quote_nothing() {
        let file = tempfile::NamedTempFile::new().unwrap();
        for (json, cause) in [
            ("\u{feff} \r\n", "is empty"),
            ("{\n\"salt\": secret}", "is not JSON: expected value at line 2 column 9"),
            ("{\"m\": 77,\r\n}", "is not JSON: trailing comma at line 2 column 1"),
            ("{\"m\": [77, ]}", "is not JSON: trailing comma at line 1 column 12"),
            (
                "{\0}\0",
                "is neither JSON nor a witness: it begins like UTF-16 text, but has no byte order \
                 mark; save it as UTF-8",
            ),
            ("{salt: 77}", "is not JSON: key must be a string at line 1 column 2"),
        ] {
            std::fs::write(&file, json).unwrap();
            let error = read_inputs(file.path(), 100).unwrap_err().to_string();
            assert_eq!(error, format!("{} {cause}", file.path().display()));
        }
    }
}
