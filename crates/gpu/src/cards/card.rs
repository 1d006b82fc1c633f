//! One card: its kernels, the keys in its memory, and its faults.

use std::cell::Cell;
use std::fmt;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use zkpnet_circom::Curve;
use zkpnet_groth16_core::Prover;
use zkpnet_groth16_core::backend::Backend as _;

use crate::backend::{Program, Resident, Tuning};
use crate::check::{CheckError, self_test};
use crate::device::{Device, DeviceError};
use crate::threads::{apart, lock};

/// Each fault doubles the pause after it, up to so many times.
const DOUBLINGS_MAX: u32 = 8;

/// Names a loaded circuit.
pub(super) type KeyId = u64;

pub struct Card {
    /// The driver's index.
    pub index: usize,
    device: Arc<dyn Device>,
    tuning: Tuning,
    /// This is locked while a key is copied, so that two do not compete for the last memory.
    programs: Mutex<Vec<Arc<Program>>>,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// The least recently used come first.
    keys: Vec<(KeyId, Arc<Resident>)>,
    /// The curves on which it has passed the self-test since its last fault.
    tested: Vec<Curve>,
    load: Load,
    has_proved: bool,
    pause: Pause,
    has_hung: bool,
    faults: u32,
    fault: Option<&'static str>,
}

/// How a card fares.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Health {
    /// Whether it gets no proofs now.
    pub is_paused: bool,
    /// How often it was taken out of use, or has lacked memory for a circuit.
    pub faults: u32,
    /// Why it was taken out of use, until it makes a valid proof again.
    pub fault: Option<&'static str>,
}

/// The running proofs. They share the card's time equally, so that their times add up to the time
/// in which it was busy.
#[derive(Default)]
struct Load {
    running: u32,
    /// The share of a proof that had been running all the time, until `changed`.
    share: Duration,
    changed: Option<Instant>,
}

impl Load {
    /// Begins or ends a proof, and returns [`Self::share`].
    fn change(&mut self, by: i32, now: Instant) -> Duration {
        let elapsed = now - self.changed.replace(now).unwrap_or(now);
        self.share += elapsed.checked_div(self.running).unwrap_or_default();
        self.running = self.running.strict_add_signed(by);
        self.share
    }
}

thread_local! {
    static TIME: Cell<Duration> = const { Cell::new(Duration::ZERO) };
}

/// The time of cards that this thread's proofs have taken since the last call, valid or not.
pub fn take_time() -> Duration {
    TIME.take()
}

/// Keeps something from being tried again too soon after it has failed.
#[derive(Clone, Copy, Default)]
pub(super) struct Pause {
    failures: u32,
    until: Option<Instant>,
}

impl Pause {
    pub(super) fn is_over(self) -> bool {
        self.until.is_none_or(|until| until <= Instant::now())
    }

    /// Failures during a pause come from work that began before it, and do not count.
    pub(super) fn begin(&mut self, first: Duration) -> bool {
        let counts = self.is_over();
        if counts {
            self.until = Some(Instant::now() + first * (1 << self.failures.min(DOUBLINGS_MAX)));
            self.failures += 1;
        }
        counts
    }
}

/// Counts a proof as running on a card.
pub(super) struct Running<'a> {
    card: &'a Card,
    share_before: Duration,
}

impl Drop for Running<'_> {
    fn drop(&mut self) {
        let share = lock(&self.card.state).load.change(-1, Instant::now());
        TIME.update(|time| time + (share - self.share_before));
    }
}

impl State {
    fn is_paused(&self) -> bool {
        self.has_hung || !self.pause.is_over()
    }
}

impl Card {
    pub(super) fn new(index: usize, device: Arc<dyn Device>, tuning: Tuning) -> Self {
        Self { index, device, tuning, programs: Mutex::default(), state: Mutex::default() }
    }

    pub const fn device(&self) -> &Arc<dyn Device> {
        &self.device
    }

    /// The memory that its keys take, with that of their proofs.
    pub fn used_bytes(&self) -> u64 {
        let keys = lock(&self.state).keys.clone();
        keys.iter().map(|(_, key)| key.resident_bytes()).sum()
    }

    pub fn health(&self) -> Health {
        let state = lock(&self.state);
        Health { is_paused: state.is_paused(), faults: state.faults, fault: state.fault }
    }

    /// `None` if it gets no proofs now. Otherwise, the card with the lowest rank is the best for
    /// this key.
    pub(super) fn rank(&self, id: KeyId) -> Option<impl Ord + use<>> {
        let state = lock(&self.state);
        let lacks_key = state.keys.iter().all(|(own, _)| *own != id);
        (!state.is_paused()).then_some((state.load.running, lacks_key))
    }

