//! The prover behind rapidsnark's C interface. The headers in `include/` describe each function,
//! and what it requires of its pointers.

#![allow(unsafe_code)]

mod any_protocol;
mod pointers;
mod results;

use std::ffi::{c_char, c_int, c_ulong};

use zkpnet_embedded::{Circuit, Content, Error, Library};
use zkpnet_prover::VerifyError;
use zkpnet_prover::environment::test_keys;

use pointers::{In, Out};
use results::{Outputs, PROOF_SIZE_MAX, call, code, public_size_max};

/// The variable in which a caller gets a prover.
type Handle = Out<Out<Circuit>>;

fn tell_public_size(zkey: Result<Content<'_>, Error>, size: &Out<u64>) -> Result<(), Error> {
    size.set("public_size", public_size_max(zkey?.public_signals()?))
}

/// `files` gives the `.wasm` and the `.zkey`.
fn create<'a>(
    prover: &Handle,
    error: &Out<u8>,
    error_size: u64,
    files: impl FnOnce() -> Result<(Option<Content<'a>>, Content<'a>), Error> + Send,
) -> c_int {
    let cleared = prover.set("prover", Out::NULL);
    call(error, error_size, |library| {
        let (wasm, zkey) = cleared.and_then(|()| files())?;
        prover.set("prover", Out::owning(Circuit::load(library, wasm, zkey, test_keys())?))
    })
}

#[unsafe(no_mangle)]
extern "C" fn groth16_proof_size(size: Out<u64>) {
    let _ = size.set("proof_size", PROOF_SIZE_MAX);
}

#[unsafe(no_mangle)]
extern "C" fn groth16_public_size_for_zkey_buf(
    zkey: In<u8>,
    zkey_size: u64,
    size: Out<u64>,
    error: Out<u8>,
    error_size: u64,
) -> c_int {
    code(&error, error_size, tell_public_size(zkey.file("zkey", zkey_size), &size))
}

#[unsafe(no_mangle)]
extern "C" fn groth16_public_size_for_zkey_file(
    zkey: In<c_char>,
    size: Out<u64>,
    error: Out<u8>,
    error_size: u64,
) -> c_int {
    code(&error, error_size, tell_public_size(zkey.path("zkey_path"), &size))
}

#[unsafe(no_mangle)]
extern "C" fn groth16_prover_create(
    prover: Handle,
    zkey: In<u8>,
    zkey_size: u64,
    error: Out<u8>,
    error_size: u64,
) -> c_int {
    create(&prover, &error, error_size, || Ok((None, zkey.file("zkey", zkey_size)?)))
}

#[unsafe(no_mangle)]
extern "C" fn groth16_prover_create_zkey_file(
    prover: Handle,
    zkey: In<c_char>,
    error: Out<u8>,
    error_size: u64,
) -> c_int {
    create(&prover, &error, error_size, || Ok((None, zkey.path("zkey_path")?)))
}

#[unsafe(no_mangle)]
extern "C" fn zkpnet_prover_create(
    prover: Handle,
    wasm: In<u8>,
    wasm_size: u64,
    zkey: In<u8>,
    zkey_size: u64,
    error: Out<u8>,
    error_size: u64,
) -> c_int {
    let files = || Ok((Some(wasm.file("wasm", wasm_size)?), zkey.file("zkey", zkey_size)?));
    create(&prover, &error, error_size, files)
}

#[unsafe(no_mangle)]
extern "C" fn zkpnet_prover_create_files(
    prover: Handle,
    wasm: In<c_char>,
    zkey: In<c_char>,
    error: Out<u8>,
    error_size: u64,
) -> c_int {
    let files = || Ok((Some(wasm.path("wasm_path")?), zkey.path("zkey_path")?));
    create(&prover, &error, error_size, files)
}

