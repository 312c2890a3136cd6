# SPDX-License-Identifier: Apache-2.0
# One worker on a spot machine (docs/rented-machines.md). A task of several nodes would restart them all for one loss.
name: gossipgrad-worker

resources:
  accelerators: L4:1
  use_spot: true
  ports: 7100

file_mounts:
  ~/dist: dist  # from `scripts/package wheel`

secrets:
  GOSSIPGRAD_JOIN: null  # from `ggctl join-command --token-only`

setup: |
  pip install torch ~/dist/gossipgrad-*.whl  # and what else your script imports

run: |
  exec gg-worker --allow-scripts --idle-seconds 1800  # its exit ends the task, which releases the machine
