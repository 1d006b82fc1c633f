//! Errors as RFC 9457 problem documents. All errors have this format, including those of the
//! framework.
//!
//! A [`Problem`] describes the error in words (`detail`) and for programs (`code`, stable, listed
//! in `docs/api.md`), and names the wrong field (`field`). It never contains values of the request.
//! The middleware in `observe` adds the request's id and path to every error.

use super::rate_limit;
use actix_web::http::StatusCode;
use actix_web::http::header::{
    ALLOW, CONTENT_TYPE, HeaderName, HeaderValue, RETRY_AFTER, WWW_AUTHENTICATE,
};
use actix_web::{HttpResponse, ResponseError};
use serde::{Deserialize, Serialize};
use std::fmt;
use std::num::NonZeroU16;
use utoipa::ToSchema;
use zkpnet_actors::coordinator::accounts::RateLimit;
use zkpnet_actors::coordinator::catch_up::LookUpError;
use zkpnet_actors::coordinator::circuits::{AddPhase, AddProgress};
use zkpnet_actors::coordinator::key_keeper::ReplaceKeyError;
use zkpnet_actors::coordinator::request_error::RequestError;
use zkpnet_actors::coordinator::tasks::TaskError;
pub(super) use zkpnet_api::fields::FieldError;
use zkpnet_ledger::{Rejection, TaskId};

pub(super) const PROBLEM_JSON: &str = "application/problem+json";
/// Pages about errors have the problem's code in this header, for gateways.
pub const PROBLEM_CODE_HEADER: &str = "x-problem-code";
pub(crate) const X_REQUEST_ID: HeaderName = HeaderName::from_static("x-request-id");

/// The kind of error, for programs. These values are part of the API and never change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum ProblemCode {
    /// The body is not JSON, has a duplicate key, or is nested too deeply.
    InvalidJson,
    /// A field, parameter or header is wrong. `field` names it.
    InvalidField,
    /// The field requests something that this version does not support.
    NotSupported,
    /// The inputs do not satisfy the circuit, or are not those that it needs.
    InvalidInputs,
    /// The bytes of a proof or a public input are not a valid encoding.
    InvalidProof,
    /// The path does not exist.
    UnknownPath,
    /// The request uses a host name that is not one of this node's names, or it is a change that
    /// a web page of another host requests.
    UnknownHost,
    /// The task does not exist or belongs to another tenant.
    UnknownTask,
    /// The circuit does not exist.
    UnknownCircuit,
    /// The cluster has no such member.
    UnknownMember,
    /// The cluster does not allow the change in its current state.
    ChangeRefused,
    /// The request needs an API key or a token, which is missing, wrong, expired or revoked.
    Unauthorized,
    /// The API key does not permit the request.
    Forbidden,
    /// The tenant does not exist.
    UnknownTenant,
    /// The API key does not exist, or belongs to another tenant.
    UnknownKey,
    /// The webhook does not exist, or belongs to another tenant.
    UnknownWebhook,
    /// The webhook has no such message. Old messages are deleted.
    UnknownDelivery,
    /// The path exists but does not accept this method.
    MethodNotAllowed,
    /// The body did not arrive in time.
    RequestTimeout,
    /// The task has already ended in another way.
    TaskFinished,
    /// The task cannot be deleted, because it has not ended.
    TaskNotFinished,
    /// The task cannot be submitted again: it has not failed, or its input is deleted.
    NotRetryable,
    /// The circuit has no key yet, so no proof of it can exist.
    NoKeyYet,
    /// The task is not completed, so it has no proof.
    NoProof,
    /// The origin of the circuit's key does not suffice for this service.
    KeyNotAccepted,
    /// The circuit does not have the verifying key that the request names. Nothing was stored.
    KeyMismatch,
    /// The body is larger than the limit.
    BodyTooLarge,
    /// The body is not `application/json`, or is compressed.
    UnsupportedMediaType,
    /// The idempotency key was already used for a different request.
    IdempotencyConflict,
    /// A limit is reached. Nothing was stored.
    LimitReached,
    /// The tenant's quota is used up. Nothing was stored.
    QuotaExceeded,
    /// The tenant's unread proofs fill its share. Nothing was stored.
    ResultsUnread,
    /// The archive is too far behind. Nothing was stored.
    ArchiveBehind,
    /// The disk has too little free space. Nothing was stored.
    StorageLow,
    /// The result may be in the archive, which cannot be read now.
    ArchiveUnavailable,
    /// The node has too many requests at once. Nothing was stored.
    Overloaded,
    /// The cluster has no leader. Nothing was stored.
    NoLeader,
    /// The node cannot do it now, for the reason in `detail`. Nothing was stored.
    Unavailable,
    /// The request may have succeeded. Check the result, or repeat the request with the same
    /// idempotency key.
    OutcomeUnknown,
    /// Any other error in the request.
    BadRequest,
    /// An internal error of the node.
    Internal,
    /// The circuit or its key is still being checked. Repeat the request. `progress` has the
    /// `phase` and the `percent`.
    StillChecking,
}

