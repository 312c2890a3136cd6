# SPDX-License-Identifier: Apache-2.0
"""Runs codec.py and training.py in processes of their own, and judges their results.

A part takes the kind of device, a deadline on the monotonic clock, and the report's details, to which it adds. It
returns its summary, or raises Error.
"""

from __future__ import annotations

import contextlib
import json
import math
import os
import re
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import Any

import torch

from .._base.errors import Error
from .._launch.programs import polls

_COMPRESSED = {"GOSSIPGRAD_DDP": "compress", "GOSSIPGRAD_BITS": "4"}
_LOSS_TOLERANCE = 0.1
_RANK_TOLERANCE = 1e-4  # GPUs of different models round differently.


def _environment(rank: int, size: int) -> dict[str, str]:
    """Returns torchrun's variables, without the user's settings. An even number of ranks poses as two machines."""
    inherited = {name: value for name, value in os.environ.items() if not re.match("GOSSIPGRAD_(?!BIN$)", name)}
    machine = rank if size % 2 else rank // (size // 2)
    place = {"RANK": rank, "LOCAL_RANK": rank, "WORLD_SIZE": size, "GROUP_RANK": machine}
    loopback = {"GLOO_SOCKET_IFNAME": "lo", "NCCL_SOCKET_IFNAME": "lo", "NCCL_RAS_ENABLE": "0"}
    return inherited | loopback | {name: str(value) for name, value in place.items()}


def _run(program: str, kind: str, size: int, deadline: float, **variables: str) -> list[Any]:
    """Returns the result of each rank. None of them outlives the call."""
    with tempfile.TemporaryDirectory() as directory, contextlib.ExitStack() as stack:
        command = [sys.executable, "-m", f"{__package__}.{program}", kind, directory]
        logs = [Path(directory, f"{rank}.log") for rank in range(size)]
        ranks = []
        for rank, log in enumerate(logs):
            with log.open("w") as file:
                process = subprocess.Popen(command, env=_environment(rank, size) | variables, stdout=file, stderr=file)
            ranks.append(stack.enter_context(process))
            stack.callback(process.kill)
        for _ in polls(deadline - time.monotonic()):
            for process, log in zip(ranks, logs):
                if process.poll():
                    raise _failure(log, f"a process has ended with status {process.returncode}")
            if all(process.returncode == 0 for process in ranks):
                return [json.loads(log.with_suffix(".json").read_text()) for log in logs]
        raise _failure(logs[0], "it has not ended in time")


def _failure(log: Path, reason: str) -> Error:
    """Returns an error with the log, whose last line names the cause."""
    text = log.read_text(errors="replace")
    exceptions = re.findall(r"\w+Error: .*", text)
    return Error(f"{text}\n{exceptions[-1] if exceptions else reason}")


def time_codec(kind: str, deadline: float, details: dict[str, Any]) -> str:
    (details["codec"],) = _run("codec", kind, 1, deadline)
    line = "{measured:.0f} on {machines} machines (estimated: {estimated:.0f})"
    times = ", ".join(line.format(**each) for each in details["codec"]["ms_per_billion"])
    return f"ms for a billion parameters: {times}"


def compare_ggrun(kind: str, deadline: float, details: dict[str, Any]) -> str:
    size = max(2, torch.cuda.device_count() if kind == "cuda" else 0)
    plain = _run("training", kind, size, deadline)[0]
    compressed = _run("training", kind, size, deadline, **_COMPRESSED)
    times = []
    for method, expected in plain.items():
        found = [rank[method] for rank in compressed]
        details[f"ggrun {method}"] = {"ranks": size, "torch": expected, "ggrun": found[0]}
        judge(method, expected, found)
        times.append(f"{method} {found[0]['step_seconds'] / expected['step_seconds']:.1f}")
    return f"learns as torch does; a step, as a multiple of torch's: {', '.join(times)}"


def judge(method: str, expected: dict[str, Any], found: list[dict[str, Any]]) -> None:
    """Raises Error unless the ranks have compressed, agree with each other, and have about torch's loss."""
    loss = found[0]["loss"]
    if fallback := re.search("(staying on|returning to) .*", found[0]["said"]):
        raise Error(fallback[0])
    if "compressing" not in found[0]["said"]:
        raise Error(f"{method} was not compressed")
    if not math.isclose(loss, expected["loss"], rel_tol=_LOSS_TOLERANCE):
        raise Error(f"the loss under {method} is {loss:.3g}, and torch's is {expected['loss']:.3g}")
    if not all(math.isclose(rank["loss"], loss, rel_tol=_RANK_TOLERANCE) for rank in found):
        raise Error(f"the ranks of {method} have different models")
