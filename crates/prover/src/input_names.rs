//! Checks a client's JSON against the names in a `.sym` file, for a witness program. Also finds the
//! wires on which the program's witness must have these inputs.

use std::collections::BTreeSet;
use std::io::{self, BufRead, BufReader, Read as _};

use zeroize::Zeroizing;
use zkpnet_circom::{
    Curve, InputError, InputTable, Inputs, Schema, Shape, Signal, Symbols, Witness, name_hash,
};

use super::description::{Description, Given, WitnessError};
use super::files::{LoadError, open};
use super::source::Source;

/// The signals whose wires are kept. No request has more values.
const WIRES_MAX: usize = 1 << 24;
/// More than the longest line of a valid file.
const LINE_BYTES_MAX: u64 = 64 << 10;
/// Stands for a signal that circom's optimiser has removed. Wire 0 is the constant 1.
const NO_WIRE: u32 = 0;

/// The inputs of a circuit.
#[expect(clippy::exhaustive_enums)]
pub enum InputNames {
    /// An `.r1cs`, a generator or the operator has told which signals are inputs.
    Listed(Schema),
    /// All signals of the main component, in their order. A key and a `.sym` do not tell where the
    /// outputs end, nor where the inputs end. The names that a client gives decide that.
    OfMain(Vec<Signal>),
    /// No file has names. Only the coordinators know a list of the inputs, and compare the public
    /// ones with the proof.
    Unknown,
}

impl InputNames {
    /// Reads the names of a circuit that has neither an `.r1cs` nor a generator.
    pub fn from_main(sym: &Source, description: &Description) -> Result<Self, LoadError> {
        let mut signals = 0;
        let outputs = description.public_signals;
        let bytes = scan_main(sym, |_| signals = u32::saturating_add(signals, 1))?;
        let shape = Shape {
            wires: u32::MAX,
            outputs,
            public_inputs: 0,
            private_inputs: signals.saturating_sub(outputs),
        };
        let read = Symbols::read_with(open_text(sym)?.take(bytes), &shape);
        let Schema { outputs, inputs } =
            read.map_err(|error| LoadError::from_format("sym", &error))?.schema;
        Ok(Self::OfMain([outputs, inputs].concat()))
    }

    /// The inputs are all signals from the first to the last known one. They always reach the
    /// border between public and private signals. That is because circom puts the public inputs
    /// just before it, and the private inputs just after it.
    pub fn spanning(signals: &[Signal], is_input: impl Fn(&Signal) -> bool) -> Schema {
        let border = signals.partition_point(|signal| signal.public);
        let first = signals.iter().position(&is_input).map_or(border, |first| first.min(border));
        let end = signals.iter().rposition(is_input).map_or(border, |last| border.max(last + 1));
        Schema { outputs: signals[..first].to_vec(), inputs: signals[first..end].to_vec() }
    }

    /// About the memory that the names take.
    pub fn bytes(&self) -> usize {
        self.signals().iter().map(|signal| 2 * size_of::<Signal>() + signal.name.len()).sum()
    }

    /// The signals that may be inputs.
    pub fn signals(&self) -> &[Signal] {
        match self {
            Self::Listed(Schema { inputs: signals, .. }) | Self::OfMain(signals) => signals,
            Self::Unknown => &[],
        }
    }

    /// Reads the inputs. Also returns how many values of outputs come before them.
    pub(super) fn read(&self, json: &str, curve: Curve) -> Result<(usize, Inputs), InputError> {
        let schema = match self {
            Self::Listed(schema) => schema,
            Self::OfMain(signals) => &schema_for(signals, json)?,
            // Every public signal may be an output.
            Self::Unknown => return Ok((usize::MAX, Inputs::parse_any(json, curve)?)),
        };
        let outputs = schema.outputs.iter().map(Signal::size).sum();
        Ok((outputs, Inputs::parse(json, schema, curve)?))
    }

    /// The public inputs, which bind a proof to its task.
    pub fn public_inputs(
        &self,
        inputs: &[u8],
        description: &Description,
    ) -> Result<Vec<[u8; 32]>, WitnessError> {
        let text = Given::json(inputs).ok_or(WitnessError::NotText)?;
        let (outputs, inputs) = self.read(&text, description.curve)?;
        let count = (description.public_signals as usize).saturating_sub(outputs);
        Ok(inputs.signals().flat_map(|(_, values)| values).take(count).copied().collect())
    }
}

/// Takes the signals that the JSON names for inputs.
fn schema_for(signals: &[Signal], json: &str) -> Result<Schema, InputError> {
    let given: BTreeSet<u64> = InputTable::hashes_in(json)?.into_iter().collect();
    let is_given = |signal: &Signal| {
        let bus = signal.name.split(['.', '[']).next().unwrap_or_default();
        [&signal.name, bus].iter().any(|name| given.contains(&name_hash(name.as_bytes())))
    };
    Ok(InputNames::spanning(signals, is_given))
}

/// The wire of each signal of the main component.
pub(super) fn read_wires(sym: &Source) -> Result<Vec<u32>, LoadError> {
    let mut wires = Vec::new();
    scan_main(sym, |wire| wires.extend((wires.len() < WIRES_MAX).then_some(wire)))?;
    Ok(wires)
}

