# SPDX-License-Identifier: Apache-2.0
"""One script for DDP and for a job, with the kinds of state that change without a gradient.

It has batch norm, a codebook of moving averages, a teacher, a schedule by step inside a wrapper, a schedule by epoch,
and checkpoints of its own. Each rank also has a lesson, a weight that only it trains.
Each process saves its final state into --out.
"""

import argparse
import copy
import os
import signal
import time
from pathlib import Path

import torch
from torch import distributed, nn
from torch.nn import functional
from torch.optim import lr_scheduler
from torch.utils.data import DataLoader, DistributedSampler, TensorDataset

import gossipgrad

EPOCHS, BATCH = 6, 16


class Codebook(nn.Module):
    def __init__(self):
        super().__init__()
        self.register_buffer("codes", torch.randn(16, 8) / 2)
        self.register_buffer("updates", torch.tensor(0))

    def forward(self, z):
        nearest = torch.cdist(z.detach(), self.codes).argmin(1)
        quantized = self.codes[nearest]
        if self.training:
            self.codes.index_add_(0, nearest, z.detach() - quantized, alpha=0.05)
            self.updates += 1
        return z + (quantized - z).detach()


class Model(nn.Module):
    def __init__(self):
        super().__init__()
        self.student = nn.Sequential(nn.Linear(4, 8, bias=False), nn.BatchNorm1d(8), nn.Tanh())
        self.teacher = copy.deepcopy(self.student).requires_grad_(False)
        self.codebook = Codebook()
        self.head = nn.Linear(8, 4)
        self.head.lessons = nn.Parameter(torch.zeros(3))
        self.register_buffer("temperature", torch.tensor(1.0))

    def forward(self, x, teacher=False):
        z = self.teacher(x) if teacher else self.student(x)
        return self.head(self.codebook(z)) / self.temperature.item()


class Wrapper:
    def __init__(self, scheduler):
        self.scheduler = scheduler
        self.step, self.state_dict = scheduler.step, scheduler.state_dict
        self.load_state_dict = scheduler.load_state_dict


parser = argparse.ArgumentParser()
parser.add_argument("--out", type=Path, required=True)
parser.add_argument("--ddp", action="store_true")
parser.add_argument("--load", type=Path, help="a checkpoint of its own")
parser.add_argument("--kill-at", type=int, help="the step in which the first rank 0 dies; the rest then slow down")
args = parser.parse_args()

generator = torch.Generator().manual_seed(0)
y = torch.randint(4, (1440,), generator=generator)
x = 3 + 2 * torch.eye(4)[y] + torch.randn(len(y), 4, generator=generator) / 2
data = TensorDataset(x, y)
torch.manual_seed(0)
model = Model()
optimizers = [torch.optim.SGD(part.parameters(), lr=0.1, momentum=0.5) for part in (model.student, model.head)]

if args.ddp:
    distributed.init_process_group("gloo")
    forward, sampler = nn.parallel.DistributedDataParallel(model), DistributedSampler(data)
    loader = DataLoader(data, BATCH, sampler=sampler)
else:
    forward, job = model, gossipgrad.join(model, optimizers)
    loader = job.loader(data, BATCH, epochs=EPOCHS, drop_last=True)
    victim = args.kill_at is not None and job.rank == 0
steps = len(loader) * EPOCHS
by_step = Wrapper(lr_scheduler.LambdaLR(optimizers[0], lambda step: 1 - 0.9 * step / steps))
by_epoch = lr_scheduler.ExponentialLR(optimizers[1], 0.8)
parts, first = [model, *optimizers, by_step, by_epoch], 0
if args.load:
    first, states = torch.load(args.load)
    for part, state in zip(parts, states, strict=True):
        part.load_state_dict(state)
if not args.ddp:
    job.track(by_step, by_epoch)

for epoch in range(first, EPOCHS) if args.ddp else job.rounds(first):
    if args.ddp:
        sampler.set_epoch(epoch)
    model.train().teacher.eval()
    for inputs, labels in loader:
        loss = functional.cross_entropy(forward(inputs), labels)
        lesson = model.head.lessons[distributed.get_rank() if args.ddp else job.rank]
        (loss + (lesson - 1).square() / 12).backward()
        for optimizer in optimizers:
            optimizer.step()
            optimizer.zero_grad()
        by_step.step()
        if by_step.scheduler.last_epoch == len(loader) - 1:  # No average at the end of an epoch has come yet.
            torch.save(model.head.lessons.detach(), args.out / f"early-{os.getpid()}.pt")
        for slow, fast in zip(model.teacher.state_dict().values(), model.student.state_dict().values(), strict=True):
            if slow.is_floating_point():
                slow.lerp_(fast, 0.05)
        if args.kill_at is not None:
            if victim and job.step >= args.kill_at:
                os.kill(os.getpid(), signal.SIGKILL)
            time.sleep(0.3 if job.size < 3 else 0)
    by_epoch.step()
    model.temperature *= 0.9
    if distributed.get_rank() == 0 if args.ddp else job.is_writer:
        torch.save((epoch + 1, [part.state_dict() for part in parts]), args.out / f"epoch-{epoch + 1}.pt")

if args.ddp:
    rank = distributed.get_rank()
    distributed.destroy_process_group()
else:
    job.finish()
    rank = job.rank
model.eval()
accuracies = [(model(x, teacher).argmax(1) == y).float().mean() for teacher in (False, True)]
rates = [optimizer.param_groups[0]["lr"] for optimizer in optimizers]
final = {**model.state_dict(), "accuracies": torch.stack(accuracies), "rates": torch.tensor(rates)}
torch.save(final, args.out / f"final-{rank}.pt")
