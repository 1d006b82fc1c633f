//! `zkpnet man`: man pages from the help texts.

use super::tree::built;
use super::{ExitStatus, Failure, print_line};
use anyhow::{Context as _, anyhow};
use clap_mangen::Man;
use clap_mangen::roff::{Roff, roman};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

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

pub(super) fn man(args: &ManArgs) -> Result<ExitStatus, Failure> {
    let root = built();
    if let Some(folder) = &args.out {
        write_pages(&root, folder).map_err(Failure::Usage)?;
        return Ok(ExitStatus::Done);
    }
    let command = match &args.command {
        Some(name) => root
            .find_subcommand(name)
            .ok_or_else(|| Failure::Usage(anyhow!("there is no command {name:?}")))?,
        None => &root,
    };
    print_line(page(command).map_err(|error| Failure::Usage(error.into()))?.trim_end())?;
    Ok(ExitStatus::Done)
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

pub(super) fn shown_commands(command: &clap::Command) -> impl Iterator<Item = &clap::Command> {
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
    let listed = command.clone().mut_subcommands(|subcommand| {
        let is_hidden = subcommand.is_hide_set() || subcommand.get_name() == "help";
        subcommand.hide(is_hidden)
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
    Ok(String::from_utf8_lossy_owned(page))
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
mod tests {
    use super::*;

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
