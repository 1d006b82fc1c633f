//! Output as text or JSON. Nothing here panics if the output is closed.

use super::client::decode;
use super::{Failure, printable, terminal};
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::io::{self, IsTerminal as _};
use zkpnet_offline::print::{has_colours, print_line, print_painted, tell};

/// The output format.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum Format {
    // With help texts for the values, clap would fill a page with three options.
    Text,
    Json,
}

pub struct Printer {
    format: Format,
}

impl Printer {
    pub const fn new(format: Format) -> Self {
        Self { format }
    }

    /// Prints an answer as JSON, or as the text that `text` makes of it.
    pub fn print(&self, response: &Value, text: impl FnOnce(&Value) -> String) -> io::Result<()> {
        match self.format {
            Format::Json => print_line(&format!("{response:#}")),
            Format::Text => print_text(&text(response)),
        }
    }

    /// Prints a response as the server sent it, or as the text that `text` makes of its type.
    pub(super) fn show<T: DeserializeOwned>(
        &self,
        response: &Value,
        text: impl FnOnce(T) -> String,
    ) -> Result<(), Failure> {
        Ok(match self.format {
            Format::Json => print_line(&format!("{response:#}")),
            Format::Text => print_text(&text(decode(response)?)),
        }?)
    }

    /// Like [`Self::show`], but on a terminal the text has ages instead of times.
    pub(super) fn show_with_ages<T: DeserializeOwned>(
        &self,
        response: &Value,
        text: impl FnOnce(T) -> String,
    ) -> Result<(), Failure> {
        if self.format == Format::Text && io::stdout().is_terminal() {
            let now = time::OffsetDateTime::now_utc().unix_timestamp();
            return self.show(&terminal::with_ages(response, now), text);
        }
        self.show(response, text)
    }
}

/// Prints text for people, with colours if the terminal has them.
pub(super) fn print_text(text: &str) -> io::Result<()> {
    if has_colours(&io::stdout()) {
        return print_painted(text, terminal::coloured);
    }
    print_line(text)
}

/// Prints `note: …` to standard error and ignores failures.
pub fn print_note(text: &str) {
    tell(&format!("note: {text}"));
}

/// A member of a JSON object as text. Empty if it is absent.
pub(super) fn member(value: &Value, name: &str) -> String {
    match value.get(name) {
        None | Some(Value::Null) => String::new(),
        Some(Value::String(text)) => text.clone(),
        Some(other) => other.to_string(),
    }
}

/// An optional value as printable text. Empty if it is absent.
pub(super) fn cell(value: &Option<impl ToString>) -> String {
    value.as_ref().map(|value| printable(&value.to_string())).unwrap_or_default()
}

pub(super) fn printable_lines(lines: &[String]) -> String {
    lines.iter().map(|line| printable(line)).collect::<Vec<_>>().join("\n")
}

/// A [`table`] with a row of printable cells for each item.
pub(super) fn table_of<T, const N: usize>(
    header: [&str; N],
    items: impl IntoIterator<Item = T>,
    row: impl Fn(T) -> [String; N],
) -> String {
    let rows = items.into_iter().map(|item| row(item).iter().map(|text| printable(text)).collect());
    table(&header, &rows.collect::<Vec<_>>())
}

/// Formats rows as a table. Each column is as wide as its widest cell.
pub(super) fn table(header: &[&str], rows: &[Vec<String>]) -> String {
    let mut table = comfy_table::Table::new();
    table.load_style(comfy_table::presets::NOTHING).set_header(header).add_rows(rows);
    for column in table.column_iter_mut() {
        column.set_padding((0, 2));
    }
    table.trim_fmt()
}

/// A size for people, such as `1.5 MiB`.
pub(super) fn size_text(bytes: u64) -> String {
    bytesize::ByteSize(bytes).display().iec().to_string()
}
