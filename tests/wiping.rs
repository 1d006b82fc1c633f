//! Checks that proofs and key generation leave no part of the witness and no toxic values in memory
//! that they free. This is a separate test program because it inspects every block that is freed.

#![allow(clippy::unwrap_used, missing_docs)]

use bellman::{Circuit, ConstraintSystem, SynthesisError};
use bellman_groth16::{Parameters, generate_random_parameters};
use blst::blst_fr;
use blstrs::{Bls12, Scalar};
use ff::{Field, PrimeField};
use getrandom::SysRng;
use rand_chacha::ChaCha20Rng;
use rand_core::{SeedableRng, UnwrapErr};
use rayon::ThreadPoolBuilder;
use std::alloc::{GlobalAlloc, Layout, System};
use std::cell::UnsafeCell;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use zkpnet_builtin::catalog;
use zkpnet_groth16::bls12_381::Prover;
use zkpnet_groth16::{Instructions, Stop};
use zkpnet_proof::{Bytes32, CircuitInput, MerkleWitness, ProvingKey};

/// The system's allocator. It returns memory that is all zeros, and inspects every block that is
/// freed.
struct Looking;

/// Turn on the inspection: for `VALUES` in all blocks, or for any content in large blocks.
static LOOKS_FOR_VALUES: AtomicBool = AtomicBool::new(false);
static LOOKS_FOR_ANYTHING: AtomicBool = AtomicBool::new(false);
/// The number of blocks in which something was found, and the size of one of them.
static FOUND: AtomicUsize = AtomicUsize::new(0);
static FOUND_BYTES: AtomicU64 = AtomicU64::new(0);
static VALUES: Values =
    Values(UnsafeCell::new(Wanted { values: Vec::new(), begins: [false; 1 << 16] }));

/// The values to search for. They are written only while no inspection is on.
struct Values(UnsafeCell<Wanted>);

/// Values of 16 bytes or more.
struct Wanted {
    values: Vec<Vec<u8>>,
    /// For every pair of bytes, whether a value begins with it.
    begins: [bool; 1 << 16],
}

// SAFETY: written only under `serial` while `LOOKS_FOR_VALUES` is false, and read only while it is
// true.
#[allow(unsafe_code)]
unsafe impl Sync for Values {}

/// Only blocks of this size or more are searched for any content. Allocations that the libraries
/// need for themselves are smaller.
const LARGE: usize = 1024;

/// Compares slices, which is fast even without optimisation.
fn is_zero(block: &[u8]) -> bool {
    block.split_first().is_none_or(|(first, rest)| *first == 0 && block.starts_with(rest))
}

/// Whether a block is full of data. Blocks that contain only old pointers and lengths are mostly
/// zeros.
fn is_full(block: &[u8]) -> bool {
    !is_zero(block) && block.iter().filter(|byte| **byte != 0).count() > block.len() / 8
}

fn holds_a_value(block: &[u8], wanted: &Wanted) -> bool {
    // No value begins at an odd offset.
    let mut pairs = block.as_chunks::<2>().0.iter().enumerate();
    !is_zero(block)
        && pairs.any(|(pair, bytes)| {
            let may_begin = wanted.begins[usize::from(u16::from_le_bytes(*bytes))];
            may_begin && wanted.values.iter().any(|value| block[2 * pair..].starts_with(value))
        })
}

// SAFETY: every call is passed to the system's allocator. The owner has given up the inspected
// block, and it is not in use again yet.
#[allow(unsafe_code)]
unsafe impl GlobalAlloc for Looking {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        // SAFETY: the caller fulfils the requirements, which are the same for `System`.
        unsafe { System.alloc_zeroed(layout) }
    }

    unsafe fn dealloc(&self, pointer: *mut u8, layout: Layout) {
        // SAFETY: the block is as long as its layout says, and `alloc` wrote all of it.
        let block = unsafe { std::slice::from_raw_parts(pointer, layout.size()) };
        let is_found = LOOKS_FOR_ANYTHING.load(Ordering::SeqCst)
            && block.len() >= LARGE
            && is_full(block)
            // SAFETY: nothing writes to `VALUES` while this is true.
            || LOOKS_FOR_VALUES.load(Ordering::SeqCst)
                && holds_a_value(block, unsafe { &*VALUES.0.get() });
        if is_found {
            FOUND.fetch_add(1, Ordering::SeqCst);
            FOUND_BYTES.store(layout.size() as u64, Ordering::SeqCst);
        }
        // SAFETY: the caller fulfils the requirements, which are the same for `System`.
        unsafe { System.dealloc(pointer, layout) }
    }
}

