//! Reads a list of the API in pages, and tells the user how to get the next one.

use super::client::percent_encode;
use super::{Failure, ServiceArgs, printable};
use serde_json::Value;
use std::time::Duration;
use zkpnet_offline::waiting::Waiting;

/// The most items on a page.
const LIMIT_MAX: u16 = 500;

#[derive(Debug, clap::Args)]
pub(super) struct Paging {
    /// Maximum number of items on a page
    #[arg(long, value_name = "N")]
    limit: Option<u16>,
    /// The cursor that the previous page ended with
    #[arg(long)]
    cursor: Option<String>,
    /// Show all pages
    #[arg(long)]
    all: bool,
}

/// What a command asks a list for.
pub(super) struct Selection<'a> {
    /// The words after `zkpnet`.
    pub(super) command: &'static str,
    pub(super) path: &'static str,
    /// The member of a response that has the items.
    pub(super) items: &'static str,
    /// The options that are also parameters of the request.
    pub(super) filters: Vec<(&'static str, Option<String>)>,
    pub(super) labels: &'a [(String, String)],
    pub(super) paging: &'a Paging,
    pub(super) service: &'a ServiceArgs,
}

impl Selection<'_> {
    /// The last page that was read, with the items of all pages.
    pub(super) fn read(&self) -> Result<Value, Failure> {
        let client = self.service.client()?;
        let waiting = Waiting::new("reading the list");
        let mut items = Vec::new();
        let mut cursor = self.paging.cursor.clone();
        loop {
            let mut page = client.get(&self.path(cursor.as_deref()), Duration::ZERO)?;
            if let Some(Value::Array(more)) = page.get_mut(self.items) {
                items.append(more);
            }
            cursor = page.get("next_cursor").and_then(Value::as_str).map(str::to_owned);
            if cursor.is_none() || !self.paging.all {
                if let Some(all) = page.get_mut(self.items) {
                    *all = Value::Array(items);
                }
                return Ok(page);
            }
            waiting.say(format!("{} {} read", items.len(), self.items));
        }
    }

    /// What follows the table. Empty after the last page.
    pub(super) fn advice(&self, cursor: Option<&str>) -> String {
        let advice = "for the next page (or add --all for all pages)";
        cursor.map(|cursor| format!("\n{advice}:\n  {}", self.next(cursor))).unwrap_or_default()
    }

    fn parameters(&self) -> impl Iterator<Item = (&'static str, String)> {
        let limit = self.paging.limit.or(self.paging.all.then_some(LIMIT_MAX));
        let limit = ("limit", limit.map(|limit| limit.to_string()));
        let all = self.filters.iter().cloned().chain([limit]);
        all.filter_map(|(name, value)| Some((name, value?)))
    }

    pub(super) fn path(&self, cursor: Option<&str>) -> String {
        let cursor = cursor.map(|cursor| ("cursor", cursor.to_owned()));
        with_query(self.path, self.parameters(), self.labels, cursor)
    }

    /// The command that shows the page after this one.
    pub(super) fn next(&self, cursor: &str) -> String {
        let labels = self.labels.iter().map(|(name, value)| ("meta", format!("{name}={value}")));
        let options = self
            .parameters()
            .chain(labels)
            .chain(self.service.access.named())
            .chain([("cursor", cursor.to_owned())])
            .map(|(name, value)| format!(" --{name}={}", shell_word(&value)));
        format!("zkpnet {}{}", self.command, options.collect::<String>())
    }
}

/// A path with these parameters, labels and further parameters.
pub(super) fn with_query<'a>(
    path: &str,
    first: impl IntoIterator<Item = (&'a str, String)>,
    labels: &[(String, String)],
    last: impl IntoIterator<Item = (&'a str, String)>,
) -> String {
    let pair =
        |name: &str, value: &str| format!("{}={}", percent_encode(name), percent_encode(value));
    let named = |(name, value): (&str, String)| pair(name, &value);
    let labels = labels.iter().map(|(name, value)| pair(&format!("meta.{name}"), value));
    let query: Vec<String> =
        first.into_iter().map(named).chain(labels).chain(last.into_iter().map(named)).collect();
    let mark = if query.is_empty() { "" } else { "?" };
    format!("{path}{mark}{}", query.join("&"))
}

/// Quotes a word for the shell if necessary.
fn shell_word(word: &str) -> String {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "-._:/=@,+%".contains(c);
    let word = printable(word);
    if word.chars().all(is_plain) { word } else { format!("'{}'", word.replace('\'', "'\\''")) }
}
