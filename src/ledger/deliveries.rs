//! The messages to webhooks. The command that ends a task also creates the messages about it, so no
//! crash can lose them. The leader sends what is due, and reports the results. The ledger decides
//! when a message is sent again.

use super::filter::TaskFilter;
use super::ids::{TaskId, TenantId, UnixMillis, WebhookId};
use super::outcome::{
    Decision, Effects, Event, LimitedResource, Rejection, Reply, check_limit, require,
};
use super::record::{Policy, RecordKey};
use super::retry::mix;
use super::state::Ledger;
use super::webhooks::{
    Delivery, DeliveryId, MessageId, SendReport, SendResult, SigningSecret, TaskEnd, Webhook,
    WebhookCommand,
};
use std::collections::BTreeSet;
use std::ops::Bound;

const SECOND_MS: u64 = 1_000;
const HOUR_MS: u64 = 3_600 * SECOND_MS;
/// The pauses after each failed attempt, as Standard Webhooks 1.0.0 suggests them. After the last
/// one, the message is sent once more.
const PAUSES_MS: [u64; 9] = [
    5 * SECOND_MS,
    300 * SECOND_MS,
    1_800 * SECOND_MS,
    2 * HOUR_MS,
    5 * HOUR_MS,
    10 * HOUR_MS,
    14 * HOUR_MS,
    20 * HOUR_MS,
    24 * HOUR_MS,
];
/// The longest pause that a receiver can ask for.
const RETRY_AFTER_MAX_MS: u64 = 24 * HOUR_MS;

impl Ledger {
    pub(super) fn change_webhooks(
        &mut self,
        command: &WebhookCommand,
        effects: &mut Effects,
    ) -> Decision {
        require(self.rules.has_webhooks())?;
        match command {
            WebhookCommand::Add(webhook) => {
                self.advance_now(webhook.created_at);
                self.add_webhook(webhook, effects)
            }
            WebhookCommand::AddFiltered(webhook, filter) => {
                require(self.rules.has_jobs())?;
                self.advance_now(webhook.created_at);
                self.add_webhook(webhook, effects)?;
                self.webhook_filters.insert((webhook.tenant, webhook.id), filter.clone());
                effects.touched.insert(RecordKey::WebhookFilter(webhook.tenant, webhook.id));
                Ok(Reply::Done)
            }
            WebhookCommand::Remove { tenant, webhook } => {
                self.remove_webhook((*tenant, *webhook), effects)
            }
            WebhookCommand::Rotate { tenant, webhook, sealed, at } => {
                self.advance_now(*at);
                self.add_secret((*tenant, *webhook), sealed, effects)
            }
            WebhookCommand::Test { tenant, webhook, subject, at } => {
                self.advance_now(*at);
                self.check_pending(*tenant)?;
                self.touch_webhook((*tenant, *webhook), effects)?.is_disabled = false;
                let message = MessageId { entry: self.meta.applied, subject: *subject };
                let id = DeliveryId { tenant: *tenant, webhook: *webhook, message };
                self.create_delivery(id, None, effects);
                Ok(Reply::MessageCreated(message))
            }
            WebhookCommand::Redeliver { delivery, at } => {
                self.advance_now(*at);
                self.redeliver(*delivery, effects)
            }
            WebhookCommand::NoteSent { reports, at } => {
                self.advance_now(*at);
                reports.iter().for_each(|report| self.note_sent(report, effects));
                Ok(Reply::Done)
            }
            WebhookCommand::Reseal { tenant, webhook, former, sealed } => {
                let webhook = self.touch_webhook((*tenant, *webhook), effects)?;
                // A secret that is gone needs no other key.
                let mut secrets = webhook.secrets.iter_mut();
                if let Some(secret) = secrets.find(|secret| secret.sealed == *former) {
                    secret.sealed.clone_from(sealed);
                }
                Ok(Reply::Done)
            }
        }
    }

    fn add_webhook(&mut self, webhook: &Webhook, effects: &mut Effects) -> Decision {
        let key = (webhook.tenant, webhook.id);
        if self.tenant(webhook.tenant).is_none() {
            return Err(Rejection::UnknownTenant);
        }
        if self.webhooks.contains_key(&key) || webhook.url.len() > Webhook::URL_BYTES_MAX {
            let problem = "the webhook's id is taken, or its URL too long";
            return Err(Rejection::Malformed(problem.into()));
        }
        let count = self.webhooks_of(webhook.tenant).count();
        check_limit(count, Webhook::PER_TENANT_MAX, LimitedResource::Webhooks)?;
        self.webhooks.insert(key, webhook.clone());
        effects.touched.insert(RecordKey::Webhook(webhook.tenant, webhook.id));
        Ok(Reply::Done)
    }

