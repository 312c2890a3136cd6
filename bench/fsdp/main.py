# SPDX-License-Identifier: Apache-2.0
"""Runs FSDP2 programs under ggrun and torchrun, on machines that are network namespaces. It needs root."""

import argparse
import importlib
import itertools
import json
import os
import sys
import tempfile
import time
from pathlib import Path
from typing import Any

import fsdp_tables
from fsdp_tables import LINK_BITS, PROCESSES, ROOT, Run, results, settled

sys.path.append(str(ROOT / "tests/support"))
net = importlib.import_module("harness.net")
processes = importlib.import_module("harness.processes")

LAUNCHERS = {"torchrun": "torch.distributed.run", "ggrun": "gossipgrad.run"}
TIMED_STEPS = {"unlimited": 8, "torchrun": 5, "ggrun": 48}
TIMEOUT_SECONDS = 3600
BURST_BYTES = 3000
QUEUE_MS = 300
# Freed tensors return to the system, or malloc's fragments would double the peak. Huge pages keep that quick.
ALLOCATOR = {"MALLOC_MMAP_THRESHOLD_": str(1 << 20), "THP_MEM_ALLOC_ENABLE": "1"}


def wait_for(children: list[Any]) -> None:
    deadline = time.monotonic() + TIMEOUT_SECONDS
    while (codes := [child.poll() for child in children]) != [0] * len(children):
        if any(codes) or time.monotonic() > deadline:
            sys.exit(f"error: a machine has failed or timed out; the exit codes are {codes}")
        time.sleep(0.5)


def launch(network: Any, launcher: str, program: str, *options: str, bits: int = 0, ranks: int = PROCESSES) -> Any:
    """Runs so many ranks on each host but 0, and returns the program's figures. `bits` forces that width."""
    environment = {name: value for name, value in os.environ.items() if not name.startswith("GOSSIPGRAD_")}
    environment |= {"GLOO_SOCKET_IFNAME": "eth0", "OMP_NUM_THREADS": "1", "CUDA_VISIBLE_DEVICES": "-1"}
    environment |= {"GOSSIPGRAD_BIN": os.environ["GOSSIPGRAD_BIN"], "PYTHONPATH": str(ROOT / "python")}
    if program == "train_large.py":
        environment |= ALLOCATOR
    if bits:
        environment |= {"GOSSIPGRAD_DDP": "compress", "GOSSIPGRAD_BITS": str(bits)}
    start = [sys.executable, "-m", LAUNCHERS[launcher], f"--nnodes={network.hosts - 1}", f"--nproc-per-node={ranks}"]
    start.append(f"--master-addr={network.address[1]}")
    children = []
    with tempfile.TemporaryDirectory() as directory:
        out = Path(directory, "out.json")
        try:
            for host in range(1, network.hosts):
                command = [*start, f"--node-rank={host - 1}", Path(__file__).with_name(program), out, *options]
                children.append(processes.start([*network.inside(host), *command], env=environment, stdout=sys.stderr))
            wait_for(children)
        finally:
            processes.end(children, grace_seconds=40)
        return json.loads(out.read_text())


def measure_loss(network: Any, case: Run) -> Run:
    launcher = "ggrun" if case["bits"] else "torchrun"
    return {"losses": launch(network, launcher, "train_gpt.py", f"--seeds={case['seeds']}", bits=case["bits"])}


def measure_time(network: Any, _: Run) -> Run:
    unlimited = launch(network, "torchrun", "train_gpt.py", f"--timed-steps={TIMED_STEPS['unlimited']}")
    mbit = LINK_BITS * unlimited["parameters"] / settled(unlimited["seconds"]) / 1e6
    network.shape_all(mbit, BURST_BYTES, QUEUE_MS)
    found = {name: launch(network, name, "train_gpt.py", f"--timed-steps={TIMED_STEPS[name]}") for name in LAUNCHERS}
    return {"mbit": mbit, "unlimited": unlimited, **found}


def measure_memory(network: Any, case: Run) -> Run:
    return dict(launch(network, "ggrun" if case["bits"] else "torchrun", "train_large.py", bits=case["bits"], ranks=1))


PARTS = {"loss": measure_loss, "time": measure_time, "memory": measure_memory}


def cases(options: argparse.Namespace) -> list[Run]:
    """Zero bits stand for torchrun. Its loss needs one run, since the batches do not depend on the machines."""
    pairs = [(2, 0), *itertools.product(options.workers, options.bits)]
    return [
        *({"part": "loss", "machines": machines, "bits": bits, "seeds": options.seeds} for machines, bits in pairs),
        *({"part": "time", "machines": machines} for machines in options.workers),
        *({"part": "memory", "machines": 2, "bits": bits} for bits in (0, *options.bits)),
    ]


def main() -> int:
    parser = results.parser_for("fsdp", __doc__, list(PARTS), workers="2,4")
    parser.set_defaults(seeds=3)
    parser.add_argument("--bits", type=int, nargs="+", choices=(1, 2, 4, 8), default=[2], help="for loss and memory")
    options = parser.parse_args()
    if not set(options.workers) <= {2, 4, 8}:
        parser.error("--workers must be 2, 4 or 8 machines, so that the ranks share the batch equally")
    os.environ["GOSSIPGRAD_BIN"] = str(options.bin)
    found = results.Results("fsdp", "ggrun.md", options, fsdp_tables.tables)

    def measure() -> None:
        if reason := net.why_not():
            sys.exit(f"error: {reason}")
        for case in cases(options):
            if case["part"] in options.only and found.lacks(case):
                with net.ShapedNetwork(case["machines"] + 1) as network:
                    found.add(case, PARTS[case["part"]](network, case))

    return int(found.main(measure))


if __name__ == "__main__":
    sys.exit(main())