impl ProblemCode {
    pub(super) const fn status(self) -> StatusCode {
        match self {
            Self::InvalidJson
            | Self::InvalidField
            | Self::NotSupported
            | Self::InvalidProof
            | Self::BadRequest => StatusCode::BAD_REQUEST,
            Self::UnknownPath
            | Self::UnknownTask
            | Self::UnknownCircuit
            | Self::UnknownMember
            | Self::UnknownTenant
            | Self::UnknownKey
            | Self::UnknownWebhook
            | Self::UnknownDelivery => StatusCode::NOT_FOUND,
            Self::UnknownHost => StatusCode::MISDIRECTED_REQUEST,
            Self::Unauthorized => StatusCode::UNAUTHORIZED,
            Self::Forbidden => StatusCode::FORBIDDEN,
            Self::MethodNotAllowed => StatusCode::METHOD_NOT_ALLOWED,
            Self::RequestTimeout => StatusCode::REQUEST_TIMEOUT,
            Self::TaskFinished
            | Self::TaskNotFinished
            | Self::NotRetryable
            | Self::NoKeyYet
            | Self::NoProof
            | Self::KeyNotAccepted
            | Self::KeyMismatch
            | Self::ChangeRefused => StatusCode::CONFLICT,
            Self::BodyTooLarge => StatusCode::PAYLOAD_TOO_LARGE,
            Self::UnsupportedMediaType => StatusCode::UNSUPPORTED_MEDIA_TYPE,
            Self::IdempotencyConflict | Self::InvalidInputs => StatusCode::UNPROCESSABLE_ENTITY,
            Self::LimitReached | Self::QuotaExceeded | Self::ResultsUnread => {
                StatusCode::TOO_MANY_REQUESTS
            }
            Self::ArchiveBehind
            | Self::StorageLow
            | Self::ArchiveUnavailable
            | Self::Overloaded
            | Self::NoLeader
            | Self::Unavailable
            | Self::StillChecking
            | Self::OutcomeUnknown => StatusCode::SERVICE_UNAVAILABLE,
            Self::Internal => StatusCode::INTERNAL_SERVER_ERROR,
        }
    }

