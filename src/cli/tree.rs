//! clap's tree of commands, and its groups in `zkpnet --help`.

use super::Cli;
use clap::CommandFactory as _;
use clap::builder::Styles;
use zkpnet_offline::completion::first_line;

/// The commands in `zkpnet --help`.
const GROUPS: [(&str, &[&str]); 5] = [
    ("Make keys and proofs without a service", &["groth16", "wtns", "zkey", "powersoftau", "r1cs"]),
    ("Run the service", &["demo", "dev", "coordinator", "worker", "gateway", "install"]),
    ("Make proofs", &["circuit", "task", "proof", "merkle", "webhook"]),
    (
        "Operate the service",
        &[
            "doctor",
            "gpu",
            "cluster",
            "keys",
            "tenant",
            "usage",
            "audit",
            "config",
            "tls",
            "raft",
            "healthcheck",
            "bench",
        ],
    ),
    ("Set up this program", &["context", "completion", "man"]),
];

/// `#[command]` calls this on the finished tree, so the help needs no second one.
pub(super) trait GroupedHelp {
    fn grouped_help(self) -> Self;
}

impl GroupedHelp for clap::Command {
    fn grouped_help(self) -> Self {
        let template = help_template(&self);
        self.help_template(template)
    }
}

/// The template of `zkpnet --help`. clap itself knows only a single list of commands.
fn help_template(tree: &clap::Command) -> String {
    let styles = Styles::styled();
    let title = styles.get_header();
    let literal = styles.get_literal();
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

/// All commands, with the options that they inherit.
pub(super) fn built() -> clap::Command {
    let mut root = Cli::command();
    root.build();
    root
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::man::shown_commands;
    use std::collections::BTreeSet;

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
}