#[global_allocator]
static ALLOCATOR: Looking = Looking;

/// Only one test may inspect memory at a time.
fn serial() -> MutexGuard<'static, ()> {
    static LOCK: Mutex<()> = Mutex::new(());
    LOCK.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Runs `work`. Returns the number of freed blocks in which something was found, and the size of
/// one of them.
fn found_in(looks: &AtomicBool, work: impl FnOnce()) -> (usize, u64) {
    FOUND.store(0, Ordering::SeqCst);
    FOUND_BYTES.store(0, Ordering::SeqCst);
    looks.store(true, Ordering::SeqCst);
    work();
    looks.store(false, Ordering::SeqCst);
    (FOUND.load(Ordering::SeqCst), FOUND_BYTES.load(Ordering::SeqCst))
}

fn look_for(values: Vec<Vec<u8>>) {
    // SAFETY: the caller holds `serial`, and no inspection is on.
    #[allow(unsafe_code)]
    let wanted = unsafe { &mut *VALUES.0.get() };
    wanted.begins.fill(false);
    for value in &values {
        wanted.begins[usize::from(u16::from_le_bytes([value[0], value[1]]))] = true;
    }
    wanted.values = values;
}

/// The byte forms of a scalar: as it is in memory, and as an integer in both byte orders.
fn forms_of(scalar: &Scalar) -> Vec<Vec<u8>> {
    let in_memory = blst_fr::from(*scalar).l.iter().flat_map(|word| word.to_le_bytes()).collect();
    vec![in_memory, scalar.to_bytes_le().to_vec(), scalar.to_bytes_be().to_vec()]
}

/// A circuit of repeated squares with bits between them. It allocates nothing while it computes its
/// witness.
#[derive(Clone)]
struct Squares {
    steps: usize,
    first: Option<Scalar>,
}

impl Circuit<Scalar> for Squares {
    fn synthesize<CS: ConstraintSystem<Scalar>>(self, cs: &mut CS) -> Result<(), SynthesisError> {
        let given = |value: Option<Scalar>| move || value.ok_or(SynthesisError::AssignmentMissing);
        let mut value = self.first;
        let mut last = cs.alloc(|| "first", given(value))?;
        for step in 0..self.steps {
            let square = value.map(|value| value.square());
            let next = cs.alloc(|| "square", given(square))?;
            cs.enforce(|| "square", |lc| lc + last, |lc| lc + last, |lc| lc + next);
            let bit = cs.alloc(|| "bit", given(value.map(|_| Scalar::from(step as u64 % 2))))?;
            cs.enforce(|| "bit", |lc| lc + bit, |lc| lc + CS::one() - bit, |lc| lc);
            (last, value) = (next, square);
        }
        let output = cs.alloc_input(|| "output", given(value))?;
        cs.enforce(|| "output", |lc| lc + last, |lc| lc + CS::one(), |lc| lc + output);
        Ok(())
    }
}

#[test]
#[ignore = "is slow"]
fn a_proof_overwrites_all_memory_that_it_gives_back() {
    let _serial = serial();
    let blank = Squares { steps: 1000, first: None };
    let parameters: Parameters<Bls12> =
        generate_random_parameters(blank.clone(), &mut UnwrapErr(SysRng)).unwrap();
    let circuit = Squares { first: Some(Scalar::random(&mut UnwrapErr(SysRng))), ..blank.clone() };
    // The pools live until the end of the test. A thread that ends leaves lists of functions to
    // call, and another thread frees these lists at some later time.
    let pools =
        [1, 2].map(|threads| ThreadPoolBuilder::new().num_threads(threads).build().unwrap());
    for instructions in [Instructions::Best, Instructions::Avx2, Instructions::Portable] {
        let prover = Prover::with_instructions(blank.clone(), &parameters, instructions).unwrap();
        for tables in [false, true] {
            if tables {
                prover.make_tables(&parameters, 8 << 20);
            }
            for pool in &pools {
                let prove = || {
                    prover
                        .prove(circuit.clone(), &mut UnwrapErr(SysRng), &Stop::new())
                        .map(|_| ())
                        .unwrap()
                };
                // The first proof makes data that all proofs share, and the second the verifier's
                // tables of the key's points. That data does not count.
                pool.install(prove);
                pool.install(prove);
                let found = pool.install(|| found_in(&LOOKS_FOR_ANYTHING, prove));
                let threads = pool.current_num_threads();
                let how = format!("{instructions:?}, tables: {tables}, {threads} threads");
                assert_eq!(
                    found.0, 0,
                    "{how}: blocks with something in them, one of {} bytes",
                    found.1
                );
            }
        }
    }
}

