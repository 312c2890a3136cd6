# SPDX-License-Identifier: Apache-2.0
"""Pulls each worker's weights to a target of its own. That is linear, so the mean of the replicas is DDP's model."""

import argparse
import sys
import time
import traceback

import devices
import job_gpu
import torch

import gossipgrad

parser = argparse.ArgumentParser()
parser.add_argument("out")
parser.add_argument("--cuda", type=int, nargs="*", default=[], help="ranks with a GPU")
parser.add_argument("--without", help="a function whose waits do nothing")
parser.add_argument("--dtype", default="float32")
parser.add_argument("--overflow", action="store_true", help="rank 0 has one in step 0; hooks then unscale")
parser.add_argument("--masters", action="store_true", help="the optimizer keeps a copy of the weights")
parser.add_argument("--rows", type=int, default=160)
parser.add_argument("--steps", type=int, default=24)
parser.add_argument("--sleep", type=float, default=0, help="seconds of each step")
options, rank = parser.parse_args(), gossipgrad.local_rank()
RATE = 0.02

device = job_gpu.select() if rank in options.cuda else "cpu"
torch.manual_seed(rank)
shapes = [(options.rows, 333), (7,), (64, 100, 3, 3), (options.rows, 301)]
targets = [torch.randn(shape).to(device, getattr(torch, options.dtype)) for shape in shapes]
targets[2] = targets[2].contiguous(memory_format=torch.channels_last)
model = torch.nn.ParameterList(torch.randn_like(target) for target in targets)
optimizer = torch.optim.SGD(model.parameters(), RATE)


def drop_waits(kind, name):
    def wait(*arguments):
        if all(frame.f_code.co_name != options.without for frame, _ in traceback.walk_stack(sys._getframe())):
            inner(*arguments)

    inner = getattr(kind, name)
    setattr(kind, name, wait)


def counts_of_step():
    return devices.counts() - before_step


def vector(tensors):
    return torch.cat([tensor.detach().flatten() for tensor in tensors]).float()


if options.without:
    drop_waits(torch.cuda.Stream, "wait_event")
    drop_waits(torch.cuda.Event, "synchronize")
before_step = devices.counts()
job = gossipgrad.join(model, optimizer)
result, counts = {"first": vector(model), "target": vector(targets)}, []
model[0].register_hook(lambda _: result.update(down_before_last_gradient=counts_of_step()["download_bytes"]))
for _ in job.steps(options.steps, epochs=1):
    counts.append([counts_of_step()[name] for name in ("download_bytes", "upload_bytes", "stalls")])
    before_step = devices.counts()
    optimizer.zero_grad()
    loss = sum((weight - target).square().sum() for weight, target in zip(model, targets, strict=True)) / 2
    if options.overflow and len(counts) == 1:
        for weight in model:  # after the job's own hooks
            weight.register_post_accumulate_grad_hook(lambda weight: setattr(weight, "grad", weight.grad / 2))
        (loss * (1 if rank else torch.inf)).backward()
        assert not any(weight.grad.isfinite().any() for weight in model)
    else:
        (loss * (1 + options.overflow)).backward()
        optimizer.step()
    for weight in model if options.masters else ():
        optimizer.state[weight].setdefault("master", torch.empty_like(weight)).copy_(weight.detach())
    job.log(loss=loss, count=torch.full((), len(counts), device=device))
    time.sleep(options.sleep)
    result["own"] = vector(model)
job.finish()
torch.save({**result, "final": vector(model), "counts": torch.tensor(counts)}, f"{options.out}/{rank}.pt")
