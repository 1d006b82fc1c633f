//! The warnings of `zkpnet circuit add --replace`. It neither asks nor refuses, because scripts run
//! it.

use super::circuit_path;
use crate::client::{CallError, Client};
use crate::{member, print_warning, printable};
use serde_json::Value;
use std::time::Duration;

/// The optional files, and what follows without each.
const FILES: [(&str, &str); 3] = [
    ("wasm", "tasks need finished witnesses or a worker's witness program"),
    ("r1cs", "errors name no constraint, and the key's ceremony cannot be checked"),
    ("sym", "inputs and public signals have no names"),
];

/// The circuit that has a name before the name moves.
pub(super) struct Replaced {
    name: String,
    circuit: Result<Value, CallError>,
}

impl Replaced {
    pub(super) fn read(client: &Client, name: &str) -> Self {
        Self { name: name.to_owned(), circuit: client.get(&circuit_path(name), Duration::ZERO) }
    }

    /// `key` is the digest of the new `.zkey`.
    pub(super) fn warn_before(&self, key: &Value) {
        if let Some(old) = self.circuit.as_ref().ok().filter(|old| old["proving_key"] != *key) {
            warn_if_unchecked(old);
        }
    }

    /// `added` is the response to the addition.
    pub(super) fn warn_after(&self, client: &Client, added: &Value) {
        let warn = |text: String| print_warning(&printable(&text));
        match &self.circuit {
            Ok(old) => {
                // That response does not tell of prepared points.
                let new = Self::read(client, &self.name).circuit;
                for loss in losses(old, new.as_ref().unwrap_or(added)) {
                    warn(format!("--replace has dropped {loss}"));
                }
            }
            Err(CallError::Problem { status: 404, .. }) => {
                warn(format!("there was nothing to replace, so {} is a new circuit", self.name));
            }
            Err(error) => warn(format!("cannot tell what --replace has dropped: {error}")),
        }
    }
}

pub(super) fn warn_if_unchecked(circuit: &Value) {
    if circuit["key_problem"] == "unchecked" {
        print_warning(
            "the present key needs `zkpnet circuit check`; once replaced, it cannot be \
             checked, and still verifies proofs for clients that name its digest",
        );
    }
}

/// What the old version has and the new one lacks.
fn losses(old: &Value, new: &Value) -> Vec<String> {
    let is_lost = |has: &dyn Fn(&Value) -> bool| has(old) && !has(new);
    let has_file = |circuit: &Value, kind: &str| {
        circuit["files"].as_array().is_some_and(|files| files.iter().any(|it| it == kind))
    };
    let files = FILES.iter().filter(|(kind, _)| is_lost(&|it| has_file(it, kind)));
    let others = [
        (
            is_lost(&|it| !matches!(&*member(it, "key_origin"), "" | "dev")),
            "the .zkey: the new key only suits development",
        ),
        (
            is_lost(&|it| it["key_origin"] == "ceremony"),
            "the origin `ceremony`: it needs a ceremony's .zkey with its .r1cs and .ptau",
        ),
        (
            is_lost(&|it| !matches!(&*member(it, "preparation"), "" | "failed")),
            "the prepared points: `zkpnet circuit prepare` computes new ones",
        ),
        (
            is_lost(&|it| it["has_witness_program"] == true),
            "the witness program: worker.programs needs the digest that `zkpnet circuit show` prints",
        ),
        (
            is_lost(&|it| !it["inputs"][0].is_null()) && has_file(new, "sym"),
            "the list of inputs: without --inputs, a witness program may take a missing one for zero",
        ),
    ];
    let others = others.into_iter().filter(|(is_lost, _)| *is_lost).map(|(_, it)| it.to_owned());
    files.map(|(kind, result)| format!("the .{kind}: {result}")).chain(others).collect()
}
