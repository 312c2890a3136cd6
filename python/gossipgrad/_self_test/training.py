# SPDX-License-Identifier: Apache-2.0
"""Trains one rank under DDP and then under FSDP2: python -m gossipgrad._self_test.training cuda|cpu DIRECTORY

With GOSSIPGRAD_DDP set, it does so as under ggrun. Each output is taught by one rank alone, so the loss falls as under
torch only if every rank's gradient counts.
"""

from __future__ import annotations

import contextlib
import datetime
import importlib
import io
import json
import os
import sys
import time
from pathlib import Path
from typing import Any

import torch
import torch.distributed as dist
from torch import nn

from .._base.device import select_device

_STEPS = 28
_TIMED_STEPS = 8  # These are the last ones, which lie between two of ggrun's reviews.
_INPUTS = 64
_WIDTH = 512
_BATCH = 128
_TIMEOUT = datetime.timedelta(seconds=150)


def _model(method: str, device: torch.device) -> nn.Module:
    torch.manual_seed(0)
    layers = [nn.Linear(_INPUTS, _WIDTH), nn.Tanh(), nn.Linear(_WIDTH, _WIDTH), nn.Tanh(), nn.Linear(_WIDTH, _INPUTS)]
    model = nn.Sequential(*layers).to(device)
    if method == "DDP":
        return nn.parallel.DistributedDataParallel(model, bucket_cap_mb=1)
    fsdp = importlib.import_module("torch.distributed.fsdp")
    mesh = dist.device_mesh.init_device_mesh(device.type, (dist.get_world_size(),))
    for layer in (model[0], model[2], model):
        fsdp.fully_shard(layer, mesh=mesh)
    return model


def _train(model: nn.Module, device: torch.device) -> dict[str, float]:
    optimizer = torch.optim.AdamW(model.parameters(), 2e-4)
    held_out = torch.randn(_BATCH, _INPUTS).to(device)
    torch.manual_seed(1 + dist.get_rank())
    marks = []
    for step, batch in enumerate(torch.randn(_STEPS, _BATCH, _INPUTS).to(device), 1):
        optimizer.zero_grad()
        loss = (model(batch) - batch)[:, dist.get_rank() :: dist.get_world_size()].square().mean()
        loss.backward()
        optimizer.step()
        if step in (_STEPS - _TIMED_STEPS, _STEPS):
            loss.item()  # This waits for the device.
            marks.append(time.monotonic())
    with torch.no_grad():
        loss = (model(held_out) - held_out).square().mean()
    return {"loss": loss.item(), "step_seconds": (marks[1] - marks[0]) / _TIMED_STEPS}


def _memory(device: torch.device) -> dict[str, int]:
    """Returns what the GPU holds. Both figures include the earlier training, with its communicators."""
    if device.type != "cuda":
        return {}
    cuda: Any = torch.cuda
    free, total = cuda.mem_get_info(device)
    return {
        "peak_bytes": cuda.max_memory_allocated(device),
        "bytes_outside_torch": total - free - cuda.memory_reserved(device),
    }


def main(kind: str, directory: str) -> None:
    if "GOSSIPGRAD_DDP" in os.environ:
        importlib.import_module("gossipgrad.ddp")
    device = select_device() if kind == "cuda" else torch.device(kind)
    rank = int(os.environ["RANK"])
    size = int(os.environ["WORLD_SIZE"])
    # NCCL refuses two ranks on one GPU.
    backend = "nccl" if kind == "cuda" and torch.cuda.device_count() >= size else "gloo"
    dist.init_process_group(backend, f"file://{directory}/store", _TIMEOUT, size, rank)
    results = {}
    for method in ("DDP",) if torch.__version__ < "2.9" else ("DDP", "FSDP"):
        with contextlib.redirect_stderr(io.StringIO()) as said:
            figures = _train(_model(method, device), device)
        results[method] = {**figures, **_memory(device), "backend": backend, "said": said.getvalue()}
    Path(directory, f"{rank}.json").write_text(json.dumps(results))
    dist.barrier()
    time.sleep(0.2)  # Torch 2.4 deadlocks if a group ends while its thread frees the last collective's tensors.
    dist.destroy_process_group()


if __name__ == "__main__":
    main(*sys.argv[1:])
