# SPDX-License-Identifier: Apache-2.0
"""A plain DDP program. The checkpoints in ../releases/*/ggrun are its, so it must stay.

    released_ddp.py save DIRECTORY
    released_ddp.py resume DIRECTORY RESULT
"""

import os
import sys

import torch
import torch.distributed as dist
import torch.distributed.checkpoint as dcp
from torch import nn


def build():
    torch.manual_seed(0)
    model = nn.Sequential(nn.Linear(16, 32), nn.Tanh(), nn.Linear(32, 1))
    return model, torch.optim.AdamW(model.parameters(), lr=0.01)


def train(model, optimizer, ranks, steps):
    """Trains on the samples of these ranks."""
    x = torch.cat([torch.randn(32, 16, generator=torch.Generator().manual_seed(rank)) for rank in ranks])
    for _ in range(steps):
        optimizer.zero_grad()
        nn.functional.mse_loss(model(x), x.sum(1, keepdim=True)).backward()
        optimizer.step()


def save(rank):
    model, optimizer = build()
    wrapped = nn.parallel.DistributedDataParallel(model)
    train(wrapped, optimizer, [rank], 24)
    torch.save({"model": model.state_dict(), "optimizer": optimizer.state_dict()}, f"rank-{rank}.pt")
    dcp.save({"model": model.state_dict()}, checkpoint_id="distributed")


def resume(rank, result):
    """Takes the two steps before compression, from the distributed model and this rank's optimizer."""
    model, optimizer = build()
    wrapped = nn.parallel.DistributedDataParallel(model)
    dcp.load({"model": model.state_dict()}, checkpoint_id="distributed")
    optimizer.load_state_dict(torch.load(f"rank-{rank}.pt")["optimizer"])
    train(wrapped, optimizer, [rank], 2)
    torch.save(model.state_dict(), f"{result}-{rank}")


if __name__ == "__main__":
    action, directory, *arguments = sys.argv[1:]
    os.chdir(directory)  # A distributed checkpoint records its path.
    dist.init_process_group("gloo")
    {"save": save, "resume": resume}[action](dist.get_rank(), *arguments)
    dist.destroy_process_group()
