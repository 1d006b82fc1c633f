//! `zkpnet complete`: adds the names of contexts and circuits to what clap knows.

use super::client::decode;
use super::context::{self, Access};
use super::tree::built;
use super::{ExitStatus, Failure, stored_contexts};
use clap::{Arg, Args as _, FromArgMatches as _};
use std::time::Duration;
use zkpnet_api::CircuitListResponse;
pub(super) use zkpnet_offline::completion::{CompleteArgs, CompletionArgs};
use zkpnet_offline::completion::{Lookup, option_of};

/// The user's shell waits for the service this long.
const WAIT_LIMIT: Duration = Duration::from_secs(2);

pub(super) fn completion(args: &CompletionArgs) -> Result<ExitStatus, Failure> {
    args.print()?;
    Ok(ExitStatus::Done)
}

pub(super) fn complete(args: &CompleteArgs) -> Result<ExitStatus, Failure> {
    args.print(built(), lookup_for)?;
    Ok(ExitStatus::Done)
}

fn lookup_for(argument: &Arg) -> Option<Lookup> {
    match argument.get_id().as_str() {
        context::ARGUMENT => Some(|_| stored_contexts::names()),
        _ if is_circuit(argument) => Some(|words| circuits(words).unwrap_or_default()),
        _ => None,
    }
}

fn is_circuit(argument: &Arg) -> bool {
    matches!(argument.get_id().as_str(), "circuit" | "circuits")
}

/// The options among the words that `parser` knows, with their values.
fn options_for<'a>(parser: &clap::Command, words: &'a [String]) -> Vec<&'a str> {
    let mut words = words.iter().map(String::as_str);
    let mut own = Vec::new();
    while let Some(word) = words.next() {
        if word.starts_with('-') && option_of(parser, word).is_some() {
            own.push(word);
            own.extend(if word.contains('=') { None } else { words.next() });
        }
    }
    own
}

/// Asks the service that the command would use with these words.
fn circuits(words: &[String]) -> Option<Vec<String>> {
    let parser = Access::augment_args(clap::Command::new("").no_binary_name(true));
    let own = options_for(&parser, words);
    let access = Access::from_arg_matches(&parser.try_get_matches_from(own).ok()?).ok()?;
    let response =
        access.client(context::GATEWAY).ok()?.list_within("circuits", WAIT_LIMIT).ok()?;
    let CircuitListResponse { circuits, .. } = decode(&response).ok()?;
    let names =
        circuits.into_iter().map(|listed| listed.circuit.trim_end_matches(":latest").into());
    // The shell puts the word into the command line as it is.
    let is_plain = |letter: char| letter.is_ascii_alphanumeric() || "._:-".contains(letter);
    Some(names.filter(|name: &String| name.chars().all(is_plain)).collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use zkpnet_offline::completion::candidates;

    #[test]
    fn completion_knows_commands_options_and_values() {
        fn stand_in(argument: &Arg) -> Option<Lookup> {
            match argument.get_id().as_str() {
                context::ARGUMENT => Some(|_| vec!["prod".to_owned(), "test".to_owned()]),
                _ if is_circuit(argument) => Some(|words| {
                    let parser = Access::augment_args(clap::Command::new(""));
                    vec![format!("age{}", options_for(&parser, words).join("="))]
                }),
                _ => None,
            }
        }
        let root = built();
        let next = |line: &str| {
            let words: Vec<String> = line.split(' ').map(str::to_owned).collect();
            let found = candidates(root.clone(), &words, stand_in);
            found
                .iter()
                .map(|word| word.get_value().to_string_lossy())
                .collect::<Vec<_>>()
                .join(" ")
        };
        for (line, expected) in [
            ("ten", "tenant"),
            ("task ca", "cancel"),
            ("task list --sta", "--status"),
            ("task list --output ", "text json"),
            ("task list -o j", "json"),
            ("task list --output=j", "--output=json"),
            // As bash splits it.
            ("task list --output = j", "json"),
            ("worker li", "list"),
            ("completion f", "fish"),
            ("zkey export solidity", "solidityverifier soliditycalldata"),
            ("groth16 prove --a", "--allow-test-key"),
            ("context use p", "prod"),
            ("task get id --context t", "test"),
            ("powersoftau new b", "bn128 bls12-381"),
            ("task prove ", "age"),
            ("task list --circuit a", "age"),
            ("circuit show --server host : 80 ", "age--server=host:80"),
            // The shell offers files.
            ("task prove age : v2 ", ""),
            ("circuit add --zkey ", ""),
            ("circuit add a", ""),
            ("circuit add --zkey /", ""),
            ("complete", ""),
            ("groth16 fullprove ", ""),
        ] {
            assert_eq!(next(line), expected, "{line:?}");
        }
    }
}
