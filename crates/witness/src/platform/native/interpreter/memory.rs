//! The memory of an interpreted run, with the guards that `rewrite/guards.rs` describes.
//!
//! Each function returns `None` for an access that is not allowed.

use super::elements::Element;
use crate::rewrite::constants::Constants;
use crate::rewrite::guards::INVERSE_OF_5;
use crate::rewrite::patterns::ELEMENT_BYTES;
use crate::rewrite::regions::Regions;
use crate::rewrite::slots::Slot;

pub(crate) const PAGE: usize = 1 << 16;

pub(crate) struct Memory<'a> {
    pub(super) bytes: &'a mut [u8],
    regions: Regions,
    signal_count: u32,
}

impl<'a> Memory<'a> {
    #[inline]
    pub(crate) fn new(bytes: &'a mut [u8], regions: Regions) -> Self {
        Self { bytes, regions, signal_count: regions.signal_count() }
    }

    #[inline(always)]
    fn unguarded<const N: usize>(&mut self, address: u32) -> Option<&mut [u8; N]> {
        self.bytes.get_mut(address as usize..(address as usize).checked_add(N)?)?.first_chunk_mut()
    }

    /// Reads 1, 4 or 8 bytes without a guard.
    #[inline(always)]
    pub(super) fn load(&mut self, address: u32, len: u8) -> Option<u64> {
        Some(match len {
            1 => u8::from_le_bytes(*self.unguarded(address)?).into(),
            4 => u32::from_le_bytes(*self.unguarded(address)?).into(),
            _ => u64::from_le_bytes(*self.unguarded(address)?),
        })
    }

    #[inline(always)]
    pub(super) fn store(&mut self, address: u32, len: u8, value: u64) -> Option<()> {
        match len {
            1 => *self.unguarded(address)? = [value as u8],
            4 => *self.unguarded(address)? = (value as u32).to_le_bytes(),
            _ => *self.unguarded(address)? = value.to_le_bytes(),
        }
        Some(())
    }

    #[inline(always)]
    pub(super) fn word(&mut self, address: u32) -> Option<&mut [u8; 4]> {
        let Regions { components, constants, .. } = self.regions;
        (components..=constants - 4).contains(&address).then(|| self.unguarded(address))?
    }

    /// The stack follows the constants without a gap.
    #[inline(always)]
    pub(super) fn operand(&mut self, address: u32) -> Option<&[u8; 40]> {
        self.guard(address, 1, self.regions.constants)?;
        Some(self.unguarded(address)?)
    }

    #[inline(always)]
    pub(super) fn result(&mut self, address: u32) -> Option<&mut [u8; 40]> {
        self.guard(address, 1, self.regions.stack)?;
        self.unguarded(address)
    }

    /// Admits `count` whole elements, among the signals or from `rest` on.
    #[inline(always)]
    fn guard(&self, address: u32, count: u32, rest: u32) -> Option<()> {
        let (first, len) = match address >= rest {
            true => (rest, u32::MAX / ELEMENT_BYTES),
            false => (self.regions.signals, self.signal_count),
        };
        let index = address.wrapping_sub(first).wrapping_mul(INVERSE_OF_5).rotate_right(3);
        (u64::from(index) + u64::from(count) <= len.into()).then_some(())
    }

    /// Copies elements as if one by one, from the first to the last.
    #[inline]
    pub(super) fn copy(&mut self, to: u32, from: u32, count: u32) -> Option<()> {
        self.guard(to, count, self.regions.stack)?;
        self.guard(from, count, self.regions.constants)?;
        let [to, from, len] = [to, from, count * ELEMENT_BYTES].map(|number| number as usize);
        self.bytes.get(to.max(from)..)?.get(..len)?;
        let part = if to > from { to - from } else { usize::MAX };
        let mut done = 0;
        while done < len {
            let end = done + part.min(len - done);
            self.bytes.copy_within(from + done..from + end, to + done);
            done = end;
        }
        Some(())
    }

    /// The field functions that circom's runtime calls. It needs no guards.
    pub(crate) fn serve(mut self, slot: Slot, a: u32, b: u32, field: &Constants) -> Option<u32> {
        let mut element = |address| Some(Element::read(self.unguarded(address)?));
        match slot {
            Slot::ToInt => return Some(element(a)?.to_int(field)),
            Slot::EqR => {
                return Some((element(a)?.normal(field) == element(b)?.normal(field)).into());
            }
            Slot::ToLongNormal => element(a)?.to_long_normal(field).write(self.unguarded(a)?),
            Slot::Copy => element(b)?.write(self.unguarded(a)?),
            Slot::CopyNumber => *self.unguarded::<32>(b)? = *self.unguarded(a)?,
            Slot::ZeroNumber => *self.unguarded(a)? = [0; 32],
            _ => return None,
        }
        Some(0)
    }
}
