//! A PostgreSQL server for one test. `initdb` creates it in a temporary folder. It listens on a
//! Unix socket there and on one TCP address, and it is removed when dropped. The tests need the
//! programs of Debian's package `postgresql`, but no running service. Without these programs they
//! fail.
//!
//! PostgreSQL refuses to run as root. If the test runs as root, the server runs as `postgres`, or
//! as `nobody` if there is no `postgres`.

use crate::Bounded as _;
use crate::system::{chown, set_mode};
use crate::{free_port, poll_for, succeeded};
use std::fs;
use std::net::{IpAddr, Ipv4Addr};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::mpsc;
use std::time::{Duration, Instant};

/// The longest wait. Crash recovery on a busy machine takes seconds.
const LIMIT: Duration = Duration::from_secs(120);
/// The superuser of every server. It needs [`PASSWORD`] over TCP, and no password on the socket.
pub const USER: &str = "zkp_user";
pub const PASSWORD: &str = "zkp-p4ss 'word";
/// The application name of a standby.
const STANDBY: &str = "standby";

/// The options of a server.
pub struct PostgresOptions {
    /// The address on which it listens.
    pub listen: IpAddr,
    /// Its port. `None` means a free port.
    pub port: Option<u16>,
    /// Whether a commit waits for the disk.
    pub fsync: bool,
    /// Additional settings for `postgresql.conf`.
    pub settings: Vec<(String, String)>,
    /// The certificate chain and its key, in PEM. Without them TLS is off.
    pub tls: Option<(String, String)>,
    /// Where to create the temporary folder, for example on another file system.
    pub parent: Option<PathBuf>,
    /// The start of the server's command line: a program that runs the rest, for example in another
    /// network.
    pub launcher: Vec<String>,
}

impl Default for PostgresOptions {
    fn default() -> Self {
        Self {
            listen: IpAddr::V4(Ipv4Addr::LOCALHOST),
            port: None,
            fsync: true,
            settings: Vec::new(),
            tls: None,
            parent: None,
            launcher: Vec::new(),
        }
    }
}

/// How a server is stopped.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stop {
    /// Closes its connections, writes everything and ends.
    Fast,
    /// Ends at once, and recovers at the next start.
    Immediate,
    /// All of its processes get SIGKILL at the same time.
    Kill,
}

pub struct Postgres {
    programs: PathBuf,
    folder: tempfile::TempDir,
    options: PostgresOptions,
    port: u16,
    account: Option<(u32, u32)>,
    running: Option<Running>,
}

struct Running {
    child: Child,
    /// The thread that started the server lives until this is dropped. The kernel kills the server
    /// when that thread ends.
    _keeper: mpsc::Sender<()>,
}

impl Postgres {
    /// Creates a server and starts it.
    pub fn start_new() -> Self {
        Self::start_with(PostgresOptions::default())
    }

    /// Like [`Self::start_new`], with options.
    pub fn start_with(options: PostgresOptions) -> Self {
        let mut server = Self::placed(options);
        server.initialise();
        server.start();
        server
    }

    /// A server that has only its folder.
    fn placed(options: PostgresOptions) -> Self {
        let parent = options.parent.clone().unwrap_or_else(std::env::temp_dir);
        let folder = tempfile::Builder::new().prefix("zkpnet-pg-").tempdir_in(parent).unwrap();
        Self {
            programs: programs(),
            folder,
            port: options.port.unwrap_or(0),
            options,
            account: account(),
            running: None,
        }
    }

