//! The offline commands, as functions and as the command `snarkjs`.

use napi::bindgen_prelude::{Object, Uint8Array};
use napi::{Env, Result};
use napi_derive::napi;
use zkpnet_embedded::{Error, Library};
use zkpnet_offline::Verdict;
use zkpnet_offline::program::{self, Host};
use zkpnet_prover::{Source, Stop};

use crate::{Bytes, promise, thrown};

/// Whether the verdict is yes, the lines, their hashes, and the output in memory.
type Report = (bool, Vec<(String, String)>, Uint8Array, Uint8Array);

/// It runs once.
#[napi]
pub struct Command {
    host: Host,
    stop: Stop,
}

#[napi]
impl Command {
    #[napi(constructor)]
    pub fn new(allows_test_keys: bool) -> Self {
        let mut host = Host::default();
        host.allows_test_keys = allows_test_keys;
        Self { stop: host.stop.clone(), host }
    }

    /// In the command's words, this name then stands for the content.
    #[napi]
    pub fn add_file(&mut self, name: String, content: &mut Bytes) {
        self.host.files.push((name.into(), Source::bytes(std::mem::take(&mut content.0))));
    }

    #[napi]
    pub fn run<'e>(&mut self, env: &'e Env, words: Vec<String>) -> Result<Object<'e>> {
        let host = std::mem::take(&mut self.host);
        promise(env, move |_, _| report(words, host))
    }

    /// This blocks the event loop.
    #[napi]
    pub fn run_now(&mut self, words: Vec<String>) -> Result<Report> {
        let host = std::mem::take(&mut self.host);
        Library::run(|_| report(words, host)).map_err(thrown)
    }

    #[napi]
    pub fn stop(&self) {
        self.stop.stop();
    }
}

fn report(words: Vec<String>, mut host: Host) -> std::result::Result<Report, Error> {
    let verdict = program::call(words, &mut host).map_err(|(code, it)| Error::Coded(code, it))?;
    let [hashes, output] = [host.hashes.into_flattened(), host.output].map(Uint8Array::new);
    Ok((verdict == Verdict::Done, host.lines, hashes, output))
}

/// Gives the exit code, or the reason why only a real snarkjs can do this. The process is ours.
#[napi(catch_unwind)]
pub fn run_as_snarkjs(words: Vec<String>) -> napi::Either<u32, String> {
    match program::run_as_snarkjs(words.into_iter().map(Into::into).collect()) {
        Ok(verdict) => napi::Either::A(verdict as u32),
        Err(reason) => napi::Either::B(reason),
    }
}
