//! Reads the file of a graph, node by node.
//!
//! | part | content |
//! |---|---|
//! | head | `wtns.graph.001` or `wtns.graph.002`, and the number of nodes in 8 bytes |
//! | nodes | one message each, after its length; operands are earlier nodes |
//! | description | one message, after its length: the node of each wire, the inputs and the prime |
//! | end | the offset of the description, in 8 bytes |
//!
//! The messages are Protocol Buffers. All other numbers are little-endian.

use std::io::{self, BufRead, BufReader, ErrorKind, Read, Seek, SeekFrom};

use zkpnet_circom::Curve;

use super::names::Names;
use super::operators::{BY_ARITY, Operator};
use super::protobuf::{self, Field};
use super::steps::number;
use super::{Damage, MAGIC, WIRE_BYTES, require_memory};
use crate::numbers::Number;
use crate::{GeneratorError, Limits};

const HEAD_BYTES: usize = 22;
/// The shortest node has its length, its tag and an empty message.
const NODE_BYTES_MIN: u64 = 3;
/// No node is longer, so its length takes one byte.
const NODE_BYTES_MAX: usize = 0x7f;
/// What the description may take for each wire, and for the inputs.
const WIRE_BYTES_MAX: u64 = 6;
const INPUTS_BYTES_MAX: u64 = 16 << 20;
/// The first seven bits of a constant's message: the tag 2, followed by bytes.
const CONSTANT_KEY: u8 = 2 << 3 | 2;

pub(super) enum Node {
    Input(u32),
    Constant(Number),
    Operation(Operator, [u32; 3]),
}

pub(super) struct Description {
    pub(super) curve: Curve,
    /// The node of each wire.
    pub(super) wires: Vec<u32>,
    pub(super) names: Names,
}

pub(super) struct GraphFile<R> {
    /// Ends with the last node.
    rest: io::Take<BufReader<R>>,
    pub(super) nodes: u32,
    next: u32,
}

/// The number of nodes that a file with this beginning claims.
fn node_count(head: &[u8]) -> Option<u64> {
    head.get(..HEAD_BYTES)?.last_chunk().copied().map(u64::from_le_bytes)
}

/// The number of nodes, and that of the constants among them, as far as the file goes.
pub(super) fn count_nodes(mut file: impl BufRead) -> io::Result<(u64, u64)> {
    let mut nodes = 0;
    let mut constants = 0;
    let mut count = || {
        let mut buffer = [0; u8::MAX as usize];
        file.read_exact(&mut buffer[..HEAD_BYTES])?;
        for _ in 0..node_count(&buffer).unwrap_or(0) {
            file.read_exact(&mut buffer[..1])?;
            let length = usize::from(buffer[0]);
            file.read_exact(&mut buffer[..length])?;
            nodes += 1;
            constants += u64::from(buffer[0] & 0x7f == CONSTANT_KEY);
        }
        io::Result::Ok(())
    };
    match count() {
        Err(error) if error.kind() != ErrorKind::UnexpectedEof => Err(error),
        _ => Ok((nodes, constants)),
    }
}

impl<R: Read + Seek> GraphFile<R> {
    pub(super) fn open(mut file: R, limits: Limits) -> Result<(Self, Description), GeneratorError> {
        let mut head = [0; HEAD_BYTES];
        file.rewind().and_then(|()| file.read_exact(&mut head)).map_err(unreadable)?;
        let has_block = match head.strip_prefix(MAGIC).and_then(<[u8]>::first_chunk) {
            Some(b".001") => false,
            Some(b".002") => true,
            _ => return Err(Damage("its version is neither 001 nor 002").into()),
        };
        let end = file.seek(SeekFrom::End(-8)).map_err(unreadable)?;
        let mut offset = [0; 8];
        file.read_exact(&mut offset).map_err(unreadable)?;
        let offset = u64::from_le_bytes(offset);
        let node_bytes = offset.checked_sub(HEAD_BYTES as u64).filter(|_| offset < end);
        let node_bytes = node_bytes.ok_or(Damage::CUT_SHORT)?;
        let nodes = node_count(&head).filter(|count| *count <= node_bytes / NODE_BYTES_MIN);
        let nodes = protobuf::index(nodes.ok_or(Damage("it has fewer nodes than it claims"))?)?;
        if end - offset > WIRE_BYTES_MAX * u64::from(limits.wires) + INPUTS_BYTES_MAX {
            return Err(too_many_wires(limits));
        }
        require_memory(end - offset, limits)?;
        let mut description = vec![0; (end - offset) as usize];
        file.seek(SeekFrom::Start(offset)).map_err(unreadable)?;
        file.read_exact(&mut description).map_err(unreadable)?;
        let description = Description::read(&description, has_block, limits)?;
        if description.wires.is_empty() || description.wires.iter().any(|node| *node >= nodes) {
            return Err(Damage("a wire has no node").into());
        }
        file.seek(SeekFrom::Start(HEAD_BYTES as u64)).map_err(unreadable)?;
        Ok((Self { rest: BufReader::new(file).take(node_bytes), nodes, next: 0 }, description))
    }

