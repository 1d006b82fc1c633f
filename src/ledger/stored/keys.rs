//! The keys under which records are stored: one byte for the kind, and then the id as it is.

use crate::blob_records::{BlobKey, StagedKey};
use crate::ids::{CircuitId, TaskId};
use crate::record::RecordKey;
use crate::webhooks::DeliveryId;

const CIRCUIT: u8 = 1;
const USER_CIRCUIT: u8 = 9;
const VERSION: u8 = 16;
const REVISION: u8 = 29;
/// The kinds of the old records beside a task.
pub(super) const EXTRA: u8 = 12;
pub(super) const FIELDS: u8 = 20;

/// Whether the record under this key describes a circuit or its key.
#[must_use]
pub fn is_about_circuit(key: &[u8]) -> bool {
    matches!(key.first(), Some(&(CIRCUIT | USER_CIRCUIT | VERSION | REVISION)))
}

pub(super) fn of_task(kind: u8, task: TaskId) -> Vec<u8> {
    [&[kind], &task.0.as_bytes()[..]].concat()
}

pub(super) fn of_record(key: &RecordKey) -> Vec<u8> {
    let (kind, id): (u8, Vec<u8>) = match key {
        RecordKey::Meta => return vec![0],
        RecordKey::Circuit(id) => (CIRCUIT, id.as_str().into()),
        RecordKey::Worker(id) => (2, id.as_str().into()),
        RecordKey::Task(id) => return of_task(3, *id),
        RecordKey::Archive => (4, Vec::new()),
        RecordKey::Outbox(position) => (5, position.to_be_bytes().into()),
        RecordKey::Rules => (6, Vec::new()),
        RecordKey::Gaps => (7, Vec::new()),
        RecordKey::FormerKey(digest) => (8, digest.0.into()),
        RecordKey::UserCircuit(id) => (USER_CIRCUIT, id.as_str().into()),
        RecordKey::Tenant(id) => (10, id.0.to_be_bytes().into()),
        RecordKey::ApiKey(id) => (11, id.0.to_be_bytes().into()),
        RecordKey::Forgotten(tenant) => (13, tenant.0.to_be_bytes().into()),
        RecordKey::Webhook(tenant, id) => (14, [tenant.0, id.0].map(u64::to_be_bytes).concat()),
        RecordKey::WebhookFilter(tenant, id) => {
            (32, [tenant.0, id.0].map(u64::to_be_bytes).concat())
        }
        RecordKey::Delivery(DeliveryId { tenant, webhook, message }) => {
            let numbers = [tenant.0, webhook.0, message.entry.0].map(u64::to_be_bytes).concat();
            (15, [numbers.as_slice(), message.subject.as_bytes()].concat())
        }
        RecordKey::CircuitVersion(id, after) => (VERSION, numbered(id, *after)),
        RecordKey::Blob(key) => (17, of_blob(key)),
        RecordKey::DeletedTenant(id) => (18, id.0.to_be_bytes().into()),
        RecordKey::SignOuts(id) => (19, id.0.to_be_bytes().into()),
        RecordKey::Audit(number) => (26, number.to_be_bytes().into()),
        RecordKey::KnownMember(number) => (27, number.to_be_bytes().into()),
        RecordKey::CircuitFields(id) => (21, id.as_str().into()),
        RecordKey::CircuitOfKey(id) => (22, id.0.to_be_bytes().into()),
        RecordKey::Revision(id, number) => (REVISION, numbered(id, *number)),
        RecordKey::VersionName(id, after) => (30, numbered(id, *after)),
        RecordKey::WithdrawnKey(index) => (31, index.0.into()),
        RecordKey::Usage(key) => {
            let numbers = [key.day.0, key.tenant.0].map(u64::to_be_bytes).concat();
            let circuit = key.circuit.as_ref().map_or("", |circuit| circuit.as_str());
            (23, [numbers.as_slice(), circuit.as_bytes()].concat())
        }
        RecordKey::Unmeasured(task) => return of_task(24, *task),
        RecordKey::WorkerRestriction(id) => (35, id.as_str().into()),
        RecordKey::TenantSettings(id) => (36, id.0.to_be_bytes().into()),
        RecordKey::LostFailure(tenant, (name, value)) => {
            (37, [&tenant.0.to_be_bytes(), name.as_bytes(), &[0], value.as_bytes()].concat())
        }
    };
    [&[kind], id.as_slice()].concat()
}

/// No name contains a zero byte, so the keys sort as the ledger sorts its records.
fn numbered(circuit: &CircuitId, number: u64) -> Vec<u8> {
    [circuit.as_str().as_bytes(), &[0], &number.to_be_bytes()].concat()
}

fn of_blob(key: &BlobKey) -> Vec<u8> {
    match key {
        BlobKey::Staged(StagedKey { purpose, tenant, digest }) => {
            [&[0, *purpose as u8], &tenant.0.to_be_bytes()[..], &digest.0].concat()
        }
        BlobKey::Input(task) => of_task(1, *task),
        BlobKey::KeyBytes(digest) => [&[2], &digest.0[..]].concat(),
        BlobKey::Lost(digest) => [&[3], &digest.0[..]].concat(),
        BlobKey::Complete => vec![4],
        BlobKey::Preparation(id) => [&[5], id.as_str().as_bytes()].concat(),
        BlobKey::KeyCheck(id) => [&[6], id.as_str().as_bytes()].concat(),
    }
}
