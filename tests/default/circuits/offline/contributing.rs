//! What protects a participant who types the shortest command.

use super::Folder;
use super::ceremony_mistakes::with_powers;
use std::io::{Seek as _, Write as _};
use std::process::Stdio;
use zkpnet_test_support::{Bounded as _, finish, said_with, succeeded};

const NO_ENTROPY: &str = "only the system's randomness";

/// Copies files to another participant.
fn send(from: &Folder, to: &Folder, names: &[&str]) {
    names.iter().for_each(|name| to.copy(&from.path(name), name));
}

#[test]
fn a_secret_goes_only_to_a_key_that_is_the_users_own_or_checked() {
    let ann = with_powers();
    let ben = Folder::new();
    std::fs::create_dir(ann.path("out")).unwrap();
    ann.ends(0, "g16s circuit.r1cs powersoftau.ptau out/0.zkey");
    ann.ends(0, "zkb out/0.zkey out/1.zkey 01 10");
    ann.says(0, "zkc out/1.zkey a.zkey", "follows from your own setup or check");

    send(&ann, &ben, &["a.zkey"]);
    ben.says(1, "zkc a.zkey b.zkey", "--unchecked");
    ben.says(0, "zkc a.zkey b.zkey --unchecked", "is not verified");
    ben.says(1, "zkc b.zkey c.zkey", "--unchecked");
    succeeded(ben.command("zkc b.zkey c.zkey").env("ZKPNET_ALLOW_UNCHECKED_KEY", "1"));
    send(&ann, &ben, &["circuit.r1cs", "powersoftau.ptau"]);
    ben.says(0, "zkc a.zkey d.zkey", "follows from circuit.r1cs and powersoftau.ptau");
    ben.ends(0, "zkv circuit.r1cs powersoftau.ptau b.zkey");
    // This check trusts a first key that is not Ben's.
    ben.copy(&ann.path("out/0.zkey"), "0.zkey");
    ben.ends(0, "zkvi 0.zkey powersoftau.ptau c.zkey");
    std::fs::remove_file(ben.path("circuit.r1cs")).unwrap();
    for (key, code) in [("b", 0), ("c", 1), ("d", 0)] {
        ben.ends(code, &format!("zkc {key}.zkey next-{key}.zkey"));
    }

    // A key is known by its content.
    let mut changed = std::fs::read(ben.path("d.zkey")).unwrap();
    let middle = changed.len() / 2;
    changed[middle] ^= 1;
    ben.write("d.zkey", changed);
    ben.says(1, "zkc d.zkey e.zkey", "--unchecked");
}

#[test]
fn a_participant_sees_the_last_contribution_and_can_refuse_a_stale_file() {
    let folder = with_powers();
    for (kind, begin, contribute, title) in [
        ("zkey", "g16s circuit.r1cs powersoftau.ptau", "zkc", "Contribution Hash:"),
        ("ptau", "ptn bls12381 2", "ptc", "Response Hash imported:"),
    ] {
        folder.ends(0, &format!("{begin} 0.{kind}"));
        let said = folder.ends(0, &format!("{contribute} 0.{kind} 1.{kind} -n=Ann"));
        let hash = Vec::from_iter(said.split_once(title).unwrap().1.lines().take(5)).join("\n");
        let run = |old: u8, expected: &str, code| {
            let mut command = folder.command(&format!("{contribute} {old}.{kind} 2.{kind}"));
            let child = command.args(["--expect", expected]).stdin(Stdio::null());
            let child = child.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
            said_with(code, &finish(child).unwrap())
        };
        assert!(run(0, &hash, 1).contains("get the latest file"));
        run(1, &hash, 0);
        run(2, &hash, 1);
        let first_line = hash.lines().nth(1).unwrap().trim();
        assert!(run(1, first_line, 0).contains(&format!("Builds on #1 Ann:{hash}")));
        run(1, "abcd", 99);
    }
}

