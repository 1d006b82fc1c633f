//! Chooses the fastest kernels that compute the same as the portable code, on both curves.

use std::iter::successors;
use std::sync::atomic::Ordering;
use std::time::Duration;

use ark_bls12_381::Bls12_381;
use ark_bn254::Bn254;

use crate::curve::Xyzz;
use crate::field::Integer;
use crate::groups::{Group, Groups, powers_of_three};
use crate::instructions::NEON;
use crate::kernels::with_kernel;
use crate::msm::Bases;
use crate::ntt::{Domain, Scalar};
use crate::wiped::Wiped;
use crate::{Instructions, neon};

/// Enough for several vectors in a batch of runs, and then in one of pairs.
const POINTS: usize = 72;
/// Enough for four layers above the leaves of an NTT, whose bounds differ.
const ROWS: usize = 1024;
/// Enough for the work before, between and after NTTs.
const FEW_ROWS: usize = 64;

/// A curve on which the kernels are compared.
pub trait Checked: Groups {
    /// The portable code's [`ntt_checksum`]. Computing it would take most of the check's time.
    const NTT_CHECKSUM: u64;
}

impl Checked for Bn254 {
    const NTT_CHECKSUM: u64 = 10_505_548_384_784_504_202;
}

impl Checked for Bls12_381 {
    const NTT_CHECKSUM: u64 = 3_177_800_296_929_479_098;
}

impl Instructions {
    /// Names the vector instructions that [`Instructions::Best`] stands for on this processor.
    #[must_use]
    pub fn best_name() -> &'static str {
        kernel_name().unwrap_or("no vector instructions")
    }

    /// Limits all later work of this process to these instructions. Keys that are loaded keep
    /// theirs.
    ///
    /// The fastest remaining kernels are compared with the portable code, which takes a few
    /// milliseconds. Kernels that compute something else are excluded too, and their names are
    /// returned. If the comparison cannot run, all kernels are excluded.
    ///
    /// In WebAssembly, `Best` needs an engine with relaxed SIMD.
    ///
    /// On ARM, this excludes NEON. See [`Self::limit_process_with_neon`].
    #[must_use]
    pub fn limit_process(self) -> Vec<&'static str> {
        self.limit_process_with_neon(Some(false), &Duration::default)
    }

    /// As [`Self::limit_process`], for a process that computes on only one curve. A browser then
    /// does not compile the code of the other.
    #[must_use]
    pub fn limit_process_on<G: Checked>(self) -> Vec<&'static str> {
        self.limit_checked(passes_on::<G>, Some(false), &Duration::default)
    }

    /// As [`Self::limit_process`], but an ARM processor may use NEON on BN254.
    ///
    /// `setting` says whether it does. With `None`, NEON must clearly win a short timing. `clock`
    /// gives the time since any fixed moment.
    #[must_use]
    pub fn limit_process_with_neon(
        self,
        setting: Option<bool>,
        clock: &(dyn Fn() -> Duration + Sync),
    ) -> Vec<&'static str> {
        self.limit_checked(passes, setting, clock)
    }

    fn limit_checked(
        self,
        passes: fn(Self) -> bool,
        setting: Option<bool>,
        clock: &(dyn Fn() -> Duration + Sync),
    ) -> Vec<&'static str> {
        NEON.store(setting != Some(false), Ordering::Relaxed);
        let mut keeps_neon = false;
        let failed = self.first_working(|instructions| {
            instructions.set_as_limit();
            let unchecked = || {
                Self::Portable.set_as_limit();
                Ok(())
            };
            let Some(name) = kernel_name() else { return unchecked() };
            let check = || passes(instructions).ok_or(name);
            // WebAssembly has no pool, and computes on the calling thread.
            if cfg!(target_arch = "wasm32") {
                return check();
            }
            // Outside of a pool, the check would start the global one before the program has
            // configured it. Without a thread for it, no kernel is used, and none has failed.
            let Ok(pool) = rayon::ThreadPoolBuilder::new().num_threads(1).build() else {
                return unchecked();
            };
            pool.install(|| {
                check()?;
                keeps_neon =
                    cfg!(target_arch = "aarch64") && neon::is_chosen(setting, neon::timer(clock));
                Ok(())
            })
        });
        NEON.store(keeps_neon, Ordering::Relaxed);
        failed
    }

    /// Tries these instructions and then slower ones. Returns the names of those that failed.
    fn first_working(
        self,
        mut attempt: impl FnMut(Self) -> Result<(), &'static str>,
    ) -> Vec<&'static str> {
        let ranked = [Self::Best, Self::Avx2, Self::Portable].into_iter().skip(self as usize);
        let mut failed: Vec<_> = ranked.map_while(|kernel| attempt(kernel).err()).collect();
        // Without AVX-512, the first two are the same.
        failed.dedup();
        failed
    }
}

