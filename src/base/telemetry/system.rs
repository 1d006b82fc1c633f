//! Metrics of this process from the operating system, under the names that all Prometheus client
//! libraries use.
//!
//! Most are read from `/proc` on request, and are missing on systems without it.

#![cfg_attr(not(target_os = "linux"), allow(dead_code, reason = "only tests parse `/proc`"))]

use super::page::Page;
use super::{log_queue, table};
use std::fs;
use std::path::Path;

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

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Memory {
    /// Bytes that this process may still take.
    pub free_bytes: u64,
    /// The memory of the machine, or the limit of the container if that is less.
    pub size_bytes: u64,
}

/// Returns the memory that this process can use, or `None` if it cannot be read. Blocks.
#[must_use]
pub fn memory() -> Option<Memory> {
    // The system counts the allocator's spare blocks as used.
    zkpnet_allocator::make_way_for(u64::MAX);
    Memory::read()
}

impl Memory {
    #[cfg(target_os = "linux")]
    fn read() -> Option<Self> {
        Self::below(Path::new("/"))
    }

    #[cfg(not(target_os = "linux"))]
    fn read() -> Option<Self> {
        let mut system = sysinfo::System::new();
        system.refresh_memory_specifics(sysinfo::MemoryRefreshKind::nothing().with_ram());
        let (free_bytes, size_bytes) = (system.available_memory(), system.total_memory());
        (size_bytes > 0).then_some(Self { free_bytes, size_bytes })
    }

    /// Reads `proc` and `sys` in this folder.
    fn below(root: &Path) -> Option<Self> {
        let about = fs::read_to_string(root.join("proc/meminfo")).ok()?;
        let bytes = |name| Some(named_value(&about, name)?.saturating_mul(1024));
        let machine = Self { free_bytes: bytes("MemAvailable:")?, size_bytes: bytes("MemTotal:")? };
        let groups = fs::read_to_string(root.join("proc/self/cgroup")).unwrap_or_default();
        let folders = groups.lines().filter_map(control_group).flat_map(|(hierarchy, group)| {
            // The limits of the groups above apply, too. A container may see only its own group, as
            // the root of the hierarchy.
            group.ancestors().map(|group| root.join(hierarchy).join(group)).collect::<Vec<_>>()
        });
        let limits = folders.filter_map(|folder| Self::from_cgroup(&folder));
        Some(limits.fold(machine, |least, limit| Self {
            free_bytes: least.free_bytes.min(limit.free_bytes),
            size_bytes: least.size_bytes.min(limit.size_bytes),
        }))
    }

    /// The limit of a control group, in version 2 or 1 of its files. `None` without a limit.
    fn from_cgroup(folder: &Path) -> Option<Self> {
        let read = |name: &str| fs::read_to_string(folder.join(name)).ok();
        let number = |name: &str| read(name)?.trim().parse::<u64>().ok();
        let size_bytes = number("memory.max").or_else(|| number("memory.limit_in_bytes"))?;
        let used = number("memory.current").or_else(|| number("memory.usage_in_bytes"))?;
        // Cached files count as used, but give way.
        let about = read("memory.stat").unwrap_or_default();
        let cached = ["inactive_file", "active_file"].map(|name| {
            let of_all = named_value(&about, &format!("total_{name}"));
            of_all.or_else(|| named_value(&about, name)).unwrap_or(0)
        });
        let used = used.saturating_sub(cached.iter().sum());
        Some(Self { free_bytes: size_bytes.saturating_sub(used), size_bytes })
    }
}

/// The number after this name, which begins a line.
fn named_value(text: &str, name: &str) -> Option<u64> {
    let mut lines = text.lines().map(str::split_whitespace);
    lines.find_map(|mut words| (words.next() == Some(name)).then(|| words.next()?.parse().ok())?)
}

/// Parses a line of `/proc/self/cgroup`, see cgroups(7). Returns the folder of the hierarchy that
/// limits memory, and the group's path in it.
fn control_group(line: &str) -> Option<(&'static str, &Path)> {
    let (controllers, group) = line.split_once(':')?.1.split_once(':')?;
    let hierarchy = match controllers {
        "" => "sys/fs/cgroup",
        _ if controllers.split(',').any(|name| name == "memory") => "sys/fs/cgroup/memory",
        _ => return None,
    };
    Some((hierarchy, Path::new(group.trim_start_matches('/'))))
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
    fn the_smallest_limit_of_machine_and_containers_counts() {
        let root = tempfile::tempdir().unwrap();
        let write = |path: &str, text: &str| {
            let path = root.path().join(path);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, text).unwrap();
        };
        let found = || Memory::below(root.path()).map(|it| (it.free_bytes, it.size_bytes));
        assert_eq!(found(), None);
        write("proc/meminfo", "MemTotal:  1000 kB\nMemFree: 1 kB\nMemAvailable:  900 kB\n");
        assert_eq!(found(), Some((900 << 10, 1000 << 10)));
        write("proc/self/cgroup", "5:cpu,memory:/a/b\n1:cpu:/c\n0::/pod/box\n");
        let group = |folder: &str, [max, used]: [&str; 2], [size, usage]: [&str; 2], stat: &str| {
            write(&format!("sys/fs/cgroup/{folder}/{max}"), size);
            write(&format!("sys/fs/cgroup/{folder}/{used}"), usage);
            write(&format!("sys/fs/cgroup/{folder}/memory.stat"), stat);
        };
        let second = ["memory.max", "memory.current"];
        group("pod/box", second, ["max\n", "5\n"], "");
        assert_eq!(found(), Some((900 << 10, 1000 << 10)));
        group("pod", second, ["800000\n", "500000\n"], "anon 7\ninactive_file 100000\n");
        assert_eq!(found(), Some((400_000, 800_000)));
        let first = ["memory.limit_in_bytes", "memory.usage_in_bytes"];
        let stat = "active_file 1\ntotal_active_file 50000\n";
        group("memory", first, ["700000\n", "650000\n"], stat);
        assert_eq!(found(), Some((100_000, 700_000)));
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
