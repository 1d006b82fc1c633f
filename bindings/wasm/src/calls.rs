//! The module's exports. Numbers are parameters, and all other arguments come from [`host`].

#![allow(unsafe_code)]

use std::cell::RefCell;
use std::io::Cursor;

use ark_bls12_381::Bls12_381;
use ark_bn254::Bn254;
use zkpnet_algebra::wiped::{Wiped, wipe_deep_stacks};
use zkpnet_circom::{Curve, Part, Witness, Zkey, ZkeyHeader};
use zkpnet_export::snarkjs;
use zkpnet_groth16_core::shard::{self, Shard};
use zkpnet_groth16_core::{self as groth16, Instructions, Verifier};
use zkpnet_prover::binding::{self, Error, LIMITS, test_keys};
use zkpnet_prover::blinding::Blinding;
use zkpnet_prover::calculator::KeylessCalculator;
use zkpnet_prover::{LoadError, ProveError, Source, VerifyingKey, WitnessError};

use crate::engine::HostEngine;
use crate::host::{self, Channel, respond};
use crate::sparse::Sparse;

/// What a worker keeps between calls.
#[derive(Default)]
struct State {
    header: Option<ZkeyHeader>,
    shard: Option<Box<dyn Shard>>,
    verifier: Option<Verifier>,
    generator: Option<(blake3::Hash, KeylessCalculator)>,
    witness: Option<Witness>,
    /// The last one that `verify` has read, with its JSON and whether test keys were allowed.
    verifying_key: Option<((String, bool), VerifyingKey)>,
}

fn call(work: impl FnOnce(&mut State) -> Result<(), Error>) {
    thread_local!(static STATE: RefCell<State> = RefCell::default());
    let Err(error) = STATE.with_borrow_mut(work) else { return };
    host::send(Channel::Code, error.code().0);
    match error {
        // The remedy depends on the host.
        Error::TestKey(reason) => host::send(Channel::Error, reason),
        _ => host::send(Channel::Error, error.in_snarkjs_words()),
    }
}

fn ready<T>(value: Option<T>) -> Result<T, Error> {
    value.ok_or_else(|| Error::other("internal error: a worker got its steps in the wrong order"))
}

fn of_key(error: groth16::LoadError) -> Error {
    LoadError::from_key(&error).into()
}

fn key_file() -> Result<Zkey<Sparse>, LoadError> {
    Zkey::open(Sparse::decode(&host::bytes()))
        .map_err(|error| LoadError::from_format("zkey", &error))
}

fn witness_file() -> Result<Witness, WitnessError> {
    Witness::read(Cursor::new(&*host::secret())).map_err(WitnessError::File)
}

/// Comes first. No kernel is trusted until `choose_kernel` has tested it.
#[unsafe(no_mangle)]
extern "C" fn start() {
    host::report_panics();
    zkpnet_witness::set_engine(&HostEngine);
}

/// Tests the kernel on the key's curve, or on BN254 without a key. Gives the kernel's name.
#[unsafe(no_mangle)]
extern "C" fn choose_kernel(has_relaxed_simd: bool) {
    call(|state| {
        let limit = if has_relaxed_simd { Instructions::Best } else { Instructions::Portable };
        drop(match state.header.as_ref().map(|header| header.curve) {
            Some(Curve::Bls12_381) => limit.limit_process_on::<Bls12_381>(),
            Some(Curve::Bn254) | None => limit.limit_process_on::<Bn254>(),
        });
        respond(Instructions::best_name());
        Ok(())
    });
}

/// Follows each call, and so lies above all of its frames.
#[unsafe(no_mangle)]
extern "C" fn wipe_stack() {
    wipe_deep_stacks();
}

/// Takes the beginning of a key, and gives its sizes as JSON.
#[unsafe(no_mangle)]
extern "C" fn read_header() {
    call(|state| {
        let header = ZkeyHeader::read(Sparse::decode(&host::bytes()));
        let header =
            state.header.insert(header.map_err(|error| LoadError::from_format("zkey", &error))?);
        let shard = match header.curve {
            Curve::Bls12_381 => shard::empty::<Bls12_381>(header.clone()),
            Curve::Bn254 => shard::empty::<Bn254>(header.clone()),
        };
        state.shard = Some(shard.map_err(of_key)?);
        let ZkeyHeader { curve, wires, public_signals, domain, .. } = header;
        respond(format!("[{wires}, {public_signals}, {domain}, {}]", curve.g1_bytes()));
        Ok(())
    });
}

#[unsafe(no_mangle)]
extern "C" fn read_list(section: u32, count: usize) {
    call(|state| {
        let parts = [Part::Coefficients, Part::A, Part::B2, Part::L, Part::H];
        let part = ready(parts.into_iter().find(|part| *part as u32 == section))?;
        ready(state.shard.as_mut())?.read(part, count, &host::bytes()).map_err(of_key)
    });
}

/// Takes the key without its lists, and checks it.
#[unsafe(no_mangle)]
extern "C" fn finish_key(allows_test_keys: bool) {
    call(|state| {
        let mut file = key_file()?;
        let verifier = Verifier::from_zkey_with(&mut file, test_keys(allows_test_keys));
        state.verifier = Some(verifier.map_err(of_key)?);
        ready(state.shard.as_mut())?.finish_matrices(&mut file.as_any_file()).map_err(of_key)
    });
}

