//! Metrics of this process from the operating system, under the names that all Prometheus client
//! libraries use.
//!
//! Most are read from `/proc` on request, and are missing on systems without it.

use super::page::Page;
use super::{log_queue, table};
use std::path::Path;
use std::sync::LazyLock;
pub use zkpnet_system::Memory;

/// Writes the metrics of this process. Blocks.
pub fn write_process(page: &mut Page) {
    let log_queue::Gap { service, audit } = log_queue::LOG.dropped();
    page.by_label(&table::LOG_LINES_DROPPED, [("service", service), ("audit", audit)]);
    #[cfg(target_os = "linux")]
    write_usage(page);
    if let Some(soft) = zkpnet_system::open_files_max() {
        page.value(&table::PROCESS_MAX_FDS, soft);
    }
}

#[cfg(target_os = "linux")]
fn write_usage(page: &mut Page) {
    let process = metrics_process::collector::collect();
    if let Some(seconds) = process.cpu_seconds_total {
        page.value(&table::PROCESS_CPU, seconds);
    }
    for (metric, value) in [
        (&table::PROCESS_RESIDENT_MEMORY, process.resident_memory_bytes),
        (&table::PROCESS_VIRTUAL_MEMORY, process.virtual_memory_bytes),
        (&table::PROCESS_THREADS, process.threads),
        (&table::PROCESS_START_TIME, process.start_time_seconds),
        (&table::PROCESS_OPEN_FDS, process.open_fds),
    ] {
        if let Some(value) = value {
            page.value(metric, value);
        }
    }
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

/// The cores that this process can use. On Linux, the CPU quotas of its control group and of all
/// groups above count, rounded down.
#[must_use]
pub fn cores() -> usize {
    static CORES: LazyLock<usize> =
        LazyLock::new(|| std::thread::available_parallelism().map_or(1, usize::from));
    *CORES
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
        let mut system = sysinfo::System::new().ok()?;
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
    fn every_system_tells_its_memory() {
        let Memory { free_bytes, size_bytes } = memory().unwrap();
        assert!(0 < free_bytes && free_bytes < size_bytes && size_bytes < 1 << 50);
    }

    #[test]
    #[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: /proc")]
    fn this_process_takes_memory_and_has_begun_in_the_past() {
        let mut page = Page::default();
        write_process(&mut page);
        let text = page.into_text();
        let value = |name: &str| -> f64 {
            text.lines().find_map(|line| line.strip_prefix(name)).unwrap().trim().parse().unwrap()
        };
        assert!(value("process_resident_memory_bytes") > 0.0 && value("process_threads") > 0.0);
        let now = std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH).unwrap();
        let start = value("process_start_time_seconds");
        assert!(start > 1e9 && start < now.as_secs_f64() + 2.0, "{start}");
    }
}
