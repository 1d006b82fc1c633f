//! The offline commands, as functions and as the command `snarkjs`.

use std::path::{Path, PathBuf};

use napi::bindgen_prelude::{Either, Object, Uint8Array};
use napi::{Env, Result};
use napi_derive::napi;
use zkpnet_embedded::{Error, Library};
use zkpnet_offline::functions::{self, Basis, Call, Input, Kind, Line, Phase};
use zkpnet_offline::program;
use zkpnet_prover::{Source, Stop, TestKeys, binding};

use crate::{Bytes, promise, thrown};

/// The fields of [`functions::Report`].
type Report = (bool, Vec<Line>, Uint8Array, Uint8Array);
type File<'a> = Either<String, &'a mut Bytes>;

/// Each method is a function of [`Call`]. Without a path, an output goes to memory.
#[napi]
pub struct Command {
    test_keys: TestKeys,
    stop: Stop,
}

#[napi]
impl Command {
    #[napi(constructor)]
    pub fn new(allows_test_keys: bool) -> Self {
        Self { test_keys: binding::test_keys(allows_test_keys), stop: Stop::new() }
    }

    #[napi]
    pub fn stop(&self) {
        self.stop.stop();
    }

    #[napi]
    pub fn new_powers<'e>(
        &self,
        env: &'e Env,
        curve: String,
        power: String,
        to: Option<String>,
    ) -> Result<Object<'e>> {
        self.write(env, to, move |call, to| call.new_powers(&curve, &power, to))
    }

    #[napi]
    pub fn prepare_powers<'e>(
        &self,
        env: &'e Env,
        ptau: Either<String, &mut Bytes>,
        to: Option<String>,
    ) -> Result<Object<'e>> {
        let ptau = input("ptau", ptau);
        self.write(env, to, move |call, to| call.prepare_powers(&ptau, to))
    }

    #[napi]
    pub fn verify_powers<'e>(
        &self,
        env: &'e Env,
        ptau: Either<String, &mut Bytes>,
    ) -> Result<Object<'e>> {
        let ptau = input("ptau", ptau);
        self.start(env, move |call| call.verify_powers(&ptau))
    }

    #[napi]
    pub fn new_key<'e>(
        &self,
        env: &'e Env,
        r1cs: Either<String, &mut Bytes>,
        ptau: Either<String, &mut Bytes>,
        to: Option<String>,
    ) -> Result<Object<'e>> {
        let [r1cs, ptau] = [input("r1cs", r1cs), input("ptau", ptau)];
        self.write(env, to, move |call, to| call.new_key(&r1cs, &ptau, to))
    }

    #[napi]
    pub fn contribute<'e>(
        &self,
        env: &'e Env,
        is_key: bool,
        old: Either<String, &mut Bytes>,
        to: Option<String>,
        name: Option<String>,
        entropy: String,
    ) -> Result<Object<'e>> {
        let (phase, old) = phase_of(is_key, old);
        self.write(env, to, move |call, to| {
            call.contribute(phase, &old, to, name.as_deref(), entropy.as_bytes())
        })
    }

    /// `beacon` has the value and the exponent.
    #[napi]
    pub fn beacon<'e>(
        &self,
        env: &'e Env,
        is_key: bool,
        old: Either<String, &mut Bytes>,
        to: Option<String>,
        name: Option<String>,
        beacon: (String, String),
    ) -> Result<Object<'e>> {
        let (phase, old) = phase_of(is_key, old);
        self.write(env, to, move |call, to| {
            call.beacon(phase, &old, to, name.as_deref(), [&beacon.0, &beacon.1])
        })
    }

    #[napi]
    pub fn truncate_powers<'e>(
        &self,
        env: &'e Env,
        ptau: Either<String, &mut Bytes>,
        prefix: String,
    ) -> Result<Object<'e>> {
        let ptau = input("ptau", ptau);
        self.start(env, move |call| call.truncate_powers(&ptau, &prefix))
    }

    #[napi]
    pub fn export_exchange<'e>(
        &self,
        env: &'e Env,
        is_key: bool,
        old: Either<String, &mut Bytes>,
        to: Option<String>,
    ) -> Result<Object<'e>> {
        let (phase, old) = phase_of(is_key, old);
        self.write(env, to, move |call, to| call.export_exchange(phase, &old, to))
    }

    #[napi]
    pub fn respond<'e>(
        &self,
        env: &'e Env,
        is_key: bool,
        curve: String,
        challenge: Either<String, &mut Bytes>,
        to: Option<String>,
        entropy: String,
    ) -> Result<Object<'e>> {
        let phase = if is_key { Phase::Key } else { Phase::Powers };
        let old = input("challenge", challenge);
        self.write(env, to, move |call, to| {
            call.respond(phase, &curve, &old, to, entropy.as_bytes())
        })
    }

    #[napi]
    pub fn import_response<'e>(
        &self,
        env: &'e Env,
        ptau: Either<String, &mut Bytes>,
        response: Either<String, &mut Bytes>,
        to: Option<String>,
        name: Option<String>,
        has_points: bool,
    ) -> Result<Object<'e>> {
        let files = [input("ptau", ptau), input("response", response)];
        self.write(env, to, move |call, to| {
            call.import_response(files.each_ref(), to, name.as_deref(), has_points)
        })
    }

    #[napi]
    pub fn import_bellman<'e>(
        &self,
        env: &'e Env,
        zkey: Either<String, &mut Bytes>,
        response: Either<String, &mut Bytes>,
        to: Option<String>,
        name: Option<String>,
    ) -> Result<Object<'e>> {
        let files = [input("zkey", zkey), input("response", response)];
        self.write(env, to, move |call, to| {
            call.import_bellman(files.each_ref(), to, name.as_deref())
        })
    }

    /// `basis` is the first key, or else the constraints.
    #[napi]
    pub fn verify_key<'e>(
        &self,
        env: &'e Env,
        is_first_key: bool,
        basis: Either<String, &mut Bytes>,
        ptau: Either<String, &mut Bytes>,
        zkey: Either<String, &mut Bytes>,
    ) -> Result<Object<'e>> {
        let basis = match is_first_key {
            true => Basis::FirstKey(input("first key", basis)),
            false => Basis::Constraints(input("r1cs", basis)),
        };
        let [ptau, zkey] = [input("ptau", ptau), input("zkey", zkey)];
        self.start(env, move |call| call.verify_key(basis, ptau, &zkey))
    }

    #[napi]
    pub fn check_witness<'e>(
        &self,
        env: &'e Env,
        r1cs: Either<String, &mut Bytes>,
        wtns: Either<String, &mut Bytes>,
    ) -> Result<Object<'e>> {
        let [r1cs, wtns] = [input("r1cs", r1cs), input("wtns", wtns)];
        self.start(env, move |call| call.check_witness(&r1cs, &wtns))
    }

    /// `kind` is the file's usual extension.
    #[napi]
    pub fn export_json<'e>(
        &self,
        env: &'e Env,
        kind: String,
        file: Either<String, &mut Bytes>,
    ) -> Result<Object<'e>> {
        let kinds = [("r1cs", Kind::Constraints), ("ptau", Kind::Powers), ("zkey", Kind::Key)];
        let found = kinds.into_iter().find(|(name, _)| *name == kind);
        let (name, kind) = found.ok_or_else(|| thrown("this kind of file has no export"))?;
        let file = input(name, file);
        self.start(env, move |call| call.export_json(kind, &file))
    }

    /// This blocks the event loop.
    #[napi]
    pub fn export_constraints_now(&self, r1cs: Either<String, &mut Bytes>) -> Result<Uint8Array> {
        let r1cs = input("r1cs", r1cs);
        let call = Call::new(self.test_keys, self.stop.clone());
        let report = Library::run(move |_| call.export_json(Kind::Constraints, &r1cs));
        Ok(Uint8Array::new(report.map_err(thrown)?.output))
    }

    #[napi]
    pub fn contract<'e>(
        &self,
        env: &'e Env,
        zkey: Either<String, &mut Bytes>,
    ) -> Result<Object<'e>> {
        let zkey = input("zkey", zkey);
        self.start(env, move |call| call.contract(&zkey))
    }

    #[napi]
    pub fn info<'e>(&self, env: &'e Env, r1cs: Either<String, &mut Bytes>) -> Result<Object<'e>> {
        let r1cs = input("r1cs", r1cs);
        self.start(env, move |call| call.info(&r1cs))
    }

    fn write<'e>(
        &self,
        env: &'e Env,
        to: Option<String>,
        work: impl FnOnce(Call, Option<&Path>) -> Outcome + Send + 'static,
    ) -> Result<Object<'e>> {
        self.start(env, move |call| work(call, to.map(literal).as_deref()))
    }

    fn start<'e>(
        &self,
        env: &'e Env,
        work: impl FnOnce(Call) -> Outcome + Send + 'static,
    ) -> Result<Object<'e>> {
        let call = Call::new(self.test_keys, self.stop.clone());
        promise(env, move |_, _| -> std::result::Result<Report, Error> {
            let functions::Report { is_done, lines, hash, output } = work(call)?;
            Ok((is_done, lines, Uint8Array::new(hash), Uint8Array::new(output)))
        })
    }
}

type Outcome = std::result::Result<functions::Report, Error>;

/// For a function, `-` is a file and not standard input.
fn literal(path: String) -> PathBuf {
    if path == "-" { "./-".into() } else { path.into() }
}

fn input(kind: &'static str, file: File<'_>) -> Input {
    match file {
        Either::A(path) => Input::Path(literal(path)),
        Either::B(bytes) => Input::Memory(kind, Source::bytes(std::mem::take(&mut bytes.0))),
    }
}

fn phase_of(is_key: bool, old: File<'_>) -> (Phase, Input) {
    if is_key { (Phase::Key, input("zkey", old)) } else { (Phase::Powers, input("ptau", old)) }
}

/// Gives the exit code, or says which command or kind of file we lack. The process is ours.
#[napi(catch_unwind)]
pub fn run_as_snarkjs(words: Vec<String>) -> Either<u32, String> {
    match program::run_as_snarkjs(words.into_iter().map(Into::into).collect()) {
        Ok(verdict) => Either::A(verdict as u32),
        Err(reason) => Either::B(reason),
    }
}
