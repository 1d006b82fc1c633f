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
mod restrictions;
mod scalars;
mod subject;
mod units;

pub(crate) use bucket::BucketEndpoint;
pub use bucket::BucketUrl;
pub use headers::SecretHeaders;
pub(crate) use network::DatabaseHost;
pub use network::{Address, Host, HttpUrl, Network, Peer, WebOrigin};
pub use programs::CircuitPrograms;
pub use restrictions::{NamedCircuit, NamedTenant};
pub use scalars::{
    CircuitName, Id, InputChecker, KeyRequirement, LogFormat, LogLevel, Secret, SslMode,
    VectorInstructions,
};
pub use subject::SubjectGrant;
pub use units::{ByteSize, parse_duration, parse_size, render_duration};

use super::quoting::{has_credentials, quote};
use super::yaml::{Content, Node, Position};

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
    let reason = match &node.content {
        _ if node.is_blank() => format!("nothing is written here: expected {}", T::EXPECTED),
        Content::Scalar { text, quoted: true } if T::PLAIN_ONLY => {
            format!("{} (without the quotes)", expected::<T>(text))
        }
        Content::Scalar { text, .. } => return refuse_null(node).map(|()| text.as_str()),
        Content::List(_) => format!("expected {}, found a list", T::EXPECTED),
        Content::Map(_) => format!("expected {}, found a mapping", T::EXPECTED),
    };
    Err(NodeFault::new(node, reason))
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