    /// Creates a standby that streams from this server, and starts it. `options` say where it runs.
    /// Its files, including the configuration, are copies of this server's files.
    pub fn start_standby(&self, options: PostgresOptions) -> Self {
        let mut standby = Self::placed(options);
        standby.give(standby.folder.path(), 0o700);
        let mut copy = standby.command("pg_basebackup");
        copy.args([
            "--wal-method=stream",
            "--checkpoint=fast",
            "--write-recovery-conf",
            "--no-sync",
            "--pgdata",
        ]);
        copy.arg(standby.data()).arg("--dbname").arg(format!(
            "host={} port={} user={USER} application_name={STANDBY}",
            self.folder.path().display(),
            self.port
        ));
        succeeded(&mut copy);
        // Settings that this server got later are in a second file, which was copied too.
        // PostgreSQL reads it after the first one.
        let told = standby.data().join("postgresql.auto.conf");
        let lines = fs::read_to_string(&told).unwrap();
        let lines: Vec<&str> =
            lines.lines().filter(|line| !line.starts_with("synchronous_")).collect();
        let position = format!(
            "unix_socket_directories = '{}'\nlisten_addresses = '{}'\n",
            standby.folder.path().display(),
            standby.options.listen
        );
        fs::write(&told, format!("{}\n{position}", lines.join("\n"))).unwrap();
        standby.start();
        standby
    }

    /// From now on commits wait until the standby has stored them, too. The standby must be
    /// running.
    pub fn wait_for_standby(&self) {
        self.sql("postgres", &format!("ALTER SYSTEM SET synchronous_standby_names = '{STANDBY}'"));
        self.sql("postgres", "SELECT pg_reload_conf()");
        self.wait_for("SELECT coalesce(max(sync_state), 'none') FROM pg_stat_replication", "sync");
    }

    /// Makes a standby an independent server.
    pub fn promote(&self) {
        let mut promote = self.command("pg_ctl");
        succeeded(promote.args(["promote", "--wait", "--pgdata"]).arg(self.data()));
        self.wait_for("SELECT pg_is_in_recovery()", "f");
    }

    fn wait_for(&self, sql: &str, response: &str) {
        poll_for(LIMIT, &format!("{response} from {sql}"), || {
            (self.sql_as_any("postgres", sql, "") == response).then_some(())
        });
    }

    fn initialise(&self) {
        let password = self.folder.path().join("password");
        fs::write(&password, PASSWORD).unwrap();
        self.give(&password, 0o600);
        self.give(self.folder.path(), 0o700);
        let mut initdb = self.command("initdb");
        initdb.args(["--encoding=UTF8", "--locale=C", "--no-sync", "--auth-local=trust"]);
        initdb.args(["--auth-host=scram-sha-256", "--username", USER, "--pgdata"]).arg(self.data());
        succeeded(initdb.arg("--pwfile").arg(&password));
        let mut lines = vec![
            format!("unix_socket_directories = '{}'", self.folder.path().display()),
            format!("listen_addresses = '{}'", self.options.listen),
            format!("fsync = {}", if self.options.fsync { "on" } else { "off" }),
            // The values are small because several servers run at the same time.
            "shared_buffers = 32MB\nmax_connections = 60\nlog_min_messages = warning".to_owned(),
        ];
        if let Some((certificate, key)) = &self.options.tls {
            for (name, text) in [("server.crt", certificate), ("server.key", key)] {
                fs::write(self.data().join(name), text).unwrap();
                self.give(&self.data().join(name), 0o600);
            }
            lines.push("ssl = on".to_owned());
        }
        lines.extend(
            self.options.settings.iter().map(|(name, value)| format!("{name} = '{value}'")),
        );
        let file = self.data().join("postgresql.conf");
        let given = fs::read_to_string(&file).unwrap();
        fs::write(&file, format!("{given}\n{}\n", lines.join("\n"))).unwrap();
        // Any address is allowed, because the server may have its own network.
        let access = self.data().join("pg_hba.conf");
        let given = fs::read_to_string(&access).unwrap();
        fs::write(&access, format!("{given}\nhost all all all scram-sha-256\n")).unwrap();
    }

    /// Starts the server and waits until it accepts connections.
    pub fn start(&mut self) {
        assert!(self.running.is_none(), "it runs");
        let deadline = Instant::now() + LIMIT;
        loop {
            if self.options.port.is_none() && self.port == 0 {
                self.port = free_port();
            }
            self.running = Some(self.spawn());
            while !self.is_ready() {
                assert!(Instant::now() < deadline, "PostgreSQL does not start:\n{}", self.log());
                if self.running.as_mut().unwrap().child.try_wait().unwrap().is_some() {
                    self.running = None;
                    break;
                }
                std::thread::sleep(Duration::from_millis(30));
            }
            if self.running.is_some() {
                return;
            }
            // Another process took the port first, or a process of the killed server has not quite
            // ended.
            assert!(Instant::now() < deadline, "PostgreSQL does not start:\n{}", self.log());
        }
    }

