//! Blobs: staging, release, the one total of stored bytes, loss, and what earlier rules left.

use super::circuits::{id, user_circuit};
use super::*;
use std::collections::BTreeMap;

const DAY_MS: u64 = 24 * 3_600_000;
const INPUT: Digest = Digest([90; 32]);

fn user_key() -> Circuit {
    Circuit { proving_key: Digest([20; 32]), ..super::circuits::user_key() }
}

fn staging(purpose: Purpose, digest: Digest, bytes: u64) -> Staging {
    let key = StagedKey { purpose, tenant: TenantId::DEFAULT, digest };
    Staging { key, bytes, is_streamed: false }
}

fn blob(command: BlobCommand) -> Command {
    Command::Blob(Box::new(command))
}

fn stage(world: &mut World, staged: Staging) -> Result<Reply, Rejection> {
    let at = world.now;
    world.apply(blob(BlobCommand::Stage { blob: staged, tenant_input_bytes_max: 5_000, at })).reply
}

fn needs(world: &World) -> BTreeMap<Digest, Need> {
    let mut all: Vec<_> =
        world.ledger.needed_blobs().map(|blob| (blob.id.digest, blob.need)).collect();
    all.sort();
    all.into_iter().collect()
}

fn need(world: &World, digest: Digest) -> Option<Need> {
    needs(world).get(&digest).copied()
}

fn with_circuit() -> World {
    let mut world = World::new();
    let put = PutCircuit {
        circuit: user_circuit(),
        key: Some(user_key()),
        public_signals: 3,
        needs_newer_worker: false,
        replace: false,
    };
    world.done(Command::PutCircuit(Box::new(put)));
    world
}

fn submission(world: &mut World, key: Option<&str>) -> NewTask {
    let task = world.fresh_id();
    NewTask {
        circuit: id(),
        files: Some(user_circuit().fingerprint()),
        public_inputs: Vec::new(),
        idempotency_key: key.map(super::key),
        options: TaskOptions { deadline_ms: Some(1_000), ..TaskOptions::default() },
        ..world.new_task(task)
    }
}

fn submit(world: &mut World, input: Digest, key: Option<&str>) -> Result<TaskId, Rejection> {
    let new = NewTask { staged_input: Some(input), ..submission(world, key) };
    world.apply_submit(new).reply.map(|reply| only_task(Ok(reply)))
}

fn cancel(world: &mut World, task: TaskId) {
    world.done(Command::CancelTask { tenant: TenantId::DEFAULT, task, at: world.now });
}

#[test]
fn an_input_is_staged_then_required_then_released() {
    let mut world = with_circuit();
    assert_eq!(submit(&mut world, INPUT, None), Err(Rejection::BlobUnknown));
    stage(&mut world, staging(Purpose::Input, INPUT, 100)).unwrap();
    assert_eq!(need(&world, INPUT), Some(Need::Kept));
    let task = submit(&mut world, INPUT, None).unwrap();
    assert_eq!(need(&world, INPUT), Some(Need::Required));
    assert_eq!(world.restored().unwrap(), world.ledger);
    cancel(&mut world, task);
    assert_eq!(need(&world, INPUT), None);
}

#[test]
fn a_release_that_overtakes_its_submission_leaves_no_task_without_an_input() {
    let mut world = with_circuit();
    let staged = staging(Purpose::Input, INPUT, 100);
    stage(&mut world, staged).unwrap();
    world.done(blob(BlobCommand::Release(vec![staged.key])));
    assert_eq!(submit(&mut world, INPUT, None), Err(Rejection::BlobUnknown));
    stage(&mut world, staged).unwrap();
    assert_eq!(world.ledger.abandoned_inputs(TERM), []);
    assert_eq!(world.ledger.abandoned_inputs(Term(TERM.0 + 1)), [staged.key]);
    submit(&mut world, INPUT, None).unwrap();
    world.done(blob(BlobCommand::Release(vec![staged.key])));
    assert_eq!(need(&world, INPUT), Some(Need::Required), "the task has taken it over");
}

