//! A backup is private, and is restored without its data key on request.

use zkpnet_test_support::lab::{JoinMode, Lab, field, proved, submit_until_taken};
use zkpnet_test_support::system::{mode, set_mode};
use zkpnet_test_support::{Bounded as _, poll_until, said_with, succeeded, zkpnet};

#[test]
#[cfg_attr(windows, ignore = "needs Unix: modes")]
fn a_backup_and_a_restored_folder_are_private_whatever_was_there() {
    let lab = Lab::new();
    let old = lab.host("one", "old");
    let new = lab.host("one", "new");
    let _node = lab.coordinator(&old, &JoinMode::Founds(std::slice::from_ref(&old)));
    submit_until_taken(&old.client(), 1);
    let [file, part, streamed] =
        ["b.zkpbak", "b.zkpbak.part", "streamed"].map(|name| lab.path(name));
    for path in [&part, &streamed] {
        std::fs::write(path, "left over").unwrap();
        set_mode(path, 0o644);
    }
    said_with(0, &lab.backup(&old, &file));
    let mut stream = zkpnet();
    stream.args(["cluster", "backup", "--out", "-", "--server", &old.server(), "--token-file"]);
    stream.arg(lab.path("token")).stdout(std::fs::File::create(&streamed).unwrap());
    let stream = stream.stderr(std::process::Stdio::piped()).spawn().unwrap();
    said_with(0, &zkpnet_test_support::finish(stream).unwrap());
    std::fs::create_dir_all(new.raft_dir()).unwrap();
    set_mode(new.raft_dir(), 0o755);
    said_with(0, &lab.restore(&file, &new));
    let modes =
        [file, streamed, new.raft_dir(), new.data.join("keys")].map(|path| mode(path) & 0o777);
    assert_eq!(modes, [0o600, 0o600, 0o700, 0o700]);
}

#[test]
#[ignore = "is slow"]
fn a_restore_without_the_data_key_keeps_the_proofs_and_fails_the_open_tasks() {
    let lab = Lab::new();
    let old = [lab.host("one", "old")];
    let new = [lab.host("one", "new")];
    let node = lab.coordinator(&old[0], &JoinMode::Founds(&old));
    let worker = lab.worker(&old);
    let client = old[0].client();
    let finished = submit_until_taken(&client, 1);
    let proof = proved(&client, &finished)["proof"].clone();
    worker.stop();
    let open = submit_until_taken(&client, 2);
    let file = lab.path("b.zkpbak");
    said_with(0, &lab.backup(&old[0], &file));
    node.kill();
    std::fs::remove_file(lab.path("data.key")).unwrap();

    let restore = || {
        let mut command = lab.restore_command(&file, &new[0]);
        command.args(["--without-data-key", "--output", "json"]).bounded_output().unwrap()
    };
    assert!(said_with(2, &restore()).contains("zkpnet tls data-key"));
    succeeded(zkpnet().args(["tls", "data-key", "--out"]).arg(lab.path("data.key")));
    assert!(said_with(2, &lab.restore(&file, &new[0])).contains("--without-data-key"));
    let restored = restore();
    assert!(said_with(0, &restored).contains("input_unreadable"));
    assert_eq!(field(&restored, "unreadable")["open_tasks"], 1);

    let _nodes = (lab.coordinator(&new[0], &JoinMode::Has), lab.worker(&new));
    let client = new[0].client();
    assert_eq!(proved(&client, &finished)["proof"], proof);
    let failed = poll_until("the open task to fail", || {
        let task = client.get(&format!("/api/v1/tasks/{open}?wait=10s")).ok()?.body;
        (task["status"] == "failed").then(|| task.to_string())
    });
    assert!(failed.contains("input_unreadable") && failed.contains("data key"), "{failed}");
    proved(&client, &submit_until_taken(&client, 3));
    said_with(0, &lab.backup(&new[0], &lab.path("later.zkpbak")));
}
