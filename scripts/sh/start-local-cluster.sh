#!/usr/bin/env bash
# Runs three coordinators, two workers and a gateway on this machine, without containers, until
# Ctrl-C. Prints the addresses when they accept tasks, and stops them in order at the end. The data
# is kept for the next run.

. "$(dirname "$0")/lib.sh"

local_cluster run "$@"
