//! The blobs on the hosts' disks: keys, files of circuits and large inputs. The tests read and harm
//! the files themselves, so that they do not depend on what the service reports.

use super::circuits::{CALLED, SLOW, digest_of};
use super::cluster::Cluster;
use super::statements::Kind;
use super::{LIMIT, bucket, checks, poll_maybe, poll_until};
use serde_json::Value;
use std::collections::BTreeSet;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use zkpnet_test_support::system::{read_at, write_at};

/// Where blobs are, below a host's data: Merkle keys as earlier releases keep them, a
/// coordinator's blobs, and those of a worker.
const FOLDERS: [&str; 3] = ["keys", "keys/circuits", "circuit-cache"];

/// Paths below a host's data.
pub(crate) type Names = BTreeSet<PathBuf>;

/// What happens to a blob.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Harm {
    Delete,
    /// One bit changes.
    Damage,
}

/// All files of a host's store, including incomplete and damaged ones.
fn files(cluster: &Cluster, host: &str) -> Names {
    let data = cluster.data(host);
    let entries =
        FOLDERS.iter().flat_map(|folder| fs::read_dir(data.join(folder)).into_iter().flatten());
    let paths = entries.flatten().map(|entry| entry.path()).filter(|path| path.is_file());
    paths.map(|path| path.strip_prefix(&data).unwrap().to_owned()).collect()
}

/// The complete blobs of a host.
pub(crate) fn of(cluster: &Cluster, host: &str) -> Names {
    let mut names = files(cluster, host);
    names.retain(|name| name.extension().is_none_or(|extension| extension == "params"));
    // Each process marks the folder with a file of its own.
    names.retain(|name| digest(name).len() == 64);
    names
}

/// The complete blobs of all coordinators except `host`, as far as every disk must have them.
pub(crate) fn of_others(cluster: &Cluster, host: &str) -> Names {
    let of_other = |other: String| {
        let is_cached = |name: &PathBuf| {
            cluster.bucket.is_some() && !is_merkle_key(&cluster.data(&other).join(name))
        };
        of(cluster, &other).into_iter().filter(|name| !is_cached(name)).collect::<Names>()
    };
    cluster.others(host).into_iter().flat_map(of_other).collect()
}

fn digest(name: &Path) -> &str {
    name.file_name().unwrap().to_str().unwrap().split('.').next().unwrap()
}

pub(crate) fn is_merkle_key(path: &Path) -> bool {
    fs::read(path).is_ok_and(|bytes| zkpnet_ledger::Digest::of(&bytes).to_string() == digest(path))
}

/// Harms these blobs of a host. The service may have deleted some of them meanwhile.
pub(crate) fn harm(cluster: &Cluster, host: &str, names: &Names, harm: Harm) {
    for path in names.iter().map(|name| cluster.data(host).join(name)) {
        let done = match harm {
            Harm::Delete => fs::remove_file(&path),
            Harm::Damage => flip_a_bit(&path),
        };
        if let Err(error) = done {
            assert_eq!(error.kind(), std::io::ErrorKind::NotFound, "{}", path.display());
        }
    }
}

fn flip_a_bit(path: &Path) -> std::io::Result<()> {
    let file = File::options().read(true).write(true).open(path)?;
    let middle = file.metadata()?.len() / 2;
    let mut byte = [0];
    read_at(&file, &mut byte, middle)?;
    write_at(&file, &[byte[0] ^ 1], middle)
}

/// Those of the blobs that another coordinator has, and `host` does not have with the same content.
pub(crate) fn lacking(cluster: &Cluster, host: &str, names: &Names) -> Names {
    let read = |host: &str, name: &Path| fs::read(cluster.data(host).join(name)).ok();
    let lacks = |name: &&PathBuf| {
        let copies: Vec<_> =
            cluster.others(host).iter().filter_map(|other| read(other, name)).collect();
        !copies.is_empty() && read(host, name).is_none_or(|own| !copies.contains(&own))
    };
    names.iter().filter(lacks).cloned().collect()
}

/// Waits until a coordinator has the same blobs as the others have now.
pub(crate) fn until_complete(cluster: &Cluster, host: &str) {
    let mut names = of_others(cluster, host);
    let complete = poll_maybe(LIMIT, || {
        names = lacking(cluster, host, &names);
        names.is_empty().then_some(())
    });
    assert!(complete.is_some(), "{host} has no sound copy of {names:?}");
}

