//! The worker's side of a run: it makes the files, starts the supervisor, and waits for its report.

use super::folder::{self, Folder};
use super::{Order, SUPERVISOR};
use crate::{Argument, Ending, Limit, Program, Report, Run, cpu_time};
use rustix::process::{Pid, Signal, kill_process_group};
use std::io::{self, Write as _};
use std::os::unix::process::{CommandExt as _, ExitStatusExt as _};
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::time::{Duration, Instant};
use zeroize::Zeroizing;

/// How often a run checks whether it is still wanted.
const STOP_CHECK: Duration = Duration::from_millis(50);
/// How long the supervisor may take to end a program. One that hangs in a driver cannot be killed.
const END_LIMIT: Duration = Duration::from_secs(30);

impl Program {
    /// Runs the program to its end, and returns its result. Blocks. Afterwards none of its
    /// processes and files remain.
    pub fn run(
        &self,
        run: Run<'_>,
        is_stopped: &dyn Fn() -> bool,
    ) -> Result<Zeroizing<Vec<u8>>, Report> {
        let Run { arguments, memory_bytes_max, threads } = run;
        let mut folder = Folder::new()?;
        let mut files = Vec::new();
        let mut result = None;
        for (name, argument) in arguments {
            if let Argument::Result { bytes_max } = argument {
                result = Some((folder.path().join(name), bytes_max));
            }
            files.push(folder.add(name, argument)?);
        }
        let program = self.clone();
        let path = folder.path().to_owned();
        let order = Order { program, folder: path, files, memory_bytes_max, threads };
        // A process group of its own keeps a terminal's Ctrl-C from the program. The path works
        // even after an upgrade has replaced the executable.
        let mut supervisor = Command::new("/proc/self/exe");
        supervisor.arg0(SUPERVISOR).env_clear().process_group(0).stderr(Stdio::null());
        let mut supervisor = supervisor.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn()?;
        let report = follow(&mut supervisor, &order, is_stopped);
        // This matters only if the supervisor has failed. It is not reaped yet, so no other group
        // can have its number.
        let _ = kill_process_group(Pid::from_child(&supervisor), Signal::KILL);
        let status = supervisor.wait()?;
        let lost = || status.signal().map_or(Ending::Exited(1), Ending::Killed).into();
        let report = report?.unwrap_or_else(lost);
        cpu_time::add(report.cpu_time);
        let (Ending::Exited(0), Some((path, bytes_max))) = (&report.ending, result) else {
            return Err(report);
        };
        folder::read(&path, bytes_max).ok_or(Ending::Exceeded(Limit::File(bytes_max)).into())
    }
}

/// Sends the order, and waits for the report. `None` if the supervisor ends without one.
fn follow(
    supervisor: &mut Child,
    order: &Order,
    is_stopped: &dyn Fn() -> bool,
) -> io::Result<Option<Report>> {
    let pipes = supervisor.stdin.take().zip(supervisor.stdout.take());
    let (mut lifeline, reports) = pipes.ok_or(io::ErrorKind::BrokenPipe)?;
    lifeline.write_all(&[serde_json::to_vec(order)?.as_slice(), b"\n"].concat())?;
    let (sender, report) = channel();
    let read = move || drop(sender.send(serde_json::from_reader(reports).ok()));
    std::thread::Builder::new().name("program".to_owned()).spawn(read)?;
    let deadline = Instant::now() + order.program.time_max + END_LIMIT;
    while Instant::now() < deadline {
        if is_stopped() {
            drop(lifeline);
            let last: Option<Report> = report.recv_timeout(END_LIMIT).ok().flatten();
            let cpu_time = last.map_or(Duration::ZERO, |last| last.cpu_time);
            return Ok(Some(Report { cpu_time, ..Ending::Stopped.into() }));
        }
        match report.recv_timeout(STOP_CHECK) {
            Err(RecvTimeoutError::Timeout) => {}
            report => return Ok(report.ok().flatten()),
        }
    }
    Ok(Some(Ending::Exceeded(Limit::Time(order.program.time_max)).into()))
}
