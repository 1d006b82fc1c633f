//! The sender of a request, as tasks and other records remember it.

use super::ids::KeyId;
use serde::{Deserialize, Serialize};
use std::fmt;

/// The credential with which a request came. It contains no secret.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum CallerId {
    /// No credential, on a node that requires none.
    Anonymous,
    /// The token that the coordinators share.
    ClusterToken,
    /// An API key, or a login to the dashboard with it.
    Key(KeyId),
    /// A token of the identity provider, with its claim `sub`. That is empty if the token has none.
    Subject(Box<str>),
}

impl CallerId {
    /// How many bytes of a subject are kept. OpenID Connect allows no longer one.
    pub const SUBJECT_BYTES_MAX: usize = 255;

    /// Cuts the subject to [`Self::SUBJECT_BYTES_MAX`] bytes, and replaces its control characters.
    #[must_use]
    pub fn of_subject(subject: &str) -> Self {
        let end = subject.floor_char_boundary(Self::SUBJECT_BYTES_MAX);
        Self::Subject(subject.get(..end).unwrap_or_default().replace(char::is_control, "?").into())
    }

    /// Reads what `Display` has written.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        match text.split_once(':') {
            Some(("key", id)) => Some(Self::Key(KeyId(u64::from_str_radix(id, 16).ok()?))),
            Some(("jwt", subject)) => Some(Self::of_subject(subject)),
            _ => {
                [Self::Anonymous, Self::ClusterToken].into_iter().find(|id| id.to_string() == text)
            }
        }
    }
}

/// The form in the API, the archive and the log. A key has the id with which the API lists it.
impl fmt::Display for CallerId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Anonymous => f.write_str("anonymous"),
            Self::ClusterToken => f.write_str("cluster-token"),
            Self::Key(id) => write!(f, "key:{:016x}", id.0),
            Self::Subject(subject) => write!(f, "jwt:{subject}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_caller_is_read_back_from_its_text() {
        let subject = CallerId::of_subject("key:1\n");
        assert_eq!(subject.to_string(), "jwt:key:1?");
        for id in [CallerId::Anonymous, CallerId::ClusterToken, CallerId::Key(KeyId(7)), subject] {
            assert_eq!(CallerId::parse(&id.to_string()), Some(id));
        }
        assert_eq!(CallerId::of_subject(&"é".repeat(200)).to_string().len(), "jwt:".len() + 254);
    }
}