#[test]
fn a_repeated_submission_gets_the_first_task_and_releases_its_own_input() {
    let mut world = with_circuit();
    let second = Digest([91; 32]);
    stage(&mut world, staging(Purpose::Input, INPUT, 100)).unwrap();
    let first = submit(&mut world, INPUT, Some("once")).unwrap();
    let again = submission(&mut world, Some("once"));
    assert_eq!(world.ledger.repetition(&[again]), Some(Ok(vec![first])));
    stage(&mut world, staging(Purpose::Input, second, 100)).unwrap();
    assert_eq!(submit(&mut world, second, Some("once")), Ok(first));
    assert_eq!([INPUT, second].map(|digest| need(&world, digest)), [Some(Need::Required), None]);
}

#[test]
fn the_input_of_a_failed_task_is_kept_for_a_day_and_serves_its_retries() {
    let mut world = with_circuit();
    let before = world.ledger.stored_bytes(TenantId::DEFAULT);
    stage(&mut world, staging(Purpose::Input, INPUT, 100)).unwrap();
    submit(&mut world, INPUT, None).unwrap();
    world.live(1_000);
    assert_eq!(need(&world, INPUT), Some(Need::Spare));
    assert_eq!(world.ledger.stored_bytes(TenantId::DEFAULT), before);
    let retry = submit(&mut world, INPUT, None).unwrap();
    assert_eq!(need(&world, INPUT), Some(Need::Required));
    cancel(&mut world, retry);
    world.live(DAY_MS - 1);
    assert_eq!(need(&world, INPUT), Some(Need::Spare));
    world.live(1);
    assert_eq!(need(&world, INPUT), None);
}

#[test]
fn an_input_that_failed_tasks_share_goes_with_the_last_of_them() {
    let mut world = with_circuit();
    stage(&mut world, staging(Purpose::Input, INPUT, 100)).unwrap();
    let failed = [(); 2].map(|()| {
        let task = submit(&mut world, INPUT, None).unwrap();
        world.live(1_000);
        task
    });
    assert_eq!(world.restored().unwrap(), world.ledger);
    let left = failed.map(|task| {
        world.done(Command::DeleteTask { tenant: TenantId::DEFAULT, task });
        need(&world, INPUT)
    });
    assert_eq!(left, [Some(Need::Spare), None]);
}

#[test]
fn the_input_of_a_failed_task_does_not_outlast_its_tenants_retention() {
    let mut world = with_circuit();
    let tenant = TenantId::DEFAULT;
    let age_ms = DAY_MS / 24;
    let retention_age_ms = Some(Some(age_ms));
    let change = SettingsChange { retention_age_ms, ..SettingsChange::default() };
    world.done(Command::ChangeTenant { tenant, change, at: world.now });
    stage(&mut world, staging(Purpose::Input, INPUT, 100)).unwrap();
    let task = submit(&mut world, INPUT, None).unwrap();
    world.live(1_000);
    world.live(age_ms - 1);
    assert_eq!(need(&world, INPUT), Some(Need::Spare));
    world.live(1);
    assert!(world.ledger.task(task).is_none());
    assert_eq!(need(&world, INPUT), None);
}

#[test]
fn inputs_of_failed_tasks_leave_half_of_the_room() {
    let mut world = with_circuit();
    world.set_policy(|policy| policy.open_input_bytes_max = 1_000);
    let inputs = [1, 2, 3].map(|number| Digest([100 + number; 32]));
    for input in inputs {
        stage(&mut world, staging(Purpose::Input, input, 200)).unwrap();
        submit(&mut world, input, None).unwrap();
        world.live(1_000);
    }
    assert_eq!(
        inputs.map(|digest| need(&world, digest)),
        [None, Some(Need::Spare), Some(Need::Spare)]
    );
    stage(&mut world, Staging { is_streamed: true, ..staging(Purpose::Input, INPUT, 3_700) })
        .unwrap();
    submit(&mut world, INPUT, None).unwrap();
    world.live(1_000);
    let left = [inputs[1], inputs[2], INPUT].map(|digest| need(&world, digest).is_some());
    assert_eq!(left, [false, true, true], "a streamed one may be larger");
}

