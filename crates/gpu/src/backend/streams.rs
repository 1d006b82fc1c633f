//! Submits a proof's commands, and waits for them.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use zkpnet_algebra::wiped::Wiped;

use super::Program;
use crate::device::{Command, Device, DeviceError, Queue, Region};
use crate::kernels::KernelId;

/// The pause between two looks at the device. A call that blocks could not notice a hang. A worker
/// also sees from these looks that the proof's thread is alive.
const POLL_INTERVAL: Duration = Duration::from_micros(20);

/// The time of each phase of a proof.
pub type Profile = BTreeMap<&'static str, Duration>;

pub(super) struct Streams<'a> {
    pub program: &'a Program,
    pub queue: &'a mut dyn Queue,
    pub profile: Option<&'a mut Profile>,
}

impl Streams<'_> {
    pub(super) fn submit(
        &mut self,
        stream: usize,
        command: Command<'_>,
    ) -> Result<(), DeviceError> {
        self.queue.submit(stream, command)
    }

    pub(super) fn launch(
        &mut self,
        stream: usize,
        id: KernelId,
        threads: usize,
        buffers: &[Region],
        arguments: &[u32],
    ) -> Result<(), DeviceError> {
        if threads == 0 {
            return Ok(());
        }
        let kernel = self.program.kernel(id);
        let launch = Command::Launch { kernel, threads: threads as u32, buffers, arguments };
        self.timed(stream, id.phase(), launch)
    }

    /// As [`Self::submit`], for a command that counts in a profile.
    pub(super) fn timed(
        &mut self,
        stream: usize,
        phase: &'static str,
        command: Command<'_>,
    ) -> Result<(), DeviceError> {
        let Some(profile) = &mut self.profile else { return self.queue.submit(stream, command) };
        let began = Instant::now();
        self.queue.submit(stream, command)?;
        // Most kernels are shorter than a pause.
        while self.queue.poll(stream)?.is_none() {
            if began.elapsed() > self.program.tuning.wait_limit {
                return Err(DeviceError::Hang);
            }
        }
        *profile.entry(phase).or_default() += began.elapsed();
        Ok(())
    }

    /// Waits until one of the streams is idle. Returns it, with its download.
    pub(super) fn wait(&mut self, streams: &[usize]) -> Result<(usize, Wiped<u8>), DeviceError> {
        wait_for(&*self.program.device, self.queue, streams, self.program.tuning.wait_limit)
    }
}

/// As [`Streams::wait`]. A device that takes longer than `patience` is given up.
pub(crate) fn wait_for(
    device: &dyn Device,
    queue: &mut dyn Queue,
    streams: &[usize],
    wait_limit: Duration,
) -> Result<(usize, Wiped<u8>), DeviceError> {
    let began = Instant::now();
    loop {
        // A process that was paused looks once more before it blames the device.
        let is_late = began.elapsed() > wait_limit;
        for stream in streams {
            if let Some(download) = queue.poll(*stream)? {
                return Ok((*stream, download));
            }
        }
        if is_late {
            device.abandon();
            return Err(DeviceError::Hang);
        }
        std::thread::sleep(POLL_INTERVAL);
    }
}
