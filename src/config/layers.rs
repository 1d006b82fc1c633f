//! The layers of the configuration: the current value of each key, its origin, and the errors so
//! far.
//!
//! Every value is checked when it is applied, even if a later layer overrides it: a wrong line in a
//! file is an error although a variable hides it. A key with a wrong value keeps its default and is
//! marked as broken. The rest of the configuration can then still be checked, and all errors are
//! reported together.

mod derived;
pub(crate) mod environment;
pub(crate) mod file;
mod spelling;

pub(crate) use derived::{PLACEHOLDER, lay_derived};
pub(crate) use environment::{CONFIG_VARIABLE, lay_variables, prefixed};
pub(crate) use file::lay_file;
pub use spelling::nearest;

use super::keys::{KeySpec, Raw, RawFault, Source, parse};
use super::quoting::quote;
use super::values::{CircuitPrograms, Value};
use super::yaml::{Node, Position};
use super::{ConfigError, Notice, Origin, Role};
use std::collections::{BTreeMap, BTreeSet};
use zeroize::Zeroizing;

/// The source text of a value, kept until the typed value is read from it.
pub(crate) enum Written {
    Text(Zeroizing<String>),
    Node(Node),
}

impl Written {
    pub(crate) fn text(text: impl Into<String>) -> Self {
        Written::Text(Zeroizing::new(text.into()))
    }

    fn raw(&self) -> Raw<'_> {
        match self {
            Written::Text(text) => Raw::Text(text),
            Written::Node(node) => Raw::Node(node),
        }
    }
}

/// The value of a key after the layers so far.
struct Setting {
    written: Written,
    origin: Origin,
    /// The normal form, redacted for a secret. `None` if the key was explicitly set to nothing.
    normal: Option<String>,
}

/// The result of the layers that were applied so far.
pub(crate) struct Layers {
    pub(crate) role: Role,
    settings: BTreeMap<&'static str, Setting>,
    broken: BTreeSet<&'static str>,
    pub(crate) errors: Vec<ConfigError>,
    pub(crate) notices: Vec<Notice>,
}

impl Layers {
    pub(crate) fn new(role: Role) -> Self {
        Layers {
            role,
            settings: BTreeMap::new(),
            broken: BTreeSet::new(),
            errors: Vec::new(),
            notices: Vec::new(),
        }
    }

    /// Sets a key, overriding earlier layers, or records why the value is wrong.
    pub(crate) fn set(&mut self, spec: &'static KeySpec, written: Written, origin: Origin) {
        if let Written::Text(text) = &written
            && text.is_empty()
            && !spec.optional
        {
            self.break_key(spec);
            let reason = "is empty; leave it out to use the default".to_owned();
            self.errors.push(ConfigError::Invalid { key: spec.path.to_owned(), origin, reason });
            return;
        }
        match (spec.read)(spec, written.raw()) {
            Ok(normal) => {
                self.settings.insert(spec.path, Setting { written, origin, normal });
            }
            Err(fault) => {
                self.break_key(spec);
                self.note_fault(spec, fault, &origin);
            }
        }
    }

    fn note_fault(&mut self, spec: &KeySpec, fault: RawFault, origin: &Origin) {
        let faults = match fault {
            RawFault::Text(reason) => {
                let key = spec.path.to_owned();
                let origin = origin.clone();
                self.errors.push(ConfigError::Invalid { key, origin, reason });
                return;
            }
            RawFault::Node(faults) => faults,
        };
        // Only peers and programs have keys of their own.
        let inner_keys: &[&str] = match spec.path {
            "worker.programs" => &CircuitPrograms::KEYS,
            _ => &["id", "address"],
        };
        for fault in faults {
            let key = format!("{}{}", spec.path, fault.below);
            let origin = match origin {
                Origin::File { file, .. } => file_origin(file, fault.at),
                other => other.clone(),
            };
            self.errors.push(match fault.unknown {
                Some(name) => ConfigError::UnknownKey {
                    nearest: nearest(&name, inner_keys).map(|near| format!("{key}.{near}")),
                    key: format!("{key}.{}", shown_key(&name)),
                    origin,
                },
                None => ConfigError::Invalid { key, origin, reason: fault.reason },
            });
        }
    }

    /// Marks a key whose value is wrong or cannot be derived.
    fn break_key(&mut self, spec: &'static KeySpec) {
        self.broken.insert(spec.path);
    }

    fn note_missing(&mut self, path: &str, reason: &str) {
        self.errors.push(ConfigError::Missing { key: path.to_owned(), reason: reason.to_owned() });
    }

    pub(crate) fn is_broken(&self, path: &str) -> bool {
        self.broken.contains(path)
    }

    /// Whether any layer set the key, even if to nothing.
    pub(crate) fn is_set(&self, path: &str) -> bool {
        self.settings.contains_key(path)
    }

    /// The key's value in normal form, redacted for a secret.
    pub(crate) fn normal(&self, spec: &KeySpec) -> Option<String> {
        match self.settings.get(spec.path) {
            Some(setting) => setting.normal.clone(),
            None => (spec.read)(spec, Raw::Text(spec.default.text(self.role)?)).ok()?,
        }
    }

    pub(crate) fn origin(&self, path: &str) -> Origin {
        self.settings.get(path).map_or(Origin::Default, |setting| setting.origin.clone())
    }

    /// Adds a notice for keys that were set but have no effect for the role.
    pub(crate) fn note_keys_without_effect(&mut self) {
        let not_for_role: Vec<_> = super::sections::keys()
            .filter(|spec| !spec.roles.contains(self.role))
            .map(|spec| (spec.path, self.origin(spec.path)))
            .filter(|(_, origin)| !matches!(origin, Origin::Default | Origin::Derived(_)))
            .collect();
        if !not_for_role.is_empty() {
            self.notices.push(Notice::NotForRole { role: self.role.name(), keys: not_for_role });
        }
    }
}

fn file_origin(file: &str, at: Position) -> Origin {
    Origin::File { file: file.to_owned(), line: at.line, column: at.column }
}

/// A key for use in messages. Plain names are unchanged, others are escaped and truncated.
pub(crate) fn shown_key(name: &str) -> String {
    let plain = name.len() <= 64
        && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"_-.".contains(&byte));
    if plain { name.to_owned() } else { quote(name) }
}

impl Source for Layers {
    fn value<T: Value>(&mut self, spec: &'static KeySpec) -> Option<T> {
        let parsed = match self.settings.get(spec.path) {
            Some(setting) => Some(parse::<T>(spec, &setting.written.raw())),
            None => spec.default.text(self.role).map(|text| parse::<T>(spec, &Raw::Text(text))),
        };
        match parsed {
            Some(Ok(value)) => Some(value),
            // This is a bug: values are checked when they are applied, and a test checks all
            // defaults.
            Some(Err(_)) => {
                self.note_missing(spec.path, "its value cannot be read");
                None
            }
            None => T::absent().or_else(|| {
                if self.errors.is_empty() {
                    self.note_missing(spec.path, "it has no default");
                }
                None
            }),
        }
    }
}