fn open_text(sym: &Source) -> Result<impl BufRead, LoadError> {
    let text = zkpnet_text::reader(open("sym", sym)?);
    text.map(BufReader::new).map_err(|error| LoadError::from_system("sym", error))
}

/// Calls `each` with the wire of each signal of the main component. These are the first lines of
/// the file. Returns their length in UTF-8.
fn scan_main(sym: &Source, mut each: impl FnMut(u32)) -> Result<u64, LoadError> {
    let unreadable = |error: io::Error| LoadError::from_system("sym", error);
    let mut file = open_text(sym)?;
    let mut line = Vec::new();
    let mut bytes = 0;
    let mut label = 0_u64;
    let mut main = None;
    loop {
        line.clear();
        let read = (&mut file).take(LINE_BYTES_MAX).read_until(b'\n', &mut line);
        let length = read.map_err(unreadable)? as u64;
        let line = line.trim_ascii();
        if length == 0 || !line.is_empty() {
            label += 1;
            let mut fields = str::from_utf8(line).unwrap_or_default().split(',');
            let [own, wire, component] = [(); 3].map(|()| fields.next()?.parse::<u64>().ok());
            if own != Some(label) || component != *main.get_or_insert(component) {
                return Ok(bytes);
            }
            each(wire.and_then(|wire| u32::try_from(wire).ok()).unwrap_or(NO_WIRE));
        }
        bytes += length;
    }
}

/// The values that a witness must have on some of its wires.
pub struct Expected(Zeroizing<Vec<(u32, [u8; 32])>>);

impl Expected {
    /// `wires` begins with that of the first input.
    pub(super) fn on_wires(inputs: &Inputs, wires: &[u32]) -> Self {
        let values = inputs.signals().flat_map(|(_, values)| values.iter().copied());
        let kept = wires.iter().copied().zip(values).filter(|(wire, _)| *wire != NO_WIRE);
        Self(Zeroizing::new(kept.collect()))
    }

    /// `public` has the last public signals. `places` has the place among all values of `inputs`
    /// for each wire that shows one.
    pub(super) fn located(
        public: &[[u8; 32]],
        public_signals: u32,
        inputs: &Inputs,
        indices: &[Option<u32>],
    ) -> Self {
        let values: Vec<_> = inputs.signals().flat_map(|(_, values)| values).collect();
        let shown = (0..)
            .zip(indices)
            .filter_map(|(wire, index)| Some((wire, **values.get((*index)? as usize)?)));
        // A vector that grows leaves copies behind.
        let mut all = Zeroizing::new(Vec::with_capacity(public.len() + indices.len()));
        all.extend((1..=public_signals).rev().zip(public.iter().rev().copied()).chain(shown));
        Self(all)
    }

    pub fn is_in(&self, witness: &Witness) -> bool {
        self.0.iter().all(|(wire, value)| witness.values().get(*wire as usize) == Some(value))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SYM: &str = "1,1,2,main.out\n2,2,2,main.a\n3,3,2,main.b[0]\n4,4,2,main.b[1]\n\n\
                       5,-1,2,main.p.x\n6,5,2,main.p.y\n7,6,2,main.sum\n8,7,0,main.part.in\n";

    fn public_inputs(sym: &[u8], json: &str) -> Result<Vec<u8>, String> {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, sym).unwrap();
        assert_eq!(read_wires(&file.path().into()).unwrap(), [1, 2, 3, 4, NO_WIRE, 5, 6]);
        let description = Description::new(Curve::Bn254, 0, 4, None);
        let names = InputNames::from_main(&file.path().into(), &description).unwrap();
        let values = names.public_inputs(json.as_bytes(), &description);
        Ok(values.map_err(|error| error.to_string())?.iter().map(|value| value[0]).collect())
    }

    #[test]
    fn the_public_signals_that_a_client_names_are_its_public_inputs() {
        let wide = |bytes: fn(u16) -> [u8; 2]| -> Vec<u8> {
            [0xfeff].into_iter().chain(SYM.encode_utf16()).flat_map(bytes).collect()
        };
        for sym in [SYM.as_bytes(), &wide(u16::to_le_bytes), &wide(u16::to_be_bytes)] {
            let read = |json| public_inputs(sym, json);
            assert_eq!(read(r#"{"p": {"x": 4, "y": 5}, "b": [2, 3], "a": 1}"#), Ok(vec![1, 2, 3]));
            assert_eq!(read(r#"{"p": [4, 5], "b": [2, 3]}"#), Ok(vec![2, 3]));
            for (json, reason) in [
                (r#"{"a": 1, "p": [4, 5]}"#, "the input `b` is missing"),
                (r#"{"a": 1}"#, "the input `b` is missing"),
                (r#"{"b": [2], "p": [4, 5]}"#, "`b` has 1 value, 2 are expected"),
                (r#"{"b": [2, 3], "part.in": 1}"#, "the circuit has no input `part.in`"),
            ] {
                assert!(read(json).unwrap_err().starts_with(reason), "{json}");
            }
        }
    }
}
