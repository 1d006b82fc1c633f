//! Simulates faults of a coordinator's disk and clock, with a library between the coordinator and
//! the C library (`shim.c`).

use super::lab::run;
use rand_core::Rng;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::time::UNIX_EPOCH;
use zkpnet_test_support::system::{inode, read_at, write_at};

/// Bytes in a page. A disk writes a page or does not write it.
const PAGE: u64 = 4096;
/// Bytes in the header of a map, before its marks.
const HEAD: usize = 16;
/// The mark of a page whose fsync failed.
const LOST: u8 = 2;

/// The settings and counters of the library. Each is a number in a file that both sides use, in
/// this order.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Setting {
    /// How many seconds the clock is ahead of the true time.
    ClockSeconds,
    /// How much longer each fsync takes.
    FsyncMillis,
    /// How many of the next fsyncs fail.
    FsyncErrors,
    /// After this many calls that change the disk, the process is killed; 0 means never.
    CallsLeft,
    /// Whether all writes fail, as on a full disk.
    IsFull,
    /// Writes so far.
    Writes,
    /// Fsyncs so far.
    Syncs,
    /// Fsyncs that were delayed.
    Delays,
    /// Fsyncs that failed.
    Failures,
    /// What waits for the lock on this file: 1 for all writes, 2 for the fsyncs of snapshots.
    Hangs,
}

const SETTINGS: u64 = 10;

/// Compiles the library into the cluster's folder.
pub(crate) fn build(folder: &Path) {
    let source = folder.join("shim.c");
    let library = folder.join("shim.so");
    fs::write(&source, include_str!("shim.c")).unwrap();
    let source = source.display().to_string();
    let library = library.display().to_string();
    run("gcc", &["-shared", "-fPIC", "-O2", "-Wall", "-o", &library, &source, "-ldl"]);
}

/// The variables with which a coordinator uses the library.
pub(crate) fn variables() -> Vec<(&'static str, String)> {
    let of = |text: &str| text.to_owned();
    vec![
        ("LD_PRELOAD", of("{folder}/shim.so")),
        ("SHIM_JOURNAL", of("{folder}/shim/{host}")),
        ("SHIM_DATA", of("{folder}/data/{host}")),
    ]
}

/// The simulated machine of one node.
#[derive(Debug)]
pub(crate) struct Machine {
    journal: PathBuf,
    data: PathBuf,
    control: File,
}

#[derive(Debug)]
pub(crate) struct HungDisk(Machine);

impl Drop for HungDisk {
    fn drop(&mut self) {
        self.0.set(Setting::Hangs, 0);
        self.0.control.unlock().unwrap();
    }
}

/// What a power failure destroyed.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Loss {
    pub(crate) pages: usize,
    pub(crate) renames: usize,
}

impl Machine {
    pub(crate) fn of(folder: &Path, host: &str) -> Self {
        let journal = folder.join("shim").join(host);
        fs::create_dir_all(&journal).unwrap();
        let path = journal.join("control");
        let control =
            File::options().read(true).write(true).create(true).truncate(false).open(path).unwrap();
        control.set_len(SETTINGS * 8).unwrap();
        Self { data: folder.join("data").join(host), control, journal }
    }

    pub(crate) fn set(&self, setting: Setting, value: i64) {
        write_at(&self.control, &value.to_ne_bytes(), setting as u64 * 8).unwrap();
    }

    pub(crate) fn get(&self, setting: Setting) -> i64 {
        let mut value = [0; 8];
        read_at(&self.control, &mut value, setting as u64 * 8).unwrap();
        i64::from_ne_bytes(value)
    }

    /// Makes every write wait until the result is dropped.
    pub(crate) fn hang(self) -> HungDisk {
        self.control.lock().unwrap();
        self.set(Setting::Hangs, 1);
        HungDisk(self)
    }

