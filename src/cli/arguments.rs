//! Reads the arguments of this process. clap does it, except for three things. The options that
//! name the service may also come before the command, snarkjs' commands have its spellings and its
//! exit code, and only similar names are suggested.

use super::{Cli, ClientCommand, Command, offline};
use clap::error::{ContextKind, ContextValue};
use clap::{CommandFactory as _, FromArgMatches as _};
use std::ffi::OsString;
use zkpnet_offline::completion::option_of;
use zkpnet_offline::print::exit_with;
use zkpnet_offline::program::read_alone;

/// Reads the arguments. Prints help or an error and ends the process if there is nothing to run.
#[must_use]
pub fn parse() -> Command {
    let given: Vec<OsString> = std::env::args_os().collect();
    let of_snarkjs = offline::canonical(&given);
    let usage_code = of_snarkjs.is_some().then_some(offline::USAGE_EXIT_CODE);
    let words = of_snarkjs.unwrap_or(given);
    if let Some(command) = parse_short_command(&words) {
        return Command::Client(command);
    }
    match parse_from(words) {
        Ok(cli) => cli.command,
        Err(error) => exit_with(&error, usage_code.unwrap_or(error.exit_code())),
    }
}

/// Reads the commands that can take only milliseconds, without building all others.
fn parse_short_command(words: &[OsString]) -> Option<ClientCommand> {
    match words.get(1)?.to_str()? {
        "groth16" => read_alone(words).map(ClientCommand::Groth16),
        "wtns" => read_alone(words).map(ClientCommand::Wtns),
        "zkey" => read_alone(words).map(ClientCommand::Zkey),
        "powersoftau" => read_alone(words).map(ClientCommand::Powersoftau),
        "r1cs" => read_alone(words).map(ClientCommand::R1cs),
        "task" => read_alone(words).map(ClientCommand::Task),
        "proof" => read_alone(words).map(ClientCommand::Proof),
        "circuit" => read_alone(words).map(ClientCommand::Circuit),
        _ => None,
    }
}

pub(super) fn parse_from(words: Vec<OsString>) -> Result<Cli, clap::Error> {
    let mut root = Cli::command();
    let matches = root.try_get_matches_from_mut(arranged(&root, words));
    let mut matches = matches.map_err(|error| with_similar_names(&root, error))?;
    Cli::from_arg_matches_mut(&mut matches).map_err(|error| error.format(&mut root))
}

/// Moves options from before the command to its end, where its own definition of them applies.
/// Commands that ask no service then refuse them.
fn arranged(root: &clap::Command, mut words: Vec<OsString>) -> Vec<OsString> {
    let is_option = |word: &&str| word.starts_with("--") && option_of(root, word).is_some();
    let mut command = 1;
    while let Some(option) = words.get(command).and_then(|word| word.to_str()).filter(is_option) {
        command += if option.contains('=') { 1 } else { 2 };
    }
    if command < words.len() {
        let options: Vec<OsString> = words.drain(1..command).collect();
        let end = words.iter().position(|word| word == "--").unwrap_or(words.len());
        let values = words.split_off(end);
        words.extend(options.into_iter().chain(values));
    }
    words
}

/// Names that are less similar than this are not suggested. clap's own limit is 0.7, which is
/// reached by `nosuch` and `bench`.
const SIMILARITY_MIN: f64 = 0.8;

fn with_similar_names(root: &clap::Command, mut error: clap::Error) -> clap::Error {
    for (wrong, suggested) in [
        (ContextKind::InvalidSubcommand, ContextKind::SuggestedSubcommand),
        (ContextKind::InvalidArg, ContextKind::SuggestedArg),
        (ContextKind::InvalidValue, ContextKind::SuggestedValue),
    ] {
        let Some(ContextValue::String(wrong)) = error.get(wrong).cloned() else { continue };
        let mut names = match error.remove(suggested) {
            Some(ContextValue::Strings(names)) => names,
            Some(ContextValue::String(name)) => vec![name],
            _ => continue,
        };
        let is_hidden =
            |name: &str| root.find_subcommand(name).is_some_and(clap::Command::is_hide_set);
        names.retain(|name| is_similar(&wrong, name) && !is_hidden(name));
        if !names.is_empty() {
            error.insert(suggested, ContextValue::Strings(names));
        }
    }
    // An empty list would leave an empty line.
    if error.get(ContextKind::Suggested) == Some(&ContextValue::StyledStrs(Vec::new())) {
        error.remove(ContextKind::Suggested);
    }
    error
}

fn is_similar(wrong: &str, name: &str) -> bool {
    let [wrong, name] = [wrong, name].map(|word| word.trim_start_matches('-'));
    strsim::jaro(wrong, name) >= SIMILARITY_MIN
}

#[cfg(test)]
mod tests {
    use super::*;

    fn words(line: &str) -> Vec<OsString> {
        line.split(' ').map(OsString::from).collect()
    }

    #[test]
    fn options_of_the_connection_may_come_first() {
        let root = Cli::command();
        for (line, expected) in [
            ("zkpnet --server a:1 task list", "zkpnet task list --server a:1"),
            (
                "zkpnet --server=a:1 --api-key k task list",
                "zkpnet task list --server=a:1 --api-key k",
            ),
            ("zkpnet --context c task get -- id", "zkpnet task get --context c -- id"),
            ("zkpnet task list --server a:1", "zkpnet task list --server a:1"),
            ("zkpnet --help task", "zkpnet --help task"),
            ("zkpnet --server a:1", "zkpnet --server a:1"),
            ("zkpnet --server", "zkpnet --server"),
        ] {
            assert_eq!(arranged(&root, words(line)), words(expected), "{line}");
        }
        assert!(parse_from(words("zkpnet --server a:1 cluster status")).is_ok());
        assert!(parse_from(words("zkpnet --server a:1 dev")).is_err(), "it asks no service");
        assert!(parse_from(words("zkpnet --server a:1 task list --context c")).is_err());
    }

    #[test]
    fn a_command_alone_is_read_as_within_the_whole_tree() {
        for line in [
            "zkpnet groth16 verify key.json -v --allow-test-key",
            "zkpnet wtns check",
            "zkpnet zkey export verificationkey -- a.zkey",
            "zkpnet powersoftau verify a.ptau",
            "zkpnet r1cs info",
            "zkpnet task list --server a:1 -o json",
            "zkpnet circuit list",
        ] {
            let alone = Command::Client(parse_short_command(&words(line)).unwrap());
            let whole = parse_from(words(line)).unwrap().command;
            assert_eq!(format!("{alone:?}"), format!("{whole:?}"));
        }
        for line in ["zkpnet", "zkpnet task", "zkpnet task list -h", "zkpnet proof --version"] {
            assert!(parse_short_command(&words(line)).is_none(), "{line}");
        }
    }

    #[test]
    fn only_similar_names_are_suggested() {
        let said = |line: &str| parse_from(words(line)).unwrap_err().to_string();
        for (line, expected) in [
            ("zkpnet tasks", "tip: a similar subcommand exists: 'task'"),
            ("zkpnet task ls", "'list'"),
            ("zkpnet complet", "tip: a similar subcommand exists: 'completion'"),
            ("zkpnet task list --serve a", "tip: a similar argument exists: '--server'"),
            ("zkpnet task list --output jsn", "tip: a similar value exists: 'json'"),
        ] {
            assert!(said(line).contains(expected), "{}", said(line));
        }
        let said = said("zkpnet nosuch");
        assert!(said.starts_with("error: unrecognized subcommand 'nosuch'\n\nUsage:"), "{said}");
    }
}
