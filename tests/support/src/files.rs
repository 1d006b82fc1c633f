//! Reads files of the repository, and runs the programs that use them.

use crate::Bounded as _;
use std::path::PathBuf;
use std::process::{Command, Output};

/// Resolves a path relative to the root of the repository.
pub fn path(relative: &str) -> PathBuf {
    crate::repository().join(relative)
}

pub fn text(relative: &str) -> String {
    let path = path(relative);
    std::fs::read_to_string(&path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}

/// The lines of a file, without its `#` comments.
pub fn code(relative: &str) -> String {
    let text = text(relative);
    let lines = text.lines().filter(|line| !line.trim_start().starts_with('#'));
    lines.collect::<Vec<_>>().join("\n")
}

/// Runs a program to its end. A missing program fails the test, because nothing was checked.
pub fn run(command: &mut Command, package: &str) -> Output {
    let program = command.get_program().to_string_lossy().into_owned();
    command
        .bounded_output()
        .unwrap_or_else(|error| panic!("{program}: {error}; it is in the Debian package {package}"))
}
