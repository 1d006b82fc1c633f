#!/usr/bin/env bash
# Runs the tests of the arithmetic that contains `unsafe` code with AddressSanitizer, which detects
# accesses outside of allocated memory. This compiles the prover again, which takes some
# minutes. `./scripts/test.sh --long` and `./scripts/release.sh --tag` call this script.
#
# AddressSanitizer does not check assembly. Valgrind does, but it does not support AVX-512, so it
# checks the products for AVX2.
#
# The flag is not stable in Rust. RUSTC_BOOTSTRAP makes the stable compiler accept it.
set -euo pipefail
cd "$(dirname "$0")/.."

host="$(rustc --version --verbose | sed -n 's/^host: //p')"
command -v valgrind > /dev/null || { echo "missing: valgrind (Debian package valgrind)" >&2; exit 1; }
# The tests of the kernels are ignored unless they are asked for.
kernels=" $(./scripts/ci/kernels.sh | xargs) "
[[ "$kernels" == *" with_avx2 "* ]] || { echo "the processor has no AVX2, so no kernel can be checked" >&2; exit 1; }
lacking=()
for kernel in with_avx512 with_ifma; do
    if [[ "$kernels" == *" $kernel "* ]]; then continue; fi
    lacking+=(--skip "$kernel")
    echo "the tests $kernel are skipped: the processor lacks their instructions"
done
RUSTC_BOOTSTRAP=1 RUSTFLAGS="-Zsanitizer=address" cargo test --locked --release --target "$host" \
    -p zkpnet-poseidon -p zkpnet-algebra --lib -- --include-ignored "${lacking[@]}" \
    field:: simd:: msm:: ntt:: pairing:: scalars:: hashed_together

triple="${host^^}"
export "CARGO_TARGET_${triple//-/_}_RUNNER=valgrind --quiet --error-exitcode=9"
# Valgrind is a hundred times slower, so this leaves out tests with thousands of points, and
# those of the bounds, which run no assembly.
PROPTEST_CASES=2 cargo test --locked -p zkpnet-algebra --lib -- --include-ignored --skip with_avx512 --skip with_ifma \
    --skip ::bounds field:: simd:: scalars:: msm::endomorphism msm::tests::edge msm::tests::repeated