    const fn title(self) -> &'static str {
        match self {
            Self::InvalidJson => "The body is not valid JSON",
            Self::InvalidField => "The request is not valid",
            Self::NotSupported => "This version does not support it",
            Self::InvalidProof => "The proof is not well formed",
            Self::UnknownPath => "There is nothing here",
            Self::UnknownHost => "The host name is not this node's",
            Self::UnknownTask => "The task is not known",
            Self::UnknownCircuit => "The circuit is not known",
            Self::UnknownMember => "The member is not known",
            Self::ChangeRefused => "The change is refused",
            Self::Unauthorized => "An API key is needed",
            Self::Forbidden => "The API key does not permit it",
            Self::UnknownTenant => "The tenant is not known",
            Self::UnknownKey => "The API key is not known",
            Self::UnknownWebhook => "The webhook is not known",
            Self::UnknownDelivery => "The message is not known",
            Self::MethodNotAllowed => "The method is not allowed here",
            Self::RequestTimeout => "The request did not come in time",
            Self::TaskFinished => "The task has ended",
            Self::TaskNotFinished => "The task has not ended",
            Self::ResultsUnread => "Too many proofs are unread",
            Self::NotRetryable => "The task cannot be submitted again",
            Self::KeyNotAccepted => "The circuit's key is not accepted",
            Self::KeyMismatch => "The circuit has another verifying key",
            Self::NoProof => "The task has no proof",
            Self::NoKeyYet => "The circuit has no key yet",
            Self::BodyTooLarge => "The body is too large",
            Self::UnsupportedMediaType => "The body's type is not supported",
            Self::IdempotencyConflict => "The idempotency key is taken",
            Self::InvalidInputs => "The inputs are wrong",
            Self::LimitReached => "A limit is reached",
            Self::QuotaExceeded => "The quota is used up",
            Self::ArchiveBehind => "The archive is too far behind",
            Self::StorageLow => "The disk is nearly full",
            Self::ArchiveUnavailable => "The archive cannot be read",
            Self::Overloaded => "Too much at once",
            Self::NoLeader => "There is no leader",
            Self::Unavailable => "The node is not available",
            Self::OutcomeUnknown => "The outcome is not known",
            Self::StillChecking => "The check is still running",
            Self::BadRequest => "The request is not valid",
            Self::Internal => "Internal error",
        }
    }

    /// The name of the code, as `serde` writes it.
    pub(super) fn as_str(self) -> String {
        match serde_json::to_value(self) {
            Ok(serde_json::Value::String(word)) => word,
            _ => "internal".to_owned(),
        }
    }

    /// How many seconds a client should wait before it tries again. `None` if waiting does not
    /// help.
    const fn retry_after_seconds(self) -> Option<u32> {
        match self {
            Self::LimitReached
            | Self::QuotaExceeded
            | Self::ResultsUnread
            | Self::ArchiveBehind
            | Self::StorageLow
            | Self::ArchiveUnavailable => Some(5),
            Self::Overloaded
            | Self::NoLeader
            | Self::Unavailable
            | Self::OutcomeUnknown
            | Self::StillChecking => Some(1),
            _ => None,
        }
    }
}

/// The body of every error: RFC 9457, with the further fields `success` and `error`.
#[derive(Debug, Serialize, ToSchema)]
pub struct ProblemBody {
    /// Identifies the kind of error: `urn:zkpnet:problem:` followed by the code.
    #[serde(rename = "type")]
    #[schema(example = "urn:zkpnet:problem:invalid_field")]
    pub kind: String,
    /// The kind of error in words.
    pub title: &'static str,
    /// The HTTP status.
    #[schema(minimum = 400, maximum = 599)]
    pub status: u16,
    /// What is wrong with this request, in words.
    #[schema(example = "leaves[1]: character 4 after 0x is not a hex digit")]
    pub detail: String,
    /// The path of the request.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(required = false, nullable = false)]
    pub instance: Option<String>,
    /// The kind of error, for programs.
    pub code: ProblemCode,
    /// Always false.
    pub success: bool,
    /// The same as `detail`.
    pub error: String,
    /// The request's id, as in `X-Request-ID` and in the logs.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(required = false, nullable = false)]
    pub request_id: Option<String>,
    /// The field, parameter or header that is wrong.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(required = false, nullable = false, example = "leaves[1]")]
    pub field: Option<String>,
    /// The task that the error is about. With `outcome_unknown`, it may have been stored.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(required = false, nullable = false)]
    pub task_id: Option<String>,
    /// How far the check has come. Only `still_checking` has it.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(ignore)]
    progress: Option<serde_json::Value>,
    /// The wrong tasks of a refused batch.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false)]
    errors: Vec<TaskProblem>,
}

/// What is wrong with one task of a batch.
#[derive(Debug, Serialize, ToSchema)]
pub(super) struct TaskProblem {
    code: ProblemCode,
    /// The task and its field.
    #[schema(example = "tasks[3].leaves")]
    field: Option<String>,
    detail: String,
}

