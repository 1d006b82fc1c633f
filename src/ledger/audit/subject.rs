//! Which commands are audited, and what each of them can change.
//!
//! The matches name every variant, so a new command needs a decision here.

use crate::command::{BlobCommand, Command, PreparationCommand};
use crate::digest::Digest;
use crate::ids::{CircuitId, KeyId, TaskId, TenantId, TenantName, WebhookId};
use crate::labels::Labels;
use crate::record::CircuitField;
use crate::webhooks::WebhookCommand;

pub(super) enum Subject<'a> {
    Circuit(&'a CircuitId),
    /// All circuits with this verifying key.
    CircuitsWithKey(Digest),
    ApiKey(KeyId),
    Tenant(TenantId),
    TenantNamed(&'a TenantName),
    Webhook(TenantId, WebhookId),
    Member(u64),
    Task(TenantId, TaskId),
    Job(TenantId, &'a Labels),
}

impl Command {
    /// Whether a proposer wraps it in [`Self::Audited`].
    #[must_use]
    pub fn is_audited(&self) -> bool {
        self.subject().is_some()
    }

    pub(super) fn subject(&self) -> Option<Subject<'_>> {
        match self {
            Self::RegisterCircuit(_)
            | Self::ReplaceKey { .. }
            | Self::PutCircuit(_)
            | Self::CheckedKey(_)
            | Self::RollBack(_)
            | Self::RemoveCircuit(_) => self.changed_circuit().map(Subject::Circuit),
            Self::SetCircuitField(id, field) => {
                CircuitField::is_choice(field).then_some(Subject::Circuit(id))
            }
            Self::DemoteKey { verifying_key } => Some(Subject::CircuitsWithKey(*verifying_key)),
            Self::AddKey(key) | Self::AddCircuitKey(key, _) => Some(Subject::ApiKey(key.id)),
            Self::EndKey { key, .. } => Some(Subject::ApiKey(*key)),
            Self::AddTenant { name, .. } => Some(Subject::TenantNamed(name)),
            Self::SetQuota { tenant, .. }
            | Self::ChangeTenant { tenant, .. }
            | Self::DeleteTenant { tenant, .. } => Some(Subject::Tenant(*tenant)),
            Self::NoteMember { number, .. } => Some(Subject::Member(*number)),
            Self::DeleteTask { tenant, task, .. } => Some(Subject::Task(*tenant, *task)),
            Self::DeleteTasks { tenant, labels, .. } => Some(Subject::Job(*tenant, labels)),
            Self::Webhook(command) => of_webhook(command),
            Self::Blob(command) => of_blob(command),
            // The course of tasks and workers, and the cluster's upkeep.
            Self::Submit(_)
            | Self::Replay { .. }
            | Self::Received(_)
            | Self::LoseInputs { .. }
            | Self::CancelTask { .. }
            | Self::CancelTasks { .. }
            | Self::RegisterWorker { .. }
            | Self::RegisterRestricted(_)
            | Self::DrainWorker { .. }
            | Self::LoseWorker { .. }
            | Self::RetireWorker { .. }
            | Self::GrantLease { .. }
            | Self::StartAttempt { .. }
            | Self::CompleteTask { .. }
            | Self::FailAttempt { .. }
            | Self::FailTask { .. }
            | Self::Report(_)
            | Self::ReturnLease { .. }
            | Self::ExpireLease { .. }
            | Self::RecallLease { .. }
            | Self::ResealInput { .. }
            | Self::SetPolicy(_)
            | Self::AdvanceClock { .. }
            | Self::SetClockBack { .. }
            | Self::SetArchive(_)
            | Self::Archived { .. }
            | Self::Rearchive { .. }
            | Self::RaiseRules { .. }
            | Self::NoteKeyUses(_)
            | Self::SignOut { .. }
            | Self::Audited { .. } => None,
        }
    }
}

const fn of_webhook(command: &WebhookCommand) -> Option<Subject<'_>> {
    match command {
        WebhookCommand::Add(webhook) | WebhookCommand::AddFiltered(webhook, _) => {
            Some(Subject::Webhook(webhook.tenant, webhook.id))
        }
        WebhookCommand::Remove { tenant, webhook }
        | WebhookCommand::Rotate { tenant, webhook, .. }
        // This and the next enable a webhook that was disabled.
        | WebhookCommand::Test { tenant, webhook, .. } => Some(Subject::Webhook(*tenant, *webhook)),
        WebhookCommand::Redeliver { delivery, .. } => {
            Some(Subject::Webhook(delivery.tenant, delivery.webhook))
        }
        WebhookCommand::NoteSent { .. } | WebhookCommand::Reseal { .. } => None,
    }
}

const fn of_blob(command: &BlobCommand) -> Option<Subject<'_>> {
    match command {
        BlobCommand::Prepare(step) => match step {
            PreparationCommand::Request { job, .. } => Some(Subject::Circuit(&job.circuit)),
            PreparationCommand::Cancel(id) => Some(Subject::Circuit(id)),
            PreparationCommand::Begin { .. }
            | PreparationCommand::Fail { .. }
            | PreparationCommand::Finish { .. }
            | PreparationCommand::Lose { .. } => None,
        },
        BlobCommand::Stage { .. }
        | BlobCommand::Release(_)
        | BlobCommand::Note { .. }
        | BlobCommand::Complete
        | BlobCommand::AcceptLoss { .. }
        | BlobCommand::Regain(_) => None,
    }
}
