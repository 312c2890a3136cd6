# SPDX-License-Identifier: Apache-2.0
"""Trains recipes that noise may harm, for docs/benchmarks/ggrun.md. Start it with torchrun or ggrun."""

import argparse
import functools
import os
import statistics
from typing import Any

import torch
import torch.distributed as dist
from models import gpt, text
from torch import Tensor, nn
from torch.distributed.device_mesh import init_device_mesh
from torch.distributed.fsdp import MixedPrecisionPolicy, fully_shard

SEEDS = (1, 2, 3)
GPT_STEPS = 120
REGRESSION_STEPS = 300


def float16_gpt(seed: int) -> float:
    """Returns the validation loss of a GPT that FSDP2 trains in float16, with GradScaler."""
    model: Any = gpt.GPT(width=64)
    mesh = init_device_mesh("cpu", (dist.get_world_size(),))
    for module in *model.blocks, model:
        fully_shard(module, mesh=mesh, mp_policy=MixedPrecisionPolicy(torch.float16))
    for layer in model.modules():
        if isinstance(layer, nn.Linear):
            layer.forward = functools.partial(_linear, layer)  # type: ignore[method-assign]
    model.head.register_forward_hook(lambda _head, _inputs, logits: logits.float())
    optimizer = torch.optim.AdamW(model.parameters(), betas=(0.9, 0.95), fused=True)
    scaler = torch.GradScaler("cpu")
    for step in range(GPT_STEPS):
        optimizer.param_groups[0]["lr"] = 0.006 * gpt.schedule(step / GPT_STEPS)
        optimizer.zero_grad()
        rows = gpt.draw(text()[0], 4 * dist.get_world_size(), seed * GPT_STEPS + step)
        scaler.scale(model(rows.chunk(dist.get_world_size())[dist.get_rank()])).backward()
        scaler.unscale_(optimizer)
        nn.utils.clip_grad_norm_(model.parameters(), 1, foreach=True)
        scaler.step(optimizer)
        scaler.update()
    with torch.no_grad():
        return float(model(gpt.draw(text()[1], 128, 0)))


def _linear(layer: nn.Linear, x: Tensor) -> Tensor:
    """Sums in float32, as a GPU does."""
    return nn.functional.linear(x.float(), layer.weight.float(), layer.bias.float()).half()


def regression(seed: int, amsgrad: bool) -> float:
    """Returns the squared error, in thousandths, of a model that DDP fits to another one without noise."""
    teacher = nn.Sequential(nn.Linear(32, 32), nn.Tanh(), nn.Linear(32, 16)).requires_grad_(False)
    student = nn.Sequential(nn.Linear(32, 96), nn.Tanh(), nn.Linear(96, 96), nn.Tanh(), nn.Linear(96, 16))
    held_out = 2 * torch.randn(2000, 32)
    model = nn.parallel.DistributedDataParallel(student)
    optimizer = torch.optim.AdamW(model.parameters(), amsgrad=amsgrad, fused=True)
    data = torch.Generator().manual_seed(100 * seed + dist.get_rank())
    for step in range(REGRESSION_STEPS):
        optimizer.param_groups[0]["lr"] = 0.01 * gpt.schedule(step / REGRESSION_STEPS)
        optimizer.zero_grad()
        x = 2 * torch.randn(32, 32, generator=data)
        (model(x) - teacher(x)).square().mean().backward()
        nn.utils.clip_grad_norm_(model.parameters(), 1)
        optimizer.step()
    with torch.no_grad():
        return 1000 * float((student(held_out) - teacher(held_out)).square().mean())


RECIPES: dict[str, Any] = {
    "adam": functools.partial(regression, amsgrad=False),
    "amsgrad": functools.partial(regression, amsgrad=True),
    "float16": float16_gpt,
}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--recipes", nargs="+", choices=RECIPES, default=list(RECIPES))
    parser.add_argument("--bits", nargs="+", default=["auto"], help="the values of GOSSIPGRAD_BITS")
    args = parser.parse_args()
    dist.init_process_group("gloo")
    for name in args.recipes:
        for bits in args.bits:
            os.environ["GOSSIPGRAD_BITS"] = bits
            results = []
            for seed in SEEDS:
                torch.manual_seed(seed)
                results.append(RECIPES[name](seed))
            if dist.get_rank() == 0:
                seeds = ", ".join(f"{each:.3f}" for each in results)
                print(f"{name}, {bits} bits: {statistics.mean(results):.3f} ({seeds})", flush=True)
    dist.destroy_process_group()


if __name__ == "__main__":
    main()
