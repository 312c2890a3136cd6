# SPDX-License-Identifier: Apache-2.0
"""Times whole trainings by the clock on a long and lossy link, for docs/benchmarks/ggrun.md. It needs root."""

import argparse
import functools
import importlib
import json
import os
import sys
import tempfile
import time
from pathlib import Path
from typing import NamedTuple

from harness import net, processes

testbed = importlib.import_module("testbed")

HERE = Path(__file__).resolve().parent
MBIT = 200
ROUND_TRIP_MS = 60
LOSS_PERCENT = 0.1
TIMEOUT_SECONDS = 1800
VARIABLES = {"PYTHONPATH": str(HERE.parents[1] / "python"), "OMP_NUM_THREADS": "1", "GLOO_SOCKET_IFNAME": "eth0"}


class Run(NamedTuple):
    script: str = "fine_tuning.py"
    machines: int = 2
    variant: str = ""
    launcher: str = ""  # Without one, it is a job.
    algorithm: str = ""


RUNS = {
    "torchrun": Run(launcher="torch.distributed.run"),
    "fp16": Run(launcher="torch.distributed.run", variant="fp16"),
    "ggrun": Run(launcher="gossipgrad.run"),
    "job": Run(variant="job"),
    "straggler-allreduce": Run("straggler.py", 4, algorithm="allreduce"),
    "straggler-gossip": Run("straggler.py", 4, algorithm="gossip-grad"),
}


@functools.cache
def model_directory() -> str:
    """The machines of the emulated network cannot download it."""
    hub = importlib.import_module("huggingface_hub")
    names = "config.json", "tokenizer.json", "tokenizer_config.json", "model.safetensors"
    files = [hub.hf_hub_download("distilbert/distilgpt2", name) for name in names]
    return str(Path(files[0]).parent)


def launch(run: Run, program: list[str], links: net.ShapedNetwork, bin_dir: Path) -> float:
    if run.launcher != "gossipgrad.run":  # The workers take BBR by themselves.
        links.set_congestion_control("bbr")
    launcher = [sys.executable, "-m", run.launcher, "--nnodes", str(run.machines), "--master-addr", links.address[1]]
    environment = os.environ | VARIABLES | {"GOSSIPGRAD_BIN": str(bin_dir)}
    begin = time.monotonic()
    commands = [[*links.on(1 + rank), *launcher, "--node-rank", str(rank), *program] for rank in range(run.machines)]
    children = [processes.start(command, env=environment, stdout=sys.stderr) for command in commands]
    try:
        if any(child.wait(TIMEOUT_SECONDS) for child in children):
            raise SystemExit("a launcher has failed")
    finally:
        processes.end(children)
    return time.monotonic() - begin


def submit(run: Run, program: list[str], links: net.ShapedNetwork, bin_dir: Path) -> float:
    with testbed.Testbed(links, bin_dir, tls=True, runs_scripts=True) as cluster:
        script = {"command": [sys.executable, *program], "env": VARIABLES}
        spec = {"workers": {"min": run.machines, "max": run.machines}, "script": script}
        job = cluster.directory / "job.yaml"
        head = {"apiVersion": "gossipgrad.dev/v1", "kind": "TrainingJob", "metadata": {"name": "whole-run"}}
        job.write_text(json.dumps({**head, "spec": spec}))
        settings = {"exchange.algorithm": run.algorithm} if run.algorithm else {"script.processes": 1}
        begin = time.monotonic()
        status, reason = cluster.run(job, settings, timeout=TIMEOUT_SECONDS)
        if status is None:
            raise SystemExit(f"the job has failed: {reason}")
        print(*(event["message"] for event in status["events"]), sep="\n", file=sys.stderr)
        return time.monotonic() - begin


def measure(run: Run, bin_dir: Path) -> str:
    inputs = [model_directory()] if run.script == Run().script else []
    links = net.ShapedNetwork(1 + run.machines, ROUND_TRIP_MS, bin_dir / "gg-bench-delay", loss_percent=LOSS_PERCENT)
    with links, tempfile.TemporaryDirectory() as directory:
        links.shape_all(MBIT)
        result = Path(directory, "loss")
        program = [str(HERE / run.script), *inputs, str(result), *run.variant.split()]
        seconds = (launch if run.launcher else submit)(run, program, links, bin_dir)
        return f"{seconds:.0f} | {float(result.read_text()):.3f} | {links.bytes_from_site(0) / 1e6:,.0f}"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--bin", type=Path, required=True, help="the directory of the programs")
    parser.add_argument("--runs", nargs="+", choices=RUNS, default=list(RUNS))
    options = parser.parse_args()
    net.check()
    print("| Run | Seconds | Loss | MB from the first machine |\n| --- | --- | --- | --- |")
    for name in options.runs:
        print(f"| {name} | {measure(RUNS[name], options.bin.resolve())} |", flush=True)


if __name__ == "__main__":
    main()
