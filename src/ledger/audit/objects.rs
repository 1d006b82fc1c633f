//! The audited fields of each kind of object. Secrets and inputs must never be among them, nor the
//! labels of a task. A label appears only where a request has selected tasks by it.
//!
//! The entries are replicated, so a change of these fields needs a new version of the rules.

use super::subject::Subject;
use crate::audit_record::{AuditValue, AuditedObject, ObjectKind};
use crate::blob_records::PreparationState;
use crate::digest::Digest;
use crate::ids::{CircuitId, KeyId, TaskId, TenantId, WebhookId};
use crate::labels::Labels;
use crate::record::{CheckInputs, Quota, Tenant, TenantSettings};
use crate::state::Ledger;
use crate::task::Task;

/// A longer value is cut, and ends with a fingerprint of the whole, so that a change still shows.
const VALUE_BYTES_MAX: usize = 256;

/// An object at one moment.
pub(super) struct Description {
    pub(super) object: AuditedObject,
    /// Only those that have a value.
    fields: Vec<(&'static str, AuditValue)>,
}

impl Description {
    /// The same object in another list.
    pub(super) fn among<'a>(&self, others: &'a [Self]) -> Option<&'a Self> {
        let AuditedObject { tenant, id, .. } = &self.object;
        others.iter().find(|other| other.object.tenant == *tenant && other.object.id == *id)
    }

    pub(super) fn field_names(&self) -> impl Iterator<Item = &'static str> {
        self.fields.iter().map(|(name, _)| *name)
    }

    pub(super) fn value(&self, field: &str) -> Option<&AuditValue> {
        self.fields.iter().find(|(name, _)| *name == field).map(|(_, value)| value)
    }

    fn named(mut self, name: &str) -> Self {
        self.object.name = Some(bounded(name));
        self
    }

    fn with(mut self, field: &'static str, value: impl ToString) -> Self {
        self.fields.push((field, AuditValue::Text(bounded(&value.to_string()))));
        self
    }

    fn with_some(self, field: &'static str, value: Option<impl ToString>) -> Self {
        match value {
            Some(value) => self.with(field, value),
            None => self,
        }
    }
}

impl Ledger {
    /// Empty if the subject does not exist.
    pub(super) fn describe(&self, subject: &Subject<'_>) -> Vec<Description> {
        let of_tenant = |tenant: Option<Tenant>| self.describe_tenant(&tenant?);
        Vec::from_iter(match *subject {
            Subject::Circuit(id) => self.describe_circuit(id),
            Subject::CircuitsWithKey(digest) => {
                let keys = self.circuits.values().filter(|key| key.verifying_key == digest);
                return keys.filter_map(|key| self.describe_circuit(&key.id)).collect();
            }
            Subject::ApiKey(id) => self.describe_api_key(id),
            Subject::Tenant(id) => of_tenant(self.tenant(id)),
            Subject::TenantNamed(name) => of_tenant(self.tenant_named(name.as_str())),
            Subject::Webhook(tenant, id) => self.describe_webhook(tenant, id),
            Subject::Member(number) => self.describe_member(number),
            Subject::Task(tenant, id) => self.describe_task(tenant, id),
            Subject::Job(tenant, labels) => {
                self.object(tenant, ObjectKind::Task, &bounded(&labels_text(labels)))
            }
        })
    }

    fn object(&self, tenant: TenantId, kind: ObjectKind, id: &str) -> Option<Description> {
        let tenant_name = self.tenant(tenant)?.name;
        let object = AuditedObject { tenant, tenant_name, kind, id: id.into(), name: None };
        Some(Description { object, fields: Vec::new() })
    }

    fn describe_circuit(&self, id: &CircuitId) -> Option<Description> {
        let key = self.circuits.get(id);
        let check = key.and_then(|key| self.key_report(key));
        let with_key = (self.object(id.tenant(), ObjectKind::Circuit, id.name())?)
            .with_some("verifying_key", key.map(|key| key.verifying_key))
            .with_some("proving_key", key.map(|key| key.proving_key))
            .with_some("key_origin", key.map(|key| &key.key_origin))
            .with_some("key_check", check.map(|check| check.remark.as_deref().unwrap_or("passed")));
        let Some(circuit) = self.user_circuits.get(id) else { return key.map(|_| with_key) };
        let r1cs = circuit.constraints.digest;
        let preparation = self.preparation(id).map(|preparation| match preparation.state {
            PreparationState::Waiting | PreparationState::Running { .. } => "requested",
            PreparationState::Ready(_) => "ready",
            PreparationState::Failed => "failed",
        });
        let described = with_key
            .with_some("version", self.version_name(id, None))
            .with_some("r1cs", key.is_none_or(|key| key.proving_key != r1cs).then_some(r1cs))
            .with_some("wasm", circuit.generator.map(|file| file.digest))
            .with_some("sym", circuit.symbols.map(|file| file.digest))
            // The list of inputs is in no file.
            .with("description", fingerprint(&circuit.details))
            .with("keep_inputs", self.keeps_inputs_of(id))
            .with_some("check_inputs", self.check_inputs(id).map(CheckInputs::as_str))
            .with("merge_equal_values", self.merges_equal_values(id))
            .with_some("checks_moved", self.is_costly(circuit).then_some(true))
            .with_some("preparation", preparation);
        Some(described)
    }

