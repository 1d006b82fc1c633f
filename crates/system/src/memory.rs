//! The free memory of a machine or a container on Linux.

use std::fs;
use std::path::Path;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Memory {
    /// Bytes that this process may still take.
    pub free_bytes: u64,
    /// The memory of the machine, or the limit of the container if that is less.
    pub size_bytes: u64,
}

/// The memory that this process can use. `None` on systems without `/proc`. Blocks.
#[must_use]
pub fn memory() -> Option<Memory> {
    Memory::below(Path::new("/"))
}

impl Memory {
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
        // Above `memory.high`, the kernel throttles the group until it hardly advances.
        let limits = ["memory.max", "memory.high", "memory.limit_in_bytes"];
        let size_bytes = limits.into_iter().filter_map(number).min()?;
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
    fn the_smallest_limit_of_machine_and_containers_counts() {
        let root = tempfile::tempdir().unwrap();
        let write = |path: &str, text: &str| {
            let path = root.path().join(path);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, text).unwrap();
        };
        let found =
            || Memory::below(root.path()).map(|memory| (memory.free_bytes, memory.size_bytes));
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
        write("sys/fs/cgroup/pod/memory.high", "750000\n");
        assert_eq!(found(), Some((350_000, 750_000)));
        write("sys/fs/cgroup/pod/box/memory.high", "720000\n");
        assert_eq!(found(), Some((350_000, 720_000)));
        let first = ["memory.limit_in_bytes", "memory.usage_in_bytes"];
        let stat = "active_file 1\ntotal_active_file 50000\n";
        group("memory", first, ["700000\n", "650000\n"], stat);
        assert_eq!(found(), Some((100_000, 700_000)));
    }
}