    fn remove_webhook(&mut self, key: (TenantId, WebhookId), effects: &mut Effects) -> Decision {
        self.webhooks.remove(&key).ok_or(Rejection::UnknownWebhook)?;
        effects.touched.insert(RecordKey::Webhook(key.0, key.1));
        if self.webhook_filters.remove(&key).is_some() {
            effects.touched.insert(RecordKey::WebhookFilter(key.0, key.1));
        }
        let ended = self.index.deliveries.ended.get(&key.0).into_iter().flatten();
        let ended: Vec<DeliveryId> =
            ended.map(|(_, id)| *id).filter(|id| id.webhook == key.1).collect();
        ended.into_iter().for_each(|id| self.remove_delivery(id, effects));
        // There may be many waiting messages. Sweeps delete the rest.
        self.sweep_deliveries(effects);
        Ok(Reply::Done)
    }

    fn add_secret(
        &mut self,
        key: (TenantId, WebhookId),
        sealed: &[u8],
        effects: &mut Effects,
    ) -> Decision {
        let now = self.meta.now;
        let secrets = &mut self.touch_webhook(key, effects)?.secrets;
        secrets.retain(|secret| secret.is_valid(now));
        for secret in secrets.iter_mut() {
            secret.valid_until.get_or_insert(now.plus(Webhook::OVERLAP_MS));
        }
        secrets.insert(0, SigningSecret { sealed: sealed.to_vec(), valid_until: None });
        secrets.truncate(Webhook::SECRETS_MAX);
        Ok(Reply::Done)
    }

    /// Returns a webhook to be changed.
    fn touch_webhook(
        &mut self,
        key: (TenantId, WebhookId),
        effects: &mut Effects,
    ) -> Result<&mut Webhook, Rejection> {
        let webhook = self.webhooks.get_mut(&key).ok_or(Rejection::UnknownWebhook)?;
        effects.touched.insert(RecordKey::Webhook(key.0, key.1));
        Ok(webhook)
    }

    /// Creates the messages about a task that has just ended.
    pub(super) fn tell_webhooks(&mut self, id: TaskId, effects: &mut Effects) {
        let Some(task) = self.tasks.get(&id) else { return };
        let tenant = task.tenant;
        let status = task.status();
        let is_wanted = |webhook: &&Webhook| {
            !webhook.is_disabled
                && webhook.events.contains(&status)
                && self.webhook_filter(webhook).is_none_or(|filter| filter.admits_task(task))
        };
        let webhooks: Vec<WebhookId> =
            self.webhooks_of(tenant).filter(is_wanted).map(|webhook| webhook.id).collect();
        if webhooks.is_empty() {
            return;
        }
        let end = TaskEnd { task: id, status, circuit: task.circuit.clone() };
        let message = MessageId { entry: self.meta.applied, subject: id.0 };
        for webhook in webhooks {
            if self.check_pending(tenant).is_ok() {
                let id = DeliveryId { tenant, webhook, message };
                self.create_delivery(id, Some(end.clone()), effects);
            } else if let Ok(webhook) = self.touch_webhook((tenant, webhook), effects) {
                webhook.dropped += 1;
            }
        }
    }

    /// Whether another message to the tenant's webhooks may wait.
    fn check_pending(&self, tenant: TenantId) -> Result<(), Rejection> {
        let index = &self.index.deliveries;
        let limit = Delivery::PENDING_MAX;
        if index.pending_count >= limit && !self.is_within_share(index.pending_of(tenant), limit) {
            return Err(Rejection::LimitReached { what: LimitedResource::Deliveries, limit });
        }
        Ok(())
    }

    fn create_delivery(&mut self, id: DeliveryId, about: Option<TaskEnd>, effects: &mut Effects) {
        let now = self.meta.now;
        let delivery = Delivery {
            id,
            about,
            created_at: now,
            attempts: 0,
            last_attempt: None,
            next_at: Some(now),
        };
        self.put_delivery(delivery, effects);
        effects.events.push(Event::DeliveriesChanged);
    }

