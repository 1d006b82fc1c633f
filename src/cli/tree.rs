//! What follows from clap's tree of commands: the groups in `zkpnet --help`, completion for shells,
//! and man pages.
//!
//! The scripts for the shells are short. They ask `zkpnet complete` for the words that can come
//! next, so they fit every version of the program.

use super::{Cli, Command, Failure, Verdict, context, print_line};
use anyhow::{Context as _, anyhow};
use clap::builder::{StyledStr, Styles};
use clap::{Arg, CommandFactory as _, Subcommand as _};
use clap_mangen::Man;
use clap_mangen::roff::{Roff, roman};
use std::ffi::OsString;
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

/// The commands in `zkpnet --help`.
const GROUPS: [(&str, &[&str]); 5] = [
    ("Make keys and proofs without a service", &["groth16", "wtns", "zkey", "powersoftau", "r1cs"]),
    ("Run the service", &["demo", "dev", "coordinator", "worker", "gateway", "install"]),
    ("Make proofs", &["circuit", "task", "proof", "merkle", "webhook"]),
    (
        "Operate the service",
        &["doctor", "cluster", "keys", "tenant", "config", "tls", "raft", "healthcheck", "bench"],
    ),
    ("Set up this program", &["context", "completion", "man"]),
];

/// The template of `zkpnet --help`. clap itself knows only a single list of commands.
pub(super) fn help_template() -> String {
    let tree = Command::augment_subcommands(clap::Command::new("zkpnet"));
    let styles = Styles::styled();
    let (title, literal) = (styles.get_header(), styles.get_literal());
    let mut text = "{about-with-newline}\n{usage-heading} {usage}\n".to_owned();
    for (group, names) in GROUPS {
        text.push_str(&format!("\n{title}{group}:{title:#}\n"));
        for name in names {
            let about = first_line(tree.find_subcommand(name).and_then(clap::Command::get_about));
            text.push_str(&format!("  {literal}{name:11}{literal:#}  {about}\n"));
        }
    }
    text.push_str(&format!("\n{title}Options:{title:#}\n"));
    text + "{options}{after-help}"
}

fn first_line(text: Option<&StyledStr>) -> String {
    let text = text.map(ToString::to_string).unwrap_or_default();
    text.lines().next().unwrap_or_default().to_owned()
}

// `zkpnet completion` and `zkpnet complete`.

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
    let mut root = Cli::command();
    root.build();
    let found = candidates(&root, &words, &context::names());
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

// `zkpnet man`.

/// Arguments of `zkpnet man`.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:
  zkpnet man task | man -l -
  zkpnet man --out /usr/local/share/man/man1")]
pub struct ManArgs {
    /// Print the page of this command, such as task; by default that of zkpnet itself
    command: Option<String>,
    /// Write the pages of all commands to this folder
    #[arg(long, value_name = "FOLDER", conflicts_with = "command")]
    out: Option<PathBuf>,
}

pub(super) fn man(args: &ManArgs) -> Result<Verdict, Failure> {
    let mut root = Cli::command();
    root.build();
    if let Some(folder) = &args.out {
        write_pages(&root, folder).map_err(Failure::Usage)?;
        return Ok(Verdict::Done);
    }
    let command = match &args.command {
        Some(name) => root
            .find_subcommand(name)
            .ok_or_else(|| Failure::Usage(anyhow!("there is no command {name:?}")))?,
        None => &root,
    };
    print_line(page(command).map_err(|error| Failure::Usage(error.into()))?.trim_end())?;
    Ok(Verdict::Done)
}

fn write_pages(root: &clap::Command, folder: &Path) -> anyhow::Result<()> {
    std::fs::create_dir_all(folder)
        .with_context(|| format!("cannot create {}", folder.display()))?;
    for command in std::iter::once(root).chain(shown_commands(root)) {
        let path = folder.join(format!("{}.1", page_name(command)));
        std::fs::write(&path, page(command)?)
            .with_context(|| format!("cannot write {}", path.display()))?;
    }
    Ok(())
}

fn shown_commands(command: &clap::Command) -> impl Iterator<Item = &clap::Command> {
    command
        .get_subcommands()
        .filter(|command| !command.is_hide_set() && command.get_name() != "help")
}

/// `zkpnet-task` for `zkpnet task`.
fn page_name(command: &clap::Command) -> String {
    command.get_bin_name().unwrap_or(command.get_name()).replace(' ', "-")
}

