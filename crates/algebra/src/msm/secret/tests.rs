//! Compares the products with those of the code for public scalars, and watches for leaks.

use std::sync::atomic::{AtomicUsize, Ordering};

use crate::random::Sample;
use ark_bls12_381::Bls12_381;
use ark_bn254::Bn254;
use ark_ff::PrimeField;

use super::*;
use crate::field::SimdPrimeField;
use crate::groups::{Group, Groups, powers_of_three};
use crate::ntt::Scalar;
use crate::tests::{cases, taint};

const ALL: [Instructions; 3] = [Instructions::Best, Instructions::Avx2, Instructions::Portable];

macro_rules! in_all_groups {
    ($function:ident) => {{
        $function::<<Bls12_381 as Groups>::Fr, <Bls12_381 as Groups>::Group1>();
        $function::<<Bls12_381 as Groups>::Fr, <Bls12_381 as Groups>::Group2>();
        $function::<<Bn254 as Groups>::Fr, <Bn254 as Groups>::Group1>();
        $function::<<Bn254 as Groups>::Fr, <Bn254 as Groups>::Group2>();
    }};
}

fn random<F: Sample>() -> [F; 2] {
    let mut rng = cases::rng(1);
    [F::sample(&mut rng), F::sample(&mut rng)]
}

/// The products by the code for public scalars.
fn expected<C: MsmCurve>(
    points: &[Affine<C::Field>],
    mut scalars: Powers,
) -> Vec<Affine<C::Field>> {
    let scalars: Vec<_> = points.iter().map(|_| scalars.take_first()).collect();
    let mut products = points.to_vec();
    C::backend(Instructions::Best).scale(&mut products, &scalars);
    products
}

/// The kernel is called directly, because `scale` would mend a failed product.
fn assert_kernels_are_right<F: Scalar<Prime: PrimeField + SimdPrimeField>, C: Group<F>>() {
    let points = powers_of_three::<F, C>(19);
    let [factor, ratio] = random::<F::Prime>();
    for scalars in [Powers::new(&factor, &ratio), Powers::constant(&-ratio)] {
        for instructions in ALL {
            let products = C::secret_kernel(instructions).products(&points, &scalars);
            assert!(products == Some(expected::<C>(&points, scalars)), "{instructions:?}");
        }
    }
}

#[test]
fn every_kernel_gives_the_products_of_the_public_code() {
    in_all_groups!(assert_kernels_are_right);
}

fn assert_special_cases_are_right<F: Scalar<Prime: PrimeField + SimdPrimeField>, C: Group<F>>() {
    let mut points = powers_of_three::<F, C>(3);
    points[1] = Affine::INFINITY;
    for scalar in crate::msm::scale::tests::scalars::<F::Prime>() {
        let scalars = Powers::constant(&scalar);
        let mut products = points.clone();
        scale::<C>(&mut products, &scalars, Instructions::Best, &|work| work());
        assert!(products == expected::<C>(&points, scalars), "{scalar}");
    }
}

#[test]
fn special_scalars_and_the_point_at_infinity_give_the_right_products() {
    in_all_groups!(assert_special_cases_are_right);
}

#[test]
fn the_caller_does_the_work_of_threads_that_their_guard_refuses() {
    type C = <Bn254 as Groups>::Group1;
    let points = powers_of_three::<ark_bn254::Fr, C>(3 * 8 * SLOTS_IN_G1 + 3);
    let [factor, ratio] = random::<ark_bn254::Fr>();
    let scalars = Powers::new(&factor, &ratio);
    let pool = rayon::ThreadPoolBuilder::new().num_threads(2).build().unwrap();
    for admitted in [0, 1, usize::MAX] {
        let calls = AtomicUsize::new(0);
        let guard = |work: &mut dyn FnMut()| {
            if calls.fetch_add(1, Ordering::Relaxed) < admitted {
                work();
            }
        };
        let mut products = points.clone();
        pool.install(|| scale::<C>(&mut products, &scalars, Instructions::Best, &guard));
        assert!(products == expected::<C>(&points, scalars), "{admitted}");
        assert_eq!(calls.into_inner(), 2);
    }
}

fn assert_stack_suffices<F: Scalar<Prime: PrimeField + SimdPrimeField>, C: Group<F>>() {
    let mut points = powers_of_three::<F, C>(2);
    let [factor, ratio] = random::<F::Prime>();
    let scalars = Powers::new(&factor, &ratio);
    let expected = ALL.iter().fold(points.clone(), |points, _| expected::<C>(&points, scalars));
    let work = || {
        for instructions in ALL {
            scale_batch(&*C::secret_kernel(instructions), &mut points, &scalars);
        }
    };
    std::thread::scope(|scope| {
        // An overflow ends the process.
        std::thread::Builder::new().stack_size(STACK_BYTES).spawn_scoped(scope, work).unwrap();
    });
    assert!(points == expected);
}