/// An error, as the client receives it.
#[derive(Clone, Debug)]
pub struct Problem {
    pub(super) code: ProblemCode,
    pub(super) detail: String,
    pub(super) field: Option<String>,
    pub(super) task: Option<Box<TaskId>>,
    /// The methods that the path accepts, for 405.
    pub(super) allow: Option<&'static str>,
    /// For the log only.
    pub(super) cause: Option<Box<str>>,
    /// Overrides the status of `code`, for the framework's own errors.
    pub(super) status: Option<StatusCode>,
    /// How much of a quota is left, if that is the reason.
    pub(super) rate_limit: Option<Box<RateLimit>>,
    /// The seconds for `Retry-After`, if they are known better than by the code.
    pub(super) retry_after: Option<NonZeroU16>,
    pub(super) context: Option<Box<Context>>,
    pub(super) progress: Option<AddProgress>,
    /// Every wrong task of a batch, including this one.
    pub(super) errors: Option<std::sync::Arc<Vec<Self>>>,
}

/// Makes a page of an error.
pub(super) type ProblemPage = fn(&Problem) -> HttpResponse;

/// Data of the request that the middleware adds to an error.
#[derive(Clone, Debug)]
pub struct Context {
    pub(super) request_id: String,
    pub(super) instance: String,
    /// Shows the error to a person, if one asked.
    pub(super) page: Option<ProblemPage>,
}

impl Problem {
    pub fn new(code: ProblemCode, detail: impl Into<String>) -> Self {
        Self {
            code,
            detail: detail.into(),
            field: None,
            task: None,
            allow: None,
            cause: None,
            status: None,
            rate_limit: None,
            retry_after: None,
            context: None,
            progress: None,
            errors: None,
        }
    }

    pub(super) fn field(field: impl Into<String>, reason: impl Into<String>) -> Self {
        FieldError::new(field, reason).into()
    }

    /// An internal error. The client learns only that it happened. The cause goes to the log.
    pub fn internal(cause: impl Into<String>) -> Self {
        let detail = "internal error; the node's log has the details under the request's id";
        Self { cause: Some(cause.into().into()), ..Self::new(ProblemCode::Internal, detail) }
    }

    /// An error of the framework that has no problem document.
    pub(super) fn from_status(status: StatusCode) -> Self {
        let code = match status {
            StatusCode::NOT_FOUND => ProblemCode::UnknownPath,
            StatusCode::METHOD_NOT_ALLOWED => ProblemCode::MethodNotAllowed,
            StatusCode::REQUEST_TIMEOUT => ProblemCode::RequestTimeout,
            StatusCode::PAYLOAD_TOO_LARGE => ProblemCode::BodyTooLarge,
            StatusCode::UNSUPPORTED_MEDIA_TYPE => ProblemCode::UnsupportedMediaType,
            status if status.is_client_error() => ProblemCode::BadRequest,
            _ => ProblemCode::Internal,
        };
        let detail = status.canonical_reason().unwrap_or("the request failed").to_lowercase();
        Self { status: Some(status), ..Self::new(code, detail) }
    }

    pub fn with_context(mut self, context: &Context) -> Self {
        self.context = Some(Box::new(context.clone()));
        self
    }

    pub(super) fn status(&self) -> StatusCode {
        self.status.unwrap_or_else(|| self.code.status())
    }

    /// Why the service has failed or refused, for the log. Other errors describe the request.
    pub(super) fn reason(&self) -> Option<&str> {
        let status = self.status();
        let is_of_service = status.is_server_error() || status == StatusCode::TOO_MANY_REQUESTS;
        is_of_service.then_some(self.detail.as_str())
    }

    /// Whether this only tells the progress of a check. Nothing has failed.
    pub(super) fn is_progress(&self) -> bool {
        self.code == ProblemCode::StillChecking
    }

    /// Whether the request only asked for a check that an earlier request has begun.
    pub(super) fn is_poll(&self) -> bool {
        self.progress.is_some_and(|progress| progress.is_repetition)
    }

