# SPDX-License-Identifier: Apache-2.0
"""Trains a model whose layers sleep as if a GPU computed: hiding_script.py RESULT_FILE STEP_SECONDS KIND

KIND is plain, compiled, fsdp or tuned in a job, or ddp or ddp-one-bucket under torch's variables. Rank 0 writes the
mean time of the last steps, over the time of a step before it has joined the others.
"""

import functools
import statistics
import sys
import time
from collections.abc import Iterable
from pathlib import Path
from typing import Any

import torch
import torch.distributed as dist
from torch import Tensor, nn
from torch.distributed.algorithms.ddp_comm_hooks.default_hooks import fp16_compress_hook
from torch.distributed.device_mesh import init_device_mesh
from torch.distributed.fsdp import fully_shard

import gossipgrad

LAYERS, WIDTH = 8, 256
STEPS, TUNED_STEPS, TIMED_STEPS = 8, 16, 5
BUCKET_BYTES = 256 << 10  # One layer. A large model has many buckets too.


def pad(seconds: float, _layer: nn.Module, inputs: tuple[Tensor], output: Tensor) -> Tensor:
    time.sleep(seconds / 3)
    torch.autograd.graph.register_multi_grad_hook([output], lambda _: time.sleep(2 * seconds / 3), mode="any")
    return inputs[0] + 0.1 * output


def step_times(model: Any, optimizer: torch.optim.Optimizer, steps: Iterable[object]) -> list[float]:
    times = []
    began = time.monotonic()
    for _ in steps:
        optimizer.zero_grad()
        (model(torch.randn(4, WIDTH)) - 1).square().mean().backward()
        optimizer.step()
        times.append(time.monotonic() - began)
        began = time.monotonic()
    return times


def main(result: Path, step_seconds: float, kind: str) -> None:
    torch.manual_seed(0)
    compiler: Any = torch.compiler
    model = nn.Sequential(*(nn.Linear(WIDTH, WIDTH, bias=False) for _ in range(LAYERS)))
    for layer in model:
        layer.register_forward_hook(compiler.disable(functools.partial(pad, step_seconds / LAYERS)))
    if "ddp" in kind or kind == "fsdp":
        dist.init_process_group("gloo")
    for module in (*model, model) if kind == "fsdp" else ():
        fully_shard(module, mesh=init_device_mesh("cpu", (dist.get_world_size(),)))
    forward = torch.compile(model, backend="aot_eager") if kind == "compiled" else model
    optimizer = torch.optim.AdamW(model.parameters(), 1e-3)
    alone = min(step_times(forward, optimizer, range(2)))

    if "ddp" in kind:
        bucket_bytes = BUCKET_BYTES * (1 if kind == "ddp" else LAYERS)
        wrapped = nn.parallel.DistributedDataParallel(model, bucket_cap_mb=bucket_bytes / 2**20)
        wrapped.register_comm_hook(None, fp16_compress_hook)
        times, is_writer = step_times(wrapped, optimizer, range(STEPS)), dist.get_rank() == 0
    else:
        job = gossipgrad.join(model, optimizer)
        steps = job.steps(TUNED_STEPS if kind == "tuned" else STEPS, epochs=1)
        times, is_writer = step_times(forward, optimizer, steps), job.is_writer
        job.finish()
    if is_writer:
        result.write_text(str(statistics.mean(times[-TIMED_STEPS:]) / alone))
    if dist.is_initialized():
        dist.destroy_process_group()


if __name__ == "__main__":
    main(Path(sys.argv[1]), float(sys.argv[2]), sys.argv[3])
