# SPDX-License-Identifier: Apache-2.0
"""Trains a model of several buckets, and writes down when its weights were mixed: fresh.py OUT [OPTION...]"""

import argparse
import copy
import io
import json
from pathlib import Path

import job_gpu
import torch
import torch.distributed as dist
from torch import nn

import gossipgrad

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
    "adagrad": lambda weights: torch.optim.Adagrad(weights, 0.01),
}


def batch(step):
    return torch.randint(50, (48, 3), generator=torch.Generator().manual_seed(step))


def sums(model):
    return [float(weight.detach().float().sum()) for weight in model.parameters()]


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
    parser.add_argument("out", type=Path)
    parser.add_argument("--optimizer", choices=OPTIMIZERS, default="adam")
    parser.add_argument("--wrap", choices=["ddp", "fsdp"])
    for flag in ("cuda", "bf16", "closure", "looks"):
        parser.add_argument(f"--{flag}", action="store_true")
    options = parser.parse_args()
    device = job_gpu.select() if options.cuda else "cpu"
    if options.wrap:
        dist.init_process_group("gloo")
    model = Model().to(device, torch.bfloat16 if options.bf16 else torch.float32)
    wrapped = wrap(model, options.wrap)
    optimizer = OPTIMIZERS[options.optimizer](model.parameters())
    job = gossipgrad.join(wrapped, optimizer)
    notes = {"updated": [], "at_top": [], "at_layer_0": [], "after_forward": []}

    def note(key):
        if options.looks:
            notes[key].append(sums(model))

    def compute(rows):
        optimizer.zero_grad()
        loss = wrapped(rows.to(device))
        note("after_forward")
        loss.backward()
        return loss

    for step in job.steps(STEPS, epochs=1):
        rows = batch(step)[job.rank :: job.size]
        if options.wrap:
            rows = rows[dist.get_rank() :: dist.get_world_size()]
        if options.looks:
            with torch.no_grad():
                model(rows)
            copy.deepcopy(model)(rows)
            torch.save(model, io.BytesIO())
            note("at_top")
            hook = model.layers[0].register_forward_hook(lambda *_: note("at_layer_0"))
        if options.closure:
            optimizer.step(lambda rows=rows: compute(rows))
        else:
            compute(rows)
            optimizer.step()
        if options.looks:
            hook.remove()
            note("updated")
    job.finish()
    (options.out / f"notes-{job.rank}.json").write_text(json.dumps(notes))
    if options.wrap:
        dist.destroy_process_group()


if __name__ == "__main__":
    main()
