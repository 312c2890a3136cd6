# SPDX-License-Identifier: Apache-2.0
"""A large model whose passes sleep, as the host does while a GPU computes. large.py starts it.

    large_train.py MILLIONS DTYPE DIRECTORY

Worker 0 writes result.json: the median step from the fifth on, and the memory of the script and its gg-worker.
"""

import json
import os
import statistics
import sys
import time
from collections.abc import Iterable
from pathlib import Path
from typing import Any

import torch
import torch.distributed as dist
from recipe import Recipe
from torch import Tensor, nn
from train import TIMEOUT, publish

import gossipgrad

LAYERS, WARM_UP = 24, 4


class Sleep(torch.autograd.Function):
    """A third of a second forward and two thirds backward, over all layers."""

    @staticmethod
    def forward(ctx: Any, x: Tensor, weight: Tensor, gradient: Tensor) -> Tensor:
        ctx.save_for_backward(gradient)
        time.sleep(1 / 3 / LAYERS)
        return x.clone()

    @staticmethod
    def backward(ctx: Any, *outputs: Tensor) -> tuple[Tensor, Tensor, None]:
        time.sleep(2 / 3 / LAYERS)
        return outputs[0], ctx.saved_tensors[0].detach(), None


class Model(nn.Module):
    def __init__(self, parameters: int, dtype: torch.dtype, gradient: float) -> None:
        super().__init__()
        self.weights = nn.ParameterList(torch.randn(parameters // LAYERS, dtype=dtype) for _ in range(LAYERS))
        self.gradient = torch.full_like(self.weights[0], gradient)

    def forward(self) -> Tensor:
        x: Tensor = torch.zeros(())
        sleep: Any = Sleep.apply
        for weight in self.weights:
            x = sleep(x, weight, self.gradient)
        return x


def proportional_bytes(pid: int) -> int:
    """Without files, such as torch's libraries, whose share depends on the other processes."""
    fields = dict(line.split()[:2] for line in Path(f"/proc/{pid}/smaps_rollup").read_text().splitlines())
    return 1024 * (int(fields["Pss_Anon:"]) + int(fields["Pss_Shmem:"]))


def main(millions: int, dtype: torch.dtype, directory: Path) -> None:
    recipe, slot = Recipe(**json.loads((directory / "recipe.json").read_text())), gossipgrad.local_rank()
    torch.manual_seed(recipe.seed)
    model: nn.Module = Model(millions * 10**6, dtype, gradient=1 + slot)
    optimizer = torch.optim.SGD(model.parameters(), 0.001)
    steps: Iterable[int] = range(recipe.steps)
    processes, ends, memory = [os.getpid()], [], 0
    if recipe.library == "gossipgrad":
        steps = gossipgrad.join(model, optimizer).steps(recipe.steps, epochs=1)
        processes.append(os.getppid())
    elif recipe.library == "ddp":
        dist.init_process_group("gloo", f"file://{directory}/store", TIMEOUT, recipe.workers, slot)
        model = nn.parallel.DistributedDataParallel(model, gradient_as_bucket_view=True)
    for step in steps:
        optimizer.zero_grad()
        model().backward()
        optimizer.step()
        ends.append(time.monotonic())
        if step + 1 == recipe.steps:
            memory = sum(map(proportional_bytes, processes))
    if dist.is_initialized():
        dist.destroy_process_group()
    if slot == 0:
        seconds = statistics.median(ends[i] - ends[i - 1] for i in range(WARM_UP, len(ends)))
        publish(directory / "result.json", {"seconds": seconds, "bytes": memory})


if __name__ == "__main__":
    main(int(sys.argv[1]), getattr(torch, sys.argv[2]), Path(sys.argv[3]))