#[test]
fn the_products_stay_within_their_stack() {
    in_all_groups!(assert_stack_suffices);
}

#[cfg(target_arch = "x86_64")]
#[test]
fn no_limb_overflows_in_any_kernel() {
    use crate::curve::{bls12_381, bn254};
    use crate::simd::bounds::{Fma254, Fma381, Ifma254, Ifma381, WorstCase};

    fn run<C: MsmCurve>(kernel: &dyn Kernel<C>) {
        let points = vec![Affine::default(); kernel.batch()];
        let scalars = Powers::constant(&ark_bn254::Fr::from(1));
        assert!(kernel.products(&points, &scalars).is_some());
    }
    macro_rules! check {
        ($($curve:ident, $kernel:ty;)*) => {$(
            WorstCase::<$kernel>::check(|simd| {
                run::<$curve::G1>(&Lanes::<_, 1, SLOTS_IN_G1>(simd));
                run::<$curve::G2>(&Lanes::<_, 2, { SLOTS_IN_G1 / 2 }>(simd));
            });
        )*};
    }
    type Fq = ark_bn254::Fq;
    check!(bls12_381, Fma381; bls12_381, Ifma381; bn254, Fma254<Fq>; bn254, Ifma254<Fq>;);
}

/// The test with Valgrind trusts that these values are blinded.
#[test]
fn no_inversion_gets_the_same_value_twice() {
    type C = <Bls12_381 as Groups>::Group1;
    let points = powers_of_three::<blstrs::Scalar, C>(8);
    let scalars = Powers::constant(&random::<ark_bls12_381::Fr>()[0]);
    let kernel = C::secret_kernel(Instructions::Best);
    let [first, second] = [(); 2].map(|()| {
        taint::REVEALED.set(Some(Vec::new()));
        kernel.products(&points, &scalars).unwrap();
        taint::REVEALED.take().unwrap()
    });
    let equal: Vec<bool> = first.iter().zip(&second).map(|(a, b)| a == b).collect();
    // The products come last.
    assert!(matches!(&equal[..], [inverted @ .., true] if !inverted.contains(&true)));
    assert!(equal.len() > 190);
}

fn assert_nothing_follows_the_secrets<
    F: Scalar<Prime: PrimeField + SimdPrimeField>,
    C: Group<F>,
>() {
    let points = powers_of_three::<F, C>(9);
    let public = random::<F::Prime>();
    let mut secrets = public;
    taint::add(&mut secrets);
    let scalars = Powers::new(&secrets[0], &secrets[1]).with_inverse_factor().skip(3);
    let untainted = Powers::new(&public[0], &public[1]).with_inverse_factor().skip(3);
    // Valgrind has no AVX-512.
    for instructions in [Instructions::Avx2, Instructions::Portable] {
        let mut products = points.clone();
        scale::<C>(&mut products, &scalars, instructions, &|work| work());
        assert!(products == expected::<C>(&points, untainted), "{instructions:?}");
    }
}

#[test]
#[ignore = "needs valgrind"]
#[cfg(all(target_arch = "x86_64", target_os = "linux"))]
#[expect(clippy::disallowed_methods, reason = "the runner of the system tests has a time limit")]
fn no_branch_and_no_address_depends_on_a_secret() {
    if !taint::is_watched() {
        let name = std::thread::current().name().unwrap().to_owned();
        let mut valgrind = std::process::Command::new("valgrind");
        valgrind.arg("--quiet").arg(std::env::current_exe().unwrap());
        let output = valgrind.args(["--ignored", "--exact", &name]).output().unwrap();
        let report = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        return assert!(report.contains("test result: ok. 1 passed"), "{report}");
    }
    let before = taint::errors();
    in_all_groups!(assert_nothing_follows_the_secrets);
    assert_eq!(taint::errors(), before);

    // The same method finds the leaks of the code for public scalars.
    type C = <Bn254 as Groups>::Group1;
    let mut secrets = random::<ark_bn254::Fr>();
    taint::add(&mut secrets);
    let points = powers_of_three::<ark_bn254::Fr, C>(1);
    std::hint::black_box(expected::<C>(&points, Powers::constant(&secrets[0])));
    assert!(taint::errors() > before);
}
