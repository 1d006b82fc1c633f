//! Proposes commands as the leaders of rules 8 did, for tests that replay their logs.

use zkpnet_ledger::stored::{LogCommand, OldCommand, OldNewTask, OldTaskField, cause_to_old};
use zkpnet_ledger::{Command, Digest, NewTask};

pub(crate) fn under_rules_8(mut command: Command) -> LogCommand {
    match command {
        Command::Audited { command, .. } => return under_rules_8(*command),
        Command::Submit(groups) => return LogCommand::Old(submission(groups)),
        Command::Report(report) => return under_rules_8(report.without_resource_usage()),
        Command::FailAttempt { ref mut cause, .. } => *cause = cause_to_old(cause.clone()),
        _ => {}
    }
    LogCommand::Current(command)
}

fn submission(groups: Vec<Vec<NewTask>>) -> OldCommand {
    let mut fields = Vec::new();
    let mut inputs = Vec::new();
    let mut to_old = |new: NewTask| {
        fields.extend(new.checked.map(|checked| (new.id, OldTaskField::Checked(checked))));
        fields.extend((!new.options.keeps_inputs).then_some((new.id, OldTaskField::InputsNotKept)));
        inputs.extend(new.staged_input.map(|digest| (new.id, digest)));
        let files = new.files.unwrap_or(Digest::ZERO);
        let old = OldNewTask {
            id: new.id,
            tenant: new.tenant,
            circuit: new.circuit,
            public_inputs: new.public_inputs,
            sealed_input: new.sealed_input,
            fingerprint: Digest(files.0.map(|byte| if new.needs_program { !byte } else { byte })),
            idempotency_key: new.idempotency_key,
            bypasses_cache: true,
            summary: new.options.summary,
            priority: new.options.priority,
            deadline_ms: new.options.deadline_ms,
            max_attempts: new.options.max_attempts,
            at: new.at,
        };
        (old, new.options.labels)
    };
    let groups = groups.into_iter().map(|group| group.into_iter().map(&mut to_old).collect());
    OldCommand::SubmitGroups { groups: groups.collect(), fields, inputs }
}
