//! The state that all calls of a process share.

use std::error::Error as _;
use std::sync::{Arc, Mutex, OnceLock, PoisonError};

use zkpnet_prover::binding::{self, LIMITS};
use zkpnet_prover::calculator::KeylessCalculator;
use zkpnet_prover::environment;
use zkpnet_prover::witness::check_generator_size;
use zkpnet_prover::{LoadError, Log, Source, TestKeys, VerifyingKey, Witness, WitnessError};

use crate::Error;
use crate::cache::Cache;
use crate::content::Content;
use crate::memory::{self, Release};
use crate::semaphore::Semaphore;
use crate::threads;

pub struct Library {
    keys: Cache<Key>,
    generators: Cache<KeylessCalculator>,
    /// Whether compiled generators are kept on disk.
    uses_cache: bool,
    verifying_keys: Cache<VerifyingKey>,
    pub(crate) semaphore: Semaphore,
}

pub(crate) struct Key {
    pub(crate) circuit: zkpnet_prover::Circuit,
    /// Fields are dropped in order, so this includes the key's own blocks.
    _release: Release,
}

impl Library {
    /// The first call reads the settings and starts the threads.
    pub fn get() -> Result<&'static Self, Error> {
        static LIBRARY: Mutex<Option<&Library>> = Mutex::new(None);
        threads::check_process()?;
        let mut library = LIBRARY.lock().unwrap_or_else(PoisonError::into_inner);
        match *library {
            Some(library) => Ok(library),
            None => Ok(library.insert(Box::leak(Box::new(threads::run(Self::start)?)))),
        }
    }

    fn start() -> Result<Self, Error> {
        static HAS_POOL: OnceLock<bool> = OnceLock::new();
        threads::silence_panics();
        let key_bytes_max = environment::key_cache_bytes().map_err(Error::Other)?;
        // Faulty instructions are left out without a warning, because a library prints nothing.
        environment::limit_process().map_err(Error::Other)?;
        let pool = rayon::ThreadPoolBuilder::new().thread_name(|number| format!("zkpnet-{number}"));
        // rayon tries only once, and later says that the pool exists. If it says so the first time,
        // the command `snarkjs` has started the pool before it turned to the functions.
        let build = || pool.build_global().err().is_none_or(|error| error.source().is_none());
        if !*HAS_POOL.get_or_init(build) {
            return Err(Error::other(
                "cannot start the prover's threads: restart the process with higher limits",
            ));
        }
        Ok(Self {
            keys: Cache::new(key_bytes_max),
            uses_cache: environment::is_set(environment::GENERATOR_CACHE),
            generators: Cache::new(256 << 20),
            verifying_keys: Cache::new(16 << 20),
            // A proof keeps about four threads busy. One more fills the gaps.
            semaphore: Semaphore::new(rayon::current_num_threads().div_ceil(4) + 1),
        })
    }

    /// Runs a call, and waits for it. A panic becomes an error. Whatever computes must
    /// happen inside this function or [`Self::spawn`].
    pub fn run<T: Send>(
        work: impl FnOnce(&'static Self) -> Result<T, Error> + Send,
    ) -> Result<T, Error> {
        let library = Self::get()?;
        threads::run(|| work(library))
    }

    /// As [`Self::run`], and passes the result to `then` instead of waiting.
    pub fn spawn<T>(
        work: impl FnOnce(&'static Self) -> Result<T, Error> + Send + 'static,
        then: impl FnOnce(Result<T, Error>) + Send + 'static,
    ) -> Result<(), Error> {
        let library = Self::get()?;
        threads::spawn(move || work(library), then)
    }

    pub const fn proofs_at_once(&self) -> usize {
        self.semaphore.at_once
    }

    pub(crate) fn make_space(&self, bytes: u64) -> Result<(), Error> {
        memory::make_space(bytes, || {
            zkpnet_prover::Circuit::release_spare_memory() || self.keys.evict()
        })
    }

    fn make_space_to_compile(&self, module_bytes: u64) -> Result<(), Error> {
        // Compiling makes several copies.
        self.make_space(8 * module_bytes)
    }

    pub(crate) fn witness(
        &self,
        generator: &KeylessCalculator,
        json: &[u8],
        log: Log<'_>,
    ) -> Result<Witness, Error> {
        generator.uncompiled_bytes().map_or(Ok(()), |bytes| self.make_space_to_compile(bytes))?;
        Ok(generator.witness(json, log)?)
    }

    pub(crate) fn key(&self, zkey: Content<'_>, test_keys: TestKeys) -> Result<Arc<Key>, Error> {
        let mut file = zkey.open("zkey")?;
        // A file of another kind is neither hashed, nor does it evict a key.
        file.as_key()?;
        self.keys.get(file, test_keys, |file| {
            // A key on BLS12-381 takes a third more than its file.
            self.make_space(file.length + file.length / 3)?;
            let _release = Release;
            Ok(Key {
                circuit: zkpnet_prover::Circuit::from_key(file.as_key()?, test_keys)?,
                _release,
            })
        })
    }

    pub fn generator(&self, wasm: Content<'_>) -> Result<Arc<KeylessCalculator>, Error> {
        let file = wasm.open("wasm")?;
        check_generator_size(file.length, LIMITS)?;
        self.generators.get(file, TestKeys::Refuse, |file| {
            self.make_space_to_compile(file.length)?;
            let mut module = vec![0; file.length as usize];
            let read = file.reader()?.read_exact(&mut module);
            read.map_err(|error| LoadError::from_system("wasm", error))?;
            Ok(KeylessCalculator::load(&Source::bytes(module), LIMITS, self.uses_cache)?)
        })
    }

    /// Reads `verification_key.json`.
    pub fn verifying_key(
        &self,
        json: &str,
        test_keys: TestKeys,
    ) -> Result<Arc<VerifyingKey>, Error> {
        let file = Content::Bytes(json.as_bytes()).open("verification key")?;
        self.verifying_keys
            .get(file, test_keys, |_| Ok(VerifyingKey::from_json_with(json, test_keys)?))
    }

    pub fn read_witness(&self, wtns: Content<'_>) -> Result<Witness, Error> {
        let mut file = wtns.open("wtns")?;
        self.make_space(file.length)?;
        Ok(Witness::read(file.reader()?).map_err(WitnessError::File)?)
    }

    /// The `.wtns` file for inputs in JSON.
    pub fn witness_file(
        &self,
        generator: &KeylessCalculator,
        json: &[u8],
        log: Log<'_>,
    ) -> Result<Vec<u8>, Error> {
        let _permit = self.semaphore.acquire();
        binding::witness_file(&self.witness(generator, json, log)?)
    }
}