    pub(super) fn render(&self) -> HttpResponse {
        if let Some(page) = self.context.as_ref().and_then(|context| context.page) {
            return page(self);
        }
        let (request_id, instance) = match &self.context {
            Some(context) => (Some(context.request_id.clone()), Some(context.instance.clone())),
            None => (None, None),
        };
        let progress = self.progress.map(|AddProgress { phase, percent, .. }| {
            serde_json::json!({"phase": phase_name(phase), "percent": percent})
        });
        let error = |problem: &Self| TaskProblem {
            code: problem.code,
            field: problem.field.clone(),
            detail: problem.detail.clone(),
        };
        let errors = self.errors.iter().flat_map(|all| all.iter().map(error)).collect();
        let body = ProblemBody {
            kind: format!("urn:zkpnet:problem:{}", self.code.as_str()),
            title: self.code.title(),
            status: self.status().as_u16(),
            detail: self.detail.clone(),
            instance,
            code: self.code,
            success: false,
            error: self.detail.clone(),
            request_id: request_id.clone(),
            field: self.field.clone(),
            task_id: self.task.as_ref().map(|task| task.to_string()),
            progress,
            errors,
        };
        let mut response = HttpResponse::build(self.status());
        let reset = self.rate_limit.as_ref().map(|limit| limit.resets_in.as_secs() as u32 + 1);
        let known = reset.or(self.retry_after.map(|seconds| seconds.get().into()));
        if let Some(seconds) = known.or_else(|| {
            self.code.retry_after_seconds().filter(|_| self.status() != StatusCode::CONFLICT)
        }) {
            response.insert_header((RETRY_AFTER, seconds));
        }
        for header in self.rate_limit.iter().flat_map(|limit| rate_limit::headers(limit)) {
            response.insert_header(header);
        }
        if self.code == ProblemCode::Unauthorized {
            response.insert_header((WWW_AUTHENTICATE, "Bearer"));
        }
        if let Some(methods) = self.allow {
            response.insert_header((ALLOW, methods));
        }
        if let Some(id) = request_id.and_then(|id| HeaderValue::from_str(&id).ok()) {
            response.insert_header((X_REQUEST_ID, id));
        }
        response.insert_header((CONTENT_TYPE, PROBLEM_JSON));
        // Strings and numbers always serialise.
        response.body(serde_json::to_vec(&body).unwrap_or_default())
    }
}

const fn phase_name(phase: AddPhase) -> &'static str {
    match phase {
        AddPhase::Waiting => "waiting",
        AddPhase::Files => "files",
        AddPhase::Key => "key",
        AddPhase::Storing => "storing",
    }
}

impl From<AddProgress> for Problem {
    fn from(progress: AddProgress) -> Self {
        let detail = match progress.phase {
            AddPhase::Waiting => "the check of the files has not begun yet".to_owned(),
            AddPhase::Files => "the service checks the files".to_owned(),
            AddPhase::Key => format!("the service checks the key: {} %", progress.percent),
            AddPhase::Storing => "the service copies the files to its coordinators".to_owned(),
        };
        Self { progress: Some(progress), ..Self::new(ProblemCode::StillChecking, detail) }
    }
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.detail)
    }
}

impl ResponseError for Problem {
    fn status_code(&self) -> StatusCode {
        self.status()
    }

    fn error_response(&self) -> HttpResponse {
        self.render()
    }
}

impl From<FieldError> for Problem {
    fn from(error: FieldError) -> Self {
        let code =
            if error.unsupported { ProblemCode::NotSupported } else { ProblemCode::InvalidField };
        Self { field: Some(error.field.clone()), ..Self::new(code, error.to_string()) }
    }
}

