//! A device that interprets kernels on the CPU, and that fails on request.
//!
//! It is a crate of the tests, so no release can prove with it. Commands run when they are
//! submitted. Each gets a vector clock, which shows whether a real card could have run two of them
//! at the same time.

#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

mod memory;
mod thread;

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use zkpnet_algebra::wiped::Wiped;
use zkpnet_gpu::backend::Tuning;
use zkpnet_gpu::cards::{Cards, Choice};
use zkpnet_gpu::device::{
    Command, Device, DeviceError, LoadedKernel, Properties, Queue, Region, STREAMS,
};
use zkpnet_gpu::driver::{Driver, OpenError};
use zkpnet_gpu::ir::Kernel;

use self::memory::{Actor, Clock, Kind, Memory};
use self::thread::Launch;

/// Sizes with which a circuit of a few dozen constraints has long rows and crowded buckets.
pub const TINY: Tuning = Tuning {
    row_terms_max: 3,
    width_max: 5,
    slice_len_min: 2,
    slice_len: 2,
    block_slices: 8,
    wait_limit: Duration::from_millis(50),
    pause: Duration::from_secs(3600),
    start: Duration::from_secs(3600),
    proof_min: Duration::ZERO,
};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// Downloads of points have a wrong bit.
    WrongResult,
    /// Launches fail.
    Error,
    /// Streams never become idle.
    Hang,
}

/// Clones are the same device.
#[derive(Clone)]
pub struct Interpreter {
    properties: Properties,
    state: Arc<Mutex<State>>,
}

#[derive(Default)]
struct State {
    memory: Memory,
    bytes_max: Option<usize>,
    kernels: Vec<Arc<Kernel>>,
    /// The clock of each stream. The first is the host's.
    clocks: Vec<Clock>,
    fault: Option<Fault>,
    uploads: usize,
}

impl Default for Interpreter {
    fn default() -> Self {
        let properties =
            Properties { name: "interpreter".into(), memory_bytes: 1 << 30, multiprocessors: 2 };
        let state = State { clocks: vec![vec![0]], ..State::default() };
        Self { properties, state: Arc::new(Mutex::new(state)) }
    }
}

impl Interpreter {
    pub fn device(&self) -> Arc<dyn Device> {
        Arc::new(self.clone())
    }

    /// The cards of a process that demands this one. Its sizes suit circuits of any size.
    pub fn cards(&self) -> Arc<Cards> {
        let tuning = Tuning { pause: TINY.pause, ..Tuning::default() };
        Cards::new(
            Choice::Gpu,
            Box::new(Interpreters(vec![self.clone()])),
            tuning,
            Box::new(|_| {}),
        )
    }

    pub fn set_fault(&self, fault: Option<Fault>) {
        self.state().fault = fault;
    }

    pub fn limit_memory(&self, bytes_max: usize) {
        self.state().bytes_max = Some(bytes_max);
    }

    pub fn used_bytes(&self) -> usize {
        self.state().memory.used_bytes()
    }

    /// The words that depend on a witness, and are in memory or were freed without being wiped.
    pub fn secret_words(&self) -> usize {
        self.state().memory.secret_words()
    }

    /// The witnesses that it has got, including those of self-tests.
    pub fn uploads(&self) -> usize {
        self.state().uploads
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    /// Orders what comes later in `stream` after what `other` has got so far.
    fn order(&mut self, stream: usize, other: usize) {
        let streams = self.clocks.len();
        let other = self.clocks[other].clone();
        let clock = &mut self.clocks[stream];
        clock.resize(streams, 0);
        clock.iter_mut().zip(other).for_each(|(own, other)| *own = other.max(*own));
    }

    /// The clock of a stream's next command.
    fn tick(&mut self, stream: usize) -> Clock {
        self.order(stream, 0);
        self.clocks[stream][stream] += 1;
        self.clocks[stream].clone()
    }
}

fn words(bytes: &[u8]) -> Vec<u32> {
    bytes.as_chunks().0.iter().copied().map(u32::from_le_bytes).collect()
}

impl Device for Interpreter {
    fn properties(&self) -> &Properties {
        &self.properties
    }

