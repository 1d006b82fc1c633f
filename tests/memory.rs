//! Compares the memory that a proof uses with the bound that is reserved for it. Large proofs wait
//! until their bound fits into the memory limit. So a bound that is too low would break the limit,
//! and one that is far too high would make proofs wait too long. This is a separate test program
//! because it counts every allocation.

#![allow(clippy::panic, clippy::unwrap_used, missing_docs)]

#[path = "memory/busy_service.rs"]
mod busy_service;

use bellman::{Circuit, ConstraintSystem, SynthesisError};
use bellman_groth16::{Parameters, generate_random_parameters};
use blstrs::{Bls12, Scalar};
use getrandom::SysRng;
use num_bigint::BigUint;
use rand_core::UnwrapErr;
use rayon::ThreadPoolBuilder;
use std::alloc::{GlobalAlloc, Layout, System};
use std::io::Cursor;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, PoisonError};
use zkpnet_builtin::catalog;
use zkpnet_circom::{Curve, Matrix, R1cs, R1csFile, Term, Witness, Zkey};
use zkpnet_groth16::bls12_381::Prover;
use zkpnet_groth16::circom;
use zkpnet_groth16::circom::{KeyCheck, PointChecks, TestKeys, generate};
use zkpnet_groth16::{Instructions, KeygenProgress, Stop};
use zkpnet_proof::circuits::AnyCircuit;
use zkpnet_proof::{CircuitInput, MerkleWitness, ProvingKey};
use zkpnet_test_support::usual_or_long;

/// The system's allocator. It also counts the bytes in use and their peak.
struct Counting;

static USED: AtomicU64 = AtomicU64::new(0);
static PEAK: AtomicU64 = AtomicU64::new(0);

// SAFETY: every call is passed to the system's allocator unchanged. Counting touches no memory of
// the caller.
#[allow(unsafe_code)]
unsafe impl GlobalAlloc for Counting {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        let used = USED.fetch_add(layout.size() as u64, Ordering::Relaxed) + layout.size() as u64;
        PEAK.fetch_max(used, Ordering::Relaxed);
        // SAFETY: the caller fulfils the requirements, which are the same for `System`.
        unsafe { System.alloc(layout) }
    }

    unsafe fn dealloc(&self, pointer: *mut u8, layout: Layout) {
        USED.fetch_sub(layout.size() as u64, Ordering::Relaxed);
        // SAFETY: the caller fulfils the requirements, which are the same for `System`.
        unsafe { System.dealloc(pointer, layout) }
    }
}

#[global_allocator]
static ALLOCATOR: Counting = Counting;

/// A Merkle witness whose path has `depth` small siblings.
fn witness(depth: u32) -> CircuitInput {
    let sibling = |height: u32| {
        let mut sibling = [0_u8; 32];
        sibling[31] = height as u8 + 1;
        sibling.into()
    };
    CircuitInput::MerklePoseidon(MerkleWitness {
        leaf: [7; 32].into(),
        index: 0,
        path: (0..depth).map(sibling).collect(),
    })
}

/// A circuit that consists only of bits. So most scalars of its sums are 0 or 1.
#[derive(Clone)]
struct Bits {
    count: usize,
    seed: Option<u64>,
}

impl Circuit<Scalar> for Bits {
    fn synthesize<CS: ConstraintSystem<Scalar>>(self, cs: &mut CS) -> Result<(), SynthesisError> {
        for index in 0..self.count as u64 {
            // About half of the bits are set, without a pattern.
            let is_set = |seed: u64| (seed ^ index).wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 63;
            let value = self.seed.map(|seed| Scalar::from(is_set(seed)));
            let bit = cs.alloc(|| "bit", || value.ok_or(SynthesisError::AssignmentMissing))?;
            cs.enforce(|| "bit", |lc| lc + bit, |lc| lc + CS::one() - bit, |lc| lc);
        }
        Ok(())
    }
}

/// The peak memory of one proof in bytes, without the memory that was in use before it.
fn bytes_of_a_proof(prover: &Prover, circuit: impl Fn() -> AnyKind) -> u64 {
    let before = USED.load(Ordering::Relaxed);
    PEAK.store(before, Ordering::Relaxed);
    let rng = &mut UnwrapErr(SysRng);
    let stop = Stop::new();
    match circuit() {
        AnyKind::Merkle(circuit) => drop(prover.prove(circuit, rng, &stop).unwrap()),
        AnyKind::Bits(circuit) => drop(prover.prove(circuit, rng, &stop).unwrap()),
    }
    PEAK.load(Ordering::Relaxed) - before
}