/// The man page of a command, in roff. The page of `zkpnet` lists its commands, and all others
/// describe theirs.
fn page(command: &clap::Command) -> io::Result<String> {
    // `help` has no page that the list of commands could refer to.
    let listed = command.clone().mut_subcommands(|it| {
        let is_hidden = it.is_hide_set() || it.get_name() == "help";
        it.hide(is_hidden)
    });
    let man = Man::new(listed)
        .title(page_name(command).to_uppercase())
        // Without quotes, the empty date would not count as an argument.
        .date("\"\"")
        .source(concat!("zkpnet ", env!("CARGO_PKG_VERSION")));
    let mut page = Vec::new();
    man.render_title(&mut page)?;
    man.render_name_section(&mut page)?;
    describe_self(command, &mut page)?;
    if command.get_name() == "zkpnet" {
        man.render_subcommands_section(&mut page)?;
    } else {
        describe_below(command, &mut page)?;
        page.write_all(b".SH \"SEE ALSO\"\n.BR zkpnet (1)\n")?;
    }
    Ok(String::from_utf8_lossy(&page).into_owned())
}

/// Gives each command below this one a section, with its own sections as subsections.
fn describe_below(command: &clap::Command, page: &mut Vec<u8>) -> io::Result<()> {
    for command in shown_commands(command) {
        let name = command.get_bin_name().unwrap_or(command.get_name());
        Roff::new().control("SH", [name]).to_writer(page)?;
        let mut sections = Vec::new();
        describe_self(command, &mut sections)?;
        page.write_all(String::from_utf8_lossy(&sections).replace("\n.SH ", "\n.SS ").as_bytes())?;
        describe_below(command, page)?;
    }
    Ok(())
}

fn describe_self(command: &clap::Command, page: &mut Vec<u8>) -> io::Result<()> {
    let man = Man::new(command.clone());
    man.render_synopsis_section(page)?;
    man.render_description_section(page)?;
    man.render_options_section(page)?;
    let Some(more) = command.get_after_help() else { return Ok(()) };
    // clap_mangen would fill the lines of examples and tables like a paragraph.
    let mut notes = Roff::new();
    notes.control("SH", ["NOTES"]).control("nf", []).text([roman(more.to_string())]);
    notes.control("fi", []).to_writer(page)
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    fn built() -> clap::Command {
        let mut root = Cli::command();
        root.build();
        root
    }

    #[test]
    fn the_help_shows_every_command_in_one_group() {
        let root = built();
        let shown: BTreeSet<&str> = shown_commands(&root).map(clap::Command::get_name).collect();
        let grouped: Vec<&str> =
            GROUPS.iter().flat_map(|(_, names)| names.iter().copied()).collect();
        assert_eq!(grouped.len(), shown.len());
        assert_eq!(grouped.into_iter().collect::<BTreeSet<_>>(), shown);
        let help = Cli::command().render_long_help().to_string();
        assert!(help.contains("\nMake proofs:\n  circuit      Add circuits"), "{help}");
        assert!(help.contains("-V, --version") && help.contains("Exit codes:"), "{help}");
    }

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

    #[test]
    fn each_command_has_a_man_page_with_its_options() {
        let folder = tempfile::tempdir().unwrap();
        write_pages(&built(), folder.path()).unwrap();
        let read = |name: &str| std::fs::read_to_string(folder.path().join(name)).unwrap();
        let page = read("zkpnet.1");
        assert!(page.contains("\nzkpnet\\-task(1)\nSubmit, show"), "{page}");
        assert!(page.contains("Exit codes:") && !page.contains("zkpnet\\-help"), "{page}");
        let page = read("zkpnet-task.1");
        assert!(page.contains("\n.TH ZKPNET-TASK 1 \"\" \"zkpnet "), "{page}");
        let (_, list) = page.split_once("\n.SH \"zkpnet task list\"\n").unwrap();
        let (list, _) = list.split_once("\n.SH ").unwrap();
        for part in [
            "\n.SS DESCRIPTION\nList tasks, newest first\n",
            "\n.TP\n\\fB\\-\\-status\\fR \\fI<STATUS>\\fR\n",
            "\\fB\\-o\\fR, \\fB\\-\\-output\\fR \\fI<OUTPUT>\\fR [default: text]\nOutput format",
            "\njson",
        ] {
            assert!(list.contains(part), "{part:?} is not in {list}");
        }
        let page = read("zkpnet-zkey.1");
        assert!(page.contains("\n.SH \"zkpnet zkey export verificationkey\"\n"), "{page}");
        assert!(page.contains("[default: circuit_vk.json]"), "{page}");
        assert!(read("zkpnet-man.1").contains("\n.nf\nExamples:\n  zkpnet man task"));
    }
}
