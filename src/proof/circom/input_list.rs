//! The owner's list of a circuit's inputs. A `.sym` has the names and sizes of all signals, but
//! only an `.r1cs` or a generator tells which of them are inputs. Without a `.sym`, the list has to
//! tell everything.

use std::collections::BTreeSet;

use zkpnet_circom::{Schema, Signal};
use zkpnet_prover::description::Description;
use zkpnet_prover::files::{LoadError, Sources, open_r1cs};
use zkpnet_prover::input_names::InputNames;

/// The most values of a list. No request has more.
const VALUES_MAX: usize = 1 << 24;
const OUTPUT: &str = "output:";
const PUBLIC: &str = "public:";

/// Names such as `salt`, `birth` or `birth[3]`. The name of a bus stands for all its fields.
///
/// Without a `.sym`, each array has its sizes, and the public signals are marked, in their order:
/// `output:commitment`, `public:today`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct InputList(pub Vec<String>);

impl InputList {
    /// The circuit's outputs and inputs, if the list agrees with its files.
    pub fn schema(
        &self,
        sources: &Sources,
        description: &Description,
    ) -> Result<Schema, LoadError> {
        let refused = |reason: String| LoadError::new("inputs", reason);
        if let Some(sym) = &sources.sym {
            let names = InputNames::from_main(sym, description)?;
            return self.divide(names.signals()).map_err(refused);
        }
        let schema = self.declare().map_err(refused)?;
        let outputs = values(&schema.outputs, true);
        let public = values(&schema.inputs, true);
        let private = values(&schema.inputs, false);
        if outputs + public != description.public_signals as usize {
            return Err(refused(format!(
                "the circuit has {} public signals, and the list marks {}; without a .sym, mark \
                 them all in their order, as in `output:hash,public:root,path[20]`",
                description.public_signals,
                outputs + public
            )));
        }
        let Some(r1cs) = &sources.r1cs else { return Ok(schema) };
        let header = *open_r1cs(r1cs)?.header();
        if [outputs, private] != [header.public_outputs, header.private_inputs].map(|n| n as usize)
        {
            return Err(refused(format!(
                "the .r1cs has {} values of outputs and {} of private inputs, and the list has \
                 {outputs} and {private}",
                header.public_outputs, header.private_inputs
            )));
        }
        Ok(schema)
    }

    /// Whether the schema has exactly these inputs.
    pub fn describes(&self, schema: &Schema, has_sym: bool) -> bool {
        match has_sym {
            true => self.divide(&schema.inputs).is_ok_and(|own| own.inputs == schema.inputs),
            false => self.declare().is_ok_and(|own| own == *schema),
        }
    }

    /// What the list alone says.
    fn declare(&self) -> Result<Schema, String> {
        let mut schema = Schema::default();
        let mut names = BTreeSet::new();
        let mut total = 0_usize;
        for entry in &self.0 {
            let output = entry.strip_prefix(OUTPUT);
            let public = output.or_else(|| entry.strip_prefix(PUBLIC));
            let signal = parse(public.unwrap_or(entry), public.is_some()).ok_or_else(|| {
                format!("`{entry}` is not like `salt`, `birth[3]`, `public:today` or `output:hash`")
            })?;
            if !names.insert(signal.name.clone()) {
                return Err(format!("`{}` is listed twice", signal.name));
            }
            total = total.saturating_add(signal.size());
            if output.is_some() { &mut schema.outputs } else { &mut schema.inputs }.push(signal);
        }
        if total > VALUES_MAX || schema.inputs.is_empty() {
            return Err(format!("must have an input, and at most {VALUES_MAX} values"));
        }
        schema.inputs.sort_by_key(|input| !input.public);
        Ok(schema)
    }

    /// Divides the signals of the main component into outputs and the listed inputs.
    fn divide(&self, signals: &[Signal]) -> Result<Schema, String> {
        let known: BTreeSet<String> = signals.iter().flat_map(spellings).collect();
        let listed: BTreeSet<String> = self.0.iter().cloned().collect();
        if let Some(unknown) = listed.difference(&known).next() {
            let similar = signals.iter().find(|signal| stem(&signal.name) == stem(unknown));
            let hint =
                similar.map(|name| format!(", but `{}`", declared(name))).unwrap_or_default();
            return Err(format!("the .sym has no signal `{unknown}`{hint}"));
        }
        let is_listed = |signal: &Signal| spellings(signal).any(|name| listed.contains(&name));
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

/// Reads a name with its sizes.
fn parse(text: &str, public: bool) -> Option<Signal> {
    let mut name = text;
    let mut dimensions = Vec::new();
    while let Some(rest) = name.strip_suffix(']') {
        let (before, size) = rest.rsplit_once('[')?;
        dimensions.insert(0, size.parse().ok().filter(|size| *size > 0)?);
        name = before;
    }
    let is_allowed = |letter: char| letter.is_ascii_alphanumeric() || "_$.[]".contains(letter);
    let is_name = !name.is_empty() && name.chars().all(is_allowed);
    is_name.then(|| Signal { name: name.to_owned(), dimensions, public })
}

fn values(signals: &[Signal], public: bool) -> usize {
    signals.iter().filter(|signal| signal.public == public).map(Signal::size).sum()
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
