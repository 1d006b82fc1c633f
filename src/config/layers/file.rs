//! The layer of the YAML file. The file's size is limited.
//!
//! Unknown keys are refused at any level, and the error names the most similar known key.

use super::spelling::nearest;
use super::{Layers, Written, file_origin, shown_key};
use crate::quoting::shown_file;
use crate::sections::{SECTIONS, key, keys};
use crate::yaml::{Content, FILE_BYTES_MAX, Node, Position};
use crate::{ConfigError, Origin};
use std::fs::File;
use std::io::Read;
use std::path::Path;
use zeroize::Zeroizing;

/// Applies the keys of a file, or records why it cannot be read.
pub(crate) fn lay_file(path: &Path, layers: &mut Layers) {
    let name = path.display().to_string();
    match read(path, &name) {
        Ok(text) => lay_yaml(&text, &name, layers),
        Err(error) => layers.errors.push(error),
    }
}

fn read(path: &Path, name: &str) -> Result<Zeroizing<String>, ConfigError> {
    let unreadable = |source| ConfigError::Unreadable { file: shown_file(name).to_owned(), source };
    let file = File::open(path).map_err(unreadable)?;
    let mut bytes = Zeroizing::new(Vec::new());
    file.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes).map_err(unreadable)?;
    if bytes.len() as u64 > FILE_BYTES_MAX {
        return Err(ConfigError::TooLarge { file: name.to_owned(), bytes_max: FILE_BYTES_MAX });
    }
    zkpnet_text::decode(&bytes)
        .map_err(|reason| ConfigError::NotText { file: name.to_owned(), reason })
}

/// Applies the keys of a file's text. Messages call the file `name`.
pub(crate) fn lay_yaml(text: &str, name: &str, layers: &mut Layers) {
    let earlier_errors = layers.errors.len();
    lay_document(text, name, layers);
    // It can be part of a password, so it counts only as the explanation of another error.
    if layers.errors.len() > earlier_errors
        && let Some(at) = no_break_space(text)
    {
        let reason = "this is a no-break space, which YAML takes for a letter: type a plain space";
        let error = ConfigError::Malformed { at: file_origin(name, at), reason: reason.to_owned() };
        layers.errors.insert(earlier_errors, error);
    }
}

/// The first one outside of comments. Text that is copied from a web page often has them.
fn no_break_space(text: &str) -> Option<Position> {
    text.lines().zip(1..).find_map(|(text, line)| {
        let mut letters = text.chars().take_while(|letter| *letter != '#');
        let position =
            letters.position(|letter| matches!(letter, '\u{a0}' | '\u{2007}' | '\u{202f}'))?;
        Some(Position { line, column: position + 1 })
    })
}

fn lay_document(text: &str, name: &str, layers: &mut Layers) {
    let root = match super::super::yaml::parse(text) {
        Ok(Some(root)) => root,
        Ok(None) => return,
        Err(faults) => {
            let malformed = |fault: super::super::yaml::YamlFault| ConfigError::Malformed {
                at: file_origin(name, fault.at),
                reason: fault.reason,
            };
            layers.errors.extend(faults.into_iter().map(malformed));
            return;
        }
    };
    if root.is_blank() {
        return;
    }
    let Content::Map(sections) = root.content else {
        let at = file_origin(name, root.at);
        let reason = "expected sections such as `http:` with keys beneath them".to_owned();
        layers.errors.push(ConfigError::Malformed { at, reason });
        return;
    };
    for (section, node) in sections {
        if SECTIONS.iter().any(|(known, _, _)| *known == section.text) {
            lay_section(&section.text, node, name, layers);
        } else {
            unknown(&section.text, section.at, name, layers);
        }
    }
}

fn lay_section(section: &str, node: Node, name: &str, layers: &mut Layers) {
    if node.is_blank() {
        return;
    }
    let Content::Map(entries) = node.content else {
        let origin = file_origin(name, node.at);
        let reason = "expected keys beneath it".to_owned();
        layers.errors.push(ConfigError::Invalid { key: section.to_owned(), origin, reason });
        return;
    };
    for (entry, value) in entries {
        let path = format!("{section}.{}", entry.text);
        match key(&path) {
            Some(spec) => {
                let origin = file_origin(name, value.at);
                layers.set(spec, Written::Node(value), origin);
            }
            None => unknown(&path, entry.at, name, layers),
        }
    }
}

fn unknown(path: &str, at: Position, name: &str, layers: &mut Layers) {
    let origin: Origin = file_origin(name, at);
    let sections = SECTIONS.iter().map(|(section, _, _)| *section);
    let nearest = match path.split_once('.') {
        Some(_) => nearest(path, keys().map(|spec| spec.path)),
        None => nearest(path, sections.chain(keys().map(|spec| spec.path))),
    };
    layers.errors.push(ConfigError::UnknownKey { key: shown_key(path), origin, nearest });
}
