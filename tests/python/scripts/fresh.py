# SPDX-License-Identifier: Apache-2.0
"""Trains a model of several buckets, and fails if its weights change outside an update: fresh.py [OPTION...]"""

import argparse
import contextlib
import os

import job_gpu
import torch
import torch.distributed as dist
from torch import nn

import gossipgrad
from gossipgrad._base.dtensor import local
from gossipgrad._replica import replica

STEPS = 12


class Model(nn.Module):
    """The attention reads `out_proj` without calling it, and the head is tied to the embedding."""

    def __init__(self):
        super().__init__()
        torch.manual_seed(0)
        self.embedding = nn.Embedding(50, 16)
        self.attention = nn.MultiheadAttention(16, 2, batch_first=True)
        self.layers = nn.Sequential(*(nn.Sequential(nn.Linear(16, 16), nn.Tanh()) for _ in range(4)))

    def forward(self, tokens):
        x = self.embedding(tokens)
        x = self.layers(x + self.attention(x, x, x, need_weights=False)[0])
        return nn.functional.cross_entropy((x @ self.embedding.weight.T).flatten(0, 1).float(), tokens.flatten())


OPTIMIZERS = {
    "adam": lambda weights: torch.optim.AdamW(weights, 0.01),
    "sgd": lambda weights: torch.optim.SGD(weights, 0.05, momentum=0.9),
    "plain": lambda weights: torch.optim.SGD(weights, 0.05),
    "other": lambda weights: torch.optim.Adamax(weights, 0.01),
}


def batch(step):
    return torch.randint(50, (48, 3), generator=torch.Generator().manual_seed(step))


def values(model):
    return torch.cat([local(weight).flatten() for weight in model.parameters()])


def wrap(model, kind):
    if kind == "ddp":
        return nn.parallel.DistributedDataParallel(model)
    if kind == "fsdp":
        from torch.distributed.device_mesh import init_device_mesh
        from torch.distributed.fsdp import fully_shard

        mesh = init_device_mesh("cpu", (dist.get_world_size(),))
        for module in (*model.layers, model):
            fully_shard(module, mesh=mesh)
    return model


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--optimizer", choices=OPTIMIZERS, default="adam")
    parser.add_argument("--wrap", choices=["ddp", "fsdp"])
    parser.add_argument("--own-codec", metavar="FILE", help="the worker that creates it encodes as a GPU's does")
    parser.add_argument("--by-hand", action="store_true", help="updates as plain SGD, without optimizer.step()")
    parser.add_argument("--skip", action="store_true", help="rank 1 skips an update, and all gather in each step")
    for flag in ("cuda", "bf16", "closure", "compile"):
        parser.add_argument(f"--{flag}", action="store_true")
    options = parser.parse_args()
    device = job_gpu.select() if options.cuda else "cpu"
    if options.wrap:
        dist.init_process_group("gloo")
    if options.own_codec:
        with contextlib.suppress(FileExistsError):
            os.mkdir(options.own_codec)
            replica.needs_twin = lambda _: True
    model = Model().to(device, torch.bfloat16 if options.bf16 else torch.float32)
    wrapped = wrap(model, options.wrap)
    optimizer = OPTIMIZERS[options.optimizer](model.parameters())
    job = gossipgrad.join(wrapped, optimizer)
    forward = torch.compile(wrapped, backend="eager") if options.compile else wrapped
    update = torch.compile(optimizer.step, backend="eager") if options.compile else optimizer.step
    updated = None

    def compute(rows):
        optimizer.zero_grad()
        loss = forward(rows.to(device))
        loss.backward()
        assert updated is None or values(model).equal(updated)
        return loss

    for step in job.steps(STEPS, epochs=1):
        rows = batch(step)[job.rank :: job.size]
        if options.wrap:
            rows = rows[dist.get_rank() :: dist.get_world_size()]
        if options.closure:
            optimizer.step(lambda rows=rows: compute(rows))
        else:
            compute(rows)
        if options.by_hand:
            for weight in model.parameters():
                weight.data.sub_(weight.grad, alpha=optimizer.defaults["lr"])
            continue
        if not (options.closure or (options.skip and (step, job.rank) == (5, 1))):
            update()
        updated = values(model)
        if options.skip:
            assert job.gather(step) == [step] * job.size
    job.finish()
    if options.wrap:
        dist.destroy_process_group()


if __name__ == "__main__":
    main()
