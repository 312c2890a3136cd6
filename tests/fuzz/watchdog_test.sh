#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# watchdog_test.sh PROGRAM: a fuzz program that gets stuck ends with status 3 and prints its input and how to repeat it.
# One that has had no time for its inputs fails too, and takes its seed from GG_SEED.
folder=$(mktemp -d) || exit 1
trap 'rm -rf "$folder"' EXIT
printf stuck >"$folder/seed"
said=$(timeout --signal=KILL 50 "$1" --input-seconds=1 "$folder" 2>&1)
status=$?
printf '%s\n' "$said"
[ "$status" -eq 3 ] || { echo "status $status, not 3"; exit 1; }
printf '%s\n' "$said" | grep -q -- '--only=0' || { echo "does not say how to repeat the run"; exit 1; }
printf '%s\n' "$said" | grep -q 'input: 737475636b$' || { echo "does not print the input"; exit 1; }

said=$(GG_SEED=77 timeout --signal=KILL 50 "$1" --seconds=0 --min-runs=1 "$folder" 2>&1)
status=$?
printf '%s\n' "$said"
[ "$status" -eq 4 ] || { echo "status $status, not 4, although no input ran"; exit 1; }
printf '%s\n' "$said" | grep -q 'seed 77$' || { echo "does not use GG_SEED"; exit 1; }
