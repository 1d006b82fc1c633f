//! Seals the inputs of open tasks and the secrets of webhooks again after the data key was
//! replaced, so that the old key can be removed from the key files.
//!
//! This runs while this node leads and all members seal with the same key. It checks all open
//! tasks, a few at a time, and logs when no input needs an earlier key any more. If a node's key
//! file holds only one key, there is nothing to do.

use super::raft_node::{RaftNodeHandle, leading_term};
use super::webhooks::sealing_id;
use std::time::Duration;
use zkpnet_base::log;
use zkpnet_ledger::{BodyKey, Command, Rejection, TaskId, Webhook, WebhookCommand};
use zkpnet_raft::RaftService;
use zkpnet_sealing::{DataKey, OpenError};

/// How often the node checks whether there is something to do.
const LOOK_EVERY: Duration = Duration::from_secs(1);
/// How many tasks are checked between two pauses. Submissions have priority.
const TASKS_AT_ONCE: usize = 64;
/// The pause between them.
const PAUSE: Duration = Duration::from_millis(20);

/// Runs until it is aborted. Returns at once if this node has no earlier key.
pub async fn run(raft: RaftNodeHandle, service: RaftService, data_key: DataKey) {
    if !data_key.has_earlier() {
        return;
    }
    let resealer = Resealer { raft, service, data_key };
    loop {
        tokio::time::sleep(LOOK_EVERY).await;
        if !resealer.may_reseal() {
            continue;
        }
        if let Some(resealed) = resealer.pass().await {
            log::info!(
                resealed,
                data_key = resealer.data_key.key_fingerprint(),
                "every open task's input is sealed with the first key in storage.key_file; no open \
                 task needs the other ones"
            );
            // Another leader may seal inputs with an earlier key. So this node checks again when it
            // next becomes the leader.
            while resealer.may_reseal() {
                tokio::time::sleep(LOOK_EVERY).await;
            }
        }
    }
}

struct Resealer {
    raft: RaftNodeHandle,
    service: RaftService,
    data_key: DataKey,
}

impl Resealer {
    /// Whether this node leads, and all members seal with this node's key. Otherwise two leaders
    /// would undo each other's work.
    fn may_reseal(&self) -> bool {
        let print = self.data_key.key_fingerprint();
        let reports = self.service.peer_reports();
        let seals_alike = |id| {
            reports.get(&id).is_some_and(|(report, age)| {
                *age <= RaftService::REPORT_AGE_MAX
                    && report.facts.sealing_key.as_deref() == Some(&print)
            })
        };
        let own = self.service.node();
        leading_term(&self.raft.leadership()).is_some()
            && self
                .service
                .members()
                .into_iter()
                .all(|member| member.id == own || seals_alike(member.id))
    }

    /// Checks every open task. Returns how many inputs were sealed again, or `None` if the pass
    /// could not finish or an input could not be opened.
    async fn pass(&self) -> Option<u64> {
        let (mut after, mut resealed, mut are_all_open) = (None, 0, self.reseal_webhooks().await?);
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
                            log::error!(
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

    /// Returns whether all secrets of webhooks are sealed with the present key. There are few.
    async fn reseal_webhooks(&self) -> Option<bool> {
        let secrets = |webhook: &Webhook| {
            let (tenant, id) = (webhook.tenant, webhook.id);
            let secrets = webhook.secrets.iter().map(move |it| (tenant, id, it.sealed.clone()));
            secrets.collect::<Vec<_>>()
        };
        let all: Vec<_> =
            self.raft.with_ledger(|ledger| ledger.webhooks().flat_map(secrets).collect());
        let mut are_all_open = true;
        for (tenant, webhook, former) in all {
            match self.data_key.reseal(sealing_id(webhook), &former) {
                Ok(None) => {}
                Ok(Some(sealed)) => {
                    let reseal = WebhookCommand::Reseal { tenant, webhook, former, sealed };
                    self.raft.propose(Command::Webhook(Box::new(reseal))).await.ok()?;
                }
                Err(error) => {
                    are_all_open = false;
                    log::error!(%error, "a webhook's secret cannot be sealed with the new key");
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