    /// Starts the server unless it is running.
    pub fn start_if_stopped(&mut self) {
        if self.running.is_none() {
            self.start();
        }
    }

    fn spawn(&self) -> Running {
        let mut words = self.options.launcher.clone();
        words.push("setpriv".to_owned());
        words.extend(["--pdeathsig".to_owned(), "KILL".to_owned()]);
        if let Some((user, group)) = self.account {
            words.extend([
                format!("--reuid={user}"),
                format!("--regid={group}"),
                "--clear-groups".to_owned(),
            ]);
        }
        words.push(self.programs.join("postgres").display().to_string());
        let log = fs::File::options()
            .create(true)
            .append(true)
            .open(self.folder.path().join("log"))
            .unwrap();
        let mut command = Command::new(&words[0]);
        command.args(&words[1..]).arg("-D").arg(self.data()).args(["-p", &self.port.to_string()]);
        command.stdin(Stdio::null()).stdout(log.try_clone().unwrap()).stderr(log);
        let (keeper, parked) = mpsc::channel::<()>();
        let (sender, started) = mpsc::channel();
        std::thread::spawn(move || {
            sender.send(command.spawn().unwrap()).unwrap();
            let _ = parked.recv();
        });
        Running { child: started.recv().unwrap(), _keeper: keeper }
    }

    fn is_ready(&self) -> bool {
        let mut probe = self.command("pg_isready");
        probe
            .args(["--quiet", "--host"])
            .arg(self.folder.path())
            .args(["--port", &self.port.to_string()]);
        probe.bounded_output().unwrap().status.success()
    }

    /// Stops the server and waits until it has ended. Does nothing if it is not running.
    pub fn stop(&mut self, how: Stop) {
        let Some(mut running) = self.running.take() else { return };
        let server = running.child.id();
        match how {
            Stop::Fast => signal("INT", server),
            Stop::Immediate => signal("QUIT", server),
            Stop::Kill => {
                // The server is suspended first, so that it does not start a recovery when its
                // children die.
                signal("STOP", server);
                children_of(server).into_iter().for_each(|child| signal("KILL", child));
                signal("KILL", server);
            }
        }
        running.child.wait().unwrap();
    }

    /// Makes the server refuse writes of new transactions, as a standby does, or accept them again.
    pub fn set_read_only(&self, is_read_only: bool) {
        let value = if is_read_only { "on" } else { "off" };
        self.sql("postgres", &format!("ALTER SYSTEM SET default_transaction_read_only = {value}"));
        self.sql("postgres", "SELECT pg_reload_conf()");
        self.wait_for(
            "SELECT reset_val FROM pg_settings WHERE name = 'default_transaction_read_only'",
            value,
        );
    }

    pub fn create_database(&self, name: &str) {
        self.sql("postgres", &format!("CREATE DATABASE {name}"));
    }

    /// Runs SQL as the superuser, on the socket. Returns the rows, with columns separated by `|`.
    pub fn sql(&self, database: &str, sql: &str) -> String {
        self.sql_as_any(database, sql, "-c default_transaction_read_only=off")
    }

    fn sql_as_any(&self, database: &str, sql: &str, options: &str) -> String {
        let mut psql = Command::new(self.programs.join("psql"));
        psql.env("PGOPTIONS", options).args(["-XAtq", "-v", "ON_ERROR_STOP=1", "-U", USER]);
        psql.arg("-h").arg(self.folder.path()).args(["-p", &self.port.to_string()]);
        psql.args(["-d", database, "-c", sql]);
        succeeded(&mut psql).trim_end().to_owned()
    }