    fn load(&self, kernel: Kernel) -> Result<LoadedKernel, DeviceError> {
        let kernels = &mut self.state().kernels;
        kernels.push(Arc::new(kernel));
        Ok(LoadedKernel(kernels.len() - 1))
    }

    fn allocate(&self, bytes: usize) -> Result<Region, DeviceError> {
        let mut state = self.state();
        match state.bytes_max.is_some_and(|bytes_max| state.memory.used_bytes() + bytes > bytes_max)
        {
            true => Err(DeviceError::OutOfMemory),
            false => Ok(state.memory.allocate(bytes)),
        }
    }

    fn free(&self, region: Region) {
        self.state().memory.free(region);
    }

    fn write(&self, to: Region, bytes: Vec<u8>) -> Result<(), DeviceError> {
        let mut state = self.state();
        let actor = Actor { name: "the host", stream: 0, clock: &state.tick(0), thread: 0 };
        state.memory.write(actor, to, Kind::Write, &words(&bytes), false);
        Ok(())
    }

    fn queue(&self, capacities: [usize; STREAMS]) -> Result<Box<dyn Queue>, DeviceError> {
        let clocks = &mut self.state().clocks;
        let first = clocks.len();
        clocks.resize(first + STREAMS, Clock::new());
        Ok(Box::new(Streams {
            device: self.clone(),
            first,
            capacities,
            transfers: Default::default(),
        }))
    }

    fn abandon(&self) {}
}

struct Streams {
    device: Interpreter,
    first: usize,
    capacities: [usize; STREAMS],
    transfers: [Option<Vec<u8>>; STREAMS],
}

impl Queue for Streams {
    fn submit(&mut self, stream: usize, command: Command<'_>) -> Result<(), DeviceError> {
        let mut transfer = |region: Region, bytes: Vec<u8>| {
            assert!(region.bytes <= self.capacities[stream], "a transfer is too large");
            assert!(self.transfers[stream].replace(bytes).is_none(), "a stream has two transfers");
        };
        let state = &mut *self.device.state();
        let stream = self.first + stream;
        let clock = &state.tick(stream);
        let actor = Actor { name: "a transfer", stream: stream as u32, clock, thread: 0 };
        match command {
            Command::Upload { to, bytes } => {
                state.uploads += 1;
                state.memory.write(actor, to, Kind::Write, &words(bytes), true);
                transfer(to, Vec::new());
            }
            Command::Download(from) => {
                let (mut words, _) = state.memory.read(actor, from, Kind::Read);
                words[0] ^= u32::from(state.fault == Some(Fault::WrongResult) && words.len() > 1);
                transfer(from, words.into_iter().flat_map(u32::to_le_bytes).collect());
            }
            Command::Clear(region) => {
                state.memory.write(actor, region, Kind::Write, &vec![0; region.bytes / 4], false);
            }
            Command::Wipe(region) => state.memory.wipe(actor, region),
            Command::After(other) => state.order(stream, self.first + other),
            Command::Launch { .. } if state.fault == Some(Fault::Error) => {
                return Err(DeviceError::Driver("CUDA_ERROR_LAUNCH_FAILED".into()));
            }
            Command::Launch { kernel, threads, buffers, arguments } => {
                let kernel = &*state.kernels[kernel.0];
                let actor = Actor { name: &kernel.name, ..actor };
                let launch =
                    Launch { kernel, buffers, arguments, memory: &mut state.memory, actor };
                launch.run(threads, clock[stream].wrapping_mul(0x85eb_ca6b));
            }
        }
        Ok(())
    }

    fn poll(&mut self, stream: usize) -> Result<Option<Wiped<u8>>, DeviceError> {
        let mut state = self.device.state();
        if state.fault == Some(Fault::Hang) {
            return Ok(None);
        }
        state.order(0, self.first + stream);
        Ok(Some(Wiped::of(self.transfers[stream].take().unwrap_or_default(), 0)))
    }
}

/// A driver with these cards.
pub struct Interpreters(pub Vec<Interpreter>);

impl Driver for Interpreters {
    fn count(&self) -> Result<usize, OpenError> {
        Ok(self.0.len())
    }

    fn open(&self, index: usize) -> Result<Arc<dyn Device>, OpenError> {
        Ok(self.0[index].device())
    }
}
