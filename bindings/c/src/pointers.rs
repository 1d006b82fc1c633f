//! The pointers that a caller passes. Each is null, or valid as its header says until the call
//! returns. Each method's `size` must be the one that the caller gave for that pointer.

use std::ffi::{CStr, c_char};

use zkpnet_embedded::{Content, Error};

#[repr(transparent)]
pub(crate) struct In<T>(*const T);

#[repr(transparent)]
pub(crate) struct Out<T>(*mut T);

// SAFETY: the caller's thread waits while one other thread uses its pointers.
unsafe impl<T: Sync> Sync for In<T> {}
unsafe impl<T: Send> Sync for Out<T> {}
unsafe impl<T: Send> Send for Out<T> {}

fn null(name: &str) -> Error {
    Error::Other(format!("the argument `{name}` is NULL"))
}

fn not_utf8(name: &str) -> Error {
    Error::Other(format!("`{name}` is not UTF-8"))
}

impl<T> In<T> {
    fn checked(&self, name: &str) -> Result<*const T, Error> {
        if self.0.is_null() { Err(null(name)) } else { Ok(self.0) }
    }

    pub(crate) fn get(&self, name: &str) -> Result<&T, Error> {
        // SAFETY: the caller guarantees a value.
        Ok(unsafe { &*self.checked(name)? })
    }
}

impl In<u8> {
    pub(crate) fn bytes(&self, name: &str, size: u64) -> Result<&[u8], Error> {
        // A failed `ftell` gives such a size.
        let size = isize::try_from(size)
            .map_err(|_| Error::Other(format!("the size of `{name}` is negative")))?;
        // SAFETY: the caller guarantees so many bytes.
        Ok(unsafe { std::slice::from_raw_parts(self.checked(name)?, size.cast_unsigned()) })
    }

    pub(crate) fn file(&self, name: &str, size: u64) -> Result<Content<'_>, Error> {
        self.bytes(name, size).map(Content::Bytes)
    }
}

impl In<c_char> {
    fn string(&self, name: &str) -> Result<&[u8], Error> {
        // SAFETY: the caller guarantees the final NUL.
        Ok(unsafe { CStr::from_ptr(self.checked(name)?) }.to_bytes())
    }

    pub(crate) fn path(&self, name: &str) -> Result<Content<'_>, Error> {
        Content::from_path_bytes(self.string(name)?).ok_or_else(|| not_utf8(name))
    }

    pub(crate) fn text(&self, name: &str) -> Result<&str, Error> {
        str::from_utf8(self.string(name)?).map_err(|_| not_utf8(name))
    }
}

impl<T> Out<T> {
    pub(crate) const NULL: Self = Self(std::ptr::null_mut());

    pub(crate) fn owning(value: T) -> Self {
        Self(Box::into_raw(Box::new(value)))
    }

    pub(crate) fn free(self) {
        // SAFETY: the caller gives up a result of `owning`.
        drop(unsafe { Box::from_raw(self.0) });
    }

    pub(crate) fn checked(&self, name: &str) -> Result<*mut T, Error> {
        if self.0.is_null() { Err(null(name)) } else { Ok(self.0) }
    }

    pub(crate) fn set(&self, name: &str, value: T) -> Result<(), Error> {
        // SAFETY: the caller guarantees a variable.
        unsafe { self.checked(name)?.write(value) };
        Ok(())
    }
}

impl Out<u64> {
    pub(crate) fn get(&self, name: &str) -> Result<u64, Error> {
        // SAFETY: the caller guarantees a number.
        Ok(unsafe { self.checked(name)?.read() })
    }
}

impl Out<u8> {
    /// Writes the whole characters that fit, and a NUL. A `c_ulong` has 32 bits on Windows.
    pub(crate) fn write_text(&self, size: impl Into<u64>, text: &str) {
        let size = size.into();
        if self.0.is_null() || size == 0 {
            return;
        }
        let length = text.floor_char_boundary(size as usize - 1);
        // SAFETY: the caller guarantees `size` bytes, and `length` is less.
        unsafe {
            self.0.copy_from_nonoverlapping(text.as_ptr(), length);
            self.0.add(length).write(0);
        }
    }
}
