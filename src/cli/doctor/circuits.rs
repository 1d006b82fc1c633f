//! Lists the circuits that still depend on BN254.

use super::{Report, Status};
use crate::client::{CallError, Client, decode};
use crate::examination::HEALTH_LIMIT;
use zkpnet_api::{CircuitDocument, CircuitListResponse};
use zkpnet_circom::Curve;

pub(super) fn check_circuits(client: &Client, report: &mut Report) {
    match client.list_within("circuits", HEALTH_LIMIT).and_then(|list| decode(&list)) {
        Ok(CircuitListResponse { circuits, .. }) => judge(&circuits, report),
        // The check of the workers has said what credential is missing.
        Err(CallError::Problem { status: 401 | 403, .. }) => {}
        Err(error) => report.add(Status::Warning, "circuits", error.to_string(), "try again"),
    }
}

fn judge(circuits: &[CircuitDocument], report: &mut Report) {
    let on_bn254 = circuits.iter().filter(|circuit| circuit.curve == Curve::Bn254.as_str());
    let names = Vec::from_iter(on_bn254.map(|circuit| circuit.circuit.as_str()));
    if let Some(advice) = Curve::Bn254.warning().filter(|_| !names.is_empty()) {
        report.add(Status::Warning, "circuits", format!("on BN254: {}", names.join(", ")), advice);
    }
    for CircuitDocument { circuit, bn254_parts, .. } in circuits {
        if let Some(parts) = bn254_parts {
            let found = format!("{circuit} is on BLS12-381, and has parts for BN254: {parts}");
            let advice = "`zkpnet circuit show` says what replaces each";
            report.add(Status::Warning, "circuits", found, advice);
        }
    }
}
