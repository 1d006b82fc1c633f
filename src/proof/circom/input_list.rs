//! The operator's list of a circuit's inputs. A `.sym` has the names and sizes of all signals, but
//! only an `.r1cs` or a generator tells which of them are inputs.

use std::collections::BTreeSet;
use std::path::Path;

use zkpnet_circom::{Schema, Signal};
use zkpnet_prover::description::Description;
use zkpnet_prover::files::LoadError;
use zkpnet_prover::input_names::InputNames;

/// Names such as `salt`, `birth` or `birth[3]`. The name of a bus stands for all its fields.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct InputList(pub BTreeSet<String>);

impl InputList {
    /// Divides the signals of the main component into outputs and the listed inputs.
    pub fn schema(&self, sym: &Path, description: &Description) -> Result<Schema, LoadError> {
        let names = InputNames::from_main(&sym.into(), description)?;
        self.divide(names.signals()).map_err(|reason| LoadError::new("inputs", reason))
    }

    /// Whether the schema has exactly these inputs.
    pub fn describes(&self, schema: &Schema) -> bool {
        self.divide(&schema.inputs).is_ok_and(|own| own.inputs == schema.inputs)
    }

    fn divide(&self, signals: &[Signal]) -> Result<Schema, String> {
        let known: BTreeSet<String> = signals.iter().flat_map(spellings).collect();
        if let Some(unknown) = self.0.difference(&known).next() {
            let similar = signals.iter().find(|signal| stem(&signal.name) == stem(unknown));
            let hint = similar.map(|it| format!(", but `{}`", declared(it))).unwrap_or_default();
            return Err(format!("the .sym has no signal `{unknown}`{hint}"));
        }
        let is_listed = |signal: &Signal| spellings(signal).any(|name| self.0.contains(&name));
        let schema = InputNames::spanning(signals, is_listed);
        match schema.inputs.iter().find(|signal| !is_listed(signal)) {
            Some(gap) => Err(format!(
                "the order of the .sym shows that `{}` is missing, or that a listed signal is no input",
                declared(gap)
            )),
            None => Ok(schema),
        }
    }
}

/// The name without fields and sizes.
fn stem(name: &str) -> &str {
    name.split(['.', '[']).next().unwrap_or(name)
}

/// The name with its sizes, as in the circuit's source.
fn declared(signal: &Signal) -> String {
    signal.dimensions.iter().fold(signal.name.clone(), |name, size| format!("{name}[{size}]"))
}

fn spellings(signal: &Signal) -> impl Iterator<Item = String> {
    let all = [signal.name.clone(), stem(&signal.name).to_owned(), declared(signal)];
    all.into_iter().filter(|_| !signal.is_rest())
}
