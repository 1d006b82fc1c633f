//! What an installation needs of the operating system: the service's user, files with their owners,
//! and systemd.

use anyhow::{Context as _, bail, ensure};
use std::fs::{self, File};
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};
use zkpnet_system::{Draft, Flush};

pub(super) const USER: &str = "zkp";
pub(super) const BACKUP_TIMER: &str = "zkpnet-backup.timer";

/// Time limit of another program. systemd may wait two minutes for the network.
const RUN_LIMIT: Duration = Duration::from_secs(180);
const LOOK_EVERY: Duration = Duration::from_millis(10);
const OUTPUT_BYTES_MAX: u64 = 1 << 20;

/// The units, for a host without the package. They name programs in [`PROGRAMS`].
const UNITS: [(&str, &str); 5] = [
    (
        "zkpnet-coordinator.service",
        include_str!("../../../config/systemd/zkpnet-coordinator.service"),
    ),
    ("zkpnet-worker.service", include_str!("../../../config/systemd/zkpnet-worker.service")),
    ("zkpnet-gateway.service", include_str!("../../../config/systemd/zkpnet-gateway.service")),
    ("zkpnet-backup.service", include_str!("../../../config/systemd/zkpnet-backup.service")),
    (BACKUP_TIMER, include_str!("../../../config/systemd/zkpnet-backup.timer")),
];
const THIN_BACKUPS: &str = include_str!("../../../config/systemd/zkpnet-thin-backups.sh");
const PROGRAMS: &str = "usr/local/bin";

#[derive(Clone, Copy, Debug)]
pub(super) struct Owner {
    pub(super) user: u32,
    pub(super) group: u32,
}

/// Sets the mode, and the owner if there is one. The umask has no say.
#[cfg_attr(windows, allow(unused_variables, reason = "all files stay private there"))]
pub(super) fn set_access(path: &Path, mode: u32, owner: Option<Owner>) -> anyhow::Result<()> {
    #[cfg(unix)]
    owner
        .map_or(Ok(()), |user| std::os::unix::fs::chown(path, Some(user.user), Some(user.group)))
        .and_then(|()| {
            fs::set_permissions(path, std::os::unix::fs::PermissionsExt::from_mode(mode))
        })
        .with_context(|| format!("cannot set the owner and mode of {}", path.display()))?;
    Ok(())
}

/// Makes a folder, unless it exists.
pub(super) fn make_folder(path: &Path, mode: u32, owner: Option<Owner>) -> anyhow::Result<()> {
    if path.is_dir() {
        return Ok(());
    }
    if let Some(parent) = path.parent().filter(|parent| !parent.as_os_str().is_empty()) {
        make_folder(parent, 0o755, None)?;
    }
    zkpnet_system::create_private_folder(path)
        .with_context(|| format!("cannot make the folder {}", path.display()))?;
    set_access(path, mode, owner)
}

/// Writes a file durably. It has its content, owner and mode before it has its name.
pub(super) fn write(
    path: &Path,
    content: &[u8],
    mode: u32,
    owner: Option<Owner>,
) -> anyhow::Result<()> {
    let write = || {
        let draft = Draft::write(path, &[content])?;
        set_access(draft.path(), mode, owner)?;
        anyhow::Ok(draft.publish(path, Flush::Always)?)
    };
    write().with_context(|| format!("cannot write {}", path.display()))
}

/// Keeps other runs out of a folder, until the result is dropped.
pub(super) fn lock(folder: &Path) -> anyhow::Result<File> {
    let file = zkpnet_system::open_folder(folder)
        .with_context(|| format!("cannot open {}", folder.display()))?;
    // Windows and some network file systems cannot lock a folder. The command still works there.
    let is_taken = matches!(file.try_lock(), Err(fs::TryLockError::WouldBlock));
    ensure!(!is_taken, "another zkpnet command is changing {}", folder.display());
    Ok(file)
}

/// Makes a command run as this user.
#[cfg_attr(windows, allow(unused_variables, reason = "nothing is installed there"))]
pub(super) fn set_user(command: &mut Command, owner: Owner) {
    let Owner { user, group } = owner;
    #[cfg(unix)]
    {
        use std::os::unix::process::CommandExt as _;
        command.uid(user).gid(group);
    }
}

/// Runs a program, and returns its output. If it fails, the error has that output.
pub(super) fn run(command: Command) -> anyhow::Result<String> {
    run_with_input(command, Stdio::null())
}

