//! The calls of Windows that the standard library lacks.

#![allow(unsafe_code)]

use std::fs::{self, File};
use std::io;
use std::os::windows::io::{AsRawHandle as _, HandleOrNull, OwnedHandle};
use std::os::windows::process::CommandExt as _;
use std::path::Path;
use std::process::Command;
use std::ptr::{null, null_mut, without_provenance};
use windows_sys::Win32::Foundation::{ERROR_LOCK_VIOLATION, FARPROC, HANDLE};
use windows_sys::Win32::System::Console::{CTRL_BREAK_EVENT, GenerateConsoleCtrlEvent};
use windows_sys::Win32::System::LibraryLoader::{GetModuleHandleA, GetProcAddress};
use windows_sys::Win32::System::Memory::{
    CreateFileMappingW, FILE_MAP_READ, MapViewOfFile, PAGE_READONLY, UnmapViewOfFile,
};
use windows_sys::Win32::System::Threading::{
    CREATE_NEW_PROCESS_GROUP, CreateRemoteThread, LPTHREAD_START_ROUTINE, OpenProcess,
    PROCESS_ALL_ACCESS,
};
use windows_sys::core::s;

/// Such a process ignores Ctrl-C. If that ends cargo, cargo's job object ends the process.
pub(super) fn in_own_group(command: &mut Command) -> &mut Command {
    // Under Wine it would ignore Ctrl-Break, too.
    if is_wine() { command } else { command.creation_flags(CREATE_NEW_PROCESS_GROUP) }
}

fn is_wine() -> bool {
    // SAFETY: the names end with a zero.
    unsafe { GetProcAddress(GetModuleHandleA(s!("ntdll")), s!("wine_get_version")).is_some() }
}

/// Sends the event through the console. That fails without a console, and Wine delivers only
/// Ctrl-C. Then this does the console's part: it starts `CtrlRoutine` as a thread of the child.
pub(super) fn press_ctrl_break(child: u32) {
    // SAFETY: the names end with a zero, and both handles are new. `CtrlRoutine` is the function of
    // a thread, and has the same address in all processes.
    unsafe {
        if !is_wine() && GenerateConsoleCtrlEvent(CTRL_BREAK_EVENT, child) != 0 {
            return;
        }
        let routine = GetProcAddress(GetModuleHandleA(s!("kernelbase")), s!("CtrlRoutine"));
        assert!(routine.is_some(), "there is neither a console nor CtrlRoutine");
        let routine = std::mem::transmute::<FARPROC, LPTHREAD_START_ROUTINE>(routine);
        let child = owned(OpenProcess(PROCESS_ALL_ACCESS, 0, child)).unwrap();
        let child = child.as_raw_handle();
        let event = without_provenance(CTRL_BREAK_EVENT as usize);
        owned(CreateRemoteThread(child, null(), 0, routine, event, 0, null_mut())).unwrap();
    }
}

pub(super) fn read_locked(path: &Path) -> io::Result<Vec<u8>> {
    match fs::read(path) {
        Err(error) if error.raw_os_error() == Some(ERROR_LOCK_VIOLATION.cast_signed()) => {
            read_mapped(&File::open(path)?)
        }
        read => read,
    }
}

/// Locks do not apply to a mapped view of a file.
fn read_mapped(file: &File) -> io::Result<Vec<u8>> {
    let mut bytes = vec![0_u8; file.metadata()?.len() as usize];
    if bytes.is_empty() {
        return Ok(bytes);
    }
    // SAFETY: the handle is new. The view is as long as `bytes`, and a mapped file cannot shrink.
    unsafe {
        let mapping = CreateFileMappingW(file.as_raw_handle(), null(), PAGE_READONLY, 0, 0, null());
        let mapping = owned(mapping)?;
        let view = MapViewOfFile(mapping.as_raw_handle(), FILE_MAP_READ, 0, 0, bytes.len());
        if view.Value.is_null() {
            return Err(io::Error::last_os_error());
        }
        bytes.as_mut_ptr().copy_from(view.Value.cast(), bytes.len());
        UnmapViewOfFile(view);
    }
    Ok(bytes)
}

/// # Safety
///
/// The handle is null, or it is open and has no other owner.
unsafe fn owned(handle: HANDLE) -> io::Result<OwnedHandle> {
    // SAFETY: the caller's promise.
    let handle = unsafe { HandleOrNull::from_raw_handle(handle) };
    handle.try_into().map_err(|_| io::Error::last_os_error())
}