enum AnyKind {
    Merkle(AnyCircuit<Scalar>),
    Bits(Bits),
}

/// How many proofs may be made until one uses all threads at the same time.
const PROOFS_MAX: u32 = 20;

/// Checks the bound of one circuit for all instruction sets, with and without tables, and for
/// several numbers of threads.
fn assert_bounds(
    name: &str,
    prover_with: impl Fn(Instructions) -> Prover,
    parameters: &Parameters<Bls12>,
    circuit: impl Fn() -> AnyKind + Sync,
    slack_max: u64,
) {
    for instructions in [Instructions::Best, Instructions::Avx2, Instructions::Portable] {
        let prover = prover_with(instructions);
        // Vector adders keep their sums in lanes. They need most of their room only if two points
        // are equal.
        let slack_max = slack_max * if instructions == Instructions::Portable { 1 } else { 3 };
        for tables in [false, true] {
            if tables {
                prover.make_tables(parameters, 32 << 20);
            }
            let bound = prover.proof_bound();
            for threads in [1, 2, 4] {
                let pool = ThreadPoolBuilder::new().num_threads(threads).build().unwrap();
                let bound = bound.on(threads);
                let prove = || pool.install(|| bytes_of_a_proof(&prover, &circuit));
                // On a busy machine, the threads may work one after the other and need less.
                let mut used = prove();
                for _ in 1..PROOFS_MAX {
                    if used > bound / slack_max {
                        break;
                    }
                    used = used.max(prove());
                }
                let how = format!("{name}, {instructions:?}, tables: {tables}, {threads} threads");
                println!("{how}: {used} of {bound} bytes, {:.2}", bound as f64 / used as f64);
                assert!(used <= bound, "{how}: took {used} bytes, of {bound} set aside");
                assert!(
                    used > bound / slack_max,
                    "{how}: took {used} bytes only, and {bound} are set aside"
                );
            }
        }
    }
}

/// The allocator counts all allocations of the program, so only one test may run at a time.
static ALONE: Mutex<()> = Mutex::new(());

#[test]
#[ignore = "is slow"]
fn a_proof_takes_no_more_memory_than_is_set_aside_for_it_and_not_much_less() {
    let _alone = ALONE.lock().unwrap_or_else(PoisonError::into_inner);
    let names = ["merkle-poseidon-4", "merkle-poseidon-12", "merkle-poseidon-20"];
    for name in &names[..usual_or_long(1, 3)] {
        let spec = catalog::find(name).unwrap();
        let mut bytes = Vec::new();
        ProvingKey::generate(spec, &mut UnwrapErr(SysRng)).unwrap().write(&mut bytes).unwrap();
        let parameters = Parameters::read(&bytes[..], false).unwrap();
        drop(bytes);
        let input = witness(spec.depth);
        assert_bounds(
            name,
            |instructions| {
                Prover::with_instructions(AnyCircuit::blank(spec), &parameters, instructions)
                    .unwrap()
            },
            &parameters,
            || AnyKind::Merkle(AnyCircuit::with_input(spec, &input).unwrap()),
            16,
        );
    }
}

#[test]
#[ignore = "is slow"]
fn a_proof_about_bits_takes_no_more_memory_than_is_set_aside_for_it() {
    let _alone = ALONE.lock().unwrap_or_else(PoisonError::into_inner);
    let circuit = Bits { count: 6000, seed: Some(3) };
    let blank = Bits { seed: None, ..circuit.clone() };
    let parameters: Parameters<Bls12> =
        generate_random_parameters(blank.clone(), &mut UnwrapErr(SysRng)).unwrap();
    assert_bounds(
        "bits",
        |instructions| Prover::with_instructions(blank.clone(), &parameters, instructions).unwrap(),
        &parameters,
        || AnyKind::Bits(circuit.clone()),
        // The bound assumes scalars of full length, so it is much higher than the use.
        64,
    );
}

