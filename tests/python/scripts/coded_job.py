# SPDX-License-Identifier: Apache-2.0
"""A job that also computes the exact mean gradient, and writes down how the coded one differs."""

import copy
import hashlib
import json
import os
import pathlib
import statistics
import sys
import time

import torch
from torch import nn

import gossipgrad

out = pathlib.Path(sys.argv[1])
steps = int(sys.argv[2])
device = gossipgrad.select_device()
torch.manual_seed(0)
model = nn.Sequential(nn.Linear(300, 270), nn.Tanh(), nn.Linear(270, 260), nn.Tanh(), nn.Linear(260, 8)).to(device)
twin = copy.deepcopy(model)
mask = torch.rand(8, 260).to(device) < 0.5
model[4].weight.register_hook(lambda gradient: gradient * mask)
twin[4].weight.register_hook(lambda gradient: gradient * mask)
optimizer = torch.optim.AdamW(model.parameters(), 1e-3)


def loss_of(network, ranks):
    generators = [torch.Generator().manual_seed(100 * job.step + rank) for rank in ranks]
    inputs = torch.cat([torch.randn(16, 300, generator=generator) for generator in generators]).to(device)
    return (network(inputs) - inputs[:, :8]).square().mean()


figures = {"slope": [], "error": [], "norm": [], "masked": []}
exact_moment = 0
job = gossipgrad.join(model, optimizer)
for _ in job.steps(steps):
    twin.load_state_dict(model.state_dict())
    exact = nn.utils.parameters_to_vector(torch.autograd.grad(loss_of(twin, range(job.size)), list(twin.parameters())))
    optimizer.zero_grad()
    loss_of(model, [job.rank]).backward()
    coded = nn.utils.parameters_to_vector(each.grad for each in model.parameters())
    figures["slope"].append(float(coded.dot(exact) / exact.dot(exact)))
    figures["error"].append(float((coded - exact).norm() / exact.norm()))
    figures["norm"].append(float(nn.utils.clip_grad_norm_(model.parameters(), 1e3) / exact.norm()))
    figures["masked"].append(float(model[4].weight.grad[~mask].abs().max()))
    exact_moment += 0.001 * (float(exact.dot(exact)) - exact_moment)
    optimizer.step()
    time.sleep(0.2 * (out / "slow").exists())

tensors = [*model.parameters(), *(value for state in optimizer.state.values() for _, value in sorted(state.items()))]
result = {name: statistics.median(values) for name, values in figures.items()}
result["moment"] = sum(float(state["exp_avg_sq"].sum()) for state in optimizer.state.values()) / exact_moment
result["digest"] = hashlib.sha256(b"".join(each.detach().cpu().numpy().tobytes() for each in tensors)).hexdigest()
(out / f"final-{os.getpid()}").write_text(json.dumps(result))
