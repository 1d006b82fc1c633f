//! Evaluates the witness graphs of iden3's circom-witnesscalc.
//!
//! A graph lists the operations that compute the wires, without loops and without assertions. So
//! it gives a witness for all inputs of the right form, and only the constraints show a wrong one.
//!
//! A graph is data: no code is generated, and each index is checked when the file is read.

mod file;
mod names;
mod operators;
mod protobuf;
mod steps;

use std::collections::BTreeMap;
use std::io::{self, BufRead, Read, Seek};

use zeroize::Zeroizing;
use zkpnet_circom::{Curve, InputSlot, InputTable, Inputs, Schema, name_hash};

use self::file::{GraphFile, Node};
use self::steps::{Nodes, Steps};
use crate::rewrite::constants::Constants;
use crate::rewrite::regions::Regions;
use crate::stop::Signal;
use crate::{GeneratorError, Limits, platform};

const MAGIC: &[u8] = b"wtns.graph";
/// The first wires, for which it is known whether they show an input.
const SHOWN_MAX: usize = 1 << 16;
/// The memory of a wire in a run: its value, its mark, and its entry in the list of repeated wires.
/// The lists of wires take no more while a graph loads.
const WIRE_BYTES: u64 = 32 + 1 + 8;

/// Whether a file that begins with these bytes is a witness graph.
#[must_use]
pub fn is_graph(head: &[u8]) -> bool {
    head.starts_with(MAGIC)
}

/// Upper bounds for the memory of a loaded graph, and for that of one run. This reads all nodes.
///
/// # Errors
/// Fails only if the file cannot be read. A damaged one is refused when it is loaded.
pub fn memory_of_graph(file: impl BufRead, file_bytes: u64) -> io::Result<(u64, u64)> {
    let (nodes, constants) = file::count_nodes(file)?;
    let of_nodes = Nodes::BYTES_EACH * nodes + Nodes::BYTES_PER_CONSTANT * constants;
    // The file is in memory while it loads, and its description twice.
    Ok((of_nodes + 2 * file_bytes, 33 * nodes))
}

