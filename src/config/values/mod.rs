//! Converts text to typed values and back.
//!
//! Every type of a key implements [`Value`]. It describes what it expects, parses a text, and
//! prints itself so that parsing the output gives the same value. No text is converted to a type by
//! guessing: `yes` is not a boolean, `1e5` is not a number, and a text key keeps exactly the
//! characters that were written. Error messages quote the invalid text, unless it may hold a
//! secret.

mod bucket;
mod headers;
mod network;
mod programs;
mod subject;

pub use bucket::BucketUrl;
pub use headers::SecretHeaders;
pub(crate) use network::DatabaseHost;
pub use network::{Address, Host, HttpUrl, Network, Peer, WebOrigin};
pub use programs::CircuitPrograms;
pub use subject::SubjectGrant;

use super::quoting::{REDACTED, has_credentials, quote};
use super::yaml::{Content, Node, Position};
use serde::{Serialize, Serializer};
use std::fmt;
use std::path::PathBuf;
use std::time::Duration;
use zeroize::Zeroizing;

/// Maximum length of a value: the longest path that Linux accepts.
const TEXT_BYTES_MAX: usize = 4096;
/// Maximum length of a list. Raft groups with more than a dozen members are not sensible, and there
/// are fewer circuits than this to preload.
const LIST_ITEMS_MAX: usize = 64;

pub(crate) type Reason = String;

/// An error inside a value of a file, with its path below the key (`[0].address`) and its position.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct NodeFault {
    pub(crate) below: String,
    pub(crate) at: Position,
    pub(crate) reason: Reason,
    /// The name of the unknown key, if that is the error.
    pub(crate) unknown: Option<String>,
}

impl NodeFault {
    pub(crate) fn new(node: &Node, reason: impl Into<Reason>) -> Self {
        NodeFault { below: String::new(), at: node.at, reason: reason.into(), unknown: None }
    }

    fn under(mut self, prefix: &str) -> Self {
        self.below.insert_str(0, prefix);
        self
    }
}

/// A type that a configuration key may have.
pub(crate) trait Value: Sized {
    /// Description of a valid text, to follow the word "expected".
    const EXPECTED: &'static str;
    /// Whether a YAML scalar in quotes is refused, since quotes make it text. True for numbers and
    /// booleans.
    const PLAIN_ONLY: bool = false;
    /// Whether the key may be absent, or present and empty.
    const OPTIONAL: bool = false;
    const SECRET: bool = false;
    const LIST: bool = false;

    /// Parses the text of a variable, a flag or a default.
    fn from_text(text: &str) -> Result<Self, Reason>;

    /// The value if the key is absent and has no default.
    fn absent() -> Option<Self> {
        None
    }

    fn from_node(node: &Node) -> Result<Self, Vec<NodeFault>> {
        let text = scalar::<Self>(node).map_err(|fault| vec![fault])?;
        Self::from_text(text).map_err(|reason| vec![NodeFault::new(node, reason)])
    }

    /// The value as a number that can be compared with the key's limits.
    fn magnitude(&self) -> Option<u128> {
        None
    }

    /// The value as text, in the notation of the configuration. `None` if it is not set.
    fn render(&self) -> Option<String>;
}

/// The message for an invalid text.
fn expected<T: Value>(found: &str) -> Reason {
    if T::SECRET {
        return format!("expected {}", T::EXPECTED);
    }
    format!("expected {}, found the text {}", T::EXPECTED, quote(found))
}

fn scalar<T: Value>(node: &Node) -> Result<&str, NodeFault> {
    match &node.content {
        Content::Scalar { text, quoted } => {
            if node.is_blank() {
                return Err(NodeFault::new(
                    node,
                    format!("nothing is written here: expected {}", T::EXPECTED),
                ));
            }
            refuse_null(node)?;
            if *quoted && T::PLAIN_ONLY {
                return Err(NodeFault::new(
                    node,
                    format!("{} (without the quotes)", expected::<T>(text)),
                ));
            }
            Ok(text)
        }
        Content::List(_) => {
            Err(NodeFault::new(node, format!("expected {}, found a list", T::EXPECTED)))
        }
        Content::Map(_) => {
            Err(NodeFault::new(node, format!("expected {}, found a mapping", T::EXPECTED)))
        }
    }
}

/// Refuses a plain `null`: it could mean "not set" or the text "null".
fn refuse_null(node: &Node) -> Result<(), NodeFault> {
    match &node.content {
        Content::Scalar { text, quoted: false }
            if matches!(text.as_str(), "~" | "null" | "Null" | "NULL") =>
        {
            let reason = "null is not a value here: leave the key out, or put the text in quotes";
            Err(NodeFault::new(node, reason))
        }
        _ => Ok(()),
    }
}

