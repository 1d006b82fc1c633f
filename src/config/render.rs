//! Texts from the table of keys: the effective configuration, the reference in
//! `docs/configuration.md`, and a commented file of defaults.
//!
//! `zkpnet config check` prints the effective configuration. It is YAML, so that it can be saved
//! and compared. Every secret is already replaced by a placeholder. Tests compare the committed
//! copies of the other two, so they stay up to date.

use super::keys::{BuiltIn, KeySpec, Limits};
use super::layers::prefixed;
use super::sections::{SECTIONS, keys};
use super::{Loaded, Origin, Role};
use std::collections::BTreeSet;
use std::fmt::Write;

/// The comments begin at this column, or further right if the value is long.
const COMMENT_COLUMN: usize = 44;

/// The keys that the role reads, with their values and the origin of each value that is not a
/// built-in default.
#[must_use]
pub fn render_effective(loaded: &Loaded) -> String {
    let mut text = format!("# effective configuration, role {}\n", loaded.role);
    for (section, _, keys) in SECTIONS {
        let mut header = Some(format!("{section}:\n"));
        for spec in keys.iter().filter(|spec| spec.roles.contains(loaded.role)) {
            text.push_str(&header.take().unwrap_or_default());
            text.push_str(&line(spec, loaded));
        }
    }
    text
}

fn line(spec: &KeySpec, loaded: &Loaded) -> String {
    let value = loaded.effective.get(spec.path).and_then(Option::as_deref);
    let mut line = match value {
        Some(value) => format!("  {}: {}", spec.name, yaml_value(spec, value)),
        None => format!("  # {}: not set", spec.name),
    };
    if let Some(origin) = loaded.origins.get(spec.path).filter(|origin| **origin != Origin::Default)
    {
        let pad = COMMENT_COLUMN.saturating_sub(line.chars().count()).max(2);
        let _ = write!(line, "{:pad$}# {origin}", "");
    }
    line.push('\n');
    line
}

/// Converts a normal form to YAML.
pub(crate) fn yaml_value(spec: &KeySpec, value: &str) -> String {
    if spec.list {
        let items: Vec<String> =
            value.split(',').filter(|item| !item.is_empty()).map(yaml_text).collect();
        return format!("[{}]", items.join(", "));
    }
    // Numbers and booleans stay unquoted. Texts that look like them get quotes.
    if spec.plain_only { value.to_owned() } else { yaml_text(value) }
}

/// Converts a text to a YAML scalar: plain if every reader takes it for text, otherwise in double
/// quotes.
fn yaml_text(text: &str) -> String {
    let plain_byte =
        |byte: u8| byte.is_ascii_alphanumeric() || b"._/=-".contains(&byte) || byte == b':';
    let starts_plain =
        text.bytes().next().is_some_and(|byte| byte.is_ascii_alphanumeric() || byte == b'/');
    let looks_typed = matches!(
        text.to_ascii_lowercase().as_str(),
        "true" | "false" | "yes" | "no" | "on" | "off" | "y" | "n" | "null"
    ) || text.parse::<f64>().is_ok();
    if starts_plain && text.bytes().all(plain_byte) && !text.ends_with(':') && !looks_typed {
        return text.to_owned();
    }
    // JSON's escapes are a subset of YAML's in double quotes.
    serde_json::Value::from(text).to_string()
}

const COMMENT_CHARS_MAX: usize = 100;

/// The roles that the reference names. The text above it says how `demo` differs from `dev`.
const NAMED_ROLES: [Role; 4] = [Role::Dev, Role::Coordinator, Role::Worker, Role::Gateway];

/// Short names of common types, by the beginning of their descriptions. The text above the
/// reference explains them once.
const SHORT_TYPES: [(&str, &str); 8] = [
    ("true or false", "boolean"),
    ("a whole number", "number"),
    ("a text", "text"),
    ("a path", "path"),
    ("an id ", "id"),
    ("a host name or ", "host"),
    ("an address ", "address"),
    ("a peer ", "peer"),
];

/// The reference of all keys, in Markdown: meaning, default and limits. A section's keys are
/// grouped by the roles that read them.
#[must_use]
pub fn reference_markdown() -> String {
    let mut text = String::new();
    for (section, about, keys) in SECTIONS {
        // Writing to a `String` cannot fail. The same applies below.
        let _ = write!(text, "### `{section}`\n\n{}\n\n", one_line(about));
        for (roles, entries) in grouped(keys.iter().map(|spec| (role_names(spec), entry(spec)))) {
            let _ = write!(text, "Roles: {roles}.\n\n{}\n\n", entries.join("\n"));
        }
    }
    text.pop();
    text
}