#[test]
fn entropy_comes_from_standard_input_unless_it_is_an_option() {
    let folder = Folder::new();
    folder.ends(0, "ptn bls12381 2 0.ptau");
    let mut dice = tempfile::tempfile().unwrap();
    dice.write_all(b"the throws\nof my dice\n").unwrap();
    for (option, read) in [(" -e=text", 0), ("", 22)] {
        dice.rewind().unwrap();
        let mut command = folder.command(&format!("ptc 0.ptau 1.ptau{option}"));
        let child = command.stdin(dice.try_clone().unwrap()).stdout(Stdio::piped()).spawn();
        assert!(!said_with(0, &finish(child.unwrap()).unwrap()).contains(NO_ENTROPY));
        assert_eq!(dice.stream_position().unwrap(), read);
    }
    // This pipe stays open and empty.
    let (silent, _open) = std::io::pipe().unwrap();
    let child = folder.command("ptc 0.ptau 2.ptau").stdin(silent).stdout(Stdio::piped()).spawn();
    assert!(said_with(0, &finish(child.unwrap()).unwrap()).contains(NO_ENTROPY));
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: setpriv")]
fn a_secret_needs_locked_memory_or_the_users_consent() {
    let folder = with_powers();
    folder.ends(0, "g16s circuit.r1cs powersoftau.ptau 0.zkey");
    folder.ends(0, "ptn bls12381 9 0.ptau");
    // The limit does not bind root until it drops this capability.
    let script = r#"ulimit -l "$0"; [ "$(id -u)" != 0 ] ||
        set -- setpriv --inh-caps=-ipc_lock --bounding-set=-ipc_lock "$@"; exec "$@""#;
    let limited = |kib: &str, line: &str| {
        let command = folder.command(line);
        let mut shell = std::process::Command::new("sh");
        shell.args(["-c", script, kib]).arg(command.get_program()).args(command.get_args());
        shell.envs(command.get_envs().filter_map(|(name, value)| Some((name, value?))));
        shell.current_dir(folder.path("")).stdin(Stdio::null());
        shell
    };
    for (line, new) in [("ptc 0.ptau 1.ptau", "1.ptau"), ("zkc 0.zkey 1.zkey", "1.zkey")] {
        let refusal = said_with(1, &limited("64", line).bounded_output().unwrap());
        assert!(refusal.contains("could reach swap") && !folder.path(new).exists(), "{refusal}");
        succeeded(&mut limited("0", &format!("{line} --allow-unlocked-memory")));
        succeeded(limited("0", line).env("ZKPNET_ALLOW_UNLOCKED_MEMORY", "1"));
        // This is enough for one thread.
        succeeded(&mut limited("400", line));
    }
    folder.ends(0, "ptv 1.ptau");
    succeeded(&mut limited("0", "zkb 1.zkey 2.zkey 01 10"));
    folder.ends(0, "zkv circuit.r1cs powersoftau.ptau 2.zkey");
}

#[test]
#[ignore = "needs python3, and Unix for a terminal"]
fn a_terminal_does_not_show_the_entropy() {
    let script = r#"
import os, pty, sys, termios, time
child, terminal = pty.fork()
if child == 0:
    os.execv(sys.argv[1], sys.argv[1:])
while termios.tcgetattr(terminal)[3] & termios.ECHO:
    time.sleep(0.01)
os.write(terminal, b"throws of my dice\n")
try:
    while chunk := os.read(terminal, 4096):
        os.write(1, chunk)
except OSError:
    pass
sys.exit(os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]))
"#;
    let folder = with_powers();
    folder.ends(0, "ptn bls12381 2 0.ptau");
    let command = folder.command("ptc 0.ptau 1.ptau");
    let mut python = std::process::Command::new("python3");
    python.args(["-c", script]).arg(command.get_program()).args(command.get_args());
    let shown = succeeded(python.current_dir(folder.path("")));
    assert!(shown.contains("Enter a random text") && shown.contains("Response Hash"), "{shown}");
    assert!(!shown.contains("dice") && !shown.contains(NO_ENTROPY), "{shown}");
}
