//! Recognises sequences of instructions that circom writes again and again.

use wasm_encoder::{BlockType, InstructionSink};
use wasmparser::{BinaryReader, FunctionBody, Operator, OperatorsReader, ValType};

/// The address of the stack pointer.
pub(crate) const STACK_POINTER: u32 = 0;
pub(crate) const ELEMENT_BYTES: u32 = 40;

/// The number of a function's locals, if all have 32 bits.
pub(super) fn locals(body: &FunctionBody<'_>) -> Option<u32> {
    let groups = body.get_locals_reader().ok()?.into_iter();
    groups
        .map(|group| group.ok().filter(|locals| locals.1 == ValType::I32).map(|locals| locals.0))
        .sum()
}

/// The part of circom's stack that a template or a function has: variables, then temporaries.
#[derive(Clone, Copy)]
pub(super) struct Frame {
    /// The locals that hold the base addresses.
    pub(super) variables: u32,
    pub(super) temporaries: u32,
    pub(super) variable_bytes: u32,
    pub(super) bytes: u32,
}

impl Frame {
    /// Reads the instructions that reserve a frame. Without them, the reader stays where it is.
    pub(super) fn read(operators: &mut OperatorsReader<'_>) -> Option<Self> {
        use Operator::{Call, I32Add, I32Const, LocalGet, LocalSet};
        let mut rest = operators.clone();
        let (STACK_POINTER, variables) = read_load_into_local(&mut rest)? else { return None };
        #[rustfmt::skip]
        let [
            Ok(LocalGet { local_index }), Ok(I32Const { value: variable_bytes }), Ok(I32Add),
            Ok(LocalSet { local_index: temporaries }), Ok(I32Const { value: bytes }), Ok(Call { .. }),
        ] = std::array::from_fn(|_| rest.read()) else { return None };
        let sizes @ [variable_bytes, bytes] = [variable_bytes, bytes].map(i32::cast_unsigned);
        let is_whole =
            sizes.is_sorted() && sizes.iter().all(|size| size.is_multiple_of(ELEMENT_BYTES));
        (is_whole && local_index == variables).then(|| {
            *operators = rest;
            Self { variables, temporaries, variable_bytes, bytes }
        })
    }
}

/// Reads the load of a word into a local. Returns its address, and the local.
pub(super) fn read_load_into_local(operators: &mut OperatorsReader<'_>) -> Option<(u32, u32)> {
    use Operator::{I32Const, I32Load, LocalSet};
    match std::array::from_fn(|_| operators.read()) {
        [Ok(I32Const { value }), Ok(I32Load { .. }), Ok(LocalSet { local_index })] => {
            Some((value.cast_unsigned(), local_index))
        }
        _ => None,
    }
}

/// The instructions of a loop that copies an array, after the first one.
pub(super) const COPY_LOOP_LEN: usize = 22;

/// If a block begins with the loop that copies an array: its locals for the target, the source and
/// the count. `copy` is the index of the function that copies one element.
pub(crate) fn copy_loop(mut block: BinaryReader<'_>, copy: u32) -> Option<[u32; 3]> {
    let first = OperatorsReader::new(block.clone()).into_iter().take(6).map_while(Result::ok);
    let mut locals = first.filter_map(|operator| match operator {
        Operator::LocalGet { local_index } => Some(local_index),
        _ => None,
    });
    let count = locals.next()?;
    let to = locals.next()?;
    let from = locals.next()?;
    let mut bytes = Vec::new();
    let mut expected = InstructionSink::new(&mut bytes);
    expected.loop_(BlockType::Empty).local_get(count).i32_eqz().br_if(1);
    expected.local_get(to).local_get(from).call(copy);
    expected.local_get(count).i32_const(1).i32_sub().local_set(count);
    for local in [to, from] {
        expected.local_get(local).i32_const(ELEMENT_BYTES.cast_signed()).i32_add().local_set(local);
    }
    expected.br(0).end().end();
    (block.read_bytes(bytes.len()).ok()? == bytes).then_some([to, from, count])
}
