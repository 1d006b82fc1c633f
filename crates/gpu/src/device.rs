//! What the back end needs of a device. The driver implements it, and so does the tests'
//! interpreter. So the tests run the same host code as a card does.

use std::sync::Arc;

use thiserror::Error;
use zkpnet_algebra::wiped::Wiped;

use crate::ir::Kernel;

/// The streams of a [`Queue`]. Earlier ones get free multiprocessors first.
pub const STREAMS: usize = 4;

/// Why a device has not done its work. No message contains a value of the witness.
#[derive(Clone, Debug, Error, PartialEq, Eq)]
pub enum DeviceError {
    #[error("it has too little free memory")]
    OutOfMemory,
    #[error("it does not answer")]
    Hang,
    #[error("it has computed a wrong result")]
    WrongResult,
    #[error("it takes no key in bellman's format")]
    KeyFormat,
    #[error("the driver reports {0}")]
    Driver(String),
}

impl DeviceError {
    /// The name in metrics and in the API.
    pub const fn cause(&self) -> &'static str {
        match self {
            Self::OutOfMemory => "memory",
            Self::Hang => "hang",
            Self::WrongResult => "wrong_result",
            Self::KeyFormat | Self::Driver(_) => "error",
        }
    }
}

#[derive(Clone, Debug)]
pub struct Properties {
    pub name: String,
    pub memory_bytes: u64,
    pub multiprocessors: u32,
}

/// A range of the device's memory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Region {
    pub address: u64,
    pub bytes: usize,
}

impl Region {
    /// # Panics
    /// If the part is not inside this region.
    #[must_use]
    pub fn part(self, offset: usize, bytes: usize) -> Self {
        assert!(offset + bytes <= self.bytes, "{bytes} bytes at {offset} of {self:?}");
        Self { address: self.address + offset as u64, bytes }
    }
}

/// Names a kernel that a device has loaded. It stays loaded as long as the device.
#[derive(Clone, Copy, Debug)]
pub struct LoadedKernel(pub usize);

/// Every call ends after a bounded time, even if the device hangs.
pub trait Device: Send + Sync {
    fn properties(&self) -> &Properties;
    fn load(&self, kernel: Kernel) -> Result<LoadedKernel, DeviceError>;
    /// The memory has any content. It is aligned for every access.
    fn allocate(&self, bytes: usize) -> Result<Region, DeviceError>;
    fn free(&self, region: Region);
    /// Copies data that is not secret, and waits for that.
    fn write(&self, to: Region, bytes: Vec<u8>) -> Result<(), DeviceError>;
    /// Takes the bytes of each stream's largest transfer.
    fn queue(&self, transfers: [usize; STREAMS]) -> Result<Box<dyn Queue>, DeviceError>;
    /// Gives the device up after a hang. Nothing is freed from then on, because that would wait.
    fn abandon(&self);
}

/// [`STREAMS`] streams. Each runs its commands in order, and independently of the others. No call
/// waits for the device.
pub trait Queue: Send {
    fn submit(&mut self, stream: usize, command: Command<'_>) -> Result<(), DeviceError>;
    /// `None` while the stream is busy. Afterwards, what it has downloaded. The host's copies of
    /// its transfer are wiped then.
    fn poll(&mut self, stream: usize) -> Result<Option<Wiped<u8>>, DeviceError>;
}

/// A stream has at most one upload or download until it is found idle.
#[derive(Clone, Copy)]
pub enum Command<'a> {
    Upload {
        to: Region,
        bytes: &'a [u8],
    },
    Download(Region),
    /// Writes zeros that a kernel will read.
    Clear(Region),
    /// Overwrites secrets. No kernel may rely on the content afterwards.
    Wipe(Region),
    /// Waits for the commands that another stream has got so far.
    After(usize),
    Launch {
        kernel: LoadedKernel,
        threads: u32,
        buffers: &'a [Region],
        arguments: &'a [u32],
    },
}

/// Memory that is freed when this is dropped.
pub(crate) struct Allocation {
    device: Arc<dyn Device>,
    pub region: Region,
}

impl Allocation {
    pub(crate) fn new(device: &Arc<dyn Device>, bytes: usize) -> Result<Self, DeviceError> {
        Ok(Self { region: device.allocate(bytes)?, device: Arc::clone(device) })
    }

    pub(crate) fn with_content(
        device: &Arc<dyn Device>,
        bytes: Vec<u8>,
    ) -> Result<Self, DeviceError> {
        let allocation = Self::new(device, bytes.len())?;
        device.write(allocation.region, bytes)?;
        Ok(allocation)
    }
}

impl Drop for Allocation {
    fn drop(&mut self) {
        self.device.free(self.region);
    }
}

/// Words in the order of bytes that devices have.
pub(crate) fn bytes_of(words: impl IntoIterator<Item = u32>) -> Vec<u8> {
    words.into_iter().map(u32::to_le_bytes).collect::<Vec<_>>().into_flattened()
}
