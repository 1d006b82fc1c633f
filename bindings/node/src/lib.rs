//! The native half of the package for Node.js. `native.js` describes it for the other half.
//!
//! Calls own all that they read. A buffer of JavaScript could be detached or freed while they run.

pub mod commands;

use std::io::ErrorKind::{AlreadyExists, NotFound};

use napi::bindgen_prelude::{Either, Object, ToNapiValue, Uint8Array};
use napi::{Env, Result};
use napi_derive::napi;
use zkpnet_embedded::{Content, Error, Job, Library};
use zkpnet_prover::binding;

/// A copy of a file in memory. The call that gets it takes its content.
#[napi]
pub struct Bytes(Vec<u8>);

#[napi]
impl Bytes {
    #[napi(constructor)]
    pub fn new(size: i64) -> Result<Self> {
        let mut bytes = Vec::new();
        bytes.try_reserve_exact(size as usize).map_err(thrown)?;
        Ok(Self(bytes))
    }

    #[napi]
    pub fn append(&mut self, chunk: &[u8]) {
        self.0.extend_from_slice(chunk);
    }

    /// The garbage collector does not know how large the content is.
    #[napi]
    pub fn free(&mut self) {
        self.0 = Vec::new();
    }
}

struct File(Either<String, Vec<u8>>);

impl File {
    fn take(given: Either<String, &mut Bytes>) -> Self {
        Self(match given {
            Either::A(path) => Either::A(path),
            Either::B(bytes) => Either::B(std::mem::take(&mut bytes.0)),
        })
    }

    fn content(&self) -> Content<'_> {
        match &self.0 {
            Either::A(path) => Content::Path(path.as_ref()),
            Either::B(bytes) => Content::Bytes(bytes),
        }
    }
}

#[napi]
pub struct Circuit(Option<zkpnet_embedded::Circuit>);

#[napi]
impl Circuit {
    #[napi]
    pub fn full_prove<'e>(&self, env: &'e Env, json: String, reduces: bool) -> Result<Object<'e>> {
        let circuit = self.loaded()?;
        let mut json = json.into_bytes();
        promise(env, move |_, notes| {
            notes.reduced = binding::reduce(&mut json, circuit.input_field().filter(|_| reduces));
            prove(circuit.with_inputs(&json, Some(&mut |line| notes.log.push(line.into())))?)
        })
    }

    #[napi]
    pub fn prove<'e>(&self, env: &'e Env, wtns: Either<String, &mut Bytes>) -> Result<Object<'e>> {
        let circuit = self.loaded()?;
        let wtns = File::take(wtns);
        promise(env, move |_, _| prove(circuit.with_witness(wtns.content())?))
    }

    /// The garbage collector does not know how large a key is.
    #[napi]
    pub fn close<'e>(&mut self, env: &'e Env) -> Result<Object<'e>> {
        let circuit = self.0.take();
        promise(env, move |_, _| {
            drop(circuit);
            Ok(())
        })
    }

    fn loaded(&self) -> Result<zkpnet_embedded::Circuit> {
        self.0.clone().ok_or_else(|| thrown("the circuit is closed"))
    }
}

fn prove(job: Job<'_>) -> std::result::Result<(String, String), Error> {
    job.prove().map(|proof| (proof.to_json(), proof.public_json()))
}

#[napi]
pub fn proofs_at_once() -> Result<u32> {
    Ok(Library::get().map_err(thrown)?.proofs_at_once() as u32)
}

#[napi]
pub fn load<'e>(
    env: &'e Env,
    wasm: Option<Either<String, &mut Bytes>>,
    zkey: Either<String, &mut Bytes>,
    allows_test_keys: bool,
) -> Result<Object<'e>> {
    let wasm = wasm.map(File::take);
    let zkey = File::take(zkey);
    let test_keys = binding::test_keys(allows_test_keys);
    promise(env, move |library, _| {
        let wasm = wasm.as_ref().map(File::content);
        Ok(Circuit(Some(zkpnet_embedded::Circuit::load(library, wasm, zkey.content(), test_keys)?)))
    })
}

