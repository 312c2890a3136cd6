# SPDX-License-Identifier: Apache-2.0
"""Trainings that strain sign-mean. Each worker saves its weights, and the loss, at the end of each round."""

import argparse
import contextlib
import os
import time
from pathlib import Path

import devices
import job_gpu
import torch
from torch import nn

import gossipgrad

parser = argparse.ArgumentParser()
parser.add_argument("out", type=Path)
parser.add_argument("--task", choices=("network", "regression"), default="network")
parser.add_argument("--mask-from", type=int, help="the step from which nine tenths of the weights are set to zero")
parser.add_argument("--frozen", action="store_true", help="every other column of the first layer gets no gradient")
parser.add_argument("--positive", action="store_true", help="the first layer is clamped above zero")
parser.add_argument("--bound", type=float, help="clamps the last layer, which the next step must find so")
parser.add_argument("--reload", action="store_true", help="all return to the first weights after the first round")
parser.add_argument("--cuda", action="store_true")
parser.add_argument("--fused", action="store_true", help="as --cuda, and rank 0 has Triton")
parser.add_argument("--slow-compiler", action="store_true", help="it needs the whole first round")
parser.add_argument("--dtype", default="float32")
parser.add_argument("--rate", type=float, default=0.01)
parser.add_argument("--steps", type=int, default=120)
parser.add_argument("--rounds", type=int, default=3)
parser.add_argument("--pause", type=float, default=0, help="seconds of each step")
options = parser.parse_args()

fuses = options.fused and gossipgrad.local_rank() == 0
device = job_gpu.select(has_triton=fuses) if options.cuda or options.fused else "cpu"
torch.manual_seed(0)
dtype, regresses = getattr(torch, options.dtype), options.task == "regression"
teacher = nn.Linear(64, 128) if regresses else nn.Sequential(nn.Linear(64, 8), nn.Tanh(), nn.Linear(8, 128))
inputs = torch.randn(8192, 64)
targets = (teacher(inputs).detach() + 0.05 * torch.randn(8192, 128)).to(device, dtype)
inputs = inputs.to(device, dtype)
model = (nn.Linear(64, 128) if regresses else nn.Sequential(nn.Linear(64, 200), nn.Tanh(), nn.Linear(200, 128))).to(
    device, dtype
)
matrices = [weight for weight in model.parameters() if weight.dim() == 2]
masks = [torch.rand(weight.shape).to(device) < 0.1 for weight in matrices]
if options.positive:
    matrices[0].data.abs_()
first = {name: tensor.clone() for name, tensor in model.state_dict().items()}
optimizer = torch.optim.SGD(model.parameters(), momentum=0.9) if regresses else torch.optim.Adam(model.parameters())
slow_compiler = contextlib.ExitStack()
if fuses and options.slow_compiler:
    slow_compiler.enter_context(devices.mock_cuda.compiler.held())
elif fuses:
    torch.use_deterministic_algorithms(True, warn_only=True)  # The first step then waits for the kernel.

job = gossipgrad.join(model, optimizer)
batch_size = 1024 if regresses else 32
loader = job.loader(range(len(inputs)), batch_size, steps=options.steps, round_steps=options.steps // options.rounds)
rounds = []
for _ in job.rounds():
    before_round = devices.counts()
    clamped = None
    for batch in loader:
        assert clamped is None or matrices[-1].equal(clamped)
        optimizer.param_groups[0]["lr"] = options.rate * min(1, 2 * (1 - job.progress))
        optimizer.zero_grad()
        errors = model(inputs[batch]) - targets[batch]
        (errors.square().sum(1).mean() / 2).backward()  # in the regression, each curvature is 1
        if options.frozen:
            matrices[0].grad[:, ::2] = 0
        assert not options.positive or matrices[0].min() > 0
        optimizer.step()
        if options.positive:
            matrices[0].data.clamp_(min=1e-5)
        if options.bound:
            clamped = matrices[-1].data.clamp_(-options.bound, options.bound).clone()
        if options.mask_from is not None and job.step >= options.mask_from:
            for weight, mask in zip(matrices, masks, strict=True):
                weight.data.mul_(mask)
        (options.out / f"{os.getpid()}.step").write_text(str(job.step))
        time.sleep(options.pause)
    with torch.no_grad():
        loss = (model(inputs[:2048]) - targets[:2048]).float().square().mean().item()
    rounds.append({"loss": loss, **{name: tensor.clone() for name, tensor in model.state_dict().items()}})
    if fuses and options.slow_compiler:
        slow_compiler.close()
        job_gpu.await_sign_kernel(device)
    if options.reload and len(rounds) == 1:
        model.load_state_dict(first)
job.finish()
if fuses and devices.mock_cuda:
    assert devices.counts()["kernels"] > options.steps
    assert devices.counts()["kernels"] - before_round["kernels"] >= options.steps // options.rounds
torch.save({"first": first, "masks": masks, "rounds": rounds}, options.out / f"{job.rank}.pt")
