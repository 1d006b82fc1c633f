//! Keeps a rewritten generator away from the bytes in which it differs from the original.
//!
//! circom checks no index, so its code can reach any address. Its memory has this order:
//!
//! | region | in a rewritten generator | a circuit's code may access |
//! |---|---|---|
//! | scratch space, tables of inputs | differs | only the stack pointer |
//! | signals | has the same values | whole elements |
//! | components, messages | has the same bytes | words of 32 bits |
//! | constants | has the same values | whole elements, to read |
//! | stack | has the same values | whole elements |
//!
//! A guard turns any other address into [`INVALID`]. The access then traps, and the host repeats
//! the run with the original.

use wasm_encoder::BlockType;

use super::code::{Code, Location};
use super::patterns::{ELEMENT_BYTES, STACK_POINTER};
use super::regions::Regions;

/// No memory has more than one byte from here on.
pub(super) const INVALID: Location = Location::Fixed(u32::MAX);
/// Modulo 2^32.
pub(crate) const INVERSE_OF_5: u32 = 0xcccc_cccd;

/// Guards the access to a signal.
pub(super) fn signal(code: &mut Code<'_>, address: Location) -> Location {
    let regions = code.field.regions;
    element(
        code,
        address,
        Location::Fixed(regions.signals),
        Location::Fixed(regions.signal_count()),
    )
}

/// Guards the access to one of `count` elements.
pub(super) fn element(
    code: &mut Code<'_>,
    address: Location,
    first: Location,
    count: Location,
) -> Location {
    push_index(code.pass(&[address, INVALID]), address, first);
    code.push_location(count).op().i32_lt_u().select();
    Location::After(code.pop_word(), 0)
}

/// Pushes the guarded address of a load or a store of 32 bits, which adds `offset`.
pub(super) fn push_word(code: &mut Code<'_>, address: Location, offset: u32) {
    let Regions { components, constants, .. } = code.field.regions;
    if (address, offset) == (Location::Fixed(STACK_POINTER), 0) {
        code.push_location(address);
    } else {
        let first = Location::Fixed(components.wrapping_sub(offset));
        code.pass(&[address, INVALID, address, first]).op().i32_sub();
        code.push_location(Location::Fixed(constants - components - 4)).op().i32_le_u().select();
    }
}

/// Writes the function that guards consecutive elements, among the signals or on the stack. Its
/// parameters are their address and their number.
pub(super) fn elements(code: &mut Code<'_>) {
    let regions = code.field.regions;
    let address = Location::Parameter(0);
    code.op().memory_size(0).i32_const(16).i32_shl();
    code.op().i32_const(regions.stack.cast_signed()).i32_sub();
    code.op().i32_const(ELEMENT_BYTES.cast_signed()).i32_div_u();
    let stack = (regions.stack, Location::After(code.pop_word(), 0));
    for (first, count) in [stack, (regions.signals, Location::Fixed(regions.signal_count()))] {
        push_index(code, address, Location::Fixed(first));
        code.op().i64_extend_i32_u().local_get(1).i64_extend_i32_u().i64_add();
        code.push_location(count).op().i64_extend_i32_u().i64_le_u().if_(BlockType::Empty);
        code.push_location(address).op().return_().end();
    }
    code.push_location(INVALID);
}

/// Pushes the distance in elements. This division permutes the numbers of 32 bits, so a distance
/// that is no multiple of 40 gives more than any that is.
fn push_index(code: &mut Code<'_>, address: Location, first: Location) {
    let mut code = code.pass(&[address, first]).op();
    code.i32_sub().i32_const(INVERSE_OF_5.cast_signed()).i32_mul().i32_const(3).i32_rotr();
}
