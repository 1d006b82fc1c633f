//! zkpnet's prover, through the product's own interface. Circuits and keys are bellman's,
//! everything else is not.
//!
//! This prover checks every constraint on the witness before it proves, and its times include that.
//! No other prover does it.

use std::time::Duration;

use anyhow::Context;
use bellman::groth16::{Parameters, Proof};
use blstrs::{Bls12, Scalar};
use rand_core::OsRng;
use zkpnet_groth16::bls12_381::Prover as Groth16;
use zkpnet_groth16::{Instructions, MemoryBound, Stop};

use super::Prover;
use super::bellman::Statement;
use crate::circuits::{AnyCircuit, Witness, Workload};
use crate::keys::Keys;

/// Memory for tables of the key's points: the default of `prover.tables_memory_bytes_max`.
const TABLE_BYTES_MAX: u64 = 512 << 20;

/// Whether multiples of the key's points are precomputed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Tables {
    Without,
    With,
}

pub(super) struct Zkpnet {
    circuit: AnyCircuit<Scalar>,
    prover: Groth16,
    /// Kept because the product keeps them too: the measured memory must include them.
    _parameters: Parameters<Bls12>,
    statement: Statement<Bls12>,
    proof: Option<Proof<Bls12>>,
}

impl Zkpnet {
    pub(super) fn prepare(
        workload: Workload,
        keys: &Keys,
        instructions: Instructions,
        tables: Tables,
    ) -> anyhow::Result<Self> {
        let circuit = workload.circuit(Witness::Known)?;
        let parameters = keys.bellman(workload)?;
        let blank = workload.circuit(Witness::Blank)?;
        let prover = Groth16::with_instructions(blank, &parameters, instructions)?;
        if tables == Tables::With {
            prover.make_tables(&parameters, TABLE_BYTES_MAX);
        }
        let statement = Statement::new(&circuit, &parameters)?;
        Ok(Self { circuit, prover, _parameters: parameters, statement, proof: None })
    }
}

impl Prover for Zkpnet {
    fn prove(&mut self) -> anyhow::Result<()> {
        // The other provers' times include no verification either.
        let (circuit, any, clock) = (self.circuit.clone(), MemoryBound::ANY, || Duration::ZERO);
        let made = self.prover.prove_unverified(circuit, &mut OsRng, &any, &Stop::new(), &clock)?;
        self.proof = Some(made.proof);
        Ok(())
    }

    fn check(&self) -> anyhow::Result<()> {
        self.statement.check(self.proof.as_ref().context("there is no proof yet")?)
    }
}