    /// Makes the fsync of every snapshot wait until the result is dropped. [`Setting::Delays`]
    /// counts them from now.
    pub(crate) fn hang_snapshots(self) -> HungDisk {
        self.control.lock().unwrap();
        self.set(Setting::Delays, 0);
        self.set(Setting::Hangs, 2);
        HungDisk(self)
    }

    /// Changes the data to what a power failure would have left. Each page that was written but not
    /// fsynced is kept or lost, as if the disk had been writing at that moment. The latest renames
    /// may be undone. The process must have been killed before.
    pub(crate) fn lose_power(&self, rng: &mut impl Rng) -> Loss {
        let mut loss = Loss::default();
        let folders = folders_in(&self.data);
        for folder in &folders {
            loss.renames += self.undo_renames(folder, rng);
        }
        for folder in &folders {
            let entries = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
            loss.pages += entries
                .filter(|path| path.is_file())
                .map(|path| self.undo_writes(&path, rng))
                .sum::<usize>();
        }
        self.forget_writes();
        loss
    }

    /// Forgets what was written and not fsynced. The process must have been killed before.
    pub(crate) fn forget_writes(&self) {
        let kept = fs::read_dir(&self.journal).unwrap().map(|entry| entry.unwrap());
        kept.filter(|entry| entry.file_name() != "control")
            .for_each(|entry| fs::remove_file(entry.path()).unwrap());
    }

    fn undo_renames(&self, folder: &Path, rng: &mut impl Rng) -> usize {
        let inode = inode(folder);
        let record = |number: usize| self.journal.join(format!("rename-{inode}-{number}"));
        let count = (0..).take_while(|number| record(*number).exists()).count();
        let kept = rng.next_u64() as usize % (count + 1);
        for number in (kept..count).rev() {
            let text = fs::read_to_string(record(number)).unwrap();
            // The process may have been killed before it wrote the record, and so before the
            // rename.
            let Some((from, to)) = text.trim_end().split_once('\n') else { continue };
            // The file may have been removed since.
            if fs::rename(to, from).is_ok() {
                let _ = fs::hard_link(record(number).with_extension("old"), to);
            }
        }
        count - kept
    }

    fn undo_writes(&self, path: &Path, rng: &mut impl Rng) -> usize {
        let about = fs::metadata(path).unwrap();
        let born = about.created().unwrap().duration_since(UNIX_EPOCH).unwrap().as_nanos();
        let name = self.journal.join(format!("{}-{born}", inode(path)));
        let Ok(map) = fs::read(name.with_extension("map")) else { return 0 };
        if map.len() < HEAD {
            return 0;
        }
        let length_now = about.len();
        let length_then = u64::from_ne_bytes(map[..8].try_into().unwrap());
        let old = File::open(name.with_extension("old")).unwrap();
        let file = File::options().write(true).open(path).unwrap();
        // Some disks have written nothing yet, others about half of it.
        let is_all_lost = rng.next_u64().is_multiple_of(3);
        let is_shorter_again =
            length_now != length_then && (is_all_lost || rng.next_u64().is_multiple_of(2));
        let mut lost = 0;
        for (page, mark) in (0_u64..).zip(&map[HEAD..]).filter(|(_, mark)| **mark != 0) {
            // The part that was cut off is restored.
            let is_back = is_shorter_again && page * PAGE + PAGE > length_now;
            if is_all_lost || is_back || *mark == LOST || rng.next_u64().is_multiple_of(2) {
                let mut bytes = [0; PAGE as usize];
                read_at(&old, &mut bytes, page * PAGE).unwrap();
                write_at(&file, &bytes, page * PAGE).unwrap();
                lost += 1;
            }
        }
        file.set_len(if is_shorter_again { length_then } else { length_now }).unwrap();
        lost
    }
}

/// The folder, and all folders below it.
fn folders_in(folder: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    let within = entries.filter(|path| path.is_dir()).flat_map(|path| folders_in(&path));
    std::iter::once(folder.to_owned()).chain(within.collect::<Vec<_>>()).collect()
}

#[cfg(test)]
mod tests;
