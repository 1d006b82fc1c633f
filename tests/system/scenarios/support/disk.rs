//! A small separate disk for one host's data, which can be full without affecting others.

use super::lab::run;
use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};
use std::process::Command;
use zkpnet_test_support::Bounded as _;

const INODES: u32 = 500;

/// A mounted disk, unmounted when dropped. The process that uses it must have ended before.
pub(crate) struct SmallDisk(PathBuf);

impl SmallDisk {
    /// Mounts a disk of this size on a folder.
    pub(crate) fn mount(folder: &Path, mebibytes: u32) -> Self {
        std::fs::create_dir_all(folder).unwrap();
        let path = folder.display().to_string();
        run(
            "mount",
            &["-t", "tmpfs", "-o", &format!("size={mebibytes}m"), "zkpnet-scenario", &path],
        );
        Self(folder.to_owned())
    }

    /// Fills the disk to the last byte. Another call takes what has been freed since.
    pub(crate) fn fill(&self) {
        let mut ballast = File::options().create(true).append(true).open(self.ballast()).unwrap();
        let error = io::copy(&mut io::repeat(0), &mut ballast).unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::StorageFull);
    }

    /// Fills the disk until only this much is free.
    pub(crate) fn fill_but(&self, mebibytes: u64) {
        let df = Command::new("df")
            .args(["--output=avail", "-B1M"])
            .arg(&self.0)
            .bounded_output()
            .unwrap();
        let said = String::from_utf8(df.stdout).unwrap();
        let free: u64 = said.lines().last().unwrap().trim().parse().unwrap();
        assert!(free > mebibytes, "only {free} MiB are free");
        let ballast = format!("of={}", self.ballast().display());
        run("dd", &["if=/dev/zero", &ballast, "bs=1M", &format!("count={}", free - mebibytes)]);
    }

    /// Leaves no inode for a new file, or enough of them. The bytes stay free.
    pub(crate) fn limit_inodes(&self, are_used_up: bool) {
        let folder = self.0.display().to_string();
        run("mount", &["-o", &format!("remount,nr_inodes={INODES}"), &folder]);
        let ballast = self.0.join("inodes");
        if !are_used_up {
            return std::fs::remove_dir_all(ballast).unwrap();
        }
        std::fs::create_dir_all(&ballast).unwrap();
        let create = |number: u32| File::create(ballast.join(number.to_string())).err();
        assert_eq!((0..).find_map(create).unwrap().kind(), io::ErrorKind::StorageFull);
    }

    pub(crate) fn used_mebibytes(&self) -> u64 {
        let (free, all) = zkpnet_system::free_and_total_bytes(&self.0).unwrap();
        (all - free) >> 20
    }

    /// Frees the space again.
    pub(crate) fn empty(&self) {
        std::fs::remove_file(self.ballast()).unwrap();
    }

    fn ballast(&self) -> PathBuf {
        self.0.join("ballast")
    }
}

impl Drop for SmallDisk {
    fn drop(&mut self) {
        let _ = Command::new("umount").arg("-l").arg(&self.0).bounded_output();
    }
}