#[test]
fn an_outage_does_not_age_an_upload() {
    let mut world = World::new();
    stage(&mut world, staging(Purpose::Uploaded, INPUT, 100)).unwrap();
    for _ in 0..2 {
        world.now(2 * DAY_MS);
        world.sweep();
    }
    assert_eq!(need(&world, INPUT), Some(Need::Spare));
    assert!(world.ledger.next_sweep_at().is_some());
    world.live(DAY_MS);
    assert_eq!(need(&world, INPUT), None);
}

#[test]
fn a_streamed_input_counts_for_its_tenant() {
    let mut world = with_circuit();
    world.set_policy(|policy| policy.open_input_bytes_max = 1_000);
    let whole = staging(Purpose::Input, INPUT, 3_000);
    let limit = |what, limit| Err(Rejection::LimitReached { what, limit });
    assert_eq!(stage(&mut world, whole), limit(LimitedResource::OpenInputBytes, 1_000));
    stage(&mut world, Staging { is_streamed: true, ..whole }).unwrap();
    let task = submit(&mut world, INPUT, None).unwrap();
    let second = Staging { is_streamed: true, ..staging(Purpose::Input, Digest([91; 32]), 2_001) };
    assert_eq!(stage(&mut world, second), limit(LimitedResource::TenantInputBytes, 5_000));
    cancel(&mut world, task);
    stage(&mut world, second).unwrap();
}

#[test]
fn one_total_counts_uploads_files_keys_and_inputs_once() {
    let mut world = World::new();
    let tenant = TenantId::DEFAULT;
    let key = user_key().proving_key;
    let files: BTreeMap<_, _> =
        user_circuit().files().map(|file| (file.digest, file.bytes)).collect();
    let bytes = files.values().sum::<u64>() + 700;
    let quota = Quota { stored_bytes_max: Some(bytes + 110), ..Quota::default() };
    world.done(Command::SetQuota { tenant, quota });
    for (digest, bytes) in files.into_iter().chain([(key, 700)]) {
        stage(&mut world, staging(Purpose::Upload, digest, bytes)).unwrap();
        assert!(!world.ledger.has_uploaded(tenant, digest));
        stage(&mut world, staging(Purpose::Uploaded, digest, bytes)).unwrap();
    }
    assert_eq!(world.ledger.stored_bytes(tenant), bytes);
    let circuit = Box::new(user_circuit());
    let key = Some(Box::new(user_key()));
    world.done(add_circuit(circuit, key));
    assert_eq!(world.ledger.stored_bytes(tenant), bytes);
    assert!(world.ledger.has_uploaded(tenant, user_key().proving_key));
    assert!(!world.ledger.has_uploaded(TenantId(1), user_key().proving_key));
    for purpose in [Purpose::Upload, Purpose::Input] {
        let refused = stage(&mut world, staging(purpose, INPUT, 111));
        let what = LimitedResource::TenantBytes;
        assert_eq!(refused, Err(Rejection::LimitReached { what, limit: bytes + 110 }));
    }
    stage(&mut world, staging(Purpose::Input, INPUT, 100)).unwrap();
    let task = submit(&mut world, INPUT, None).unwrap();
    assert_eq!(world.ledger.stored_bytes_of_all()[&tenant], bytes + 110);
    cancel(&mut world, task);
    world.done(Command::RemoveCircuit(id()));
    assert_eq!(world.ledger.stored_bytes(tenant), 0);
    assert!(world.ledger.has_uploaded(tenant, user_key().proving_key), "it can be added again");
    stage(&mut world, staging(Purpose::Upload, INPUT, 111)).unwrap();
    assert_eq!(needs(&world), BTreeMap::from([(INPUT, Need::Kept)]), "the new file needs the room");
    world.live(DAY_MS);
    assert!(!world.ledger.records().any(|record| matches!(record, Record::Blob(_))));
}

