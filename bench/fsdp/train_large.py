# SPDX-License-Identifier: Apache-2.0
"""Takes a few steps of a GPT with a billion parameters under FSDP2. Rank 0 writes its figures as JSON."""

import argparse
import json
import resource
from pathlib import Path

import torch
import torch.distributed as dist
from torch.distributed.algorithms._checkpoint.checkpoint_wrapper import checkpoint_wrapper
from torch.distributed.fsdp import fully_shard
from train_gpt import SENT_BYTES, compute_in_float32, gpt, recipe

WIDTH = 1536
DEPTH = 36
STEPS = 6
RATE = 0.002


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("out", type=Path)
    args = parser.parse_args()
    dist.init_process_group("gloo")
    torch.manual_seed(1)
    mesh = dist.device_mesh.init_device_mesh("cpu", (dist.get_world_size(),))
    model = gpt.GPT(WIDTH, depth=0).bfloat16().apply(compute_in_float32)
    for _ in range(DEPTH):
        block = gpt.Block(WIDTH).bfloat16().apply(compute_in_float32)
        # Recomputing frees the float32 copies of the weights, which the backward pass would keep.
        model.blocks.append(fully_shard(checkpoint_wrapper(block), mesh=mesh))
    fully_shard(model, mesh=mesh)
    optimizer = torch.optim.SGD(model.parameters(), RATE)
    rows = gpt.draw(recipe.models.text()[0], 1, dist.get_rank())
    steps = []
    for _ in range(STEPS):
        sent = int(SENT_BYTES.read_text())
        optimizer.zero_grad()
        loss = model(rows)
        loss.backward()
        optimizer.step()
        peak = torch.tensor(resource.getrusage(resource.RUSAGE_SELF).ru_maxrss * 1024)
        dist.all_reduce(peak, dist.ReduceOp.MAX)
        steps.append({"loss": loss.item(), "peak_bytes": int(peak), "bytes": int(SENT_BYTES.read_text()) - sent})
        if dist.get_rank() == 0:
            print(steps[-1], flush=True)
    if dist.get_rank() == 0:
        args.out.write_text(json.dumps({"parameters": sum(map(torch.numel, model.parameters())), "steps": steps}))
    dist.destroy_process_group()


if __name__ == "__main__":
    main()
