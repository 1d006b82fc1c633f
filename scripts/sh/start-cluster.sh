#!/usr/bin/env bash
# Starts three coordinators, the workers and the gateway in the background on this machine. Waits
# until they accept tasks, and prints the addresses. Processes that already run are kept, and the
# data of an earlier run is used again. scripts/sh/stop-cluster.sh stops them.

. "$(dirname "$0")/lib.sh"

local_cluster start "$@"
