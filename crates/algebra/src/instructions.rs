//! The vector instructions that the process may use. `self_check` chooses them.

use std::sync::atomic::{AtomicBool, AtomicU8, Ordering};

/// The fastest [`Instructions`] that may be used. WebAssembly cannot ask its engine for relaxed
/// SIMD, so there the program must raise the limit.
static LIMIT: AtomicU8 = AtomicU8::new(match cfg!(target_arch = "wasm32") {
    true => Instructions::Portable as u8,
    false => Instructions::Best as u8,
});
/// Whether NEON may be used within that limit. The tests of this crate always use it.
pub(crate) static NEON: AtomicBool = AtomicBool::new(cfg!(test));

/// Which of the processor's instructions to use.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Instructions {
    /// The fastest instructions that the processor has, within [`Instructions::limit_process`].
    Best,
    /// At most AVX2 and FMA, even if the processor has more. On ARM, the same as `Best`. In
    /// WebAssembly, the same as `Portable`.
    Avx2,
    /// No vector instructions, even if the processor has them.
    Portable,
}

impl Instructions {
    pub(crate) fn set_as_limit(self) {
        LIMIT.store(self as u8, Ordering::Relaxed);
    }

    /// Whether both these instructions and the limit of the process admit a kernel's.
    pub(crate) fn admit(self, kernel: Self) -> bool {
        kernel as u8 >= LIMIT.load(Ordering::Relaxed).max(self as u8)
    }
}
