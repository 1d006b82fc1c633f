//! Programs for the workers of a cluster: a prover for each circuit of the load, and all that the
//! acceptance test can use.

use super::circuits::{LARGE, SMALL, WIDE};
use crate::acceptance::{age_check, wide_circuit};
use std::path::Path;
use zkpnet_test_support::programs::Programs;
use zkpnet_test_support::zkpnet;

pub(super) fn install(folder: &Path) -> Programs {
    let mut programs = Programs::new(folder, Path::new(zkpnet().get_program()));
    programs.bind("default", &age_check("circuit.zkey"), Some(&age_check("own.wasm")));
    let file = folder.join("circuit.r1cs");
    for constraints in [SMALL.r1cs(), LARGE.r1cs(), WIDE.r1cs(), wide_circuit()] {
        std::fs::write(&file, constraints).unwrap();
        programs.bind("default", &file, None);
    }
    programs
}
