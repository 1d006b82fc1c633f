//! Parses a YAML file into a tree of nodes with line and column.
//!
//! This module enforces the file's limits: size, depth, number of nodes. It refuses YAML features
//! that a configuration does not need and that cause surprises: anchors and aliases (and with them
//! all expansion bombs), tags, several documents, duplicate keys, keys that are not text. Scalars
//! keep the text of the file; their types are not guessed here.

use std::fmt;

use saphyr_parser::{Event, Marker, Parser, ScalarStyle, ScanError, Span};
use zeroize::Zeroizing;

use super::quoting::quote;

/// Maximum size of a file. The longest sensible configuration has a few tens of kilobytes.
pub(crate) const FILE_BYTES_MAX: u64 = 1024 * 1024;
/// The configuration has three levels (`raft.peers[0].id`). Files up to this depth are parsed, so
/// that the error can name the unknown key.
const DEPTH_MAX: usize = 16;
/// Ten times the number that the longest sensible peer list needs.
const NODES_MAX: usize = 10_000;
/// Parsing stops after this many errors.
const FAULTS_MAX: usize = 50;

/// A position in a file. Line and column count from 1.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Position {
    pub(crate) line: usize,
    pub(crate) column: usize,
}

impl From<Marker> for Position {
    fn from(marker: Marker) -> Self {
        Position { line: marker.line(), column: marker.col() + 1 }
    }
}

/// A syntax error with its position.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct YamlFault {
    pub(crate) at: Position,
    pub(crate) reason: String,
}

impl YamlFault {
    fn new(at: Position, reason: impl Into<String>) -> Self {
        YamlFault { at, reason: reason.into() }
    }
}

impl From<ScanError> for YamlFault {
    fn from(error: ScanError) -> Self {
        YamlFault::new((*error.marker()).into(), format!("not valid YAML: {}", error.info()))
    }
}

pub(crate) struct Key {
    pub(crate) text: String,
    pub(crate) at: Position,
}

pub(crate) enum Content {
    /// The source text of a scalar. `quoted` is true for every style but plain.
    Scalar {
        text: Zeroizing<String>,
        quoted: bool,
    },
    List(Vec<Node>),
    /// A mapping in the order of the file, without duplicate keys.
    Map(Vec<(Key, Node)>),
}

pub(crate) struct Node {
    pub(crate) at: Position,
    pub(crate) content: Content,
}

impl Node {
    /// Whether the node is an empty plain scalar, as in `key:`.
    pub(crate) fn is_blank(&self) -> bool {
        matches!(&self.content, Content::Scalar { text, quoted: false } if text.is_empty())
    }
}

// A scalar may be a password, so `Debug` does not print the contents.
impl fmt::Debug for Node {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let kind = match &self.content {
            Content::Scalar { .. } => "text",
            Content::List(_) => "a list",
            Content::Map(_) => "a mapping",
        };
        write!(f, "{kind} at {}:{}", self.at.line, self.at.column)
    }
}

/// Parses one document. Returns `None` for an empty file.
pub(crate) fn parse(text: &str) -> Result<Option<Node>, Vec<YamlFault>> {
    let mut reader = Reader { parser: Parser::new_from_str(text), nodes: 0, faults: Vec::new() };
    match reader.document() {
        Ok(root) if reader.faults.is_empty() => Ok(root),
        Ok(_) => Err(reader.faults),
        Err(fatal) => {
            reader.faults.push(fatal);
            Err(reader.faults)
        }
    }
}

/// Collects errors that the parser can recover from in `faults`. Other errors are returned at once.
struct Reader<'a> {
    parser: Parser<'a, saphyr_parser::StrInput<'a>>,
    nodes: usize,
    faults: Vec<YamlFault>,
}

impl<'a> Reader<'a> {
    fn next(&mut self) -> Result<(Event<'a>, Span), YamlFault> {
        match self.parser.next() {
            Some(Ok(event)) => Ok(event),
            Some(Err(error)) => Err(error.into()),
            None => Err(YamlFault::new(Position { line: 1, column: 1 }, "the file ends too early")),
        }
    }