impl<T: Value> Value for Option<T> {
    const EXPECTED: &'static str = T::EXPECTED;
    const PLAIN_ONLY: bool = T::PLAIN_ONLY;
    const OPTIONAL: bool = true;
    const SECRET: bool = T::SECRET;

    fn from_text(text: &str) -> Result<Self, Reason> {
        if text.is_empty() { Ok(None) } else { T::from_text(text).map(Some) }
    }

    fn absent() -> Option<Self> {
        Some(None)
    }

    fn from_node(node: &Node) -> Result<Self, Vec<NodeFault>> {
        let empty = matches!(&node.content, Content::Scalar { text, .. } if text.is_empty());
        if empty { Ok(None) } else { T::from_node(node).map(Some) }
    }

    fn magnitude(&self) -> Option<u128> {
        self.as_ref().and_then(Value::magnitude)
    }

    fn render(&self) -> Option<String> {
        self.as_ref().and_then(Value::render)
    }
}

/// In a single text the items are separated by commas. An empty text is the empty list.
impl<T: Value> Value for Vec<T> {
    const EXPECTED: &'static str = T::EXPECTED;
    const OPTIONAL: bool = true;
    const SECRET: bool = T::SECRET;
    const LIST: bool = true;

    fn from_text(text: &str) -> Result<Self, Reason> {
        if text.trim().is_empty() {
            return Ok(Vec::new());
        }
        let items: Vec<&str> = text.split(',').map(str::trim).collect();
        if items.len() > LIST_ITEMS_MAX {
            return Err(format!("at most {LIST_ITEMS_MAX} items, found {}", items.len()));
        }
        let mut values = Vec::with_capacity(items.len());
        for (index, item) in items.iter().enumerate() {
            if item.is_empty() {
                return Err(format!("item {} of the list is empty", index + 1));
            }
            let refusal = |reason| {
                // A comma or an `=` may have cut a secret off from its mark.
                let reason = if has_credentials(text) { expected::<T>(text) } else { reason };
                format!("item {}: {reason}", index + 1)
            };
            values.push(T::from_text(item).map_err(refusal)?);
        }
        Ok(values)
    }

    fn absent() -> Option<Self> {
        Some(Vec::new())
    }

    /// Accepts a sequence, or one text with commas as in a variable.
    fn from_node(node: &Node) -> Result<Self, Vec<NodeFault>> {
        let items = match &node.content {
            Content::List(items) => items,
            Content::Scalar { text, .. } => {
                refuse_null(node).map_err(|fault| vec![fault])?;
                return Self::from_text(text).map_err(|reason| vec![NodeFault::new(node, reason)]);
            }
            Content::Map(_) => {
                let reason = format!("expected a list, each item {}, found a mapping", T::EXPECTED);
                return Err(vec![NodeFault::new(node, reason)]);
            }
        };
        if items.len() > LIST_ITEMS_MAX {
            let reason = format!("at most {LIST_ITEMS_MAX} items, found {}", items.len());
            return Err(vec![NodeFault::new(node, reason)]);
        }
        let mut values = Vec::with_capacity(items.len());
        let mut faults = Vec::new();
        for (index, item) in items.iter().enumerate() {
            match T::from_node(item) {
                Ok(value) => values.push(value),
                Err(below) => {
                    faults.extend(below.into_iter().map(|fault| fault.under(&format!("[{index}]"))))
                }
            }
        }
        if faults.is_empty() { Ok(values) } else { Err(faults) }
    }

    fn render(&self) -> Option<String> {
        Some(self.iter().filter_map(Value::render).collect::<Vec<_>>().join(","))
    }
}

// Whole numbers, booleans, texts, paths, secrets, names, and enumerations.
//
// Numbers consist of decimal digits only: no sign, exponent or separator. Leading zeros are
// refused, because other programs read such numbers as octal.

macro_rules! whole_number {
    ($($ty:ty),*) => {$(
        impl Value for $ty {
            const EXPECTED: &'static str = "a whole number";
            const PLAIN_ONLY: bool = true;

            fn from_text(text: &str) -> Result<Self, Reason> {
                let digits = !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
                if !digits || (text.len() > 1 && text.starts_with('0')) {
                    return Err(expected::<Self>(text));
                }
                text.parse().map_err(|_| format!("the number is too large: at most {}", <$ty>::MAX))
            }

            fn magnitude(&self) -> Option<u128> {
                Some(u128::from(*self))
            }

            fn render(&self) -> Option<String> {
                Some(self.to_string())
            }
        }
    )*};
}
whole_number!(u16, u32, u64);

