#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
#SBATCH --job-name=gossipgrad
#SBATCH --nodes=4
#SBATCH --ntasks-per-node=1
#SBATCH --output=gossipgrad-%j.log
#SBATCH --open-mode=append
#SBATCH --no-kill
#
# Trains one job in an allocation, with a coordinator on the first node and one worker per task. gg-coordinator, gg-worker
# and ggctl must be on PATH on all nodes. Submit from a directory that all nodes share, with `ggctl submit` arguments:
#   sbatch --nodes 8 deploy/slurm/gossipgrad.sbatch -f job.yaml --set train.epochs=5
# If a node fails, the other workers continue. If the first node fails, Slurm restarts this script; the job survives that
# if it has checkpoints. The store, certificates and worker logs are in gossipgrad-JOBID.
set -euo pipefail
[ $# -gt 0 ] || { echo "usage: sbatch [OPTION...] gossipgrad.sbatch -f JOB.yaml [--set path=value]..." >&2; exit 2; }
umask 077
run=$PWD/gossipgrad-$SLURM_JOB_ID
mkdir -p "$run"

# Others of the cluster's users can reach these ports: who has no certificate of this run does not get in.
if [ ! -e "$run/certs/admin/tls.crt" ]; then
  ggctl certs init "$run/certs"
  for role in coordinator worker admin; do ggctl certs issue "$run/certs" --role "$role" --name "$role"; done
fi >"$run/certs.log" 2>&1

rm -f "$run/addresses.json"
gg-coordinator --tls "$run/certs/coordinator" --listen 0.0.0.0:0 --http-listen 127.0.0.1:0 --store "$run/store.db" \
  --port-file "$run/addresses.json" 2>>"$run/coordinator.log" &
coordinator=$!
until [ -s "$run/addresses.json" ]; do
  kill -0 "$coordinator" 2>/dev/null || { tail "$run/coordinator.log" >&2; exit 1; }
  sleep 0.2
done
port=$(sed -nE 's/.*"grpc": *"[^"]*:([0-9]+)".*/\1/p' "$run/addresses.json")

# Each worker publishes the address by which its node reaches the first one.
# shellcheck disable=SC2016  # for the shells of the tasks
worker='
  address=$(ip -o route get "$SLURM_LAUNCH_NODE_IPADDR" | sed -nE "s/.* src ([^ ]+).*/\1/p")
  exec gg-worker --tls "$1/certs/worker" --coordinator "$SLURM_LAUNCH_NODE_IPADDR:$2" --listen "$address:0" --worker-id "worker-$SLURM_PROCID"'
srun --no-kill --kill-on-bad-exit=0 --wait=0 ${SLURM_CPUS_PER_TASK:+--cpus-per-task="$SLURM_CPUS_PER_TASK"} \
  --output="$run/worker-%t.log" --open-mode=append bash -c "$worker" worker "$run" "$port" 2>>"$run/srun.log" &
workers=$!

# shellcheck disable=SC2317  # called by the trap
end() {
  trap - EXIT
  scancel --signal=TERM "$SLURM_JOB_ID" || true  # the workers; not this script
  for _ in {1..150}; do kill -0 "$workers" 2>/dev/null || break; sleep 0.2; done
  kill "$coordinator" 2>/dev/null || true
  wait "$coordinator" || true
}
trap end EXIT
trap 'exit 143' TERM

export GGCTL_SERVER=127.0.0.1:$port GGCTL_TLS=$run/certs/admin
if [ ! -s "$run/job" ]; then  # else Slurm has begun this script anew, and the coordinator goes on with the job
  ggctl submit --set "workers.min=$SLURM_NTASKS" --set "workers.max=$SLURM_NTASKS" "$@" -o name >"$run/job.new"
  mv "$run/job.new" "$run/job"
fi
ggctl watch "$(cat "$run/job")" &
watch=$!
status=0
wait -n "$watch" "$workers" || status=$?
if kill -0 "$watch" 2>/dev/null; then
  echo "all workers have ended before the job was over: see $run/worker-*.log" >&2
  kill "$watch"
  exit 1
fi
exit "$status"
