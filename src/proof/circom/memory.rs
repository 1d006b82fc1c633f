//! The memory that a worker needs for a circuit and one proof. The scheduler places tasks by this
//! estimate, and the worker compares it with its free memory before a load.

use std::io::{BufReader, Read, Seek};
use std::path::Path;

use wasmparser::{Parser, Payload};
use zkpnet_circom::{R1csHeader, Zkey, ZkeyHeader};
use zkpnet_prover::Source;

use super::points::open_with_points;
use zkpnet_groth16::circom::{memory_to_prove_terms, memory_to_prove_with};
use zkpnet_prover::files::{FileRefused, LoadError, Sources, open, open_key, open_r1cs};
use zkpnet_witness::{is_graph, memory_of_graph};

/// The constraints and wires of the largest circuit that gets a key from the service.
const MADE_KEY_SIZE_MAX: usize = 1 << 22;
/// The threads for which a worker's memory is estimated.
const THREADS_ASSUMED: usize = 4;
/// What a worker takes for itself: its code, its threads, and the gaps between blocks. A small
/// circuit fits into any worker that runs, so it is charged only a share.
const PROCESS_BYTES: u64 = 72 << 20;
const PROCESS_SHARE_ONE_IN: u64 = 2;
/// For what the estimate leaves out, such as the rounding of large blocks.
const MARGIN_ONE_IN: u64 = 20;
/// Compiled code for each byte of a generator.
const CODE_PER_BYTE: u64 = 3;
/// A generator's memory is declared within this many bytes of its file.
const HEAD_BYTES: u64 = 4 << 20;
/// WebAssembly has addresses of 32 bits.
const MODULE_MEMORY_BYTES_MAX: u64 = 1 << 32;
/// What a proof takes at least for each element of the domain. It is free while the generator runs.
const PROOF_BYTES_PER_ROW: u64 = 120;

/// The memory that a worker needs for this key and one proof. The circuit's other files add to it.
///
/// # Errors
/// Fails if the key cannot be read.
pub fn memory_of_key(key: &Path) -> Result<u64, FileRefused> {
    Ok(memory_of_files(&Sources::default(), key, None)?)
}

/// The memory for a circuit with all its files. `points` is a file of prepared points.
pub(crate) fn memory_of_files(
    sources: &Sources,
    key: &Path,
    points: Option<&Path>,
) -> Result<u64, LoadError> {
    match points {
        Some(points) => memory_with_key(sources, &mut open_with_points(key, points)?),
        None => memory_with_key(sources, &mut open_key(key)?),
    }
}

fn memory_with_key(sources: &Sources, key: &mut Zkey<impl Read + Seek>) -> Result<u64, LoadError> {
    let r1cs = sources.r1cs.as_ref().map(open_r1cs).transpose()?;
    let of_key =
        memory_to_prove_with(key, r1cs.as_ref().map(|r1cs| r1cs.header()), THREADS_ASSUMED);
    with_rest(of_key.map_err(|error| LoadError::from_key(&error))?, key.header(), sources)
}

pub(super) fn memory_without_key(r1cs: &R1csHeader, sources: &Sources) -> Result<u64, LoadError> {
    let public_signals = r1cs.public_signals();
    let rows = r1cs.rows();
    let size = rows.max(r1cs.wires as usize);
    if size > MADE_KEY_SIZE_MAX {
        let reason = format!(
            "is too large for a key that the service makes: {size} constraints or wires, and at \
             most {MADE_KEY_SIZE_MAX} are allowed; send a key, too"
        );
        return Err(LoadError::new("r1cs", reason));
    }
    let point = Vec::new;
    let header = ZkeyHeader {
        curve: r1cs.curve,
        wires: r1cs.wires,
        public_signals,
        domain: rows.next_power_of_two() as u32,
        alpha1: point(),
        beta1: point(),
        beta2: point(),
        gamma2: point(),
        delta1: point(),
        delta2: point(),
    };
    with_rest(memory_to_prove_terms(&header, r1cs.terms, THREADS_ASSUMED), &header, sources)
}

/// The memory for loading a circuit whose key only a prover program reads. The program's own memory
/// counts when it runs.
pub(crate) fn memory_beside_program(sources: &Sources, key: &Path) -> Result<u64, LoadError> {
    let key = open_key(key)?;
    with_rest(32 * u64::from(key.header().wires), key.header(), sources)
}

/// The part of an estimate that a running worker does not have yet.
pub fn memory_beyond_process(estimate: u64) -> u64 {
    estimate - PROCESS_BYTES.min(estimate / (PROCESS_SHARE_ONE_IN + 1))
}

fn with_rest(of_key: u64, header: &ZkeyHeader, sources: &Sources) -> Result<u64, LoadError> {
    let (code, run) = sources.wasm.as_ref().map_or(Ok((0, 0)), of_generator)?;
    let beyond_proof = run.saturating_sub(PROOF_BYTES_PER_ROW * u64::from(header.domain));
    // A task either runs the generator, or brings a witness as large as the one that it becomes.
    let of_task = beyond_proof.max(32 * u64::from(header.wires));
    let bytes = of_key.saturating_add(code + of_task);
    let bytes = bytes.saturating_add(bytes / MARGIN_ONE_IN);
    Ok(bytes.saturating_add(PROCESS_BYTES.min(bytes / PROCESS_SHARE_ONE_IN)))
}

/// The memory of a generator's code, and that of one run. circom declares room for all signals, so
/// growth is not counted. A module that cannot be read here is refused when it is compiled.
fn of_generator(wasm: &Source) -> Result<(u64, u64), LoadError> {
    let mut file = open("wasm", wasm)?;
    let mut head = Vec::new();
    let bytes = file.length;
    let unreadable = |error| LoadError::from_system("wasm", error);
    (&mut file).take(HEAD_BYTES).read_to_end(&mut head).map_err(unreadable)?;
    if is_graph(&head) {
        let whole = BufReader::new(head.as_slice().chain(file));
        return memory_of_graph(whole, bytes).map_err(unreadable);
    }
    let pages =
        Parser::new(0).parse_all(&head).map_while(Result::ok).find_map(|payload| match payload {
            Payload::MemorySection(memories) => Some(memories.into_iter().next()?.ok()?.initial),
            _ => None,
        });
    let run = pages.unwrap_or(0).saturating_mul(64 << 10).min(MODULE_MEMORY_BYTES_MAX);
    Ok((CODE_PER_BYTE * bytes, run))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_generator_counts_with_the_memory_that_it_declares() {
        let key = zkpnet_test_support::repository()
            .join("tests/fixtures/circom/bn128/age_check/circuit.zkey");
        let file = tempfile::NamedTempFile::new().unwrap();
        let sources = Sources { wasm: Some(file.path().into()), ..Sources::default() };
        let more_with = |module: &[u8]| {
            std::fs::write(&file, module).unwrap();
            let [with, without] =
                [memory_of_files(&sources, &key, None).unwrap(), memory_of_key(&key).unwrap()];
            (memory_beyond_process(with) - memory_beyond_process(without)) >> 20
        };
        // One memory of 512 MiB, with the margin.
        assert_eq!(more_with(b"\0asm\x01\0\0\0\x05\x04\x01\0\x80\x40"), 537);
        assert_eq!(more_with(b"no module"), 0);
    }

    #[test]
    fn a_worker_whose_limit_is_the_estimate_has_room_beside_its_own_process() {
        // An idle worker takes 30 MiB.
        for estimate in [191 << 20, 8 << 30] {
            assert!(memory_beyond_process(estimate) + (40 << 20) < estimate);
        }
    }
}