#[unsafe(no_mangle)]
extern "C" fn load_generator() {
    call(|state| {
        let module = host::bytes();
        let hash = blake3::hash(&module);
        state.generator.take_if(|(known, _)| *known != hash);
        if state.generator.is_none() {
            let generator = KeylessCalculator::load(&Source::bytes(module), LIMITS, false)?;
            state.generator = Some((hash, generator));
        }
        Ok(())
    });
}

#[unsafe(no_mangle)]
extern "C" fn check_generator() {
    call(|state| {
        Ok(ready(state.generator.as_ref())?.1.check_header(ready(state.header.as_ref())?)?)
    });
}

/// Takes inputs in JSON, and keeps their witness.
#[unsafe(no_mangle)]
extern "C" fn compute_witness(reduces: bool) {
    call(|state| {
        let (_, generator) = ready(state.generator.as_ref())?;
        let mut json = zeroize::Zeroizing::new(host::bytes());
        for name in binding::reduce(&mut json, generator.input_field().filter(|_| reduces)) {
            host::send(Channel::Reduced, name);
        }
        let mut log = |line: &str| host::send(Channel::Log, line);
        state.witness = Some(generator.witness(&json, Some(&mut log))?);
        Ok(())
    });
}

/// Takes a `.wtns` file, and gives its values.
#[unsafe(no_mangle)]
extern "C" fn export_witness() {
    call(|_| Ok(witness_file().map(|witness| respond(witness.values().as_flattened()))?));
}

/// Takes a `.wtns` file, and keeps its witness.
#[unsafe(no_mangle)]
extern "C" fn read_witness() {
    call(|state| {
        let witness = witness_file()?;
        let header = ready(state.header.as_ref())?;
        binding::check_witness(&witness, header.curve, header.wires)?;
        state.witness = Some(witness);
        Ok(())
    });
}

#[unsafe(no_mangle)]
extern "C" fn take_witness_file() {
    call(|state| {
        respond(&*Wiped::of(binding::witness_file(&ready(state.witness.take())?)?, 0));
        Ok(())
    });
}

#[unsafe(no_mangle)]
extern "C" fn witness_values() {
    call(|state| {
        ready(state.witness.as_ref()).map(|witness| respond(witness.values().as_flattened()))
    });
}

#[unsafe(no_mangle)]
extern "C" fn evaluate() {
    call(|state| {
        let rows = ready(state.shard.as_ref())?.evaluate(ready(state.witness.as_ref())?);
        ready(rows)?.iter().for_each(|values| respond(values.as_flattened()));
        Ok(())
    });
}

#[unsafe(no_mangle)]
extern "C" fn extend() {
    call(|state| {
        respond(ready(ready(state.shard.as_ref())?.extend(host::scalars()))?.as_flattened());
        Ok(())
    });
}

#[unsafe(no_mangle)]
extern "C" fn multiply_wires() {
    call(|state| {
        respond(&*ready(ready(state.shard.as_ref())?.multiply_wires(&host::scalars()))?);
        Ok(())
    });
}

#[unsafe(no_mangle)]
extern "C" fn multiply_quotient() {
    call(|state| {
        let extensions = [(); 3].map(|()| host::scalars());
        respond(&*ready(ready(state.shard.as_ref())?.multiply_quotient(extensions))?);
        Ok(())
    });
}

/// Takes the partial sums, and gives the verified `proof.json` and `public.json`.
#[unsafe(no_mangle)]
extern "C" fn assemble() {
    call(|state| {
        let witness = ready(state.witness.take())?;
        let verifier = ready(state.verifier.as_ref())?;
        let signals = &witness.values()[1..=verifier.public_signals()];
        let mut blinding = Blinding::new(verifier.as_bytes(), witness.values());
        let proof = ready(state.shard.as_ref())?.assemble(
            &host::secret(),
            verifier,
            signals,
            &mut blinding,
        );
        respond(snarkjs::proof_json(&proof.ok_or(ProveError::FalseProof)?.points()));
        respond(snarkjs::public_json(signals));
        Ok(())
    });
}

/// Takes the key, the signals and the proof. Gives "valid", or the reason why it is not.
#[unsafe(no_mangle)]
extern "C" fn verify(allows_test_keys: bool) {
    call(|state| {
        let given = (host::text(), allows_test_keys);
        let key = match state.verifying_key.take() {
            Some((known, key)) if known == given => key,
            _ => VerifyingKey::from_json_with(&given.0, test_keys(allows_test_keys))?,
        };
        respond(
            key.verify(&host::text(), &host::text())
                .map_or_else(|error| error.to_string(), |()| "valid".into()),
        );
        state.verifying_key = Some((given, key));
        Ok(())
    });
}

#[unsafe(no_mangle)]
extern "C" fn verification_key(allows_test_keys: bool) {
    call(|_| binding::verification_key_json(key_file()?, test_keys(allows_test_keys)).map(respond));
}

/// Takes the proof and the signals.
#[unsafe(no_mangle)]
extern "C" fn calldata() {
    call(|_| binding::calldata(&host::text(), &host::text()).map(respond));
}
