//! Chooses the vector instructions of the process.

mod self_check;

use std::sync::atomic::{AtomicU8, Ordering};

/// The fastest [`Instructions`] that may be used.
static LIMIT: AtomicU8 = AtomicU8::new(Instructions::Best as u8);

/// Which of the processor's instructions to use.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Instructions {
    /// The fastest instructions that the processor has, within [`Instructions::limit_process`].
    Best,
    /// At most AVX2 and FMA, even if the processor has more.
    Avx2,
    /// No vector instructions, even if the processor has them.
    Portable,
}

impl Instructions {
    /// Names the vector instructions that [`Instructions::Best`] stands for on this processor.
    #[must_use]
    pub fn best_name() -> &'static str {
        #[cfg(target_arch = "x86_64")]
        {
            if crate::arith::ifma::Ifma::detect().is_some() {
                return "AVX-512 IFMA";
            }
            if crate::arith::fma::Fma::detect().is_some() {
                return "AVX2 and FMA";
            }
        }
        "no vector instructions"
    }

    /// Limits all later work of this process to these instructions. Keys that are loaded keep
    /// theirs.
    ///
    /// The fastest remaining kernels are compared with the portable code, which takes a few
    /// milliseconds. Kernels that compute something else are excluded too, and their names are
    /// returned.
    #[must_use]
    pub fn limit_process(self) -> Vec<&'static str> {
        self.first_working(|instructions| {
            LIMIT.store(instructions as u8, Ordering::Relaxed);
            self_check::passes(instructions).then_some(()).ok_or_else(Self::best_name)
        })
    }

    /// Tries these instructions and then slower ones. Returns the names of those that failed.
    fn first_working(
        self,
        mut attempt: impl FnMut(Self) -> Result<(), &'static str>,
    ) -> Vec<&'static str> {
        let ranked = [Self::Best, Self::Avx2, Self::Portable].into_iter().skip(self as usize);
        let mut failed: Vec<_> = ranked.map_while(|it| attempt(it).err()).collect();
        // Without AVX-512, the first two are the same.
        failed.dedup();
        failed
    }

    /// Whether the limit of the process includes these instructions.
    #[cfg(target_arch = "x86_64")]
    pub(crate) fn are_allowed(self) -> bool {
        self as u8 >= LIMIT.load(Ordering::Relaxed)
    }
}

#[cfg(test)]
mod tests {
    use super::Instructions::{self, Avx2, Best, Portable};

    /// The instructions that are tried, and the names of those that fail.
    fn tried(limit: Instructions, faulty: &[(Instructions, &'static str)]) -> String {
        let mut tried = Vec::new();
        let failed = limit.first_working(|it| {
            tried.push(it);
            faulty.iter().find(|(known, _)| *known == it).map_or(Ok(()), |(_, name)| Err(*name))
        });
        format!("{tried:?} {failed:?}")
    }

    #[test]
    fn faulty_kernels_give_way_to_the_next_slower_ones() {
        assert_eq!(tried(Best, &[]), "[Best] []");
        assert_eq!(tried(Best, &[(Best, "IFMA")]), r#"[Best, Avx2] ["IFMA"]"#);
        let both = [(Best, "AVX2"), (Avx2, "AVX2")];
        assert_eq!(tried(Best, &both), r#"[Best, Avx2, Portable] ["AVX2"]"#);
        assert_eq!(tried(Portable, &both), "[Portable] []");
    }

    #[test]
    fn the_kernels_of_this_processor_pass_their_check() {
        assert!([Best, Avx2, Portable].into_iter().all(super::self_check::passes));
    }
}
