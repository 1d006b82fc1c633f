//! Seals the inputs of open tasks and the secrets of webhooks again after the data key was
//! replaced, so that the old key can be removed from the key files.
//!
//! This runs while this node leads and all members seal with the same key. It checks all open
//! tasks, a few at a time, and logs when no input needs an earlier key any more. If a node's key
//! file holds only one key, there is nothing to do.

use super::raft_node::{RaftNodeHandle, leading_term};
use super::webhooks::sealing_id;
use std::time::Duration;
use zkpnet_ledger::{
    BodyKey, Command, Rejection, TaskId, TenantId, Webhook, WebhookCommand, WebhookId,
};
use zkpnet_raft::RaftService;
use zkpnet_sealing::{DataKey, OpenError};

/// How often the node checks whether there is something to do.
const LOOK_EVERY: Duration = Duration::from_secs(1);
/// How many tasks are checked between two pauses. Submissions have priority.
const TASKS_AT_ONCE: usize = 64;
/// The pause between them.
const PAUSE: Duration = Duration::from_millis(20);

/// Runs while this node has an earlier key.
pub async fn run(raft: RaftNodeHandle, service: RaftService, data_key: DataKey) {
    let resealer = Resealer { raft, service, data_key };
    let mut done = None;
    while resealer.data_key.has_earlier() {
        // The pause lets submissions arrive that were sealed just before the key changed.
        let print = resealer.data_key.key_fingerprint();
        tokio::time::sleep(LOOK_EVERY).await;
        if !resealer.may_reseal(&print) {
            // Another leader may seal inputs with an earlier key. So this node checks again when it
            // next becomes the leader.
            done = None;
        } else if done.as_ref() != Some(&print)
            && let Some(resealed) = resealer.pass().await
            && resealer.may_reseal(&print)
        {
            tracing::info!(
                resealed,
                data_key = print,
                "every open task's input is sealed with the first key in storage.key_file; no open \
                 task needs the other ones"
            );
            done = Some(print);
        }
    }
}

/// Checks that a running node can change from the `old` keys to the `new` ones: every member must
/// open what the others seal, and what waits in the ledger.
pub async fn check_change(
    raft: &RaftNodeHandle,
    service: &RaftService,
    old: &DataKey,
    new: &DataKey,
) -> Result<(), String> {
    let reports = service.reports();
    let first = new.key_fingerprint();
    for member in service.members() {
        let facts = reports.get(&member.id).map(|(report, _)| report.facts.clone());
        let name = member.name;
        let facts = facts.unwrap_or_default();
        if facts.sealing_key.is_some_and(|print| !new.has(&print)) {
            return Err(format!("storage.key_file lacks the key with which {name} seals"));
        }
        let has_first =
            facts.data_keys.is_some_and(|all| all.split(',').any(|key_id| key_id == first));
        if !has_first && member.id != service.node() && first != old.key_fingerprint() {
            return Err(format!(
                "{name} has not reported the first key of storage.key_file; a new key must be the \
                 second line on every coordinator before it becomes the first"
            ));
        }
    }
    let drops_one = old.key_fingerprints().split(',').any(|print| !new.has(print));
    if !new.has(&old.key_fingerprint()) || drops_one && is_still_needed(raft, old, new).await? {
        // A slow submission may have arrived after the leader's pass.
        let raft = raft.clone();
        let service = service.clone();
        let data_key = old.clone();
        let resealer = Resealer { raft, service, data_key };
        if resealer.may_reseal(&first) {
            resealer.pass().await;
        }
        return Err("storage.key_file lacks a key that open tasks or webhooks need".to_owned());
    }
    Ok(())
}

/// Whether only the `old` keys open an input or a webhook's secret.
pub async fn is_still_needed(
    raft: &RaftNodeHandle,
    old: &DataKey,
    new: &DataKey,
) -> Result<bool, String> {
    let is_lost = |id, sealed: &[u8]| {
        !DataKey::is_not_kept(sealed)
            && new.open(id, sealed).is_err()
            && old.open(id, sealed).is_ok()
    };
    let mut after = None;
    loop {
        let (tasks, last) =
            raft.with_ledger(|ledger| ledger.open_tasks_after(after, TASKS_AT_ONCE));
        for task in tasks {
            let sealed =
                raft.body(BodyKey::Input(task)).await.map_err(|error| error.to_string())?;
            if sealed.is_some_and(|sealed| is_lost(task, &sealed)) {
                return Ok(true);
            }
        }
        if last.is_none() {
            let secrets = webhook_secrets(raft);
            return Ok(secrets.iter().any(|(_, id, sealed)| is_lost(sealing_id(*id), sealed)));
        }
        after = last;
        tokio::time::sleep(PAUSE).await;
    }
}