impl Value for bool {
    const EXPECTED: &'static str = "true or false";
    const PLAIN_ONLY: bool = true;

    fn from_text(text: &str) -> Result<Self, Reason> {
        match text.to_ascii_lowercase().as_str() {
            "true" => Ok(true),
            "false" => Ok(false),
            _ => Err(expected::<Self>(text)),
        }
    }

    fn render(&self) -> Option<String> {
        Some(self.to_string())
    }
}

/// Checks a text that is passed to system or library calls.
fn check_text(text: &str) -> Result<(), Reason> {
    if text.is_empty() {
        return Err("must not be empty".to_owned());
    }
    if text.len() > TEXT_BYTES_MAX {
        return Err(format!("longer than {TEXT_BYTES_MAX} bytes"));
    }
    if text.chars().any(char::is_control) {
        return Err("must not hold control characters".to_owned());
    }
    Ok(())
}

impl Value for String {
    const EXPECTED: &'static str = "a text";

    fn from_text(text: &str) -> Result<Self, Reason> {
        check_text(text).map(|()| text.to_owned())
    }

    fn render(&self) -> Option<String> {
        Some(self.clone())
    }
}

impl Value for PathBuf {
    const EXPECTED: &'static str = "a path";

    fn from_text(text: &str) -> Result<Self, Reason> {
        check_text(text)?;
        if text.trim().is_empty() {
            return Err("must not be blank".to_owned());
        }
        Ok(PathBuf::from(text))
    }

    fn render(&self) -> Option<String> {
        Some(self.display().to_string())
    }
}

/// A text that is redacted when printed and wiped when dropped.
///
/// `Debug`, `Display` and `Serialize` all print the same placeholder, so that not even the length
/// leaks. Wiping covers the copies that this crate makes, but not the operating system's copy of
/// the process's environment.
#[derive(Clone)]
pub struct Secret(Zeroizing<String>);

impl Secret {
    #[must_use]
    pub fn new(text: String) -> Self {
        Secret(Zeroizing::new(text))
    }

    /// The text itself. Use it only to send the secret to the peer that asks for it.
    #[must_use]
    pub fn expose(&self) -> &str {
        &self.0
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(REDACTED)
    }
}

impl fmt::Display for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(REDACTED)
    }
}

impl Serialize for Secret {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(REDACTED)
    }
}

impl Value for Secret {
    const EXPECTED: &'static str = "a text";
    const SECRET: bool = true;

    fn from_text(text: &str) -> Result<Self, Reason> {
        check_text(text).map(|()| Secret::new(text.to_owned()))
    }

    fn render(&self) -> Option<String> {
        Some(REDACTED.to_owned())
    }
}

/// Maximum length of an id. Ids appear in log lines, metric labels and every health response.
const ID_CHARS_MAX: usize = 64;

/// The id of a coordinator, a Raft node or a worker: 1 to 64 characters of `A–Z a–z 0–9 . _ -`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Id(String);

/// The name of a circuit: 1 to 64 characters of `a–z 0–9 -`, beginning and ending with a letter or
/// digit. A user's circuit can also be `NAME:TAG` or `TENANT/NAME:TAG`, with the characters that
/// users may choose. The prover checks whether such a circuit exists.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct CircuitName(String);

macro_rules! name {
    ($ty:ident) => {
        impl $ty {
            #[must_use]
            pub fn as_str(&self) -> &str {
                &self.0
            }
        }

        impl fmt::Display for $ty {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(&self.0)
            }
        }
    };
}
name!(Id);
name!(CircuitName);

impl Value for Id {
    const EXPECTED: &'static str = "an id of 1 to 64 letters, digits, `.`, `_` or `-`";

    fn from_text(text: &str) -> Result<Self, Reason> {
        if text.len() > ID_CHARS_MAX {
            return Err(format!("the id {} is longer than {ID_CHARS_MAX} characters", quote(text)));
        }
        let allowed = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'.' | b'_' | b'-');
        if text.is_empty() || !text.bytes().all(allowed) {
            return Err(expected::<Self>(text));
        }
        Ok(Id(text.to_owned()))
    }

    fn render(&self) -> Option<String> {
        Some(self.0.clone())
    }
}

impl Value for CircuitName {
    const EXPECTED: &'static str = "a circuit's name such as merkle-poseidon-4";

