//! The programs for one circuit of one tenant.

use super::{ByteSize, Content, Node, NodeFault, Reason, Value, check_text, expected, quote};
use percent_encoding::{AsciiSet, CONTROLS, percent_decode_str, utf8_percent_encode};
use std::ops::RangeInclusive;
use std::path::Path;
use std::time::Duration;

const TIME_DEFAULT: Duration = Duration::from_secs(300);
/// The prover pool waits an hour for a proof.
const TIME: RangeInclusive<Duration> = Duration::from_millis(100)..=Duration::from_secs(3600);
const MEMORY_BYTES: RangeInclusive<u64> = 1 << 20..=64 << 40;
const TENANT_CHARS_MAX: usize = 40;
/// The characters that separate entries, keys and words in a single text.
const SEPARATORS: &AsciiSet = &CONTROLS.add(b',').add(b';').add(b' ').add(b'%');

/// An item of `worker.programs`. In a file it is a mapping. In a variable it is
/// `key=value;key=value`, with spaces between the words of a list, and with percent-encoding.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CircuitPrograms {
    pub tenant: String,
    /// SHA-256 of the circuit's `.r1cs`, or of its `.zkey` if it has none.
    pub digest: [u8; 32],
    /// The path of the program and its first arguments. Empty if there is none.
    pub witness: Vec<String>,
    pub prover: Vec<String>,
    /// `NAME=value`, or the name of one of the worker's own variables.
    pub environment: Vec<String>,
    pub time_max: Duration,
    pub memory_bytes_max: Option<ByteSize>,
}

impl CircuitPrograms {
    pub(crate) const KEYS: [&str; 7] =
        ["tenant", "digest", "witness", "prover", "environment", "time_max", "memory_bytes_max"];

    /// The key and the path of each program.
    pub(crate) fn paths(&self) -> impl Iterator<Item = (&'static str, &str)> {
        let commands = [("witness", &self.witness), ("prover", &self.prover)];
        commands.into_iter().filter_map(|(key, words)| Some((key, words.first()?.as_str())))
    }

    fn blank() -> Self {
        Self {
            tenant: "default".to_owned(),
            digest: [0; 32],
            witness: Vec::new(),
            prover: Vec::new(),
            environment: Vec::new(),
            time_max: TIME_DEFAULT,
            memory_bytes_max: None,
        }
    }

    fn set(&mut self, key: &str, words: Vec<String>) -> Result<(), Reason> {
        words.iter().try_for_each(|word| check_text(word))?;
        let text = words.join(" ");
        match key {
            "tenant" => self.tenant = tenant(text)?,
            "digest" => hex::decode_to_slice(&text, &mut self.digest).map_err(|_| {
                format!(
                    "expected a SHA-256 digest of 64 hexadecimal digits, found {}",
                    quote(&text)
                )
            })?,
            "witness" => self.witness = command(words)?,
            "prover" => self.prover = command(words)?,
            "environment" => self.environment = environment(words)?,
            "time_max" => {
                let time = Some(Duration::from_text(&text)?).filter(|time| TIME.contains(time));
                self.time_max = time.ok_or("is out of range: allowed is 100ms to 1h")?;
            }
            "memory_bytes_max" => {
                let size = Some(ByteSize::from_text(&text)?);
                let size = size.filter(|size| MEMORY_BYTES.contains(&size.bytes()));
                self.memory_bytes_max =
                    Some(size.ok_or("is out of range: allowed is 1MiB to 64TiB")?);
            }
            _ => return Err(format!("is unknown: the keys are {}", Self::KEYS.join(", "))),
        }
        Ok(())
    }

    fn complete(self) -> Result<Self, Reason> {
        if self.digest == [0; 32] {
            return Err("has no `digest`; `zkpnet circuit show` prints it".to_owned());
        }
        if self.paths().next().is_none() {
            return Err("has neither `witness` nor `prover`".to_owned());
        }
        Ok(self)
    }
}

