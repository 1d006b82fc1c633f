//! A node's process in the background, and the files through which later commands find it.
//!
//! `run/NAME.pid` has its id. Systems reuse ids, so `run/NAME.started` has the time of its start.

use crate::{print_warning, system};
use anyhow::{Context as _, bail};
use std::fs::{self, File};
use std::io::{self, Read as _, Seek as _, SeekFrom};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};
use zkpnet_base::system::make_private_folder;

pub(super) const POLL: Duration = Duration::from_millis(100);
/// How long a node may take to stop before it is killed.
const STOP_LIMIT: Duration = Duration::from_secs(30);
const KILL_LIMIT: Duration = Duration::from_secs(10);
const TAIL_BYTES: u64 = 16 << 10;
const TAIL_LINES: usize = 5;

pub(super) struct Process<'a> {
    pub(super) data: &'a Path,
    pub(super) name: String,
}

impl Process<'_> {
    fn file(&self, extension: &str) -> PathBuf {
        self.data.join("run").join(&self.name).with_extension(extension)
    }

    pub(super) fn log(&self) -> PathBuf {
        self.data.join("log").join(&self.name).with_extension("log")
    }

    /// The id of the process, if it still runs.
    pub(super) fn pid(&self) -> Option<u32> {
        let pid = fs::read_to_string(self.file("pid")).ok()?.trim().parse().ok()?;
        let started = system::start_time(pid)?;
        let is_noted = fs::read_to_string(self.file("started")).is_ok_and(|text| text == started);
        is_noted.then_some(pid)
    }

    pub(super) fn start(&self, mut command: Command) -> anyhow::Result<()> {
        self.forget()?;
        let log = make_private_folder(&self.data.join("run"))
            .and_then(|()| make_private_folder(&self.data.join("log")))
            .and_then(|()| File::options().create(true).append(true).open(self.log()))
            .with_context(|| format!("cannot write in {}", self.data.display()))?;
        command.env(system::STOP_FILE_VARIABLE, self.file("stop"));
        command.stdin(Stdio::null()).stdout(log.try_clone()?).stderr(log);
        let mut child = system::spawn_detached(&mut command)
            .with_context(|| format!("cannot run {}", command.get_program().display()))?;
        let noted =
            fs::write(self.file("started"), system::start_time(child.id()).unwrap_or_default())
                .and_then(|()| fs::write(self.file("pid"), format!("{}\n", child.id())));
        if noted.is_err() {
            // No command could stop it later.
            let _ = child.kill();
        }
        // A node that ends would be a zombie for as long as this process runs.
        std::thread::Builder::new().spawn(move || child.wait())?;
        noted.with_context(|| format!("cannot write {}", self.file("pid").display()))
    }

    fn forget(&self) -> anyhow::Result<()> {
        ["pid", "started", "stop"].iter().try_for_each(|extension| remove(&self.file(extension)))
    }

    /// Signals the process, unless it has ended.
    fn signal(&self, send: impl FnOnce(u32) -> io::Result<()>) -> anyhow::Result<()> {
        match self.pid().map(send) {
            Some(Err(error)) if self.pid().is_some() => bail!("cannot stop {}: {error}", self.name),
            _ => Ok(()),
        }
    }

    /// Says that the process has ended, and why.
    pub(super) fn last_words(&self) -> String {
        let tail = tail(&self.log()).unwrap_or_else(|error| error.to_string());
        format!("{} has ended; the end of its log:\n{tail}", self.name)
    }
}

/// Asks all to stop, and kills those that take too long.
pub(super) fn stop_together(processes: &[Process<'_>]) -> anyhow::Result<()> {
    let running_after = |limit| {
        let began = Instant::now();
        let running = || processes.iter().filter(|process| process.pid().is_some());
        while running().next().is_some() && began.elapsed() < limit {
            std::thread::sleep(POLL);
        }
        running()
    };
    for process in processes {
        process.signal(|pid| system::ask_to_stop(pid, &process.file("stop")))?;
    }
    for process in running_after(STOP_LIMIT) {
        print_warning(&format!("{} does not end: killed", process.name));
        process.signal(system::kill)?;
    }
    if let Some(process) = running_after(KILL_LIMIT).next() {
        bail!("{} still runs, although it was killed", process.name);
    }
    processes.iter().try_for_each(Process::forget)
}

/// Deletes a file or a folder, if it exists.
pub(super) fn remove(path: &Path) -> anyhow::Result<()> {
    match if path.is_dir() { fs::remove_dir_all(path) } else { fs::remove_file(path) } {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        result => result.with_context(|| format!("cannot delete {}", path.display())),
    }
}

fn tail(path: &Path) -> io::Result<String> {
    let mut file = File::open(path)?;
    let mut bytes = Vec::new();
    file.seek(SeekFrom::Start(file.metadata()?.len().saturating_sub(TAIL_BYTES)))?;
    file.take(TAIL_BYTES).read_to_end(&mut bytes)?;
    let text = String::from_utf8_lossy(&bytes);
    let lines: Vec<&str> = text.lines().collect();
    Ok(lines[lines.len().saturating_sub(TAIL_LINES)..].join("\n"))
}
