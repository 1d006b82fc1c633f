//! The warnings of `zkpnet circuit add --replace`. It asks no question, because scripts run it.

use super::{circuit_path, is_from_ceremony};
use crate::client::{CallError, Client, EXCHANGE_TIMEOUT};
use crate::output::cell;
use crate::{print_warning, printable};
use zkpnet_api::CircuitDocument;

/// The optional files, and what follows without each.
const FILES: [(&str, &str); 3] = [
    ("wasm", "tasks need finished witnesses or a worker's witness program"),
    ("r1cs", "errors name no constraint, and the key's ceremony cannot be checked"),
    ("sym", "inputs and public signals have no names"),
];

/// The circuit that has a name before the name moves.
pub(super) struct Replaced {
    name: String,
    circuit: Result<CircuitDocument, CallError>,
}

impl Replaced {
    pub(super) fn read(client: &Client, name: &str) -> Self {
        Self { name: name.to_owned(), circuit: client.read(&circuit_path(name), EXCHANGE_TIMEOUT) }
    }

    pub(super) fn verifying_key(&self) -> Option<&str> {
        self.circuit.as_ref().ok()?.verifying_key.as_deref()
    }

    /// `key` is the digest of the new `.zkey`.
    pub(super) fn warn_before(&self, key: Option<&str>) {
        if let Some(old) =
            self.circuit.as_ref().ok().filter(|old| old.proving_key.as_deref() != key)
        {
            warn_if_unchecked(old);
        }
    }

    /// `added` is the response to the addition.
    pub(super) fn warn_after(&self, client: &Client, added: &CircuitDocument) {
        let warn = |text: String| print_warning(&printable(&text));
        match &self.circuit {
            Ok(old) => {
                warn_if_curve_changed(Some(&old.curve), &added.curve);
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

/// The arguments are digests of verifying keys. A new key that is yet to be made has none.
pub(super) fn warn_if_key_changed(old: Option<&str>, new: Option<&str>) {
    if let Some(old) = old.filter(|_| old != new) {
        print_warning(&printable(&format!(
            "the verifying key has changed from {old} to {}; programs and contracts with the old \
             key reject new proofs",
            new.unwrap_or("one that is still being made")
        )));
    }
}

pub(super) fn warn_if_curve_changed(old: Option<&str>, new: &str) {
    if let Some(old) = old.filter(|old| *old != new) {
        print_warning(&printable(&format!(
            "the curve has changed from {old} to {new}; hashes in inputs, and verifiers, must fit it"
        )));
    }
}

pub(super) fn warn_if_unchecked(circuit: &CircuitDocument) {
    if circuit.key_problem.as_deref() == Some("unchecked") {
        print_warning(
            "the present key needs `zkpnet circuit check`; once replaced, it cannot be \
             checked, and still verifies proofs for clients that name its digest",
        );
    }
}

/// What the old version has and the new one lacks.
fn losses(old: &CircuitDocument, new: &CircuitDocument) -> Vec<String> {
    let is_lost = |has: &dyn Fn(&CircuitDocument) -> bool| has(old) && !has(new);
    let has_file = |of: &CircuitDocument, kind: &str| of.files.iter().any(|file| file == kind);
    let files = FILES.iter().filter(|(kind, _)| is_lost(&|document| has_file(document, kind)));
    let others = [
        (
            is_lost(&|document| !matches!(&*cell(&document.key_origin), "" | "dev")),
            "the .zkey: the new key only suits development",
        ),
        (
            is_lost(&is_from_ceremony),
            "the origin `ceremony`: it needs a ceremony's .zkey with its .r1cs and .ptau",
        ),
        (
            is_lost(&|document| !matches!(&*cell(&document.preparation), "" | "failed")),
            "the prepared points: `zkpnet circuit prepare` computes new ones",
        ),
        (
            is_lost(&|document| document.has_witness_program),
            "the witness program: worker.programs needs the digest that `zkpnet circuit show` prints",
        ),
        (
            is_lost(&|document| document.inputs.iter().any(|list| !list.is_empty()))
                && !has_file(new, "wasm")
                && has_file(new, "sym") == has_file(old, "sym"),
            "the list of inputs: without --inputs, a witness program gets no JSON",
        ),
    ];
    let others =
        others.into_iter().filter(|(is_lost, _)| *is_lost).map(|(_, text)| text.to_owned());
    files.map(|(kind, result)| format!("the .{kind}: {result}")).chain(others).collect()
}