fn tenant(name: String) -> Result<String, Reason> {
    let allowed = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-';
    // A coordinator would take such a name for a tenant's number, if no tenant has it.
    if name.parse::<u64>().is_ok() {
        return Err("a tenant whose name is a number cannot have programs".to_owned());
    }
    match (1..=TENANT_CHARS_MAX).contains(&name.len()) && name.bytes().all(allowed) {
        true => Ok(name),
        false => Err(format!("expected the name of a tenant, found {}", quote(&name))),
    }
}

fn command(words: Vec<String>) -> Result<Vec<String>, Reason> {
    match words.first().is_some_and(|path| Path::new(path).has_root()) {
        true => Ok(words),
        false => Err("must begin with the absolute path of a program".to_owned()),
    }
}

fn environment(items: Vec<String>) -> Result<Vec<String>, Reason> {
    let has_name = |item: &String| {
        let name = item.split('=').next().unwrap_or_default();
        name.starts_with(|first: char| !first.is_ascii_digit())
            && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_')
    };
    match items.iter().position(|item| !has_name(item)) {
        Some(position) => Err(format!("item {} is neither `NAME=value` nor `NAME`", position + 1)),
        None => Ok(items),
    }
}

/// The items of a list, or the words of a text. No shell is involved, so quotes mean nothing.
fn words_of(node: &Node) -> Result<Vec<String>, Reason> {
    let text = |node: &Node| match &node.content {
        Content::Scalar { text, .. } => Ok(text.to_string()),
        _ => Err("expected a text, or a list of texts".to_owned()),
    };
    match &node.content {
        Content::List(items) => items.iter().map(text).collect(),
        _ => Ok(text(node)?.split_whitespace().map(str::to_owned).collect()),
    }
}

impl Value for CircuitPrograms {
    const EXPECTED: &'static str =
        "the programs for a circuit, such as `digest=SHA256;witness=PATH`";

    fn from_text(text: &str) -> Result<Self, Reason> {
        let mut entry = Self::blank();
        let mut seen = Vec::new();
        for pair in text.split(';').filter(|pair| !pair.trim().is_empty()) {
            let (key, value) = pair.trim().split_once('=').ok_or_else(|| expected::<Self>(text))?;
            let decode = |word| percent_decode_str(word).decode_utf8_lossy().into_owned();
            let set = match seen.contains(&key) {
                true => Err("stands here twice".to_owned()),
                false => entry.set(key, value.split_whitespace().map(decode).collect()),
            };
            set.map_err(|reason| format!("{}: {reason}", quote(key)))?;
            seen.push(key);
        }
        entry.complete()
    }

    fn from_node(node: &Node) -> Result<Self, Vec<NodeFault>> {
        let whole = |reason| vec![NodeFault::new(node, reason)];
        let entries = match &node.content {
            Content::Map(entries) => entries,
            Content::Scalar { text, .. } => return Self::from_text(text).map_err(whole),
            Content::List(_) => return Err(whole("expected a mapping, found a list".to_owned())),
        };
        let mut entry = Self::blank();
        let mut faults = Vec::new();
        for (key, value) in entries {
            if !Self::KEYS.contains(&key.text.as_str()) {
                let unknown = Some(key.text.clone());
                faults.push(NodeFault { at: key.at, unknown, ..NodeFault::new(node, "") });
            } else if let Err(reason) =
                words_of(value).and_then(|words| entry.set(&key.text, words))
            {
                faults.push(NodeFault::new(value, reason).under(&format!(".{}", key.text)));
            }
        }
        if faults.is_empty() { entry.complete().map_err(whole) } else { Err(faults) }
    }

    fn render(&self) -> Option<String> {
        let words = |words: &[String]| {
            let words = words.iter().map(|word| utf8_percent_encode(word, SEPARATORS).to_string());
            Some(words.collect::<Vec<_>>().join(" ")).filter(|text| !text.is_empty())
        };
        let values = [
            Some(self.tenant.clone()),
            Some(hex::encode(self.digest)),
            words(&self.witness),
            words(&self.prover),
            words(&self.environment),
            self.time_max.render(),
            self.memory_bytes_max.render(),
        ];
        let pairs = Self::KEYS.iter().zip(values);
        let pairs = pairs.filter_map(|(key, value)| Some(format!("{key}={}", value?)));
        Some(pairs.collect::<Vec<_>>().join(";"))
    }
}
