//! The places of the field functions in a module.

/// The field functions that are replaced, with their indices among those of circom.
///
/// Those in the first part are our own. Each takes the place of a function with the same parameters
/// that only circom's own field functions call. The others do what their names say in circom.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Slot {
    /// Writes a signed number of 64 bits into an element.
    Set = 36,
    /// Writes the 256 bits of an element's value.
    Normal = 24,
    /// Writes the 256 bits of the Montgomery form of an element's value.
    Montgomery = 23,
    /// Multiplies a long element by a signed number of 32 bits.
    Scale = 12,
    /// Shifts an element to the left, or to the right by a negative distance.
    Shift = 66,
    /// The distance that an element says.
    Distance = 42,
    /// Divides, and writes the quotient or the rest.
    Divide = 29,
    /// Raises an element to a power that is at a fixed place.
    Raise = 26,
    /// Checks the address of some elements.
    Guard = 4,
    /// Writes the Montgomery product of two numbers of 256 bits. It is slow to compile, so there
    /// is one copy.
    Product = 9,
    // The operators for operands that are not both short.
    LongAdd = 16,
    LongSub = 17,
    LongMul = 20,
    LongAnd = 70,
    LongOr = 72,
    LongXor = 74,

    CopyNumber = 0,
    ZeroNumber = 1,
    Copy = 33,
    CopyN = 34,
    IsTrue = 35,
    ToLongNormal = 39,
    Neg = 41,
    ToInt = 43,
    Add = 44,
    Sub = 45,
    EqR = 46,
    GtR = 47,
    Eq = 48,
    Neq = 49,
    Gt = 50,
    Geq = 51,
    Lt = 52,
    Leq = 53,
    Mul = 54,
    IntDiv = 55,
    Mod = 56,
    Inv = 57,
    Div = 58,
    Pow = 59,
    Shl = 68,
    Shr = 69,
    And = 71,
    Or = 73,
    Xor = 75,
    Not = 77,
    LogicalAnd = 78,
    LogicalOr = 79,
    LogicalNot = 80,
}

impl Slot {
    /// The function at this place, if the rest of a module may call it.
    pub(crate) fn called_at(index: u32) -> Option<Self> {
        CALLED.into_iter().find(|slot| *slot as u32 == index)
    }

    /// Its bit in a set of slots.
    pub(super) const fn bit(self) -> u128 {
        1 << self as u32
    }

    /// The number of operands, if this is an operator of circom's language.
    pub(crate) const fn operands(self) -> Option<usize> {
        match self {
            Self::Neg | Self::Not | Self::LogicalNot | Self::Inv => Some(1),
            Self::EqR | Self::GtR => None,
            _ if self as u32 >= Self::Add as u32 => Some(2),
            _ => None,
        }
    }
}

/// How many field functions a module of circom has.
pub(crate) const COUNT: u32 = 81;

/// What the rest of a module calls.
const CALLED: [Slot; 33] = [
    Slot::CopyNumber,
    Slot::ZeroNumber,
    Slot::Copy,
    Slot::CopyN,
    Slot::IsTrue,
    Slot::ToLongNormal,
    Slot::Neg,
    Slot::ToInt,
    Slot::Add,
    Slot::Sub,
    Slot::EqR,
    Slot::GtR,
    Slot::Eq,
    Slot::Neq,
    Slot::Gt,
    Slot::Geq,
    Slot::Lt,
    Slot::Leq,
    Slot::Mul,
    Slot::IntDiv,
    Slot::Mod,
    Slot::Inv,
    Slot::Div,
    Slot::Pow,
    Slot::Shl,
    Slot::Shr,
    Slot::And,
    Slot::Or,
    Slot::Xor,
    Slot::Not,
    Slot::LogicalAnd,
    Slot::LogicalOr,
    Slot::LogicalNot,
];
