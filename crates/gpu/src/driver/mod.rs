//! NVIDIA's driver, which is loaded when a card is first wanted.
//!
//! Kernels come only from this crate. Its tests check that they stay inside their buffers.

// Needed to call the driver.
#![allow(unsafe_code)]

mod queue;

use std::ffi::{CString, c_void};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use cudarc::driver::result::{self, DriverError};
use cudarc::driver::sys::{self, CUdevice_attribute as Attribute, CUresult};

use crate::device::{Device, DeviceError, LoadedKernel, Properties, Queue, Region, STREAMS};
use crate::ir::Kernel;
use crate::ir::ptx::{CAPABILITY_MIN, Ptx};
use crate::threads::{lock, thread_like_current};

/// The longest wait for one call of the driver, which may compile a kernel.
const CALL_WAIT_LIMIT: Duration = Duration::from_secs(120);
/// How often a caller that waits looks whether a proof has given the card up.
const LOOK_INTERVAL: Duration = Duration::from_millis(100);

/// Why a card cannot be opened.
#[derive(Clone, Debug, thiserror::Error, PartialEq, Eq)]
pub enum OpenError {
    #[error("NVIDIA's driver is not installed: its library libcuda cannot be loaded")]
    NoDriver,
    #[error("NVIDIA's driver finds no card")]
    NoCard,
    #[error("there is no card {index}: NVIDIA's driver finds {count}, numbered from 0")]
    NoSuchCard { index: usize, count: usize },
    #[error("the {0} is too old: a card needs compute capability 7.5")]
    TooOld(String),
    #[error(transparent)]
    Device(#[from] DeviceError),
}

impl OpenError {
    /// Whether a later attempt can succeed, as when another process has freed the card's memory.
    pub const fn may_pass(&self) -> bool {
        matches!(self, Self::Device(_))
    }
}

impl From<DriverError> for DeviceError {
    fn from(error: DriverError) -> Self {
        if error.0 == CUresult::CUDA_ERROR_OUT_OF_MEMORY {
            return Self::OutOfMemory;
        }
        let name =
            error.error_name().map_or("an unknown error".into(), |name| name.to_string_lossy());
        Self::Driver(name.into_owned())
    }
}

impl From<DriverError> for OpenError {
    fn from(error: DriverError) -> Self {
        if error.0 == CUresult::CUDA_ERROR_NO_DEVICE {
            Self::NoCard
        } else {
            Self::Device(error.into())
        }
    }
}

/// Where cards come from.
pub trait Driver: Send + Sync {
    fn count(&self) -> Result<usize, OpenError>;
    /// The index is below the count.
    fn open(&self, index: usize) -> Result<Arc<dyn Device>, OpenError>;
}

/// The real driver.
pub struct Cuda;

impl Driver for Cuda {
    fn count(&self) -> Result<usize, OpenError> {
        // SAFETY: this loads the driver's library, whose initialisation has no precondition.
        if !unsafe { sys::is_culib_present() } {
            return Err(OpenError::NoDriver);
        }
        result::init()?;
        Ok(result::device::get_count()? as usize)
    }

    fn open(&self, index: usize) -> Result<Arc<dyn Device>, OpenError> {
        let device = result::device::get(index as i32)?;
        let name = result::device::get_name(device)?;
        // SAFETY: the driver has returned this device.
        let get = |attribute| unsafe { result::device::get_attribute(device, attribute) };
        let major = get(Attribute::CU_DEVICE_ATTRIBUTE_COMPUTE_CAPABILITY_MAJOR)?;
        let minor = get(Attribute::CU_DEVICE_ATTRIBUTE_COMPUTE_CAPABILITY_MINOR)?;
        if 10 * major + minor < CAPABILITY_MIN as i32 {
            return Err(OpenError::TooOld(name));
        }
        let multiprocessors = get(Attribute::CU_DEVICE_ATTRIBUTE_MULTIPROCESSOR_COUNT)? as u32;
        // SAFETY: as above.
        let memory_bytes = unsafe { result::device::total_mem(device) }? as u64;
        // SAFETY: as above. The context is never released, so it outlives all its handles.
        let handle = Handle(unsafe { result::primary_ctx::retain(device) }?);
        let context = Context { handle, kernels: Mutex::default(), is_abandoned: false.into() };
        let properties = Properties { name, memory_bytes, multiprocessors };
        Ok(Arc::new(Card { properties, context: Arc::new(context) }))
    }
}

/// A pointer to an object of the driver.
#[derive(Clone, Copy)]
struct Handle<T>(T);

// SAFETY: the driver's objects may be used from any thread that has their context.
unsafe impl<T> Send for Handle<*mut T> {}
// SAFETY: as above. The driver has its own locks.
unsafe impl<T> Sync for Handle<*mut T> {}

struct Context {
    handle: Handle<sys::CUcontext>,
    kernels: Mutex<Vec<Entry>>,
    is_abandoned: AtomicBool,
}

#[derive(Clone, Copy)]
struct Entry {
    function: Handle<sys::CUfunction>,
    /// The numbers of its buffers and of its other arguments.
    signature: [usize; 2],
}

impl Context {
    /// Runs calls of the driver in this context. The thread's own context is restored afterwards,
    /// because a library's caller may use CUDA too.
    fn enter<T>(&self, calls: impl FnOnce() -> Result<T, DriverError>) -> Result<T, DeviceError> {
        if self.is_abandoned.load(Ordering::Relaxed) {
            return Err(DeviceError::Hang);
        }
        // SAFETY: the context is never released.
        unsafe { sys::cuCtxPushCurrent_v2(self.handle.0) }.result()?;
        let outcome = calls();
        // SAFETY: the driver writes one pointer.
        unsafe { sys::cuCtxPopCurrent_v2(&mut std::ptr::null_mut()) }.result()?;
        Ok(outcome?)
    }

