//! The requests that submit tasks.

use crate::fields::{FieldError, text};
use crate::json::{Json, RawJson};
use crate::open_enums::PriorityName;
use serde::{Serialize as _, Serializer};
use zeroize::Zeroizing;
use zkpnet_macros::api_request;

/// Defines a request whose last fields are the options that all of them share. A flattened struct
/// would turn the request's schema into an `allOf`, which changes generated clients.
macro_rules! with_task_options {
    ($(#[$($attribute:tt)*])* pub struct $name:ident { $($own:tt)* }) => {
        $(#[$($attribute)*])*
        pub struct $name {
            $($own)*
            /// The task fails if it is not completed within this many seconds.
            #[schema(minimum = 1, maximum = 31_536_000)]
            pub deadline_seconds: Option<u64>,
            /// How many attempts may fail before the task fails.
            #[schema(minimum = 1, maximum = 16)]
            pub max_attempts: Option<u64>,
            /// A text for people. It must not contain secrets.
            #[schema(max_length = 200)]
            pub summary: Option<String>,
            /// Up to 16 labels, by which lists can be searched. A name has 1 to 40 letters,
            /// digits, `.`, `_` and `-`. A value has at most 200 characters, and must not contain
            /// secrets.
            #[schema(example = json!({"order": "4711"}))]
            pub meta: Option<std::collections::BTreeMap<String, String>>,
            /// The digest of the verifying key that the caller expects. The task is refused if its
            /// circuit has another one, and is never completed under another.
            #[schema(pattern = "^[0-9a-f]{64}$")]
            pub verifying_key: Option<String>,
            /// Always refused, with a hint.
            #[serde(skip)]
            #[decode(refuse_webhook)]
            pub webhook_url: Option<()>,
        }
    };
}

with_task_options! {
    /// Options that every task accepts.
    #[api_request]
    pub struct CommonOptions {
        /// The tree's hash function. This version supports only `poseidon`.
        #[schema(pattern = "^poseidon$", default = "poseidon")]
        pub hash: Option<String>,
        /// The task's priority.
        pub priority: Option<PriorityName>,
    }
}

with_task_options! {
    /// The inputs of a task, and its options.
    #[api_request]
    #[serde(deny_unknown_fields)]
    pub struct ProveRequest {
        /// A value for each input of the circuit, by name. Numbers can have any size, and can be
        /// written as text: `"12"` or `"0xc"`.
        #[schema(value_type = Object)]
        pub inputs: Option<RawJson>,
        /// A finished witness (`.wtns`) in base64, instead of `inputs`.
        #[decode(base64_text)]
        #[serde(serialize_with = "exposed")]
        #[schema(value_type = String)]
        pub witness: Option<Zeroizing<String>>,
        /// With `false`, no disk gets the inputs in a form that can be read later. If the leader
        /// crashes first, the task fails with `inputs_lost`, and must be sent again.
        pub keep_inputs: Option<bool>,
        /// The task's priority.
        #[schema(example = "normal")]
        pub priority: Option<String>,
    }
}

fn refuse_webhook(field: &str, _: Json) -> Result<(), FieldError> {
    let reason = "is not supported; POST /api/v1/webhooks adds a webhook for all tasks";
    Err(FieldError::unsupported(field, reason))
}

fn exposed<S: Serializer>(text: &Option<Zeroizing<String>>, to: S) -> Result<S::Ok, S::Error> {
    text.as_deref().serialize(to)
}

fn base64_text(field: &str, json: Json) -> Result<Zeroizing<String>, FieldError> {
    text(field, json).map(Zeroizing::new).map_err(|_| FieldError::new(field, "must be base64"))
}