/// There are few.
fn webhook_secrets(raft: &RaftNodeHandle) -> Vec<(TenantId, WebhookId, Vec<u8>)> {
    let secrets = |webhook: &Webhook| {
        let tenant = webhook.tenant;
        let id = webhook.id;
        webhook
            .secrets
            .iter()
            .map(move |secret| (tenant, id, secret.sealed.clone()))
            .collect::<Vec<_>>()
    };
    raft.with_ledger(|ledger| ledger.webhooks().flat_map(secrets).collect())
}

struct Resealer {
    raft: RaftNodeHandle,
    service: RaftService,
    data_key: DataKey,
}

impl Resealer {
    /// Whether this node leads, and all members seal with this key. Otherwise two leaders
    /// would undo each other's work.
    fn may_reseal(&self, print: &str) -> bool {
        let reports = self.service.peer_reports();
        let seals_alike = |id| {
            reports.get(&id).is_some_and(|(report, age)| {
                *age <= RaftService::REPORT_AGE_MAX
                    && report.facts.sealing_key.as_deref() == Some(print)
            })
        };
        let own = self.service.node();
        leading_term(&self.raft.leadership()).is_some()
            && self.data_key.key_fingerprint() == print
            && self
                .service
                .members()
                .into_iter()
                .all(|member| member.id == own || seals_alike(member.id))
    }

    /// Checks every open task. Returns how many inputs were sealed again, or `None` if the pass
    /// could not finish or an input could not be opened.
    async fn pass(&self) -> Option<u64> {
        let mut after = None;
        let mut resealed = 0;
        let mut are_all_open = self.reseal_webhooks().await?;
        loop {
            let (tasks, last) =
                self.raft.with_ledger(|ledger| ledger.open_tasks_after(after, TASKS_AT_ONCE));
            for task in tasks {
                match self.reseal(task).await? {
                    Ok(is_resealed) => resealed += u64::from(is_resealed),
                    // The pass continues with the other tasks. Only the first error is logged,
                    // since there may be thousands.
                    Err(error) => {
                        if std::mem::take(&mut are_all_open) {
                            tracing::error!(
                                %task,
                                %error,
                                "an input cannot be sealed with the new data key"
                            );
                        }
                    }
                }
            }
            if last.is_none() {
                return are_all_open.then_some(resealed);
            }
            after = last;
            tokio::time::sleep(PAUSE).await;
        }
    }

    /// Returns whether all secrets of webhooks are sealed with the present key.
    async fn reseal_webhooks(&self) -> Option<bool> {
        let mut are_all_open = true;
        for (tenant, webhook, former) in webhook_secrets(&self.raft) {
            match self.data_key.reseal(sealing_id(webhook), &former) {
                Ok(None) => {}
                Ok(Some(sealed)) => {
                    let reseal = WebhookCommand::Reseal { tenant, webhook, former, sealed };
                    self.raft.propose(Command::Webhook(Box::new(reseal))).await.ok()?;
                }
                Err(error) => {
                    are_all_open = false;
                    tracing::error!(%error, "a webhook's secret cannot be sealed with the new key");
                }
            }
        }
        Some(are_all_open)
    }

    async fn reseal(&self, task: TaskId) -> Option<Result<bool, OpenError>> {
        // The task may have ended in between.
        let Some(sealed) = self.raft.body(BodyKey::Input(task)).await.ok()? else {
            return Some(Ok(false));
        };
        match self.data_key.reseal(task, &sealed) {
            Ok(None) => Some(Ok(false)),
            Ok(Some(sealed_input)) => {
                let decided =
                    self.raft.propose(Command::ResealInput { task, sealed_input }).await.ok()?;
                match decided.reply {
                    Ok(_) => Some(Ok(true)),
                    Err(Rejection::UnknownTask(_) | Rejection::TaskFinished { .. }) => {
                        Some(Ok(false))
                    }
                    // The ledger still follows an older version of the rules.
                    Err(_) => None,
                }
            }
            Err(error) => Some(Err(error)),
        }
    }
}
