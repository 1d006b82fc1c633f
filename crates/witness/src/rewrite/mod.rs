//! Rewrites circom's modules, so that they compile and run faster.
//!
//! circom writes the same functions into each module: arithmetic in the field with numbers of 32
//! bits, in which most modules spend most of their time. The [`functions`] here use 64 bits and the
//! instructions for products of 128 bits, where the engine has them. The circuit's own code
//! calls one of them for each operator, and [`statements`] saves most of these calls. [`dedup`]
//! merges similar functions.
//!
//! After each statement, every signal, variable and temporary has the value that it has in the
//! original. Only its form can differ, and the [`guards`] let no circuit see that.
//!
//! The result is WebAssembly too. So it runs in the same sandbox, and a module that only
//! imitates circom harms itself.

mod code;
pub(crate) mod constants;
mod dedup;
mod functions;
pub(crate) mod guards;
mod integers;
mod inverse;
pub(crate) mod parts;
pub(crate) mod patterns;
pub(crate) mod regions;
pub(crate) mod roles;
mod scratch;
mod short;
pub(crate) mod slots;
mod statements;
#[cfg(test)]
mod tests;
mod wires;

use wasm_encoder::{CodeSection, Function};
use zkpnet_circom::Curve;

use self::code::Code;
use self::constants::Constants;
use self::parts::Parts;
use self::patterns::Frame;
pub(crate) use self::patterns::{ELEMENT_BYTES, STACK_POINTER};
use self::regions::Regions;
use self::slots::{COUNT, Slot};
use self::statements::Rewriter;
pub(crate) use self::wires::Wires;

/// The fingerprints of circom's field functions, which have not changed since circom 2.0.
const KNOWN: [(u64, Curve); 2] =
    [(0x3f30_e2de_b872_8cb5, Curve::Bn254), (0x5bee_cf41_cd70_2eb4, Curve::Bls12_381)];

/// The export by which a rewritten module is known, also when it comes from the cache.
pub(crate) const MARK: &str = "zkpnet:rewritten";

/// A faster form of a valid module. `None` unless it is as circom makes them.
pub(crate) fn accelerate(wasm: &[u8]) -> Option<Vec<u8>> {
    let (parts, field) = recognise(wasm)?;
    rewrite(&parts, &field)
}

/// `None` unless the module has circom's field functions and layout.
pub(crate) fn recognise(wasm: &[u8]) -> Option<(Parts<'_>, Constants)> {
    let (parts, curve) = known(wasm)?;
    let field = Constants::new(curve, Regions::from_parts(&parts)?);
    Some((parts, field))
}

/// The number of signals, if the module has circom's layout.
pub(crate) fn signals(wasm: &[u8]) -> Option<u32> {
    Regions::from_parts(&Parts::read(wasm).ok()??).map(Regions::signal_count)
}

/// The most bytes that one function reserves on circom's stack.
pub(crate) fn largest_frame(wasm: &[u8]) -> usize {
    let bodies = Parts::read(wasm).ok().flatten().unwrap_or_default().bodies;
    let frames =
        bodies.iter().filter_map(|body| Frame::read(&mut body.get_operators_reader().ok()?));
    frames.map(|frame| frame.bytes as usize).max().unwrap_or(0)
}

fn known(wasm: &[u8]) -> Option<(Parts<'_>, Curve)> {
    let parts = Parts::read(wasm).ok()??;
    let fingerprint = parts.fingerprint()?;
    KNOWN.iter().find(|(known, _)| *known == fingerprint).map(|(_, curve)| (parts, *curve))
}

/// `None` if the module has unknown code, or uses a field function that gets another meaning.
fn rewrite(parts: &Parts<'_>, field: &Constants) -> Option<Vec<u8>> {
    let mut rewriter = Rewriter::new(parts, field)?;
    let mut others = rewriter.functions()?;
    let typed = others.iter_mut().zip(parts.signatures.get(COUNT as usize..)?);
    let typed = typed.filter_map(|(body, signature)| Some((body, (*signature)?)));
    let common = dedup::merge(typed, parts.imports + parts.bodies.len() as u32)?;
    let indices = parts.used.iter().map(|index| index.wrapping_sub(parts.imports));
    for position in indices.filter(|position| *position < COUNT) {
        rewriter.called |= Slot::called_at(position)?.bit();
    }
    let mut code = functions(field, parts.imports, rewriter.called);
    for function in &others {
        code.raw(function);
    }
    parts.with(code, &common, &rewriter.arrays)
}

/// The new field functions that these slots need. `imports` is the index of the first one.
fn functions(field: &Constants, imports: u32, mut wanted: u128) -> CodeSection {
    let mut unused = Function::new([]);
    unused.instructions().unreachable().end();
    let mut bodies = vec![unused; COUNT as usize];
    let mut written = 0;
    let all = || functions::FUNCTIONS.iter().chain(integers::FUNCTIONS);
    while let Some((slot, parameters, write)) =
        all().find(|candidate| wanted & !written & candidate.0.bit() != 0)
    {
        let mut code = Code::new(field, imports, *parameters);
        write(&mut code);
        code.op().end();
        (wanted, written) = (wanted | code.called, written | slot.bit());
        bodies[*slot as usize] = code.finish(0);
    }
    let mut section = CodeSection::new();
    for body in &bodies {
        section.function(body);
    }
    section
}