#[unsafe(no_mangle)]
extern "C" fn groth16_prover_destroy(prover: Out<Circuit>) {
    // In a child of `fork`, freeing could wait for a lock, so the prover stays.
    if prover.checked("prover").is_ok() {
        let _ = Library::run(|_| {
            prover.free();
            Ok(())
        });
    }
}

#[unsafe(no_mangle)]
extern "C" fn groth16_prover_prove(
    prover: In<Circuit>,
    wtns: In<u8>,
    wtns_size: u64,
    proof: Out<u8>,
    proof_size: Out<u64>,
    public: Out<u8>,
    public_size: Out<u64>,
    error: Out<u8>,
    error_size: u64,
) -> c_int {
    call(&error, error_size, |_| {
        let outputs = Outputs::new(proof, proof_size, public, public_size)?;
        outputs.prove(prover.get("prover")?.with_witness(wtns.file("wtns", wtns_size)?)?)
    })
}

#[unsafe(no_mangle)]
extern "C" fn zkpnet_prover_prove_json(
    prover: In<Circuit>,
    json: In<u8>,
    json_size: u64,
    proof: Out<u8>,
    proof_size: Out<u64>,
    public: Out<u8>,
    public_size: Out<u64>,
    error: Out<u8>,
    error_size: u64,
) -> c_int {
    call(&error, error_size, |_| {
        let outputs = Outputs::new(proof, proof_size, public, public_size)?;
        outputs.prove(prover.get("prover")?.with_inputs(json.bytes("json", json_size)?, None)?)
    })
}

#[unsafe(no_mangle)]
extern "C" fn groth16_prover(
    zkey: In<u8>,
    zkey_size: u64,
    wtns: In<u8>,
    wtns_size: u64,
    proof: Out<u8>,
    proof_size: Out<u64>,
    public: Out<u8>,
    public_size: Out<u64>,
    error: Out<u8>,
    error_size: u64,
) -> c_int {
    call(&error, error_size, |library| {
        let outputs = Outputs::new(proof, proof_size, public, public_size)?;
        let circuit = Circuit::load(library, None, zkey.file("zkey", zkey_size)?, test_keys())?;
        outputs.prove(circuit.with_witness(wtns.file("wtns", wtns_size)?)?)
    })
}

#[unsafe(no_mangle)]
extern "C" fn groth16_prover_zkey_file(
    zkey: In<c_char>,
    wtns: In<u8>,
    wtns_size: u64,
    proof: Out<u8>,
    proof_size: Out<u64>,
    public: Out<u8>,
    public_size: Out<u64>,
    error: Out<u8>,
    error_size: u64,
) -> c_int {
    call(&error, error_size, |library| {
        let outputs = Outputs::new(proof, proof_size, public, public_size)?;
        let circuit = Circuit::load(library, None, zkey.path("zkey_path")?, test_keys())?;
        outputs.prove(circuit.with_witness(wtns.file("wtns", wtns_size)?)?)
    })
}

#[unsafe(no_mangle)]
extern "C" fn groth16_verify(
    proof: In<c_char>,
    public: In<c_char>,
    key: In<c_char>,
    error: Out<u8>,
    error_size: c_ulong,
) -> c_int {
    let checked = Library::run(|library| {
        let key = library.verifying_key(key.text("verification_key")?, test_keys())?;
        Ok(key.verify(public.text("public_signals")?, proof.text("proof")?))
    });
    let (code, reason) = match checked {
        Ok(Ok(())) => return 0,
        Ok(Err(reason @ (VerifyError::DoesNotHold | VerifyError::Proof(_)))) => (1, reason.into()),
        Ok(Err(VerifyError::Json(reason))) if reason.is_beyond_modulus() => {
            (1, Error::Other(reason.to_string()))
        }
        Ok(Err(VerifyError::Json(reason))) => {
            (2, Error::Other(format!("the proof or the public signals are malformed: {reason}")))
        }
        Ok(Err(reason)) => (2, reason.into()),
        Err(reason) => (2, reason),
    };
    error.write_text(error_size, &reason.to_string());
    code
}
