//! Webhooks: when messages are created, how often they are sent, and when they are deleted.

use super::*;

const OPERATORS: TenantId = TenantId::DEFAULT;

pub(super) fn webhook(number: u64) -> Webhook {
    Webhook {
        id: WebhookId(number),
        tenant: OPERATORS,
        url: "https://shop.example/hook".into(),
        events: vec![TaskStatus::Completed, TaskStatus::Failed, TaskStatus::Cancelled],
        secrets: vec![SigningSecret { sealed: vec![1], valid_until: None }],
        created_at: START,
        is_disabled: false,
        dropped: 0,
    }
}

fn command(command: WebhookCommand) -> Command {
    Command::Webhook(Box::new(command))
}

impl World {
    fn with_webhook() -> Self {
        let mut world = Self::with_worker(1);
        world.done(command(WebhookCommand::Add(webhook(1))));
        world
    }

    /// All messages to a webhook, the newest first.
    fn messages(&self, number: u64) -> Vec<Delivery> {
        self.ledger.deliveries_of(OPERATORS, WebhookId(number)).cloned().collect()
    }

    fn due(&self) -> Vec<DeliveryId> {
        let due = self.ledger.due_deliveries(self.now, (OPERATORS, WebhookId(0)));
        due.flat_map(|(_, deliveries)| deliveries.map(|delivery| delivery.id)).collect()
    }

    /// Notes that the receiver answered the next attempt with this status.
    fn answered(&mut self, delivery: &Delivery, status: u16) -> Outcome {
        let report = SendReport {
            delivery: delivery.id,
            attempt: delivery.attempts + 1,
            result: SendResult::Answered(status),
            retry_after_ms: None,
        };
        self.done(command(WebhookCommand::NoteSent { reports: vec![report], at: self.now }))
    }
}

#[test]
fn the_command_that_ends_a_task_also_creates_the_messages_about_it() {
    let mut world = World::with_webhook();
    let for_failures = Webhook { events: vec![TaskStatus::Failed], ..webhook(2) };
    world.done(command(WebhookCommand::Add(for_failures)));
    let task = world.submit();
    world.grant(task);
    assert_eq!(world.due(), []);
    let outcome = world.complete(task);

    let messages = world.messages(1);
    let [message] = messages.as_slice() else { panic!("{messages:?}") };
    assert!(outcome.events.contains(&Event::DeliveriesChanged));
    assert!(outcome.touched.contains(&RecordKey::Delivery(message.id)));
    let end = TaskEnd { task, status: TaskStatus::Completed, circuit: circuit().id };
    assert_eq!((message.about.as_ref(), world.due()), (Some(&end), vec![message.id]));
    assert_eq!(world.messages(2), [], "it wants failures only");

    let cancelled = world.submit();
    world.cancel(cancelled);
    let overdue = world.submit_with(|new| new.options.deadline_ms = Some(1));
    world.live(1);
    let told = |number| -> Vec<TaskId> {
        world.messages(number).iter().map(|message| message.about.as_ref().unwrap().task).collect()
    };
    assert_eq!(told(1), [overdue, cancelled, task]);
    assert_eq!(told(2), [overdue]);
    assert_eq!(world.restored().unwrap(), world.ledger);
}

#[test]
fn another_tenant_gets_no_messages() {
    let mut world = World::with_worker(1);
    let name = TenantName::new("shop").unwrap();
    let added = Command::AddTenant { name, quota: Quota::default(), at: world.now };
    let Ok(Reply::TenantAdded(tenant)) = world.apply(added).reply else { panic!("not added") };
    world.done(command(WebhookCommand::Add(Webhook { tenant, ..webhook(1) })));
    world.completed();
    assert_eq!((world.due(), world.ledger.pending_deliveries()), (vec![], 0));
    let foreign = command(WebhookCommand::Remove { tenant: OPERATORS, webhook: WebhookId(1) });
    assert_eq!(world.apply(foreign).reply, Err(Rejection::UnknownWebhook));
}

