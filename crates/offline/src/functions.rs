//! The commands as functions, for the package for Node.js. They print nothing, change no setting of
//! the process, and can have their files in memory.

use crate::ceremony::contributor::{Participant, check_memory_lock};
use crate::ceremony::input_check::InputCheck;
pub use crate::ceremony::keys::Basis;
use crate::ceremony::keys::{self, Origin};
use crate::ceremony::shared_powers::SharedPowers;
use crate::ceremony::{beacon_value, bellman, challenges, curve, powers};
use crate::code::{code_of, is_of_ceremony};
use crate::console::Console;
pub use crate::console::Line;
pub use crate::contents::Kind;
pub use crate::location::Input;
use crate::location::Target;
use crate::print::in_words;
use crate::{ExitStatus, contents, wtns, zkey};
use std::fmt::Display;
use std::ops::RangeInclusive;
use std::path::Path;
use std::str::FromStr;
use zkpnet_circom::{Beacon, Curve, POWER_MAX};
use zkpnet_export::evm::Interface;
use zkpnet_groth16::circom::steps::{Contributor, Secret, StepError};
use zkpnet_groth16::circom::{SetupError, TestKeys};
use zkpnet_prover::Stop;
use zkpnet_prover::binding::{Code, Error};

/// The file that a contribution changes.
#[derive(Clone, Copy)]
pub enum Phase {
    Powers,
    Key,
}

/// What a function has done.
pub struct Report {
    /// Otherwise snarkjs' function reports the failure by its result. The last line has the reason.
    pub is_done: bool,
    pub lines: Vec<Line>,
    /// The hash that snarkjs' function returns. Empty if it has none.
    pub hash: Vec<u8>,
    /// The new file, if no path was given for it.
    pub output: Vec<u8>,
}

/// One call of a function.
pub struct Call {
    console: Console,
    test_keys: TestKeys,
    output: Vec<u8>,
}

type Outcome = Result<Report, Error>;

impl Call {
    pub fn new(test_keys: TestKeys, stop: Stop) -> Self {
        Self { console: Console::of_function(stop), test_keys, output: Vec::new() }
    }

    /// The curve and the power are texts, because they come from JavaScript unchecked.
    pub fn new_powers(mut self, name: &str, power: &str, to: Option<&Path>) -> Outcome {
        let curve = curve_called(name)?;
        let power = number("the power", power, 1..=POWER_MAX)?;
        let made = powers::new(curve, power, target(to, &mut self.output), &self.console);
        self.report(made.map(Vec::from), is_unsuitable)
    }

    pub fn prepare_powers(mut self, old: &Input, to: Option<&Path>) -> Outcome {
        let made = powers::prepare(old, target(to, &mut self.output), &self.console);
        self.report(made.map(no_hash), is_unsuitable)
    }

    pub fn verify_powers(self, ptau: &Input) -> Outcome {
        let checked = powers::verify(ptau, self.test_keys, &self.console);
        self.report(checked.map(no_hash), is_of_ceremony)
    }

    pub fn new_key(mut self, r1cs: &Input, ptau: &Input, to: Option<&Path>) -> Outcome {
        let to = target(to, &mut self.output);
        let allowed = keys::Allowed { test_keys: self.test_keys, bn254_parts: false };
        let made = keys::setup(r1cs, ptau, to, allowed, &self.console);
        self.report(made.map(Vec::from), is_unsuitable)
    }

    pub fn contribute(
        self,
        phase: Phase,
        old: &Input,
        to: Option<&Path>,
        name: Option<&str>,
        entropy: &[u8],
    ) -> Outcome {
        self.add(phase, old, to, participant(name, entropy)?)
    }

    pub fn beacon(
        self,
        phase: Phase,
        old: &Input,
        to: Option<&Path>,
        name: Option<&str>,
        [value, exponent]: [&str; 2],
    ) -> Outcome {
        let value = beacon_value(value).map_err(|reason| invalid("the beacon", value, reason))?;
        let iterations_log = number("the exponent", exponent, 10..=63)?;
        let beacon = Beacon { value: value.into(), iterations_log };
        self.add(phase, old, to, Participant::beacon(name, &beacon))
    }

    fn add(mut self, phase: Phase, old: &Input, to: Option<&Path>, by: Participant<'_>) -> Outcome {
        let to = target(to, &mut self.output);
        let made = match phase {
            Phase::Powers => powers::contribute(old, to, by, None, &self.console),
            Phase::Key => {
                let check = InputCheck::usual(self.test_keys);
                keys::contribute(old, to, by, None, &check, &self.console)
            }
        };
        self.report(made.map(Vec::from), is_unsuitable)
    }

    /// The path of each copy begins with `prefix`.
    pub fn truncate_powers(self, ptau: &Input, prefix: &str) -> Outcome {
        let made = powers::truncate(ptau, prefix.as_ref(), &self.console);
        self.report(made.map(no_hash), is_unsuitable)
    }

    /// Writes a challenge, or a key in bellman's format.
    pub fn export_exchange(mut self, phase: Phase, old: &Input, to: Option<&Path>) -> Outcome {
        let to = target(to, &mut self.output);
        let made = match phase {
            Phase::Powers => challenges::export(old, to, &self.console).map(Vec::from),
            Phase::Key => bellman::export(old, to, &self.console).map(no_hash),
        };
        self.report(made, is_unsuitable)
    }