fn kernel_name() -> Option<&'static str> {
    with_kernel!(ark_bn254::Fq, Instructions::Best, |_, name| name)
}

fn passes(instructions: Instructions) -> bool {
    let has_bls12_381 = with_kernel!(blst_fp, instructions, |_, _| ()) == Some(());
    passes_on::<Bn254>(instructions) && (!has_bls12_381 || passes_on::<Bls12_381>(instructions))
}

fn passes_on<G: Checked>(instructions: Instructions) -> bool {
    msm_is_right::<G::Fr, G::Group1>(instructions)
        && msm_is_right::<G::Fr, G::Group2>(instructions)
        && ntt_checksum::<G::Fr>(instructions) == Some(G::NTT_CHECKSUM)
}

fn msm_is_right<F: Scalar, C: Group<F>>(instructions: Instructions) -> bool {
    let points = powers_of_three::<F, C>(POINTS);
    // Some of these have negative digits.
    let scalars: Vec<Integer> =
        (0..POINTS as u64).map(|i| [[3, 29, 5][i as usize % 3], 0, 0, 0]).collect();
    let multiple = scalars.iter().rfold(0, |sum, integer| 3 * sum + u128::from(integer[0]));
    // The libraries' multiplications are much code, which a browser would first have to compile.
    let addends = [Xyzz::INFINITY, Xyzz::from_affine(&points[0])];
    let bits = (0..u128::BITS).map(|bit| (multiple >> bit & 1) as usize);
    let expected = bits.rfold(Xyzz::INFINITY, |sum, bit| sum.double().add(&addends[bit]));
    let bases = Bases::<C>::from_coordinates(POINTS, &|i| points[i], instructions);
    C::coordinates(&bases.snapshot().msm(&scalars)) == expected.to_affine()
}

/// A change of any one word of the results changes the checksum.
fn ntt_checksum<F: Scalar>(instructions: Instructions) -> Option<u64> {
    let half = F::half();
    let values = successors(Some(half), |value| Some(value.times(*value) + half));
    let values: Vec<_> = values.take(ROWS).collect();
    let extended = Domain::<F>::for_rows(ROWS, instructions)?.coset_extension(&values);
    let small = Domain::<F>::for_rows(FEW_ROWS, instructions)?;
    let factors =
        || [&values[..], &extended].map(|column| Wiped::of(column[..FEW_ROWS].to_vec(), F::ZERO));
    let others =
        [small.quotient_numerator_on_coset(factors()), small.product_derivative(factors())];
    let results =
        extended.iter().map(F::words).chain(others.iter().flat_map(|integers| integers.to_vec()));
    let mix =
        |sum: u64, word: u64| (sum ^ word).wrapping_mul(0x9e37_79b9_7f4a_7c15).rotate_left(29);
    Some(results.flatten().fold(0, mix))
}

#[cfg(test)]
mod tests {
    use super::Instructions::{self, Avx2, Best, Portable};
    use super::{Bls12_381, Bn254, Checked};

    /// The instructions that are tried, and the names of those that fail.
    fn tried(limit: Instructions, faulty: &[(Instructions, &'static str)]) -> String {
        let mut tried = Vec::new();
        let failed = limit.first_working(|kernel| {
            tried.push(kernel);
            faulty.iter().find(|(known, _)| *known == kernel).map_or(Ok(()), |(_, name)| Err(*name))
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
    fn the_checksums_are_those_of_the_portable_code() {
        let checksums =
            [super::ntt_checksum::<ark_bn254::Fr>, super::ntt_checksum::<blstrs::Scalar>];
        assert_eq!(
            checksums.map(|of| of(Portable).unwrap()),
            [Bn254::NTT_CHECKSUM, Bls12_381::NTT_CHECKSUM]
        );
    }

    #[test]
    fn the_kernels_of_this_processor_pass_their_check() {
        assert!([Best, Avx2, Portable].into_iter().all(super::passes));
    }
}
