//! The signals that ask a process to end, and those that a service ignores.
//!
//! SIGTERM and SIGINT begin a shutdown; on Windows the console's events do. SIGHUP comes from a
//! closed terminal. Operators and log rotators send it, SIGUSR1 and SIGUSR2 to make a service
//! reload or reopen files. By default each of the three would end the process without a shutdown.

use anyhow::Context as _;
use tokio::sync::Notify;

/// An ignored signal is logged only after this, so that one during the start is not lost.
static LOG_HAS_STARTED: Notify = Notify::const_new();

/// Makes the process ignore SIGHUP, SIGUSR1 and SIGUSR2 from now on. Every role does this when it
/// starts. An earlier call also covers the time in which the configuration is read.
pub fn ignore_reload_signals() {
    #[cfg(unix)]
    {
        static STARTED: std::sync::Once = std::sync::Once::new();
        // A process without a file or a thread to spare fails in its start, which names the cause.
        STARTED.call_once(|| drop(start_ignoring()));
    }
}

/// Ignores the signals, and logs each one that has come or will come.
pub(super) fn log_ignored() {
    ignore_reload_signals();
    LOG_HAS_STARTED.notify_one();
}

/// The thread and its runtime last as long as the process, unlike those of the node.
#[cfg(unix)]
fn start_ignoring() -> std::io::Result<()> {
    use tokio::signal::unix::{SignalKind, signal};
    let runtime = tokio::runtime::Builder::new_current_thread().enable_io().build()?;
    let entered = runtime.enter();
    let mut hangup = signal(SignalKind::hangup())?;
    let mut first = signal(SignalKind::user_defined1())?;
    let mut second = signal(SignalKind::user_defined2())?;
    drop(entered);
    let log = async move {
        LOG_HAS_STARTED.notified().await;
        loop {
            let name = tokio::select! {
                _ = hangup.recv() => "SIGHUP",
                _ = first.recv() => "SIGUSR1",
                _ = second.recv() => "SIGUSR2",
            };
            tracing::warn!(
                signal = name,
                "the signal is ignored: SIGTERM stops the process, and a restart applies a changed \
                 configuration"
            );
        }
    };
    std::thread::Builder::new().name("signals".to_owned()).spawn(move || runtime.block_on(log))?;
    Ok(())
}

/// The signals that ask a process to end.
#[cfg(unix)]
pub(super) struct Signals {
    terminate: tokio::signal::unix::Signal,
    interrupt: tokio::signal::unix::Signal,
}

#[cfg(unix)]
impl Signals {
    pub(super) fn listen() -> anyhow::Result<Self> {
        use tokio::signal::unix::{SignalKind, signal};
        let listen = |kind| signal(kind).context("cannot listen for signals");
        Ok(Self {
            terminate: listen(SignalKind::terminate())?,
            interrupt: listen(SignalKind::interrupt())?,
        })
    }

    pub(super) async fn next(&mut self) -> &'static str {
        tokio::select! {
            _ = self.terminate.recv() => "SIGTERM",
            _ = self.interrupt.recv() => "SIGINT",
        }
    }
}

/// The console events that ask a process to end: Ctrl-C, Ctrl-Break, a closed window, a system
/// shutdown. After the last two Windows ends the process within some seconds, whatever
/// `shutdown.grace` says. A node of the local cluster has no console, and is asked through a file.
#[cfg(windows)]
pub(super) struct Signals {
    interrupt: tokio::signal::windows::CtrlC,
    stop: tokio::signal::windows::CtrlBreak,
    close: tokio::signal::windows::CtrlClose,
    shutdown: tokio::signal::windows::CtrlShutdown,
    file: Option<std::ffi::OsString>,
}

#[cfg(windows)]
impl Signals {
    pub(super) fn listen() -> anyhow::Result<Self> {
        use tokio::signal::windows::{ctrl_break, ctrl_c, ctrl_close, ctrl_shutdown};
        let failed = "cannot listen for the console's events";
        Ok(Self {
            interrupt: ctrl_c().context(failed)?,
            stop: ctrl_break().context(failed)?,
            close: ctrl_close().context(failed)?,
            shutdown: ctrl_shutdown().context(failed)?,
            file: std::env::var_os(zkpnet_cli::STOP_FILE_VARIABLE),
        })
    }

    pub(super) async fn next(&mut self) -> &'static str {
        tokio::select! {
            _ = self.interrupt.recv() => "Ctrl-C",
            _ = self.stop.recv() => "Ctrl-Break",
            _ = self.close.recv() => "closed console",
            _ = self.shutdown.recv() => "system shutdown",
            Some(_) = Self::appeared(&mut self.file) => "stop file",
        }
    }

    /// Takes the file once it exists. It counts once, as a second signal cuts the shutdown short.
    async fn appeared(file: &mut Option<std::ffi::OsString>) -> Option<std::ffi::OsString> {
        while !tokio::fs::try_exists(file.as_ref()?).await.unwrap_or(false) {
            tokio::time::sleep(std::time::Duration::from_millis(100)).await;
        }
        file.take()
    }
}
