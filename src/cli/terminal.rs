//! What commands do only on a terminal: colours, ages instead of times, and questions before they
//! destroy something. Scripts get plain text with exact times, and no questions.

use super::{as_text, print_note};
use serde_json::Value;
use std::io::{self, BufRead, IsTerminal, Read as _, Write};
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;

const BOLD: &str = "1";
const RED: &str = "31";
const GREEN: &str = "32";
const YELLOW: &str = "33";

fn paint(colour: &str, text: &str) -> String {
    format!("\u{1b}[{colour}m{text}\u{1b}[0m")
}

/// Adds colours to the text that a command prints: to the headers of tables, and to states.
pub(super) fn coloured(text: &str) -> String {
    text.split('\n').map(coloured_line).collect::<Vec<_>>().join("\n")
}

fn coloured_line(line: &str) -> String {
    let is_lower = |c: char| c.is_lowercase() || c.is_ascii_digit();
    if line.chars().any(char::is_uppercase) && !line.chars().any(is_lower) {
        return paint(BOLD, line);
    }
    if line.starts_with("NOT HEALTHY") || line.starts_with("STATE HASHES DIFFER") {
        return paint(RED, line);
    }
    // The cells of a table are at least two spaces apart.
    let cells = line.split_inclusive("  ").map(|cell| {
        let word = cell.trim();
        let colour = colour_of(word);
        colour
            .map_or_else(|| cell.to_owned(), |colour| cell.replacen(word, &paint(colour, word), 1))
    });
    cells.collect()
}

fn colour_of(state: &str) -> Option<&'static str> {
    Some(match state {
        "active" | "completed" | "delivered" | "ok" => GREEN,
        "assigned" | "cancelled" | "draining" | "in_progress" | "pending" | "warning"
        | "Candidate" => YELLOW,
        "expired" | "failed" | "lost" | "problem" | "revoked" | "unreachable" | "Stopped" => RED,
        "Leader" => BOLD,
        _ => return None,
    })
}

/// The answer with ages in place of its times: `3 min ago` for each member that is called `until`
/// or ends with `_at`.
pub(super) fn with_ages(response: &Value, now: i64) -> Value {
    match response {
        Value::Array(items) => items.iter().map(|item| with_ages(item, now)).collect(),
        Value::Object(members) => {
            let members = members.iter().map(|(name, value)| {
                let time = value.as_str().filter(|_| name.ends_with("_at") || name == "until");
                let age = time.and_then(|time| age(time, now)).map(Value::String);
                (name.clone(), age.unwrap_or_else(|| with_ages(value, now)))
            });
            Value::Object(members.collect())
        }
        other => other.clone(),
    }
}

/// How long ago an RFC 3339 time was, or in how long it will be. `now` is in seconds since 1970.
fn age(time: &str, now: i64) -> Option<String> {
    let then = OffsetDateTime::parse(time, &Rfc3339).ok()?.unix_timestamp();
    let seconds = now.saturating_sub(then);
    // The clocks of two machines differ by this much.
    if seconds.abs() <= 2 {
        return Some("now".to_owned());
    }
    let length = length(seconds.unsigned_abs());
    Some(if seconds < 0 { format!("in {length}") } else { format!("{length} ago") })
}

fn length(seconds: u64) -> String {
    match seconds {
        0..=59 => format!("{seconds} s"),
        60..=3_599 => format!("{} min", seconds / 60),
        3_600..=172_799 => format!("{} h", seconds / 3_600),
        _ => format!("{} days", seconds / 86_400),
    }
}

/// How long something took between two RFC 3339 times, such as `0.9 s` or `3 min`.
pub(super) fn length_between(begin: &str, end: &str) -> Option<String> {
    let parse = |time| OffsetDateTime::parse(time, &Rfc3339).ok();
    let length_ms = (parse(end)? - parse(begin)?).whole_milliseconds();
    let length_ms = u64::try_from(length_ms).unwrap_or(0);
    Some(match length_ms {
        0..10_000 => format!("{}.{} s", length_ms / 1000, length_ms % 1000 / 100),
        _ => length(length_ms / 1000),
    })
}