#[test]
fn a_message_is_sent_again_for_days_and_then_given_up() {
    let mut world = World::with_webhook();
    world.completed();
    let mut pauses = Vec::new();
    loop {
        let message = world.messages(1).remove(0);
        world.answered(&message, 500);
        // Another leader may report the same attempt.
        world.answered(&message, 200);
        let Some(next_at) = world.messages(1)[0].next_at else { break };
        assert_eq!(world.due(), []);
        let pause = next_at.0 - world.now.0;
        assert_eq!(world.ledger.next_delivery_after(world.now), Some(next_at));
        world.now(pause);
        assert_eq!(world.due(), [message.id]);
        pauses.push(pause);
    }
    let hours = |hours: u64| hours * 3_600_000;
    let [h2, h5, h10, h14, h20, h24] = [2, 5, 10, 14, 20, 24].map(hours);
    let suggested = [5_000, 300_000, 1_800_000, h2, h5, h10, h14, h20, h24];
    assert_eq!(pauses.len(), suggested.len());
    for (pause, suggested) in pauses.into_iter().zip(suggested) {
        assert!((suggested..=suggested + suggested / 4).contains(&pause), "{pause} {suggested}");
    }

    let given_up = world.messages(1).remove(0);
    assert_eq!((given_up.status(), given_up.attempts), ("failed", 10));
    let again = WebhookCommand::Redeliver { delivery: given_up.id, at: world.now };
    world.done(command(again));
    let message = world.messages(1).remove(0);
    assert_eq!((message.status(), message.attempts, world.due()), ("pending", 0, vec![message.id]));
    world.answered(&message, 204);
    assert_eq!((world.messages(1)[0].status(), world.due()), ("delivered", vec![]));
}

#[test]
fn a_receiver_can_ask_for_a_longer_pause_but_not_for_a_shorter_one() {
    let mut world = World::with_webhook();
    for (asked, expected) in [(60_000, 60_000..=60_000), (1, 5_000..=6_250)] {
        world.completed();
        let message = world.messages(1).remove(0);
        let report = SendReport {
            delivery: message.id,
            attempt: 1,
            result: SendResult::Answered(503),
            retry_after_ms: Some(asked),
        };
        world.done(command(WebhookCommand::NoteSent { reports: vec![report], at: world.now }));
        let next_at = world.messages(1)[0].next_at.unwrap();
        assert!(expected.contains(&(next_at.0 - world.now.0)), "{asked}: {next_at}");
    }
}

#[test]
fn a_receiver_that_is_gone_gets_no_more_messages_until_one_is_requested() {
    let mut world = World::with_webhook();
    world.completed();
    world.completed();
    let message = world.messages(1).remove(0);
    world.answered(&message, 410);
    assert_eq!(world.due(), []);
    world.completed();
    world.sweep();
    assert_eq!(world.messages(1).len(), 1, "only the message that was answered is kept");
    let webhook = world.ledger.webhook(OPERATORS, WebhookId(1)).unwrap();
    assert_eq!((webhook.is_disabled, webhook.dropped), (true, 1));

    let test = WebhookCommand::Test {
        tenant: OPERATORS,
        webhook: WebhookId(1),
        subject: Uuid::from_u128(7),
        at: world.now,
    };
    let Ok(Reply::MessageCreated(id)) = world.apply(command(test)).reply else { panic!("no id") };
    assert_eq!(world.due().iter().map(|due| due.message).collect::<Vec<_>>(), [id]);
    assert_eq!(MessageId::parse(&id.to_string()), Some(id));
    assert_eq!(MessageId::parse(&id.to_string().to_uppercase()), None);
}

#[test]
fn a_removed_webhook_leaves_nothing_behind() {
    let mut world = World::with_webhook();
    world.completed();
    world.answered(&world.messages(1)[0].clone(), 200);
    // More than are deleted at once.
    for _ in 0..=Policy::SWEEP_MAX {
        let task = world.submit();
        world.cancel(task);
    }
    let latest = world.messages(1).remove(0);
    let remove = WebhookCommand::Remove { tenant: OPERATORS, webhook: WebhookId(1) };
    world.done(command(remove));
    // The receiver's answer comes late.
    world.answered(&latest, 200);
    world.sweep();
    let is_left = |record: &Record| matches!(record, Record::Webhook(_) | Record::Delivery(_));
    assert!(!world.ledger.records().any(|record| is_left(&record)));
}

