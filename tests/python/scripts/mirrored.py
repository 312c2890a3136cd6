# SPDX-License-Identifier: Apache-2.0
"""mirrored.py OUT DEVICE: float32 weights that the package takes to be on DEVICE. Counts what it copies of them."""

import copy
import sys

import torch
from torch import nn

import gossipgrad
from gossipgrad._base import staging

out, device = sys.argv[1:]
pieces, copied = staging.pieces, [[0, 0]]  # by step: values down and up, as shares of the model


def counted(*arguments, writes=False):
    for piece, host in pieces(*arguments, writes=writes):
        copied[-1][writes] += len(piece) / sum(parameter.numel() for parameter in model.parameters())
        yield piece, host


staging.device_type, staging.pieces, staging._DEVICE_PIECE = lambda _: device, counted, 1000
torch.manual_seed(gossipgrad.local_rank())
model = nn.Sequential(nn.Conv2d(4, 64, 3), nn.BatchNorm2d(64), nn.Flatten(), nn.Linear(64, 32))
model.to(memory_format=torch.channels_last)
optimizer = torch.optim.SGD(model.parameters(), 0.1, momentum=0.5)
job = gossipgrad.join(model, optimizer)
loader = job.loader(torch.randn(320, 4, 3, 3, generator=torch.Generator().manual_seed(0)), 4, epochs=2)
for _ in job.rounds():
    for x in loader:
        copied.append([0, 0])
        optimizer.zero_grad()
        (model(x) - x.flatten(1)[:, :32]).square().mean().backward()
        optimizer.step()
        if job.step == 50:
            model[3].requires_grad_(False)
            own = copy.deepcopy(model.state_dict())
            with job.averaged():
                mean = model[0].weight.detach().clone()
            model.load_state_dict(own)  # The mean is equal only up to rounding.
job.finish()
torch.save(({**model.state_dict(), "mean": mean}, torch.tensor(copied).float()), f"{out}/{device}-{job.rank}.pt")