/// Each key with the names of its variables: the general one, and those that begin with a role.
pub fn variable_names() -> impl Iterator<Item = (&'static str, BTreeSet<String>)> {
    keys().map(|spec| {
        let of_roles = Role::ALL.into_iter().filter_map(|role| prefixed(role, spec));
        (spec.path, of_roles.chain([spec.variable()]).collect())
    })
}

fn one_line(doc: &str) -> String {
    doc.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// Collects the values of equal keys, in the order in which the keys first appear.
fn grouped<K: PartialEq, V>(pairs: impl Iterator<Item = (K, V)>) -> Vec<(K, Vec<V>)> {
    let mut groups: Vec<(K, Vec<V>)> = Vec::new();
    for (key, value) in pairs {
        match groups.iter_mut().find(|(known, _)| *known == key) {
            Some((_, values)) => values.push(value),
            None => groups.push((key, vec![value])),
        }
    }
    groups
}

fn readers(spec: &KeySpec) -> impl Iterator<Item = Role> {
    NAMED_ROLES.into_iter().filter(move |role| spec.roles.contains(*role))
}

fn role_names(spec: &KeySpec) -> String {
    let names: Vec<&str> = readers(spec).map(Role::name).collect();
    if names.len() == NAMED_ROLES.len() { "all".to_owned() } else { names.join(", ") }
}

/// A key's item in the reference.
fn entry(spec: &KeySpec) -> String {
    let mut facts = allowed_values(spec);
    let mut doc = one_line(spec.doc);
    let _ = match spec.default {
        BuiltIn::Unset => Ok(()),
        BuiltIn::Same(text) => write!(facts, ", default `{text}`"),
        BuiltIn::PerRole { .. } => write!(facts, ", default {}", defaults_by_role(spec)),
        BuiltIn::Derived(how) => write!(doc, " Default: {how}."),
    };
    format!("- `{}` ({facts}): {doc}", spec.name)
}

fn allowed_values(spec: &KeySpec) -> String {
    if let Limits::Between(low, high) = spec.limits {
        return format!("{low} to {high}");
    }
    let short = SHORT_TYPES.into_iter().find(|(start, _)| spec.expected.starts_with(*start));
    let values = match (short, spec.list) {
        (Some((_, name)), true) => format!("{name} list"),
        (Some((_, name)), false) => name.to_owned(),
        (None, true) => format!("list, each {}", spec.expected),
        (None, false) => spec.expected.to_owned(),
    };
    if spec.secret { format!("{values}, secret") } else { values }
}

fn defaults_by_role(spec: &KeySpec) -> String {
    let defaults = readers(spec).filter_map(|role| Some((spec.default.text(role)?, role.name())));
    let groups = grouped(defaults);
    if let [(text, _)] = groups.as_slice() {
        return format!("`{text}`");
    }
    let parts = groups.iter().map(|(text, names)| format!("`{text}` for {}", names.join(", ")));
    parts.collect::<Vec<_>>().join("; ")
}

/// A commented file with every key that the role reads, at its default. Keys without a fixed
/// default are commented out.
#[must_use]
pub fn commented_defaults(role: Role) -> String {
    let mut text = String::new();
    for (section, about, keys) in SECTIONS {
        let wanted = |spec: &&KeySpec| spec.roles.contains(role);
        let keys: Vec<&KeySpec> = keys.iter().filter(wanted).collect();
        if keys.is_empty() {
            continue;
        }
        text.push('\n');
        comment(&mut text, "", about);
        let _ = writeln!(text, "{section}:");
        for spec in keys {
            let mut doc = spec.doc.to_owned();
            if let BuiltIn::Derived(how) = spec.default {
                let _ = write!(doc, " Default: {how}.");
            }
            comment(&mut text, "  ", &doc);
            let _ = match spec.default.text(role) {
                Some(default) => writeln!(text, "  {}: {}", spec.name, yaml_value(spec, default)),
                None => writeln!(text, "  # {}:", spec.name),
            };
        }
    }
    text
}

/// Appends a text as comment lines, wrapped between words.
fn comment(text: &mut String, indent: &str, doc: &str) {
    let mut line = format!("{indent}#");
    for word in doc.split_whitespace() {
        if line.chars().count() + 1 + word.chars().count() > COMMENT_CHARS_MAX {
            text.push_str(&line);
            text.push('\n');
            line = format!("{indent}#");
        }
        line.push(' ');
        line.push_str(word);
    }
    text.push_str(&line);
    text.push('\n');
}
