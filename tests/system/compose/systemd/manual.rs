//! Reads commands from the manual, and counts them.

pub(super) use zkpnet_test_support::manual_blocks as blocks;

/// Programs that install and copy, but edit no file.
const PROGRAMS: [&str; 5] = ["zkpnet", "scp", "ssh", "dpkg", "apt"];

pub(super) fn first_proof() -> String {
    blocks("production.md", "## From bare hosts to a proof").join("\n")
}

/// The commands that a script runs. A loop's body counts once for each round, and each side of `&&`
/// counts, also within the argument of ssh.
fn commands(script: &str) -> Vec<&str> {
    let mut commands = Vec::new();
    let mut rounds = 1;
    for line in script.lines().map(str::trim).filter(|line| !line.is_empty()) {
        if let Some(head) = line.strip_prefix("for ") {
            assert!(rounds == 1 && !head.contains(['$', '{', '*']), "cannot count: {line}");
            let words = head.strip_suffix("; do").unwrap().split_once(" in ").unwrap().1;
            rounds = words.split_whitespace().count();
        } else if line == "done" {
            rounds = 1;
        } else {
            let parts = line.split(['&', '|', ';']).map(str::trim).filter(|part| !part.is_empty());
            commands.extend(parts.collect::<Vec<_>>().repeat(rounds));
        }
    }
    commands
}

/// Whether the command runs another program than [`PROGRAMS`], here or on a host, or redirects.
fn may_edit(command: &str) -> bool {
    let mut words = command.split_whitespace().map(|word| word.trim_matches(['"', '\'']));
    let program = match words.next() {
        Some("ssh") => words.nth(1),
        Some("sudo") => words.next(),
        program => program,
    };
    !program.is_some_and(|program| PROGRAMS.contains(&program))
        || [">", "<<", "$(", "`"].iter().any(|sign| command.contains(sign))
}

#[test]
#[ignore = "belongs to the system tier"]
fn the_first_proof_takes_at_most_20_commands_and_no_edited_file() {
    let script = first_proof();
    let commands = commands(&script);
    println!("{} commands", commands.len());
    assert!(commands.len() <= 20, "{} commands: {commands:#?}", commands.len());
    assert!(commands.iter().any(|command| command.starts_with("zkpnet task prove ")));
    assert_eq!(commands.into_iter().find(|command| may_edit(command)), None);
}

#[test]
#[ignore = "belongs to the system tier"]
fn loops_and_chains_hide_no_command_and_no_edit() {
    let script = "zkpnet a\nfor h in 1 2 3; do\n  ssh $h \"dpkg b && vi c\"\ndone\nzkpnet d > e";
    let commands = commands(script);
    assert_eq!(commands.len(), 8);
    assert_eq!(commands.iter().filter(|command| may_edit(command)).count(), 4);
    assert!(may_edit("ssh root@host 'sed -i s/a/b/ file'"));
}