/// The option that answers a question in advance.
#[derive(Clone, Copy, Debug, clap::Args)]
pub(super) struct Consent {
    /// Do not ask for confirmation. Without a terminal, the command never asks
    #[arg(long, short = 'y')]
    pub(super) yes: bool,
}

impl Consent {
    /// Asks the user, unless there is no terminal or the answer was given in advance.
    pub(super) fn is_given(self, question: impl FnOnce() -> String) -> io::Result<bool> {
        if self.yes || !has_terminal() {
            return Ok(true);
        }
        let is_given = is_confirmed(&question())?;
        if !is_given {
            print_note("nothing was changed");
        }
        Ok(is_given)
    }
}

/// Asks the user. Without a terminal, the answer is no.
pub(super) fn is_confirmed(question: &str) -> io::Result<bool> {
    Ok(has_terminal() && ask(&mut io::stdin().lock(), &mut io::stderr().lock(), question)?)
}

fn has_terminal() -> bool {
    io::stdin().is_terminal() && io::stderr().is_terminal()
}

/// The longest answer that is read, in bytes.
const ANSWER_BYTES_MAX: u64 = 64;

fn ask(input: &mut impl BufRead, output: &mut impl Write, question: &str) -> io::Result<bool> {
    write!(output, "{} [y/N] ", as_text(question))?;
    output.flush()?;
    let mut response = String::new();
    input.take(ANSWER_BYTES_MAX).read_line(&mut response)?;
    Ok(["y", "yes"].contains(&response.trim().to_lowercase().as_str()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_time_becomes_an_age_in_tables_alone() {
        let now = OffsetDateTime::parse("2026-12-17T08:00:00Z", &Rfc3339).unwrap().unix_timestamp();
        for (time, expected) in [
            ("2026-12-17T07:59:59.103Z", "now"),
            ("2026-12-17T07:59:18Z", "42 s ago"),
            ("2026-12-17T07:56:59Z", "3 min ago"),
            ("2026-12-16T08:00:00Z", "24 h ago"),
            ("2026-12-05T08:00:00+00:00", "12 days ago"),
            ("2026-12-17T09:30:00Z", "in 1 h"),
        ] {
            assert_eq!(age(time, now).as_deref(), Some(expected), "{time}");
        }
        let until = with_ages(&json!({"until": "2026-12-17T08:04:00Z"}), now);
        assert_eq!(until, json!({"until": "in 4 min"}));
        let task = json!({"created_at": "2026-12-17T07:00:00Z", "summary": "2026-12-17T07:00:00Z",
                          "expires_at": null});
        let shown = with_ages(&json!({"tasks": [task], "next_cursor": "a"}), now);
        let expected = json!({"created_at": "1 h ago", "summary": "2026-12-17T07:00:00Z",
                              "expires_at": null});
        assert_eq!(shown, json!({"tasks": [expected], "next_cursor": "a"}));
    }

    #[test]
    fn short_lengths_have_a_digit_more() {
        let between =
            |end: &str| length_between("2026-12-17T08:00:00.2Z", &format!("2026-12-17T{end}Z"));
        for (end, expected) in [
            ("08:00:01.159", Some("0.9 s")),
            ("08:00:42.3", Some("42 s")),
            ("08:03:59", Some("3 min")),
            // The clocks of two coordinators differ.
            ("08:00:00", Some("0.0 s")),
            ("", None),
        ] {
            assert_eq!(between(end).as_deref(), expected, "{end}");
        }
    }

    #[test]
    fn colours_mark_headers_and_states_and_keep_the_columns() {
        let text = "NAME  STATE\nw-1   failed   active worker\nfailed tasks";
        let expected = "\u{1b}[1mNAME  STATE\u{1b}[0m\nw-1   \u{1b}[31mfailed\u{1b}[0m   \
                        active worker\nfailed tasks";
        assert_eq!(coloured(text), expected);
    }

    #[test]
    fn only_a_clear_yes_is_consent() {
        for (response, expected) in
            [("y\n", true), ("YES\n", true), ("\n", false), ("", false), ("yellow\n", false)]
        {
            let mut shown = Vec::new();
            assert_eq!(ask(&mut response.as_bytes(), &mut shown, "Go?").unwrap(), expected);
            assert_eq!(shown, b"Go? [y/N] ");
        }
    }
}
