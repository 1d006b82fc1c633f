//! The layout of GPU time. A command or a record that has some begins with [`NUMBER`] and that
//! time, and goes on as under version 9 of the rules. So all others keep their bytes, and raising
//! the rules converts nothing.

use super::numbered::{Numbered, next};
use crate::command::Command;
use crate::record::Record;
use serde::de::{Error as _, SeqAccess};
use serde::ser::SerializeTuple;

pub(super) const NUMBER: u32 = 70;

pub(super) trait HasGpuTime: Numbered {
    fn gpu_us(&self) -> u64;

    /// `None` for a variant without GPU time.
    fn gpu_us_mut(&mut self) -> Option<&mut u64>;

    fn write_with_gpu_time<S: SerializeTuple>(&self, to: &mut S) -> Result<(), S::Error> {
        if self.gpu_us() > 0 {
            to.serialize_element(&NUMBER)?;
            to.serialize_element(&self.gpu_us())?;
        }
        self.write(to)
    }

    /// Reads what follows [`NUMBER`].
    fn read_with_gpu_time<'de, A: SeqAccess<'de>>(from: &mut A) -> Result<Self, A::Error> {
        let misplaced = || A::Error::custom("GPU time is misplaced");
        let gpu_us = next(from)?;
        let mut value = Self::read(&[next(from)?], from)?.ok_or_else(misplaced)?;
        *value.gpu_us_mut().ok_or_else(misplaced)? = gpu_us;
        Ok(value)
    }
}

impl HasGpuTime for Command {
    fn gpu_us(&self) -> u64 {
        match self {
            Self::Report(report) => report.resource_usage.gpu_us,
            _ => 0,
        }
    }

    fn gpu_us_mut(&mut self) -> Option<&mut u64> {
        match self {
            Self::Report(report) => Some(&mut report.resource_usage.gpu_us),
            _ => None,
        }
    }
}

impl HasGpuTime for Record {
    fn gpu_us(&self) -> u64 {
        match self {
            Self::Task(task) => task.gpu_us,
            Self::Usage(row) => row.totals.gpu_us,
            _ => 0,
        }
    }

    fn gpu_us_mut(&mut self) -> Option<&mut u64> {
        match self {
            Self::Task(task) => Some(&mut task.gpu_us),
            Self::Usage(row) => Some(&mut row.totals.gpu_us),
            _ => None,
        }
    }
}