impl From<TaskError> for Problem {
    fn from(error: TaskError) -> Self {
        let text = error.to_string();
        match error {
            TaskError::Invalid { field, reason } => Self::field(field, reason),
            TaskError::UnknownTask(_) => Self::new(ProblemCode::UnknownTask, text),
            TaskError::UnknownCircuit(_) => Self::new(ProblemCode::UnknownCircuit, text),
            TaskError::NoKeyYet(_) => Self::new(ProblemCode::NoKeyYet, text),
            TaskError::Finished { task, .. } => {
                Self { task: Some(task.into()), ..Self::new(ProblemCode::TaskFinished, text) }
            }
            TaskError::NotRetryable(_) => Self::new(ProblemCode::NotRetryable, text),
            TaskError::KeyNotAccepted(_) => Self::new(ProblemCode::KeyNotAccepted, text),
            TaskError::KeyMismatch(_) => Self {
                field: Some("verifying_key".to_owned()),
                ..Self::new(ProblemCode::KeyMismatch, text)
            },
            TaskError::IdempotencyConflict => Self {
                field: Some("Idempotency-Key".to_owned()),
                ..Self::new(ProblemCode::IdempotencyConflict, text)
            },
            TaskError::NotComparable(task) => Self {
                field: Some("Idempotency-Key".to_owned()),
                task: Some(task.into()),
                ..Self::new(ProblemCode::IdempotencyConflict, text)
            },
            TaskError::NotFinished(task) => {
                Self { task: Some(task.into()), ..Self::new(ProblemCode::TaskNotFinished, text) }
            }
            TaskError::ResultsUnread(_) => Self::new(ProblemCode::ResultsUnread, text),
            TaskError::BadProof(_) => Self::new(ProblemCode::InvalidProof, text),
            TaskError::LimitReached(_) => Self::new(ProblemCode::LimitReached, text),
            TaskError::QuotaExceeded(_) => Self::new(ProblemCode::QuotaExceeded, text),
            TaskError::ArchiveBehind(_) => Self::new(ProblemCode::ArchiveBehind, text),
            TaskError::StorageLow(_) => Self::new(ProblemCode::StorageLow, text),
            TaskError::ArchiveUnavailable(_) => Self::new(ProblemCode::ArchiveUnavailable, text),
            TaskError::Overloaded(_) => Self::new(ProblemCode::Overloaded, text),
            TaskError::NotInTime { retry_in, .. } => {
                let seconds = u16::try_from(retry_in.as_millis().div_ceil(1_000));
                let retry_after = NonZeroU16::new(seconds.unwrap_or(u16::MAX));
                Self { retry_after, ..Self::new(ProblemCode::Overloaded, text) }
            }
            TaskError::NoLeader { .. } => Self::new(ProblemCode::NoLeader, text),
            TaskError::Unavailable(_) => Self::new(ProblemCode::Unavailable, text),
            TaskError::OutcomeUnknown { task, .. } => {
                let detail = format!(
                    "{text}; ask for the task, or repeat the request with the same Idempotency-Key"
                );
                Self { task: task.map(Box::new), ..Self::new(ProblemCode::OutcomeUnknown, detail) }
            }
            TaskError::Internal(cause) => Self::internal(cause),
        }
    }
}

impl From<ReplaceKeyError> for Problem {
    fn from(error: ReplaceKeyError) -> Self {
        let code = match &error {
            ReplaceKeyError::NoKey(_) => ProblemCode::UnknownCircuit,
            ReplaceKeyError::Refused(_) => ProblemCode::ChangeRefused,
            ReplaceKeyError::NotAccepted => ProblemCode::KeyNotAccepted,
            ReplaceKeyError::NotLeader => ProblemCode::NoLeader,
            ReplaceKeyError::Unavailable(_) => ProblemCode::Unavailable,
            ReplaceKeyError::OutcomeUnknown(_) => ProblemCode::OutcomeUnknown,
        };
        Self::new(code, error.to_string())
    }
}

impl From<Rejection> for Problem {
    fn from(rejection: Rejection) -> Self {
        let remedy = match rejection {
            Rejection::TenantBusy { .. } => {
                "; wait until they have ended, or cancel them with `zkpnet tenant delete \
                 --cancel-tasks` (`?cancel_tasks=true`)"
            }
            _ => "",
        };
        let code = match rejection {
            Rejection::UnknownTenant => ProblemCode::UnknownTenant,
            Rejection::UnknownKey => ProblemCode::UnknownKey,
            Rejection::UnknownWebhook => ProblemCode::UnknownWebhook,
            Rejection::UnknownDelivery => ProblemCode::UnknownDelivery,
            Rejection::LimitReached { .. } => ProblemCode::LimitReached,
            _ => ProblemCode::ChangeRefused,
        };
        use zkpnet_ledger::LimitedResource::{ApiKeys, Tenants, Webhooks};
        // No wait makes room for these.
        let is_final =
            matches!(rejection, Rejection::LimitReached { what: ApiKeys | Tenants | Webhooks, .. });
        let status = is_final.then_some(StatusCode::CONFLICT);
        Self { status, ..Self::new(code, format!("{rejection}{remedy}")) }
    }
}

