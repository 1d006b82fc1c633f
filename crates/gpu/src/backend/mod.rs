//! A key in a device's memory, and proofs with it. Only the witness goes in, and only sums come
//! out. Nothing here names CUDA.

mod key;
mod matrices;
mod msm;
mod program;
mod proof;
mod quotient;
mod streams;

use std::sync::{Arc, Condvar, Mutex, PoisonError};
use std::time::Duration;

use zkpnet_circom::Witness;
use zkpnet_groth16_core::Job;
use zkpnet_groth16_core::Prover;
use zkpnet_groth16_core::backend::{Backend, Sums};

use self::key::Key;
pub use self::program::Program;
use self::proof::Workspace;
pub use self::streams::Profile;
pub(crate) use self::streams::wait_for;
use crate::device::DeviceError;
use crate::ir::BLOCK_THREADS;
use crate::threads::lock;

/// The proofs of one key that overlap on a device. While the host prepares one, the other runs.
const WORKSPACES_MAX: usize = 2;
/// The bytes of a scalar.
const SCALAR: usize = 32;

/// Sizes and times that change how long a proof takes, and nothing else. Tests choose tiny ones, so
/// that a small circuit takes every path.
#[derive(Clone, Copy, Debug)]
pub struct Tuning {
    /// Longer rows of a matrix are summed in parts.
    pub row_terms_max: usize,
    /// The bits of a window.
    pub width_max: u32,
    /// The fewest and the preferred number of entries that a thread of an MSM adds up.
    pub slice_len_min: u32,
    pub slice_len: u32,
    /// The threads for each multiprocessor and resident block.
    pub block_slices: u32,
    /// After this time, a proof counts as hanging.
    pub wait_limit: Duration,
    /// A card is not used for this time after its first fault.
    pub pause: Duration,
    /// What it costs to start a card whose kernels the driver has compiled before.
    pub start: Duration,
    /// The time of the smallest proof on a card.
    pub proof_min: Duration,
}

impl Default for Tuning {
    fn default() -> Self {
        Self {
            row_terms_max: 32,
            width_max: 20,
            slice_len_min: 8,
            slice_len: 64,
            block_slices: BLOCK_THREADS,
            wait_limit: Duration::from_secs(60),
            pause: Duration::from_secs(15),
            start: Duration::from_millis(1000),
            proof_min: Duration::from_millis(3),
        }
    }
}

/// Why a device has no sums for a witness.
#[derive(Debug, PartialEq, Eq)]
pub enum Failure {
    /// The witness is for another circuit, or breaks a constraint. The CPU can say more.
    Rejected,
    Stopped,
    Device(DeviceError),
}

impl From<DeviceError> for Failure {
    fn from(error: DeviceError) -> Self {
        Self::Device(error)
    }
}

/// A key that stays on a device between proofs.
pub struct Resident {
    workspaces: Mutex<Workspaces>,
    returned: Condvar,
    key: Key,
}

struct Workspaces {
    idle: Vec<Workspace>,
    /// Including those in use.
    count: usize,
}

/// A workspace in use. One that is not put back is not used again.
struct Borrowed<'a> {
    resident: &'a Resident,
    back: Option<Workspace>,
}

impl Drop for Borrowed<'_> {
    fn drop(&mut self) {
        let mut workspaces = lock(&self.resident.workspaces);
        workspaces.count -= usize::from(self.back.is_none());
        workspaces.idle.extend(self.back.take());
        self.resident.returned.notify_all();
    }
}

impl Resident {
    /// Copies a key to the device, and reserves the memory for one proof.
    pub fn new(program: &Arc<Program>, prover: &Prover) -> Result<Self, DeviceError> {
        let key = prover.plain_key().ok_or(DeviceError::KeyFormat)?;
        let key = Key::upload(program, &key)?;
        let workspaces = Workspaces { idle: vec![Workspace::new(&key)?], count: 1 };
        Ok(Self { workspaces: Mutex::new(workspaces), returned: Condvar::new(), key })
    }

    /// As [`Backend::sums`]. With a profile, kernels run one at a time, and it gets their times.
    pub fn profiled_sums(
        &self,
        witness: &Witness,
        job: Job<'_>,
        profile: Option<&mut Profile>,
    ) -> Result<Sums, Failure> {
        if witness.curve() != self.key.program.curve || witness.values().len() != self.key.wires {
            return Err(Failure::Rejected);
        }
        let (mut borrowed, mut workspace) = self.borrow()?;
        let sums = match job.stop.is_stopped() {
            true => Err(Failure::Stopped),
            false => workspace.prove(&self.key, witness, job.clock, profile),
        };
        if !matches!(sums, Err(Failure::Device(_))) {
            borrowed.back = Some(workspace);
        }
        sums
    }

    /// Takes an idle workspace, makes another, or waits for one. Each proof's wait is bounded.
    fn borrow(&self) -> Result<(Borrowed<'_>, Workspace), DeviceError> {
        let mut count_max = WORKSPACES_MAX;
        let mut workspaces = lock(&self.workspaces);
        loop {
            if workspaces.idle.is_empty() && workspaces.count < count_max {
                match Workspace::new(&self.key) {
                    Ok(workspace) => {
                        workspaces.idle.push(workspace);
                        workspaces.count += 1;
                    }
                    Err(DeviceError::OutOfMemory) if workspaces.count > 0 => count_max = 1,
                    Err(error) => return Err(error),
                }
            }
            if let Some(workspace) = workspaces.idle.pop() {
                return Ok((Borrowed { resident: self, back: None }, workspace));
            }
            workspaces = self.returned.wait(workspaces).unwrap_or_else(PoisonError::into_inner);
        }
    }
}

impl Backend for Resident {
    type Error = Failure;

    fn sums(&self, witness: &Witness, job: Job<'_>) -> Result<Sums, Failure> {
        self.profiled_sums(witness, job, None)
    }

    fn resident_bytes(&self) -> u64 {
        (self.key.bytes() + lock(&self.workspaces).count * Workspace::bytes(&self.key)) as u64
    }
}