    fn describe_api_key(&self, id: KeyId) -> Option<Description> {
        let key = self.api_key(id)?;
        let mut described = self
            .object(key.tenant, ObjectKind::ApiKey, &format!("{:016x}", id.0))?
            .named(&key.name)
            .with("role", key.role.as_str())
            .with_some("circuit", self.circuit_of_api_key(id).map(CircuitId::name))
            .with("status", if key.is_revoked { "revoked" } else { "valid" });
        described.fields.extend(key.expires_at.map(|at| ("expires_at", AuditValue::Time(at))));
        Some(described)
    }

    fn describe_tenant(&self, tenant: &Tenant) -> Option<Description> {
        let Quota {
            open_tasks_max,
            running_tasks_max,
            submissions_per_minute_max,
            stored_bytes_max,
        } = tenant.quota;
        let TenantSettings { has_dedicated_workers, retention, archive_age_ms } =
            self.settings_of(tenant.id);
        let seconds = |ms: Option<u64>| ms.map(|ms| ms / 1_000);
        let described = (self.object(tenant.id, ObjectKind::Tenant, tenant.name.as_str())?)
            .with_some("open_tasks_max", open_tasks_max)
            .with_some("running_tasks_max", running_tasks_max)
            .with_some("submissions_per_minute_max", submissions_per_minute_max)
            .with_some("stored_bytes_max", stored_bytes_max)
            .with_some("dedicated_workers", has_dedicated_workers.then_some(true))
            .with_some("retention_seconds", seconds(retention.age_ms))
            .with_some("retention_min_seconds", seconds(retention.min_ms))
            .with_some("archive_retention_seconds", seconds(archive_age_ms));
        Some(described)
    }

    fn describe_webhook(&self, tenant: TenantId, id: WebhookId) -> Option<Description> {
        let webhook = self.webhook(tenant, id)?;
        let events: Vec<&str> = webhook.events.iter().map(|event| event.as_str()).collect();
        let filter = self.webhook_filter(webhook);
        let labels = filter.map(|filter| &filter.labels);
        // A hash of the ciphertext shows a rotation, and says nothing about the secret.
        let secret = webhook.secrets.first().map(|secret| fingerprint(&secret.sealed));
        let described = (self.object(tenant, ObjectKind::Webhook, &format!("{:016x}", id.0))?)
            .named(&server_of(&webhook.url))
            .with("events", events.join(" "))
            .with_some("circuit", filter.and_then(|filter| Some(filter.circuit.as_ref()?.name())))
            .with_some("meta", labels.filter(|labels| !labels.is_empty()).map(labels_text))
            .with("status", if webhook.is_disabled { "disabled" } else { "enabled" })
            .with_some("secret_version", secret);
        Some(described)
    }

    fn describe_member(&self, number: u64) -> Option<Description> {
        let member = self.known_members.get(&number)?;
        let described =
            (self.object(TenantId::DEFAULT, ObjectKind::Member, &number.to_string())?)
                .named(&member.name)
                .with("address", &member.address)
                .with("role", if member.is_voter { "voter" } else { "learner" });
        Some(described)
    }

    /// The proposer has found a task that the ledger lacks in the archive.
    fn describe_task(&self, tenant: TenantId, id: TaskId) -> Option<Description> {
        let task = self.task_of(tenant, id);
        let is_archived = self.outbox.state.policy.is_some() && !self.is_being_deleted(tenant, id);
        let described = (self.object(tenant, ObjectKind::Task, &id.to_string())?)
            .with_some("circuit", task.map(|task| task.circuit.name()))
            .with("status", task.map(Task::status).map_or("archived", |status| status.as_str()));
        (task.is_some() || is_archived).then_some(described)
    }
}

/// The scheme and the host of a URL. Its other parts often hold a token.
fn server_of(url: &str) -> String {
    let (scheme, rest) = url.split_once("://").unwrap_or_default();
    let authority = rest.split(['/', '?', '#']).next().unwrap_or_default();
    format!("{scheme}://{}", authority.rsplit('@').next().unwrap_or_default())
}

fn labels_text(labels: &Labels) -> String {
    labels.iter().map(|(name, value)| format!("{name}={value}")).collect::<Vec<_>>().join(" ")
}

fn fingerprint(bytes: &[u8]) -> String {
    Digest::of(bytes).to_string().chars().take(8).collect()
}

fn bounded(text: &str) -> Box<str> {
    if text.len() <= VALUE_BYTES_MAX {
        return text.into();
    }
    let beginning = text.get(..text.floor_char_boundary(VALUE_BYTES_MAX)).unwrap_or_default();
    format!("{beginning}… ({})", fingerprint(text.as_bytes())).into()
}
