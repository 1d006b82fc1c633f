//! Loads a circuit from its files. Programs, commands and workers all load here.

use std::io::{Read, Seek};
use std::sync::Arc;

use zkpnet_circom::Zkey;
use zkpnet_groth16_core::{PointChecks, Prover, Shortcuts, TestKeys, memory_to_prove};
use zkpnet_witness::Limits;

use crate::circuit::{Circuit, KEY_BUDGET};
use crate::environment;
use crate::files::{LoadError, Sources, open_key};
use crate::platform::Devices;
use crate::source::Source;
use crate::witness::{GENERATOR_LIMITS, WitnessCalculator};

/// Every proof is verified, so a damaged point of the key cannot cause a wrong one.
const POINT_CHECKS: PointChecks = PointChecks::AlreadyDone;

impl Circuit {
    /// Loads a witness generator and a proving key. A [`Loader`] takes more files, and options.
    ///
    /// # Errors
    /// Names the file that cannot be used.
    pub fn load(wasm: impl Into<Source>, zkey: impl Into<Source>) -> Result<Self, LoadError> {
        Loader::new(zkey).wasm(wasm).load()
    }
}

/// The files and options with which a [`Circuit`] is loaded.
#[derive(Clone, Debug)]
#[must_use]
pub struct Loader {
    key: Source,
    sources: Sources,
    test_keys: TestKeys,
    limits: Limits,
    has_witness_program: bool,
    is_lazy: bool,
    is_for_service: bool,
    uses_cache: bool,
    shortcuts: Shortcuts,
    devices: Devices,
}

impl Loader {
    /// Begins with the proving key, which alone proves finished witnesses.
    pub fn new(zkey: impl Into<Source>) -> Self {
        Self {
            key: zkey.into(),
            sources: Sources::default(),
            test_keys: environment::test_keys(),
            limits: GENERATOR_LIMITS,
            has_witness_program: false,
            is_lazy: true,
            is_for_service: false,
            uses_cache: environment::is_set(environment::GENERATOR_CACHE),
            shortcuts: environment::shortcuts(),
            devices: Devices::default(),
        }
    }

    /// Adds the witness generator, so that the circuit takes inputs in JSON.
    pub fn wasm(mut self, wasm: impl Into<Source>) -> Self {
        self.sources.wasm = Some(wasm.into());
        self
    }

    /// Adds the constraints, so that errors name the one that a witness breaks.
    pub fn r1cs(mut self, r1cs: impl Into<Source>) -> Self {
        self.sources.r1cs = Some(r1cs.into());
        self
    }

    /// Adds the names of the signals, for errors and for the circuit's description.
    pub fn sym(mut self, sym: impl Into<Source>) -> Self {
        self.sources.sym = Some(sym.into());
        self
    }

    /// Decides about keys whose secrets are public. By default, they are refused unless the
    /// environment has `ZKPNET_ALLOW_TEST_KEY=1`.
    pub fn test_keys(self, test_keys: TestKeys) -> Self {
        Self { test_keys, ..self }
    }

    /// Bounds the witness generator. By default, it may have 256 MiB and 2^24 wires, and each run
    /// gets two minutes and 2 GiB.
    pub fn limits(self, limits: Limits) -> Self {
        Self { limits, ..self }
    }

    /// By default, a small circuit's generator is interpreted at first, and a later proof waits for
    /// its compilation. With `false`, loading compiles it.
    pub fn compile_lazily(self, is_lazy: bool) -> Self {
        Self { is_lazy, ..self }
    }

    /// Keeps the compiled generator in the user's cache folder, as zkpnet's commands do. By
    /// default, this is off unless the environment has `ZKPNET_GENERATOR_CACHE=1`.
    pub fn generator_cache(self, uses_cache: bool) -> Self {
        Self { uses_cache, ..self }
    }

    /// Makes proofs faster if many wires have equal values, as in the unused levels of a sparse
    /// Merkle tree. A proof's duration then reveals how many there are. By default, this is off
    /// unless the environment has `ZKPNET_MERGE_EQUAL_VALUES=1`.
    pub fn merge_equal_values(self, merges_equal_values: bool) -> Self {
        Self { shortcuts: Shortcuts { merges_equal_values, ..self.shortcuts }, ..self }
    }

