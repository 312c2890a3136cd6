# SPDX-License-Identifier: Apache-2.0
"""A linear regression beside a table with masks. Its weights explode in the way that argv[1] names."""

import os
import sys

import torch

import gossipgrad

case = sys.argv[1]
torch.manual_seed(0)
model = torch.nn.Linear(4, 2)
torch.nn.init.zeros_(model.weight)
model.table = torch.nn.Parameter(torch.tensor([0.0, -1e4, -1e9, -1e30]))
model.distances = torch.nn.Parameter(torch.tensor([0.0, 1e12]))
optimizer = torch.optim.SGD(model.parameters(), lr=30 if case == "rate" else 0.1)
job = gossipgrad.join(model, optimizer)
for step in job.steps(12 if case == "rate" else 40):
    optimizer.zero_grad()
    (model(torch.randn(8, 4)) - 1).square().mean().backward()
    optimizer.step()
    if case == "early stop" and step == 5:
        model.weight.data.fill_(2e18)
        break
    if case == "one worker" and step == 16 and job.rank == 1 and not os.path.exists(sys.argv[2]):
        open(sys.argv[2], "w").close()
        model.weight.data.fill_(2e18)
job.finish()
assert case in ("rate", "early stop") or model.weight.abs().max() < 10
