#!/usr/bin/env bash
# Prints which of the prover's kernels this processor can run, as the names of their tests.
set -euo pipefail

has() { grep -qw "$1" /proc/cpuinfo; }

if has avx2 && has fma; then echo with_avx2; fi
if has avx512f; then echo with_avx512; fi
if has avx512f && has avx512ifma; then echo with_ifma; fi
