# SPDX-License-Identifier: Apache-2.0
"""Measures what the eviction of one of two Pods costs, and prints its table for docs/benchmarks/faults.md."""

import argparse
import itertools
import os
import statistics
import time

from nodes import two_nodes
from runs import RecordedRun
from torch_job import start_torch_job
from user import User

METHODS = ("script", "ddp", "torchrun", "torchrun-elastic")


def start(run: RecordedRun, method: str) -> None:
    shared = run.path_in_pod
    if method == "script":
        run.start()
    elif method == "ddp":
        run.start("marks_ddp.py", shared, ddp=True)
    else:
        launcher = ["python", "-m", "torch.distributed.run"]
        if method == "torchrun-elastic":
            launcher += [
                "--nnodes=1:2",
                "--max-restarts=10",
                "--rdzv-backend=c10d",
                f"--rdzv-endpoint={run.name}-0.{run.name}.training.svc.cluster.local:29400",
                "--rdzv-conf=last_call_timeout=1",
            ]
        command = [*launcher, f"{shared}/marks_ddp.py", shared, shared]
        # With the agent's store, restarted ranks would find the addresses of their predecessors.
        start_torch_job(run, command, backoff_limit=10, OMP_NUM_THREADS="1", TORCH_DISABLE_SHARE_RDZV_TCP_STORE="1")


def victim(run: RecordedRun, method: str) -> str:
    """Returns rank 0's Pod. Elastic torchrun loses the other one, because its rendezvous cannot survive Pod 0."""
    if not method.startswith("torchrun"):
        return run.members()[0]
    index = 1 if method == "torchrun-elastic" else 0
    return next(pod for pod in run.pods("Running") if pod.startswith(f"{run.name}-{index}-"))


def measure(run: RecordedRun, method: str) -> tuple[float, float, float]:
    """Returns, in seconds, the longest pause, the time until both Pods train again, and the training time lost."""
    run.trains_on(2, steps=60)
    pod = victim(run, method)
    host = run.pods()[pod]["spec"]["hostname"]
    evicted = time.time()
    steps_per_second = len(run.steps(evicted - 5)) / 5
    run.evict(pod)
    run.cluster.wait_for(lambda: pod not in run.pods("Running"), "the evicted Pod to end")
    ended = time.time()
    run.trains_on(2)
    steps = run.steps(evicted)
    times = [evicted, *(step.time for step in steps)]
    pause = max(later - earlier for earlier, later in itertools.pairwise(times))
    recovered = next(step.time for step in steps if step.time > ended and step.host == host and step.workers == 2)
    return pause, recovered - evicted, times[-1] - evicted - len(steps) / steps_per_second


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--repeats", type=int, default=3)
    parser.add_argument("--methods", nargs="+", choices=METHODS, default=METHODS)
    args = parser.parse_args()
    results: dict[str, list[tuple[float, float, float]]] = {method: [] for method in args.methods}
    with two_nodes() as cluster:
        user = User(cluster)
        with user.with_coordinator():
            for repeat, method in itertools.product(range(args.repeats), args.methods):
                run = RecordedRun(user, f"{method}-{repeat}")
                start(run, method)
                results[method].append(measure(run, method))
                print(run.name, results[method][-1], f"load {os.getloadavg()[0]:.1f}", flush=True)
                user.run(f"kubectl delete -n training job/{run.name} --cascade=foreground")
    print("| Method | Longest pause | Until both train | Training time lost |\n| --- | --- | --- | --- |")
    for method, rows in results.items():
        columns = zip(*rows, strict=True)
        cells = [f"{statistics.median(values):.1f} ({min(values):.1f} to {max(values):.1f})" for values in columns]
        print(f"| {method} | {' | '.join(cells)} |")


if __name__ == "__main__":
    main()
