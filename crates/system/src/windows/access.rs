//! Who may use a file: security descriptors. The standard library cannot create a file with one.

use super::files::open_for_maintenance;
use super::{succeeded, wide};
use crate::Access;
use std::ffi::c_void;
use std::fs::File;
use std::io;
use std::os::windows::io::{AsRawHandle as _, FromRawHandle as _, OwnedHandle};
use std::path::Path;
use std::ptr::null_mut;
use windows_sys::Win32::Foundation::{
    GENERIC_EXECUTE, GENERIC_READ, GENERIC_WRITE, INVALID_HANDLE_VALUE, LocalFree,
};
use windows_sys::Win32::Security::Authorization::{
    ConvertSidToStringSidA, ConvertStringSecurityDescriptorToSecurityDescriptorA as parse_sddl,
    GetSecurityInfo, SDDL_REVISION_1, SE_FILE_OBJECT,
};
use windows_sys::Win32::Security::{
    ACCESS_ALLOWED_ACE, ACE_HEADER, ACL, DACL_SECURITY_INFORMATION, GetAce, GetTokenInformation,
    INHERIT_ONLY_ACE, OWNER_SECURITY_INFORMATION, PSID, SECURITY_ATTRIBUTES, TOKEN_QUERY,
    TOKEN_USER, TokenUser,
};
use windows_sys::Win32::Storage::FileSystem::{
    CREATE_NEW, CreateDirectoryW, CreateFileW, FILE_FLAG_OPEN_REPARSE_POINT, FILE_GENERIC_EXECUTE,
    FILE_GENERIC_READ, FILE_SHARE_DELETE, FILE_SHARE_READ, FILE_SHARE_WRITE,
};
use windows_sys::Win32::System::Threading::{GetCurrentProcess, OpenProcessToken};

/// The system and the administrators, who can take any file, and the alias for a file's owner.
const TRUSTED: [&str; 3] = ["S-1-5-18", "S-1-5-32-544", "S-1-3-4"];
const READ_RIGHTS: u32 = FILE_GENERIC_READ | FILE_GENERIC_EXECUTE | GENERIC_READ | GENERIC_EXECUTE;
/// The types of an access list's entries.
const ALLOWS: u8 = 0;
const DENIES: u8 = 1;

/// Memory that the system has allocated for a result.
struct Allocated(*mut c_void);

impl Drop for Allocated {
    fn drop(&mut self) {
        // SAFETY: the pointer is null or from `LocalAlloc`, and nothing else frees it.
        unsafe { LocalFree(self.0) };
    }
}

pub fn create_private(path: &Path) -> io::Result<File> {
    let path = wide(path)?;
    let rights = GENERIC_READ | GENERIC_WRITE;
    let sharing = FILE_SHARE_READ | FILE_SHARE_WRITE | FILE_SHARE_DELETE;
    let no_link = FILE_FLAG_OPEN_REPARSE_POINT;
    for_this_user("", |security| {
        // SAFETY: the path ends with a zero. A valid handle is new, so the file alone owns it.
        unsafe {
            let path = path.as_ptr();
            match CreateFileW(path, rights, sharing, security, CREATE_NEW, no_link, null_mut()) {
                INVALID_HANDLE_VALUE => Err(io::Error::last_os_error()),
                handle => Ok(File::from_raw_handle(handle)),
            }
        }
    })
}

pub fn create_private_folder(path: &Path) -> io::Result<()> {
    let path = wide(path)?;
    // Files and folders inherit the entry, because a closed folder does not protect its content.
    for_this_user("OICI", |security| {
        // SAFETY: the path ends with a zero.
        succeeded(unsafe { CreateDirectoryW(path.as_ptr(), security) })
    })
}

/// Gives `create` an access list that inherits nothing, and allows only this user.
fn for_this_user<T>(
    flags: &str,
    create: impl FnOnce(&SECURITY_ATTRIBUTES) -> io::Result<T>,
) -> io::Result<T> {
    let text = format!("D:P(A;{flags};FA;;;{})\0", current_user()?);
    let mut parsed = Allocated(null_mut());
    // SAFETY: the text ends with a zero.
    succeeded(unsafe { parse_sddl(text.as_ptr(), SDDL_REVISION_1, &mut parsed.0, null_mut()) })?;
    create(&SECURITY_ATTRIBUTES {
        nLength: size_of::<SECURITY_ATTRIBUTES>() as u32,
        lpSecurityDescriptor: parsed.0,
        bInheritHandle: 0,
    })
}

