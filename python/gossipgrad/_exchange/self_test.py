# SPDX-License-Identifier: Apache-2.0
"""The part of `ggctl doctor --self-test` for scripts: python -m gossipgrad._exchange.self_test cuda|cpu

Two workers pull their weights to different targets, first under DDP and then as a job. That is linear, so the mean of
the replicas must be DDP's model, whatever is exchanged and when. The parts of `_self_test` add ggrun and its codec.
Prints the verdict as JSON.
"""

import copy
import datetime
import json
import os
import sys
import tempfile
import time
from collections.abc import Iterable
from pathlib import Path
from typing import Any

import torch
import torch.distributed as dist

from .. import Error, join, local_rank, select_device
from .._launch.programs import ggctl
from .._self_test.parts import compare_ggrun, time_codec

_STEPS, _LAYERS, _SECONDS = 24, 8, 150
_TOTAL_SECONDS = 280  # By default, ggctl ends this program after five minutes.
_PART_SECONDS = 200  # One part that hangs leaves some time for the others.
_WIDTHS = {"cpu": 128, "cuda": 1024}
_MAX_ERROR = {"float32": 1e-4, "bfloat16": 0.03}  # root mean square, of weights near 1
_MAX_SPREAD = 0.12  # from a replica to the mean; 0.27 without mixing
_CASES = {
    "gossip": ("bfloat16", []),
    "gossip in int8": ("float32", ["encoding=int8", "fragments=2"]),
    "allreduce": ("float32", ["algorithm=allreduce"]),
}


class _Model(torch.nn.Module):
    def __init__(self, device: torch.device, dtype: torch.dtype, width: int) -> None:
        super().__init__()
        self.targets = [torch.randn(width, width, device=device, dtype=dtype) for _ in range(_LAYERS)]
        self.weights = torch.nn.ParameterList(torch.randn_like(target) for target in self.targets)

    def forward(self) -> torch.Tensor:
        load = self.targets[0].repeat(4, 4)
        torch.mm(load, load)  # the host gets ahead of the device, so that a missing wait shows
        return torch.stack([(w - target).square().sum() for w, target in zip(self.weights, self.targets)]).sum() / 2


def _train(model: torch.nn.Module, optimizer: torch.optim.SGD, steps: Iterable[int]) -> tuple[torch.Tensor, float]:
    """Returns the weights after the last step, and the seconds of a step."""
    marks = []
    for step in steps:
        optimizer.zero_grad()
        model().backward()
        optimizer.step()
        if step + 1 in (_STEPS // 2, _STEPS):
            weights = _vector(model)
            marks.append(time.monotonic())
    return weights, (marks[1] - marks[0]) / (_STEPS // 2)


def _vector(model: torch.nn.Module) -> torch.Tensor:
    return torch.nn.utils.parameters_to_vector(model.parameters()).detach().cpu().float()


def _worker(kind: str, dtype: str, width: str, directory: str) -> None:
    torch.manual_seed(local_rank())
    model = _Model(select_device() if kind == "cuda" else torch.device(kind), getattr(torch, dtype), int(width))
    optimizer = torch.optim.SGD(model.parameters(), 0.02)
    job = join(model, optimizer)
    nccl = kind == "cuda" and torch.cuda.device_count() > 1  # it refuses two ranks on one GPU
    os.environ.update(GLOO_SOCKET_IFNAME="lo", NCCL_SOCKET_IFNAME="lo")
    timeout = datetime.timedelta(seconds=_SECONDS)
    dist.init_process_group("nccl" if nccl else "gloo", f"file://{directory}/store", timeout, 2, job.rank)
    ddp = torch.nn.parallel.DistributedDataParallel(copy.deepcopy(model))
    expected, ddp_seconds = _train(ddp, torch.optim.SGD(ddp.parameters(), 0.02), range(_STEPS))
    dist.destroy_process_group()
    own, seconds = _train(model, optimizer, job.steps(_STEPS, epochs=1))
    job.finish()
    error, spread = (float((_vector(model) - other).square().mean().sqrt()) for other in (expected, own))
    if job.is_writer:
        result = {"error": error, "spread": spread, "step_seconds": seconds, "ddp_step_seconds": ddp_seconds}
        Path(directory, "result.json").write_text(json.dumps(result))


def _compare_jobs(kind: str, deadline: float, details: dict[str, Any]) -> str:
    times = []
    for name, (dtype, fields) in _CASES.items():
        sets = [word for field in ["tune=none", *fields] for word in ("--set", f"exchange.{field}")]
        try:
            with tempfile.TemporaryDirectory() as directory:
                script = [sys.executable, "-m", f"{__package__}.self_test", kind, dtype, str(_WIDTHS[kind]), directory]
                run = ["local", "run", "--workers", "2", "--no-keep", *sets]
                ggctl(*run, "--", *script, seconds=int(deadline - time.monotonic()))
                found = details[name] = json.loads(Path(directory, "result.json").read_text())
            if not (found["error"] < _MAX_ERROR[dtype] and found["spread"] < _MAX_SPREAD):
                raise Error(f"the model is {found['error']:.2g} from DDP's, and {found['spread']:.2g} from a replica")
        except Error as error:
            raise Error(f"{error} ({name})") from error
        times.append(f"{name} {found['step_seconds'] / found['ddp_step_seconds']:.1f}")
    return f"equals DDP; a step, as a multiple of DDP's: {', '.join(times)}"


def _verdict(kind: str) -> dict[str, Any]:
    if kind == "cuda" and not torch.cuda.is_available():
        return {"result": "skipped", "summary": f"torch {torch.__version__} cannot use a GPU"}
    end = time.monotonic() + _TOTAL_SECONDS
    details: dict[str, Any] = {}
    summaries = []
    failures = []
    for name, part in (("codec", time_codec), ("job", _compare_jobs), ("ggrun", compare_ggrun)):
        deadline = min(end, time.monotonic() + _PART_SECONDS)
        try:
            summaries.append(f"{name}: {part(kind, deadline, details)}")
        except Error as error:
            print(error, file=sys.stderr)
            failures.append(f"{name}: {str(error).splitlines()[-1]}")
    # JSON has no NaN, so ggctl would reject the whole verdict of a training that has diverged.
    details = json.loads(json.dumps(details), parse_constant=lambda _: None)
    result = "failed" if failures else "passed"
    return {"result": result, "summary": ". ".join(failures or summaries), "details": details}


if __name__ == "__main__":
    if len(sys.argv) > 2:
        _worker(*sys.argv[1:])
    else:
        print(json.dumps(_verdict(sys.argv[1] if sys.argv[1:] else "cuda"), indent=1))  # ggctl looks for lone braces
