//! The command that submits tasks, and the client's answer after the ledger has decided on it.

use super::capacity::{Capacity, groups};
use super::large_inputs::Staged;
use super::refusals::{CircuitReplaced, Stored, internal};
use super::replay::KeyedInputs;
use super::{AcceptedBatch, REQUEST_LIMIT, TaskError, TasksHandle, propose_error};
use crate::coordinator::circuits::outputs_of;
use crate::coordinator::raft_node::{Decided, TakeDecision, leading_term};
use tokio::sync::oneshot;
use zkpnet_base::telemetry::table;
use zkpnet_ledger::{Command, Ledger, NewTask, Rejection, Reply, TaskId};
use zkpnet_raft::ProposeError;

impl TasksHandle {
    /// Proposes tasks together. If a worker is free, the first one's lease shares their log entry
    /// (`docs/decisions/0035-a-journal-before-the-log.md`).
    pub(super) async fn propose(
        &self,
        mut all: Vec<NewTask>,
        keyed: &[KeyedInputs],
        mut staged: Staged,
    ) -> Result<Stored<AcceptedBatch>, TaskError> {
        let raft = &self.parts.raft;
        let capacity = self.admit(&all)?;
        let first = all.first().ok_or_else(|| internal("there is no task to propose"))?;
        let id = first.id;
        let is_too_short = first.options.deadline_ms.is_some_and(|allowed_ms| {
            let now = raft.now();
            raft.with_ledger(|ledger| ledger.is_too_short(&first.circuit, allowed_ms, now))
        });
        // The worker that is free for the circuit may lack the task's witness program.
        let lease = match first.needs_program || is_too_short {
            true => None,
            false => {
                self.parts.scheduler.lease_for_submission(raft, id, first.tenant, &first.circuit)
            }
        };
        for new in &mut all {
            let input = staged.inputs.iter().find(|(task, _)| *task == new.id);
            new.staged_input = input.map(|(_, input)| input.digest());
            new.secret_outputs = self.secret_outputs(new);
        }
        keyed
            .iter()
            .filter(|inputs| !inputs.is_replay)
            .for_each(|inputs| self.tag(&mut all, inputs));
        let (sender, response) = oneshot::channel();
        // This runs even if the client has left, and so keeps the blobs of accepted tasks.
        let take = move |decided| {
            let accepted = accepted(id, capacity, decided);
            if matches!(accepted, Ok(Ok(_))) {
                staged.inputs.iter_mut().for_each(|(_, input)| input.note_submitted());
            }
            drop(staged);
            let _ = sender.send(accepted);
        };
        let mut commands: Vec<(Command, TakeDecision)> = vec![(command(all), Box::new(take))];
        commands.extend(lease);
        raft.propose_together(commands);
        let response =
            tokio::time::timeout(REQUEST_LIMIT, response).await.ok().and_then(Result::ok);
        response.unwrap_or_else(|| {
            let reason = "the task service did not answer".to_owned();
            Err(TaskError::OutcomeUnknown { task: Some(id), reason })
        })
    }

    /// Gives the first task of a new idempotency key the tag of its group's inputs.
    fn tag(&self, all: &mut [NewTask], inputs: &KeyedInputs) {
        let rest = all.get_mut(inputs.position..).unwrap_or_default();
        let group = groups(rest).next().unwrap_or_default();
        let are_kept = group.iter().all(|new| new.options.keeps_inputs);
        if let Some(first) = rest.first_mut() {
            let tag = self.parts.data_key.tag(first.tenant, &inputs.digest, are_kept);
            first.input_tag = Some(Box::new(tag));
        }
    }

    fn secret_outputs(&self, new: &NewTask) -> Option<u32> {
        let count =
            |ledger: &Ledger| outputs_of(ledger.user_circuit(&new.circuit), &new.public_inputs);
        (!new.options.keeps_inputs).then(|| self.parts.raft.with_ledger(count) as u32)
    }

    /// Makes the refusals that the ledger cannot make. None of them stops a retry.
    fn admit(&self, all: &[NewTask]) -> Result<Capacity, TaskError> {
        let raft = &self.parts.raft;
        let is_new = |group: &&[NewTask]| {
            let key =
                group.first().and_then(|new| Some((new.tenant, new.idempotency_key.as_ref()?)));
            key.is_none_or(|(tenant, key)| {
                raft.with_ledger(|ledger| ledger.tasks_of_key(tenant, key).is_none())
            })
        };
        let new: Vec<&NewTask> = groups(all).filter(is_new).flatten().collect();
        new.iter().try_for_each(|new| self.require_usable_key(&new.circuit))?;
        // Another node than the leader would not store the tasks anyway, and names the leader.
        if !new.is_empty() && leading_term(&raft.leadership()).is_some() {
            let low = raft.voters_with_low_disks();
            if !low.is_empty() {
                table::STORAGE_REFUSALS.counter(&[]).increment(1);
                return Err(TaskError::StorageLow(low.join(", ")));
            }
        }
        let input_bytes = new.iter().map(|new| new.sealed_input.len() as u64).sum();
        Ok(Capacity { tasks: new.len() as u64, input_bytes })
    }
}

fn command(all: Vec<NewTask>) -> Command {
    let lengths: Vec<usize> = groups(&all).map(<[_]>::len).collect();
    let mut rest = all.into_iter();
    Command::Submit(
        lengths.into_iter().map(|length| rest.by_ref().take(length).collect()).collect(),
    )
}

fn accepted(
    id: TaskId,
    capacity: Capacity,
    decided: Result<Decided, ProposeError>,
) -> Result<Stored<AcceptedBatch>, TaskError> {
    let decided = decided.map_err(|error| propose_error(error, Some(id)))?;
    if matches!(decided.reply, Err(Rejection::CircuitUnknown)) {
        return Ok(Err(CircuitReplaced));
    }
    match decided.reply.map_err(|rejection| capacity.error(rejection))? {
        Reply::Submitted(tasks) => Ok(Ok(AcceptedBatch { tasks, commit_index: decided.index })),
        _ => Err(internal("the ledger returned no task id")),
    }
}
