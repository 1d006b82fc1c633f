//! Checks that a device computes what the CPU does, and measures it.

mod circuit;
mod limits;
mod operations;

use std::sync::Arc;
use std::time::{Duration, Instant};

use rand_chacha::ChaCha20Rng;
use rand_core::SeedableRng;
use thiserror::Error;
use zkpnet_circom::Witness;
use zkpnet_groth16_core::backend::Backend;
use zkpnet_groth16_core::{Job, Prover, Stop};

pub use self::circuit::{DenseCircuit, SetupError};
pub use self::limits::{Limits, measure_limits};
pub use self::operations::check_operations;
use crate::backend::{Failure, Profile, Program, Resident, Tuning, wait_for};
use crate::device::{Allocation, Command, Device, DeviceError};
use crate::ir::Kernel;

/// The self-test's domain. Its NTTs take passes of two sizes.
const SELF_TEST_LOG_SIZE: u32 = 4;

#[derive(Debug, Error)]
pub enum CheckError {
    #[error("it computes wrong results for {0}")]
    Operation(String),
    #[error(transparent)]
    Device(#[from] DeviceError),
    #[error("the CPU cannot prove the circuit: {0}")]
    Host(#[from] SetupError),
}

impl From<Failure> for CheckError {
    fn from(failure: Failure) -> Self {
        match failure {
            Failure::Device(error) => error.into(),
            Failure::Rejected | Failure::Stopped => DeviceError::WrongResult.into(),
        }
    }
}

/// The times of verified proofs of one witness. Each is a median, except that of the upload.
#[derive(Clone, Debug)]
pub struct Comparison {
    pub cpu: Duration,
    pub upload: Duration,
    pub device: Duration,
    /// From a proof whose kernels run one at a time.
    pub phases: Profile,
    pub device_bytes: u64,
}

/// Compares the sums of a tiny proof with the CPU's.
pub fn self_test(program: &Arc<Program>) -> Result<(), CheckError> {
    let circuit = DenseCircuit::new(program.curve, SELF_TEST_LOG_SIZE)?;
    let prover = circuit.prover()?;
    let stop = Stop::new();
    let job = Job::new(&stop, &|| Duration::ZERO);
    let expected = prover.sums(&circuit.witness, job).map_err(SetupError::from)?;
    let found = Resident::new(program, &prover)?.sums(&circuit.witness, job)?;
    if found.points[..] == expected.points[..] {
        Ok(())
    } else {
        Err(DeviceError::WrongResult.into())
    }
}

/// Proves on the CPU and on the device, so many times each, with the same blinding. All proofs
/// must be equal.
pub fn compare(
    program: &Arc<Program>,
    prover: &Prover,
    witness: &Witness,
    [on_cpu, on_device]: [usize; 2],
) -> Result<Comparison, CheckError> {
    let stop = Stop::new();
    let job = Job::new(&stop, &|| Duration::ZERO);
    let blinding = || ChaCha20Rng::seed_from_u64(2);
    let mut expected = None;
    let cpu = median(on_cpu, || {
        expected = Some(prover.prove(witness, &mut blinding(), &stop).map_err(SetupError::from)?);
        Ok(())
    })?;
    let began = Instant::now();
    let resident = Resident::new(program, prover)?;
    let upload = began.elapsed();
    let prove = |profile: Option<&mut Profile>| {
        let sums = resident.profiled_sums(witness, job, profile)?;
        let began = Instant::now();
        match prover.finish(&sums, witness, &mut blinding(), &|| Duration::ZERO) {
            Some((proof, _)) if Some(&proof) == expected.as_ref() => Ok(began.elapsed()),
            _ => Err(CheckError::from(DeviceError::WrongResult)),
        }
    };
    let device = median(on_device, || prove(None).map(drop))?;
    let mut phases = Profile::new();
    let on_host = prove(Some(&mut phases))?;
    phases.insert("host", on_host);
    Ok(Comparison { cpu, upload, device, phases, device_bytes: resident.resident_bytes() })
}

fn median(
    rounds: usize,
    mut work: impl FnMut() -> Result<(), CheckError>,
) -> Result<Duration, CheckError> {
    let time = |_| {
        let began = Instant::now();
        work().map(|()| began.elapsed())
    };
    let mut times = (0..rounds.max(1)).map(time).collect::<Result<Vec<_>, _>>()?;
    times.sort_unstable();
    Ok(times[(times.len() - 1) / 2])
}

/// Runs a kernel with an input and an output. Returns the output, and the time of its second run.
fn run(
    device: &Arc<dyn Device>,
    kernel: Kernel,
    threads: usize,
    input: &[u8],
    output_bytes: usize,
) -> Result<(Vec<u8>, Duration), DeviceError> {
    let wait_limit = Tuning::default().wait_limit;
    let input = Allocation::with_content(device, input.to_vec())?;
    let output = Allocation::new(device, output_bytes)?;
    let buffers = &[input.region, output.region];
    let kernel = device.load(kernel)?;
    let mut queue = device.queue([output_bytes, 0, 0, 0])?;
    let mut complete = |command: Command<'_>| {
        let began = Instant::now();
        queue.submit(0, command)?;
        wait_for(&**device, &mut *queue, &[0], wait_limit)
            .map(|(_, bytes)| (bytes, began.elapsed()))
    };
    let launch = Command::Launch { kernel, threads: threads as u32, buffers, arguments: &[] };
    complete(launch)?;
    let (_, time) = complete(launch)?;
    Ok((complete(Command::Download(output.region))?.0.to_vec(), time))
}
