//! The compared provers behind one interface: prepare with key and witness, then make one proof for
//! each call.
//!
//! Before the clock starts, a prover may do what a service does once for each circuit: load its key
//! and derive data from it. The witness is known by then too, but the prover receives it while the
//! clock runs, in the form that its own interface takes.

mod arkworks;
mod bellman;
mod bellperson;
mod zkpnet;

use zkpnet_groth16::Instructions;

use crate::circuits::Workload;
use crate::keys::Keys;

#[cfg(test)]
pub use arkworks::Matrices;
pub use arkworks::Replay;
use zkpnet::Tables;

/// A prover that can be selected on the command line.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum ProverName {
    /// bellman 0.14 over bls12_381 0.8
    #[value(name = "bellman-bls12_381")]
    BellmanBls12_381,
    /// bellman 0.14 over blstrs 0.7
    BellmanBlstrs,
    /// bellperson 0.27
    Bellperson,
    /// ark-groth16 0.6 through its usual function, which synthesises rows and witness for each
    /// proof
    Arkworks,
    /// ark-groth16 0.6 with ready matrices and the whole assignment: it does not even compute a
    /// witness
    ArkworksMatrices,
    /// zkpnet
    Zkpnet,
    /// zkpnet with precomputed tables of its key's points, at most 512 MiB
    ZkpnetTables,
    /// zkpnet as it runs on processors with AVX2 and FMA but without AVX512-IFMA, without tables
    ZkpnetAvx2,
    /// The same with tables
    ZkpnetAvx2Tables,
    /// zkpnet as it runs on processors without these instructions, without tables
    ZkpnetPortable,
    /// The same with tables
    ZkpnetPortableTables,
}

/// A prover with its key and its witness.
pub trait Prover {
    /// Makes a proof with fresh randomness, and keeps it for [`Self::check`].
    fn prove(&mut self) -> anyhow::Result<()>;

    /// Fails if the kept proof does not hold for its public inputs, if it also holds for others, or
    /// if there is none.
    fn check(&self) -> anyhow::Result<()>;
}

impl ProverName {
    /// The name on the command line and in results.
    pub fn name(self) -> String {
        clap::ValueEnum::to_possible_value(&self)
            .map_or_else(String::new, |value| value.get_name().to_owned())
    }

    /// Loads the key, which must have been generated, and prepares the prover.
    pub fn prepare(self, workload: Workload, keys: &Keys) -> anyhow::Result<Box<dyn Prover>> {
        Ok(match self {
            Self::BellmanBls12_381 => {
                Box::new(bellman::Bellman::<bls12_381::Bls12>::prepare(workload, keys)?)
            }
            Self::BellmanBlstrs => {
                Box::new(bellman::Bellman::<blstrs::Bls12>::prepare(workload, keys)?)
            }
            Self::Bellperson => Box::new(bellperson::Bellperson::prepare(workload, keys)?),
            Self::Arkworks => {
                Box::new(arkworks::Arkworks::prepare(workload, keys, arkworks::Rows::Synthesised)?)
            }
            Self::ArkworksMatrices => {
                Box::new(arkworks::Arkworks::prepare(workload, keys, arkworks::Rows::Cached)?)
            }
            Self::Zkpnet => zkpnet(workload, keys, Instructions::Best, Tables::Without)?,
            Self::ZkpnetTables => zkpnet(workload, keys, Instructions::Best, Tables::With)?,
            Self::ZkpnetAvx2 => zkpnet(workload, keys, Instructions::Avx2, Tables::Without)?,
            Self::ZkpnetAvx2Tables => zkpnet(workload, keys, Instructions::Avx2, Tables::With)?,
            Self::ZkpnetPortable => {
                zkpnet(workload, keys, Instructions::Portable, Tables::Without)?
            }
            Self::ZkpnetPortableTables => {
                zkpnet(workload, keys, Instructions::Portable, Tables::With)?
            }
        })
    }
}

fn zkpnet(
    workload: Workload,
    keys: &Keys,
    instructions: Instructions,
    tables: Tables,
) -> anyhow::Result<Box<dyn Prover>> {
    // Without AVX2 this would measure the portable prover under another name.
    let has_avx2 = is_x86_feature_detected!("avx2") && is_x86_feature_detected!("fma");
    anyhow::ensure!(
        instructions != Instructions::Avx2 || has_avx2,
        "this processor lacks AVX2 or FMA"
    );
    Ok(Box::new(zkpnet::Zkpnet::prepare(workload, keys, instructions, tables)?))
}
