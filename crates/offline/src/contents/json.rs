//! Writes JSON value by value, with snarkjs' indentation of one space.

use anyhow::Result;
use serde_json::Value;
use std::io::Write;

pub(super) struct Json<'a> {
    out: &'a mut dyn Write,
    depth: usize,
    /// Whether the innermost array or object has no value yet.
    is_empty: bool,
    /// What comes before the next value in an object.
    label: String,
}

impl<'a> Json<'a> {
    pub(super) fn new(out: &'a mut dyn Write) -> Self {
        Self { out, depth: 0, is_empty: true, label: String::new() }
    }

    /// Names the next value.
    pub(super) fn member(&mut self, name: &str) -> &mut Self {
        self.label = format!("{}: ", Value::from(name));
        self
    }

    pub(super) fn value(&mut self, value: impl Into<Value>) -> Result<()> {
        match value.into() {
            Value::Array(items) => self.list(items, Self::value),
            other => self.begin(&other.to_string()),
        }
    }

    /// An array with one value for each item.
    pub(super) fn list<T>(
        &mut self,
        items: impl IntoIterator<Item = T>,
        mut write: impl FnMut(&mut Self, T) -> Result<()>,
    ) -> Result<()> {
        self.array(|json| items.into_iter().try_for_each(|item| write(json, item)))
    }

    pub(super) fn array(&mut self, fill: impl FnOnce(&mut Self) -> Result<()>) -> Result<()> {
        self.between(["[", "]"], fill)
    }

    pub(super) fn object(&mut self, fill: impl FnOnce(&mut Self) -> Result<()>) -> Result<()> {
        self.between(["{", "}"], fill)
    }

    fn between(
        &mut self,
        [open, close]: [&str; 2],
        fill: impl FnOnce(&mut Self) -> Result<()>,
    ) -> Result<()> {
        self.begin(open)?;
        (self.depth, self.is_empty) = (self.depth + 1, true);
        fill(self)?;
        self.depth -= 1;
        if !std::mem::take(&mut self.is_empty) {
            write!(self.out, "\n{:1$}", "", self.depth)?;
        }
        Ok(self.out.write_all(close.as_bytes())?)
    }

    fn begin(&mut self, text: &str) -> Result<()> {
        let comma = if std::mem::take(&mut self.is_empty) { "" } else { "," };
        if self.depth > 0 {
            write!(self.out, "{comma}\n{:1$}", "", self.depth)?;
        }
        Ok(write!(self.out, "{}{text}", std::mem::take(&mut self.label))?)
    }
}