    /// Contributes to what [`Self::export_exchange`] wrote.
    pub fn respond(
        mut self,
        phase: Phase,
        curve: &str,
        old: &Input,
        to: Option<&Path>,
        entropy: &[u8],
    ) -> Outcome {
        let curve = curve_called(curve)?;
        let by = participant(None, entropy)?;
        let to = target(to, &mut self.output);
        let made = match phase {
            Phase::Powers => {
                challenges::respond(curve, old, to, |work| work(by), &self.console).map(no_hash)
            }
            Phase::Key => {
                let check = InputCheck::usual(self.test_keys);
                bellman::contribute(curve, old, to, |work| work(by), &check, &self.console)
                    .map(Vec::from)
            }
        };
        self.report(made, is_unsuitable)
    }

    /// `files` are the old file, and what [`Self::respond`] wrote.
    pub fn import_response(
        mut self,
        files: [&Input; 2],
        to: Option<&Path>,
        name: Option<&str>,
        has_points: bool,
    ) -> Outcome {
        let to = target(to, &mut self.output);
        let made = challenges::import(files, to, name, has_points, &self.console);
        self.report(made.map(Vec::from), is_unsuitable)
    }

    /// As [`Self::import_response`], for a key.
    pub fn import_bellman(
        mut self,
        files: [&Input; 2],
        to: Option<&Path>,
        name: Option<&str>,
    ) -> Outcome {
        let made = bellman::import(files, target(to, &mut self.output), name, &self.console);
        self.report(made.map(no_hash), is_of_ceremony)
    }

    pub fn verify_key(self, basis: Basis, ptau: Input, zkey: &Input) -> Outcome {
        let origin = Origin { basis, ptau: SharedPowers::new(ptau), test_keys: self.test_keys };
        let checked = keys::verify(zkey, &origin, None, &self.console).map(drop);
        self.report(checked.map(no_hash), is_of_ceremony)
    }

    pub fn check_witness(self, r1cs: &Input, witness: &Input) -> Outcome {
        let checked = wtns::check(r1cs, witness, &self.console);
        let is_done = matches!(checked, Ok(ExitStatus::Done));
        Ok(Report { is_done, ..self.report(checked.map(no_hash), is_unsuitable)? })
    }

    pub fn export_json(mut self, kind: Kind, file: &Input) -> Outcome {
        let made = contents::export(kind, file, Target::Memory(&mut self.output), &self.console);
        self.report(made.map(no_hash), is_unsuitable)
    }

    pub fn contract(mut self, zkey: &Input) -> Outcome {
        let source = zkey::contract(zkey, Interface::Snarkjs, self.test_keys, &self.console);
        let made = source.map(|source| self.output = source.into());
        self.report(made.map(no_hash), is_unsuitable)
    }

    /// The output is JSON, with the curve's name and snarkjs' names for the sizes.
    pub fn info(mut self, r1cs: &Input) -> Outcome {
        // The function also returns the constraints, so it leaves other files to snarkjs.
        let header = crate::files::open_constraints(r1cs).map(|file| *file.header());
        let made = header.and_then(|header| {
            let labels = keys::info(r1cs, &self.console)?.labels;
            let sizes = serde_json::json!({
                "curve": header.curve.as_str(),
                "nVars": header.wires,
                "nOutputs": header.public_outputs,
                "nPubInputs": header.public_inputs,
                "nPrvInputs": header.private_inputs,
                "nLabels": labels,
                "nConstraints": header.constraints,
            });
            self.output = sizes.to_string().into();
            Ok(())
        });
        self.report(made.map(no_hash), is_unsuitable)
    }

    /// `is_verdict` tells the failures that snarkjs' function reports by its result.
    fn report(
        self,
        hash: anyhow::Result<Vec<u8>>,
        is_verdict: fn(&anyhow::Error) -> bool,
    ) -> Outcome {
        let is_done = hash.is_ok();
        let hash = hash.or_else(|error| {
            if !is_verdict(&error) {
                return Err(Error::Coded(code_of(&error), in_words(&error)));
            }
            self.console.say("ERROR", &in_words(&error));
            Ok(Vec::new())
        })?;
        Ok(Report { is_done, lines: self.console.into_lines(), hash, output: self.output })
    }
}

fn target<'a>(path: Option<&'a Path>, memory: &'a mut Vec<u8>) -> Target<'a> {
    path.map_or(Target::Memory(memory), Target::Path)
}

fn curve_called(name: &str) -> Result<Curve, Error> {
    curve(name).map_err(|reason| invalid("the curve", name, reason))
}

fn participant<'a>(name: Option<&'a str>, entropy: &'a [u8]) -> Result<Participant<'a>, Error> {
    let unlocked =
        check_memory_lock(false).map_err(|error| Error::Coded(Code::FAILED, in_words(&error)))?;
    Ok(Participant { by: Contributor { name, secret: Secret::Random(entropy) }, unlocked })
}

fn no_hash<T>(_: T) -> Vec<u8> {
    Vec::new()
}

/// Whether the powers of tau are intact, but do not fit the circuit.
fn is_unsuitable(error: &anyhow::Error) -> bool {
    use SetupError::{Curve, NotPrepared};
    matches!(
        error.downcast_ref(),
        Some(StepError::TooSmall { .. } | StepError::Input(Curve(_) | NotPrepared))
    )
}

fn invalid(what: &str, value: &str, reason: &str) -> Error {
    Error::Coded(Code::INVALID_ARGUMENT, format!("invalid value '{value}' for {what}: {reason}"))
}

fn number<N: FromStr + PartialOrd + Display>(
    what: &str,
    text: &str,
    range: RangeInclusive<N>,
) -> Result<N, Error> {
    text.parse().ok().filter(|number| range.contains(number)).ok_or_else(|| {
        invalid(what, text, &format!("it must be from {} to {}", range.start(), range.end()))
    })
}
