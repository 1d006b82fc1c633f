//! Metrics of this process from the operating system, under the names that all Prometheus client
//! libraries use.
//!
//! Most are read from `/proc` on request, and are missing on systems without it.

#![cfg_attr(not(target_os = "linux"), allow(dead_code, reason = "only tests parse `/proc`"))]

use super::page::Page;
use super::{log_queue, table};
use std::fs;
use std::path::Path;
pub use zkpnet_system::Memory;

/// Writes the metrics of this process. Blocks.
pub fn write_process(page: &mut Page) {
    let log_queue::Gap { service, audit } = log_queue::LOG.dropped();
    page.by_label(&table::LOG_LINES_DROPPED, [("service", service), ("audit", audit)]);
    if let Some(process) = ProcessMetrics::read() {
        page.value(&table::PROCESS_CPU, process.cpu_seconds);
        page.value(&table::PROCESS_RESIDENT_MEMORY, process.resident_bytes);
        page.value(&table::PROCESS_VIRTUAL_MEMORY, process.virtual_bytes);
        page.value(&table::PROCESS_THREADS, process.threads);
        if let Some(start) = process.start_seconds {
            page.value(&table::PROCESS_START_TIME, start);
        }
    }
    if let Ok(entries) = fs::read_dir("/proc/self/fd") {
        // Without the descriptor that reads the folder itself.
        page.value(&table::PROCESS_OPEN_FDS, entries.count().saturating_sub(1));
    }
    if let Some(soft) = zkpnet_system::open_files_max() {
        page.value(&table::PROCESS_MAX_FDS, soft);
    }
}

#[derive(Debug, PartialEq)]
struct ProcessMetrics {
    cpu_seconds: f64,
    virtual_bytes: u64,
    resident_bytes: u64,
    threads: u64,
    /// Seconds since 1970.
    start_seconds: Option<f64>,
}

impl ProcessMetrics {
    #[cfg(target_os = "linux")]
    fn read() -> Option<Self> {
        let stat = fs::read_to_string("/proc/self/stat").ok()?;
        let boot = fs::read_to_string("/proc/stat").ok().and_then(|text| boot_time(&text));
        let (ticks, page) = (rustix::param::clock_ticks_per_second(), rustix::param::page_size());
        Self::from_stat(&stat, boot, ticks as f64, page as u64)
    }

    #[cfg(not(target_os = "linux"))]
    const fn read() -> Option<Self> {
        None
    }

    /// Parses `/proc/self/stat`. See proc(5) for the numbers of the fields.
    fn from_stat(
        stat: &str,
        boot_seconds: Option<f64>,
        ticks: f64,
        page_bytes: u64,
    ) -> Option<Self> {
        // The second field is the program's name in parentheses, which may contain any character.
        // The third field follows the last parenthesis.
        let fields: Vec<&str> = stat.rsplit_once(')')?.1.split_whitespace().collect();
        let field = |number: usize| fields.get(number - 3)?.parse::<u64>().ok();
        let (user, system) = (field(14)?, field(15)?);
        let start = field(22)? as f64 / ticks;
        Some(Self {
            cpu_seconds: (user + system) as f64 / ticks,
            virtual_bytes: field(23)?,
            resident_bytes: field(24)?.saturating_mul(page_bytes),
            threads: field(20)?,
            start_seconds: boot_seconds.map(|boot| boot + start),
        })
    }
}

/// Returns when the machine was started, from `/proc/stat`. In seconds since 1970.
fn boot_time(stat: &str) -> Option<f64> {
    stat.lines().find_map(|line| line.strip_prefix("btime "))?.trim().parse().ok()
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DiskSpace {
    /// Bytes that this process may still write.
    pub free_bytes: u64,
    /// The size of the whole file system.
    pub size_bytes: u64,
}

/// Returns the space of the file system that holds `folder`, or `None` if it cannot be read.
/// Blocks.
#[must_use]
pub fn disk_space(folder: &Path) -> Option<DiskSpace> {
    let (free_bytes, size_bytes) = zkpnet_system::free_and_total_bytes(folder).ok()?;
    Some(DiskSpace { free_bytes, size_bytes })
}

/// The space that a file takes on its disk, without its holes. 0 if it is missing. Blocks.
#[must_use]
pub fn occupied_bytes(file: &Path) -> u64 {
    let Ok(about) = file.metadata() else { return 0 };
    #[cfg(unix)]
    return std::os::unix::fs::MetadataExt::blocks(&about).saturating_mul(512).min(about.len());
    #[cfg(not(unix))]
    about.len()
}

/// Returns the memory that this process can use, or `None` if it cannot be read. Blocks.
#[must_use]
pub fn memory() -> Option<Memory> {
    // The system counts the allocator's spare blocks as used.
    zkpnet_allocator::make_way_for(u64::MAX);
    #[cfg(target_os = "linux")]
    return zkpnet_system::memory();
    #[cfg(not(target_os = "linux"))]
    {
        let mut system = sysinfo::System::new();
        system.refresh_memory_specifics(sysinfo::MemoryRefreshKind::nothing().with_ram());
        let size_bytes = system.total_memory();
        // On macOS, sysinfo counts the pages in active use as available.
        let free_bytes = match cfg!(target_os = "macos") {
            true => size_bytes.saturating_sub(system.used_memory()),
            false => system.available_memory(),
        };
        (size_bytes > 0).then_some(Memory { free_bytes, size_bytes })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_programs_name_does_not_shift_the_fields() {
        let stat = "7 (a) b (c) S 1 7 7 0 -1 4194304 100 0 0 0 250 50 0 0 20 0 9 0 1000 4096000 25 \
                    18446744073709551615 1";
        let process =
            ProcessMetrics::from_stat(stat, boot_time("cpu 1 2\nbtime 5000\n"), 100.0, 4096)
                .unwrap();
        let expected = ProcessMetrics {
            cpu_seconds: 3.0,
            virtual_bytes: 4_096_000,
            resident_bytes: 25 * 4096,
            threads: 9,
            start_seconds: Some(5010.0),
        };
        assert_eq!(process, expected);
        assert_eq!(ProcessMetrics::from_stat("7 (a) S 1", None, 100.0, 4096), None);
    }

    #[test]
    fn every_system_tells_its_memory() {
        let Memory { free_bytes, size_bytes } = memory().unwrap();
        assert!(0 < free_bytes && free_bytes < size_bytes && size_bytes < 1 << 50);
    }

    #[test]
    #[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: /proc")]
    fn this_process_takes_memory_and_has_begun_in_the_past() {
        let process = ProcessMetrics::read().unwrap();
        assert!(process.resident_bytes > 0 && process.threads > 0);
        let now = std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH).unwrap();
        let start = process.start_seconds.unwrap();
        assert!(start > 1e9 && start < now.as_secs_f64() + 2.0, "{start}");
    }
}
