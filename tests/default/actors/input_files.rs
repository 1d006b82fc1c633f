//! Files of large inputs: they stay as long as their tasks are open or can be submitted again.

use crate::actors::support::{Options, Rig, Worker, poll_until, submission};
use std::time::Duration;
use zkpnet::actors::input_files::InputFiles;
use zkpnet::actors::key_spread::KeySpread;
use zkpnet::actors::runtime::CpuPool;
use zkpnet::actors::tasks::Cancel;
use zkpnet::ledger::{TaskId, TenantId};
use zkpnet::proof::KeyStore;
use zkpnet::sealing::InputFile;

/// After a restart, a node's own copy of the ledger may lack the newest tasks.
#[actix_rt::test]
async fn a_node_without_a_leader_deletes_no_input() {
    let (folder, keys) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let rig = Rig::lone(folder.path(), Worker::None, Options::default()).await;
    let store = KeyStore::open(keys.path()).unwrap();
    let (_, content) = InputFile::seal(TaskId(uuid::Uuid::nil()), b"an input").unwrap();
    let file = store.files().store(&mut &*content).unwrap();
    let pool = CpuPool::start("files", 1, 4).unwrap();
    let spread = KeySpread::new(rig.raft.clone(), store.clone(), pool);
    let files = InputFiles::new(rig.node.clone(), spread);
    let look_after = files.look_after(Duration::from_millis(1), Duration::ZERO);
    assert!(tokio::time::timeout(Duration::from_millis(500), look_after).await.is_err());
    assert!(store.files().has(&file));
    rig.stop().await;
}

#[actix_rt::test]
async fn the_file_of_an_input_is_deleted_after_its_task_has_ended_unless_it_has_failed() {
    let (folder, keys) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let rig = Rig::single_with(folder.path(), Worker::None, Options::default()).await;
    let task = rig.submit(1).await;
    let mut failing = submission(2);
    failing.options.deadline = Some(Duration::from_millis(1));
    let failed = rig.tasks.submit(failing).await.unwrap().task;
    rig.ended(failed).await;
    let store = KeyStore::open(keys.path()).unwrap();
    let put = |content: &[u8]| store.files().store(&mut &*content).unwrap();
    let input_of = |task| put(&InputFile::seal(task, b"an input").unwrap().1);
    let (of_task, of_none) = (input_of(task), input_of(TaskId(uuid::Uuid::nil())));
    let of_failed = input_of(failed);
    let of_circuit = put(b"constraints");

    let pool = CpuPool::start("files", 1, 4).unwrap();
    let files =
        InputFiles::new(rig.node.clone(), KeySpread::new(rig.raft.clone(), store.clone(), pool));
    let upkeep = actix_rt::spawn(files.look_after(Duration::from_millis(10), Duration::ZERO));
    let deleted = async |file| {
        poll_until("the file is deleted", async || (!store.files().has(&file)).then_some(())).await;
    };
    deleted(of_none).await;
    assert!(store.files().has(&of_task));
    rig.tasks.cancel(Cancel { tenant: TenantId::DEFAULT, task }).await.unwrap();
    deleted(of_task).await;
    assert!(store.files().has(&of_failed) && store.files().has(&of_circuit));
    upkeep.abort();
    rig.stop().await;
}