impl From<RequestError> for Problem {
    fn from(error: RequestError) -> Self {
        let code = match error {
            RequestError::Task(error) => return error.into(),
            RequestError::Circuit(error) => return error.into(),
            RequestError::Key(error) => return error.into(),
            RequestError::Rejected(rejection) => return rejection.into(),
            RequestError::Conflict(_) => ProblemCode::ChangeRefused,
            RequestError::Forbidden(_) => ProblemCode::Forbidden,
            RequestError::Unconfirmed(_) => ProblemCode::NoLeader,
        };
        Self::new(code, error.to_string())
    }
}

impl LookUpError for Problem {
    fn missing(&self) -> Option<&'static str> {
        (self.code == ProblemCode::UnknownCircuit).then_some("circuit")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use actix_web::body::to_bytes;
    use zkpnet_ledger::{CircuitId, TaskStatus};

    async fn told(error: TaskError) -> (u16, Option<String>, serde_json::Value) {
        let response = Problem::from(error).render();
        let status = response.status().as_u16();
        let retry =
            response.headers().get("retry-after").map(|value| value.to_str().unwrap().to_owned());
        let body = to_bytes(response.into_body()).await.unwrap();
        (status, retry, serde_json::from_slice(&body).unwrap())
    }

    #[actix_rt::test]
    async fn every_refusal_has_its_status_and_code() {
        let task = TaskId(uuid::Uuid::from_u128(7));
        let circuit = CircuitId::new("c").unwrap();
        let cases = [
            (
                TaskError::Invalid { field: "path".into(), reason: "no".into() },
                400,
                "invalid_field",
            ),
            (TaskError::UnknownTask(task), 404, "unknown_task"),
            (TaskError::UnknownCircuit("c".into()), 404, "unknown_circuit"),
            (TaskError::NoKeyYet(circuit), 409, "no_key_yet"),
            (TaskError::Finished { task, status: TaskStatus::Completed }, 409, "task_finished"),
            (TaskError::NotRetryable("gone".into()), 409, "not_retryable"),
            (TaskError::IdempotencyConflict, 422, "idempotency_conflict"),
            (TaskError::LimitReached("full".into()), 429, "limit_reached"),
            (TaskError::QuotaExceeded("full".into()), 429, "quota_exceeded"),
            (TaskError::ArchiveBehind("full".into()), 503, "archive_behind"),
            (TaskError::StorageLow("coordinator-1".into()), 503, "storage_low"),
            (TaskError::ArchiveUnavailable("down".into()), 503, "archive_unavailable"),
            (TaskError::Overloaded("busy".into()), 503, "overloaded"),
            (TaskError::NoLeader { leader_address: None }, 503, "no_leader"),
            (TaskError::Unavailable("starting".into()), 503, "unavailable"),
            (
                TaskError::OutcomeUnknown { task: Some(task), reason: "r".into() },
                503,
                "outcome_unknown",
            ),
            (TaskError::Internal("secret path /x".into()), 500, "internal"),
        ];
        for (error, expected_status, expected_code) in cases {
            let (status, retry, body) = told(error).await;
            assert_eq!((status, body["code"].as_str().unwrap()), (expected_status, expected_code));
            assert_eq!(retry.is_some(), matches!(status, 429 | 503), "{expected_code}");
            assert_eq!(body["status"], status);
            assert_eq!(body["success"], false);
            assert_eq!(body["type"], format!("urn:zkpnet:problem:{expected_code}"));
            assert_eq!(body["error"], body["detail"]);
        }
    }

    #[actix_rt::test]
    async fn a_defect_is_not_described_to_the_client() {
        let (_, _, body) = told(TaskError::Internal("secret path /x".into())).await;
        assert!(!body.to_string().contains("/x"));
    }

    #[actix_rt::test]
    async fn an_unknown_outcome_names_the_task_that_may_exist() {
        let task = TaskId(uuid::Uuid::from_u128(7));
        let error = TaskError::OutcomeUnknown { task: Some(task), reason: "r".into() };
        assert_eq!(told(error).await.2["task_id"], task.to_string());
    }
}
