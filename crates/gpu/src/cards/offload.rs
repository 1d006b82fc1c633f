//! Sends the proofs of one circuit to a card, where that is faster.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use rand_core::CryptoRng;
use zkpnet_circom::{Curve, Witness, ZkeyHeader};
use zkpnet_groth16_core::backend::Backend as _;
use zkpnet_groth16_core::{Job, PhaseTimes, Proof, Prover};

use super::card::{Card, KeyId, Pause};
use super::{Cards, Event};
use crate::backend::Failure;
use crate::device::DeviceError;
use crate::threads::lock;

/// A card that was slower than the CPU may have been busy, so it gets one in so many proofs.
const RETRY_INTERVAL: u64 = 32;
/// The first proofs on a card do not count against it, because its clocks rise only under load.
const WARM_UP_PROOFS: u64 = 4;

/// What is known of a circuit before its key is loaded.
#[derive(Clone, Copy, Debug)]
pub struct Size {
    pub(super) curve: Curve,
    wires: u32,
    domain: u32,
}

impl Size {
    pub const fn of(key: &ZkeyHeader) -> Self {
        Self { curve: key.curve, wires: key.wires, domain: key.domain }
    }

    pub fn of_loaded(prover: &Prover) -> Self {
        let shape = prover.shape();
        Self { curve: prover.curve(), wires: shape.wires as u32, domain: shape.domain as u32 }
    }

    /// An estimate of a proof's time on the current pool. It lies between that of a witness of bits
    /// and that of a dense one. Measured times replace it.
    pub(super) fn cpu_time(self) -> Duration {
        let each = Duration::from_nanos(match self.curve {
            Curve::Bls12_381 => 3000,
            Curve::Bn254 => 1800,
        });
        (each * self.wires + each * self.domain) / rayon::current_num_threads() as u32
    }
}

/// A circuit's share of the cards. Its key leaves them when this is dropped.
pub struct Offload {
    cards: Arc<Cards>,
    id: KeyId,
    size: Size,
    history: Mutex<History>,
}

#[derive(Default)]
struct History {
    proofs: u64,
    proofs_on_cards: u64,
    /// The shortest times of a proof.
    on_cpu: Option<Duration>,
    on_card: Option<Duration>,
    /// By the position of a card that has lacked memory for the circuit.
    no_space: BTreeMap<usize, Pause>,
}

/// Says that the CPU has to prove. It goes to [`Offload::take_over`].
#[derive(Debug, Default)]
#[must_use]
pub struct Fallback {
    /// The card that has failed at this witness, by its position among the open ones.
    suspect: Option<(usize, DeviceError)>,
}

impl Offload {
    pub fn new(cards: Arc<Cards>, size: Size) -> Self {
        static NEXT: AtomicU64 = AtomicU64::new(0);
        Self { cards, id: NEXT.fetch_add(1, Ordering::Relaxed), size, history: Mutex::default() }
    }

    /// False if [`Self::prove`] would certainly decline.
    pub fn may_use_gpu(&self) -> bool {
        !self.cards.are_absent(self.size.curve)
    }

    /// Makes a verified proof on a card. `blinding` runs meanwhile.
    ///
    /// # Errors
    /// If the CPU is faster, or if no card has made a valid proof.
    pub fn prove<R: CryptoRng + Send>(
        &self,
        prover: &Prover,
        witness: &Witness,
        job: Job<'_>,
        blinding: impl FnOnce() -> R + Send,
    ) -> Result<(Proof, PhaseTimes), Fallback> {
        let mut candidates = self.candidates().into_iter();
        let (position, card, running, resident) = loop {
            let position = candidates.next().ok_or_else(Fallback::default)?;
            let card = &self.cards.opened()[position];
            let running = card.begin_proof();
            match card.resident(self.id, prover) {
                Ok(resident) => break (position, card, running, resident),
                Err(error @ DeviceError::OutOfMemory) => drop(self.failed(position, error.into())),
                Err(error) => return Err(self.failed(position, error.into())),
            }
        };
        let began = Instant::now();
        let (sums, mut rng) = rayon::join(|| resident.sums(witness, job), blinding);
        drop((resident, running));
        let sums = sums.map_err(|failure| self.failed(position, failure))?;
        let proof = prover.finish(&sums, witness, &mut rng, job.clock);
        let proof = proof.ok_or_else(|| self.failed(position, Failure::Rejected))?;
        let mut history = lock(&self.history);
        history.proofs_on_cards += 1;
        keep_shortest(&mut history.on_card, began.elapsed());
        drop(history);
        (self.cards.report)(&Event::Proved { card, is_first: card.count_proof() });
        Ok(proof)
    }