    fn redeliver(&mut self, id: DeliveryId, effects: &mut Effects) -> Decision {
        let mut delivery = self.deliveries.get(&id).cloned().ok_or(Rejection::UnknownDelivery)?;
        self.touch_webhook((id.tenant, id.webhook), effects)?.is_disabled = false;
        if delivery.next_at.is_none() {
            delivery.attempts = 0;
        }
        delivery.next_at = Some(self.meta.now);
        self.put_delivery(delivery, effects);
        effects.events.push(Event::DeliveriesChanged);
        Ok(Reply::Done)
    }

    /// Notes an attempt. Another leader may have noted the same one already. Messages to a removed
    /// webhook stay as they are until a sweep deletes them.
    fn note_sent(&mut self, report: &SendReport, effects: &mut Effects) {
        let now = self.meta.now;
        let id = report.delivery;
        if !self.webhooks.contains_key(&(id.tenant, id.webhook)) {
            return;
        }
        let Some(mut delivery) = self.deliveries.get(&id).cloned() else { return };
        if delivery.next_at.is_none() || report.attempt != delivery.attempts.saturating_add(1) {
            return;
        }
        if report.result == SendResult::GONE
            && let Ok(webhook) = self.touch_webhook((id.tenant, id.webhook), effects)
        {
            webhook.is_disabled = true;
        }
        delivery.attempts = report.attempt;
        delivery.last_attempt = Some((now, report.result.clone()));
        delivery.next_at = next_attempt(report, now);
        self.put_delivery(delivery, effects);
        while let Some(oldest) = self.index.deliveries.surplus_of(id.tenant) {
            self.remove_delivery(oldest, effects);
        }
    }

    /// Stores a delivery with its index entry. Every change of a delivery must go through here.
    fn put_delivery(&mut self, delivery: Delivery, effects: &mut Effects) {
        self.remove_delivery(delivery.id, effects);
        self.index.deliveries.insert(&delivery);
        self.deliveries.insert(delivery.id, delivery);
    }

    fn remove_delivery(&mut self, id: DeliveryId, effects: &mut Effects) {
        effects.touched.insert(RecordKey::Delivery(id));
        if let Some(delivery) = self.deliveries.remove(&id) {
            self.index.deliveries.remove(&delivery);
        }
    }

    /// Deletes some of the messages that wait for a removed or a disabled webhook.
    pub(super) fn sweep_deliveries(&mut self, effects: &mut Effects) {
        let unwanted: Vec<DeliveryId> = self.unwanted().take(Policy::SWEEP_MAX).collect();
        for id in unwanted {
            self.remove_delivery(id, effects);
            if let Ok(webhook) = self.touch_webhook((id.tenant, id.webhook), effects) {
                webhook.dropped += 1;
            }
        }
    }

    pub(super) fn is_delivery_sweep_due(&self) -> bool {
        self.unwanted().next().is_some()
    }

    fn unwanted(&self) -> impl Iterator<Item = DeliveryId> {
        let pending = self.index.deliveries.pending.iter();
        let unwanted = pending
            .filter(|(key, _)| self.webhooks.get(*key).is_none_or(|webhook| webhook.is_disabled));
        unwanted.flat_map(|(&(tenant, webhook), messages)| {
            messages.iter().map(move |&(_, message)| DeliveryId { tenant, webhook, message })
        })
    }

    /// Corrects the dates of messages and secrets after the clock was ahead by `back_ms`.
    pub(super) fn redate_deliveries(
        &mut self,
        to: UnixMillis,
        back_ms: u64,
        effects: &mut Effects,
    ) {
        let earlier = |at: &mut UnixMillis| *at = (*at).min(to);
        for delivery in self.deliveries.values_mut() {
            earlier(&mut delivery.created_at);
            delivery.last_attempt.iter_mut().for_each(|(at, _)| earlier(at));
            if let Some(next_at) = delivery.next_at.as_mut().filter(|at| **at > to) {
                next_at.0 = next_at.0.saturating_sub(back_ms);
            }
            effects.touched.insert(RecordKey::Delivery(delivery.id));
        }
        for webhook in self.webhooks.values_mut() {
            earlier(&mut webhook.created_at);
            for end in webhook.secrets.iter_mut().filter_map(|secret| secret.valid_until.as_mut()) {
                *end = (*end).min(to.plus(Webhook::OVERLAP_MS));
            }
            effects.touched.insert(RecordKey::Webhook(webhook.tenant, webhook.id));
        }
    }
}

