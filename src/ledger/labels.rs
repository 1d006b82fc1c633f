//! Labels: short texts that a client gives a task, to find the task by them later.

use serde::{Deserialize, Serialize};
use std::hash::{DefaultHasher, Hash, Hasher};

/// A name and a value.
pub type Label = (Box<str>, Box<str>);

/// The labels of a task, ordered by name.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Labels(Vec<Label>);

/// About how many bytes of memory a label takes besides its text.
const LABEL_OVERHEAD_BYTES: usize = 100;

impl Labels {
    /// How many labels a task may have.
    pub const COUNT_MAX: usize = 16;
    pub const NAME_LENGTH_MAX: usize = 40;
    /// In characters.
    pub const VALUE_LENGTH_MAX: usize = 200;

    /// Adds a label.
    ///
    /// # Errors
    /// Says why the label is not allowed.
    pub fn insert(&mut self, name: &str, value: &str) -> Result<(), &'static str> {
        let is_allowed = |c: char| c.is_ascii_alphanumeric() || matches!(c, '.' | '_' | '-');
        if !(1..=Self::NAME_LENGTH_MAX).contains(&name.len()) || !name.chars().all(is_allowed) {
            return Err("the name of a label must have 1 to 40 letters, digits, '.', '_' and '-'");
        }
        if value.chars().count() > Self::VALUE_LENGTH_MAX || value.chars().any(char::is_control) {
            return Err("must have at most 200 characters, and no control characters");
        }
        if self.0.len() >= Self::COUNT_MAX {
            return Err("a task has at most 16 labels");
        }
        let position = self.0.binary_search_by(|(other, _)| (**other).cmp(name));
        let position = position.err().ok_or("occurs twice")?;
        self.0.insert(position, (name.into(), value.into()));
        Ok(())
    }

    /// The names and values, ordered by name.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &str)> {
        self.0.iter().map(|(name, value)| (&**name, &**value))
    }

    #[must_use]
    pub const fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Whether a task with these labels has all of `wanted`.
    #[must_use]
    pub fn include(&self, wanted: &Self) -> bool {
        wanted.0.iter().all(|label| self.0.contains(label))
    }

    pub(super) fn all(&self) -> &[Label] {
        &self.0
    }

    /// Whether these labels were added one by one. Others can only come from a faulty proposer.
    pub(super) fn are_valid(&self) -> bool {
        let mut checked = Self::default();
        self.iter().all(|(name, value)| checked.insert(name, value).is_ok()) && checked == *self
    }

    /// About how much memory they take.
    pub(super) fn bytes(&self) -> u64 {
        let bytes = |(name, value): (&str, &str)| name.len() + value.len() + LABEL_OVERHEAD_BYTES;
        self.iter().map(bytes).sum::<usize>() as u64
    }

    /// A hash of each label. The index has these instead of the texts, which would take twice the
    /// memory. It is stored nowhere, so the hashes may differ between builds.
    pub(super) fn hashes(&self) -> impl Iterator<Item = u64> {
        self.0.iter().map(|label| {
            let mut hasher = DefaultHasher::new();
            label.hash(&mut hasher);
            hasher.finish()
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_label_that_exceeds_a_limit_is_refused() {
        let mut labels = Labels::default();
        labels.insert("order", &"é".repeat(200)).unwrap();
        labels.insert("A-z_0.9", "").unwrap();
        let long = "é".repeat(201);
        let name = "n".repeat(41);
        for (name, value) in [
            ("", "v"),
            (name.as_str(), "v"),
            ("a b", "v"),
            ("é", "v"),
            ("order", "again"),
            ("long", long.as_str()),
            ("line", "a\nb"),
        ] {
            assert!(labels.insert(name, value).is_err(), "{name}");
        }
        (2..16).for_each(|number| labels.insert(&number.to_string(), "v").unwrap());
        assert!(labels.insert("one-more", "v").is_err());
        assert!(labels.are_valid());
        assert!(labels.iter().is_sorted());
    }

    #[test]
    fn labels_that_were_not_added_one_by_one_are_noticed() {
        let label = |name: &str| (name.into(), "v".into());
        for wrong in [vec![label("b"), label("a")], vec![label("a"); 2], vec![label("a b")]] {
            assert!(!Labels(wrong).are_valid());
        }
    }
}