    pub(super) fn begin_proof(&self) -> Running<'_> {
        Running { card: self, share_before: lock(&self.state).load.change(1, Instant::now()) }
    }

    /// True for its first proof.
    pub(super) fn count_proof(&self) -> bool {
        let mut state = lock(&self.state);
        // A proof that ends during a pause has begun before the fault.
        if !state.is_paused() {
            state.fault = None;
        }
        !std::mem::replace(&mut state.has_proved, true)
    }

    pub(super) fn count_lack_of_memory(&self) {
        lock(&self.state).faults += 1;
    }

    /// Loads a curve's kernels and tests them, unless that is done.
    pub fn program(&self, curve: Curve) -> Result<Arc<Program>, DeviceError> {
        self.tested_program(&mut lock(&self.programs), curve)
    }

    fn tested_program(
        &self,
        programs: &mut Vec<Arc<Program>>,
        curve: Curve,
    ) -> Result<Arc<Program>, DeviceError> {
        let program = match programs.iter().find(|program| program.curve == curve) {
            Some(program) => Arc::clone(program),
            None => {
                let program = Program::load(Arc::clone(&self.device), curve, self.tuning)?;
                Arc::clone(programs.push_mut(Arc::new(program)))
            }
        };
        if !lock(&self.state).tested.contains(&curve) {
            match apart(1, || self_test(&program)).ok_or(DeviceError::OutOfMemory)? {
                Ok(()) => lock(&self.state).tested.push(curve),
                Err(CheckError::Device(error)) => return Err(error),
                Err(CheckError::Operation(_) | CheckError::Host(_)) => {
                    return Err(DeviceError::WrongResult);
                }
            }
        }
        Ok(program)
    }

    /// The key on this card. If it has to be copied, idle keys make way for it.
    pub(super) fn resident(
        &self,
        id: KeyId,
        prover: &Prover,
    ) -> Result<Arc<Resident>, DeviceError> {
        if let Some(resident) = self.find(id) {
            return Ok(resident);
        }
        let mut programs = lock(&self.programs);
        if let Some(resident) = self.find(id) {
            return Ok(resident);
        }
        loop {
            let program = self.tested_program(&mut programs, prover.curve());
            match program.and_then(|program| Resident::new(&program, prover)) {
                Ok(resident) => {
                    return Ok(Arc::clone(
                        &lock(&self.state).keys.push_mut((id, Arc::new(resident))).1,
                    ));
                }
                Err(DeviceError::OutOfMemory) if self.evict() => {}
                Err(error) => return Err(error),
            }
        }
    }

    fn find(&self, id: KeyId) -> Option<Arc<Resident>> {
        let keys = &mut lock(&self.state).keys;
        let key = keys.remove(keys.iter().position(|(own, _)| *own == id)?);
        Some(Arc::clone(&keys.push_mut(key).1))
    }

    /// Drops the older half of the idle keys, which wastes few attempts. False if none is idle.
    fn evict(&self) -> bool {
        let mut state = lock(&self.state);
        let is_idle = |(_, key): &mut (KeyId, Arc<Resident>)| Arc::strong_count(key) == 1;
        let idle = state.keys.iter_mut().map(is_idle).filter(|is_idle| *is_idle).count();
        let evicted = Vec::from_iter(state.keys.extract_if(.., is_idle).take(idle.div_ceil(2)));
        // Freeing waits for the card.
        drop(state);
        !evicted.is_empty()
    }

    pub(super) fn forget(&self, id: KeyId) {
        let forgotten =
            Vec::from_iter(lock(&self.state).keys.extract_if(.., |(own, _)| *own == id));
        drop(forgotten);
    }

    /// Takes the card out of use: for good after a hang, and otherwise for a while. Its keys may be
    /// damaged, so it loses them. False if it was out of use already.
    pub(super) fn blame(&self, error: &DeviceError) -> bool {
        let mut state = lock(&self.state);
        let is_new = !state.has_hung && state.pause.begin(self.tuning.pause);
        state.faults += u32::from(is_new);
        if !state.has_hung {
            state.fault = Some(error.cause());
        }
        state.has_hung |= *error == DeviceError::Hang;
        state.tested.clear();
        let keys = std::mem::take(&mut state.keys);
        drop(state);
        drop(keys);
        is_new
    }
}

impl fmt::Display for Card {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "GPU {} ({})", self.index, self.device.properties().name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn overlapping_proofs_share_the_busy_time_and_nobody_pays_for_idle_time() {
        let start = Instant::now();
        let mut load = Load::default();
        let mut change = |by, ms| load.change(by, start + Duration::from_millis(ms)).as_millis();
        let shares = [(1, 0), (1, 10), (-1, 30), (-1, 100), (1, 500), (-1, 507)];
        assert_eq!(shares.map(|(by, ms)| change(by, ms)), [0, 10, 20, 90, 90, 97]);
    }
}