/// The digests of all circuits' constraints and keys.
fn of_circuits(cluster: &Cluster) -> BTreeSet<String> {
    of_some_circuits(cluster, |_| true)
}

fn of_some_circuits(cluster: &Cluster, is_meant: fn(&Value) -> bool) -> BTreeSet<String> {
    let circuits = poll_until("the list of circuits", || {
        let response = cluster.client(&cluster.leader(), LIMIT).get("/api/v1/circuits").ok()?;
        response.body["circuits"].as_array().cloned()
    });
    let digests = circuits
        .iter()
        .filter(|circuit| is_meant(circuit))
        .flat_map(|circuit| [&circuit["constraint_digest"], &circuit["proving_key"]]);
    digests.filter_map(|digest| Some(digest.as_str()?.to_owned())).collect()
}

/// Waits until the running processes have no files except those of circuits. No task may be open.
pub(crate) fn until_no_input_is_left(cluster: &Cluster) {
    let mut of_circuits = of_circuits(cluster);
    let mut left = Vec::new();
    // The list of circuits does not name generators.
    of_circuits.extend([CALLED, SLOW].map(|circuit| digest_of(&circuit.generator())));
    let hosts = [cluster.running_coordinators(), cluster.running_workers()].concat();
    let is_tidy = poll_maybe(LIMIT, || {
        let paths = |host: &String| {
            let data = cluster.data(host);
            let names = files(cluster, host).into_iter();
            let names = names.filter(|name| name.parent() != Some(Path::new("keys")));
            // A key that a leader has made and not registered stays for a day.
            let names = names.filter(|name| !is_merkle_key(&data.join(name)));
            let names = names.filter(|name| !of_circuits.contains(digest(name)));
            names.map(|name| data.join(name)).collect::<Vec<_>>()
        };
        left = hosts.iter().flat_map(paths).collect();
        left.is_empty().then_some(())
    });
    assert!(is_tidy.is_some(), "all tasks have ended, and these files are left: {left:#?}");
}

/// Waits until every running coordinator has sound copies of all circuits' files, and says so. A
/// bucket must have those of users' circuits instead, and nothing else.
pub(super) fn until_circuits_are_everywhere(cluster: &Cluster) {
    if let Some(server) = &cluster.bucket {
        // A built-in circuit is listed before its first task stores its files.
        let is_users = |circuit: &Value| {
            circuit["circuit"].as_str().unwrap().contains(':') && circuit["has_key"] == true
        };
        bucket::until_it_has_only(cluster, server, &of_some_circuits(cluster, is_users));
    }
    let of_circuits = of_circuits(cluster);
    for host in cluster.running_coordinators() {
        let mut names = of_others(cluster, &host);
        names.retain(|name| of_circuits.contains(digest(name)));
        poll_until(&format!("{host} to have, and to report that it has, {names:?}"), || {
            let count = |state| format!("zkpnet_files{{state=\"{state}\"}}");
            let counts = ["missing", "damaged", "lost"].map(count);
            let reports_none = counts.iter().all(|name| checks::metric(cluster, &host, name) == 0);
            (reports_none && lacking(cluster, &host, &names).is_empty()).then_some(())
        });
    }
}

/// Submits tasks with large inputs while no worker runs, and checks that each input is a blob on
/// every running coordinator. No other task may be open. Returns the blobs.
pub(crate) fn queue_inputs(cluster: &Cluster, count: usize) -> Names {
    assert_eq!(cluster.running_workers(), Vec::<String>::new());
    until_no_input_is_left(cluster);
    let of_circuits = of_circuits(cluster);
    for kind in Kind::IN_BLOBS.into_iter().cycle().take(count) {
        cluster.submit_one("queued", kind);
    }
    let mut inputs = Names::new();
    for host in cluster.running_coordinators() {
        let is_input = |name: &PathBuf| {
            let bytes =
                fs::metadata(cluster.data(&host).join(name)).map_or(0, |metadata| metadata.len());
            bytes > 64 << 10
                && name.extension().is_none()
                && !of_circuits.contains(digest(name))
                && !is_merkle_key(&cluster.data(&host).join(name))
        };
        poll_until(&format!("{host} to have one blob for each input"), || {
            inputs = of(cluster, &host).into_iter().filter(is_input).collect();
            (inputs.len() == count).then_some(())
        });
    }
    inputs
}
