//! Decides whether a process on ARM uses the kernel for NEON.
//!
//! Some ARM cores multiply integers so quickly that the portable code is faster. So both are timed.

use std::time::Duration;

use crate::Instructions;
use crate::curve::bn254::G1;
use crate::groups::powers_of_three;
use crate::msm::Bases;

/// Enough for batches of additions to outweigh the rest of an MSM.
const POINTS: usize = 256;
/// Of each kind of code. The best one counts, because an interruption only adds time.
const ROUNDS: usize = 4;

/// `time` measures the same work with the given instructions. A setting makes that needless.
pub(crate) fn is_chosen(setting: Option<bool>, time: impl FnMut(Instructions) -> Duration) -> bool {
    setting.unwrap_or_else(|| {
        let [vectors, portable] = best_times(time);
        vectors * 10 < portable * 9
    })
}

/// With vectors and without. They take turns, so that a change of the clock rate reaches both.
fn best_times(mut time: impl FnMut(Instructions) -> Duration) -> [Duration; 2] {
    (0..ROUNDS).fold([Duration::MAX; 2], |[vectors, portable], _| {
        [vectors.min(time(Instructions::Best)), portable.min(time(Instructions::Portable))]
    })
}

/// Times a small MSM on BN254.
pub(crate) fn timer(clock: impl Fn() -> Duration) -> impl FnMut(Instructions) -> Duration {
    let points = std::cell::LazyCell::new(|| powers_of_three::<_, G1>(POINTS));
    let scalars = (1..=POINTS as u32).map(|i| [i.wrapping_mul(0x9e37_79b9).into(), 0, 0, 0]);
    let scalars: Vec<_> = scalars.collect();
    move |instructions| {
        let points = points.as_slice();
        let bases = Bases::<G1>::from_coordinates(POINTS, &|i| points[i], instructions);
        let start = clock();
        let _ = std::hint::black_box(bases.snapshot().msm(&scalars));
        clock().saturating_sub(start)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn wins(vectors: [u64; ROUNDS], portable: [u64; ROUNDS]) -> bool {
        let mut times = [vectors, portable].map(IntoIterator::into_iter);
        is_chosen(None, |choice| {
            Duration::from_micros(
                times[usize::from(choice == Instructions::Portable)].next().unwrap(),
            )
        })
    }

    #[test]
    fn vectors_must_win_clearly_in_the_best_rounds() {
        assert!(wins([89; _], [100; _]));
        assert!(!wins([90; _], [100; _]));
        assert!(wins([900, 900, 50, 900], [100; _]));
        assert!(!wins([100; _], [900, 100, 900, 900]));
        assert!(!wins([0; _], [0; _]), "the clock is too coarse");
    }

    #[test]
    fn a_setting_replaces_the_timing() {
        assert!(is_chosen(Some(true), |_| unreachable!()));
        assert!(!is_chosen(Some(false), |_| unreachable!()));
    }

    /// `scripts/release.sh` shows this on ARM.
    #[test]
    fn the_times_of_both_are_printed() {
        let pool = rayon::ThreadPoolBuilder::new().num_threads(1).build().unwrap();
        let start = std::time::Instant::now();
        let [vectors, portable] = pool.install(|| best_times(timer(|| start.elapsed())));
        println!("{}: {vectors:?}, portable: {portable:?}", Instructions::best_name());
        assert!(!vectors.is_zero() && !portable.is_zero() && vectors + portable < start.elapsed());
    }
}