/// The `.r1cs` and the `.zkey` of a chain of squares.
fn squares(wires: u32) -> [Cursor<Vec<u8>>; 2] {
    let mut matrices = [(); 3].map(|()| Matrix::default());
    for wire in 2..wires {
        for (matrix, wire) in matrices.iter_mut().zip([wire, wire, wire - 1]) {
            matrix.push([Term { wire, coefficient: 0 }]);
        }
    }
    let curve = Curve::Bn254;
    let coefficients = vec![std::array::from_fn(|i| u8::from(i == 0))];
    let public_outputs = 1;
    let public_inputs = 0;
    let private_inputs = 0;
    let r1cs = R1cs {
        curve,
        wires,
        public_outputs,
        public_inputs,
        private_inputs,
        matrices,
        coefficients,
    };
    let mut files: [Cursor<Vec<u8>>; 2] = Default::default();
    r1cs.write(&mut files[0]).unwrap();
    generate(
        &r1cs,
        &mut files[1],
        &mut UnwrapErr(SysRng),
        &KeygenProgress::default(),
        &Stop::new(),
    )
    .unwrap();
    files
}

#[test]
#[ignore = "is slow; scripts/test.sh runs it"]
fn the_check_of_a_key_takes_only_a_few_bytes_more_for_each_wire() {
    let _alone = ALONE.lock().unwrap_or_else(PoisonError::into_inner);
    // With one thread, the peak does not depend on timing, and a piece has 2^14 points.
    let pool = ThreadPoolBuilder::new().num_threads(1).build().unwrap();
    let sizes = [1 << 14, 1 << 16];
    let [small, large] = sizes.map(|wires| {
        let [mut r1cs, mut key] = squares(wires);
        [true, false].map(|with_constraints| {
            let before = USED.load(Ordering::Relaxed);
            PEAK.store(before, Ordering::Relaxed);
            pool.install(|| {
                let mut r1cs = with_constraints.then(|| R1csFile::open(&mut r1cs).unwrap());
                let mut key = Zkey::open(&mut key).unwrap();
                let progress = KeygenProgress::default();
                let stop = Stop::new();
                let mut check = KeyCheck::new(r1cs.as_mut(), &mut key, &progress, &stop).unwrap();
                assert_eq!(check.key(TestKeys::Refuse).unwrap().constraints, wires as usize - 2);
            });
            PEAK.load(Ordering::Relaxed) - before
        })
    });
    for (small, large) in small.into_iter().zip(large) {
        println!("{small} and {large} bytes for {sizes:?} wires");
        // The key has 472 bytes for each wire.
        assert!(large <= small + 16 * u64::from(sizes[1] - sizes[0]), "{small}, then {large}");
        assert!(large < 32 << 20, "{large}");
    }
}

/// A witness of [`squares`], whose values are nearly all large.
fn squared_again(wires: u32) -> Witness {
    let modulus = BigUint::from_bytes_le(Curve::Bn254.scalar_modulus());
    let squares =
        std::iter::successors(Some(BigUint::from(3u8)), |power| Some(power * power % &modulus));
    let values = squares.take(wires as usize - 1).chain([1u8.into()]).map(|value| {
        let bytes = value.to_bytes_le();
        std::array::from_fn(|i| bytes.get(i).copied().unwrap_or(0))
    });
    let mut values: Vec<_> = values.collect();
    values.reverse();
    Witness::new(Curve::Bn254, values).unwrap()
}

#[test]
#[ignore = "is slow; scripts/test.sh runs it"]
fn the_estimate_for_a_large_key_is_close_above_the_peak_of_its_load_and_a_proof() {
    let _alone = ALONE.lock().unwrap_or_else(PoisonError::into_inner);
    // In a domain of 2^17, the phases of a proof run one after the other.
    let wires = 131_000;
    let [r1cs, mut key] = squares(wires);
    let witness = squared_again(wires);
    let r1cs = R1cs::read(r1cs).unwrap();
    let pool = ThreadPoolBuilder::new().num_threads(1);
    let mut key = Zkey::open(&mut key).unwrap();
    let estimate = circom::memory_to_prove_with(&mut key, Some(&r1cs.header()), 1).unwrap();
    let before = USED.load(Ordering::Relaxed);
    PEAK.store(before, Ordering::Relaxed);
    pool.build().unwrap().install(|| {
        let prover = circom::Prover::load(&r1cs, key, PointChecks::AlreadyDone).unwrap();
        prover.prove(&witness.clone(), &mut UnwrapErr(SysRng), &Stop::new()).unwrap();
    });
    let peak = PEAK.load(Ordering::Relaxed) - before;
    assert!((peak..peak * 13 / 10).contains(&estimate), "took {peak} bytes, of {estimate}");
}