#[napi]
pub fn calculate<'e>(
    env: &'e Env,
    wasm: Either<String, &mut Bytes>,
    json: String,
    reduces: bool,
) -> Result<Object<'e>> {
    let wasm = File::take(wasm);
    let mut json = json.into_bytes();
    promise(env, move |library, notes| {
        let generator = library.generator(wasm.content())?;
        notes.reduced = binding::reduce(&mut json, generator.input_field().filter(|_| reduces));
        let mut log = |line: &str| notes.log.push(line.into());
        library.witness_file(&generator, &json, Some(&mut log)).map(Uint8Array::new)
    })
}

/// Each value has 32 bytes, little-endian.
#[napi]
pub fn witness_values<'e>(env: &'e Env, wtns: Either<String, &mut Bytes>) -> Result<Object<'e>> {
    let wtns = File::take(wtns);
    promise(env, move |library, _| {
        Ok(Uint8Array::new(library.read_witness(wtns.content())?.values().as_flattened().to_vec()))
    })
}

/// A file inside an archive or an executable exists only for the runtime's `fs`.
#[napi]
pub fn is_on_disk(path: String) -> bool {
    std::path::Path::new(&path).exists()
}

/// Creates an empty file that only this user can open, unless the file exists.
#[napi]
pub fn create_private(env: &Env, path: String) -> Result<Object<'_>> {
    promise(env, move |_, _| match zkpnet_system::create_private(path.as_ref()) {
        // Node.js reports a missing folder itself, with the `code` that callers look for.
        Err(error) if ![AlreadyExists, NotFound].contains(&error.kind()) => {
            Err(Error::Other(format!("wtns: {error}: {path}")))
        }
        _ => Ok(()),
    })
}

/// Gives the reason why the proof is not valid, or nothing.
#[napi]
pub fn verify(
    env: &Env,
    key: String,
    public: String,
    proof: String,
    allows_test_keys: bool,
) -> Result<Object<'_>> {
    promise(env, move |library, _| {
        let key = library.verifying_key(&key, binding::test_keys(allows_test_keys))?;
        Ok(key.verify(&public, &proof).err().map(|reason| reason.to_string()))
    })
}

#[napi]
pub fn verification_key<'e>(
    env: &'e Env,
    zkey: Either<String, &mut Bytes>,
    allows_test_keys: bool,
) -> Result<Object<'e>> {
    let zkey = File::take(zkey);
    promise(env, move |_, _| {
        zkey.content().verification_key_json(binding::test_keys(allows_test_keys))
    })
}

#[napi]
pub fn calldata(env: &Env, proof: String, public: String) -> Result<Object<'_>> {
    promise(env, move |_, _| binding::calldata(&proof, &public))
}

fn thrown(reason: impl ToString) -> napi::Error {
    napi::Error::from_reason(reason.to_string())
}

/// What a call has to tell, even if it fails.
#[derive(Default)]
struct Notes {
    /// The lines of circom's `log()`.
    log: Vec<String>,
    /// The names of the inputs that were reduced.
    reduced: Vec<String>,
}

/// Resolves to the value, the error's code and message, and the notes.
///
/// libuv's four threads are not used, because proofs would hold up the host's files and lookups.
fn promise<T: ToNapiValue + Send + 'static>(
    env: &Env,
    work: impl FnOnce(&'static Library, &mut Notes) -> std::result::Result<T, Error> + Send + 'static,
) -> Result<Object<'_>> {
    let (deferred, promise) = env.create_deferred()?;
    let work = move |library| {
        let mut notes = Notes::default();
        Ok((work(library, &mut notes), notes))
    };
    let started = Library::spawn(work, move |outcome| {
        let (result, notes) = outcome.unwrap_or_else(|defect| (Err(defect), Notes::default()));
        let error = result.as_ref().err().map(|error| (error.code().0, error.in_snarkjs_words()));
        deferred.resolve(move |_| Ok((result.ok(), error, notes.log, notes.reduced)));
    });
    started.map(|()| promise).map_err(thrown)
}
