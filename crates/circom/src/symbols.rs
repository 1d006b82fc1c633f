//! `.sym` files: the names of all signals, one on each line, as `label,wire,component,name`.
//!
//! Labels count all signals from 1 on. The signals of the main component come first: the public
//! outputs, the public inputs, the private inputs, and then the others. A signal that circom's
//! optimiser removed has the wire -1.
//!
//! These files have millions of lines. So only the names of inputs and outputs are kept, and
//! [`R1cs::explain`] reads the file again.

use std::collections::HashSet;
use std::io::{BufRead, BufReader, Read};
use std::ops::ControlFlow;

use serde::{Deserialize, Serialize};
use zkpnet_text::TextError;

use crate::foreign::{foreign_kind, is_not, read_head};
use crate::summary::Summary;
use crate::{FormatError, R1cs};

/// The longest line. It names every component that contains the signal.
const LINE_MAX: u64 = 8 << 10;
/// The dimensions of an array.
const DIMENSIONS_MAX: usize = 16;
/// In how many buses and arrays of buses an input or output can be.
const LEVELS_MAX: usize = 32;
/// How many signals an explanation names.
const EXPLAINED: usize = 5;

const OF_CIRCOM_0_5: &str = "comes from circom 0.5, and only the names of circom 2 can be read; \
    leave out the .sym and the .wasm: a finished witness (.wtns) works with the circuit's key";

/// An input or output of a circuit: one value, or an array of them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[expect(clippy::exhaustive_structs)]
pub struct Signal {
    /// The name in the main component. The signals of a bus have names such as `point.x`.
    pub name: String,
    /// The length of each dimension of the array. A single value has none.
    pub dimensions: Vec<u32>,
    /// Whether everybody who checks a proof sees the values.
    pub public: bool,
}

impl Signal {
    /// The number of values.
    #[must_use]
    pub fn size(&self) -> usize {
        self.dimensions.iter().fold(1, |size, length| size.saturating_mul(*length as usize))
    }

    /// The name of each value, in order: `salt`, or `birth[0]`, `birth[1]` and so on.
    pub fn names(&self) -> impl Iterator<Item = String> + '_ {
        (0..self.size()).map(|index| {
            let mut name = self.name.clone();
            let mut block = self.size();
            for length in &self.dimensions {
                block /= *length as usize;
                name.push_str(&format!("[{}]", index / block % *length as usize));
            }
            name
        })
    }
}

/// The inputs and outputs of a circuit.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[expect(clippy::exhaustive_structs)]
pub struct Schema {
    /// What the circuit computes. All outputs are public.
    pub outputs: Vec<Signal>,
    /// What a client gives: first the public inputs, and then the private ones. If these have too
    /// many names, a bus is one flat array such as `track.*`, and `*` stands for the last inputs.
    pub inputs: Vec<Signal>,
}

impl Schema {
    /// The name of each public signal, in the order in which they are in a proof.
    pub fn public_names(&self) -> impl Iterator<Item = String> + '_ {
        self.outputs
            .iter()
            .chain(&self.inputs)
            .filter(|signal| signal.public)
            .flat_map(Signal::names)
    }
}

/// What a `.sym` file says about a circuit.
#[derive(Debug, Clone, PartialEq, Eq)]
#[expect(clippy::exhaustive_structs)]
pub struct Symbols {
    /// The inputs and outputs.
    pub schema: Schema,
}

/// The numbers of a circuit that its `.sym` file must agree with.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[expect(clippy::exhaustive_structs)]
pub struct Shape {
    /// The wires, with the constant 1.
    pub wires: u32,
    /// The values of all outputs.
    pub outputs: u32,
    /// The values of all public inputs.
    pub public_inputs: u32,
    /// The values of all private inputs.
    pub private_inputs: u32,
}