    /// As [`Self::enter`], for calls that may wait for running kernels. They get a thread of their
    /// own, which is left behind if the card hangs.
    fn enter_apart<T: Send + 'static>(
        self: &Arc<Self>,
        calls: impl FnOnce() -> Result<T, DriverError> + Send + 'static,
    ) -> Result<T, DeviceError> {
        let context = Arc::clone(self);
        let (sender, outcome) = mpsc::channel();
        let work = move || drop(sender.send(context.enter(calls)));
        thread_like_current().spawn(work).map_err(|_| DeviceError::OutOfMemory)?;
        for _ in 0..CALL_WAIT_LIMIT.div_duration_f32(LOOK_INTERVAL) as u32 {
            match outcome.recv_timeout(LOOK_INTERVAL) {
                Ok(outcome) => return outcome,
                Err(RecvTimeoutError::Timeout) if !self.is_abandoned.load(Ordering::Relaxed) => {}
                Err(_) => break,
            }
        }
        self.is_abandoned.store(true, Ordering::Relaxed);
        Err(DeviceError::Hang)
    }
}

struct Card {
    properties: Properties,
    context: Arc<Context>,
}

impl Device for Card {
    fn properties(&self) -> &Properties {
        &self.properties
    }

    fn load(&self, kernel: Kernel) -> Result<LoadedKernel, DeviceError> {
        let text = format!("{}\0", Ptx(&kernel));
        let name = CString::new(kernel.name).unwrap_or_default();
        // SAFETY: the text ends with a zero, and the module is never unloaded.
        let function = self.context.enter_apart(move || unsafe {
            let module = result::module::load_data(text.as_ptr().cast::<c_void>())?;
            result::module::get_function(module, name).map(Handle)
        })?;
        let mut kernels = lock(&self.context.kernels);
        kernels.push(Entry { function, signature: [kernel.buffers, kernel.arguments] });
        Ok(LoadedKernel(kernels.len() - 1))
    }

    fn allocate(&self, bytes: usize) -> Result<Region, DeviceError> {
        // SAFETY: the host never reads this memory as values of Rust.
        let address =
            self.context.enter_apart(move || unsafe { result::malloc_sync(bytes.max(1)) })?;
        Ok(Region { address, bytes })
    }

    fn free(&self, region: Region) {
        // SAFETY: the driver checks the address, and waits for the kernels that may use it.
        drop(self.context.enter_apart(move || unsafe { result::free_sync(region.address) }));
    }

    fn write(&self, to: Region, bytes: Vec<u8>) -> Result<(), DeviceError> {
        assert_eq!(to.bytes, bytes.len());
        // SAFETY: the driver has read the bytes when the copy returns. It has then only staged
        // them, so this waits for the default stream, which no queue uses.
        self.context.enter_apart(move || unsafe {
            result::memcpy_htod_sync(to.address, &bytes)?;
            result::stream::synchronize(result::stream::null())
        })
    }

    fn queue(&self, transfers: [usize; STREAMS]) -> Result<Box<dyn Queue>, DeviceError> {
        Ok(Box::new(queue::Streams::new(Arc::clone(&self.context), transfers)?))
    }

    fn abandon(&self) {
        self.context.is_abandoned.store(true, Ordering::Relaxed);
    }
}
