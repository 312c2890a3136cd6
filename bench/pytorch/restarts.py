# SPDX-License-Identifier: Apache-2.0
"""The steps and seconds that a Trainer loses to a fault: as a job on private disks, and under torchrun on a shared one.

Run it with a Python that has torch and transformers. docs/benchmarks/faults.md has the method.
"""

import argparse
import collections
import importlib
import os
import signal
import statistics
import sys
import tempfile
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parents[2]
os.environ.setdefault("GOSSIPGRAD_BIN", str(ROOT / "build/release/bin"))
os.environ.update(PYTHONPATH=f"{ROOT}/python:{ROOT}/tests/python/site", OMP_NUM_THREADS="1", GLOO_SOCKET_IFNAME="lo")
sys.path.append(str(ROOT / "tests/python"))
faults = importlib.import_module("trainer_faults")
records = importlib.import_module("trainer_records")
fork_start = importlib.import_module("fork_start")
ports = importlib.import_module("harness.ports")
processes = importlib.import_module("harness.processes")

KINDS = ["notice", "kill"]


class Torchrun:
    """One torchrun for each machine, under a supervisor that starts all again as soon as one has ended."""

    def __init__(self, directory: Path) -> None:
        self.records = records.Records(directory)
        self._options: dict[str, Any] = {}
        self._agents: list[Any] = []
        (directory / "out").mkdir()
        (directory / "slow").write_text(str(faults.STEP_SECONDS))

    def start(self, options: dict[str, Any]) -> None:
        self._options = options
        python, *program = self.records.command(**options, resume="last")
        launcher = [python, "-m", "torch.distributed.run", "--nnodes", faults.MACHINES, "--master-addr", "127.0.0.1"]
        launcher += ["--master-port", ports.reserve_port(), "--shutdown-timeout", faults.GRACE_SECONDS]
        directory = self.records.directory
        self._agents = [
            processes.start([*launcher, "--node-rank", rank, *program], directory / "log", cwd=directory)
            for rank in range(faults.MACHINES)
        ]

    def supervise(self) -> None:
        if any(agent.poll() is not None for agent in self._agents):
            self.close()
            # Trainer would fail on a save that the fault has torn.
            for path in self.records.directory.glob("out/checkpoint-*"):
                if not (path / "trainer_state.json").exists():
                    path.rename(tempfile.mkdtemp(dir=self.records.directory))
            self.start(self._options)

    def inject(self, kind: str, victim: dict[str, Any]) -> None:
        if kind == "notice":
            self._agents[victim["rank"]].terminate()
        else:
            os.kill(victim["pid"], signal.SIGKILL)
            self._agents[victim["rank"]].kill()

    def close(self) -> None:
        processes.end(self._agents, 2 * faults.GRACE_SECONDS)


def summary(values: list[float]) -> str:
    return f"{statistics.median(values):.0f} ({min(values):.0f} to {max(values):.0f})"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rounds", type=int, default=5, help="each has one fault of each kind on both sides")
    costs = collections.defaultdict(list)
    sides = (faults.Job, Torchrun)
    for seed in range(parser.parse_args().rounds):
        drawn = faults.draw_faults(KINDS, 1, seed)
        for side in sides:
            with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as directory:
                run = side(Path(directory))
                try:
                    run.start(faults.options_for(drawn))
                    for fault in drawn:
                        cost = faults.suffer(run, fault)
                        costs[fault.kind, side].append(cost)
                        print(side.__name__, fault, cost, f"load {os.getloadavg()[0]:.1f}", file=sys.stderr)
                finally:
                    run.close()
    print("| Fault | Steps lost, job | Steps lost, torchrun | Seconds lost, job | Seconds lost, torchrun |")
    print("| --- | --- | --- | --- | --- |")
    for kind in KINDS:
        steps = [summary([each.steps for each in costs[kind, side]]) for side in sides]
        seconds = [summary([each.seconds for each in costs[kind, side]]) for side in sides]
        print("|", " | ".join([kind, *steps, *seconds]), "|")


if __name__ == "__main__":
    # The ranks of both sides fork from a process that has loaded torch, so that imports do not hide the difference.
    with tempfile.TemporaryDirectory() as scratch, fork_start.start_fork_server(f"{scratch}/socket"):
        os.environ.update(TEST_FORK_SERVERS=f"{scratch}/socket")
        main()
