//! Recognises sequences of instructions that circom writes again and again.

use wasm_encoder::{BlockType, InstructionSink};
use wasmparser::{BinaryReader, FunctionBody, Operator, OperatorsReader, ValType};

pub(super) const ELEMENT_BYTES: u32 = 40;

/// The number of a function's locals, if all have 32 bits.
pub(super) fn locals(body: &FunctionBody<'_>) -> Option<u32> {
    let groups = body.get_locals_reader().ok()?.into_iter();
    groups.map(|group| group.ok().filter(|it| it.1 == ValType::I32).map(|it| it.0)).sum()
}

/// The local with the address of the temporaries, if the function begins as those of a circuit do.
pub(super) fn temporaries(mut operators: OperatorsReader<'_>) -> Option<u32> {
    use Operator::{I32Const, I32Load, LocalSet};
    let [Ok(I32Const { value: 0 }), Ok(I32Load { .. }), Ok(LocalSet { local_index: variables })] =
        std::array::from_fn(|_| operators.read())
    else {
        return None;
    };
    match (address(&mut operators)?, operators.read().ok()?) {
        ((local, _), LocalSet { local_index }) if local == variables => Some(local_index),
        _ => None,
    }
}

/// Reads the sum of a local and an offset.
pub(super) fn address(operators: &mut OperatorsReader<'_>) -> Option<(u32, u32)> {
    use Operator::{I32Add, I32Const, LocalGet};
    match std::array::from_fn(|_| operators.read()) {
        [Ok(LocalGet { local_index }), Ok(I32Const { value }), Ok(I32Add)] => {
            Some((local_index, value.try_into().ok()?))
        }
        _ => None,
    }
}

/// The instructions of a loop that copies an array, after the first one.
pub(super) const COPY_LOOP_LEN: usize = 22;

/// If a block begins with the loop that copies an array: its locals for the target, the source and
/// the count. `copy` is the index of the function that copies one element.
pub(super) fn copy_loop(mut block: BinaryReader<'_>, copy: u32) -> Option<[u32; 3]> {
    let first = OperatorsReader::new(block.clone()).into_iter().take(6).map_while(Result::ok);
    let mut locals = first.filter_map(|operator| match operator {
        Operator::LocalGet { local_index } => Some(local_index),
        _ => None,
    });
    let (count, to, from, mut bytes) = (locals.next()?, locals.next()?, locals.next()?, Vec::new());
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
