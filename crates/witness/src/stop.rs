//! Ends the runs whose witness is no longer needed.

use std::cell::RefCell;
use std::mem::DropGuard;
use std::sync::Arc;

use crate::GeneratorError;

thread_local! {
    static CURRENT: RefCell<Signal> = const { RefCell::new(Signal(None)) };
}

/// Calls `work`. Its runs fail with [`GeneratorError::Stopped`] within a second after `is_stopped`
/// has become true. A compilation still ends first, because later runs need its result.
pub fn stoppable<T>(
    is_stopped: impl Fn() -> bool + Send + Sync + 'static,
    work: impl FnOnce() -> T,
) -> T {
    let outer = CURRENT.replace(Signal(Some(Arc::new(is_stopped))));
    let _restore = DropGuard::new(outer, |outer| CURRENT.set(outer));
    work()
}

/// Tells a run whether to stop. The default never does.
#[derive(Clone, Default)]
pub(crate) struct Signal(pub(crate) Option<Arc<dyn Fn() -> bool + Send + Sync>>);

impl Signal {
    /// The signal for the runs that this thread begins.
    pub(crate) fn current() -> Self {
        CURRENT.with_borrow(Self::clone)
    }

    pub(crate) fn check(&self) -> Result<(), GeneratorError> {
        match &self.0 {
            Some(is_stopped) if is_stopped() => Err(GeneratorError::Stopped),
            _ => Ok(()),
        }
    }
}
