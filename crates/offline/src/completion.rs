//! The commands `completion` and `complete`, for any tree of commands.
//!
//! The scripts for the shells are short. They ask `complete` for the words that can come next, so
//! they fit every version of the program.

use crate::print::print_line;
use clap::Arg;
use clap::builder::StyledStr;
use std::ffi::OsString;
use std::io;

/// A word, and its description.
pub type Candidate = (String, String);
/// The values of an argument that clap does not know. It also gets the options so far, as
/// `--name=value`.
pub type Values<'a> = &'a dyn Fn(&Arg, &[String]) -> Vec<String>;

/// Arguments of `completion`.
#[derive(Debug, clap::Args)]
#[command(after_help = named("Examples:
  bash: echo 'source <(zkpnet completion bash)' >> ~/.bashrc
  zsh:  echo 'source <(zkpnet completion zsh)' >> ~/.zshrc    # below the line with compinit
  fish: zkpnet completion fish > ~/.config/fish/completions/zkpnet.fish"))]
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

/// Arguments of `complete`: the words after the program's name, up to the cursor. The last one is
/// the one to complete.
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

/// The text for the program that runs. fish and zsh also take a hyphen in a function's name.
fn named(text: &str) -> String {
    text.replace("zkpnet", crate::line("").trim_end())
}

impl CompletionArgs {
    pub fn print(&self) -> io::Result<()> {
        let script = match self.shell {
            Shell::Bash => BASH,
            Shell::Zsh => ZSH,
            Shell::Fish => FISH,
        };
        print_line(&named(script))
    }
}

impl CompleteArgs {
    /// `root` must be built, so that its commands have the options that they inherit.
    pub fn print(&self, root: &clap::Command, values: Values<'_>) -> io::Result<()> {
        let words: Vec<String> =
            self.words.iter().map(|word| word.to_string_lossy().into_owned()).collect();
        let found = candidates(root, &words, values);
        found.iter().try_for_each(|(word, about)| print_line(&format!("{word}\t{about}")))
    }
}

/// The words that the last of `words` can become.
pub fn candidates(root: &clap::Command, words: &[String], values: Values<'_>) -> Vec<Candidate> {
    let Some((current, before)) = words.split_last() else { return Vec::new() };
    let mut command = root;
    let mut option: Option<&Arg> = None;
    let mut position = 0;
    let mut given = Vec::new();
    for word in rejoined(before) {
        if let Some(option) = option.take() {
            given.extend(option.get_long().map(|name| format!("--{name}={word}")));
        } else if word.starts_with('-') && word.contains('=') {
            given.push(word);
        } else if word.starts_with('-') {
            option = option_of(command, &word);
        } else if let Some(found) = command.find_subcommand(&word) {
            (command, position) = (found, 0);
        } else {
            position += 1;
        }
    }
    let values_of = |arg: &Arg, prefix: &str| -> Vec<Candidate> {
        let own = values(arg, &given).into_iter().map(|value| (value, String::new()));
        let known = arg.get_possible_values().into_iter();
        let known = known.map(|value| (value.get_name().to_owned(), first_line(value.get_help())));
        own.chain(known).map(|(value, about)| (format!("{prefix}{value}"), about)).collect()
    };
    let mut found = if let Some(option) = option {
        values_of(option, "")
    } else if let Some((name, _)) = current.split_once('=') {
        let option = option_of(command, name);
        option.map(|option| values_of(option, &format!("{name}="))).unwrap_or_default()
    } else if current.starts_with('-') {
        options_of(command)
    } else {
        let commands = command.get_subcommands().filter(|command| !command.is_hide_set());
        let commands = commands
            .map(|command| (command.get_name().to_owned(), first_line(command.get_about())));
        let argument = command.get_positionals().nth(position);
        commands.chain(argument.into_iter().flat_map(|argument| values_of(argument, ""))).collect()
    };
    found.retain(|(word, _)| word.starts_with(current.as_str()));
    found
}

/// bash makes three words of `--output=json`, and of `host:8080`.
fn rejoined(words: &[String]) -> Vec<String> {
    let mut joined: Vec<String> = Vec::new();
    for word in words.iter().filter(|word| *word != "=") {
        match joined.last_mut() {
            Some(last) if word == ":" || last.ends_with(':') => last.push_str(word),
            _ => joined.push(word.clone()),
        }
    }
    joined
}

/// The option that takes a value and has this name, such as `--output`, `--output=json` or `-o`.
pub fn option_of<'a>(command: &'a clap::Command, word: &str) -> Option<&'a Arg> {
    let name = word.split('=').next().unwrap_or_default();
    let is_named = |arg: &&Arg| match name.strip_prefix("--") {
        Some(long) => arg.get_long() == Some(long),
        None => arg.get_short().is_some_and(|short| name.ends_with(short)),
    };
    command.get_arguments().filter(|arg| arg.get_action().takes_values()).find(is_named)
}

fn options_of(command: &clap::Command) -> Vec<Candidate> {
    let shown = command.get_arguments().filter(|arg| !arg.is_hide_set());
    shown
        .filter_map(|arg| Some((format!("--{}", arg.get_long()?), first_line(arg.get_help()))))
        .collect()
}

pub fn first_line(text: Option<&StyledStr>) -> String {
    let text = text.map(ToString::to_string).unwrap_or_default();
    text.lines().next().unwrap_or_default().to_owned()
}