    fn fault(&mut self, at: Position, reason: impl Into<String>) -> Result<(), YamlFault> {
        let fault = YamlFault::new(at, reason);
        if self.faults.len() + 1 >= FAULTS_MAX {
            return Err(fault);
        }
        self.faults.push(fault);
        Ok(())
    }

    fn document(&mut self) -> Result<Option<Node>, YamlFault> {
        let mut root = None;
        let mut documents = 0;
        loop {
            let (event, span) = self.next()?;
            match event {
                Event::StreamStart | Event::DocumentEnd | Event::Nothing => {}
                Event::StreamEnd => return Ok(root),
                Event::DocumentStart(_) => {
                    documents += 1;
                    if documents > 1 {
                        return Err(YamlFault::new(
                            span.start.into(),
                            "a second document (`---`): a configuration file holds one",
                        ));
                    }
                }
                event => root = Some(self.node(event, span, 0)?),
            }
        }
    }

    fn node(&mut self, event: Event<'a>, span: Span, depth: usize) -> Result<Node, YamlFault> {
        let at = Position::from(span.start);
        self.nodes += 1;
        if depth > DEPTH_MAX {
            return Err(YamlFault::new(at, format!("nested deeper than {DEPTH_MAX} levels")));
        }
        if self.nodes > NODES_MAX {
            return Err(YamlFault::new(at, format!("more than {NODES_MAX} values")));
        }
        let (anchor, tagged) = match &event {
            Event::Scalar(_, _, anchor, tag) => (*anchor, tag.is_some()),
            Event::SequenceStart(anchor, tag) | Event::MappingStart(anchor, tag) => {
                (*anchor, tag.is_some())
            }
            _ => (0, false),
        };
        if anchor != 0 {
            self.fault(
                at,
                "anchors (`&name`) and aliases (`*name`) are not supported; a text that begins so \
                 needs quotes",
            )?;
        }
        if tagged {
            self.fault(
                at,
                "tags (`!name`) are not supported; a text that begins with `!` needs quotes",
            )?;
        }
        let content = match event {
            Event::Scalar(text, style, _, _) => Content::Scalar {
                text: Zeroizing::new(text.into_owned()),
                quoted: style != ScalarStyle::Plain,
            },
            Event::SequenceStart(..) => self.list(depth)?,
            Event::MappingStart(..) => self.map(depth)?,
            Event::Alias(_) => {
                self.fault(
                    at,
                    "aliases (`*name`) are not supported; a text that begins so needs quotes",
                )?;
                Content::List(Vec::new())
            }
            _ => return Err(YamlFault::new(at, "not valid YAML: expected a value")),
        };
        Ok(Node { at, content })
    }

    fn list(&mut self, depth: usize) -> Result<Content, YamlFault> {
        let mut items = Vec::new();
        loop {
            let (event, span) = self.next()?;
            if event == Event::SequenceEnd {
                return Ok(Content::List(items));
            }
            items.push(self.node(event, span, depth + 1)?);
        }
    }

    fn map(&mut self, depth: usize) -> Result<Content, YamlFault> {
        let mut entries: Vec<(Key, Node)> = Vec::new();
        loop {
            let (event, span) = self.next()?;
            if event == Event::MappingEnd {
                return Ok(Content::Map(entries));
            }
            let key = self.node(event, span, depth + 1)?;
            let (event, span) = self.next()?;
            let value = self.node(event, span, depth + 1)?;
            let Content::Scalar { text, .. } = key.content else {
                self.fault(key.at, "a key must be a text")?;
                continue;
            };
            let earlier =
                entries.iter().find(|(known, _)| known.text == *text).map(|(known, _)| known.at);
            if let Some(first) = earlier {
                let is_name = text.bytes().all(|byte| byte.is_ascii_lowercase() || byte == b'_');
                let shown = if is_name { format!("{:?}", *text) } else { quote(&text) };
                let reason =
                    format!("the key {shown} stands here twice, first in line {}", first.line);
                self.fault(key.at, reason)?;
                continue;
            }
            entries.push((Key { text: text.to_string(), at: key.at }, value));
        }
    }
}