/// What is wrong with a file.
#[derive(Clone, Copy)]
struct Damage(&'static str);

impl Damage {
    const CUT_SHORT: Self = Self("it is cut short or damaged");
}

impl From<Damage> for GeneratorError {
    fn from(Damage(reason): Damage) -> Self {
        Self::Graph(reason.to_owned())
    }
}

pub(crate) struct Graph {
    pub(crate) curve: Curve,
    pub(crate) wires: u32,
    /// Its signals count the input values from 1 on.
    pub(crate) table: InputTable,
    /// The inputs alone. None of them is marked as public.
    pub(crate) names: Schema,
    /// For each of the first wires, the input value that it shows, or 0.
    pub(crate) shown: Vec<u32>,
    /// The memory between runs.
    pub(crate) kept_bytes: u64,
    field: Constants,
    /// `None` if the graph only describes its circuit.
    steps: Option<Steps>,
}

impl Graph {
    /// Checks the whole file. Without `keeps_nodes`, this takes only a few bytes for each wire.
    pub(crate) fn read(
        file: impl Read + Seek,
        limits: Limits,
        keeps_nodes: bool,
    ) -> Result<Self, GeneratorError> {
        let (mut file, file::Description { curve, wires, names }) = GraphFile::open(file, limits)?;
        let (table, inputs) = names.finish()?;
        let of_names = names::memory_bytes(&table, &inputs);
        let of_wires = WIRE_BYTES * wires.len() as u64;
        // An outline counts the same, so that it refuses what cannot be loaded.
        let mut needed = of_names + of_wires + Nodes::BYTES_EACH * u64::from(file.nodes);
        require_memory(needed, limits)?;
        let field = Constants::new(curve, Regions::default());
        let leading = &wires[..wires.len().min(SHOWN_MAX)];
        let mut input_of: BTreeMap<u32, u32> = leading.iter().map(|node| (*node, 0)).collect();
        let mut nodes = keeps_nodes.then(|| Nodes::with_capacity(file.nodes as usize));
        for number in 0.. {
            let Some(node) = file.next_node()? else { break };
            if let Node::Input(value) = node {
                if value > table.values() {
                    return Err(Damage("a node reads a value that no input has").into());
                }
                input_of.entry(number).and_modify(|shown| *shown = value);
            }
            if let Node::Constant(_) = node {
                needed += Nodes::BYTES_PER_CONSTANT;
                require_memory(needed, limits)?;
            }
            let Some(nodes) = &mut nodes else { continue };
            match node {
                Node::Input(value) => nodes.push(operators::Operator::Input, [value, 0, 0]),
                Node::Constant(value) => nodes.push_constant(operators::montgomery(value, &field)),
                Node::Operation(operator, operands) => nodes.push(operator, operands),
            }
        }
        let steps = nodes.map(|nodes| Steps::new(nodes, &wires));
        let graph = Self {
            curve,
            wires: wires.len() as u32,
            table,
            names: Schema { outputs: Vec::new(), inputs },
            shown: leading.iter().filter_map(|node| input_of.get(node).copied()).collect(),
            kept_bytes: of_names + steps.as_ref().map_or(0, Steps::memory_bytes),
            field,
            steps,
        };
        require_memory(needed + graph.memory_bytes(), limits)?;
        Ok(graph)
    }

    /// The memory of one run, without its witness.
    pub(crate) fn memory_bytes(&self) -> u64 {
        let others = self.steps.as_ref().map_or(0, |steps| steps.indices - self.wires as usize);
        // A place can have a mark of one byte.
        33 * others as u64 + 32 * u64::from(self.table.values())
    }

    /// The table with circom's signals, which count the outputs too. `None` if the public inputs
    /// are not the last public signals.
    ///
    /// The file does not tell the number of outputs. If the caller does not either, an output that
    /// copies the first input can be taken for that input. Its wire has the input's value anyway.
    pub(crate) fn signals(&self, public_signals: u32, outputs: Option<u32>) -> Option<InputTable> {
        let public = self.shown.get(1..=public_signals as usize)?;
        let shows_inputs = |outputs: u32| {
            let inputs = public.get(outputs as usize..)?;
            let count = inputs.len() as u32;
            let ends_input = || self.table.slots().iter().any(|slot| slot.end() == count + 1);
            (inputs.iter().copied().eq(1..=count) && (count == 0 || ends_input()))
                .then_some(outputs)
        };
        let found = || shows_inputs(public_signals.checked_sub(*public.last()?)?);
        let outputs = match outputs {
            Some(outputs) => shows_inputs(outputs)?,
            None => found().unwrap_or(public_signals),
        };
        let moved =
            |slot: &InputSlot| InputSlot { start: slot.start.saturating_add(outputs), ..*slot };
        Some(InputTable::new(self.table.slots().iter().map(moved).collect(), self.table.values()))
    }

    pub(crate) fn run(
        &self,
        inputs: &Inputs,
        limits: Limits,
    ) -> Result<Vec<[u8; 32]>, GeneratorError> {
        let not_loaded = || GeneratorError::Failed("only its description is loaded".to_owned());
        let steps = self.steps.as_ref().ok_or_else(not_loaded)?;
        let is_over = platform::timer(limits);
        let stop = Signal::current();
        let check_time = || match is_over() {
            Some(time) => Err(GeneratorError::Limit(format!("it ran for more than {time:?}"))),
            None => stop.check(),
        };
        steps.run(&self.values_of(inputs)?, &self.field, check_time)
    }

    /// The constant 1, and then all input values in their order.
    fn values_of(&self, inputs: &Inputs) -> Result<Zeroizing<Vec<[u8; 32]>>, GeneratorError> {
        let mut given = Vec::new();
        for (name, values) in inputs.signals().filter(|(_, values)| !values.is_empty()) {
            let slot = self.table.find(name_hash(name.as_bytes()));
            let slot = slot.ok_or_else(|| GeneratorError::UnknownInput(name.to_owned()))?;
            if values.len() != slot.size as usize {
                return Err(GeneratorError::WrongLength { name: name.into(), given: values.len() });
            }
            given.push((slot, values));
        }
        given.sort_by_key(|(slot, _)| slot.start);
        let count = given.iter().fold(0, |sum: u32, (slot, _)| sum.saturating_add(slot.size));
        let expected = self.table.values();
        if count != expected || given.windows(2).any(|pair| pair[0].0.end() != pair[1].0.start) {
            return Err(GeneratorError::MissingInputs { given: count, expected });
        }
        let mut all = Zeroizing::new(Vec::with_capacity(1 + expected as usize));
        all.push(std::array::from_fn(|index| u8::from(index == 0)));
        given.iter().for_each(|(_, values)| all.extend_from_slice(values));
        Ok(all)
    }
}

fn require_memory(bytes: u64, limits: Limits) -> Result<(), GeneratorError> {
    if bytes <= limits.memory as u64 {
        return Ok(());
    }
    Err(GeneratorError::Limit(format!(
        "it needs at least {} MiB of memory, and {} are allowed",
        bytes.div_ceil(1 << 20),
        limits.memory >> 20
    )))
}
