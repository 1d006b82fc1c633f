//! PostgreSQL on a host of its own, as a cluster's archive, and the check of its contents.

use super::cluster::Cluster;
use super::disk::SmallDisk;
use super::lab::Lab;
use super::{LIMIT, archived, checks, poll_for, poll_until};
use crate::scenarios::postgres::{PASSWORD, Postgres, PostgresOptions, Stop, USER};
use serde_json::Value;
use std::path::Path;
use std::time::Duration;

pub(crate) const HOST: &str = "postgres";
const DATABASE: &str = "zkp_network";
/// Finished tasks that the ledger keeps. So few that the archive answers for most tasks of a
/// scenario, but enough for a client to find its key when it repeats a submission within seconds.
const LEDGER_KEEPS: &str = "60";
/// A backlog is archived within this time.
const CATCH_UP: Duration = Duration::from_secs(90);

/// A running server. Its disk is unmounted after the server has ended.
pub(crate) struct Database {
    server: Postgres,
    standby: Option<(String, Postgres)>,
    standbys: usize,
    pub(crate) disk: Option<SmallDisk>,
}

impl Database {
    /// Starts a server on a host of its own. With `disk_mebibytes`, a disk of that size is mounted
    /// on `folder`.
    pub(crate) fn start(lab: &mut Lab, folder: &Path, disk_mebibytes: Option<u32>) -> Self {
        lab.add_host(HOST);
        std::fs::create_dir_all(folder).unwrap();
        let disk = disk_mebibytes.map(|mebibytes| SmallDisk::mount(folder, mebibytes));
        // The server's account must be able to enter its folder.
        super::lab::run("chmod", &["755", &folder.display().to_string()]);
        let options = PostgresOptions {
            listen: lab.address(HOST).parse().unwrap(),
            port: Some(5432),
            parent: disk.as_ref().map(|_| folder.to_owned()),
            launcher: lab.launcher(HOST),
            // Rows are to fill a small disk, not the write-ahead log.
            settings: disk.iter().map(|_| ("max_wal_size".to_owned(), "32MB".to_owned())).collect(),
            ..PostgresOptions::default()
        };
        let server = Postgres::start_with(options);
        server.create_database(DATABASE);
        Self { server, standby: None, standbys: 0, disk }
    }

    /// Starts a stand-by on a host of its own. Every commit waits for it if it is synchronous.
    pub(crate) fn add_standby(&mut self, lab: &mut Lab, is_synchronous: bool) {
        self.standbys += 1;
        let host = format!("{HOST}-{}", self.standbys + 1);
        lab.add_host(&host);
        let standby = self.server.start_standby(PostgresOptions {
            listen: lab.address(&host).parse().unwrap(),
            port: Some(5432),
            launcher: lab.launcher(&host),
            ..PostgresOptions::default()
        });
        if is_synchronous {
            self.server.wait_for_standby();
        }
        self.standby = Some((host, standby));
    }

    pub(crate) fn standby(&mut self) -> &mut Postgres {
        &mut self.standby.as_mut().expect("a stand-by").1
    }

    /// Kills the server. Its stand-by takes over, under the same name.
    pub(crate) fn fail_over(&mut self, lab: &mut Lab) {
        self.server.stop(Stop::Kill);
        let (host, mut standby) = self.standby.take().expect("a stand-by");
        standby.start_if_stopped();
        standby.promote();
        self.server = standby;
        lab.move_name(HOST, &host);
    }

    /// The variables for every coordinator.
    pub(crate) fn variables() -> Vec<(&'static str, String)> {
        [
            ("ZKPNET_DATABASE__HOST", HOST),
            ("ZKPNET_DATABASE__USER", USER),
            ("ZKPNET_DATABASE__PASSWORD", PASSWORD),
            ("ZKPNET_DATABASE__NAME", DATABASE),
            ("ZKPNET_DATABASE__SSL_MODE", "disable"),
            ("ZKPNET_TASKS__RETENTION_COUNT", LEDGER_KEEPS),
            ("ZKPNET_TASKS__RETENTION_MIN", "0ms"),
        ]
        .map(|(name, value)| (name, value.to_owned()))
        .to_vec()
    }

    pub(crate) fn stop(&mut self, how: Stop) {
        self.server.stop(how);
    }

    pub(crate) fn start_again(&mut self) {
        self.server.start();
    }

    /// Runs SQL as the superuser.
    pub(crate) fn sql(&self, sql: &str) -> String {
        self.server.sql(DATABASE, sql)
    }

    /// The number of archived tasks.
    pub(crate) fn tasks(&self) -> usize {
        self.sql("SELECT count(*) FROM tasks").parse().unwrap()
    }
}

/// What a coordinator reports about its archive.
pub(crate) fn archive_of(cluster: &Cluster, host: &str) -> Option<Value> {
    let health = cluster.client(host, Duration::from_secs(3)).get("/health").ok()?;
    Some(health.body["archive"].clone())
}

/// Waits until the leader reports that its archive does not work.
pub(crate) fn is_missed(cluster: &Cluster) {
    poll_until("the leader to miss its archive", || {
        let archive = archive_of(cluster, &cluster.leader())?;
        archive["error"].is_string().then_some(())
    });
}

/// Checks the archive. It must contain every submitted task once, with the same fields as the API,
/// and likewise the workers and circuits. Each proved task must have exactly one attempt that
/// proved it.
pub(crate) fn agrees(cluster: &Cluster, database: &Database) {
    let leader = cluster.leader();
    poll_for(CATCH_UP, "everything to be archived", || {
        let archive = archive_of(cluster, &leader)?;
        (archive["lag"] == 0 && archive["error"].is_null()).then_some(())
    });
    let rows = archived::tasks(database);
    let submissions = cluster.book.submissions();
    assert_eq!(rows.len(), submissions.len(), "rows, and tasks that were acknowledged");
    let proved = "SELECT count(*) FROM tasks AS t WHERE (t.status = 'completed')::int <> \
         (SELECT count(*) FROM attempts \
                  WHERE task_id = t.id AND outcome = 'completed')";
    assert_eq!(database.sql(proved), "0", "completed tasks that no attempt proved, or several");
    let client = cluster.client(&leader, LIMIT);
    for (key, submission) in submissions {
        let id = submission.task.unwrap();
        let row = rows.get(&id).unwrap_or_else(|| panic!("{key} ({id}) is not in the archive"));
        let told = client.get(&format!("/api/v1/tasks/{id}")).unwrap().body;
        assert_eq!(row, &archived::task_told(told), "{key} ({id}): the row, and what is told");
    }
    archived::workers_and_circuits_agree(cluster, &leader, database);
    let forgotten = checks::metric(cluster, &leader, "zkpnet_tasks_total{outcome=\"forgotten\"}");
    println!(
        "{} tasks are in the archive; the ledger has forgotten {forgotten} of them",
        rows.len()
    );
}
