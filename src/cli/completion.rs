//! `zkpnet completion` and `zkpnet complete`.
//!
//! The scripts for the shells are short. They ask `zkpnet complete` for the words that can come
//! next, so they fit every version of the program.

use super::tree::{built, first_line};
use super::{Failure, Verdict, context, print_line, stored_contexts};
use clap::Arg;
use std::ffi::OsString;

/// Arguments of `zkpnet completion`.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:
  bash: echo 'source <(zkpnet completion bash)' >> ~/.bashrc
  zsh:  echo 'source <(zkpnet completion zsh)' >> ~/.zshrc    # below the line with compinit
  fish: zkpnet completion fish > ~/.config/fish/completions/zkpnet.fish")]
pub struct CompletionArgs {
    /// The shell that the script is for
    #[arg(value_enum)]
    shell: Shell,
}

#[derive(Clone, Copy, Debug, clap::ValueEnum)]
enum Shell {
    Bash,
    Zsh,
    Fish,
}

/// Arguments of `zkpnet complete`: the words after `zkpnet`, up to the cursor. The last one is the
/// one to complete.
#[derive(Debug, clap::Args)]
#[command(disable_help_flag = true, disable_version_flag = true)]
pub struct CompleteArgs {
    #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
    words: Vec<OsString>,
}

/// Where no word is known, all three shells offer files.
const BASH: &str = r#"_zkpnet() {
    local line
    COMPREPLY=()
    while IFS= read -r line; do
        COMPREPLY+=("${line%%$'\t'*}")
    done < <("$1" complete -- "${COMP_WORDS[@]:1:COMP_CWORD-1}" "$2" 2>/dev/null)
}
complete -o default -F _zkpnet zkpnet"#;

const ZSH: &str = r#"#compdef zkpnet
_zkpnet() {
    local line
    local -a found
    while IFS= read -r line; do
        found+=("${${line%%$'\t'*}//:/\\:}:${line#*$'\t'}")
    done < <("$words[1]" complete -- "${(@)words[2,CURRENT-1]}" "$PREFIX" 2>/dev/null)
    if (( $#found )); then
        _describe command found
    else
        _files
    fi
}
if [[ $funcstack[1] == _zkpnet ]]; then
    _zkpnet
else
    compdef _zkpnet zkpnet
fi"#;

const FISH: &str = r#"function __zkpnet_complete
    set -l words (commandline -opc)
    set -l found ($words[1] complete -- $words[2..] (commandline -ct) 2>/dev/null)
    if set -q found[1]
        printf '%s\n' $found
    else
        __fish_complete_path (commandline -ct)
    end
end
complete -c zkpnet -f -a '(__zkpnet_complete)'"#;

pub(super) fn completion(args: &CompletionArgs) -> Result<Verdict, Failure> {
    print_line(match args.shell {
        Shell::Bash => BASH,
        Shell::Zsh => ZSH,
        Shell::Fish => FISH,
    })?;
    Ok(Verdict::Done)
}

pub(super) fn complete(args: &CompleteArgs) -> Result<Verdict, Failure> {
    let words: Vec<String> =
        args.words.iter().map(|word| word.to_string_lossy().into_owned()).collect();
    let root = built();
    let found = candidates(&root, &words, &stored_contexts::names());
    if !found.is_empty() {
        let lines = found.iter().map(|(word, about)| format!("{word}\t{about}"));
        print_line(&lines.collect::<Vec<_>>().join("\n"))?;
    }
    Ok(Verdict::Done)
}

/// The words that the last of `words` can become, each with its description.
fn candidates(
    root: &clap::Command,
    words: &[String],
    contexts: &[String],
) -> Vec<(String, String)> {
    let Some((current, before)) = words.split_last() else { return Vec::new() };
    let (mut command, mut option, mut position) = (root, None, 0);
    // bash makes three words of `--output=json`.
    for word in before.iter().filter(|word| *word != "=") {
        if option.take().is_some() {
            // The word is the option's value.
        } else if word.starts_with('-') {
            option = option_of(command, word).filter(|_| !word.contains('='));
        } else if let Some(found) = command.find_subcommand(word) {
            (command, position) = (found, 0);
        } else {
            position += 1;
        }
    }
    let mut found = if let Some(option) = option {
        values_of(option, "", contexts)
    } else if let Some((name, _)) = current.split_once('=') {
        option_of(command, name)
            .map(|option| values_of(option, &format!("{name}="), contexts))
            .unwrap_or_default()
    } else if current.starts_with('-') {
        options_of(command)
    } else {
        let commands = command.get_subcommands().filter(|command| !command.is_hide_set());
        let commands = commands
            .map(|command| (command.get_name().to_owned(), first_line(command.get_about())));
        let argument = command.get_positionals().nth(position);
        commands.chain(argument.into_iter().flat_map(|it| values_of(it, "", contexts))).collect()
    };
    found.retain(|(word, _)| word.starts_with(current.as_str()));
    found
}

/// The option that takes a value and has this name, such as `--output`, `--output=json` or `-o`.
pub(super) fn option_of<'a>(command: &'a clap::Command, word: &str) -> Option<&'a Arg> {
    let name = word.split('=').next().unwrap_or_default();
    let is_named = |arg: &&Arg| match name.strip_prefix("--") {
        Some(long) => arg.get_long() == Some(long),
        None => arg.get_short().is_some_and(|short| name.ends_with(short)),
    };
    command.get_arguments().filter(|arg| arg.get_action().takes_values()).find(is_named)
}

fn options_of(command: &clap::Command) -> Vec<(String, String)> {
    let shown = command.get_arguments().filter(|arg| !arg.is_hide_set());
    shown
        .filter_map(|arg| Some((format!("--{}", arg.get_long()?), first_line(arg.get_help()))))
        .collect()
}

fn values_of(arg: &Arg, prefix: &str, contexts: &[String]) -> Vec<(String, String)> {
    if *arg.get_id() == context::ARGUMENT {
        return contexts.iter().map(|name| (format!("{prefix}{name}"), String::new())).collect();
    }
    let values = arg.get_possible_values();
    values
        .iter()
        .map(|value| (format!("{prefix}{}", value.get_name()), first_line(value.get_help())))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn completion_knows_commands_options_and_values() {
        let root = built();
        let next = |line: &str| {
            let words: Vec<String> = line.split(' ').map(str::to_owned).collect();
            let found = candidates(&root, &words, &["prod".to_owned(), "test".to_owned()]);
            found.into_iter().map(|(word, _)| word).collect::<Vec<_>>().join(" ")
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
            // The shell offers files.
            ("circuit add --zkey ", ""),
            ("circuit add a", ""),
            ("complete", ""),
            ("groth16 fullprove ", ""),
        ] {
            assert_eq!(next(line), expected, "{line:?}");
        }
    }
}