/// When the message is sent again. `None` if it was delivered or is given up.
fn next_attempt(report: &SendReport, now: UnixMillis) -> Option<UnixMillis> {
    if report.result.is_success() || report.result == SendResult::GONE {
        return None;
    }
    let number = usize::try_from(report.attempt).ok()?.checked_sub(1)?;
    let pause = PAUSES_MS.get(number)?;
    // Messages that failed together do not come back together.
    let jitter = mix(TaskId(report.delivery.message.subject), report.attempt) % (pause / 4 + 1);
    let wanted = report.retry_after_ms.unwrap_or_default().min(RETRY_AFTER_MAX_MS);
    Some(now.plus(wanted.max(pause + jitter)))
}

// Queries.

impl Ledger {
    /// All webhooks, ordered by tenant.
    pub fn webhooks(&self) -> impl Iterator<Item = &Webhook> {
        self.webhooks.values()
    }

    pub fn webhooks_of(&self, tenant: TenantId) -> impl Iterator<Item = &Webhook> {
        let all = (tenant, WebhookId(0))..=(tenant, WebhookId(u64::MAX));
        self.webhooks.range(all).map(|(_, webhook)| webhook)
    }

    #[must_use]
    pub fn webhook(&self, tenant: TenantId, id: WebhookId) -> Option<&Webhook> {
        self.webhooks.get(&(tenant, id))
    }

    /// `None` if the webhook is told of all tasks.
    #[must_use]
    pub fn webhook_filter(&self, webhook: &Webhook) -> Option<&TaskFilter> {
        self.webhook_filters.get(&(webhook.tenant, webhook.id))
    }

    /// The messages to a webhook that the ledger still has, the newest first.
    pub fn deliveries_of(
        &self,
        tenant: TenantId,
        webhook: WebhookId,
    ) -> impl Iterator<Item = &Delivery> {
        let all = DeliveryId::all_of(tenant, webhook);
        self.deliveries.range(all).rev().map(|(_, delivery)| delivery)
    }

    /// The enabled webhooks whose newest message waits, each with its latest known success.
    pub fn waiting_webhooks(&self) -> impl Iterator<Item = (&Webhook, Option<UnixMillis>)> {
        let deliveries = &self.index.deliveries;
        deliveries.pending.keys().filter_map(|key| {
            let webhook = self.webhooks.get(key).filter(|webhook| !webhook.is_disabled)?;
            // An older message may keep failing while the receiver works.
            self.deliveries_of(key.0, key.1).next()?.next_at?;
            let is_success = |id: &DeliveryId| {
                id.webhook == webhook.id
                    && self.deliveries.get(id).is_some_and(|ended| ended.status() == "delivered")
            };
            let mut ended = deliveries.ended.get(&webhook.tenant).into_iter().flatten().rev();
            Some((webhook, ended.find(|(_, id)| is_success(id)).map(|(at, _)| *at)))
        })
    }

    /// How many messages wait, for all tenants together.
    #[must_use]
    pub const fn pending_deliveries(&self) -> u64 {
        self.index.deliveries.pending_count
    }

    /// The webhooks with messages that are due, each with these messages. They begin after the
    /// webhook `after`, so that each has its turn.
    pub fn due_deliveries(
        &self,
        now: UnixMillis,
        after: (TenantId, WebhookId),
    ) -> impl Iterator<Item = (&Webhook, impl Iterator<Item = &Delivery>)> {
        let pending = &self.index.deliveries.pending;
        let later = pending.range((Bound::Excluded(after), Bound::Unbounded));
        later.chain(pending.range(..=after)).filter_map(move |(key, messages)| {
            let webhook = self.webhooks.get(key).filter(|webhook| !webhook.is_disabled)?;
            let due = messages.iter().take_while(move |(at, _)| *at <= now);
            let deliveries = due.filter_map(move |&(_, message)| {
                self.deliveries.get(&DeliveryId { tenant: key.0, webhook: key.1, message })
            });
            Some((webhook, deliveries))
        })
    }

    /// When the next message becomes due after `now`.
    #[must_use]
    pub fn next_delivery_after(&self, now: UnixMillis) -> Option<UnixMillis> {
        let later = (now.plus(1), MessageId::MIN)..;
        let waiting = self.index.deliveries.pending.values();
        let first = |messages: &BTreeSet<(UnixMillis, MessageId)>| {
            messages.range(later.clone()).next().map(|(at, _)| *at)
        };
        waiting.filter_map(first).min()
    }
}
