//! Names such as the status and the priority of a task. They are enums in the schema and strings in
//! Rust, so that a client accepts the values of other releases.

use crate::fields::{FieldError, FromJson, text};
use crate::json::Json;
use serde::{Deserialize, Serialize};
use std::borrow::Cow;
use utoipa::openapi::{ObjectBuilder, RefOr, Schema, Type};
use utoipa::{PartialSchema, ToSchema};
use zkpnet_ledger::{Priority, TaskStatus};

#[derive(Default, Serialize, Deserialize)]
pub struct StatusName(pub String);

impl From<TaskStatus> for StatusName {
    fn from(status: TaskStatus) -> Self {
        Self(status.as_str().to_owned())
    }
}

impl ToSchema for StatusName {
    fn name() -> Cow<'static, str> {
        "TaskStatus".into()
    }
}

impl PartialSchema for StatusName {
    fn schema() -> RefOr<Schema> {
        one_of("The status of a task.", &TaskStatus::ALL.map(|status| status.as_str()))
    }
}

#[derive(Default, Serialize, Deserialize)]
pub struct PriorityName(pub String);

impl From<Priority> for PriorityName {
    fn from(priority: Priority) -> Self {
        Self(match priority {
            Priority::Low => "low".to_owned(),
            Priority::Normal => "normal".to_owned(),
            Priority::High => "high".to_owned(),
        })
    }
}

impl FromJson for PriorityName {
    fn from_json(field: &str, json: Json) -> Result<Self, FieldError> {
        text(field, json).map(Self)
    }
}

impl ToSchema for PriorityName {}

impl PartialSchema for PriorityName {
    fn schema() -> RefOr<Schema> {
        one_of("The priority of a task.", &["low", "normal", "high"])
    }
}

/// Declares types that only list the values of a string in the description.
macro_rules! names {
    ($($name:ident $description:literal $values:expr;)*) => {$(
        pub struct $name;

        impl ToSchema for $name {}

        impl PartialSchema for $name {
            fn schema() -> RefOr<Schema> {
                one_of($description, &$values)
            }
        }
    )*};
}

names! {
    ProofFormat "A program that checks proofs." ["snarkjs", "arkworks", "gnark", "evm", "evm-snarkjs", "evm-general"];
    KeyFormat "The form of a verifying key." ["json", "snarkjs", "arkworks", "gnark", "evm", "evm-snarkjs", "evm-general"];
    DeliveryStatus "What became of a message." ["pending", "delivered", "failed"];
    EndName "An end of a task."
        ["completed", "failed", "cancelled", "task.completed", "task.failed", "task.cancelled"];
    MessageType "What a message is about."
        ["task.completed", "task.failed", "task.cancelled", "webhook.test"];
}

fn one_of(description: &str, values: &[&str]) -> RefOr<Schema> {
    let string = ObjectBuilder::new().schema_type(Type::String).description(Some(description));
    string.enum_values(Some(values.iter().copied())).into()
}
