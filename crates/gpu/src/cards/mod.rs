//! Decides where a proof is made, and keeps a bad card from costing more than time.
//!
//! [`Cards`] are those of a process. An [`Offload`] connects one loaded circuit with them. The
//! circuit keeps its key for the CPU, so it can take over any proof at once.

mod card;
mod offload;

use std::fmt;
use std::sync::{Arc, Condvar, Mutex, OnceLock, PoisonError, mpsc};
use std::time::{Duration, Instant};

use zkpnet_circom::Curve;

use self::card::Pause;
pub use self::card::{Card, Health, take_time};
pub use self::offload::{Fallback, Offload, Size};
use crate::backend::Tuning;
use crate::device::DeviceError;
use crate::driver::{Cuda, Driver, OpenError};
use crate::threads::{apart, lock};
pub use zkpnet_system::device_choice::{Choice, ChoiceError};

/// The longest wait for a start, which includes compiling the kernels. It ends before a worker
/// without progress loses its tasks.
const START_WAIT_LIMIT: Duration = Duration::from_secs(120);
/// The longest wait for the driver to open the cards.
const OPEN_WAIT_LIMIT: Duration = Duration::from_secs(30);

/// What has happened to a card.
pub enum Event<'a> {
    /// A card has made a valid proof. Only its first is news to a person.
    Proved { card: &'a Card, is_first: bool },
    /// A card is taken out of use.
    Fault(&'a Card, &'a DeviceError),
    /// A circuit does not fit into a card's free memory.
    NoSpace(&'a Card),
    /// There is a driver, but one of its cards, or all of them, cannot be used.
    Unusable(&'a OpenError),
}

impl Event<'_> {
    pub const fn is_notable(&self) -> bool {
        !matches!(self, Self::Proved { is_first: false, .. })
    }
}

impl fmt::Display for Event<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Proved { card, .. } => write!(f, "proving on {card}"),
            Self::Fault(card, error) => write!(f, "{card} is taken out of use: {error}"),
            Self::NoSpace(card) => {
                write!(f, "{card} has too little free memory for a circuit")
            }
            Self::Unusable(error) => write!(f, "a GPU is not used: {error}"),
        }
    }
}

pub type Report = Box<dyn Fn(&Event<'_>) + Send + Sync>;

pub struct Cards {
    choice: Choice,
    driver: Box<dyn Driver>,
    tuning: Tuning,
    report: Report,
    opened: OnceLock<Vec<Card>>,
    starts: Mutex<Starts>,
    started: Condvar,
}

#[derive(Default)]
struct Starts {
    /// For each curve.
    each: [Option<Start>; 2],
    /// The time that proofs on the CPU have taken although a started card would have been faster.
    lost: Duration,
    /// Follows a failure to open the cards that may pass, such as a lack of memory.
    pause: Pause,
}

enum Start {
    Running {
        deadline: Instant,
    },
    /// A card that has failed its self-test gets its next chance with a proof.
    Opened,
    Failed(OpenError),
}

impl fmt::Debug for Cards {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Cards").field(&self.choice).finish()
    }
}

impl Cards {
    /// This does not touch the driver.
    pub fn new(
        choice: Choice,
        driver: Box<dyn Driver>,
        tuning: Tuning,
        report: Report,
    ) -> Arc<Self> {
        let opened = OnceLock::new();
        Arc::new(Self {
            choice,
            driver,
            tuning,
            report,
            opened,
            starts: Mutex::default(),
            started: Condvar::new(),
        })
    }

    /// No card is ever used.
    pub fn none() -> Arc<Self> {
        Self::new(Choice::Cpu, Box::new(Cuda), Tuning::default(), Box::new(|_| {}))
    }

    pub const fn choice(&self) -> Choice {
        self.choice
    }

    /// Opens the chosen cards, unless that is done. If they are not named, those that can be opened
    /// are enough.
    pub fn open(&self) -> Result<&[Card], OpenError> {
        if let Some(cards) = self.opened.get() {
            return Ok(cards);
        }
        let count = self.driver.count()?;
        let mut cards = Vec::new();
        let mut errors = Vec::new();
        for index in self.choice.indices(count) {
            let device = match index < count {
                true => self.driver.open(index),
                false => Err(OpenError::NoSuchCard { index, count }),
            };
            match device {
                Ok(device) => cards.push(Card::new(index, device, self.tuning)),
                Err(error) if matches!(self.choice, Choice::Cards(_)) => return Err(error),
                Err(error) => errors.push(error),
            }
        }
        if cards.is_empty() {
            return Err(errors.pop().unwrap_or(OpenError::NoCard));
        }
        errors.iter().for_each(|error| (self.report)(&Event::Unusable(error)));
        Ok(self.opened.get_or_init(|| cards))
    }

    /// The cards that are open.
    pub fn opened(&self) -> &[Card] {
        self.opened.get().map(Vec::as_slice).unwrap_or_default()
    }