#[test]
fn an_accepted_loss_fails_only_the_tasks_that_need_the_blob() {
    let mut world = with_circuit();
    let other = Digest([91; 32]);
    let [first, second] = [INPUT, other].map(|input| {
        stage(&mut world, staging(Purpose::Input, input, 100)).unwrap();
        submit(&mut world, input, None).unwrap()
    });
    let lose = |world: &mut World, digest| {
        world.done(blob(BlobCommand::AcceptLoss { blobs: vec![digest], at: world.now }));
    };
    lose(&mut world, INPUT);
    let statuses = |world: &World| [first, second].map(|task| world.task(task).status());
    assert_eq!(statuses(&world), [TaskStatus::Failed, TaskStatus::Pending]);
    let listed: Vec<_> =
        world.ledger.lost_blobs().map(|blob| (blob.id.digest, blob.task)).collect();
    assert_eq!(listed, [(INPUT, Some(first))]);

    let key = user_key().proving_key;
    lose(&mut world, key);
    assert_eq!(statuses(&world), [TaskStatus::Failed; 2]);
    assert_eq!(
        [key, INPUT].map(|digest| need(&world, digest)),
        [Some(Need::Spare), Some(Need::Kept)]
    );
    assert_eq!(submit(&mut world, other, None), Err(Rejection::BlobLost(key)));
    stage(&mut world, staging(Purpose::Uploaded, key, 700)).unwrap();
    assert_eq!(need(&world, key), Some(Need::Required));
    submit(&mut world, other, None).unwrap();
}

#[test]
fn a_blob_with_many_tasks_is_lost_only_when_all_of_them_have_failed() {
    let mut world = with_circuit();
    for _ in 0..=Policy::SWEEP_MAX {
        let new = submission(&mut world, None);
        world.apply_unchecked(&Command::Submit(vec![vec![new]])).reply.unwrap();
    }
    for (open, lost) in [(1, 0), (0, 1)] {
        let blobs = vec![user_key().proving_key];
        world.done(blob(BlobCommand::AcceptLoss { blobs, at: world.now }));
        let found = (world.ledger.count(TaskStatus::Pending), world.ledger.lost_blobs().count());
        assert_eq!(found, (open, lost));
    }
    world.done(Command::RemoveCircuit(id()));
    assert_eq!(world.ledger.lost_blobs().count(), 0);
}

#[test]
fn the_same_files_under_further_names_get_no_keys_beyond_the_quota() {
    let mut world = World::new();
    let quota = Quota { stored_bytes_max: Some(3_500), ..Quota::default() };
    world.done(Command::SetQuota { tenant: TenantId::DEFAULT, quota });
    let accepted = ["first", "second", "third"].map(|name| {
        let circuit = UserCircuit { id: CircuitId::users(name).unwrap(), ..user_circuit() };
        world.apply(add_circuit(Box::new(circuit), None)).reply.is_ok()
    });
    assert_eq!(accepted, [true, true, false]);
}

#[test]
fn inputs_of_earlier_rules_are_unknown_until_they_are_noted() {
    let mut world = with_circuit();
    let [open, cancelled] = [(); 2].map(|()| {
        let new = submission(&mut world, None);
        let task = new.id;
        world.apply(Command::Submit(vec![vec![new]])).reply.unwrap();
        task
    });
    assert_eq!(world.ledger.tasks_with_unknown_inputs().count(), 2);
    cancel(&mut world, cancelled);
    let other = Digest([91; 32]);
    let inputs = [(open, INPUT), (cancelled, other)];
    let inputs = inputs.map(|(task, digest)| (task, staging(Purpose::Input, digest, 9))).to_vec();
    let keys = Vec::new();
    let others = Vec::new();
    let at = world.now;
    world.done(blob(BlobCommand::Note { inputs, keys, others, at }));
    assert_eq!([INPUT, other].map(|digest| need(&world, digest)), [Some(Need::Required), None]);
    assert!(!world.ledger.knows_all_blobs());
    world.done(blob(BlobCommand::Complete));
    assert!(world.ledger.knows_all_blobs());
}
