//! What the offline commands print: verdicts, progress, and the output of a circuit's `log()`.
//!
//! As with snarkjs, verdicts and `log()` go to standard output, unless an output file goes there.
//! A failed write is ignored: the exit code has the verdict, and a closed pipe must not turn
//! "invalid" into success.

use super::progress::with_progress;
use crate::print::tell;
use crate::system::is_standard_output;
use crate::waiting::Waiting;
use crate::{is_snarkjs, print_line, print_warning};
use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::io::{self, Write as _};
use std::path::Path;
use std::time::{Duration, Instant};
use zkpnet_groth16::{KeygenProgress, Stop};
use zkpnet_prover::witness::Log;

/// Prints a line in the form of snarkjs' log, in which scripts look for words such as `OK!`.
pub(super) fn say(level: &str, text: &str) {
    let _ = try_to_say(level, text);
}

/// As [`say`], for lines that are the result of a command.
pub(super) fn try_to_say(level: &str, text: &str) -> io::Result<()> {
    print_line(&log_line(level, text))
}

fn log_line(level: &str, text: &str) -> String {
    let name = if is_snarkjs() { "snarkJS" } else { "zkpnet" };
    format!("{:7} {name}: {text}", format!("[{level}]"))
}

/// The level and the text of a line.
pub type Line = (&'static str, String);

/// Tells the user what a command does.
pub(super) struct Console {
    is_verbose: bool,
    /// Whether an output file goes to standard output.
    is_displaced: Cell<bool>,
    caller: Option<Caller>,
    /// Whether the command is at one of many files, whose details would hide its result.
    is_in_part: Cell<bool>,
    /// The warnings about such files so far.
    warnings: RefCell<BTreeSet<String>>,
}

/// A program that has called the command as a function. Such a command prints nothing, and changes
/// no setting of the process.
struct Caller {
    stop: Stop,
    lines: RefCell<Vec<Line>>,
}

impl Console {
    pub(super) const fn new(is_verbose: bool) -> Self {
        Self {
            is_verbose,
            is_displaced: Cell::new(false),
            caller: None,
            is_in_part: Cell::new(false),
            warnings: RefCell::new(BTreeSet::new()),
        }
    }

    /// A console that keeps its lines.
    pub(super) fn of_function(stop: Stop) -> Self {
        Self { caller: Some(Caller { stop, lines: RefCell::default() }), ..Self::new(false) }
    }

    pub(super) const fn is_of_function(&self) -> bool {
        self.caller.is_some()
    }

    pub(super) fn into_lines(self) -> Vec<Line> {
        self.caller.map(|caller| caller.lines.into_inner()).unwrap_or_default()
    }

    /// Prints to standard error from now on, if lines would otherwise end up in this output.
    pub(super) fn keep_clear_of(&self, output: &Path) {
        self.is_displaced.set(self.is_displaced.get() || is_standard_output(output));
    }

    /// Leaves standard output to the command's result.
    pub(super) fn keep_output_clear(&self) {
        self.is_displaced.set(true);
    }

    /// Names one of many files, and does its work. Only warnings that are new get through.
    pub(super) fn as_part<T>(&self, title: &str, work: impl FnOnce() -> T) -> T {
        tell(title);
        self.is_in_part.set(true);
        let result = work();
        self.is_in_part.set(false);
        result
    }

    pub(super) fn say(&self, level: &'static str, text: &str) {
        match &self.caller {
            None if self.is_in_part.get() && level == "INFO" => {}
            None if self.is_in_part.get() && level == "WARN" => self.warn(text),
            Some(caller) => caller.lines.borrow_mut().push((level, text.into())),
            None => print(&log_line(level, text), self.is_displaced.get()),
        }
    }

    /// As [`Self::say`], but a command prints this to standard error.
    pub(super) fn warn(&self, text: &str) {
        if self.is_of_function() {
            self.say("WARN", text);
        } else if !self.is_in_part.get() || self.warnings.borrow_mut().insert(text.to_owned()) {
            print_warning(text);
        }
    }

    /// Uses snarkjs' form, so that participants can compare the output of both programs.
    pub(super) fn say_hash(&self, title: &str, hash: &[u8; 64]) {
        let line = |bytes: &[u8]| bytes.chunks(4).map(hex::encode).collect::<Vec<_>>().join(" ");
        let lines: Vec<String> = hash.chunks(16).map(line).collect();
        self.say("INFO", &format!("{title}:\n\t\t{}", lines.join("\n\t\t")));
    }

    /// Runs a step, and names it on a terminal meanwhile. `work` gets the circuit's `log()`.
    pub(super) fn step<T>(&self, name: &str, work: impl FnOnce(Log<'_>) -> T) -> T {
        if self.is_of_function() {
            return work(None);
        }
        let began = Instant::now();
        let waiting = Waiting::new(name);
        let is_shown = waiting.is_shown();
        let is_displaced = self.is_displaced.get();
        let result = work(Some(&mut |line: &str| log(line, is_shown, is_displaced)));
        drop(waiting);
        self.took(name, began.elapsed());
        result
    }

    /// Runs a step that can take hours, and tells meanwhile how far it is.
    pub(super) fn long_step<T>(
        &self,
        name: &str,
        work: impl FnOnce(&KeygenProgress, &Stop) -> T,
    ) -> T {
        if let Some(caller) = &self.caller {
            return work(&KeygenProgress::default(), &caller.stop);
        }
        let began = Instant::now();
        let result = with_progress(name, |progress| work(progress, &Stop::new()));
        self.took(name, began.elapsed());
        result
    }

    pub(super) fn took(&self, name: &str, time: Duration) {
        if self.is_verbose {
            self.say("DEBUG", &format!("{name}: {} ms", time.as_millis()));
        }
    }
}

fn log(text: &str, has_progress_line: bool, is_displaced: bool) {
    // While this lock is held, the progress line is not written again.
    let mut progress = io::stderr().lock();
    if has_progress_line {
        let _ = write!(progress, "\r\u{1b}[K");
    }
    print(text, is_displaced);
}

fn print(text: &str, is_displaced: bool) {
    if is_displaced {
        tell(text.trim_end_matches('\n'));
    } else {
        let _ = print_line(text);
    }
}
