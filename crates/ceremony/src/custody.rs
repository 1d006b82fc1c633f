//! Protects a contributor's secrets: their stacks are locked and wiped, and their products with
//! points take constant time. arkworks must not compute with them, because its arithmetic branches.

use std::iter::repeat_with;

use zkpnet_algebra::field::Powers;
use zkpnet_algebra::msm::secret::STACK_BYTES;
use zkpnet_algebra::wiped::wipe_deep_stacks;
use zkpnet_groth16_core::LoadError;
use zkpnet_groth16_core::batched::Batched;
use zkpnet_groth16_core::curves::ArkBridge;
use zkpnet_groth16_core::progress::Watch;
use zkpnet_system::with_locked_stack;

use crate::{Secret, StepError};

/// The stack of a whole contribution, which includes that of its products.
const STEP_STACK_BYTES: usize = STACK_BYTES + (128 << 10);

/// What a contribution does if the system cannot lock its secret in memory.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
#[expect(clippy::exhaustive_enums)]
pub enum UnlockedMemory {
    /// It fails before it has a secret.
    #[default]
    Refuse,
    /// It goes on, although the secret can then reach swap.
    Allow,
}

impl UnlockedMemory {
    /// Tells before any long work whether a contribution would be refused.
    ///
    /// # Errors
    /// Fails with [`StepError::MemoryNotLocked`] if it would.
    pub fn check(self) -> Result<(), StepError> {
        self.run::<STEP_STACK_BYTES>(&mut || ())
    }

    fn run<const BYTES: usize>(self, work: &mut dyn FnMut()) -> Result<(), StepError> {
        match with_locked_stack::<BYTES>(work) {
            Err(_) if self == Self::Allow => {
                work();
                Ok(())
            }
            result => result.map_err(StepError::MemoryNotLocked),
        }
    }
}

/// How the scalars of a contribution are handled.
#[derive(Clone, Copy)]
pub(crate) enum Custody {
    /// Anyone can compute the scalars of a beacon, so they get the fastest code.
    Public,
    Secret(UnlockedMemory),
}

impl Custody {
    /// Runs a whole contribution.
    pub(crate) fn run<T>(
        secret: Secret<'_>,
        unlocked: UnlockedMemory,
        mut contribute: impl FnMut(Self) -> Result<T, StepError>,
    ) -> Result<T, StepError> {
        if secret.beacon().is_some() {
            return contribute(Self::Public);
        }
        let mut made = Err(LoadError::Stopped.into());
        unlocked.run::<STEP_STACK_BYTES>(&mut || made = contribute(Self::Secret(unlocked)))?;
        if unlocked == UnlockedMemory::Allow {
            wipe_deep_stacks();
        }
        made
    }

    /// Multiplies each point of a chunk by the scalar with its number.
    pub(crate) fn scale<C: ArkBridge>(
        self,
        points: &mut [C::Point],
        scalars: &Powers,
        watch: Watch<'_>,
    ) -> Result<(), LoadError> {
        let batched = Batched::<C>::new(watch);
        match self {
            Self::Public => {
                let mut scalars = *scalars;
                let scalars: Vec<_> =
                    repeat_with(|| scalars.take_first()).take(points.len()).collect();
                batched.scale(points, &|number| scalars[number])
            }
            Self::Secret(unlocked) => {
                // A thread that cannot lock its stack leaves the work to the others.
                let guard = |work: &mut dyn FnMut()| drop(unlocked.run::<STACK_BYTES>(work));
                batched.scale_by_secrets(points, scalars, &guard);
                watch.check()
            }
        }
    }

    /// A point times the first of the scalars.
    pub(crate) fn times<C: ArkBridge>(
        self,
        point: C::Point,
        scalars: &Powers,
        watch: Watch<'_>,
    ) -> Result<C::Point, LoadError> {
        let mut product = [point];
        self.scale::<C>(&mut product, scalars, watch)?;
        Ok(product[0])
    }
}
