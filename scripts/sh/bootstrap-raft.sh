#!/usr/bin/env bash
# Recreates the cluster: stops all processes, deletes the coordinators' Raft data, and starts them
# again. EVERY TASK IS LOST. Asks for confirmation, unless --yes is given.

. "$(dirname "$0")/lib.sh"

local_cluster bootstrap "$@"