    /// `None` after the last node.
    pub(super) fn next_node(&mut self) -> Result<Option<Node>, GeneratorError> {
        if self.next == self.nodes {
            let more = Damage("it has more nodes than it claims");
            return if self.rest.limit() == 0 { Ok(None) } else { Err(more.into()) };
        }
        let mut buffer = [0; NODE_BYTES_MAX];
        self.rest.read_exact(&mut buffer[..1]).map_err(unreadable)?;
        let length = usize::from(buffer[0]);
        let message = buffer.get_mut(..length).ok_or(Damage("a node is too long"))?;
        self.rest.read_exact(message).map_err(unreadable)?;
        let node = node(message, self.next)?;
        self.next += 1;
        Ok(Some(node))
    }
}

/// `own` is the number of this node.
fn node(mut message: &[u8], own: u32) -> Result<Node, Damage> {
    let unknown = Damage("a node has an unknown operation");
    let field = protobuf::field(&mut message)?.filter(|_| message.is_empty());
    let Some(Field { tag, bytes: Some(content), .. }) = field else { return Err(unknown) };
    let arity = match tag {
        1 => return protobuf::numbers(content).map(|[value]| Node::Input(value)),
        2 => return Ok(Node::Constant(number(&integer(protobuf::bytes(content, 1)?)?))),
        3..=5 => tag as usize - 2,
        _ => return Err(unknown),
    };
    let [operator, operands @ ..] = protobuf::numbers::<4>(content)?;
    let operator = *BY_ARITY[arity - 1].get(operator as usize).ok_or(unknown)?;
    let (used, unused) = operands.split_at(arity);
    if used.iter().any(|operand| *operand >= own) || unused.iter().any(|operand| *operand != 0) {
        return Err(Damage("an operand is no earlier node"));
    }
    Ok(Node::Operation(operator, operands))
}

/// Reads a message with the little-endian bytes of a number.
fn integer(message: &[u8]) -> Result<[u8; 32], Damage> {
    let bytes = protobuf::bytes(message, 1)?;
    let mut integer = [0; 32];
    integer.get_mut(..bytes.len()).ok_or(Damage("a constant is too large"))?.copy_from_slice(bytes);
    Ok(integer)
}

impl Description {
    fn read(mut bytes: &[u8], has_block: bool, limits: Limits) -> Result<Self, GeneratorError> {
        let length = protobuf::varint(&mut bytes)?;
        let mut message = protobuf::take(&mut bytes, length)?;
        // The first files name no prime.
        let mut read = Self { curve: Curve::Bn254, wires: Vec::new(), names: Names::default() };
        let mut add_wire = |node: u64| match read.wires.len() < limits.wires as usize {
            true => {
                read.wires.push(protobuf::index(node)?);
                require_memory(WIRE_BYTES * read.wires.len() as u64, limits)
            }
            false => Err(too_many_wires(limits)),
        };
        while let Some(Field { tag, number, bytes }) = protobuf::field(&mut message)? {
            match (tag, bytes) {
                (1, None) => add_wire(number)?,
                (1, Some(mut packed)) => {
                    while !packed.is_empty() {
                        add_wire(protobuf::varint(&mut packed)?)?;
                    }
                }
                (2, Some(entry)) if !has_block => read.names.add_entry(entry)?,
                (3, Some(prime)) => read.curve = curve_of(&integer(prime)?)?,
                (5, Some(block)) if has_block => read.names.add_block(block)?,
                _ => {}
            }
        }
        Ok(read)
    }
}

fn curve_of(prime: &[u8; 32]) -> Result<Curve, Damage> {
    let curve = Curve::ALL.into_iter().find(|curve| curve.scalar_modulus() == prime);
    curve.ok_or(Damage("its prime is not that of bn254 or bls12-381"))
}

fn too_many_wires(limits: Limits) -> GeneratorError {
    GeneratorError::Limit(format!("it has more than the {} wires that are allowed", limits.wires))
}

fn unreadable(error: io::Error) -> GeneratorError {
    match error.kind() {
        ErrorKind::UnexpectedEof => Damage::CUT_SHORT.into(),
        _ => GeneratorError::System(error.to_string()),
    }
}
