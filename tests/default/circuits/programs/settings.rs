//! Mistakes in `worker.programs`.

use super::*;
use zkpnet_test_support::Bounded as _;

fn check(folder: &Path, entries: &str) -> Output {
    let entries = entries.replace("DIGEST", &"ab".repeat(32));
    let file = folder.join("worker.yaml");
    fs::write(&file, format!("worker:\n  id: w\n  programs: [{entries}]\n")).unwrap();
    zkpnet()
        .args(["config", "check", "--role", "worker", "--config"])
        .arg(file)
        .bounded_output()
        .unwrap()
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: workers' programs")]
fn a_wrong_entry_is_refused_with_its_place() {
    let folder = tempfile::tempdir().unwrap();
    let sound = "{digest: DIGEST, witness: /bin/true}";
    for (entries, reason) in [
        ("{witness: /bin/true}", "has no `digest`"),
        ("{digest: DIGEST}", "has neither `witness` nor `prover`"),
        ("{digest: ab12, witness: /bin/true}", "64 hexadecimal digits"),
        ("{digest: DIGEST, witness: bin/true}", "the absolute path"),
        ("{digest: DIGEST, witnes: /bin/true}", "worker.programs[0].witness"),
        ("{digest: DIGEST, prover: /no/such prove}", "cannot run /no/such: No such file"),
        ("{digest: DIGEST, prover: /etc/passwd}", "it is not executable"),
        ("{digest: DIGEST, prover: /etc}", "it is not a file"),
        ("{digest: DIGEST, prover: /bin/true, tenant: Shop}", "the name of a tenant"),
        ("{digest: DIGEST, prover: /bin/true, time_max: 2h}", "100ms to 1h"),
        ("{digest: DIGEST, prover: /bin/true, memory_bytes_max: 2GB}", "write 2GiB"),
        ("{digest: DIGEST, prover: /bin/true, environment: [=1]}", "neither `NAME=value`"),
        (&format!("{sound}, {sound}"), "more than once"),
    ] {
        let said = said_with(2, &check(folder.path(), entries));
        assert!(said.contains("worker.programs") && said.contains(reason), "{entries}: {said}");
    }
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: workers' programs")]
fn the_printed_entries_mean_the_same() {
    let folder = tempfile::tempdir().unwrap();
    let printed = |entries: &str| {
        let said = said_with(0, &check(folder.path(), entries));
        said.split_once("programs: [").unwrap().1.split_once(']').unwrap().0.to_owned()
    };
    let first = printed(
        "{digest: DIGEST, prover: [/bin/true, 'a b;c', 100%], environment: ['DEVICES=0,1', HOME]}, \
         {digest: DIGEST, witness: /bin/true graph.bin, memory_bytes_max: 1GiB}",
    );
    assert!(first.contains("prover=/bin/true a%20b%3Bc 100%25;"), "{first}");
    assert_eq!(printed(&first), first);
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: workers' programs")]
fn a_worker_does_not_start_without_a_variable_that_it_must_pass_on() {
    let folder = tempfile::tempdir().unwrap();
    let entry = format!("digest={};prover=/bin/true;environment=NOT_THERE", "ab".repeat(32));
    let mut dev = zkpnet();
    dev.args(["dev", "--http-port", "0"]).env("ZKPNET_STORAGE__DATA_DIR", folder.path());
    let said = said_with(2, &dev.env("ZKPNET_WORKER__PROGRAMS", entry).bounded_output().unwrap());
    assert!(said.contains("no variable NOT_THERE"), "{said}");
}