#[test]
fn no_memory_that_is_given_back_holds_the_leaf_or_its_path() {
    let _serial = serial();
    let key =
        ProvingKey::generate(catalog::find("merkle-poseidon-4").unwrap(), &mut UnwrapErr(SysRng))
            .unwrap();
    let mut leaves: Vec<Bytes32> =
        (0..9).map(|_| Bytes32::from_scalar(&Scalar::random(&mut UnwrapErr(SysRng)))).collect();
    let witness = MerkleWitness::open(&leaves, 5).unwrap();
    let secrets = witness.path.iter().chain(&leaves).flat_map(|bytes| {
        forms_of(&bytes.to_scalar::<Scalar>().unwrap())
            .into_iter()
            .chain([bytes.as_bytes().to_vec()])
    });
    let halves = leaves.iter().flat_map(|leaf| {
        let (high, low) = leaf.halves();
        // Only the form in memory is searched for. As an integer, a half is short, and its zeros
        // alone are no secret.
        [high, low].map(|half| forms_of(&Scalar::from_u128(half)).swap_remove(0))
    });
    look_for(secrets.chain(halves).collect());
    drop(witness);
    let (found, bytes) = found_in(&LOOKS_FOR_VALUES, || {
        let witness = MerkleWitness::open(&leaves, 5).unwrap();
        let root = witness.root().unwrap();
        let input = CircuitInput::MerklePoseidon(witness);
        input.check(key.circuit()).unwrap();
        let proof = key.prove(&input).unwrap();
        assert_eq!(key.verifying_key().verify(proof.as_bytes(), &[root]), Ok(true));
        // The leaves themselves belong to the caller, which has to overwrite them.
        leaves.fill(Bytes32::new([0; 32]));
        leaves = Vec::new();
    });
    assert_eq!(found, 0, "blocks with a value of the witness, one of {bytes} bytes");
    look_for(Vec::new());
}

/// The lowest eight digits of a scalar in windows of `window_bits` bits, as the adder's operands.
/// They are digits of its negative if that is smaller.
fn lowest_digits(scalar: &Scalar, window_bits: u32) -> Vec<u8> {
    let negative = -*scalar;
    let is_negated = negative.to_bytes_be() < scalar.to_bytes_be();
    let smaller = if is_negated { negative } else { *scalar };
    let low = u128::from_le_bytes(smaller.to_bytes_le()[..16].try_into().unwrap());
    let mut carry = 0i32;
    (0..8u32)
        .filter_map(|window| {
            let digit = (low >> (window * window_bits)) as i32 & ((1 << window_bits) - 1);
            let mut digit = digit + carry;
            carry = i32::from(digit > 1 << (window_bits - 1));
            digit -= carry << window_bits;
            let index = (window << (window_bits - 1)) + digit.unsigned_abs().checked_sub(1)?;
            Some(index << 1 | u32::from(is_negated != (digit < 0)))
        })
        .flat_map(u32::to_le_bytes)
        .collect()
}

#[test]
fn no_memory_that_a_keys_making_gives_back_holds_a_toxic_value() {
    let _serial = serial();
    let circuit = catalog::find("merkle-poseidon-4").unwrap();
    let rng = || ChaCha20Rng::seed_from_u64(7);
    let toxic: Vec<Scalar> = {
        let mut rng = rng();
        (0..5).map(|_| Scalar::random(&mut rng)).collect()
    };
    let digits = toxic.iter().flat_map(|scalar| (6..=15).map(|bits| lowest_digits(scalar, bits)));
    look_for(toxic.iter().flat_map(forms_of).chain(digits).collect());
    let (found, bytes) = found_in(&LOOKS_FOR_VALUES, || {
        ProvingKey::generate(circuit, &mut rng()).unwrap();
    });
    assert_eq!(found, 0, "blocks with a toxic value, one of {bytes} bytes");
    look_for(Vec::new());
}