    /// Runs the CPU's proof, and learns from it.
    pub fn take_over<T, E>(
        &self,
        fallback: Fallback,
        mut job: Job<'_>,
        prove: impl FnOnce(Job<'_>) -> Result<T, E>,
    ) -> Result<T, E> {
        // The likely cause of a card's failure is a wrong witness, which a check finds sooner.
        job.shortcuts.defers_check &= fallback.suspect.is_none();
        let began = Instant::now();
        let proof = prove(job)?;
        self.settle(fallback, began.elapsed());
        Ok(proof)
    }

    /// Takes the time of the CPU's proof. A card is blamed only after that has succeeded, so that
    /// wrong inputs cannot disable it.
    pub fn settle(&self, fallback: Fallback, time: Duration) {
        keep_shortest(&mut lock(&self.history).on_cpu, time);
        lock(&self.cards.starts).lost += time.saturating_sub(self.cards.tuning.proof_min);
        if let Some((position, error)) = fallback.suspect {
            self.cards.blame(&self.cards.opened()[position], &error);
        }
    }

    /// The positions of the cards that may make the next proof, from the best on.
    fn candidates(&self) -> Vec<usize> {
        let mut history = lock(&self.history);
        history.proofs += 1;
        let is_judged = history.proofs_on_cards >= WARM_UP_PROOFS
            && !history.proofs.is_multiple_of(RETRY_INTERVAL);
        let on_card = history.on_card.filter(|_| is_judged).unwrap_or(self.cards.tuning.proof_min);
        let gain = history.on_cpu.unwrap_or_else(|| self.size.cpu_time()).saturating_sub(on_card);
        let no_space = history.no_space.clone();
        drop(history);
        let is_wanted = self.cards.choice.demands_card() || !gain.is_zero();
        if !is_wanted || !self.cards.are_ready(self.size.curve, gain) {
            return Vec::new();
        }
        let rank = |(position, card): (usize, &Card)| {
            let has_capacity = no_space.get(&position).is_none_or(|pause| pause.is_over());
            Some((card.rank(self.id).filter(|_| has_capacity)?, position))
        };
        let mut ranked = Vec::from_iter(self.cards.opened().iter().enumerate().filter_map(rank));
        ranked.sort_unstable();
        ranked.into_iter().map(|(_, position)| position).collect()
    }

    fn failed(&self, position: usize, failure: Failure) -> Fallback {
        let card = &self.cards.opened()[position];
        let error = match failure {
            Failure::Stopped => return Fallback::default(),
            Failure::Device(DeviceError::OutOfMemory) => {
                if lock(&self.history)
                    .no_space
                    .entry(position)
                    .or_default()
                    .begin(self.cards.tuning.pause)
                {
                    card.count_lack_of_memory();
                    (self.cards.report)(&Event::NoSpace(card));
                }
                return Fallback::default();
            }
            // The card is given up already, and no witness can make a kernel loop.
            Failure::Device(DeviceError::Hang) => {
                self.cards.blame(card, &DeviceError::Hang);
                return Fallback::default();
            }
            Failure::Device(error) => error,
            Failure::Rejected => DeviceError::WrongResult,
        };
        Fallback { suspect: Some((position, error)) }
    }
}

impl Drop for Offload {
    fn drop(&mut self) {
        self.cards.opened().iter().for_each(|card| card.forget(self.id));
    }
}

fn keep_shortest(shortest: &mut Option<Duration>, time: Duration) {
    *shortest = Some(shortest.map_or(time, |shortest| shortest.min(time)));
}