pub fn access(file: &File) -> io::Result<Access> {
    let mut owner = null_mut();
    let mut list = null_mut();
    let mut all = Allocated(null_mut());
    // SAFETY: the file is open, and each result has a place or is not asked for.
    let code = unsafe {
        GetSecurityInfo(
            file.as_raw_handle(),
            SE_FILE_OBJECT,
            OWNER_SECURITY_INFORMATION | DACL_SECURITY_INFORMATION,
            &mut owner,
            null_mut(),
            &mut list,
            null_mut(),
            &mut all.0,
        )
    };
    if code != 0 {
        return Err(io::Error::from_raw_os_error(code.cast_signed()));
    }
    if owner.is_null() || list.is_null() {
        return Ok(Access { owner: String::new(), is_private: false, others_can_write: true });
    }
    // SAFETY: it points into `all`.
    let owner = unsafe { sid_text(owner) }?;
    // What an elevated process creates belongs to the administrators.
    let owner = if TRUSTED.contains(&owner.as_str()) { current_user()? } else { owner };
    // SAFETY: it points into `all`.
    let rights = unsafe { rights_of_others(list, &owner) }?;
    Ok(Access { owner, is_private: rights == 0, others_can_write: rights & !READ_RIGHTS != 0 })
}

/// An upper bound: denials do not count, and an entry of an unknown type allows everything.
///
/// # Safety
/// `list` must point to a whole access list.
unsafe fn rights_of_others(list: *const ACL, owner: &str) -> io::Result<u32> {
    let mut rights = 0;
    // SAFETY: each entry is within the list, and its header says what follows.
    unsafe {
        for index in 0..(*list).AceCount {
            let mut entry = null_mut();
            succeeded(GetAce(list, index.into(), &mut entry))?;
            let header = entry.cast::<ACE_HEADER>().read();
            if header.AceType == DENIES || u32::from(header.AceFlags) & INHERIT_ONLY_ACE != 0 {
                continue;
            }
            if header.AceType != ALLOWS {
                return Ok(u32::MAX);
            }
            let entry = entry.cast::<ACCESS_ALLOWED_ACE>();
            let user = sid_text((&raw mut (*entry).SidStart).cast())?;
            if user != owner && !TRUSTED.contains(&user.as_str()) {
                rights |= (*entry).Mask;
            }
        }
    }
    Ok(rights)
}

pub fn current_user() -> io::Result<String> {
    // A `TOKEN_USER` of 16 bytes is followed by its id of at most 68.
    let mut token = null_mut();
    let mut found = [0_u64; 16];
    let mut written = 0;
    let size = size_of_val(&found) as u32;
    let found = found.as_mut_ptr();
    // SAFETY: the handle is new. `found` has this size, and is aligned for what is written to it.
    unsafe {
        succeeded(OpenProcessToken(GetCurrentProcess(), TOKEN_QUERY, &mut token))?;
        let _closes = OwnedHandle::from_raw_handle(token);
        succeeded(GetTokenInformation(token, TokenUser, found.cast(), size, &mut written))?;
        sid_text((*found.cast::<TOKEN_USER>()).User.Sid)
    }
}

/// # Safety
/// `sid` must point to a whole security identifier.
unsafe fn sid_text(sid: PSID) -> io::Result<String> {
    let mut text = Allocated(null_mut());
    // SAFETY: the system writes a pointer to a text that ends with a zero.
    unsafe {
        succeeded(ConvertSidToStringSidA(sid, (&raw mut text.0).cast()))?;
        Ok(std::ffi::CStr::from_ptr(text.0.cast()).to_string_lossy().into_owned())
    }
}

pub fn is_root_in_foreign_folder(_: &Path) -> bool {
    false
}

pub fn is_denied(path: &Path) -> bool {
    open_for_maintenance(path).is_err_and(|error| error.kind() == io::ErrorKind::PermissionDenied)
}