    /// The variables with which a coordinator archives to this database.
    pub fn variables(&self, database: &str) -> Vec<(&'static str, String)> {
        vec![
            ("ZKPNET_DATABASE__HOST", self.options.listen.to_string()),
            ("ZKPNET_DATABASE__PORT", self.port.to_string()),
            ("ZKPNET_DATABASE__USER", USER.to_owned()),
            ("ZKPNET_DATABASE__PASSWORD", PASSWORD.to_owned()),
            ("ZKPNET_DATABASE__NAME", database.to_owned()),
            ("ZKPNET_DATABASE__SSL_MODE", "disable".to_owned()),
        ]
    }

    /// The address on which it listens.
    pub fn listen(&self) -> IpAddr {
        self.options.listen
    }

    pub fn port(&self) -> u16 {
        self.port
    }

    /// The folder of its socket.
    pub fn folder(&self) -> &Path {
        self.folder.path()
    }

    pub fn log(&self) -> String {
        fs::read_to_string(self.folder.path().join("log")).unwrap_or_default()
    }

    fn data(&self) -> PathBuf {
        self.folder.path().join("data")
    }

    /// A program of PostgreSQL that runs with the server's account.
    fn command(&self, program: &str) -> Command {
        let program = self.programs.join(program);
        let mut command = match self.account {
            Some((user, group)) => {
                let mut command = Command::new("setpriv");
                command.args([format!("--reuid={user}"), format!("--regid={group}")]);
                command.arg("--clear-groups").arg(program);
                command
            }
            None => Command::new(program),
        };
        // The account may not have access to the test's own folder.
        command.current_dir("/");
        command
    }

    /// Sets a file's mode and makes the server's account its owner.
    pub fn give(&self, path: &Path, mode: u32) {
        set_mode(path, mode);
        if let Some((user, group)) = self.account {
            chown(path, Some(user), Some(group)).unwrap();
        }
    }
}

impl Drop for Postgres {
    fn drop(&mut self) {
        self.stop(Stop::Immediate);
    }
}

/// The programs of the newest PostgreSQL on this machine.
fn programs() -> PathBuf {
    let versions = fs::read_dir("/usr/lib/postgresql").into_iter().flatten().flatten();
    let number = |path: &Path| path.file_name().and_then(|name| name.to_str()?.parse::<u32>().ok());
    let newest = versions.filter_map(|entry| Some((number(&entry.path())?, entry.path()))).max();
    let folder =
        newest.map(|(_, path)| path.join("bin")).filter(|path| path.join("initdb").exists());
    folder.expect("PostgreSQL is not installed: apt-get install postgresql")
}

/// The user and the group that the server runs as. `None` means those of the test.
fn account() -> Option<(u32, u32)> {
    let id = |arguments: &[&str]| -> Option<u32> {
        let output = Command::new("id").args(arguments).bounded_output().unwrap();
        output
            .status
            .success()
            .then(|| String::from_utf8(output.stdout).unwrap().trim().parse().unwrap())
    };
    if id(&["-u"]) != Some(0) {
        return None;
    }
    let of = |name: &str| Some((id(&["-u", name])?, id(&["-g", name])?));
    Some(
        of("postgres").or_else(|| of("nobody")).expect("neither postgres nor nobody is an account"),
    )
}

fn signal(name: &str, process: u32) {
    // A child may have ended already.
    let _ = crate::process::kill(name, &process.to_string()).bounded_output();
}

fn children_of(parent: u32) -> Vec<u32> {
    let processes = fs::read_dir("/proc").unwrap().flatten();
    let is_child = |process: &u32| {
        // The parent is the second word after the name, which is in parentheses.
        let stat = fs::read_to_string(format!("/proc/{process}/stat")).unwrap_or_default();
        let behind = stat.rsplit_once(')').map_or("", |(_, behind)| behind);
        behind.split_whitespace().nth(1) == Some(parent.to_string().as_str())
    };
    processes
        .filter_map(|entry| entry.file_name().to_str()?.parse().ok())
        .filter(is_child)
        .collect()
}
