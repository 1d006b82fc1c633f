#!/usr/bin/env bash
# Injects mixed faults into a cluster under load. Then checks that no task was lost or duplicated,
# and that every proof is valid. docs/faults.md describes the faults and how to read the result.
#
#   ./scripts/campaign.sh [FAULTS [SEED [FIRST]]]
#
# FAULTS is 1,000 by default, which takes about 15 minutes on two cores. SEED repeats the choices of
# an earlier run, and FIRST begins with a later fault of it. Needs root, ip, tc, iptables and gcc.
set -euo pipefail
cd "$(dirname "$0")/.."
export ZKPNET_CAMPAIGN_FAULTS="${1:-1000}"
if [ -n "${2:-}" ]; then export ZKPNET_TEST_SEED="$2"; fi
if [ -n "${3:-}" ]; then export ZKPNET_CAMPAIGN_FIRST="$3"; fi
exec cargo test --locked --test system campaign::whatever_breaks -- --ignored --nocapture
