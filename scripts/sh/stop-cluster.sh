#!/usr/bin/env bash
# Stops what scripts/sh/start-cluster.sh started: the gateway, the workers (they finish or return
# their tasks), the coordinators. The data is kept.

. "$(dirname "$0")/lib.sh"

local_cluster stop "$@"
