//! Compiles one function for all that differ only in a few constants.
//!
//! circom writes a function for each instance of a template. Poseidon has one for each round.

use std::collections::BTreeMap;

use wasm_encoder::{Function, InstructionSink};
use wasmparser::{BinaryReader, FunctionBody, Operator};

/// A smaller body compiles as fast as the call that would replace it.
const BODY_BYTES_MIN: usize = 128;
/// Fewer functions than this stay apart, because their constants make them faster.
const GROUP_MIN: usize = 3;
const DIFFERENCES_MAX: usize = 16;

/// The type of a function whose parameters and results have 32 bits.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Signature {
    pub(super) parameters: u32,
    pub(super) results: usize,
}

/// A new function. It has the parameters of its callers, and then constants of 64 bits.
pub(super) struct Common {
    pub(super) signature: Signature,
    pub(super) constants: u32,
    pub(super) body: Vec<u8>,
}

/// Replaces bodies by calls of new functions, whose indices begin at `first`.
pub(super) fn merge<'a>(
    bodies: impl Iterator<Item = (&'a mut Vec<u8>, Signature)>,
    first: u32,
) -> Option<Vec<Common>> {
    let mut groups = BTreeMap::<_, Vec<_>>::new();
    let mut common = Vec::new();
    for (body, signature) in bodies.filter(|(body, _)| body.len() >= BODY_BYTES_MIN) {
        let (shape, constants) = without_constants(body)?;
        groups.entry((signature, shape)).or_default().push((body, constants));
    }
    for ((signature, _), group) in groups.into_iter().filter(|entry| entry.1.len() >= GROUP_MIN) {
        let (model, own) = &group[0];
        let parameters = signature.parameters;
        let differs = |index: &usize| group.iter().any(|member| member.1[*index] != own[*index]);
        let indices: Vec<usize> = (0..own.len()).filter(differs).collect();
        if indices.len() > DIFFERENCES_MAX {
            continue;
        }
        let body = with_parameters(model, parameters, &indices)?;
        for (body, constants) in group {
            let mut call = Function::new([]);
            (0..parameters).for_each(|parameter| _ = call.instructions().local_get(parameter));
            indices.iter().for_each(|index| _ = call.instructions().i64_const(constants[*index]));
            call.instructions().call(first + common.len() as u32).end();
            *body = call.into_raw_body();
        }
        common.push(Common { signature, constants: indices.len() as u32, body });
    }
    Some(common)
}

/// The body with zeros for its constants, and their values.
fn without_constants(body: &[u8]) -> Option<(Vec<u8>, Vec<i64>)> {
    let mut constants = Vec::new();
    let shape = changed(body, |operator, mut code| match *operator {
        Operator::I32Const { value } => {
            code.i32_const(0);
            constants.push(value.into());
        }
        Operator::I64Const { value } => {
            code.i64_const(0);
            constants.push(value);
        }
        _ => {}
    })?;
    Some((shape, constants))
}

/// The body with further parameters for the constants at these places.
fn with_parameters(body: &[u8], parameters: u32, indices: &[usize]) -> Option<Vec<u8>> {
    let moved = |local: u32| if local < parameters { local } else { local + indices.len() as u32 };
    let mut index = 0;
    changed(body, |operator, mut code| match *operator {
        Operator::LocalGet { local_index } => _ = code.local_get(moved(local_index)),
        Operator::LocalSet { local_index } => _ = code.local_set(moved(local_index)),
        Operator::LocalTee { local_index } => _ = code.local_tee(moved(local_index)),
        Operator::I32Const { .. } | Operator::I64Const { .. } => {
            if let Ok(new) = indices.binary_search(&index) {
                code.local_get(parameters + new as u32);
                if matches!(operator, Operator::I32Const { .. }) {
                    code.i32_wrap_i64();
                }
            }
            index += 1;
        }
        _ => {}
    })
}

/// Copies a body. An instruction stays as it is unless `change` writes others.
fn changed(
    body: &[u8],
    mut change: impl FnMut(&Operator<'_>, InstructionSink<'_>),
) -> Option<Vec<u8>> {
    let mut operators =
        FunctionBody::new(BinaryReader::new(body, 0)).get_operators_reader().ok()?;
    let mut new = body[..operators.original_position() as usize].to_vec();
    while !operators.eof() {
        let start = operators.original_position();
        let written = new.len();
        change(&operators.read().ok()?, InstructionSink::new(&mut new));
        if new.len() == written {
            new.extend(&body[start as usize..operators.original_position() as usize]);
        }
    }
    Some(new)
}
