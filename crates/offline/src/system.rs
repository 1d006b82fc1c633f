//! Files that get a name only when they are complete. Only Linux has them.

#[cfg(target_os = "linux")]
pub(crate) mod unnamed {
    use rustix::fs::{AtFlags, CWD, Mode, OFlags, linkat};
    use std::os::fd::AsRawFd as _;
    use std::{fs::File, io, path::Path};

    /// `None` if the file system has no such files, or if [`link`] would not find it.
    pub(crate) fn open(folder: &Path, is_private: bool) -> Option<File> {
        let flags = OFlags::TMPFILE | OFlags::RDWR | OFlags::CLOEXEC;
        let mode = Mode::from_raw_mode(if is_private { 0o600 } else { 0o666 });
        let file = rustix::fs::open(folder, flags, mode).ok()?.into();
        Path::new(&descriptor(&file)).exists().then_some(file)
    }

    pub(crate) fn link(file: &File, path: &Path) -> io::Result<()> {
        Ok(linkat(CWD, descriptor(file), CWD, path, AtFlags::SYMLINK_FOLLOW)?)
    }

    fn descriptor(file: &File) -> String {
        format!("/proc/self/fd/{}", file.as_raw_fd())
    }
}

#[cfg(not(target_os = "linux"))]
pub(crate) mod unnamed {
    use std::{fs::File, io, path::Path};

    pub(crate) fn open(_: &Path, _: bool) -> Option<File> {
        None
    }

    pub(crate) fn link(_: &File, _: &Path) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }
}
