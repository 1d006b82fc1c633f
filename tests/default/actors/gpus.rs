//! What the leader makes of a worker's cards, and of the time that they take.

use crate::actors::support::{Hand, LONG_LEASE, Rig, Worker, poll_until};
use crate::actors::workers::proof_of;
use zkpnet_actors::coordinator::worker_registry::{Heartbeat, Report};
use zkpnet_base::telemetry::{Page, Source as _};
use zkpnet_ledger::ResourceUsage;
use zkpnet_raft::GpuFacts;
use zkpnet_test_support::metric;

#[actix_rt::test]
async fn a_card_and_its_fault_are_shown_and_a_paused_one_attracts_no_tasks() {
    let folder = tempfile::tempdir().unwrap();
    let rig = Rig::single(folder.path(), Worker::None, LONG_LEASE).await;
    let hand = Hand::join(&rig, "worker", 1).await;
    let sound = GpuFacts { name: "T4".into(), ..GpuFacts::default() };
    let faulty = GpuFacts { is_paused: true, fault: Some("hang".into()), ..sound.clone() };
    for gpu in [sound.clone(), faulty, sound] {
        let heartbeat = Heartbeat {
            worker: hand.name.clone(),
            session: hand.session,
            incarnation: hand.incarnation,
            holds: Default::default(),
            held_keys: Default::default(),
            gpus: vec![gpu.clone()],
            idle: Default::default(),
        };
        rig.registry.heartbeat(heartbeat).await.unwrap();
        assert_eq!(rig.registry.fleet().await.unwrap()[0].has_gpu, !gpu.is_paused);
        poll_until("the card to be listed", async || {
            (rig.tasks.workers().await.unwrap()[0].gpus == [gpu.clone()]).then_some(())
        })
        .await;
        assert_eq!(rig.tasks.condition().await.unwrap().faulty_gpus, usize::from(gpu.is_paused));
    }
    rig.stop().await;
}

#[actix_rt::test]
async fn each_kind_of_worker_is_scaled_by_its_own_proofs() {
    let folder = tempfile::tempdir().unwrap();
    let rig = Rig::single(folder.path(), Worker::None, LONG_LEASE).await;
    rig.newest_rules().await;
    let mut hand = Hand::join(&rig, "worker", 1).await;
    for (number, cpu_ms, gpu_us) in [(1, 9_000, 0), (2, 100, 2_000_000)] {
        let task = rig.submit(number).await;
        let assignment = hand.assignment().await;
        let report = Report {
            worker: hand.name.clone(),
            session: hand.session,
            task,
            attempt: assignment.attempt,
            update: proof_of(assignment),
            cpu_ms: Some(cpu_ms),
            resource_usage: Some(ResourceUsage {
                cpu_us: cpu_ms * 1_000,
                gpu_us,
                ..ResourceUsage::default()
            }),
            trace: None,
        };
        rig.registry.report(report).await.unwrap();
        assert_eq!(rig.ended(task).await.task.gpu_us, gpu_us);
    }
    rig.submit(3).await;
    hand.assignment().await;
    let mut page = Page::default();
    rig.registry.workload().write(&mut page);
    let page = page.into_text();
    let running = |kind| {
        metric(&page, &format!("zkpnet_work_{kind}_seconds{{state=\"running\",memory_gib=\"1\"}}"))
    };
    assert_eq!([running("cpu"), running("gpu")], [9, 2]);
    rig.stop().await;
}
