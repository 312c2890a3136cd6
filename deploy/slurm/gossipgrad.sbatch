#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
#SBATCH --job-name=gossipgrad
#SBATCH --nodes=4
#SBATCH --ntasks-per-node=1
#SBATCH --exclusive
#SBATCH --output=gossipgrad-%j.log
#SBATCH --open-mode=append
#SBATCH --no-kill
#
# Trains one job in an allocation, with a coordinator on the first node and one worker per task. gg-coordinator, gg-worker
# and ggctl must be on PATH on all nodes. Submit from a directory that all nodes share, with `ggctl submit` arguments:
#   sbatch --nodes 8 deploy/slurm/gossipgrad.sbatch -f job.yaml --set train.epochs=5
#   sbatch --nodes 8 deploy/slurm/gossipgrad.sbatch -- python train.py       # one script per task; --processes 4 for DDP in each
# Workers share their node's CPUs equally. For one worker per GPU, add --ntasks-per-node GPUS --gpus-per-task 1. Environment:
#   GOSSIPGRAD_JOB_FILES     the directory that holds every file that the job names (./files); / allows any file,
#                            and is the default for a script
#   GOSSIPGRAD_CACHE_DIR     the workers' cache (./gossipgrad-cache)
#   GOSSIPGRAD_WORKER_FLAGS  further gg-worker flags, separated by spaces
# If a node fails, the other workers continue. If the first node fails, Slurm restarts this script, and the job resumes
# from its checkpoint. The store, certificates and worker logs are in gossipgrad-JOBID.
set -euo pipefail
[ $# -gt 0 ] || { echo "usage: sbatch [OPTION...] gossipgrad.sbatch [-f JOB.yaml] [--set path=value]... [-- COMMAND...]" >&2; exit 2; }
umask 077
run=$PWD/gossipgrad-$SLURM_JOB_ID
# Slurm 23.02 may leave SLURM_NTASKS unset.
per_node=${SLURM_NTASKS_PER_NODE:-1}
tasks=${SLURM_NTASKS:-$((SLURM_JOB_NUM_NODES * per_node))}
submit=(ggctl submit --set "workers.min=$tasks" --set "workers.max=$tasks")

# The command may be in the job file. A job that is invalid is reported when it is submitted.
job=$("${submit[@]}" --dry-run client -o json "$@" 2>/dev/null | tr -d ' \n') || true
script=''
[[ $job != *'"command":["'* ]] || script=yes
files=${GOSSIPGRAD_JOB_FILES:-${script:+/}}  # a script can open any file by itself
files=$(realpath -m "${files:-files}")
export GOSSIPGRAD_CACHE_DIR=${GOSSIPGRAD_CACHE_DIR:-$PWD/gossipgrad-cache}
for private in "$run" "$GOSSIPGRAD_CACHE_DIR"; do
  if [[ $files != / && $(realpath -m "$private")/ = "$files"/* ]]; then
    echo "a job could overwrite $private: set GOSSIPGRAD_JOB_FILES to a directory that does not contain it" >&2
    exit 2
  fi
done
kept=$files/gossipgrad-$SLURM_JOB_ID  # the model and the checkpoints, unless the job names a place
[ "$files" != / ] || kept=$run
mkdir -p "$run" "$files"

# The smallest node decides. The list looks like 72(x2),36.
node_cpus=$(tr , '\n' <<<"$SLURM_JOB_CPUS_PER_NODE" | sed 's/(.*//' | sort -n | sed -n 1p)
cpus=${SLURM_CPUS_PER_TASK:-$((node_cpus > per_node ? node_cpus / per_node : 1))}
read -ra flags <<<"${GOSSIPGRAD_WORKER_FLAGS:-}"
if [ -n "$script" ]; then  # the GPU is the script's
  [[ " ${flags[*]} " = *" --allow-scripts "* ]] || flags+=(--allow-scripts)
  flags+=(--no-hide-keys)  # the keys are this run's own, and the script may start a container
elif [[ -n ${SLURM_GPUS_PER_TASK:-}${SLURM_GPUS_PER_NODE:-}${SLURM_GPUS:-} && " ${flags[*]}" != *" --device"* ]]; then
  flags+=(--device cuda)
fi
node_gpus=${SLURM_GPUS_PER_NODE:-${SLURM_GPUS_ON_NODE:-}}
node_gpus=${node_gpus##*:}  # it may start with a type
if [[ $job != *'"processes":'[1-9]* && -z ${SLURM_GPUS_PER_TASK:-} && $node_gpus =~ ^[1-9][0-9]*$ && $((node_gpus * SLURM_JOB_NUM_NODES)) != "$tasks" ]]; then
  echo "note: $tasks worker(s) on $SLURM_JOB_NUM_NODES node(s) with $node_gpus GPU(s) each, so GPUs are shared or idle;" \
    "for one worker per GPU, pass --ntasks-per-node $node_gpus" >&2
fi

# Others of the cluster's users can reach these ports: who has no certificate of this run does not get in.
if [ ! -e "$run/certs/admin/tls.crt" ]; then
  ggctl certs init "$run/certs"
  for role in coordinator worker admin; do ggctl certs issue "$run/certs" --role "$role" --name "$role"; done
fi >"$run/certs.log" 2>&1

rm -f "$run/addresses.json"
gg-coordinator --tls "$run/certs/coordinator" --listen 0.0.0.0:0 --http-listen 127.0.0.1:0 --store "$run/store.db" --files-gib 0 \
  --port-file "$run/addresses.json" 2>>"$run/coordinator.log" &
coordinator=$!
until [ -s "$run/addresses.json" ]; do
  kill -0 "$coordinator" 2>/dev/null || { tail "$run/coordinator.log" >&2; exit 1; }
  sleep 0.2
done
port=$(sed -nE 's/.*"grpc": *"[^"]*:([0-9]+)".*/\1/p' "$run/addresses.json")

# Each worker publishes the address by which its node reaches the first one. It uses the first GPU that it sees, so where
# Slurm shows all tasks of a node the same GPUs (--gres, --gpus-per-node), each keeps another. Where Slurm manages no GPUs,
# the node lists them; a script then sees all, and picks one by its local rank. So does the only script of a node.
# shellcheck disable=SC2016  # for the shells of the tasks
worker='
  address=$(ip -o route get "$SLURM_LAUNCH_NODE_IPADDR" | sed -nE "s/.* src ([^ ]+).*/\1/p")
  if [[ ! -v CUDA_VISIBLE_DEVICES && " $* " != *" --allow-scripts "* ]] && count=$(nvidia-smi -L 2>/dev/null | grep -c ^GPU); then
    export CUDA_VISIBLE_DEVICES=$((SLURM_LOCALID % count))
  fi
  IFS=, read -ra gpus <<<"$CUDA_VISIBLE_DEVICES"
  [[ " $* " != *" --allow-scripts "* || ${SLURM_STEP_NUM_TASKS:-0} != "$SLURM_STEP_NUM_NODES" ]] || gpus=()
  [ "${#gpus[@]}" -lt 2 ] || CUDA_VISIBLE_DEVICES=${gpus[SLURM_LOCALID % ${#gpus[@]}]}
  export GOSSIPGRAD_LOCAL_RANK=$SLURM_LOCALID
  coordinator=$SLURM_LAUNCH_NODE_IPADDR
  [[ $address != *:* ]] || address="[$address]" coordinator="[$coordinator]"
  exec gg-worker --coordinator "$coordinator:$1" --listen "$address:0" --worker-id "worker-$SLURM_PROCID" "${@:2}"'
srun --no-kill --kill-on-bad-exit=0 --wait=0 --ntasks="$tasks" --cpus-per-task="$cpus" --output="$run/worker-%t.log" --open-mode=append \
  bash -c "$worker" worker "$port" --tls "$run/certs/worker" --job-files "$files" "${flags[@]}" 2>>"$run/srun.log" &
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
  "${submit[@]}" --keep-in "$kept" -o name "$@" >"$run/job.new"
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
