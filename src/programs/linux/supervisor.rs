//! The process between a worker and its program. It reads an order from standard input, and writes
//! a report to standard output. The end of standard input ends the program.

use super::output::{self, OUTPUT_BYTES_MAX};
use super::{Order, SUPERVISOR, confine, folder, processes};
use crate::{Ending, Limit, Report};
use rustix::process::{Pid, Signal, WaitId, WaitIdOptions, waitid};
use std::io;
use std::os::unix::process::ExitStatusExt as _;
use std::process::{Child, Command, ExitCode, Stdio};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread;
use std::time::{Duration, Instant};

/// How often the memory is measured.
const MEASURE_EVERY: Duration = Duration::from_millis(100);
const PATH: &str = "/usr/local/bin:/usr/bin:/bin";
/// The variables with which rayon and OpenMP limit their threads. A program with a pool of its own,
/// such as rapidsnark, ignores them.
const THREADS: [&str; 2] = ["RAYON_NUM_THREADS", "OMP_NUM_THREADS"];

enum Event {
    ProgramEnded,
    WorkerLeft,
    Flood,
}

/// Does the work of a supervisor, if the process was started as one.
pub fn run_as_supervisor() -> Option<ExitCode> {
    if std::env::args_os().next()? != SUPERVISOR {
        return None;
    }
    let line = io::stdin().lines().next().and_then(Result::ok).unwrap_or_default();
    let Ok(order) = serde_json::from_str::<Order>(&line) else { return Some(ExitCode::FAILURE) };
    let report = supervise(&order).unwrap_or_else(Report::from);
    processes::end_all();
    let is_told = serde_json::to_writer(io::stdout(), &report).is_ok()
        && io::Write::flush(&mut io::stdout()).is_ok();
    if !is_told || report.ending == Ending::Stopped {
        let _ = std::fs::remove_dir_all(&order.folder);
    }
    Some(ExitCode::SUCCESS)
}

fn supervise(order: &Order) -> io::Result<Report> {
    confine::this_process(order.memory_bytes_max)?;
    let (printed, printer) = io::pipe()?;
    let mut program = start(order, printer)?;
    let (sender, events) = channel();
    let pid = Pid::from_child(&program);
    notify(&sender, Event::WorkerLeft, || drop(io::copy(&mut io::stdin(), &mut io::sink())))?;
    // The main thread reaps, so that it never signals a number that another process has taken.
    let options = WaitIdOptions::EXITED | WaitIdOptions::NOWAIT;
    notify(&sender, Event::ProgramEnded, move || _ = waitid(WaitId::Pid(pid), options))?;
    let flood = sender.clone();
    let on_flood = move || drop(flood.send(Event::Flood));
    let reader = thread::Builder::new().spawn(move || output::scan(printed, on_flood))?;
    let ending = watch(order, &mut program, &events)?;
    // The output ends with the last process that can print.
    processes::end_all();
    Ok(Report {
        ending,
        diagnostic: reader.join().ok().flatten(),
        cpu_time: processes::cpu_time().unwrap_or_default(),
    })
}

/// Sends an event when `wait` has returned.
fn notify(
    sender: &Sender<Event>,
    event: Event,
    wait: impl FnOnce() + Send + 'static,
) -> io::Result<()> {
    let sender = sender.clone();
    let work = move || {
        wait();
        drop(sender.send(event));
    };
    thread::Builder::new().spawn(work).map(drop)
}

fn start(order: &Order, printer: io::PipeWriter) -> io::Result<Child> {
    let (path, arguments) = order.program.command.split_first().ok_or(io::ErrorKind::NotFound)?;
    // circom's C++ generators find their `.dat` file by the path under which they were started.
    let mut command = Command::new(path);
    command.args(arguments).args(&order.files).current_dir(&order.folder);
    command.env_clear().env("PATH", PATH).env("TMPDIR", &order.folder);
    command.envs(THREADS.map(|name| (name, order.threads.to_string())));
    command.envs(order.program.environment.iter().cloned());
    command.stdin(Stdio::null()).stdout(printer.try_clone()?).stderr(printer).spawn()
}

/// Waits until the program has ended, or must be ended.
fn watch(order: &Order, program: &mut Child, events: &Receiver<Event>) -> io::Result<Ending> {
    let began = Instant::now();
    let time_max = order.program.time_max;
    let too_large = Ending::Exceeded(Limit::Memory(order.memory_bytes_max));
    loop {
        match events.recv_timeout(MEASURE_EVERY) {
            Ok(Event::WorkerLeft) => return Ok(Ending::Stopped),
            Ok(Event::Flood) => return Ok(Ending::Exceeded(Limit::Output(OUTPUT_BYTES_MAX))),
            Ok(Event::ProgramEnded) => break,
            Err(_) if began.elapsed() > time_max => {
                return Ok(Ending::Exceeded(Limit::Time(time_max)));
            }
            Err(_) => {}
        }
        if processes::memory_bytes() + folder::bytes_in(&order.folder) > order.memory_bytes_max {
            return Ok(too_large);
        }
    }
    let status = program.wait()?;
    Ok(match status.signal() {
        Some(signal) if signal == Signal::XFSZ.as_raw() => too_large,
        Some(signal) => Ending::Killed(signal),
        None => Ending::Exited(status.code().unwrap_or(1)),
    })
}
