//! The functions `rapidsnark_*`. In rapidsnark they also take keys for PLONK and FFLONK, which we
//! refuse. For Groth16, all but the two for a proof's size are other names of `groth16_*`.

use std::ffi::{c_char, c_int};

use zkpnet_embedded::{Circuit, Content, Error};

use crate::Handle;
use crate::pointers::{In, Out};
use crate::results::{PROOF_SIZE_MAX, code};

/// Reads the header only to refuse a key that we cannot prove with.
fn tell_proof_size(zkey: Result<Content<'_>, Error>, size: &Out<u64>) -> Result<(), Error> {
    zkey?.public_signals()?;
    size.set("proof_size", PROOF_SIZE_MAX)
}

#[unsafe(no_mangle)]
extern "C" fn rapidsnark_proof_size_for_zkey_buf(
    zkey: In<u8>,
    zkey_size: u64,
    size: Out<u64>,
    error: Out<u8>,
    error_size: u64,
) -> c_int {
    code(&error, error_size, tell_proof_size(zkey.file("zkey", zkey_size), &size))
}

#[unsafe(no_mangle)]
extern "C" fn rapidsnark_proof_size_for_zkey_file(
    zkey: In<c_char>,
    size: Out<u64>,
    error: Out<u8>,
    error_size: u64,
) -> c_int {
    code(&error, error_size, tell_proof_size(zkey.path("zkey_path"), &size))
}

#[unsafe(no_mangle)]
extern "C" fn rapidsnark_prover_destroy(prover: Out<Circuit>) {
    crate::groth16_prover_destroy(prover);
}

/// Exports functions under a second name. Each also takes the buffer for an error, at its end.
macro_rules! aliases {
    ($($alias:ident = $function:ident($($argument:ident: $type:ty),* $(,)?);)*) => {$(
        #[unsafe(no_mangle)]
        extern "C" fn $alias($($argument: $type,)* error: Out<u8>, error_size: u64) -> c_int {
            crate::$function($($argument,)* error, error_size)
        }
    )*};
}

aliases! {
    rapidsnark_public_size_for_zkey_buf =
        groth16_public_size_for_zkey_buf(zkey: In<u8>, zkey_size: u64, size: Out<u64>);
    rapidsnark_public_size_for_zkey_file =
        groth16_public_size_for_zkey_file(zkey: In<c_char>, size: Out<u64>);
    rapidsnark_prover_create = groth16_prover_create(prover: Handle, zkey: In<u8>, zkey_size: u64);
    rapidsnark_prover_create_zkey_file =
        groth16_prover_create_zkey_file(prover: Handle, zkey: In<c_char>);
    rapidsnark_prover_prove = groth16_prover_prove(
        prover: In<Circuit>, wtns: In<u8>, wtns_size: u64,
        proof: Out<u8>, proof_size: Out<u64>, public: Out<u8>, public_size: Out<u64>,
    );
    rapidsnark_prove = groth16_prover(
        zkey: In<u8>, zkey_size: u64, wtns: In<u8>, wtns_size: u64,
        proof: Out<u8>, proof_size: Out<u64>, public: Out<u8>, public_size: Out<u64>,
    );
    rapidsnark_prove_zkey_file = groth16_prover_zkey_file(
        zkey: In<c_char>, wtns: In<u8>, wtns_size: u64,
        proof: Out<u8>, proof_size: Out<u64>, public: Out<u8>, public_size: Out<u64>,
    );
}
