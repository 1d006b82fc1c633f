//! How many messages each webhook may have in progress.
//!
//! A receiver gets more at once only while it keeps up. One that works on a message at a time would
//! otherwise let them wait past their time limit, and a slow one would hold many connections.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use zkpnet_ledger::{DeliveryId, SendReport, TenantId, Webhook, WebhookId};

const WINDOW_MIN: usize = 64;
/// A receiver that responds in 100 ms can get about 2,000 messages a second.
const WINDOW_MAX: usize = 256;
/// A receiver keeps up if it accepts a message within this time.
const PROMPT: Duration = Duration::from_secs(1);

pub(super) struct Windows {
    /// The most messages in progress for all webhooks together.
    pub(super) total: usize,
    of_busy: BTreeMap<(TenantId, WebhookId), usize>,
}

impl Windows {
    pub(super) const fn new(total: usize) -> Self {
        Self { total, of_busy: BTreeMap::new() }
    }

    pub(super) fn of(&self, webhook: &Webhook) -> usize {
        self.of_busy.get(&(webhook.tenant, webhook.id)).copied().unwrap_or(WINDOW_MIN)
    }

    pub(super) fn note(&mut self, report: &SendReport, took: Duration) {
        let DeliveryId { tenant, webhook, .. } = report.delivery;
        let window = self.of_busy.entry((tenant, webhook)).or_insert(WINDOW_MIN);
        let keeps_up = report.result.is_success() && took < PROMPT;
        *window = if keeps_up { *window + 1 } else { *window - 1 }.clamp(WINDOW_MIN, WINDOW_MAX);
    }

    pub(super) fn forget_idle(&mut self, busy: &BTreeSet<DeliveryId>) {
        self.of_busy.retain(|&(tenant, webhook), _| {
            busy.range(DeliveryId::all_of(tenant, webhook)).next().is_some()
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use zkpnet_ledger::SendResult;

    #[test]
    fn a_window_grows_while_its_receiver_keeps_up() {
        let delivery = *DeliveryId::all_of(TenantId(1), WebhookId(2)).start();
        let mut windows = Windows::new(1024);
        let mut window_after = |status, took| {
            let result = SendResult::Answered(status);
            let report = SendReport { delivery, attempt: 1, result, retry_after_ms: None };
            (0..WINDOW_MAX).for_each(|_| windows.note(&report, took));
            windows.of_busy[&(delivery.tenant, delivery.webhook)]
        };
        assert_eq!(window_after(204, PROMPT / 10), WINDOW_MAX);
        assert_eq!(window_after(204, PROMPT), WINDOW_MIN);
        assert_eq!(window_after(503, PROMPT / 10), WINDOW_MIN);
        windows.forget_idle(&BTreeSet::from([delivery]));
        assert_eq!(windows.of_busy.len(), 1);
        windows.forget_idle(&BTreeSet::new());
        assert!(windows.of_busy.is_empty());
    }
}
