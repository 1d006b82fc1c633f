//! Shows an operator's text in a message, without the secrets that may have been pasted into it.

pub const REDACTED: &str = "[redacted]";

/// Maximum length of an invalid text in a message.
const QUOTED_CHARS_MAX: usize = 60;

/// Whether a text has the marks of credentials: `user:password@host`, a URL's query, a connection
/// string, or an HTTP header.
pub(crate) fn has_credentials(text: &str) -> bool {
    const MARKS: [&str; 10] =
        ["@", "?", "password", "passwd", "pwd=", "secret=", "token=", "key=", "bearer ", "basic "];
    let text = text.to_ascii_lowercase();
    MARKS.iter().any(|mark| text.contains(mark))
}

/// Whether a text may hold a secret, although its key is not for one. Any part of a URL can be
/// secret, and so can the value of any `name=value`.
fn may_hold_secret(text: &str) -> bool {
    has_credentials(text) || text.contains("://") || text.contains('=')
}

/// The name of a file that cannot be read, for a message. It may be a URL, or the token or key
/// that the file should hold.
pub(crate) fn shown_file(name: &str) -> &str {
    /// The length of the shortest token.
    const SECRET_CHARS_MIN: usize = 16;
    let is_one_word = name.len() >= SECRET_CHARS_MIN && !name.contains(['/', '\\', '.']);
    let is_base64 = name.ends_with('=') || name.contains('+');
    if is_one_word || is_base64 || name.contains("://") { REDACTED } else { name }
}

/// Quotes a text for a message: escaped, and truncated if long. Every text that an operator wrote
/// must go through this function, because it leaves out what may hold a secret.
pub(crate) fn quote(text: &str) -> String {
    if may_hold_secret(text) {
        return REDACTED.to_owned();
    }
    if text.chars().count() <= QUOTED_CHARS_MAX {
        return format!("{text:?}");
    }
    let head: String = text.chars().take(QUOTED_CHARS_MAX).collect();
    format!("{head:?}…")
}