/// Only stacks are locked, so the secrets of a contribution must not reach the heap.
#[test]
fn no_memory_that_a_contribution_gives_back_holds_its_secrets() {
    use group::{Curve as _, Group as _};
    use zkpnet_algebra::curve::{Curve as _, bls12_381::G1};
    use zkpnet_algebra::field::{Powers, SimdPrimeField as _};
    use zkpnet_algebra::{msm::secret, ntt};
    let _serial = serial();
    let mut rng = ChaCha20Rng::seed_from_u64(7);
    let [alpha, tau] = [(); 2].map(|()| Scalar::random(&mut rng));
    let constant = |scalar: Scalar| {
        Powers::constant(&<Scalar as ntt::Scalar>::Prime::from_words(blst_fr::from(scalar).l))
    };
    let scalars = constant(alpha).with_ratio(&constant(tau));
    let toxic = std::iter::successors(Some(alpha), |power| Some(power * tau)).take(300);
    let generator = blstrs::G1Projective::generator();
    let last = (generator * toxic.clone().last().unwrap()).to_affine();
    let mut points = vec![G1::coordinates(&generator.to_affine()); 300];

    look_for(toxic.flat_map(|power| [forms_of(&power), forms_of(&-power)].concat()).collect());
    let (found, bytes) = found_in(&LOOKS_FOR_VALUES, || {
        secret::scale::<G1>(&mut points, &scalars, Instructions::Best, &|work| work());
    });
    assert_eq!(found, 0, "blocks with a secret, one of {bytes} bytes");
    look_for(Vec::new());
    // The search was for the right values.
    assert_eq!(G1::point(&points[299]), last);
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: mapped blocks")]
#[allow(unsafe_code)]
fn the_programs_large_blocks_never_overlap_and_are_reused_only_as_zeros() {
    use rand_core::Rng as _;
    let allocator = zkpnet_allocator::Wiping(mimalloc::MiMalloc);
    let _serial = serial();
    let mut rng = ChaCha20Rng::seed_from_u64(3);
    let mut blocks = Vec::new();
    let mut seen = std::collections::BTreeSet::new();
    let mut reused = 0;
    // There are more gaps between the blocks than the allocator has places for spares.
    for mark in (1..=u8::MAX).chain([0; 255]) {
        if mark != 0 {
            let size = (2 << 20) + rng.next_u32() as usize % (3 << 20);
            let layout = Layout::from_size_align(size, 64).unwrap();
            // SAFETY: the size is not zero, and the block is used only within it.
            let block =
                unsafe { std::slice::from_raw_parts_mut(allocator.alloc_zeroed(layout), size) };
            assert!(is_zero(block));
            block.iter_mut().rev().step_by(1021).for_each(|byte| *byte = mark);
            reused += usize::from(!seen.insert(block.as_ptr()));
            blocks.push((block, layout, mark));
        }
        if (mark == 0 || rng.next_u32() % 3 > 0 && blocks.len() > 90) && !blocks.is_empty() {
            let (block, layout, mark) = blocks.swap_remove(rng.next_u32() as usize % blocks.len());
            assert!(block.iter().rev().step_by(1021).all(|byte| *byte == mark));
            // SAFETY: the block came from this allocator with this layout.
            unsafe { allocator.dealloc(block.as_mut_ptr(), layout) };
        }
    }
    assert!(reused > 20, "{reused}");
    let resident = || {
        let sizes = std::fs::read_to_string("/proc/self/statm").unwrap();
        sizes.split(' ').nth(1).unwrap().parse::<u64>().unwrap()
    };
    zkpnet_allocator::release_unneeded();
    let with_spares = resident();
    zkpnet_allocator::release_unneeded();
    assert!(resident() < with_spares, "the spares of {with_spares} pages have stayed");
}
