//! Origins of values, errors, and notices.
//!
//! Every message names the key and its source: file, line and column, or the variable, or the flag.
//! No message contains the text of a secret. All errors of a load are reported together.

use std::{fmt, io};

/// Where a value came from.
#[derive(Debug, Clone, PartialEq, Eq, derive_more::Display)]
pub enum Origin {
    #[display("default")]
    Default,
    /// Derived from the named source.
    #[display("from {_0}")]
    Derived(&'static str),
    #[display("{file}:{line}:{column}")]
    File {
        file: String,
        /// Counted from 1.
        line: usize,
        /// Counted from 1.
        column: usize,
    },
    #[display("variable {_0}")]
    Variable(String),
    #[display("flag {_0}")]
    Flag(String),
}

/// An error in the configuration.
#[derive(Debug, thiserror::Error)]
pub enum ConfigError {
    #[error("cannot read the configuration file {file}: {source}")]
    Unreadable { file: String, source: io::Error },
    #[error("the configuration file {file} is larger than {bytes_max} bytes")]
    TooLarge { file: String, bytes_max: u64 },
    #[error("the configuration file {file} {reason}")]
    NotText { file: String, reason: zkpnet_text::TextError },
    /// The file is not valid YAML, or not a mapping of sections.
    #[error("{at}: {reason}")]
    Malformed { at: Origin, reason: String },
    #[error("unknown key `{key}` ({origin}){}", hint(nearest.as_deref()))]
    UnknownKey {
        key: String,
        origin: Origin,
        /// The most similar known key.
        nearest: Option<String>,
    },
    /// An unknown variable that begins with `ZKPNET_`.
    #[error("unknown variable {name}{}", hint(nearest.as_deref()))]
    UnknownVariable {
        name: String,
        /// The most similar known variable.
        nearest: Option<String>,
    },
    #[error("the variable {name} is not UTF-8")]
    VariableNotUtf8 {
        /// The name, with invalid bytes replaced.
        name: String,
    },
    #[error("`{key}` ({origin}): {reason}")]
    Invalid { key: String, origin: Origin, reason: String },
    /// The key is required, because it has no default for this role or host.
    #[error("`{key}` is not set: {reason}")]
    Missing {
        key: String,
        /// Why there is no default, and what to write.
        reason: String,
    },
    /// Values that are valid on their own but contradict each other.
    #[error("{}: {reason}", together(keys))]
    Conflict { keys: Vec<(&'static str, Origin)>, reason: String },
}

fn hint(nearest: Option<&str>) -> String {
    nearest.map(|nearest| format!("; did you mean `{nearest}`?")).unwrap_or_default()
}

fn together(keys: &[(&'static str, Origin)]) -> String {
    keys.iter().map(|(key, origin)| format!("`{key}` ({origin})")).collect::<Vec<_>>().join(", ")
}

/// All errors of a configuration; never empty.
#[derive(Debug)]
pub struct ConfigErrors(pub(crate) Vec<ConfigError>);

impl ConfigErrors {
    /// Errors of the file come first, then those of variables, flags, and rules about several keys.
    #[must_use]
    pub fn errors(&self) -> &[ConfigError] {
        &self.0
    }
}

impl fmt::Display for ConfigErrors {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0.as_slice() {
            [only] => write!(f, "the configuration has an error: {only}"),
            all => {
                write!(f, "the configuration has {} errors:", all.len())?;
                all.iter().try_for_each(|error| write!(f, "\n  {error}"))
            }
        }
    }
}

impl std::error::Error for ConfigErrors {}

/// Something that is accepted but deserves the operator's attention.
#[derive(Debug, Clone, PartialEq, Eq, derive_more::Display)]
pub enum Notice {
    /// Keys that have no effect for the role.
    #[display("without meaning for the role {role}: {}", together(keys))]
    NotForRole { role: &'static str, keys: Vec<(&'static str, Origin)> },
    /// A variable from earlier documents that no longer has an effect.
    #[display("variable {name} is accepted and ignored: {reason}")]
    RetiredVariable { name: &'static str, reason: &'static str },
    /// A variable that looks like one of zkpnet's but is not read.
    #[display(
        "variable {name} is not read{}",
        instead.as_ref().map(|similar| format!("; did you mean {similar}?")).unwrap_or_default()
    )]
    IgnoredVariable {
        name: String,
        /// The correct name, if there is a similar one.
        instead: Option<String>,
    },
    #[display("variable {name} is overridden by {by}")]
    OverriddenVariable { name: String, by: String },
    /// Any other advice about a value.
    #[display("`{key}` ({origin}): {text}")]
    Advice { key: &'static str, origin: Origin, text: String },
}