    fn from_text(text: &str) -> Result<Self, Reason> {
        let allowed = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-';
        let well_formed = (1..=ID_CHARS_MAX).contains(&text.len())
            && text.bytes().all(allowed)
            && !text.starts_with('-')
            && !text.ends_with('-');
        let is_part = |part: &str| {
            let allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"._-".contains(&byte);
            (1..=2 * ID_CHARS_MAX).contains(&part.len()) && part.bytes().all(allowed)
        };
        let (tenant, name) = text.split_once('/').map_or((None, text), |(a, b)| (Some(a), b));
        let is_qualified = (tenant.is_some() || name.contains(':'))
            && tenant.into_iter().chain(name.splitn(2, ':')).all(is_part);
        if well_formed || is_qualified {
            Ok(CircuitName(text.to_owned()))
        } else {
            Err(expected::<Self>(text))
        }
    }

    fn render(&self) -> Option<String> {
        Some(self.0.clone())
    }
}

macro_rules! choice {
    (
        $(#[doc = $doc:literal])* $name:ident, $expected:literal, {
            $($(#[doc = $vdoc:literal])* $variant:ident = $word:literal),* $(,)?
        }
    ) => {
        $(#[doc = $doc])*
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub enum $name {
            $($(#[doc = $vdoc])* $variant,)*
        }

        impl $name {
            /// The word for this value in a file.
            #[must_use]
            pub fn as_str(self) -> &'static str {
                match self {
                    $($name::$variant => $word,)*
                }
            }
        }

        impl Value for $name {
            const EXPECTED: &'static str = $expected;

            fn from_text(text: &str) -> Result<Self, Reason> {
                match text.to_ascii_lowercase().as_str() {
                    $($word => Ok($name::$variant),)*
                    _ => Err(expected::<Self>(text)),
                }
            }

            fn render(&self) -> Option<String> {
                Some(self.as_str().to_owned())
            }
        }
    };
}

choice!(
    /// The least severe level that is logged.
    LogLevel, "error, warn, info, debug or trace", {
        /// Failures that an operator must look at.
        Error = "error",
        /// Also problems that the process handled itself.
        Warn = "warn",
        /// Also events of normal operation.
        Info = "info",
        /// Also details for developers.
        Debug = "debug",
        /// Everything.
        Trace = "trace",
    }
);

choice!(
    /// The format of log lines.
    LogFormat, "console or json", {
        /// For people.
        Console = "console",
        /// One JSON object a line, for log collectors.
        Json = "json",
    }
);

choice!(
    /// The fastest vector instructions that the prover may use.
    VectorInstructions, "auto, avx2 or portable", {
        /// The fastest that the processor has.
        Auto = "auto",
        /// At most AVX2 and FMA.
        Avx2 = "avx2",
        /// None.
        Portable = "portable",
    }
);

impl From<VectorInstructions> for zkpnet_groth16::Instructions {
    fn from(instructions: VectorInstructions) -> Self {
        match instructions {
            VectorInstructions::Auto => Self::Best,
            VectorInstructions::Avx2 => Self::Avx2,
            VectorInstructions::Portable => Self::Portable,
        }
    }
}

choice!(
    /// The TLS mode of the connection to PostgreSQL, in libpq's terms.
    SslMode, "disable, prefer, require, verify-ca or verify-full", {
        /// Never TLS.
        Disable = "disable",
        /// TLS if the server offers it.
        Prefer = "prefer",
        /// TLS with any certificate. With a CA file, the same as `verify-ca`.
        Require = "require",
        /// TLS with a certificate from a trusted authority.
        VerifyCa = "verify-ca",
        /// Like `verify-ca`, and the certificate must be for the host's name.
        VerifyFull = "verify-full",
    }
);

choice!(
    /// Which proving keys a service accepts, by their origin.
    KeyRequirement, "any, imported or ceremony", {
        /// Also keys that one machine made for development.
        Any = "any",
        /// Only keys that users imported.
        Imported = "imported",
        /// Only imported keys whose ceremony was checked.
        Ceremony = "ceremony",
    }
);

// Durations (`500ms`, `3s`, `5m`, `24h`, `7d`) and sizes (`512KiB`, `10MiB`).
//
// A value is one whole number and one unit. A duration without a unit is refused, since both
// seconds and milliseconds are plausible. A size without a unit is a number of bytes, as the names
// of the keys say. `MB` is refused because it is ambiguous: it can mean 1000² or 1024² bytes.

/// Milliseconds in each unit. Printing tries the largest unit first.
const DURATION_UNITS: [(&str, u64); 5] =
    [("d", 86_400_000), ("h", 3_600_000), ("m", 60_000), ("s", 1_000), ("ms", 1)];
const SIZE_UNITS: [(&str, u64); 5] =
    [("TiB", 1 << 40), ("GiB", 1 << 30), ("MiB", 1 << 20), ("KiB", 1 << 10), ("B", 1)];

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct ByteSize(u64);

impl ByteSize {
    #[must_use]
    pub fn from_bytes(bytes: u64) -> Self {
        ByteSize(bytes)
    }

    #[must_use]
    pub fn bytes(self) -> u64 {
        self.0
    }
}

impl fmt::Display for ByteSize {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&render(self.0, &SIZE_UNITS))
    }
}

/// Formats the value with the largest unit that divides it, so that no precision is lost.
fn render(value: u64, units: &[(&str, u64)]) -> String {
    let unit =
        units.iter().find(|(_, size)| value != 0 && value.is_multiple_of(*size)).or(units.last());
    unit.map_or_else(|| value.to_string(), |(name, size)| format!("{}{name}", value / size))
}

/// Splits a text such as `10MiB` into number and unit.
fn split(text: &str) -> Option<(&str, &str)> {
    let end = text.bytes().position(|byte| !byte.is_ascii_digit()).unwrap_or(text.len());
    let (digits, unit) = text.split_at(end);
    (!digits.is_empty()).then_some((digits, unit))
}

/// The value in the smallest unit. `None` on overflow.
fn scale(digits: &str, size: u64) -> Option<u64> {
    digits.parse::<u64>().ok()?.checked_mul(size)
}

/// Why a text is no duration. The messages follow the name of a parameter, and quote nothing.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum DurationError {
    #[error("must be a whole number and ms, s, m, h or d, such as 30s")]
    Malformed,
    #[error("must be a whole number and ms, s, m, h or d, such as 30s")]
    NoUnit,
    #[error("is too long")]
    TooLong,
}

/// Parses a duration of the configuration, the HTTP API or the command line.
pub fn parse_duration(text: &str) -> Result<Duration, DurationError> {
    let (digits, unit) = split(text).ok_or(DurationError::Malformed)?;
    if unit.is_empty() {
        return Err(DurationError::NoUnit);
    }
    let (_, size) =
        DURATION_UNITS.iter().find(|(name, _)| *name == unit).ok_or(DurationError::Malformed)?;
    scale(digits, *size).map(Duration::from_millis).ok_or(DurationError::TooLong)
}

impl Value for Duration {
    const EXPECTED: &'static str = "a duration such as 500ms, 3s, 5m, 24h or 7d";

    fn from_text(text: &str) -> Result<Self, Reason> {
        parse_duration(text).map_err(|error| match error {
            DurationError::Malformed => expected::<Self>(text),
            DurationError::NoUnit => {
                format!("the duration {} has no unit: write {text}s or {text}ms", quote(text))
            }
            DurationError::TooLong => format!("the duration {} is too long", quote(text)),
        })
    }

    fn magnitude(&self) -> Option<u128> {
        Some(self.as_nanos())
    }

    fn render(&self) -> Option<String> {
        // Durations are parsed from whole milliseconds, so nothing is lost here.
        Some(render(u64::try_from(self.as_millis()).unwrap_or(u64::MAX), &DURATION_UNITS))
    }
}

impl Value for ByteSize {
    const EXPECTED: &'static str = "a size such as 512KiB, 10MiB or 1GiB";

    fn from_text(text: &str) -> Result<Self, Reason> {
        let (digits, unit) = split(text)
            .filter(|(digits, _)| *digits == "0" || !digits.starts_with('0'))
            .ok_or_else(|| expected::<Self>(text))?;
        if matches!(
            unit,
            "KB" | "kB" | "MB" | "GB" | "TB" | "K" | "M" | "G" | "T" | "k" | "m" | "g"
        ) {
            let initial = unit[..1].to_ascii_uppercase();
            return Err(format!(
                "the unit of {} is ambiguous: write {digits}{initial}iB",
                quote(text)
            ));
        }
        let unit = if unit.is_empty() { "B" } else { unit };
        let (_, size) = SIZE_UNITS
            .iter()
            .find(|(name, _)| *name == unit)
            .ok_or_else(|| expected::<Self>(text))?;
        scale(digits, *size)
            .map(ByteSize)
            .ok_or_else(|| format!("the size {} is too large", quote(text)))
    }

    fn magnitude(&self) -> Option<u128> {
        Some(u128::from(self.0))
    }

    fn render(&self) -> Option<String> {
        Some(self.to_string())
    }
}
