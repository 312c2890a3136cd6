# SPDX-License-Identifier: Apache-2.0
# One worker on a spot machine (docs/rented-machines.md). A task of several nodes would restart them all for one loss.
name: gossipgrad-worker

resources:
  infra: gcp/us-central1  # Choose yours. Workers in different regions or clouds pay for their traffic.
  accelerators: L4:1
  use_spot: true
  ports: 7100
  job_recovery:
    max_restarts_on_errors: 3  # Otherwise only a preempted worker is replaced, and not one that crashes.

file_mounts:
  ~/dist: dist  # from `scripts/package wheel`

secrets:
  GOSSIPGRAD_JOIN: null  # from `ggctl join-command --token-only`

# Pin every version, so that a replacement gets the same. This torch runs on Python 3.10, which Ubuntu 22.04 has.
setup: |
  pip install torch==2.9.1 ~/dist/gossipgrad-*.whl  # and what else your script imports

run: |
  exec gg-worker --allow-scripts --idle-seconds 1800  # its exit ends the task, which releases the machine
