//! What a search remembers of one constraint, however many terms it has.

/// A wire times a small number.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct SmallTerm {
    pub(super) wire: u32,
    /// The absolute value.
    pub(super) size: u128,
    pub(super) is_negative: bool,
}

/// One of the three linear combinations of a constraint.
#[derive(Clone, Copy, Default)]
pub(super) struct Sum {
    /// The terms besides the constant.
    pub(super) terms: u32,
    pub(super) has_constant: bool,
    /// The constant, if it is small.
    pub(super) constant: Option<SmallTerm>,
    /// Among the other small terms, that with the largest coefficient.
    pub(super) largest: Option<SmallTerm>,
}

impl Sum {
    #[inline]
    pub(super) fn add(&mut self, wire: u32, small: Option<SmallTerm>) {
        if wire == 0 {
            (self.has_constant, self.constant) = (true, small);
            return;
        }
        self.terms = self.terms.saturating_add(1);
        if small.map(|term| term.size) > self.largest.map(|term| term.size) {
            self.largest = small;
        }
    }

    /// The term besides the constant, if there is only one, and it is small.
    #[inline]
    pub(super) fn only_term(&self) -> Option<SmallTerm> {
        self.largest.filter(|_| self.terms == 1)
    }

    /// As [`Self::only_term`], if there is no constant.
    #[inline]
    pub(super) fn monomial(&self) -> Option<SmallTerm> {
        self.only_term().filter(|_| !self.has_constant)
    }
}

/// The constraint `a · b = c`. circom puts a product's constant factor into `a`.
#[derive(Clone, Copy, Default)]
pub(super) struct Row {
    pub(super) number: u64,
    pub(super) a: Sum,
    pub(super) b: Sum,
    pub(super) c: Sum,
}

impl Row {
    pub(super) const fn is_linear(&self) -> bool {
        self.a.terms == 0 || self.b.terms == 0
    }
}