impl Symbols {
    /// Reads the names of the circuit's inputs and outputs, and checks that the file belongs to
    /// these constraints. This takes little memory, however long the file is.
    ///
    /// # Errors
    /// Fails if the file is damaged, or belongs to another circuit.
    pub fn read(file: impl BufRead, r1cs: &R1cs) -> Result<Symbols, FormatError> {
        let R1cs { wires, public_outputs: outputs, public_inputs, private_inputs, .. } = *r1cs;
        Self::read_with(file, &Shape { wires, outputs, public_inputs, private_inputs })
    }

    /// The same as [`Symbols::read`], for a circuit whose constraints are not at hand.
    ///
    /// # Errors
    /// Fails if the file is damaged, or belongs to another circuit.
    pub fn read_with(file: impl BufRead, shape: &Shape) -> Result<Symbols, FormatError> {
        let outputs = u64::from(shape.outputs);
        let public = outputs + u64::from(shape.public_inputs);
        let all = public + u64::from(shape.private_inputs);
        let mut arrays = Arrays::default();
        let mut next = 1;
        let mut is_empty = true;
        scan(file, |line| {
            is_empty = false;
            if line.wire.is_some_and(|wire| wire >= shape.wires) {
                return Err(line.malformed("has a wire that the constraints do not have"));
            }
            if line.label > all {
                return Ok(ControlFlow::Continue(()));
            }
            if line.label != next {
                return Err(line.malformed("is not about the next input or output"));
            }
            next += 1;
            let is_public = line.label <= public;
            // circom 2 only removes signals. circom 0.5 also moves the public ones to the front.
            if is_public && line.wire.is_some_and(|wire| u64::from(wire) > line.label) {
                return Err(FormatError::malformed(OF_CIRCOM_0_5));
            }
            if is_public && line.wire.map(u64::from) != Some(line.label) {
                return Err(line.malformed("has another wire than this public signal"));
            }
            arrays.add(&line, line.label <= outputs, is_public).map(ControlFlow::Continue)
        })?;
        if is_empty && all > 0 {
            return Err(FormatError::malformed(is_not("sym", b"")));
        }
        if next <= all {
            let known = next - 1;
            let reason = format!("names only {known} of {all} inputs and outputs");
            return Err(FormatError::malformed(reason));
        }
        arrays.end()?;
        let schema = arrays.summary.schema;
        let mut names = HashSet::new();
        match schema.outputs.iter().chain(&schema.inputs).find(|signal| !names.insert(&signal.name))
        {
            Some(signal) => Err(FormatError::malformed(format!("has `{}` twice", signal.name))),
            None => Ok(Symbols { schema }),
        }
    }
}

/// Joins the names of single values into arrays.
#[derive(Default)]
struct Arrays {
    summary: Summary,
    /// The array that is being read, and whether it is an output.
    open: Option<(Signal, bool)>,
    /// The last value's place in its array, and how many values of that array were there.
    index: Vec<u32>,
    count: usize,
}

impl Arrays {
    fn add(&mut self, line: &Line<'_>, output: bool, public: bool) -> Result<(), FormatError> {
        let name = line.name.strip_prefix("main.").and_then(split);
        let (name, index) = name.ok_or_else(|| line.malformed("names no signal of `main`"))?;
        if name.matches(['.', '[']).count() > LEVELS_MAX {
            return Err(line.malformed("is in too many buses and arrays"));
        }
        match &mut self.open {
            Some((signal, is_output))
                if signal.name == name && (*is_output, signal.public) == (output, public) =>
            {
                if index.len() != self.index.len() || index <= self.index {
                    return Err(line.malformed("does not continue its array"));
                }
                for (length, index) in signal.dimensions.iter_mut().zip(&index) {
                    *length = (*length).max(index + 1);
                }
                self.count += 1;
            }
            _ => {
                self.end()?;
                let dimensions = index.iter().map(|index| index + 1).collect();
                self.open = Some((Signal { name: name.into(), dimensions, public }, output));
                self.count = 1;
            }
        }
        self.index = index;
        Ok(())
    }

