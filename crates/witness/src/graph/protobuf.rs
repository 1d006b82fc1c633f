//! Splits a Protocol Buffers message into its fields, without copies.

use super::Damage;

/// A field has a number or bytes. The other one is zero or empty.
pub(super) struct Field<'a> {
    pub(super) tag: u64,
    pub(super) number: u64,
    pub(super) bytes: Option<&'a [u8]>,
}

const VARINT: u64 = 0;
const FIXED_64: u64 = 1;
const BYTES: u64 = 2;
const FIXED_32: u64 = 5;

/// Takes a number in LEB128 from the front.
pub(super) fn varint(rest: &mut &[u8]) -> Result<u64, Damage> {
    let mut number = 0;
    for shift in (0..64).step_by(7) {
        let byte = *rest.split_off_first().ok_or(Damage::CUT_SHORT)?;
        number |= u64::from(byte & 0x7f) << shift;
        if byte < 0x80 {
            return Ok(number);
        }
    }
    Err(Damage("a number is too long"))
}

/// Takes so many bytes from the front.
pub(super) fn take<'a>(rest: &mut &'a [u8], count: u64) -> Result<&'a [u8], Damage> {
    let count = usize::try_from(count).map_err(|_| Damage::CUT_SHORT)?;
    rest.split_off(..count).ok_or(Damage::CUT_SHORT)
}

/// Takes the next field from the front. `None` at the end of the message.
pub(super) fn field<'a>(rest: &mut &'a [u8]) -> Result<Option<Field<'a>>, Damage> {
    if rest.is_empty() {
        return Ok(None);
    }
    let key = varint(rest)?;
    let tag = key >> 3;
    let length = match key & 7 {
        VARINT => return Ok(Some(Field { tag, number: varint(rest)?, bytes: None })),
        BYTES => varint(rest)?,
        FIXED_64 => 8,
        FIXED_32 => 4,
        _ => return Err(Damage("a field has an unknown type")),
    };
    Ok(Some(Field { tag, number: 0, bytes: Some(take(rest, length)?) }))
}

/// The numbers in the fields 1 to `N`. A field that is left out is zero.
pub(super) fn numbers<const N: usize>(mut message: &[u8]) -> Result<[u32; N], Damage> {
    let mut numbers = [0; N];
    while let Some(Field { tag, number, bytes }) = field(&mut message)? {
        let position =
            usize::try_from(tag).ok().and_then(|tag| numbers.get_mut(tag.checked_sub(1)?));
        let position = position.filter(|_| bytes.is_none()).ok_or(Damage("a field is unknown"))?;
        *position = index(number)?;
    }
    Ok(numbers)
}

/// The bytes in the field with this tag. A field that is left out is empty.
pub(super) fn bytes(mut message: &[u8], wanted: u64) -> Result<&[u8], Damage> {
    let mut found = &[][..];
    while let Some(Field { tag, bytes, .. }) = field(&mut message)? {
        if tag == wanted {
            found = bytes.ok_or(Damage("a field has a wrong type"))?;
        }
    }
    Ok(found)
}

pub(super) fn index(number: u64) -> Result<u32, Damage> {
    u32::try_from(number).map_err(|_| Damage("an index is too large"))
}