    /// Reads the files, checks that they belong together, and prepares the generator.
    ///
    /// # Errors
    /// Names the file that cannot be used.
    pub fn load(self) -> Result<Circuit, LoadError> {
        // A key of another kind is named before anything is compiled.
        let key = open_key(&self.key)?;
        self.load_from(key)
    }
}

// For zkpnet's service.
#[doc(hidden)]
impl Loader {
    /// A tenant's generator is compiled on demand, and uses only the cache in `sources`.
    pub fn sources(self, sources: Sources) -> Self {
        Self { sources, is_for_service: true, uses_cache: false, ..self }
    }

    /// Takes these cards in place of those that the environment chooses.
    #[cfg(not(target_arch = "wasm32"))]
    pub fn cards(self, cards: Arc<zkpnet_gpu::cards::Cards>) -> Self {
        Self { devices: Devices(Some(cards)), ..self }
    }

    pub fn witness_program(self, has_witness_program: bool) -> Self {
        Self { has_witness_program, ..self }
    }

    /// Loads everything but the key's points.
    pub fn witness_calculator(mut self) -> Result<WitnessCalculator, LoadError> {
        if self.uses_cache && self.sources.wasm.is_some() {
            self.sources.compiled = environment::user_cache();
        }
        match self.has_witness_program {
            true => WitnessCalculator::for_program(self.sources, &self.key, self.limits),
            false if self.is_for_service => {
                WitnessCalculator::for_inputs(self.sources, Some(&self.key), self.limits)
            }
            false => WitnessCalculator::without_constraints(
                self.sources,
                &self.key,
                self.limits,
                self.is_lazy,
            ),
        }
    }

    /// As [`Self::load`], with the key's content from `key`. That may have prepared points, too.
    pub fn load_from(self, key: Zkey<impl Read + Seek + Send>) -> Result<Circuit, LoadError> {
        let Self { test_keys, shortcuts, .. } = self;
        let devices = self.devices.clone();
        Circuit::from_parts(|| self.witness_calculator(), key, &devices, test_keys, shortcuts)
    }
}

impl Circuit {
    /// Loads a key alone, from a reader that may borrow its content.
    #[doc(hidden)]
    pub fn from_key(
        key: Zkey<impl Read + Seek + Send>,
        test_keys: TestKeys,
    ) -> Result<Self, LoadError> {
        let calculator = WitnessCalculator::from_key(key.header());
        Self::from_parts(
            || Ok(calculator),
            key,
            &Devices::default(),
            test_keys,
            environment::shortcuts(),
        )
    }

    /// Takes a key that is loaded already. It proves finished witnesses on the CPU.
    #[doc(hidden)]
    #[cfg(not(target_arch = "wasm32"))]
    pub fn from_prover(prover: Prover) -> Self {
        use zkpnet_gpu::cards::{Cards, Offload, Size};
        Self {
            calculator: WitnessCalculator::from_prover(&prover),
            offload: Offload::new(Cards::none(), Size::of_loaded(&prover)),
            prover: Arc::new(prover),
            shortcuts: Shortcuts::default(),
        }
    }

    fn from_parts(
        calculator: impl FnOnce() -> Result<WitnessCalculator, LoadError>,
        key: Zkey<impl Read + Seek + Send>,
        devices: &Devices,
        test_keys: TestKeys,
        shortcuts: Shortcuts,
    ) -> Result<Self, LoadError> {
        let header = key.header().clone();
        let ((calculator, prover), offload) = devices.load(&header, || {
            let mut calculator = calculator()?;
            KEY_BUDGET.make_way_for(|| memory_to_prove(&header, rayon::current_num_threads()));
            let r1cs = calculator.read_constraints()?;
            let prover = Prover::open(r1cs.as_ref(), key, POINT_CHECKS, test_keys);
            let prover = Arc::new(prover.map_err(|error| LoadError::from_key(&error))?);
            calculator.set_constraints(prover.constraints());
            Ok((calculator, prover))
        })?;
        KEY_BUDGET.add(&prover);
        Ok(Self { calculator, prover, offload, shortcuts })
    }
}