    /// Values come in ascending order. So an array is complete if it has as many as it has places.
    fn end(&mut self) -> Result<(), FormatError> {
        let Some((signal, is_output)) = self.open.take() else { return Ok(()) };
        if signal.size() != self.count {
            let reason = format!("does not have all values of `{}`", signal.name);
            return Err(FormatError::malformed(reason));
        }
        match self.summary.add(signal, is_output) {
            true => Ok(()),
            false => {
                Err(FormatError::malformed("has too many or too long names of public signals"))
            }
        }
    }
}

/// Splits `point[1].x[2][3]` into `point[1].x` and the places 2 and 3.
fn split(name: &str) -> Option<(&str, Vec<u32>)> {
    let mut rest = name;
    let mut indices = Vec::new();
    while let Some(begin) = rest.strip_suffix(']') {
        let (before, index) = begin.rsplit_once('[')?;
        indices.push(index.parse().ok().filter(|index| *index < u32::MAX)?);
        rest = before;
    }
    indices.reverse();
    (!rest.is_empty() && indices.len() <= DIMENSIONS_MAX).then_some((rest, indices))
}

impl R1cs {
    /// Says which signals a constraint is about: "constraint 406 about main.a, main.b and 7 more".
    /// Constraints count from 0, as in snarkjs. The names come from the circuit's `.sym` file.
    ///
    /// # Errors
    /// Fails if there is no such constraint, or if the file is damaged.
    pub fn explain(&self, constraint: usize, symbols: impl BufRead) -> Result<String, FormatError> {
        if constraint >= self.constraints() {
            return Err(FormatError::malformed(format!("has no constraint {constraint}")));
        }
        let terms = self.matrices.iter().flat_map(|matrix| matrix.row(constraint));
        // Wire 0 is the constant 1.
        let wires: HashSet<u32> = terms.map(|term| term.wire).filter(|wire| *wire != 0).collect();
        let mut names = Vec::new();
        scan(symbols, |line| {
            if line.wire.is_some_and(|wire| wires.contains(&wire)) {
                names.push(line.name.to_owned());
            }
            let enough = names.len() == EXPLAINED.min(wires.len());
            Ok(if enough { ControlFlow::Break(()) } else { ControlFlow::Continue(()) })
        })?;
        let more = wires.len().saturating_sub(names.len());
        Ok(match (names.split_last(), more) {
            (None, _) => format!("constraint {constraint} about {more} signals without a name"),
            (Some((last, [])), 0) => format!("constraint {constraint} about {last}"),
            (Some((last, first)), 0) => {
                format!("constraint {constraint} about {} and {last}", first.join(", "))
            }
            _ => format!("constraint {constraint} about {} and {more} more", names.join(", ")),
        })
    }
}

/// A line of the file.
struct Line<'a> {
    number: u64,
    label: u64,
    wire: Option<u32>,
    name: &'a str,
}

impl Line<'_> {
    fn malformed(&self, reason: &str) -> FormatError {
        FormatError::malformed(format!("line {} {reason}", self.number))
    }
}

