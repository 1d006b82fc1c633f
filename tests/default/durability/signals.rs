//! The signals that a closed terminal, an operator or a log rotator sends end no role.

use crate::durability::roles::{ROLES, RoleFixture};
use crate::durability::support::system::open_pipe;
use crate::durability::support::{Process, poll_until, succeeded};
use std::io::Write as _;
use std::process::Command;

fn until_ignored(process: &mut Process, signal: &str) {
    poll_until("the signal in the log", || {
        assert_eq!(process.ended(), None, "SIG{signal} ended it:\n{}", process.said());
        let is_wanted = |line: &str| line.contains("signal is ignored") && line.contains(signal);
        process.said().lines().any(is_wanted).then_some(())
    });
}

#[test]
#[cfg_attr(windows, ignore = "needs Unix: SIGHUP")]
fn every_role_logs_and_ignores_the_signals_for_reloading() {
    for role in ROLES {
        let fixture = RoleFixture::new();
        let mut process =
            Process::start(&mut fixture.command(role), &fixture.folder.path().join("log"));
        poll_until("the start", || fixture.is_alive().then_some(()));
        for signal in ["HUP", "USR1", "USR2"] {
            process.signal(signal);
            until_ignored(&mut process, signal);
        }
        assert!(fixture.is_alive(), "{role}");
        process.stop();
    }
}

#[test]
#[cfg_attr(windows, ignore = "needs Unix: SIGHUP")]
fn sighup_ends_no_process_that_still_reads_its_configuration() {
    let fixture = RoleFixture::new();
    let file = fixture.folder.path().join("config.yaml");
    succeeded(Command::new("mkfifo").arg(&file));
    let mut command = fixture.command("gateway");
    let log = fixture.folder.path().join("log");
    let mut process = Process::start(command.arg("--config").arg(&file), &log);
    // A named pipe can be opened in this way only while it has a reader.
    let mut pipe = poll_until("the process to open the file", || open_pipe(&file).ok());
    process.signal("HUP");
    pipe.write_all(b"log:\n  level: info\n").unwrap();
    drop(pipe);
    until_ignored(&mut process, "HUP");
    poll_until("the start", || fixture.is_alive().then_some(()));
}