#[test]
fn webhooks_and_their_messages_are_limited() {
    let mut world = World::with_webhook();
    for number in 2..=Webhook::PER_TENANT_MAX as u64 {
        let silent = Webhook { events: vec![], ..webhook(number) };
        world.done(command(WebhookCommand::Add(silent)));
    }
    let refused = world.apply(command(WebhookCommand::Add(webhook(99)))).reply;
    let limit = |what, limit| Err(Rejection::LimitReached { what, limit });
    assert_eq!(refused, limit(LimitedResource::Webhooks, 10));

    for _ in 0..=Delivery::ENDED_PER_TENANT_MAX {
        let task = world.submit();
        world.cancel(task);
        world.answered(&world.messages(1)[0].clone(), 200);
    }
    assert_eq!(world.messages(1).len(), Delivery::ENDED_PER_TENANT_MAX);

    let test = |number| {
        let tenant = OPERATORS;
        let webhook = WebhookId(1);
        let subject = Uuid::from_u128(u128::from(number));
        command(WebhookCommand::Test { tenant, webhook, subject, at: START })
    };
    for number in 0..Delivery::PENDING_MAX {
        let at = LogPosition { term: TERM, index: LogIndex(world.log) };
        assert!(world.ledger.apply(at, &test(number)).reply.is_ok());
    }
    let full = limit(LimitedResource::Deliveries, Delivery::PENDING_MAX);
    let refused = world.apply(test(Delivery::PENDING_MAX));
    assert_eq!(refused.reply, full);
    assert_eq!(refused.touched, BTreeSet::from([RecordKey::Meta]), "it changes no webhook");
    world.completed();
    let webhook = world.ledger.webhook(OPERATORS, WebhookId(1)).unwrap();
    assert_eq!(webhook.dropped, 1, "the loss is visible");
}

#[test]
fn a_replaced_secret_signs_for_another_day() {
    let mut world = World::with_webhook();
    let rotate = |sealed: u8, at| {
        let tenant = OPERATORS;
        let webhook = WebhookId(1);
        command(WebhookCommand::Rotate { tenant, webhook, sealed: vec![sealed], at })
    };
    world.done(rotate(2, world.now));
    let valid = |world: &World| -> Vec<u8> {
        let webhook = world.ledger.webhook(OPERATORS, WebhookId(1)).unwrap();
        let valid = webhook.secrets.iter().filter(|secret| secret.is_valid(world.now));
        valid.map(|secret| secret.sealed[0]).collect()
    };
    assert_eq!(valid(&world), [2, 1]);
    world.now(Webhook::OVERLAP_MS - 1);
    assert_eq!(valid(&world), [2, 1]);
    let tenant = OPERATORS;
    let webhook = WebhookId(1);
    let reseal = WebhookCommand::Reseal { tenant, webhook, former: vec![1], sealed: vec![9] };
    world.done(command(reseal));
    assert_eq!(valid(&world), [2, 9]);
    world.now(1);
    assert_eq!(valid(&world), [2]);
    for sealed in 3..=9 {
        world.done(rotate(sealed, world.now));
    }
    assert_eq!(valid(&world), [9, 8, 7]);
}

#[test]
fn a_clock_that_was_ahead_does_not_delay_messages() {
    let mut world = World::with_webhook();
    world.completed();
    let right = world.now;
    world.now(30 * 86_400_000);
    world.answered(&world.messages(1)[0].clone(), 500);
    world.done(Command::SetClockBack { term: TERM, to: right });
    let next_at = world.messages(1)[0].next_at.unwrap();
    assert!((5_000..=6_250).contains(&(next_at.0 - right.0)), "{next_at} {right}");
}

#[test]
fn earlier_rules_have_no_webhooks() {
    let mut ledger = Ledger::default();
    let at = LogPosition { term: TERM, index: LogIndex(1) };
    ledger.apply(at, &Command::RaiseRules { to: RulesVersion(3) });
    let reply = ledger.apply(at, &command(WebhookCommand::Add(webhook(1)))).reply;
    assert!(matches!(reply, Err(Rejection::Malformed(_))));
}

#[test]
fn a_filter_selects_by_circuit_and_label_and_goes_with_its_webhook() {
    let mut world = World::with_webhook();
    let of = |name| TaskFilter { circuit: CircuitId::new(name).ok(), ..jobs::job("7") };
    for (number, filter) in [(2, jobs::job("7")), (3, of("circuit")), (4, of("another"))] {
        world.done(command(WebhookCommand::AddFiltered(webhook(number), filter)));
    }
    for name in ["7", "8"] {
        let task = world.submit_to_job(OPERATORS, name);
        world.cancel(task);
    }
    assert_eq!([1, 2, 3, 4].map(|number| world.messages(number).len()), [2, 1, 1, 0]);
    assert_eq!(world.restored().as_ref(), Ok(&world.ledger));
    let remove = WebhookCommand::Remove { tenant: OPERATORS, webhook: WebhookId(2) };
    let filter = RecordKey::WebhookFilter(OPERATORS, WebhookId(2));
    assert!(world.done(command(remove)).touched.contains(&filter));
    assert_eq!(world.ledger.record(&filter), None);

    let mut old = World::empty();
    old.done(Command::RaiseRules { to: RulesVersion(8) });
    let add = WebhookCommand::AddFiltered(webhook(1), jobs::job("7"));
    assert!(old.apply(command(add)).reply.is_err());
}