    /// Says that many proofs will follow, so that any start repays itself. The cards are opened
    /// now, so that a worker can tell of them.
    ///
    /// # Errors
    /// If the choice demands a card, and none can be opened.
    pub fn expect_many_proofs(self: &Arc<Self>) -> Result<(), OpenError> {
        lock(&self.starts).lost = self.tuning.start;
        if self.choice == Choice::Cpu {
            return Ok(());
        }
        // A driver that hangs is left behind.
        let (sender, opened) = mpsc::channel();
        let cards = Arc::clone(self);
        drop(std::thread::Builder::new().spawn(move || sender.send(cards.open().map(drop))));
        let opened = opened.recv_timeout(OPEN_WAIT_LIMIT).unwrap_or(Err(DeviceError::Hang.into()));
        let Err(error) = opened else { return Ok(()) };
        if self.choice.demands_card() {
            return Err(error);
        }
        if !matches!(error, OpenError::NoDriver | OpenError::NoCard) {
            (self.report)(&Event::Unusable(&error));
        }
        if error == DeviceError::Hang.into() {
            // No circuit may wait for this driver again.
            lock(&self.starts).each.fill_with(|| Some(Start::Running { deadline: Instant::now() }));
        }
        Ok(())
    }

    /// Loads a circuit, and starts the cards meanwhile if they are worth it. That ends before this
    /// returns, because the driver can crash a process that exits while it starts.
    ///
    /// # Errors
    /// If the choice demands a card, and none can be opened.
    pub fn start_during<T>(
        self: &Arc<Self>,
        size: Size,
        load: impl FnOnce() -> T,
    ) -> Result<T, OpenError> {
        if !self.is_worth_starting(size.cpu_time().saturating_sub(self.tuning.proof_min)) {
            return Ok(load());
        }
        self.begin_start(size.curve);
        let loaded = load();
        match self.await_start(size.curve) {
            Err(error) if self.choice.demands_card() && self.opened().is_empty() => Err(error),
            _ => Ok(loaded),
        }
    }

    /// Whether a start costs no more than the CPU has lost so far, and would lose in the next
    /// proof. So a process never takes more than twice as long as with the best choice.
    fn is_worth_starting(&self, next_loss: Duration) -> bool {
        match self.choice {
            Choice::Cpu => false,
            Choice::Gpu | Choice::Cards(_) => true,
            Choice::Auto => {
                !next_loss.is_zero() && lock(&self.starts).lost + next_loss > self.tuning.start
            }
        }
    }

    /// Whether the cards take proofs on this curve. They are started if that is worth it.
    fn are_ready(self: &Arc<Self>, curve: Curve, next_loss: Duration) -> bool {
        match &lock(&self.starts).each[curve as usize] {
            Some(Start::Opened) => return true,
            // Another thread waits for the start, and the CPU can prove meanwhile.
            Some(Start::Running { .. }) if self.choice == Choice::Auto => return false,
            _ => {}
        }
        self.is_worth_starting(next_loss) && {
            self.begin_start(curve);
            self.await_start(curve).is_ok()
        }
    }

    /// Whether no card can be expected for this curve, now or later.
    fn are_absent(&self, curve: Curve) -> bool {
        let has_failed = |start: &Start| matches!(start, Start::Failed(error) if !error.may_pass());
        self.choice == Choice::Cpu
            || lock(&self.starts).each[curve as usize].as_ref().is_some_and(has_failed)
    }

    /// The start has a thread of its own, so that a driver that hangs can be left behind.
    fn begin_start(self: &Arc<Self>, curve: Curve) {
        let mut starts = lock(&self.starts);
        match &starts.each[curve as usize] {
            None => {}
            Some(Start::Failed(error)) if error.may_pass() && starts.pause.is_over() => {}
            Some(_) => return,
        }
        let cards = Arc::clone(self);
        let threads = rayon::current_num_threads();
        let work = move || {
            let outcome = cards.start(curve, threads);
            lock(&cards.starts).each[curve as usize] = Some(outcome);
            cards.started.notify_all();
        };
        starts.each[curve as usize] = Some(match std::thread::Builder::new().spawn(work) {
            Ok(_) => Start::Running { deadline: Instant::now() + START_WAIT_LIMIT },
            Err(_) => Start::Failed(DeviceError::OutOfMemory.into()),
        });
    }

    fn start(&self, curve: Curve, threads: usize) -> Start {
        match self.open() {
            Ok(cards) => {
                apart(threads, || {
                    for card in cards {
                        if let Err(error) = card.program(curve) {
                            self.blame(card, &error);
                        }
                    }
                });
                Start::Opened
            }
            Err(error) => {
                let is_notable = lock(&self.starts).pause.begin(self.tuning.pause);
                let is_absent = matches!(error, OpenError::NoDriver | OpenError::NoCard);
                if is_notable && !is_absent && !self.choice.demands_card() {
                    (self.report)(&Event::Unusable(&error));
                }
                Start::Failed(error)
            }
        }
    }

    fn await_start(&self, curve: Curve) -> Result<(), OpenError> {
        let mut starts = lock(&self.starts);
        loop {
            let left = match &starts.each[curve as usize] {
                Some(Start::Opened) => return Ok(()),
                Some(Start::Failed(error)) => return Err(error.clone()),
                Some(Start::Running { deadline }) => {
                    deadline.checked_duration_since(Instant::now())
                }
                None => None,
            };
            let left = left.ok_or(DeviceError::Hang)?;
            starts =
                self.started.wait_timeout(starts, left).unwrap_or_else(PoisonError::into_inner).0;
        }
    }

    fn blame(&self, card: &Card, error: &DeviceError) {
        if card.blame(error) {
            (self.report)(&Event::Fault(card, error));
        }
    }
}
