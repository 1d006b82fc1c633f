//! What is written under the rules of the last release, and the entry that converts it.

use super::*;

type Disk = BTreeMap<Vec<u8>, StoredRecord>;

/// Applies one entry, and writes its changes as the state machine does.
fn apply(world: &mut World, disk: &mut Disk, commands: Vec<Command>) {
    let before = world.ledger.rules();
    let mut touched = BTreeSet::new();
    for command in commands {
        let outcome = world.apply(command);
        outcome.reply.unwrap();
        touched.extend(outcome.touched);
    }
    for (key, record) in world.ledger.stored_changes(touched, before) {
        match record {
            Some(record) => disk.insert(key, record),
            None => disk.remove(&key),
        };
    }
    assert_eq!(*disk, on_disk(world));
    assert_eq!(world.restored().as_ref(), Ok(&world.ledger));
}

fn on_disk(world: &World) -> Disk {
    world.ledger.stored_records().map(|record| (record.key(), record)).collect()
}

fn secret_and_labelled(world: &mut World) -> NewTask {
    let id = world.fresh_id();
    let mut new = NewTask { checked: Some(Checked::Witness), ..world.new_task(id) };
    new.options.labels.insert("order", "4711").unwrap();
    new.options.keeps_inputs = false;
    new
}

#[test]
fn the_entry_that_raises_the_rules_leaves_each_task_in_one_record() {
    let mut world = World::empty();
    world.done(Command::RaiseRules { to: RulesVersion(8) });
    world.set_policy(|policy| policy.retention_count = 0);
    let mut disk = on_disk(&world);
    let others = disk.len();
    let all = [(); 3].map(|()| secret_and_labelled(&mut world));
    let [lost, open, deleted] = [0, 1, 2].map(|position| all[position].id);
    let at = world.now;
    apply(&mut world, &mut disk, vec![Command::Submit(vec![all.to_vec()])]);
    apply(&mut world, &mut disk, vec![Command::LoseInputs { tasks: vec![lost], at }]);
    assert_eq!(disk.len(), others + 3 * 3);
    let before = [lost, open].map(|id| world.task(id).clone());

    let cancel = Command::CancelTask { tenant: TenantId::DEFAULT, task: deleted, at };
    let raise = Command::RaiseRules { to: RulesVersion::NEWEST };
    apply(&mut world, &mut disk, vec![cancel, Command::AdvanceClock { at }, raise]);
    assert_eq!(world.ledger.task(deleted), None);
    assert_eq!([lost, open].map(|id| world.task(id).clone()), before);
    let is_of_task = |record: &&StoredRecord| {
        matches!((*record).clone().into_record(), None | Some(Record::Task(_)))
    };
    assert_eq!(disk.values().filter(is_of_task).count(), 2);
}

#[test]
fn lost_inputs_in_a_log_of_rules_8_are_read_as_their_own_kind() {
    let mut world = World::empty();
    world.done(Command::RaiseRules { to: RulesVersion(8) });
    world.done(Command::RegisterCircuit(Box::new(circuit())));
    world.register(worker(), 1, 11, 1);
    let task = world.submit();
    let attempt = world.grant(task);
    let cause = FailureCause::inputs_lost();
    let fail = Command::FailAttempt { task, attempt, worker: worker(), cause, at: world.now };
    world.done(fail);
    let lost = FailureReason::Permanent(FailureCause::inputs_lost());
    assert!(matches!(&world.task(task).state, TaskState::Failed { reason, .. } if *reason == lost));
    assert_eq!(world.restored().as_ref(), Ok(&world.ledger));
}