/// Reads the file line by line until `each` breaks, or to its end.
fn scan(
    mut file: impl BufRead,
    mut each: impl FnMut(Line<'_>) -> Result<ControlFlow<()>, FormatError>,
) -> Result<(), FormatError> {
    let head = read_head(&mut file)?;
    let mut file = BufReader::new(zkpnet_text::reader(head.as_slice().chain(file))?);
    let mut text = Vec::new();
    let mut is_first = true;
    for number in 1.. {
        text.clear();
        if (&mut file).take(LINE_MAX).read_until(b'\n', &mut text)? == 0 {
            break;
        }
        if text.trim_ascii().is_empty() {
            continue;
        }
        let line = parse(number, &text).ok_or_else(|| {
            let is_foreign = is_first && !text[0].is_ascii_digit() && foreign_kind(&head).is_some();
            FormatError::malformed(match zkpnet_text::decode(&head) {
                _ if is_foreign => is_not("sym", &head),
                Err(error @ TextError::Unmarked) => error.to_string(),
                _ => format!("line {number} names no signal"),
            })
        })?;
        is_first = false;
        if each(line)?.is_break() {
            break;
        }
    }
    Ok(())
}

fn parse(number: u64, text: &[u8]) -> Option<Line<'_>> {
    let text = text.strip_suffix(b"\n").or((text.len() < LINE_MAX as usize).then_some(text))?;
    let text = str::from_utf8(text.trim_ascii()).ok()?;
    let mut parts = text.splitn(4, ',');
    let label = parts.next()?.parse().ok()?;
    let wire = match parts.next()? {
        "-1" => None,
        wire => Some(wire.parse().ok()?),
    };
    // The third part is the number of the component.
    let name = parts.nth(1).filter(|name| name.bytes().all(|byte| byte.is_ascii_graphic()))?;
    Some(Line { number, label, wire, name })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Curve;

    /// Constraints with one public output, one public input and the given number of private ones.
    fn r1cs(private_inputs: u32) -> R1cs {
        R1cs {
            curve: Curve::Bls12_381,
            wires: 4,
            public_outputs: 1,
            public_inputs: 1,
            private_inputs,
            matrices: Default::default(),
            coefficients: Vec::new(),
        }
    }

    fn refused(private_inputs: u32, symbols: &str) -> String {
        Symbols::read(symbols.as_bytes(), &r1cs(private_inputs)).unwrap_err().to_string()
    }

    #[test]
    fn values_are_joined_into_arrays_and_removed_inputs_are_kept() {
        let file = "1,1,0,main.out\n2,2,0,main.in\n3,3,0,main.m[0][0]\n4,-1,0,main.m[0][1]\n\
                    5,-1,0,main.m[1][0]\n6,-1,0,main.m[1][1]\n7,-1,0,main.p[0].x\n8,-1,0,main.sum\n";
        let schema = Symbols::read(file.as_bytes(), &r1cs(5)).unwrap().schema;
        let signal = |name: &str, dimensions: &[u32], public| Signal {
            name: name.into(),
            dimensions: dimensions.into(),
            public,
        };
        assert_eq!(schema.outputs, [signal("out", &[], true)]);
        let private = [signal("m", &[2, 2], false), signal("p[0].x", &[], false)];
        assert_eq!(schema.inputs, [&[signal("in", &[], true)][..], &private].concat());
        let names: Vec<String> = schema.inputs[1].names().collect();
        assert_eq!(names, ["m[0][0]", "m[0][1]", "m[1][0]", "m[1][1]"]);
        assert_eq!(schema.public_names().collect::<Vec<_>>(), ["out", "in"]);
    }

    #[test]
    fn files_of_other_circuits_are_refused_with_the_line() {
        let begin = "1,1,0,main.out\n2,2,0,main.in\n";
        for (private, rest, reason) in [
            (1, "", "names only 2 of 3 inputs and outputs"),
            (1, "3,9,0,main.a\n", "line 3 has a wire that the constraints do not have"),
            (1, "4,3,0,main.a\n", "names only 2 of 3 inputs and outputs"),
            (1, "2,2,0,main.a\n", "line 3 is not about the next input or output"),
            (1, "3,3,0,other.a\n", "line 3 names no signal of `main`"),
            (1, "3,3,0,main.a[1]\n", "does not have all values of `a`"),
            (2, "3,3,0,main.a[0]\n4,3,0,main.a[0]\n", "line 4 does not continue its array"),
            (1, "3,3,0,main.out\n", "has `out` twice"),
            (1, "3,three,0,main.a\n", "line 3 names no signal"),
        ] {
            assert_eq!(refused(private, &format!("{begin}{rest}")), reason, "{rest}");
        }
        assert_eq!(
            refused(0, "1,-1,0,main.out"),
            "line 1 has another wire than this public signal"
        );
        let bus = |levels: usize| format!("1,1,0,main{}\n2,2,0,main.in\n", ".a".repeat(levels));
        assert!(Symbols::read(bus(LEVELS_MAX).as_bytes(), &r1cs(0)).is_ok());
        assert_eq!(refused(0, &bus(4000)), "line 1 is in too many buses and arrays");
        let endless = "1,1,0,main.".to_owned() + &"a".repeat(1 << 20);
        assert_eq!(refused(0, &endless), "line 1 names no signal");
    }
}