pub(super) fn run_with_input(mut command: Command, input: Stdio) -> anyhow::Result<String> {
    let words = std::iter::once(command.get_program()).chain(command.get_args());
    let line = words.map(|word| word.to_string_lossy()).collect::<Vec<_>>().join(" ");
    let (reader, writer) = io::pipe()?;
    command.stdin(input).stdout(writer.try_clone()?).stderr(writer);
    let mut child = command.spawn().with_context(|| format!("cannot run `{line}`"))?;
    // It holds the pipe open.
    drop(command);
    let reading = std::thread::spawn(move || {
        let mut output = Vec::new();
        let _ = reader.take(OUTPUT_BYTES_MAX).read_to_end(&mut output);
        String::from_utf8_lossy(&output).trim().to_owned()
    });
    let began = Instant::now();
    while child.try_wait()?.is_none() || !reading.is_finished() {
        if began.elapsed() > RUN_LIMIT {
            let _ = child.kill();
            bail!("`{line}` did not end within {} s", RUN_LIMIT.as_secs());
        }
        std::thread::sleep(LOOK_EVERY);
    }
    let output = reading.join().unwrap_or_default();
    ensure!(child.wait()?.success(), "`{line}` failed: {output}");
    Ok(output)
}

/// Runs a tool of the system. After `su`, the path may lack the folders of root's tools.
pub(super) fn tool(name: &str, arguments: &[&str]) -> anyhow::Result<String> {
    let mut path = std::env::var_os("PATH").unwrap_or_else(|| "/usr/bin:/bin".into());
    path.push(":/usr/sbin:/sbin");
    let mut command = Command::new(name);
    command.args(arguments).env("PATH", path);
    run(command)
}

pub(super) fn is_active(unit: &str) -> bool {
    tool("systemctl", &["is-active", unit]).is_ok()
}

/// Finds the service's user, or makes it as the package does.
pub(super) fn service_user() -> anyhow::Result<Owner> {
    if tool("id", &["-u", USER]).is_err() {
        let home = ["--home-dir", "/var/lib/zkp", "--no-create-home"];
        let rest = ["--system", "--user-group", "--shell", "/usr/sbin/nologin", USER];
        tool("useradd", &[&home[..], &rest].concat())?;
    }
    let number = |option| anyhow::Ok(tool("id", &[option, USER])?.parse::<u32>()?);
    Ok(Owner { user: number("-u")?, group: number("-g")? })
}

/// Gives a host without the package the units and programs that it lacks. The units cannot run a
/// program in a home folder, so `running` is copied. Returns the program of the units.
pub(super) fn provide_units(root: &Path, running: &Path) -> anyhow::Result<PathBuf> {
    let has_units = |folder: &&str| root.join(folder).join(BACKUP_TIMER).exists();
    if ["usr/lib/systemd/system", "lib/systemd/system"].iter().any(has_units) {
        return Ok(root.join("usr/bin/zkpnet"));
    }
    let programs = root.join(PROGRAMS);
    let units = root.join("etc/systemd/system");
    make_folder(&programs, 0o755, None)?;
    make_folder(&units, 0o755, None)?;
    let lacks = |path: &Path| path.symlink_metadata().is_err();
    let program = programs.join("zkpnet");
    if lacks(&program) {
        let bytes =
            fs::read(running).with_context(|| format!("cannot read {}", running.display()))?;
        write(&program, &bytes, 0o755, None)?;
    }
    let script = (programs.join("zkpnet-thin-backups"), THIN_BACKUPS, 0o755);
    let units = UNITS.map(|(name, text)| (units.join(name), text, 0o644));
    for (path, text, mode) in units.into_iter().chain([script]) {
        if lacks(&path) {
            write(&path, text.as_bytes(), mode, None)?;
        }
    }
    Ok(program)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_host_without_the_package_gets_the_program_and_units_once() {
        let root = tempfile::tempdir().unwrap();
        let running = root.path().join("running");
        fs::write(&running, "first").unwrap();
        let program = provide_units(root.path(), &running).unwrap();
        let unit = root.path().join("etc/systemd/system/zkpnet-worker.service");
        let named = Path::new("/").join(program.strip_prefix(root.path()).unwrap());
        let start = format!("ExecStart={} worker", named.display());
        let written = fs::read_to_string(&unit).unwrap();
        assert!(written.contains(&start) && written.contains("\nOOMPolicy=continue\n"));
        fs::write(&unit, "edited").unwrap();
        fs::write(&running, "second").unwrap();
        provide_units(root.path(), &running).unwrap();
        assert_eq!(
            [unit, program].map(|path| fs::read_to_string(path).unwrap()),
            ["edited", "first"]
        );
    }

    #[test]
    fn the_units_of_the_package_are_not_hidden() {
        let root = tempfile::tempdir().unwrap();
        let units = root.path().join("usr/lib/systemd/system");
        fs::create_dir_all(&units).unwrap();
        fs::write(units.join(BACKUP_TIMER), "").unwrap();
        let program = provide_units(root.path(), Path::new("unused")).unwrap();
        assert_eq!(program, root.path().join("usr/bin/zkpnet"));
        assert!(!root.path().join("etc").exists());
    }
}
