//! Prints results, warnings and errors. Nothing here panics if the output is closed.

use std::io::{self, IsTerminal, Write as _};

/// Whether `stream` is a terminal that understands escape sequences.
pub fn is_screen(stream: &impl IsTerminal) -> bool {
    stream.is_terminal() && std::env::var_os("TERM").is_none_or(|terminal| terminal != "dumb")
}

/// Whether text that is written to `stream` may have colours (<https://no-color.org>).
pub fn has_colours(stream: &impl IsTerminal) -> bool {
    is_screen(stream) && std::env::var_os("NO_COLOR").is_none_or(|value| value.is_empty())
}

/// An error with its causes. A cause that the text already contains is not repeated, since many of
/// our errors include it.
pub fn in_words(error: &anyhow::Error) -> String {
    error.chain().map(ToString::to_string).fold(String::new(), |text, cause| {
        if text.is_empty() {
            cause
        } else if text.contains(&cause) {
            text
        } else {
            format!("{text}: {cause}")
        }
    })
}

/// Prints to standard output. A broken pipe is returned as an error.
pub fn print_line(text: &str) -> io::Result<()> {
    let mut out = io::stdout().lock();
    out.write_all(text.trim_end_matches('\n').as_bytes())?;
    out.write_all(b"\n")?;
    out.flush()
}

/// Prints `error: …` to standard error and ignores failures.
pub fn print_error(text: &str) {
    let _ = writeln!(io::stderr().lock(), "{} {text}", error_label());
}

/// Prints `warning: …` to standard error and ignores failures.
pub fn print_warning(text: &str) {
    let _ = writeln!(io::stderr().lock(), "warning: {text}");
}

/// Replaces control characters, so that text from the service is safe to print on a terminal.
pub fn printable(text: &str) -> String {
    text.chars().map(|c| if c.is_control() { '\u{fffd}' } else { c }).collect()
}

/// The word `error:` before a message on standard error.
pub fn error_label() -> &'static str {
    if has_colours(&io::stderr()) { "\u{1b}[1;31merror:\u{1b}[0m" } else { "error:" }
}
