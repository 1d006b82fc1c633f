//! Prints results, warnings and errors. Nothing here panics if the output is closed.
//!
//! File names and other people's text can have control characters, which a terminal would obey.
//! So everything passes through [`as_text`].

use std::io::{self, IsTerminal, Write as _};
use std::sync::LazyLock;

/// The arguments of this process that have control characters.
static ODD_ARGUMENTS: LazyLock<Vec<String>> = LazyLock::new(|| {
    let words: Vec<_> =
        std::env::args_os().map(|word| word.to_string_lossy().into_owned()).collect();
    let values = words.iter().flat_map(|word| word.split('='));
    values.filter(|value| value.contains(is_control)).map(str::to_owned).collect()
});

/// This includes the characters that reverse the text after them.
fn is_control(letter: char) -> bool {
    letter.is_control() || matches!(letter, '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

/// Spells control characters as JSON does, so that JSON keeps its meaning.
pub(super) fn escaped(text: &str, kept: &[char]) -> String {
    let mut shown = String::with_capacity(text.len());
    for letter in text.chars() {
        match is_control(letter) && !kept.contains(&letter) {
            true => shown.push_str(&format!("\\u{:04x}", u32::from(letter))),
            false => shown.push(letter),
        }
    }
    shown
}

/// Escapes control characters. Line breaks and tabs are our layout, unless they are inside an
/// argument that the text quotes.
pub fn as_text(text: &str) -> String {
    let arguments = ODD_ARGUMENTS.iter().map(|argument| argument.trim());
    let text = arguments
        .fold(text.to_owned(), |text, argument| text.replace(argument, &escaped(argument, &[])));
    escaped(&text, &['\n', '\t'])
}

/// Whether `stream` is a terminal that understands escape sequences.
pub fn is_screen(stream: &impl IsTerminal) -> bool {
    stream.is_terminal()
        && std::env::var_os("TERM").is_none_or(|terminal| terminal != "dumb")
        && anstyle_query::windows::enable_ansi_colors().unwrap_or(true)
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
    print_painted(text, str::to_owned)
}

/// As [`print_line`], with the colours that `paint` adds.
pub fn print_painted(text: &str, paint: fn(&str) -> String) -> io::Result<()> {
    let mut out = io::stdout().lock();
    out.write_all(paint(&as_text(text.trim_end_matches('\n'))).as_bytes())?;
    out.write_all(b"\n")?;
    out.flush()
}

/// Prints `error: …` to standard error and ignores failures.
pub fn print_error(text: &str) {
    let _ = writeln!(io::stderr().lock(), "{} {}", error_label(), as_text(text));
}

/// Prints `warning: …` to standard error and ignores failures.
pub fn print_warning(text: &str) {
    tell(&format!("warning: {text}"));
}

/// Prints a line to standard error and ignores failures.
pub fn tell(text: &str) {
    let _ = writeln!(io::stderr().lock(), "{}", as_text(text));
}

/// Prints the help or the wrong usage, and ends the process. `code` is for wrong usage.
pub fn exit_with(error: &clap::Error, code: i32) -> ! {
    // clap quotes arguments as they are, between its own colours.
    if error.use_stderr() && !ODD_ARGUMENTS.is_empty() {
        tell(error.render().to_string().trim_end());
    } else {
        let _ = error.print();
    }
    std::process::exit(if error.use_stderr() { code } else { 0 })
}

/// Replaces control characters, so that text from the service is safe to print on a terminal.
pub fn printable(text: &str) -> String {
    text.chars().map(|c| if c.is_control() { '\u{fffd}' } else { c }).collect()
}

/// The word `error:` before a message on standard error.
pub fn error_label() -> &'static str {
    if has_colours(&io::stderr()) { "\u{1b}[1;31merror:\u{1b}[0m" } else { "error:" }
}
