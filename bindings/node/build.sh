#!/bin/sh
# Builds the addon, as `npm install` does in a checkout.
exec node "$(dirname "$0")/build.mjs"
